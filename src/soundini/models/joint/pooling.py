"""Pool a stretch of sound into one feature vector, the input of the sound classifier of user-trained packs (``embedded.py``).

The vector holds statistics of the sound network's features, of the levels in a few bands, and of the sound's texture.
A *step* is eight columns of the spectrogram, or 0.19 s.
"""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from itertools import pairwise

import numpy as np

STRIDE = 8
"""Columns of the spectrogram in a step of the sound network."""
BANDS = 6
"""Number of bands whose level is measured, in addition to the total level."""

LAGS = (1, 3, 8, 20)
"""Lags in steps, 0.19 to 3.7 s, over which changes of the level are measured."""

LEVEL_FEATURES = (BANDS + 1) * (3 + len(LAGS)) + BANDS
"""Length of the output of :func:`level_statistics`."""

TEXTURE_BANDS = 16
"""Number of bands whose envelopes are measured."""

MODULATION_LAGS = (1, 2, 4, 8, 16, 32, 64)
"""Lags in columns, 23 ms to 1.5 s, over which the change of an envelope is measured."""

_PAIRS = np.triu_indices(TEXTURE_BANDS, 1)

TEXTURE_FEATURES = (4 + len(MODULATION_LAGS)) * TEXTURE_BANDS + len(_PAIRS[0])
"""Length of the output of :func:`sound_texture`."""

_COMPRESSION_EXPONENT = 0.3
"""Power-law compression of the envelopes, which approximates human hearing."""

_MIN_POWER = 1e-9

_FLOOR_POWER = 1e-8
"""Added to the mel power, so that the lowest level is -80 dB."""

_BATCH_SIZE = 32
"""Number of windows that are pooled in one batch."""


@dataclass(frozen=True, eq=False)
class SoundSteps:
    """One or several sounds of the same length, in steps of eight columns of the spectrogram.

    Args:
        features: output of the sound network.
        levels: level of each band from low to high, followed by the total level, in decibels.
        bands: power of narrower bands in every column.

    Shape:
        ``features``: ``[..., D, steps]``; ``levels``: ``[..., BANDS + 1, steps]``; ``bands``: ``[..., TEXTURE_BANDS, steps *
        STRIDE]``.
    """

    features: np.ndarray
    levels: np.ndarray
    bands: np.ndarray

    @classmethod
    def of(cls, features: np.ndarray, power: np.ndarray) -> SoundSteps:
        """Combine the features of a sound with the levels of its mel power ``[..., n_mels, columns]``."""
        columns = features.shape[-1] * STRIDE
        return cls(features, step_levels(power), _band_power(power[..., :columns], TEXTURE_BANDS))

    def __len__(self) -> int:
        return self.features.shape[-1]

    def part(self, start: int, stop: int) -> SoundSteps:
        return SoundSteps(
            self.features[..., start:stop],
            self.levels[..., start:stop],
            self.bands[..., start * STRIDE : stop * STRIDE],
        )

    def parts(self, starts: Sequence[int], count: int) -> SoundSteps:
        """Stack slices of ``count`` steps along a new first axis."""
        parts = [self.part(start, start + count) for start in starts]
        return SoundSteps(
            np.stack([part.features for part in parts]),
            np.stack([part.levels for part in parts]),
            np.stack([part.bands for part in parts]),
        )


def _band_power(power: np.ndarray, count: int) -> np.ndarray:
    """Sum power over wider bands: ``[..., n_mels, T]`` -> ``[..., count, T]``."""
    return np.stack([part.sum(-2) for part in np.array_split(power, count, -2)], -2)


def step_levels(power: np.ndarray) -> np.ndarray:
    """Compute levels of bands in dB: ``[..., n_mels, columns]`` -> ``[..., BANDS + 1, steps]``."""
    count = power.shape[-1] // STRIDE
    steps = power[..., : count * STRIDE].reshape(*power.shape[:-1], count, STRIDE).mean(-1)
    bands = np.concatenate([_band_power(steps, BANDS), _band_power(steps, 1)], -2)
    return 10 * np.log10(bands + _FLOOR_POWER)


def _mean_square_change(values: np.ndarray, lag: int) -> np.ndarray:
    return np.square(values[..., lag:] - values[..., :-lag]).mean(-1)


def level_statistics(levels: np.ndarray) -> np.ndarray:
    """Compute statistics of how the level of each band varies over time.

    They are the standard deviation, maximum minus median, median minus minimum, the root mean square change over each of
    :data:`LAGS`, and the band's share of the power. If the sound is too short for a lag, the change is sqrt(2) times the
    deviation, as for independent levels.

    Shape:
        ``levels``: ``[..., BANDS + 1, steps]``; returns ``[..., LEVEL_FEATURES]``.
    """
    count = levels.shape[-1]
    deviation = levels.std(-1)
    median = np.sort(levels)[..., (count - 1) // 2]  # the lower of two, as in training
    changes = [
        np.sqrt(_mean_square_change(levels, lag)) if count > lag else 2**0.5 * deviation
        for lag in LAGS
    ]
    mean = levels.mean(-1)
    parts = (
        deviation,
        levels.max(-1) - median,
        median - levels.min(-1),
        *changes,
        mean[..., :-1] - mean[..., -1:],
    )
    return np.concatenate(parts, -1)


def sound_texture(bands: np.ndarray) -> np.ndarray:
    """Compute statistics of a sound that do not depend on its level.

    For each band, they are its share of the power in decibels, the relative deviation, skewness and kurtosis of its compressed
    envelope, and the envelope's change over each of :data:`MODULATION_LAGS`. The change is 1 for white noise, and for sounds that
    are too short for the lag. The correlations between the envelopes come last.

    Shape:
        ``bands``: ``[..., TEXTURE_BANDS, columns]``; returns ``[..., TEXTURE_FEATURES]``.
    """
    columns = bands.shape[-1]
    mean = bands.mean(-1, keepdims=True)
    total = mean.sum(-2, keepdims=True) + _MIN_POWER
    spectrum = 10 * np.log10(mean / total + 1e-7)
    envelope = (bands / (mean + _MIN_POWER * total) + 1e-6) ** _COMPRESSION_EXPONENT
    centre = envelope.mean(-1, keepdims=True)
    centred = envelope - centre
    variance = np.square(centred).mean(-1).clip(min=1e-8)
    deviation = np.sqrt(variance)
    standardised = centred / deviation[..., None]
    squares = np.square(standardised)
    changes = [
        (_mean_square_change(envelope, lag) / (2 * variance)).clip(max=3)
        if columns > lag
        else np.ones_like(deviation)
        for lag in MODULATION_LAGS
    ]
    correlations = standardised @ standardised.swapaxes(-1, -2) / columns
    parts = (
        spectrum[..., 0],
        np.log(deviation / centre[..., 0]),
        (squares * standardised).mean(-1).clip(-5, 8),
        np.log(np.square(squares).mean(-1).clip(1, 40)),
        *changes,
        correlations[..., *_PAIRS],
    )
    return np.concatenate(parts, -1)


def pooled_width(width: int) -> int:
    """Return the length of the output of :func:`pool_steps`, for ``width`` features per step."""
    return 3 * width + LEVEL_FEATURES + TEXTURE_FEATURES


def pool_steps(steps: SoundSteps) -> np.ndarray:
    """Concatenate the mean, deviation and maximum of the features, the statistics of the levels, and the texture.

    Shape:
        returns ``[..., F]``, see :func:`pooled_width`.
    """
    parts = (
        steps.features.mean(-1),
        steps.features.std(-1),
        steps.features.max(-1),
        level_statistics(steps.levels),
        sound_texture(steps.bands),
    )
    return np.concatenate(parts, -1)


def pool_around(
    steps: SoundSteps, length: int, segments: Sequence[int] = (0,)
) -> Iterator[np.ndarray]:
    """Pool the ``length`` steps around each step, and yield batches ``[B, F]`` in the order of the steps.

    A window that would extend beyond its segment is shifted inside, and only shortened if it does not fit.

    Args:
        segments: first step of each segment, beginning with 0.
    """
    for start, stop in pairwise([*segments, len(steps)]):
        count = min(length, stop - start)
        begins = (np.arange(start, stop) - length // 2).clip(start, stop - count)
        for offset in range(0, len(begins), _BATCH_SIZE):
            distinct, rows = np.unique(begins[offset : offset + _BATCH_SIZE], return_inverse=True)
            yield pool_steps(steps.parts(distinct.tolist(), count))[rows]
