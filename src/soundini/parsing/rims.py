"""Close the rims that the parser leaves around people and animals, so that a part reaches up to their outlines."""

import cv2
import numpy as np

from soundini.parsing.layers import colour_bins
from soundini.parsing.resize import shrink

SIDE = 480
"""Longer side of the picture in which rims are closed. The sizes below are in its pixels."""
SURE = 0.8
"""Share from which the parser is believed."""
SURROUNDINGS = 41
"""Side of the square from which a part's colour near a pixel is taken."""
TOLERANCE = (0.22, 0.03, 0.03)
"""Differences from that colour in Y, Cr and Cb at which a pixel half belongs to the part. Shadows differ in Y alone."""
EDGE = 0.07
"""Range of the brightness around a pixel that half stops the part from growing across it."""
REACH = 24
"""Distance that it may grow."""


def without_rims(
    mask: np.ndarray, share: np.ndarray | None, figures: np.ndarray, frame: np.ndarray
) -> np.ndarray:
    """Extend the mask of a part over what continues it smoothly, and over what the parser is sure of.

    Args:
        mask: the part, fitted to the picture's edges, in [0, 1].
        share: the part as the parser sees it, or None not to rely on that, as for a sky behind twigs and wires.
        figures: the same for the people, animals and vehicles in front of it.

    Shape:
        ``mask``: ``[H, W]``, as is the result; ``share``, ``figures``: of any size; ``frame``: ``uint8 [H, W, 3]``.
    """
    height, width = mask.shape
    scale = min(1.0, SIDE / max(height, width))
    size = max(1, round(scale * width)), max(1, round(scale * height))
    picture = shrink(frame, size).astype(np.float32) / 255
    figures = cv2.resize(figures, size)
    grown = shrink(mask, size)
    if share is not None:
        share = cv2.resize(share, size)
        grown = np.maximum(
            grown, _above(share, SURE) * _unlike(picture, figures > SURE, share > SURE)
        )
    # All limits are soft, or the outline would flicker.
    allowed = _continues(picture, grown) * _above(figures, 0.1)
    cross = cv2.getStructuringElement(cv2.MORPH_CROSS, (3, 3))
    for _ in range(REACH):
        grown = np.maximum(grown, np.minimum(cv2.dilate(grown, cross), allowed))
    soft = cv2.resize(cv2.blur(grown, (3, 3)), (width, height))
    return np.maximum(mask, np.clip(2.5 * soft - 0.5, 0, 1))


def _above(values: np.ndarray, limit: float, width: float = 0.2) -> np.ndarray:
    return np.clip((values - limit) / width + 0.5, 0, 1)


def _unlike(picture: np.ndarray, figure: np.ndarray, part: np.ndarray) -> np.ndarray:
    """Return where the colours are not those of the figures. Thin legs, which the parser misses, have theirs."""
    bins = colour_bins(picture)
    body = cv2.erode(figure.view(np.uint8), np.ones((9, 9), np.uint8)).view(bool)
    in_body, in_part = (
        np.bincount(bins[where], minlength=bins.max() + 1) / (where.sum() + 1)
        for where in (body, part)
    )
    alike = (in_body > in_part + 2e-3).astype(np.float32).take(bins)
    return 1 - _above(cv2.blur(alike, (5, 5)), 0.35, 0.4)


def _continues(picture: np.ndarray, part: np.ndarray) -> np.ndarray:
    """Return where the picture is smooth, and has the colour of the part nearby."""
    colours = cv2.cvtColor(picture, cv2.COLOR_RGB2YCrCb)
    square = np.ones((3, 3), np.uint8)
    weight = cv2.erode(part, square) ** 2
    side = (SURROUNDINGS, SURROUNDINGS)
    nearby = cv2.blur(colours * weight[..., None], side) / (
        cv2.blur(weight, side)[..., None] + 1e-4
    )
    differences = cv2.split(cv2.absdiff(colours, nearby) / np.array(TOLERANCE, np.float32))
    edges = cv2.morphologyEx(colours[..., 0], cv2.MORPH_GRADIENT, square) / EDGE
    return 1 - _above(np.maximum.reduce([*differences, edges]), 1, 0.6)
