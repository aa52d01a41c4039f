"""Tell whether an edit has changed a frame visibly."""

import cv2
import numpy as np

_INVISIBLE_LEVELS = 3
"""Maximum change of a pixel, in 8-bit levels, that is treated as invisible."""


def looks_same(source: np.ndarray, edited: np.ndarray) -> bool:
    """Return whether no pixel of a frame, ``uint8 [H, W, 3]``, has changed visibly."""
    return source is edited or cv2.norm(source, edited, cv2.NORM_INF) <= _INVISIBLE_LEVELS
