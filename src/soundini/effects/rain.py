"""The effect rain."""

from __future__ import annotations

import numpy as np

from soundini.config.recipe import DriftConfig
from soundini.kit.effect import effect
from soundini.kit.grade import (
    Air,
    Overcast,
    base_light,
    brightness_of,
    haze,
    limit_to_region,
    open_sky,
    overcast,
)
from soundini.kit.particles import RAIN_DROPS, rainfall
from soundini.kit.scene import Scene
from soundini.kit.surfaces import (
    _cover_sky,
    _rings,
    _wet_ground,
)

RAIN = Overcast(
    lost=(0.30, 0.26, 0.22),
    fade=0.3,
    even=0.0,
    sky=0.82,
    clouds=0.23,
    roughness=0.5,
    haze=0.22,
    haze_light=0.6,
    colour=(0.95, 1.0, 1.04),
)


@effect(
    "rain",
    words=("raining", "drizzle", "shower", "downpour", "rainfall"),
    labels={"ko": "비"},
    color="#60a5fa",
    velocity=DriftConfig().rain,
)
def rain(scene: Scene) -> np.ndarray:
    """Draw rain: a drizzle at a small amount, a downpour at 1."""
    day = brightness_of(scene)
    sky = open_sky(scene)
    wet = overcast(scene, RAIN, base_light(scene))
    air = Air(scene.size)
    _cover_sky(air, scene, RAIN, sky, day)
    if float(scene.layers.ground.max()) > 0.3:
        wet = air.over(wet, RAIN.colour)
        _wet_ground(wet, scene, _rings(scene))
        air = Air(scene.size)
    air.cover(RAIN.haze * scene.amount * haze(scene, sky), RAIN.haze_light * day)
    slant = scene.moment.slant(float(np.tan(np.radians(scene.draws("wind").normal(10)))))
    air.cover(rainfall(scene, RAIN_DROPS, slant), 0.84 * day)
    return limit_to_region(air.over(wet, RAIN.colour), scene)
