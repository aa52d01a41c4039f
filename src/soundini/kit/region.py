"""How an effect fades out towards the edge of a chosen region."""

from __future__ import annotations

from collections.abc import Callable
from typing import Literal

import numpy as np

from soundini.base.pixels import distance_inside, smoothstep
from soundini.kit.scene import Scene

Edge = Literal["parts", "wide", "narrow", "none"]


def _by_parts(scene: Scene) -> np.ndarray:
    """Fade out where the region ends in the middle of the sky, of the ground or of a thing, and not along their outlines."""
    outside = scene.matte < 0.5
    layers = scene.layers
    total = np.zeros(scene.size, np.float32)
    reach = 0.3 * max(scene.box_size)
    for part in (layers.sky, layers.ground, 1 - layers.sky - layers.ground):
        cut = outside & (part > 0.5)
        total += part * (smoothstep(distance_inside(~cut), 0, reach) if cut.any() else 1)
    return total


EDGES: dict[Edge, Callable[[Scene], np.ndarray]] = {
    "parts": _by_parts,
    "wide": lambda scene: scene.soft_matte,
    "narrow": lambda scene: np.minimum(2 * scene.soft_matte, 1),
    "none": lambda scene: np.ones(scene.size, np.float32),
}
"""The opacity of an effect at each pixel, for each kind of edge."""
