"""Predict from the sound alone which frames an edit can change, so that only those frames get mattes.

Mattes are slow, and a sound often lasts for only a part of the clip.
"""

import numpy as np

from soundini.editing.request.edit import EditRequest, way_of
from soundini.effects.registry import all_effects
from soundini.models.pack import Pack
from soundini.sound.hearing.listener import NO_EFFECT
from soundini.sound.track.align import UNSEEN, AlignedSound
from soundini.sound.track.dynamics import LINGER_SECONDS
from soundini.sound.track.hearing import SoundTrack
from soundini.sound.track.onsets import LINGERING_FADE, minimum_strength
from soundini.sound.track.showing import non_speech_weight
from soundini.sound.track.timeline import FADE, presence


def find_edited(
    request: EditRequest, pack: Pack, track: SoundTrack, driver: AlignedSound
) -> np.ndarray:
    """Return whether a sound may change each frame. This errs towards True, and ignores an ``effect.amount`` below 1.

    Args:
        driver: the sound that sets the strength of the edit, usually that of ``track``.
    """
    recipe, times = request.recipe, driver.times
    loudness = driver.shaped(driver.with_brief_onsets(driver.loudness[1]))
    is_heard = (
        np.maximum(loudness, minimum_strength(driver)) * max(1, recipe.effect.amount) >= UNSEEN
    )
    classes = track.chosen_effects
    ignores_talk = pack.is_described or way_of(recipe, request.models) == "effect"
    if ignores_talk and track.table and not recipe.guidance.words:
        has_effect = classes.shares[:, np.not_equal(classes.names, NO_EFFECT)].any(1)
        is_heard &= has_effect | (non_speech_weight(track) > 0)
    names = [name for name, x in zip(classes.names, classes.shares.T, strict=True) if x.any()]
    lingers = max([LINGER_SECONDS, *(x.lingers for x in map(all_effects().get, names) if x)])
    heard = times[is_heard]
    since = heard.searchsorted(times - lingers - LINGERING_FADE)
    ahead = max(FADE, recipe.sound.transition * ("thunderstorm" in names))  # storms build up early
    is_near = heard.searchsorted(times + ahead, "right") > since
    return is_near & (presence(driver.during, times, 0) > 0)
