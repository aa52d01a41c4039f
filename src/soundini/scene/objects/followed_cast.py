"""Track the *cast* of each shot with SAM: the figures and objects that are kept when an effect replaces the whole scene.

:mod:`soundini.scene.objects.cast` chooses its *members*, of which the first is the *lead*. A *row* is the index of a frame in the
footage, and ``frame`` is its index in its shot.
"""

from collections.abc import Generator, Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import cache, cached_property, reduce
from itertools import compress

import cv2
import numpy as np

from soundini.base.boxes import Box, bounds, roi_box
from soundini.base.pixels import blur
from soundini.base.resize import fit_within, shrink
from soundini.events import MaskMade
from soundini.scene.figures import Figure, lowest_row, pieces
from soundini.scene.footage import Footage, FootageReader, Seen
from soundini.scene.objects.boards import board_of
from soundini.scene.objects.cast import MAX_OBJECTS, View, choose_cast
from soundini.scene.objects.edges import fitted_matte
from soundini.scene.objects.following import READ_SIDE, ObjectNetwork
from soundini.scene.objects.jumps import JumpHeights
from soundini.scene.objects.logits import MAX_LOGIT, crop
from soundini.scene.objects.pending import PendingObject, follow_later
from soundini.scene.objects.prompts import Prompt
from soundini.scene.shot import ShotFootage, spread_evenly

_VIEWS = 3
"""Number of frames that are compared to find the one that shows the lead best."""
_MOTION_FRAMES = 2
"""Interval in frames over which motion is measured, to separate the cast from its background."""
_CLOSE_UP_FACTOR = 1.7
"""Side of the crop that is searched for limbs, relative to the figure's longer side."""
_CLOSE_UP_SIDE = 448
_MIN_HOLE_LOGIT = -2.0
"""A hole whose mean logit is above this is filled."""
_MAX_HELD_GROWTH = 3.0
"""Maximum growth of a held thing's area, relative to the growth of its figure."""
_MAX_HELD_DISTANCE = 0.7
"""Maximum distance of a held thing from its figure, relative to the square root of the figure's area."""
_MAX_SEAM_WIDTH = 0.02
"""Maximum width of a crack between two figures that is filled, as a fraction of the frame's longer side."""
_CRACK_HALF_WIDTH = 0.05
"""Maximum half-width of a crack through one figure that is filled, relative to the square root of the figure's area."""
_MIN_SEVERED_SHARE = 0.04
"""Minimum fraction of the figure that such a crack must cut off to be filled."""
_MAX_SCRAP_SHARE = 0.02
"""A detached piece below this fraction of its object's area is dropped."""


@dataclass(frozen=True, eq=False)
class _Member:
    """A figure with what it holds or rides, in one shot.

    Args:
        objects: the tracked objects, with the figure first.
        prompted: the frame in which they were chosen.
    """

    footage: Footage
    shot: ShotFootage
    objects: list[PendingObject]
    prompted: int
    table: PendingObject | None = None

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


@dataclass(frozen=True, eq=False)
class FollowedCast:
    """The members of each shot, the lead first.

    Args:
        footage: split wherever an edit begins or ends. Each piece has its own cast.
    """

    footage: Footage
    members: Mapping[ShotFootage, Sequence[_Member]]

    def figures(self, row: int, seen: Seen) -> list[Figure]:
        """Return the members that are in a frame, with exact mattes of the image between its bars."""
        members, frame = self._at(row)
        image, figures = seen.stage.unfaded(fit_within(seen.picture, READ_SIDE)), []
        for number, member in enumerate(members, 1):
            alpha = seen.stage.inside(fitted_matte(member.logits(frame), image))
            if alpha.max() > 0.5:
                alpha = reduce(_with_seam, (each.alpha for each in figures), alpha)
                foot = lowest_row(alpha) + member.jumps.at(frame)
                figures.append(Figure(-number, alpha, foot, exact_part="person"))
        return figures

    def stances(self, row: int) -> list[tuple[float, float, float] | None]:
        """Return each member's top row, ground row and centre column, in image heights, or None if it is not visible."""
        members, frame = self._at(row)
        return [member.stance(frame) for member in members]

    def _at(self, row: int) -> tuple[Sequence[_Member], int]:
        shot, frame = self.footage.locate(row)
        return self.members.get(shot, ()), frame


def following_cast(
    reader: FootageReader, network: ObjectNetwork, is_wanted: Sequence[bool]
) -> Generator[MaskMade, None, FollowedCast]:
    """Choose and track the cast of each shot that has edited frames, and yield progress. Stop iterating to cancel."""
    footage = reader.read(READ_SIDE).in_pieces()
    shots = [x for x in footage.camera.shots if is_wanted[x.first] and not x.idle]
    members, done, total = {}, 0, sum(len(footage.rows_of(shot)) for shot in shots)
    for shot in shots:
        chooser = _CastChooser(reader, footage, shot, network)
        members[shot] = chooser.choose()
        frames = range(len(footage.rows_of(shot)))
        for frame in frames:
            for member in members[shot]:
                member.follow_to(frame)
            yield MaskMade(done := done + 1, total, is_following=True)
        for _ in chooser.recover(members[shot]):
            for frame in frames:
                members[shot][0].follow_to(frame)
                yield MaskMade(done, total, is_following=True)
    return FollowedCast(footage, members)


class _CastChooser:
    """Chooses whom to follow in one shot."""

    def __init__(
        self, reader: FootageReader, footage: Footage, shot: ShotFootage, network: ObjectNetwork
    ) -> None:
        self._reader, self._footage, self._shot, self._network = reader, footage, shot, network
        self._rows = footage.rows_of(shot)
        self._pair_at = cache(self._read_pair)
        copies = spread_evenly(shot.views, min(_VIEWS, len(self._rows)))
        self._views = [self._view(copy) for copy in copies]

    def choose(self) -> list[_Member]:
        """Choose the cast, and prepare to follow it. Only the lead gets SAM's full input size."""
        reader, shot, mattes = self._reader, self._shot, self._footage.mattes
        framing, members = mattes.framing(reader.read(READ_SIDE).shot_of(shot.first)), []
        for role in choose_cast(self._views, is_tabletop=framing.kind == "tabletop"):
            (figure, *things), is_lead = role.objects, not members
            figure = self._with_limbs(figure) if is_lead else figure
            if is_lead and (board := board_of(reader, shot, mattes, self._network)):
                things.append(board)
            objects = [self._follow(figure, is_quick=not is_lead), *map(self._follow, things)]
            table = self._follow(role.table) if role.table else None
            members.append(_Member(self._footage, shot, objects, role.objects[0][0].frame, table))
        return members

    def recover(self, members: Sequence[_Member]) -> Iterator[None]:
        """Add the objects that the lead's mask has lost during tracking. Yield after each, so that the caller tracks it."""
        for view in self._views if members else ():
            inside = self._shot.stage(view.frame).inside
            lead, *others = (inside(member.logits(view.frame)) for member in members)
            cast = reduce(cv2.max, (each for each in others if each.shape == lead.shape), lead)
            if len(members[0].objects) < MAX_OBJECTS and (dropped := view.dropped_from(lead, cast)):
                members[0].objects.extend(map(self._follow, dropped))
                yield

    def _read_pair(self, frame: int) -> list[np.ndarray]:
        """Decode a frame, and a nearby one against which its motion is measured."""
        later = frame + _MOTION_FRAMES
        other = later if later < len(self._rows) else max(0, frame - _MOTION_FRAMES)
        first, last = sorted((frame, other))
        scenes = [*self._reader.scenes(READ_SIDE, self._rows[first : last + 1])]
        return [self._shot.stage(n).inside(scenes[n - first]) for n in (frame, other)]

    def _view(self, copy: int) -> View:
        frame = min(copy, len(self._rows) - 1)
        parts = self._footage.mattes.parts(self._shot.picture(copy))
        return View(self._network.sam, frame, self._pair_at(frame), parts)

    def _with_limbs(self, prompts: list[Prompt]) -> list[Prompt]:
        images = self._pair_at(frame := prompts[0].frame)
        height, width = shape = images[0].shape[:2]
        box = prompts[0].box(shape)
        side = round(_CLOSE_UP_FACTOR * max(box.width, box.height))
        window = roi_box(box, shape, pad=0.2, min_size=min(side, height, width))
        near = [shrink(crop(x, window), _close_up_size(window)) for x in images]
        edges = window.edges_in(shape)
        view = View(self._network.sam, frame, near, self._footage.mattes.parts(near[0]))
        return [x.out_of(edges) for x in view.with_limbs(prompts[0].into(edges))] or prompts

    def _follow(self, prompts: list[Prompt], *, is_quick: bool = True) -> PendingObject:
        placed = [prompt.out_of(self._shot.edges) for prompt in prompts]
        return follow_later(self._reader, self._shot, placed, self._network, is_quick=is_quick)


def _close_up_size(window: Box) -> tuple[int, int]:
    factor = _CLOSE_UP_SIDE / max(window.width, window.height)
    return max(32, round(factor * window.width)), max(32, round(factor * window.height))


def _with_seam(alpha: np.ndarray, other: np.ndarray) -> np.ndarray:
    """Add to a figure the crack between it and a figure that it overlaps. Neither matte covers that crack."""
    side = round(_MAX_SEAM_WIDTH * max(alpha.shape)) | 1
    disc = cv2.getStructuringElement(cv2.MORPH_ELLIPSE, (side, side))
    both = cv2.morphologyEx(cv2.max(alpha, other), cv2.MORPH_CLOSE, disc)
    return cv2.max(alpha, reduce(cv2.min, (cv2.dilate(x, disc) for x in (alpha, other)), both))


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
