"""The effect ``night``: day turns into a moonlit night, with stars and fireflies.

The moon's place is chosen once for each shot. A *unit* is a pixel of a frame that is 540 pixels high.
"""

import math
from collections.abc import Iterator

import cv2
import numpy as np

from soundini.base.pixels import read_lattice, screen, smoothstep, tint
from soundini.kit import Canvas, Color, Factor, Layer, Scene, Settings, Shot, dots, effect, rgb
from soundini.kit.amounts import darkness_amount
from soundini.kit.dusk import darken, draw_night_sky
from soundini.kit.lamps import halo_around, illuminate
from soundini.kit.layout import GRID_ROWS, SceneMap
from soundini.kit.particles import scatter
from soundini.kit.scene import lattice

MOONLIGHT_GAIN = (0.22, 0.34, 0.52)
ZENITH_COLOR = (0.015, 0.045, 0.14)
HORIZON_COLOR = (0.16, 0.3, 0.5)
FAR_FIREFLIES = (55, 1.2)
"""The number of fireflies in a square frame, and their radius in units."""
NEAR_FIREFLIES = (12, 2.3)
WANDER_DISTANCE = 26.0  # units
BLINK_SECONDS = 2.2
ONSET_GAIN = 0.8  # extra brightness at an onset of fireflies that are overlaid on a diffusion edit
ONSET_DECAY_SECONDS = 0.2
FIREFLY_HALOS = ((3.5, 5), (5.0, 16))  # (brightness, sigma in units) of each halo

STAR_CLASSES = ((1500, 0.45, 0.55), (200, 0.65, 1.1), (22, 0.95, 1.5))
"""For each class of stars: their number in a square frame, their radius in units, and their brightness."""
MOON_RADIUS = 21.0  # units
MOON_COLOR = (1.0, 0.98, 0.9)
PREFERRED_MOON_ROW = 0.15  # frame heights
MOON_CLEARANCE = 0.8  # minimum fraction of sky in the moon's neighbourhood


class NightSettings(Settings):
    stars: Factor = 1.0
    """Factor on the number of stars."""
    moon: Factor = 1.0
    """Factor on the size of the moon."""
    fireflies: Factor = 1.0
    """Factor on the number of fireflies."""
    color: Color = "#d8f04a"
    """Colour of the fireflies."""


def _place_moon(shot: Shot) -> list[list[float] | None]:
    """Choose a row and column where the sky stays open, or None. They are in frame heights, relative to the first frame."""
    skies = [view.parts("sky") for view in shot.views]
    sky = SceneMap.mean(skies, shot.shifts)
    rows, columns = np.indices(sky.values.shape) + sky.first[:, None, None] + 0.5
    across = (columns + np.median(shot.shifts[:, 1])) / skies[0].shape[1]
    clearance = cv2.blur(sky.values, (7, 7), borderType=cv2.BORDER_CONSTANT)
    scores = clearance - np.abs(rows / GRID_ROWS - PREFERRED_MOON_ROW)
    scores -= 0.5 * np.abs(np.abs(across - 0.5) - 0.25)  # best halfway to a side
    best = np.argmax(scores + (clearance > MOON_CLEARANCE))
    site = [float(rows.flat[best] / GRID_ROWS), float(columns.flat[best] / GRID_ROWS)]
    return [site if clearance.flat[best] > MOON_CLEARANCE else None] * len(shot)


@effect(
    "night",
    labels={"ko": "밤"},
    color="#6366f1",
    lingers=4.0,
    takes_things=True,
    darkens=True,
    settings=NightSettings,
    place=_place_moon,
)
def night(scene: Scene[NightSettings], canvas: Canvas) -> Iterator[Layer]:
    """Turn day into night, with stars, moonlight and fireflies."""
    settings = scene.settings
    canvas.amount = darkness_amount(scene.amount)
    darken(scene, canvas, MOONLIGHT_GAIN, saturation=0.45)
    draw_night_sky(scene, canvas, ZENITH_COLOR, HORIZON_COLOR)
    yield "light"
    if scene.layout.sky > 0.01:
        canvas.light(_star_field(scene, settings.stars) * canvas.sky**2, amount=canvas.amount**3)
    if scene.sites and settings.moon:
        row, column = (scene.size[0] * np.array(scene.sites) + scene.moment.camera[::-1]).tolist()
        _draw_moon(scene, canvas, row, column, settings.moon)
    _light_fireflies(scene, canvas, 1.0)


def draw_fireflies(scene: Scene[NightSettings], canvas: Canvas) -> None:
    """Draw only the fireflies, as an overlay on a diffusion edit. They glow brighter at each onset."""
    canvas.amount = darkness_amount(scene.amount)
    gain = 1 + ONSET_GAIN * math.exp(-scene.moment.age / ONSET_DECAY_SECONDS)
    _light_fireflies(scene, canvas, gain)


def _light_fireflies(scene: Scene[NightSettings], canvas: Canvas, gain: float) -> None:
    settings = scene.settings
    flies = _firefly_field(scene, "far", *FAR_FIREFLIES)
    flies += _firefly_field(scene, "near", *NEAR_FIREFLIES)
    flies *= gain * scene.behind(0)
    around = halo_around(scene, flies, ((30, 34),))
    illuminate(scene, canvas, tint(around, canvas.amount * rgb(settings.color)))
    canvas.light(flies + scene.enlarged(halo_around(scene, flies, FIREFLY_HALOS)), settings.color)
    # The brightest get a white core.
    canvas.light(flies - 0.7)


def _firefly_field(
    scene: Scene[NightSettings], name: str, count: float, radius: float
) -> np.ndarray:
    """Draw fireflies that wander and blink. Few fly high, except in a close-up."""
    height, width = scene.size
    number = scene.settings.fireflies * count * max(1.0, width / height)
    points, strengths = scatter(scene, name, number, speed=0, margin=2 * WANDER_DISTANCE, sway=0)
    phases = scene.draws(f"{name} phases").rng.random((len(points), 5))
    time = scene.moment.time / BLINK_SECONDS * (0.6 + 0.6 * strengths[:, None])
    waves = np.sin(2 * np.pi * (phases + time * (0.23, 0.31, 0.71, 0.59, 1)))
    points += WANDER_DISTANCE * scene.unit * (waves[:, :2] + 0.35 * waves[:, 2:4])
    lowness = smoothstep(points[:, 0] / height + scene.close_up, 0.15, 0.5)
    lit = (0.08 + smoothstep(waves[:, 4], -0.7, 0.6)) * lowness
    field = np.zeros(scene.size, np.float32)
    dots(field, points, 2.2 * strengths * lit, radius * scene.unit * (1 + 0.3 * scene.close_up))
    return field


def _star_field(scene: Scene, density: float) -> np.ndarray:
    """Return twinkling stars, which fade towards the horizon: ``[H, W]``."""
    height, width = scene.size
    field = np.zeros(scene.size, np.float32)
    for layer, (count, radius, light) in enumerate(STAR_CLASSES):
        number = density * count * width / height
        points, strengths = scatter(scene, f"stars{layer}", number, speed=0, margin=4, sway=0)
        twinkle = 0.8 + 0.2 * np.sin(9 * strengths * scene.moment.time + 400 * strengths)
        above = (scene.horizon - points[:, 0]) / height
        clear = smoothstep(above, 0, 0.3)
        dots(field, points, light * strengths**2 * twinkle * clear, radius * scene.unit)
    return field


def _draw_moon(scene: Scene, canvas: Canvas, row: float, column: float, size: float) -> None:
    """Draw a full moon behind the skyline, and its halo."""
    radius = MOON_RADIUS * size * scene.unit
    rows, columns = scene.coarse_grid
    distance = np.hypot(rows - row, columns - column) / radius
    halo = 0.4 * np.exp(-distance / 1.6) + 0.17 * np.exp(-distance / 7)
    canvas.light(scene.enlarged(halo) * (0.3 + 0.7 * canvas.sky), (0.62, 0.76, 1.0))
    box = tuple(
        slice(max(0, int(middle - radius) - 1), max(0, int(middle + radius) + 2))
        for middle in (row, column)
    )
    image = canvas.picture[box]
    if not image.size:
        return
    y, x = np.mgrid[: len(image), : image.shape[1]].astype(np.float32)
    y = (y + box[0].start - row) / radius
    x = (x + box[1].start - column) / radius
    surface = lattice(0, "moon", 0)
    seas = read_lattice(surface, 2.2 * y, 2.2 * x) + 0.4 * read_lattice(surface, 6 * y, 6 * x)
    disc = np.clip((1 - np.hypot(y, x)) * radius + 0.5, 0, 1) * canvas.sky[box]
    light = canvas.amount * disc * (0.95 - 0.45 * smoothstep(seas, 0.5, 1.1))
    screen(image, tint(light, rgb(MOON_COLOR)))
