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
        """The required sample rate of waveforms, in Hz."""
        ...

    @property
    def window_seconds(self) -> float:
        """Default length of the context that is used to classify one moment."""
        ...

    def __call__(
        self, waveform: np.ndarray, times: np.ndarray, window_seconds: float | None = None
    ) -> np.ndarray:
        """Compute the probability of each class at the given times.

        Args:
            waveform: the whole clip, mono. Its level is not normalised, because loudness matters.
            times: seconds from the start of ``waveform``. They are clamped to its duration.
            window_seconds: length of the context that is used to classify one moment. By default the context ends where
                the class changes; an explicit length ignores such changes.

        Shape:
            ``waveform``: ``[samples]``; ``times``: ``[T]``; returns ``[T, classes]``.
        """
        ...
