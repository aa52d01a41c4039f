"""Memory, where the system lacks what Linux has."""

import subprocess
import sys
from pathlib import Path

import media_factory as make

WITHOUT = """
import os, sys
import psutil  # its part for Linux needs both
del os.sysconf
sys.modules["resource"] = None
from soundini import edit_file, load_preset
quick = load_preset("fast").replace(sampling__steps=2, region__size=32)
edit_file(*sys.argv[1:4], models="debug", box="8,8,40,40", recipe=quick)
"""
"""An edit as on Windows, where Python has neither ``resource`` nor ``os.sysconf``."""


def test_an_edit_needs_nothing_that_windows_lacks(tmp_path: Path) -> None:
    make.write_video(tmp_path / "in.mp4", make.moving_frames(3), audio=make.tone(0.2))
    names = [str(tmp_path / name) for name in ("in.mp4", "in.mp4", "out.mp4")]
    ended = subprocess.run([sys.executable, "-c", WITHOUT, *names], capture_output=True, text=True)
    assert ended.returncode == 0, ended.stderr
    assert (tmp_path / "out.mp4").stat().st_size > 0
