"""A chosen region: what it says of the scene, and how an effect fades out towards its edge."""

from collections.abc import Callable
from dataclasses import replace
from typing import Literal

import numpy as np

from soundini.base.pixels import distance_inside, smoothstep
from soundini.base.resize import shrink
from soundini.kit.scene import Scene, to_outlines
from soundini.scene.layers import Layers, bystanders
from soundini.scene.outlines import FittedOutlines
from soundini.scene.parts import PARTS

Edge = Literal["parts", "wide", "narrow", "none"]

ENOUGH_GROUND = (0.1, 0.25)  # fraction of a mask between which the rest of it becomes ground too


def with_ground(layers: Layers, mask: np.ndarray) -> Layers:
    """Relabel the pixels of a mask on the ground as ground, except occluders. The parser takes a car's shadow for the car."""
    inside = shrink(mask, layers.shares.shape[:0:-1])
    is_level = np.isin(PARTS, ("ground", "water"))
    level = float((layers.shares[is_level] * inside).sum() / (inside.sum() + 1e-3))
    is_taken = ~is_level & ~np.isin(PARTS, ("sky", *bystanders(layers.shares, mask)))
    taken = layers.shares[is_taken] * (inside * smoothstep(level, *ENOUGH_GROUND))
    shares = layers.shares.astype(np.float32)
    shares[is_taken] -= taken
    shares[PARTS.index("ground")] += taken.sum(0)
    flooded = FittedOutlines(shares, layers.picture, layers.figures or ())
    steady = layers.outlines or flooded

    def outlines(names: tuple[str, ...]) -> np.ndarray | None:
        is_changed = np.isin(PARTS, names) & (is_taken | is_level)
        return flooded(names) if is_changed.any() else steady(names)

    return replace(layers, shares=shares, outlines=outlines, ground_logits=None)


def region_mean(scene: Scene, field: np.ndarray) -> float:
    """Average a coarse field over the region."""
    matte = scene.coarse(scene.matte)
    return float((field * matte).sum()) / (float(matte.sum()) + 1e-3)


def _by_parts(scene: Scene) -> np.ndarray:
    """Fade out where the region ends in the middle of the sky, of the ground or of a thing, and not along their outlines."""
    layers = scene.layers
    outside = ~to_outlines(scene.matte >= 0.5, layers)
    total = np.zeros(scene.size, np.float32)
    reach = min(0.3 * max(scene.box_size), 0.5 * min(scene.box_size))
    level = layers.of("ground", "water")
    for part in (layers.sky, level, 1 - layers.sky - level):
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
