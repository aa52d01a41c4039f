""":class:`Thing`: the object that the user has selected in the video, as an effect sees it in one frame.

Its size and position come from the image moments of its matte. Flames, smoke and lightning attach to it through these.
"""

from dataclasses import dataclass
from functools import cached_property

import cv2
import numpy as np

from soundini.base.pixels import smoothstep

TRAILING_SPEED = 0.5  # frame heights a second, at which flames and smoke trail far behind
SURROUNDINGS_REACH = 0.3  # frame heights beyond the object


@dataclass(frozen=True, eq=False)
class Thing:
    """A chosen object in one frame. Lengths are pixels, measured on the whole matte, so a ragged edge does not shake them.

    Args:
        matte: ``[H, W]`` in [0, 1], with its own soft edge.
        velocity: through the scene (right, down), frame heights a second.
    """

    matte: np.ndarray
    velocity: tuple[float, float] = (0.0, 0.0)

    @cached_property
    def _moments(self) -> dict[str, float]:
        moments = cv2.moments(self.matte)
        return {**moments, "m00": max(moments["m00"], 1e-6)}

    @property
    def size(self) -> float:
        """The side of a square with the object's area."""
        return max(1.0, self._moments["m00"] ** 0.5)

    @property
    def centre(self) -> tuple[float, float]:
        """The row and column of its centre of mass."""
        moments = self._moments
        return moments["m01"] / moments["m00"], moments["m10"] / moments["m00"]

    @property
    def reach(self) -> tuple[float, float]:
        """Half of its height and of its width."""
        high, wide = (self._moments[name] / self._moments["m00"] for name in ("mu02", "mu20"))
        return max(1.0, 3 * high) ** 0.5, max(1.0, 3 * wide) ** 0.5

    @property
    def lean(self) -> float:
        """How far flames or smoke trail to the right while the object moves, from -1 to 1."""
        return -float(np.tanh(self.velocity[0] / TRAILING_SPEED))

    def points(self, across: np.ndarray, down: np.ndarray) -> np.ndarray:
        """Return rows and columns that stay on the thing while it moves and changes its shape, ``[N, 2]``.

        Args:
            across: fraction of the thing that is left of each point, ``[N]``.
            down: fraction of it that is above the point, in the columns around it.
        """
        columns = _quantile(self.matte.sum(0), across)
        offsets = np.arange(self.matte.shape[1])[:, None] - columns
        # For each point, sum the matte over the columns around it.
        strips = self.matte @ (1 / (1 + (16 * offsets / self.size) ** 2) ** 2).astype(np.float32)
        rows = [_quantile(strip, share) for strip, share in zip(strips.T, down, strict=True)]
        return np.stack([rows, columns], 1)

    @cached_property
    def surroundings(self) -> np.ndarray:
        """A soft region around the thing, which is open above: ``[H, W]``."""
        height, width = self.matte.shape
        (row, column), (high, wide) = self.centre, self.reach
        below = np.maximum(np.arange(height, dtype=np.float32) - row, 0)
        below /= high + SURROUNDINGS_REACH * height
        aside = (np.arange(width, dtype=np.float32) - column) / (wide + SURROUNDINGS_REACH * height)
        return smoothstep(np.hypot(below[:, None], aside), 1.5, 0.9)


def _quantile(weights: np.ndarray, shares: np.ndarray) -> np.ndarray:
    """Return the positions before which some fractions of the total weight lie."""
    total = np.cumsum(weights, dtype=float)
    return np.interp(np.clip(shares, 0.01, 0.99) * total[-1], total, np.arange(len(total)))
