"""Find the skateboard under a person's feet, so that it is kept when the ground is replaced.

The scene parser mistakes a pale board for ground, and detects only its wheels. So SAM is asked for a flat object between the
feet and the wheels, in an enlarged crop: the *close-up*.
"""

from collections.abc import Iterator, Mapping
from dataclasses import astuple
from functools import reduce
from typing import TYPE_CHECKING

import numpy as np

from soundini.base.boxes import Box, bounds
from soundini.base.resize import shrink
from soundini.base.store import StoredClip
from soundini.scene.figures import pieces
from soundini.scene.footage import FootageReader
from soundini.scene.ground import GROUND
from soundini.scene.mattes import MatteSource
from soundini.scene.objects.following import METHOD_VERSION, READ_SIDE, ObjectNetwork
from soundini.scene.objects.logits import crop, stretch
from soundini.scene.objects.prompts import Parse, Prompt, prompts_of, share_of
from soundini.scene.shot import ShotFootage, spread_evenly

if TYPE_CHECKING:
    from soundini.models.sam import Sam

_SEARCHED_FRAMES = 5
_WIDTH, _HEIGHT = 384, 256
"""Size of the close-up, in pixels."""
_MIN_RIDER_HEIGHT = 0.15
"""Minimum height of the rider, as a fraction of the frame's height."""
_MAX_ASPECT = 0.45
"""Maximum ratio of height to length of a board's bounding box."""
_MIN_QUALITY = 0.7
_MIN_MEDIAN_LOGIT = 2.5

# These are in heights of the rider.
_SHOWN_WIDTH = 1.5  # width of the area in the close-up
_MAX_WHEEL_SIZE = 0.28  # longer side of a pair of wheels
_WHEEL_DEPTH_RANGE = (-0.12, 0.33)  # distance from the soles down to the bottom of the wheels
_MIN_LENGTH = 0.35
_MAX_THICKNESS = 0.13


def board_of(
    reader: FootageReader, shot: ShotFootage, mattes: MatteSource, network: ObjectNetwork
) -> list[Prompt]:
    """Return prompts for the board in a shot, if there is one. The result is cached on disk."""
    footage = reader.read(READ_SIDE)
    rows = footage.rows_of(shot)
    key = "board", METHOD_VERSION, footage.frames[rows.start], len(rows), type(mattes).__name__
    stored = footage.video and StoredClip(footage.video, network.fingerprint)
    if stored and (found := stored.load(key)):
        return [Prompt(*each) for each in found[1]]
    searched = spread_evenly(range(len(rows)), _SEARCHED_FRAMES)
    scenes = enumerate(reader.scenes(READ_SIDE, rows))
    images = {n: shot.stage(n).inside(image) for n, image in scenes if n in searched}
    prompts = [each.out_of(shot.edges) for each in find_board(images, mattes.parts, network)]
    if stored:
        stored.save(key, {}, [*map(astuple, prompts)])
    return prompts


def find_board(
    images: Mapping[int, np.ndarray], parse: Parse, network: ObjectNetwork
) -> list[Prompt]:
    """Return SAM prompts for a board, in the frame that shows it best. The list is empty if there is no board."""
    best: tuple[float, list[Prompt]] = 0, []
    for frame, image in images.items():
        for window, sole in _around_feet(image, parse):
            close_up = shrink(crop(image, window), (_WIDTH, _HEIGHT))
            wheels = _wheels(share_of(GROUND, parse(close_up), close_up.shape) < 0.5, sole)
            if not wheels:
                continue
            edges = window.edges_in(image.shape)
            for board, score in _propose_boards(wheels, sole, close_up, network.sam):
                if score > best[0]:
                    best = score, [each.out_of(edges) for each in prompts_of(board, frame)]
    return best[1]


def _around_feet(image: np.ndarray, parse: Parse) -> Iterator[tuple[Box, Box]]:
    """Yield the box of a close-up of the largest person's feet, if the frame shows them, and the soles' box within it."""
    parts, (height, width) = parse(image), image.shape[:2]
    for figure in pieces(share_of(("person",), parts, image.shape) > 0.5)[:1]:
        box = bounds(figure)
        if box is None or box.height < _MIN_RIDER_HEIGHT * height or box.bottom >= height - 1:
            continue
        wide = min(round(_SHOWN_WIDTH * box.height), width, height * _WIDTH // _HEIGHT)
        high = wide * _HEIGHT // _WIDTH
        column = np.nonzero(figure[box.bottom - box.height // 10 - 1 :])[1].mean()
        corner = np.clip(
            (column - wide / 2, box.bottom - 2 * high / 3), 0, (width - wide, height - high)
        )
        x, y = ((column, box.bottom) - corner) * _WIDTH / wide
        sole = Box(max(0, int(x) - 25), max(0, int(y) - 12), 50, 1)
        yield Box(int(corner[0]), int(corner[1]), wide, high), sole


def _wheels(solid: np.ndarray, sole: Box) -> list[Box]:
    """Return the boxes of the small objects on the ground that lie at about the height of the soles."""
    rider = _WIDTH / _SHOWN_WIDTH
    return [
        box
        for box in filter(None, map(bounds, pieces(solid, pixels=12)))
        if max(box.width, box.height) < _MAX_WHEEL_SIZE * rider
        if _WHEEL_DEPTH_RANGE[0] < (box.bottom - sole.y) / rider < _WHEEL_DEPTH_RANGE[1]
    ]


def _propose_boards(
    wheels: list[Box], sole: Box, close_up: np.ndarray, sam: Sam
) -> Iterator[tuple[np.ndarray, float]]:
    """Yield the mask of each flat object that SAM sees between the soles and some wheels, with a score."""
    encoded, rider = sam.encode(close_up), _WIDTH / _SHOWN_WIDTH
    box = reduce(Box.union, wheels, sole)
    # Often only one end shows its wheels.
    for before, after in ((0, 0), (0.6, 0), (0, 0.6), (0.2, 0.2)):
        left, right = box.x - before * box.width, box.right + after * box.width
        corners = (
            (max(0, left / _WIDTH), box.y / _HEIGHT, 2),
            (min(1, right / _WIDTH), box.bottom / _HEIGHT, 3),
        )
        (found,) = sam.propose(encoded, corners)
        logits = stretch(found.logits, close_up.shape)
        for board in pieces(logits > 0)[:1]:
            deck = bounds(board) or box
            is_flat = _MIN_LENGTH * rider < deck.width and deck.height < _MAX_ASPECT * deck.width
            # Reject the edge of a stair, which extends beyond the close-up.
            is_ridden = 0 < deck.x < sole.right and sole.x < deck.right < _WIDTH
            has_wheel = any(crop(board, each).mean() > 0.3 for each in wheels)
            # Reject patches of ground, which are thick or have no distinct outline.
            is_thin = board.sum() < _MAX_THICKNESS * rider * deck.width
            is_clear = found.quality > _MIN_QUALITY and np.median(logits[board]) > _MIN_MEDIAN_LOGIT
            if is_clear and is_thin and is_flat and is_ridden and has_wheel:
                yield board, deck.width * found.quality
