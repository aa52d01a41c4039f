"""Underwater: far things fade into the deep, and light from above wanders over near ones."""

import math
from collections.abc import Iterator

import cv2
import numpy as np

from soundini.base.pixels import screen, tint
from soundini.kit import (
    Canvas,
    Color,
    Factor,
    Layer,
    Scene,
    Settings,
    blend,
    dots,
    effect,
    lerp,
    recolor,
    smoothstep,
)
from soundini.kit.ground import Plane, distance_of
from soundini.kit.light import caustic_light, light_shafts
from soundini.kit.particles import bubbles, scatter
from soundini.kit.waves import project_tile, waves

WATER = "#2eb8e6"  # its natural colour
ABSORPTION = (0.36, 0.08, 0.06)  # of red, green and blue, over the distance of the lowest row
HAZE = 0.18  # how fast things fade into the colour of the deep, over the same distance
FAR = 12.0  # distance of the sky and of mountains
DEPTH = 1.0  # distance from the surface down to the scene
CAUSTICS = 0.4
KEY = (0.76, 1.02, 1.08)  # colour of the light on the subject
PALETTE = (
    (0.01, 0.15, 0.26),  # the deep at the picture's foot
    (0.12, 0.50, 0.62),  # and at its upper end
    (0.72, 0.95, 0.98),  # the surface overhead
    (0.25, 0.55, 0.60),  # shafts of light
    (0.75, 0.95, 1.00),  # what floats
)
SPECKS = (("far", 260, 0.6, 0.3), ("mid", 60, 1.3, 0.3), ("near", 14, 5.0, 0.16))
"""Name, number, radius in units and brightness of the specks at each distance."""
BUBBLES = 70
BUBBLE_RADIUS = (1.5, 2.4, 12.0)  # the smallest, the mean excess over it, and the largest; units


class UnderwaterSettings(Settings):
    color: Color = WATER
    """Colour of the water."""
    density: Factor = 1.0
    """Factor on the number of bubbles and specks."""
    murk: Factor = 1.0
    """Factor on how fast things fade with distance."""
    rays: Factor = 1.0
    """Factor on the shafts of light from above."""


@effect(
    "underwater",
    labels={"ko": "물속"},
    color="#2dd4bf",
    velocity=(0.0, -0.18),
    needs={"layout"},
    edge="wide",
    takes_things=True,
    settings=UnderwaterSettings,
)
def underwater(scene: Scene[UnderwaterSettings], canvas: Canvas) -> Iterator[Layer]:
    """Sink the scene under water, with shafts of light, caustics and bubbles."""
    settings = scene.settings
    amount = scene.amount
    height = scene.size[0]
    bottom, top, surface, shafts, floating = recolor(np.array(PALETTE), WATER, settings.color)
    passing = recolor(np.exp(np.negative(ABSORPTION)), WATER, settings.color)
    sky = canvas.sky
    way = distance_of(scene, FAR)
    way += sky * (FAR - way)
    way *= amount**2
    seen = cv2.exp(-HAZE * settings.murk * (way + 0.6 * amount))
    rays = light_shafts(scene) * (1.25 - seen)
    rays *= 1 - 0.7 * scene.close_up * scene.subject  # they would veil a face
    seen *= 1 - amount * sky  # nothing is seen through the surface
    net = 1 + CAUSTICS * amount * (caustic_light(scene) - 1) * seen
    net *= seen
    way += DEPTH * amount
    canvas.ripple(1.7)
    drawn = canvas.picture
    drawn *= cv2.merge([cv2.exp(math.log(max(each, 0.5)) * way) * net for each in passing])

    light = 0.45 + 0.7 * float(scene.picture.mean())
    up = 1 - np.arange(height, dtype=np.float32)[:, None] / height
    hidden = 1 - seen
    drawn += cv2.merge(
        [hidden * (light * lerp(*ends, up**1.4)) for ends in zip(bottom, top, strict=True)]
    )
    above = slice(0, int(np.flatnonzero(sky.max(1) > 0.01).max(initial=0)) + 2)
    drawn[above] = blend(drawn[above], surface, amount * sky[above] * _surface(scene, above.stop))
    canvas.key_light(recolor(np.array(KEY), WATER, settings.color))
    canvas.opacity = min(1.0, 6 * amount)
    yield "light"
    shine = tint(rays, amount * settings.rays * light * shafts)
    shine += tint(_floating(scene), light * floating)
    screen(canvas.picture, shine)


def _surface(scene: Scene, count: int) -> np.ndarray:
    """Return how bright the highest rows of the water's surface are from below: ``[count, W]``.

    It is bright overhead, and lost in the deep towards the horizon.
    """
    height, width = scene.size
    horizon = np.clip(scene.horizon, 0.3 * height, height)
    near = np.clip(1 - np.arange(min(count, height)) / horizon, 0.03, 1).astype(np.float32)
    slopes = waves(scene.seed, scene.moment.time)[1]
    shown = project_tile(slopes, Plane(scene, near, scene.layers.step), (height, height))
    shown = cv2.resize(0.45 * shown + 1.3 * near[:, None], (width, len(near)))
    return smoothstep(shown, 0.5, 1.9) * (1 - np.exp(-3 * near))[:, None]


def _floating(scene: Scene[UnderwaterSettings]) -> np.ndarray:
    """Draw specks that float in the water, far and near, and bubbles that rise: in [0, 1]."""
    density = scene.settings.density * scene.amount
    field = np.zeros(scene.size, np.float32)
    for name, count, radius, brightness in SPECKS:
        points, strengths = scatter(scene, name, count * density, speed=0.15, margin=9, sway=3)
        dots(field, points, brightness * strengths, radius * scene.unit)
    points, strengths = scatter(scene, "bubbles", BUBBLES * density, speed=1.5, margin=14, sway=4)
    smallest, excess, largest = BUBBLE_RADIUS
    radii = smallest + scene.draws("bubble sizes").rng.exponential(excess, len(points))
    bubbles(field, points, strengths, np.minimum(radii, largest) * scene.unit)
    return np.clip(field, 0, 1, out=field)
