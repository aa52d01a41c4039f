"""Thunderstorm: heavy clouds, driven rain, and a bolt of lightning with every clap."""

from __future__ import annotations

from collections.abc import Iterator

import numpy as np

from soundini.config.recipe import DriftConfig
from soundini.effects.thunderstorm.bolts import draw_bolt
from soundini.kit import (
    Canvas,
    Color,
    Factor,
    Layer,
    Particles,
    Scene,
    Settings,
    Shot,
    Size,
    Wind,
    blur,
    effect,
    lerp,
    rgb,
    smoothstep,
)
from soundini.kit.layout import Spot
from soundini.kit.light import BOLT_FADE, HIGHEST_FOOT, flash_at, side_light, strike_column
from soundini.kit.pointing import pointed
from soundini.kit.volumes import clouds, steady

AIR = (0.84, 0.93, 1.10)
DROPS = (
    Particles("far", 5.5, 21, 0.34, speed=0.6, opacity=0.16, hidden=0.95),
    Particles("middle", 15, 49, 0.5, speed=0.9, opacity=0.24, hidden=0.75),
    Particles("near", 55, 99, 0.8, speed=1.3, opacity=0.27),
)
GLOOM = np.array([0.27, 0.33, 0.39])  # factors on the daylight
FLASH = np.array([0.33, 0.35, 0.43])  # the same during a flash, which is whiter
BOLT = np.array([0.9, 0.88, 1.1])
BOLT_WIDTH = 0.4  # with its branches, picture heights
CONTRAST = (1.55, 0.9)  # in the light from a window, and under clouds that hide the sun
SHINE = 0.8  # light of a flash on the scene
HAZE = 0.42  # of the rain, at the horizon
LINGERS = 0.6  # how far the weather outlasts a clap, from 0 to 1
WIND = 0.55
GUST_BEND = 18.0  # units by which the strongest gust of that wind moves the top of a tree
WINDOW_POWER = 16  # how much the brightest parts of a room count as its window
NO_SKY = 0.005  # fraction of sky below which no bolt is seen
OPEN_AIR = (0.03, 0.1)  # fraction of sky, nature and vehicles between which rain sets in
STREET = (0.1, 0.2)  # the same for the ground
WALLS = (0.15, 0.3)  # fraction of walls and furniture between which it stops
UNSEEN_FLASH = 0.02  # brightness below which a strike is over


class StormSettings(Settings):
    """Settings of a thunderstorm."""

    size: Size = 1.0
    """Factor on the width of the bolts and of their branches."""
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


def _spot(scene: Scene[StormSettings]) -> Spot:
    """Return where the current bolt strikes."""
    foot = _foot(scene) / scene.size[0]
    return Spot(foot.imag, foot.real, foot.imag, BOLT_WIDTH * scene.settings.size, is_foot=True)


@effect(
    "thunderstorm",
    words=("storm", "thunder", "lightning"),
    labels={"ko": "천둥"},
    color="#a78bfa",
    velocity=DriftConfig().thunderstorm,
    strikes=True,
    place=_place,
    spot=_spot,
    needs={"layout", "sky"},
    takes_things=True,
    settings=StormSettings,
)
def thunderstorm(scene: Scene[StormSettings], canvas: Canvas) -> Iterator[Layer]:
    """Darken the day with a storm, in which lightning strikes at every clap of thunder."""
    settings = scene.settings
    flash = max(0.0, flash_at(scene.moment.age) - UNSEEN_FLASH) * min(1.0, 1.6 * scene.amount)
    weather = min(1.0, scene.amount / max(scene.moment.decay, 0.01) ** LINGERS)
    amount = canvas.amount = steady(weather) ** 1.25
    day = scene.brightness
    outdoors = (scene.sites or {}).get("outdoors", 1.0)  # earlier releases stored no sites
    canvas.grade(
        gain=lerp(GLOOM, FLASH, flash),
        saturation=0.45 + 0.2 * flash,
        contrast=float(lerp(*CONTRAST, outdoors)) + 0.35 * flash,
    )
    canvas.wet_ground(outdoors)
    canvas.bend_plants(GUST_BEND * float(np.clip(settings.wind / WIND, -2, 2)))
    sky = canvas.sky
    air = canvas.air(AIR)
    foot = _foot(scene)
    glow = np.zeros((1, 1), np.float32)
    if flash > 0:
        lamp = lerp(_window(scene), foot.real, outdoors)
        air.brighten(1 + SHINE * flash * side_light(scene, float(lamp)))
    if outdoors:
        canvas.fog(AIR, HAZE * outdoors, brightness=0.2 * day * (1 + 1.5 * flash), gusts=1.2)
    if float(sky.max()) > 0.1:
        glow = _glow(scene, foot) if flash > 0 else glow
        # Edges in front of the old, bright sky are dark in front of this one, except for light that creeps around them.
        edges = (1 - sky) * blur(sky, 1.5 * scene.unit)
        air.brighten(1 - np.clip(1.5 * edges, 0, 0.55) * min(1, 3 * amount))
        air.add(0.5 * flash * glow * edges)
        air.cover(amount * sky, _storm_clouds(scene, sky, amount, flash, glow))
    yield "light"
    # The eye keeps the bolt brighter than the light on the scene.
    seen = flash**0.5 * (1 - float(smoothstep(scene.moment.age, *BOLT_FADE)))
    if seen > 0 and (backdrop := _backdrop(scene, sky, foot)) is not None:
        rng = scene.draws("bolt", scene.moment.strike).rng
        bolt = draw_bolt(scene, foot, backdrop, settings.size, rng)
        canvas.light(bolt, rgb(settings.color) * BOLT, amount=1.1 * seen)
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
    """Return how bright heavy clouds are. Rain veils them towards the horizon, and lightning lights them from within."""
    thick, lit = clouds(scene, sky, roughness=0.75, spacing=4)
    height = scene.size[0]
    above = np.clip(scene.layers.horizon - np.arange(height, dtype=np.float32), 0, None)
    veil = np.exp(-above / (0.2 * height))[:, None]
    thin = 1 - smoothstep(thick, -0.3, 1.2)
    light = thin * (0.3 + 0.55 * lit)
    light *= 0.56 * (1 - 0.85 * veil)
    light += 0.12 + 0.24 * veil
    light *= (0.4 + 0.6 * scene.brightness) * (1.5 - 0.5 * amount)
    if flash > 0:
        light *= 1 + flash * (0.3 + 0.9 * glow * (0.25 + thin))
        light += 0.05 * flash * glow**2
    return light


def _foot(scene: Scene) -> complex:
    """Return the column + i row that the current bolt strikes."""
    if scene.thing:
        row, column = scene.thing.points(np.array([0.5]), np.zeros(1))[0]
        return complex(column, row)
    if point := pointed(scene):
        return complex(point[1], point[0])
    column = strike_column(scene, scene.draws("strike", scene.moment.strike).rng)
    return complex(column, max(scene.layers.horizon, HIGHEST_FOOT * scene.size[0]))


def _window(scene: Scene) -> float:
    """Return the column that the light of a room comes from."""
    light = scene.coarse(scene.base_light) ** WINDOW_POWER + 1e-9
    return float(np.average(scene.coarse_grid[1], weights=light))


def _glow(scene: Scene, foot: complex) -> np.ndarray:
    """Return how far a bolt lights the clouds around it, ``[H, W]``."""
    rows, columns = scene.coarse_grid
    height = scene.size[0]
    below = np.clip(rows - foot.imag, 0, None) / (0.45 * height)
    aside = (columns - foot.real) / (0.24 * height)
    return scene.enlarged(np.exp(-(aside**2) / (1 + 2 * below) - below))


def _backdrop(scene: Scene, sky: np.ndarray, foot: complex) -> np.ndarray | None:
    """Return where a bolt can be seen: in the sky, or behind figures if the user wants it elsewhere. None is nowhere."""
    if scene.thing:
        return scene.at_thing
    if pointed(scene):
        return scene.behind(foot.imag)
    behind = sky * scene.matte
    if scene.has_region and float(behind[::8, ::8].mean()) < 0.01:
        return scene.matte * (1 - scene.layers.front)
    return behind if scene.has_region or scene.layout.sky > NO_SKY else None
