"""What is kept of windows, so that an edit can be resumed. This needs no torch."""

from collections.abc import Collection, Mapping
from dataclasses import dataclass, field
from pathlib import Path
from typing import Protocol

import numpy as np


@dataclass(frozen=True, eq=False)
class FinishedWindow:
    """A window that need not be sampled again.

    Args:
        result: what its sampler needs to edit the frames, ``[T, 3, h, w]``.
        losses: the guidance terms at their last step.
        seconds: wall time of its sampling.
        seam: what the pipeline's next window replays, see :class:`~soundini.sampling.pipeline.seam.Seam`.
    """

    result: np.ndarray
    losses: Mapping[str, float] = field(default_factory=dict)
    seconds: float = 0.0
    seam: Mapping[str, np.ndarray] = field(default_factory=dict)


@dataclass(frozen=True, eq=False)
class RunningWindow:
    """A window in the middle of its sampling: the fields of its ``SamplingState``, and its losses, wall time and seam so far."""

    index: int
    x: np.ndarray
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
        lags: likewise, by how many steps the work that is done lags behind their count.
        sampled: see :class:`~soundini.events.EditDone`.
        sample_files: likewise.
    """

    store: WindowStore | None
    total: int
    steps: int = 0
    seconds: float = 0.0
    losses: dict[int, Mapping[str, float]] = field(default_factory=dict)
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
        if steps:
            acted = {*self.sampled.get(canvas, ()), *filter(losses.get, losses.keys() - {*idle})}
            names = dict.fromkeys((*losses, *sorted(acted)))
            self.sampled[canvas] = [name for name in names if name in acted]
