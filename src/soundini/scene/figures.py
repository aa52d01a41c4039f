"""Figures: people, animals, vehicles and chosen objects, each with an identity through its shot and a depth."""

from dataclasses import dataclass

import cv2
import numpy as np

FIGURE_SHARE = 0.15
"""Share of people, animals and vehicles in a pixel from which it belongs to a figure."""
SMALLEST = 4
"""Cells of the parser's output that a figure covers at least."""
REMEMBERED = 0.85
"""Factor by which the place where a figure was seen counts less with each frame."""
LEAST_OVERLAP = 0.05
"""Fraction of a figure that must lie where a known one was, to be that one."""
FOOT_STEP = 0.4
"""Fraction of the way to its lowest row that a figure's depth goes in one frame. Steps and misread legs average out."""
THING = "other"
"""The exact part of something that stands on the ground, and is no person, animal or vehicle."""


@dataclass(frozen=True, eq=False)
class Figure:
    """Something that stands in front of the scene, in one frame.

    Args:
        id: the same in all frames of its shot.
        alpha: ``[h, w]`` in [0, 1], of any size.
        foot: its depth, as the row on which it stands, in frame heights. The larger, the nearer.
        exact_part: the part that it is, if its alpha is an exact matte. The alphas of others are rough.
    """

    id: int
    alpha: np.ndarray
    foot: float
    exact_part: str = ""


def lowest_row(alpha: np.ndarray) -> float:
    """Return where a figure ends below, in frame heights."""
    return float(1 + np.flatnonzero(alpha.max(1) >= 0.5 * alpha.max())[-1]) / len(alpha)


def pieces(mask: np.ndarray, least: float = 0.0, *, pixels: int = 0) -> list[np.ndarray]:
    """Return the connected areas of a mask that have at least some share of it and some pixels, the largest first."""
    _, labels, stats, _ = cv2.connectedComponentsWithStats(mask.astype(np.uint8))
    areas = stats[1:, cv2.CC_STAT_AREA]
    count = np.count_nonzero(areas >= max(least * areas.sum(), pixels))
    return [labels == label + 1 for label in np.argsort(-areas, kind="stable")[:count]]


def depths_in(mask: np.ndarray) -> np.ndarray:
    """Return the distance of each pixel from the rim of a mask, of which the picture's border is a part."""
    return cv2.distanceTransform(np.pad(mask, 1).astype(np.uint8), cv2.DIST_L2, 3)[1:-1, 1:-1]


class FigureTracker:
    """Splits the figures' share of successive frames into figures, and recognises each by where it was before."""

    def __init__(self) -> None:
        self._feet = [0.0]
        self._ids = np.zeros((0, 0), np.intp)
        self._recency = np.zeros((0, 0), np.float32)

    def figures(self, front: np.ndarray) -> tuple[Figure, ...]:
        """Return the figures of the next frame, the largest first."""
        if self._ids.shape != front.shape:
            self._ids = np.zeros(front.shape, np.intp)
            self._recency = np.zeros(front.shape, np.float32)
        found: list[Figure] = []
        for inside in pieces(front > FIGURE_SHARE, pixels=SMALLEST):
            alpha = front * inside
            lowest = lowest_row(alpha)
            known = self._known(inside, [figure.id for figure in found])
            if known:
                self._feet[known] += FOOT_STEP * (lowest - self._feet[known])
            else:
                known = len(self._feet)
                self._feet.append(lowest)
            found.append(Figure(known, alpha, self._feet[known]))
        self._recency *= REMEMBERED
        for figure in found:
            inside = figure.alpha > 0
            self._ids[inside], self._recency[inside] = figure.id, 1
        return tuple(found)

    def _known(self, inside: np.ndarray, taken: list[int]) -> int:
        """Return the figure that was last seen at a place, or 0."""
        overlaps = np.bincount(self._ids[inside], self._recency[inside], len(self._feet))
        overlaps[taken] = 0
        return int(overlaps.argmax()) if overlaps.max() >= LEAST_OVERLAP * inside.sum() else 0
