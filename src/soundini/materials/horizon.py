"""Let a sky or a mist take the place of all that stands behind the figures, down to where the floor begins."""

import cv2
import numpy as np

from soundini.base.pixels import blend, blur, smoothstep
from soundini.drawing.backdrop import Backdrop
from soundini.hearing.table import Look
from soundini.kit.scene import Scene
from soundini.placement.placement import Placement
from soundini.scene.parts import FOREGROUND
from soundini.soundtrack.dynamics import LASTING

_HIGHEST, _LOWEST = 0.3, 0.92
"""Limits of the horizon's row, in picture heights."""
_BELOW, _ABOVE, _BLUR = 0.1, 0.14, 0.035
"""How far mist reaches on each side of it, and its blur, in the same unit."""


def has_horizons(placement: Placement) -> bool:
    return placement.recipe.effect.has("horizons") and not placement.recipe.region.invert


def shows_backdrop(placement: Placement, look: Look) -> bool:
    """Return whether a look replaces the background, for lack of a place of its own."""
    if look.treatment not in LASTING:
        return False
    if stand_in := placement.find_stand_in(look.parts):
        return has_horizons(placement) and stand_in.is_missing and stand_in.part == "sky"
    is_mist = look.treatment == "soft" and placement.is_background
    return placement.is_behind_close_up or (has_horizons(placement) and is_mist)


def above_horizon(at: Backdrop, *, is_portrait: bool) -> np.ndarray:
    """Return where a backdrop shows. It fades out where the floor begins, so that figures still stand on something."""
    scene, frame = at.scene, at.frame
    rows = scene.coarse_grid[0] / scene.size[0]
    floor = scene.coarse_parts("ground", "water")

    def in_frame(matte: np.ndarray) -> np.ndarray:
        return frame.seen.in_frame(scene.enlarged(matte.astype(np.float32)))

    if not has_horizons(at.placement):
        return frame.mask * in_frame(smoothstep(rows + 0.5 * blur(floor, 4), 0.92, 0.6))
    # Unlike the edge of the floor, its area is steady.
    free = (1 - scene.coarse_parts(*FOREGROUND)).clip(0, 1)
    floor, free = (cv2.GaussianBlur(x, (0, 1), 0.2 * x.shape[1]) for x in (floor, free))
    horizon = 1 - (floor / (free + 0.02)).mean(0)
    # A portrait needs no floor to stand on.
    horizon = horizon * (1 + _ABOVE) if is_portrait else horizon.clip(0, _LOWEST)
    mask = in_frame(smoothstep(rows - horizon.clip(_HIGHEST), _BELOW, -_ABOVE))
    return mask if frame.added is None else np.maximum(mask, frame.added)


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
