"""Find the one connected object under a point of a frame: an animal, a person, a car."""

import cv2
import numpy as np

from soundini.base.resize import fit_within
from soundini.scene.layers import PARTS, Layers
from soundini.scene.parser import load_parser

_SIDE = 320
"""Pixels of the longer side of the picture in which an object is searched."""
_FOREGROUND = ("person", "animal", "vehicle")
"""Classes that the parser often confuses."""
_ROUNDS = 3
_BINS = 16
"""Bins of a colour histogram, on each of three axes."""
_RING_WIDTH = 0.6
"""Width of an object's surroundings, as a fraction of its size."""
_MOST_EVIDENCE = 4.0
"""Limit of the evidence from a pixel's colour, as a log-likelihood ratio."""
_MIN_PROBABILITY = 0.02
"""The parser's probabilities are clipped to this distance from 0 and 1."""
_EPSILON = 1e-5
_FAR_LOGIT = -9.0
_LIGHTNESS_WEIGHT = 0.4
"""Weight of lightness in a difference of colours. Shading changes it within one object."""
_TOLERANCES = 6 * 1.2 ** np.arange(12)
"""Differences from the clicked colour, in units of CIELAB, within which a piece is looked for."""
_STEADY_STEPS = 2
_STEADY_GROWTH = 1.15
"""A piece stands out if it grows by no more than this factor over so many tolerances."""
_PIECE_AREA = (0.002, 0.12)
"""Least and most area of a piece, as fractions of the frame."""
_PIECE_SHARE = 0.6
"""Largest share of its object that a piece has. A larger one is the object itself."""
_SOLID = 0.75
"""Least share of its convex hull that a piece fills."""


class ObjectFinder:
    """Finds objects in one frame, ``uint8 [H, W, 3]``."""

    def __init__(self, frame: np.ndarray) -> None:
        picture = fit_within(frame, _SIDE)
        layers = Layers(load_parser()(frame), picture.astype(np.float32) / 255)
        self._probabilities = {name: layers.of(name) for name in PARTS}
        lab = cv2.cvtColor(picture, cv2.COLOR_RGB2LAB)
        # most colours are near grey, so the bins of the two colour axes are half as wide
        around_grey = np.clip((lab[..., 1:].astype(int) - 64) // 8, 0, _BINS - 1)
        self._bins = lab[..., 0].astype(int) // 16, around_grey[..., 0], around_grey[..., 1]
        smooth = cv2.medianBlur(picture, 3).astype(np.float32) / 255
        self._colours = cv2.cvtColor(smooth, cv2.COLOR_RGB2LAB) * (_LIGHTNESS_WEIGHT, 1, 1)

    def smaller_at(self, x: float, y: float) -> np.ndarray:
        """Return the mask of a piece of one colour at a point, such as a cup that a person stands behind.

        It is empty if there is none that stands out and is clearly smaller than the object that :meth:`at` finds.
        """
        row, column = self._pixel(x, y)
        clicked = self._colours[max(0, row - 1) : row + 2, max(0, column - 1) : column + 2]
        distance = np.linalg.norm(self._colours - np.median(clicked, (0, 1)), axis=-1)
        pieces = [_filled(_connected(_opened(distance < t), row, column)) for t in _TOLERANCES]
        areas = np.array([piece.mean() for piece in pieces])
        least, most = _PIECE_AREA
        most = min(most, _PIECE_SHARE * float((self.at(x, y) > 0).mean()))
        for number in range(_STEADY_STEPS, len(pieces)):
            is_steady = areas[number] <= _STEADY_GROWTH * areas[number - _STEADY_STEPS]
            if is_steady and least <= areas[number] <= most and _is_solid(pieces[number]):
                widest = np.searchsorted(areas, _STEADY_GROWTH * areas[number], "right") - 1
                return pieces[widest].astype(np.uint8) * 255
        return np.zeros(distance.shape, np.uint8)

    def at(self, x: float, y: float) -> np.ndarray:
        """Return the mask of the object at a point, ``uint8 [h, w]``, 255 inside.

        The parser says roughly where it is. Its colours, compared with those around it, move the edge to where the picture has
        one.

        Args:
            x: fraction of the frame's width, 0 to 1.
            y: fraction of its height.
        """
        row, column = self._pixel(x, y)
        name = max(PARTS, key=lambda part: self._probabilities[part][row, column])
        names = _FOREGROUND if name in _FOREGROUND else (name,)
        probability = np.sum([self._probabilities[part] for part in names], axis=0)
        likely = np.clip(probability, _MIN_PROBABILITY, 1 - _MIN_PROBABILITY)
        prior = np.log(likely / (1 - likely))
        found = _connected(probability >= min(0.5, probability[row, column]), row, column)
        for _ in range(_ROUNDS):
            better = self._refined(found, prior, row, column)
            if not better.any():
                break
            found = better
        return found.astype(np.uint8) * 255

    def _pixel(self, x: float, y: float) -> tuple[int, int]:
        height, width = self._colours.shape[:2]
        return min(height - 1, int(y * height)), min(width - 1, int(x * width))

    def _refined(self, found: np.ndarray, prior: np.ndarray, row: int, column: int) -> np.ndarray:
        reach = max(3, round(_RING_WIDTH * np.sqrt(found.sum())))
        disc = cv2.getStructuringElement(cv2.MORPH_ELLIPSE, (2 * reach + 1, 2 * reach + 1))
        near = cv2.dilate(found.astype(np.uint8), disc) > 0
        inside = self._histogram(found)
        outside = self._histogram(near & ~found)
        ratio = np.log((inside + _EPSILON) / (outside + _EPSILON))[self._bins]
        evidence = prior + np.clip(ratio, -_MOST_EVIDENCE, _MOST_EVIDENCE)
        fitted = cv2.blur(evidence.astype(np.float32), (3, 3))
        return _connected(np.where(near, fitted, _FAR_LOGIT) > 0, row, column)

    def _histogram(self, mask: np.ndarray) -> np.ndarray:
        """Return the fraction of each colour in a mask, smoothed over neighbouring colours."""
        counts = np.zeros((_BINS,) * 3, np.float32)
        np.add.at(counts, tuple(axis[mask] for axis in self._bins), 1)
        for axis in range(3):
            padded = np.pad(counts, [(int(i == axis),) * 2 for i in range(3)], mode="edge")
            before, here, after = (
                padded.take(range(start, start + _BINS), axis) for start in range(3)
            )
            counts = (before + 2 * here + after) / 4
        return counts / max(1.0, counts.sum())


def _connected(mask: np.ndarray, row: int, column: int) -> np.ndarray:
    """Return the connected area of a mask that holds a pixel; empty if the pixel is outside."""
    _, areas = cv2.connectedComponents(mask.astype(np.uint8), connectivity=4)
    return (areas == areas[row, column]) & mask[row, column]


def _opened(mask: np.ndarray) -> np.ndarray:
    """Remove thin lines, over which an area would leak into its neighbours."""
    return cv2.morphologyEx(mask.astype(np.uint8), cv2.MORPH_OPEN, np.ones((3, 3), np.uint8)) > 0


def _filled(mask: np.ndarray) -> np.ndarray:
    """Fill the holes of an area, such as highlights."""
    outlines, _ = cv2.findContours(
        mask.astype(np.uint8), cv2.RETR_EXTERNAL, cv2.CHAIN_APPROX_SIMPLE
    )
    return cv2.drawContours(np.zeros(mask.shape, np.uint8), outlines, -1, (1,), cv2.FILLED) > 0


def _is_solid(mask: np.ndarray) -> bool:
    hull = cv2.convexHull(np.argwhere(mask).astype(np.int32))
    return bool(mask.sum() >= _SOLID * cv2.contourArea(hull))
