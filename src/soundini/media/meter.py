"""Measure the level of a sound block by block, so that a recording of any length needs little memory.

The samples are reduced to statistics of *hops* of 512 samples. A sound's *full level* is the loudness that gives an effect a
strength of 1.
"""

from dataclasses import dataclass

import numpy as np

HOP = 512
"""Samples from one level to the next."""
MOMENTARY_SECONDS = 0.4
"""Seconds over which loudness is averaged: the "momentary" window of EBU R 128. It smooths out the crackles of a fire."""
SILENCE_BELOW_DB = 30.0
"""Decibels below the full level at which a sound is treated as silence."""
_REFERENCE_PERCENTILE = 95
_MAX_LOUDEST_RATIO = 2.0
"""Maximum ratio of the loudest moment to the full level; 99 % of recordings stay below it anyway. Without this limit, the hiss
around a single bang would be at full level."""
_OFFSET_SECONDS = 1.0
"""Window of the sliding median that estimates the DC offset. A median follows steps at once, and ignores sound above 20 Hz."""
_CHUNK = 4096  # windows whose medians are computed at once
_BATCH_SAMPLES = 128 * HOP  # samples whose statistics are computed at once
_MIN_OFFSET = 4e-3
"""Offsets below this fraction of the peak are not removed."""
_PUNCH_SECONDS = 0.035
"""Window of the levels for :attr:`Level.punch`: about the attack time of a drum."""


@dataclass(frozen=True)
class Level:
    """The level of a whole sound.

    Attributes:
        peak: largest absolute sample, without the DC offset.
        reference: the full level, linear: the 95th percentile of the momentary RMS, but at least half of the largest such RMS.
        loudest: second at which the loudest moment begins.
        punch: percussiveness: the sum of the level's sudden rises per second, divided by the mean level.
        depth: fraction of the power that is deep bass, below about 50 Hz.
        begins: second at which the sound first reaches half of its full level.
        silence: seconds of leading silence, until the sound comes within :data:`SILENCE_BELOW_DB` decibels of its full level.
        seconds: duration of the sound.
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
        self._waiting: list[np.ndarray] = []
        self._waiting_count = 0
        self._parts: list[np.ndarray] = []

    def add(self, samples: np.ndarray) -> None:
        """Add samples, ``float32 [C, n]``. The number of channels may change at any time."""
        self._count += samples.shape[1]
        if self._waiting and len(self._waiting[0]) != len(samples):
            self._reduce_waiting()
        while samples.shape[1]:
            room = _BATCH_SAMPLES - self._waiting_count
            self._waiting.append(samples[:, :room])
            self._waiting_count += min(room, samples.shape[1])
            samples = samples[:, room:]
            if self._waiting_count == _BATCH_SAMPLES:
                self._reduce_waiting()

    def _reduce_waiting(self) -> None:
        """Replace the waiting samples by their statistics. The last hop may be short."""
        samples = np.concatenate(self._waiting, 1)
        whole, rest = np.split(samples, [samples.shape[1] // HOP * HOP], 1)
        self._parts += _statistics(whole.reshape(len(whole), -1, HOP)), _statistics(rest[:, None])
        self._waiting, self._waiting_count = [], 0

    def hops(self) -> HopStatistics:
        """Return the statistics of all samples. No more may be added."""
        if self._waiting:
            self._reduce_waiting()
        self._parts = [np.concatenate([np.zeros((4, 0, 2)), *self._parts], 1)]
        return HopStatistics(self._parts[0], self.sample_rate)

    def level(self) -> Level:
        hops = self.hops()
        levels = hops.rms(MOMENTARY_SECONDS)
        if not len(levels):
            return Level(hops.peak, 0.0)
        middle = int(levels.argmax())
        loudest = max(0.0, middle * HOP / self.sample_rate - MOMENTARY_SECONDS / 2)
        percentile = float(np.percentile(levels, _REFERENCE_PERCENTILE))
        reference = max(percentile, float(levels.max()) / _MAX_LOUDEST_RATIO)
        begins, silence = (
            int((levels >= share * reference).argmax()) * HOP / self.sample_rate
            for share in (0.5, 10 ** (-SILENCE_BELOW_DB / 20))
        )
        seconds = self._count / self.sample_rate
        return Level(
            hops.peak, reference, loudest, hops.punch, hops.depth, begins, silence, seconds
        )


class HopStatistics:
    """Statistics of each hop (:data:`HOP` samples), from which levels are computed.

    Args:
        parts: ``[4, hops, 2]``: mean, mean square, smallest and largest sample of each hop and channel. The two channels of a
            mono sound are equal.
    """

    def __init__(self, parts: np.ndarray, sample_rate: int) -> None:
        self._mean, self._square, self._smallest, self._largest = parts
        self._hop_seconds = HOP / sample_rate
        width = max(3, 2 * round(_OFFSET_SECONDS / self._hop_seconds / 2) + 1)
        self.offset = _sliding_median(self._mean, width)
        farthest = max(self._largest.max(initial=0.0), -self._smallest.min(initial=0.0))
        if np.abs(self.offset).max(initial=0.0) < _MIN_OFFSET * farthest:
            self.offset = np.zeros_like(self._mean)

    @classmethod
    def of(cls, samples: np.ndarray, sample_rate: int) -> HopStatistics:
        """Compute the statistics of samples in memory, ``float32 [C, N]``."""
        meter = LevelMeter(sample_rate)
        meter.add(samples)
        return meter.hops()

    @property
    def peak(self) -> float:
        """The largest absolute sample, without the DC offset."""
        far = np.maximum(self._largest - self.offset, self.offset - self._smallest)
        return float(far.max(initial=0.0))

    @property
    def punch(self) -> float:
        """The percussiveness, see :attr:`Level.punch`."""
        levels = self.rms(_PUNCH_SECONDS)
        rises = np.maximum(np.diff(levels), 0).sum()
        return float(rises / (self._hop_seconds * levels.sum() + 1e-12))

    @property
    def depth(self) -> float:
        """The fraction of the power that is deep bass. The mean of a hop acts as the low-pass filter."""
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
    """Return the sliding median of ``[n, 2]`` along its rows. At the ends, the nearest complete window is used."""
    if len(values) == 0:
        return values
    if len(values) <= width:
        return np.broadcast_to(np.median(values, 0, keepdims=True), values.shape)
    windows = np.lib.stride_tricks.sliding_window_view(values, width, 0)
    medians = [np.median(windows[i : i + _CHUNK], 2) for i in range(0, len(windows), _CHUNK)]
    return np.pad(np.concatenate(medians), ((width // 2, width // 2), (0, 0)), mode="edge")
