"""Tell whether an edit shows in a frame."""

import cv2
import numpy as np

UNSEEN_LEVELS = 3
"""Grey levels by which a pixel may change without anybody seeing it."""


def looks_same(source: np.ndarray, edited: np.ndarray) -> bool:
    """Return whether no pixel of a frame, ``uint8 [H, W, 3]``, has changed visibly."""
    return source is edited or cv2.norm(source, edited, cv2.NORM_INF) <= UNSEEN_LEVELS
