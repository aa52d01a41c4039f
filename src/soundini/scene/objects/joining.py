"""Check the *cast* of a shot against what a detector sees, and name whoever is missing from it.

A figure joins if it is about as large, as near and as sharp as the *lead*. A thing joins if a *member* holds or rides it. A
crowd, a poster and a parked car stay with the old scenery.
"""

from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, replace
from functools import cache, cached_property

import cv2
import numpy as np

from soundini.base.boxes import Box, bounds
from soundini.base.pixels import blur
from soundini.base.resize import fit_within, shrink
from soundini.scene.figures import distance_to_edge, pieces
from soundini.scene.ground import GROUND
from soundini.scene.objects.cast import (
    MOVING_SPEED,
    TOUCH_DISTANCE,
    WORK_SIDE,
    dilate,
    outpaces,
    own_motion,
)
from soundini.scene.objects.detections import Detection, Detections, box_overlap
from soundini.scene.objects.followed import subjects_of
from soundini.scene.objects.logits import crop, mask_of
from soundini.scene.objects.members import Member
from soundini.scene.objects.pending import PendingObject
from soundini.scene.objects.prompts import MAX_OBJECT_AREA, Prompt, box_of, share_of
from soundini.scene.objects.shot_frames import ShotFrames
from soundini.scene.parts import FOREGROUND

# Sizes are square roots of the areas of boxes, and relative to the lead's.
_MIN_SIZE = 0.2
_SIZE_PER_DISTANCE = 0.6
"""A figure must be larger by this for each length of the lead that its feet lie above the lead's."""
_PEER_SIZE = 0.7
"""A figure of this size is near wherever its feet are, as when it jumps, flies or swims."""
_MAX_DISTANCE_IN_CROWD = 0.1
_CROWD_PEOPLE = 6
"""More people than this in a typical frame are a crowd. Only those who move and are as near as the lead join from it."""
_MIN_SHARPNESS = 0.2
"""Minimum sharpness of a figure, relative to the lead's."""
_MIN_LONE_AREA = 0.004
"""Minimum area of a box for its object to become the lead, as a fraction of the frame."""
_MIN_CLOSE_UP_AREA = 0.02
_MAX_LANDSCAPE_SHARE = 0.15
"""With more sky, water and mountains than this, a shot is a landscape, and may have no subject."""
_MIN_PARSED_SHARE = 0.3
"""Minimum fraction of a living figure that the scene parser must see too. It is not fooled by graffiti."""
_MIN_MOVING_SHARE = 0.25
_MIN_MOVING_SHARE_IN_CROWD = 0.4
_RIM_PIXELS = 4
_SAME_BOX_IOU = 0.8
_MIN_MISSING_SHARE = 0.4
"""A thing is missing if this fraction of it lies outside the cast."""
_MIN_MISSING_LIMB_SHARE = 0.12
"""The same for a figure, which must not lose its head."""
_MATCHING_IOU = 0.45
"""Minimum IoU of the box of a followed object and that of its detection."""
_MAX_AREA_RATIO = 4


@dataclass(frozen=True)
class Missing:
    """A figure or a thing that the check wants to add to the cast.

    Args:
        found: its detection, if it has one.
        holder: the member who holds or rides it, if it is a thing.
        joins: false for a large figure that is left out, of which the user should be told.
    """

    prompts: list[Prompt]
    found: Detection | None = None
    holder: Member | None = None
    joins: bool = True


def find_missing(
    frames: ShotFrames, detections: Detections, members: Sequence[Member]
) -> Iterator[Missing]:
    """Yield what a cast lacks, each where it is seen best. The caller adds it to ``members`` before it asks for the next."""
    people = [sum(x.kind == "person" for x in found) for found in detections.values()]
    is_crowd = bool(people and np.median(people) > _CROWD_PEOPLE)
    checks = {n: _Check(frames, n, detections, members, is_crowd) for n in detections}

    def rank(found: Detection) -> tuple[bool, bool, float]:
        return found.is_living, found.is_whole, found.score**8 * found.area**0.5

    @cache
    def is_living(lead: Member) -> bool:
        return any(check.shows_living(lead) for check in checks.values())

    for found in sorted((x for each in detections.values() for x in each), key=rank, reverse=True):
        check, may_be_held = checks[found.prompt.frame], members and is_living(members[0])
        judge = check.held if found.is_portable and may_be_held else check.figure
        if missing := judge(found):
            yield missing
    if not members:
        yield from _close_up(frames)


def is_confirmed(followed: PendingObject, first: Detection, detections: Detections) -> bool:
    """Return whether the detector mostly agrees with an object that was followed from one detection. SAM may take a shadow.

    Only the frames count that show the object, and in which something like it is detected.
    """
    votes = []
    for frame, found in detections.items():
        mask = followed.logits(frame) > 0
        alike = [
            each.prompt.box(mask.shape)
            for each in found
            if each.kind == first.kind
            and 1 / _MAX_AREA_RATIO < each.area / first.area < _MAX_AREA_RATIO
        ]
        if alike and mask.any():
            votes.append(any(box_overlap(box_of(mask), each) > _MATCHING_IOU for each in alike))
    return 2 * sum(votes) >= len(votes)


def _close_up(frames: ShotFrames) -> Iterator[Missing]:
    """Yield the thing that a close-up shows, if the detector has no class for it: what stands out, or else what is central."""
    if frames.framing.share("sky", "water", "mountain") > _MAX_LANDSCAPE_SHARE:
        return
    last = len(frames) - 1
    for prompt in (*subjects_of(frames.shot, frames.mattes), Prompt(last // 2, 0.5, 0.5)):
        prompts = [replace(prompt, frame=min(prompt.frame, last))]
        if _MIN_CLOSE_UP_AREA < (frames.segment(prompts) > 0).mean() < MAX_OBJECT_AREA:
            yield Missing(prompts)
            return


class _Check:
    """One checked frame. The slow measurements are made only for a detection that the cast does not explain."""

    def __init__(
        self,
        frames: ShotFrames,
        frame: int,
        detections: Detections,
        members: Sequence[Member],
        is_crowd: bool,
    ) -> None:
        self._frames, self._frame, self._members, self._is_crowd = frames, frame, members, is_crowd
        self._detections, self._found = detections, detections[frame]
        self._shape = frames.work_shape
        self._masks: dict[object, np.ndarray] = {}

    def shows_living(self, member: Member) -> bool:
        """Return whether the detector takes a member for a person or an animal."""
        box = bounds(self._mask_of(member.objects[0].logits))
        living = (x.prompt.box(self._shape) for x in self._found if x.is_living)
        return bool(box) and any(box_overlap(box, each) > _MATCHING_IOU for each in living)

    def figure(self, found: Detection) -> Missing | None:
        """Judge a figure, or a thing in a shot that is about things."""
        if not self._members:
            mask = self._missing_mask(found) if found.area > _MIN_LONE_AREA else None
            return None if mask is None else Missing([found.prompt], found)
        box = found.prompt.box(self._shape)
        lead = self._members[0].box_near(self._frame, self._shape)
        size = (box.width * box.height / (lead.width * lead.height)) ** 0.5
        distance = max(0, lead.bottom - box.bottom) / max(lead.width, lead.height)
        if self._is_crowd:
            is_near = size > _PEER_SIZE and distance < _MAX_DISTANCE_IN_CROWD
        else:
            is_near = size > min(_PEER_SIZE, _MIN_SIZE + _SIZE_PER_DISTANCE * distance)
        must_move = self._is_crowd or found.kind == "vehicle"
        if not is_near or (must_move and crop(self._motion[1], box).mean() < _MIN_MOVING_SHARE / 2):
            return None
        if (mask := self._missing_mask(found)) is None:
            return None
        moves = self._moves(mask)
        if must_move and not moves:
            return None
        is_real = moves or not found.is_living or self._stands(box) or self._holder_of(mask)
        is_real = is_real and not (self._is_crowd and self._is_spectator(box))
        if is_real and self._sharpness(mask) > _MIN_SHARPNESS * self._lead_sharpness():
            return Missing([found.prompt], found)
        point = Prompt.at_peak(self._frame, distance_to_edge(mask))
        return Missing([point], joins=False) if size > _PEER_SIZE else None

    def held(self, found: Detection) -> Missing | None:
        """Judge a portable thing. One that does not move must lie in front of its holder, or under their feet."""
        box = found.prompt.box(self._shape)
        area = np.zeros(self._shape, bool)
        crop(area, box)[:] = True
        if not self._holder_of(area) or (mask := self._missing_mask(found)) is None:
            return None
        if not (holder := self._holder_of(mask)):
            return None
        body = box_of(self._mask_of(holder.objects[0].logits))
        is_in_front = crop(mask, body).sum() > mask.sum() / 2
        is_under = body.x < box.x + box.width / 2 < body.right and box.bottom >= body.bottom
        is_held = self._moves(mask) or (not self._is_crowd and (is_in_front or is_under))
        return Missing([found.prompt], found, holder) if is_held else None

    def _mask_of(self, logits: Callable[[int], np.ndarray]) -> np.ndarray:
        if logits not in self._masks:
            self._masks[logits] = mask_of(logits(self._frame), self._shape)
        return self._masks[logits]

    def _cast_masks(self) -> list[np.ndarray]:
        return [self._mask_of(x.logits) for member in self._members for x in member.all_objects]

    def _missing_mask(self, found: Detection) -> np.ndarray | None:
        """Segment a detection, and return None if the cast has it already, or if SAM or the parser disagrees."""
        masks, box = self._cast_masks(), found.prompt.box(self._shape)
        if any(x.any() and box_overlap(box, box_of(x)) > _SAME_BOX_IOU for x in masks):
            return None
        mask = mask_of(self._frames.segment([found.prompt]), self._shape)
        taken = dilate(np.any([mask & False, *masks], 0), 1)
        least = (_MIN_MISSING_LIMB_SHARE if found.is_living else _MIN_MISSING_SHARE) * mask.sum()
        is_missing = pieces(mask & ~taken, pixels=round(least))
        if not is_missing or box_overlap(box, box_of(mask)) < _MATCHING_IOU:
            return None
        return mask if not found.is_living or self._is_parsed(mask) else None

    def _holder_of(self, mask: np.ndarray) -> Member | None:
        for member in self._members:
            figure = self._mask_of(member.objects[0].logits)
            box = box_of(figure)
            if dilate(figure, round(TOUCH_DISTANCE * max(box.width, box.height)))[mask].any():
                return member
        return None

    @cached_property
    def _motion(self) -> tuple[np.ndarray, np.ndarray]:
        """The speed of each pixel against the background, to which a crowd belongs, and where it clearly moves."""
        is_background = np.ones(self._shape, bool)
        for each in () if self._is_crowd else self._found:
            crop(is_background, each.prompt.box(self._shape))[:] = False
        here, there = (fit_within(each, WORK_SIDE) for each in self._frames.pair(self._frame))
        speeds, is_displaced = own_motion(here, there, is_background)
        return speeds, (speeds > MOVING_SPEED) & is_displaced

    def _moves(self, mask: np.ndarray) -> bool:
        """Return whether an object moves faster than what is around it. Near things move together when the camera walks."""
        speeds, is_moving = self._motion
        # A still thing seems to move where the cast is about to cover it.
        is_free = ~dilate(np.any([mask & False, *self._cast_masks()], 0), _RIM_PIXELS)
        mask = mask & is_free
        least = _MIN_MOVING_SHARE_IN_CROWD if self._is_crowd else _MIN_MOVING_SHARE
        is_displaced = bool(is_moving[mask].sum() > least * mask.sum())
        return is_displaced and outpaces(speeds, mask, is_free)

    def _share(self, *parts: str) -> np.ndarray:
        parsed = self._frames.mattes.parts(self._frames.pair(self._frame)[0])
        return share_of(parts, parsed, self._shape)

    def _is_parsed(self, mask: np.ndarray) -> bool:
        return bool(self._share(*FOREGROUND)[mask].mean() > _MIN_PARSED_SHARE)

    def _is_spectator(self, box: Box) -> bool:
        """Return whether somebody stays in one place until the next check. While the lead is lost, it may be the lead."""
        nearest = sorted(self._detections, key=lambda frame: abs(frame - self._frame))[1:2]
        if not (nearest and self._mask_of(self._members[0].objects[0].logits).any()):
            return False
        moved = self._frames.shot.moved
        right, down = (self._shape[0] * (moved[nearest[0]] - moved[self._frame])).round().tolist()
        box = replace(box, x=box.x + int(right), y=box.y + int(down))
        others = (each.prompt.box(self._shape) for each in self._detections[nearest[0]])
        return any(box_overlap(box, each) > _MATCHING_IOU for each in others)

    def _stands(self, box: Box) -> bool:
        """Return whether a figure ends on the ground or at the frame's bottom, unlike one on a poster."""
        below = self._share(*GROUND, "plants")[box.bottom : box.bottom + 6, box.x : box.right]
        return len(below) < 4 or bool(below.mean() > 0.3)

    def _sharpness(self, mask: np.ndarray) -> float:
        """Return the ratio of the finest detail to the coarser detail in a mask and along its outline."""
        image, _ = self._frames.pair(self._frame)
        grey = cv2.cvtColor(image, cv2.COLOR_RGB2GRAY).astype(np.float32)
        fine, soft = (np.abs(cv2.Laplacian(blur(grey, x), -1)) for x in (0.7, 2.5))
        weights = shrink(dilate(mask, 1).astype(np.float32), grey.shape[::-1])
        return float((weights * fine).sum() / ((weights * soft).sum() + 1e-6))

    def _lead_sharpness(self) -> float:
        return self._sharpness(self._mask_of(self._members[0].objects[0].logits))
