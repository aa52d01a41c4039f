"""Objects that are followed through their shots: as the mask of an edit, and as figures with exact mattes."""

from __future__ import annotations

from collections.abc import Callable, Generator, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import cache, partial
from itertools import count

import cv2
import numpy as np

from soundini.base.generators import map_events
from soundini.base.pixels import smoothstep
from soundini.base.resize import fit_within, shrink
from soundini.base.threads import one_ahead
from soundini.errors import MaskError
from soundini.events import MaskMade
from soundini.scene.figures import FIGURE_SHARE, Figure, FigureTracker, lowest_row
from soundini.scene.footage import Footage, FootageReader
from soundini.scene.mattes import Mattes, MatteSource
from soundini.scene.objects.following import (
    READ_SIDE,
    Followed,
    ObjectNetwork,
    follow,
    load_network,
)
from soundini.scene.objects.prompts import Prompt, subjects
from soundini.scene.parser import Parser
from soundini.scene.parts import FOREGROUND, IS_FIGURE, PARTS, with_front
from soundini.scene.shot import ShotFootage, spread_evenly

GLIMPSES = 5
"""Frames of a shot in which its subjects are looked for, at most."""
MAIN_FIGURES = 3
"""Figures of a shot that get an exact matte, at most."""
RIM = np.ones((3, 3), np.uint8)
"""What the parser sees around an exact figure is its rim if this does not fit in, in the cells of its output."""
CLOSE_UP = (0.2, 0.3)
"""Fractions of the picture that exact figures cover, between which it becomes a close-up."""
SCRAP = (0.25, 0.15)
"""Areas of a piece that touches them, relative to theirs: above the first it is kept, and below the second it is dropped."""
CONFIRMED = 0.3
ONE_KIND = 0.7
"""Fraction of an exact matte in which the parser has to see figures, and fraction of those that have to be of one kind."""

_Fitted = tuple[ShotFootage, Mattes, list[np.ndarray]]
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

    def close_up(self, shot: ShotFootage) -> float:
        """Rate a shot as a close-up of its objects, from 0 to 1, by their usual area."""
        frames = spread_evenly(range(1 if self.footage.is_still else len(shot)), GLIMPSES)
        area = sum((o.logits(n) > 0).mean() for o in self.shots[shot] for n in frames) / len(frames)
        left, top, right, bottom = shot.edges
        return float(smoothstep(area / ((right - left) * (bottom - top)), *CLOSE_UP))

    def rows(self, frames_of: Callable[[Followed], Iterable[int]]) -> list[int]:
        """Return the rows of some frames of each object."""
        shots = self.shots.items()
        return [shot.first + n for shot, own in shots for each in own for n in frames_of(each)]


def subjects_of(shot: ShotFootage, mattes: MatteSource, most: int = 1) -> list[Prompt]:
    """Return prompts for the main subjects of a shot, the best first."""
    pictures = {n: shot.stage(n).inside(copy) for n, copy in shot.glimpses(GLIMPSES).items()}
    left, top, right, bottom = shot.edges
    wide, high = right - left, bottom - top
    return [
        Prompt(p.frame, left + wide * p.x, top + high * p.y, wide * p.width, high * p.height)
        for p in subjects(pictures, mattes.parts, most)
    ]


def following(
    reader: FootageReader,
    prompts: Mapping[ShotFootage, Sequence[Sequence[Prompt]]],
    network: ObjectNetwork | None,
    *,
    is_optional: bool = False,
    begun: Begun = lambda *_: None,
) -> Generator[MaskMade, None, FollowedObjects]:
    """Follow objects through their shots, each by its own prompts.

    Args:
        is_optional: whether an object that is not found is left out, and no error.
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
            work = follow(pictures, own, footage.mattes.parser, network, partial(begun, rows))
            events = map_events(work, lambda n, done=done: progress(done + n))
            try:
                found[shot].append((yield from events))
            except MaskError:
                if not is_optional:
                    raise
            done += len(rows)
    return FollowedObjects(footage, found)


def follow_figures(reader: FootageReader, device: str) -> Generator[MaskMade, None, None]:
    """Give the footage of a reader exact mattes of the main figures of each shot, if the network is installed."""
    if (network := load_network(device)) is None:
        return
    footage = reader.read(READ_SIDE)
    prompts = {
        shot: [[p] for p in subjects_of(shot, footage.mattes, MAIN_FIGURES) if not p.is_box]
        for shot in footage.camera.shots
    }
    objects = yield from following(reader, prompts, network, is_optional=True)
    reader.footage = replace(footage, mattes=FollowedMattes(footage.mattes, objects))


@dataclass(frozen=True, eq=False)
class FollowedMattes:
    """A :class:`~soundini.scene.mattes.MatteSource` whose main figures are followed objects. Another finds all the rest."""

    others: MatteSource
    objects: FollowedObjects

    @property
    def parser(self) -> Parser:
        return self.others.parser

    def parts(self, picture: np.ndarray) -> np.ndarray:
        return self.others.parts(picture)

    def follow(
        self, pictures: Iterable[np.ndarray], first: int = 0, tracker: FigureTracker | None = None
    ) -> Iterator[Mattes]:
        footage = self.objects.footage
        close_up = cache(self.objects.close_up)
        waiting: list[np.ndarray] = []
        passed = (waiting.append(picture) or picture for picture in pictures)
        rows = count(first - footage.frames.start)
        found = ((next(rows), each, waiting.pop(0)) for each in self.others.follow(passed, first))

        def fit(row: int, parsed: Mattes, picture: np.ndarray) -> _Fitted:
            shot = footage.shot_of(row)
            stage = shot.stage(row - shot.first)
            framed = stage.with_bars(fit_within(picture, READ_SIDE))
            return shot, parsed, [stage.inside(each) for each in self.objects.mattes(row, framed)]

        for shot, parsed, alphas in one_ahead(fit, found):
            mattes = _with_exact(parsed.parts, alphas, tracker, close_up(shot))
            yield replace(mattes, flow=parsed.flow)


def _with_exact(
    parts: np.ndarray, alphas: Sequence[np.ndarray], tracker: FigureTracker | None, close_up: float
) -> Mattes:
    """Put exact figures in the place of the parser's. What it sees beside them stays, unless that is a rim or a scrap."""
    size = parts.shape[2], parts.shape[1]
    front = parts[IS_FIGURE].sum(0)
    if close_up:
        alphas = [np.maximum(alpha, close_up * _core(alpha, front)) for alpha in alphas]
    seen = [(-number, alpha) for number, alpha in enumerate(alphas, 1) if alpha.max() > 0.5]
    exact = [(number, alpha, shrink(alpha, size)) for number, alpha in seen]
    exact = [each for each in exact if _is_one_figure(each[2], parts)]
    covered = np.max([np.zeros(size[::-1], np.float32), *(small for *_, small in exact)], 0)
    rest = np.maximum(front - covered, 0)
    is_near = cv2.dilate(covered, RIM, iterations=3) > 0.5
    rest = np.where(is_near, cv2.morphologyEx(rest, cv2.MORPH_OPEN, RIM), rest)
    if close_up:
        rest *= 1 - close_up * _scraps(rest, covered, is_near)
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


def _core(alpha: np.ndarray, front: np.ndarray) -> np.ndarray:
    """Return the inside of a figure, without the holes at glasses and buttons. A gap that the parser sees too stays open."""
    small = shrink(alpha, (front.shape[1], front.shape[0]))
    closed = cv2.morphologyEx(small, cv2.MORPH_CLOSE, RIM, iterations=4)
    sure = smoothstep(closed * np.maximum(front, small), 0.6, 0.85)
    return cv2.resize(cv2.erode(sure, RIM), (alpha.shape[1], alpha.shape[0]))


def _scraps(rest: np.ndarray, covered: np.ndarray, is_near: np.ndarray) -> np.ndarray:
    """Return where the parser has added bits of the background to the exact figures, in [0, 1]."""
    labels = cv2.connectedComponents((rest > FIGURE_SHARE).view(np.uint8))[1].astype(np.intp)
    areas = np.bincount(labels.ravel()) / (float(covered.sum()) + 1)
    touches = np.bincount(labels.ravel(), is_near.ravel()) > 0
    return (smoothstep(areas, *SCRAP) * touches)[labels]
