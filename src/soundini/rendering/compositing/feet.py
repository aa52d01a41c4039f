"""Let what stands on a new surface sink into it. These feet are all that a surface covers beyond its mask."""

from dataclasses import dataclass
from functools import cached_property

import cv2
import numpy as np

from soundini.kit.scene import Scene
from soundini.kit.water import WADE, submerged
from soundini.rendering.compositing.backdrop import Backdrop

_LAPPING = 0.008
"""How far a surface climbs a wall, in picture heights. It has no breakers, so any step in its edge would show."""
_ON_TABLE = 0.04
"""The same on a tabletop, where cups are as wide as a wall is elsewhere."""
_OUTLINE = 0.008
"""Width of a matte's soft edge below a foot, in picture heights. In pixels, it grows with the size of the picture."""


@dataclass(frozen=True)
class Feet:
    """What can sink into the surface of a scene's matte.

    Args:
        contact: see :meth:`~soundini.kit.Scene.contact_with`.
        reach: the matte, continued upwards as far as anything can sink.
    """

    scene: Scene
    contact: np.ndarray
    reach: np.ndarray
    lapping: float = _LAPPING

    @classmethod
    def of(cls, at: Backdrop, deepest: np.ndarray) -> Feet:
        """Find the feet, given the largest depth at each row in picture heights. What must not spill keeps to its mask."""
        scene = at.scene
        height, matte = scene.size[0], scene.matte
        contact = scene.contact_with(matte)
        if not (at.placement.spills and deepest.any()):
            return cls(scene, contact, matte)
        above = contact - np.arange(height)[:, None]
        is_low = (above > 0) & (above < height * deepest + 1)
        # Only a hard edge of the matte is the outline of something. A feather is not.
        below = np.minimum(contact + max(3, round(_OUTLINE * height)), height - 1).astype(np.intp)
        solid = np.take_along_axis(matte[:, :: scene.layers.step], below, 0) > 0.75
        # A foot that the frame cuts off has the surface only beside it.
        lowest = matte[-1:, :: scene.layers.step]
        beside = cv2.dilate(lowest, np.ones((1, lowest.size // 8 | 1), np.uint8)) > 0.75
        solid = np.where(contact < height, solid, beside)
        # Single columns that stay dry would hang from a thing like drips.
        solid = cv2.dilate(solid.view(np.uint8), np.ones((3, lowest.size // 40 | 1), np.uint8)) > 0
        low = cv2.dilate((is_low & solid).astype(np.float32), np.ones((3, 5), np.uint8))
        low = cv2.resize(low, scene.size[::-1])
        lapping = _ON_TABLE if at.placement.framing.kind == "tabletop" else _LAPPING
        return cls(scene, contact, np.maximum(matte, low), lapping)

    def covered(self, depth: np.ndarray, front: np.ndarray) -> np.ndarray:
        """Return the alpha of the surface in the lowest rows, given its depth there and the alpha of its occluders."""
        rows = np.s_[-len(depth) :]
        free = cv2.min(self.scene.matte[rows], 1 - front)
        sunk = submerged(
            self.scene, self.contact, seen_rows(self.scene, depth), lapping=self.lapping
        )
        return cv2.max(free, self.reach[rows] * sunk)


@dataclass(frozen=True)
class Waders:
    """Takes the place of :class:`Feet` in a surface that rises through a scene. There is no floor, so only figures sink."""

    scene: Scene

    @cached_property
    def reach(self) -> np.ndarray:
        matte = self.scene.matte
        return cv2.max(matte, (3 * self.scene.layers.front).clip(0, 1) * matte.max(1)[:, None])

    def covered(self, depth: np.ndarray, front: np.ndarray) -> np.ndarray:
        """Give each figure one waterline above its lowest row. One for each column would cut steps into a close-up."""
        scene, rows = self.scene, np.s_[-len(depth) :]
        people, first = scene.layers.foreground, scene.size[0] - len(depth)
        labels = people.labels[rows]
        soles, heights = (
            cv2.dilate((each[labels] * (labels > 0)).astype(np.float32), np.ones((5, 5)))
            for each in (people.bottom, people.bottom - people.top)
        )
        own = np.arange(len(depth), dtype=np.float32)[:, None]
        seen = first + np.minimum(seen_rows(scene, depth), own + WADE * heights)
        sunk = cv2.resize((seen - soles).clip(0, 1) * (soles > 0), front.shape[::-1])
        return cv2.max(cv2.min(scene.matte[rows], 1 - front), self.reach[rows] * sunk)


def seen_rows(scene: Scene, depth: np.ndarray) -> np.ndarray:
    """Return which row of the ground lies below each pixel of a surface, given its depth in picture heights: ``[r, w]``."""
    rows = np.arange(len(depth), dtype=np.float32)[:, None]
    return rows + scene.size[0] * cv2.blur(depth, (9, 5))[:, :: scene.layers.step]
