"""Thunderstorm: heavy clouds, driven rain, and a bolt of lightning with every clap."""

from __future__ import annotations

import numpy as np

from soundini.config.recipe import DriftConfig
from soundini.kit import (
    Canvas,
    Color,
    Factor,
    Particles,
    Scene,
    Settings,
    Shot,
    Wind,
    blur,
    effect,
    rgb,
    smoothstep,
)
from soundini.kit.light import flash_at, strike
from soundini.kit.volumes import clouds, steady

AIR = (0.84, 0.93, 1.10)
DROPS = (
    Particles("far", 5.5, 21, 0.34, speed=0.6, opacity=0.16, hidden=0.95),
    Particles("middle", 15, 49, 0.5, speed=0.9, opacity=0.24, hidden=0.75),
    Particles("near", 55, 99, 0.8, speed=1.3, opacity=0.27),
)
WIND = 0.55
GUST_BEND = 18.0  # units by which the strongest gust of that wind moves the top of a tree
NO_SKY = 0.005  # fraction of sky below which no bolt is seen
OPEN_AIR = (0.03, 0.1)  # fraction of sky, nature and vehicles between which rain sets in
STREET = (0.1, 0.2)  # the same for the ground
WALLS = (0.15, 0.3)  # fraction of walls and furniture between which it stops
UNSEEN_FLASH = 0.02  # brightness below which a strike is over


class StormSettings(Settings):
    """Settings of a thunderstorm."""

    density: Factor = 1.0
    """Factor on the number of drops."""
    wind: Wind = WIND
    """How far the wind drives drops to the right for each step that they fall. It bends trees too."""
    color: Color = "#ffffff"
    """Colour of the lightning."""
    shake: Factor = 0.0
    """How hard each clap shakes the camera. Under a mask it does not."""


def _place(shot: Shot) -> list[dict[str, float]]:
    """Judge how surely a shot is outdoors, where rain falls: it shows nature, vehicles, or more ground than a room has."""
    open_air = shot.coverage("sky", "plants", "water", "mountain", "vehicle")
    indoors = smoothstep(shot.coverage("building", "other"), *WALLS)
    indoors *= 1 - smoothstep(open_air, *OPEN_AIR)
    indoors *= 1 - smoothstep(shot.layout.ground, *STREET)
    return [{"outdoors": 1 - float(indoors)}] * len(shot)


@effect(
    "thunderstorm",
    words=("storm", "thunder", "lightning"),
    labels={"ko": "천둥"},
    color="#a78bfa",
    velocity=DriftConfig().thunderstorm,
    strikes=True,
    place=_place,
    needs={"layout", "sky"},
    settings=StormSettings,
)
def thunderstorm(scene: Scene[StormSettings], canvas: Canvas) -> None:
    """Darken the day with a storm, in which lightning strikes at every clap of thunder."""
    settings = scene.settings
    flash = max(0.0, flash_at(scene.moment.age) - UNSEEN_FLASH) * min(1.0, 1.6 * scene.amount)
    amount = canvas.amount = steady(scene.amount) ** 1.25
    day = scene.brightness
    canvas.grade(gain=(0.26, 0.34, 0.42), saturation=0.42, contrast=1.22)
    outdoors = (scene.sites or {}).get("outdoors", 1.0)  # earlier releases stored no sites
    canvas.wet_ground(outdoors)
    canvas.bend_plants(GUST_BEND * float(np.clip(settings.wind / WIND, -2, 2)))
    sky = canvas.sky
    air = canvas.air(AIR)
    bolt = glow = np.zeros((1, 1), np.float32)
    if flash > 0:
        bolt, glow, lit = strike(scene, _backdrop(scene, sky))
        air.brighten(1 + flash * lit)
    canvas.fog(AIR, 0.15, brightness=0.14 * day * (1 + 1.5 * flash))
    if float(sky.max()) > 0.1:
        # Edges in front of the old, bright sky are dark in front of this one, except for light that creeps around them.
        edges = (1 - sky) * blur(sky, 1.5 * scene.unit)
        air.brighten(1 - np.clip(1.5 * edges, 0, 0.55) * min(1, 3 * amount))
        air.add(0.5 * flash * glow * edges)
        air.cover(amount * sky, _storm_clouds(scene, sky, amount, flash, glow))
    if flash > 0 and scene.layout.sky > NO_SKY:
        # The eye keeps the bolt brighter than the light on the scene.
        canvas.air(rgb(settings.color) * AIR).add(flash**0.5 * bolt)
    canvas.particles(
        DROPS,
        AIR,
        brightness=(0.5 + 0.5 * flash) * day,
        density=outdoors * settings.density,
        wind=settings.wind,
        fall=2.4,
        sheets=True,
    )
    canvas.shake(6 * settings.shake, fade=0.5)


def _storm_clouds(
    scene: Scene, sky: np.ndarray, amount: float, flash: float, glow: np.ndarray
) -> np.ndarray:
    """Return how bright heavy clouds are. Lightning lights them from within."""
    thick, lit = clouds(scene, sky, roughness=1.0, spacing=4)
    height = scene.size[0]
    above = np.clip(scene.layers.horizon - np.arange(height, dtype=np.float32), 0, None)
    low = np.exp(-above / (0.12 * height))[:, None]
    thin = 1 - smoothstep(thick, -0.25, 1.1)
    light = thin * lit
    light *= 1.2 * (1 - 0.7 * low)
    light += 0.12 + 0.5 * low
    light = 0.08 + 0.47 * np.clip(light, 0, 1.2)
    light *= (0.4 + 0.6 * scene.brightness) * (1.6 - 0.6 * amount)
    if flash > 0:
        light *= 1 + flash * (0.25 + 0.7 * glow * (0.3 + thin))
        light += 0.05 * flash * glow**2
    return light


def _backdrop(scene: Scene, sky: np.ndarray) -> np.ndarray:
    """Return where a bolt can be seen: in the sky, or behind figures in a region without any."""
    behind = sky * scene.matte
    if not scene.has_region or float(behind[::8, ::8].mean()) >= 0.01:
        return behind
    return scene.matte * (1 - scene.layers.front)
