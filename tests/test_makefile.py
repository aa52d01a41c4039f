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

import pip
import pytest

MAKE = shutil.which("make")
MAKEFILE = Path(__file__).parents[1] / "Makefile"
pytestmark = pytest.mark.skipif(MAKE is None or sys.platform == "win32", reason="needs make and sh")


def make_environment(folder, **minors):
    """Run the first step of every target where only some Pythons exist. They claim a version, and create nothing."""
    for name, minor in minors.items():
        claim = f"import sys; sys.version_info = (3, {minor}, 0)"
        script = f'case "$2" in *version_info*) exec "{sys.executable}" -S -c "{claim}; $2";; esac'
        (folder / name).write_text(f"#!/bin/sh\n{script}\n")
        (folder / name).chmod(0o755)
    command = [MAKE, "-f", MAKEFILE, ".venv/bin/python", "TORCH_INDEX="]
    return subprocess.run(
        command, cwd=folder, env={"PATH": str(folder)}, capture_output=True, text=True
    )


def test_a_python_with_wheels_is_preferred(tmp_path):
    ended = make_environment(tmp_path, **{"python3": 15, "python3.12": 12})
    assert "python3.12 -m venv" in ended.stdout


def test_a_python_without_wheels_is_refused(tmp_path):
    ended = make_environment(tmp_path, python3=15)
    assert ended.returncode == 2
    assert "soundini needs Python 3.11 to 3.13" in ended.stderr


def steps_of(target, folder, index=""):
    """Return the commands that a target would run in a fresh clone."""
    variables = [f"VENV={folder}", f"PYTHON={sys.executable}", f"TORCH_INDEX={index}"]
    command = [MAKE, "--dry-run", target, *variables]
    return subprocess.check_output(command, cwd=MAKEFILE.parent, text=True)


def test_bare_make_lists_the_targets_and_installs_nothing(tmp_path):
    listed = subprocess.check_output([MAKE, "-f", MAKEFILE], cwd=tmp_path, text=True)
    assert {"demo", "web", "test", "test-all"} <= {line.split()[1] for line in listed.splitlines()}
    assert not list(tmp_path.iterdir())


@pytest.mark.parametrize(("target", "needs_npm"), [("test", False), ("test-long", True)])
def test_only_the_long_checks_need_npm(tmp_path, target, needs_npm):
    steps = steps_of(target, tmp_path / "venv")
    assert ("npm" in steps.replace(str(tmp_path), "")) == ("prettier.cjs" in steps) == needs_npm


@pytest.mark.parametrize("target", ["demo", "web"])
def test_the_first_picture_comes_before_the_big_download(tmp_path, target):
    steps = steps_of(target, tmp_path / "venv")
    light, shown, complete = map(
        steps.index, ("requirements-light.txt", f"soundini {target}", ".[web]")
    )
    fetch = "weights fetch recommended"
    assert light < shown < steps.index(fetch) < complete < steps.rindex(fetch)
    assert "--index-url" not in steps


@pytest.mark.parametrize(("target", "extras"), [("demo", ".[web]"), ("fuzz", ".[demo,test]")])
def test_the_index_for_torch_is_tried_before_the_usual_one(tmp_path, target, extras):
    steps = steps_of(target, tmp_path / "venv", tmp_path.as_uri())
    assert steps.index(f"--index-url '{tmp_path.as_uri()}'") < steps.index(extras)


@pytest.mark.parametrize("target", ["demo", "fuzz", "docs"])
def test_no_dependency_is_compiled(tmp_path, target):
    installs = [
        line for line in steps_of(target, tmp_path / "venv").splitlines() if "pip install" in line
    ]
    assert installs
    assert all("--only-binary :all:" in line or "--no-deps" in line for line in installs)


def test_a_fresh_installation_is_bound_by_no_constraints(tmp_path):
    command = [
        MAKE,
        "--dry-run",
        "-f",
        MAKEFILE,
        "fresh",
        f"PYTHON={sys.executable}",
        "TORCH_INDEX=x",
    ]
    shutil.copy(MAKEFILE, tmp_path)
    steps = subprocess.check_output(command, cwd=tmp_path, text=True)
    assert "--constraint" not in steps
    assert "--editable" not in steps
    assert f"git+file://localhost{tmp_path}" in steps
    assert steps.count("soundini demo") == steps.count("--preset pipeline") == 2


@pytest.mark.parametrize(
    ("is_shallow", "variables", "is_refused"),
    [("true", [], True), ("false", [], False), ("true", ["GIT_URL=git+file:///other"], False)],
)
def test_pip_never_clones_a_shallow_clone(tmp_path, is_shallow, variables, is_refused):
    (tmp_path / "git").write_text(f"#!/bin/sh\necho {is_shallow}\n")
    (tmp_path / "git").chmod(0o755)
    # The path has no other program, so the next step fails.
    command = [MAKE, "-f", MAKEFILE, "fresh", "TORCH_INDEX=", *variables]
    ended = subprocess.run(
        command, cwd=tmp_path, env={"PATH": str(tmp_path)}, capture_output=True, text=True
    )
    assert ("git fetch --unshallow" in ended.stderr) == is_refused
    assert ("rm -rf" in ended.stdout) != is_refused


def run_recipe(folder, recipe, *variables, path=os.defpath):
    """Run one line with the Makefile's variables, and without this machine's settings for pip or proxies."""
    (folder / "line.mk").write_text(f"line:\n\t@{recipe}\n")
    command = [MAKE, "-f", MAKEFILE, "-f", "line.mk", "line", *variables]
    environment = {"PATH": str(path), "PIP_CONFIG_FILE": os.devnull, "PIP_NO_CACHE_DIR": "1"}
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
    (packages / "pip").symlink_to(Path(pip.__file__).parent)
    (folder / "constraints.txt").write_text("torch==2.0\ntorchvision==1.0\n")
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
