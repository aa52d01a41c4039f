from dataclasses import replace

import numpy as np
import pytest

from cue_factory import Parser, footage, track_of
from soundini.config.recipe import Recipe
from soundini.rendering.cues.wind import with_wind
from soundini.scene.parts import PARTS
from soundini.sound.track.hearing import Classes

SNOW = (225, 230, 240)
GRASS = (70, 130, 50)


@pytest.mark.parametrize(
    ("ground", "named", "setting", "effect"),
    [
        (GRASS, (), "auto", "gust"),
        (SNOW, (), "auto", "snow_wind"),
        (GRASS, ("snow_wind",), "auto", "snow_wind"),
        (GRASS, (), "snow_wind", "snow_wind"),
        (SNOW, (), "gust", "gust"),
    ],
)
def test_wind_brings_snow_only_for_a_reason(hiss, ground, named, setting, effect):
    parts = np.zeros((len(PARTS), 9, 16), np.float32)
    parts[PARTS.index("ground")] = 1
    wind = Classes(("gust", "snow_wind"), np.float32([[1, 0]]))
    track = replace(track_of(hiss, np.array([0.5]), 1.0), chosen_effects=wind, named=named)
    film = footage(1, pictures=[np.full((36, 64, 3), ground, np.uint8)], parser=Parser(parts))
    chosen = with_wind(track, film, Recipe().replace(effect__wind=setting))
    assert chosen.mean_chosen[effect] == 1
