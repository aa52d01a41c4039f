"""Replace the scene parser's coarse mattes of each shot's main figures by exact mattes, which SAM tracks (*follows*).

A *figure* is a person, an animal or a vehicle. A *thing* is anything else that stands on the ground, such as a tree trunk.
``parts`` are the parser's class probabilities, ``[10, h, w]``. For objects that a user marks, see ``masks/objects.py``.
"""

from collections import deque
from collections.abc import Callable, Iterable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, replace
from functools import cache, partial, reduce
from itertools import count

import cv2
import numpy as np

from soundini.base.pixels import blur, smoothstep
from soundini.base.resize import fit_within, shrink
from soundini.scene.figures import (
    FIGURE_SHARE,
    THING,
    Figure,
    FigureTracker,
    label_areas,
    lowest_row,
)
from soundini.scene.footage import FootageReader
from soundini.scene.ground import GROUND, MAX_LOG_ODDS, colour_evidence
from soundini.scene.mattes import Mattes, MatteSource
from soundini.scene.objects.detections import carried_things, detections_of
from soundini.scene.objects.edges import fitted_matte
from soundini.scene.objects.following import READ_SIDE, load_network
from soundini.scene.objects.jumps import JumpHeights
from soundini.scene.objects.pending import (
    FollowingMattes,
    PendingObject,
    follow_later,
    following_ahead,
)
from soundini.scene.objects.prompts import Prompt, find_subjects, standing_things
from soundini.scene.parts import FOREGROUND, IS_FIGURE, PARTS, total_share, with_front
from soundini.scene.shot import ShotFootage

SURVEY_SECONDS = 0.35
"""Typical CPU time per frame for tracking the main figures and the ground."""
SEARCHED_FRAMES = 5
"""Number of frames per shot that are searched for subjects."""

_MAX_FIGURES = 3
_MAX_THINGS = 2
_LONG_SHOT_FRAMES = 48
"""In a longer shot, figures get their prompts in an early frame, so that sampling can begin sooner."""
_BOARD_HEIGHT = 0.05
"""A figure on a board is treated as this many frame heights above the ground. Otherwise water would cover the board."""
_GAP_KERNEL = np.ones((25, 25), np.uint8)
"""A hole in an exact figure is a gap if this kernel does not fit in it. In pixels of the parser's output."""
_RIM_KERNEL = np.ones((3, 3), np.uint8)
"""Parser foreground around an exact figure is removed as a rim where this kernel does not fit in it."""
_FRAGMENT_AREA_RAMP = (0.25, 0.15)
"""A piece beside a portrait's subject is kept above the first area and removed below the second, relative to the subject."""
_FRAGMENT_PERSON_RAMP = (0.93, 0.89)
"""The same for the parser's mean probability that the piece belongs to a person. SAM leaves out what somebody holds."""
_MIN_FIGURE_SHARE = 0.3
"""Minimum fraction of an exact matte that the parser must label as figure."""
_MIN_MAIN_KIND_SHARE = 0.7
"""Minimum fraction of that area that must have a single class: person, animal or vehicle."""


def subjects_of(shot: ShotFootage, mattes: MatteSource) -> list[Prompt]:
    """Return a prompt for the main subject of a shot, if it has one."""
    found = find_subjects(shot.sample_images(SEARCHED_FRAMES), mattes.parts)
    return [prompt.out_of(shot.edges) for prompt in found]


def figures_of(shot: ShotFootage, mattes: MatteSource) -> list[list[Prompt]]:
    """Return prompts for each of the main figures of a shot."""
    images, is_long = shot.sample_images(SEARCHED_FRAMES), len(shot) > _LONG_SHOT_FRAMES
    found = find_subjects(images, mattes.parts, _MAX_FIGURES, is_early=is_long)
    return [[prompt.out_of(shot.edges)] for prompt in found if not prompt.is_box]


def things_of(shot: ShotFootage, mattes: MatteSource) -> list[list[Prompt]]:
    """Return prompts for each of the largest things that stand on the ground of a shot.

    The prompts lie in the middle frame, since a pan soon loses what the first frame shows. This delays the start of sampling.
    """
    images = [*shot.sample_images(SEARCHED_FRAMES).items()]
    frame, image = images[len(images) // 2]
    things = standing_things(frame, mattes.parts(image), _MAX_THINGS)
    return [[prompt.out_of(shot.edges) for prompt in prompts] for prompts in things]


def follow_figures(
    reader: FootageReader,
    device: str,
    *,
    with_things: bool = False,
    with_boards: bool = False,
    with_held: bool = False,
) -> None:
    """Add exact mattes of the main figures to a reader's footage, if SAM is installed. They are computed lazily.

    Args:
        with_things: whether to follow the largest things on the ground too, so that they can hide a fire.
        with_boards: whether to follow a ridden board too, so that it is kept when the ground is replaced.
        with_held: whether to follow what the subject of a portrait holds, so that it is kept when the background is replaced.
    """
    if (network := load_network(device)) is None:
        return
    footage = reader.read(READ_SIDE)
    mattes, pieces = footage.mattes, footage.in_pieces()

    @cache
    def selection_of(shot: ShotFootage) -> _Selection:
        if shot.idle:
            return _Selection()
        is_portrait = mattes.framing(footage.shot_of(shot.first)).is_portrait
        follow = partial(follow_later, reader, shot, network=network)
        things = things_of(shot, mattes) if with_things and not is_portrait else []
        figures = [*map(follow, figures_of(shot, mattes))]
        may_carry = figures and (with_held if is_portrait else with_boards)
        detections = dict(detections_of(reader, shot, network)) if may_carry else {}
        found = carried_things(detections, "portable" if is_portrait else "board")
        carried = [follow([each.prompt]) for each in found[:_MAX_THINGS]]
        jumps = [JumpHeights(pieces, shot, figure.logits) for figure in figures]
        return _Selection(figures, [*map(follow, things)], carried, jumps, is_portrait)

    reader.footage = replace(footage, mattes=FollowedMattes(mattes, pieces, selection_of))


@dataclass(frozen=True)
class _Selection:
    figures: Sequence[PendingObject] = ()
    things: Sequence[PendingObject] = ()
    carried: Sequence[PendingObject] = ()
    jumps: Sequence[JumpHeights] = ()
    is_portrait: bool = False

    @property
    def objects(self) -> list[PendingObject]:
        return [*self.figures, *self.things, *self.carried]


@dataclass(frozen=True, eq=False)
class FollowedMattes(FollowingMattes):
    """Replaces the main figures in the mattes of another source by followed ones."""

    selection_of: Callable[[ShotFootage], _Selection]

    def follow(
        self, images: Iterable[np.ndarray], first: int = 0, tracker: FigureTracker | None = None
    ) -> Iterator[Mattes]:
        buffered: deque[np.ndarray] = deque()

        def read() -> Iterator[np.ndarray]:
            for image in images:
                buffered.append(image)
                yield image

        def merge(row: int, parsed: Mattes) -> Mattes:
            return self._merge(row, parsed, buffered.popleft(), tracker)

        start = first - self.footage.frames.start
        shot, frame = self.footage.locate(start)
        # A single worker keeps the frames in order, which the tracker needs.
        with following_ahead(self.selection_of(shot).objects, frame), ThreadPoolExecutor(1) as pool:
            parsed = self.others.follow(read(), first)
            yield from pool.map(merge, count(start), parsed, buffersize=1)

    def _merge(
        self, row: int, parsed: Mattes, image: np.ndarray, tracker: FigureTracker | None
    ) -> Mattes:
        """Put the followed objects into the mattes of one frame. Their ids are -1, -2 and so on."""
        shot, frame = self.footage.locate(row)
        stage, selection = shot.stage(frame), self.selection_of(shot)
        image = fit_within(image, READ_SIDE)

        def alphas_of(objects: Sequence[PendingObject]) -> list[np.ndarray]:
            framed = stage.with_bars(image)
            return [stage.inside(fitted_matte(each.logits(frame), framed)) for each in objects]

        alphas, parts = alphas_of(selection.figures), parsed.parts
        heights = {-n: jumps.at(frame) for n, jumps in enumerate(selection.jumps, 1)}
        for thing in alphas_of(selection.carried):
            if (owner := _owner_of(thing, alphas)) is not None:
                alphas[owner], parts = _with_carried(alphas[owner], thing, parts)
                heights[-owner - 1] += 0 if selection.is_portrait else _BOARD_HEIGHT
        parts = _open_gaps(parts, alphas, image)
        mattes = _with_exact(parts, alphas, tracker, selection.is_portrait)
        figures = [replace(x, foot=x.foot + heights.get(x.id, 0)) for x in mattes.figures or ()]
        figures += _as_things(alphas_of(selection.things), parsed.parts, -len(alphas) - 1)
        return replace(mattes, figures=tuple(figures), flow=parsed.flow)


def _owner_of(thing: np.ndarray, figures: Sequence[np.ndarray]) -> int | None:
    """Return the index of the figure that holds or rides a thing, or None if none touches it."""
    around = cv2.dilate(thing, np.ones((len(thing) // 40 | 1,) * 2))
    touching = [float((each * around).sum() / (each.sum() + 1)) for each in figures]
    return int(np.argmax(touching)) if any(touching) else None


def _with_carried(
    owner: np.ndarray, thing: np.ndarray, parts: np.ndarray
) -> tuple[np.ndarray, np.ndarray]:
    """Add a thing to its owner's matte, and to the parts as a person. A matte that has lost the owner is replaced."""
    size = parts.shape[2], parts.shape[1]
    alpha = cv2.max(owner, thing) if _is_one_figure(shrink(owner, size), parts) else thing
    small = shrink(thing, size)
    parts = parts * (1 - small)
    parts[PARTS.index("person")] += small
    return alpha, parts


def _as_things(alphas: Sequence[np.ndarray], parts: np.ndarray, first_id: int) -> Iterator[Figure]:
    """Yield a :class:`Figure` for each thing's matte, unless the matte has drifted onto the ground or a figure."""
    others = total_share(parts, *GROUND, *FOREGROUND)
    for number, alpha in enumerate(alphas):
        small = shrink(alpha, others.shape[::-1])
        if alpha.max() > 0.5 and (others * small).sum() < 0.5 * small.sum():
            yield Figure(first_id - number, alpha, lowest_row(alpha), exact_part=THING)


def _open_gaps(parts: np.ndarray, alphas: Sequence[np.ndarray], image: np.ndarray) -> np.ndarray:
    """Turn the holes of exact figures into ground if they have its colour. The parser fills the gap under an arm."""
    covered, ground = _union(alphas, parts), total_share(parts, *GROUND)
    holes = cv2.morphologyEx(covered, cv2.MORPH_BLACKHAT, _GAP_KERNEL)
    # There must be ground beside the hole. Above the ground's far edge, a wall may have its colour.
    holes *= cv2.dilate(ground * (1 - covered), np.ones((1, 2 * len(_GAP_KERNEL) + 1))) > 0.8
    if holes.max() < 0.5:
        return parts
    odds = MAX_LOG_ODDS * (2 * ground * (1 - covered) - 1) * (1 - smoothstep(holes, 0.1, 0.5))
    colours = shrink(image, holes.shape[::-1]).astype(np.float32) / 255
    gaps = holes * smoothstep(blur(colour_evidence(odds, colours), 0.7), 0, 1.5)
    opened = parts * gaps * IS_FIGURE[:, None, None]
    parts = parts - opened
    parts[PARTS.index("ground")] += opened.sum(0)
    return parts


def _union(alphas: Iterable[np.ndarray], parts: np.ndarray) -> np.ndarray:
    """Return the maximum of some alphas, at the size of the parts."""
    small = (shrink(alpha, (parts.shape[2], parts.shape[1])) for alpha in alphas)
    return reduce(np.maximum, small, np.zeros(parts.shape[1:], np.float32))


def _with_exact(
    parts: np.ndarray,
    alphas: Sequence[np.ndarray],
    tracker: FigureTracker | None,
    is_portrait: bool,
) -> Mattes:
    """Replace the parser's figures by exact ones. What the parser sees beside them stays, unless it is a rim or a fragment."""
    size = parts.shape[2], parts.shape[1]
    front = parts[IS_FIGURE].sum(0)
    if is_portrait:
        alphas = [np.maximum(alpha, _fill_holes(alpha, front)) for alpha in alphas]
    visible = [(-number, alpha) for number, alpha in enumerate(alphas, 1) if alpha.max() > 0.5]
    exact = [(number, alpha, shrink(alpha, size)) for number, alpha in visible]
    exact = [each for each in exact if _is_one_figure(each[2], parts)]
    covered = _union((small for *_, small in exact), parts)
    rest = np.maximum(front - covered, 0)
    is_near = cv2.dilate(covered, _RIM_KERNEL, iterations=3) > 0.5
    rest = np.where(is_near, cv2.morphologyEx(rest, cv2.MORPH_OPEN, _RIM_KERNEL), rest)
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
    """Check an exact matte against the parser. It may have drifted onto the scenery, or joined a rider and a horse."""
    kinds = (parts[IS_FIGURE] * alpha).sum((1, 2))
    is_figure = kinds.sum() > _MIN_FIGURE_SHARE * alpha.sum()
    return is_figure and kinds.max() > _MIN_MAIN_KIND_SHARE * kinds.sum()


def _fill_holes(alpha: np.ndarray, front: np.ndarray) -> np.ndarray:
    """Return the inside of a figure, without the holes at glasses and buttons. A gap that the parser sees too stays open."""
    small = shrink(alpha, (front.shape[1], front.shape[0]))
    closed = cv2.morphologyEx(small, cv2.MORPH_CLOSE, _RIM_KERNEL, iterations=4)
    solid = smoothstep(closed * np.maximum(front, small), 0.6, 0.85)
    return cv2.resize(cv2.erode(solid, _RIM_KERNEL), (alpha.shape[1], alpha.shape[0]))


def _find_fragments(
    rest: np.ndarray, exact: Sequence[np.ndarray], person: np.ndarray
) -> np.ndarray:
    """Return where the parser has attached bits of the background to the exact figures, in [0, 1]."""
    labels = label_areas(rest > FIGURE_SHARE)

    def total(values: np.ndarray) -> np.ndarray:
        return np.bincount(labels.ravel(), values.ravel())

    # For each piece, the area of the smallest figure that it touches.
    touched = np.full(labels.max() + 1, np.inf)
    for figure in exact:
        touches = total(cv2.dilate(figure, _RIM_KERNEL, iterations=3) > 0.5) > 0
        touched[touches] = np.minimum(touched[touches], figure.sum())
    is_small = smoothstep(total(np.ones_like(rest)) / (touched + 1), *_FRAGMENT_AREA_RAMP)
    is_not_person = smoothstep(total(rest * person) / (total(rest) + 1e-6), *_FRAGMENT_PERSON_RAMP)
    return (is_small * np.isfinite(touched) * is_not_person)[labels]
