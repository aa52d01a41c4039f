"""Measure loudness as people perceive it, and derive from it the strength of an effect and its onsets.

A sound's *full level*, the ``reference``, is the loudness that gives a strength of 1. A *hop* is a block of 512 samples.
"""

from collections.abc import Sequence
from itertools import pairwise
from typing import Literal

import numpy as np

from soundini.media.meter import (
    HOP,
    MOMENTARY_SECONDS,
    SILENCE_BELOW_DB,
    HopStatistics,
    Level,
    LevelMeter,
)
from soundini.media.sound import Sound

_MAX_LOOKAHEAD_RATIO = 1.25
"""Maximum ratio of the centred momentary loudness to the loudest hop just before, so that no effect precedes its sound."""
_ONSET_SECONDS = 0.06
"""Seconds over which the level is averaged to find onsets."""
_CLAP_SECONDS = 0.02
"""Duration of a hand clap."""
ONSET_LEAD = _ONSET_SECONDS / 2
"""Seconds by which the onset of a sharp bang is detected too early, because the averaging window is centred."""
_ONSET_BASELINE_SECONDS = 0.25
"""Length of the preceding window whose mean level an onset must exceed."""
_ONSET_DB = 6.0
"""Minimum rise of the level for an onset."""
_ONSET_GAP_SECONDS = 0.35
"""Minimum time between two onsets."""
_BLEED_SECONDS = 0.12
"""Margin at each end of a passage that is not amplified, because it may belong to the neighbouring passage."""


def full_level(sound: Sound) -> Level:
    """Return the peak of a sound and its full level.

    Both come from the whole recording as the user gave it. So a gain that is applied later changes the effect, and an
    excerpt keeps its loudness relative to the whole recording.
    """
    if sound.stretch is not None:
        return sound.stretch.level
    meter = LevelMeter(sound.sample_rate)
    meter.add(sound.samples)
    return meter.level()


def levelled(
    sound: Sound, borders: Sequence[float], reference: float, ranges_db: Sequence[float]
) -> Sound:
    """Amplify each passage between ``borders`` (seconds) to ``reference``, unless it is over ``ranges_db`` quieter (noise)."""
    samples, margin = sound.samples.copy(), round(_BLEED_SECONDS * sound.sample_rate)
    ends = [-margin, *(round(x * sound.sample_rate) for x in borders), samples.shape[1] + margin]
    for (first, stop), range_db in zip(pairwise(ends), ranges_db, strict=True):
        inner = samples[:, first + margin : max(0, stop - margin)]
        level = full_level(Sound(inner, sound.sample_rate)).reference if inner.size else 0
        if reference * 10 ** (-range_db / 20) < level < reference:
            inner *= reference / level
    return Sound(samples, sound.sample_rate)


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
    levels = hops.rms(MOMENTARY_SECONDS if kind == "loudness" else _ONSET_SECONDS)
    if len(levels) == 0 or reference <= 0:
        return np.zeros(len(times), np.float32)
    if kind == "loudness":
        # Half of the averaging window lies in the future, and no effect may precede its sound.
        window_hops = max(1, round(MOMENTARY_SECONDS * sound.sample_rate / HOP))
        before = np.lib.stride_tricks.sliding_window_view(
            np.pad(hops.rms(0.0), (window_hops - 1, 0)), window_hops
        )
        levels = np.minimum(levels, _MAX_LOOKAHEAD_RATIO * before.max(1))
    decibels = _decibels(levels, reference)
    strength = np.clip(1 + decibels / range_db, 0, 1)
    audible = strength > 0
    rise = np.maximum(np.diff(strength, prepend=0.0), 0)
    strength = strength**curve if kind == "loudness" else rise
    hop_seconds = HOP / sound.sample_rate
    strength = attack_release(strength, hop_seconds, attack, release)
    if kind == "onset":  # a sudden rise lasts for a single hop, so smoothing lowers its peak
        strength = strength / max(strength.max(), 1e-9)
    strength = np.where(audible, np.maximum(strength, floor), strength)
    hop_times = (np.arange(len(levels)) + 0.5) * hop_seconds
    return np.interp(np.asarray(times, float), hop_times, strength).astype(np.float32)


def _decibels(levels: np.ndarray, reference: float) -> np.ndarray:
    return 20 * np.log10(np.maximum(levels, 1e-9) / reference)


def attack_release(values: np.ndarray, step: float, attack: float, release: float) -> np.ndarray:
    """Smooth values ``step`` seconds apart with a one-pole filter that has separate time constants for rising and falling."""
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
    hop_seconds = HOP / sound.sample_rate
    decibels = np.maximum(_decibels(levels, reference), -SILENCE_BELOW_DB)
    window = max(1, round(_ONSET_BASELINE_SECONDS / hop_seconds))
    padded = np.pad(
        decibels, (window, 0), constant_values=-SILENCE_BELOW_DB if after_silence else decibels[0]
    )
    baseline = np.lib.stride_tricks.sliding_window_view(padded[:-1], window).mean(1)
    found: list[float] = []
    for moment in hop_seconds * (np.flatnonzero(decibels - baseline > _ONSET_DB) + 0.5):
        if not found or moment - found[-1] >= _ONSET_GAP_SECONDS:
            found.append(float(moment))
    return found


def onset_levels(sound: Sound, onsets: Sequence[float], reference: float) -> np.ndarray:
    """Return the short-term peak level after each onset, in dB above ``reference``. A longer window would underrate claps."""
    levels = HopStatistics.of(sound.samples, sound.sample_rate).rms(_CLAP_SECONDS)
    spans = np.add.outer(onsets, (0, _ONSET_GAP_SECONDS)) * sound.sample_rate / HOP
    return _decibels(
        np.array([levels[a:b].max(initial=0) for a, b in spans.astype(int)]), reference
    )


def peaks(sound: Sound, max_points: int) -> tuple[np.ndarray, np.ndarray]:
    """Reduce a sound to a waveform for drawing.

    Args:
        max_points: number of points; there are fewer if the sound has fewer samples.

    Returns:
        The time of each point in seconds, and the largest absolute sample from there to the next one, 0 to 1.
    """
    loud = np.abs(sound.samples).max(0)
    edges = np.linspace(0, len(loud), min(max_points, len(loud)) + 1).astype(int)[:-1]
    return edges / sound.sample_rate, np.maximum.reduceat(loud, edges).clip(0, 1)


def strongest(times: np.ndarray, weights: np.ndarray, gap: float) -> np.ndarray:
    """Return a mask of the events that remain when each suppresses weaker ones within ``gap``. ``times`` must be sorted."""
    kept = np.zeros(len(times), bool)
    firsts = np.searchsorted(times, times - gap, "right")
    stops = np.searchsorted(times, times + gap, "left")
    for event in np.argsort(-weights, kind="stable"):
        kept[event] = not kept[firsts[event] : stops[event]].any()
    return kept
