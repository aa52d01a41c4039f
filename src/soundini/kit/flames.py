"""Render flames and their sparks, for the effect ``fire``. Explosions share the colours.

Each flame is a sprite from ``flame.webp``, a looping animation of the heat in one simulated flame. The sprites are drawn into a
few *sheets*, which are layers that add up. Rising noise, the *eddies*, distorts each sheet. Lookup tables then map the heat to
*glow*, from 0 to 1, and the glow to colour. A *unit* is a pixel of a frame that is 540 pixels high.
"""

from dataclasses import dataclass
from functools import cache, lru_cache
from pathlib import Path

import cv2
import numpy as np

from soundini.base.pixels import patches, read, smoothstep, strips
from soundini.base.resize import shrink
from soundini.base.runs import runs
from soundini.kit.exposure import add_emission, color_ramp, tone_map
from soundini.kit.particles import draw_trails
from soundini.kit.scene import Scene
from soundini.kit.settings import recolor

FILM = Path(__file__).with_name("flame.webp")
FILM_STRIPS = 3  # columns of frames in the file; a single column would be too high for WebP
FLAME_STEPS = 240  # frames in the loop
FLAME_ROWS = 192
FLAME_COLUMNS = 128
FLAME_FOOT = 18  # rows of the sprite that lie below the flame's base

FIRE_COLOR = "#ff7a1a"

RADIANCE_BY_GLOW = {
    0.0: (0.0, 0.0, 0.0),
    0.1: (0.3, 0.022, 0.001),
    0.25: (2.6, 0.2, 0.006),
    0.45: (11.0, 0.95, 0.04),
    0.68: (28.0, 3.8, 0.3),
    0.85: (55.0, 11.0, 1.3),
    1.0: (90.0, 28.0, 4.5),
}
"""Colour stops from glow to linear RGB light."""

LEVELS = np.linspace(0, 1, 256)
SHEET_COUNT = 3
IGNITION_HEAT = (0.03, 0.38)  # the glow fades in across this range of heat
FOLD_HEATS = (0.3, 0.55)  # heats drawn as thin bright lines, like folds seen edge-on
FOLD_GLOW = 0.085
SHEET_GLOW = 0.85  # glow of the hottest gas in one sheet
MAX_GLOW = 0.84  # upper limit on the summed glow of all sheets
OPAQUE_GLOW = 0.36  # glow at which flames reach their full opacity
EDDY_HEIGHT = 46.0  # size of the largest eddies, in units
EDDY_WIDTH = 20.0
EDDY_SPACING = 3.0  # units between the points at which eddies are computed
EDDY_SHIFT_UP = 36.0  # displacement of the flames by eddies, in units
EDDY_SHIFT_ASIDE = 22.0
EDDY_HEAT_GAIN = 0.7
EDDY_GLOW_GAIN = 1.3
EDDY_SPEED = 0.85  # relative to the effect's velocity
ROW_STEP = 2  # vertical downscale factor; motion blur hides the lost detail
SHARPENING = 0.9  # amount of the unsharp mask on the glow
SHARPENING_UNITS = 11.0
HOT_AIR_HEIGHT = 0.3  # height of the shimmering air above the flames, relative to theirs
SHIMMER_UNITS = 7.0  # displacement of the background by hot air
SPARK_TRAIL_SECONDS = 0.022


@dataclass(frozen=True)
class Flames:
    """The flames of a frame.

    Args:
        feet: row and column of each flame's foot, ``[N, 2]``.
        heights: pixels, ``[N]``.
        random: four random numbers in [0, 1] for each flame, ``[N, 4]``.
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


def _flame_heat(time: float, random: np.ndarray) -> np.ndarray:
    """Return the heat of one flame, ``uint8``. Its random numbers give it its own speed and phase in the loop."""
    step, fraction = divmod(time * (34 - 14 * random[2]) + FLAME_STEPS * random[3], 1)
    before, after = (flame_film()[int(step + later) % FLAME_STEPS] for later in (0, 1))
    return cv2.addWeighted(before, 1 - fraction, after, fraction, 0)


@lru_cache(maxsize=8)
def flame_colors(color: str) -> np.ndarray:
    """Return the tone-mapped light of flames in a chosen colour, for 256 levels of glow: ``[256, 3]``."""
    light = color_ramp([*RADIANCE_BY_GLOW], np.sqrt([*RADIANCE_BY_GLOW.values()])) ** 2
    colors = recolor(np.sqrt(tone_map(light)), FIRE_COLOR, color)
    return np.square(colors.clip(0, 1), dtype=np.float32)


@cache
def _glow_table() -> np.ndarray:
    """Return the lookup table from 256 levels of heat to the glow of one sheet."""
    heat = LEVELS
    folds = sum(
        smoothstep(heat, fold - 0.05, fold) * np.exp(-np.maximum(heat - fold, 0) / 0.09)
        for fold in FOLD_HEATS
    )
    glow = smoothstep(heat, *IGNITION_HEAT) * (FOLD_GLOW * folds + SHEET_GLOW * heat**1.55)
    return glow.astype(np.float32)


@dataclass(frozen=True)
class Blaze:
    """All flames of a frame together.

    Args:
        box: rows and columns of the flames and of the hot air above them.
        glow: the summed glow over the whole frame, ``[H, W]`` in [0, 1].
        eddies: zero-mean noise that rises through the box, downscaled vertically by :data:`ROW_STEP`.
    """

    box: tuple[slice, slice]
    glow: np.ndarray
    eddies: np.ndarray


def combine_flames(scene: Scene, flames: Flames) -> Blaze | None:
    """Distort the flames by eddies, and add up their glow. Return None if no flame is in the frame."""
    sheets = _draw_sheets(scene, flames)
    left, top, width, height = cv2.boundingRect(sheets.max(0))
    if not width:
        return None
    unit = scene.unit
    margin = round(0.4 * EDDY_SHIFT_ASIDE * unit)
    part = np.s_[
        max(0, top - round(HOT_AIR_HEIGHT * height)) : min(sheets.shape[1], top + height + margin),
        max(0, left - margin) : min(sheets.shape[2], left + width + margin),
    ]
    first, second = _eddy_fields(scene, part, flames.lean)
    identity = np.indices(first.shape, np.float32)
    summed = np.zeros(first.shape, np.float32)
    displacements = (first, second), (second, -first), (-second, first)
    for sheet, (up, aside) in zip(sheets, displacements, strict=True):
        # OpenCV reads floats faster than bytes, above all near a border.
        heats = sheet[part].astype(np.float32)
        for strip in strips(summed):
            y = cv2.scaleAdd(up[strip], EDDY_SHIFT_UP * unit / ROW_STEP, identity[0, strip])
            x = cv2.scaleAdd(aside[strip], EDDY_SHIFT_ASIDE * unit, identity[1, strip])
            gain = 1 + 2 * EDDY_HEAT_GAIN * aside[strip]
            heat = cv2.multiply(read(heats, y, x), gain, dtype=cv2.CV_8U)
            glow = cv2.LUT(heat, _glow_table())
            cv2.accumulateProduct(glow, 1 + EDDY_GLOW_GAIN * up[strip], summed[strip])
    kernel = round(SHARPENING_UNITS * unit) | 1, round(SHARPENING_UNITS * unit / ROW_STEP) | 1
    summed = cv2.addWeighted(summed, 1 + SHARPENING, cv2.blur(summed, kernel), -SHARPENING, 0)
    summed = MAX_GLOW * (1 - cv2.exp(-1.5 * cv2.max(cv2.GaussianBlur(summed, (1, 3), 0.7), 0)))
    glow = np.zeros(scene.size, np.float32)
    box = np.s_[ROW_STEP * part[0].start : ROW_STEP * part[0].stop, part[1]]
    glow[box] = cv2.resize(summed, None, fx=1, fy=ROW_STEP)[: len(glow[box])]
    return Blaze(box, glow, second)


def _draw_sheets(scene: Scene, flames: Flames) -> np.ndarray:
    """Draw the heat of each flame into one of the sheets: ``uint8 [SHEET_COUNT, H / ROW_STEP, W]``."""
    sheets = np.zeros((SHEET_COUNT, -(-scene.size[0] // ROW_STEP), scene.size[1]), np.uint8)
    for (row, column), height, random in zip(
        flames.feet, flames.heights, flames.random, strict=True
    ):
        width = height * FLAME_COLUMNS / FLAME_ROWS * (0.8 + 0.4 * random[3])
        width *= 1 + 0.5 * abs(flames.lean)  # or it would be sheared to a thread
        trail = flames.lean * height
        height /= ROW_STEP * np.hypot(1, 0.6 * flames.lean)
        tip = row / ROW_STEP - height * (1 - FLAME_FOOT / FLAME_ROWS)
        top = max(0, int(tip))
        left = max(0, int(column - width / 2 + min(trail, 0)))
        right = max(0, int(column + width / 2 + max(trail, 0)))
        number = int(1000 * random[1]) % SHEET_COUNT
        sheet = sheets[number, top : max(0, int(tip + height)), left:right]
        if not sheet.size:
            continue
        flame = _flame_heat(scene.moment.time, random)
        if width < FLAME_COLUMNS / 2:
            flame = cv2.pyrDown(flame)
        signed_width = width if random[0] < 0.5 else -width
        offset = column - signed_width / 2 + 0.9 * trail - left
        affine = [
            [signed_width / flame.shape[1], -trail / len(flame), offset],
            [0, height / len(flame), tip - top],
        ]
        np.maximum(sheet, cv2.warpAffine(flame, np.array(affine), sheet.shape[::-1]), out=sheet)
    return sheets


def _eddy_fields(
    scene: Scene, part: tuple[slice, slice], lean: float
) -> tuple[np.ndarray, np.ndarray]:
    """Return two fields of zero-mean noise that rise through the slice ``part`` of the sheets."""
    step = max(1, round(EDDY_SPACING * scene.unit))
    # Align the grid to the frame, not to the slice, or the flames would tremble when the slice changes.
    points = (slice(each.start // step, each.stop // step + 1) for each in part)
    rows, columns = step * np.mgrid[*points].astype(np.float32)
    rows *= ROW_STEP
    columns += 0.5 * lean * rows
    size = EDDY_HEIGHT * scene.unit, EDDY_WIDTH * scene.unit
    down, right = (slice(each.start % step, each.stop - each.start // step * step) for each in part)

    def field(name: str) -> np.ndarray:
        noise = scene.noise(name, size, (rows, columns), speed=EDDY_SPEED, period=0.35) - 0.5
        return cv2.resize(noise, None, fx=step, fy=step)[down, right]

    return field("drawn out"), field("bent")


def draw_flames(
    image: np.ndarray, scene: Scene, blaze: Blaze, hidden: np.ndarray, color: str
) -> None:
    """Draw flames into an image in place, and let it shimmer above them.

    Args:
        hidden: the alpha of whatever occludes the flames, ``[H, W]``.
    """
    image = image[blaze.box]
    glow = blaze.glow[blaze.box]
    visible = np.clip(1.15 - 1.35 * hidden[blaze.box], 0, 1)
    _shimmer(image, scene, glow, visible, blaze.eddies)
    levels = cv2.multiply(glow, visible, scale=255, dtype=cv2.CV_8U)
    # Glowing soot also absorbs light. Without that, flames would vanish against a bright background.
    transmittance = (1 - 0.9 * smoothstep(LEVELS, 0, OPAQUE_GLOW)) ** 2
    for box in patches(levels, 0):
        image[box] = add_emission(image[box], levels[box], flame_colors(color), transmittance)


def _shimmer(
    image: np.ndarray, scene: Scene, glow: np.ndarray, visible: np.ndarray, eddies: np.ndarray
) -> None:
    """Let the background waver in the hot air above flames, in place. Only the upper half of the image changes."""
    height, width = len(glow) // 2, glow.shape[1]
    if height < 2:
        return
    small = shrink(glow, (max(2, width // 8), max(2, height // 4)))
    count = len(small) // 2
    shift = np.minimum(12 * cv2.blur(small, (1, count), anchor=(0, 0))[:count], 1)
    shift *= SHIMMER_UNITS * scene.unit * np.sin(np.linspace(0, np.pi, count))[:, None]
    shift = cv2.resize(shift, (width, height)) * visible[:height]
    shift *= cv2.resize(eddies[: height // ROW_STEP], (width, height))
    for span in (slice(*run) for run in runs(np.any(shift, 0))):
        rows, columns = np.indices(shift[:, span].shape, np.float32)
        rows, columns = rows + 0.5 * shift[:, span], columns + shift[:, span]
        image[:height, span] = read(image[:height, span], rows, columns)


def draw_sparks(scene: Scene, flames: Flames) -> np.ndarray:
    """Return a field of glowing sparks that rise from the flames, sway and go out: ``[H, W]``."""
    age, ends = _spark_points(scene, flames)
    starts = _spark_points(scene, flames, SPARK_TRAIL_SECONDS)[1]
    return draw_trails(scene, starts, ends, (1 - age).ravel())


def _spark_points(scene: Scene, flames: Flames, ago: float = 0.0) -> tuple[np.ndarray, np.ndarray]:
    """Return each spark's age as a fraction of its lifetime, and its row and column, both ``ago`` seconds before now."""
    random = flames.random
    life = 0.7 + 0.9 * random
    age = np.maximum((scene.moment.time / life + 7 * random) % 1 - ago / life, 0)
    up = 2.2 * (0.4 + random[:, ::-1]) * age**0.8
    sway = 0.1 * np.sin(9 * age + 50 * random) * age + 0.9 * (random - 0.5) * age
    offsets = np.stack([-up, sway + flames.lean * up], -1)
    return age, (flames.feet[:, None] + offsets * flames.heights[:, None, None]).reshape(-1, 2)
