"""Track the objects that visitors click, and expose the mattes that are ready, so that previews need not wait for the rest.

*Marks* are the clicks and boxes that select an object, written as for ``--object``. A *trace* holds the mattes of one object in a
range of frames. Tracking uses SAM if it is installed, and falls back to the object's colours.
"""

import threading
from collections.abc import Callable, Generator, Iterator, Sequence
from contextlib import closing
from dataclasses import dataclass, field
from functools import cache, partial
from pathlib import Path

import numpy as np

from soundini.base.boxes import Box, bounds
from soundini.base.resize import size_within
from soundini.base.runs import runs
from soundini.config.recipe import RegionConfig
from soundini.editing.masks.requested import refine_masks
from soundini.editing.request.part import FootageKey
from soundini.errors import ConfigError
from soundini.media.photograph import open_again
from soundini.media.video_info import VideoInfo
from soundini.scene.footage import Footage, footage_reader
from soundini.scene.masks.objects import (
    MIN_MISSING_SECONDS,
    Mark,
    following_marks,
    jump_spans,
    parse_marks,
)
from soundini.scene.mattes import matte_source
from soundini.scene.objects.edges import plain_matte
from soundini.scene.objects.following import READ_SIDE, Followed, load_network, seeker_of
from soundini.web.clicks import mark_for
from soundini.web.lru_cache import LruCache
from soundini.web.views import Following

_CACHE_SIZE = 16
"""Number of traces, and of segmented clicks, that are cached."""


@dataclass(eq=False)
class Trace:
    """The mattes of an object in the frames tracked so far, keyed by their numbers in the video.

    Args:
        size: height and width of its mattes.
        is_exact: whether SAM tracks the object.
        boxes: the bounding box in each frame, or None where the object is not visible.
        logits: for each frame in which the object is visible, a function that loads the logits.
        folders: where the logits are stored.
        jumps: the frame ranges in which the tracker may have jumped to a similar object.
    """

    info: VideoInfo
    key: FootageKey
    marks: str
    size: tuple[int, int]
    is_exact: bool
    boxes: dict[int, Box | None] = field(default_factory=dict)
    logits: dict[int, Callable[[], np.ndarray]] = field(default_factory=dict)
    folders: frozenset[Path] = frozenset()
    jumps: tuple[range, ...] = ()
    is_done: bool = False

    def is_gone(self) -> bool:
        """Return whether its stored mattes were deleted, which any other process may do."""
        return not all(folder.is_dir() for folder in self.folders)

    @property
    def version(self) -> str:
        """A text that changes whenever more frames have been tracked. Caches use it as a key."""
        return f"{self.marks} {self.is_exact} {len(self.boxes)} {self.is_done}"

    def matte(self, frame: int) -> np.ndarray:
        if (logits := self.logits.get(frame)) is None:
            return np.zeros(self.size, np.float32)
        return plain_matte(logits(), self.size)

    def add(self, frame: int, logits: Callable[[], np.ndarray]) -> None:
        box = bounds(plain_matte(logits(), self.size))
        if box:
            self.logits[frame] = logits
        else:
            self.logits.pop(frame, None)
        self.boxes[frame] = box

    def masks(self, frames: range, edge: RegionConfig) -> tuple[_Mattes, list[Box | None]]:
        """Return the masks of an edit and their boxes. They are empty where the object has not been tracked yet."""
        boxes = [self.boxes.get(frame) for frame in frames]
        masks = _Mattes(self, frames, boxes, edge)
        if edge.invert or edge.dilate or edge.feather:
            boxes = [bounds(masks[row]) for row in range(len(frames))]
        return masks, boxes

    def progress(self, share: float) -> Following:
        """Report which frames have been tracked, and in which the object is lost. ``share`` is the fraction done."""
        _, first, stop = self.key
        boxes = {n: box for n, box in dict(self.boxes).items() if first <= n < (stop or n + 1)}
        shortest = MIN_MISSING_SECONDS * self.info.frame_rate
        lost = _runs([frame for frame, box in boxes.items() if box is None])
        return Following(
            share=share,
            followed=_runs([*boxes]),
            lost=tuple(run for run in lost if run[1] - run[0] >= shortest),
            jumps=tuple((frames.start, frames.stop) for frames in self.jumps),
        )


def _runs(frames: Sequence[int]) -> tuple[tuple[int, int], ...]:
    return tuple((first, stop) for first, stop in runs(np.bincount(np.array(frames, int)) > 0))


@dataclass(frozen=True)
class _Mattes:
    """A lazy sequence of a region's masks. Their edges are not refined against the frames."""

    trace: Trace
    frames: range
    boxes: Sequence[Box | None]
    edge: RegionConfig

    def __len__(self) -> int:
        return len(self.frames)

    def __getitem__(self, row: int, /) -> np.ndarray:
        trace = self.trace
        if self.boxes[row] is None:
            return np.full(trace.size, self.edge.invert, np.float32)
        scale = trace.size[0] / trace.info.height
        return next(refine_masks([trace.matte(self.frames[row])], self.edge, [], scale=scale))


class Objects:
    """A thread-safe cache of the most recently clicked objects.

    Args:
        side: maximum length of the longer side of their mattes, in pixels.
    """

    def __init__(self, side: int, models: str, device: str = "auto") -> None:
        self._side = side
        self._models = models
        self._device = device
        self._picking = threading.Lock()
        self._following = threading.Lock()
        self._picks = LruCache[tuple[np.ndarray, np.ndarray]](_CACHE_SIZE)
        self._traces = LruCache[Trace](_CACHE_SIZE)

    def trace(self, info: VideoInfo, key: FootageKey, marks: str) -> Trace:
        """Return the trace of an object. A new trace starts with the mattes of its marked frames."""
        is_exact = load_network() is not None

        def begin() -> Trace:
            size = size_within((info.height, info.width), self._side)
            trace = Trace(info, key, marks, size, is_exact)
            # Reuse the traces of other frame ranges until this range is tracked.
            for other in self._traces.items.values():
                if (other.key[0], other.marks, other.is_exact) == (key[0], marks, is_exact):
                    trace.boxes |= other.boxes
                    trace.logits |= other.logits
                    trace.folders |= other.folders
            parsed = parse_marks(marks, (info.height, info.width))[0]
            for frame in {mark.point.moment for mark in parsed}:
                if isinstance(frame, int):
                    frame_marks = [mark for mark in parsed if mark.point.moment == frame]
                    logits = self._segment(info, frame, frame_marks)[1]
                    trace.add(frame, partial(np.asarray, logits))
            return trace

        with self._picking:
            self._traces.evict(Trace.is_gone)
            return self._traces.get_or_make((key, marks, is_exact), begin)

    def is_followed(self, key: FootageKey, marks: str) -> bool:
        trace = self._traces.items.get((key, marks, load_network() is not None))
        return trace is not None and trace.is_done and not trace.is_gone()

    def mark_for(self, info: VideoInfo, marks: str) -> str | None:
        """Convert the last click in ``marks`` to a mark that selects its object, see :func:`soundini.web.clicks.mark_for`."""
        size = info.height, info.width

        def segment(text: str) -> tuple[np.ndarray, np.ndarray]:
            frame_marks = parse_marks(text, size)[0]
            rgb, logits = self._segment(info, int(frame_marks[0].point.moment or 0), frame_marks)
            return rgb, plain_matte(logits, (rgb.shape[0], rgb.shape[1])) > 0.5

        parsed = parse_marks(marks, size)[0]
        if not parsed or not isinstance(parsed[-1].point.moment, int):
            raise ConfigError("click the object that is to be followed first")
        earlier = (mark for mark in parsed[:-1] if mark.adds and isinstance(mark.point.moment, int))
        with self._picking:
            # If no earlier mark is a click, the last click stands in for the first.
            first = next(earlier, parsed[-1] if ";" in marks else None)
            return mark_for(parsed[-1], first, segment)

    def _segment(
        self, info: VideoInfo, frame: int, marks: Sequence[Mark]
    ) -> tuple[np.ndarray, np.ndarray]:
        """Return a frame, and the logits of what the marks select in it."""
        network = load_network(self._device)
        prompts = tuple(mark.prompt(0) for mark in marks)

        def pick() -> tuple[np.ndarray, np.ndarray]:
            with open_again(info, side=READ_SIDE) as reader:
                frames = [decoded.rgb for decoded in reader.frames(frame, frame + 1)]
            if not frames or not any(prompt.adds for prompt in prompts):
                return np.zeros((1, 1, 3), np.uint8), np.full((1, 1), -np.inf, np.float32)
            seeker = seeker_of(network, matte_source(self._models).parts)
            return frames[0], seeker.pick(frames[0], prompts).logits

        return self._picks.get_or_make((info.path, frame, prompts, network is None), pick)

    def follow(self, trace: Trace, footage: Footage) -> Iterator[Following]:
        """Track an object through its range of frames, unless it is done. Stop iterating to cancel; finished frames are kept."""
        info = trace.info
        shots: dict[range, Followed] = {}
        added: set[int] = set()

        def add_stored() -> bool:
            """Add the frames that were tracked meanwhile to the trace, and return whether there were any."""
            count = len(added)
            for frames, followed in shots.items():
                for row in followed.stored():
                    if frames[row] not in added:
                        trace.add(frames[row], partial(followed.logits, row))
                        trace.folders |= {followed.folder}
                        added.add(frames[row])
            return len(added) > count

        def on_shot(rows: range, followed: Followed) -> None:
            shots[footage.frames[rows.start : rows.stop]] = followed

        reader = footage_reader(info, *trace.key[1:], self._models, footage)
        size = info.height, info.width
        steps = following_marks(trace.marks, reader, size, self._device, [], on_shot)
        with closing(self.in_turn(steps)) as turns:
            while not trace.is_done:
                step = next(turns, None)
                if add_stored() and step is not None and step.total:
                    yield trace.progress(min(0.99, step.frames / step.total))
                if step is None:
                    trace.jumps = _jumps(shots, footage)
                    _finish(trace, footage, added)
        yield trace.progress(1.0)

    def in_turn[Step, Result](
        self, steps: Generator[Step, None, Result]
    ) -> Generator[Step, None, Result]:
        """Pass on the steps of tracking, and take only one at a time, across all visitors."""
        with closing(steps):
            while True:
                try:
                    with self._following:
                        step = next(steps)
                except StopIteration as end:
                    return end.value
                yield step


def _jumps(shots: dict[range, Followed], footage: Footage) -> tuple[range, ...]:
    rows = [footage.frames.index(frames[n]) for frames, shot in shots.items() for n in shot.jumps()]
    return tuple(footage.frames[span.start : span.stop] for span in jump_spans(rows, footage))


def _finish(trace: Trace, footage: Footage, followed: set[int]) -> None:
    """Add the frames that need no tracking: those of a photograph, and of shots without a mark."""
    first = footage.frames[0]
    logits = trace.logits.get(first) if footage.is_still else None
    box = logits and trace.boxes[first]
    logits = logits and cache(logits)
    for frame in set(footage.frames) - followed:
        trace.boxes[frame] = box
        if logits:
            trace.logits[frame] = logits
        else:
            trace.logits.pop(frame, None)
    trace.is_done = True
