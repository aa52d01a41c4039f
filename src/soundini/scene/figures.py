"""Find separate figures in a matte, and recognise them from frame to frame.

A figure is a person, an animal, a vehicle or an object that the user chose. Its depth is the row on which it stands, because
a lower row of the ground is nearer to the camera.
"""

from dataclasses import dataclass

import cv2
import numpy as np

FIGURE_SHARE = 0.15
"""Foreground probability above which a pixel belongs to a figure."""
MIN_FIGURE_CELLS = 4
"""Minimum area of a figure, in pixels of the scene parser's output."""
THING = "other"
"""The :attr:`Figure.exact_part` of something that stands on the ground and is not a person, animal or vehicle."""

_RECENCY_DECAY = 0.85
"""Decay per frame of the weight of the pixels where a figure was last seen."""
_MIN_OVERLAP = 0.05
"""Minimum fraction of a figure that must overlap an earlier figure to inherit its id."""
_FOOT_SMOOTHING = 0.4
"""Rate of the moving average of a figure's lowest row. It smooths out footsteps and undetected legs."""


@dataclass(frozen=True, eq=False)
class Figure:
    """Something that stands in front of the scene, in one frame.

    Args:
        id: the same in all frames of the shot.
        alpha: ``[h, w]`` in [0, 1], of any size.
        foot: the row on which the figure stands, in frame heights. A larger value is nearer.
        exact_part: its class, such as ``person``, if ``alpha`` comes from SAM or the user. Empty for the parser's coarse matte.
    """

    id: int
    alpha: np.ndarray
    foot: float
    exact_part: str = ""


def lowest_row(alpha: np.ndarray) -> float:
    """Return the lower end of a figure, in frame heights."""
    return float(1 + np.flatnonzero(alpha.max(1) >= 0.5 * alpha.max())[-1]) / len(alpha)


def pieces(mask: np.ndarray, min_share: float = 0.0, *, pixels: int = 0) -> list[np.ndarray]:
    """Return a mask's connected components, the largest first. Drop those below ``min_share`` of its area, or ``pixels``."""
    _, labels, stats, _ = cv2.connectedComponentsWithStats(mask.astype(np.uint8))
    areas = stats[1:, cv2.CC_STAT_AREA]
    count = np.count_nonzero(areas >= max(min_share * areas.sum(), pixels))
    return [labels == label + 1 for label in np.argsort(-areas, kind="stable")[:count]]


def label_areas(mask: np.ndarray) -> np.ndarray:
    """Label the connected areas of a boolean mask, from 1. All other pixels get 0."""
    return cv2.connectedComponents(mask.view(np.uint8))[1].astype(np.intp)


def distance_to_edge(mask: np.ndarray) -> np.ndarray:
    """Return the distance of each pixel from the edge of a mask. The image's border counts as an edge."""
    return cv2.distanceTransform(np.pad(mask, 1).astype(np.uint8), cv2.DIST_L2, 3)[1:-1, 1:-1]


class FigureTracker:
    """Splits the foreground of successive frames into figures, and recognises each figure by where it was before."""

    def __init__(self) -> None:
        self._feet = [0.0]
        self._ids = np.zeros((0, 0), np.intp)
        self._recency = np.zeros((0, 0), np.float32)

    def figures(self, front: np.ndarray) -> tuple[Figure, ...]:
        """Return the figures of the next frame, the largest first, given the probability of all figures together."""
        if self._ids.shape != front.shape:
            self._ids = np.zeros(front.shape, np.intp)
            self._recency = np.zeros(front.shape, np.float32)
        found: list[Figure] = []
        for inside in pieces(front > FIGURE_SHARE, pixels=MIN_FIGURE_CELLS):
            alpha = front * inside
            lowest = lowest_row(alpha)
            number = self._recognise(inside, [figure.id for figure in found])
            if number:
                self._feet[number] += _FOOT_SMOOTHING * (lowest - self._feet[number])
            else:
                number = len(self._feet)
                self._feet.append(lowest)
            found.append(Figure(number, alpha, self._feet[number]))
        self._recency *= _RECENCY_DECAY
        for figure in found:
            inside = figure.alpha > 0
            self._ids[inside], self._recency[inside] = figure.id, 1
        return tuple(found)

    def _recognise(self, inside: np.ndarray, taken: list[int]) -> int:
        """Return the id of the figure that was last seen in an area, or 0."""
        overlaps = np.bincount(self._ids[inside], self._recency[inside], len(self._feet))
        overlaps[taken] = 0
        return int(overlaps.argmax()) if overlaps.max() >= _MIN_OVERLAP * inside.sum() else 0
