"""Measure how steady a finished edit is, for its report. Importing this needs no torch.

A *seam* is the border between two windows of frames that were sampled one after the other.
"""

from collections.abc import Collection, Sequence
from itertools import pairwise
from typing import Any

import numpy as np

from soundini.base.resize import fit_within
from soundini.errors import needing_torch
from soundini.events import SeamFigures, TemporalFigures
from soundini.rendering.drawing.change import change_of, mean_absolute_change, measured
from soundini.sampling.windows.plan import Window

_WARP_PIXELS = 128
"""Longer side at which the warp error of a drawn edit is measured."""


def border_pairs(windows: Sequence[Window]) -> frozenset[int]:
    """Return the pairs of frames (i - 1, i), by i, over which one window fades into the next.

    These are all pairs with a frame in the overlap; without an overlap, the one pair at the border.
    """
    return frozenset(
        i for before, after in pairwise(windows) for i in range(after.start, before.stop + 1)
    )


class SeamMeter:
    """Compares the change of an edit across the borders of windows with that elsewhere.

    What the edit adds to frame i is c_i = edited_i - source_i. A pair's change is the mean of |c_i - c_(i-1)| over the channels
    and the pixels of the region, weighted by the mean of both masks. The result is the mean over the pairs across borders
    divided by the mean over all others: 1 where a border changes no more than the rest. Pairs that show no edit in either frame
    are left out.

    Args:
        breaks: the pairs, as in :func:`border_pairs`, in which the edit is meant to change. They are left out too.
    """

    def __init__(self, windows: Sequence[Window], breaks: Collection[int] = ()) -> None:
        self._borders, self._breaks = border_pairs(windows), breaks
        self._sums = {True: 0.0, False: 0.0}
        self._pairs = {True: 0, False: 0}
        self._before: tuple[np.ndarray, np.ndarray] | None = None

    def add(self, index: int, source: np.ndarray, edited: np.ndarray, mask: np.ndarray) -> None:
        """Add the next finished frame, given its index in the edited part.

        Shape:
            ``source``, ``edited``: ``uint8 [H, W, 3]`` at full resolution; ``mask``: ``[H, W]`` in [0, 1].
        """
        change = change_of(source, edited)
        mask = measured(mask)
        if self._before is not None and index not in self._breaks:
            last, last_mask = self._before
            weight = mask + last_mask
            if mean_absolute_change(change, weight) or mean_absolute_change(last, weight):
                border = index in self._borders
                self._sums[border] += mean_absolute_change(change - last, weight)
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


class LazyWarpError(TemporalFigures):
    """The warp error of a drawn edit. It is measured on small copies of the frames, when it is first read."""

    def __init__(self) -> None:
        vars(self)["_copies"] = []

    def add(self, source: np.ndarray, edited: np.ndarray, mask: np.ndarray) -> None:
        self._copies.append([fit_within(p, _WARP_PIXELS).copy() for p in (source, edited, mask)])

    def __getattr__(self, name: str) -> Any:
        if name not in ("source", "edited", "pairs"):
            raise AttributeError(name)
        with needing_torch():
            from soundini.sampling.windows.coherence import measure_frames

        figures = measure_frames(*zip(*self._copies, strict=True)) or TemporalFigures(0.0, 0.0, 0)
        vars(self).update(vars(figures), _copies=[])
        return vars(self)[name]
