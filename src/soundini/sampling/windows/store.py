"""The records from which an interrupted edit resumes, and the progress of a running edit. This needs no torch.

A *window* is a run of frames that is sampled together. A *pass* edits all frames for one sound.
"""

from collections.abc import Collection, Mapping
from dataclasses import dataclass, field
from pathlib import Path
from typing import Protocol

import numpy as np


@dataclass(frozen=True, eq=False)
class FinishedWindow:
    """A window that need not be sampled again.

    Args:
        result: the sampled images, ``[T, 3, h, w]``.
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
    """Storage for windows, keyed by number. ``load`` returns exactly what was saved, or None."""

    def load(self, number: int) -> FinishedWindow | RunningWindow | None: ...

    def save(self, number: int, window: FinishedWindow | RunningWindow) -> None:
        """Store a window. A running one may be skipped if the last state is recent."""
        ...


@dataclass
class Progress:
    """The progress of a running edit, shared by all its passes so that they report one total.

    Args:
        total: the number of steps in all passes.
        steps: the number of finished steps.
        seconds: wall time of sampling, or else of drawing.
        losses: the latest losses of each pass, keyed by the number of its first window.
        lags: for each pass, by how many steps its step count overstates the work done, since steps differ in cost.
        sampled: the names of the losses that have had an effect, keyed by what they saw: ``frame`` or ``tile``.
        sample_files: the cache file of each window's result, or None where it is not cached.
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
        unweighted: Collection[str],
    ) -> None:
        """Count a finished window of the pass that begins with ``first_window``, and note which losses have acted on it."""
        self.steps += steps
        self.seconds += finished.seconds
        self.losses[first_window] = losses = finished.losses
        if steps:
            acted = {name for name in losses if losses[name] and name not in unweighted}
            acted |= {*self.sampled.get(canvas, ())}
            names = dict.fromkeys((*losses, *sorted(acted)))
            self.sampled[canvas] = [name for name in names if name in acted]
