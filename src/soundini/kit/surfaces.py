"""Rain, snow and thunderstorms, and what they do to the ground."""

from __future__ import annotations

from dataclasses import dataclass

import cv2
import numpy as np

from soundini.kit.grade import (
    Air,
    Overcast,
    brightness_of,
    clouds,
    grid_of,
    grid_size,
    share_of,
    water_of,
)
from soundini.kit.light import SMALL_SKY
from soundini.kit.pixels import blur, grey, mirrored_rows, scale, smoothstep, tint
from soundini.kit.scene import Scene
from soundini.parsing.layers import PARTS
from soundini.parsing.resize import shrink


@dataclass(frozen=True)
class WetGround:
    """The look of wet ground, at the full amount.

    Args:
        dark: share of the light that wet ground swallows.
        puddle_dark: share that puddles swallow in addition.
        gloss: share of the light that smooth ground near the camera mirrors.
        far_gloss: how much more it mirrors far away.
        puddle_gloss: how much more puddles mirror.
        grass: how much greener than red or blue smooth ground can be, and grass always is.
        smooth: roughness up to which ground is as smooth as it gets, and from which it mirrors nothing.
    """

    dark: float = 0.22
    puddle_dark: float = 0.15
    gloss: float = 0.16
    far_gloss: float = 0.25
    puddle_gloss: float = 0.38
    grass: tuple[float, float] = (0.01, 0.05)
    smooth: tuple[float, float] = (0.04, 0.13)


@dataclass(frozen=True)
class Rings:
    """The rings that drops make on water.

    Args:
        groups: of rings that start one after the other.
        count: rings of a group at the full amount.
        lasts: seconds.
        radius: of the largest at the lowest row, units.
        flat: height of a ring as a share of its width.
    """

    groups: int = 5
    count: int = 130
    lasts: float = 0.55
    radius: float = 17.0
    flat: float = 0.33


@dataclass(frozen=True)
class SnowCover:
    """The look of fallen snow.

    Args:
        colour: on a usual day, under a covered sky.
        shade: colour in shadow.
        depth: at the full amount; 0.45 covers smooth ground.
        leaves: share of it that plants and slopes hold.
        walls: share of it that other things hold.
    """

    colour: tuple[float, float, float] = (0.89, 0.91, 0.94)
    shade: tuple[float, float, float] = (0.48, 0.54, 0.63)
    depth: float = 1.7
    leaves: float = 0.32
    walls: float = 0.08


GUST_SPEED = 450.0
"""Speed at which gusts cross the picture, units per second."""

GUST_BEND = 18.0
"""Units by which the strongest gust moves the top of a tree."""

TREE_HEIGHT = 0.25
"""Height from which plants bend fully, picture heights."""

LOW_CLOUDS = 0.42
"""Share of a picture without sky into which clouds hang down."""


WET_GROUND = WetGround()
RINGS = Rings()
SNOW_COVER = SnowCover()

_CIRCLE = np.stack([f(np.linspace(0, 2 * np.pi, 17)[:-1]) for f in (np.cos, np.sin)], -1)


def _bend_plants(scene: Scene, *pictures: np.ndarray) -> tuple[np.ndarray, ...]:
    """Let gusts push trees and bushes to the right, the more the higher they are. What is rigid stays."""
    if share_of(scene, "plants") < 0.01:
        return pictures
    plants = scene.coarse_parts("plants")
    soft = cv2.erode(plants + scene.coarse_parts("sky"), np.ones((3, 3)))
    tall = np.cumsum(plants[::-1], 0)[::-1] / (TREE_HEIGHT * len(plants))
    rows, columns = scene.coarse_places
    passing = rows, columns - GUST_SPEED * scene.unit * scene.moment.time
    gusts = scene.noise("gusts", 300 * scene.unit, passing, octaves=2)
    twigs = scene.noise("twigs", 30 * scene.unit, scene.coarse_places, period=0.15, octaves=1)
    bend = blur(smoothstep(soft, 0.5, 0.9), 1) * blur(tall.clip(0, 1), 2) * gusts
    rows, columns = np.indices(scene.size, np.float32)
    columns -= scene.enlarged(GUST_BEND * scene.unit * scene.amount * bend * (0.75 + 0.5 * twigs))
    return tuple(
        cv2.remap(picture, columns, rows, cv2.INTER_LINEAR, borderMode=cv2.BORDER_REFLECT)
        for picture in pictures
    )


def _ceiling(scene: Scene, sky: np.ndarray) -> np.ndarray:
    """Return where storm clouds are seen: in the sky, or low in front of far things if there is hardly any sky."""
    missing = 1 - scene.close_up
    if scene.layout.sky > SMALL_SKY or missing < 0.01:
        return sky
    rows, _ = scene.coarse_places
    torn = scene.noise("torn", (60 * scene.unit, 160 * scene.unit), scene.coarse_places, speed=0.2)
    low = smoothstep(LOW_CLOUDS * (0.5 + torn) - rows / scene.size[0], 0, 0.8 * LOW_CLOUDS)
    hanging = scene.enlarged(missing * low) * (1 - scene.layers.front)
    return np.maximum(sky, hanging)


def _steady(amount: float) -> float:
    """Return the amount of a weather that does not come and go with every gust and clap."""
    return amount**0.72 * min(1.0, 8 * amount)


def _cover_sky(air: Air, scene: Scene, look: Overcast, sky: np.ndarray, day: float) -> None:
    """Put an even ceiling of clouds in front of the sky."""
    if float(sky.max()) < 0.01:
        return
    thick, _ = clouds(scene, sky, roughness=look.roughness, spacing=5)
    light = day * (look.sky - look.clouds * np.clip(thick, 0, 1))
    air.cover(scene.amount * sky, light)


def _storm_clouds(scene: Scene, sky: np.ndarray, flash: float, glow: np.ndarray) -> np.ndarray:
    """Return how bright heavy clouds are. Lightning lights them from within."""
    thick, lit = clouds(scene, sky, spacing=4)
    height = scene.size[0]
    above = np.clip(scene.layers.horizon - np.arange(height, dtype=np.float32), 0, None)
    low = np.exp(-above / (0.12 * height))[:, None]
    thin = 1 - smoothstep(thick, -0.25, 1.1)
    light = thin * lit
    light *= 1.2 * (1 - 0.7 * low)
    light += 0.12 + 0.5 * low
    light = 0.08 + 0.47 * np.clip(light, 0, 1.2)
    light *= (0.4 + 0.6 * brightness_of(scene)) * (1.6 - 0.6 * scene.amount)
    if flash > 0:
        light *= 1 + flash * (0.25 + 0.7 * glow * (0.3 + thin))
        light += 0.05 * flash * glow**2
    return light


def _wet_ground(picture: np.ndarray, scene: Scene, rings: np.ndarray | float = 0.0) -> None:
    """Wet the ground of a picture in place. It gets darker and mirrors what stands on it, most where it is smooth."""
    amount = scene.amount
    layers = scene.layers
    look = WET_GROUND
    water = water_of(scene)
    ground = np.clip(scene.ground - water, 0, 1)
    size = grid_size(scene, 2.5)
    level = shrink(ground, size)
    smooth = _smoothness(scene, level)
    if float(smooth.max()) < 0.05 and not isinstance(rings, np.ndarray):
        picture *= scene.enlarged(1 - amount * look.dark * level)[..., None]
        return
    rows, columns, _ = _ground_plane(scene, 5)
    puddles = cv2.resize(scene.noise("puddles", (0.5, 0.55), (rows, columns)), size)
    puddle = smooth * smoothstep(puddles + 0.12 * amount, 0.48, 0.72)
    far = 1 - cv2.resize(layers.nearness, (1, size[1]), interpolation=cv2.INTER_AREA)
    gloss = smooth * (look.gloss + look.far_gloss * far) + look.puddle_gloss * puddle
    gloss = ground * scene.enlarged(amount * gloss)
    puddle = ground * scene.enlarged(puddle)
    wet = 1 - amount * (look.dark * ground + look.puddle_dark * puddle)
    if isinstance(rings, np.ndarray):
        lit = 1 + (0.3 * puddle + 0.5 * water) * rings
        wet *= lit
        mirrored = gloss * lit
    else:
        mirrored = gloss
    begin = int(np.argmax((ground + water).max(1) > 0.01))
    below = picture[begin:]
    if float(gloss.max()) <= 0.01:
        below[:] = scale(below, wet[begin:])
        return
    mirror = scene.enlarged(_mirror_image(shrink(picture, size), level))
    below[:] = scale(below, (wet * (1 - gloss))[begin:])
    below += scale(mirror[begin:], mirrored[begin:])


def _smoothness(scene: Scene, ground: np.ndarray) -> np.ndarray:
    """Return how well the ground mirrors when it is wet, in [0, 1], at the resolution of ``ground``."""
    size = ground.shape[::-1]
    green = cv2.extractChannel(scene.picture, 1)
    colours = shrink(scene.picture, size)
    mean = cv2.blur(np.ascontiguousarray(colours[..., 1]), (3, 3))
    spread = np.maximum(cv2.blur(shrink(green * green, size), (3, 3)) - mean * mean, 0)
    # The outline of somebody on the ground is no roughness of the ground.
    front = scene.coarse_parts("person", "animal", "vehicle")
    free = 1.001 - cv2.resize(cv2.dilate(front, np.ones((3, 3), np.uint8)), size)
    rough = cv2.blur(free * np.sqrt(spread) / np.maximum(mean, 0.1), (13, 13))
    rough /= cv2.blur(free, (13, 13))
    smooth = 1 - smoothstep(rough, *WET_GROUND.smooth)
    grass = colours[..., 1] - np.maximum(colours[..., 0], colours[..., 2])
    smooth *= 1 - smoothstep(cv2.blur(grass, (7, 7)), *WET_GROUND.grass)
    # Slopes and meadows are rough nearly everywhere. What is smooth on them, such as a rock, is not a mirror.
    flat = float((smooth * ground).sum() / max(float(ground.sum()), 1))
    return smooth * float(np.clip(2.8 * flat - 1, 0, 1))


def _mirror_image(picture: np.ndarray, ground: np.ndarray) -> np.ndarray:
    """Return the blurred image that wet ground shows of what stands on it."""
    columns = np.broadcast_to(np.arange(ground.shape[1], dtype=np.float32), ground.shape)
    rows = mirrored_rows(ground)
    image = cv2.remap(picture, columns, rows, cv2.INTER_LINEAR, borderMode=cv2.BORDER_REFLECT)
    return cv2.GaussianBlur(image, (0, 0), 1, sigmaY=1.4)


def _rings(scene: Scene) -> np.ndarray:
    """Draw rings around fallen drops, as slopes of the water: ``[H, W]`` around 0."""
    height, width = scene.size
    horizon = min(scene.layers.horizon, 0.9 * height)
    field = np.zeros((height, width), np.uint8)
    count = round(RINGS.count * scene.amount)
    for group in range(RINGS.groups):
        number, age = divmod(scene.moment.time / RINGS.lasts + group / RINGS.groups, 1)
        drawn = scene.draws(f"rings{group}", int(number)).rng.random((count, 3))
        near = 0.08 + 0.92 * drawn[:, 0]
        row = horizon + (height - horizon) * near
        column = (drawn[:, 1] * width + scene.moment.camera[0]) % width
        radius = RINGS.radius * scene.unit * near * (0.15 + 0.85 * age) * (0.6 + 0.4 * drawn[:, 2])
        centres = np.stack([column, row], -1)[:, None]
        corners = centres + radius[:, None, None] * _CIRCLE * (1, RINGS.flat)
        lines = list(np.round(8 * corners).astype(np.int32))
        cv2.polylines(field, lines, True, 255 * (1 - age), 1, cv2.LINE_AA, 3)
    rings = field.astype(np.float32) / 255
    rings -= blur(rings, 1.5 * scene.unit)
    return rings


def _snow_cover(
    picture: np.ndarray, scene: Scene, base: np.ndarray, sky: np.ndarray, day: float
) -> np.ndarray:
    """Cover a picture with snow. What is rough comes through, and the scene's light and shadows stay in it."""
    amount = scene.amount
    layers = scene.layers
    unit = scene.unit
    look = SNOW_COVER
    light = grey(scene.picture)
    fine = blur(light, 0.8 * unit) - scene.enlarged(blur(scene.coarse(light), 0.6 * unit))
    ground = np.clip(scene.ground - water_of(scene), 0, 1)
    rows, columns, away = _ground_plane(scene)
    mounds = scene.noise("mounds", (0.35, 0.4), (rows, columns))
    growing = layers.shares[[PARTS.index("plants"), PARTS.index("mountain")]].sum(0)
    solid = 1 - sky
    solid -= scene.ground
    np.clip(solid, 0, 1, out=solid)
    holds = np.clip(solid - layers.front, 0, 1)
    holds *= scene.enlarged(look.walls + (look.leaves - look.walls) * growing.astype(np.float32))
    holds += ground
    # Light places face the sky, so they are covered first. Blades, stones and twigs stand out of thin snow.
    grain = np.clip(fine / np.maximum(base, 0.2), -0.35, 0.35)
    # The outline of somebody on the ground is no roughness of the ground.
    near_front = blur(scene.coarse_parts("person", "animal", "vehicle"), 1)
    grain *= scene.enlarged(np.clip(1 - 4 * near_front, 0, 1))
    steep = cv2.blur(np.abs(grain), (2 * round(10 * unit) + 1,) * 2)
    steep *= -2.4
    steep += scene.enlarged(0.7 * (mounds - 0.5))
    steep *= ground
    depth = look.depth * amount**2 * holds - 0.35 + steep + 1.1 * grain
    cover = blur(smoothstep(depth, -0.1, 0.45), 0.6)
    cover *= holds > 0.03
    up = max(1, round(2.5 * unit))
    ledges = amount * solid[up:] * (1 - solid[:-up])
    np.maximum(cover[up:], ledges, out=cover[up:])
    relief = cv2.Sobel(mounds, cv2.CV_32F, 1, 0, ksize=3) / away
    usual = max(0.05, float((base * ground).sum() + 4) / float(ground.sum() + 10))
    shine = 0.4 * np.clip(base / usual, 0.2, 1.8)
    shine += scene.enlarged(0.32 + 0.8 * relief.astype(np.float32))
    shine += 0.6 * fine
    np.clip(shine, 0, 1.12, out=shine)
    cover_light = day * cover
    shine *= cover_light
    snow = scale(picture, 1 - cover)
    snow += tint(shine, np.array(look.colour))
    snow += tint(cover_light - shine, np.array(look.shade))
    return snow


def _ground_plane(scene: Scene, spacing: float = 2.5) -> tuple[np.ndarray, np.ndarray, np.ndarray]:
    """Place a coarse grid of the ground on a level plane, as coordinates for :meth:`Scene.noise`.

    The plane ends where the ground would if it had no gaps. Unlike the ground's first row, that hardly changes between frames.

    Shape:
        how far away each place is, how far aside, and how far away without the camera's movement, 1 at the lowest row.
    """
    rows, columns = grid_of(scene, spacing)
    height, width = scene.size
    parts = ("ground", "water", "person", "animal", "vehicle")
    covers = sum(share_of(scene, name) for name in parts)
    horizon = height * (1 - min(0.95, max(0.2, covers)))
    near = (rows - horizon) / (height - horizon)
    away = np.where(near > 0.25, 1 / np.maximum(near, 0.25), 4 + 16 * (0.25 - near))
    right, down = scene.moment.camera
    return away + down, (columns - width / 2 - right) / height * away + right, away
