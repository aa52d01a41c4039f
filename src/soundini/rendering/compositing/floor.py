"""Texture the ground of a replaced background with a built-in material, for effects that leave the ground bare: skies and flames.

Positions on the ground are measured in *swatches*, the square tiles of a ground texture. See :mod:`.place`.
"""

from dataclasses import dataclass
from functools import cached_property

import cv2
import numpy as np

from soundini.base.pixels import blur, grey, read_lattice
from soundini.rendering.compositing.billboards import Billboards

_COPIES_PER_SWATCH = (0.9, 2.2)
"""Repeats of the texture per swatch, across and in depth. They differ because the plane is steeper than real ground."""
_HOLLOW_SPACING = 0.33  # distance between hollows of the ground, in repeats of the texture


@dataclass(frozen=True, eq=False)
class Floor:
    """A square, tileable texture in [0, 1]. Each method takes the homography from pixels to swatches, and the output size."""

    texture: np.ndarray

    def as_plants(self, plane: np.ndarray, size: tuple[int, int]) -> np.ndarray:
        """Render the texture as upright billboards."""
        return self._billboards.render(plane, size)

    def as_bare_ground(
        self, plane: np.ndarray, size: tuple[int, int]
    ) -> tuple[np.ndarray, np.ndarray]:
        """Render the texture lying flat.

        Returns:
            A brightness map with a mean of about 1, and a height map centred on 0. Pools and embers lie where the height is low.
        """
        points = np.dstack([*np.indices(size, np.float32)[::-1]])
        to_copies = np.diag([*_COPIES_PER_SWATCH, 1]) @ plane
        across, along = cv2.split(cv2.perspectiveTransform(points, to_copies))
        side = len(self.texture)
        light = read_lattice(self._light, along * side, across * side)
        hills = 0
        for frequency, weight in ((1, 0.8), (2.7, 0.35), (7.1, 0.15)):
            cells = frequency / _HOLLOW_SPACING
            hills += weight * read_lattice(self._hills, along * cells, across * cells)
        return light, hills + 0.7 * (light - 1)

    @cached_property
    def _billboards(self) -> Billboards:
        return Billboards(self.texture)

    @cached_property
    def _light(self) -> np.ndarray:
        light = blur(grey(self.texture), 0.8)  # far away, finer grain would sparkle
        return light / light.mean()

    @cached_property
    def _hills(self) -> np.ndarray:
        return np.random.default_rng(0).standard_normal((61, 53), np.float32)
