"""Measures loudness as people perceive it, and derives from it how strong an effect is at each moment."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from typing import TYPE_CHECKING, Literal

import numpy as np

if TYPE_CHECKING:
    from soundini.media.sound import Sound

HOP = 512
"""Samples from one level to the next."""
MOMENT = 0.4
"""Seconds over which loudness is averaged, as "momentary" in EBU R 128. The crackles of a fire merge into one sound."""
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

_MAX_LEAD = 1.25
"""The loudness around a moment counts as at most this factor above the loudest sound just before it."""
_ONSET_SECONDS = 0.06
"""Seconds over which the level is averaged to find onsets."""
_CLAP = 0.02
"""Seconds that a clap of the hands lasts."""
ONSET_LEAD = _ONSET_SECONDS / 2
"""Seconds by which the onset of a sharp hit is found before it."""
_ONSET_REFERENCE = 0.25
"""Seconds before a moment with which its level is compared."""
_ONSET_DB = 6.0
"""Decibels. A larger rise is an onset."""
_AUDIBLE_DB = 30.0
"""Decibels below the full level at which nothing is heard."""
_ONSET_GAP = 0.35
"""Seconds between two onsets at least."""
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
    """

    peak: float
    reference: float
    loudest: float = 0.0
    punch: float = 0.0
    depth: float = 0.0


class LevelMeter:
    """Measures samples block by block, without keeping them."""

    def __init__(self, sample_rate: int) -> None:
        self.sample_rate = sample_rate
        self._rest: np.ndarray | None = None
        self._parts: list[np.ndarray] = []

    def add(self, samples: np.ndarray) -> None:
        """Add samples, ``float32 [C, n]``. The number of channels may change at any time."""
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
        return Level(hops.peak, reference, loudest, hops.punch, hops.depth)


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


def full_level(sound: Sound) -> Level:
    """Return the peak of a sound and its full level.

    Both come from the whole recording as the user gave it. So a gain that is applied later changes the effect, and a part is
    as loud as it is within the whole.
    """
    if sound.stretch is not None:
        return sound.stretch.level
    meter = LevelMeter(sound.sample_rate)
    meter.add(sound.samples)
    return meter.level()


def envelope(
    sound: Sound,
    times: Sequence[float],
    *,
    kind: Literal["off", "loudness", "onset"],
    reference: float,
    attack: float = 0.05,
    release: float = 0.4,
    range_db: float = 30.0,
    curve: float = 1.0,
    floor: float = 0.0,
) -> np.ndarray:
    """Return the strength of the effect at each time.

    ``loudness`` is (1 + dB / range) ** curve, where 0 dB is ``reference``. ``onset`` is the rise of the loudness, which fades by
    ``release``, with the largest rise at 1. ``off`` is always 1.

    Args:
        times: seconds from the start of ``sound``, which is as long as the video.
        reference: level of 0 dB, linear; see :func:`full_level`.
        attack: seconds in which the envelope rises to 63 %.
        release: seconds in which it falls to 37 %.
        range_db: decibels below the reference at which the effect ends.
        curve: exponent of ``loudness``, above 0. With 1.7 and 30 dB, a sound that is 10 dB quieter is half as strong, as people
            hear it (Stevens 1955, the sone).
        floor: smallest value where the sound is not silent.

    Returns:
        float32 in [0, 1], ``[len(times)]``.
    """
    if kind == "off":
        return np.ones(len(times), np.float32)
    hops = HopStatistics.of(sound.samples, sound.sample_rate)
    levels = hops.rms(MOMENT if kind == "loudness" else _ONSET_SECONDS)
    if len(levels) == 0 or reference <= 0:
        return np.zeros(len(times), np.float32)
    if kind == "loudness":
        # Half of the moment is still to come, and no effect may come before its sound.
        moment = max(1, round(MOMENT * sound.sample_rate / HOP))
        before = np.lib.stride_tricks.sliding_window_view(
            np.pad(hops.rms(0.0), (moment - 1, 0)), moment
        )
        levels = np.minimum(levels, _MAX_LEAD * before.max(1))
    decibels = _decibels(levels, reference)
    strength = np.clip(1 + decibels / range_db, 0, 1)
    audible = strength > 0
    rise = np.maximum(np.diff(strength, prepend=0.0), 0)
    strength = strength**curve if kind == "loudness" else rise
    hop_seconds = HOP / sound.sample_rate
    strength = _attack_release(strength, hop_seconds, attack, release)
    if kind == "onset":  # a sudden rise lasts for a single hop, which the follower reduces
        strength = strength / max(strength.max(), 1e-9)
    strength = np.where(audible, np.maximum(strength, floor), strength)
    moments = (np.arange(len(levels)) + 0.5) * hop_seconds
    return np.interp(np.asarray(times, float), moments, strength).astype(np.float32)


def _decibels(levels: np.ndarray, reference: float) -> np.ndarray:
    return 20 * np.log10(np.maximum(levels, 1e-9) / reference)


def _attack_release(values: np.ndarray, step: float, attack: float, release: float) -> np.ndarray:
    """Smooth values with a one-pole filter that has one time up and another one down."""
    up = np.exp(-step / attack) if attack > 0 else 0.0
    down = np.exp(-step / release) if release > 0 else 0.0
    out = np.empty_like(values)
    state = values[0]
    for i, value in enumerate(values):
        keep = up if value > state else down
        state = keep * state + (1 - keep) * value
        out[i] = state
    return out


def onset_times(sound: Sound, *, after_silence: bool = True) -> list[float]:
    """Return the times of onsets, such as claps of thunder, in seconds from the start of a sound.

    Args:
        after_silence: whether silence precedes the sound, so that its beginning is an onset too.
    """
    levels = HopStatistics.of(sound.samples, sound.sample_rate).rms(_ONSET_SECONDS)
    reference = full_level(sound).reference
    if len(levels) == 0 or reference <= 0:
        return []
    seconds = HOP / sound.sample_rate
    decibels = np.maximum(_decibels(levels, reference), -_AUDIBLE_DB)
    hops = max(1, round(_ONSET_REFERENCE / seconds))
    padded = np.pad(
        decibels, (hops, 0), constant_values=-_AUDIBLE_DB if after_silence else decibels[0]
    )
    before = np.lib.stride_tricks.sliding_window_view(padded[:-1], hops).mean(1)
    found: list[float] = []
    for moment in seconds * (np.flatnonzero(decibels - before > _ONSET_DB) + 0.5):
        if not found or moment - found[-1] >= _ONSET_GAP:
            found.append(float(moment))
    return found


def hit_levels(sound: Sound, onsets: Sequence[float], reference: float) -> np.ndarray:
    """Return the highest brief level after each onset, in decibels above a reference. Over a :data:`MOMENT`, a clap is quiet."""
    levels = HopStatistics.of(sound.samples, sound.sample_rate).rms(_CLAP)
    spans = np.add.outer(onsets, (0, _ONSET_GAP)) * sound.sample_rate / HOP
    return _decibels(
        np.array([levels[a:b].max(initial=0) for a, b in spans.astype(int)]), reference
    )


def peaks(sound: Sound, most: int) -> tuple[np.ndarray, np.ndarray]:
    """Reduce a sound to a waveform for drawing.

    Args:
        most: number of points; there are fewer if the sound has fewer samples.

    Returns:
        The time of each point in seconds, and the largest absolute sample from there to the next one, 0 to 1.
    """
    loud = np.abs(sound.samples).max(0)
    edges = np.linspace(0, len(loud), min(most, len(loud)) + 1).astype(int)[:-1]
    return edges / sound.sample_rate, np.maximum.reduceat(loud, edges).clip(0, 1)
