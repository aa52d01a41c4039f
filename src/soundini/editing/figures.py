"""Measure an edit while it runs: its warp error and the source's, and how visible its window borders are."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from itertools import pairwise

import cv2
import numpy as np
import torch
from torch import Tensor

from soundini.editing.plan import Window
from soundini.events import SeamFigures, TemporalFigures
from soundini.flow.pairs import FlowPairs, visible_share, warp_error


@dataclass(frozen=True)
class WarpSums:
    """Sums of the warp errors of neighbouring frames, which can be added for several windows."""

    source: float = 0.0
    edited: float = 0.0
    pairs: int = 0

    def __add__(self, more: WarpSums) -> WarpSums:
        return WarpSums(
            self.source + more.source, self.edited + more.edited, self.pairs + more.pairs
        )

    def figures(self) -> TemporalFigures | None:
        """Return the means, or None if no pair could be measured."""
        if self.pairs == 0:
            return None
        return TemporalFigures(self.source / self.pairs, self.edited / self.pairs, self.pairs)


def warp_sums(
    source: Tensor,
    edited: Tensor,
    pairs: FlowPairs,
    mask: Tensor,
    effect: FlowPairs | None = None,
) -> WarpSums:
    """Measure neighbouring frames.

    Both videos are measured by the same flow, the source's, at the model's resolution, inside the mask and where
    nothing is occluded. Where the effect moves by itself, a pixel of the edit counts by the motion that it fits better.

    Shape:
        ``source``, ``edited``: ``[T, 3, H, W]``; ``mask``: ``[T, 1, H, W]``; ``pairs``: of ``T - 1`` pairs.
    """
    if len(source) < 2:
        return WarpSums()
    seen = visible_share(pairs, mask) > 0
    return WarpSums(
        float(warp_error(source, pairs, mask)[seen].sum()),
        float(warp_error(edited, pairs, mask, effect)[seen].sum()),
        int(torch.count_nonzero(seen)),
    )


def border_pairs(windows: Sequence[Window]) -> frozenset[int]:
    """Return the pairs of frames (i - 1, i), by i, over which one window fades into the next.

    These are all pairs with a frame in the overlap; without an overlap, the one pair at the border.
    """
    return frozenset(
        i for before, after in pairwise(windows) for i in range(after.start, before.stop + 1)
    )


PIXEL_STEP = 4
"""Every fourth row and column is measured."""
MIN_FRAMES = 12
"""Frames that a correlation needs."""
MIN_RANGE = 0.15
"""Range of the strength that a correlation needs. A steadier sound gives nothing to follow."""


class SeamMeter:
    """Compares the change of an edit across the borders of windows with that elsewhere.

    What the edit adds to frame i is c_i = edited_i - source_i. A pair's change is the mean of |c_i - c_(i-1)| over the channels
    and the pixels of the region, weighted by the mean of both masks. The seam is the mean over the pairs across borders
    divided by the mean over all others: 1 where a border changes no more than the rest. Pairs that show no edit in either frame
    are left out. One frame is held.
    """

    def __init__(self, windows: Sequence[Window]) -> None:
        self._borders = border_pairs(windows)
        self._sums = {True: 0.0, False: 0.0}
        self._pairs = {True: 0, False: 0}
        self._before: tuple[np.ndarray, np.ndarray] | None = None

    def add(self, index: int, source: np.ndarray, edited: np.ndarray, mask: np.ndarray) -> None:
        """Add the next finished frame, by its number in the edited part.

        Shape:
            ``source``, ``edited``: ``uint8 [H, W, 3]``, native; ``mask``: ``[H, W]`` in [0, 1].
        """
        change = _change(source, edited)
        mask = _measured(mask)
        if self._before is not None:
            last, last_mask = self._before
            weight = mask + last_mask
            if _weighted_mean(change, weight) or _weighted_mean(last, weight):
                border = index in self._borders
                self._sums[border] += _weighted_mean(change - last, weight)
                self._pairs[border] += 1
        self._before = change, mask

    def figures(self) -> SeamFigures | None:
        """Return the means in grey levels, or None without a border."""
        if not all(self._pairs.values()):
            return None
        return SeamFigures(
            self._sums[True] / self._pairs[True],
            self._sums[False] / self._pairs[False],
            self._pairs[True],
        )


def change_in(source: np.ndarray, edited: np.ndarray, mask: np.ndarray) -> float:
    """Return the mean absolute change of a frame inside a mask, in grey levels."""
    return _weighted_mean(_change(source, edited), _measured(mask))


def _change(source: np.ndarray, edited: np.ndarray) -> np.ndarray:
    """Return what an edit adds at the measured pixels, ``int16 [h, w, 3]``."""
    return _measured(edited).astype(np.int16) - _measured(source)


def _measured(picture: np.ndarray) -> np.ndarray:
    return picture[::PIXEL_STEP].take(range(0, picture.shape[1], PIXEL_STEP), 1)


def _weighted_mean(change: np.ndarray, weight: np.ndarray) -> float:
    """Return the mean size of a change over channels and weighted pixels, or 0 without weight."""
    total = float(weight.sum())
    if total == 0:
        return 0.0
    size = cv2.transform(np.abs(change), np.ones((1, 3)))
    return float((size * weight).sum()) / (3 * total)


def followed(strength: np.ndarray, changes: Sequence[float]) -> float | None:
    """Return how closely the change of the frames follows the sound; None if it cannot be measured."""
    if len(changes) < MIN_FRAMES or np.ptp(strength) < MIN_RANGE:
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
