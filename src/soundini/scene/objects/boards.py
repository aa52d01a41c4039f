"""Find the board on which somebody stands. The parser takes a pale one for ground, and sees only its wheels."""

from collections.abc import Iterator, Mapping
from functools import reduce
from typing import TYPE_CHECKING

import numpy as np

from soundini.base.boxes import Box, bounds
from soundini.base.resize import shrink
from soundini.scene.figures import pieces
from soundini.scene.ground import GROUND
from soundini.scene.objects.following import ObjectNetwork
from soundini.scene.objects.logits import cut, pasted, whole
from soundini.scene.objects.prompts import Parse, Prompt, prompts_of, share_of

if TYPE_CHECKING:
    from soundini.models.sam import Sam

_NEAR = 384, 256
"""Width and height in pixels of a near view of somebody's feet."""
_SEEN = 1.5
"""Width of that view, as a multiple of the figure's height."""
_SMALLEST = 0.15
"""Least height of a figure whose feet are looked at, as a share of the frame's."""
_WHEEL, _AXLE = 0.28, (-0.12, 0.33)
"""Longer side of a pair of wheels, at most, and how far below the soles it may end, in heights of the rider."""
_SHORTEST, _THICKEST = 0.35, 0.45
"""Least length of a board in heights of its rider, and its largest height in its own lengths."""
_DECK = 0.13
"""Largest mean thickness of a board, as a fraction of its rider's height."""
_QUALITY, _CLEAR = 0.7, 2.5
"""Least quality that the network gives to a board, and the least median logit of its mask."""


def find_board(
    pictures: Mapping[int, np.ndarray], parse: Parse, network: ObjectNetwork
) -> list[Prompt]:
    """Return prompts for a board in the frame that shows most of it, or none."""
    best: tuple[float, list[Prompt]] = 0, []
    for frame, picture in pictures.items():
        for window, sole in _around_feet(picture, parse):
            near = shrink(cut(picture, window), _NEAR)
            wheels = _wheels(share_of(GROUND, parse(near), near.shape) < 0.5, sole)
            edges = window.edges_in(picture.shape)
            for board, worth in _over(wheels, sole, near, network.sam) if wheels else ():
                if worth > best[0]:
                    best = worth, [each.out_of(edges) for each in prompts_of(board, frame)]
    return best[1]


def _around_feet(picture: np.ndarray, parse: Parse) -> Iterator[tuple[Box, Box]]:
    """Yield a window around the feet of the largest person, if the frame shows them, and their sole in its near view."""
    parts, (height, width) = parse(picture), picture.shape[:2]
    for figure in pieces(share_of(("person",), parts, picture.shape) > 0.5)[:1]:
        box = bounds(figure)
        if box is None or box.height < _SMALLEST * height or box.bottom >= height - 1:
            continue
        wide = min(round(_SEEN * box.height), width, height * _NEAR[0] // _NEAR[1])
        high = wide * _NEAR[1] // _NEAR[0]
        column = np.nonzero(figure[box.bottom - box.height // 10 - 1 :])[1].mean()
        corner = np.clip(
            (column - wide / 2, box.bottom - 2 * high / 3), 0, (width - wide, height - high)
        )
        x, y = ((column, box.bottom) - corner) * _NEAR[0] / wide
        sole = Box(max(0, int(x) - 25), max(0, int(y) - 12), 50, 1)
        yield Box(int(corner[0]), int(corner[1]), wide, high), sole


def _wheels(solid: np.ndarray, sole: Box) -> list[Box]:
    """Return the specks on the ground that lie about as low as a sole."""
    rider = _NEAR[0] / _SEEN
    return [
        box
        for box in filter(None, map(bounds, pieces(solid, pixels=12)))
        if max(box.width, box.height) < _WHEEL * rider
        if _AXLE[0] < (box.bottom - sole.y) / rider < _AXLE[1]
    ]


def _over(
    wheels: list[Box], sole: Box, near: np.ndarray, sam: Sam
) -> Iterator[tuple[np.ndarray, float]]:
    """Yield the flat things that the network sees between a sole and some wheels, each with its length times its quality."""
    (width, height), encoded = _NEAR, sam.encode(near)
    box = reduce(Box.union, wheels, sole)
    # Often only one end shows its wheels.
    for before, after in ((0, 0), (0.6, 0), (0, 0.6), (0.2, 0.2)):
        left, right = box.x - before * box.width, box.right + after * box.width
        corners = (
            (max(0, left / width), box.y / height, 2),
            (min(1, right / width), box.bottom / height, 3),
        )
        (found,) = sam.propose(encoded, corners)
        logits = pasted(found.logits, whole(near.shape), near.shape)
        for board in pieces(logits > 0)[:1]:
            own = bounds(board) or box
            is_flat = _SHORTEST * width / _SEEN < own.width and own.height < _THICKEST * own.width
            # The edge of a step runs out of the view.
            is_ridden = 0 < own.x < sole.right and sole.x < own.right < width
            has_wheel = any(cut(board, each).mean() > 0.3 for each in wheels)
            # A patch of ground is thick, or has no outline of its own.
            is_thin = board.sum() < _DECK * width / _SEEN * own.width
            is_clear = found.quality > _QUALITY and np.median(logits[board]) > _CLEAR
            if is_clear and is_thin and is_flat and is_ridden and has_wheel:
                yield board, own.width * found.quality
