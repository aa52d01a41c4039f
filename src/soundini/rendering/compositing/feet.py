"""Let figures and objects sink a little into water or grass that replaces the filmed ground.

Their feet are the only area that such a surface covers outside its mask. :mod:`.surface` uses this module; :mod:`.standing` is
the equivalent for a fully replaced background.
"""

from dataclasses import dataclass
from functools import cached_property

import cv2
import numpy as np

from soundini.kit.scene import Scene
from soundini.kit.water import MAX_WADING_FRACTION, submerged
from soundini.rendering.compositing.placed_frame import PlacedFrame

_WALL_DEPTH = 0.008
"""How far a surface climbs a wall, in frame heights. It is small because no breaking waves hide steps in the surface's edge."""
_WALL_DEPTH_ON_TABLE = 0.04  # on a tabletop, cups are as wide as a wall is elsewhere
_SOFT_EDGE = 0.008  # width of a matte's soft edge below a foot, in frame heights


@dataclass(frozen=True)
class Feet:
    """Finds what sinks into a surface that lies on the ground.

    Args:
        contact: for each pixel, the row at which its object meets the ground; see :meth:`~soundini.kit.Scene.contact_with`.
        reach: the scene's matte, extended upwards over all that may sink.
        wall_depth: how far the surface climbs a wall, in frame heights.
    """

    scene: Scene
    contact: np.ndarray
    reach: np.ndarray
    wall_depth: float = _WALL_DEPTH

    @classmethod
    def of(cls, at: PlacedFrame, deepest: np.ndarray) -> Feet:
        """Find the feet, given the surface's largest depth at each row in frame heights.

        Nothing sinks if the edit has to stay inside its mask.
        """
        scene = at.scene
        height, matte = scene.size[0], scene.matte
        contact = scene.contact_with(matte)
        if not (at.placement.spills and deepest.any()):
            return cls(scene, contact, matte)
        above = contact - np.arange(height)[:, None]
        is_low = (above > 0) & (above < height * deepest + 1)
        # Only a hard edge of the matte is an object's outline. A feathered edge is not.
        below = np.minimum(contact + max(3, round(_SOFT_EDGE * height)), height - 1).astype(np.intp)
        solid = np.take_along_axis(matte[:, :: scene.layers.step], below, 0) > 0.75
        # A foot that the frame cuts off has the surface only beside it.
        lowest = matte[-1:, :: scene.layers.step]
        beside = cv2.dilate(lowest, np.ones((1, lowest.size // 8 | 1), np.uint8)) > 0.75
        solid = np.where(contact < height, solid, beside)
        # Single columns that stay dry would hang from an object like drips.
        solid = cv2.dilate(solid.view(np.uint8), np.ones((3, lowest.size // 40 | 1), np.uint8)) > 0
        sinking = cv2.dilate((is_low & solid).astype(np.float32), np.ones((3, 5), np.uint8))
        sinking = cv2.resize(sinking, scene.size[::-1])
        on_table = at.placement.framing.kind == "tabletop"
        wall_depth = _WALL_DEPTH_ON_TABLE if on_table else _WALL_DEPTH
        return cls(scene, contact, np.maximum(matte, sinking), wall_depth)

    def covered(self, depth: np.ndarray, front: np.ndarray) -> np.ndarray:
        """Return the surface's alpha in the lowest rows, given its depth there and the alpha of the figures in front."""
        rows = np.s_[-len(depth) :]
        free = cv2.min(self.scene.matte[rows], 1 - front)
        ground_rows = _ground_rows(self.scene, depth)
        sunk = submerged(self.scene, self.contact, ground_rows, lapping=self.wall_depth)
        return cv2.max(free, self.reach[rows] * sunk)


@dataclass(frozen=True)
class Waders:
    """Replaces :class:`Feet` for a surface that rises from the frame's bottom. No floor shows, so only figures sink."""

    scene: Scene

    @cached_property
    def reach(self) -> np.ndarray:
        matte = self.scene.matte
        return cv2.max(matte, (3 * self.scene.layers.front).clip(0, 1) * matte.max(1)[:, None])

    def covered(self, depth: np.ndarray, front: np.ndarray) -> np.ndarray:
        """Return the surface's alpha, with one waterline per figure. A waterline per column would cut steps into a close-up."""
        scene, rows = self.scene, np.s_[-len(depth) :]
        people, first = scene.layers.foreground, scene.size[0] - len(depth)
        labels = people.labels[rows]
        soles, heights = (
            cv2.dilate((each[labels] * (labels > 0)).astype(np.float32), np.ones((5, 5)))
            for each in (people.bottom, people.bottom - people.top)
        )
        own_rows = np.arange(len(depth), dtype=np.float32)[:, None]
        ground_rows = first + np.minimum(
            _ground_rows(scene, depth), own_rows + MAX_WADING_FRACTION * heights
        )
        sunk = cv2.resize((ground_rows - soles).clip(0, 1) * (soles > 0), front.shape[::-1])
        return cv2.max(cv2.min(scene.matte[rows], 1 - front), self.reach[rows] * sunk)


def _ground_rows(scene: Scene, depth: np.ndarray) -> np.ndarray:
    """Return which row of the ground lies below each pixel of a surface, given its depth in frame heights.

    Rows are relative to the first row of ``depth``, and only every ``scene.layers.step``-th column is returned.
    """
    rows = np.arange(len(depth), dtype=np.float32)[:, None]
    return rows + scene.size[0] * cv2.blur(depth, (9, 5))[:, :: scene.layers.step]
