"""Describe one analysed shot: its letterbox bars, fades and tint, the camera's path, and small copies of a few frames.

The *stage* is the image that effects draw on: a frame without its bars, fade and roll (:mod:`soundini.scene.stage`). A *match*
is the motion between two frames, and points are complex numbers (:mod:`soundini.scene.matching`).
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from functools import cached_property
from itertools import pairwise
from typing import Any

import cv2
import numpy as np

from soundini.base.runs import runs
from soundini.scene.matching import Match, Motion
from soundini.scene.postproduction import (
    BLANK_DEVIATION,
    WHOLE,
    Edges,
    find_image_edges,
    has_bars,
    is_card,
    is_page,
    measure_fades,
    monochrome_tones,
    within,
)
from soundini.scene.stage import Stage
from soundini.scene.wipes import Edge

CLEAR_OPACITY = 0.8
"""Minimum opacity for a frame in a fade to be analysed."""
BY_FRAME = ("fades", "is_hidden", "dissolved", "marks")
"""The fields of a shot that have an entry for each frame."""

_MAX_SAMPLES = 4
"""Maximum number of frame copies that are searched for bars and tints."""
_MAX_VIEWS = 8
_MIN_ROLL = np.radians(2.0)
"""A shot that rolls less is not levelled."""
_MAX_ROLL = np.radians(20.0)
_ROLL_LIKENESS_RAMP = (0.5, 0.8)
"""The weight of a measured roll rises from 0 to 1 as the likeness of the two frames grows across this range."""
_MIN_PAN_DEVIATION = 0.1
"""Minimum standard deviation of the camera's horizontal position, in frame heights, for a pan as opposed to shake."""
_ROLL_DECAY_DISTANCE = 0.3
"""Panning distance, in frame heights, over which the accumulated roll decays to 1 / e."""
_SHAKE_FRAMES = 25
"""Frames over which the shaking of a camera averages out."""
_MAX_SCROLL_SLANT = 0.03
"""Maximum ratio of sideways to lengthwise motion in a scrolling page. A handheld camera never moves this straight."""
_HASH_STEP_LEVELS = 8
"""Quantisation step, in grey levels, of the brightness in a frame's checksum."""


@dataclass(frozen=True, eq=False)
class ShotFootage:
    """One analysed shot. Frame numbers count from its first frame.

    Args:
        first: number of its first frame in the part of the video that was read.
        frame_aspect: displayed width of a frame divided by its height.
        tones: the colours of a monochrome film from black to white, or None for a colour film.
        matches: the motion from each frame to the next, so one fewer than there are frames.
        fades: the opacity of the scene in each frame, and the grey level that it fades to: ``[T, 2]``.
        is_hidden: whether a flash, a dissolve or something else hides the scene in each frame.
        dissolved: the :meth:`edge` in each frame of a dissolve or a wipe, and zeros in all others: ``[T, 4]``.
        marks: a checksum of each frame, which does not depend on the size at which the video is read.
        copies: small JPEG copies of some frames that show the scene, by frame number.
        is_level: whether the stage undoes the camera's roll.
        idle: the runs of frames that no sound edits. They are not analysed further.
    """

    first: int
    frame_aspect: float
    edges: Edges
    tones: np.ndarray | None
    matches: Sequence[Match]
    fades: np.ndarray
    is_hidden: np.ndarray
    dissolved: np.ndarray
    marks: np.ndarray
    copies: Mapping[int, np.ndarray]
    is_level: bool = False
    idle: Sequence[range] = ()

    def __len__(self) -> int:
        return len(self.fades)

    @cached_property
    def level(self) -> ShotFootage:
        """The same shot on a stage that stays level."""
        return replace(self, is_level=True)

    @cached_property
    def is_edited(self) -> np.ndarray:
        """Whether a sound may edit each frame."""
        return ~np.isin(range(len(self)), [frame for run in self.idle for frame in run])

    def only_where(self, is_edited: np.ndarray, *, keeps_copies: bool) -> ShotFootage:
        """Return the shot with only some frames edited. Each edited run is extended to include a frame with a copy.

        Args:
            keeps_copies: whether to keep the copies of idle frames too.
        """
        is_edited, frames = is_edited.copy(), np.array([*self.copies])
        for first, stop in runs(is_edited):
            nearest = frames[np.abs(frames - (first + stop - 1) / 2).argmin()]
            is_edited[min(first, nearest) : max(stop, nearest + 1)] = True
        kept = frames[is_edited[frames] | keeps_copies].tolist() or frames[:1].tolist()
        idle = [range(*run) for run in runs(~is_edited)]
        return replace(self, copies={frame: self.copies[frame] for frame in kept}, idle=idle)

    def pieces(self) -> list[ShotFootage]:
        """Cut the shot wherever an edit begins or ends."""
        ends = {0, len(self), *(end for run in self.idle for end in (run.start, run.stop))}
        return [self.piece(*span) for span in pairwise(sorted(ends))] if self.idle else [self]

    def followed_by(self, later: ShotFootage) -> ShotFootage:
        """Join two pieces of a shot. The camera's path is lost."""
        count = len(self)
        return replace(
            later if later.copies else self,
            first=self.first,
            matches=[Match(Motion(), 1.0)] * (count + len(later) - 1),
            **{x: np.concatenate([getattr(self, x), getattr(later, x)]) for x in BY_FRAME},
            copies={**self.copies, **{count + n: copy for n, copy in later.copies.items()}},
            idle=[*self.idle, *(range(count + x.start, count + x.stop) for x in later.idle)],
        )

    def piece(self, first: int, stop: int) -> ShotFootage:
        return replace(
            self,
            first=self.first + first,
            matches=self.matches[first : stop - 1],
            **{name: getattr(self, name)[first:stop] for name in BY_FRAME},
            copies={n - first: copy for n, copy in self.copies.items() if first <= n < stop},
            idle=[] if self.is_edited[first] else [range(stop - first)],
        )

    @property
    def aspect(self) -> float:
        """Width of the image between the bars, divided by its height."""
        left, top, right, bottom = self.edges
        return self.frame_aspect * (right - left) / (bottom - top)

    def stage(self, frame: int, pixel_aspect: float = 1.0) -> Stage:
        roll, (shown, veil) = float(self._roll[frame]), self.fades[frame].tolist()
        return Stage(self.edges, pixel_aspect, roll, self._shrink_factor, shown, veil)

    def edge(self, frame: int) -> Edge | None:
        """Return the edge that weighs this shot against its neighbour, if a frame shows both."""
        return Edge(*self.dissolved[frame].tolist()) if self.dissolved[frame].any() else None

    def copy(self, frame: int) -> np.ndarray:
        return decode_copy(self.copies[frame])

    def sample_images(self, max_count: int) -> dict[int, np.ndarray]:
        """Return up to ``max_count`` evenly spread copies without their bars, by frame number."""
        frames = spread_evenly(list(self.copies), max_count)
        return {frame: self.stage(frame).inside(self.copy(frame)) for frame in frames}

    @property
    def views(self) -> list[int]:
        """The evenly spread frames whose copies are parsed to decide something for the whole shot."""
        frames = list(self.copies)
        return frames[:: -(-len(frames) // _MAX_VIEWS)]

    @property
    def is_card(self) -> bool:
        """Whether the shot is a title card, or as empty as one."""
        return all(map(is_card, self.sample_images(_MAX_SAMPLES).values()))

    def picture(self, frame: int) -> np.ndarray:
        """Return the copy of a frame as it appears on the stage."""
        stage = self.stage(frame)
        decoded = self.copy(frame)
        height = len(stage.inside(decoded))
        size = height, int(np.clip(round(height * self.aspect), 1, 4 * max(decoded.shape)))
        return stage.unfaded(stage.levelled(stage.fitted(decoded, size)))

    def to_stage(self, frame: int, points: np.ndarray) -> np.ndarray:
        """Return where points of a frame lie on the stage."""
        return (points - self._middle) * self._stage_factors[frame]

    def to_frame(self, frame: int, points: np.ndarray) -> np.ndarray:
        return points / self._stage_factors[frame] + self._middle

    @cached_property
    def moved(self) -> np.ndarray:
        """Cumulative shift of the scene on the stage since the first frame (right, down), in stage heights: ``[T, 2]``."""
        path = np.cumsum([0j, *(self._shifts * self._stage_factors[1:])])
        return np.stack([np.real(path), np.imag(path)], 1)

    @cached_property
    def zoom(self) -> np.ndarray:
        """Factor by which the scene has grown since the first frame, clipped to [0.5, 2]."""
        growth = np.cumsum([0, *(match.motion.twist.real for match in self.matches)])
        return np.exp(growth.clip(-np.log(2), np.log(2)))

    @cached_property
    def _middle(self) -> complex:
        left, top, right, bottom = self.edges
        return complex(self.frame_aspect * (left + right - 1), top + bottom - 1) / 2

    @cached_property
    def _shifts(self) -> np.ndarray:
        return np.array([match.motion.at(self._middle) for match in self.matches], complex)

    @cached_property
    def _stage_factors(self) -> np.ndarray:
        """The complex factor for each frame that rotates and scales its points onto the stage."""
        return np.exp(-1j * self._roll) / (self._shrink_factor * (self.edges[3] - self.edges[1]))

    @cached_property
    def _shrink_factor(self) -> float:
        max_roll = float(np.abs(self._roll).max())
        return float(np.cos(max_roll) + max(self.aspect, 1 / self.aspect) * np.sin(max_roll))

    @cached_property
    def _roll(self) -> np.ndarray:
        """The roll that is undone in each frame, in radians. The median roll is taken to be level."""
        if not self.is_level or len(self) < 2:
            return np.zeros(len(self))
        likeness = [match.likeness for match in self.matches]
        confidence = np.interp(likeness, _ROLL_LIKENESS_RAMP, (0, 1))
        steps = confidence * [match.motion.twist.imag for match in self.matches]
        # The ground turns in the image of a camera that looks down and pans, although the horizon stays level.
        sideways = np.real(self._shifts)
        position = sideways.cumsum() - sideways.cumsum().mean()
        covariance, variance = (position * steps.cumsum()).mean(), position.var()
        steps -= sideways * covariance * variance / (variance**2 + _MIN_PAN_DEVIATION**4)
        speed = cv2.blur(sideways[:, None], (1, _SHAKE_FRAMES))[:, 0]
        roll = [0.0]
        for step, kept in zip(steps, np.exp(-np.abs(speed) / _ROLL_DECAY_DISTANCE), strict=True):
            roll.append(kept * roll[-1] + step)
        roll = np.array(roll) - np.median(roll)
        return roll.clip(-_MAX_ROLL, _MAX_ROLL) * (np.abs(roll).max() >= _MIN_ROLL)


def spread_evenly(frames: Sequence[int], max_count: int) -> list[int]:
    """Choose up to ``max_count`` evenly spaced frames, beginning with the first."""
    count = min(max_count, len(frames))
    return [frames[number * len(frames) // count] for number in range(count)]


def analyse_shots(
    spans: Sequence[tuple[int, int]],
    frame_aspect: float,
    matches: Sequence[Match],
    thumbnails: np.ndarray,
    overlays: np.ndarray,
    is_hidden: np.ndarray,
    transitions: Mapping[int, Edge],
    copies: Mapping[int, np.ndarray],
) -> list[ShotFootage]:
    """Measure the bars, fades and tint of each shot, and choose its copies.

    Args:
        spans: the first frame of each shot, and one past its last.
        matches: the motion to each frame from the previous frame.
        thumbnails: the luminance of each frame, ``uint8 [T, h, w]``.
        overlays: where a logo or a caption lies on an otherwise blank frame, ``bool [T, h, w]``.
        transitions: the edge in each frame of a dissolve or a wipe.
        copies: small JPEG copies by frame number, at least one in each shot.
    """
    shots: list[ShotFootage] = []
    dissolved = np.array([transitions.get(n, [0] * 4) for n in range(len(matches))], np.float32)
    is_mixed = np.count_nonzero(dissolved, axis=1) > 0
    for first, stop in spans:
        kept = [n for n in range(first, stop) if n in copies]
        kept = [n for n in kept if not (is_hidden[n] or is_mixed[n] or overlays[n].any())] or kept
        contrasts = {n: float(thumbnails[n].std()) for n in kept}
        bright = [n for n in kept if contrasts[n] >= CLEAR_OPACITY * max(contrasts.values())]
        samples = [decode_copy(copies[n]) for n in spread_evenly(bright, _MAX_SAMPLES)]
        edges = find_image_edges(samples)
        # In a dark shot, the edge of a bar cannot be seen.
        if edges == WHOLE and shots and all(has_bars(each, shots[-1].edges) for each in samples):
            edges = shots[-1].edges
        inside = _between_bars(thumbnails, edges)
        # A fade-in starts from a blank frame, which belongs to the previous shot.
        was_blank = inside[first - 1].std() < BLANK_DEVIATION or overlays[first - 1].any()
        lead = int(first > 0 and was_blank)
        is_free = ~_between_bars(overlays[first - lead : stop], edges).any(0)
        shown = measure_fades(inside[first - lead : stop, is_free | ~is_free.any()])[lead:]
        shown[is_mixed[first:stop]] = 1, 0  # into a dark shot, a dissolve looks like a fade
        clear = CLEAR_OPACITY * shown[np.subtract(kept, first), 0].max()
        images = [each[within(edges, each.shape)] for each in samples]
        steps = matches[first + 1 : stop]
        if _scrolls(steps) and all(map(is_page, images)):
            steps = [Match(Motion(), match.likeness) for match in steps]
        shots.append(
            ShotFootage(
                first,
                frame_aspect,
                edges,
                monochrome_tones(images),
                steps,
                shown,
                is_hidden[first:stop] | is_mixed[first:stop],
                dissolved[first:stop],
                _checksums(inside[first:stop]),
                {n - first: copies[n] for n in kept if shown[n - first, 0] >= clear},
            )
        )
    if any(shot.tones is None for shot in shots):  # a colour film's title cards are not toned
        return [replace(s, tones=None) if s.tones is not None and s.is_card else s for s in shots]
    return shots


def pack_shots(shots: Sequence[ShotFootage]) -> tuple[dict[str, np.ndarray], list[Any]]:
    """Turn shots into arrays and JSON values, without rounding."""
    arrays: dict[str, np.ndarray] = {}
    metadata = []
    for shot in shots:
        motions = [(match.motion.shift, match.motion.twist) for match in shot.matches]
        fields = {
            **{name: getattr(shot, name) for name in ("tones", *BY_FRAME)},
            **{f"copy {frame}": copy for frame, copy in shot.copies.items()},
            **{f"tracks {frame}": match.tracks for frame, match in enumerate(shot.matches)},
            "motions": np.array(motions, complex).view(float),
        }
        arrays |= {f"{shot.first} {name}": x for name, x in fields.items() if x is not None}
        likeness = [match.likeness for match in shot.matches]
        metadata.append((shot.first, shot.frame_aspect, shot.edges, likeness, list(shot.copies)))
    return arrays, metadata


def unpack_shots(arrays: Mapping[str, np.ndarray], metadata: Sequence[Any]) -> list[ShotFootage]:
    return [
        ShotFootage(
            first,
            frame_aspect,
            tuple(edges),
            arrays.get(f"{first} tones"),
            [
                Match(Motion(*motion), likeness[frame], arrays[f"{first} tracks {frame}"])
                for frame, motion in enumerate(arrays[f"{first} motions"].view(complex).tolist())
            ],
            arrays[f"{first} fades"],
            arrays[f"{first} is_hidden"],
            arrays[f"{first} dissolved"],
            arrays[f"{first} marks"],
            {frame: arrays[f"{first} copy {frame}"] for frame in copies},
        )
        for first, frame_aspect, edges, likeness, copies in metadata
    ]


def _scrolls(matches: Sequence[Match]) -> bool:
    """Return whether a shot moves like a scrolling page: mostly exactly horizontally or vertically."""
    shifts = [sorted((abs(m.motion.shift.real), abs(m.motion.shift.imag))) for m in matches]
    straight = sum(along for across, along in shifts if across < _MAX_SCROLL_SLANT * along)
    return straight > 0.5 * sum(along for _, along in shifts)


def _between_bars(light: np.ndarray, edges: Edges) -> np.ndarray:
    if edges == WHOLE:
        return light
    rows, columns = within(edges, light.shape[1:])
    inside = light[:, rows, columns]
    # The outermost pixels hold some of the bars.
    return inside[:, 1:-1, 1:-1] if min(inside.shape[1:]) > 2 else inside


def _checksums(light: np.ndarray) -> np.ndarray:
    """Make a checksum of each thumbnail from the rough brightness of its upper and lower half."""
    above, below = (half.mean((1, 2)) // _HASH_STEP_LEVELS for half in np.array_split(light, 2, 1))
    return (above * (256 // _HASH_STEP_LEVELS) + below).astype(int)


def decode_copy(jpeg: np.ndarray) -> np.ndarray:
    return np.asarray(cv2.imdecode(jpeg, cv2.IMREAD_COLOR_RGB))
