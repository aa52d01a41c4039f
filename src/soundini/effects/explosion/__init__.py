"""The effect ``explosion``: a burst from the ground that flashes, lights the scene, throws debris and cools to smoke.

This module places the burst and composites its parts; :mod:`.fireball` renders its cloud. Everything is a function of the
*age*, the seconds since the last onset. A *coarse* field has an eighth of the frame's size.
"""

from dataclasses import dataclass, replace

import cv2
import numpy as np

from soundini.base.pixels import (
    add_scaled,
    blur,
    decontaminate,
    grey,
    lerp,
    scale,
    smoothstep,
    tint,
)
from soundini.effects.explosion.billows import CLOUD_BOTTOM, CLOUD_SIDE, CLOUD_TOP
from soundini.effects.explosion.fireball import fireball
from soundini.kit import (
    Canvas,
    Color,
    Factor,
    Scene,
    Settings,
    Size,
    Spot,
    effect,
    pointed,
    recolor,
)
from soundini.kit.amounts import peak_amount
from soundini.kit.exposure import bloom, relighting_gain
from soundini.kit.flames import FIRE_COLOR
from soundini.kit.particles import draw_trails
from soundini.scene.parts import FOREGROUND, LIVING

LIGHT_COLOR = (1.0, 0.6, 0.2)
GLARE_COLOR = (1.0, 0.86, 0.6)
FLASH_DECAY_SECONDS = 0.05
BURN_SECONDS = 0.9
SPARK_COLOR = (1.0, 0.72, 0.35)
ROAD_AHEAD = 0.015  # frame heights below the road's end at which a driving shot gets its burst
CLOUD_SHADOW = 0.6  # fraction of the light that the ground loses below the cloud
BACKLIT_SHADOW = 0.25  # fraction of the light that people lose in front of the burst
DUST_OPACITY = 0.8
LIGHT_GAIN = 0.6  # the burst's light on the scene, in multiples of the scene's own
BLACK_REFLECTANCE = 0.085  # fraction of that light which even black ground reflects
BLOOM_GAIN = 0.65
CLOUD_HEIGHT = 1.4  # relative to the burst's size
CLOUD_WIDTH = 1.8
LIFE_SECONDS = 20.0  # age after which nothing is drawn
CLOUD_OVERLAP_SECONDS = 0.8  # duration of a cloud's fade-out after the next burst
DEBRIS_COUNTS = (40, 260)  # at the smallest and at the full amount

GRAVITY = 0.9  # acceleration of debris, in burst sizes per second squared
DEBRIS_TRAIL_SECONDS = 0.014


class ExplosionSettings(Settings):
    size: Size = 1.0
    """Factor on the size of the fireball."""
    color: Color = FIRE_COLOR
    """Colour of the fireball and its light."""
    sparks: Factor = 1.0
    """Factor on the number of burning pieces."""
    shake: Factor = 0.0
    """How hard each burst shakes the camera. Under a mask it does not."""


@dataclass(frozen=True)
class Burst:
    """The row and the column at which an explosion stands, and the size of its cloud, in pixels."""

    row: float
    column: float
    size: float


def _spot(scene: Scene[ExplosionSettings]) -> Spot:
    """Return the position and the size of a burst at the full amount."""
    burst = place_burst(replace(scene, amount=1.0))
    row, column, size = (each / scene.size[0] for each in (burst.row, burst.column, burst.size))
    return Spot(row, column, CLOUD_HEIGHT * size, CLOUD_WIDTH * size, is_foot=True)


@effect(
    "explosion",
    labels={"ko": "폭발"},
    color="#f87171",
    velocity=(0.0, -0.25),
    spot=_spot,
    spreads=True,
    takes_things=True,
    needs={"layout"},
    edge="wide",
    layer="light",
    settings=ExplosionSettings,
)
def explosion(scene: Scene[ExplosionSettings], canvas: Canvas) -> None:
    """Set off an explosion at every bang, from a small burst to one that towers over the scene."""
    settings = scene.settings
    age = scene.moment.age
    if age > LIFE_SECONDS:
        return
    canvas.amount = scene.amount**0.5
    burst = place_burst(scene)
    row = scene.depth_of(burst.row)
    visible = scene.at_thing if scene.thing else scene.behind(row)
    burn = float(np.exp(-((age / BURN_SECONDS) ** 1.5)))
    flash = float(np.exp(-age / FLASH_DECAY_SECONDS))
    color = recolor(LIGHT_COLOR, FIRE_COLOR, settings.color)
    y, x = scene.coarse_grid
    extent = np.where(y > burst.row, np.float32(0.45 * burst.size), np.float32(1.3 * burst.size))
    distance = np.hypot((x - burst.column) / burst.size, (y - burst.row) / extent)

    light = canvas.amount * (3 * flash + 2.2 * burn) / (0.3 + 1.8 * distance**2.6)
    sheen = BLACK_REFLECTANCE * np.minimum(light, 4) * scene.coarse_parts("ground", "water")
    canvas.picture = _relight(scene, burst, light, color, scene.coarse(visible))
    canvas.light(sheen, color**1.6, amount=1)
    _draw_previous_burst(scene, canvas)
    _draw_dust(scene, canvas, burst, visible, burn * color)
    burning = _draw_cloud(canvas.picture, scene, burst, visible)
    count = round(settings.sparks * float(lerp(*DEBRIS_COUNTS, scene.amount)))
    sparks = _draw_debris(scene, burst, count)
    canvas.light(sparks, recolor(SPARK_COLOR, FIRE_COLOR, settings.color), row=row, amount=1)
    # The halo lies over people too, so that the light wraps around them.
    glare = 1.3 * flash * np.exp(-distance / 0.9)
    glare = glare + BLOOM_GAIN * bloom(burning * scene.coarse(visible))
    halo = lerp(np.square(LIGHT_COLOR), np.array(GLARE_COLOR), 0.1 + 0.9 * flash)
    canvas.light(glare, recolor(halo, FIRE_COLOR, settings.color))
    canvas.shake(10 * settings.shake, fade=0.3)


def _draw_previous_burst(scene: Scene[ExplosionSettings], canvas: Canvas) -> None:
    """Let the cloud and the dust of the previous burst keep rising, and thin out behind the new one."""
    opacity = 1 - float(smoothstep(scene.moment.age, 0, CLOUD_OVERLAP_SECONDS))
    for moment in scene.moment.earlier[-1:]:
        if opacity and moment.amounts and moment.amounts[1] and moment.age < LIFE_SECONDS:
            earlier = replace(scene, moment=moment, amount=moment.amounts[1])
            burst = place_burst(earlier)
            behind = scene.at_thing if scene.thing else scene.behind(scene.depth_of(burst.row))
            visible = opacity * behind
            _draw_dust(earlier, canvas, burst, visible, np.zeros(3))
            _draw_cloud(canvas.picture, earlier, burst, visible)


def _relight(
    scene: Scene, burst: Burst, light: np.ndarray, color: np.ndarray, visible: np.ndarray
) -> np.ndarray:
    """Return the frame in the light of a burst, with the shadow of its cloud. ``light`` and ``visible`` are coarse fields."""
    age = scene.moment.age
    small = scene.coarse(scene.picture)
    ground = scene.coarse_parts("ground", "water")
    y, x = scene.coarse_grid
    foot = np.hypot((x - burst.column) / 1.05, (y - burst.row) / 0.2) / burst.size
    darkness = CLOUD_SHADOW * min(1, 2 * age) * float(np.exp(-age / 2.5))
    shadow = darkness * ground * np.exp(-(foot**2))
    # Figures in front of the burst are backlit.
    backlit = BACKLIT_SHADOW * (1 - visible) * np.minimum(light, 1)
    light = light * (0.6 + 0.9 * ground - 0.6 * scene.coarse_parts("sky")) * (0.5 + 0.5 * visible)
    # The burst's light is more noticeable in dark areas.
    light /= 0.3 + 1.8 * blur(grey(small), 3) ** 2
    factor = relighting_gain(small, tint(LIGHT_GAIN * light, color**1.9))
    kept = (1 - scene.amount**0.5 * shadow) * (1 - backlit)
    return cv2.multiply(scene.picture, scene.enlarged(scale(factor, kept)))


def _draw_dust(
    scene: Scene, canvas: Canvas, burst: Burst, visible: np.ndarray, glow: np.ndarray
) -> None:
    """Let dust run outwards over the ground, lit by the day and by the colour of the fire."""
    age = scene.moment.age
    y, x = scene.grid(5)
    radius = burst.size * (1.6 - 1.3 * float(np.exp(-age / 0.3)))
    aside = (x - burst.column) / radius
    below = (y - burst.row) / radius
    dust = min(1, 8 * age) * float(np.exp(-age / 1.6))
    dust *= np.exp(-np.square(aside * aside + np.square(below / 0.1 + 0.1)))
    if canvas.amount * float(dust.max()) > 0.004:
        right, down = scene.moment.camera  # cancels the noise's camera shift; the burst has its own
        puffs = scene.noise("dust", (0.08, 0.17), (below + 0.1 * age + down, aside + right))
        color = 0.14 + 0.5 * float(scene.picture[::8, ::8].mean()) + 0.4 * glow * glow
        alpha = DUST_OPACITY * dust * smoothstep(puffs + 0.4 * dust, 0.35, 1.0)
        canvas.paint(scene.enlarged(alpha) * visible, color)


def place_burst(scene: Scene) -> Burst:
    """Place the burst at the chosen object, at the user's point, in the region, or else on open ground."""
    height = scene.size[0]
    # A cloud does not shrink when the sound gets quieter.
    growth = 0.1 + 0.95 * peak_amount(scene)
    if thing := scene.thing:
        row, column = thing.centre
        row += thing.reach[0]
        size = min(0.15 * height + thing.size, 0.8 * height) * growth
    elif point := pointed(scene):
        row, column, _ = point
        size = height * (0.35 + 0.65 * min(max(row / height, 0), 1)) * growth
    elif scene.has_region:
        row, column = _ground_near(scene, 0.8, (0.0, 0.0))
        max_size = min(0.45 * scene.box_size[1], 0.6 * (row - scene.box[0].start))
        size = min(0.35 * height + 0.65 * row, max_size) * growth
    else:
        row, column, size = _place_in_open(scene, growth)
    return Burst(row, column, max(scene.settings.size * size, 2.0))


def _place_in_open(scene: Scene, growth: float) -> tuple[float, float, float]:
    """Return the row, column and size of a burst on the ground. In a close-up it rises from below the frame, behind people."""
    height, width = scene.size
    right, down = scene.moment.camera_since_onset
    row, column = _ground_near(scene, 0.65, (right, down))
    if (end := scene.layout.road_end) is not None:
        # Nearer ground would pass below the camera at once.
        row = (end + ROAD_AHEAD) * height + scene.moment.camera[1] - down
    size = (0.35 * height + 0.65 * row) * growth
    uncrowded = 1.001 - scene.coarse_parts(*LIVING)
    free_column = float(np.average(scene.coarse_grid[1], weights=uncrowded)) - right
    row += scene.close_up * (1.1 * height - row)
    column += scene.close_up * (free_column - column)
    size += scene.close_up * (max(1.1 * height, 0.75 * width) * peak_amount(scene) ** 0.7 - size)
    return row + down, column + right, size


def _ground_near(scene: Scene, depth: float, moved: tuple[float, float]) -> tuple[float, float]:
    """Return a row and column on the ground, near a random point at the fraction ``depth`` of the region's height."""
    rows, columns = scene.box
    height, width = scene.box_size
    y = scene.coarse_grid[0] - moved[1]
    x = scene.coarse_grid[1] - moved[0]
    row = rows.start + depth * height
    across = 0.5 + scene.draws("place", scene.moment.strike).between(-0.5, 0.5)
    column = columns.start + across * width
    weights = scene.coarse_parts("ground", "water") + 0.02
    weights += 0.7 * scene.coarse_parts(*FOREGROUND)
    squared_distance = ((y - row) / (0.2 * height)) ** 2 + ((x - column) / (0.12 * width)) ** 2
    weights *= scene.coarse(scene.matte) * np.exp(-squared_distance)
    total = float(weights.sum()) + 1
    row += float((weights * (y - row)).sum()) / total
    column += float((weights * (x - column)).sum()) / total
    return row, column


def _draw_cloud(image: np.ndarray, scene: Scene, burst: Burst, visible: np.ndarray) -> np.ndarray:
    """Composite the cloud into an image in place, within a matte. Return a coarse field of how brightly it burns."""
    age = scene.moment.age
    draws = scene.draws("burst", scene.moment.strike)
    radius = burst.size * (1.05 - float(np.exp(-age / 0.2)) + 0.12 * age**0.8)
    column = burst.column + 0.15 * radius * age * draws.between(-1, 1)
    corner = np.array([column - CLOUD_SIDE * radius, burst.row + CLOUD_TOP * radius])
    size = radius * np.array([2 * CLOUD_SIDE, CLOUD_BOTTOM - CLOUD_TOP])
    mean = scene.picture[::8, ::8].mean((0, 1))
    daylight = 0.4 * mean + 0.6 * float(mean.mean()) + 0.3
    cloud, burning = fireball(draws.rng, age, daylight, scene.settings.color)

    (left, top), (right, bottom) = np.maximum([corner - 1, corner + size + 2], 0).astype(int)
    box = np.s_[top:bottom, left:right]
    if (part := image[box]).size:
        visible = visible[box] * np.float32(1 - min(1, age) * max(0, 1 - 8 * scene.amount))
        pixel = size / cloud.shape[1::-1]
        affine = np.column_stack([np.diag(pixel), corner + pixel / 2 - (left, top)])
        cloud = cv2.warpAffine(cloud, affine, part.shape[1::-1])
        alpha = np.clip(cv2.extractChannel(cloud, 3), 0, 1) * visible
        decontaminate(part, scene.layers.front[box], alpha)
        add_scaled(scale(part, 1 - alpha, part), cv2.cvtColor(cloud, cv2.COLOR_RGBA2RGB), visible)

    step = scene.size[0] / len(scene.coarse_grid[0])
    affine = np.column_stack([np.diag(size / burning.shape[::-1]), corner - step / 2]) / step
    return cv2.warpAffine(cv2.blur(burning, (3, 3)), affine, scene.coarse_grid[0].shape[::-1])


def _draw_debris(scene: Scene, burst: Burst, count: int) -> np.ndarray:
    """Return a field of burning pieces that fly from a burst in arcs, slowed by the air: ``[H, W]``."""
    age, size = scene.moment.age, burst.size
    aim, pace, heat, life = scene.draws("thrown", scene.moment.strike).rng.random((count, 4)).T
    angle, speed = np.pi * (0.06 + 0.88 * aim), 1.8 + 3.2 * pace

    def points_at(time: np.ndarray | float) -> np.ndarray:
        flown = size * speed * (1 - np.exp(-1.4 * time)) / 1.4
        offsets = [GRAVITY * size * time**2 - flown * np.sin(angle), flown * np.cos(angle)]
        return np.stack(offsets, 1) + np.array((burst.row, burst.column))

    heads = points_at(age)
    tails = points_at(np.maximum(age - DEBRIS_TRAIL_SECONDS * (0.3 + heat), 0))
    glow = (1 + 4 * heat**3) * np.exp(-age / (0.3 + 0.7 * life))
    is_flying = (heads[:, 0] < burst.row + 0.3 * size * heat) & (glow > 0.01)
    return draw_trails(scene, tails[is_flying], heads[is_flying], glow[is_flying])
