"""Explosion: a burst from the ground that blinds, lights the scene, throws burning pieces and cools to smoke."""

from dataclasses import dataclass, replace

import cv2
import numpy as np

from soundini.base.pixels import add_scaled, decontaminate, grey, scale, tint
from soundini.effects.explosion.billows import CLOUD_BOTTOM, CLOUD_SIDE, CLOUD_TOP
from soundini.effects.explosion.fireball import fireball
from soundini.kit import (
    Canvas,
    Color,
    Factor,
    Scene,
    Settings,
    Size,
    blur,
    effect,
    lerp,
    recolor,
    smoothstep,
)
from soundini.kit.action import loudest
from soundini.kit.exposure import bloom, lit_by
from soundini.kit.flames import FIRE
from soundini.kit.layout import Spot
from soundini.kit.particles import debris
from soundini.kit.pointing import pointed
from soundini.scene.parts import FOREGROUND, LIVING

LIGHT = (1.0, 0.6, 0.2)  # that it throws
GLARE = (1.0, 0.86, 0.6)
FLASH = 0.05  # seconds in which the first flash falls to a third
BURNS = 0.9  # seconds after which the cloud stops burning
SPARK = (1.0, 0.72, 0.35)
ROAD_AHEAD = 0.015  # rows below the end of a road at which a car sees it burst, picture heights
SHADOW = 0.6  # fraction of the light that the ground loses below the cloud
BACKLIT = 0.25  # and that people lose in front of it
DUST = 0.8  # opacity of the dust on the ground
SHINE = 0.6  # its light on the scene, in multiples of the scene's own
SHEEN = 0.085  # fraction of its light that even black ground throws back
BLOOM = 0.65  # brightness of the halo around the fireball
EXTENT = (1.4, 1.8)  # height and width of the cloud, relative to its size
OVER = 20.0  # seconds after which nothing is left of it
OUTLASTS = 0.8  # seconds in which a cloud thins out after the next burst
PIECES = (40, 260)  # that are thrown at the smallest and at the full amount


class ExplosionSettings(Settings):
    size: Size = 1.0
    """Factor on the size of the fireball."""
    color: Color = FIRE
    """Colour of the fireball and its light."""
    sparks: Factor = 1.0
    """Factor on the number of burning pieces."""
    shake: Factor = 0.0
    """How hard each burst shakes the camera. Under a mask it does not."""


@dataclass(frozen=True)
class Burst:
    """Row and column where it bursts, and the size of its cloud, pixels."""

    row: float
    column: float
    size: float


def _spot(scene: Scene[ExplosionSettings]) -> Spot:
    """Return the foot and the extent of the loudest burst."""
    burst = burst_of(replace(scene, amount=1.0))
    row, column, size = (each / scene.size[0] for each in (burst.row, burst.column, burst.size))
    return Spot(row, column, EXTENT[0] * size, EXTENT[1] * size, is_foot=True)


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
    if age > OVER:
        return
    canvas.amount = scene.amount**0.5
    burst = burst_of(scene)
    row = scene.depth_of(burst.row)
    behind = scene.at_thing if scene.thing else scene.behind(row)
    burns = float(np.exp(-((age / BURNS) ** 1.5)))
    flash = float(np.exp(-age / FLASH))
    color = recolor(LIGHT, FIRE, settings.color)
    y, x = scene.coarse_grid
    high = np.where(y > burst.row, np.float32(0.45 * burst.size), np.float32(1.3 * burst.size))
    away = np.hypot((x - burst.column) / burst.size, (y - burst.row) / high)

    light = canvas.amount * (3 * flash + 2.2 * burns) / (0.3 + 1.8 * away**2.6)
    sheen = SHEEN * np.minimum(light, 4) * scene.coarse_parts("ground", "water")
    canvas.picture = _lit(scene, burst, light, color, scene.coarse(behind))
    canvas.light(sheen, color**1.6, amount=1)
    _draw_earlier(scene, canvas)
    _draw_dust(scene, canvas, burst, behind, burns * color)
    burning = _draw_cloud(canvas.picture, scene, burst, behind)
    count = round(settings.sparks * float(lerp(*PIECES, scene.amount)))
    sparks = debris(scene, burst.row, burst.column, burst.size, count)
    canvas.light(sparks, recolor(SPARK, FIRE, settings.color), row=row, amount=1)
    # The halo lies over people too, so that the light wraps around them.
    glare = 1.3 * flash * np.exp(-away / 0.9) + BLOOM * bloom(burning * scene.coarse(behind))
    halo = lerp(np.square(LIGHT), np.array(GLARE), 0.1 + 0.9 * flash)
    canvas.light(glare, recolor(halo, FIRE, settings.color))
    canvas.shake(10 * settings.shake, fade=0.3)


def _draw_earlier(scene: Scene[ExplosionSettings], canvas: Canvas) -> None:
    """Let the cloud and the dust of the burst before go on rising, and thin out behind the new one."""
    left = 1 - float(smoothstep(scene.moment.age, 0, OUTLASTS))
    for moment in scene.moment.earlier[-1:]:
        if left and moment.amounts and moment.amounts[1] and moment.age < OVER:
            then = replace(scene, moment=moment, amount=moment.amounts[1])
            burst = burst_of(then)
            behind = scene.at_thing if scene.thing else scene.behind(scene.depth_of(burst.row))
            visible = left * behind
            _draw_dust(then, canvas, burst, visible, np.zeros(3))
            _draw_cloud(canvas.picture, then, burst, visible)


def _lit(
    scene: Scene, burst: Burst, light: np.ndarray, color: np.ndarray, behind: np.ndarray
) -> np.ndarray:
    """Return the picture in the light of a burst, with the shadow of its cloud. The fields are coarse."""
    age = scene.moment.age
    small = scene.coarse(scene.picture)
    ground = scene.coarse_parts("ground", "water")
    y, x = scene.coarse_grid
    foot = np.hypot((x - burst.column) / 1.05, (y - burst.row) / 0.2) / burst.size
    shadow = SHADOW * min(1, 2 * age) * float(np.exp(-age / 2.5)) * ground * np.exp(-(foot**2))
    # What stands in front of the burst turns its dark side to the camera.
    backlit = BACKLIT * (1 - behind) * np.minimum(light, 1)
    light = light * (0.6 + 0.9 * ground - 0.6 * scene.coarse_parts("sky")) * (0.5 + 0.5 * behind)
    # It counts for more where there was little light.
    light /= 0.3 + 1.8 * blur(grey(small), 3) ** 2
    factor = lit_by(small, tint(SHINE * light, color**1.9))
    kept = (1 - scene.amount**0.5 * shadow) * (1 - backlit)
    return cv2.multiply(scene.picture, scene.enlarged(scale(factor, kept)))


def _draw_dust(
    scene: Scene, canvas: Canvas, burst: Burst, visible: np.ndarray, glow: np.ndarray
) -> None:
    """Let dust run outwards over the ground, lit by the day and by the colour of the fire."""
    age = scene.moment.age
    y, x = scene.grid(5)
    reach = burst.size * (1.6 - 1.3 * float(np.exp(-age / 0.3)))
    aside = (x - burst.column) / reach
    below = (y - burst.row) / reach
    dust = min(1, 8 * age) * float(np.exp(-age / 1.6))
    dust *= np.exp(-np.square(aside * aside + np.square(below / 0.1 + 0.1)))
    if canvas.amount * float(dust.max()) > 0.004:
        right, down = scene.moment.camera  # the noise follows the camera, as the burst does already
        puffs = scene.noise("dust", (0.08, 0.17), (below + 0.1 * age + down, aside + right))
        dusty = 0.14 + 0.5 * float(scene.picture[::8, ::8].mean()) + 0.4 * glow * glow
        alpha = DUST * dust * smoothstep(puffs + 0.4 * dust, 0.35, 1.0)
        canvas.paint(scene.enlarged(alpha) * visible, dusty)


def burst_of(scene: Scene) -> Burst:
    """Choose where it bursts: at the chosen thing, where the user points, or by itself. It stays there when the camera moves."""
    height = scene.size[0]
    # A cloud does not shrink when the sound gets quieter.
    growth = 0.1 + 0.95 * loudest(scene)
    if thing := scene.thing:
        row, column = thing.centre
        row += thing.reach[0]
        size = min(0.15 * height + thing.size, 0.8 * height) * growth
    elif point := pointed(scene):
        row, column, _ = point
        size = height * (0.35 + 0.65 * min(max(row / height, 0), 1)) * growth
    elif scene.has_region:
        row, column = _ground_near(scene, 0.8, (0.0, 0.0))
        room = min(0.45 * scene.box_size[1], 0.6 * (row - scene.box[0].start))
        size = min(0.35 * height + 0.65 * row, room) * growth
    else:
        row, column, size = _anywhere(scene, growth)
    return Burst(row, column, max(scene.settings.size * size, 2.0))


def _anywhere(scene: Scene, growth: float) -> tuple[float, float, float]:
    """Return the fields of a burst on the ground. Without any it is below the picture, and fills the room behind people."""
    height, width = scene.size
    right, down = scene.moment.camera_since_onset
    row, column = _ground_near(scene, 0.65, (right, down))
    if (
        end := scene.layout.road_end
    ) is not None:  # nearer ground would pass below the camera at once
        row = (end + ROAD_AHEAD) * height + scene.moment.camera[1] - down
    size = (0.35 * height + 0.65 * row) * growth
    room = 1.001 - scene.coarse_parts(*LIVING)
    free = float(np.average(scene.coarse_grid[1], weights=room)) - right
    row += scene.close_up * (1.1 * height - row)
    column += scene.close_up * (free - column)
    size += scene.close_up * (max(1.1 * height, 0.75 * width) * loudest(scene) ** 0.7 - size)
    return row + down, column + right, size


def _ground_near(scene: Scene, depth: float, moved: tuple[float, float]) -> tuple[float, float]:
    """Return the row and column of ground near a random point, some fraction down the region, before the camera moved."""
    rows, columns = scene.box
    high, wide = scene.box_size
    y = scene.coarse_grid[0] - moved[1]
    x = scene.coarse_grid[1] - moved[0]
    row = rows.start + depth * high
    across = 0.5 + scene.draws("place", scene.moment.strike).between(-0.5, 0.5)
    column = columns.start + across * wide
    suits = scene.coarse_parts("ground", "water") + 0.02
    suits += 0.7 * scene.coarse_parts(*FOREGROUND)
    far = ((y - row) / (0.2 * high)) ** 2 + ((x - column) / (0.12 * wide)) ** 2
    suits *= scene.coarse(scene.matte) * np.exp(-far)
    total = float(suits.sum()) + 1
    row += float((suits * (y - row)).sum()) / total
    column += float((suits * (x - column)).sum()) / total
    return row, column


def _draw_cloud(picture: np.ndarray, scene: Scene, burst: Burst, visible: np.ndarray) -> np.ndarray:
    """Draw the cloud into a picture in place, as far as it is visible. Return how brightly each coarse cell burns."""
    age = scene.moment.age
    rng, size, corner = cloud_place(scene, burst)
    usual = scene.picture[::8, ::8].mean((0, 1))
    daylight = 0.4 * usual + 0.6 * float(usual.mean()) + 0.3
    cloud, burning = fireball(rng, age, daylight, scene.settings.color)
    visible = visible * np.float32(1 - min(1, age) * max(0, 1 - 8 * scene.amount))
    step = scene.size[0] / len(scene.coarse_grid[0])
    way = np.column_stack([np.diag(size / burning.shape[::-1]), corner - step / 2]) / step
    paste_cloud(picture, scene, burst, cloud, visible)
    return cv2.warpAffine(cv2.blur(burning, (3, 3)), way, scene.coarse_grid[0].shape[::-1])


def cloud_place(scene: Scene, burst: Burst) -> tuple[np.random.Generator, np.ndarray, np.ndarray]:
    """Return the random numbers of a burst's cloud, the width and height of its picture, and its first column and row."""
    age = scene.moment.age
    draws = scene.draws("burst", scene.moment.strike)
    size = burst.size * (1.05 - float(np.exp(-age / 0.2)) + 0.12 * age**0.8)
    column = burst.column + 0.15 * size * age * draws.between(-1, 1)
    corner = np.array([column - CLOUD_SIDE * size, burst.row + CLOUD_TOP * size])
    return draws.rng, size * np.array([2 * CLOUD_SIDE, CLOUD_BOTTOM - CLOUD_TOP]), corner


def paste_cloud(
    picture: np.ndarray, scene: Scene, burst: Burst, cloud: np.ndarray, visible: np.ndarray
) -> None:
    """Composite a cloud, premultiplied ``[h, w, 4]``, into a picture in place."""
    _, size, corner = cloud_place(scene, burst)
    (left, top), (right, bottom) = np.maximum([corner - 1, corner + size + 2], 0).astype(int)
    box = np.s_[top:bottom, left:right]
    picture, visible = picture[box], visible[box]
    if not picture.size:
        return
    pixel = size / cloud.shape[1::-1]
    way = np.column_stack([np.diag(pixel), corner + pixel / 2 - (left, top)])
    cloud = cv2.warpAffine(cloud, way, picture.shape[1::-1])
    cover = np.clip(cv2.extractChannel(cloud, 3), 0, 1) * visible
    decontaminate(picture, scene.layers.front[box], cover)
    add_scaled(scale(picture, 1 - cover, picture), cv2.cvtColor(cloud, cv2.COLOR_RGBA2RGB), visible)
