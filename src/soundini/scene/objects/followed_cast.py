"""Track the *cast* of each shot with SAM: the figures and objects that are kept when an effect replaces the whole scene.

:mod:`soundini.scene.objects.cast` chooses its *members*, of which the first is the *lead*. A *row* is the index of a frame in the
footage, and ``frame`` is its index in its shot.
"""

from collections.abc import Generator, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import reduce

import cv2
import numpy as np

from soundini.base.boxes import Box, roi_box
from soundini.base.resize import fit_within, shrink
from soundini.events import MaskMade
from soundini.scene.figures import Figure, lowest_row
from soundini.scene.footage import Footage, FootageReader, Seen
from soundini.scene.objects.cast import View, choose_cast
from soundini.scene.objects.detections import Detections, detections_of
from soundini.scene.objects.edges import fitted_matte
from soundini.scene.objects.following import READ_SIDE, ObjectNetwork
from soundini.scene.objects.joining import Missing, find_missing, is_confirmed
from soundini.scene.objects.logits import crop
from soundini.scene.objects.members import Member
from soundini.scene.objects.occluders import find_occluders
from soundini.scene.objects.pending import PendingObject
from soundini.scene.objects.prompts import Prompt
from soundini.scene.objects.shot_frames import ShotFrames
from soundini.scene.shot import ShotFootage, spread_evenly

_VIEWS = 3
"""Number of frames that are compared to find the one that shows the lead best."""
_CLOSE_UP_FACTOR = 1.7
"""Side of the crop that is searched for limbs, relative to the figure's longer side."""
_CLOSE_UP_SIDE = 448
_MAX_SEAM_WIDTH = 0.02
"""Maximum width of a crack between two figures that is filled, as a fraction of the frame's longer side."""
_OCCLUDED_MEMBERS = 2
"""Number of members, from the lead on, whose occluders are kept."""
_MAX_JOINED = 16
"""Maximum number of objects that join the cast of one shot. Each takes time."""


@dataclass(frozen=True, eq=False)
class FollowedCast:
    """The members of each shot, the lead first.

    Args:
        footage: split wherever an edit begins or ends. Each piece has its own cast.
        left_out: a point on a large figure that is no member, at most one for each shot. Its ``frame`` is a row.
    """

    footage: Footage
    members: Mapping[ShotFootage, Sequence[Member]]
    left_out: Sequence[Prompt] = ()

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

    def _at(self, row: int) -> tuple[Sequence[Member], int]:
        shot, frame = self.footage.locate(row)
        return self.members.get(shot, ()), frame


def following_cast(
    reader: FootageReader, network: ObjectNetwork, is_wanted: Sequence[bool]
) -> Generator[MaskMade, None, FollowedCast]:
    """Choose, track and check the cast of each shot that has edited frames, and yield progress. Stop iterating to cancel."""
    footage = reader.read(READ_SIDE).in_pieces()
    shots = [x for x in footage.camera.shots if is_wanted[x.first] and not x.idle]
    members, left_out = {}, []
    done, total = 0, sum(len(footage.rows_of(shot)) for shot in shots)
    for shot in shots:
        casting = _Casting(reader, footage, ShotFrames(reader, shot, network))
        rounds = 0
        for frame in casting.run():
            if frame == 0 and (rounds := rounds + 1) > 1:  # somebody has joined
                total += len(casting.frames)
            yield MaskMade(done := done + (frame is not None), total, is_following=True)
        members[shot] = casting.members
        left_out += [replace(x, frame=shot.first + x.frame) for x in casting.left_out[:1]]
    return FollowedCast(footage, members, left_out)


class _Casting:
    """Finds the ``members`` of one shot. Only the lead gets SAM's full input size, and is followed through being hidden."""

    def __init__(self, reader: FootageReader, footage: Footage, frames: ShotFrames) -> None:
        self._reader, self._footage, self.frames, self._shot = reader, footage, frames, frames.shot
        self.members: list[Member] = []
        self.left_out: list[Prompt] = []
        views = [*map(self._view, spread_evenly(self._shot.views, min(_VIEWS, len(frames))))]
        for role in choose_cast(views, is_tabletop=frames.framing.kind == "tabletop"):
            figure, *things = role.objects
            if self.members:
                followed = self._follow(figure, ends_when_lost=True)
            else:
                followed = self._follow(self._with_limbs(figure), is_quick=False)
            table = self._follow(role.table) if role.table else None
            objects = [followed, *map(self._follow, things)]
            self.members.append(Member(footage, self._shot, objects, figure[0].frame, table))

    def run(self) -> Iterator[int | None]:
        """Follow the members, and add those who are missing and what hides them. Yield each followed frame, or else None."""
        frames, detections, joined = self.frames, {}, 0
        for frame in range(len(frames)):
            for member in self.members:
                member.follow_to(frame)
            yield frame
        for frame, found in detections_of(self._reader, self._shot, frames.network):
            detections[frame] = found
            yield None
        for missing in find_missing(frames, detections, self.members):
            if missing.joins and (joined := joined + 1) <= _MAX_JOINED:
                yield from self._joining(missing, detections)
            elif not missing.holder:
                at = missing.prompts[0]
                self.left_out.append(Prompt(at.frame, at.x + at.width / 2, at.y + at.height / 2))
        self.left_out = [point for point in self.left_out if not self._covers(point)]
        for member in self.members[:_OCCLUDED_MEMBERS]:
            for prompts in find_occluders(frames, member, self.members):
                yield from self._joining(Missing(prompts), detections)

    def _joining(self, missing: Missing, detections: Detections) -> Iterator[int]:
        """Follow an object, and give it to its holder or make it a member. So does a member return that was lost."""
        prompts, holder, is_lead = missing.prompts, missing.holder, not self.members
        followed = self.frames.follow(prompts, is_quick=not is_lead, ends_when_lost=not is_lead)
        for frame in range(len(self.frames)):
            followed.reach(frame)
            yield frame
        if missing.found and not is_confirmed(followed, missing.found, detections):
            return
        if holder:
            holder.detected.append(followed)
        else:
            self.members.append(Member(self._footage, self._shot, [followed], prompts[0].frame))

    def _covers(self, point: Prompt) -> bool:
        """Return whether a member lies at a point. A figure that is passed over in one frame may join from another."""
        found = (member.logits(point.frame) for member in self.members)
        return any(crop(logits, point.box(logits.shape)).max() > 0 for logits in found)

    def _pair(self, frame: int) -> list[np.ndarray]:
        return [*map(self._shot.stage(frame).inside, self.frames.pair(frame))]

    def _view(self, copy: int) -> View:
        frame = min(copy, len(self.frames) - 1)
        parts = self.frames.mattes.parts(self._shot.picture(copy))
        return View(self.frames.network.sam, frame, self._pair(frame), parts)

    def _with_limbs(self, prompts: list[Prompt]) -> list[Prompt]:
        images = self._pair(frame := prompts[0].frame)
        height, width = shape = images[0].shape[:2]
        box = prompts[0].box(shape)
        side = round(_CLOSE_UP_FACTOR * max(box.width, box.height))
        window = roi_box(box, shape, pad=0.2, min_size=min(side, height, width))
        near = [shrink(crop(x, window), _close_up_size(window)) for x in images]
        edges = window.edges_in(shape)
        view = View(self.frames.network.sam, frame, near, self.frames.mattes.parts(near[0]))
        return [x.out_of(edges) for x in view.with_limbs(prompts[0].into(edges))] or prompts

    def _follow(self, prompts: list[Prompt], **how: bool) -> PendingObject:
        return self.frames.follow([prompt.out_of(self._shot.edges) for prompt in prompts], **how)


def _close_up_size(window: Box) -> tuple[int, int]:
    factor = _CLOSE_UP_SIDE / max(window.width, window.height)
    return max(32, round(factor * window.width)), max(32, round(factor * window.height))


def _with_seam(alpha: np.ndarray, other: np.ndarray) -> np.ndarray:
    """Add to a figure the crack between it and a figure that it overlaps. Neither matte covers that crack."""
    side = round(_MAX_SEAM_WIDTH * max(alpha.shape)) | 1
    disc = cv2.getStructuringElement(cv2.MORPH_ELLIPSE, (side, side))
    both = cv2.morphologyEx(cv2.max(alpha, other), cv2.MORPH_CLOSE, disc)
    return cv2.max(alpha, reduce(cv2.min, (cv2.dilate(x, disc) for x in (alpha, other)), both))
