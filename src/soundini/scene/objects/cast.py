"""Choose the *cast* of a shot: the objects that are kept when an effect replaces the whole scene.

The cast is the main figures (people, animals and vehicles) with what they hold or ride, or the things on a table. Its *lead* is
the most prominent figure. The scene parser proposes areas, and SAM segments each object in them. SAM is prompted with boxes,
because at a point it would find a shirt or a wheel, and many points together confuse it.

The parser's own mattes are not used, because they join a crowd to the lead and flicker, and no old scene hides that. Limbs that
SAM has dropped are taken from the parser in one frame only, and then followed. Added in every frame, they would flicker.
"""

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from functools import cache, cached_property
from itertools import islice
from typing import TYPE_CHECKING, NamedTuple

import cv2
import numpy as np

from soundini.base.boxes import Box, roi_box
from soundini.base.optical_flow import estimate_flow
from soundini.base.resize import fit_within
from soundini.scene.figures import distance_to_edge, pieces
from soundini.scene.objects.logits import full_box, stretch
from soundini.scene.objects.prompts import Prompt, box_of, centrality, prompts_of, share_of
from soundini.scene.objects.seeking import best_proposal, box_corners
from soundini.scene.parts import FOREGROUND

if TYPE_CHECKING:
    from soundini.models.sam import Sam

MAX_OBJECTS = 6
"""Maximum number of objects that are chosen for a cast."""

WORK_SIDE = 320
"""Longer side in pixels at which objects are chosen."""
_MIN_AREA = 0.0006
"""Minimum area of an object, as a fraction of the frame."""
_MIN_INSIDE_SHARE = 0.6
"""Minimum fraction of a mask that must lie inside the searched area."""
_MIN_LEAD_QUALITY = 0.55
_MIN_QUALITY = 0.78
"""Minimum quality, as predicted by SAM, of any mask but the lead's."""
TOUCH_DISTANCE = 0.04
"""Maximum gap between touching objects, as a fraction of the figure's longer side."""

# Speeds are relative to the background, in longer sides of the frame.
MOVING_SPEED = 0.004
_FAST_SPEED = 0.012  # a pixel at this speed gets twice the weight
_NOISE_LEVELS = 6
"""A pixel has moved if its flow explains its colour better than the camera's motion does, by this many grey levels."""
_MIN_MOVED_SHARE = 0.4

_PARKED_WEIGHT = 0.1
"""Factor on the weight of a vehicle that stands still."""
_MINOR_WEIGHT = 0.12
"""Minimum weight of a companion, relative to the lead's."""
_MIN_WEIGHT_IN_CROWD = 0.5
_MAX_COMPANION_DISTANCE = 0.3
"""Maximum distance of a companion's feet above the lead's feet, in heights of the lead."""
_CROWD_SHARE = 0.3
"""The figures are a crowd if more than this fraction of their area lies outside the largest few."""
_MAX_GROUP_SIZE = 3
"""Larger groups are treated as a crowd, because people hide each other and their masks lose heads."""
_MIN_PARTNER_SHARE = 0.25
"""A mask holds two figures if the parser labels at least this fraction of it as person, and this fraction as animal."""
_MAX_TABLE_RISE = 0.45
"""How far a table may reach above the lower end of the person behind it, in heights of that person."""

_MIN_HELD_WEIGHT = 0.02
"""Minimum weight of a held thing, relative to the figure that holds it."""
_ALIKE_DISTANCE = 14.0
"""Distance in CIELAB within which colours are alike."""
_MAX_ALIKE_SHARE = 0.02
"""Maximum fraction of the background that may have the colour of a held thing."""
_MAX_ALIKE_SHARE_IF_ENCLOSED = 0.1
_ENCLOSED_SHARE = 0.75
"""A thing is enclosed if more than this fraction of its outline borders on its figure."""

# The area and the thickness of a limb are relative to its figure's.
_MAX_LIMB_AREA = 0.25
_MAX_LIMB_THICKNESS = 0.55
_MAX_LIMB_CONTACT = 0.35  # share of the limb's outline that touches the figure


@dataclass(frozen=True, eq=False)
class _Segment:
    """One mask from SAM, ``bool [h, w]``.

    Args:
        quality: SAM's predicted quality of the mask, in [0, 1].
        kind: the parser's dominant class in the mask.
        weight: its area, with central and moving pixels weighted higher. A low quality reduces the weight.
    """

    mask: np.ndarray
    quality: float
    kind: str
    weight: float

    @cached_property
    def box(self) -> Box:
        return box_of(self.mask)

    @cached_property
    def around(self) -> np.ndarray:
        return dilate(self.mask, round(TOUCH_DISTANCE * max(self.box.width, self.box.height)))

    @cached_property
    def with_rim(self) -> np.ndarray:
        """The mask, dilated to cover the parser's wider outline."""
        return dilate(self.mask, round(TOUCH_DISTANCE / 3 * max(self.box.width, self.box.height)))

    def touches(self, other: _Segment) -> bool:
        return bool(self.around[other.mask].any())

    def lies_within(self, figures: np.ndarray) -> bool:
        """Return whether the segment lies mostly in the convex hull of some figures."""
        return bool(_hull_of(figures)[self.mask].mean() > 0.5)

    def rides(self, mount: _Segment) -> bool:
        is_above = mount.box.x < self.box.x + self.box.width / 2 < mount.box.right
        is_seated = self.box.y < mount.box.y and self.box.bottom < mount.box.bottom
        is_rider = self.kind == "person" and mount.kind != "person"
        return is_rider and is_above and is_seated and mount.touches(self)

    def prompts(self, frame: int) -> list[Prompt]:
        return prompts_of(self.mask, frame)


class Role(NamedTuple):
    """The SAM prompts for one member of a cast.

    Args:
        objects: the prompts for a figure, followed by those for each object that it holds or rides.
        table: the prompts for the furniture that hides the figure's lower half. Without it, the figure would float.
    """

    objects: list[list[Prompt]]
    table: list[Prompt]


def choose_cast(views: Iterable[View], *, is_tabletop: bool) -> list[Role]:
    """Return the members of a shot's cast, the lead first. A crowd is left out.

    All are chosen in the view that shows the lead best. A part of the lead that is hidden there would be missing in every frame.
    """

    def weight_of_lead(view: View) -> float:
        leads = view.figures_in(view.share(*FOREGROUND, *["other"] * is_tabletop) > 0.5)
        return next((each.weight for each in leads), 0)

    view = max(views, key=weight_of_lead)
    is_figure = view.share(*FOREGROUND) > 0.5
    figures = [*islice(view.figures_in(is_figure), MAX_OBJECTS)]
    is_crowd = _are_crowd(figures, is_figure, is_tabletop=is_tabletop)
    members = _main_members(figures, is_crowd=is_crowd)
    taken = _union([each for group in members for each in group], is_figure)
    for member in members:
        member += view.held_by(member, taken, without=FOREGROUND * is_crowd)
        taken |= _union(member, taken)
    if is_tabletop:
        things = islice(view.segments_in((view.share("other") > 0.5) & ~taken), MAX_OBJECTS)
        things = [each for each in things if each.quality > _MIN_QUALITY]
        members += [[each] for each in things if each.weight > _MINOR_WEIGHT * things[0].weight]
    table = view.table_in_front_of(members[0][0], is_tabletop=is_tabletop) if members else None
    if table:  # all else stands on it or behind it
        lead, *others = (each for group in members for each in group)
        members = [[lead, *(x for x in others if x.box.y < table.box.y + 3)]]
    chosen = sorted((x for group in members for x in group), key=lambda x: -x.weight)[:MAX_OBJECTS]
    found = ([each.prompts(view.frame) for each in group if each in chosen] for group in members)
    return [Role(group, table.prompts(view.frame) if table else []) for group in found if group]


class View:
    """One frame of a shot, in which SAM is prompted many times.

    Args:
        images: that frame, and one soon before or after it, ``uint8``.
    """

    def __init__(
        self, sam: Sam, frame: int, images: Sequence[np.ndarray], parts: np.ndarray
    ) -> None:
        self.frame = frame
        self._sam, self._encoded = sam, sam.encode(images[0])
        here, there = (fit_within(each, WORK_SIDE) for each in images)
        self._colours = cv2.cvtColor(here.astype(np.float32) / 255, cv2.COLOR_RGB2LAB)
        self._shape = here.shape[0], here.shape[1]
        self.share = cache(lambda *names: share_of(names, parts, self._shape))
        self._speeds, self._is_displaced = own_motion(here, there, self.share(*FOREGROUND) < 0.5)
        self._saliency = (1 + (self._speeds / _FAST_SPEED).clip(max=2)) * centrality(self._shape)
        self._segments_by_box: dict[Box, _Segment] = {}

    def segments_in(
        self, area: np.ndarray, allowed: np.ndarray | None = None
    ) -> Iterator[_Segment]:
        """Yield the objects of an area by descending weight. Each lies mostly in the area, or in ``allowed``."""
        remaining, allowed = area.copy(), area.copy() if allowed is None else allowed.copy()
        while True:
            found = [self._in_box(box) for box in self._boxes(remaining)]
            padded = [roi_box(x.box, self._shape, pad=0.03, min_size=1) for x in found]
            found += map(self._in_box, padded)
            found = [x for x in found if x.mask.mean() > _MIN_AREA]
            found = [x for x in found if x.quality > _MIN_LEAD_QUALITY]
            if not (found := [x for x in found if allowed[x.mask].mean() > _MIN_INSIDE_SHARE]):
                return
            yield (best := max(found, key=lambda each: each.weight))
            allowed &= ~best.mask
            remaining &= ~dilate(best.mask, 2)

    def figures_in(self, area: np.ndarray) -> Iterator[_Segment]:
        """Yield the objects of an area, and split a person from an animal. Tracked as one, either is lost when they part."""
        taken = np.zeros_like(area)
        for segment in self.segments_in(area):
            if taken[segment.mask].mean() < _MIN_INSIDE_SHARE:
                found = self._partners_in(segment) or [segment]
                taken |= _union(found, taken)
                yield from sorted(found, key=lambda each: -each.weight)

    def held_by(
        self, member: list[_Segment], taken: np.ndarray, *, without: tuple[str, ...]
    ) -> list[_Segment]:
        """Find the objects that a member holds: those moving beside it, and those in its arms. Ignore the classes in ``without``.

        The parser and the flow both merge a gap between limbs into the figure, so only colour separates a held thing from a gap.
        """
        free = ~taken & (self.share("sky", "ground", "water", "plants", *without) < 0.6)
        near = dilate(np.any([each.around for each in member], 0), 7) & ~dilate(taken, 2)
        beside = islice(self.segments_in(free & near & (self._speeds > MOVING_SPEED), free), 2)
        found = [x for x in beside if self._moves_alone(x) and not x.lies_within(member[0].mask)]
        free &= ~_union(found, free) & (self.share(*FOREGROUND, "other") > 0.5)
        within = islice(self.segments_in(free & _hull_of(taken) & ~dilate(taken, 2), free), 2)
        found += [x for x in within if x.lies_within(taken) and self._stands_out(x, taken)]
        found = [x for x in found if _MIN_HELD_WEIGHT < x.weight / member[0].weight < 1]
        return [x for x in found if x.quality > _MIN_QUALITY and any(y.touches(x) for y in member)]

    def with_limbs(self, around: Prompt) -> list[Prompt]:
        """Return prompts for the figure in a box together with the thin parts that SAM drops, such as an arm or a racket.

        The parser sees such parts in a close-up, but also bits of scenery. So each part has to move, and be one object to SAM.
        If there is no such part, the result is empty.
        """
        body = self._in_box(around.box(self._shape))
        limbs = [*filter(None, (self._limb_at(x, body) for x in self._protrusions(body)))]
        if not limbs:
            return []
        figure = replace(body, mask=_union([body, *limbs], body.mask))
        points = (each.prompts(self.frame)[1] for each in (body, *limbs))
        return [figure.prompts(self.frame)[0], *points]

    def table_in_front_of(self, figure: _Segment, *, is_tabletop: bool) -> _Segment | None:
        """Find the furniture that hides a person's lower half. Unlike a floor, it ends near the bottom of the visible body."""
        box, (height, width) = figure.box, self._shape
        end = figure.mask[box.bottom - max(2, box.height // 8) : box.bottom].any(0)
        row = box.bottom + max(3, height // 25)
        if figure.kind != "person" or row >= height or not end.any():
            return None
        boxes = [*self._boxes_at(int(np.flatnonzero(end).mean()), row)]
        if is_tabletop:
            is_below = np.arange(height)[:, None] >= box.bottom - box.height // 2
            boxes.append(box_of(is_below & (self.share("ground") > 0.5)))
        floor, ankles = self.share("ground", "water", "plants"), box.bottom - box.height // 12

        def is_table(segment: _Segment) -> bool:
            is_low = segment.box.y > box.bottom - _MAX_TABLE_RISE * box.height
            is_wide = segment.box.width > max(box.width, width / 3)
            is_clear = segment.quality > _MIN_QUALITY
            if not (is_low and is_wide and is_clear and figure.touches(segment)):
                return False
            is_stood_on = (figure.around & segment.mask)[ankles].any()
            return is_tabletop or bool(floor[segment.mask].mean() < 0.5 and not is_stood_on)

        found = filter(is_table, map(self._in_box, boxes))
        return max(found, key=lambda each: each.mask.sum(), default=None)

    def _partners_in(self, segment: _Segment) -> list[_Segment]:
        """Split a mask that holds both a person and an animal by prompting SAM for each. Return nothing unless both are found."""
        found = []
        for kind in ("person", "animal"):
            area = self.share(kind) > 0.5
            if area[segment.mask].mean() < _MIN_PARTNER_SHARE:
                return []
            group = [each for each in pieces(area) if (each & segment.around).any()]
            found.append(partner := self._in_box(box_of(np.any(group, 0))))
            if area[partner.mask].mean() < _MIN_INSIDE_SHARE or partner.quality < _MIN_LEAD_QUALITY:
                return []
        return found

    def _protrusions(self, body: _Segment) -> Iterator[np.ndarray]:
        """Yield the thin, moving areas outside SAM's mask of a figure that the parser labels as figure."""
        outside = (self.share(*FOREGROUND) > 0.5) & ~body.with_rim
        for parsed in pieces(outside, pixels=round(_MIN_AREA * outside.size))[:MAX_OBJECTS]:
            attached = dilate(body.with_rim, 1)[parsed & dilate(~parsed, 1)].mean()
            sticks_out = attached < _MAX_LIMB_CONTACT and body.around[parsed].any()
            thickness = distance_to_edge(parsed).max()
            is_thin = thickness < _MAX_LIMB_THICKNESS * distance_to_edge(body.mask).max()
            is_small = parsed.sum() < _MAX_LIMB_AREA * body.mask.sum()
            if sticks_out and is_thin and is_small and self._speeds[parsed].mean() > MOVING_SPEED:
                yield parsed

    def _limb_at(self, parsed: np.ndarray, body: _Segment) -> _Segment | None:
        """Ask SAM for a protrusion: as an object of its own, or else as a part of its figure."""
        is_scenery = ~body.with_rim & (self.share(*FOREGROUND) < 0.5)
        for box in (box_of(parsed), box_of(parsed).union(body.box)):
            found = self._in_box(roi_box(box, self._shape, pad=0.05, min_size=1))
            limb, stray = found.mask & dilate(parsed, 2), found.mask & is_scenery
            if found.quality > _MIN_QUALITY and limb.sum() > max(parsed.sum() / 2, 2 * stray.sum()):
                segment = replace(found, mask=limb)
                # A letter of a sign passes these tests, but then SAM would follow the whole sign.
                return segment if self._object_at(segment)[is_scenery].sum() < limb.sum() else None
        return None

    def _object_at(self, segment: _Segment) -> np.ndarray:
        """Return SAM's best mask at the innermost point of a segment."""
        _, middle = segment.prompts(self.frame)
        found = best_proposal(self._sam.propose(self._encoded, [(middle.x, middle.y, 1)]))
        return stretch(found.logits, self._shape) > 0

    def _moves_alone(self, segment: _Segment) -> bool:
        is_faster = outpaces(self._speeds, segment.mask, self.share(*FOREGROUND) < 0.5)
        return bool(is_faster and self._is_displaced[segment.mask].mean() > _MIN_MOVED_SHARE)

    def _stands_out(self, segment: _Segment, figures: np.ndarray) -> bool:
        """Return whether a segment's colour is rare in the nearby background. The test is looser if it would leave a hole."""
        outline = dilate(segment.mask, 3) & ~dilate(segment.mask, 1)
        is_enclosed = figures[outline].mean() > _ENCLOSED_SHARE
        around = dilate(segment.mask, WORK_SIDE // 6) & ~dilate(segment.mask, 2)
        around = self._colours[around & (self.share(*FOREGROUND) < 0.5)]
        distances = np.linalg.norm(around - np.median(self._colours[segment.mask], 0), axis=1)
        limit = _MAX_ALIKE_SHARE_IF_ENCLOSED if is_enclosed else _MAX_ALIKE_SHARE
        return bool((distances < _ALIKE_DISTANCE).sum() <= limit * len(around))

    def _boxes(self, area: np.ndarray) -> Iterator[Box]:
        """Yield boxes that may hold one object: around the pieces of an area, and around what moves in them."""
        speeds = cv2.blur(self._speeds, (5, 5))
        for min_speed in (-1, MOVING_SPEED, _FAST_SPEED):
            mask = (area & (speeds > min_speed)).view(np.uint8)
            found = pieces(mask, pixels=round(_MIN_AREA * area.size))
            yield from map(box_of, sorted(found, key=lambda x: -self._saliency[x].sum())[:2])
        # In a crowd, a point may select only a shirt, but a loose box around the shirt selects its wearer.
        if (depths := distance_to_edge(area)).max() > 2:
            row, column = divmod(int((np.sqrt(depths) * self._saliency).argmax()), area.shape[1])
            yield from self._boxes_at(column, row)

    def _boxes_at(self, column: int, row: int) -> Iterator[Box]:
        """Yield a tight and a loose box around each object that the network sees at a pixel."""
        point = (column + 0.5) / self._shape[1], (row + 0.5) / self._shape[0], 1
        for proposal in self._sam.propose(self._encoded, [point]):
            box = box_of(stretch(proposal.logits, self._shape) > 0)
            yield from (roi_box(box, self._shape, pad=pad, min_size=1) for pad in (0, 0.3))

    def _in_box(self, box: Box) -> _Segment:
        if box not in self._segments_by_box:
            (found,) = self._sam.propose(self._encoded, box_corners(box, full_box(self._shape)))
            mask = stretch(found.logits, self._shape) > 0
            kind = max((*FOREGROUND, "other"), key=lambda name: self.share(name)[mask].sum())
            weight = float(self._saliency[mask].sum()) * found.quality**3
            if kind == "vehicle" and mask.any() and np.median(self._speeds[mask]) < MOVING_SPEED:
                weight *= _PARKED_WEIGHT
            self._segments_by_box[box] = _Segment(mask, found.quality, kind, weight)
        return self._segments_by_box[box]


def own_motion(
    here: np.ndarray, there: np.ndarray, is_background: np.ndarray
) -> tuple[np.ndarray, np.ndarray]:
    """Return the speed of each pixel against the background, and where its colour confirms that it has moved.

    The flow alone would carry a plain wall along with the figure in front of it.
    """
    points = np.dstack([*np.indices(here.shape[:2], np.float32)[::-1]])
    ends, sampled = points + estimate_flow(here, there), np.zeros_like(is_background)
    sampled[::6, ::6] = is_background[::6, ::6] | (is_background.mean() < 0.1)
    camera, _ = cv2.estimateAffine2D(points[sampled], ends[sampled], ransacReprojThreshold=1)
    resting = points if camera is None else cv2.transform(points, camera)
    moved, stayed = (
        cv2.absdiff(here, cv2.remap(there, x, None, cv2.INTER_LINEAR)).max(2).astype(np.float32)  # pyright: ignore[reportCallIssue, reportArgumentType]
        for x in (ends, resting)
    )
    speeds = np.linalg.norm(ends - resting, axis=2) / max(here.shape)
    return speeds, cv2.blur(stayed - 2 * moved, (3, 3)) > _NOISE_LEVELS


def outpaces(speeds: np.ndarray, mask: np.ndarray, is_background: np.ndarray) -> bool:
    """Return whether an object moves faster than its surroundings. In a travelling shot, a house moves with its street."""
    around = speeds[dilate(mask, 12) & ~dilate(mask, 4) & is_background]
    return bool(2 * (2 * around < np.median(speeds[mask])).sum() >= len(around))


def _are_crowd(figures: list[_Segment], is_figure: np.ndarray, *, is_tabletop: bool) -> bool:
    """Detect a crowd by the leftover figure area, or by the number of people. On a table, cups may be mistaken for people."""
    left_over = (is_figure & ~_union(figures, is_figure)).sum()
    people = sum(
        x.kind == "person" and x.weight > _MINOR_WEIGHT * figures[0].weight for x in figures
    )
    is_many = people > _MAX_GROUP_SIZE and not is_tabletop
    return is_many or bool(left_over > _CROWD_SHARE * is_figure.sum())


def _main_members(figures: list[_Segment], *, is_crowd: bool) -> list[list[_Segment]]:
    """Group riders with their mounts, and keep the lead and the figures that are about as near and as prominent."""
    members: list[list[_Segment]] = []
    for figure in figures:
        if group := next((x for x in members if figure.rides(x[0]) or x[0].rides(figure)), None):
            group.append(figure)
        else:
            members.append([figure])
    if not members:
        return []
    boxes = [box_of(_union(each, each[0].mask)) for each in members]
    min_weight = _MIN_WEIGHT_IN_CROWD if is_crowd else _MINOR_WEIGHT
    behind = boxes[0].bottom - _MAX_COMPANION_DISTANCE * boxes[0].height
    return [
        member
        for member, box in zip(members, boxes, strict=True)
        if member is members[0] or (member[0].quality > _MIN_QUALITY and box.bottom > behind)
        if member[0].weight > min_weight * members[0][0].weight
    ]


def _union(segments: Sequence[_Segment], like: np.ndarray) -> np.ndarray:
    return np.any([np.zeros_like(like), *(each.mask for each in segments)], 0)


def _hull_of(mask: np.ndarray) -> np.ndarray:
    corners = cv2.convexHull(np.argwhere(mask)[:, ::-1].astype(np.int32))
    return cv2.fillConvexPoly(np.zeros(mask.shape, np.uint8), corners, 1) > 0


def dilate(mask: np.ndarray, pixels: int) -> np.ndarray:
    return cv2.dilate(mask.view(np.uint8), np.ones((2 * max(1, pixels) + 1,) * 2)) > 0
