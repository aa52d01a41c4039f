"""Where a surface shows if its region is not the ground or the sky that it needs."""

import numpy as np

from soundini.base.pixels import blur, smoothstep
from soundini.errors import Message, Option
from soundini.kit.scene import Scene
from soundini.rendering.placement.staging import Staging
from soundini.scene.subject import things_alpha

MISSING = {
    "ground": Message(
        "too little ground is seen in a shot, so the edit rises from the bottom of the frame; choose another place with {option}",
        {"option": Option("region")},
    ),
    "sky": Message(
        "too little sky is seen in a shot, so the edit hangs at the top and changes the light; "
        "choose another place with {option}",
        {"option": Option("region")},
    ),
}
_EDGES = {"ground": (0.6, 0.66), "sky": (0.5, 0.0)}
"""Rows at which a missing part begins to show and at which it is opaque, as shares of the height."""
_SIDES, _SWELL = 0.06, 0.1
"""How much nearer the edge of what rises is at the walls, and the range of its swell, as shares of the height."""


def band_of(part: str, size: tuple[int, ...], lowered: np.ndarray | float = 0.0) -> np.ndarray:
    """Return the matte of a band along the bottom or the top of a picture, with its edge lowered by shares of the height."""
    rows = np.linspace(0, 1, size[0], dtype=np.float32)[:, None] + np.zeros(size[1], np.float32)
    return smoothstep(rows - np.float32(lowered), *_EDGES[part])


def stand_in_matte(staging: Staging, scene: Scene, grown: float, *, swells: bool) -> np.ndarray:
    """Return the scene's own ground or sky, or the band that stands in for it."""
    if staging.mode == "surface":
        return scene.layers.ground if staging.part == "ground" else scene.layers.sky
    if staging.part == "ground":
        lowered = (1 - grown) * (1 - _EDGES["ground"][0]) + _far_edge(scene, swells=swells)
        standing = things_alpha(scene.layers) if staging.is_tabletop else scene.layers.front
        return band_of("ground", scene.size, lowered) * (1 - standing)
    above = scene.enlarged(smoothstep(blur(scene.coarse_parts("ground", "water"), 4), 0.5, 0))
    return np.maximum(band_of("sky", scene.size) * above, scene.layers.sky)


def _far_edge(scene: Scene, *, swells: bool) -> np.ndarray:
    """Return how far the edge lies below its usual row in each column. A straight one would look ruled."""
    height, width = scene.size
    columns = np.arange(width, dtype=np.float32)[None]
    at = np.full_like(columns, scene.moment.camera[1]), columns
    swell = scene.noise("far edge", 0.4 * height, at, period=1.2 * swells) - 0.5
    tilt = _SIDES * np.tanh(scene.moment.camera[1] / height / _SIDES)
    return _SIDES * ((2 * columns / width - 1) ** 2 - 0.4) + _SWELL * swell + tilt
