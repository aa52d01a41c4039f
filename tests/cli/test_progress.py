import numpy as np

from soundini.cli import progress
from soundini.events import FrameDone, MasksReady


def test_the_frames_before_the_first_step_are_reported(monkeypatch, capsys):
    monkeypatch.setattr(progress, "_SECONDS_BETWEEN_LINES", 0)
    with progress.EditProgress() as bars:
        bars.show(MasksReady(frames=9000, windows=1, size=(64, 64), steps=14))
        bars.show(FrameDone(4000, np.zeros((16, 16, 3), np.uint8)))
    assert "writing, frame 4001" in capsys.readouterr().out
