"""Thunderstorm: heavy clouds, driven rain, and a bolt of lightning with every clap."""

from collections.abc import Iterator

import cv2
import numpy as np

from soundini.base.pixels import add_scaled, decontaminate, grey, patches, scale
from soundini.base.resize import shrink
from soundini.effects.thunderstorm.bolts import draw_bolt
from soundini.effects.thunderstorm.sky import storm_sky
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
from soundini.kit.action import loudest
from soundini.kit.ground import vanishing_shift
from soundini.kit.lamps import facing_right
from soundini.kit.layout import Spot
from soundini.kit.light import BOLT_FADE, HIGHEST_FOOT, SMALL_SKY, flash_at, strike_column
from soundini.kit.pointing import pointed
from soundini.kit.volumes import steady

AIR = (0.84, 0.93, 1.10)
DROPS = (
    Particles("far", 5.5, 21, 0.34, speed=0.6, opacity=0.16, hidden=0.95),
    Particles("middle", 15, 49, 0.5, speed=0.9, opacity=0.24, hidden=0.75),
    Particles("near", 55, 99, 0.8, speed=1.3, opacity=0.27),
)
GLOOM = (0.37, 0.45, 0.53)  # factors on the daylight
KEY = (0.86, 0.93, 1.0)  # colour of the light on the subject
BOLT = np.array([0.9, 0.88, 1.1])
BOLT_WIDTH = 0.4  # with its branches, picture heights
CONTRAST = 1.45
VIGNETTE = 0.6  # fraction of the light that is missing far from where the storm is open
WET = 0.35  # fraction that wet ground absorbs, where it mirrors no light
SHINE = 0.55  # light of a flash on the scene, in multiples of the daylight
WITHIN = 0.8  # and in the clouds
BLAZE = 1.5  # more of both as it strikes, in their multiples
BLAZE_SECONDS = 0.1
MIST = 0.4  # opacity of the rain, at the horizon
LOW_CLOUDS = (0.3, 0.8)  # row down to which they hang without a sky, and behind a portrait
SPARED = 0.06  # distance that they keep from other figures, picture heights
FRAYED = 0.3  # height over which they thin out, picture heights
LINGERS = 0.6  # how far the weather outlasts a clap, from 0 to 1
WIND = 0.55
GUST_BEND = 18.0  # units by which the strongest gust of that wind moves the top of a tree
UNSEEN_FLASH = 0.02  # brightness below which a strike is over


class StormSettings(Settings):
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
    """Find the row where a shot's sky ends, and judge whether the shot is a portrait."""
    ends = []
    for view in shot.views:
        above = np.cumsum(view.parts("sky").mean(1))
        ends.append(np.searchsorted(above, 0.93 * above[-1]) / len(above) - view.camera[1])
    portrait = float(shot.framing.is_portrait)
    return [{"skyline": float(np.median(ends)), "portrait": portrait}] * len(shot)


def _spot(scene: Scene[StormSettings]) -> Spot:
    """Return where the current bolt strikes."""
    foot = _foot(scene) / scene.size[0]
    return Spot(foot.imag, foot.real, foot.imag, BOLT_WIDTH * scene.settings.size, is_foot=True)


@effect(
    "thunderstorm",
    labels={"ko": "천둥"},
    color="#a78bfa",
    place=_place,
    spot=_spot,
    needs={"layout", "sky"},
    takes_things=True,
    settings=StormSettings,
)
def thunderstorm(scene: Scene[StormSettings], canvas: Canvas) -> Iterator[Layer]:
    """Darken the day with a storm, in which lightning strikes at every clap of thunder."""
    settings = scene.settings
    flash = max(0.0, flash_at(scene.moment.age) - UNSEEN_FLASH) * min(1.0, 1.6 * loudest(scene))
    weather = min(1.0, scene.amount / max(scene.moment.decay, 0.01) ** LINGERS)
    amount = canvas.amount = steady(weather) ** 1.25
    height, width = scene.size
    right, _ = scene.moment.camera
    sun = width * (0.5 + scene.draws("sun").between(-0.25, 0.25)) + vanishing_shift(right, width)
    foot = _foot(scene)
    backlight = _around(scene, complex(sun, 0.45 * height), 0.55)

    canvas.grade(
        gain=np.divide(GLOOM, max(scene.brightness, 0.6) ** 0.7),
        saturation=0.7,
        contrast=CONTRAST,
    )
    canvas.bend_plants(GUST_BEND * float(np.clip(settings.wind / WIND, -2, 2)))
    wet = _sheen(scene, complex(sun, 0.4 * height), 0.15) - WET * scene.coarse_parts("ground")
    canvas.air(AIR).brighten(1 + amount * (wet - VIGNETTE * (1 - backlight) * (1 + wet)))
    canvas.air(AIR).cover(amount * _mist(scene), 0.08 + 0.6 * scene.brightness * backlight)
    own_sky = canvas.sky  # before low clouds are added to it
    through = _draw_sky(scene, canvas, sun)
    canvas.key_light(KEY, side=float(np.tanh(8 * (sun / width - 0.5))))

    yield "light"
    struck = _around(scene, complex(foot.real, 0.4 * foot.imag), 0.3)
    if flash > 0:
        light = _flash_light(scene, foot)
        within = scene.enlarged(WITHIN * through * cv2.resize(0.1 + struck, through.shape[::-1]))
        for box in patches(canvas.sky, 0):
            light[box] = lerp(light[box], within[box], canvas.sky[box])
        blaze = BLAZE * flash * float(smoothstep(scene.moment.age, BLAZE_SECONDS, 0)) ** 0.5
        canvas.light(light, rgb(settings.color) * AIR, amount=flash + blaze)
    # The eye keeps the bolt brighter than the light on the scene.
    seen = flash**0.5 * (1 - float(smoothstep(scene.moment.age, *BOLT_FADE)))
    if seen > 0:
        bolt = draw_bolt(scene, foot, _backdrop(scene, own_sky, foot), settings.size)
        canvas.light(bolt, rgb(settings.color) * BOLT, amount=1.1 * seen)
    canvas.particles(
        DROPS,
        AIR,
        brightness=0.2 + (0.25 + 0.4 * scene.brightness) * backlight + flash * (0.2 + struck),
        density=settings.density,
        wind=settings.wind,
        fall=2.4,
        sheets=True,
    )
    canvas.shake(6 * settings.shake, fade=0.5)


def _around(scene: Scene, point: complex, reach: float) -> np.ndarray:
    """Return a coarse field that falls from 1 at a point, column + i row. Its reach is in picture heights."""
    rows, columns = scene.coarse_grid
    far = np.square(rows - point.imag) + 0.6 * np.square(columns - point.real)
    return np.exp(-far / (reach * scene.size[0]) ** 2)


def _sheen(scene: Scene, source: complex, width: float) -> np.ndarray:
    """Return how far wet ground mirrors a light above a point, a coarse field. The width is in picture heights."""
    rows, columns = scene.coarse_grid
    wide = width * scene.size[0] + 0.25 * np.abs(rows - source.imag)
    ground = blur(scene.coarse_parts("ground", "water"), 1.5)
    return ground * np.exp(-np.abs(columns - source.real) / wide)


def _mist(scene: Scene) -> np.ndarray:
    """Return the opacity of sheets of rain, which veil what is far: a coarse field."""
    rows, columns = scene.coarse_grid
    horizon = max(scene.horizon / scene.size[0], 0.25)
    below = rows / scene.size[0] - horizon
    at = rows, columns - 0.5 * rows - 150 * scene.unit * scene.moment.time
    sheets = scene.noise("mist", (200 * scene.unit, 130 * scene.unit), at, period=2)
    far = np.exp(-np.square(below / np.where(below > 0, 0.12, 0.3)))
    return MIST * far * smoothstep(sheets, 0.15, 0.85) * (1 - scene.coarse(scene.layers.front))


def _low_clouds(scene: Scene, portrait: float) -> np.ndarray:
    """Return where clouds hang in a scene without sky: high up, behind figures, and not on the ground."""
    rows, columns = scene.coarse_grid
    at = rows, columns - 20 * scene.unit * scene.moment.time
    rags = scene.noise("rags", (70 * scene.unit, 170 * scene.unit), at, period=6) - 0.5
    base = scene.size[0] * lerp(*LOW_CLOUDS, portrait)
    low = smoothstep((base - rows) / (FRAYED * scene.size[0]) + 0.6 * rags, -0.5, 0.5)
    low *= 1 - blur(scene.coarse_parts("ground", "water"), 2)
    # The mattes of small figures lose heads and arms, which clouds would swallow.
    near = blur(scene.coarse(scene.layers.front), SPARED * len(rows))
    low *= lerp(smoothstep(near, 0.4, 0), 1, portrait)
    return scene.enlarged(low) * scene.layers.background


def _draw_sky(scene: Scene, canvas: Canvas, sun: float) -> np.ndarray:
    """Draw clouds, which become the canvas's sky. Return a small field of how much of a flash shines through them."""
    sites = scene.sites or {}
    skyline = scene.size[0] * sites.get("skyline", scene.layout.horizon) + scene.moment.camera[1]
    if scene.layout.sky < SMALL_SKY:
        # So the blazing horizon shows behind a portrait, and not across the walls of a street.
        skyline = scene.size[0] * LOW_CLOUDS[1]
        canvas.sky = np.maximum(canvas.sky, _low_clouds(scene, sites.get("portrait", 0.0)))
    sky = canvas.sky
    count = 1 + int(np.flatnonzero(sky.max(1) > 0.01).max(initial=-1))
    if not count:
        return np.zeros((1, 1), np.float32)
    colors, thin = storm_sky(scene, count, skyline, sun)
    around = scene.enlarged(1.5 * blur(shrink(sky, scene.grid_size(2)), min(0.6, 1.5 * scene.unit)))
    picture = canvas.picture
    decontaminate(picture, scene.layers.front, min(1, 1.3 * canvas.amount) * sky)
    for box in patches(around[:count], 0.002):
        # Edges in front of the old, bright sky are dark in front of this one.
        edges = ((1 - sky[box]) * around[box]).clip(0, 0.55)
        cover = min(1, 1.3 * canvas.amount) * sky[box]
        kept = (1 - edges * min(1, 3 * canvas.amount)) * (1 - cover)
        add_scaled(scale(picture[box], kept, out=picture[box]), colors[box], cover)
    return np.pad(thin, ((0, round(len(thin) * (len(sky) / count - 1))), (0, 0)), "edge")


def _flash_light(scene: Scene, foot: complex) -> np.ndarray:
    """Return the light that things throw back in a flash: hard, and from one side."""
    columns = scene.coarse_grid[1]
    away = np.tanh((foot.real - columns) / (0.3 * scene.size[0]))
    facing = away * cv2.resize(facing_right(scene), columns.shape[::-1])
    light = (0.25 + _around(scene, foot, 0.6)) * (1 + 0.8 * facing) + _sheen(scene, foot, 0.04)
    own = grey(scene.filmed)
    own *= own
    own *= scene.enlarged(SHINE * light / (0.15 + 0.35 * scene.brightness))
    return own


def _foot(scene: Scene) -> complex:
    """Return the column + i row that the current bolt strikes."""
    if scene.thing:
        row, column = scene.thing.points(np.array([0.5]), np.zeros(1))[0]
        return complex(column, row)
    if point := pointed(scene):
        return complex(point[1], point[0])
    column = strike_column(scene, scene.draws("strike", scene.moment.strike).rng)
    return complex(column, max(scene.horizon, HIGHEST_FOOT * scene.size[0]))


def _backdrop(scene: Scene, sky: np.ndarray, foot: complex) -> np.ndarray:
    """Return where a bolt can be seen: in the sky, or behind figures if it strikes nearby."""
    if scene.thing:
        return scene.at_thing
    if pointed(scene):
        return scene.behind(foot.imag)
    behind = sky * scene.matte
    if scene.has_region and float(behind[::8, ::8].mean()) < 0.01:
        return scene.matte * (1 - scene.layers.front)
    return behind if scene.has_region or scene.layout.sky >= SMALL_SKY else scene.behind(0)
