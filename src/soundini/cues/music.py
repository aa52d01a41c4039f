"""What the music does at each frame."""

from collections.abc import Sequence

import numpy as np

from soundini.config.recipe import Recipe
from soundini.kit.effect import Effect
from soundini.soundtrack.align import AlignedSound


def music_along(
    driver: AlignedSound, times: np.ndarray, effects: Sequence[Effect], recipe: Recipe
) -> np.ndarray:
    """Return a row for each frame, which :meth:`soundini.kit.music.Music.of` reads."""
    return np.zeros((len(times), 0))
