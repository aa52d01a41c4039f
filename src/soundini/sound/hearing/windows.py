"""Hold the sound classifier's output for the overlapping windows of a recording, and pool it over any span of time.

Windows last about a second and begin every 250 ms. A *step* lasts 50 ms, and a *column* of the spectrogram 10 ms. A *kind* is a
group of classes that get the same effect, and *shares* are class probabilities.
"""

from dataclasses import dataclass
from functools import cache, cached_property

import numpy as np

from soundini.base.dnn import softmax
from soundini.sound.hearing.spectra import COLUMN_RATE, WINDOW_COLUMNS, band_power
from soundini.sound.hearing.table import read_table

WINDOW = WINDOW_COLUMNS / COLUMN_RATE
HOP_COLUMNS, STEP_COLUMNS = 25, 5
HOP, STEP = HOP_COLUMNS / COLUMN_RATE, STEP_COLUMNS / COLUMN_RATE
"""Seconds from one window to the next, and from one spectrum to the next."""
_OVERHANG = 0.07
"""Decay constant, in seconds, of a window's weight as it extends beyond a span."""
_POOLED_BANDS = 4


def class_shares(scores: np.ndarray, logits: np.ndarray) -> np.ndarray:
    """Return class probabilities.

    The scores decide between kinds, and the logits between the classes of one kind, which the training labels did not tell
    apart.
    """
    within = softmax(logits, -1) + 1e-20
    return softmax(scores, -1) @ _same_kind() * within / (within @ _same_kind())


@cache
def _same_kind() -> np.ndarray:
    kinds = [row.kind for row in read_table().values()]
    return np.equal.outer(kinds, kinds).astype(np.float32)


def pooled_spectra(columns: np.ndarray) -> np.ndarray:
    """Reduce a spectrogram to :attr:`Windows.spectra`."""
    steps = len(columns) // STEP_COLUMNS
    power = band_power(columns[: steps * STEP_COLUMNS].astype(np.float32))
    return power.reshape(steps, STEP_COLUMNS, -1, _POOLED_BANDS).mean((1, 3))


@dataclass(frozen=True, eq=False)
class Windows:
    """The classifier's output for each window of a sound.

    Args:
        times: centre of each window, in seconds.
        logits: independent (multi-label) logit of each class, ``[windows, classes]``.
        power: mean power of each window.
        features: centred, and independent of the gain, ``[windows, F]``.
        scores: logits of a softmax that chooses the main sound, ``[windows, classes]``.
        spectra: power of a few bands at every :data:`STEP`, ``[steps, bands]``.
        columns: the spectrogram of the sound at a peak of 1, ``float16 [columns, BANDS]``.
    """

    times: np.ndarray
    logits: np.ndarray
    power: np.ndarray
    features: np.ndarray
    scores: np.ndarray
    spectra: np.ndarray
    columns: np.ndarray

    @cached_property
    def decibels(self) -> np.ndarray:
        """The spectra in decibels, clamped to 60 dB below their peak."""
        return 10 * np.log10(self.spectra + 1e-6 * self.spectra.max() + 1e-20)

    def in_columns(self, marks: np.ndarray) -> np.ndarray:
        """Convert a mask over windows to a mask of the spectrogram columns that those windows cover."""
        columns = np.zeros(len(self.columns), bool)
        for first in np.rint((self.times[marks] - WINDOW / 2) * COLUMN_RATE).astype(int):
            columns[first : first + WINDOW_COLUMNS] = True
        return columns

    def weights_in(self, first: int, stop: int) -> tuple[slice, np.ndarray]:
        """Return the windows that overlap a range of steps, and pooling weights that add up to 1.

        Louder windows weigh more, so the pause between two knocks is still classified as knocking. Windows that extend into the
        neighbouring spans have almost no weight, unless there are no others.
        """
        begin, end = first * STEP, stop * STEP
        rows = slice(*np.searchsorted(self.times, (begin - WINDOW, end + WINDOW)))
        before, after = begin - self.times[rows], self.times[rows] - end
        outside = (before + WINDOW / 2).clip(0) + (after + WINDOW / 2).clip(0)
        weights = (np.sqrt(self.power[rows]) + 1e-9) * np.exp(-outside / _OVERHANG)
        return rows, (weights / weights.sum()).astype(np.float32)

    def span(self, first: int, stop: int) -> Span:
        rows, weights = self.weights_in(first, stop)
        features = weights @ self.features[rows]
        features /= np.linalg.norm(features) + 1e-9
        shares = class_shares(weights @ self.scores[rows], weights @ self.logits[rows])
        return Span(first, stop, shares, features)


@dataclass(frozen=True, eq=False)
class Span:
    """The steps of a sound from ``first`` to before ``stop``, classified as a whole.

    Args:
        shares: the probability of each class.
        features: the mean of the classifier's features, of unit length.
    """

    first: int
    stop: int
    shares: np.ndarray
    features: np.ndarray

    @property
    def steps(self) -> slice:
        return slice(self.first, self.stop)

    @property
    def seconds(self) -> float:
        return (self.stop - self.first) * STEP
