"""Where a surface goes if the region that was chosen for its pass is not the ground or the sky that it needs."""

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Literal

import numpy as np

from soundini.base.boxes import Box
from soundini.base.pixels import blur, smoothstep
from soundini.config.recipe import Recipe
from soundini.errors import Message, Option
from soundini.kit.scene import Scene
from soundini.masks.parts import BACKGROUND

Part = Literal["ground", "sky"]
MISSING = {
    "ground": Message(
        "no ground is seen in a shot, so the edit rises from the bottom of the frame; choose another place with {option}",
        {"option": Option("region")},
    ),
    "sky": Message(
        "no sky is seen in a shot, so the edit hangs at the top and changes the light; choose another place with {option}",
        {"option": Option("region")},
    ),
}
_EDGES = {"ground": (0.66, 0.72), "sky": (0.5, 0.0)}
"""Rows at which a missing part begins to show and at which it is opaque, as shares of the height."""


def takes_stand_ins(recipe: Recipe) -> bool:
    return recipe.effect.has("shared_placement") and not recipe.region.invert


def needed_part(parts: Sequence[str]) -> Part | None:
    """Return the part without which something has no place, given those that suit it. What suits a wall needs none."""
    if not parts or {BACKGROUND, "building"} & {*parts}:
        return None
    return "sky" if parts[0] == "sky" else "ground" if parts[0] in ("ground", "water") else None


@dataclass(frozen=True)
class StandIn:
    """A shot's own ground or sky. If that is missing, it is a band along the bottom or the top of the picture."""

    part: Part
    is_missing: bool

    def band(self, size: tuple[int, ...], grown: float = 1.0) -> np.ndarray:
        """Return the matte of the band at some share of its height."""
        rows = np.linspace(0, 1, size[0], dtype=np.float32)[:, None]
        begin, end = _EDGES[self.part]
        lowered = (1 - grown) * (1 - begin) * (self.part == "ground")
        return np.repeat(smoothstep(rows - np.float32(lowered), begin, end), size[1], 1)

    def box(self, size: tuple[int, ...]) -> Box:
        """Return the half of a frame in which it mostly lies."""
        height, width = size
        return Box(0, height // 2 * (self.part == "ground"), width, height - height // 2)

    def matte(self, scene: Scene, grown: float) -> np.ndarray:
        if not self.is_missing:
            return scene.layers.ground if self.part == "ground" else scene.layers.of("sky")
        band = self.band(scene.size, grown)
        if self.part == "ground":
            return band
        return band * scene.enlarged(
            smoothstep(blur(scene.coarse_parts("ground", "water"), 4), 0.5, 0)
        )
