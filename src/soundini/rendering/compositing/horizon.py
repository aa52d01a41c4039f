"""Let a sky or a mist take the place of all that stands behind the figures, down to where the floor begins."""

import cv2
import numpy as np

from soundini.base.pixels import blend, blur, smoothstep
from soundini.kit.scene import Scene
from soundini.scene.parts import FOREGROUND

_HIGHEST, _LOWEST = 0.3, 0.92
"""Limits of the horizon's row, in picture heights."""
_BELOW, _ABOVE, _BLUR = 0.1, 0.14, 0.035
"""How far mist reaches on each side of it, and its blur, in the same unit."""


def above_horizon(scene: Scene) -> np.ndarray:
    """Return where a backdrop shows. It fades out where the floor begins, so that figures still stand on something."""
    rows = scene.coarse_grid[0] / scene.size[0]
    floor = scene.coarse_parts("ground", "water")
    # Unlike the edge of the floor, its area is steady.
    free = (1 - scene.coarse_parts(*FOREGROUND)).clip(0, 1)
    floor, free = (cv2.GaussianBlur(x, (0, 1), 0.2 * x.shape[1]) for x in (floor, free))
    horizon = 1 - (floor / (free + 0.02)).mean(0)
    shown = smoothstep(rows - horizon.clip(_HIGHEST, _LOWEST), _BELOW, -_ABOVE)
    return scene.enlarged(shown.astype(np.float32))


def through_mist(
    scene: Scene, land: np.ndarray, sky: np.ndarray, alpha: np.ndarray
) -> tuple[np.ndarray, np.ndarray]:
    """Return a sky and its alpha that fade in through a mist. Half of a sky over a house would look like a double exposure.

    Args:
        land: the coarse picture without its figures.
    """
    mist = blend(land, scene.coarse(sky), scene.coarse(alpha))
    mist = scene.enlarged(blur(mist, _BLUR * len(mist)))
    return blend(mist, sky, smoothstep(alpha, 0.45, 1)), smoothstep(alpha, 0, 0.6)
