"""Lay a ready material on the ground of a place whose sampled picture is its sky or its flames."""

from dataclasses import dataclass
from functools import cached_property

import cv2
import numpy as np

from soundini.base.pixels import blur, grey, read_lattice
from soundini.rendering.compositing.billboards import Billboards

_REPEATS = (0.9, 2.2)
"""Copies of a flat picture in a swatch, across and in depth. The plane of a place is steeper than a true ground."""
_HILL = 0.33
"""Distance from a hollow of the ground to the next, in such copies."""


@dataclass(frozen=True, eq=False)
class Floor:
    """A square picture in [0, 1] that repeats. Each method takes the homography from pixels to swatches, and a size."""

    picture: np.ndarray

    def upright(self, plane: np.ndarray, size: tuple[int, int]) -> np.ndarray:
        """Show it as plants."""
        return self._billboards.render(plane, size)

    def flat(self, plane: np.ndarray, size: tuple[int, int]) -> tuple[np.ndarray, np.ndarray]:
        """Show it as bare ground. Return its brightness around 1, and its height around 0, by which it holds pools or embers."""
        points = np.dstack([*np.indices(size, np.float32)[::-1]])
        across, along = cv2.split(cv2.perspectiveTransform(points, np.diag([*_REPEATS, 1]) @ plane))
        side = len(self.picture)
        light = read_lattice(self._light, along * side, across * side)
        hills = sum(
            weight * read_lattice(self._hills, along * cells, across * cells)
            for cells, weight in ((1 / _HILL, 0.8), (2.7 / _HILL, 0.35), (7.1 / _HILL, 0.15))
        )
        return light, hills + 0.7 * (light - 1)

    @cached_property
    def _billboards(self) -> Billboards:
        return Billboards(self.picture)

    @cached_property
    def _light(self) -> np.ndarray:
        light = blur(grey(self.picture), 0.8)  # far away, finer grain would sparkle
        return light / light.mean()

    @cached_property
    def _hills(self) -> np.ndarray:
        return np.random.default_rng(0).standard_normal((61, 53), np.float32)
