"""Find the *occluders* of a cast: posts, trunks and fences that hide a part of it. Without them, a body would have a gap."""

from collections.abc import Iterator, Sequence

import cv2
import numpy as np

from soundini.base.resize import shrink
from soundini.scene.figures import distance_to_edge, pieces
from soundini.scene.objects.cast import dilate
from soundini.scene.objects.logits import stretch
from soundini.scene.objects.members import Member
from soundini.scene.objects.prompts import SCENERY, Prompt, box_of, prompts_of, share_of
from soundini.scene.objects.shot_frames import ShotFrames

_NEAR_FRAMES = 6
"""A figure is compared with itself in this many frames before and after."""
_MIN_DAMAGE = 0.25
"""A figure may be hidden where its largest piece has shrunk by this fraction."""
_MIN_PIECE_SHARE = 0.03
_MAX_GAP_WIDTH = 0.5
"""Maximum width of a gap through a figure, relative to the figure's longer side."""
_MIN_NEARER = 0.04
"""An occluder ends below the feet of the figure by at least this fraction of its height."""
_MIN_QUALITY = 0.6
_MAX_AREA = 0.25
"""Maximum area of an occluder, as a fraction of the frame."""
_MAX_SCENERY_SHARE = 0.6
_MAX_TRIES = 8
"""Maximum number of frames that are searched for the occluders of one figure."""


def find_occluders(frames: ShotFrames, member: Member, cast: Sequence[Member]) -> Iterator[list[Prompt]]:
    """Yield the prompts for each thing that hides a member. The caller adds it to ``cast`` before it asks for the next."""
    shape = frames.work_shape

    def mask_at(each: Member, frame: int) -> np.ndarray:
        return np.any([shrink(x.logits(frame), shape[::-1]) > 0 for x in each.all_objects], 0)

    sizes, feet = np.zeros(len(frames)), np.zeros(len(frames))
    for frame in range(len(frames)):
        if found := pieces(mask := mask_at(member, frame)):
            is_cut = mask[:, [0, -1]].any() or mask[0].any()
            sizes[frame], feet[frame] = -1 if is_cut else found[0].sum(), box_of(mask).bottom
    window = np.ones((2 * _NEAR_FRAMES + 1, 1))
    usual = cv2.morphologyEx(sizes[:, None], cv2.MORPH_CLOSE, window)[:, 0]
    damage = np.where(sizes > 0, 1 - sizes / usual.clip(1), 0)
    lowest = cv2.dilate(feet[:, None], window)[:, 0]
    # While a part of the figure is still seen, it shows on which side the occluder lies.
    for frame in [n for n in np.argsort(-damage).tolist() if damage[n] > _MIN_DAMAGE][:_MAX_TRIES]:
        taken = np.any([mask_at(each, frame) for each in cast], 0)
        hiding = _hiding(frames, frame, mask_at(member, frame), taken, lowest[frame])
        if hiding is not None:
            yield prompts_of(hiding, frame)


def _hiding(
    frames: ShotFrames, frame: int, figure: np.ndarray, taken: np.ndarray, foot: float
) -> np.ndarray | None:
    """Return the mask of a thing that borders on a figure and stands nearer than it, and that is not ``taken`` yet."""
    box, shape, sam = box_of(figure), figure.shape, frames.network.sam
    width = round(_MAX_GAP_WIDTH * max(box.width, box.height)) | 1
    halves = pieces(dilate(figure, 1), _MIN_PIECE_SHARE)
    across = [cv2.dilate(x.view(np.uint8), np.ones((1, width))) for x in halves]
    closed = cv2.morphologyEx(figure.view(np.uint8), cv2.MORPH_CLOSE, np.ones((1, width)))
    gap = (np.sum(across, 0) > 1) & (closed > 0) & ~figure
    is_footless = foot >= shape[0] - 1
    # Without feet, only a gap proves that a thing is in front.
    sides = [] if is_footless else [np.roll(figure, x, 1) & ~figure for x in (-5, 5)]
    image = frames.pair(frame)[0]
    for area in (gap, *sides):
        area = area & ~dilate(taken, 1)
        if not area.any():
            continue
        point = Prompt.at_peak(frame, cv2.blur(distance_to_edge(area), (1, 15)) * area)
        found = []
        for proposal in sam.propose(sam.encode(image), [(point.x, point.y, 1)]):
            mask = stretch(proposal.logits, shape) > 0
            is_nearer = box_of(mask).bottom >= min(foot + _MIN_NEARER * box.height, shape[0] - 1)
            is_apart = mask[figure].mean() < 0.15 and 0 < mask.mean() < _MAX_AREA
            if proposal.quality > _MIN_QUALITY and is_nearer and is_apart and taken[mask].mean() < 0.5:
                scenery = share_of(SCENERY, frames.mattes.parts(image), shape)
                found += [(proposal.quality, mask)] * bool(scenery[mask].mean() < _MAX_SCENERY_SHARE)
        if found:
            return max(found, key=lambda each: each[0])[1]
    return None
