"""Find the *occluders* of a cast: posts, trunks and fences that hide a part of it. Without them, a body would have a gap.

The scene parser misses thin posts. So SAM is asked wherever a *clue* lies: in a gap that cuts a figure in two, and beside an
upright edge that runs on below the figure's feet. Whatever stands lower in the frame is nearer.
"""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass

import cv2
import numpy as np

from soundini.base.boxes import Box, bounds
from soundini.base.resize import fit_within
from soundini.scene.figures import distance_to_edge, pieces
from soundini.scene.objects.cast import WORK_SIDE, dilate
from soundini.scene.objects.logits import mask_of, stretch
from soundini.scene.objects.members import Member
from soundini.scene.objects.prompts import SCENERY, Prompt, box_of, prompts_of, share_of
from soundini.scene.objects.shot_frames import ShotFrames

_MAX_TRIES = 6
"""Maximum number of clues of one figure at which SAM is asked."""
_MIN_EDGE_LEVELS = 9.0
"""Minimum step of colour across an upright edge, in levels of 255."""
_MIN_HALF_SHARE = 0.04
"""Minimum fraction of a figure that a gap cuts off."""
_MIN_QUALITY = 0.5
_MAX_AREA = 0.25
"""Maximum area of an occluder, as a fraction of the frame."""
_MAX_SCENERY_SHARE = 0.6
"""If the parser takes more of a mask for ground or sky, it must be thin and cross the body. It may be a line on a road."""

# These are in heights of the figure.
_EDGE_LENGTH = 0.12  # both above and below the feet
_MAX_GAP_WIDTH = 0.4
_ANKLES = 0.15  # what touches the figure only below this is its shadow, and hides nothing that shows in water


@dataclass(frozen=True, eq=False)
class _Clue:
    """Points at which an occluder may be, in a frame in which a ``figure`` stands on the row ``ground``."""

    strength: float
    points: Sequence[Prompt]
    figure: np.ndarray
    ground: int
    is_gap: bool = False


def find_occluders(
    frames: ShotFrames, member: Member, cast: Sequence[Member]
) -> Iterator[list[Prompt]]:
    """Yield the prompts for each thing that hides a member. The caller adds it to ``cast`` before it asks for the next."""
    shape, clues, tried = frames.work_shape, [], []
    for frame, image in enumerate(frames.images()):
        figure = mask_of(member.objects[0].logits(frame), shape)
        if box := bounds(figure):
            ground = box.bottom + round(member.jumps.at(frame) * len(figure))
            found = (
                _gap(frame, figure, box),
                _edge(frame, fit_within(image, WORK_SIDE), figure, box, ground),
            )
            clues += filter(None, found)
    for clue in sorted(clues, key=lambda each: -each.strength):
        frame = clue.points[0].frame
        if len(tried) == _MAX_TRIES or any(abs(frame - n) < 2 for n in tried):
            continue
        objects = (x for each in cast for x in each.all_objects)
        taken = np.any([mask_of(x.logits(frame), shape) for x in objects], 0)
        explained = dilate(taken & ~clue.figure, 3)
        if not any(explained[(at := x.box(taken.shape)).y, at.x] for x in clue.points):
            tried.append(frame)
            if (occluder := _occluder_at(frames, clue, taken)) is not None:
                yield prompts_of(occluder, frame)


def _gap(frame: int, figure: np.ndarray, box: Box) -> _Clue | None:
    if len(halves := pieces(figure, _MIN_HALF_SHARE)) < 2:
        return None
    reach = round(_MAX_GAP_WIDTH / 2 * box.height)
    square = np.ones((2 * reach + 1,) * 2)
    gap = (cv2.morphologyEx(figure.view(np.uint8), cv2.MORPH_CLOSE, square) > 0) & ~figure
    distances = (cv2.distanceTransform((~x).view(np.uint8), cv2.DIST_L2, 3) for x in halves[:2])
    nearness = cv2.blur(gap / (1 + np.maximum(*distances)), (1, 7)) * (distance_to_edge(gap) > 0)
    strength = 255 * (1 + halves[1].sum() / figure.sum())  # above that of any edge
    point = Prompt.at_peak(frame, nearness)
    return _Clue(strength, [point], figure, box.bottom, is_gap=True) if gap.any() else None


def _edge(frame: int, image: np.ndarray, figure: np.ndarray, box: Box, ground: int) -> _Clue | None:
    """Find the strongest upright edge that passes the row of a figure's feet, within its columns."""
    height, width = figure.shape
    length = max(4, round(_EDGE_LENGTH * box.height))
    if not length <= ground <= height - length:
        return None
    steps = cv2.Sobel(image, cv2.CV_32F, 1, 0, scale=1 / 4)
    steps[dilate(figure, 1)] = 0
    # The median ignores the texture of the ground. A post may lean by a pixel from one half to the other.
    halves = (np.median(steps[top : top + length], 0) for top in (ground - length, ground))
    above, below = (
        cv2.dilate(np.abs(x).max(1), np.ones(n)) for x, n in zip(halves, (3, 1), strict=True)
    )
    strengths = np.minimum(above, below).ravel()[max(0, box.x - 2) : box.right + 2]
    column = max(0, box.x - 2) + int(strengths.argmax())
    points = [Prompt(frame, (column + 0.5 + x) / width, ground / height) for x in (-1.5, 1.5)]
    strength = float(strengths.max())
    return _Clue(strength, points, figure, ground) if strength > _MIN_EDGE_LEVELS else None


def _occluder_at(frames: ShotFrames, clue: _Clue, taken: np.ndarray) -> np.ndarray | None:
    """Return the best mask at a clue that hides its figure, and is not ``taken`` yet."""
    sam, figure, box = frames.network.sam, clue.figure, box_of(clue.figure)
    image, rows = frames.pair(clue.points[0].frame)[0], np.arange(len(figure))[:, None]
    body = dilate(figure, 2) & (rows < clue.ground - _ANKLES * box.height)
    torso = body & (rows < box.y + 0.6 * box.height)
    proposals = (x for at in clue.points for x in sam.propose(sam.encode(image), [(at.x, at.y, 1)]))
    for proposal in sorted(proposals, key=lambda each: -each.quality):
        mask = stretch(proposal.logits, figure.shape) > 0
        if proposal.quality < _MIN_QUALITY or not 0 < mask.mean() < _MAX_AREA:
            continue
        own = box_of(mask)
        is_nearer = own.bottom > min(clue.ground + _EDGE_LENGTH / 2 * box.height, len(mask) - 1)
        crosses = clue.is_gap and max(own.width, own.height) > box.height / 2
        if taken[mask].mean() < 0.3 and body[mask].any() and (is_nearer or crosses):
            scenery = share_of(SCENERY, frames.mattes.parts(image), mask.shape)[mask].mean()
            is_post = own.height > 3 * own.width and torso[mask].any()
            if scenery < _MAX_SCENERY_SHARE or is_post:
                return mask
    return None
