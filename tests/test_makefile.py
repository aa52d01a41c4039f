"""The Python and the PyTorch that ``make`` chooses, and the order of its steps."""

import os
import shutil
import socket
import subprocess
import sys
import threading
import venv
import zipfile
from functools import partial
from http.server import HTTPServer, SimpleHTTPRequestHandler
from pathlib import Path

import pytest
from uv import find_uv_bin

MAKE = shutil.which("make")
MAKEFILE = Path(__file__).parents[1] / "Makefile"
pytestmark = pytest.mark.skipif(MAKE is None or sys.platform == "win32", reason="needs make and sh")


def clone(folder):
    """Give a folder what the Makefile reads."""
    for name in ("Makefile", ".python-version"):
        shutil.copy(MAKEFILE.with_name(name), folder)
    (folder / "cat").symlink_to(shutil.which("cat"))
    (folder / "constraints.txt").write_text("torch==2.0\ntorchvision==1.0\n")


def pretend_python(path, minor):
    """Write a Python that claims a version and creates nothing. Like pyenv's, it finds no other than that of .python-version."""
    claim = f"import sys; sys.version_info = (3, {minor}, 0); sys.executable = '{path}'"
    answer = (
        f'test {minor} != 15 -o ! -e .python-version && exec "{sys.executable}" -S -c "{claim}; $2"'
    )
    path.write_text(f'#!/bin/sh\ncase "$2" in *version_info*) {answer};; esac\n')
    path.chmod(0o755)


def make_environment(folder, target=".venv/bin/python", **minors):
    """Run the first step of every target where only some Pythons exist."""
    clone(folder)
    for name, minor in minors.items():
        pretend_python(folder / name, minor)
    return subprocess.run(
        [MAKE, target, "TORCH_INDEX="],
        cwd=folder,
        env={"PATH": str(folder)},
        capture_output=True,
        text=True,
    )


@pytest.mark.parametrize(
    ("minors", "taken"),
    [
        ({"python3": 15, "python3.14": 14}, "python3.14"),
        ({"python3": 11, "python3.13": 13, "python3.15": 15}, "python3.15"),
        ({"python3": 15}, "python3"),
    ],
)
def test_the_python_with_ray_is_preferred_and_a_newer_one_will_do(tmp_path, minors, taken):
    assert f"{tmp_path / taken} -m venv" in make_environment(tmp_path, **minors).stdout


def test_an_older_python_is_refused(tmp_path):
    ended = make_environment(tmp_path, **{"python3": 13, "python3.11": 11})
    assert ended.returncode == 2
    assert "soundini needs Python 3.14 or newer" in ended.stderr


def test_an_environment_of_an_older_python_is_named_and_stays(tmp_path):
    (tmp_path / ".venv/bin").mkdir(parents=True)
    pretend_python(tmp_path / ".venv/bin/python", 11)
    ended = make_environment(tmp_path, ".venv/bin/uv", python3=15)
    assert ".venv has a Python before 3.14: delete it" in ended.stderr
    assert (tmp_path / ".venv/bin/python").exists()


def steps_of(target, folder, index=""):
    """Return the commands that a target would run in a fresh clone."""
    variables = [f"VENV={folder}", f"PYTHON={sys.executable}", f"TORCH_INDEX={index}"]
    command = [MAKE, "--dry-run", target, *variables]
    return subprocess.check_output(command, cwd=MAKEFILE.parent, text=True)


def test_bare_make_lists_the_targets_and_installs_nothing(tmp_path):
    clone(tmp_path)
    before = set(tmp_path.iterdir())
    listed = subprocess.check_output([MAKE], cwd=tmp_path, text=True)
    assert {"demo", "web", "test", "test-all"} <= {line.split()[1] for line in listed.splitlines()}
    assert set(tmp_path.iterdir()) == before


@pytest.mark.parametrize("target", ["demo", "web", "test", "test-long"])
def test_only_the_long_checks_need_node(tmp_path, target):
    assert ("node_modules" in steps_of(target, tmp_path / "venv")) == (target == "test-long")


@pytest.mark.parametrize("target", ["demo", "web"])
def test_the_first_picture_comes_before_the_big_download(tmp_path, target):
    steps = steps_of(target, tmp_path / "venv")
    light, shown, complete = map(
        steps.index, ("requirements-light.txt", f"soundini {target}", ".[web]")
    )
    fetch = "weights fetch recommended"
    assert light < shown < steps.index(fetch) < complete < steps.rindex(fetch)
    assert "--default-index" not in steps


@pytest.mark.parametrize(("target", "extras"), [("demo", ".[web]"), ("fuzz", ".[demo,test]")])
def test_the_index_for_torch_is_tried_before_the_usual_one(tmp_path, target, extras):
    steps = steps_of(target, tmp_path / "venv", tmp_path.as_uri())
    assert steps.index(f"--default-index '{tmp_path.as_uri()}'") < steps.index(extras)


@pytest.mark.parametrize("target", ["demo", "fuzz", "docs"])
def test_no_dependency_is_compiled(tmp_path, target):
    installs = [
        line
        for line in steps_of(target, tmp_path / "venv").splitlines()
        if "uv pip install" in line
    ]
    assert installs
    assert all("--only-binary :all:" in line for line in installs)


def test_a_fresh_installation_is_bound_by_no_constraints(tmp_path):
    clone(tmp_path)
    command = [MAKE, "--dry-run", "fresh", f"PYTHON={sys.executable}", "TORCH_INDEX=x"]
    steps = subprocess.check_output(command, cwd=tmp_path, text=True)
    installs = [line for line in steps.splitlines() if "uv pip install" in line]
    assert not any("--constraint" in line or "--editable" in line for line in installs)
    assert f"git+file://{tmp_path}" in installs[-1]
    assert steps.count("soundini demo") == steps.count("--preset pipeline") == 2


def run_recipe(folder, recipe, *variables, path=os.defpath):
    """Run one line with the Makefile's variables, and without this machine's settings for uv or proxies."""
    clone(folder)
    (folder / "line.mk").write_text(f"line:\n\t@{recipe}\n")
    command = [MAKE, "-f", MAKEFILE, "-f", "line.mk", "line", *variables]
    environment = {"PATH": str(path), "UV_NO_CONFIG": "1", "UV_NO_CACHE": "1"}
    return subprocess.check_output(command, cwd=folder, env=environment, text=True, timeout=60)


@pytest.mark.skipif(Path("/proc/driver/nvidia").exists(), reason="this machine has the driver")
@pytest.mark.parametrize(
    ("programs", "for_cpus"),
    [
        ({"uname": "Linux"}, True),
        ({"uname": "Linux", "nvidia-smi": ""}, False),
        ({"uname": "Darwin"}, False),
    ],
)
def test_only_linux_without_the_driver_has_an_index_by_default(tmp_path, programs, for_cpus):
    """The address is only printed."""
    for name, answer in programs.items():
        (tmp_path / name).write_text(f"#!/bin/sh\necho {answer}\n")
        (tmp_path / name).chmod(0o755)
    index = run_recipe(tmp_path, 'echo "$(TORCH_INDEX)";', path=tmp_path).strip()
    assert index.endswith("/cpu") if for_cpus else not index


def test_make_goes_on_without_the_recommended_models(tmp_path):
    (tmp_path / "soundini").write_text("#!/bin/sh\nexit 2\n")
    (tmp_path / "soundini").chmod(0o755)
    assert "Going on without" in run_recipe(tmp_path, "$(FETCH)", f"BIN={tmp_path}")


def publish(folder, name, version):
    """Put a wheel without code into an index. It depends on a package that the index lacks."""
    (folder / name).mkdir(exist_ok=True)
    files = {
        "METADATA": f"Metadata-Version: 2.1\nName: {name}\nVersion: {version}\nRequires-Dist: sympy\n",
        "WHEEL": "Wheel-Version: 1.0\nRoot-Is-Purelib: true\nTag: py3-none-any\n",
        "RECORD": "",
    }
    with zipfile.ZipFile(folder / name / f"{name}-{version}-py3-none-any.whl", "w") as wheel:
        for file, text in files.items():
            wheel.writestr(f"{name}-{version}.dist-info/{file}", text)


@pytest.fixture
def index(tmp_path):
    """Serve the test's folder, and return its address."""
    handler = partial(SimpleHTTPRequestHandler, directory=tmp_path)
    with HTTPServer(("127.0.0.1", 0), handler) as server:
        threading.Thread(target=server.serve_forever).start()
        yield f"http://127.0.0.1:{server.server_port}"
        server.shutdown()


def install_torch(folder, index):
    """Run the step for torch in an empty environment, and return its output and what it installed."""
    venv.create(folder / ".venv", symlinks=True)
    (packages,) = folder.glob(".venv/lib/*/site-packages")
    (folder / ".venv/bin/uv").symlink_to(find_uv_bin())
    printed = run_recipe(folder, "$(TORCH_FIRST)", f"TORCH_INDEX={index}")
    return printed, {path.stem for path in packages.glob("*.dist-info")}


@pytest.mark.long
def test_the_pinned_torch_comes_from_the_index(tmp_path, index):
    for name, version in (("torch", "2.0+cpu"), ("torch", "3.0+cpu"), ("torchvision", "1.0+cpu")):
        publish(tmp_path, name, version)
    assert install_torch(tmp_path, index) == ("", {"torch-2.0+cpu", "torchvision-1.0+cpu"})


@pytest.mark.long
def test_torch_is_not_taken_from_an_index_without_its_torchvision(tmp_path, index):
    publish(tmp_path, "torch", "2.0+cpu")
    printed, installed = install_torch(tmp_path, index)
    assert index in printed
    assert not installed


@pytest.mark.parametrize("hangs", [False, pytest.param(True, marks=pytest.mark.long)])
def test_make_goes_on_if_the_index_refuses_or_hangs(tmp_path, hangs):
    with socket.socket() as port:
        port.bind(("127.0.0.1", 0))
        if hangs:
            port.listen()
        address = f"http://127.0.0.1:{port.getsockname()[1]}"
        printed, installed = install_torch(tmp_path, address)
    assert address in printed
    assert not installed


@pytest.mark.parametrize(
    ("is_shallow", "variables", "is_refused"),
    [("true", [], True), ("false", [], False), ("true", ["GIT_URL=git+file:///other"], False)],
)
def test_a_shallow_clone_is_not_installed_from(tmp_path, is_shallow, variables, is_refused):
    clone(tmp_path)
    (tmp_path / "git").write_text(f"#!/bin/sh\necho {is_shallow}\n")
    (tmp_path / "git").chmod(0o755)
    # The path has no other program, so the next step fails.
    ended = subprocess.run(
        [MAKE, "fresh", *variables],
        cwd=tmp_path,
        env={"PATH": str(tmp_path)},
        capture_output=True,
        text=True,
    )
    assert ("git fetch --unshallow" in ended.stderr) == is_refused
    assert ("rm -rf" in ended.stdout) != is_refused
