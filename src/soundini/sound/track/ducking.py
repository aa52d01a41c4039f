"""Turn a new sound down while somebody talks in the video."""

import math
from collections.abc import Sequence
from dataclasses import replace
from fractions import Fraction
from pathlib import Path
from typing import NamedTuple

import cv2
import numpy as np

from soundini.base.runs import runs
from soundini.media.decoding import decode, join_blocks
from soundini.media.file_cache import once_per_file
from soundini.media.sound import Sound
from soundini.sound.hearing.ear import embedded_ear
from soundini.sound.hearing.spectra import RATE

_STEP = 0.05
"""Seconds between two measurements of a level."""
_BREATH_SECONDS = 1.5
"""Maximum pause within one stretch of speech. The sound stays ducked through such pauses, to avoid pumping."""
_MIN_VOICE_RMS = 10 ** (-50 / 20)
"""Minimum level of a voice. A fainter voice is treated as background."""
_LEVEL_QUANTILE = 0.8
"""Quantile of the levels at which a voice and a sound are compared."""
_MARGIN_DB = 12.0
"""Decibels by which the sound is kept below a voice."""
_MAX_REDUCTION_DB = 20.0
_ATTACK_SECONDS, _RELEASE_SECONDS = 0.3, 0.8


class Talk(NamedTuple):
    """A stretch of speech: its start and end in seconds, and the RMS level of its syllables."""

    begin: float
    end: float
    level: float


@once_per_file()
def talk_of(video: Path, track: int, start: Fraction, end: Fraction) -> list[Talk]:
    """Find the speech between two times of a video, in seconds. The returned times are relative to ``start``.

    Args:
        track: as for :func:`soundini.media.decoding.decode`.
    """
    blocks = join_blocks(decode(video, track, start, end), start, end, RATE, 2)
    waveform = np.concatenate([np.zeros(0, np.float32), *(block.mean(0) for block in blocks)])
    levels = _levels(waveform[None], RATE)
    if levels.max(initial=0) < _MIN_VOICE_RMS:
        return []
    speaks = embedded_ear().speaks_at(waveform, _STEP * (np.arange(len(levels)) + 0.5))
    breath = np.ones((1, round(_BREATH_SECONDS / _STEP) | 1), np.uint8)
    is_talk = cv2.morphologyEx(speaks[None].astype(np.uint8), cv2.MORPH_CLOSE, breath)[0] > 0
    found = (
        Talk(_STEP * first, _STEP * stop, float(np.quantile(levels[first:stop], _LEVEL_QUANTILE)))
        for first, stop in runs(is_talk)
    )
    return [talk for talk in found if talk.level >= _MIN_VOICE_RMS]


def duck_curve(sound: Sound, talks: Sequence[Talk]) -> list[tuple[float, float]]:
    """Return the keyframes ``(seconds, decibels)`` of the gain that keeps a sound well below the speech.

    The gain is constant within each stretch of speech, so that a wave still swells under it.
    """
    levels = _levels(sound.samples, sound.sample_rate)
    corners = []
    for begin, end, voice in talks:
        under = levels[round(begin / _STEP) : round(end / _STEP)]
        if under.any():
            above = 20 * math.log10(np.quantile(under[under > 0], _LEVEL_QUANTILE) / voice)
            gain = -min(max(above + _MARGIN_DB, 0), _MAX_REDUCTION_DB)
            corners += [
                (begin - _ATTACK_SECONDS, 0),
                (begin, gain),
                (end, gain),
                (end + _RELEASE_SECONDS, 0),
            ]
    return corners


def ducked(sound: Sound, talks: Sequence[Talk]) -> Sound:
    """Apply the :func:`duck_curve` to a sound."""
    if not (corners := duck_curve(sound, talks)):
        return sound
    seconds, decibels = np.array(corners).T
    samples = sound.samples.copy()
    for first in range(0, samples.shape[1], sound.sample_rate):
        part = samples[:, first : first + sound.sample_rate]
        times = (first + np.arange(part.shape[1])) / sound.sample_rate
        part *= 10 ** (np.interp(times, seconds, decibels) / 20)
    return replace(sound, samples=samples)


def _levels(samples: np.ndarray, rate: int) -> np.ndarray:
    """Return the RMS of each whole step."""
    size = round(_STEP * rate)
    count = samples.shape[1] // size
    steps = samples[:, : count * size].reshape(len(samples), count, size)
    return np.sqrt(np.einsum("cst,cst->s", steps, steps) / (size * len(samples)))
