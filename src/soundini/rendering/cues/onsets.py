"""The onsets that an edit follows, of whichever kind: leaps of the level, the kicks of music, or beats."""

from collections.abc import Sequence

import numpy as np

from soundini.config.pointing import SAME_TIME
from soundini.config.recipe import Recipe
from soundini.kit.effect import Effect
from soundini.rendering.cues.music import music_onsets
from soundini.sound.track.align import UNSEEN, AlignedSound
from soundini.sound.track.onsets import FULL_AFTER, PAUSE, effect_onsets, without_flicker


def onsets_along(
    driver: AlignedSound, times: np.ndarray, effects: Sequence[Effect], recipe: Recipe
) -> np.ndarray | None:
    """Return the seconds of the video at which effects have an onset within some frames, or None if they follow none.

    Args:
        times: second of the video at which each frame begins.
    """
    starts = times - times[0]
    if any(effect.strikes for effect in effects):
        onsets = effect_onsets(driver, starts, effects, recipe).clip(0)
        # Until the first onset, effects show one in the first frame.
        is_early = starts < min([FULL_AFTER, *onsets[:1] - FULL_AFTER])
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
    """Return how much of its drawing each frame shows near the ends of ``sound.during``. An onset begins at once.

    The strength cannot do this alone, because a fireball looks much the same at any strength.
    """
    if not driver.config.during:
        return np.ones(len(times))
    pulses = any(effect.has_hits for effect in effects)
    onsets = onsets_along(driver, times, effects, recipe) if pulses else None
    onsets = np.zeros(0) if onsets is None else onsets - times[0]
    ends = np.append(times[1:] - times[0], driver.duration)
    shown = np.zeros(len(times))
    for begin, end in driver.during:
        fade = min(max(driver.config.transition, SAME_TIME), (end - begin) / 3)
        has_begun = ends > onsets[onsets >= begin - FULL_AFTER].min(initial=np.inf) + SAME_TIME
        come = np.maximum((driver.times - begin) / fade, has_begun)
        shown = np.maximum(shown, np.minimum(come, (end - driver.times) / fade).clip(0, 1))
    return without_flicker(shown, times, PAUSE * pulses) if recipe.effect.limit_flashes else shown
