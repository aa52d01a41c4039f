"""Measure how fast this machine is, so that the estimated duration of an edit can be scaled to it."""

import time
from collections.abc import Callable
from functools import cache

import cv2
import numpy as np

from soundini.base.threads import one_thread

_REFERENCE_SECONDS = 2.5e-3
"""Benchmark time on the reference machine, one core of an AMD EPYC with AVX-512. All time estimates were calibrated there."""
_MIN_RUNS = 16


@cache
def slowness() -> float:
    """Return how many times slower this machine is than the reference, by a short benchmark of typical work on a frame."""
    image = np.random.default_rng(0).random((180, 320, 3), np.float32)
    rows, columns = 0.9 * np.indices(image.shape[:2], np.float32)

    def benchmark() -> None:
        moved = cv2.remap(cv2.GaussianBlur(image, (0, 0), 2), columns, rows, cv2.INTER_LINEAR)
        np.clip(np.sqrt(moved) * image, 0.1, 0.9).max(2)

    with one_thread():
        return time_trial(benchmark)[0] / _REFERENCE_SECONDS


def time_trial(work: Callable[[], object]) -> tuple[float, float]:
    """Time a short function by running it several times in this thread.

    Returns:
        The best-case seconds per run, and the ratio of wall time to processor time, which rises on a busy machine.
    """
    wall_times, processor_start = [time.perf_counter()], time.thread_time()
    # On Windows, the processor clock ticks only every 16 ms.
    while len(wall_times) <= _MIN_RUNS or time.thread_time() == processor_start:
        work()
        wall_times.append(time.perf_counter())
    processor_seconds, durations = time.thread_time() - processor_start, np.diff(wall_times)
    best_seconds = min(float(durations.min()), processor_seconds / len(durations))
    return best_seconds, float(durations.sum()) / processor_seconds
