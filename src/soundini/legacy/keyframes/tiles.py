"""Make tiles of sampled pictures, which are square, ``[side, side, 3]`` in [0, 1]."""

import cv2
import numpy as np

from soundini.base.pixels import grey, lerp
from soundini.compositing.tiles import Tile, remove_seam

CALM_CONTRAST = 0.07
"""Largest deviation of the brightness of calm water."""
WATER_SATURATION = 0.62


def make_tile(picture: np.ndarray, *, is_surf: bool = False) -> Tile:
    if is_surf:
        picture = lerp(grey(picture)[..., None], picture, WATER_SATURATION)
    return Tile.of(remove_seam(picture).clip(0, 1).transpose(2, 0, 1))


def make_ripples(calm: np.ndarray) -> Tile:
    """Return the light and shade of calm water around a middle grey. Its colour comes from the rough water."""
    waves = grey(calm) - grey(calm).mean()
    contrast = min(1, CALM_CONTRAST / (float(waves.std()) + 1e-6))
    return make_tile(cv2.merge([0.5 + contrast * waves] * 3))
