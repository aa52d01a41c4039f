"""What lies over the footage and is no part of the scene, such as a caption or a logo."""

from dataclasses import dataclass
from functools import cached_property

import cv2
import numpy as np

from soundini.base.pixels import box_above
from soundini.base.resize import shrink

_SOLID = 0.9
"""Alpha from which nothing of the scene shows through it."""
_HALO = 0.008
"""Picture heights around it in which the colours and the mattes still show it."""


@dataclass(frozen=True, eq=False)
class Overlay:
    """An edit works on the scene without it, and lays it back over the result.

    Shape:
        ``alpha``: ``float32 [H, W]`` in [0, 1].
    """

    alpha: np.ndarray

    @cached_property
    def is_solid(self) -> np.ndarray:
        return self.alpha > _SOLID

    def fill(self, field: np.ndarray) -> np.ndarray:
        """Continue a matte or a picture of any size beneath it and its halo, from the nearest place beyond them."""
        reach = round(_HALO * len(field)) + 1
        hole = shrink(self.alpha, field.shape[1::-1]) > 0.1
        hole = cv2.dilate(hole.view(np.uint8), np.ones((2 * reach + 1,) * 2, np.uint8))
        if (box := box_above(hole, 0, margin=1)) is None or hole[box].all():
            return field
        _, nearest = cv2.distanceTransformWithLabels(
            hole[box], cv2.DIST_L2, 3, labelType=cv2.DIST_LABEL_PIXEL
        )
        filled = field.copy()
        filled[box] = field[box][hole[box] == 0][nearest.astype(np.intp) - 1]
        return filled

    def lift_from(self, frame: np.ndarray) -> np.ndarray:
        """Return a frame without it. Only what :meth:`lay_over` puts back in full has changed."""
        return cv2.copyTo(self.fill(frame), self.is_solid.view(np.uint8), frame.copy())

    def lay_over(self, edited: np.ndarray, source: np.ndarray) -> np.ndarray:
        alpha = np.maximum(self.alpha, self.is_solid)
        return cv2.blendLinear(source, edited, alpha, 1 - alpha)
