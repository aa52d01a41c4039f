"""Keep the colours of a monochrome film."""

from __future__ import annotations

import cv2
import numpy as np

from soundini.config.recipe import Recipe
from soundini.cues.sheet import Cues


def keeps_tones(cue: Cues, recipe: Recipe) -> bool:
    """Return whether a frame is monochrome and stays so. Whoever names a colour gets it."""
    return bool(cue.tones[0].any()) and "color" not in recipe.effect.settings


def in_tones(source: np.ndarray, edited: np.ndarray, tones: np.ndarray) -> np.ndarray:
    """Change only the light of a picture as an edit does, along the colours of a monochrome film from black to white."""
    levels = np.linspace(0, 255, len(tones))
    table = np.stack([np.interp(np.arange(256), levels, tone) for tone in tones.T], -1)
    table = np.rint(table).astype(np.int16)[None]
    before, after = (
        cv2.LUT(cv2.cvtColor(cv2.cvtColor(each, cv2.COLOR_RGB2GRAY), cv2.COLOR_GRAY2RGB), table)
        for each in (source, edited)
    )
    return cv2.add(source, after - before, dtype=cv2.CV_8U)
