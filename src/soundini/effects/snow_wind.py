"""The effect snow_wind."""

from __future__ import annotations

from dataclasses import replace

import numpy as np

from soundini.config.recipe import DriftConfig
from soundini.kit.effect import effect
from soundini.kit.grade import (
    Air,
    Overcast,
    base_light,
    brightness_of,
    grid_of,
    haze,
    limit_to_region,
    open_sky,
    overcast,
)
from soundini.kit.particles import FLAKES, snowfall
from soundini.kit.scene import Scene
from soundini.kit.surfaces import (
    _cover_sky,
    _snow_cover,
    _steady,
)

SNOW = Overcast(
    lost=(0.20, 0.13, 0.04),
    fade=0.5,
    even=0.3,
    sky=0.90,
    clouds=0.14,
    roughness=0.4,
    haze=0.55,
    haze_light=0.80,
    colour=(0.97, 1.0, 1.03),
)


@effect(
    "snow_wind",
    words=("wind", "snow", "breeze", "gale", "blizzard", "snowstorm", "wind and snow"),
    labels={"en": "snow and wind", "ko": "눈과 바람"},
    color="#a5b4fc",
    velocity=DriftConfig().snow_wind,
    sway=(0.05, 1.9),
)
def snow_wind(scene: Scene) -> np.ndarray:
    """Draw falling snow: some flakes at a small amount, a blizzard over white ground at 1."""
    scene = replace(scene, amount=_steady(scene.amount))
    day = min(1.0, 0.25 + 0.75 * brightness_of(scene))
    sky = open_sky(scene)
    base = base_light(scene)
    cold = _snow_cover(overcast(scene, SNOW, base), scene, base, sky, day)
    air = Air(scene.size)
    _cover_sky(air, scene, SNOW, sky, day)
    cell = (60 * scene.unit, 200 * scene.unit)
    drifts = scene.noise("drifts", cell, grid_of(scene, 12), speed=0.6)
    drifting = haze(scene, sky)
    drifting *= scene.enlarged(SNOW.haze * scene.amount * (0.5 + drifts))
    air.cover(drifting, SNOW.haze_light * day)
    slant = float(np.clip(scene.moment.slant(scene.draws("wind").normal(1.2)), -3, 3))
    air.cover(snowfall(scene, FLAKES, slant), 0.97 * day)
    return limit_to_region(air.over(cold, SNOW.colour), scene)
