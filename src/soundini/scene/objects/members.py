"""Describe a *member* of a cast: a followed figure with what it holds or rides, whose logits are joined and cleaned."""

from dataclasses import dataclass, field
from functools import cached_property, reduce
from itertools import compress

import cv2
import numpy as np

from soundini.base.boxes import Box, bounds
from soundini.base.pixels import blur
from soundini.scene.figures import pieces
from soundini.scene.footage import Footage
from soundini.scene.objects.jumps import JumpHeights
from soundini.scene.objects.logits import MAX_LOGIT, mask_of
from soundini.scene.objects.pending import PendingObject
from soundini.scene.objects.prompts import box_of
from soundini.scene.shot import ShotFootage

_MIN_HOLE_LOGIT = -2.0
"""A hole whose mean logit is above this is filled."""
_MAX_HELD_GROWTH = 3.0
"""Maximum growth of a held thing's area, relative to the growth of its figure."""
_MAX_HELD_DISTANCE = 0.7
"""Maximum distance of a held thing from its figure, relative to the square root of the figure's area."""
_MAX_ASTRAY_AREA = 0.5
"""A detected thing that is larger than this, relative to its figure, stays where it is left, as a bicycle does."""
_MIN_BALL_SHARE = 0.5
"""Minimum fraction of its enclosing circle that a ball fills."""
_CRACK_HALF_WIDTH = 0.05
"""Maximum half-width of a crack through one figure that is filled, relative to the square root of the figure's area."""
_MIN_SEVERED_SHARE = 0.04
"""Minimum fraction of the figure that such a crack must cut off to be filled."""
_MAX_SCRAP_SHARE = 0.02
"""A detached piece below this fraction of its object's area is dropped."""


@dataclass(frozen=True, eq=False)
class Member:
    """A figure with what it holds or rides, in one shot.

    Args:
        objects: the tracked objects, with the figure first.
        prompted: the frame in which they were chosen.
        detected: the things that a detector has seen it hold or ride.
    """

    footage: Footage
    shot: ShotFootage
    objects: list[PendingObject]
    prompted: int
    table: PendingObject | None = None
    detected: list[PendingObject] = field(default_factory=list)

    @property
    def all_objects(self) -> list[PendingObject]:
        return [*self.objects, *self.detected]

    def box_near(self, frame: int, shape: tuple[int, int]) -> Box:
        """Return the member's box in an image of some shape, or else the box that it had where it was chosen."""
        for each in (frame, self.prompted):
            masks = [mask_of(x.logits(each), shape) for x in self.all_objects]
            if (mask := np.any(masks, 0)).any():
                break
        return box_of(mask)

    def follow_to(self, frame: int) -> None:
        """Track the member up to a frame. Drop any held thing that swells or falls behind, since it was a gap or background."""
        if self.table:  # the things on it belong to the figure wherever they are
            self.logits(frame)
            return
        figure, *things = (each.logits(frame) > 0 for each in self.objects)
        first, *firsts = ((each.logits(self.prompted) > 0).sum() + 1 for each in self.objects)
        growth, reach = max(1, figure.sum() / first), _MAX_HELD_DISTANCE * np.sqrt(first)
        away = cv2.distanceTransform((~figure).view(np.uint8), cv2.DIST_L2, 3)

        def is_held(thing: np.ndarray, area: int) -> bool:
            if not (thing.any() and figure.any()):
                return True
            return thing.sum() < _MAX_HELD_GROWTH * growth * area and away[thing].min() < reach

        self.objects[1:] = compress(self.objects[1:], map(is_held, things, firsts, strict=True))

    def logits(self, frame: int) -> np.ndarray:
        found = [_without_scraps(each.logits(frame)) for each in self.objects]
        detected = (_without_scraps(each.logits(frame)) for each in self.detected)
        found += [each for each in detected if not _is_astray(each > 0, found[0] > 0)]
        found += [_convex(self.table.logits(frame))] if self.table else []
        largest = max(each.size for each in found)  # missing objects have tiny logit maps
        united = reduce(cv2.max, (each for each in found if each.size == largest))
        return _close_holes(_close_cracks(united))

    def stance(self, frame: int) -> tuple[float, float, float] | None:
        logits = self.shot.stage(frame).inside(self.logits(frame))
        if not (box := bounds(logits > 0)):
            return None
        top, foot, column = np.array([box.y, box.bottom, box.x + box.width / 2]) / len(logits)
        return top, foot + self.jumps.at(frame), column

    @cached_property
    def jumps(self) -> JumpHeights:
        return JumpHeights(self.footage, self.shot, self.logits)


def _is_astray(thing: np.ndarray, figure: np.ndarray) -> bool:
    """Return whether the mask of a small thing has left its figure for the background. A ball may fly off."""
    if not thing.any() or thing.sum() > _MAX_ASTRAY_AREA * figure.sum():
        return False
    away = cv2.distanceTransform((~figure).view(np.uint8), cv2.DIST_L2, 3)[thing].min()
    _, radius = cv2.minEnclosingCircle(cv2.findNonZero(thing.view(np.uint8)))
    is_round = thing.sum() > _MIN_BALL_SHARE * np.pi * radius**2
    return bool(away > _MAX_HELD_DISTANCE * np.sqrt(figure.sum()) and not is_round)


def _convex(logits: np.ndarray) -> np.ndarray:
    """Return the logits of a table's convex hull, since the things on it hide a part of it."""
    solid = np.any(pieces(logits > 0, 0.1) or [logits > 0], 0).view(np.uint8)
    if solid.any():
        cv2.fillConvexPoly(solid, cv2.convexHull(cv2.findNonZero(solid)), 1)
    return MAX_LOGIT * (2 * blur(solid.astype(np.float32), 1) - 1)


def _close_cracks(logits: np.ndarray) -> np.ndarray:
    """Close a crack that cuts a figure in two, such as a collar, a belt, or a post in front."""
    solid = (logits > 0).view(np.uint8)
    reach = max(1, round(_CRACK_HALF_WIDTH * solid.sum() ** 0.5))
    disc = cv2.getStructuringElement(cv2.MORPH_ELLIPSE, (2 * reach + 1,) * 2)
    halves = pieces(cv2.morphologyEx(solid, cv2.MORPH_OPEN, disc), _MIN_SEVERED_SHARE)
    if len(halves) < 2:
        return logits
    sides = halves[0], np.any(halves[1:], 0)
    both = (cv2.dilate(x.view(np.uint8), disc, iterations=2) for x in sides)
    crack = reduce(cv2.min, both, cv2.morphologyEx(solid, cv2.MORPH_CLOSE, disc))
    return np.maximum(logits, MAX_LOGIT * (2 * blur(crack.astype(np.float32), 1) - 1))


def _close_holes(logits: np.ndarray) -> np.ndarray:
    """Close the holes that SAM is unsure of, such as a saddle or a print. A gap under an arm stays open."""
    solid = cv2.morphologyEx((logits > 0).view(np.uint8), cv2.MORPH_CLOSE, np.ones((5, 5)))
    count, labels = cv2.connectedComponents(np.pad(1 - solid, 1, constant_values=1), connectivity=4)
    labels = labels[1:-1, 1:-1].astype(np.intp)
    areas, sums = (np.bincount(labels.ravel(), x, count) for x in (None, logits.ravel()))
    is_filled = sums > _MIN_HOLE_LOGIT * areas
    is_filled[1] = False  # all around the object
    is_filled[0] = True
    inside = cv2.erode(is_filled[labels].view(np.uint8), np.ones((5, 5))) > 0
    return np.where(inside, np.maximum(logits, np.float32(MAX_LOGIT / 2)), logits)


def _without_scraps(logits: np.ndarray) -> np.ndarray:
    """Drop the specks that lie away from an object. They would float in an empty scene."""
    reach = np.ones((round(0.02 * max(logits.shape)) | 1,) * 2, np.uint8)
    inside = logits > 0
    near = pieces(cv2.dilate(inside.view(np.uint8), reach))
    scraps = [each for each in near if inside[each].sum() < _MAX_SCRAP_SHARE * inside.sum()]
    return np.where(np.any(scraps, 0), np.float32(-MAX_LOGIT), logits)
