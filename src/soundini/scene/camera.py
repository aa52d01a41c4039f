"""Divide a video into shots while it is read, and measure the camera's motion in each.

The *likeness* of two frames is the fraction of their texture that can be tracked. A *break* is a frame with a low likeness to
the previous frame. A break is a cut unless it is part of a fast movement, or the earlier scene returns, as after a flash.
A dissolve or a wipe is a *transition*, whose middle divides two shots.
"""

from collections import deque
from collections.abc import Collection, Sequence
from copy import copy
from dataclasses import dataclass
from itertools import pairwise, product

import cv2
import numpy as np

from soundini.base.resize import fit_within
from soundini.base.runs import runs
from soundini.base.threads import one_thread
from soundini.scene.dissolves import find_dissolves
from soundini.scene.matching import RELIABLE_LIKENESS, BackgroundTracker, Match, Motion, SmallFrame
from soundini.scene.postproduction import find_overlays
from soundini.scene.shot import ShotFootage, analyse_shots, decode_copy
from soundini.scene.wipes import find_wipes

VIEW_STEP = 8
"""Interval in frames between the small JPEG copies that are kept of each shot."""
VIEW_SIDE = 480
"""Longer side of those copies, in pixels."""
JPEG = cv2.IMWRITE_JPEG_QUALITY, 95

_LOST_LIKENESS = 0.12
"""Likeness below which two frames have nothing in common."""
_USUAL_FRAMES = 6
"""Number of frames over which the usual (baseline) likeness is measured."""
_BREAK_LIKENESS = 0.7
"""A frame may be a break if its likeness falls below this fraction of the usual likeness."""
_UNCOVERED_LIKENESS = 0.9
"""A frame is treated as unoccluded if its likeness reaches this fraction of the usual likeness."""
_NEIGHBOUR_FRAMES = 3
"""Frames on each side that a colour change is compared with. Frame rate conversion drops about every third frame."""
_BREAK_CHANGE_FACTOR = 1.3
"""Minimum ratio between the colour change at a break and that of the preceding frames."""
_MIN_CUT_CHANGE = 0.15
"""Minimum colour change at a cut, relative to the contrast."""
_CUT_CHANGE_FACTOR = 1.5
"""A cut changes the colours at least ``1 + factor * likeness / usual likeness`` times as much as its neighbours do."""
_MIN_RETURN_LIKENESS = 0.3
_MAX_HIDDEN_FRAMES = 12
"""A scene that returns after more frames than this is a new shot. Blank frames are not counted."""
_MIN_SHOT_FRAMES = 6
"""This many frames without a break form a shot of their own, even if the previous scene then returns."""
_MAX_WIPED_LIKENESS = 0.08
"""Maximum likeness across a wipe. It is low, since one scene changes in so many frames, but leaves room for a logo."""

_COVERED_SHARE = 0.5
"""The background is treated as occluded when its visible fraction falls below this multiple of its recent peak."""
_PEAK_DECAY = 0.995
"""Decay factor of that peak, per frame."""
_MAX_COVERED_FRAMES = 90
_SEARCH_STEP_FRAMES = 4
_MAX_DRIFT = 0.05
"""Maximum error of the camera's path, in frame heights. A larger error means that the tracker followed the occluder."""


@dataclass
class _Step:
    """A frame, compared with the one before.

    Args:
        change: the mean colour difference, relative to the contrast.
        is_break: whether the frame is discontinuous with the previous frame.
        is_hidden: whether something hides the scene, which comes back later.
    """

    match: Match
    is_blank: bool
    change: float = 0.0
    is_break: bool = False
    is_hidden: bool = False


@dataclass
class _Snapshot:
    """An earlier frame and the tracker's state at that time, used to recognise the scene after a break or an occlusion.

    Args:
        needed_likeness: minimum likeness for the scene to be recognised.
        waited: number of non-blank frames since the break.
        steady: how many of those frames are not breaks.
        is_swept: whether an occluder entered gradually. It is then part of the scene, so no frame is marked as hidden.
    """

    number: int
    small: SmallFrame
    background: BackgroundTracker
    needed_likeness: float = 0.0
    waited: int = 0
    steady: int = 0
    is_swept: bool = False
    at_break: SmallFrame | None = None


class CameraPath:
    """Measures how the background moves from frame to frame, and finds the shots.

    Args:
        pixel_aspect: width of a pixel divided by its height.
    """

    def __init__(self, pixel_aspect: float = 1.0) -> None:
        self.pixel_aspect = pixel_aspect
        self._steps: list[_Step] = []
        self._thumbnails: list[np.ndarray] = []
        self._copies: dict[int, np.ndarray] = {}
        self._before: SmallFrame | None = None
        self._background = BackgroundTracker()
        self._recent: deque[_Snapshot] = deque(maxlen=_NEIGHBOUR_FRAMES)
        self._interrupted: _Snapshot | None = None
        self._uncovered: _Snapshot | None = None
        self._peak_visible = 0.0
        self._covered_since: int | None = None
        self._shots: list[ShotFootage] = []

    @classmethod
    def of(cls, shots: list[ShotFootage], pixel_aspect: float) -> CameraPath:
        """Wrap shots that are already analysed. No frame can be added to the result."""
        camera = cls(pixel_aspect)
        camera._shots = shots
        return camera

    def __len__(self) -> int:
        return len(self._steps) or sum(map(len, self._shots))

    def add(self, frame: np.ndarray) -> None:
        """Add the next frame, ``uint8 [H, W, 3]``."""
        number = len(self)
        with one_thread():
            small = SmallFrame(frame, self.pixel_aspect * frame.shape[1] / frame.shape[0])
            self._steps.append(self._step_to(small))
            self._bridge_break(small)
            self._undo_occlusion(small)
        self._before = small
        if self._steps[-1].is_break or small.is_blank:
            self._recent.clear()
        else:
            self._recent.append(_Snapshot(number, small, copy(self._background)))
        self._thumbnails.append(cv2.cvtColor(small.thumbnail, cv2.COLOR_RGB2GRAY))
        self._shots = []
        may_begin = self._steps[-1].is_break and not small.is_blank
        if not number or may_begin or number - next(reversed(self._copies)) >= VIEW_STEP:
            bgr = cv2.cvtColor(fit_within(frame, VIEW_SIDE), cv2.COLOR_RGB2BGR)
            self._copies[number] = cv2.imencode(".jpg", bgr, JPEG)[1]

    def repeat(self) -> None:
        """Add the last frame once more, without comparing it."""
        self._steps.append(_Step(Match(Motion(), 1.0), self._steps[-1].is_blank))
        self._thumbnails.append(self._thumbnails[-1])
        self._shots = []

    @property
    def shots(self) -> list[ShotFootage]:
        """The shots of the frames so far."""
        if not self._shots and self._before is not None:
            light = np.array(self._thumbnails)
            overlays = find_overlays(light)
            steps = _with_blanks(self._steps, overlays.max((1, 2)))
            # A cut under an overlay is found only now, so a very short shot after it may have no copy.
            transitions = find_dissolves(light)
            for wipe in find_wipes(light, self._before.aspect):
                is_new = all(max(wipe) + 1 < min(x) or max(x) + 1 < min(wipe) for x in transitions)
                if is_new and self._changes_scene(wipe, self._before.aspect):
                    transitions.append(wipe)
            middles = {min(x) + len(x) // 2: x for x in transitions}
            sudden = (n for n in _cuts(steps) if not any(n in x or n - 1 in x for x in transitions))
            spans = pairwise([*sorted([*sudden, *middles]), len(steps)])
            cuts = [cut for cut, stop in spans if any(n in self._copies for n in range(cut, stop))]
            self._shots = analyse_shots(
                list(pairwise([0, *cuts, len(steps)])),
                self._before.aspect,
                [step.match for step in steps],
                light,
                overlays,
                np.array([step.is_hidden for step in steps]),
                {
                    n: edge.swapped() if n < cut else edge
                    for cut in cuts
                    for n, edge in middles.get(cut, {}).items()
                },
                self._copies,
            )
        return self._shots

    @property
    def cuts(self) -> tuple[int, ...]:
        """The frames at which another shot begins."""
        return tuple(shot.first for shot in self.shots[1:])

    def _changes_scene(self, wipe: Collection[int], aspect: float) -> bool:
        """Return whether the copies before and after a wipe show different scenes. If not, it was a shadow or a passer-by."""

        def views(numbers: range) -> list[SmallFrame]:
            copies = (self._copies[n] for n in numbers if n in self._copies)
            return [SmallFrame(decode_copy(each), aspect) for each in copies]

        reach = max(len(wipe), 2 * VIEW_STEP)
        before = views(range(min(wipe) - reach, min(wipe)))
        pairs = product(before, views(range(max(wipe) + 1, max(wipe) + 1 + reach)))
        likeness = (BackgroundTracker().match(*pair).likeness for pair in pairs)
        return max(likeness, default=1) < _MAX_WIPED_LIKENESS

    def _step_to(self, small: SmallFrame) -> _Step:
        before, match = self._before, Match(Motion(), 0.0)
        if before is None:
            return _Step(match, small.is_blank)
        if not (before.is_blank or small.is_blank):
            match = self._background.match(before, small)
        usual = _usual_likeness(self._steps[-_USUAL_FRAMES:])
        change = small.change_from(before)
        recent_change = max(step.change for step in self._steps[-_NEIGHBOUR_FRAMES:])
        is_lost = match.likeness < _LOST_LIKENESS
        has_changed = change > _BREAK_CHANGE_FACTOR * recent_change
        is_break = is_lost or (has_changed and match.likeness < _BREAK_LIKENESS * usual)
        if is_break and self._recent and self._interrupted is None:
            # Something that sweeps over the scene has already hidden a part of the last frames.
            minimum = _UNCOVERED_LIKENESS * usual
            clear = (x for x in self._recent if self._steps[x.number].match.likeness >= minimum)
            self._interrupted = last = [self._recent[0], *clear][-1]
            last.is_swept, last.at_break = last is not self._recent[-1], small
            last.needed_likeness = max(_MIN_RETURN_LIKENESS, 0.4 * (match.likeness + usual))
        if is_lost:
            self._background = BackgroundTracker()
            match = Match(Motion(), match.likeness)
        return _Step(match, small.is_blank, change, is_break)

    def _bridge_break(self, small: SmallFrame) -> None:
        """Undo a break if the earlier scene has returned. The camera's motion in between is interpolated linearly."""
        last = self._interrupted
        if last is None or small.is_blank or (apart := len(self) - 1 - last.number) < 2:
            return
        background = copy(last.background)
        match = background.match(last.small, small, min(apart, _MAX_HIDDEN_FRAMES))
        last.waited += 1
        last.steady += not self._steps[-1].is_break
        if match.likeness >= last.needed_likeness:
            # After a jump cut the background returns too, but the people stay in their new positions.
            is_jump = False
            if last.at_break and last.steady == apart - 1:
                is_jump = 2 * small.change_from(last.at_break) < small.change_from(last.small)
            for step in self._steps[-apart:]:
                step.match = Match(match.motion / apart, match.likeness)
                step.is_break = False
                step.is_hidden = step is not self._steps[-1] and not (last.is_swept or is_jump)
            for number in range(last.number + 1, last.number + apart * last.is_swept):
                self._copies.pop(number, None)
            self._background = background
        elif last.waited < _MAX_HIDDEN_FRAMES and last.steady < _MIN_SHOT_FRAMES - 1:
            return
        self._interrupted = None

    def _undo_occlusion(self, small: SmallFrame) -> None:
        """Find the background again after something large has passed, and remove the drift that this caused."""
        number, last, visible_share = len(self) - 1, self._uncovered, self._background.visible_share
        if last is None or self._covered_since is None:
            self._peak_visible *= _PEAK_DECAY
            if visible_share >= _UNCOVERED_LIKENESS * self._peak_visible:
                self._peak_visible = max(visible_share, self._peak_visible)
                self._uncovered = _Snapshot(number, small, copy(self._background))
            elif visible_share < _COVERED_SHARE * self._peak_visible:
                self._covered_since = number
            return
        if (number - self._covered_since) % _SEARCH_STEP_FRAMES:
            return
        background = copy(last.background)
        match = background.match(last.small, small, number - last.number)
        since = self._steps[last.number + 1 :]
        drift = abs(match.motion.shift - sum(step.match.motion.shift for step in since))
        is_cut = bool(_cuts(self._steps[last.number :]))
        if background.visible_share >= RELIABLE_LIKENESS and drift > _MAX_DRIFT and not is_cut:
            for step in since:
                step.match = Match(match.motion / len(since), step.match.likeness)
            self._background = background
        is_over = len(since) > (_MAX_HIDDEN_FRAMES if is_cut else _MAX_COVERED_FRAMES)
        if is_over or background.visible_share >= _COVERED_SHARE * self._peak_visible:
            self._covered_since, self._peak_visible = None, 0.0


def _with_blanks(steps: Sequence[_Step], is_blank: np.ndarray) -> list[_Step]:
    """Return the steps with the frames in ``is_blank`` marked as blank, except for runs that are already marked as hidden."""
    steps = list(steps)
    for start, stop in runs(is_blank):
        if not any(step.is_hidden for step in steps[start:stop]):
            for number in range(start, min(stop + 1, len(steps))):
                steps[number] = _Step(Match(Motion(), 0.0), number < stop, is_break=number > 0)
    return steps


def _usual_likeness(steps: Sequence[_Step]) -> float:
    """Return the lower quartile of the likeness of some frames, without breaks. Repeated frames would raise a median."""
    likeness = sorted(s.match.likeness for s in steps if s.match.likeness and not s.is_break)
    return likeness[len(likeness) // 4] if likeness else 0.5


def _cuts(steps: Sequence[_Step]) -> list[int]:
    """Choose the cuts among the breaks. Blank frames between two shots belong to the first."""
    is_break = np.array([step.is_break for step in steps])
    changes = np.array([*(step.change for step in steps), 0])
    cuts = []
    for start, stop in runs(is_break):
        if blank := [number for number in range(start - 1, stop) if steps[number].is_blank]:
            if blank[0] > 0 and blank[-1] + 1 < len(steps):
                cuts.append(blank[-1] + 1)
        elif stop - start > 2:  # a fast movement, which can hold a cut
            start = max(start, 1)  # the steps may begin in the middle of it
            around = np.maximum(changes[start - 1 : stop - 1], changes[start + 1 : stop + 1])
            sudden = (1 + _CUT_CHANGE_FACTOR) * around
            is_cut = changes[start:stop] > np.maximum(sudden, _MIN_CUT_CHANGE)
            cuts += (start + np.flatnonzero(is_cut)).tolist()
        else:  # of two breaks in a row, only the stronger can be a cut
            number = start + int(changes[start:stop].argmax())
            usual = _usual_likeness(steps[stop : stop + _USUAL_FRAMES])
            likeness = steps[number].match.likeness / usual
            before, after = changes[:start][-_NEIGHBOUR_FRAMES:], changes[stop:][:_NEIGHBOUR_FRAMES]
            sudden = (1 + _CUT_CHANGE_FACTOR * likeness) * max([*before, *after])
            is_sudden = likeness < _BREAK_LIKENESS and changes[number] > sudden
            if changes[number] > _MIN_CUT_CHANGE and (is_sudden or likeness < _LOST_LIKENESS):
                cuts.append(number)
    return cuts
