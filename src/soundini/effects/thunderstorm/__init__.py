"""The effect ``thunderstorm``: heavy clouds, driven rain, and a bolt of lightning at every onset.

:mod:`.sky` draws the clouds and :mod:`.bolts` the lightning. The sun stands low behind the clouds, at a random column. Points
are complex numbers: column + i row. A *coarse* field has an eighth of the frame's size, and *figures* are people, animals and
vehicles.
"""

from collections.abc import Iterator

import cv2
import numpy as np

from soundini.base.pixels import (
    add_scaled,
    blur,
    decontaminate,
    grey,
    lerp,
    patches,
    scale,
    smoothstep,
)
from soundini.base.resize import shrink
from soundini.effects.thunderstorm.bolts import (
    BOLT_FADE_SECONDS,
    MIN_TARGET_ROW,
    choose_bolt_column,
    draw_bolt,
    flash_brightness,
)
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
    Spot,
    Wind,
    effect,
    pointed,
    rgb,
)
from soundini.kit.amounts import peak_amount, weather_amount
from soundini.kit.ground import vanishing_shift
from soundini.kit.lamps import surface_facing
from soundini.kit.open_sky import MIN_SKY_COVERAGE

RAIN_COLOR = (0.84, 0.93, 1.10)
DROPS = (
    Particles("far", 5.5, 21, 0.34, speed=0.6, opacity=0.16, hidden=0.95),
    Particles("middle", 15, 49, 0.5, speed=0.9, opacity=0.24, hidden=0.75),
    Particles("near", 55, 99, 0.8, speed=1.3, opacity=0.27),
)
GLOOM_GAIN = (0.37, 0.45, 0.53)  # RGB gain of the colour grade
KEY_LIGHT_COLOR = (0.86, 0.93, 1.0)  # the key light keeps the subject visible
BOLT_COLOR = np.array([0.9, 0.88, 1.1])
BOLT_WIDTH = 0.4  # with its branches, in frame heights
CONTRAST = 1.45
VIGNETTE = 0.6  # fraction of the light that is missing far from the sun
WET_ABSORPTION = 0.35  # fraction of the light that wet ground loses where it reflects nothing
FLASH_ON_SCENE = 0.55  # in multiples of the daylight
FLASH_IN_CLOUDS = 0.8
FLASH_PEAK = 1.5  # extra light in the first moment, relative to the flash
FLASH_PEAK_SECONDS = 0.1
MIST_OPACITY = 0.4  # opacity of the sheets of rain at the horizon
LOW_CLOUD_BASE = 0.3  # lowest row of the clouds in a scene without sky, in frame heights
PORTRAIT_CLOUD_BASE = 0.8
FIGURE_MARGIN = 0.06  # frame heights that those clouds keep away from small figures
CLOUD_FRINGE = 0.3  # height of those clouds' soft lower edge, in frame heights
PERSISTENCE = 0.6  # how much the weather holds while the thunder decays, from 0 to 1
DEFAULT_WIND = 0.55
TREE_BEND = 18.0  # displacement of treetops at the default wind, in pixels at 540p
MIN_FLASH = 0.02  # a flash ends when its brightness falls below this


class StormSettings(Settings):
    size: Size = 1.0
    """Factor on the width of the bolts and of their branches."""
    density: Factor = 1.0
    """Factor on the number of drops."""
    wind: Wind = DEFAULT_WIND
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
    target = _bolt_target(scene) / scene.size[0]
    width = BOLT_WIDTH * scene.settings.size
    return Spot(target.imag, target.real, target.imag, width, is_foot=True)


@effect(
    "thunderstorm",
    labels={"ko": "천둥"},
    color="#a78bfa",
    place=_place,
    spot=_spot,
    needs={"layout", "sky"},
    takes_things=True,
    darkens=True,
    settings=StormSettings,
)
def thunderstorm(scene: Scene[StormSettings], canvas: Canvas) -> Iterator[Layer]:
    """Darken the day with a storm, in which lightning strikes at every clap of thunder."""
    settings = scene.settings
    loudness = min(1.0, 1.6 * peak_amount(scene))
    flash = max(0.0, flash_brightness(scene.moment.age) - MIN_FLASH) * loudness
    weather = min(1.0, scene.amount / max(scene.moment.decay, 0.01) ** PERSISTENCE)
    amount = canvas.amount = weather_amount(weather) ** 1.25
    height, width = scene.size
    right, _ = scene.moment.camera
    sun = width * (0.5 + scene.draws("sun").between(-0.25, 0.25)) + vanishing_shift(right, width)
    target = _bolt_target(scene)
    backlight = _gaussian_at(scene, complex(sun, 0.45 * height), 0.55)

    gloom = np.divide(GLOOM_GAIN, max(scene.brightness, 0.6) ** 0.7)
    canvas.grade(gain=gloom, saturation=0.7, contrast=CONTRAST)
    canvas.bend_plants(TREE_BEND * float(np.clip(settings.wind / DEFAULT_WIND, -2, 2)))
    sheen = _wet_reflection(scene, complex(sun, 0.4 * height), 0.15)
    wet = sheen - WET_ABSORPTION * scene.coarse_parts("ground")
    canvas.air(RAIN_COLOR).brighten(1 + amount * (wet - VIGNETTE * (1 - backlight) * (1 + wet)))
    canvas.air(RAIN_COLOR).cover(amount * _mist(scene), 0.08 + 0.6 * scene.brightness * backlight)
    filmed_sky = canvas.sky  # before low clouds are added to it
    translucency = _draw_sky(scene, canvas, sun)
    canvas.key_light(KEY_LIGHT_COLOR, side=float(np.tanh(8 * (sun / width - 0.5))))

    yield "light"
    near_bolt = _gaussian_at(scene, complex(target.real, 0.4 * target.imag), 0.3)
    if flash > 0:
        light = _flash_light(scene, target)
        behind_clouds = cv2.resize(0.1 + near_bolt, translucency.shape[::-1])
        in_clouds = scene.enlarged(FLASH_IN_CLOUDS * translucency * behind_clouds)
        for box in patches(canvas.sky, 0):
            light[box] = lerp(light[box], in_clouds[box], canvas.sky[box])
        freshness = float(smoothstep(scene.moment.age, FLASH_PEAK_SECONDS, 0)) ** 0.5
        peak = FLASH_PEAK * flash * freshness
        canvas.light(light, rgb(settings.color) * RAIN_COLOR, amount=flash + peak)
    # The bolt fades more slowly than its light on the scene, like an afterimage.
    bolt_brightness = flash**0.5 * (1 - float(smoothstep(scene.moment.age, *BOLT_FADE_SECONDS)))
    if bolt_brightness > 0:
        bolt = draw_bolt(scene, target, _bolt_matte(scene, filmed_sky, target), settings.size)
        canvas.light(bolt, rgb(settings.color) * BOLT_COLOR, amount=1.1 * bolt_brightness)
    canvas.particles(
        DROPS,
        RAIN_COLOR,
        brightness=0.2 + (0.25 + 0.4 * scene.brightness) * backlight + flash * (0.2 + near_bolt),
        density=settings.density,
        wind=settings.wind,
        fall=2.4,
        sheets=True,
    )
    canvas.shake(6 * settings.shake, fade=0.5)


def _gaussian_at(scene: Scene, point: complex, reach: float) -> np.ndarray:
    """Return a coarse Gaussian with a peak of 1 at a point. ``reach`` is its radius in frame heights."""
    rows, columns = scene.coarse_grid
    squared_distance = np.square(rows - point.imag) + 0.6 * np.square(columns - point.real)
    return np.exp(-squared_distance / (reach * scene.size[0]) ** 2)


def _wet_reflection(scene: Scene, source: complex, width: float) -> np.ndarray:
    """Return the reflection on wet ground of a light at ``source``, as a coarse field. The width is in frame heights."""
    rows, columns = scene.coarse_grid
    spread = width * scene.size[0] + 0.25 * np.abs(rows - source.imag)
    ground = blur(scene.coarse_parts("ground", "water"), 1.5)
    return ground * np.exp(-np.abs(columns - source.real) / spread)


def _mist(scene: Scene) -> np.ndarray:
    """Return the opacity of sheets of rain, which veil the distance, as a coarse field."""
    rows, columns = scene.coarse_grid
    horizon = max(scene.horizon / scene.size[0], 0.25)
    below = rows / scene.size[0] - horizon
    at = rows, columns - 0.5 * rows - 150 * scene.unit * scene.moment.time
    sheets = scene.noise("mist", (200 * scene.unit, 130 * scene.unit), at, period=2)
    near_horizon = np.exp(-np.square(below / np.where(below > 0, 0.12, 0.3)))
    background = 1 - scene.coarse(scene.layers.front)
    return MIST_OPACITY * near_horizon * smoothstep(sheets, 0.15, 0.85) * background


def _low_clouds(scene: Scene, portrait: float) -> np.ndarray:
    """Return the matte of the clouds for a scene without sky: high up, behind figures, and not on the ground."""
    rows, columns = scene.coarse_grid
    at = rows, columns - 20 * scene.unit * scene.moment.time
    rags = scene.noise("rags", (70 * scene.unit, 170 * scene.unit), at, period=6) - 0.5
    base = scene.size[0] * lerp(LOW_CLOUD_BASE, PORTRAIT_CLOUD_BASE, portrait)
    alpha = smoothstep((base - rows) / (CLOUD_FRINGE * scene.size[0]) + 0.6 * rags, -0.5, 0.5)
    alpha *= 1 - blur(scene.coarse_parts("ground", "water"), 2)
    # The mattes of small figures can miss heads and arms, so keep the clouds away from them.
    near = blur(scene.coarse(scene.layers.front), FIGURE_MARGIN * len(rows))
    alpha *= lerp(smoothstep(near, 0.4, 0), 1, portrait)
    return scene.enlarged(alpha) * scene.layers.background


def _draw_sky(scene: Scene, canvas: Canvas, sun: float) -> np.ndarray:
    """Draw the storm clouds, and add any low clouds to ``canvas.sky``. Return a small field of the clouds' translucency."""
    sites = scene.sites or {}  # a stored job may have none
    skyline = scene.size[0] * sites.get("skyline", scene.layout.horizon) + scene.moment.camera[1]
    if scene.layout.sky < MIN_SKY_COVERAGE:
        # The bright horizon then shows behind a portrait, and not across the walls of a street.
        skyline = scene.size[0] * PORTRAIT_CLOUD_BASE
        canvas.sky = np.maximum(canvas.sky, _low_clouds(scene, sites.get("portrait", 0.0)))
    sky = canvas.sky
    row_count = 1 + int(np.flatnonzero(sky.max(1) > 0.01).max(initial=-1))
    if not row_count:
        return np.zeros((1, 1), np.float32)
    colors, translucency = storm_sky(scene, row_count, skyline, sun)
    around = scene.enlarged(1.5 * blur(shrink(sky, scene.grid_size(2)), min(0.6, 1.5 * scene.unit)))
    image = canvas.picture
    decontaminate(image, scene.layers.front, min(1, 1.3 * canvas.amount) * sky)
    for box in patches(around[:row_count], 0.002):
        # Darken the edges of objects, which still hold light from the filmed sky.
        edges = ((1 - sky[box]) * around[box]).clip(0, 0.55)
        alpha = min(1, 1.3 * canvas.amount) * sky[box]
        kept = (1 - edges * min(1, 3 * canvas.amount)) * (1 - alpha)
        add_scaled(scale(image[box], kept, out=image[box]), colors[box], alpha)
    rows_below = round(len(translucency) * (len(sky) / row_count - 1))
    return np.pad(translucency, ((0, rows_below), (0, 0)), "edge")


def _flash_light(scene: Scene, target: complex) -> np.ndarray:
    """Return the light that the scene reflects in a flash. The flash is a hard light from the bolt's side."""
    columns = scene.coarse_grid[1]
    towards_bolt = np.tanh((target.real - columns) / (0.3 * scene.size[0]))
    facing = towards_bolt * cv2.resize(surface_facing(scene), columns.shape[::-1])
    light = (0.25 + _gaussian_at(scene, target, 0.6)) * (1 + 0.8 * facing)
    light = light + _wet_reflection(scene, target, 0.04)
    reflected = grey(scene.filmed)
    reflected *= reflected
    reflected *= scene.enlarged(FLASH_ON_SCENE * light / (0.15 + 0.35 * scene.brightness))
    return reflected


def _bolt_target(scene: Scene) -> complex:
    """Return the point that the current bolt strikes."""
    if scene.thing:
        row, column = scene.thing.points(np.array([0.5]), np.zeros(1))[0]
        return complex(column, row)
    if point := pointed(scene):
        return complex(point[1], point[0])
    column = choose_bolt_column(scene, scene.draws("strike", scene.moment.strike).rng)
    return complex(column, max(scene.horizon, MIN_TARGET_ROW * scene.size[0]))


def _bolt_matte(scene: Scene, sky: np.ndarray, target: complex) -> np.ndarray:
    """Return where a bolt can be seen: in the sky, or behind figures if it strikes nearby."""
    if scene.thing:
        return scene.at_thing
    if pointed(scene):
        return scene.behind(target.imag)
    behind = sky * scene.matte
    if scene.has_region and float(behind[::8, ::8].mean()) < 0.01:
        return scene.matte * (1 - scene.layers.front)
    return behind if scene.has_region or scene.layout.sky >= MIN_SKY_COVERAGE else scene.behind(0)
