"""Measure the level of a sound block by block, so that a recording of any length needs little memory.

The samples are reduced to statistics of *hops* of 512 samples. A sound's *full level* is the loudness that gives an effect a
strength of 1.
"""

from dataclasses import dataclass

import numpy as np

HOP = 512
"""Samples from one level to the next."""
MOMENT = 0.4
"""Seconds over which loudness is averaged, as "momentary" in EBU R 128. The crackles of a fire merge into one sound."""
SILENT_BELOW = 30.0
"""Decibels below the full level at which a sound has not begun."""
_REFERENCE_PERCENTILE = 95
_LOUDEST_ABOVE = 2.0
"""The loudest moment counts as at most this factor above the full level. 99 of 100 recordings stay below it anyway. Without
it, the hiss around a single bang would be at full level.
"""
_OFFSET_SECONDS = 1.0
"""Seconds over which the DC offset is measured. It follows a step at once, and no sound above 20 Hz changes it."""
_CHUNK = 4096
_OFFSET_MATTERS = 4e-3
"""Offsets below this fraction of the peak are not removed."""
_PUNCH_SECONDS = 0.035
"""Seconds within which the level of a drum rises."""


@dataclass(frozen=True)
class Level:
    """The level of a whole sound.

    Attributes:
        peak: largest distance of a sample from the zero line.
        reference: the full level, linear: the 95th percentile of the momentary RMS, and at least half of its peak.
        loudest: second at which the loudest moment begins.
        punch: how percussive it is: the sum of the sudden rises of its level in a second, as a multiple of its mean level.
        depth: fraction of its power that is deep bass, below about 50 Hz.
        begins: second at which it first reaches half of its full level.
        silence: seconds before it first comes within :data:`SILENT_BELOW` decibels of that level.
        seconds: its length.
    """

    peak: float
    reference: float
    loudest: float = 0.0
    punch: float = 0.0
    depth: float = 0.0
    begins: float = 0.0
    silence: float = 0.0
    seconds: float = 0.0


class LevelMeter:
    """Measures samples block by block, without keeping them."""

    def __init__(self, sample_rate: int) -> None:
        self.sample_rate = sample_rate
        self._count = 0
        self._rest: np.ndarray | None = None
        self._parts: list[np.ndarray] = []

    def add(self, samples: np.ndarray) -> None:
        """Add samples, ``float32 [C, n]``. The number of channels may change at any time."""
        self._count += samples.shape[1]
        if self._rest is not None and len(self._rest) != len(samples):
            self._parts.append(_statistics(self._rest[:, None]))
            self._rest = None
        if self._rest is not None:
            samples = np.concatenate([self._rest, samples], 1)
        whole = samples.shape[1] // HOP * HOP
        if whole:
            self._parts.append(_statistics(samples[:, :whole].reshape(len(samples), -1, HOP)))
        self._rest = samples[:, whole:]

    def hops(self) -> HopStatistics:
        last = [] if self._rest is None else [_statistics(self._rest[:, None])]
        parts = [np.zeros((4, 0, 2)), *self._parts, *last]
        return HopStatistics(np.concatenate(parts, 1), self.sample_rate)

    def level(self) -> Level:
        hops = self.hops()
        levels = hops.rms(MOMENT)
        if not len(levels):
            return Level(hops.peak, 0.0)
        middle = int(levels.argmax())
        loudest = max(0.0, middle * HOP / self.sample_rate - MOMENT / 2)
        usual = float(np.percentile(levels, _REFERENCE_PERCENTILE))
        reference = max(usual, float(levels.max()) / _LOUDEST_ABOVE)
        begins, silence = (
            int((levels >= share * reference).argmax()) * HOP / self.sample_rate
            for share in (0.5, 10 ** (-SILENT_BELOW / 20))
        )
        seconds = self._count / self.sample_rate
        return Level(
            hops.peak, reference, loudest, hops.punch, hops.depth, begins, silence, seconds
        )


class HopStatistics:
    """Statistics of short stretches of :data:`HOP` samples, from which levels are computed.

    Args:
        parts: ``[4, hops, 2]``: mean, mean square, smallest and largest sample of each stretch and channel. The two channels of a
            mono sound are equal.
    """

    def __init__(self, parts: np.ndarray, sample_rate: int) -> None:
        self._mean, self._square, self._least, self._largest = parts
        self._hop_seconds = HOP / sample_rate
        width = max(3, 2 * round(_OFFSET_SECONDS / self._hop_seconds / 2) + 1)
        self.offset = _sliding_median(self._mean, width)
        farthest = max(self._largest.max(initial=0.0), -self._least.min(initial=0.0))
        if np.abs(self.offset).max(initial=0.0) < _OFFSET_MATTERS * farthest:
            self.offset = np.zeros_like(self._mean)

    @classmethod
    def of(cls, samples: np.ndarray, sample_rate: int) -> HopStatistics:
        """Compute the statistics of samples in memory, ``float32 [C, N]``."""
        meter = LevelMeter(sample_rate)
        meter.add(samples)
        return meter.hops()

    @property
    def peak(self) -> float:
        """Return the largest distance of a sample from the zero line."""
        far = np.maximum(self._largest - self.offset, self.offset - self._least)
        return float(far.max(initial=0.0))

    @property
    def punch(self) -> float:
        """Return :attr:`Level.punch`."""
        levels = self.rms(_PUNCH_SECONDS)
        rises = np.maximum(np.diff(levels), 0).sum()
        return float(rises / (self._hop_seconds * levels.sum() + 1e-12))

    @property
    def depth(self) -> float:
        """Return :attr:`Level.depth`. Only what is that deep remains in the mean of a stretch."""
        deep = ((self._mean - self.offset) ** 2).mean(1).sum()
        return float(deep / ((self.rms(0.0) ** 2).sum() + 1e-24))

    def rms(self, seconds: float) -> np.ndarray:
        """Return the root mean square of all channels in a sliding window, ``[hops]``. The window is cut at the ends."""
        power = self._square - 2 * self.offset * self._mean + self.offset**2
        power = np.maximum(power, 0).mean(1)
        if len(power) == 0:
            return power
        kernel = np.ones(min(len(power), max(1, round(seconds / self._hop_seconds))))
        counts = np.convolve(np.ones_like(power), kernel, "same")
        return np.sqrt(np.maximum(np.convolve(power, kernel, "same"), 0) / counts)


def without_offset(samples: np.ndarray, sample_rate: int) -> np.ndarray:
    """Remove the DC offset of samples ``float32 [C, N]``. Return the same array if there is none."""
    if samples.shape[1] == 0:
        return samples
    offset = HopStatistics.of(samples, sample_rate).offset[:, : len(samples)]
    if not offset.any():
        return samples
    middles = np.minimum((np.arange(len(offset)) + 0.5) * HOP, samples.shape[1])
    at = np.arange(samples.shape[1])
    lines = [np.interp(at, middles, line) for line in offset.T]
    return samples - np.stack(lines).astype(np.float32)


def _statistics(hops: np.ndarray) -> np.ndarray:
    """Reduce samples ``[C, n, samples]`` to statistics ``[4, n, 2]``. Without samples, ``n`` is 0."""
    if hops.shape[2] == 0:
        return np.zeros((4, 0, 2))
    values = hops.astype(np.float64)
    parts = np.stack([values.mean(2), (values**2).mean(2), values.min(2), values.max(2)])
    return np.broadcast_to(parts, (4, 2, hops.shape[1])).transpose(0, 2, 1)


def _sliding_median(values: np.ndarray, width: int) -> np.ndarray:
    """Return the sliding median of ``[n, 2]`` along its rows. At the ends, the nearest whole window counts."""
    if len(values) == 0:
        return values
    if len(values) <= width:
        return np.broadcast_to(np.median(values, 0, keepdims=True), values.shape)
    windows = np.lib.stride_tricks.sliding_window_view(values, width, 0)
    medians = [np.median(windows[i : i + _CHUNK], 2) for i in range(0, len(windows), _CHUNK)]
    return np.pad(np.concatenate(medians), ((width // 2, width // 2), (0, 0)), mode="edge")
