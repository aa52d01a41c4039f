"""The Python that ``make`` chooses, and the order of its steps."""

import shutil
import subprocess
import sys
from pathlib import Path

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
    command = [MAKE, "-f", MAKEFILE, ".venv/bin/python"]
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


def steps_of(target, folder):
    """List the commands that a target would run in a fresh clone."""
    command = [MAKE, "--dry-run", target, f"VENV={folder}", f"PYTHON={sys.executable}"]
    ended = subprocess.run(command, cwd=MAKEFILE.parent, capture_output=True, text=True, check=True)
    return ended.stdout.splitlines()


@pytest.mark.parametrize("target", ["demo", "web"])
def test_the_first_picture_comes_before_the_big_download_whose_size_is_said(tmp_path, target):
    steps = steps_of(target, tmp_path / "venv")
    light, shown, size, complete = (
        next(number for number, step in enumerate(steps) if words in step)
        for words in ("requirements-light.txt", f"soundini {target}", " GB", ".[web]")
    )
    assert light < shown < size < complete
