"""Make tiles of sampled pictures, which are square, ``[side, side, 3]`` in [0, 1]."""

import cv2
import numpy as np

from soundini.base.pixels import blend, blur, grey, lerp, scale, smoothstep
from soundini.materials.canvas import Tile

OVERLAP = 0.125
"""Share of a picture's side over which its opposite edges are joined."""
EVENED = 0.75
"""Share of its broadest changes that a picture loses. They would show where each tile lies."""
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


def remove_seam(picture: np.ndarray) -> np.ndarray:
    """Make a square picture repeat without a seam. Where its edges overlap, the brighter one lies on top."""
    broad = cv2.resize(
        blur(cv2.resize(picture, (16, 16), None, 0, 0, cv2.INTER_AREA), 3), picture.shape[:2]
    )
    picture = picture - EVENED * (broad - broad.mean((0, 1)))
    side = 4 * int(len(picture) * (1 - OVERLAP) / 4)
    ramp = np.linspace(0, 1, len(picture) - side, dtype=np.float32)[:, None]
    for _ in range(2):
        head, tail = picture[: len(ramp)], picture[side:]
        lead = 4 * ramp * (1 - ramp) * blur(grey(head) - grey(tail), 1.5)
        share = smoothstep(ramp + lead, 0.3, 0.7)
        # Broad colours change over all of the overlap.
        joined = blend(tail, head, share) + scale(blur(head - tail, len(ramp) / 4), ramp - share)
        picture = np.concatenate([joined, picture[len(ramp) : side]]).swapaxes(0, 1).copy()
    return picture
