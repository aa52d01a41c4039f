"""Compute the *push* of a sound: how hard it drives the motion in each frame, so that waves surge when they are loud.

The push is the loudness relative to the seconds around it. It is measured in the recording and not along the frames, so an
excerpt gets the values that it has in the whole edit. The *driver* is the sound that the edit follows.

Neither the timbre nor the absolute level is used. The ear's features hardly tell a gentle recording from a violent one of the
same kind, and the absolute level says more about the microphone than about the waves.
"""

import math
from dataclasses import dataclass
from itertools import pairwise

import numpy as np

from soundini.config.parsing import parse_band, parse_envelope
from soundini.media.loudness import ONSET_LEAD, attack_release, onset_times, strongest
from soundini.media.meter import HOP, HopStatistics
from soundini.media.sound import Sound, in_band
from soundini.sound.track.align import AlignedSound
from soundini.sound.track.onsets import (
    AGE_BEFORE_FIRST_ONSET,
    FLASH_GAP,
    ONSET_RISE_SECONDS,
    find_onsets,
    without_flicker,
)

PACE = 2.25
"""Speed factor of the motion at the maximum push. At the minimum push, the speed is divided by this factor."""
RECENT = 4
"""Number of recent onsets that are kept for each frame."""
_BAND_HZ = (150.0, math.inf)
"""The frequency band that is measured. It excludes wind on the microphone and handling noise."""
_RMS_SECONDS = 0.2
_CONTEXT_SECONDS = 5.0
"""Context on either side of a moment with which its level is compared."""
_KNOT_SECONDS = 0.5
_DEAD_ZONE_DB = 1.25
"""Levels within this distance of the local middle level give no push."""
_MIN_SWING_DB = 4.0
"""Minimum distance from the local middle level for a full push."""
_MAX_RANGE_DB = 16.0
_ATTACK_SECONDS, _RELEASE_SECONDS = 0.09, 0.2
"""Time constants of the push. A wave builds quickly, and runs out slowly."""
_SHAKE_HZ, _SHAKE_DECAY_SECONDS = 6.0, 0.13
_MIN_ONSET_FORCE = 0.3
_ONSET_RANGE_DB = 15.0
"""An onset's force falls from 1 to 0 across this range below the local loud level, before clamping."""


@dataclass(frozen=True, eq=False)
class Push:
    """The push in ``T`` frames. Slicing changes no frame's values.

    Args:
        force: from -1 in the softest moments of its passage to 1 in the loudest. A steady sound has 0.
        clock: the time of the animation, in seconds. It runs faster the harder the sound pushes.
        onsets: the last :data:`RECENT` onsets, newest first, ``[T, RECENT, 3]``. Each has its age in seconds, its force from
            0 to 1, and a number that identifies it.
    """

    force: np.ndarray
    clock: np.ndarray
    onsets: np.ndarray

    @classmethod
    def of(cls, driver: AlignedSound, times: np.ndarray) -> Push:
        """Measure the push for frames that start at ``times``, in seconds of the video."""
        followed, curve = parse_envelope(driver.config.envelope)
        force, strength = np.zeros(len(times)), driver.strength()[1]
        onsets = _recent_onsets(np.zeros(0), np.zeros(0), driver.times)
        if driver.sound is not None and followed != "off":
            force, onsets = _measure(driver)
        if driver.sound is not None and followed == "loudness":
            force = force + 2 * (strength - driver.loudness[1])  # what the user has drawn
        elif curve or followed in ("onset", "beat"):
            force = 2.0 * strength - 1
        elif driver.config.envelope_points:
            force = 2.0 * (strength - 1)
        if driver.given_times is not None or driver.follows_beat:
            seconds = driver.began + find_onsets(driver, times - times[0], FLASH_GAP)
            onsets = _recent_onsets(seconds, np.ones(len(seconds)), driver.began + driver.times)
        force = force.clip(-1, 1)
        if curve or followed != "loudness" or driver.config.envelope_points:
            force = _without_flashes(force, times)
        steps = np.diff(times, prepend=times[0]) * PACE**force
        return cls(force, times[0] + steps.cumsum(), onsets)

    def __getitem__(self, rows: slice | list[int]) -> Push:
        return Push(self.force[rows], self.clock[rows], self.onsets[rows])

    @property
    def jolts(self) -> np.ndarray:
        """The displacement (right, down) of a rigid object that the onsets shake, up to about 1, ``[T, 2]``."""
        ages, forces = self.onsets[..., 0], self.onsets[..., 1]
        swings = forces * np.exp(-ages / _SHAKE_DECAY_SECONDS) * np.cos(math.tau * _SHAKE_HZ * ages)
        return np.outer(swings.sum(1), (0.3, 1))


def _measure(driver: AlignedSound) -> tuple[np.ndarray, np.ndarray]:
    """Return the force and the recent onsets of each frame."""
    recording = driver.recording
    assert recording.stretch is not None
    rate, begin = recording.sample_rate, recording.stretch.begin
    # Align the hops with the start of the recording, so that every excerpt measures the same samples.
    skipped = min(-round(begin * rate) % HOP, recording.samples.shape[1] - 1)
    band = parse_band(driver.config.band) or _BAND_HZ
    sound = in_band(Sound(recording.mono().samples[:, skipped:], rate), *band)
    begin += skipped / rate
    decibels = 20 * np.log10(HopStatistics.of(sound.samples, rate).rms(_RMS_SECONDS) + 1e-9)
    seconds = begin + (np.arange(len(decibels)) + 0.5) * HOP / rate
    borders = np.sort(np.interp(driver.borders, driver.times, driver.moments))
    low, high = np.zeros((2, len(seconds)))
    for first, stop in pairwise(np.unique([0, *seconds.searchsorted(borders), len(seconds)])):
        low[first:stop], high[first:stop] = _soft_and_loud(
            decibels[first:stop], seconds[first:stop]
        )
    excess, swing = decibels - (low + high) / 2, np.maximum((high - low) / 2, _MIN_SWING_DB)
    force = (excess - excess.clip(-_DEAD_ZONE_DB, _DEAD_ZONE_DB)) / (swing - _DEAD_ZONE_DB)
    force = _without_flashes(
        attack_release(force.clip(-1, 1), HOP / rate, _ATTACK_SECONDS, _RELEASE_SECONDS), seconds
    )

    onsets = begin + ONSET_LEAD + np.array(onset_times(sound, after_silence=False))
    levels = np.interp(onsets + ONSET_RISE_SECONDS / 2, seconds, decibels - high)
    kept = strongest(onsets, levels, FLASH_GAP)
    forces = (1 + levels[kept] / _ONSET_RANGE_DB).clip(_MIN_ONSET_FORCE, 1)
    moments = driver.moments
    has_ended = np.clip((moments - seconds[-1]) / (2 * _RELEASE_SECONDS), 0, 1)
    force = np.interp(moments, seconds, force)
    return force - has_ended * (force + 1), _recent_onsets(onsets[kept], forces, moments)


def _without_flashes(force: np.ndarray, seconds: np.ndarray) -> np.ndarray:
    """Fill dips of the force that follow each other so quickly that flames or foam would flash."""
    return without_flicker(force + 1, seconds) - 1


def _soft_and_loud(decibels: np.ndarray, seconds: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
    """Return the moving 10th and 90th percentiles of the levels."""
    knots = _KNOT_SECONDS * np.arange(seconds[0] // _KNOT_SECONDS, seconds[-1] // _KNOT_SECONDS + 2)
    spans = seconds.searchsorted(np.add.outer(knots, (-_CONTEXT_SECONDS, _CONTEXT_SECONDS)))
    low, high = np.array([np.percentile(decibels[a:b], (10, 90)) for a, b in spans]).T
    low = np.maximum(low, high - _MAX_RANGE_DB)
    return np.interp(seconds, knots, low), np.interp(seconds, knots, high)


def _recent_onsets(onsets: np.ndarray, forces: np.ndarray, moments: np.ndarray) -> np.ndarray:
    """Return :attr:`Push.onsets`. Missing onsets are padded with a force of 0."""
    latest = (onsets.searchsorted(moments, "right")[:, None] - np.arange(RECENT)).clip(0)
    seconds = np.append(-AGE_BEFORE_FIRST_ONSET, onsets)[latest]
    forces = np.append(0, forces)[latest]
    ages = np.where(latest > 0, moments[:, None] - seconds, AGE_BEFORE_FIRST_ONSET)
    return np.stack([ages, forces, np.abs(100 * seconds).round()], 2)
