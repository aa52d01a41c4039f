"""Find bumps and wind on the microphone in a steady sound, and compute gains that turn them down.

Such noise raises the bass alone, whereas rain, fire and waves swell in the treble too. Thunder and drums also raise the bass
alone, but last longer than a bump. Wind cannot be told from thunder, so it is only turned down if the user or the file's name
says what the sound is, and real thunder can then be lost too. A bump with a sharp click is taken for a bang.

A *share* is a class probability, and a *step* lasts 23 ms.
"""

from collections.abc import Collection
from dataclasses import dataclass
from itertools import pairwise

import cv2
import numpy as np

from soundini.base.runs import gap_fill_indices, runs
from soundini.sound.hearing.bands import STEP, apply_gains, band_powers
from soundini.sound.hearing.ear import Ear

STEADY = ("fire", "rain", "river", "sea", "applause")
"""Effects of sounds that keep their spectrum as they swell."""
BASS, TREBLE = slice(4), slice(8, None)
"""The bands below about 500 Hz, and above about 1.4 kHz."""
BUMP_STEPS = 21
"""Maximum length of a bump: 0.5 s."""
CALM_PERCENTILE = 20
"""Percentile of each band's ratio to the treble that estimates the clean sound. It is low, since wind may rarely pause."""
HEADROOM = 1.6
"""Factor by which a band may exceed its clean ratio to the treble."""
MIN_NOISE_FACTOR = 2.0
"""Minimum factor by which noise must raise the power of the loudest half second. Weaker noise is left alone."""
WARNING_NOISE_FACTOR = 4.0
"""The corresponding minimum for a warning."""
HISS_POWER = 1e-3
"""Threshold below which the treble is only hiss, as a fraction of the sound's mean power."""
PLAUSIBLE_SHARE = 0.05
"""Minimum probability of a steady sound for a passage to be searched for noise."""
NAME_SHARE = 0.15
"""Minimum probability of the sound in a file's name for the name to be trusted. Rain in a clear thunderstorm is below it."""
WARNING_SHARE = 0.08
"""Minimum probability of steady sounds for a rumble to get a warning. It is low: windy rain is mostly classified as a storm."""
BANG_LOGIT = -1.0
"""Threshold on the classifier's logit for detecting an explosion or music."""
DECAYED_POWER = 0.03
"""Fraction of its peak power at which noise has died away: -15 dB."""
DECAY_STEPS = 16
"""Maximum decay time of a bump: 0.37 s. A bang reverberates for longer."""
MAX_BUMP_FRACTION = 0.15
"""Maximum fraction of a passage that bumps may fill."""
BANG_TREBLE_FACTOR = 3.0
"""Minimum ratio of a bang's treble to the 95th percentile of the passage's treble."""
NOISY_GAIN = 0.7
"""Gain below which the noise is louder than the sound."""


@dataclass(frozen=True, eq=False)
class MicrophoneNoise:
    """The bumps and the wind in a recording.

    Args:
        gains: one gain per :data:`STEP`, which lowers the noise to the level of the sound beneath it. None without noise.
        suspected_over: the effect of a steady sound, such as rain, if it has a suspicious rumble that is not turned down.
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
        waveform: mono, at the sample rate of ``ear``, the sound classifier.
        named: the effects that the user or the sound's name mentions.
        is_said: whether ``named`` comes from the user. A file that is merely called rain may well contain thunder.
        of_speech: the gains that attenuate speech, which raises the bass too.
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


def replace_noisy(samples: np.ndarray, sample_rate: int, gains: np.ndarray) -> np.ndarray:
    """Replace the noise-dominated samples of ``[C, N]`` with earlier clean samples, or with later ones at the start.

    Nothing is replaced if less than a second is clean, because the repetition would sound like a rhythm.
    """
    is_calm = apply_gains(np.ones_like(samples[0:1]), sample_rate, gains)[0] >= NOISY_GAIN
    return (
        samples.take(gap_fill_indices(is_calm), 1)
        if is_calm.sum() >= sample_rate
        else samples.copy()
    )


def _is_brief(bands: np.ndarray, gains: np.ndarray) -> bool:
    """Return whether the noise consists of a few short bumps."""
    noise = bands.sum(0) * (1 - gains**2)
    is_loud = noise > DECAYED_POWER * noise.max()
    return is_loud.mean() < MAX_BUMP_FRACTION and np.diff(runs(is_loud)).max() <= DECAY_STEPS


def _is_dull(bands: np.ndarray, gains: np.ndarray) -> bool:
    """Return whether the treble stays at its usual level during the noise. A knock or a gunshot would raise it."""
    treble, is_drowned = bands[TREBLE].sum(0), gains < NOISY_GAIN
    is_near = cv2.dilate(is_drowned[None].astype(np.uint8), np.ones((1, 5), np.uint8))[0] > 0
    return treble[is_near].max(initial=0) < BANG_TREBLE_FACTOR * np.quantile(treble, 0.95)


def _noise_gains(bands: np.ndarray, min_factor: float = MIN_NOISE_FACTOR) -> np.ndarray | None:
    """Compute gains that limit each band to its usual ratio to the treble, in the steps where most of the excess is bass."""
    power, bump = bands.sum(0), np.ones(BUMP_STEPS, np.uint8)
    # A morphological opening removes the click at the start of a bump.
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
