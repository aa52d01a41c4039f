"""Fire on logs, in flat colours."""

import math

import cv2
import numpy as np

from soundini.base.pixels import box_above, read, scale, tint
from soundini.base.resize import shrink
from soundini.effects.fire import (
    FireSettings,
    around_feet,
    flames_of,
    ground_sites,
    is_on_people,
    is_on_vehicle,
    mirrored_heat,
)
from soundini.kit import Canvas, Scene, blend, blur, recolor, smoothstep
from soundini.kit.exposure import color_ramp
from soundini.kit.flames import (
    FIRE,
    FLAME_COLUMNS,
    FLAME_FOOT,
    FLAME_ROWS,
    Flames,
    flame_at,
    sparks_of,
)
from soundini.legacy.effects.props import draw_wood
from soundini.scene.parts import FOREGROUND, LIVING

LIGHT = (1.0, 0.52, 0.18)  # that flames throw
SPARK = (1.0, 0.7, 0.3)
NEAR_GLOW = 0.033  # width of the light close to the flames, picture heights
FAR_GLOW = 0.14
BY_DAY = 0.25  # brightness of a picture from which the light of a fire looks weaker
DIM = 0.22  # fraction of the daylight that is lost at the full amount
SCORCH = 0.6  # fraction of the light that is lost near the flames
CHAR = (0.08, 0.35)  # height and width of the black ground at a flame's foot, relative to it
CHAR_OPACITY = 0.8
MIRRORED = 0.9  # brightness of flames that water mirrors
SMOKE = 0.35  # its opacity
SOOT = 0.8  # the same for a burning vehicle
FLAMES = 9  # of one fire
VEHICLE_OCCLUSION = 0.12  # fraction of the heat that a vehicle hides, because it burns inside

RAMP = (
    (0.10, 0.01, 0.00),
    (0.62, 0.10, 0.01),
    (0.98, 0.42, 0.05),
    (1.00, 0.74, 0.22),
    (1.00, 0.96, 0.74),
)
"""Colours of flames, from no heat to the most."""

COOLEST = 0.08  # heat below which a flame is not seen
BEND = 14.0  # how far the air bends flames, units
STREAK = (48.0, 16.0)  # height and width of cooler streaks in the flames, units
STREAK_STEP = 3.0  # units between the points at which they are computed
COOLED = 0.27  # fraction of the heat that they lack
RISE = 330.0  # their speed, units a second


def fire(scene: Scene[FireSettings], canvas: Canvas) -> None:
    """Set fire to what burns best in the scene, from a few low flames to a blaze."""
    settings = scene.settings
    flames = flames_of(scene, FLAMES)
    heat = _heat_of(scene, flames)
    if not is_on_people(scene):
        heat *= 1 - scene.layers.of(*LIVING)
    if is_on_vehicle(scene):
        heat *= scene.enlarged(1 - VEHICLE_OCCLUSION * scene.coarse_parts("vehicle"))
    _light_scene(scene, canvas, flames, scene.coarse(heat))
    height = scene.size[0]
    for number, site in enumerate(ground_sites(scene)):
        if site.bare:
            foot = height * site.row, height * (site.left + site.right) / 2
            size = settings.size * height * site.height, height * (site.right - site.left)
            draw_wood(canvas.picture, scene, foot, size, number)
    _draw_flames(canvas.picture, scene, heat, settings.color)
    canvas.light(sparks_of(scene, flames), settings.sparks * recolor(SPARK, FIRE, settings.color))


def _light_scene(
    scene: Scene[FireSettings], canvas: Canvas, flames: Flames, heat: np.ndarray
) -> None:
    """Draw the light of the fire and its smoke. All fields are coarse."""
    color = recolor(LIGHT, FIRE, scene.settings.color)
    region = scene.coarse(scene.soft_matte)
    mean = float(np.mean(cv2.mean(scene.picture)[:3]))
    near = blur(heat, NEAR_GLOW * len(heat))
    far = blur(heat, FAR_GLOW * len(heat))
    flicker = 0.85 + 0.3 * scene.noise("flicker", 1e6, period=0.12)
    # By day, a fire hardly lights its surroundings.
    flicker *= min(1.0, BY_DAY / max(mean, 0.01))
    light = region * flicker * (near + 1.5 * far)
    front = scene.coarse_parts(*FOREGROUND)
    sky = scene.coarse_parts("sky")
    shone = light * (0.6 + 0.6 * scene.coarse_parts("ground") - 0.2 * front - 0.4 * sky)
    scorched = np.clip(2.5 * near, 0, 1) * (1 - sky - scene.coarse_parts(*LIVING))
    kept = 1 - region * (SCORCH * scorched + DIM * scene.amount)
    factor = kept[..., None] + 1.6 - 1.6 * np.exp(-1.6 * tint(shone, color))
    factor = scale(factor, 1 - CHAR_OPACITY * region * _charred(scene, flames))
    canvas.picture = cv2.multiply(scene.picture, scene.enlarged(factor))
    thickest = scene.settings.smoke * (SOOT if is_on_vehicle(scene) else SMOKE)
    smoke = scene.enlarged(thickest * region * _rising_smoke(scene, heat))
    smoke *= 1 - 0.8 * scene.layers.of(*LIVING)
    canvas.paint(smoke, 0.06 + 0.2 * mean + tint(0.5 * light, color))
    canvas.light(0.22 * light + MIRRORED * mirrored_heat(scene, flames, heat), color, amount=1)


def _charred(scene: Scene, flames: Flames) -> np.ndarray:
    """Return how black the ground is at the feet of flames, in [0, 1] at each coarse cell."""
    raised = flames.feet - np.outer(0.6 * CHAR[0] * flames.heights, (1, 0))
    black = around_feet(scene, Flames(raised, flames.heights, flames.random), CHAR)
    if is_on_vehicle(scene):
        return blur(black, 1) * scene.coarse_parts("vehicle")
    cell = (14 * scene.unit, 30 * scene.unit)
    burnt = scene.noise("burnt", cell, octaves=1)
    black = smoothstep(blur(black, 1.5) * (0.4 + 1.2 * burnt), 0.2, 0.8)
    return black * (1 - scene.coarse_parts("sky", "person", "animal", "water"))


def heat_color(heat: np.ndarray, color: str) -> np.ndarray:
    """Return the colours of a fire: dark at 0, near ``color`` at a half, nearly white at 1. ``[H, W]`` -> ``[H, W, 3]``."""
    table = recolor(color_ramp(np.linspace(0, 1, len(RAMP)), RAMP, 1024), FIRE, color)
    return table.take(np.clip(heat * (len(table) - 1), 0, len(table) - 1).astype(np.int32), 0)


def _heat_of(scene: Scene, flames: Flames) -> np.ndarray:
    """Return the heat of all flames together, in [0, 1]."""
    height, width = scene.size
    unit = scene.unit
    total = np.zeros(scene.size, np.float32)
    for (row, column), high, random in zip(flames.feet, flames.heights, flames.random, strict=True):
        size = high / FLAME_ROWS
        wide = max(2, round(size * FLAME_COLUMNS * (0.65 + 0.4 * random[3])))
        flame = flame_at(scene.moment.time, random, cv2.CV_32F) / 255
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
    if not (box := box_above(total, 0, margin=math.ceil(BEND * unit) + 1)):
        return total
    heat = np.minimum(np.sqrt(np.sqrt(total[box])), 1)

    def bend(name: str) -> np.ndarray:
        noise = scene.noise(name, 26 * unit, speed=0.7, period=0.7)
        return scene.enlarged(BEND * unit * (noise - 0.5))[box]

    rows = bend("drawn out") + np.arange(len(heat), dtype=np.float32)[:, None]
    columns = bend("bent") + np.arange(heat.shape[1], dtype=np.float32)
    total[box] = read(heat, rows, columns)
    return total


def _draw_flames(picture: np.ndarray, scene: Scene, heat: np.ndarray, color: str) -> None:
    """Draw flames into a picture in place. Cooler streaks rise through them, or their middle would be a flat patch."""
    if not (box := box_above(heat, COOLEST)):
        return
    high, wide = heat[box].shape
    step = max(1, round(STREAK_STEP * scene.unit))
    rows, columns = np.mgrid[box][:, ::step, ::step].astype(np.float32)
    rows += RISE * scene.unit * scene.moment.time
    cell = STREAK[0] * scene.unit, STREAK[1] * scene.unit
    streaks = scene.noise("streaks", cell, (rows, columns), period=0.3, octaves=2)
    cooled = cv2.resize(1 - COOLED * smoothstep(streaks, 0.75, 0.2), (wide, high))
    cooled *= heat[box]
    half = shrink(cooled, (max(1, wide // 2), max(1, high // 2)))
    colors = cv2.resize(heat_color(0.3 + 0.75 * half**1.4, color), (wide, high))
    picture[box] = blend(picture[box], colors, 0.93 * smoothstep(heat[box], COOLEST, 0.55))


def _rising_smoke(scene: Scene, source: np.ndarray) -> np.ndarray:
    """Return the opacity of smoke that rises from a source and spreads. Both fields are coarse, in [0, 1]."""
    rising = np.zeros_like(source)
    row = np.zeros((1, source.shape[1]), np.float32)
    for number in range(len(source) - 1, -1, -1):
        row = cv2.blur(0.97 * row, (5, 1)) + 0.3 * source[number]
        rising[number] = row
    puffs = scene.noise("smoke", (70 * scene.unit, 90 * scene.unit), speed=0.25, period=2.5)
    plume = 1 - np.exp(-rising)
    return np.minimum(4 * plume, 1) * smoothstep(plume + puffs - 0.6, 0, 1)
