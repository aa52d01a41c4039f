"""Fallback mattes for a surface whose region is not the ground or the sky that it needs, such as a sea in a shot without a floor.

The surface then covers whatever ground or sky the frame has, or else a horizontal *band* at the frame's bottom or top.
"""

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
"""The warning for a shot with too little ground or sky."""
_EDGE_ROWS = {"ground": (0.6, 0.66), "sky": (0.5, 0.0)}
"""Rows between which a band goes from transparent to opaque, in frame heights."""
_EDGE_CURVATURE = 0.06  # how much lower the ground's edge is at the frame's sides, in frame heights
_EDGE_SWELL = 0.1  # range of the noise on that edge, in frame heights


def band_of(part: str, size: tuple[int, ...], lowered: np.ndarray | float = 0.0) -> np.ndarray:
    """Return the matte of the band for the ground or the sky. ``lowered`` moves its edge down, in frame heights."""
    rows = np.linspace(0, 1, size[0], dtype=np.float32)[:, None] + np.zeros(size[1], np.float32)
    return smoothstep(rows - np.float32(lowered), *_EDGE_ROWS[part])


def stand_in_matte(staging: Staging, scene: Scene, grown: float, *, swells: bool) -> np.ndarray:
    """Return the matte of the scene's own ground or sky, or of the band that stands in for it.

    Args:
        grown: how far a band of ground has risen, 0 to 1.
        swells: whether the band's edge moves, as that of water does.
    """
    if staging.mode == "surface":
        return scene.layers.ground if staging.part == "ground" else scene.layers.sky
    if staging.part == "ground":
        lowered = (1 - grown) * (1 - _EDGE_ROWS["ground"][0]) + _far_edge(scene, swells=swells)
        standing = things_alpha(scene.layers) if staging.is_tabletop else scene.layers.front
        return band_of("ground", scene.size, lowered) * (1 - standing)
    above = scene.enlarged(smoothstep(blur(scene.coarse_parts("ground", "water"), 4), 0.5, 0))
    return np.maximum(band_of("sky", scene.size) * above, scene.layers.sky)


def _far_edge(scene: Scene, *, swells: bool) -> np.ndarray:
    """Return the downward offset of a band's edge per column. A straight edge would look artificial."""
    height, width = scene.size
    columns = np.arange(width, dtype=np.float32)[None]
    positions = np.full_like(columns, scene.moment.camera[1]), columns
    swell = scene.noise("far edge", 0.4 * height, positions, period=1.2 * swells) - 0.5
    tilt = _EDGE_CURVATURE * np.tanh(scene.moment.camera[1] / height / _EDGE_CURVATURE)
    return _EDGE_CURVATURE * ((2 * columns / width - 1) ** 2 - 0.4) + _EDGE_SWELL * swell + tilt
