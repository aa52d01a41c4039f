"""Flames and their sparks, from the film of one simulated flame."""

from __future__ import annotations

from dataclasses import dataclass
from functools import cache, lru_cache
from pathlib import Path

import cv2
import numpy as np

from soundini.kit.exposure import expose
from soundini.kit.particles import trails
from soundini.kit.pixels import read, scale, smoothstep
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

RADIANCE = {
    0.0: (0.0, 0.0, 0.0),
    0.1: (0.8, 0.055, 0.002),
    0.25: (4.0, 0.25, 0.006),
    0.45: (10.0, 0.7, 0.025),
    0.68: (22.0, 2.4, 0.18),
    0.85: (40.0, 6.5, 0.9),
    1.0: (70.0, 18.0, 3.5),
}
"""Linear light of flames, by how much they glow."""

SHEETS = 3  # layers of flames, which shine through each other
FRONT = (0.1, 0.42)  # heat between which gas begins to glow
FOLDS = (0.3, 0.55)  # heat at which a sheet is seen from its side, as a thin bright line
FOLD = 0.085  # glow of those lines
BODY = 0.68  # glow of the hottest gas of one sheet
OPAQUE = 0.3  # glow from which flames hide what is behind them
EDDY = (46.0, 20.0)  # height and width of the largest eddies, units
EDDY_STEP = 3.0  # units between the points at which they are computed
BEND = (36.0, 22.0)  # how far they carry flames up and aside, units
TORN = 0.7  # heat that they take or bring
UNEVEN = 1.3  # how much they change the glow
RISE = 300.0  # their speed, units a second
SMEAR = 4.0  # of their motion blur, units
CRISP = 0.9  # contrast that is added to their fine structure
CRISP_SIDE = 11.0  # size of that, units
HOT_AIR = 0.3  # how far it reaches above the flames, relative to their height
SHIMMER = 5.0  # how far it bends the light, units
SPARK_SECONDS = 0.022  # of its way that the trail of a spark shows


@dataclass(frozen=True)
class Flames:
    """The flames of a frame.

    Args:
        feet: row and column of each flame's foot, ``[N, 2]``.
        heights: pixels, ``[N]``.
        random: numbers of each flame in [0, 1], ``[N, 4]``.
        lean: how far their tips trail to the right, relative to their height.
    """

    feet: np.ndarray
    heights: np.ndarray
    random: np.ndarray
    lean: float = 0.0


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


@lru_cache(maxsize=8)
def _radiance_table(color: str) -> np.ndarray:
    """Return :data:`RADIANCE` in a colour, for 256 levels of glow: ``[1, 256, 3]``."""
    known = np.sqrt(list(RADIANCE.values()))
    light = (
        np.stack([np.interp(np.linspace(0, 1, 256), list(RADIANCE), c) for c in known.T], -1) ** 2
    )
    seen = recolor(np.sqrt(light / (1 + light)), FIRE, color).clip(0, 0.995) ** 2
    return (seen / (1 - seen)).astype(np.float32)[None]


@cache
def _glow_table() -> np.ndarray:
    """Return how much one sheet glows at 256 levels of heat."""
    heat = np.linspace(0, 1, 256)
    folds = sum(
        smoothstep(heat, fold - 0.05, fold) * np.exp(-np.maximum(heat - fold, 0) / 0.09)
        for fold in FOLDS
    )
    return (smoothstep(heat, *FRONT) * (FOLD * folds + BODY * heat**1.7)).astype(np.float32)


@dataclass(frozen=True)
class Blaze:
    """All flames of a frame together.

    Args:
        box: rows and columns of the flames and of the hot air above them.
        glow: of the whole picture, ``[H, W]`` in [0, 1].
        eddies: two fields around 0 that rise through the box, of its size.
    """

    box: tuple[slice, slice]
    glow: np.ndarray
    eddies: tuple[np.ndarray, np.ndarray]


def blaze_of(scene: Scene, flames: Flames) -> Blaze | None:
    """Let eddies tear at flames, and add up their glow. Return None if none is in the picture."""
    sheets = _sheets(scene, flames)
    left, top, wide, high = cv2.boundingRect(sheets.max(0))
    if not wide:
        return None
    height, width = scene.size
    unit = scene.unit
    side = round(0.4 * BEND[1] * unit)
    box = np.s_[
        max(0, top - round(HOT_AIR * high)) : min(height, top + high + side),
        max(0, left - side) : min(width, left + wide + side),
    ]
    first, second = eddies = _eddies(scene, box, flames.lean)
    rows, columns = np.indices(first.shape, np.float32)
    total = np.zeros(first.shape, np.float32)
    turns = (first, second), (second, -first), (-second, first)
    for sheet, (up, aside) in zip(sheets, turns, strict=True):
        bent = cv2.scaleAdd(up, BEND[0] * unit, rows), cv2.scaleAdd(aside, BEND[1] * unit, columns)
        heat = read(sheet[box], *bent)
        heat = cv2.multiply(heat, 1 + 2 * TORN * aside, dtype=cv2.CV_8U)
        cv2.accumulateProduct(cv2.LUT(heat, _glow_table()), 1 + UNEVEN * up, total)
    # Flames move while the shutter is open.
    total = cv2.blur(total, (1, round(SMEAR * unit) | 1))
    glow = np.zeros(scene.size, np.float32)
    total += CRISP * (total - cv2.blur(total, (round(CRISP_SIDE * unit) | 1,) * 2))
    glow[box] = np.tanh(np.maximum(total, 0))
    return Blaze(box, glow, eddies)


def _sheets(scene: Scene, flames: Flames) -> np.ndarray:
    """Return the heat of the flames, each in one of a few layers: ``uint8 [SHEETS, H, W]``."""
    sheets = np.zeros((SHEETS, *scene.size), np.uint8)
    film = flame_film()
    for (row, column), high, random in zip(flames.feet, flames.heights, flames.random, strict=True):
        wide = high * FLAME_COLUMNS / FLAME_ROWS * (0.8 + 0.4 * random[3])
        trail = flames.lean * high
        high /= np.hypot(1, 0.6 * flames.lean)
        tip = row - high * (1 - FLAME_FOOT / FLAME_ROWS)
        top = max(0, int(tip))
        left = max(0, int(column - wide / 2 + min(trail, 0)))
        right = max(0, int(column + wide / 2 + max(trail, 0)))
        sheet = sheets[int(1000 * random[1]) % SHEETS, top : max(0, int(tip + high)), left:right]
        if not sheet.size:
            continue
        time = scene.moment.time * (34 - 14 * random[2]) + FLAME_STEPS * random[3]
        step, fraction = divmod(time, 1)
        before = film[int(step) % FLAME_STEPS]
        after = film[int(step + 1) % FLAME_STEPS]
        flame = cv2.addWeighted(before, 1 - fraction, after, fraction, 0)
        if high < FLAME_ROWS / 2:
            flame = cv2.pyrDown(flame)
        across = wide if random[0] < 0.5 else -wide
        way = [
            [
                across / flame.shape[1],
                -trail / len(flame),
                column - across / 2 + 0.9 * trail - left,
            ],
            [0, high / len(flame), tip - top],
        ]
        np.maximum(sheet, cv2.warpAffine(flame, np.array(way), sheet.shape[::-1]), out=sheet)
    return sheets


def _eddies(scene: Scene, box: tuple[slice, slice], lean: float) -> tuple[np.ndarray, np.ndarray]:
    """Return two fields of noise around 0 that rise through a box."""
    step = max(1, round(EDDY_STEP * scene.unit))
    # The points keep their places when the box changes, or the flames would tremble.
    points = (slice(each.start // step, each.stop // step + 1) for each in box)
    rows, columns = step * np.mgrid[*points].astype(np.float32)
    columns += 0.5 * lean * rows
    rows += RISE * scene.unit * scene.moment.time
    cell = EDDY[0] * scene.unit, EDDY[1] * scene.unit
    inside = tuple(
        slice(each.start % step, each.start % step + each.stop - each.start) for each in box
    )
    first, second = (
        cv2.resize(
            scene.noise(name, cell, (rows, columns), period=0.35) - 0.5, None, fx=step, fy=step
        )[inside]
        for name in ("drawn out", "bent")
    )
    return first, second


def draw_flames(
    picture: np.ndarray, scene: Scene, blaze: Blaze, hidden: np.ndarray, color: str
) -> None:
    """Draw flames into a picture in place, and let it shimmer above them.

    Args:
        hidden: fraction of the flames that things in front of them hide, ``[H, W]``.
    """
    box = blaze.box
    seen = smoothstep(hidden[box], 0.85, 0.1)
    glow = blaze.glow[box]
    high, wide = glow.shape
    small = shrink(glow, (max(2, wide // 8), max(2, high // 8)))
    reach = max(1, round(HOT_AIR * len(small) / (1 + HOT_AIR)))
    air = np.minimum(12 * cv2.blur(small, (1, reach), anchor=(0, 0)), 1)
    air = SHIMMER * scene.unit * cv2.resize(air, (wide, high)) * seen
    rows, columns = np.indices(glow.shape, np.float32)
    behind = read(picture[box], rows + air * blaze.eddies[0], columns + air * blaze.eddies[1])
    # Soot absorbs as it shines. Without that, flames would vanish in front of what is bright.
    behind = scale(behind, 1 - 0.9 * seen * smoothstep(glow, 0, OPAQUE))
    levels = cv2.convertScaleAbs(glow * seen, alpha=255)
    light = cv2.LUT(cv2.cvtColor(levels, cv2.COLOR_GRAY2RGB), _radiance_table(color))
    picture[box] = expose(behind, light)


def sparks_of(scene: Scene, flames: Flames) -> np.ndarray:
    """Draw glowing bits that rise from the flames, sway and go out: ``[H, W]``."""
    random = flames.random
    life = 0.7 + 0.9 * random
    now = (scene.moment.time / life + 7 * random) % 1

    def points(age: np.ndarray) -> np.ndarray:
        up = 2.2 * (0.4 + random[:, ::-1]) * age**0.8
        sway = 0.1 * np.sin(9 * age + 50 * random) * age + 0.9 * (random - 0.5) * age
        way = np.stack([-up, sway + flames.lean * up], -1)
        return (flames.feet[:, None] + way * flames.heights[:, None, None]).reshape(-1, 2)

    starts = points(np.maximum(now - SPARK_SECONDS / life, 0))
    return trails(scene, starts, points(now), (1 - now).ravel())
