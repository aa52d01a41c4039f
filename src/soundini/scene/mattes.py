"""Define the mattes of a frame, and compute them for a shot: segment a few keyframes, and warp the results along the flow.

The *parts* of a frame are the scene parser's classes, such as sky and ground. A *figure* is a person, an animal or a vehicle.
:class:`ParsedMattes` is the default :class:`MatteSource`. Fine mattes and the sources that use SAM build on it.
"""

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
from soundini.scene.exposure import brighten, measure_darkness
from soundini.scene.figures import Figure, FigureTracker, lowest_row
from soundini.scene.framing import Framing
from soundini.scene.ground import GROUND, MAX_LOG_ODDS
from soundini.scene.layers import Layers
from soundini.scene.outlines import Outlines
from soundini.scene.parser import Parser, load_parser
from soundini.scene.parts import FOREGROUND, IS_FIGURE, PARTS, total_share, with_front
from soundini.scene.postproduction import BLANK_DEVIATION
from soundini.scene.propagation import Carried, Guesses, carry, mix, propagate
from soundini.scene.shot import ShotFootage
from soundini.scene.stage import Stage

KEYFRAME_STEP = 6
"""Interval in frames between the keyframes, which the parser segments."""
READ_AHEAD = 2 * KEYFRAME_STEP
"""Maximum number of frames that are buffered before mattes are yielded. Fine mattes and a fade-in each buffer as many again."""

_HALF_CONFIDENCE_DIFFERENCE = 0.08
"""Difference in luminance along the optical flow, in [0, 1], at which the confidence in the flow is 0.5."""
_MIN_CONFIDENCE = 0.15
"""Without this floor, a pixel would flip between two keyframes that both match it badly."""
_SAME_SHOT_CONFIDENCE = 0.5
"""Minimum mean confidence for two neighbouring frames to be treated as continuous."""
_JUMP_MIN_LOSS = 0.004
"""At a jump cut, the unmatched fraction of the frame exceeds this plus ``_JUMP_LOSS_FACTOR`` times that of nearby frames."""
_JUMP_LOSS_FACTOR = 3.0
_FLICKER_GAIN_RANGE = (1.03, 2.5)
"""Range of the frame-to-frame exposure gains that are compensated as flicker."""
_SMALL_FIGURES_AREA = 0.2
"""Figures below this fraction of the frame get a finer flow. Otherwise their limbs would move with the background."""
_PREVIOUS_KEYFRAME_WEIGHT = 0.55
"""Weight of the previous keyframe in the next, where the flow is trusted. It smooths over the parser's dropouts."""
_DARK_ODDS_FACTOR = 3.0
"""Factor on the odds of figures in the dark, where the parsers give heads and limbs low probabilities."""
_SPECK_AREA = 150
"""Pixels added to both the intersection and the union of figures, so that specks do not trigger extra parsing."""
_SPECK_SHARE = 0.07
"""The same for a patch of the frame, as a fraction of its area."""
_MIN_PATCH_IOU = 0.6
_CACHE_BYTES = 48 * 2**20
"""Size of the memory cache of parsed frames and flows. With it, masking and editing share them even without a disk cache."""

_PartsAndFlow = tuple[np.ndarray, np.ndarray | None]


@dataclass(frozen=True, eq=False)
class Mattes:
    """The analysis of one frame, at a small size.

    Args:
        parts: probability of each of :data:`~soundini.scene.parts.PARTS` at each pixel, ``[10, h, w]``.
        figures, outlines: None for a frame that was parsed without its neighbours.
        flow: from each pixel to where it was in the frame before (right, down), ``[h, w, 2]``, if that is known.
        ground_logits: SAM's outline of the ground, of any size, if it was tracked.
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
        """Build the mattes of a scene with only sky, ground and the given figures. ``horizon`` is a fraction of the height."""
        parts = np.zeros((len(PARTS), *size), np.float32)
        row = round(horizon * size[0])
        parts[PARTS.index("sky"), :row] = parts[PARTS.index("ground"), row:] = 1
        for each in figures:
            parts *= 1 - (alpha := shrink(each.alpha, (size[1], size[0])))
            parts[PARTS.index(each.exact_part)] += alpha
        return cls(parts, tuple(figures))

    def layers(self, image: np.ndarray) -> Layers:
        """Enlarge the mattes to their image, which is in [0, 1] and of any size."""
        return Layers(self.parts, image, self.figures, self.outlines, self.ground_logits)

    def relabel(self, matte: np.ndarray, part: str) -> Mattes:
        """Assign every pixel under a matte to one part, overriding the parser."""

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
            logits = lerp(logits, MAX_LOG_ODDS if part in GROUND else -MAX_LOG_ODDS, inside(logits))
        return Mattes(parts, figures, self.outlines and outlines, self.flow, logits)

    def with_figure(self, alpha: np.ndarray) -> Mattes:
        """Add a figure with an exact matte, and label it as an animal."""
        mattes = self.relabel(alpha, "animal")
        figure = Figure(0, alpha, lowest_row(alpha), exact_part="animal")
        return replace(mattes, figures=(*(mattes.figures or ()), figure))

    def with_scenery_of(self, other: Mattes, image: np.ndarray, neighbour: np.ndarray) -> Mattes:
        """Take everything but the figures from the mattes of a neighbouring frame, where the flow is trusted."""
        size = self.parts.shape[:0:-1]
        here, there = (grey(shrink(each, size)) for each in (neighbour, image))
        carried = _Warp(here, there, estimate_flow(there, here, "coarse"))(Carried(other.parts))
        parts = lerp(self.parts, carried.matte, carried.confidence)
        parts = with_front(parts, total_share(self.parts, *FOREGROUND))
        parts[IS_FIGURE] = self.parts[IS_FIGURE]
        return replace(self, parts=parts)

    def levelled(self, stage: Stage) -> Mattes:
        """Undo the camera's roll in the mattes, as the stage does in the frame."""
        return self if stage.room == 1 else replace(self.mapped(stage.levelled), flow=None)

    def mapped(self, change: Callable[[np.ndarray], np.ndarray]) -> Mattes:
        """Apply an image transform, which must accept any size, to all fields but the flow. Feet move with the lowest rows."""

        def changed(figure: Figure) -> Figure:
            alpha = change(figure.alpha)
            foot = figure.foot + lowest_row(alpha) - lowest_row(figure.alpha)
            return replace(figure, alpha=alpha, foot=foot)

        def outlines(names: tuple[str, ...]) -> np.ndarray | None:
            old = self.outlines and self.outlines(names)
            return None if old is None else change(old)

        parts = np.stack([change(part) for part in self.parts])
        figures = self.figures and tuple(map(changed, self.figures))
        logits = None if self.ground_logits is None else change(self.ground_logits)
        return Mattes(parts, figures, self.outlines and outlines, self.flow, logits)


class MatteSource(Protocol):
    """Finds the mattes of frames, which are ``uint8 [H, W, 3]``."""

    @property
    def parser(self) -> Parser: ...

    def parts(self, image: np.ndarray) -> np.ndarray:
        """Return :attr:`Mattes.parts` of one image."""
        ...

    def framing(self, shot: ShotFootage) -> Framing: ...

    def follow(
        self, images: Iterable[np.ndarray], first: int = 0, tracker: FigureTracker | None = None
    ) -> Iterator[Mattes]:
        """Yield the mattes of successive frames, without flicker.

        Args:
            first: number of the first image in the video.
            tracker: keeps the figures' identities through the shot. Without a tracker, the foreground is not split into figures.
        """
        ...


@dataclass(frozen=True)
class SizedFrame:
    """A frame in three ``uint8`` versions: as read, brightened at the parser's input size, and grey at its output size."""

    source: np.ndarray
    resized: np.ndarray
    light: np.ndarray

    @cached_property
    def exposed(self) -> np.ndarray:
        return brighten(self.source)

    @cached_property
    def darkness(self) -> float:
        return measure_darkness(self.source)


Correct = Callable[[SizedFrame, np.ndarray, Sequence[Carried]], np.ndarray]
"""Corrects the parts of a frame between two keyframes, given the mix of the two warped keyframes, and each of them."""


class ParsedMattes[ParserT: Parser]:
    """The default :class:`MatteSource`, which needs no torch.

    Only keyframes are parsed: frames 5, 11, 17 and so on, and the first and the last. The optical flow carries their
    probabilities to the other frames from both sides, and on into the next keyframe. A jump cut gets a keyframe on each side.

    The small parser finds a patterned floor only in patches, and can lose a pale figure on a pale ground for a few frames.

    Attributes:
        min_iou: the middle frame is corrected if the figures warped there from the two keyframes have a lower IoU.
    """

    step = KEYFRAME_STEP
    min_iou = 0.6

    def __init__(self, parser: ParserT, stored: StoredClip | None = None) -> None:
        self.parser = parser
        self._stored = stored
        self._cache: dict[bytes, np.ndarray] = {}
        self._framings: WeakKeyDictionary[ShotFootage, Framing] = WeakKeyDictionary()
        self._lock = Lock()

    def parts(self, image: np.ndarray) -> np.ndarray:
        return self.parse(self._frame(image))

    def framing(self, shot: ShotFootage, *, is_tabletop: bool = False) -> Framing:
        if shot not in self._framings:
            parsed_views = [self.parts(shot.picture(n)) for n in shot.views]
            self._framings[shot] = Framing.of(parsed_views, is_tabletop=is_tabletop)
        return self._framings[shot]

    def follow(
        self, images: Iterable[np.ndarray], first: int = 0, tracker: FigureTracker | None = None
    ) -> Iterator[Mattes]:
        for parts, flow in self._parse_frames(images, first):
            figures = tracker and tracker.figures(total_share(parts, *FOREGROUND))
            yield Mattes(parts, figures, flow=flow)

    def parse(self, frame: SizedFrame) -> np.ndarray:
        image = frame.resized
        with self._lock:
            parts = self.compute_once([image], lambda: self.parser.parse_resized(image))
        if frame.darkness:
            parts[IS_FIGURE] *= _DARK_ODDS_FACTOR**frame.darkness
            parts /= parts.sum(0)
        return parts

    def keyframe(self, frame: SizedFrame, before: Carried | None = None) -> np.ndarray:
        """Return the parts of a keyframe, blended with ``before``, the previous keyframe warped to this frame."""
        parsed = self.parse(frame)
        if before is None:
            return parsed
        return lerp(parsed, before.matte, _PREVIOUS_KEYFRAME_WEIGHT * before.confidence)

    def corrector(self, *ends: tuple[SizedFrame, np.ndarray]) -> Correct:
        """Return a function that corrects the frames between two keyframes, given each keyframe with its parts."""
        return lambda frame, _, guesses: self.keyframe(frame, guesses[0])

    def compute_once(
        self, inputs: Sequence[np.ndarray], compute: Callable[[], np.ndarray]
    ) -> np.ndarray:
        """Compute an array, or load it from the memory or disk cache under a hash of ``inputs``. It is rounded to ``float16``."""
        digest = hashlib.blake2b()
        for each in inputs:
            digest.update(repr(each.shape).encode() + each.tobytes())
        key = digest.digest()
        if (values := self._cache.get(key)) is None:
            if found := self._stored and self._stored.load(key):
                values = found[0]["values"]
            else:
                values = compute().astype(np.float16)
                if self._stored:
                    self._stored.save(key, {"values": values})
            # Other threads read the cache, so it is replaced and not changed.
            entries = [*self._cache.items(), (key, values)]
            newest_bytes = np.cumsum([each.nbytes for _, each in entries[::-1]])
            limit = _CACHE_BYTES / 8 if self._stored else _CACHE_BYTES
            self._cache = dict(entries[np.count_nonzero(newest_bytes > limit) :])
        return values.astype(np.float32)

    def _frame(self, image: np.ndarray) -> SizedFrame:
        size = self.parser.input_size(image)
        small = shrink(brighten(shrink(image, min(size, (image.shape[1], len(image))))), size)
        return SizedFrame(image, small, grey(shrink(small, self.parser.output_size(image))))

    def _parse_frames(self, images: Iterable[np.ndarray], first: int) -> Iterator[_PartsAndFlow]:
        """Parse one group of frames in other threads, while the caller works on the previous group."""
        with one_thread(), ThreadPoolExecutor(thread_count()) as pool:
            groups = groups_of(map(self._frame, images), first, self.step)
            if not (frames := next(groups, None)):
                return
            yield (parts := self.keyframe(frames[0])), None
            previous: Future[list[_PartsAndFlow]] | None = None
            for group in groups:
                frames = [frames[-1], *group]
                parsing = pool.submit(self._parse_group, parts, frames)
                yield from previous.result() if previous else ()
                parts, interpolate = parsing.result()
                previous = pool.submit(interpolate)
            yield from previous.result() if previous else ()

    def _parse_group(
        self, first: np.ndarray, frames: list[SizedFrame]
    ) -> tuple[np.ndarray, Callable[[], list[_PartsAndFlow]]]:
        """Parse the keyframe at the end of a group of frames, given the parts of the keyframe at its start.

        Returns:
            The parts of the last frame, and a function that returns the parts and the flow of all frames after the first.
        """
        if all(np.array_equal(each.resized, frames[0].resized) for each in frames):
            return first, lambda: [(first, None)] * (len(frames) - 1)
        lights = [frame.light for frame in frames]
        ends = (total_share(self.parse(frames[end]), *FOREGROUND) > 0.5 for end in (0, -1))
        figures = np.logical_or(*ends)
        flows = self.compute_once([*lights, figures], lambda: _flows(lights, figures))

        @cache
        def warp(here: int, there: int) -> _Warp:
            flow = flows[here] if there > here else inverse_flow(flows[there])
            return _Warp(lights[here], lights[there], flow)

        def move(carried: Carried, here: int, there: int) -> Carried:
            return warp(here, there)(carried)

        def find_keyframe(rows: Sequence[int], guesses: Guesses) -> tuple[int, np.ndarray] | None:
            """Parse a frame that resembles neither keyframe, or correct the middle if the flow has lost heads and legs."""
            for index, (earlier, later) in enumerate(guesses, 1):
                if not np.all(earlier.confidence + later.confidence):
                    return index, self.keyframe(frames[rows[index]], earlier)
            index = len(guesses) // 2 + 1
            both = guesses[index - 1]
            if _agree(both, self.min_iou):
                return None
            return index, correct(frames[rows[index]], mix(*both, index / (len(rows) - 1)), both)

        rows = range(len(frames))
        jump = _find_jump([warp(*pair).lost for pair in pairwise(rows)])
        # The frame beside a blank one is the faintest of a fade, and the worst to parse.
        if jump and not warp(jump - 1, jump).borders_blank:
            _, before = self._parse_group(first, frames[:jump])
            fresh = self.keyframe(frames[jump])
            last, after = self._parse_group(fresh, frames[jump:])
            return last, lambda: [*before(), (fresh, None), *after()]
        forwards = list(carry(first, rows, move))
        last = self.keyframe(frames[-1], forwards[-1])
        correct = self.corrector((frames[0], first), (frames[-1], last))
        between = propagate(forwards, last, rows, move, find_keyframe)
        return last, lambda: list(zip([*between, last], flows, strict=True))


def groups_of[FrameT](
    frames: Iterable[FrameT], first: int, step: int = KEYFRAME_STEP
) -> Iterator[list[FrameT]]:
    """Split frames into groups that end with a keyframe, given the number of the first frame."""
    stream = iter(frames)
    count = 1
    while group := list(islice(stream, count)):
        yield group
        first += len(group)
        count = step - first % step


def _find_jump(losses: Sequence[float]) -> int | None:
    """Return the first frame after a jump cut, given the fraction of the frame that the flow fails to match in each step."""
    for step, loss in enumerate(losses):
        around = [*losses[max(0, step - 3) : step], *losses[step + 1 : step + 4]]
        if around and loss > _JUMP_MIN_LOSS + _JUMP_LOSS_FACTOR * max(around):
            return step + 1
    return None


def _agree(guesses: Sequence[Carried], min_iou: float) -> bool:
    """Compare the figures of two guesses, as a whole and in every patch. Beside a crowd, a lost leg hardly changes the whole."""
    earlier, later = (total_share(each.matte, *FOREGROUND) > 0.5 for each in guesses)
    both, either = earlier & later, earlier | later
    if (both.sum() + _SPECK_AREA) / (either.sum() + _SPECK_AREA) < min_iou:
        return False
    patch = (min(both.shape) // 3 + 1,) * 2
    both, either = (cv2.blur(x.astype(np.float32), patch) + _SPECK_SHARE for x in (both, either))
    return bool((both / either).min() >= _MIN_PATCH_IOU)


def _flows(lights: Sequence[np.ndarray], figures: np.ndarray) -> np.ndarray:
    """Return the flow from each frame to the one before. It is finer around figures, if they are small."""
    box = bounds(figures) if figures.mean() < _SMALL_FIGURES_AREA else None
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
    """Scale a frame's luminance to its neighbour's exposure, so that flicker is not mistaken for motion or a cut."""
    ratios = (other[::6, ::6] + 1.0) / (light[::6, ::6] + 1.0)
    gain = float(np.sort(ratios, None)[ratios.size // 2])
    low, high = _FLICKER_GAIN_RANGE
    return cv2.convertScaleAbs(light, alpha=gain) if low < max(gain, 1 / gain) < high else light


class _Warp:
    """Warps probabilities from frame ``here`` to frame ``there``, given the backward flow. Across a cut, the confidence is 0."""

    def __init__(self, here: np.ndarray, there: np.ndarray, flow: np.ndarray) -> None:
        self._places = y, x = flow_ends(flow)
        warped = _match_exposure(read(here, y, x), there)
        difference = cv2.absdiff(warped, there).astype(np.float32) / 255
        match = np.clip(1.5 - cv2.blur(difference, (5, 5)) / _HALF_CONFIDENCE_DIFFERENCE, 0, 1)
        self.lost = 1 - float(match.mean())
        match[(x < -0.5) | (y < -0.5) | (x > here.shape[1] - 0.5) | (y > len(here) - 0.5)] = 0
        was_blank, is_blank = (cv2.meanStdDev(x)[1].item() < BLANK_DEVIATION for x in (here, there))
        self.borders_blank = was_blank != is_blank
        follows = match.mean() > _SAME_SHOT_CONFIDENCE and not self.borders_blank
        self._confidence = lerp(_MIN_CONFIDENCE, 1, match) * follows

    def __call__(self, carried: Carried) -> Carried:
        confidence = np.full_like(self._confidence, carried.confidence)
        # OpenCV warps four channels nearly as fast as one, and faster than three.
        fields = [confidence, *carried.matte, confidence]
        packs = (cv2.merge(fields[start : start + 4]) for start in range(0, len(fields), 4))
        moved = [field for pack in packs for field in cv2.split(read(pack, *self._places))]
        return Carried(np.stack(moved[1:-1]), moved[0] * self._confidence)


def matte_source(models: str = EMBEDDED, video: Path | None = None) -> ParsedMattes:
    """Return the default matte source, with the parser of a model pack. Results for a ``video`` file are cached on disk."""
    parser = load_parser(models)
    return ParsedMattes(parser, video and StoredClip(video, parser.fingerprint))
