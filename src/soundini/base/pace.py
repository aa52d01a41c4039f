"""Measure how fast this machine works on frames, so that a promised time holds on any."""

import timeit
from functools import cache

import cv2
import numpy as np

from soundini.base.threads import one_thread

_USUAL_SECONDS = 2.5e-3
"""What the trial takes on a core of AMD EPYC with AVX-512, for which the constants of processor time are given."""


@cache
def slowness() -> float:
    """Return the factor on those constants. The fastest of a few trials counts, so other work hardly changes it."""
    picture = np.random.default_rng(0).random((180, 320, 3), np.float32)
    rows, columns = 0.9 * np.indices(picture.shape[:2], np.float32)

    def trial() -> None:
        moved = cv2.remap(cv2.GaussianBlur(picture, (0, 0), 2), columns, rows, cv2.INTER_LINEAR)
        np.clip(np.sqrt(moved) * picture, 0.1, 0.9).max(2)

    with one_thread():
        return min(timeit.repeat(trial, repeat=8, number=1)) / _USUAL_SECONDS
