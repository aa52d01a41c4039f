"""What is kept of windows, so that an edit can be resumed. This needs no torch."""

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Protocol

import numpy as np

from soundini.events import TemporalFigures


@dataclass(frozen=True)
class WarpSums:
    """Sums of the warp errors of neighbouring frames, which can be added for several windows."""

    source: float = 0.0
    edited: float = 0.0
    pairs: int = 0

    def __add__(self, more: WarpSums) -> WarpSums:
        return WarpSums(
            self.source + more.source, self.edited + more.edited, self.pairs + more.pairs
        )

    def figures(self) -> TemporalFigures | None:
        """Return the means, or None if no pair could be measured."""
        if self.pairs == 0:
            return None
        return TemporalFigures(self.source / self.pairs, self.edited / self.pairs, self.pairs)


@dataclass(frozen=True, eq=False)
class FinishedWindow:
    """A window that need not be sampled again.

    Args:
        result: what its sampler needs to edit the frames, ``[T, 3, h, w]``.
        losses: the guidance terms at their last step.
        seconds: wall time of its sampling.
        track: where a fire or an explosion stands in each frame, as JSON values.
        seam: what the pipeline's next window replays, see :class:`~soundini.paper.pipeline.seam.Seam`.
    """

    result: np.ndarray
    losses: Mapping[str, float] = field(default_factory=dict)
    warp: WarpSums = field(default_factory=WarpSums)
    seconds: float = 0.0
    track: Sequence[Mapping[str, object]] = ()
    seam: Mapping[str, np.ndarray] = field(default_factory=dict)


@dataclass(frozen=True, eq=False)
class RunningWindow:
    """A window in the middle of its sampling: the fields of its ``SamplingState``, and its losses, wall time and seam so far."""

    index: int
    x: np.ndarray
    history: np.ndarray | None
    losses: Mapping[str, float]
    seconds: float
    seam: Mapping[str, np.ndarray] = field(default_factory=dict)


class WindowStore(Protocol):
    """Remembers windows by their number, and returns exactly what it was given, or None."""

    def load(self, number: int) -> FinishedWindow | RunningWindow | None: ...

    def save(self, number: int, window: FinishedWindow | RunningWindow) -> None:
        """Store a window. A running one may be skipped if the last state is recent."""
        ...


class WindowCache(Protocol):
    @property
    def file(self) -> Path: ...

    def load_window(self) -> FinishedWindow | None: ...

    def save_window(self, window: FinishedWindow) -> None: ...


@dataclass
class Progress:
    """What the passes of a running edit share, so that their steps count as those of one.

    Args:
        total: steps of all passes.
        steps: those that are done.
        seconds: wall time of sampling, or else of drawing.
        losses: of each pass, by the number of its first window.
        warp: likewise.
        lags: likewise, by how many steps the work that is done lags behind their count.
        sampled: see :class:`~soundini.events.EditDone`.
        sample_files: likewise.
    """

    store: WindowStore | None
    total: int
    steps: int = 0
    seconds: float = 0.0
    losses: dict[int, Mapping[str, float]] = field(default_factory=dict)
    warp: dict[int, WarpSums] = field(default_factory=dict)
    lags: dict[int, float] = field(default_factory=dict)
    sampled: dict[str, list[str]] = field(default_factory=dict)
    sample_files: list[Path | None] = field(default_factory=list)

    def spend(self, seconds: float) -> None:
        self.seconds += seconds

    def add(
        self,
        first_window: int,
        finished: FinishedWindow,
        steps: int,
        canvas: str,
        idle: Collection[str] = (),
    ) -> None:
        """Count a finished window of the pass that begins with ``first_window``. The ``idle`` losses have not acted."""
        self.steps += steps
        self.seconds += finished.seconds
        self.losses[first_window] = losses = finished.losses
        self.warp[first_window] = self.warp.get(first_window, WarpSums()) + finished.warp
        if steps:
            acted = {*self.sampled.get(canvas, ()), *filter(losses.get, losses.keys() - {*idle})}
            names = dict.fromkeys((*losses, *sorted(acted)))
            self.sampled[canvas] = [name for name in names if name in acted]
