"""The effect thunderstorm."""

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
    haze,
    limit_to_region,
    open_sky,
    overcast,
)
from soundini.kit.light import brightness, strike
from soundini.kit.particles import STORM_DROPS, rainfall
from soundini.kit.pixels import blur
from soundini.kit.scene import Scene
from soundini.kit.surfaces import (
    _bend_plants,
    _ceiling,
    _steady,
    _storm_clouds,
    _wet_ground,
)

STORM = Overcast(
    lost=(0.74, 0.66, 0.58),
    fade=0.58,
    even=-0.22,
    haze=0.15,
    haze_light=0.14,
    colour=(0.84, 0.93, 1.10),
)

STORM_SLANT = 0.55
"""Columns that the rain of a storm is driven to the right for each row that it falls."""

UNSEEN_FLASH = 0.02
"""Brightness below which a strike is over."""


@effect(
    "thunderstorm",
    words=("storm", "thunder", "lightning"),
    labels={"ko": "천둥"},
    color="#a78bfa",
    velocity=DriftConfig().thunderstorm,
    strikes=True,
    needs={"layout"},
)
def thunderstorm(scene: Scene) -> np.ndarray:
    """Draw a storm: dim light and rain at a small amount, nearly night and lightning at 1."""
    flash = max(0.0, brightness(scene.moment.age) - UNSEEN_FLASH) * min(1.0, 1.6 * scene.amount)
    scene = replace(scene, amount=_steady(scene.amount) ** 1.25)
    amount = scene.amount
    day = brightness_of(scene)
    sky = open_sky(scene)
    dark = overcast(scene, STORM, base_light(scene))
    if float(scene.layers.ground.max()) > 0.3:
        _wet_ground(dark, scene)
    dark, sky = _bend_plants(scene, dark, sky)
    air = Air(scene.size)
    ceiling = _ceiling(scene, sky)
    bolt = glow = np.zeros((1, 1), np.float32)
    if flash > 0:
        bolt, glow, lit = strike(scene, sky)
        air.brighten(1 + flash * lit)
    air.cover(STORM.haze * amount * haze(scene, sky), STORM.haze_light * day * (1 + 1.5 * flash))
    if float(sky.max()) > 0.1:
        # Edges in front of the old, bright sky are dark in front of this one, except for light that creeps around them.
        edges = (1 - sky) * blur(sky, 1.5 * scene.unit)
        air.brighten(1 - np.clip(1.5 * edges, 0, 0.55) * min(1, 3 * amount))
        air.add(0.5 * flash * glow * edges)
    if float(ceiling.max()) > 0.1:
        air.cover(amount * ceiling, _storm_clouds(scene, ceiling, flash, glow))
    if flash > 0:
        air.add(flash**0.5 * bolt)  # the eye keeps the bolt brighter than the light on the scene
    height = scene.size[0]
    time = scene.moment.time
    fallen = (STORM_SLANT * 2.4 * height * time, 2.4 * height * time)
    driven = replace(scene, moment=replace(scene.moment, moved=fallen, heading=fallen))
    air.cover(rainfall(driven, STORM_DROPS, STORM_SLANT), (0.5 + 0.5 * flash) * day)
    return limit_to_region(air.over(dark, STORM.colour), scene)
