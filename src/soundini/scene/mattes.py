"""The mattes of a frame, and where they come from. By default a few frames are parsed, and the flow carries them."""

from __future__ import annotations

import hashlib
from collections.abc import Iterable, Iterator
from concurrent.futures import Future, ThreadPoolExecutor
from dataclasses import dataclass, replace
from itertools import islice
from threading import Lock
from typing import Protocol, TypeVar

import cv2
import numpy as np

from soundini.base.resize import shrink
from soundini.base.threads import one_thread, thread_count
from soundini.models.config import EMBEDDED
from soundini.scene.figures import Figure, FigureTracker, lowest_row
from soundini.scene.layers import FOREGROUND, PARTS
from soundini.scene.parser import SceneParser, input_size, load_parser
from soundini.scene.stage import Stage
from soundini.scene.store import StoredClip

KEYFRAME_STEP = 6
"""Distance in frames between those that are parsed. The others are interpolated."""

READ_AHEAD = 2 * KEYFRAME_STEP
"""Most pictures that are read before the mattes of the first of them are given."""

MAX_DIFFERENCE = 0.08
"""Difference in luminance along the optical flow, in [0, 1], at which the confidence in the flow is 0.5."""

AGREEMENT = 0.7
"""Overlap of the figures that the flow carries from two keyframes to their middle, below which that is parsed too."""

FEW_CELLS = 150
"""Added to both sides of that overlap, so that specks cost no parsing."""

KEPT_KEYFRAMES = 48
"""Parsed frames that are remembered, so that a region and the effects in it parse a short clip once."""

FrameT = TypeVar("FrameT")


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


@dataclass(frozen=True)
class _Keyframe:
    frame: _Frame
    shares: Future[np.ndarray]


class ParsedMattes:
    """The default :class:`MatteSource`, which needs no torch.

    Only keyframes are parsed: frames 5, 11, 17 and so on, and the first and the last. The shares of other frames are warped from
    both neighbouring keyframes and mixed. So they depend on no frame beyond these. Fast figures get a keyframe between.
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
            front = parts[np.isin(PARTS, FOREGROUND)].sum(0)
            yield Mattes(parts, tracker and tracker.figures(front))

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
        before: _Keyframe | None = None
        begun: list[Future[np.ndarray]] = []
        with one_thread(), ThreadPoolExecutor(thread_count()) as pool:
            for *frames, last in groups_of(map(_Frame.of, pictures), first):
                after = _Keyframe(last, pool.submit(self._parse, last))
                if before is None:
                    ready = [after.shares]
                else:
                    middle = pool.submit(self._middle, before, after, frames)
                    mixed = (
                        pool.submit(self._between, before, middle, after, frames, index)
                        for index in range(len(frames))
                    )
                    ready, begun = begun, [*mixed, after.shares]
                yield from map(Future.result, ready)
                before = after
            yield from map(Future.result, begun)

    def _middle(
        self, before: _Keyframe, after: _Keyframe, frames: list[_Frame]
    ) -> _Keyframe | None:
        """Parse the middle one of the frames between two keyframes, if the flow would lose heads and legs there."""
        if len(frames) < 3:
            return None
        frame = frames[len(frames) // 2]
        is_figure = np.isin(PARTS, FOREGROUND)
        one, other = (_carry(each, frame)[0][is_figure].sum(0) > 0.5 for each in (before, after))
        if (one & other).sum() + FEW_CELLS >= AGREEMENT * ((one | other).sum() + FEW_CELLS):
            return None
        middle = _Keyframe(frame, Future())
        middle.shares.set_result(self._parse(frame))
        return middle

    def _between(
        self,
        before: _Keyframe,
        middle: Future[_Keyframe | None],
        after: _Keyframe,
        frames: list[_Frame],
        index: int,
    ) -> np.ndarray:
        first, half, last = -1, len(frames) // 2, len(frames)
        if (parsed := middle.result()) and index < half:
            after, last = parsed, half
        elif parsed:
            before, first = parsed, half
        return self._mixed(before, after, frames[index], (index - first) / (last - first))

    def _mixed(self, before: _Keyframe, after: _Keyframe, frame: _Frame, time: float) -> np.ndarray:
        """Mix two keyframes' shares along the flow. A frame that resembles neither, as after a cut, is parsed itself."""
        if np.array_equal(frame.picture, before.frame.picture):  # as in the film of a photograph
            return before.shares.result()
        earlier, earlier_trust = _carry(before, frame)
        later, later_trust = _carry(after, frame)
        earlier_weight = _same_shot(earlier_trust)
        later_weight = _same_shot(later_trust)
        same_shot = earlier_weight + later_weight > 0
        if not same_shot or np.maximum(earlier_trust, later_trust).mean() < 0.5:
            return self._parse(frame)
        earlier_trust = (1 - time) * earlier_weight * (earlier_trust + 1e-3)
        later_trust = time * later_weight * (later_trust + 1e-3)
        return earlier + later_trust / (earlier_trust + later_trust) * (later - earlier)


def groups_of(frames: Iterable[FrameT], first: int) -> Iterator[list[FrameT]]:
    """Split frames into groups that end with a keyframe, given the number of the first."""
    stream = iter(frames)
    count = 1
    while group := list(islice(stream, count)):
        yield group
        first += len(group)
        count = KEYFRAME_STEP - first % KEYFRAME_STEP


def _same_shot(trust: np.ndarray) -> float:
    """Return 0 for a keyframe beyond a cut, and 1 for one that shows the same scene."""
    return float(np.clip(10 * trust.mean() - 4, 0, 1))


def _carry(keyframe: _Keyframe, frame: _Frame) -> tuple[np.ndarray, np.ndarray]:
    """Warp a keyframe's shares to another frame. Also return the confidence, in [0, 1]."""
    light = frame.light
    engine = cv2.DISOpticalFlow.create(cv2.DISOPTICAL_FLOW_PRESET_ULTRAFAST)
    engine.setFinestScale(1)  # or legs and arms would move with the background
    flow = engine.calc(light, keyframe.frame.light, None)  # pyright: ignore[reportCallIssue, reportArgumentType]
    height, width = light.shape
    x = flow[..., 0] + np.arange(width, dtype=np.float32)
    y = flow[..., 1] + np.arange(height, dtype=np.float32)[:, None]

    def warped(values: np.ndarray) -> np.ndarray:
        return cv2.remap(values, x, y, cv2.INTER_LINEAR, borderMode=cv2.BORDER_REPLICATE)

    difference = cv2.absdiff(warped(keyframe.frame.light), light).astype(np.float32) / 255
    trust = np.clip(1.5 - cv2.blur(difference, (5, 5)) / MAX_DIFFERENCE, 0, 1)
    trust[(x < 0) | (y < 0) | (x > width - 1) | (y > height - 1)] = 0
    return np.stack([warped(share) for share in keyframe.shares.result()]), trust


def matte_source(models: str = EMBEDDED, stored: StoredClip | None = None) -> ParsedMattes:
    """Return the mattes by the parser of a pack, see :func:`~soundini.scene.parser.load_parser`."""
    return ParsedMattes(load_parser(models), stored)
