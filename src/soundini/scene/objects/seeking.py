"""Find an object in single frames with the network, which looks at a window around it."""

from collections.abc import Sequence
from dataclasses import replace
from functools import reduce
from typing import TYPE_CHECKING

import cv2
import numpy as np

from soundini.base.boxes import Box, bounds, roi_box
from soundini.scene.figures import pieces
from soundini.scene.objects.logits import (
    AGREED,
    SPECK,
    Sighting,
    connected,
    cut,
    nowhere,
    overlap,
    pasted,
    whole,
    window_around,
)
from soundini.scene.objects.prompts import SCENERY, Parse, Prompt, share_of
from soundini.scene.parts import FOREGROUND

if TYPE_CHECKING:
    from soundini.models.sam import Encoded, Point, Proposal, Sam

_CONVINCING = 0.8
"""Quality from which a mask is surely of one object."""
_ONE_OF_MANY = 0.65
"""Quality from which a mask in the box of a crowd is of one figure."""
_LOOSE = (0.25, 0.5)
"""Margins of the boxes that are tried around a piece of a figure, as fractions of its size."""
_BACKDROP_BORDER = (0.33, 0.1)
"""Share of the frame's border from which a mask is no object: usually, and where the parser sees sky, ground or water."""
_DISTINCT, _IN_CORNER = 0.9, 0.25
"""Quality from which a mask on the scenery may cover more of the border, as a boulder in a corner does, and how much."""
_SMALL = 0.15
"""Share of the frame that such a mask covers at most."""
MEMORABLE = 0.5
"""Quality from which a mask is remembered. A worse one would lead the next frames astray."""
_WITHIN = 0.9
"""Share of a figure from which it lies in a box."""
_WORN = 0.7
"""Share of a piece within a figure from which it belongs to it."""
_HELD = 0.25
"""Largest area of what a figure holds, relative to its own. A larger piece is of its neighbour."""
_OF_FIGURE = 0.5
"""Share of a mask that the parser must see as a figure for it to be one."""
_QUICK_SIDE, _SMALL_WINDOW = 320, 1 / 2
"""A smaller side of the network's input, and the largest share of the frame that a window then covers. At 256, dogs lose legs."""
_CUT_OFF = 0.03
"""Share of a window's side that an object has to touch to count as reaching beyond it."""


class NetworkSeeker:
    """Finds an object near where it was.

    Args:
        is_quick: whether a small object is followed at :data:`_QUICK_SIDE`. It is still picked at the full side.
    """

    def __init__(self, sam: Sam, parse: Parse, *, is_quick: bool = False) -> None:
        self._is_quick = is_quick
        self._sam = sam
        self._parse = parse

    def pick(self, picture: np.ndarray, prompts: Sequence[Prompt]) -> Sighting:
        """Find the object that the prompts of one frame name."""
        shape = picture.shape
        boxes = [prompt.box(shape) for prompt in prompts if prompt.is_box]
        points = [prompt for prompt in prompts if not prompt.is_box]
        adding = [point.box(shape) for point in points if point.adds]
        if not boxes:
            encoded = self._sam.encode(picture)
            shares = self._parse(picture)
            boxes = [box for at in adding if (box := self._object_at(at, encoded, shares, shape))]
        if not boxes:
            return Sighting(nowhere(shape))

        def look(box: Box) -> tuple[Box, Encoded, Proposal, list[Point]]:
            window = window_around(box, shape)
            share = window.width * window.height / (shape[0] * shape[1])
            side = [_QUICK_SIDE] if self._is_quick and share < _SMALL_WINDOW else []
            encoded = self._sam.encode(cut(picture, window), *side)
            inside = [_clicked(point, window, shape) for point in points if point.adds]
            (first,) = self._sam.propose(encoded, _corners(box, window) + inside)
            # Found again by its own memory, the mask is as whole as in the frames that follow.
            again = self._sam.propose(encoded, memories=[self._sam.remember(encoded, first)])
            seen = [p for p in again if _is_seen(p) and _holds(p, *inside)]
            return window, encoded, surest_of(seen or [first]), inside

        box = reduce(Box.union, boxes + adding)
        window, encoded, best, inside = look(box)
        if adding and _is_cut_off(best, window, shape):  # the box has missed a head or a tail
            found = bounds(pasted(best.logits, window, shape))
            window, encoded, best, inside = look(box.union(found or box))
        if best.quality < MEMORABLE and not adding and (tight := self._figure_in(box, picture)):
            return self.pick(picture, [tight, *points])
        for point in points:
            if point.adds and not _holds(best, _clicked(point, window, shape)):
                best = self._corrected(best, encoded, point, window, shape)
        if not _holds(best, *inside):
            return Sighting(nowhere(shape))
        for point in points:
            if not point.adds:
                best = self._corrected(best, encoded, point, window, shape)
        if not _is_seen(best):
            return Sighting(nowhere(shape))
        return Sighting(pasted(best.logits, window, shape), self._sam.remember(encoded, best))

    def find(
        self,
        picture: np.ndarray,
        guess: np.ndarray,
        memories: Sequence[np.ndarray],
        prompts: Sequence[Prompt],
    ) -> Sighting:
        """Find the object again, near the logits ``guess`` or else anywhere. A point where it is lost names it anew."""
        shape = picture.shape

        def look(window: Box) -> tuple[Box, Encoded, Proposal]:
            encoded = self._sam.encode(cut(picture, window), self._sam.side_of(memories[0]))
            return window, encoded, surest_of(self._sam.propose(encoded, [], memories))

        expected = bounds(guess)
        if expected:
            expected = reduce(Box.union, [prompt.box(shape) for prompt in prompts], expected)
        window, encoded, best = look(window_around(expected or whole(shape), shape))
        if not _is_seen(best) and window != whole(shape):
            window, encoded, best = look(whole(shape))
        seen = bounds(pasted(best.logits, window, shape))
        if not _is_seen(best) or seen is None:
            return self.pick(picture, prompts) if prompts else Sighting(nowhere(shape))
        better = window_around(seen, shape)
        is_small = 3 * better.width * better.height < shape[0] * shape[1]
        is_far = is_small and window == whole(shape) and not prompts
        if is_far or _is_cut_off(best, window, shape):
            again = look(better if is_far else better.union(window))
            if _is_seen(again[2]):
                window, encoded, best = again
        for point in prompts:
            best = self._corrected(best, encoded, point, window, shape)
        is_memorable = bool(prompts) or best.quality > MEMORABLE
        memory = self._sam.remember(encoded, best) if is_memorable else None
        return Sighting(pasted(best.logits, window, shape), memory)

    def _figure_in(self, box: Box, picture: np.ndarray) -> Prompt | None:
        """Return the box of the largest figure within a box that is far too large for it."""
        height, width = picture.shape[:2]
        figures = share_of(FOREGROUND, self._parse(picture), picture.shape) > 0.5
        for figure in pieces(figures, SPECK):
            if cut(figure, box).sum() > _WITHIN * figure.sum() and (own := bounds(figure)):
                is_loose = 2 * own.width * own.height < box.width * box.height
                tight = own.x / width, own.y / height, own.width / width, own.height / height
                return Prompt(0, *tight) if is_loose else None
        return None

    def _corrected(
        self, mask: Proposal, picture: Encoded, point: Prompt, window: Box, shape: tuple[int, ...]
    ) -> Proposal:
        """Add the object at a point to a mask, or take the part there away. Beside memories, the network would hardly heed it."""
        clicked = _clicked(point, window, shape)
        proposals = self._sam.propose(picture, [clicked])
        if point.adds:
            proposals = [p for p in proposals if _holds(p, clicked)] or proposals
            return replace(mask, logits=np.maximum(mask.logits, surest_of(proposals).logits))
        parts = [part for part in proposals if overlap(part.logits, mask.logits) < AGREED]
        with_rim = cv2.dilate(surest_of(parts or proposals).logits, np.ones((3, 3), np.uint8))
        return replace(mask, logits=np.minimum(mask.logits, -with_rim))

    def _object_at(
        self, point: Box, picture: Encoded, shares: np.ndarray, shape: tuple[int, ...]
    ) -> Box | None:
        """Return the box of the whole object at a pixel. The mask that the network is surest of is often a shirt or a door."""
        frame = whole(shape)
        clicked = [_point(point.x, point.y, 1, frame)]
        proposals = self._sam.propose(picture, clicked)
        parsed = connected(share_of(FOREGROUND, shares, shape) > 0.5, point)
        if not (around := bounds(parsed)):
            is_scenery = bool(share_of(SCENERY, shares, shape)[point.y, point.x] > 0.5)
            return _largest_box(_likely(proposals, is_scenery), shape)

        def boxed(box: Box) -> Proposal:
            return self._sam.propose(picture, _corners(box, frame) + clicked)[0]

        def is_figure(proposal: Proposal) -> bool:
            """In a box around a crowd, the network may see the floor."""
            mask = pasted(proposal.logits, frame, shape) > 0
            return bool(parsed[mask].sum() > _OF_FIGURE * mask.sum())

        (unclicked,) = self._sam.propose(picture, _corners(around, frame))
        if is_figure(unclicked) and _is_held(surest_of(proposals), unclicked):
            return _largest_box([surest_of(proposals)], shape)
        figure = boxed(around)
        is_same = overlap(pasted(figure.logits, frame, shape), parsed) > AGREED
        is_sure = figure.quality > (MEMORABLE if is_same else _ONE_OF_MANY)
        if is_sure and is_figure(figure) and _holds(figure, *clicked):
            return _largest_box([figure], shape)
        # The parser sees a crowd. A loose box around a piece of one figure gets more of it.
        piece = _largest_box(proposals, shape) or point
        loose, looser = (
            boxed(roi_box(piece, (shape[0], shape[1]), pad=pad, min_size=1)) for pad in _LOOSE
        )
        return _largest_box([looser if looser.quality > _CONVINCING else loose], shape)


def _is_held(piece: Proposal, figure: Proposal) -> bool:
    """Check whether a small piece lies outside the network's mask of a figure, as a held cup does and a shirt does not."""
    inside = figure.logits[piece.logits > 0] > 0
    is_apart = inside.sum() / _WORN < inside.size < _HELD * (figure.logits > 0).sum()
    return is_apart and min(piece.quality, figure.quality) > _CONVINCING


def _likely(proposals: list[Proposal], is_scenery: bool) -> list[Proposal]:
    """Return the likely ones of the masks at a point; none if it is on a backdrop, such as the sky or a road."""
    surest = surest_of(proposals)
    border = _BACKDROP_BORDER[is_scenery]
    if surest.quality > _DISTINCT and (surest.logits > 0).mean() < _SMALL:
        border = max(border, _IN_CORNER)
    if _at_border(surest) > border or (is_scenery and surest.quality < _CONVINCING):
        return []
    return [p for p in proposals if _at_border(p) <= border and 2 * p.quality >= surest.quality]


def _largest_box(proposals: list[Proposal], shape: tuple[int, ...]) -> Box | None:
    """Return the box of the largest of some masks of the whole frame, without its specks."""
    if not proposals:
        return None
    largest = max(proposals, key=lambda proposal: np.count_nonzero(proposal.logits > 0))
    mask = pasted(largest.logits, whole(shape), shape) > 0
    return bounds(np.any(pieces(mask, SPECK) or [mask], 0))


def _at_border(proposal: Proposal) -> float:
    """Return the share of the picture's border that a mask covers."""
    mask = proposal.logits > 0
    return float(np.mean([mask[1], mask[-2], mask[:, 1], mask[:, -2]]))


def surest_of(proposals: list[Proposal]) -> Proposal:
    return max(proposals, key=lambda proposal: proposal.quality)


def _holds(proposal: Proposal, *points: Point) -> bool:
    shape = proposal.logits.shape
    return all(cut(proposal.logits, Prompt(0, x, y).box(shape)).max() > 0 for x, y, _ in points)


def _is_seen(proposal: Proposal) -> bool:
    return proposal.quality > 0 and proposal.logits.max() > 0


def _is_cut_off(proposal: Proposal, window: Box, shape: tuple[int, ...]) -> bool:
    """Check whether a mask touches a side of its window that is not the frame's."""
    mask = proposal.logits > 0
    edges = mask[:, 0], mask[:, -1], mask[0], mask[-1]
    sides = zip(edges, window.inner_edges((shape[0], shape[1])), strict=True)
    return any(is_inner and side.mean() > _CUT_OFF for side, is_inner in sides)


def _corners(box: Box, window: Box) -> list[Point]:
    return [_point(box.x, box.y, 2, window), _point(box.right, box.bottom, 3, window)]


def _clicked(point: Prompt, window: Box, shape: tuple[int, ...]) -> Point:
    pixel = point.box(shape)
    return _point(pixel.x, pixel.y, 1, window)


def _point(x: float, y: float, label: int, window: Box) -> Point:
    return (x - window.x) / window.width, (y - window.y) / window.height, label
