"""Objects that are followed through their shots: as the mask of an edit, and as figures with exact mattes."""

from __future__ import annotations

from collections.abc import Callable, Generator, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import cache, partial
from itertools import count

import cv2
import numpy as np

from soundini.base.generators import map_events
from soundini.base.pixels import blur, smoothstep
from soundini.base.resize import fit_within, shrink
from soundini.base.threads import one_ahead
from soundini.errors import MaskError
from soundini.events import MaskMade
from soundini.scene.figures import FIGURE_SHARE, THING, Figure, FigureTracker, lowest_row
from soundini.scene.footage import Footage, FootageReader
from soundini.scene.framing import Framing
from soundini.scene.ground import CERTAIN, GROUND, colour_evidence
from soundini.scene.mattes import Mattes, MatteSource
from soundini.scene.objects.following import (
    READ_SIDE,
    Followed,
    ObjectNetwork,
    follow,
    load_network,
)
from soundini.scene.objects.prompts import Prompt, standing_things, subjects
from soundini.scene.parser import Parser
from soundini.scene.parts import FOREGROUND, IS_FIGURE, PARTS, total_share, with_front
from soundini.scene.shot import ShotFootage

SURVEY_SECONDS = 1.6
"""Usual processor time in which the main figures and the ground are followed through a frame."""
GLIMPSES = 5
"""Frames of a shot in which its subjects are looked for, at most."""
MAIN_FIGURES = 3
"""Figures of a shot that get an exact matte, at most."""
MAIN_THINGS = 2
"""The same for other things that stand on its ground."""
LEAST_GROUND = 0.03
"""Fraction of a frame that the ground has to cover to be followed."""
LONGEST_JUMP = 0.9
"""Seconds for which a figure can be in the air."""
GAP = np.ones((25, 25), np.uint8)
"""What an exact figure encloses is a gap in it if this does not fit in."""
RIM = np.ones((3, 3), np.uint8)
"""What the parser sees around an exact figure is its rim if this does not fit in, in the cells of its output."""
SCRAP = (0.25, 0.15)
"""Areas of a piece beside the subject of a portrait, relative to it: above the first it stays, and below the second it goes."""
HELD = (0.93, 0.89)
"""The same for the parser's mean probability that it belongs to a person. SAM leaves out what somebody holds."""
CONFIRMED = 0.3
ONE_KIND = 0.7
"""Fraction of an exact matte in which the parser has to see figures, and fraction of those that have to be of one kind."""

Begun = Callable[[range, Followed], None]
"""Gets the rows of a shot, and the mattes of an object in it while they are still being stored."""


@dataclass(frozen=True, eq=False)
class FollowedObjects:
    """The objects of each shot of some footage. Rows count its frames from 0."""

    footage: Footage
    shots: Mapping[ShotFootage, Sequence[Followed]]

    def mattes(self, row: int, picture: np.ndarray) -> list[np.ndarray]:
        """Return the matte of each object of a frame's shot, at the size of its picture."""
        shot = self.footage.shot_of(row)
        frame = 0 if self.footage.is_still else row - shot.first
        return [each.matte(frame, picture) for each in self.shots[shot]]

    def masks(self, pictures: Iterable[np.ndarray], first: int = 0) -> Iterator[np.ndarray]:
        """Yield the matte of the one object in each frame, from some row on."""
        for row, picture in enumerate(pictures, first):
            yield next(iter(self.mattes(row, picture)), np.zeros(picture.shape[:2], np.float32))

    def lifts(self, shot: ShotFootage) -> np.ndarray:
        """Return how high each object is in the air in each frame of a shot, in picture heights: ``[T, objects]``.

        A figure is on the ground where its lowest row is not above those of the moments both before and after.
        """
        lifts = np.zeros((len(shot), len(self.shots[shot])), np.float32)
        if self.footage.is_still:
            return lifts
        times, (_, top, _, bottom) = self.footage.times, shot.edges
        rate = len(shot) / float(times[shot.first + len(shot)] - times[shot.first])
        window = np.ones((round(LONGEST_JUMP * rate) | 1, 1), np.uint8)
        for each, lift in zip(self.shots[shot], lifts.T, strict=True):
            masks = ((n, each.logits(n) > 0) for n in range(len(shot)))
            if feet := {n: lowest_row(mask) / (bottom - top) for n, mask in masks if mask.any()}:
                rows = ([*feet.values()] - shot.moved[[*feet], 1]).astype(np.float32)[:, None]
                # Beyond the ends of the shot, it is taken to stay where it is.
                padded = np.pad(rows, ((len(window),) * 2, (0, 0)), "edge")
                dips = cv2.morphologyEx(padded, cv2.MORPH_BLACKHAT, window)
                lift[[*feet]] = dips[len(window) : -len(window), 0]
        return lifts

    def rows(self, frames_of: Callable[[Followed], Iterable[int]]) -> list[int]:
        """Return the rows of some frames of each object."""
        shots = self.shots.items()
        return [shot.first + n for shot, own in shots for each in own for n in frames_of(each)]


def subjects_of(shot: ShotFootage, mattes: MatteSource, most: int = 1) -> list[Prompt]:
    """Return prompts for the main subjects of a shot, the best first."""
    return _in_frames(shot, subjects(_glimpses(shot), mattes.parts, most))


def things_of(shot: ShotFootage, mattes: MatteSource) -> list[list[Prompt]]:
    """Return prompts for each of the largest things that stand on the ground of a shot."""
    frame, picture = [*(glimpses := _glimpses(shot)).items()][len(glimpses) // 2]
    return [_in_frames(shot, x) for x in standing_things(frame, mattes.parts(picture), MAIN_THINGS)]


def frame_of_ground(shot: ShotFootage, mattes: MatteSource) -> int | None:
    """Choose the frame in which the ground of a shot is named, if it has any. That of its subjects is encoded already."""
    seen = {n: total_share(mattes.parts(x), *GROUND).mean() for n, x in _glimpses(shot).items()}
    best = max(seen, key=seen.__getitem__)
    shared = next((prompt.frame for prompt in subjects_of(shot, mattes)), best)
    if seen[best] < LEAST_GROUND:
        return None
    return shared if 2 * seen[shared] > seen[best] else best


def _glimpses(shot: ShotFootage) -> dict[int, np.ndarray]:
    return {n: shot.stage(n).inside(copy) for n, copy in shot.glimpses(GLIMPSES).items()}


def _in_frames(shot: ShotFootage, prompts: Sequence[Prompt]) -> list[Prompt]:
    """Move prompts from the picture between the bars to the whole frame."""
    left, top, right, bottom = shot.edges
    wide, high = right - left, bottom - top
    return [
        Prompt(p.frame, left + wide * p.x, top + high * p.y, wide * p.width, high * p.height)
        for p in prompts
    ]


def following(
    reader: FootageReader,
    prompts: Mapping[ShotFootage, Sequence[Sequence[Prompt]]],
    network: ObjectNetwork | None,
    *,
    is_optional: bool = False,
    begun: Begun = lambda *_: None,
    grounds: Mapping[ShotFootage, np.ndarray] | None = None,
) -> Generator[MaskMade, None, FollowedObjects]:
    """Follow objects through their shots, each by its own prompts.

    Args:
        is_optional: whether nobody asked for them. They are then followed more quickly, and left out if they are not found.
        grounds: for each shot, the ``ground`` of :func:`follow`.
    """
    footage = reader.read(READ_SIDE)
    lengths = {shot: 1 if footage.is_still else len(shot) for shot in prompts}
    total = sum(lengths[shot] * len(objects) for shot, objects in prompts.items())
    progress = partial(MaskMade, total=total, is_following=True)
    done = 0
    found: dict[ShotFootage, list[Followed]] = {shot: [] for shot in prompts}
    for shot, objects in prompts.items():
        rows = range(shot.first, shot.first + lengths[shot])
        pictures = partial(reader.scenes, READ_SIDE, rows)
        for own in objects:
            own = [replace(prompt, frame=min(prompt.frame, len(rows) - 1)) for prompt in own]
            parser, ground = footage.mattes.parser, grounds[shot] if grounds else None
            work = follow(
                pictures, own, parser, network, partial(begun, rows), ground, is_quick=is_optional
            )
            events = map_events(work, lambda n, done=done: progress(done + n))
            try:
                found[shot].append((yield from events))
            except MaskError:
                if not is_optional:
                    raise
            done += len(rows)
    return FollowedObjects(footage, found)


def follow_figures(
    reader: FootageReader, device: str, *, with_things: bool = False
) -> Generator[MaskMade, None, None]:
    """Give the footage of a reader exact mattes of the main figures of each shot, if the network is installed.

    Args:
        with_things: whether the largest things that stand on the ground get them too, so that they can hide a fire.
    """
    if (network := load_network(device)) is None:
        return
    footage = reader.read(READ_SIDE)
    shots = footage.camera.shots
    prompts = {
        shot: [[p] for p in subjects_of(shot, footage.mattes, MAIN_FIGURES) if not p.is_box]
        for shot in shots
    }
    objects = yield from following(reader, prompts, network, is_optional=True)
    has_site = {x: with_things and not footage.mattes.framing(x).is_portrait for x in shots}
    prompts = {x: things_of(x, footage.mattes) if has_site[x] else [] for x in shots}
    things = yield from following(reader, prompts, network, is_optional=True)
    reader.footage = replace(footage, mattes=FollowedMattes(footage.mattes, objects, things))


@dataclass(frozen=True, eq=False)
class FollowedMattes:
    """A :class:`~soundini.scene.mattes.MatteSource` whose main figures are followed objects. Another finds all the rest."""

    others: MatteSource
    objects: FollowedObjects
    things: FollowedObjects

    @property
    def parser(self) -> Parser:
        return self.others.parser

    def parts(self, picture: np.ndarray) -> np.ndarray:
        return self.others.parts(picture)

    def framing(self, shot: ShotFootage) -> Framing:
        return self.others.framing(shot)

    def follow(
        self, pictures: Iterable[np.ndarray], first: int = 0, tracker: FigureTracker | None = None
    ) -> Iterator[Mattes]:
        footage = self.objects.footage
        lifts = cache(self.objects.lifts)
        waiting: list[np.ndarray] = []
        passed = (waiting.append(picture) or picture for picture in pictures)
        rows = count(first - footage.frames.start)
        found = ((next(rows), each, waiting.pop(0)) for each in self.others.follow(passed, first))

        def fit(row: int, parsed: Mattes, picture: np.ndarray) -> Callable[[], Mattes]:
            shot = footage.shot_of(row)
            stage, picture = shot.stage(row - shot.first), fit_within(picture, READ_SIDE)
            alphas, things = (
                [stage.inside(each) for each in followed.mattes(row, stage.with_bars(picture))]
                for followed in (self.objects, self.things)
            )
            gaps = _find_gaps(parsed.parts, alphas, picture)
            is_portrait = self.framing(shot).is_portrait

            def finish() -> Mattes:
                mattes = _with_exact(parsed.parts, alphas, tracker, is_portrait, gaps)
                in_air = dict(enumerate(lifts(shot)[row - shot.first].tolist(), 1))
                figures = [
                    replace(x, foot=x.foot + in_air.get(-x.id, 0)) for x in mattes.figures or ()
                ]
                figures += _as_things(things, parsed.parts, -len(alphas) - 1)
                return replace(mattes, figures=tuple(figures), flow=parsed.flow)

            return finish

        return (finish() for finish in one_ahead(fit, found))


def _as_things(alphas: Sequence[np.ndarray], parts: np.ndarray, first_id: int) -> Iterator[Figure]:
    """Yield the mattes as things, unless they have slipped onto the ground or a figure."""
    others = total_share(parts, *GROUND, *FOREGROUND)
    for number, alpha in enumerate(alphas):
        small = shrink(alpha, others.shape[::-1])
        if alpha.max() > 0.5 and (others * small).sum() < 0.5 * small.sum():
            yield Figure(first_id - number, alpha, lowest_row(alpha), exact_part=THING)


def _find_gaps(parts: np.ndarray, alphas: Sequence[np.ndarray], picture: np.ndarray) -> np.ndarray:
    """Return where the holes of exact figures look like the ground, in [0, 1]. The parser fills those under an arm."""
    size = parts.shape[2], parts.shape[1]
    covered = np.max([np.zeros(size[::-1], np.float32), *(shrink(x, size) for x in alphas)], 0)
    holes = cv2.morphologyEx(covered, cv2.MORPH_BLACKHAT, GAP)
    # Above the far edge of the ground, a wall may have its colour.
    holes *= (
        cv2.dilate(total_share(parts, *GROUND) * (1 - covered), np.ones((1, 2 * len(GAP) + 1)))
        > 0.8
    )
    if holes.max() < 0.5:
        return np.zeros_like(holes)
    odds = CERTAIN * (2 * total_share(parts, *GROUND) * (1 - covered) - 1)
    colours = shrink(picture, size).astype(np.float32) / 255
    known = 1 - smoothstep(holes, 0.1, 0.5)
    return holes * smoothstep(blur(colour_evidence(odds * known, colours), 0.7), 0, 1.5)


def _with_exact(
    parts: np.ndarray,
    alphas: Sequence[np.ndarray],
    tracker: FigureTracker | None,
    is_portrait: bool,
    gaps: np.ndarray | None = None,
) -> Mattes:
    """Put exact figures in the place of the parser's. What it sees beside them stays, unless that is a rim, a scrap or a gap."""
    if gaps is not None:
        opened = parts * gaps * IS_FIGURE[:, None, None]
        parts = parts - opened
        parts[PARTS.index("ground")] += opened.sum(0)
    size = parts.shape[2], parts.shape[1]
    front = parts[IS_FIGURE].sum(0)
    if is_portrait:
        alphas = [np.maximum(alpha, _fill_holes(alpha, front)) for alpha in alphas]
    seen = [(-number, alpha) for number, alpha in enumerate(alphas, 1) if alpha.max() > 0.5]
    exact = [(number, alpha, shrink(alpha, size)) for number, alpha in seen]
    exact = [each for each in exact if _is_one_figure(each[2], parts)]
    covered = np.max([np.zeros(size[::-1], np.float32), *(small for *_, small in exact)], 0)
    rest = np.maximum(front - covered, 0)
    is_near = cv2.dilate(covered, RIM, iterations=3) > 0.5
    rest = np.where(is_near, cv2.morphologyEx(rest, cv2.MORPH_OPEN, RIM), rest)
    if is_portrait:
        rest *= 1 - _find_fragments(rest, [x for *_, x in exact], total_share(parts, "person"))
    shares = with_front(parts, rest / np.maximum(1 - covered, rest + 1e-6)) * (1 - covered)
    figures = []
    for number, alpha, small in exact:
        kind = FOREGROUND[int((parts[IS_FIGURE] * small).sum((1, 2)).argmax())]
        shares[PARTS.index(kind)] += small
        figures.append(Figure(number, alpha, lowest_row(alpha), exact_part=kind))
    return Mattes(shares.clip(0, 1), (*figures, *(tracker.figures(rest) if tracker else ())))


def _is_one_figure(alpha: np.ndarray, parts: np.ndarray) -> bool:
    """Check an exact matte against the parser. It may have slipped onto the scenery, or joined a rider and a horse."""
    kinds = (parts[IS_FIGURE] * alpha).sum((1, 2))
    return kinds.sum() > CONFIRMED * alpha.sum() and kinds.max() > ONE_KIND * kinds.sum()


def _fill_holes(alpha: np.ndarray, front: np.ndarray) -> np.ndarray:
    """Return the inside of a figure, without the holes at glasses and buttons. A gap that the parser sees too stays open."""
    small = shrink(alpha, (front.shape[1], front.shape[0]))
    closed = cv2.morphologyEx(small, cv2.MORPH_CLOSE, RIM, iterations=4)
    sure = smoothstep(closed * np.maximum(front, small), 0.6, 0.85)
    return cv2.resize(cv2.erode(sure, RIM), (alpha.shape[1], alpha.shape[0]))


def _find_fragments(
    rest: np.ndarray, exact: Sequence[np.ndarray], person: np.ndarray
) -> np.ndarray:
    """Return where the parser has added bits of the background to the exact figures, in [0, 1]."""
    labels = cv2.connectedComponents((rest > FIGURE_SHARE).view(np.uint8))[1].astype(np.intp)

    def total(values: np.ndarray) -> np.ndarray:
        return np.bincount(labels.ravel(), values.ravel())

    touched = [
        np.where(total(cv2.dilate(x, RIM, iterations=3) > 0.5), x.sum(), np.inf) for x in exact
    ]
    smallest = np.min([np.full(labels.max() + 1, np.inf), *touched], 0)
    is_scrap = smoothstep(total(np.ones_like(rest)) / (smallest + 1), *SCRAP) * np.isfinite(
        smallest
    )
    return (is_scrap * smoothstep(total(rest * person) / (total(rest) + 1e-6), *HELD))[labels]
