"""The mattes of a frame, and where they come from. By default a few frames are parsed, and the flow carries them."""

from __future__ import annotations

import hashlib
from collections.abc import Callable, Iterable, Iterator
from concurrent.futures import Future, ThreadPoolExecutor
from dataclasses import dataclass, replace
from functools import partial
from itertools import islice, pairwise
from threading import Lock
from typing import Protocol, TypeVar

import cv2
import numpy as np

from soundini.base.boxes import bounds, roi_box
from soundini.base.pixels import flow_ends, lerp, read
from soundini.base.resize import shrink
from soundini.base.threads import one_thread, thread_count
from soundini.models.config import EMBEDDED
from soundini.scene.figures import Figure, FigureTracker, lowest_row
from soundini.scene.layers import FOREGROUND, total_share
from soundini.scene.parser import SceneParser, input_size, load_parser
from soundini.scene.stage import Stage
from soundini.scene.store import StoredClip
from soundini.scene.tracking import inverse_flow

KEYFRAME_STEP = 6
"""Distance in frames between those that are parsed. The others are interpolated."""

READ_AHEAD = 2 * KEYFRAME_STEP
"""Most pictures that are read before the mattes of the first of them are given."""

MAX_DIFFERENCE = 0.08
"""Difference in luminance along the optical flow, in [0, 1], at which the confidence in the flow is 0.5."""

LEAST_TRUST = 0.15
"""Confidence in the worst flow of one frame, so that a place does not flip between two keyframes that both match it badly."""

SAME_SHOT = 0.5
"""Mean confidence below which a frame does not follow from its neighbour."""

SMALL_FIGURES = 0.2
"""Fraction of the frame up to which figures get a finer flow. Their legs and arms would move with the background."""

MEMORY = 0.55
"""Weight of the keyframe before in a keyframe's shares, where the flow is trusted. It bridges the parser's lapses."""

AGREEMENT = 0.6
"""Overlap of the figures that the flow carries from two keyframes to their middle, below which that is parsed too."""

FEW_CELLS = 150
"""Added to both sides of that overlap, so that specks cost no parsing."""

KEPT_KEYFRAMES = 48
"""Parsed frames that are remembered, so that a region and the effects in it parse a short clip once."""

FrameT = TypeVar("FrameT")
_Carried = tuple[np.ndarray, np.ndarray]
"""Shares that the flow has carried to another frame, and the confidence in them, in [0, 1]."""


@dataclass(frozen=True, eq=False)
class Mattes:
    """What a frame shows.

    Args:
        parts: share of each of :data:`~soundini.scene.layers.PARTS` at each place, ``[10, h, w]``.
        figures: None where nothing is known of the other frames.
    """

    parts: np.ndarray
    figures: tuple[Figure, ...] | None = None

    def levelled(self, stage: Stage) -> Mattes:
        """Turn them as the picture is turned for drawing."""
        if stage.room == 1:
            return self

        def turned(figure: Figure) -> Figure:
            alpha = stage.levelled(figure.alpha)
            return replace(
                figure, alpha=alpha, foot=figure.foot + lowest_row(alpha) - lowest_row(figure.alpha)
            )

        parts = np.stack([stage.levelled(share) for share in self.parts])
        return Mattes(parts, self.figures and tuple(map(turned, self.figures)))


class MatteSource(Protocol):
    """Finds what pictures show. They are ``uint8 [H, W, 3]``."""

    def parts(self, picture: np.ndarray) -> np.ndarray:
        """Return :attr:`Mattes.parts` of one picture."""
        ...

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
class _Frame:
    """A frame at the size of the network's input, and its luminance at the size of the output. Both are ``uint8``."""

    picture: np.ndarray
    light: np.ndarray

    @classmethod
    def of(cls, picture: np.ndarray) -> _Frame:
        width, height = input_size(picture)
        small = shrink(picture, (width, height))
        light = cv2.cvtColor(shrink(small, (width // 2, height // 2)), cv2.COLOR_RGB2GRAY)
        return cls(small, light)


class ParsedMattes:
    """The default :class:`MatteSource`, which needs no torch.

    Only keyframes are parsed: frames 5, 11, 17 and so on, and the first and the last. The flow from frame to frame carries
    their shares to the others from both sides, and on into the next keyframe. Fast figures get a keyframe between.
    """

    def __init__(self, parser: SceneParser, stored: StoredClip | None = None) -> None:
        self._parser = parser
        self._stored = stored
        self._parsed: dict[bytes, np.ndarray] = {}
        self._lock = Lock()

    def parts(self, picture: np.ndarray) -> np.ndarray:
        return self._parse(_Frame.of(picture))

    def follow(
        self, pictures: Iterable[np.ndarray], first: int = 0, tracker: FigureTracker | None = None
    ) -> Iterator[Mattes]:
        for parts in self._along(pictures, first):
            yield Mattes(parts, tracker and tracker.figures(total_share(parts, *FOREGROUND)))

    def _parse(self, frame: _Frame) -> np.ndarray:
        key = hashlib.blake2b(frame.picture.tobytes()).digest()
        with self._lock:
            if key not in self._parsed:
                name = key, frame.picture.shape
                if found := self._stored and self._stored.load(name):
                    shares = found[0]["shares"]
                else:
                    shares = self._parser.parse_resized(frame.picture).astype(np.float16)
                    if self._stored:
                        self._stored.save(name, {"shares": shares})
                self._parsed = dict([*self._parsed.items(), (key, shares)][-KEPT_KEYFRAMES:])
            return self._parsed[key].astype(np.float32)

    def _along(self, pictures: Iterable[np.ndarray], first: int) -> Iterator[np.ndarray]:
        """Find the shares of one group of frames in other threads, while the caller works on the group before."""
        with one_thread(), ThreadPoolExecutor(thread_count()) as pool:
            groups = groups_of(map(_Frame.of, pictures), first)
            if not (frames := next(groups, None)):
                return
            parsed = pool.submit(self._parse, frames[0])
            yield (shares := parsed.result())
            begun: Future[list[np.ndarray]] | None = None
            for group in groups:
                frames = [frames[-1], *group]
                before, parsed = parsed, pool.submit(self._parse, frames[-1])
                window = pool.submit(_small_figures, before, parsed)
                flows = [pool.submit(_flow, *pair, window) for pair in pairwise(frames)]
                ready = begun.result() if begun else []
                shares = ready[-1] if ready else shares
                begun = pool.submit(self._after, shares, parsed.result, frames, flows)
                yield from ready
            yield from begun.result() if begun else ()

    def _after(
        self,
        first: np.ndarray,
        parsed: Callable[[], np.ndarray],
        frames: list[_Frame],
        flows: list[Future[np.ndarray]],
    ) -> list[np.ndarray]:
        """Return the shares of the frames after one keyframe, up to and including the next.

        Args:
            parsed: gives what the parser sees in the next.
            frames: begin and end with the two.
        """
        if all(np.array_equal(each.picture, frames[0].picture) for each in frames):
            return [first] * len(flows)  # as in the film of a photograph
        *earlier, (known, trust) = _carried(first, frames, [each.result() for each in flows])
        last = lerp(parsed(), known, MEMORY * trust)
        backwards = [inverse_flow(each.result()) for each in flows[:0:-1]]
        later = list(_carried(last, frames[:0:-1], backwards))[::-1]
        half = len(frames) // 2
        if len(earlier) >= 3 and not _agree(earlier[half - 1][0], later[half - 1][0]):
            middle = partial(self._parse, frames[half])
            head = self._after(first, middle, frames[: half + 1], flows[:half])
            return head + self._after(head[-1], parsed, frames[half:], flows[half:])
        pairs = enumerate(zip(earlier, later, strict=True), 1)
        return [*(self._mixed(*pair, frames[n], n / len(flows)) for n, pair in pairs), last]

    def _mixed(self, before: _Carried, after: _Carried, frame: _Frame, time: float) -> np.ndarray:
        """Mix the shares from two keyframes. A frame that resembles neither, as after a cut, is parsed itself."""
        (earlier, earlier_trust), (later, later_trust) = before, after
        early, late = (1 - time) * earlier_trust, time * later_trust
        if not (early + late).all():
            return self._parse(frame)
        return lerp(earlier, later, late / (early + late))


def groups_of(frames: Iterable[FrameT], first: int) -> Iterator[list[FrameT]]:
    """Split frames into groups that end with a keyframe, given the number of the first."""
    stream = iter(frames)
    count = 1
    while group := list(islice(stream, count)):
        yield group
        first += len(group)
        count = KEYFRAME_STEP - first % KEYFRAME_STEP


def _agree(earlier: np.ndarray, later: np.ndarray) -> bool:
    """Check that the flow has lost no heads and legs on its ways from two keyframes."""
    one, other = (total_share(each, *FOREGROUND) > 0.5 for each in (earlier, later))
    return (one & other).sum() + FEW_CELLS >= AGREEMENT * ((one | other).sum() + FEW_CELLS)


def _small_figures(*keyframes: Future[np.ndarray]) -> tuple[slice, slice] | None:
    """Return the rows and columns around the figures of some keyframes, if they are small."""
    seen = np.any([total_share(each.result(), *FOREGROUND) > 0.5 for each in keyframes], 0)
    box = bounds(seen) if seen.mean() < SMALL_FIGURES else None
    return box and roi_box(box, seen.shape, pad=0.15, min_size=32).within(seen.shape)


def _flow(before: _Frame, frame: _Frame, window: Future[tuple[slice, slice] | None]) -> np.ndarray:
    """Return the way (right, down) from each place of a frame to where it was in the one before. It is finer in a window."""
    flow = np.zeros((*frame.light.shape, 2), np.float32)
    for halvings, part in ((1, np.s_[:, :]), (0, window.result())):
        if part and not np.array_equal(before.light, frame.light):
            engine = cv2.DISOpticalFlow.create(cv2.DISOPTICAL_FLOW_PRESET_ULTRAFAST)
            engine.setFinestScale(halvings)
            flow[part] = engine.calc(frame.light[part].copy(), before.light[part].copy(), None)  # pyright: ignore[reportCallIssue, reportArgumentType]
    return flow


def _carried(
    shares: np.ndarray, frames: list[_Frame], flows: list[np.ndarray]
) -> Iterator[_Carried]:
    """Warp the shares of the first of some frames to each of the others. Beyond a cut, the confidence is 0."""
    fields = [np.ones_like(shares[0]), *shares]
    # OpenCV warps four channels nearly as fast as one.
    packs = [cv2.merge(fields[start : start + 4]) for start in range(0, len(fields), 4)]
    height, width = shares.shape[1:]
    for (before, frame), flow in zip(pairwise(frames), flows, strict=True):
        y, x = flow_ends(flow)
        difference = cv2.absdiff(read(before.light, y, x), frame.light).astype(np.float32) / 255
        trust = np.clip(1.5 - cv2.blur(difference, (5, 5)) / MAX_DIFFERENCE, 0, 1)
        trust[(x < -0.5) | (y < -0.5) | (x > width - 0.5) | (y > height - 0.5)] = 0
        packs = [read(pack, y, x) for pack in packs]
        packs[0][..., 0] *= lerp(LEAST_TRUST, 1, trust) * (trust.mean() > SAME_SHOT)
        carried = np.stack([field for pack in packs for field in cv2.split(pack)])
        yield carried[1:], carried[0]


def matte_source(models: str = EMBEDDED, stored: StoredClip | None = None) -> ParsedMattes:
    """Return the mattes by the parser of a pack, see :func:`~soundini.scene.parser.load_parser`."""
    return ParsedMattes(load_parser(models), stored)
