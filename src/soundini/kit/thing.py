""":class:`Thing`: the object that the user has selected in the video, as an effect sees it in one frame.

Its size and position come from the image moments of its matte. Flames, smoke and lightning attach to it through these.
"""

from dataclasses import dataclass
from functools import cached_property

import cv2
import numpy as np

from soundini.base.pixels import smoothstep

TRAILING_SPEED = 0.5  # object speed (frame heights a second) at which ``lean`` nears its limit
SURROUNDINGS_REACH = 0.3  # margin of ``surroundings`` around the object, in frame heights


@dataclass(frozen=True, eq=False)
class Thing:
    """A selected object in one frame. Lengths are pixels. They come from image moments, so a ragged edge causes no jitter.

    Args:
        matte: ``[H, W]`` in [0, 1], with its own soft edge.
        velocity: relative to the scene (right, down), in frame heights per second.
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
        """Half of the object's height and half of its width."""
        high, wide = (self._moments[name] / self._moments["m00"] for name in ("mu02", "mu20"))
        return max(1.0, 3 * high) ** 0.5, max(1.0, 3 * wide) ** 0.5

    @property
    def lean(self) -> float:
        """How far flames or smoke trail to the right while the object moves, from -1 to 1."""
        return -float(np.tanh(self.velocity[0] / TRAILING_SPEED))

    def points(self, across: np.ndarray, down: np.ndarray) -> np.ndarray:
        """Return rows and columns that stay on the object while it moves and changes its shape, ``[N, 2]``.

        Args:
            across: fraction of the object's area to the left of each point, ``[N]``.
            down: fraction of its area above the point, in the columns around it.
        """
        columns = _quantile(self.matte.sum(0), across)
        offsets = np.arange(self.matte.shape[1])[:, None] - columns
        # For each point, sum the matte over the columns around it.
        strips = self.matte @ (1 / (1 + (16 * offsets / self.size) ** 2) ** 2).astype(np.float32)
        rows = [_quantile(strip, share) for strip, share in zip(strips.T, down, strict=True)]
        return np.stack([rows, columns], 1)

    @cached_property
    def surroundings(self) -> np.ndarray:
        """A soft matte around the object, which extends to the top of the frame: ``[H, W]``."""
        height, width = self.matte.shape
        (row, column), (high, wide) = self.centre, self.reach
        below = np.maximum(np.arange(height, dtype=np.float32) - row, 0)
        below /= high + SURROUNDINGS_REACH * height
        aside = (np.arange(width, dtype=np.float32) - column) / (wide + SURROUNDINGS_REACH * height)
        return smoothstep(np.hypot(below[:, None], aside), 1.5, 0.9)


def _quantile(weights: np.ndarray, shares: np.ndarray) -> np.ndarray:
    """Return weighted quantiles: the positions at which the cumulative weight reaches the fractions ``shares``."""
    total = np.cumsum(weights, dtype=float)
    return np.interp(np.clip(shares, 0.01, 0.99) * total[-1], total, np.arange(len(total)))
