"""Make an edit of a monochrome film, such as a black-and-white or sepia one, monochrome too.

The *tones* of a film are its colours at evenly spaced grey levels from black to white, ``[N, 3]``. They are 0 for a colour
film.
"""

import cv2
import numpy as np

from soundini.base.pixels import LUMA
from soundini.config.recipe import Recipe
from soundini.rendering.cues.sheet import Cues


def keeps_tones(cues: Cues, recipe: Recipe) -> bool:
    """Return whether an edit is converted to the film's tones in any of the cues' frames, according to ``effect.tones``."""
    if recipe.effect.tones != "auto":
        return recipe.effect.tones == "footage"
    return bool(cues.tones.any()) and "color" not in recipe.effect.settings


def in_tones(source: np.ndarray, edited: np.ndarray, tones: np.ndarray) -> np.ndarray:
    """Apply only an edit's change of brightness to the source, mapped through the film's tones.

    A colour film has no tones, so the mean colour of the source is used.
    """
    if not tones.any():
        mean_colour = source[::8, ::8].mean((0, 1)) + 1
        tones = np.linspace(0, 255, len(tones))[:, None] * mean_colour / (mean_colour @ LUMA)
    levels = np.linspace(0, 255, len(tones))
    table = np.stack([np.interp(np.arange(256), levels, tone) for tone in tones.T], -1)
    table = np.rint(table).astype(np.int16)[None]
    before, after = (
        cv2.LUT(cv2.cvtColor(cv2.cvtColor(each, cv2.COLOR_RGB2GRAY), cv2.COLOR_GRAY2RGB), table)
        for each in (source, edited)
    )
    return cv2.add(source, after - before, dtype=cv2.CV_8U)
