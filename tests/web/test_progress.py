from pathlib import Path
from types import SimpleNamespace

import numpy as np
import pytest

from soundini.events import EditDone, FileDone, MaskMade, MasksReady, StepDone
from soundini.web.progress import Progress


def test_each_phase_is_named_and_the_share_only_rises():
    rounds = [MaskMade(i, 4, follows) for follows in (True, True, False) for i in range(1, 5)]
    steps = [StepDone(0, i, 3, {}, np.empty(0)) for i in range(1, 4)]
    progress, names, shares = Progress(), ["loading"], [0.0]
    for event in (MaskMade(0, None), *rounds, MasksReady(4, 1, 3, (8, 8)), *steps):
        progress.update(event)
        names.append(progress.phase)
        shares.append(progress.share)
    assert [*dict.fromkeys(names)] == ["loading", "reading", "following", "masks", "editing"]
    assert shares == sorted(shares)
    assert 0.1 < shares[5] < shares[-4] < 0.4 < 0.95 < shares[-1] < 1


def test_slow_following_lengthens_the_time_left_and_loading_shows_progress(monkeypatch):
    progress, now = Progress(estimated_seconds=40, _started=0.0), [0.0]
    monkeypatch.setattr("soundini.web.progress.time", SimpleNamespace(monotonic=lambda: now[0]))
    progress.update(MaskMade(0, 24, True))
    assert (progress.seconds_left(), progress.share_by_clock()) == (40, 0)
    now[0] = 30.0
    progress.update(MaskMade(8, 24, True))
    assert progress.seconds_left() == pytest.approx(60 + 26)
    assert 0 < progress.share_by_clock() <= 0.1


def test_the_bar_goes_on_while_the_rest_of_a_long_clip_is_written(monkeypatch):
    progress, now = Progress(estimated_seconds=100, copying_share=0.3, _started=0.0), [0.0]
    monkeypatch.setattr("soundini.web.progress.time", SimpleNamespace(monotonic=lambda: now[0]))
    progress.update(MasksReady(600, 1, 7, (8, 8)))
    left = []
    for step in range(1, 8):
        now[0] = 10.0 * step
        progress.update(StepDone(0, step, 7, {}, np.empty(0)))
        left.append(progress.seconds_left())
    assert left == pytest.approx([90, 80, 70, 60, 50, 40, 30], abs=1)
    progress.update(MaskMade(90, 90, True))
    assert progress.phase == "writing"
    now[0] = 90.0
    progress.update(EditDone(600, 70, None, {}))
    assert progress.share_by_clock() == pytest.approx(0.9, abs=0.01)
    now[0] = 200.0
    assert progress.share_by_clock() < 1
    progress.update(FileDone(Path("out.mp4"), Path("out.recipe.json"), 600, 200.0))
    assert 0.95 < progress.share < 1
