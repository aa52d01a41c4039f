"""The region that the user has chosen for an effect: its size, how it corrects the segmentation, and the fade at its edge.

*Parts* are the classes of the segmentation, such as sky, ground and people. ``shares`` holds their probabilities per pixel.
"""

from collections.abc import Callable
from dataclasses import replace
from typing import Literal

import numpy as np

from soundini.base.pixels import distance_inside, smoothstep
from soundini.base.resize import shrink
from soundini.kit.scene import Scene, extend_to_outlines
from soundini.scene.layers import Layers, bystanders
from soundini.scene.outlines import FittedOutlines
from soundini.scene.parts import PARTS

Edge = Literal["parts", "wide", "narrow", "none"]

GROUND_COVERAGE_RANGE = (0.1, 0.25)  # relabelling fades in across this fraction of ground in a mask

THING_REGION_SCALE = 2.5  # side of the region around a chosen object, relative to its size


def relabel_as_ground(layers: Layers, mask: np.ndarray) -> Layers:
    """Relabel a masked area as ground, if enough of it is ground already. The sky and occluding figures keep their labels.

    For example, a car's shadow is often segmented as part of the car, and would otherwise stay dry in a flood.
    """
    inside = shrink(mask, layers.shares.shape[:0:-1])
    is_ground = np.isin(PARTS, ("ground", "water"))
    coverage = float((layers.shares[is_ground] * inside).sum() / (inside.sum() + 1e-3))
    is_relabelled = ~is_ground & ~np.isin(PARTS, ("sky", *bystanders(layers.shares, mask)))
    moved = layers.shares[is_relabelled] * (inside * smoothstep(coverage, *GROUND_COVERAGE_RANGE))
    shares = layers.shares.astype(np.float32)
    shares[is_relabelled] -= moved
    shares[PARTS.index("ground")] += moved.sum(0)
    new_outlines = FittedOutlines(shares, layers.picture, layers.figures or ())
    old_outlines = layers.outlines or new_outlines

    def outlines(names: tuple[str, ...]) -> np.ndarray | None:
        is_changed = np.isin(PARTS, names) & (is_relabelled | is_ground)
        return new_outlines(names) if is_changed.any() else old_outlines(names)

    return replace(layers, shares=shares, outlines=outlines, ground_logits=None)


def region_mean(scene: Scene, field: np.ndarray) -> float:
    """Return the mean of a field over the region. The field has the resolution of ``scene.coarse``."""
    matte = scene.coarse(scene.matte)
    return float((field * matte).sum()) / (float(matte.sum()) + 1e-3)


def _fade_within_parts(scene: Scene) -> np.ndarray:
    """Fade out where the region cuts through the sky, the ground or an object, but not along their outlines."""
    layers = scene.layers
    outside = ~extend_to_outlines(scene.matte >= 0.5, layers)
    opacity = np.zeros(scene.size, np.float32)
    fade_width = min(0.3 * max(scene.box_size), 0.5 * min(scene.box_size))
    ground = layers.of("ground", "water")
    for part in (layers.sky, ground, 1 - layers.sky - ground):
        cut = outside & (part > 0.5)
        opacity += part * (smoothstep(distance_inside(~cut), 0, fade_width) if cut.any() else 1)
    return opacity


EDGES: dict[Edge, Callable[[Scene], np.ndarray]] = {
    "parts": _fade_within_parts,
    "wide": lambda scene: scene.soft_matte,
    "narrow": lambda scene: np.minimum(2 * scene.soft_matte, 1),
    "none": lambda scene: np.ones(scene.size, np.float32),
}
"""The opacity of an effect at each pixel, for each kind of edge."""


def region_side(scene: Scene) -> float:
    """Return the side in pixels of a square with the region's area. Unlike the bounding box, it is stable between frames."""
    if scene.thing:
        return THING_REGION_SCALE * scene.thing.size
    return float(np.sqrt(np.minimum(4 * scene.matte[::4, ::4], 1).mean() * scene.matte.size)) + 1
