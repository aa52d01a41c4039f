"""A measure of how much of a scene an effect leaves recognisable."""

import cv2
import numpy as np

from soundini.base.pixels import LUMA, box_above

_DETAIL_SIDE = 128
"""Longer side in pixels at which detail is compared."""

_DETAIL_SIGMA = 3.0
"""Standard deviation of the blur that is subtracted, in pixels at that size."""


def detail_kept(source: np.ndarray, edited: np.ndarray, mask: np.ndarray) -> float:
    """Measure how much of the scene's detail an edit preserves.

    This is the correlation of high-pass luminance between source and edit, averaged over the frames. It is 1 if every edge is
    preserved, and 0 if none is, or if there is nothing to compare. Frames are cropped to the region and resized to a longer side
    of 128 pixels, and a Gaussian blur of 3 pixels is subtracted.

    Shape:
        ``source``, ``edited``: ``uint8 [T, H, W, 3]``; ``mask``: ``[T, H, W]``, 1 = edited.
    """
    correlations = []
    for before, after, region in zip(source, edited, mask, strict=True):
        crop = box_above(region, 0.5)
        if crop is None:
            continue
        inside = _resized(np.asarray(region[crop], np.float32)) > 0.5
        a, b = (_high_pass(_resized(x[crop]))[inside] for x in (before, after))
        if inside.sum() > 1 and a.std() > 0 and b.std() > 0:
            correlations.append(float(np.corrcoef(a, b)[0, 1]))
    return float(np.mean(correlations)) if correlations else 0.0


def _resized(x: np.ndarray) -> np.ndarray:
    scale = _DETAIL_SIDE / max(x.shape[:2])
    size = (max(1, round(x.shape[1] * scale)), max(1, round(x.shape[0] * scale)))
    method = cv2.INTER_AREA if scale < 1 else cv2.INTER_LINEAR
    return cv2.resize(x.astype(np.float32), size, interpolation=method)


def _high_pass(picture: np.ndarray) -> np.ndarray:
    luminance = picture @ LUMA
    return luminance - cv2.GaussianBlur(luminance, (0, 0), _DETAIL_SIGMA)
