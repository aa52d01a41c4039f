"""The stream of frames that passes through an edit, with progress events between them.

Each sound edits the frames in a *pass*, and hands them to the next pass. The user can *keep* objects in front of the edit. An
*overlay* is a kept caption or logo, which is not part of the filmed scene.
"""

import time
from collections import deque
from collections.abc import Callable, Generator, Iterator, Sequence
from concurrent.futures import Future, ThreadPoolExecutor
from dataclasses import dataclass, field, replace
from functools import reduce
from itertools import chain, count
from operator import call

import numpy as np

from soundini.base.memory import return_memory
from soundini.base.threads import one_thread, spare_threads, worker_pool
from soundini.events import EditEvent
from soundini.kit.order import Work
from soundini.scene.footage import Seen
from soundini.scene.mattes import Mattes
from soundini.scene.overlay import Overlay
from soundini.scene.parts import FOREGROUND, total_share

_FREE_MEMORY_EVERY = 16
"""Interval in frames at which freed memory is returned to the system. Each thread has its own heap, so fragmentation adds up."""


@dataclass(frozen=True, eq=False)
class Drawn:
    """A record of how earlier passes drew a frame, so that they can be redrawn over a later pass that belongs on a lower layer.

    Args:
        base: the image that they drew into.
        passes: for each pass, a function that restarts its drawing.
        top: the highest layer that they drew.
        result: the image that they made.
    """

    base: np.ndarray
    passes: tuple[Callable[[], Work], ...]
    top: int
    result: np.ndarray


@dataclass(frozen=True, eq=False)
class Frame:
    """A frame on its way through the pass of one sound.

    Args:
        source: the input of this pass, which is the result of the previous pass.
        mask: the region of the pass.
        seen: the unedited frame with its mattes. All measurements use this.
        front: the alpha of what stands in front of the whole edit, if anything does.
        waders: the alpha of each kept object that stands in water, without black bars. ``front`` excludes their feet.
        overlay: the kept captions and logos, if there are any. ``front`` includes their opaque part.
        added: the matte of the areas that the user added to the region, without black bars.
        hidden: the combined opacity of all passes so far over the footage, or None. It is the minimum alpha of an exported layer.
        covered: the ``hidden`` of the earlier passes, while a pass collects its own.

    Shape:
        ``source``, ``edited``: ``uint8 [H, W, 3]``; ``mask``, ``front``, ``hidden``: ``float32 [H, W]`` in [0, 1].
    """

    source: np.ndarray
    mask: np.ndarray
    edited: np.ndarray
    seen: Seen
    front: np.ndarray | None = field(default=None, kw_only=True)
    waders: Sequence[np.ndarray] = field(default=(), kw_only=True)
    overlay: Overlay | None = field(default=None, kw_only=True)
    added: np.ndarray | None = field(default=None, kw_only=True)
    history: Drawn | None = field(default=None, kw_only=True)
    hidden: np.ndarray | None = field(default=None, kw_only=True)
    covered: np.ndarray | None = field(default=None, kw_only=True)

    def passed_on(self, mask: np.ndarray) -> Frame:
        """Return the frame that the next pass begins with. Its history is dropped if a sampling pass has changed it."""
        history = self.history if self.history and self.history.result is self.edited else None
        return Frame(self.edited, mask, self.edited, self.seen, history=history, hidden=self.hidden)

    def hiding_more(self, alpha: np.ndarray | None, front: np.ndarray | None) -> Frame:
        """Add the alpha of one more pass to ``hidden``, except where ``front`` stands in front of that pass."""
        if alpha is None:
            return self
        alpha = alpha if front is None else alpha * (1 - front)
        before = self.hidden
        return replace(self, hidden=alpha if before is None else alpha + before * (1 - alpha))

    def with_scaled_occlusion(self, share: np.ndarray | float) -> Frame:
        return self if self.hidden is None else replace(self, hidden=self.hidden * share)

    def without_overlay(self) -> Frame:
        """Return the frame with its overlay painted out, so that water neither reflects it nor foams around it."""
        if (overlay := self.overlay) is None:
            return self
        seen, between_bars = self.seen, Overlay(self.seen.stage.inside(overlay.alpha))
        filmed = overlay.lift_from(seen.picture)
        source = filmed if self.source is seen.picture else overlay.lift_from(self.source)
        mattes = seen.mattes and seen.mattes.mapped(between_bars.fill)
        seen, mask = replace(seen, picture=filmed, mattes=mattes), overlay.fill(self.mask)
        return replace(self, source=source, mask=mask, seen=seen, overlay=None)

    def correct(self, part: str) -> Seen:
        """Return ``seen`` with the user's corrections in its mattes: ``added`` is labelled ``part``, and waders as figures."""
        mattes = self.seen.mattes
        assert mattes is not None
        if self.added is not None:
            mattes = mattes.relabel(self.added, part)
        return replace(self.seen, mattes=reduce(Mattes.with_figure, self.waders, mattes))


Stream = Iterator[Frame | EditEvent]


def take(stream: Stream, count: int) -> Generator[EditEvent, None, list[Frame]]:
    """Return the next ``count`` frames, and yield the events between them."""
    frames: list[Frame] = []
    while len(frames) < count and (item := next(stream, None)) is not None:
        if isinstance(item, Frame):
            frames.append(item)
        else:
            yield item
    return frames


def in_order(items: Iterator[Future[Frame] | Frame | EditEvent], max_waiting: int) -> Stream:
    """Yield events at once, and frames in their order as other threads finish them. Wait only if too many are unfinished."""
    waiting: deque[Future[Frame] | Frame] = deque()

    def is_ready(frame: Future[Frame] | Frame) -> bool:
        return isinstance(frame, Frame) or frame.done()

    for item in chain(items, [None]):
        if isinstance(item, Future | Frame):
            waiting.append(item)
        elif item is not None:
            yield item
        while waiting and (item is None or len(waiting) > max_waiting or is_ready(waiting[0])):
            first = waiting.popleft()
            yield first if isinstance(first, Frame) else first.result()


def in_spare_threads(stream: Stream, begin: Callable[[Frame, int], Callable[[], Frame]]) -> Stream:
    """Edit frames like :func:`edit_in_threads`, but hold none back while the stream samples. This uses only spare threads."""
    rows, threads = count(), spare_threads()
    with worker_pool(threads) as pool:
        finish = pool.submit if threads else call
        items = (finish(begin(x, next(rows))) if isinstance(x, Frame) else x for x in stream)
        yield from in_order(items, threads)


def edit_in_threads(
    stream: Stream,
    count: int,
    begin: Callable[[Frame, int], Callable[[], Frame]],
    threads: int,
    spent: Callable[[float], None] | None = None,
) -> Stream:
    """Edit ``count`` frames in other threads, while the next ones are read and the last ones written.

    Args:
        begin: called in order with each frame and its index. It returns a function that finishes the frame in any thread.
        spent: is called with the seconds that each frame takes.
    """
    pending: deque[Future[Frame]] = deque()
    with one_thread(), ThreadPoolExecutor(threads) as pool:
        for row in range(count + threads):
            if row % _FREE_MEMORY_EVERY == 0 and count > _FREE_MEMORY_EVERY:
                return_memory()
            began = time.perf_counter()
            frames = yield from take(stream, int(row < count))
            if frames:
                pending.append(pool.submit(begin(frames.pop(), row)))
            if pending and row >= threads:
                frames.append(pending.popleft().result())
            if spent is not None:
                spent(time.perf_counter() - began)
            if frames:  # no variable holds the frame, so it is freed once the next stage is done
                yield frames.pop()
    yield from stream


def figures_of(frame: Frame) -> np.ndarray:
    """Return a coarse matte of people, animals and vehicles at the size of a frame, or zeros if the frame was not parsed."""
    if frame.seen.mattes is None:
        return np.zeros_like(frame.mask)
    return frame.seen.in_frame(total_share(frame.seen.mattes.parts, *FOREGROUND))
