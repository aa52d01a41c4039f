"""Explosion: a burst from the ground that blinds, lights the scene, throws burning pieces and cools to smoke."""

from __future__ import annotations

from dataclasses import dataclass

import cv2
import numpy as np

from soundini.config.recipe import DriftConfig
from soundini.kit.billows import CLOUD_BOTTOM, CLOUD_SIDE, CLOUD_TOP, draw_billows
from soundini.kit.effect import effect
from soundini.kit.pixels import blend, blur, grey, scale, screen, smoothstep, tint
from soundini.kit.scene import Scene


@dataclass(frozen=True)
class BurstLook:
    """The look of an explosion.

    Args:
        light: colour of the light that it throws.
        glare: colour of the glare around it.
        flash: seconds in which the first flash falls to a third.
        burns: seconds after which the cloud stops burning.
        dim: share of the daylight that is lost while it burns.
        pieces: burning pieces that are thrown at a small amount, and how many more at 1.
        gravity: how fast pieces fall, in sizes of the cloud.
    """

    light: tuple[float, float, float] = (1.0, 0.56, 0.2)
    glare: tuple[float, float, float] = (1.0, 0.86, 0.6)
    flash: float = 0.05
    burns: float = 0.9
    dim: float = 0.45
    pieces: tuple[int, int] = (20, 90)
    gravity: float = 0.9


LOOK = BurstLook()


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
    spreads=True,
)
def explosion(scene: Scene) -> np.ndarray:
    """Draw an explosion: a small burst at a small amount, one that towers over the scene at 1."""
    age = scene.moment.age
    strength = scene.amount**0.5
    burst = _place(scene)
    burns = float(np.exp(-((age / LOOK.burns) ** 1.5)))
    flash = float(np.exp(-age / LOOK.flash))
    light_colour = np.array(LOOK.light, np.float32)
    y, x = scene.coarse_places
    high = np.where(y > burst.row, np.float32(0.5 * burst.size), np.float32(1.6 * burst.size))
    away = np.hypot((x - burst.column) / burst.size, (y - burst.row) / high)
    faces = 0.7 + 0.6 * scene.coarse_parts("ground", "water") - 0.4 * scene.coarse_parts("sky")
    light = strength * (3 * flash + 2.2 * burns) * faces / (0.6 + away**2)
    kept = 1 - scene.amount * (LOOK.dim * burns + 0.25 * np.exp(-age / 2 - away**2))
    behind = 1 - _nearer(scene, burst.row if burst.row < scene.size[0] else 0)

    # Light on what is behind the burst is paler than the things themselves.
    shone = 1.2 - 1.2 * np.exp(-0.5 * light[..., None] * light_colour)
    luminance = grey(scene.picture)
    pale = blend(scene.picture, cv2.merge((luminance,) * 3), 0.5 * behind)
    pale *= scene.enlarged(shone.astype(np.float32))
    lit = scale(scene.picture, scene.enlarged(kept.astype(np.float32)))
    lit += scale(pale, 0.7 + 0.3 * behind)
    np.clip(lit, 0, 1, out=lit)

    colour, cover = _cloud(scene, burst)
    cover *= behind
    lit = scale(lit, 1 - cover)
    lit += scale(colour, behind)

    foot = np.hypot((x - burst.column) / (0.7 + 0.4 * min(age, 2)), (y - burst.row) / 0.13)
    dust = strength * (1 - burns) * float(np.exp(-age / 1.3)) * np.exp(-((foot / burst.size) ** 3))
    dust *= 0.3 + scene.noise("dust", 45 * scene.unit, (y, x))
    if float(dust.max()) > 0.004:
        dusty = 0.15 + 0.55 * float(scene.picture.mean()) + 0.3 * burns * light_colour
        share = np.clip(dust, 0, 0.85).astype(np.float32)
        lit = blend(lit, dusty.astype(np.float32), scene.enlarged(share) * behind)

    np.clip(lit, 0, 1, out=lit)
    lit = screen(lit, tint(_thrown(scene, burst) * behind, light_colour))
    glare = strength * (1.3 * flash + 0.16 * burns) * np.exp(-away / 0.9)
    glare = glare[..., None] * np.array(LOOK.glare, np.float32)
    lit = screen(lit, scene.enlarged(glare.astype(np.float32)))
    return lit if scene.soft_matte.min() == 1 else blend(scene.picture, lit, scene.soft_matte)


def _place(scene: Scene) -> Burst:
    """Choose where it bursts: on the ground, near a random place. It stays there when the camera moves.

    Where no ground is seen it bursts below the picture, and fills what is seen behind people.
    """
    height, width = scene.size
    rows, columns = scene.box
    high, wide = scene.box_size
    in_region = scene.has_region
    right, down = (0.0, 0.0) if in_region else scene.moment.camera_since_onset
    # The places as they were when it struck.
    y = scene.coarse_places[0] - down
    x = scene.coarse_places[1] - right
    row = rows.start + (0.8 if in_region else 0.65) * high
    across = 0.5 + scene.draws("place", scene.moment.strike).between(-0.5, 0.5)
    column = columns.start + across * wide
    suits = scene.coarse_parts("ground", "water") + 0.02
    suits += 0.7 * scene.coarse_parts("person", "animal", "vehicle")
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
        room = 1.001 - scene.coarse_parts("person", "animal")
        column += scene.close_up * (float((room * x).sum() / room.sum()) - column)
        filling = max(1.1 * height, 0.75 * width) * loudest**0.7
        size += scene.close_up * (filling - size)
    return Burst(row + down, column + right, max(size, 2.0))


def _nearer(scene: Scene, row: float) -> np.ndarray:
    """Return the people, animals and vehicles in front of a row of the ground, in [0, 1].

    A vehicle inside the chosen region is left out, because it is what explodes.
    """
    figures = scene.layers.foreground
    near = smoothstep(figures.bottom - row, -25 * scene.unit, -10 * scene.unit)
    near[0] = 0
    parts = ("person", "animal") if scene.has_region else ("person", "animal", "vehicle")
    # Closing fills the gaps between stripes.
    square = np.ones((5, 5), np.uint8)
    front = cv2.morphologyEx(scene.layers.of(*parts), cv2.MORPH_CLOSE, square)
    around = blur(cv2.dilate(near[figures.labels], square), 1)
    return smoothstep(front, 0.5, 0.95) * scene.enlarged(around)


def _cloud(scene: Scene, burst: Burst) -> tuple[np.ndarray, np.ndarray]:
    """Draw the cloud where it is in the picture.

    Shape:
        its colour times its cover ``[H, W, 3]``, and its cover ``[H, W]``.
    """
    age = scene.moment.age
    draws = scene.draws("burst", scene.moment.strike)
    size = burst.size * (1.05 - float(np.exp(-age / 0.2)) + 0.12 * age**0.8)
    column = burst.column + 0.15 * size * age * draws.between(-1, 1)
    usual = scene.picture[::8, ::8].mean((0, 1))
    daylight = 0.5 * usual + 0.5 * float(usual.mean()) + 0.25
    cloud = draw_billows(draws.rng, age, daylight)
    cloud *= 1 - min(1, age) * max(0, 1 - 5 * scene.amount)
    # Enlarging twice, smoothly and then linearly, is much faster than warping smoothly.
    cloud = cv2.resize(cloud, None, fx=2, fy=2, interpolation=cv2.INTER_CUBIC)
    down = (CLOUD_BOTTOM - CLOUD_TOP) * size / len(cloud)
    right = 2 * CLOUD_SIDE * size / cloud.shape[1]
    way = np.array(
        [[right, 0, column - CLOUD_SIDE * size], [0, down, burst.row + CLOUD_TOP * size]]
    )
    way[:, 2] += 0.5 * np.array([right, down])
    colour = cv2.warpAffine(np.ascontiguousarray(cloud[..., :3]), way, scene.size[::-1])
    cover = cv2.warpAffine(np.ascontiguousarray(cloud[..., 3]), way, scene.size[::-1])
    return colour, np.clip(cover, 0, 1, out=cover)


def _thrown(scene: Scene, burst: Burst) -> np.ndarray:
    """Draw burning pieces that fly in arcs: ``[H, W]`` in [0, 1]."""
    age = scene.moment.age
    size = burst.size
    count = round(LOOK.pieces[0] + LOOK.pieces[1] * scene.amount)
    random = scene.draws("thrown", scene.moment.strike).rng.random((count, 4))
    angle = np.pi * (0.06 + 0.88 * random[:, 0])
    speed = size * (1.5 + 2.8 * random[:, 1])

    def places(time: float) -> np.ndarray:
        far = speed * (1 - np.exp(-1.4 * time)) / 1.4
        row = burst.row - far * np.sin(angle) + LOOK.gravity * size * time**2
        return np.stack([burst.column + far * np.cos(angle), row], -1)

    ends = places(age)
    starts = places(max(age - 0.05, 0))
    glowing = np.minimum(255, 460 * np.exp(-age / (0.3 + 0.7 * random[:, 3])))
    glowing *= ends[:, 1] < burst.row + 0.3 * size * random[:, 2]  # until it lands
    field = np.zeros(scene.size, np.uint8)
    for number in np.flatnonzero(glowing >= 1):
        start, end = np.round(8 * np.array([starts[number], ends[number]])).astype(int).tolist()
        thick = max(1, round(0.008 * size * random[number, 2] ** 2))
        cv2.line(field, start, end, int(glowing[number]), thick, cv2.LINE_AA, 3)
    sparks = field.astype(np.float32) / 255
    sparks += 1.5 * blur(sparks, 2.5 * scene.unit)
    return np.clip(sparks, 0, 1, out=sparks)
