"""Find a faint ambience, such as crickets or light rain, before the loud part of a recording, and raise its level.

By its level alone, such an opening would be treated as silence, and the edit would show nothing until the loud part begins.
"""

from dataclasses import replace

import numpy as np

from soundini.media.loudness import full_level, levelled
from soundini.media.meter import HOP, MOMENTARY_SECONDS, SILENCE_BELOW_DB, HopStatistics
from soundini.media.sound import Sound, resample
from soundini.sound.hearing.ambience import AMBIENCE_MARGIN_DB, is_ambience
from soundini.sound.hearing.ear import embedded_ear
from soundini.sound.hearing.table import Kinds
from soundini.sound.hearing.windows import STEP

LONG_SILENCE_SECONDS = 1.0
"""An opening that is quiet for longer than this is either skipped or raised."""
LONGEST_AMBIENCE_SECONDS = 60.0
"""Only this many seconds at the end of a quiet opening are searched for an ambience."""
_RAISED_BELOW_DB = 6.0
"""Decibels by which a raised ambience stays below the recording's reference level, so that the loud part still stands out."""


def seconds_before_ambience(opening: Sound, reference: float) -> float:
    """Return the time at which an audible ambience starts in a quiet opening, or the opening's duration if there is none.

    Args:
        reference: the reference loudness of the whole recording, as a linear amplitude.
    """
    levels = HopStatistics.of(opening.samples, opening.sample_rate).rms(MOMENTARY_SECONDS)
    is_audible = levels >= reference * 10 ** (-(SILENCE_BELOW_DB + AMBIENCE_MARGIN_DB) / 20)
    audible_times = np.flatnonzero(is_audible) * HOP / opening.sample_rate
    if not len(audible_times) or opening.duration - audible_times[0] < LONG_SILENCE_SECONDS:
        return opening.duration
    ear = embedded_ear()
    tags = ear.cached_tags(resample(opening.mono(), ear.sample_rate).samples[0])
    for passage in ear.divide(tags).passages:
        is_inside = (audible_times >= passage.first * STEP) & (audible_times < passage.stop * STEP)
        if is_inside.any() and is_ambience(passage.shares, Kinds.of(ear.table)):
            return float(audible_times[is_inside][0])
    return opening.duration


def raise_faint_opening(sound: Sound) -> Sound:
    """Raise a faint ambience that opens a recording to a level at which the edit shows. The sound may be an excerpt."""
    level = full_level(sound)
    quiet_seconds = level.silence - (sound.stretch.begin if sound.stretch else 0.0)
    if quiet_seconds <= LONG_SILENCE_SECONDS:
        return sound
    opening = sound.samples[:, : round(quiet_seconds * sound.sample_rate)]
    searched = opening[:, -round(LONGEST_AMBIENCE_SECONDS * sound.sample_rate) :]
    before = seconds_before_ambience(Sound(searched, sound.sample_rate), level.reference)
    if before >= searched.shape[1] / sound.sample_rate:
        return sound
    borders = (
        (opening.shape[1] - searched.shape[1]) / sound.sample_rate + before,
        opening.shape[1] / sound.sample_rate,
    )
    target = level.reference * 10 ** (-_RAISED_BELOW_DB / 20)
    raised = levelled(sound, borders, target, (0, SILENCE_BELOW_DB + AMBIENCE_MARGIN_DB, 0))
    return replace(sound, samples=raised.samples)
