"""List the onsets that an edit's effects react to: sudden rises of the sound's level, the kick drums of music, or beats.

The web app's markers and the edit's warnings show these onsets, and the fades of ``sound.during`` depend on them. ``driver`` is
the sound that drives the effects, aligned to the frames.
"""

from collections.abc import Sequence

import numpy as np

from soundini.config.pointing import SAME_TIME
from soundini.config.recipe import Recipe
from soundini.kit.effect import Effect
from soundini.rendering.cues.music import music_onsets
from soundini.sound.track.align import UNSEEN, AlignedSound
from soundini.sound.track.onsets import ONSET_RISE_SECONDS, PAUSE, effect_onsets, without_flicker


def onsets_along(
    driver: AlignedSound, times: np.ndarray, effects: Sequence[Effect], recipe: Recipe
) -> np.ndarray | None:
    """Return the onset times in seconds of the video, or None if none of the effects reacts to onsets.

    Args:
        times: start time of each frame in the video, in seconds.
    """
    starts = times - times[0]
    if any(effect.strikes for effect in effects):
        onsets = effect_onsets(driver, starts, effects, recipe).clip(0)
        # If the sound is audible before its first onset, effects begin with an onset in the first frame.
        is_early = starts < min([ONSET_RISE_SECONDS, *onsets[:1] - ONSET_RISE_SECONDS])
        if driver.given_times is None and (driver.strength()[1][is_early] >= UNSEEN).any():
            onsets = np.array([0.0, *onsets])
    elif any("music" in effect.needs for effect in effects):
        onsets = music_onsets(driver, recipe)[0] + driver.config.offset
    elif driver.follows_beat:
        onsets = driver.beats()
    else:
        return None
    return times[0] + np.unique(onsets[(onsets > -SAME_TIME) & (onsets < driver.duration)].clip(0))


def fades_along(
    driver: AlignedSound, times: np.ndarray, effects: Sequence[Effect], recipe: Recipe
) -> np.ndarray:
    """Return the drawing's opacity per frame. It fades at the ends of ``sound.during``, and an onset cuts the fade-in short.

    Fading the effect's strength would not be enough, because a fireball looks much the same at any strength.
    """
    if not driver.config.during:
        return np.ones(len(times))
    has_onsets = any(effect.has_hits for effect in effects)
    onsets = onsets_along(driver, times, effects, recipe) if has_onsets else None
    onsets = np.zeros(0) if onsets is None else onsets - times[0]
    ends = np.append(times[1:] - times[0], driver.duration)
    opacity = np.zeros(len(times))
    for begin, end in driver.during:
        fade = min(max(driver.config.transition, SAME_TIME), (end - begin) / 3)
        has_begun = (
            ends > onsets[onsets >= begin - ONSET_RISE_SECONDS].min(initial=np.inf) + SAME_TIME
        )
        fade_in = np.maximum((driver.times - begin) / fade, has_begun)
        opacity = np.maximum(opacity, np.minimum(fade_in, (end - driver.times) / fade).clip(0, 1))
    if not recipe.effect.limit_flashes:
        return opacity
    return without_flicker(opacity, times, PAUSE * has_onsets)
