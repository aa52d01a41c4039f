"""Tell legs from a lowered head by the outline of a figure, so that water can cover the one and not the other."""

import cv2
import numpy as np

from soundini.base.pixels import box_above
from soundini.base.resize import shrink

SIZE = 48
"""Root of a figure's area, in pixels, at which it is measured. The lengths below are in these pixels."""
HEAD = 6.0
"""Radius of a disc that fits into a head, and not into a lower leg."""
MUZZLE = 7.0
"""Distance by which a muzzle reaches beyond that disc."""
TRUNK = 0.8
"""Radius of the discs that make up the trunk, as a fraction of the largest that fits."""
STRIDE = 16.0
"""Distance beside the trunk from which something thin may be a neck."""
SLOPE = 1.0
"""Rows by which the waterline rises in each column beside what stays dry."""


def find_dry_part(alpha: np.ndarray) -> np.ndarray:
    """Return a field of the same size that is 0 around the lower legs of one figure, and 1 on the rest of it.

    A leg is thin, and stands below the trunk. All else may be a head.
    """
    dry = np.zeros(alpha.shape, np.float32)
    if (box := box_above(alpha, 0.02, 2)) is None or alpha.max() <= 0.5:
        return dry
    height, width = alpha[box].shape
    zoom = SIZE / np.sqrt(alpha[box].sum())
    size = max(1, round(zoom * width)), max(1, round(zoom * height))
    solid = shrink(alpha[box], size) > 0.5
    depth = _distance_to(~np.pad(solid, 1))[1:-1, 1:-1]
    radius = TRUNK * depth.max()
    rows, columns = np.ogrid[: size[1], : size[0]]
    overhang = _distance_to(depth >= radius).min(0) - radius
    tucked = 2 * np.maximum(STRIDE - overhang, 0)  # gradually, so that no leg pops out of the water
    is_thick = _distance_to(depth >= HEAD) <= HEAD + MUZZLE
    lowest = (solid * (rows + 2 - tucked * ~is_thick)).max(0)
    waterline = (lowest - SLOPE * np.abs(columns - columns.T)).max(1)
    above = cv2.resize((waterline - rows).astype(np.float32), (width, height))
    dry[box] = above.clip(0, 1)
    return dry


def _distance_to(mask: np.ndarray) -> np.ndarray:
    return cv2.distanceTransform((~mask).view(np.uint8), cv2.DIST_L2, 5)
