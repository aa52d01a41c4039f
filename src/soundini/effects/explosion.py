"""Explosion: a burst from the ground that blinds, lights the scene, throws burning pieces and cools to smoke."""

from __future__ import annotations

from dataclasses import dataclass

import cv2
import numpy as np

from soundini.config.recipe import DriftConfig
from soundini.kit import (
    Canvas,
    Color,
    Factor,
    Scene,
    Settings,
    Size,
    effect,
    lerp,
    recolor,
    smoothstep,
)
from soundini.kit.billows import CLOUD_BOTTOM, CLOUD_SIDE, CLOUD_TOP, billows
from soundini.kit.exposure import bloom, lit_by
from soundini.kit.flames import FIRE, heat_color
from soundini.kit.particles import debris
from soundini.kit.pixels import scale, tint
from soundini.parsing.layers import FOREGROUND, LIVING

LIGHT = (1.0, 0.6, 0.2)  # that it throws
GLARE = (1.0, 0.86, 0.6)
FLASH = 0.05  # seconds in which the first flash falls to a third
BURNS = 0.9  # seconds after which the cloud stops burning
DIM = 0.3  # fraction of the daylight that is lost while it burns
SHINE = 1.6  # its light on the scene, in multiples of the scene's own
BLOOM = 0.75  # brightness of the halo around the fireball
PIECES = (40, 260)  # that are thrown at the smallest and at the full amount


class ExplosionSettings(Settings):
    """Settings of an explosion."""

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


@effect(
    "explosion",
    words=("explosions", "blast", "boom", "bang", "bomb", "detonation"),
    labels={"ko": "폭발"},
    color="#f87171",
    velocity=DriftConfig().explosion,
    strikes=True,
    strike_gap=0.9,  # a fireball follows the flash
    spreads=True,
    edge="wide",
    settings=ExplosionSettings,
)
def explosion(scene: Scene[ExplosionSettings], canvas: Canvas) -> None:
    """Set off an explosion at every bang, from a small burst to one that towers over the scene."""
    settings = scene.settings
    age = scene.moment.age
    strength = canvas.amount = scene.amount**0.5
    burst = burst_of(scene)
    row = burst.row if burst.row < scene.size[0] else 0
    behind = scene.behind(row)
    burns = float(np.exp(-((age / BURNS) ** 1.5)))
    flash = float(np.exp(-age / FLASH))
    color = recolor(LIGHT, FIRE, settings.color)
    y, x = scene.coarse_grid
    high = np.where(y > burst.row, np.float32(0.5 * burst.size), np.float32(1.6 * burst.size))
    away = np.hypot((x - burst.column) / burst.size, (y - burst.row) / high)
    faces = 0.7 + 0.6 * scene.coarse_parts("ground", "water") - 0.4 * scene.coarse_parts("sky")
    light = strength * (3 * flash + 2.2 * burns) * faces / (0.45 + 1.6 * away**2)
    kept = 1 - scene.amount * (DIM * burns + 0.25 * np.exp(-age / 2 - away**2))

    # What stands in front of the burst turns its dark side to the camera.
    light *= 0.4 + 0.6 * scene.coarse(behind)
    factor = lit_by(scale(scene.coarse(scene.picture), kept), tint(SHINE * light, color**1.2))
    lit = cv2.multiply(scene.picture, scene.enlarged(scale(factor, kept)))
    before = scene.coarse(lit)
    _draw_cloud(lit, scene, burst, behind)
    canvas.picture = lit
    after = scene.coarse(lit)
    fireball = np.minimum(4 * np.abs(after - before).max(-1), 1) * smoothstep(after.max(-1), 0.7, 1)

    foot = np.hypot((x - burst.column) / (0.7 + 0.4 * min(age, 2)), (y - burst.row) / 0.13)
    dust = (1 - burns) * float(np.exp(-age / 1.3)) * np.exp(-((foot / burst.size) ** 3))
    dust *= 0.3 + scene.noise("dust", 45 * scene.unit)
    if strength * float(dust.max()) > 0.004:
        dusty = 0.15 + 0.55 * float(scene.picture.mean()) + 0.3 * burns * color
        canvas.paint(np.minimum(dust, 0.85 / strength), dusty, row=row)
    count = round(settings.sparks * float(lerp(*PIECES, scene.amount)))
    canvas.light(
        debris(scene, burst.row, burst.column, burst.size, count),
        recolor(GLARE, FIRE, settings.color),
        row=row,
        amount=1,
    )
    glare = 1.3 * flash * np.exp(-away / 0.9) + BLOOM * burns * bloom(fireball)
    canvas.light(
        glare,
        recolor(lerp(np.square(LIGHT), np.array(GLARE), 0.15 + 0.85 * flash), FIRE, settings.color),
    )
    canvas.shake(10 * settings.shake, fade=0.3)


def burst_of(scene: Scene) -> Burst:
    """Choose where it bursts: on the ground, near a random point. It stays there when the camera moves.

    Where no ground is seen it bursts below the picture, and fills what is seen behind people.
    """
    height, width = scene.size
    rows, columns = scene.box
    high, wide = scene.box_size
    in_region = scene.has_region
    right, down = (0.0, 0.0) if in_region else scene.moment.camera_since_onset
    # The cells as they were when it struck.
    y = scene.coarse_grid[0] - down
    x = scene.coarse_grid[1] - right
    row = rows.start + (0.8 if in_region else 0.65) * high
    across = 0.5 + scene.draws("place", scene.moment.strike).between(-0.5, 0.5)
    column = columns.start + across * wide
    suits = scene.coarse_parts("ground", "water") + 0.02
    suits += 0.7 * scene.coarse_parts(*FOREGROUND)
    far = ((y - row) / (0.2 * high)) ** 2 + ((x - column) / (0.12 * wide)) ** 2
    suits *= scene.coarse(scene.matte) * np.exp(-far)
    total = float(suits.sum()) + 1
    row += float((suits * (y - row)).sum()) / total
    column += float((suits * (x - column)).sum()) / total
    # A cloud does not shrink when the sound gets quieter.
    loudest = min(1.0, scene.amount / max(scene.moment.decay, 0.01))
    size = height * (0.35 + 0.65 * row / height)
    if in_region:
        size = min(size, 0.45 * wide, 0.6 * (row - rows.start))
    size *= 0.1 + 0.95 * loudest
    if not in_region:
        row += scene.close_up * (1.1 * height - row)
        room = 1.001 - scene.coarse_parts(*LIVING)
        column += scene.close_up * (float((room * x).sum() / room.sum()) - column)
        filling = max(1.1 * height, 0.75 * width) * loudest**0.7
        size += scene.close_up * (filling - size)
    return Burst(row + down, column + right, max(scene.settings.size * size, 2.0))


def _draw_cloud(picture: np.ndarray, scene: Scene, burst: Burst, visible: np.ndarray) -> None:
    """Draw the cloud into a picture in place, as far as it is visible."""
    age = scene.moment.age
    draws = scene.draws("burst", scene.moment.strike)
    size = burst.size * (1.05 - float(np.exp(-age / 0.2)) + 0.12 * age**0.8)
    column = burst.column + 0.15 * size * age * draws.between(-1, 1)
    usual = scene.picture[::8, ::8].mean((0, 1))
    daylight = 0.5 * usual + 0.5 * float(usual.mean()) + 0.25
    seen = billows(draws.rng, age)
    color = scene.settings.color
    colors = tint(seen.smoke, daylight) + tint(seen.within, recolor(np.square(LIGHT), FIRE, color))
    colors = scale(colors, 1 - seen.burning / np.maximum(seen.cover, 1e-3))
    colors += scale(heat_color(seen.hot, color), seen.burning)
    cloud = np.dstack([colors, seen.cover])
    cloud *= 1 - min(1, age) * max(0, 1 - 5 * scene.amount)
    down = (CLOUD_BOTTOM - CLOUD_TOP) * size / len(cloud)
    right = 2 * CLOUD_SIDE * size / cloud.shape[1]
    corner = np.array([column - CLOUD_SIDE * size, burst.row + CLOUD_TOP * size])
    left, top = np.maximum(corner - 1, 0).astype(int)
    end = np.maximum(corner + np.array([right, down]) * cloud.shape[1::-1] + 2, 0).astype(int)
    box = np.s_[top : end[1], left : end[0]]
    picture = picture[box]
    visible = visible[box]
    if not picture.size:
        return
    way = np.column_stack(
        [np.diag([right, down]), corner + np.array([right / 2 - left, down / 2 - top])]
    )
    cloud = cv2.warpAffine(cloud, way, picture.shape[1::-1])
    cover = np.clip(cv2.extractChannel(cloud, 3), 0, 1)
    colors = scale(cv2.cvtColor(cloud, cv2.COLOR_RGBA2RGB), visible)
    np.add(scale(picture, 1 - cover * visible), colors, out=picture)
