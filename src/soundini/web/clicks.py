"""Turn a click into the mark of the object that it means.

A point can name too much, such as a cup with an arm: without the network, or where that is unsure.
"""

from collections.abc import Callable

import cv2
import numpy as np

from soundini.base.boxes import Box, bounds
from soundini.scene.masks.objects import Mark

Segmenter = Callable[[str], tuple[np.ndarray, np.ndarray]]
"""Returns the frame of some marks, ``uint8 [H, W, 3]``, and what they name in it, ``bool [H, W]``."""

_WHOLE = 0.9
"""Fraction of a mask that the clicked piece must cover to count as all of it."""
_ALIKE = 0.7
_CLEARLY = 0.05
"""Likeness from which two objects may be one, and by which a second guess has to be better than the first."""
_REACH = 0.02
"""Distance by which a click may miss its object, as a share of the frame's longer side."""
_DISTINCT, _SMALLEST = 50.0, 16
"""Least distance in RGB of a small thing from its surroundings, and its least area in pixels."""


def mark_for(click: Mark, first: Mark | None, segment: Segmenter) -> str | None:
    """Return a mark whose outline is at a click, or None if there is none.

    Args:
        first: the mark that named the object, if the click corrects it in another frame. The answer is then a box, because a
            point would add to what is followed.
    """
    picture, mask = segment(click.text)
    if click.width:
        return click.text if mask.any() else None
    piece = _piece_at(click, mask)
    if not piece.any() and (speck := _speck_at(click, picture)):
        mark = _written(speck, click, mask)
        return mark if segment(mark)[1].any() else None
    if first is None and piece.sum() > _WHOLE * mask.sum():
        return click.text
    if first is not None:
        before, known = segment(first.text)
        colours = _colours(before, known)
        to_beat = max(_ALIKE, float(colours @ _colours(picture, piece)) + _CLEARLY)
        if to_beat < 1 and (size := bounds(known)):
            x, y = _pixel(click, mask)
            around = Box(x - size.width // 2, y - size.height // 2, size.width, size.height)
            other = _piece_at(click, segment(f"{_written(around, click, mask)};{click.text}")[1])
            if colours @ _colours(picture, other) > to_beat:
                piece = other
    if (box := bounds(piece)) is None:
        return None
    mark = _written(box, click, mask)
    return mark if _piece_at(click, segment(mark)[1]).any() else None


def _pixel(click: Mark, mask: np.ndarray) -> tuple[int, int]:
    return round(click.point.x * mask.shape[1]), round(click.point.y * mask.shape[0])


def _piece_at(click: Mark, mask: np.ndarray) -> np.ndarray:
    x, y = _pixel(click, mask)
    rows, columns = np.nonzero(mask)
    distances = np.hypot(columns - x, rows - y)
    if distances.min(initial=np.inf) > _REACH * max(mask.shape):
        return np.zeros_like(mask)
    _, labels = cv2.connectedComponents(mask.astype(np.uint8))
    return labels == labels[mask][distances.argmin()]


def _speck_at(click: Mark, picture: np.ndarray) -> Box | None:
    """Find a thing at a click by its colour. The network takes a small one for a part of the ground, but follows its box."""
    (x, y), reach = _pixel(click, picture), round(2 * _REACH * max(picture.shape))
    left, top = max(0, x - reach), max(0, y - reach)
    near = picture[top : y + reach + 1, left : x + reach + 1].astype(np.float32)
    if min(near.shape[:2]) <= reach:
        return None
    is_rim = np.pad(np.zeros(np.subtract(near.shape[:2], 2), bool), 1, constant_values=True)
    distances = np.linalg.norm(near - np.median(near[is_rim], 0), axis=2)
    least = max(_DISTINCT, 2 * np.quantile(distances[is_rim], 0.9))
    labels = cv2.connectedComponents((distances > least).view(np.uint8))[1]
    speck = labels == labels[y - top, x - left]
    if speck[is_rim].any() or speck.sum() < _SMALLEST or (box := bounds(speck)) is None:
        return None
    return Box(left + box.x - 1, top + box.y - 1, box.width + 2, box.height + 2)


def _colours(picture: np.ndarray, mask: np.ndarray) -> np.ndarray:
    """Return the root of a histogram, so that the product of two is their likeness, 0 to 1."""
    counts = np.bincount((picture[mask] // 64) @ np.array([16, 4, 1]), minlength=64)
    return np.sqrt(counts / max(1, counts.sum()))


def _written(box: Box, click: Mark, mask: np.ndarray) -> str:
    corners = np.divide([[box.x, box.y], [box.right, box.bottom]], mask.shape[::-1])
    near, far = corners.clip(0, 1)
    return ",".join(f"{share:.4f}" for share in (*near, *(far - near))) + f"@{click.point.moment}"
