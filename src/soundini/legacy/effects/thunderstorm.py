"""A storm whose clouds and bolts hang in front of the scene where it shows no sky."""

import cv2
import numpy as np

from soundini.effects.thunderstorm import AIR, DROPS, GUST_BEND, UNSEEN_FLASH, WIND, StormSettings
from soundini.effects.thunderstorm.bolts import draw_bolt
from soundini.kit import (
    Canvas,
    Scene,
    blur,
    rgb,
    smoothstep,
)
from soundini.kit.light import (
    BOLT_FADE,
    HIGHEST_FOOT,
    SMALL_SKY,
    flash_at,
    strike_column,
)
from soundini.kit.volumes import clouds, steady

LOW_CLOUDS = 0.42  # fraction of a picture without sky into which clouds hang down


def thunderstorm(scene: Scene[StormSettings], canvas: Canvas) -> None:
    """Darken the day with a storm, in which lightning strikes at every clap of thunder."""
    settings = scene.settings
    flash = max(0.0, flash_at(scene.moment.age) - UNSEEN_FLASH) * min(1.0, 1.6 * scene.amount)
    amount = canvas.amount = steady(scene.amount) ** 1.25
    day = scene.brightness
    canvas.grade(gain=(0.26, 0.34, 0.42), saturation=0.42, contrast=1.22)
    canvas.wet_ground()
    canvas.bend_plants(GUST_BEND * float(np.clip(settings.wind / WIND, -2, 2)))
    sky = canvas.sky
    air = canvas.air(AIR)
    bolt = glow = np.zeros((1, 1), np.float32)
    if flash > 0:
        bolt, glow, lit = _strike(scene, _backdrop(scene, sky))
        air.brighten(1 + flash * lit)
    canvas.fog(AIR, 0.15, brightness=0.14 * day * (1 + 1.5 * flash))
    if float(sky.max()) > 0.1:
        # Edges in front of the old, bright sky are dark in front of this one, except for light that creeps around them.
        edges = (1 - sky) * blur(sky, 1.5 * scene.unit)
        air.brighten(1 - np.clip(1.5 * edges, 0, 0.55) * min(1, 3 * amount))
        air.add(0.5 * flash * glow * edges)
    ceiling = _ceiling(scene, sky)
    if float(ceiling.max()) > 0.1:
        air.cover(amount * ceiling, _storm_clouds(scene, ceiling, amount, flash, glow))
    if flash > 0:
        # The eye keeps the bolt brighter than the light on the scene.
        canvas.air(rgb(settings.color) * AIR).add(flash**0.5 * bolt)
    canvas.particles(
        DROPS,
        AIR,
        brightness=(0.5 + 0.5 * flash) * day,
        density=settings.density,
        wind=settings.wind,
        fall=2.4,
        sheets=True,
    )
    canvas.shake(6 * settings.shake, fade=0.5)


def _ceiling(scene: Scene, sky: np.ndarray) -> np.ndarray:
    """Return where storm clouds are seen: in the sky, or low in front of far things if there is hardly any sky."""
    missing = 1 - scene.close_up
    if scene.layout.sky > SMALL_SKY or missing < 0.01:
        return sky
    rows, _ = scene.coarse_grid
    torn = scene.noise("torn", (60 * scene.unit, 160 * scene.unit), speed=0.2)
    low = smoothstep(LOW_CLOUDS * (0.5 + torn) - rows / scene.size[0], 0, 0.8 * LOW_CLOUDS)
    hanging = scene.enlarged(missing * low) * (1 - scene.layers.front)
    return np.maximum(sky, hanging)


def _storm_clouds(
    scene: Scene, sky: np.ndarray, amount: float, flash: float, glow: np.ndarray
) -> np.ndarray:
    """Return how bright heavy clouds are. Lightning lights them from within."""
    thick, lit = map(scene.enlarged, clouds(scene, sky, roughness=1.0, spacing=4))
    height = scene.size[0]
    above = np.clip(scene.horizon - np.arange(height, dtype=np.float32), 0, None)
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
    """Return where a bolt can be seen: in the sky, or behind figures if there is too little of it."""
    behind = sky * scene.matte
    if scene.layout.sky >= SMALL_SKY and float(behind[::8, ::8].mean()) >= 0.01:
        return behind
    return scene.matte * (1 - scene.layers.front)


def _strike(scene: Scene, backdrop: np.ndarray) -> tuple[np.ndarray, np.ndarray, np.ndarray]:
    """Draw the current strike, from the clouds to the horizon. It is seen in front of a backdrop, ``[H, W]`` in [0, 1].

    Shape:
        the bolt and the glow around it, in [0, 1], and how far it lights the scene from its side; each ``[H, W]``.
    """
    height = scene.size[0]
    column = strike_column(scene, scene.draws("strike", scene.moment.strike).rng)
    foot = max(scene.horizon, HIGHEST_FOOT * height)
    visible = 1 - float(smoothstep(scene.moment.age, *BOLT_FADE))
    bolt = visible * draw_bolt(scene, complex(column, foot), backdrop, 1.0)
    rows, columns = scene.coarse_grid
    below = np.clip(rows - foot, 0, None) / (0.45 * height)
    aside = (columns - column) / (0.24 * height)
    glow = np.exp(-(aside**2) / (1 + 2 * below) - below)
    return bolt, scene.enlarged(glow.astype(np.float32)), _side_light(scene, column)


def _side_light(scene: Scene, column: float) -> np.ndarray:
    """Return how far a bolt lights the scene. What faces it is lit, the other side of things is not."""
    width = scene.size[1]
    _, columns = scene.coarse_grid
    solid = scene.coarse(scene.layers.front)
    green = scene.coarse(cv2.extractChannel(scene.filmed, 1))
    away = np.tanh((column - columns) / (0.25 * width)).astype(np.float32)
    edge = cv2.Sobel(blur(solid, 2), cv2.CV_32F, 1, 0)
    relief = cv2.Sobel(blur(green, 2), cv2.CV_32F, 1, 0)
    turned = 2.4 * cv2.erode(solid, np.ones((3, 3))) * edge + np.clip(relief, -0.3, 0.3)
    lit = 0.4 + 2.4 * np.exp(-np.abs(columns - column) / (0.5 * width))
    lit *= np.clip(1 - 1.4 * away * turned, 0.2, 1.9)
    return scene.enlarged(lit.astype(np.float32))
