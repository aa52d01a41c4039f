"""Flames and their sparks, from the film of one simulated flame."""

from __future__ import annotations

import math
from dataclasses import dataclass
from functools import cache, lru_cache
from pathlib import Path

import cv2
import numpy as np

from soundini.kit.particles import dots
from soundini.kit.pixels import blend, read, smoothstep
from soundini.kit.scene import Scene
from soundini.kit.settings import recolor
from soundini.parsing.resize import shrink

FILM = Path(__file__).with_name("flame.png")
FLAME_STEPS = 240  # pictures after which the film repeats
FLAME_ROWS = 192
FLAME_COLUMNS = 128
FLAME_FOOT = 18  # rows below the foot of the flame

FIRE = "#ff7a1a"  # the natural colour of fire
RAMP = (
    (0.10, 0.01, 0.00),
    (0.62, 0.10, 0.01),
    (0.98, 0.42, 0.05),
    (1.00, 0.74, 0.22),
    (1.00, 0.96, 0.74),
)
"""Its colours, from no heat to the most."""

COOLEST = 0.08  # heat below which a flame is not seen
BEND = 14.0  # how far the air bends flames, units
STREAK = (48.0, 16.0)  # height and width of cooler streaks in the flames, units
STREAK_STEP = 3.0  # units between the points at which they are computed
COOLED = 0.27  # fraction of the heat that they lack
RISE = 330.0  # their speed, units a second


@dataclass(frozen=True)
class Flames:
    """The flames of a frame.

    Args:
        feet: row and column of each flame's foot, ``[N, 2]``.
        heights: pixels, ``[N]``.
        random: numbers of each flame in [0, 1], ``[N, 4]``.
    """

    feet: np.ndarray
    heights: np.ndarray
    random: np.ndarray


@cache
def flame_film() -> np.ndarray:
    """Return the heat of a flame over time, ``uint8 [FLAME_STEPS, FLAME_ROWS, FLAME_COLUMNS]``."""
    film = cv2.imdecode(np.fromfile(FILM, np.uint8), cv2.IMREAD_GRAYSCALE)
    assert film is not None
    return film.reshape(FLAME_STEPS, FLAME_ROWS, FLAME_COLUMNS)


def heat_color(heat: np.ndarray, color: str) -> np.ndarray:
    """Return the colours of a fire: dark at 0, near ``color`` at a half, nearly white at 1. ``[H, W]`` -> ``[H, W, 3]``."""
    table = _color_table(color)
    return table.take(np.clip(heat * (len(table) - 1), 0, len(table) - 1).astype(np.int32), 0)


@lru_cache(maxsize=8)
def _color_table(color: str) -> np.ndarray:
    steps = np.linspace(0, len(RAMP) - 1, 1024)
    channels = [np.interp(steps, range(len(RAMP)), channel) for channel in np.transpose(RAMP)]
    return recolor(np.stack(channels, -1), FIRE, color)


def heat_of(scene: Scene, flames: Flames) -> np.ndarray:
    """Return the heat of all flames together, in [0, 1]."""
    height, width = scene.size
    unit = scene.unit
    total = np.zeros(scene.size, np.float32)
    film = flame_film()
    for (row, column), high, random in zip(flames.feet, flames.heights, flames.random, strict=True):
        size = high / FLAME_ROWS
        wide = max(2, round(size * FLAME_COLUMNS * (0.65 + 0.4 * random[3])))
        step, fraction = divmod(
            scene.moment.time * (34 - 14 * random[2]) + FLAME_STEPS * random[3], 1
        )
        before = film[int(step) % FLAME_STEPS]
        after = film[int(step + 1) % FLAME_STEPS]
        weights = (1 - fraction) / 255, fraction / 255
        flame = cv2.addWeighted(before, weights[0], after, weights[1], 0, dtype=cv2.CV_32F)
        if random[0] >= 0.5:
            flame = flame[:, ::-1]
        how = cv2.INTER_AREA if size < 1 else cv2.INTER_LINEAR
        flame = cv2.resize(flame, (wide, max(2, round(high))), interpolation=how)
        top = round(row - high + FLAME_FOOT * size)
        left = round(column - wide / 2)
        flame = flame[max(0, -top) : max(0, height - top), max(0, -left) : max(0, width - left)]
        top = max(0, top)
        left = max(0, left)
        # The fourth power lets the hottest flame win without an edge between flames.
        flame = flame * flame
        flame *= flame
        total[top : top + len(flame), left : left + flame.shape[1]] += flame
    left, top, wide, high = cv2.boundingRect((total > 0).view(np.uint8))
    if not wide:
        return total
    reach = math.ceil(BEND * unit) + 1
    box = np.s_[
        max(0, top - reach) : top + high + reach, max(0, left - reach) : left + wide + reach
    ]
    heat = np.minimum(np.sqrt(np.sqrt(total[box])), 1)

    def bend(name: str) -> np.ndarray:
        noise = scene.noise(name, 26 * unit, speed=0.7, period=0.7)
        return scene.enlarged(BEND * unit * (noise - 0.5))[box]

    rows = bend("drawn out") + np.arange(len(heat), dtype=np.float32)[:, None]
    columns = bend("bent") + np.arange(heat.shape[1], dtype=np.float32)
    total[box] = read(heat, rows, columns)
    return total


def draw_flames(picture: np.ndarray, scene: Scene, heat: np.ndarray, color: str) -> None:
    """Draw flames into a picture in place. Cooler streaks rise through them, or their middle would be a flat patch."""
    left, top, wide, high = cv2.boundingRect((heat > COOLEST).view(np.uint8))
    if not wide:
        return
    box = np.s_[top : top + high, left : left + wide]
    step = max(1, round(STREAK_STEP * scene.unit))
    rows, columns = np.mgrid[top : top + high : step, left : left + wide : step].astype(np.float32)
    rows += RISE * scene.unit * scene.moment.time
    cell = STREAK[0] * scene.unit, STREAK[1] * scene.unit
    streaks = scene.noise("streaks", cell, (rows, columns), period=0.3, octaves=2)
    cooled = cv2.resize(1 - COOLED * smoothstep(streaks, 0.75, 0.2), (wide, high))
    cooled *= heat[box]
    half = shrink(cooled, (max(1, wide // 2), max(1, high // 2)))
    colors = cv2.resize(heat_color(0.3 + 0.75 * half**1.4, color), (wide, high))
    picture[box] = blend(picture[box], colors, 0.93 * smoothstep(heat[box], COOLEST, 0.55))


def sparks_of(scene: Scene, flames: Flames) -> np.ndarray:
    """Draw glowing bits that rise from the flames, sway and go out: ``[H, W]``."""
    random = flames.random
    age = (scene.moment.time / (0.7 + 0.9 * random) + 7 * random) % 1
    sway = 0.1 * np.sin(9 * age + 50 * random) * age + 0.9 * (random - 0.5) * age
    way = np.stack([-2.2 * (0.4 + random[:, ::-1]) * age**0.8, sway], -1)
    points = (flames.feet[:, None] + way * flames.heights[:, None, None]).reshape(-1, 2)
    light = 0.8 * (1 - age).ravel()
    sparks = np.zeros(scene.size, np.float32)
    dots(sparks, points, light, 0.8 * scene.unit)
    dots(sparks, points, 0.1 * light, 2.6 * scene.unit)
    return sparks
