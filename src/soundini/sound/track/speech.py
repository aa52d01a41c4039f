"""Turn down the words of somebody who talks over a sound, so that the edit follows the sound and not the voice.

The *ear* is the sound classifier, and a *step* lasts 23 ms.
"""

import cv2
import numpy as np

from soundini.sound.hearing.bands import STEP, band_powers
from soundini.sound.hearing.course import NATURE
from soundini.sound.hearing.ear import Ear
from soundini.sound.hearing.listener import NO_EFFECT
from soundini.sound.hearing.table import SAMPLED

CONTINUOUS_EFFECTS = (
    *("fire", "rain", "thunderstorm", "sea", "river", "gust", "underwater"),
    *("smoke", "quake", "applause", SAMPLED),
)
"""Effects of sounds that go on between words. Bangs are as short as words, and a singer is part of the music."""
MIN_CONTINUOUS_SHARE = 0.25
"""Minimum fraction of a recording with continuous sounds. Below it, the voice is taken to be the recording's subject."""
WORD_STEPS = 53
"""A window of 1.2 s, long enough for a voice to pause in every band. Longer sounds, such as a wave or thunder, are kept."""
ROOM_POWER = 0.005
"""Threshold for room noise: the power between words, as a fraction of the power with them."""


def speech_gains(ear: Ear, waveform: np.ndarray) -> np.ndarray | None:
    """Compute gains that turn words down to the level of the sound beneath them, one for each :data:`STEP`.

    Args:
        waveform: mono, at the ear's rate.

    Returns:
        None if nobody speaks, or if there is no lasting sound beneath the voice.
    """
    tags = ear.cached_tags(waveform)
    speaks = tags.logits[:, ear.classes.index("Speech")] > ear.speech_logit
    if not speaks.any():
        return None
    effects = ear.likeliest_effects(tags)
    is_continuous = np.isin(effects, CONTINUOUS_EFFECTS)
    if is_continuous.mean() < MIN_CONTINUOUS_SHARE or not (speaks & is_continuous).any():
        return None
    power, floor = _power_and_floor(waveform)
    times = STEP * np.arange(len(power))
    is_spoken = np.interp(times, tags.times, speaks & (is_continuous | (effects == NO_EFFECT))) > 0
    # Trust the classifier if it found nature sounds between the words: a fire's floor lies far below its crackles.
    is_nature = np.isin(effects[speaks], NATURE).any()
    if not is_nature and floor[is_spoken].sum() < ROOM_POWER * power[is_spoken].sum():
        return None
    # A fire peaks far above its floor, and rain barely does. Measure that ratio where nobody speaks.
    is_unspoken = ~is_spoken & (np.interp(times, tags.times, is_continuous) > 0)
    excess = _usual_excess(power[is_unspoken], floor[is_unspoken]) if is_unspoken.any() else 1.0
    return np.sqrt(np.where(is_spoken, excess * floor / power, 1).clip(max=1), dtype=np.float32)


def _usual_excess(power: np.ndarray, floor: np.ndarray) -> float:
    """Return the median ratio of power to floor over blocks of 0.6 s, which is robust to a single bang."""
    starts = np.arange(0, len(power), WORD_STEPS // 2)
    return float(np.median(np.add.reduceat(power, starts) / np.add.reduceat(floor + 1e-9, starts)))


def _power_and_floor(waveform: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
    """Compute the power of each step, and its floor: the power after word-length peaks are removed from each band."""
    bands = band_powers(waveform)
    word = np.ones((1, WORD_STEPS), np.uint8)
    # With silence beyond the ends, the first and the last word are peaks too.
    floors = cv2.morphologyEx(bands, cv2.MORPH_OPEN, word, borderValue=(0,))
    return bands.sum(0), floors.sum(0)
