"""Find bumps and wind on the microphone in a steady sound, and compute gains that turn them down.

Such noise raises the bass alone, whereas rain, fire and waves swell in the treble too. Thunder and drums also raise the bass
alone, but last longer than a bump. Wind cannot be told from thunder, so it is only turned down if the user or the file's name
says what the sound is. A *share* is a class probability, and a *step* lasts 23 ms.
"""

from collections.abc import Collection
from dataclasses import dataclass
from itertools import pairwise

import cv2
import numpy as np

from soundini.base.runs import donors, runs
from soundini.sound.hearing.bands import STEP, apply_gains, band_powers
from soundini.sound.hearing.ear import Ear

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
MIN_NOISE_FACTOR = 2.0
"""Factor by which noise must raise the power of the loudest half second. Otherwise the sound is followed exactly."""
WARNING_NOISE_FACTOR = 4.0
"""The same factor for a warning."""
HISS_POWER = 1e-3
"""Power of the treble, as a fraction of the mean power of the sound, below which it is only hiss."""
PLAUSIBLE_SHARE = 0.05
"""Share from which a steady sound may lie beneath the noise."""
NAME_SHARE = 0.15
"""Share from which a file's name is believed. The rain of a clear thunderstorm has less."""
WARNING_SHARE = 0.08
"""Share of steady sounds from which a rumble gets a warning. It is low, because rain with wind is mostly heard as a storm."""
BANG_LOGIT = -1.0
"""Logit of the ear from which an explosion or music is heard."""
DECAYED_POWER = 0.03
"""Fraction of its peak power at which noise has died away: -15 dB."""
DECAY_STEPS = 16
"""Steps in which a bump dies away: 0.37 s. A bang reverberates for longer."""
MAX_BUMP_FRACTION = 0.15
"""Fraction of a passage that bumps fill at most."""
BANG_TREBLE_FACTOR = 3.0
"""Factor by which the treble of a bang exceeds nearly all the rest."""
DROWNED_GAIN = 0.7
"""Gain below which the noise is louder than the sound."""


@dataclass(frozen=True, eq=False)
class MicrophoneNoise:
    """The bumps and the wind in a recording.

    Args:
        gains: turn the noise down to the level of the sound beneath it, one for each :data:`STEP`. None without noise.
        suspected_over: the effect of a steady sound under a rumble that may be noise, but is not turned down.
    """

    gains: np.ndarray | None = None
    suspected_over: str = ""


def find_microphone_noise(
    ear: Ear,
    waveform: np.ndarray,
    named: Collection[str] = (),
    *,
    is_said: bool = False,
    of_speech: np.ndarray | None = None,
) -> MicrophoneNoise:
    """Find noise in each passage that may be a steady sound.

    Args:
        waveform: mono, at the ear's rate.
        named: the effects that the user or the sound's name mentions.
        is_said: whether the user has named them. A file that is merely called rain may well hold thunder.
        of_speech: the gains that turn words down. A voice raises the bass too.
    """
    if not set(named) <= set(STEADY):
        return MicrophoneNoise()
    tags, effects = ear.cached_tags(waveform), np.array(ear.effects)
    shares = ear.shares(tags) @ (effects[:, None] == STEADY)
    if shares.max() < PLAUSIBLE_SHARE:
        return MicrophoneNoise()
    bands = band_powers(waveform) * (1 if of_speech is None else of_speech**2)
    if _noise_gains(bands) is None:
        return MicrophoneNoise()
    gains, suspected_over = np.ones(bands.shape[1], np.float32), ""
    moments = np.searchsorted(tags.times, STEP * np.arange(len(gains)), "right").clip(1) - 1
    kinds = ear.likeliest_effects(tags)[moments]
    for begin, end in pairwise([0, *np.flatnonzero(kinds[1:] != kinds[:-1]) + 1, len(gains)]):
        passage, during = bands[:, begin:end], slice(moments[begin], moments[end - 1] + 1)
        steady, logits = shares[during].mean(0), tags.logits[during].max(0)
        bang = logits[np.isin(effects, ("explosion", "music"))].max()
        passage_gains = _noise_gains(passage)
        if passage_gains is None or steady.max() < PLAUSIBLE_SHARE or bang >= BANG_LOGIT:
            continue
        named_share = steady @ [each in named for each in STEADY]
        is_suspect = named_share >= PLAUSIBLE_SHARE or steady.sum() >= WARNING_SHARE
        is_named = named_share >= (PLAUSIBLE_SHARE if is_said else NAME_SHARE)
        if is_named or _is_brief(passage, passage_gains):
            gains[begin:end] = passage_gains if is_named or _is_dull(passage, passage_gains) else 1
        elif is_suspect and _noise_gains(passage, WARNING_NOISE_FACTOR) is not None:
            suspected_over = STEADY[steady.argmax()]
    return MicrophoneNoise(gains if gains.min() < 1 else None, suspected_over)


def fill_drowned(samples: np.ndarray, sample_rate: int, gains: np.ndarray) -> np.ndarray:
    """Replace the samples ``[C, N]`` that noise drowns by the calm ones before them, or at the start by those after them.

    Less than a second of calm is not repeated, because it would be heard as a rhythm.
    """
    is_calm = apply_gains(np.ones_like(samples[0:1]), sample_rate, gains)[0] >= DROWNED_GAIN
    return samples.take(donors(is_calm), 1) if is_calm.sum() >= sample_rate else samples.copy()


def _is_brief(bands: np.ndarray, gains: np.ndarray) -> bool:
    """Return whether the noise consists of a few short bumps."""
    noise = bands.sum(0) * (1 - gains**2)
    is_loud = noise > DECAYED_POWER * noise.max()
    return is_loud.mean() < MAX_BUMP_FRACTION and np.diff(runs(is_loud)).max() <= DECAY_STEPS


def _is_dull(bands: np.ndarray, gains: np.ndarray) -> bool:
    """Return whether the treble during the noise stays as it is elsewhere. A knock or a shot would raise it."""
    treble, is_drowned = bands[TREBLE].sum(0), gains < DROWNED_GAIN
    is_near = cv2.dilate(is_drowned[None].astype(np.uint8), np.ones((1, 5), np.uint8))[0] > 0
    return treble[is_near].max(initial=0) < BANG_TREBLE_FACTOR * np.quantile(treble, 0.95)


def _noise_gains(bands: np.ndarray, min_factor: float = MIN_NOISE_FACTOR) -> np.ndarray | None:
    """Compute gains that limit each band to its usual ratio to the treble, in the steps where most of the excess is bass."""
    power, bump = bands.sum(0), np.ones(BUMP_STEPS, np.uint8)
    # The opening removes the click with which a bump begins.
    treble = cv2.morphologyEx(bands[TREBLE].sum(0)[None], cv2.MORPH_OPEN, bump[None])[0]
    is_heard = treble > HISS_POWER * power.mean()
    if not is_heard.any():
        return None
    usual = np.percentile((bands / treble)[:, is_heard], CALM_PERCENTILE, axis=1, keepdims=True)
    without_excess = np.minimum(bands, HEADROOM * usual * treble)
    excess = bands - without_excess
    kept = np.where(2 * excess[BASS].sum(0) > excess.sum(0), without_excess.sum(0), power)
    if np.convolve(power, bump).max() < min_factor * np.convolve(kept, bump).max():
        return None
    return np.sqrt(kept / power)
