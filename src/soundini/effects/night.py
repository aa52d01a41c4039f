"""Night: moonlight, stars and fireflies."""

import math
from collections.abc import Iterator

import numpy as np

from soundini.base.pixels import tint
from soundini.kit import (
    Canvas,
    Color,
    Factor,
    Layer,
    Scene,
    Settings,
    dots,
    effect,
    rgb,
    smoothstep,
)
from soundini.kit.dusk import dark_sky, darken, darkness, moon, place_moon, stars
from soundini.kit.lamps import glow, illuminate
from soundini.kit.particles import scatter

MOONLIGHT = (0.22, 0.34, 0.52)
ZENITH = (0.015, 0.045, 0.14)
HORIZON = (0.16, 0.3, 0.5)
FAR = (55, 1.2)  # fireflies in a square of the frame's height, and their radius in units
NEAR = (12, 2.3)
WANDER = 26.0  # units
BLINK = 2.2  # seconds from one glow of a firefly to its next
ANSWER, ANSWER_FADES = (
    0.8,
    0.2,
)  # their gain at an onset, and the seconds in which it falls to a third
HALOS = ((3.5, 5), (5.0, 16))


class NightSettings(Settings):
    stars: Factor = 1.0
    """Factor on the number of stars."""
    moon: Factor = 1.0
    """Factor on the size of the moon."""
    fireflies: Factor = 1.0
    """Factor on the number of fireflies."""
    color: Color = "#d8f04a"
    """Colour of the fireflies."""


@effect(
    "night",
    labels={"ko": "밤"},
    color="#6366f1",
    lingers=4.0,
    takes_things=True,
    settings=NightSettings,
    place=place_moon,
)
def night(scene: Scene[NightSettings], canvas: Canvas) -> Iterator[Layer]:
    """Turn day into night, with stars, moonlight and fireflies."""
    settings = scene.settings
    canvas.amount = darkness(scene.amount)
    darken(scene, canvas, MOONLIGHT, saturation=0.45)
    dark_sky(scene, canvas, ZENITH, HORIZON)
    yield "light"
    if scene.layout.sky > 0.01:
        canvas.light(stars(scene, settings.stars) * canvas.sky**2, amount=canvas.amount**3)
    if scene.sites and settings.moon:
        row, column = (scene.size[0] * np.array(scene.sites) + scene.moment.camera[::-1]).tolist()
        moon(scene, canvas, row, column, settings.moon)
    _light_fireflies(scene, canvas, 1.0)


def draw_fireflies(scene: Scene[NightSettings], canvas: Canvas) -> None:
    """Draw only the fireflies. They glow brighter at each onset."""
    canvas.amount = darkness(scene.amount)
    _light_fireflies(scene, canvas, 1 + ANSWER * math.exp(-scene.moment.age / ANSWER_FADES))


def _light_fireflies(scene: Scene[NightSettings], canvas: Canvas, gain: float) -> None:
    settings = scene.settings
    flies = _fireflies(scene, "far", *FAR) + _fireflies(scene, "near", *NEAR)
    flies *= gain * scene.behind(0)
    around = glow(scene, flies, ((30, 34),))
    illuminate(scene, canvas, tint(around, canvas.amount * rgb(settings.color)))
    canvas.light(flies + scene.enlarged(glow(scene, flies, HALOS)), settings.color)
    canvas.light(flies - 0.7)


def _fireflies(scene: Scene[NightSettings], name: str, count: float, radius: float) -> np.ndarray:
    """Draw fireflies that wander and blink. Few fly high, except in a close-up."""
    height, width = scene.size
    number = scene.settings.fireflies * count * max(1.0, width / height)
    points, strengths = scatter(scene, name, number, speed=0, margin=2 * WANDER, sway=0)
    phases = scene.draws(f"{name} phases").rng.random((len(points), 5))
    time = scene.moment.time / BLINK * (0.6 + 0.6 * strengths[:, None])
    waves = np.sin(2 * np.pi * (phases + time * (0.23, 0.31, 0.71, 0.59, 1)))
    points += WANDER * scene.unit * (waves[:, :2] + 0.35 * waves[:, 2:4])
    low = smoothstep(points[:, 0] / height + scene.close_up, 0.15, 0.5)
    lit = (0.08 + smoothstep(waves[:, 4], -0.7, 0.6)) * low
    field = np.zeros(scene.size, np.float32)
    dots(field, points, 2.2 * strengths * lit, radius * scene.unit * (1 + 0.3 * scene.close_up))
    return field
