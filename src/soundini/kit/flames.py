"""Flames and their sparks, from the film of one simulated flame."""

from dataclasses import dataclass
from functools import cache, lru_cache
from pathlib import Path

import cv2
import numpy as np

from soundini.base.pixels import patches, read, smoothstep, strips
from soundini.base.resize import shrink
from soundini.base.runs import runs
from soundini.kit.exposure import color_ramp, expose, response
from soundini.kit.particles import trails
from soundini.kit.scene import Scene
from soundini.kit.settings import recolor

FILM = Path(__file__).with_name("flame.webp")
FILM_STRIPS = 3  # side by side, because one would be too high for WebP
FLAME_STEPS = 240  # pictures after which the film repeats
FLAME_ROWS = 192
FLAME_COLUMNS = 128
FLAME_FOOT = 18  # rows below the foot of the flame

FIRE = "#ff7a1a"  # the natural colour of fire

RADIANCE = {
    0.0: (0.0, 0.0, 0.0),
    0.1: (0.3, 0.022, 0.001),
    0.25: (2.6, 0.2, 0.006),
    0.45: (11.0, 0.95, 0.04),
    0.68: (28.0, 3.8, 0.3),
    0.85: (55.0, 11.0, 1.3),
    1.0: (90.0, 28.0, 4.5),
}
"""Linear light of flames, by how much they glow."""

LEVELS = np.linspace(0, 1, 256)
SHEETS = 3  # layers of flames, which shine through each other
FRONT = (0.03, 0.38)  # heat between which gas begins to glow
FOLDS = (0.3, 0.55)  # heat at which a sheet is seen from its side, as a thin bright line
FOLD = 0.085  # glow of those lines
BODY = 0.85  # glow of the hottest gas of one sheet
HOTTEST = 0.84  # and of many sheets behind each other
OPAQUE = 0.36  # glow from which flames hide what is behind them
EDDY = (46.0, 20.0)  # height and width of the largest eddies, units
EDDY_STEP = 3.0  # units between the points at which they are computed
BEND = (36.0, 22.0)  # how far they carry flames up and aside, units
TORN = 0.7  # heat that they take or bring
UNEVEN = 1.3  # how much they change the glow
RISE = 0.85  # their speed, relative to the effect's movement
SMEAR = 2  # rows that their motion blur joins, of which only one is computed
CRISP = 0.9  # contrast that is added to their fine structure
CRISP_SIDE = 11.0  # size of that, units
HOT_AIR = 0.3  # how far it reaches above the flames, relative to their height
SHIMMER = 7.0  # how far it bends the light, units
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
    return np.vstack(np.hsplit(film, FILM_STRIPS)).reshape(FLAME_STEPS, FLAME_ROWS, FLAME_COLUMNS)


def flame_at(time: float, random: np.ndarray, dtype: int = cv2.CV_8U) -> np.ndarray:
    """Return the heat of a flame, from 0 to 255. Its random numbers give it its own pace through the film."""
    step, fraction = divmod(time * (34 - 14 * random[2]) + FLAME_STEPS * random[3], 1)
    before, after = (flame_film()[int(step + later) % FLAME_STEPS] for later in (0, 1))
    return cv2.addWeighted(before, 1 - fraction, after, fraction, 0, dtype=dtype)


@lru_cache(maxsize=8)
def flame_light(color: str) -> np.ndarray:
    """Return what is recorded of :data:`RADIANCE` in a colour, for 256 levels of glow: ``[256, 3]``."""
    light = color_ramp([*RADIANCE], np.sqrt([*RADIANCE.values()])) ** 2
    return np.square(recolor(np.sqrt(response(light)), FIRE, color).clip(0, 1), dtype=np.float32)


@cache
def _glow_table() -> np.ndarray:
    """Return how much one sheet glows at 256 levels of heat."""
    heat = LEVELS
    folds = sum(
        smoothstep(heat, fold - 0.05, fold) * np.exp(-np.maximum(heat - fold, 0) / 0.09)
        for fold in FOLDS
    )
    return (smoothstep(heat, *FRONT) * (FOLD * folds + BODY * heat**1.55)).astype(np.float32)


@dataclass(frozen=True)
class Blaze:
    """All flames of a frame together.

    Args:
        box: rows and columns of the flames and of the hot air above them.
        glow: of the whole picture, ``[H, W]`` in [0, 1].
        eddies: a field around 0 that rises through the box, with every :data:`SMEAR`-th row.
    """

    box: tuple[slice, slice]
    glow: np.ndarray
    eddies: np.ndarray


def blaze_of(scene: Scene, flames: Flames) -> Blaze | None:
    """Let eddies tear at flames, and add up their glow. Return None if none is in the picture."""
    sheets = _sheets(scene, flames)
    left, top, wide, high = cv2.boundingRect(sheets.max(0))
    if not wide:
        return None
    unit = scene.unit
    side = round(0.4 * BEND[1] * unit)
    part = np.s_[
        max(0, top - round(HOT_AIR * high)) : min(sheets.shape[1], top + high + side),
        max(0, left - side) : min(sheets.shape[2], left + wide + side),
    ]
    first, second = _eddies(scene, part, flames.lean)
    places = np.indices(first.shape, np.float32)
    total = np.zeros(first.shape, np.float32)
    turns = (first, second), (second, -first), (-second, first)
    for sheet, (up, aside) in zip(sheets, turns, strict=True):
        # OpenCV reads floats faster than bytes, above all near a border.
        heats = sheet[part].astype(np.float32)
        for strip in strips(total):
            y = cv2.scaleAdd(up[strip], BEND[0] * unit / SMEAR, places[0, strip])
            x = cv2.scaleAdd(aside[strip], BEND[1] * unit, places[1, strip])
            heat = cv2.multiply(read(heats, y, x), 1 + 2 * TORN * aside[strip], dtype=cv2.CV_8U)
            glow = cv2.LUT(heat, _glow_table())
            cv2.accumulateProduct(glow, 1 + UNEVEN * up[strip], total[strip])
    around = round(CRISP_SIDE * unit) | 1, round(CRISP_SIDE * unit / SMEAR) | 1
    total = cv2.addWeighted(total, 1 + CRISP, cv2.blur(total, around), -CRISP, 0)
    total = HOTTEST * (1 - cv2.exp(-1.5 * cv2.max(cv2.GaussianBlur(total, (1, 3), 0.7), 0)))
    glow = np.zeros(scene.size, np.float32)
    box = np.s_[SMEAR * part[0].start : SMEAR * part[0].stop, part[1]]
    glow[box] = cv2.resize(total, None, fx=1, fy=SMEAR)[: len(glow[box])]
    return Blaze(box, glow, second)


def _sheets(scene: Scene, flames: Flames) -> np.ndarray:
    """Return the heat of the flames, each in one of a few layers: ``uint8 [SHEETS, H / SMEAR, W]``."""
    sheets = np.zeros((SHEETS, -(-scene.size[0] // SMEAR), scene.size[1]), np.uint8)
    for (row, column), high, random in zip(flames.feet, flames.heights, flames.random, strict=True):
        wide = high * FLAME_COLUMNS / FLAME_ROWS * (0.8 + 0.4 * random[3])
        wide *= 1 + 0.5 * abs(flames.lean)  # or it would be sheared to a thread
        trail = flames.lean * high
        high /= SMEAR * np.hypot(1, 0.6 * flames.lean)
        tip = row / SMEAR - high * (1 - FLAME_FOOT / FLAME_ROWS)
        top = max(0, int(tip))
        left = max(0, int(column - wide / 2 + min(trail, 0)))
        right = max(0, int(column + wide / 2 + max(trail, 0)))
        sheet = sheets[int(1000 * random[1]) % SHEETS, top : max(0, int(tip + high)), left:right]
        if not sheet.size:
            continue
        flame = flame_at(scene.moment.time, random)
        if wide < FLAME_COLUMNS / 2:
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


def _eddies(scene: Scene, part: tuple[slice, slice], lean: float) -> tuple[np.ndarray, np.ndarray]:
    """Return two fields of noise around 0 that rise through a part of the sheets."""
    step = max(1, round(EDDY_STEP * scene.unit))
    # The points keep their places when the part changes, or the flames would tremble.
    points = (slice(each.start // step, each.stop // step + 1) for each in part)
    rows, columns = step * np.mgrid[*points].astype(np.float32)
    rows *= SMEAR
    columns += 0.5 * lean * rows
    cell = EDDY[0] * scene.unit, EDDY[1] * scene.unit
    down, right = (slice(each.start % step, each.stop - each.start // step * step) for each in part)

    def field(name: str) -> np.ndarray:
        noise = scene.noise(name, cell, (rows, columns), speed=RISE, period=0.35) - 0.5
        return cv2.resize(noise, None, fx=step, fy=step)[down, right]

    return field("drawn out"), field("bent")


def draw_flames(
    picture: np.ndarray, scene: Scene, blaze: Blaze, hidden: np.ndarray, color: str
) -> None:
    """Draw flames into a picture in place, and let it shimmer above them.

    Args:
        hidden: fraction of the flames that things in front of them hide, ``[H, W]``.
    """
    picture = picture[blaze.box]
    glow = blaze.glow[blaze.box]
    seen = np.clip(1.15 - 1.35 * hidden[blaze.box], 0, 1)
    _shimmer(picture, scene, glow, seen, blaze.eddies)
    levels = cv2.multiply(glow, seen, scale=255, dtype=cv2.CV_8U)
    # Soot absorbs as it shines. Without that, flames would vanish in front of what is bright.
    kept = (1 - 0.9 * smoothstep(LEVELS, 0, OPAQUE)) ** 2
    for box in patches(levels, 0):
        picture[box] = expose(picture[box], levels[box], flame_light(color), kept)


def _shimmer(
    picture: np.ndarray, scene: Scene, glow: np.ndarray, seen: np.ndarray, eddies: np.ndarray
) -> None:
    """Let the upper half of a blaze's box waver above flames, in place."""
    high, wide = len(glow) // 2, glow.shape[1]
    if high < 2:
        return
    small = shrink(glow, (max(2, wide // 8), max(2, high // 4)))
    count = len(small) // 2
    air = np.minimum(12 * cv2.blur(small, (1, count), anchor=(0, 0))[:count], 1)
    air *= SHIMMER * scene.unit * np.sin(np.linspace(0, np.pi, count))[:, None]
    air = cv2.resize(air, (wide, high)) * seen[:high]
    air *= cv2.resize(eddies[: high // SMEAR], (wide, high))
    for span in (slice(*run) for run in runs(np.any(air, 0))):
        rows, columns = np.indices(air[:, span].shape, np.float32)
        picture[:high, span] = read(
            picture[:high, span], rows + 0.5 * air[:, span], columns + air[:, span]
        )


def sparks_of(scene: Scene, flames: Flames) -> np.ndarray:
    """Draw glowing bits that rise from the flames, sway and go out: ``[H, W]``."""
    age, ends = spark_points(scene, flames)
    return trails(scene, spark_points(scene, flames, SPARK_SECONDS)[1], ends, (1 - age).ravel())


def spark_points(scene: Scene, flames: Flames, ago: float = 0.0) -> tuple[np.ndarray, np.ndarray]:
    """Return the fraction of its life that each spark had spent some seconds ago, and its row and column then."""
    random = flames.random
    life = 0.7 + 0.9 * random
    age = np.maximum((scene.moment.time / life + 7 * random) % 1 - ago / life, 0)
    up = 2.2 * (0.4 + random[:, ::-1]) * age**0.8
    sway = 0.1 * np.sin(9 * age + 50 * random) * age + 0.9 * (random - 0.5) * age
    way = np.stack([-up, sway + flames.lean * up], -1)
    return age, (flames.feet[:, None] + way * flames.heights[:, None, None]).reshape(-1, 2)
