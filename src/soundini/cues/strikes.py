"""When effects strike, and how strong they are."""

from collections.abc import Sequence

import numpy as np

from soundini.config.recipe import Recipe
from soundini.kit.effect import Effect
from soundini.media.loudness import onset_times
from soundini.soundtrack.align import UNSEEN, AlignedSound


def strikes_along(
    driver: AlignedSound, times: np.ndarray, effects: Sequence[Effect], recipe: Recipe
) -> tuple[np.ndarray, np.ndarray]:
    """Return the strength of each frame, and the frame that holds the last onset before it, or 0."""
    sound, envelope = driver.strength()
    strikes = any(effect.strikes for effect in effects)
    onsets = onset_times(sound) if sound and strikes else []
    times = times - times[0]
    holding = np.searchsorted(times, onsets, "right") - 1
    last = np.array([0, *holding])[np.searchsorted(onsets, times, "right")].clip(0)
    return scaled_strength(envelope, recipe), last


def scaled_strength(envelope: np.ndarray, recipe: Recipe) -> np.ndarray:
    """Apply ``effect.amount``, and cut off the release, which never quite ends."""
    strength = np.clip(np.float32(recipe.effect.amount) * envelope, 0, 1)
    return strength * (strength >= UNSEEN)
