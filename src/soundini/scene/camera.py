"""Divide a video into shots while it is read. Cuts and dissolves are told from flashes, fades and fast movements."""

from collections import deque
from collections.abc import Sequence
from copy import copy
from dataclasses import dataclass
from itertools import pairwise

import cv2
import numpy as np

from soundini.base.resize import fit_within
from soundini.base.runs import runs
from soundini.base.threads import one_thread
from soundini.scene.dissolves import dissolved_shares, find_dissolves
from soundini.scene.matching import LEARNED, Background, Glimpse, Match, Motion
from soundini.scene.picture import overlays
from soundini.scene.shot import ShotFootage, shots_of

LOST = 0.12
"""Likeness of two frames below which nothing of the first was found."""
DIP = 0.7
"""Fraction of the usual likeness below which a frame may begin another shot."""
USUAL_FRAMES = 6
"""Frames that show what is usual."""
AROUND = 3
"""Frames on each side with which a change is compared. Converted frame rates leave out every third or so."""
UNUSUAL = 1.3
"""Factor by which a break changes the colours more than they do."""
LEAST_CHANGE = 0.15
"""Change of colours at a cut, relative to the contrast."""
SUDDEN = 1.5
"""How much more a cut changes the colours than the frames around it, for each unit of the usual likeness that is left."""
CLEAR = 0.9
"""Fraction of the usual likeness from which nothing has begun to hide a frame."""
BACK = 0.3
"""Least likeness at which a scene is back."""
LONGEST_HIDDEN = 12
"""Frames after which a scene that comes back is another shot. Blank ones do not count."""
SHORTEST_SHOT = 6
"""Frames that follow from each other and so are a shot, even if the scene before them comes back."""
COVERED = 0.5
"""Fraction of the most that was lately seen of the background, below which something covers it."""
FORGET = 0.995
"""Factor on that most in each frame."""
LONGEST_COVERED = 90
LOOK_STEP = 4
"""Frames for which a covered background is looked for, and from one look to the next."""
CARRIED_OFF = 0.05
"""Error of the camera's way, frame heights, from which it has followed something else."""
VIEW_STEP = 8
"""Every so many frames of a shot, a small copy is kept."""
VIEW_SIDE = 480
"""Longer side in pixels of the copies that are kept."""
JPEG = cv2.IMWRITE_JPEG_QUALITY, 95


@dataclass
class _Step:
    """A frame, compared with the one before.

    Args:
        change: of the colours, relative to the contrast.
        is_break: whether it does not follow from that frame.
        is_hidden: whether the scene is spoilt in it, and goes on later.
    """

    match: Match
    is_blank: bool
    change: float = 0.0
    is_break: bool = False
    is_hidden: bool = False


@dataclass
class _Interrupted:
    """A frame before a break, which is looked for in the next ones.

    Args:
        needed: likeness from which it is back.
        waited: frames since then that show something.
        steady: those of them that are no break.
        is_swept: whether something came into the picture bit by bit. That is a part of the scene, and spoils no frame.
        broken: the frame of the break.
    """

    number: int
    glimpse: Glimpse
    background: Background
    needed: float = 0.0
    waited: int = 0
    steady: int = 0
    is_swept: bool = False
    broken: Glimpse | None = None


class CameraPath:
    """Measures how the background moves from frame to frame, and finds the shots.

    Args:
        pixel_aspect: width of a pixel divided by its height.
    """

    def __init__(self, pixel_aspect: float = 1.0) -> None:
        self.pixel_aspect = pixel_aspect
        self._steps: list[_Step] = []
        self._light: list[np.ndarray] = []
        self._copies: dict[int, np.ndarray] = {}
        self._before: Glimpse | None = None
        self._background = Background()
        self._recent: deque[_Interrupted] = deque(maxlen=AROUND)
        self._interrupted: _Interrupted | None = None
        self._open: _Interrupted | None = None
        self._most_seen = 0.0
        self._covered: int | None = None
        self._shots: list[ShotFootage] = []

    @classmethod
    def of(cls, shots: list[ShotFootage], pixel_aspect: float) -> CameraPath:
        """Return a camera whose shots are known. No frame can be added to it."""
        camera = cls(pixel_aspect)
        camera._shots = shots
        return camera

    def __len__(self) -> int:
        return len(self._steps) or sum(map(len, self._shots))

    def add(self, frame: np.ndarray) -> None:
        """Add the next frame, ``uint8 [H, W, 3]``."""
        number = len(self)
        with one_thread():
            glimpse = Glimpse(frame, self.pixel_aspect * frame.shape[1] / frame.shape[0])
            self._steps.append(self._step_to(glimpse))
            self._look_back(glimpse)
            self._look_behind(glimpse)
        self._before = glimpse
        if self._steps[-1].is_break or glimpse.is_blank:
            self._recent.clear()
        else:
            self._recent.append(_Interrupted(number, glimpse, copy(self._background)))
        self._light.append(cv2.cvtColor(glimpse.thumbnail, cv2.COLOR_RGB2GRAY))
        self._shots = []
        may_begin = self._steps[-1].is_break and not glimpse.is_blank
        if not number or may_begin or number - next(reversed(self._copies)) >= VIEW_STEP:
            small = cv2.cvtColor(fit_within(frame, VIEW_SIDE), cv2.COLOR_RGB2BGR)
            self._copies[number] = cv2.imencode(".jpg", small, JPEG)[1]

    def repeat(self) -> None:
        """Add the last frame once more, without comparing it."""
        self._steps.append(_Step(Match(Motion(), 1.0), self._steps[-1].is_blank))
        self._light.append(self._light[-1])
        self._shots = []

    @property
    def shots(self) -> list[ShotFootage]:
        """The shots of the frames so far."""
        if not self._shots and self._before is not None:
            light = np.array(self._light)
            marks = overlays(light)
            steps = _with_blanks(self._steps, marks.max((1, 2)))
            # A cut under an overlay is found only now, so a very short shot after it may have no copy.
            dissolves = find_dissolves(light)
            sudden = (n for n in _cuts(steps) if not any(x.start <= n <= x.stop for x in dissolves))
            spans = pairwise([*sorted([*sudden, *(x[len(x) // 2] for x in dissolves)]), len(steps)])
            cuts = [cut for cut, stop in spans if any(n in self._copies for n in range(cut, stop))]
            self._shots = shots_of(
                list(pairwise([0, *cuts, len(steps)])),
                self._before.aspect,
                [step.match for step in steps],
                light,
                marks,
                np.array([step.is_hidden for step in steps]),
                dissolved_shares([x for x in dissolves if x[len(x) // 2] in cuts], len(steps)),
                self._copies,
            )
        return self._shots

    @property
    def cuts(self) -> tuple[int, ...]:
        """The frames at which another shot begins."""
        return tuple(shot.first for shot in self.shots[1:])

    def _step_to(self, glimpse: Glimpse) -> _Step:
        before = self._before
        match = Match(Motion(), 0.0)
        if before is None:
            return _Step(match, glimpse.is_blank)
        if not (before.is_blank or glimpse.is_blank):
            match = self._background.match(before, glimpse)
        usual = _usual(self._steps[-USUAL_FRAMES:])
        change = glimpse.change_from(before)
        is_more = change > UNUSUAL * max(step.change for step in self._steps[-AROUND:])
        is_break = match.likeness < (max(LOST, DIP * usual) if is_more else LOST)
        if is_break and self._recent and self._interrupted is None:
            # What sweeps over the picture has hidden a part of the last frames.
            clear = (
                f for f in self._recent if self._steps[f.number].match.likeness >= CLEAR * usual
            )
            self._interrupted = [self._recent[0], *clear][-1]
            self._interrupted.is_swept = self._interrupted is not self._recent[-1]
            self._interrupted.broken = glimpse
            self._interrupted.needed = max(BACK, 0.4 * (match.likeness + usual))
        if match.likeness < LOST:
            self._background = Background()
            match = Match(Motion(), match.likeness)
        return _Step(match, glimpse.is_blank, change, is_break)

    def _look_back(self, glimpse: Glimpse) -> None:
        """Let the scene from before a break go on if it is back. The camera moved evenly meanwhile."""
        last = self._interrupted
        if last is None or glimpse.is_blank or (apart := len(self) - 1 - last.number) < 2:
            return
        background = copy(last.background)
        match = background.match(last.glimpse, glimpse, min(apart, LONGEST_HIDDEN))
        last.waited += 1
        last.steady += not self._steps[-1].is_break
        if match.likeness >= last.needed:
            even = Motion(match.motion.shift / apart, match.motion.twist / apart)
            # After a jump cut the background is back too, but the figures stay where the break has put them.
            is_jump = (
                last.broken is not None
                and last.steady == apart - 1
                and (2 * glimpse.change_from(last.broken) < glimpse.change_from(last.glimpse))
            )
            for step in self._steps[-apart:]:
                step.match = Match(even, match.likeness)
                step.is_break = False
                step.is_hidden = step is not self._steps[-1] and not (last.is_swept or is_jump)
            for number in range(last.number + 1, last.number + apart * last.is_swept):
                self._copies.pop(number, None)
            self._background = background
        elif last.waited < LONGEST_HIDDEN and last.steady < SHORTEST_SHOT - 1:
            return
        self._interrupted = None

    def _look_behind(self, glimpse: Glimpse) -> None:
        """Find the background again after something large has passed, and take back what that added to the camera's way."""
        number, last, seen = len(self) - 1, self._open, self._background.seen
        if last is None or self._covered is None:
            self._most_seen *= FORGET
            if seen >= CLEAR * self._most_seen:
                self._most_seen = max(seen, self._most_seen)
                self._open = _Interrupted(number, glimpse, copy(self._background))
            elif seen < COVERED * self._most_seen:
                self._covered = number
            return
        if (number - self._covered) % LOOK_STEP:
            return
        background = copy(last.background)
        match = background.match(last.glimpse, glimpse, number - last.number)
        since = self._steps[last.number + 1 :]
        off = abs(match.motion.shift - sum(step.match.motion.shift for step in since))
        is_cut = bool(_cuts(self._steps[last.number :]))
        if background.seen >= LEARNED and off > CARRIED_OFF and not is_cut:
            even = Motion(match.motion.shift / len(since), match.motion.twist / len(since))
            for step in since:
                step.match = Match(even, step.match.likeness)
            self._background = background
        is_over = len(since) > (LONGEST_HIDDEN if is_cut else LONGEST_COVERED)
        if is_over or background.seen >= COVERED * self._most_seen:
            self._covered, self._most_seen = None, 0.0


def _with_blanks(steps: Sequence[_Step], is_blank: np.ndarray) -> list[_Step]:
    """Return the steps as if some frames had been known to be blank when they were read."""
    steps = list(steps)
    for start, stop in runs(is_blank):
        if not any(step.is_hidden for step in steps[start:stop]):
            for number in range(start, min(stop + 1, len(steps))):
                steps[number] = _Step(Match(Motion(), 0.0), number < stop, is_break=number > 0)
    return steps


def _usual(steps: Sequence[_Step]) -> float:
    """Return the likeness of some frames that are no break. Repeated frames must not count, so it is on the low side."""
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
            sudden = (1 + SUDDEN) * np.maximum(
                changes[start - 1 : stop - 1], changes[start + 1 : stop + 1]
            )
            is_cut = changes[start:stop] > np.maximum(sudden, LEAST_CHANGE)
            cuts += (start + np.flatnonzero(is_cut)).tolist()
        else:  # with two breaks, the frame between them is spoilt
            number = start + int(changes[start:stop].argmax())
            left = steps[number].match.likeness / _usual(steps[stop : stop + USUAL_FRAMES])
            around = max([*changes[max(0, start - AROUND) : start], *changes[stop : stop + AROUND]])
            is_sudden = left < DIP and changes[number] > (1 + SUDDEN * left) * around
            if changes[number] > LEAST_CHANGE and (is_sudden or left < LOST):
                cuts.append(number)
    return cuts
