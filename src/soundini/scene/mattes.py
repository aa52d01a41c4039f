"""The mattes of a frame, and where they come from. By default a few frames are parsed, and the flow carries them."""

import hashlib
from collections.abc import Callable, Iterable, Iterator, Sequence
from concurrent.futures import Future, ThreadPoolExecutor
from dataclasses import dataclass, replace
from functools import cache, cached_property
from itertools import islice, pairwise
from pathlib import Path
from threading import Lock
from typing import Protocol
from weakref import WeakKeyDictionary

import cv2
import numpy as np

from soundini.base.boxes import bounds, roi_box
from soundini.base.optical_flow import estimate_flow, inverse_flow
from soundini.base.pixels import flow_ends, grey, lerp, read
from soundini.base.resize import shrink
from soundini.base.store import StoredClip
from soundini.base.threads import one_thread, thread_count
from soundini.models.config import EMBEDDED
from soundini.scene.figures import Figure, FigureTracker, lowest_row
from soundini.scene.framing import Framing
from soundini.scene.ground import CERTAIN, GROUND
from soundini.scene.layers import Layers
from soundini.scene.outlines import Outlines
from soundini.scene.parser import Parser, load_parser
from soundini.scene.parts import FOREGROUND, IS_FIGURE, PARTS, total_share, with_front
from soundini.scene.picture import BLANK, brighten, measure_darkness
from soundini.scene.propagation import Carried, Guesses, carry, mix, propagate
from soundini.scene.shot import ShotFootage
from soundini.scene.stage import Stage

KEYFRAME_STEP = 6
"""Distance in frames between those that are parsed. The others are interpolated."""

READ_AHEAD = 2 * KEYFRAME_STEP
"""Most pictures that are read before the mattes of the first of them are given. Fine mattes and a fade-in each add as many."""

MAX_DIFFERENCE = 0.08
"""Difference in luminance along the optical flow, in [0, 1], at which the confidence in the flow is 0.5."""

LEAST_CONFIDENCE = 0.15
"""Confidence in the worst flow of one frame, so that a place does not flip between two keyframes that both match it badly."""

SAME_SHOT = 0.5
"""Mean confidence below which a frame does not follow from its neighbour."""

JUMP = (0.004, 3.0)
"""The flow loses more at a jump cut than in the frames around it: by this fraction of the frame, and by this factor."""

FLICKER = (1.03, 2.5)
"""Factors between which a change of exposure from one frame to the next is compensated."""

SMALL_FIGURES = 0.2
"""Fraction of the frame up to which figures get a finer flow. Their legs and arms would move with the background."""

MEMORY = 0.55
"""Weight of the keyframe before in a keyframe's probabilities, where the flow is trusted. It bridges the parser's lapses."""

DARK_ODDS = 3.0
"""Factor on the odds of figures in the dark, where the parsers doubt heads and limbs."""

FEW_CELLS = 150
"""Added to both sides of the overlap of figures, so that specks cost no parsing."""

KEPT_BYTES = 48 * 2**20
"""Of parsed frames and flows that stay in memory, so that a region and its edit find them once without a store."""

_Found = tuple[np.ndarray, np.ndarray | None]
"""The parts and the flow of :class:`Mattes`."""


@dataclass(frozen=True, eq=False)
class Mattes:
    """What a picture shows.

    Args:
        parts: probability of each of :data:`~soundini.scene.parts.PARTS` at each place, ``[10, h, w]``.
        figures: None where nothing is known of the other frames; and so are ``outlines``.
        flow: from each place to where it was in the frame before (right, down), ``[h, w, 2]``, if that is known.
        ground_logits: SAM's outline of the ground, of any size, if it was followed.
    """

    parts: np.ndarray
    figures: tuple[Figure, ...] | None = None
    outlines: Outlines | None = None
    flow: np.ndarray | None = None
    ground_logits: np.ndarray | None = None

    @classmethod
    def of_empty_land(
        cls, figures: Sequence[Figure], horizon: float, size: tuple[int, ...]
    ) -> Mattes:
        """Put exact figures between a sky and a ground that meet at some share of the height."""
        parts = np.zeros((len(PARTS), *size), np.float32)
        row = round(horizon * size[0])
        parts[PARTS.index("sky"), :row] = parts[PARTS.index("ground"), row:] = 1
        for each in figures:
            parts *= 1 - (alpha := shrink(each.alpha, (size[1], size[0])))
            parts[PARTS.index(each.exact_part)] += alpha
        return cls(parts, tuple(figures))

    def layers(self, picture: np.ndarray) -> Layers:
        """Enlarge them to their picture, which is in [0, 1] and of any size."""
        return Layers(self.parts, picture, self.figures, self.outlines, self.ground_logits)

    def relabel(self, matte: np.ndarray, part: str) -> Mattes:
        """Take all that a matte covers for one part, whatever the parser saw there."""

        def inside(field: np.ndarray) -> np.ndarray:
            return shrink(matte, field.shape[::-1])

        def outlines(names: tuple[str, ...]) -> np.ndarray | None:
            old = self.outlines and self.outlines(names)
            if old is None:
                return matte if part in names else None
            return lerp(old, float(part in names), inside(old))

        parts = self.parts * (1 - inside(self.parts[0]))
        parts[PARTS.index(part)] += inside(parts[0])
        figures = self.figures and tuple(
            replace(each, alpha=each.alpha * (1 - inside(each.alpha))) for each in self.figures
        )
        if (logits := self.ground_logits) is not None:
            logits = lerp(logits, CERTAIN if part in GROUND else -CERTAIN, inside(logits))
        return Mattes(parts, figures, self.outlines and outlines, self.flow, logits)

    def with_figure(self, alpha: np.ndarray) -> Mattes:
        """Make an exact figure of a matte. It counts as an animal."""
        mattes = self.relabel(alpha, "animal")
        figure = Figure(0, alpha, lowest_row(alpha), exact_part="animal")
        return replace(mattes, figures=(*(mattes.figures or ()), figure))

    def with_scenery(self, picture: np.ndarray, other: Mattes, neighbour: np.ndarray) -> Mattes:
        """Take all but the figures from the mattes of a neighbouring picture, where the flow is trusted."""
        size = self.parts.shape[:0:-1]
        here, there = (grey(shrink(each, size)) for each in (neighbour, picture))
        carried = _Warp(here, there, estimate_flow(there, here, "coarse"))(Carried(other.parts))
        parts = lerp(self.parts, carried.matte, carried.confidence)
        parts = with_front(parts, total_share(self.parts, *FOREGROUND))
        parts[IS_FIGURE] = self.parts[IS_FIGURE]
        return replace(self, parts=parts)

    def levelled(self, stage: Stage) -> Mattes:
        """Turn them as the picture is turned for drawing."""
        return self if stage.room == 1 else replace(self.mapped(stage.levelled), flow=None)

    def mapped(self, change: Callable[[np.ndarray], np.ndarray]) -> Mattes:
        """Change all fields but the flow by a function that takes any size. A figure's foot moves with its lowest row."""

        def changed(figure: Figure) -> Figure:
            alpha = change(figure.alpha)
            return replace(
                figure, alpha=alpha, foot=figure.foot + lowest_row(alpha) - lowest_row(figure.alpha)
            )

        def outlines(names: tuple[str, ...]) -> np.ndarray | None:
            old = self.outlines and self.outlines(names)
            return None if old is None else change(old)

        parts = np.stack([change(part) for part in self.parts])
        figures = self.figures and tuple(map(changed, self.figures))
        logits = None if self.ground_logits is None else change(self.ground_logits)
        return Mattes(parts, figures, self.outlines and outlines, self.flow, logits)


class MatteSource(Protocol):
    """Finds what pictures show. They are ``uint8 [H, W, 3]``."""

    @property
    def parser(self) -> Parser: ...

    def parts(self, picture: np.ndarray) -> np.ndarray:
        """Return :attr:`Mattes.parts` of one picture."""
        ...

    def framing(self, shot: ShotFootage) -> Framing: ...

    def follow(
        self, pictures: Iterable[np.ndarray], first: int = 0, tracker: FigureTracker | None = None
    ) -> Iterator[Mattes]:
        """Yield the mattes of successive frames, without flicker.

        Args:
            first: number of the first picture in the video.
            tracker: knows the figures of the shot so far. Without it, none are looked for.
        """
        ...


@dataclass(frozen=True)
class SizedFrame:
    """A frame as it was read, the network's well exposed input, and its luminance at the size of the output; ``uint8``."""

    source: np.ndarray
    picture: np.ndarray
    light: np.ndarray

    @cached_property
    def exposed(self) -> np.ndarray:
        return brighten(self.source)

    @cached_property
    def darkness(self) -> float:
        return measure_darkness(self.source)


Correct = Callable[[SizedFrame, np.ndarray, Sequence[Carried]], np.ndarray]
"""Returns the parts of a frame between keyframes, given the mix of what is carried there from both, and each of these."""


class ParsedMattes[ParserT: Parser]:
    """The default :class:`MatteSource`, which needs no torch.

    Only keyframes are parsed: frames 5, 11, 17 and so on, and the first and the last. The flow from frame to frame carries
    their probabilities to the others from both sides, and on into the next keyframe. Fast figures get a keyframe between.
    A jump cut gets one on each side.

    Attributes:
        agreement: overlap of the figures that are carried from two keyframes to their middle, below which that is corrected.
        least_gap: frames that have to lie between the two for that.
    """

    step = KEYFRAME_STEP
    agreement = 0.6
    least_gap = 3

    def __init__(self, parser: ParserT, stored: StoredClip | None = None) -> None:
        self.parser = parser
        self._stored = stored
        self._known: dict[bytes, np.ndarray] = {}
        self._framings: WeakKeyDictionary[ShotFootage, Framing] = WeakKeyDictionary()
        self._lock = Lock()

    def parts(self, picture: np.ndarray) -> np.ndarray:
        return self.parse(self._frame(picture))

    def framing(self, shot: ShotFootage, *, is_tabletop: bool = False) -> Framing:
        if shot not in self._framings:
            glimpses = [self.parts(shot.picture(n)) for n in shot.views]
            self._framings[shot] = Framing.of(glimpses, is_tabletop=is_tabletop)
        return self._framings[shot]

    def follow(
        self, pictures: Iterable[np.ndarray], first: int = 0, tracker: FigureTracker | None = None
    ) -> Iterator[Mattes]:
        for parts, flow in self._along(pictures, first):
            figures = tracker and tracker.figures(total_share(parts, *FOREGROUND))
            yield Mattes(parts, figures, flow=flow)

    def parse(self, frame: SizedFrame) -> np.ndarray:
        with self._lock:
            parts = self.once([frame.picture], lambda: self.parser.parse_resized(frame.picture))
        if frame.darkness:
            parts[IS_FIGURE] *= DARK_ODDS**frame.darkness
            parts /= parts.sum(0)
        return parts

    def keyframe(self, frame: SizedFrame, before: Carried | None = None) -> np.ndarray:
        """Return the parts of a keyframe, given what is carried there from the one before."""
        parsed = self.parse(frame)
        return lerp(parsed, before.matte, MEMORY * before.confidence) if before else parsed

    def corrector(self, *ends: tuple[SizedFrame, np.ndarray]) -> Correct:
        """Return what corrects the frames between two keyframes, which come with their parts."""
        return lambda frame, _, guesses: self.keyframe(frame, guesses[0])

    def once(self, inputs: Sequence[np.ndarray], compute: Callable[[], np.ndarray]) -> np.ndarray:
        """Compute an array, unless it is known for the same inputs. It is rounded to half precision either way."""
        digest = hashlib.blake2b()
        for each in inputs:
            digest.update(repr(each.shape).encode() + each.tobytes())
        key = digest.digest()
        if (values := self._known.get(key)) is None:
            if found := self._stored and self._stored.load(key):
                values = found[0]["values"]
            else:
                values = compute().astype(np.float16)
                if self._stored:
                    self._stored.save(key, {"values": values})
            known = [*self._known.items(), (key, values)]
            later = np.cumsum([each.nbytes for _, each in known[::-1]])
            most = KEPT_BYTES / 8 if self._stored else KEPT_BYTES
            self._known = dict(known[np.count_nonzero(later > most) :])
        return values.astype(np.float32)

    def _frame(self, picture: np.ndarray) -> SizedFrame:
        size = self.parser.input_size(picture)
        small = shrink(brighten(shrink(picture, min(size, (picture.shape[1], len(picture))))), size)
        return SizedFrame(picture, small, grey(shrink(small, self.parser.output_size(picture))))

    def _along(self, pictures: Iterable[np.ndarray], first: int) -> Iterator[_Found]:
        """Work on one group of frames in other threads, while the caller works on the group before."""
        with one_thread(), ThreadPoolExecutor(thread_count()) as pool:
            groups = groups_of(map(self._frame, pictures), first, self.step)
            if not (frames := next(groups, None)):
                return
            yield (parts := self.keyframe(frames[0])), None
            begun: Future[list[_Found]] | None = None
            for group in groups:
                frames = [frames[-1], *group]
                reached = pool.submit(self._reach, parts, frames)
                yield from begun.result() if begun else ()
                parts, between = reached.result()
                begun = pool.submit(between)
            yield from begun.result() if begun else ()

    def _reach(
        self, first: np.ndarray, frames: list[SizedFrame]
    ) -> tuple[np.ndarray, Callable[[], list[_Found]]]:
        """Parse the keyframe that ends some frames, given the parts of the one that begins them.

        Returns:
            The parts of the last, and the work that is left: to find what is in all frames after the first.
        """
        if all(np.array_equal(each.picture, frames[0].picture) for each in frames):
            return first, lambda: [(first, None)] * (len(frames) - 1)
        lights = [frame.light for frame in frames]
        ends = (total_share(self.parse(frames[end]), *FOREGROUND) > 0.5 for end in (0, -1))
        figures = np.logical_or(*ends)
        flows = self.once([*lights, figures], lambda: _flows(lights, figures))

        @cache
        def warp(here: int, there: int) -> _Warp:
            flow = flows[here] if there > here else inverse_flow(flows[there])
            return _Warp(lights[here], lights[there], flow)

        def move(carried: Carried, here: int, there: int) -> Carried:
            return warp(here, there)(carried)

        def find_keyframe(rows: Sequence[int], guesses: Guesses) -> tuple[int, np.ndarray] | None:
            """Parse a frame that resembles neither keyframe, or correct the middle if the flow has lost heads and legs."""
            for place, (earlier, later) in enumerate(guesses, 1):
                if not np.all(earlier.confidence + later.confidence):
                    return place, self.keyframe(frames[rows[place]], earlier)
            place = len(guesses) // 2 + 1
            both = guesses[place - 1]
            if len(guesses) < self.least_gap or _overlap(*both) >= self.agreement:
                return None
            return place, correct(frames[rows[place]], mix(*both, place / (len(rows) - 1)), both)

        rows = range(len(frames))
        jump = _find_jump([warp(*pair).lost for pair in pairwise(rows)])
        # The frame beside a blank one is the faintest of a fade, and the worst to parse.
        if jump and not warp(jump - 1, jump).borders_blank:
            _, before = self._reach(first, frames[:jump])
            fresh = self.keyframe(frames[jump])
            last, after = self._reach(fresh, frames[jump:])
            return last, lambda: [*before(), (fresh, None), *after()]
        forwards = list(carry(first, rows, move))
        last = self.keyframe(frames[-1], forwards[-1])
        correct = self.corrector((frames[0], first), (frames[-1], last))
        between = propagate(forwards, last, rows, move, find_keyframe)
        return last, lambda: list(zip([*between, last], flows, strict=True))


def groups_of[FrameT](
    frames: Iterable[FrameT], first: int, step: int = KEYFRAME_STEP
) -> Iterator[list[FrameT]]:
    """Split frames into groups that end with a keyframe, given the number of the first."""
    stream = iter(frames)
    count = 1
    while group := list(islice(stream, count)):
        yield group
        first += len(group)
        count = step - first % step


def _find_jump(lost: Sequence[float]) -> int | None:
    """Return the first frame after a jump cut, given the fraction of each frame but the first that the flow loses."""
    least, factor = JUMP
    for step, own in enumerate(lost):
        around = [*lost[max(0, step - 3) : step], *lost[step + 1 : step + 4]]
        if around and own > least + factor * max(around):
            return step + 1
    return None


def _overlap(*guesses: Carried) -> float:
    one, other = (total_share(each.matte, *FOREGROUND) > 0.5 for each in guesses)
    return ((one & other).sum() + FEW_CELLS) / ((one | other).sum() + FEW_CELLS)


def _flows(lights: Sequence[np.ndarray], figures: np.ndarray) -> np.ndarray:
    """Return the flow from each frame to the one before. It is finer around figures, if they are small."""
    box = bounds(figures) if figures.mean() < SMALL_FIGURES else None
    window = box and roi_box(box, figures.shape, pad=0.15, min_size=32).within(figures.shape)
    flows = np.zeros((len(lights) - 1, *lights[0].shape, 2), np.float32)
    for flow, (before, light) in zip(flows, pairwise(lights), strict=True):
        if not np.array_equal(before, light):
            before = _match_exposure(before, light)
            flow[:] = estimate_flow(light, before, "coarse")
            if window:
                flow[window] = estimate_flow(light[window], before[window], "quick")
    return flows


def _match_exposure(light: np.ndarray, other: np.ndarray) -> np.ndarray:
    """Give a frame's luminance the exposure of its neighbour, so that a flicker is neither motion nor a cut."""
    ratios = (other[::6, ::6] + 1.0) / (light[::6, ::6] + 1.0)
    gain = float(np.sort(ratios, None)[ratios.size // 2])
    least, most = FLICKER
    return cv2.convertScaleAbs(light, alpha=gain) if least < max(gain, 1 / gain) < most else light


class _Warp:
    """Moves probabilities from one frame to its neighbour, by the flow back from there. Across a cut, the confidence is 0."""

    def __init__(self, here: np.ndarray, there: np.ndarray, flow: np.ndarray) -> None:
        self._places = y, x = flow_ends(flow)
        difference = (
            cv2.absdiff(_match_exposure(read(here, y, x), there), there).astype(np.float32) / 255
        )
        match = np.clip(1.5 - cv2.blur(difference, (5, 5)) / MAX_DIFFERENCE, 0, 1)
        self.lost = 1 - float(match.mean())
        match[(x < -0.5) | (y < -0.5) | (x > here.shape[1] - 0.5) | (y > len(here) - 0.5)] = 0
        self.borders_blank = sum(cv2.meanStdDev(x)[1].item() < BLANK for x in (here, there)) == 1
        follows = match.mean() > SAME_SHOT and not self.borders_blank
        self._confidence = lerp(LEAST_CONFIDENCE, 1, match) * follows

    def __call__(self, carried: Carried) -> Carried:
        confidence = np.full_like(self._confidence, carried.confidence)
        # OpenCV warps four channels nearly as fast as one, and faster than three.
        fields = [confidence, *carried.matte, confidence]
        packs = (cv2.merge(fields[start : start + 4]) for start in range(0, len(fields), 4))
        moved = [field for pack in packs for field in cv2.split(read(pack, *self._places))]
        return Carried(np.stack(moved[1:-1]), moved[0] * self._confidence)


def matte_source(models: str = EMBEDDED, video: Path | None = None) -> ParsedMattes:
    """Return the mattes by the parser of a pack. What is found in the frames of a file is kept in the store."""
    parser = load_parser(models)
    return ParsedMattes(parser, video and StoredClip(video, parser.fingerprint))
