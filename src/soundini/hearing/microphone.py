"""Measure a steady sound without the bumps and the wind that hit the microphone.

Such noise raises the bass alone, whereas rain, fire and waves swell in the treble too. Thunder and drums also raise the bass
alone, so the tagger decides where the rule applies.
"""

from collections.abc import Callable, Collection
from itertools import pairwise

import cv2
import numpy as np

from soundini.hearing.bands import STEP, band_powers
from soundini.hearing.tagger import Tagger, Tags, embedded_tagger

STEADY = ("fire", "rain", "river", "sea", "applause")
"""Effects of sounds that keep their spectrum as they swell."""
BASS, TREBLE = slice(4), slice(8, None)
"""The bands below about 500 Hz, and above about 1.4 kHz."""
BUMP_STEPS = 21
"""Steps that a bump lasts at most: 0.5 s."""
CALM_PERCENTILE = 20
"""Percentile of a band's ratio to the treble that is taken for the sound's own. Wind may blow most of the time."""
HEADROOM = 1.6
"""Factor by which a band may exceed that ratio."""
NOTICED = 2.0
"""Factor by which noise must raise the power of the loudest half second. Otherwise the sound is followed exactly."""
FAINTEST = 1e-3
"""Power of the treble, as a fraction of the mean power of the sound, below which it is only hiss."""
PLAUSIBLE = 0.05
"""Share from which a passage may be what its name says, and from which a slower listener is asked about it."""


def microphone_gains(
    waveform: np.ndarray, listener: Callable[[], Tagger], named: Collection[str] = ()
) -> np.ndarray | None:
    """Compute gains that turn noise down to the level of the sound beneath it, one for each :data:`STEP`.

    Args:
        waveform: mono, at the tagger's rate.
        listener: loads the tagger that decides what the sound is.
        named: the effects that the user or the sound's name mentions. Without them, wind over rain may pass for thunder.

    Returns:
        None if there is no such noise.
    """
    if not set(named) <= set(STEADY):
        return None
    tagger = embedded_tagger()
    tags = tagger.cached_tags(waveform)
    if not _may_be(STEADY, tagger, tags).any():
        return None
    if _noise_gains(bands := band_powers(waveform)) is None:
        return None
    # The second ear hears only the rain in drums over rain.
    is_music = tagger.likeliest_effects(tags) == "music"
    tagger = listener()
    tags = tagger.cached_tags(waveform)
    effects = tagger.likeliest_effects(tags)
    is_steady = (np.isin(effects, STEADY) | _may_be(named, tagger, tags)) & ~is_music
    gains = np.ones(bands.shape[1], np.float32)
    moments = np.searchsorted(tags.times, STEP * np.arange(len(gains)), "right") - 1
    kinds = np.where(is_steady, effects, "")[moments]
    for begin, end in pairwise([0, *np.flatnonzero(kinds[1:] != kinds[:-1]) + 1, len(gains)]):
        if kinds[begin] and (found := _noise_gains(bands[:, begin:end])) is not None:
            gains[begin:end] = found
    return gains if gains.min() < 1 else None


def _may_be(effects: Collection[str], tagger: Tagger, tags: Tags) -> np.ndarray:
    return tagger.shares(tags) @ [each in effects for each in tagger.effects] >= PLAUSIBLE


def _noise_gains(bands: np.ndarray) -> np.ndarray | None:
    """Compute gains that limit each band to its usual ratio to the treble, in the steps where most of the excess is bass."""
    power, bump = bands.sum(0), np.ones(BUMP_STEPS, np.uint8)
    # The opening removes the click with which a bump begins.
    treble = cv2.morphologyEx(bands[TREBLE].sum(0)[None], cv2.MORPH_OPEN, bump[None])[0]
    is_heard = treble > FAINTEST * power.mean()
    if not is_heard.any():
        return None
    usual = np.percentile((bands / treble)[:, is_heard], CALM_PERCENTILE, axis=1, keepdims=True)
    own = np.minimum(bands, HEADROOM * usual * treble)
    excess = bands - own
    kept = np.where(2 * excess[BASS].sum(0) > excess.sum(0), own.sum(0), power)
    if np.convolve(power, bump).max() < NOTICED * np.convolve(kept, bump).max():
        return None
    return np.sqrt(kept / power)
