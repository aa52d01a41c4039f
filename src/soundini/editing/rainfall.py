"""Draw falling rain over a sampled edit. A drop is thinner than a pixel of the small priors, and gone by their next frame."""

from dataclasses import replace

import numpy as np

from soundini.base.indexed import Picked
from soundini.config.recipe import Recipe
from soundini.cues.sheet import Cues, shown_classes
from soundini.drawing.draw import Drawing
from soundini.drawing.stream import Stream
from soundini.effects.rain import RainSettings, rain
from soundini.errors import Message
from soundini.placement.placement import Placements
from soundini.soundtrack.hearing import SoundTrack
from soundini.soundtrack.names import mentions

DRAWN_RAIN = Message(
    "the raindrops and the grey light are drawn, because these models cannot sample falling rain"
)


def share_of_rain(track: SoundTrack, recipe: Recipe) -> np.ndarray:
    """Return how much of each frame's sound is rain. Words take the place of the sound."""
    if words := recipe.guidance.words:
        return np.full(len(track.strength), float(mentions(words, rain.name)))
    names, shares = shown_classes(track.chosen_effects, 1)
    return shares @ np.array([name == rain.name for name in names], float)


def add_rain(stream: Stream, shares: np.ndarray, cues: Cues, placements: Placements) -> Stream:
    """Draw the drops and the grey light of the effect, but not its wet ground."""
    recipe, size = placements.first.recipe, placements.region.frame_size
    rows = (cues.frames - placements.footage.frames.start).tolist()
    velocities = np.array([rain.velocity])
    cues = replace(
        cues,
        names=(rain.name,),
        shares=shares[:, None],
        velocities=velocities,
        positions=cues.times[:, None, None] * velocities,
        layouts=Picked(placements.layouts([rain]), rows),
    )
    drawing = Drawing(recipe, {rain.name: RainSettings(wetness=0)}, size, size)
    return drawing.run_over(
        stream, cues, everywhere=placements.first.spills and not recipe.region.invert
    )
