from pathlib import Path
from types import SimpleNamespace

import numpy as np
import pytest

from soundini.events import EditDone, FileDone, MaskMade, MasksReady, StepDone
from soundini.web.phases import Phases


def test_each_phase_is_named_and_the_share_only_rises():
    rounds = [MaskMade(i, 4, follows) for follows in (True, True, False) for i in range(1, 5)]
    steps = [StepDone(0, i, 3, {}, np.empty(0)) for i in range(1, 4)]
    phases, names, shares = Phases(), ["loading"], [0.0]
    for event in (MaskMade(0, None), *rounds, MasksReady(4, 1, 3, (8, 8)), *steps):
        phases.take(event)
        names.append(phases.name)
        shares.append(phases.share)
    assert [*dict.fromkeys(names)] == ["loading", "reading", "following", "masks", "editing"]
    assert shares == sorted(shares)
    assert 0.1 < shares[5] < shares[-4] < 0.4 < 0.95 < shares[-1] < 1


def test_slow_following_lengthens_the_time_left_and_loading_shows_progress(monkeypatch):
    phases, now = Phases(_started=0.0), [0.0]
    monkeypatch.setattr("soundini.web.phases.time", SimpleNamespace(monotonic=lambda: now[0]))
    phases.take(MaskMade(0, 24, True))
    assert (phases.seconds_left(40), phases.share_by_clock()) == (40, 0)
    now[0] = 30.0
    phases.take(MaskMade(8, 24, True))
    assert phases.seconds_left(40) == pytest.approx(60 + 26)
    assert 0 < phases.share_by_clock() <= 0.1


def test_the_bar_goes_on_while_the_rest_of_a_long_clip_is_written(monkeypatch):
    phases, now = Phases(copying=0.3, _started=0.0), [0.0]
    monkeypatch.setattr("soundini.web.phases.time", SimpleNamespace(monotonic=lambda: now[0]))
    phases.take(MasksReady(600, 1, 7, (8, 8)))
    left = []
    for step in range(1, 8):
        now[0] = 10.0 * step
        phases.take(StepDone(0, step, 7, {}, np.empty(0)))
        left.append(phases.seconds_left(100))
    assert left == pytest.approx([90, 80, 70, 60, 50, 40, 30], abs=1)
    phases.take(MaskMade(90, 90, True))
    assert phases.name == "writing"
    now[0] = 90.0
    phases.take(EditDone(600, 70, None, {}))
    assert phases.share_by_clock(100) == pytest.approx(0.9, abs=0.01)
    now[0] = 200.0
    assert phases.share_by_clock(100) < 1
    phases.take(FileDone(Path("out.mp4"), Path("out.recipe.json"), 600, 200.0))
    assert 0.95 < phases.share < 1
