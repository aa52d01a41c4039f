"""Objects that are followed through their shots: as the mask of an edit, and as figures with exact mattes."""

from collections.abc import Callable, Generator, Iterable, Iterator, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import astuple, dataclass, replace
from functools import cache, partial
from itertools import count

import cv2
import numpy as np

from soundini.base.generators import map_events
from soundini.base.pixels import blur, smoothstep
from soundini.base.resize import fit_within, shrink
from soundini.base.store import StoredClip
from soundini.events import MaskMade
from soundini.scene.figures import FIGURE_SHARE, THING, Figure, FigureTracker, lowest_row
from soundini.scene.footage import Footage, FootageReader
from soundini.scene.framing import Framing
from soundini.scene.ground import CERTAIN, GROUND, colour_evidence
from soundini.scene.mattes import Mattes, MatteSource
from soundini.scene.objects.boards import find_board
from soundini.scene.objects.edges import fitted_matte
from soundini.scene.objects.following import (
    READ_SIDE,
    Followed,
    ObjectNetwork,
    follow,
    load_network,
)
from soundini.scene.objects.pending import PendingObject, following_ahead
from soundini.scene.objects.prompts import Prompt, standing_things, subjects
from soundini.scene.parser import Parser
from soundini.scene.parts import FOREGROUND, IS_FIGURE, PARTS, total_share, with_front
from soundini.scene.shot import ShotFootage, spread_evenly

SURVEY_SECONDS = 0.35
"""Usual processor time in which the main figures and the ground are followed through a frame."""
GLIMPSES = 5
"""Frames of a shot in which its subjects are looked for, at most."""
MAIN_FIGURES = 3
"""Figures of a shot that get an exact matte, at most."""
MAIN_THINGS = 2
"""The same for other things that stand on its ground."""
_OPENING = 48
"""In a shot of more frames than this, figures get their prompts in an early frame, so that sampling can begin sooner."""
LEAST_GROUND = 0.03
"""Fraction of a frame that the ground has to cover to be followed."""
LONGEST_JUMP = 0.9
"""Seconds for which a figure can be in the air."""
_ON_BOARD = 0.05
"""Picture heights by which a figure on a board counts as lifted. Otherwise water would cover all of that."""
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

    def masks(self, pictures: Iterable[np.ndarray], first: int = 0) -> Iterator[np.ndarray]:
        """Yield the matte of the one object in each frame, from some row on. It is empty where nothing is edited."""
        for row, picture in enumerate(pictures, first):
            shot = self.footage.shot_of(row)
            frame = 0 if self.footage.is_still else row - shot.first
            own = self.shots[shot] if shot.is_edited[frame] else ()
            yield own[0].matte(frame, picture) if own else np.zeros(picture.shape[:2], np.float32)

    def rows(self, frames_of: Callable[[Followed], Iterable[int]]) -> list[int]:
        """Return the rows of some frames of each object."""
        shots = self.shots.items()
        return [shot.first + n for shot, own in shots for each in own for n in frames_of(each)]


def subjects_of(shot: ShotFootage, mattes: MatteSource) -> list[Prompt]:
    """Return a prompt for the main subject of a shot, if it has one."""
    return in_frames(shot, subjects(_glimpses(shot), mattes.parts))


def figures_of(shot: ShotFootage, mattes: MatteSource) -> list[Prompt]:
    """Return a prompt for each of the main figures of a shot."""
    found = subjects(_glimpses(shot), mattes.parts, MAIN_FIGURES, is_early=len(shot) > _OPENING)
    return in_frames(shot, [prompt for prompt in found if not prompt.is_box])


def things_of(shot: ShotFootage, mattes: MatteSource) -> list[list[Prompt]]:
    """Return prompts for each of the largest things that stand on the ground of a shot.

    The prompts lie in its middle frame, because a pan soon leaves behind what it shows first. This delays the first window.
    """
    glimpses = [*_glimpses(shot).items()]
    frame, picture = glimpses[len(glimpses) // 2]
    return [in_frames(shot, x) for x in standing_things(frame, mattes.parts(picture), MAIN_THINGS)]


def board_of(
    reader: FootageReader, shot: ShotFootage, mattes: MatteSource, network: ObjectNetwork
) -> list[Prompt]:
    """Return prompts for the board on which somebody stands in a shot, if there is one."""
    footage = reader.read(READ_SIDE)
    rows = rows_of(shot, footage)
    key = "board", footage.frames[rows.start], len(rows), type(mattes).__name__
    stored = footage.video and StoredClip(footage.video, network.fingerprint)
    if stored and (found := stored.load(key)):
        return [Prompt(*each) for each in found[1]]
    wanted = spread_evenly(range(len(rows)), GLIMPSES)
    scenes = enumerate(reader.scenes(READ_SIDE, rows))
    pictures = {n: shot.stage(n).inside(picture) for n, picture in scenes if n in wanted}
    prompts = in_frames(shot, find_board(pictures, mattes.parts, network))
    if stored:
        stored.save(key, {}, [*map(astuple, prompts)])
    return prompts


def frame_of_ground(shot: ShotFootage, mattes: MatteSource) -> int | None:
    """Choose an early frame in which the ground of a shot is named, if it has any."""
    seen = {n: total_share(mattes.parts(x), *GROUND).mean() for n, x in _glimpses(shot).items()}
    most = max(seen.values())
    return next(n for n in seen if 2 * seen[n] > most) if most >= LEAST_GROUND else None


def _glimpses(shot: ShotFootage) -> dict[int, np.ndarray]:
    return {n: shot.stage(n).inside(copy) for n, copy in shot.glimpses(GLIMPSES).items()}


def in_frames(shot: ShotFootage, prompts: Sequence[Prompt]) -> list[Prompt]:
    """Move prompts from the picture between the bars to the whole frame."""
    return [each.out_of(shot.edges) for each in prompts]


def following(
    reader: FootageReader,
    prompts: Mapping[ShotFootage, Sequence[Sequence[Prompt]]],
    network: ObjectNetwork | None,
    *,
    begun: Begun = lambda *_: None,
) -> Generator[MaskMade, None, FollowedObjects]:
    """Follow objects through their shots, each by its own prompts, as far as frames are edited."""
    footage = reader.read(READ_SIDE)
    total = sum(len(rows_of(shot, footage)) * len(objects) for shot, objects in prompts.items())
    progress = partial(MaskMade, total=total, is_following=True)
    done = 0
    found: dict[ShotFootage, list[Followed]] = {shot: [] for shot in prompts}
    for shot, objects in prompts.items():
        rows, edited = rows_of(shot, footage), np.flatnonzero(shot.is_edited)
        pictures = partial(reader.scenes, READ_SIDE, rows)
        for own in objects if len(edited) else ():
            own = [replace(prompt, frame=min(prompt.frame, len(rows) - 1)) for prompt in own]
            needed = range(edited[0], edited[-1] + 1) if shot.idle else None
            parser = footage.mattes.parser
            work = follow(pictures, own, parser, network, partial(begun, rows), needed=needed)
            found[shot].append(
                (yield from map_events(work, lambda n, done=done: progress(done + n)))
            )
            done += len(rows)
    return FollowedObjects(footage, found)


def rows_of(shot: ShotFootage, footage: Footage) -> range:
    """Return the rows through which an object is followed. A photograph has one."""
    return range(shot.first, shot.first + (1 if footage.is_still else len(shot)))


def follow_later(
    reader: FootageReader,
    shot: ShotFootage,
    prompts: Sequence[Prompt],
    network: ObjectNetwork,
    ground: np.ndarray | None = None,
    *,
    is_quick: bool = True,
) -> PendingObject:
    """Prepare to follow an object. For the last two arguments, see :func:`follow`."""
    footage = reader.read(READ_SIDE)
    rows = rows_of(shot, footage)
    pictures, parser = partial(reader.scenes, READ_SIDE, rows), footage.mattes.parser
    prompts = [replace(prompt, frame=min(prompt.frame, len(rows) - 1)) for prompt in prompts]
    work = partial(follow, pictures, prompts, parser, network, ground=ground, is_quick=is_quick)
    return PendingObject(work, network, len(rows))


def follow_figures(
    reader: FootageReader, device: str, *, with_things: bool = False, with_boards: bool = False
) -> None:
    """Give the footage of a reader exact mattes of its main figures, if the network is installed. They are found when needed.

    Args:
        with_things: whether the largest things that stand on the ground get them too, so that they can hide a fire.
        with_boards: whether a figure gets the board on which it stands, so that a new ground does not swallow that.
    """
    if (network := load_network(device)) is None:
        return
    footage = reader.read(READ_SIDE)
    mattes, pieces = footage.mattes, footage.in_pieces()

    @cache
    def cast_of(shot: ShotFootage) -> _Cast:
        if shot.idle:
            return _Cast()
        is_portrait = mattes.framing(footage.shot_of(shot.first)).is_portrait
        things = things_of(shot, mattes) if with_things and not is_portrait else []
        figures = [[prompt] for prompt in figures_of(shot, mattes)]
        may_ride = with_boards and figures and not is_portrait
        board = board_of(reader, shot, mattes, network) if may_ride else []
        named = figures, things, [board] * bool(board)
        found = ([follow_later(reader, shot, x, network) for x in own] for own in named)
        return _Cast(*found, is_portrait=is_portrait)

    reader.footage = replace(footage, mattes=FollowedMattes(mattes, pieces, cast_of))


@dataclass(frozen=True)
class _Cast:
    """What is followed in a shot."""

    figures: Sequence[PendingObject] = ()
    things: Sequence[PendingObject] = ()
    boards: Sequence[PendingObject] = ()
    is_portrait: bool = False

    @property
    def objects(self) -> list[PendingObject]:
        return [*self.figures, *self.things, *self.boards]


@dataclass(frozen=True, eq=False)
class FollowedMattes:
    """A :class:`~soundini.scene.mattes.MatteSource` whose main figures are followed objects. Another finds all the rest.

    Args:
        footage: in pieces, each of which has its own figures.
    """

    others: MatteSource
    footage: Footage
    cast_of: Callable[[ShotFootage], _Cast]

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
        footage, start = self.footage, first - self.footage.frames.start
        waiting: list[np.ndarray] = []
        passed = (waiting.append(picture) or picture for picture in pictures)
        rows = count(start)
        found = ((next(rows), each, waiting.pop(0)) for each in self.others.follow(passed, first))
        lifts = cache(partial(Lifts, footage))

        def fit(row: int, parsed: Mattes, picture: np.ndarray) -> Callable[[], Mattes]:
            shot = footage.shot_of(row)
            stage, cast = shot.stage(row - shot.first), self.cast_of(shot)
            frame = 0 if footage.is_still else row - shot.first
            picture = fit_within(picture, READ_SIDE)
            alphas, things, boards = (
                [stage.inside(fitted_matte(x.logits(frame), stage.with_bars(picture))) for x in own]
                for own in (cast.figures, cast.things, cast.boards)
            )
            in_air = {n: lifts(shot, x.logits).at(frame) for n, x in enumerate(cast.figures, 1)}
            parts = parsed.parts
            for board in boards:
                if (rider := _rider_of(board, alphas)) is not None:
                    alphas[rider], parts = _on_board(alphas[rider], board, parts)
                    in_air[rider + 1] += _ON_BOARD
            gaps = _find_gaps(parts, alphas, picture)

            def finish() -> Mattes:
                mattes = _with_exact(parts, alphas, tracker, cast.is_portrait, gaps)
                figures = [
                    replace(x, foot=x.foot + in_air.get(-x.id, 0)) for x in mattes.figures or ()
                ]
                figures += _as_things(things, parsed.parts, -len(alphas) - 1)
                return replace(mattes, figures=tuple(figures), flow=parsed.flow)

            return finish

        cast = self.cast_of(shot := footage.shot_of(start))
        with following_ahead(cast.objects, start - shot.first), ThreadPoolExecutor(1) as pool:
            for finish in pool.map(lambda each: fit(*each), found, buffersize=1):
                yield finish()


class Lifts:
    """Tells how high a figure is in the air, in picture heights.

    It is on the ground where its lowest row is not above those of the moments both before and after.
    """

    def __init__(
        self, footage: Footage, shot: ShotFootage, logits: Callable[[int], np.ndarray]
    ) -> None:
        self._shot, self._logits = shot, logits
        self._frames = len(rows_of(shot, footage))
        seconds = float(footage.times[shot.first + len(shot)] - footage.times[shot.first])
        self._jump = round(LONGEST_JUMP * len(shot) / seconds) | 1
        self._feet: dict[int, float | None] = {}

    def at(self, frame: int) -> float:
        near = range(max(0, frame + 1 - self._jump), min(self._frames, frame + self._jump))
        feet = {n: foot for n in near if (foot := self._foot(n)) is not None}
        if frame not in feet:
            return 0.0
        # Beyond the ends of the shot, it is taken to stay where it is.
        rows = np.pad(np.array([*feet.values()], np.float32), self._jump, "edge")[:, None]
        dips = cv2.morphologyEx(rows, cv2.MORPH_BLACKHAT, np.ones((self._jump, 1), np.uint8))
        return float(dips[self._jump + [*feet].index(frame), 0])

    def _foot(self, frame: int) -> float | None:
        if frame not in self._feet:
            mask, (_, top, _, bottom) = self._logits(frame) > 0, self._shot.edges
            moved = float(self._shot.moved[frame, 1])
            self._feet[frame] = lowest_row(mask) / (bottom - top) - moved if mask.any() else None
        return self._feet[frame]


def _rider_of(board: np.ndarray, figures: Sequence[np.ndarray]) -> int | None:
    """Return the index of the figure that stands on a board, or None if none touches it."""
    above = cv2.dilate(board, np.ones((len(board) // 40 | 1, 3)))
    touching = [float((each * above).sum() / (each.sum() + 1)) for each in figures]
    return int(np.argmax(touching)) if any(touching) else None


def _on_board(
    rider: np.ndarray, board: np.ndarray, parts: np.ndarray
) -> tuple[np.ndarray, np.ndarray]:
    """Add a board to its rider's matte, and to the parts as a person. If that matte has slipped, the board replaces it."""
    size = parts.shape[2], parts.shape[1]
    alpha = cv2.max(rider, board) if _is_one_figure(shrink(rider, size), parts) else board
    small = shrink(board, size)
    parts = parts * (1 - small)
    parts[PARTS.index("person")] += small
    return alpha, parts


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
