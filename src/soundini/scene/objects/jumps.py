"""Measure how high a tracked person or animal jumps. Depth is read from the feet, so a jump would look like moving away."""

from collections.abc import Callable
from functools import cache
from itertools import takewhile

import numpy as np
from numpy.lib.stride_tricks import sliding_window_view

from soundini.base.boxes import bounds
from soundini.scene.footage import Footage
from soundini.scene.shot import ShotFootage

_JUMP_SECONDS = 0.9  # feet that stay up for longer must rise and fall fast to make a jump
_MIN_SPEED = 0.8  # of feet that take off or land, in figure heights per second
_MIN_HEIGHT = 0.12  # of a jump, in figure heights; a stride rises less


class JumpHeights:
    """Detects jumps. The ground runs straight from where a figure takes off to where it lands.

    Args:
        logits: returns the figure's logits in a frame of the shot.
    """

    def __init__(
        self, footage: Footage, shot: ShotFootage, logits: Callable[[int], np.ndarray]
    ) -> None:
        self._shot, self._logits, self._frames = shot, logits, range(len(footage.rows_of(shot)))
        seconds = float(footage.times[shot.first + len(shot)] - footage.times[shot.first])
        self._span = round(_JUMP_SECONDS * len(shot) / seconds) | 1
        self._measured, self._is_aloft = cache(self._measure), cache(self._may_be_aloft)

    def at(self, frame: int) -> float:
        """Return the figure's height above the ground, in heights of the image between the letterbox bars."""
        if not self._is_aloft(frame):
            return 0.0
        sides = (range(frame, frame + 2 * way * self._span, way) for way in (-1, 1))
        first, last = ([*takewhile(self._is_aloft, side)][-1] for side in sides)
        feet, heights = np.transpose([self._measured(n) for n in range(first - 1, last + 2)])
        ends, least = feet[[0, -1]], _MIN_HEIGHT * np.nanmax(heights)
        if np.isnan(ends).any() and any(map(self._is_fast, range(first, last + 1))):
            # Only one end is seen. Somebody who merely runs nearer goes on doing so beyond it.
            row, is_takeoff = np.fmax(*ends), np.isnan(ends[1])
            beyond = self._measured(first - len(feet) if is_takeoff else last + len(feet))[0]
            ends[int(is_takeoff)], least = np.fmin(row, 2 * row - beyond), 2 * least
        if not ends.min() - np.nanmin(feet) > least:
            return 0.0
        ground = np.interp(frame, (first - 1, last + 1), ends)
        return max(0.0, float(ground - self._measured(frame)[0]))

    def _may_be_aloft(self, frame: int) -> bool:
        """Return whether the feet move fast, or are lower both shortly before and shortly after, as far as that is seen."""
        foot, height = self._measured(frame)
        if np.isnan(foot):
            return False
        near = [self._measured(n)[0] for n in range(frame + 1 - self._span, frame + self._span)]
        spans = sliding_window_view(near, self._span)
        ground = np.nanmax(spans[~np.isnan(spans[:, self._span // 2])], 1).min()
        return self._is_fast(frame) or ground - foot > _MIN_HEIGHT / 3 * height

    def _is_fast(self, frame: int) -> bool:
        step = max(1, self._span // 20)
        feet, heights = np.transpose([self._measured(frame + n) for n in (-step, 0, step)])
        speeds = np.diff(feet) / heights[1] * self._span / (step * _JUMP_SECONDS)
        return bool(max(np.fmin(*speeds), -np.fmax(*speeds)) > _MIN_SPEED)

    def _measure(self, frame: int) -> tuple[float, float]:
        """Return the figure's lowest row without the camera's motion, and its height. Both are NaN if it is not visible."""
        if frame not in self._frames or not (box := bounds(mask := self._logits(frame) > 0)):
            return np.nan, np.nan
        rows = len(mask) * (self._shot.edges[3] - self._shot.edges[1])
        return box.bottom / rows - float(self._shot.moved[frame, 1]), box.height / rows
