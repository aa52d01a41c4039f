"""What is known of a shot once it is read: its bars, fades and colours, and the camera's way through it."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from functools import cached_property
from itertools import pairwise
from typing import Any

import cv2
import numpy as np

from soundini.base.runs import runs
from soundini.scene.matching import Match, Motion
from soundini.scene.picture import (
    BLANK,
    WHOLE,
    Edges,
    fades,
    has_bars,
    is_card,
    is_page,
    monochrome_tones,
    picture_edges,
    within,
)
from soundini.scene.stage import Stage

SAMPLES = 4
"""Copies in which bars and colours are looked for, at most."""
MAX_VIEWS = 8
"""Copies by which a shot is framed and surveyed, at most."""
CLEAR = 0.8
"""Fraction of the scene from which a fading frame shows where things are."""
ROLLS = np.radians((2.0, 20.0))
"""Roll from which a shot is levelled, and the most that is taken back."""
SURE = (0.5, 0.8)
"""Likeness of two frames from which their roll counts, and from which it counts fully."""
PAN = 0.1
"""Deviation of the camera's way to the side, picture heights, from which it pans rather than shakes."""
LEVELLING_WAY = 0.3
"""Way to the side, picture heights, after which a third of the roll is left."""
SHAKE_FRAMES = 25
"""Frames over which a shaking camera gets nowhere."""
STRAIGHT = 0.03
"""Movement across the direction of scrolling, as a fraction of that along it, at most. No hand holds a camera so straight."""
MARK_LEVELS = 8
"""Grey levels that count as one brightness in the mark of a frame."""
BY_FRAME = ("fades", "is_hidden", "dissolved", "marks")
"""The fields of a shot that have a row for each frame."""


@dataclass(frozen=True, eq=False)
class ShotFootage:
    """What is kept of a shot. Its frames are counted from its first.

    Args:
        first: number of its first frame in what was read.
        frame_aspect: width of a frame divided by its height, as it is shown.
        matches: of each frame but the last with the next.
        fades: see :func:`soundini.scene.picture.fades`.
        is_hidden: whether a flash, a dissolve or something else spoils a frame.
        dissolved: the share of the later shot in each frame that mixes two, and 0 in all others.
        marks: a number for each frame that differs between clips, and not between the sizes at which one is read.
        copies: small copies of frames that show the scene, as JPEG.
        is_level: whether the camera's roll is taken back.
        idle: the runs of its frames that no sound edits. Nothing is looked for in them.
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
        """Return the shot with only some frames edited. Each run of them is extended to hold a copy."""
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
        return [self._piece(*span) for span in pairwise(sorted(ends))] if self.idle else [self]

    def _piece(self, first: int, stop: int) -> ShotFootage:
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
        """Width of the picture between the bars, divided by its height."""
        left, top, right, bottom = self.edges
        return self.frame_aspect * (right - left) / (bottom - top)

    def stage(self, frame: int, pixel_aspect: float = 1.0) -> Stage:
        shown, veil = self.fades[frame].tolist()
        return Stage(self.edges, pixel_aspect, float(self._roll[frame]), self._room, shown, veil)

    def copy(self, frame: int) -> np.ndarray:
        return _decoded(self.copies[frame])

    def glimpses(self, most: int) -> dict[int, np.ndarray]:
        """Return ``most`` of the copies, or all if there are fewer, spread evenly, by their frames."""
        return {frame: self.copy(frame) for frame in spread_evenly(list(self.copies), most)}

    @property
    def views(self) -> list[int]:
        """The frames whose copies are parsed to decide something for the whole shot. They are spread evenly."""
        frames = list(self.copies)
        return frames[:: -(-len(frames) // MAX_VIEWS)]

    @property
    def is_card(self) -> bool:
        """Whether it is a title, or as empty as one."""
        glimpses = self.glimpses(SAMPLES).values()
        return all(is_card(each[within(self.edges, each.shape)]) for each in glimpses)

    def picture(self, frame: int) -> np.ndarray:
        """Return one of the copies as it is on the stage."""
        stage = self.stage(frame)
        decoded = self.copy(frame)
        height = len(stage.inside(decoded))
        size = height, int(np.clip(round(height * self.aspect), 1, 4 * max(decoded.shape)))
        return stage.unfaded(stage.levelled(stage.fitted(decoded, size)))

    def to_stage(self, frame: int, points: np.ndarray) -> np.ndarray:
        """Return where points of a frame are on the stage. For points, see :mod:`soundini.scene.matching`."""
        return (points - self._middle) * self._turns[frame]

    def to_frame(self, frame: int, points: np.ndarray) -> np.ndarray:
        return points / self._turns[frame] + self._middle

    @cached_property
    def moved(self) -> np.ndarray:
        """Shift of the scene on the stage since the first frame (right, down), in its heights: ``[T, 2]``."""
        way = np.cumsum([0j, *(self._shifts * self._turns[1:])])
        return np.stack([np.real(way), np.imag(way)], 1)

    @cached_property
    def zoom(self) -> np.ndarray:
        """Factor by which the scene has grown since the first frame, between a half and two."""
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
    def _turns(self) -> np.ndarray:
        return np.exp(-1j * self._roll) / (self._room * (self.edges[3] - self.edges[1]))

    @cached_property
    def _room(self) -> float:
        most = float(np.abs(self._roll).max())
        return float(np.cos(most) + max(self.aspect, 1 / self.aspect) * np.sin(most))

    @cached_property
    def _roll(self) -> np.ndarray:
        """The roll that is taken back in each frame. The camera is thought to be level as a rule."""
        if not self.is_level or len(self) < 2:
            return np.zeros(len(self))
        sure = np.interp([match.likeness for match in self.matches], SURE, (0, 1))
        steps = sure * [match.motion.twist.imag for match in self.matches]
        # The ground turns in the picture of a camera that looks down and pans, although the horizon stays level.
        aside = np.real(self._shifts)
        way = aside.cumsum() - aside.cumsum().mean()
        steps -= aside * (way * steps.cumsum()).mean() * way.var() / (way.var() ** 2 + PAN**4)
        speed = cv2.blur(aside[:, None], (1, SHAKE_FRAMES))[:, 0]
        roll = [0.0]
        for step, kept in zip(steps, np.exp(-np.abs(speed) / LEVELLING_WAY), strict=True):
            roll.append(kept * roll[-1] + step)
        roll = np.array(roll) - np.median(roll)
        least, most = ROLLS
        return roll.clip(-most, most) * (np.abs(roll).max() >= least)


def spread_evenly(frames: Sequence[int], most: int) -> list[int]:
    """Choose up to ``most`` frames, beginning with the first."""
    count = min(most, len(frames))
    return [frames[number * len(frames) // count] for number in range(count)]


def shots_of(
    spans: Sequence[tuple[int, int]],
    frame_aspect: float,
    matches: Sequence[Match],
    light: np.ndarray,
    overlays: np.ndarray,
    is_hidden: np.ndarray,
    dissolved: np.ndarray,
    copies: Mapping[int, np.ndarray],
) -> list[ShotFootage]:
    """Look at each shot of a video.

    Args:
        spans: first frame of each, and one past the last.
        matches: of each frame with the one before.
        light: a thumbnail of each frame, ``uint8 [T, h, w]``.
        overlays: see :func:`soundini.scene.picture.overlays`.
        copies: of some frames, at least one in each shot, as JPEG.
    """
    shots: list[ShotFootage] = []
    for first, stop in spans:
        kept = [n for n in range(first, stop) if n in copies]
        kept = [n for n in kept if not (is_hidden[n] or dissolved[n] or overlays[n].any())] or kept
        contrasts = {n: float(light[n].std()) for n in kept}
        bright = [n for n in kept if contrasts[n] >= CLEAR * max(contrasts.values())]
        samples = [_decoded(copies[n]) for n in spread_evenly(bright, SAMPLES)]
        edges = picture_edges(samples)
        # In a dark shot, the edge of a bar cannot be seen.
        if edges == WHOLE and shots and all(has_bars(each, shots[-1].edges) for each in samples):
            edges = shots[-1].edges
        inside = _between_bars(light, edges)
        # The blank frame that a shot comes out of belongs to the one before.
        lead = int(first > 0 and (inside[first - 1].std() < BLANK or overlays[first - 1].any()))
        is_free = ~_between_bars(overlays[first - lead : stop], edges).any(0)
        shown = fades(inside[first - lead : stop, is_free | ~is_free.any()])[lead:]
        shown[dissolved[first:stop] > 0] = 1, 0  # into a dark shot, a dissolve looks like a fade
        clear = CLEAR * shown[np.subtract(kept, first), 0].max()
        pictures = [each[within(edges, each.shape)] for each in samples]
        own = matches[first + 1 : stop]
        if _scrolls(own) and all(map(is_page, pictures)):
            own = [Match(Motion(), match.likeness) for match in own]
        shots.append(
            ShotFootage(
                first,
                frame_aspect,
                edges,
                monochrome_tones(pictures),
                own,
                shown,
                is_hidden[first:stop] | (dissolved[first:stop] > 0),
                dissolved[first:stop],
                _marks(inside[first:stop]),
                {n - first: copies[n] for n in kept if shown[n - first, 0] >= clear},
            )
        )
    if any(shot.tones is None for shot in shots):  # a white title makes no film monochrome
        return [replace(s, tones=None) if s.tones is not None and s.is_card else s for s in shots]
    return shots


def pack_shots(shots: Sequence[ShotFootage]) -> tuple[dict[str, np.ndarray], list[Any]]:
    """Turn shots into arrays and JSON values, without rounding."""
    arrays: dict[str, np.ndarray] = {}
    facts = []
    for shot in shots:
        motions = [(match.motion.shift, match.motion.twist) for match in shot.matches]
        own = {
            **{name: getattr(shot, name) for name in ("tones", *BY_FRAME)},
            **{f"copy {frame}": copy for frame, copy in shot.copies.items()},
            **{f"tracks {frame}": match.tracks for frame, match in enumerate(shot.matches)},
            "motions": np.array(motions, complex).view(float),
        }
        arrays |= {f"{shot.first} {name}": each for name, each in own.items() if each is not None}
        likeness = [match.likeness for match in shot.matches]
        facts.append((shot.first, shot.frame_aspect, shot.edges, likeness, list(shot.copies)))
    return arrays, facts


def unpack_shots(arrays: Mapping[str, np.ndarray], facts: Sequence[Any]) -> list[ShotFootage]:
    """Read what :func:`pack_shots` returned."""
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
        for first, frame_aspect, edges, likeness, copies in facts
    ]


def _scrolls(matches: Sequence[Match]) -> bool:
    """Return whether a picture moves, and in most such frames straight along its rows or its columns."""
    shifts = [sorted((abs(m.motion.shift.real), abs(m.motion.shift.imag))) for m in matches]
    straight = sum(along for across, along in shifts if across < STRAIGHT * along)
    return straight > 0.5 * sum(along for _, along in shifts)


def _between_bars(light: np.ndarray, edges: Edges) -> np.ndarray:
    if edges == WHOLE:
        return light
    rows, columns = within(edges, light.shape[1:])
    inside = light[:, rows, columns]
    # The outermost pixels hold some of the bars.
    return inside[:, 1:-1, 1:-1] if min(inside.shape[1:]) > 2 else inside


def _marks(light: np.ndarray) -> np.ndarray:
    """Make a number of the rough brightness above and below in each thumbnail."""
    above, below = (half.mean((1, 2)) // MARK_LEVELS for half in np.array_split(light, 2, 1))
    return (above * (256 // MARK_LEVELS) + below).astype(int)


def _decoded(copy: np.ndarray) -> np.ndarray:
    picture = cv2.imdecode(copy, cv2.IMREAD_COLOR)
    assert picture is not None
    return cv2.cvtColor(picture, cv2.COLOR_BGR2RGB)
