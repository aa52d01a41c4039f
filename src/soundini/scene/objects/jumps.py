"""Measure how high a tracked person or animal jumps. Depth is read from the feet, so a jump would look like moving away."""

from collections.abc import Callable

import cv2
import numpy as np

from soundini.scene.figures import lowest_row
from soundini.scene.footage import Footage
from soundini.scene.shot import ShotFootage

_MAX_JUMP_SECONDS = 0.9


class JumpHeights:
    """Detects jumps: a figure is in the air while its lowest row is higher than both shortly before and shortly after.

    A jump at the very beginning or end of a shot is therefore missed.

    Args:
        logits: returns the figure's logits in a frame of the shot.
    """

    def __init__(
        self, footage: Footage, shot: ShotFootage, logits: Callable[[int], np.ndarray]
    ) -> None:
        self._shot, self._logits = shot, logits
        self._frames = len(footage.rows_of(shot))
        seconds = float(footage.times[shot.first + len(shot)] - footage.times[shot.first])
        self._span = round(_MAX_JUMP_SECONDS * len(shot) / seconds) | 1
        self._feet: dict[int, float | None] = {}

    def at(self, frame: int) -> float:
        """Return the figure's height above the ground, in heights of the image between the letterbox bars."""
        near = range(max(0, frame + 1 - self._span), min(self._frames, frame + self._span))
        feet = {n: foot for n in near if (foot := self._foot(n)) is not None}
        if frame not in feet:
            return 0.0
        # Beyond the ends of the shot, the figure is taken to stay where it is.
        rows = np.pad(np.array([*feet.values()], np.float32), self._span, "edge")[:, None]
        dips = cv2.morphologyEx(rows, cv2.MORPH_BLACKHAT, np.ones((self._span, 1), np.uint8))
        return float(dips[self._span + [*feet].index(frame), 0])

    def _foot(self, frame: int) -> float | None:
        """Return the figure's lowest row without the camera's motion, or None if it is not visible."""
        if frame not in self._feet:
            mask, (_, top, _, bottom) = self._logits(frame) > 0, self._shot.edges
            moved = float(self._shot.moved[frame, 1])
            self._feet[frame] = lowest_row(mask) / (bottom - top) - moved if mask.any() else None
        return self._feet[frame]
