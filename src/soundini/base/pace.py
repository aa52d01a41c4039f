"""Measure how fast this machine is, so that a promised time holds on any."""

import time
from collections.abc import Callable
from functools import cache

import cv2
import numpy as np

from soundini.base.threads import one_thread

_USUAL_SECONDS = 2.5e-3
"""What the trial takes on a core of AMD EPYC with AVX-512, for which the constants of processor time are given."""
_TRIALS = 16


@cache
def slowness() -> float:
    """Return the factor on those constants, from a trial of the usual work on a frame."""
    picture = np.random.default_rng(0).random((180, 320, 3), np.float32)
    rows, columns = 0.9 * np.indices(picture.shape[:2], np.float32)

    def trial() -> None:
        moved = cv2.remap(cv2.GaussianBlur(picture, (0, 0), 2), columns, rows, cv2.INTER_LINEAR)
        np.clip(np.sqrt(moved) * picture, 0.1, 0.9).max(2)

    with one_thread():
        return time_trial(trial)[0] / _USUAL_SECONDS


def time_trial(trial: Callable[[], object]) -> tuple[float, float]:
    """Return the least seconds in which one thread does a short piece of work, and the factor by which other work slows it."""
    times, used = [time.perf_counter()], time.thread_time()
    while len(times) <= _TRIALS or time.thread_time() == used:
        trial()
        times.append(time.perf_counter())
    used, each = time.thread_time() - used, np.diff(times)
    return min(float(each.min()), used / len(each)), float(each.sum()) / used
