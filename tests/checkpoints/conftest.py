import hashlib
import json
from dataclasses import replace
from pathlib import Path

import pytest
import torch

from soundini.base.files import HOME_VARIABLE
from soundini.base.generators import finish
from soundini.models import store
from soundini.models.checkpoints.fetching import fetching, plan_fetch
from soundini.models.checkpoints.files import random_tensors
from soundini.models.checkpoints.formats import find_format
from soundini.models.downloading import AddressFailed
from soundini.models.store import Source, find_entry
from weights_mirror import running, skip_pauses

NAME = "lpips_vgg_lins"
FILE = "vgg.pth"
BALLAST = 600_000


@pytest.fixture(autouse=True)
def home(tmp_path, monkeypatch):
    """Store weights in the test's folder, and find none in installed packages."""
    monkeypatch.setenv(HOME_VARIABLE, str(tmp_path))
    monkeypatch.setattr(store, "find_spec", lambda _: None)


@pytest.fixture(scope="session")
def layouts() -> dict[str, dict[str, tuple[int, ...]]]:
    """Read the keys and shapes of the published checkpoints."""
    text = (Path(__file__).parent / "data" / "layouts.json").read_text()
    return {
        name: {key: tuple(shape) for key, shape in layout.items()}
        for name, layout in json.loads(text).items()
    }


@pytest.fixture(scope="session")
def random_state():
    return lambda layout, seed=0: dict(random_tensors(layout, seed))


@pytest.fixture
def own_network(monkeypatch):
    """Unset proxies and other network settings of the environment."""
    skip_pauses(monkeypatch)
    monkeypatch.setattr("huggingface_hub.constants.HF_HUB_OFFLINE", False)
    for name in ("HTTP_PROXY", "HTTPS_PROXY", "ALL_PROXY", "HF_ENDPOINT", "HF_TOKEN"):
        monkeypatch.delenv(name, raising=False)
        monkeypatch.delenv(name.lower(), raising=False)


@pytest.fixture(scope="module")
def data(tmp_path_factory):
    """Make a file with random channel weights of LPIPS, and with something else that makes it large."""
    path = tmp_path_factory.mktemp("lins") / FILE
    weights = dict(random_tensors(find_format(NAME).layout()))
    torch.save({"state_dict": weights, "ballast": torch.zeros(BALLAST, dtype=torch.uint8)}, path)
    return path.read_bytes()


@pytest.fixture
def server():
    with running() as server:
        yield server


@pytest.fixture
def entry(monkeypatch, data):
    """Replace the registry by one entry with the given sources."""

    def make(*sources):
        made = replace(find_entry(NAME), sources=sources)
        monkeypatch.setattr(store, "entries", lambda: (made,))
        return made

    return make


def source_of(data, *urls, **fields):
    """Make a source of the file with its size and hash."""
    known = {"sha256": hashlib.sha256(data).hexdigest(), "bytes": len(data)} | fields
    return Source(FILE, urls, **known)


def unknown_source(*urls):
    """Make a source without a published size or hash."""
    return Source(FILE, urls)


def fetch(**options):
    """Fetch the entry, and return the events."""
    events = []
    finish(fetching(plan_fetch([NAME]), **options), events.append)
    return events


def failed_addresses(events):
    """List the addresses that failed, with the reasons."""
    return [(e.url, e.reason) for e in events if isinstance(e, AddressFailed)]


def is_imported_from(data):
    """Return whether the weights were converted from a file with some content."""
    origin = json.loads(store.converted_file(NAME).with_suffix(store.SOURCE_SUFFIX).read_text())
    return origin["source_sha256"] == hashlib.sha256(data).hexdigest()
