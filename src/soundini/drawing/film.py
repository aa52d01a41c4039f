"""Give an edit the look of its film: no colours that the film lacks, and nothing in its bars and black frames."""

from __future__ import annotations

from dataclasses import replace
from itertools import count

import cv2
import numpy as np

from soundini.config.recipe import Recipe
from soundini.cues.sheet import Cues
from soundini.drawing.stream import Frame, Stream

DRAWN_FADE = 4.0
"""Factor on a fade for what is sampled from a drawing, which has faded already."""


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


def like_the_film(stream: Stream, cues: Cues, recipe: Recipe, *, is_drawn: bool) -> Stream:
    """Take back what sampling did to bars, fades and the colours of a monochrome film."""
    rows = count()
    for item in stream:
        if not isinstance(item, Frame):
            yield item
            continue
        cue = cues[[next(rows)]]
        stage = cue.stage(0)
        source = stage.inside(item.source)
        edited = stage.inside(item.edited)
        if (shown := stage.shown * (DRAWN_FADE if is_drawn else 1)) < 1:
            edited = cv2.addWeighted(edited, shown, source, 1 - shown, 0)
        if keeps_tones(cue, recipe):
            edited = in_tones(source, edited, cue.tones[0])
        yield replace(item, edited=stage.framed(edited, item.source))
