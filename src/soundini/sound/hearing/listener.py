"""The protocol of a *listener*: a classifier that gives the probability of each sound class at any moment of a recording."""

from typing import Protocol

import numpy as np

NO_EFFECT = "none"
"""Class of sounds that have no effect."""


class Listener(Protocol):
    """A classifier of sound over time."""

    @property
    def classes(self) -> tuple[str, ...]: ...

    @property
    def effects(self) -> tuple[str, ...]:
        """The effect of each class, which may be :data:`NO_EFFECT`."""
        ...

    @property
    def sample_rate(self) -> int:
        """The rate in Hz that waveforms must have."""
        ...

    @property
    def window_seconds(self) -> float:
        """Default length of the sound on which one moment depends."""
        ...

    def __call__(
        self, waveform: np.ndarray, times: np.ndarray, window_seconds: float | None = None
    ) -> np.ndarray:
        """Compute the probability of each class at the given times.

        Args:
            waveform: the whole clip, mono. Its level is not normalised, because loudness matters.
            times: seconds from the start of ``waveform``. Times outside it count as its nearer end.
            window_seconds: length of the sound on which one moment depends. By default it ends where the class
                changes; a window of a given length is not cut.

        Shape:
            ``waveform``: ``[samples]``; ``times``: ``[T]``; returns ``[T, classes]``.
        """
        ...
