import gc
import os
import tempfile
from importlib import import_module
from pathlib import Path

import av
import numpy as np
import pytest
import torch
from tyro._parsers import ParserSpecification

from parse_cache import remember_parses
from soundini.main import DESCRIPTION
from soundini.media.sound import Sound
from soundini.sampling.packs import load_pack

TOGETHER = ("browser", "cluster")
"""Folders whose tests share a browser or a cluster."""
LONG = (*TOGETHER, "baselines", "checkpoints", "embedded", "lab")
"""Folders whose tests count as ``long``."""
FIRST = (
    *TOGETHER,
    "test_installation.py",
    "fuzz",
    "lab",
    "docs",
    "cli",
    "editing",
    "web",
    "checkpoints",
    "paper",
    "sampling",
    "jobs",
    "effects",
    "scene",
)
"""Folders that take longest; what takes long must not begin last."""


def pytest_addoption(parser):
    parser.addoption(
        "--gpu-device",
        default="cuda",
        help="where the tests marked gpu run; with cpu, all but what CUDA alone can tell is tried",
    )


@pytest.fixture
def gpu(request):
    """The device of the tests marked ``gpu``, which are skipped where there is none."""
    device = torch.device(request.config.getoption("--gpu-device"))
    if device.type == "cuda" and not torch.cuda.is_available():
        pytest.skip("needs a CUDA device")
    return device


def folder_of(name):
    """The folder of a test within ``tests``, or its file."""
    return name.partition("::")[0].removeprefix("tests/").partition("/")[0]


def pytest_ignore_collect(collection_path, config):
    """Skip the folders of long tests in a quick run, because importing them is slow."""
    is_long = collection_path.parent == Path(__file__).parent and collection_path.name in LONG
    return (is_long and config.option.markexpr == "not long") or None


@pytest.hookimpl(tryfirst=True)
def pytest_collection_modifyitems(items):
    for item in items:
        if folder_of(item.nodeid) in LONG or item.get_closest_marker("exhaustive"):
            item.add_marker("long")
    rank = {name: number for number, name in enumerate(FIRST)}
    items.sort(key=lambda item: rank.get(folder_of(item.nodeid), len(FIRST)))


def pytest_sessionstart():
    gc.set_threshold(50_000)  # as the command line does


def pytest_collection_finish():
    """What is imported by now stays; the garbage collector need not look through it again and again."""
    gc.freeze()


def pytest_sessionfinish():
    gc.unfreeze()  # or nanobind reports all of triton as leaked


@pytest.hookimpl(optionalhook=True)
def pytest_xdist_auto_num_workers(config):
    """A process for each core, and one more for the long tests: those that drive a browser or a cluster mostly wait."""
    waiting = config.option.markexpr != "not long"
    return len(os.sched_getaffinity(0)) + waiting if hasattr(os, "sched_getaffinity") else None


@pytest.hookimpl(optionalhook=True)
def pytest_xdist_make_scheduler(config, log):
    """With several processes, one of them does all tests of a file, or of a folder, so that fixtures are made once."""
    from xdist.scheduler import LoadScopeScheduling

    class ByFile(LoadScopeScheduling):
        def _split_scope(self, nodeid):
            folder = folder_of(nodeid)
            return folder if folder in TOGETHER else nodeid.partition("::")[0]

    config.option.loadscopereorder = False
    return ByFile(config, log)


@pytest.fixture(scope="module", autouse=True)
def pictures_are_parsed_once():
    """Tests of the parser itself override this fixture. Those that count its calls still see them all."""
    with pytest.MonkeyPatch.context() as patch:
        remember_parses(patch.setattr)
        yield


@pytest.fixture(scope="session", autouse=True)
def commands_are_inspected_once():
    """Keep what tyro finds out about the commands' options. Each command line is still parsed."""
    inspect, found = ParserSpecification.from_callable_or_type, []

    def remembered(*arguments, **options):
        if options.get("description") != DESCRIPTION:
            return inspect(*arguments, **options)
        if not found:
            found.append(inspect(*arguments, **options))
        return found[0]

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(ParserSpecification, "from_callable_or_type", staticmethod(remembered))
        yield


@pytest.fixture(scope="module", autouse=True)
def wavs_are_probed_briefly(request):
    """FFmpeg searches a WAV's samples for a hidden codec, such as DTS. Only the tests of reading files wait for all of that."""
    open_file = av.open

    def opened(file, *arguments, **named):
        if str(file).startswith("file:") and str(file).endswith(".wav") and arguments == ("r",):
            named["options"] = {**named.get("options", {}), "max_probe_packets": "1"}
        return open_file(file, *arguments, **named)

    with pytest.MonkeyPatch.context() as patch:
        if folder_of(request.node.nodeid) not in ("media", "fuzz"):
            patch.setattr(av, "open", opened)
        yield


@pytest.fixture(scope="session", autouse=True)
def no_spare_threads():
    """With them, the order of steps and frames would depend on the machine. Their own tests switch them on."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr("soundini.base.threads._MAX_SPARE_THREADS", 0)
        yield


@pytest.fixture(scope="session", autouse=True)
def homes(tmp_path_factory):
    """A folder apart, because pytest lists all of its own whenever it adds one.

    Fixtures that outlast a test get a home there too, or their edits would take the models that the developer has installed.
    """
    folder = tmp_path_factory.mktemp("homes")
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("SOUNDINI_HOME", tempfile.mkdtemp(dir=folder))
        yield folder


@pytest.fixture(scope="module")
def shared_home(homes):
    """A home for fixtures that edit once for all tests of a file."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("SOUNDINI_HOME", tempfile.mkdtemp(dir=homes))
        yield


@pytest.fixture(autouse=True)
def home(homes, monkeypatch):
    """A home of soundini's own for every test: every edit leaves a job there."""
    with tempfile.TemporaryDirectory(dir=homes, ignore_cleanup_errors=True) as folder:
        monkeypatch.setenv("SOUNDINI_HOME", folder)
        yield Path(folder)


@pytest.fixture(autouse=True)
def samples_of_its_own(request, monkeypatch):
    """Keep tests that share a home from finding each other's samples in its store."""
    monkeypatch.setattr("soundini.models.stored.__version__", request.node.nodeid)


@pytest.fixture(scope="session")
def installed(tmp_path_factory):
    """A home with a tiny random CLIP."""
    return import_module("paper_factory").import_tiny_clip(tmp_path_factory.mktemp("clip"))


@pytest.fixture(scope="session")
def debug():
    """The tiny random pack."""
    return load_pack("debug")


@pytest.fixture
def clip():
    """Eight frames of a moving texture, ``uint8 [8, 48, 64, 3]``."""
    rng = np.random.default_rng(0)
    wide = np.repeat(np.repeat(rng.integers(0, 255, (12, 24, 3)), 4, 0), 4, 1).astype(np.uint8)
    return np.stack([wide[:, i : i + 64] for i in range(8)])


@pytest.fixture
def hiss():
    """One second of noise that grows from a tenth to full level."""
    rng = np.random.default_rng(1)
    samples = rng.normal(0, 0.2, (1, 44_100)) * np.linspace(0.1, 1, 44_100)
    return Sound(samples.astype(np.float32).clip(-1, 1), 44_100)
