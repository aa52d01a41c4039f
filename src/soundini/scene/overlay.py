"""Keep a caption or a logo out of an edit: remove it from the frame first, and lay it over the result afterwards."""

from dataclasses import dataclass
from functools import cached_property

import cv2
import numpy as np

from soundini.base.pixels import box_above
from soundini.base.resize import shrink

_OPAQUE_ALPHA = 0.9
_HALO_WIDTH = 0.008
"""Width of the halo around an overlay that still disturbs colours and mattes, in frame heights."""


@dataclass(frozen=True, eq=False)
class Overlay:
    """A caption or a logo, given by its alpha: ``float32 [H, W]`` in [0, 1]."""

    alpha: np.ndarray

    @cached_property
    def is_solid(self) -> np.ndarray:
        return self.alpha > _OPAQUE_ALPHA

    def fill(self, field: np.ndarray) -> np.ndarray:
        """Inpaint the overlay and its halo in a matte or an image of any size, from the nearest pixels outside."""
        reach = round(_HALO_WIDTH * len(field)) + 1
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
        """Return a frame without the overlay. Only the pixels that :meth:`lay_over` fully restores are changed."""
        return cv2.copyTo(self.fill(frame), self.is_solid.view(np.uint8), frame.copy())

    def lay_over(self, edited: np.ndarray, source: np.ndarray) -> np.ndarray:
        alpha = np.maximum(self.alpha, self.is_solid)
        return cv2.blendLinear(source, edited, alpha, 1 - alpha)
