"""Keep the colours of a monochrome film."""

import cv2
import numpy as np

from soundini.base.pixels import LUMA
from soundini.config.recipe import Recipe
from soundini.rendering.cues.sheet import Cues


def keeps_tones(cues: Cues, recipe: Recipe) -> bool:
    """Return whether effects take the tones of the footage in any of some frames, see ``effect.tones``."""
    if recipe.effect.tones != "auto":
        return recipe.effect.tones == "footage"
    return bool(cues.tones.any()) and "color" not in recipe.effect.settings


def in_tones(source: np.ndarray, edited: np.ndarray, tones: np.ndarray) -> np.ndarray:
    """Change only the light of a picture as an edit does, along the colours of a monochrome film from black to white.

    A film without such tones gives the mean colour of the picture.
    """
    if not tones.any():
        usual = source[::8, ::8].mean((0, 1)) + 1
        tones = np.linspace(0, 255, len(tones))[:, None] * usual / (usual @ LUMA)
    levels = np.linspace(0, 255, len(tones))
    table = np.stack([np.interp(np.arange(256), levels, tone) for tone in tones.T], -1)
    table = np.rint(table).astype(np.int16)[None]
    before, after = (
        cv2.LUT(cv2.cvtColor(cv2.cvtColor(each, cv2.COLOR_RGB2GRAY), cv2.COLOR_GRAY2RGB), table)
        for each in (source, edited)
    )
    return cv2.add(source, after - before, dtype=cv2.CV_8U)
