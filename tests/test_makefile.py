"""The Python that ``make`` chooses."""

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
    assert "soundini needs Python 3.11 to 3.14" in ended.stderr
