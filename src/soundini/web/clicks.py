"""Turn a click on a frame into a mark: the point or box, as written for ``--object``, that selects the clicked object.

A point alone can select too much, such as a cup together with the arm that holds it. That happens without SAM, or where SAM is
unsure. The mark is then a box around the connected component (the *piece*) under the click.
"""

from collections.abc import Callable

import cv2
import numpy as np

from soundini.base.boxes import Box, bounds
from soundini.scene.masks.objects import Mark

Segmenter = Callable[[str], tuple[np.ndarray, np.ndarray]]
"""Takes marks as text, and returns the marked frame, ``uint8 [H, W, 3]``, and the selected mask, ``bool [H, W]``."""

_MIN_WHOLE_SHARE = 0.9
"""Minimum fraction of a mask that the clicked piece must cover for the point to be kept as the mark."""
_MIN_SIMILARITY = 0.7
"""Minimum colour similarity for two masks to be treated as the same object."""
_SIMILARITY_MARGIN = 0.05
"""Margin by which an alternative mask's colour similarity must exceed the clicked piece's."""
_CLICK_TOLERANCE = 0.02
"""Maximum distance by which a click may miss its object, as a fraction of the frame's longer side."""
_MIN_SPECK_CONTRAST = 50.0
"""Minimum RGB distance between a very small object and its surroundings."""
_MIN_SPECK_PIXELS = 16


def mark_for(click: Mark, first: Mark | None, segment: Segmenter) -> str | None:
    """Return a mark that selects the object at a click, or None if there is no object.

    Args:
        first: the mark that chose the object, if the click corrects it in another frame. The answer is then a box, because a
            point would add to the tracked object instead of replacing it.
    """
    frame, mask = segment(click.text)
    if click.width:  # a box was dragged
        return click.text if mask.any() else None
    piece = _piece_at(click, mask)
    if not piece.any() and (speck := _speck_at(click, frame)):
        mark = _box_mark(speck, click, mask)
        return mark if segment(mark)[1].any() else None
    if first is None and piece.sum() > _MIN_WHOLE_SHARE * mask.sum():
        return click.text
    if first is not None:
        # Try a box of the object's original size too, and take it if its colours match better.
        first_frame, first_mask = segment(first.text)
        colours = _histogram(first_frame, first_mask)
        to_beat = max(
            _MIN_SIMILARITY, float(colours @ _histogram(frame, piece)) + _SIMILARITY_MARGIN
        )
        if to_beat < 1 and (size := bounds(first_mask)):
            x, y = _pixel(click, mask)
            around = Box(x - size.width // 2, y - size.height // 2, size.width, size.height)
            other = _piece_at(click, segment(f"{_box_mark(around, click, mask)};{click.text}")[1])
            if colours @ _histogram(frame, other) > to_beat:
                piece = other
    if (box := bounds(piece)) is None:
        return None
    mark = _box_mark(box, click, mask)
    return mark if _piece_at(click, segment(mark)[1]).any() else None


def _pixel(click: Mark, image: np.ndarray) -> tuple[int, int]:
    return round(click.point.x * image.shape[1]), round(click.point.y * image.shape[0])


def _piece_at(click: Mark, mask: np.ndarray) -> np.ndarray:
    """Return the connected component of a mask that is nearest to a click, or an empty mask if none is near."""
    x, y = _pixel(click, mask)
    rows, columns = np.nonzero(mask)
    distances = np.hypot(columns - x, rows - y)
    if distances.min(initial=np.inf) > _CLICK_TOLERANCE * max(mask.shape):
        return np.zeros_like(mask)
    _, labels = cv2.connectedComponents(mask.astype(np.uint8))
    return labels == labels[mask][distances.argmin()]


def _speck_at(click: Mark, frame: np.ndarray) -> Box | None:
    """Find a very small object at a click by its colour. SAM needs its box, since a point on it selects the ground."""
    (x, y), radius = _pixel(click, frame), round(2 * _CLICK_TOLERANCE * max(frame.shape))
    left, top = max(0, x - radius), max(0, y - radius)
    patch = frame[top : y + radius + 1, left : x + radius + 1].astype(np.float32)
    if min(patch.shape[:2]) <= radius:
        return None
    is_rim = np.pad(np.zeros(np.subtract(patch.shape[:2], 2), bool), 1, constant_values=True)
    contrast = np.linalg.norm(patch - np.median(patch[is_rim], 0), axis=2)
    threshold = max(_MIN_SPECK_CONTRAST, 2 * np.quantile(contrast[is_rim], 0.9))
    labels = cv2.connectedComponents((contrast > threshold).view(np.uint8))[1]
    speck = labels == labels[y - top, x - left]
    if speck[is_rim].any() or speck.sum() < _MIN_SPECK_PIXELS or (box := bounds(speck)) is None:
        return None
    return Box(left + box.x - 1, top + box.y - 1, box.width + 2, box.height + 2)


def _histogram(frame: np.ndarray, mask: np.ndarray) -> np.ndarray:
    """Return the square root of a colour histogram. The dot product of two is their Bhattacharyya coefficient, 0 to 1."""
    counts = np.bincount((frame[mask] // 64) @ np.array([16, 4, 1]), minlength=64)
    return np.sqrt(counts / max(1, counts.sum()))


def _box_mark(box: Box, click: Mark, mask: np.ndarray) -> str:
    """Format a box, given in pixels of ``mask``, as a mark in the click's frame."""
    corners = np.divide([[box.x, box.y], [box.right, box.bottom]], mask.shape[::-1])
    near, far = corners.clip(0, 1)
    return ",".join(f"{share:.4f}" for share in (*near, *(far - near))) + f"@{click.point.moment}"
