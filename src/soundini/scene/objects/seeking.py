"""Find an object in single frames with SAM, which is shown only a window around the object.

SAM answers a prompt with *proposals*: masks, each with a predicted *quality*. It encodes a proposal into a *memory*, with
which it finds the object in other frames. A *figure* is a person, an animal or a vehicle that the scene parser sees.
"""

from collections.abc import Sequence
from dataclasses import replace
from functools import reduce
from typing import TYPE_CHECKING

import cv2
import numpy as np

from soundini.base.boxes import Box, bounds, roi_box
from soundini.scene.figures import pieces
from soundini.scene.objects.logits import (
    SAME_OBJECT_IOU,
    SPECK_SHARE,
    Sighting,
    connected,
    crop,
    full_box,
    nowhere,
    overlap,
    paste_window,
    stretch,
    window_around,
)
from soundini.scene.objects.prompts import SCENERY, Parse, Prompt, box_of, share_of
from soundini.scene.parts import FOREGROUND

if TYPE_CHECKING:
    from soundini.models.sam import Encoded, Point, Proposal, Sam

MIN_MEMORY_QUALITY = 0.5
"""Minimum quality for a mask to be kept as a memory. A worse mask would mislead the following frames."""

_CONVINCING_QUALITY = 0.8
_CROWD_QUALITY = 0.65
"""Minimum quality for a mask inside a crowd's box to be accepted as a single figure."""
_LOOSE_MARGINS = (0.25, 0.5)
"""Margins of the boxes that are tried around a piece of a figure, as fractions of its size."""
_MAX_BORDER = 0.33
"""Maximum fraction of the frame's border that an object may cover. A mask that covers more is a backdrop."""
_MAX_SCENERY_BORDER = 0.1
"""The same limit for points that the parser labels as sky, ground or water."""
_MAX_CORNER_BORDER = 0.25
"""The same limit for a small and distinct mask at such a point, for example a boulder in a corner."""
_DISTINCT_QUALITY = 0.9
_MAX_CORNER_AREA = 0.15
_MIN_SHARE_IN_BOX = 0.9
_MIN_WORN_SHARE = 0.7
"""A piece is worn, rather than held, if at least this fraction of it lies within the figure."""
_MAX_HELD_AREA = 0.25
"""Maximum area of a held object, relative to the figure. A larger piece belongs to a neighbouring figure."""
_MIN_FIGURE_SHARE = 0.5
"""Minimum fraction of a figure's mask that the parser must label as figure."""
_QUICK_SIDE = 320
"""Reduced side of SAM's input for quick tracking, in pixels. At 256, the masks of dogs lose legs."""
_MAX_QUICK_AREA = 1 / 2
"""Maximum area of a window for quick tracking, as a fraction of the frame."""
_CUT_OFF_SHARE = 0.03
"""An object that touches more than this fraction of a window's side is assumed to extend beyond the window."""


class NetworkSeeker:
    """Selects an object from prompts, and then finds it again in other frames near its previous position.

    Args:
        is_quick: whether a small object is followed at :data:`_QUICK_SIDE`.
    """

    def __init__(self, sam: Sam, parse: Parse, *, is_quick: bool = False) -> None:
        self._is_quick = is_quick
        self._sam = sam
        self._parse = parse

    def pick(self, image: np.ndarray, prompts: Sequence[Prompt]) -> Sighting:
        """Find the object that the prompts of one frame select."""
        shape = image.shape
        boxes = [prompt.box(shape) for prompt in prompts if prompt.is_box]
        points = [prompt for prompt in prompts if not prompt.is_box]
        adding = [point.box(shape) for point in points if point.adds]
        if not boxes:
            encoded = self._sam.encode(image)
            shares = self._parse(image)
            boxes = [box for at in adding if (box := self._object_at(at, encoded, shares, shape))]
        if not boxes:
            return Sighting(nowhere(shape))

        def segment(box: Box) -> tuple[Box, Encoded, Proposal, list[Point]]:
            window = window_around(box, shape)
            share = window.width * window.height / (shape[0] * shape[1])
            side = [_QUICK_SIDE] if self._is_quick and share < _MAX_QUICK_AREA else []
            encoded = self._sam.encode(crop(image, window), *side)
            inside = [_click_of(point, window, shape) for point in points if point.adds]
            (first,) = self._sam.propose(encoded, box_corners(box, window) + inside)
            # A second pass with the first mask's memory makes it as complete as the masks of later frames.
            again = self._sam.propose(encoded, memories=[self._sam.remember(encoded, first)])
            visible = [p for p in again if _is_visible(p) and _contains(p, *inside)]
            return window, encoded, best_proposal(visible or [first]), inside

        box = reduce(Box.union, boxes + adding)
        window, encoded, best, inside = segment(box)
        if adding and _is_cut_off(best, window, shape):  # the box has missed a head or a tail
            found = bounds(paste_window(best.logits, window, shape))
            window, encoded, best, inside = segment(box.union(found or box))
        is_doubtful = best.quality < MIN_MEMORY_QUALITY and not adding
        if is_doubtful and (tight := self._figure_in(box, image)):
            return self.pick(image, [tight, *points])
        for point in points:
            if point.adds and not _contains(best, _click_of(point, window, shape)):
                best = self._apply_point(best, encoded, point, window, shape)
        if not _contains(best, *inside):
            return Sighting(nowhere(shape))
        for point in points:
            if not point.adds:
                best = self._apply_point(best, encoded, point, window, shape)
        if not _is_visible(best):
            return Sighting(nowhere(shape))
        return Sighting(paste_window(best.logits, window, shape), self._sam.remember(encoded, best))

    def find(
        self,
        image: np.ndarray,
        guess: np.ndarray,
        memories: Sequence[np.ndarray],
        prompts: Sequence[Prompt],
    ) -> Sighting:
        """Find the object again, near the logits ``guess`` or else anywhere. If it is lost, prompts select it anew."""
        shape = image.shape

        def segment(window: Box) -> tuple[Box, Encoded, Proposal]:
            encoded = self._sam.encode(crop(image, window), self._sam.side_of(memories[0]))
            return window, encoded, best_proposal(self._sam.propose(encoded, [], memories))

        expected = bounds(guess)
        if expected:
            expected = reduce(Box.union, [prompt.box(shape) for prompt in prompts], expected)
        window, encoded, best = segment(window_around(expected or full_box(shape), shape))
        if not _is_visible(best) and window != full_box(shape):
            window, encoded, best = segment(full_box(shape))
        found_box = bounds(paste_window(best.logits, window, shape))
        if not _is_visible(best) or found_box is None:
            return self.pick(image, prompts) if prompts else Sighting(nowhere(shape))
        better = window_around(found_box, shape)
        is_small = 3 * better.width * better.height < shape[0] * shape[1]
        is_far = is_small and window == full_box(shape) and not prompts
        if is_far or _is_cut_off(best, window, shape):
            again = segment(better if is_far else better.union(window))
            if _is_visible(again[2]):
                window, encoded, best = again
        for point in prompts:
            best = self._apply_point(best, encoded, point, window, shape)
        is_memorable = bool(prompts) or best.quality > MIN_MEMORY_QUALITY
        memory = self._sam.remember(encoded, best) if is_memorable else None
        return Sighting(paste_window(best.logits, window, shape), memory)

    def _figure_in(self, box: Box, image: np.ndarray) -> Prompt | None:
        """Return the box of the largest figure within a box, if that box is far too large for the figure."""
        figures = share_of(FOREGROUND, self._parse(image), image.shape) > 0.5
        for figure in pieces(figures, SPECK_SHARE):
            if crop(figure, box).sum() > _MIN_SHARE_IN_BOX * figure.sum():
                tight = box_of(figure)
                is_loose = 2 * tight.width * tight.height < box.width * box.height
                return Prompt.of_box(0, tight, image.shape) if is_loose else None
        return None

    def _apply_point(
        self, mask: Proposal, encoded: Encoded, point: Prompt, window: Box, shape: tuple[int, ...]
    ) -> Proposal:
        """Add the object at a point to a mask, or remove the part there. Given memories too, SAM would ignore the point."""
        clicked = _click_of(point, window, shape)
        proposals = self._sam.propose(encoded, [clicked])
        if point.adds:
            proposals = [p for p in proposals if _contains(p, clicked)] or proposals
            return replace(mask, logits=np.maximum(mask.logits, best_proposal(proposals).logits))
        parts = [part for part in proposals if overlap(part.logits, mask.logits) < SAME_OBJECT_IOU]
        with_rim = cv2.dilate(best_proposal(parts or proposals).logits, np.ones((3, 3), np.uint8))
        return replace(mask, logits=np.minimum(mask.logits, -with_rim))

    def _object_at(
        self, point: Box, encoded: Encoded, shares: np.ndarray, shape: tuple[int, ...]
    ) -> Box | None:
        """Return the box of the whole object at a pixel. SAM's best mask there is often only a shirt or a door."""
        frame = full_box(shape)
        clicked = [_point(point.x, point.y, 1, frame)]
        proposals = self._sam.propose(encoded, clicked)
        parsed = connected(share_of(FOREGROUND, shares, shape) > 0.5, point)
        if not (around := bounds(parsed)):
            is_scenery = bool(share_of(SCENERY, shares, shape)[point.y, point.x] > 0.5)
            return _largest_box(_likely_objects(proposals, is_scenery), shape)

        def boxed(box: Box) -> Proposal:
            return self._sam.propose(encoded, box_corners(box, frame) + clicked)[0]

        def is_figure(proposal: Proposal) -> bool:
            # In a box around a crowd, SAM may choose the floor.
            mask = stretch(proposal.logits, shape) > 0
            return bool(parsed[mask].sum() > _MIN_FIGURE_SHARE * mask.sum())

        (unclicked,) = self._sam.propose(encoded, box_corners(around, frame))
        if is_figure(unclicked) and _is_held(best_proposal(proposals), unclicked):
            return _largest_box([best_proposal(proposals)], shape)
        figure = boxed(around)
        is_same = overlap(stretch(figure.logits, shape), parsed) > SAME_OBJECT_IOU
        is_sure = figure.quality > (MIN_MEMORY_QUALITY if is_same else _CROWD_QUALITY)
        if is_sure and is_figure(figure) and _contains(figure, *clicked):
            return _largest_box([figure], shape)
        # The parser sees a crowd. A loose box around a piece of one figure gets more of it.
        piece = _largest_box(proposals, shape) or point
        boxes = (roi_box(piece, (shape[0], shape[1]), pad=x, min_size=1) for x in _LOOSE_MARGINS)
        loose, looser = map(boxed, boxes)
        return _largest_box([looser if looser.quality > _CONVINCING_QUALITY else loose], shape)


def _is_held(piece: Proposal, figure: Proposal) -> bool:
    """Check whether a small piece lies outside the network's mask of a figure, as a held cup does and a shirt does not."""
    inside = figure.logits[piece.logits > 0] > 0
    is_small = inside.size < _MAX_HELD_AREA * (figure.logits > 0).sum()
    is_apart = is_small and inside.sum() / _MIN_WORN_SHARE < inside.size
    return is_apart and min(piece.quality, figure.quality) > _CONVINCING_QUALITY


def _likely_objects(proposals: list[Proposal], is_scenery: bool) -> list[Proposal]:
    """Return the masks at a point that may be objects. There are none on a backdrop, such as the sky or a road."""
    best = best_proposal(proposals)
    border = _MAX_SCENERY_BORDER if is_scenery else _MAX_BORDER
    if best.quality > _DISTINCT_QUALITY and (best.logits > 0).mean() < _MAX_CORNER_AREA:
        border = max(border, _MAX_CORNER_BORDER)
    if _border_coverage(best) > border or (is_scenery and best.quality < _CONVINCING_QUALITY):
        return []
    return [p for p in proposals if _border_coverage(p) <= border and 2 * p.quality >= best.quality]


def _largest_box(proposals: list[Proposal], shape: tuple[int, ...]) -> Box | None:
    """Return the box of the largest of some masks of the whole frame, without its specks."""
    if not proposals:
        return None
    largest = max(proposals, key=lambda proposal: np.count_nonzero(proposal.logits > 0))
    mask = stretch(largest.logits, shape) > 0
    return bounds(np.any(pieces(mask, SPECK_SHARE) or [mask], 0))


def _border_coverage(proposal: Proposal) -> float:
    """Return the share of the image's border that a mask covers."""
    mask = proposal.logits > 0
    return float(np.mean([mask[1], mask[-2], mask[:, 1], mask[:, -2]]))


def best_proposal(proposals: list[Proposal]) -> Proposal:
    return max(proposals, key=lambda proposal: proposal.quality)


def _contains(proposal: Proposal, *points: Point) -> bool:
    shape = proposal.logits.shape
    return all(crop(proposal.logits, Prompt(0, x, y).box(shape)).max() > 0 for x, y, _ in points)


def _is_visible(proposal: Proposal) -> bool:
    return proposal.quality > 0 and proposal.logits.max() > 0


def _is_cut_off(proposal: Proposal, window: Box, shape: tuple[int, ...]) -> bool:
    """Check whether a mask touches a side of its window that is not the frame's border."""
    mask = proposal.logits > 0
    edges = mask[:, 0], mask[:, -1], mask[0], mask[-1]
    sides = zip(edges, window.inner_edges((shape[0], shape[1])), strict=True)
    return any(is_inner and side.mean() > _CUT_OFF_SHARE for side, is_inner in sides)


def box_corners(box: Box, window: Box) -> list[Point]:
    return [_point(box.x, box.y, 2, window), _point(box.right, box.bottom, 3, window)]


def _click_of(point: Prompt, window: Box, shape: tuple[int, ...]) -> Point:
    pixel = point.box(shape)
    return _point(pixel.x, pixel.y, 1, window)


def _point(x: float, y: float, label: int, window: Box) -> Point:
    return (x - window.x) / window.width, (y - window.y) / window.height, label
