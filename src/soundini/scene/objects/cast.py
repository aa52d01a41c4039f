"""Choose what a shot is about: its main figures with what they hold or ride, or the things on its table.

The network is asked with boxes. At a point it would find a shirt or a wheel, and many points together confuse it.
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
from soundini.base.resize import fit_within, shrink
from soundini.scene.figures import depths_in, pieces
from soundini.scene.objects.logits import pasted, whole
from soundini.scene.objects.prompts import Prompt, box_of, prompts_of, share_of
from soundini.scene.objects.seeking import surest_of
from soundini.scene.parts import FOREGROUND

if TYPE_CHECKING:
    from soundini.models.sam import Sam

MOST = 6
"""Objects of a shot that are followed, at most."""
_SIDE = 320
"""Longer side in pixels at which they are chosen."""
_SMALLEST = 0.0006
"""Least share of the frame that one covers."""
_INSIDE = 0.6
"""Least share of a mask that lies where it was looked for."""
_LEAST_QUALITY, _SURE = 0.55, 0.78
"""Quality that the network has to give to the lead, and to anything else."""
_CENTRE_SPREAD, _LIVELY = 0.3, 0.012
"""Distance from the middle at which a pixel counts for 0.6, and the speed at which it counts twice, in frame sides."""
_MOVING = 0.004
"""Speed against the background from which something moves, in frame sides."""
_NOISE, _DISPLACED = 6, 0.4
"""Grey levels by which a pixel's own motion must explain it better than the camera's, and the least share of such pixels."""
_ALIKE = 14.0
"""Distance in CIELAB within which colours are alike."""
_FEW, _ENCLOSED = (0.02, 0.1), 0.75
"""Share of the background that may be like a held thing: usually, and if its figure lies along so much of its outline."""
_SLIGHT = 0.02
"""Least weight of a held thing, relative to its figure."""
_DROPPED = 0.06
"""Least area of an object that has dropped out of a followed figure, relative to that. A gap between limbs is smaller."""
_PARTLY = 0.3
"""Least probability with which the parser must call a dropped object a figure. It often half takes one for a thing."""
_MINOR, _BEHIND = 0.12, 0.3
"""A companion has at least this share of the lead's weight, and stands at most this share of its height farther up."""
_CROWD, _IN_CROWD = 0.3, 0.5
"""Share of the figures' area outside the largest few from which they are a crowd, and a companion's least weight in it."""
_BEYOND = 0.45
"""How far a table may reach above the end of the person behind it, in heights of that person."""
_PARTNER = 0.25
"""Share of one mask that the parser must see as a person, and also as an animal, for it to be two figures."""
_GROUP = 3
"""Most people who are no crowd by their number alone. More hide each other, and lose their heads."""
_REACH = 0.04
"""Distance within which something touches a figure, as a share of that figure's longer side."""
_LIMB, _THIN, _ATTACHED = 0.25, 0.55, 0.35
"""Largest area and thickness of a limb relative to its figure's, and the largest share of its outline that touches that."""


@dataclass(frozen=True, eq=False)
class _Piece:
    """One mask of the network, ``bool [h, w]``.

    Args:
        kind: the part that the parser sees most in it.
        weight: its area, in which what is central and what moves count more, and less if the network doubts it.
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
        return _widened(self.mask, round(_REACH * max(self.box.width, self.box.height)))

    @cached_property
    def with_rim(self) -> np.ndarray:
        """The mask as wide as the parser may draw it."""
        return _widened(self.mask, round(_REACH / 3 * max(self.box.width, self.box.height)))

    def touches(self, other: _Piece) -> bool:
        return bool(self.around[other.mask].any())

    def lies_within(self, figures: np.ndarray) -> bool:
        """Return whether it lies between the limbs of some figures."""
        return bool(_hull_of(figures)[self.mask].mean() > 0.5)

    def rides(self, mount: _Piece) -> bool:
        is_above = mount.box.x < self.box.x + self.box.width / 2 < mount.box.right
        is_seated = self.box.y < mount.box.y and self.box.bottom < mount.box.bottom
        return (
            self.kind == "person" != mount.kind and is_above and is_seated and mount.touches(self)
        )

    def prompts(self, frame: int) -> list[Prompt]:
        return prompts_of(self.mask, frame)


class Role(NamedTuple):
    """The prompts of one member of a cast.

    Args:
        objects: of a figure, and then of what it holds or rides.
        table: of what hides its lower half. Without that, it would end in the air.
    """

    objects: list[list[Prompt]]
    table: list[Prompt]


def choose_cast(views: Iterable[View], *, is_tabletop: bool) -> list[Role]:
    """Return the members of a shot, the lead first. A crowd is left out.

    All are chosen in the view that shows the lead best. What hides a part of it there would hide that in every frame.
    """

    def weight_of_lead(view: View) -> float:
        leads = view.figures_in(view.share(*FOREGROUND, *["other"] * is_tabletop) > 0.5)
        return next((each.weight for each in leads), 0)

    view = max(views, key=weight_of_lead)
    is_figure = view.share(*FOREGROUND) > 0.5
    figures = [*islice(view.figures_in(is_figure), MOST)]
    is_crowd = _are_crowd(figures, is_figure, is_tabletop=is_tabletop)
    members = _main_members(figures, is_crowd=is_crowd)
    taken = _united([each for own in members for each in own], is_figure)
    for member in members:
        member += view.held_by(member, taken, without=FOREGROUND * is_crowd)
        taken |= _united(member, taken)
    if is_tabletop:
        things = islice(view.pieces_in((view.share("other") > 0.5) & ~taken), MOST)
        things = [each for each in things if each.quality > _SURE]
        members += [[each] for each in things if each.weight > _MINOR * things[0].weight]
    table = view.table_before(members[0][0], is_tabletop=is_tabletop) if members else None
    if table:  # all else stands on it or behind it
        lead, *others = (each for own in members for each in own)
        members = [[lead, *(x for x in others if x.box.y < table.box.y + 3)]]
    chosen = sorted((x for own in members for x in own), key=lambda x: -x.weight)[:MOST]
    found = ([each.prompts(view.frame) for each in own if each in chosen] for own in members)
    return [Role(own, table.prompts(view.frame) if table else []) for own in found if own]


class View:
    """One frame of a shot, in which the network is asked many times.

    Args:
        pictures: that frame, and one soon before or after it, ``uint8``.
    """

    def __init__(
        self, sam: Sam, frame: int, pictures: Sequence[np.ndarray], parts: np.ndarray
    ) -> None:
        self.frame = frame
        self._sam, self._encoded = sam, sam.encode(pictures[0])
        here, there = (fit_within(each, _SIDE) for each in pictures)
        self._colours = cv2.cvtColor(here.astype(np.float32) / 255, cv2.COLOR_RGB2LAB)
        self._shape = height, width = here.shape[0], here.shape[1]
        self.share = cache(lambda *names: share_of(names, parts, self._shape))
        self._speeds, self._is_displaced = _own_motion(here, there, self.share(*FOREGROUND) < 0.5)
        y, x = np.ogrid[-0.5 : 0.5 : height * 1j, -0.5 : 0.5 : width * 1j]
        lively = 1 + (self._speeds / _LIVELY).clip(max=2)
        self._interest = lively * np.exp(-(x * x + y * y) / (2 * _CENTRE_SPREAD**2))
        self._asked: dict[Box, _Piece] = {}
        self._figures: list[_Piece] = []

    def pieces_in(self, area: np.ndarray, allowed: np.ndarray | None = None) -> Iterator[_Piece]:
        """Yield the objects of an area, the weightiest first. They lie mostly in it, or where they are allowed."""
        left, allowed = area.copy(), area.copy() if allowed is None else allowed.copy()
        while True:
            found = [self._in_box(box) for box in self._boxes(left)]
            found += [
                self._in_box(roi_box(x.box, self._shape, pad=0.03, min_size=1)) for x in found
            ]
            found = [x for x in found if x.mask.mean() > _SMALLEST and x.quality > _LEAST_QUALITY]
            if not (found := [x for x in found if allowed[x.mask].mean() > _INSIDE]):
                return
            yield (best := max(found, key=lambda each: each.weight))
            allowed &= ~best.mask
            left &= ~_widened(best.mask, 2)

    def figures_in(self, area: np.ndarray) -> Iterator[_Piece]:
        """Yield the objects of an area, with a person and an animal apart. Followed as one, either is lost when they part."""
        taken = np.zeros_like(area)
        for piece in self.pieces_in(area):
            if taken[piece.mask].mean() < _INSIDE:
                found = self._partners_in(piece) or [piece]
                taken |= _united(found, taken)
                self._figures += found
                yield from sorted(found, key=lambda each: -each.weight)

    def held_by(
        self, member: list[_Piece], taken: np.ndarray, *, without: tuple[str, ...]
    ) -> list[_Piece]:
        """Find what a member holds, apart from some parts: what moves along beside it, and what lies in its arms.

        The parser and the flow both take a gap between two limbs for the figure, so only its colour tells a thing from that.
        """
        free = ~taken & (self.share("sky", "ground", "water", "plants", *without) < 0.6)
        near = _widened(np.any([each.around for each in member], 0), 7) & ~_widened(taken, 2)
        beside = self.pieces_in(free & near & (self._speeds > _MOVING), free)
        found = [
            x
            for x in islice(beside, 2)
            if self._moves_alone(x) and not x.lies_within(member[0].mask)
        ]
        free &= ~_united(found, free) & (self.share(*FOREGROUND, "other") > 0.5)
        within = self.pieces_in(free & _hull_of(taken) & ~_widened(taken, 2), free)
        found += [
            x for x in islice(within, 2) if x.lies_within(taken) and self._stands_out(x, taken)
        ]
        return [
            piece
            for piece in found
            if piece.quality > _SURE and _SLIGHT < piece.weight / member[0].weight < 1
            if any(each.touches(piece) for each in member)
        ]

    def dropped_from(self, lead: np.ndarray, cast: np.ndarray) -> list[list[Prompt]]:
        """Name the large objects that the parser sees in a followed figure, such as a toy on a lap or a bicycle.

        SAM may include such an object in the figure's mask at first, and drop it later. The search covers the convex hull
        of the followed mask and of the first one. A crowd is not searched, since that would find bystanders.

        Args:
            lead, cast: the logits of that figure, and of all that is followed.
        """
        figure, taken = (shrink(each, self._shape[::-1]) > 0 for each in (lead, cast))
        if not figure.any():
            return []
        least, seen = _DROPPED * figure.sum(), self.share(*FOREGROUND) > _PARTLY
        shown = [x.mask for x in self._figures if x.mask[figure].mean() > 0.5]
        hull, left = _hull_of(np.any([figure, *shown], 0)), seen & ~_widened(taken, 2)
        is_sure = self.share(*FOREGROUND) > 0.5
        is_crowd = (left & ~hull & is_sure).sum() > _CROWD * is_sure.sum()
        if is_crowd or not pieces(left & hull, pixels=round(least)):
            return []
        return [
            piece.prompts(self.frame)
            for piece in islice(self.pieces_in(left & hull, seen), 2)
            if piece.quality > _SURE and (piece.mask & ~taken).sum() > least
            if piece.lies_within(hull)
        ]

    def with_limbs(self, around: Prompt) -> list[Prompt]:
        """Name the figure in a box together with the thin parts that the network drops: an arm, a racket, a board.

        The parser sees those in a near view. It sees scenery too, so each has to move, and to be one object to the network.

        Returns:
            Nothing if it has no such part.
        """
        body = self._in_box(around.box(self._shape))
        limbs = [*filter(None, (self._limb_at(x, body) for x in self._protrusions(body)))]
        if not limbs:
            return []
        figure = replace(body, mask=_united([body, *limbs], body.mask))
        points = (each.prompts(self.frame)[1] for each in (body, *limbs))
        return [figure.prompts(self.frame)[0], *points]

    def table_before(self, figure: _Piece, *, is_tabletop: bool) -> _Piece | None:
        """Find the furniture behind which a person ends. Its far edge is near that end, which a floor's is not."""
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

        def is_table(piece: _Piece) -> bool:
            is_low = piece.box.y > box.bottom - _BEYOND * box.height
            is_wide = piece.box.width > max(box.width, width / 3)
            if not (is_low and is_wide and piece.quality > _SURE and figure.touches(piece)):
                return False
            is_stood_on = (figure.around & piece.mask)[ankles].any()
            return is_tabletop or bool(floor[piece.mask].mean() < 0.5 and not is_stood_on)

        found = filter(is_table, map(self._in_box, boxes))
        return max(found, key=lambda each: each.mask.sum(), default=None)

    def _partners_in(self, piece: _Piece) -> list[_Piece]:
        """Ask for the person and for the animal that one mask holds. Return nothing unless both are found."""
        found = []
        for kind in ("person", "animal"):
            seen = self.share(kind) > 0.5
            if seen[piece.mask].mean() < _PARTNER:
                return []
            own = [each for each in pieces(seen) if (each & piece.around).any()]
            found.append(self._in_box(box_of(np.any(own, 0))))
            if seen[found[-1].mask].mean() < _INSIDE or found[-1].quality < _LEAST_QUALITY:
                return []
        return found

    def _protrusions(self, body: _Piece) -> Iterator[np.ndarray]:
        """Yield what the parser sees sticking out of a figure, if it is thin and moves."""
        outside = (self.share(*FOREGROUND) > 0.5) & ~body.with_rim
        for seen in pieces(outside, pixels=round(_SMALLEST * outside.size))[:MOST]:
            attached = _widened(body.with_rim, 1)[seen & _widened(~seen, 1)].mean()
            sticks_out = attached < _ATTACHED and body.around[seen].any()
            is_thin = depths_in(seen).max() < _THIN * depths_in(body.mask).max()
            is_small = seen.sum() < _LIMB * body.mask.sum()
            if sticks_out and is_thin and is_small and self._speeds[seen].mean() > _MOVING:
                yield seen

    def _limb_at(self, seen: np.ndarray, body: _Piece) -> _Piece | None:
        """Ask the network for a protrusion: as an object of its own, or else as a part of its figure."""
        is_scenery = ~body.with_rim & (self.share(*FOREGROUND) < 0.5)
        for box in (box_of(seen), box_of(seen).union(body.box)):
            found = self._in_box(roi_box(box, self._shape, pad=0.05, min_size=1))
            limb, stray = found.mask & _widened(seen, 2), found.mask & is_scenery
            if found.quality > _SURE and limb.sum() > max(seen.sum() / 2, 2 * stray.sum()):
                piece = replace(found, mask=limb)
                # A letter of a sign passes so far, and the whole sign would be followed.
                return piece if self._object_at(piece)[is_scenery].sum() < limb.sum() else None
        return None

    def _object_at(self, piece: _Piece) -> np.ndarray:
        """Return the object that the network is surest of in the middle of a piece."""
        _, middle = piece.prompts(self.frame)
        found = surest_of(self._sam.propose(self._encoded, [(middle.x, middle.y, 1)]))
        return pasted(found.logits, whole(self._shape), self._shape) > 0

    def _moves_alone(self, piece: _Piece) -> bool:
        """Return whether it moves, and what is around it does not. In a travelling shot, a far house moves with its street."""
        ring = _widened(piece.mask, 12) & ~_widened(piece.mask, 4)
        around = self._speeds[ring & (self.share(*FOREGROUND) < 0.5)]
        is_faster = 2 * (2 * around < np.median(self._speeds[piece.mask])).sum() >= len(around)
        return bool(is_faster and self._is_displaced[piece.mask].mean() > _DISPLACED)

    def _stands_out(self, piece: _Piece, figures: np.ndarray) -> bool:
        """Return whether hardly any of the background near a piece has its colour. More may if it would leave a hole."""
        is_enclosed = figures[_widened(piece.mask, 3) & ~_widened(piece.mask, 1)].mean() > _ENCLOSED
        around = _widened(piece.mask, _SIDE // 6) & ~_widened(piece.mask, 2)
        around = self._colours[around & (self.share(*FOREGROUND) < 0.5)]
        distances = np.linalg.norm(around - np.median(self._colours[piece.mask], 0), axis=1)
        return bool((distances < _ALIKE).sum() <= _FEW[int(is_enclosed)] * len(around))

    def _boxes(self, area: np.ndarray) -> Iterator[Box]:
        """Yield boxes that may hold one object: around the pieces of an area, and around what moves in them."""
        speeds = cv2.blur(self._speeds, (5, 5))
        for least in (-1, _MOVING, _LIVELY):
            mask = (area & (speeds > least)).view(np.uint8)
            found = pieces(mask, pixels=round(_SMALLEST * area.size))
            yield from map(box_of, sorted(found, key=lambda x: -self._interest[x].sum())[:2])
        # In a crowd, a loose box around a shirt holds its wearer.
        if (depths := depths_in(area)).max() > 2:
            row, column = divmod(int((np.sqrt(depths) * self._interest).argmax()), area.shape[1])
            yield from self._boxes_at(column, row)

    def _boxes_at(self, column: int, row: int) -> Iterator[Box]:
        """Yield a tight and a loose box around each object that the network sees at a pixel."""
        point = (column + 0.5) / self._shape[1], (row + 0.5) / self._shape[0], 1
        for proposal in self._sam.propose(self._encoded, [point]):
            box = box_of(pasted(proposal.logits, whole(self._shape), self._shape) > 0)
            yield from (roi_box(box, self._shape, pad=pad, min_size=1) for pad in (0, 0.3))

    def _in_box(self, box: Box) -> _Piece:
        if box not in self._asked:
            height, width = self._shape
            corners = (
                (box.x / width, box.y / height, 2),
                (box.right / width, box.bottom / height, 3),
            )
            (found,) = self._sam.propose(self._encoded, corners)
            mask = pasted(found.logits, whole(self._shape), self._shape) > 0
            kind = max((*FOREGROUND, "other"), key=lambda name: self.share(name)[mask].sum())
            weight = float(self._interest[mask].sum()) * found.quality**3
            self._asked[box] = _Piece(mask, found.quality, kind, weight)
        return self._asked[box]


def _own_motion(
    here: np.ndarray, there: np.ndarray, is_background: np.ndarray
) -> tuple[np.ndarray, np.ndarray]:
    """Return the speed of each pixel against the background in longer sides of the frame, and where its colour proves that.

    The flow alone would carry a plain wall along with the figure before it.
    """
    points = np.dstack([*np.indices(here.shape[:2], np.float32)[::-1]])
    ends, few = points + estimate_flow(here, there), np.zeros_like(is_background)
    few[::6, ::6] = is_background[::6, ::6] | (is_background.mean() < 0.1)
    camera, _ = cv2.estimateAffine2D(points[few], ends[few], ransacReprojThreshold=1)
    resting = points if camera is None else cv2.transform(points, camera)
    moved, stayed = (
        cv2.absdiff(here, cv2.remap(there, x, None, cv2.INTER_LINEAR)).max(2).astype(np.float32)  # pyright: ignore[reportCallIssue, reportArgumentType]
        for x in (ends, resting)
    )
    speeds = np.linalg.norm(ends - resting, axis=2) / max(here.shape)
    return speeds, cv2.blur(stayed - 2 * moved, (3, 3)) > _NOISE


def _are_crowd(figures: list[_Piece], is_figure: np.ndarray, *, is_tabletop: bool) -> bool:
    """Judge by how much of the parser's figures they leave over, and by their number. On a table, it takes cups for people."""
    left_over = (is_figure & ~_united(figures, is_figure)).sum()
    people = sum(x.kind == "person" and x.weight > _MINOR * figures[0].weight for x in figures)
    return bool(left_over > _CROWD * is_figure.sum()) or (people > _GROUP and not is_tabletop)


def _main_members(figures: list[_Piece], *, is_crowd: bool) -> list[list[_Piece]]:
    """Join riders and mounts, and keep the lead and those who are about as near and as prominent."""
    members: list[list[_Piece]] = []
    for figure in figures:
        if own := next((x for x in members if figure.rides(x[0]) or x[0].rides(figure)), None):
            own.append(figure)
        else:
            members.append([figure])
    if not members:
        return []
    boxes = [box_of(_united(each, each[0].mask)) for each in members]
    least = _IN_CROWD if is_crowd else _MINOR
    behind = boxes[0].bottom - _BEHIND * boxes[0].height
    return [
        member
        for member, box in zip(members, boxes, strict=True)
        if member is members[0] or (member[0].quality > _SURE and box.bottom > behind)
        if member[0].weight > least * members[0][0].weight
    ]


def _united(some: Sequence[_Piece], like: np.ndarray) -> np.ndarray:
    return np.any([np.zeros_like(like), *(each.mask for each in some)], 0)


def _hull_of(mask: np.ndarray) -> np.ndarray:
    corners = cv2.convexHull(np.argwhere(mask)[:, ::-1].astype(np.int32))
    return cv2.fillConvexPoly(np.zeros(mask.shape, np.uint8), corners, 1) > 0


def _widened(mask: np.ndarray, pixels: int) -> np.ndarray:
    return cv2.dilate(mask.view(np.uint8), np.ones((2 * max(1, pixels) + 1,) * 2)) > 0
