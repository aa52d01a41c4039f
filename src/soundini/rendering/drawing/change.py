"""Measure how much an edit changes each frame, and how closely that change follows the strength of the sound.

The correlation is reported to the user. The sampler also compares the changes on both sides of a border between its windows.
"""

from collections.abc import Sequence

import cv2
import numpy as np

PIXEL_STEP = 4  # only every fourth row and column is measured
MIN_FRAMES = 12  # minimum number of frames for a correlation
MIN_STRENGTH_RANGE = 0.15  # a steadier sound gives nothing to correlate with


def mean_change_in_mask(source: np.ndarray, edited: np.ndarray, mask: np.ndarray) -> float:
    """Return the mean absolute change of a frame inside a mask, in grey levels."""
    return mean_absolute_change(change_of(source, edited), measured(mask))


def change_of(source: np.ndarray, edited: np.ndarray) -> np.ndarray:
    """Return ``edited - source`` at the subsampled pixels, ``int16 [h, w, 3]``."""
    return measured(edited).astype(np.int16) - measured(source)


def measured(image: np.ndarray) -> np.ndarray:
    """Subsample an image to every ``PIXEL_STEP``-th row and column."""
    rows = image[::PIXEL_STEP]
    size = -(-image.shape[1] // PIXEL_STEP), len(rows)
    return cv2.resize(rows, size, interpolation=cv2.INTER_NEAREST)


def mean_absolute_change(change: np.ndarray, weight: np.ndarray) -> float:
    """Return the weighted mean absolute value of a difference image, or 0 if all weights are 0."""
    total = float(weight.sum())
    if total == 0:
        return 0.0
    size = cv2.transform(np.abs(change), np.ones((1, 3)))
    return float((size * weight).sum()) / (3 * total)


def loudness_correlation(strength: np.ndarray, changes: Sequence[float]) -> float | None:
    """Return the rank correlation of the sound's strength with the change per frame; None for a short clip or a steady sound."""
    if len(changes) < MIN_FRAMES or np.ptp(strength) < MIN_STRENGTH_RANGE:
        return None
    return rank_correlation(strength, np.array(changes))


def rank_correlation(a: np.ndarray, b: np.ndarray) -> float:
    """Compute Spearman's rho, with mean ranks for ties, or 0 if either never changes.

    Shape:
        ``a``, ``b``: ``[N]``.
    """
    x = _ranks(a)
    y = _ranks(b)
    spread = x.std() * y.std()
    return float(((x - x.mean()) * (y - y.mean())).mean() / spread) if spread > 0 else 0.0


def _ranks(values: np.ndarray) -> np.ndarray:
    _, inverse, counts = np.unique(values, return_inverse=True, return_counts=True)
    last = np.cumsum(counts)
    return (last - (counts - 1) / 2)[inverse]
