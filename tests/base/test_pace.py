from itertools import count

import pytest

from soundini.base import pace


def test_a_trial_that_other_work_interrupts_counts_by_its_processor_time(monkeypatch):
    clock, trials = count(0, 3), []
    monkeypatch.setattr(pace.time, "perf_counter", lambda: next(clock))
    monkeypatch.setattr(pace.time, "thread_time", lambda: len(trials))
    seconds, waiting = pace.time_trial(lambda: trials.append(None))
    assert (seconds, waiting) == pytest.approx((1, 3))
