"""Light that comes from somewhere: lightning, shafts, caustics, and a low sun."""

from __future__ import annotations

import cv2
import numpy as np

from soundini.kit.ground import Plane, nearness
from soundini.kit.pixels import blur, read, smoothstep
from soundini.kit.scene import Moment, Scene
from soundini.kit.waves import TILE, caustics, project_tile

STRIKE_PLACES = 15  # columns that a bolt can strike
FADES = ((0.6, 0.1), (0.4, 0.5))  # fractions of its light, and seconds until a third is left
SMALL_SKY = 0.12  # fraction of the picture below which the sky is too small for what flies in it
BOLT_FADE = (0.35, 0.7)  # seconds after a strike between which its bolt vanishes
BOLT_WIDTH = 2.8  # units
BOLT_REACH = 0.12  # of its branches on either side, picture heights
LEAN = 0.06  # deviation of its top from the column that it strikes, picture heights
HIGHEST_FOOT = 0.62  # row that it comes down to at least, picture heights
HALOS = ((0.9, 0.8), (1.8, 4.0))  # brightness, and width in coarse cells of a picture of 540 rows


def flash_at(age: float) -> float:
    """Return how bright a strike is, ``age`` seconds after it began.

    It only falls. Strikes come up to three times a second, and more flashes than that can cause seizures.
    """
    return sum(weight * float(np.exp(-age / seconds)) for weight, seconds in FADES)


def strike(scene: Scene, backdrop: np.ndarray) -> tuple[np.ndarray, np.ndarray, np.ndarray]:
    """Draw the current strike, from the clouds to the horizon. It is seen in front of a backdrop, ``[H, W]`` in [0, 1].

    Shape:
        the bolt and the glow around it, in [0, 1], and how far it lights the scene from its side; each ``[H, W]``.
    """
    height = scene.size[0]
    rng = scene.draws("strike", scene.moment.strike).rng
    column = _column(scene, rng)
    foot = max(scene.layers.horizon, HIGHEST_FOOT * height)
    bolt = np.zeros(scene.size, np.float32)
    visible = 1 - float(smoothstep(scene.moment.age, *BOLT_FADE))
    if visible > 0:
        top = complex(column + rng.normal(0, LEAN) * height, -0.05 * height)
        canvas = np.zeros(scene.size, np.uint8)
        _draw_bolt(canvas, top, complex(column, foot), max(1, BOLT_WIDTH * scene.unit), 255, rng)
        bolt = _with_halo(scene, canvas * np.float32(visible / 255), backdrop)
    rows, columns = scene.coarse_grid
    below = np.clip(rows - foot, 0, None) / (0.45 * height)
    aside = (columns - column) / (0.24 * height)
    glow = np.exp(-(aside**2) / (1 + 2 * below) - below)
    return bolt, scene.enlarged(glow.astype(np.float32)), _side_light(scene, column)


def _column(scene: Scene, rng: np.random.Generator) -> float:
    """Choose where a bolt strikes: where the view was open at that moment. It stays there in the scene."""
    height, width = scene.size
    moved = scene.moment.camera_since_onset[0]
    positions = (np.arange(STRIKE_PLACES) + rng.uniform(0.2, 0.8, STRIKE_PLACES)) / STRIKE_PLACES
    then = (0.08 + 0.84 * positions) * width
    middles = (then - scene.moment.camera[0] + moved) / height
    clear = scene.layout.open.at(0.0, middles + BOLT_REACH * np.linspace(-1, 1, 5)[:, None]).mean(0)
    worth = clear**2 * (0.3 + np.sin(np.pi * positions))  # at the sides it is soon out of sight
    return float(then[np.argmax(worth * rng.uniform(0.3, 1, STRIKE_PLACES))] + moved)


def _with_halo(scene: Scene, bolt: np.ndarray, backdrop: np.ndarray) -> np.ndarray:
    """Hide a bolt behind things, and add its halo. The wide part of the halo shines over them."""
    bolt *= backdrop
    coarse = scene.coarse(bolt)
    halo = sum(light * blur(coarse, sigma * scene.unit) for light, sigma in HALOS)
    bolt *= 2
    bolt += scene.enlarged(np.asarray(halo))
    return bolt


def _side_light(scene: Scene, column: float) -> np.ndarray:
    """Return how far a bolt lights the scene. What faces it is lit, the other side of things is not."""
    width = scene.size[1]
    _, columns = scene.coarse_grid
    solid = scene.coarse(scene.layers.front)
    green = scene.coarse(cv2.extractChannel(scene.picture, 1))
    away = np.tanh((column - columns) / (0.25 * width)).astype(np.float32)
    edge = cv2.Sobel(blur(solid, 2), cv2.CV_32F, 1, 0)
    relief = cv2.Sobel(blur(green, 2), cv2.CV_32F, 1, 0)
    turned = 2.4 * cv2.erode(solid, np.ones((3, 3))) * edge + np.clip(relief, -0.3, 0.3)
    lit = 0.4 + 2.4 * np.exp(-np.abs(columns - column) / (0.5 * width))
    lit *= np.clip(1 - 1.4 * away * turned, 0.2, 1.9)
    return scene.enlarged(lit.astype(np.float32))


def _draw_bolt(
    canvas: np.ndarray,
    start: complex,
    end: complex,
    thickness: float,
    light: float,
    rng: np.random.Generator,
    depth: int = 0,
) -> None:
    """Draw a jagged line and its branches, each thinner and dimmer than its parent. Points are column + i row."""
    points = np.array([start, end])
    way = end - start
    for halving in range(6):
        aside = rng.normal(0, 0.075 * 0.52**halving * abs(way), (2, len(points) - 1))
        points = np.repeat(points, 2)[:-1]
        points[1::2] = (points[:-1:2] + points[2::2]) / 2 + aside[0] + 1j * aside[1]
    corners = np.round(8 * np.stack([np.real(points), np.imag(points)], 1)).astype(np.int32)
    for part in range(0, len(points) - 1, 8):
        taper = 1 - (0.75 if depth else 0.55) * part / len(points)
        level = light * taper * min(1.0, thickness * taper)
        width = max(1, round(thickness * taper))
        cv2.polylines(canvas, [corners[part : part + 9]], False, level, width, cv2.LINE_AA, 3)
    if depth == 2:
        return
    for _ in range(int(rng.integers(1, 3) if depth else rng.integers(3, 7))):
        fork = complex(points[rng.integers(len(points) // 8, 7 * len(points) // 8)])
        turn = rng.choice([-1, 1]) * rng.uniform(0.3, 0.9)
        tip = fork + way * rng.uniform(0.15, 0.45) * complex(np.exp(1j * turn))
        _draw_bolt(canvas, fork, tip, 0.6 * thickness, 0.85 * light, rng, depth + 1)


def light_shafts(scene: Scene) -> np.ndarray:
    """Return shafts of light that spread from above the picture, in [0, 1]."""
    height, width = scene.size
    small = max(1, height // 4), max(1, width // 4)
    y, x = np.mgrid[: small[0], : small[1]].astype(np.float32) / small[0]
    side = scene.draws("sun").between(0.2, 0.8) * width / height
    angle = height * (x - side) / (y + 0.5)
    at = (np.zeros_like(angle), angle)
    thin = scene.noise("rays", 0.09 * height, at, period=1.8, octaves=2)
    return scene.enlarged(smoothstep(thin, 0.45, 0.9) * np.exp(-1.6 * y)) * scene.soft_matte


def caustic_light(scene: Scene) -> np.ndarray:
    """Return the light that waves throw on the ground and, stretched downwards, on what stands there: 1 on average."""
    height, width = scene.size
    step = scene.layers.step
    net = caustics(scene.seed, scene.moment.time)
    right, down = scene.moment.camera
    # On upright things it is wide and soft, and on people hardly visible.
    wide = 0.42 / scene.unit
    rows = np.arange(height, dtype=np.float32)[:, None]
    columns = np.arange(0, width, step, dtype=np.float32)
    y, x = np.broadcast_arrays(0.8 * wide * (rows - down) % TILE, wide * (columns - right) % TILE)
    upright = read(net, y, x, tiled=True)
    light = scene.enlarged(np.minimum(upright, 3) - 1)
    light *= 0.3 - 0.13 * scene.layers.front
    light += 1
    near = nearness(scene)
    begin = int(np.argmax(near > near[0]))
    plane = Plane(scene, np.maximum(near[begin:], 0.12), step)
    flat = cv2.resize(project_tile(net, plane, (height, height)), (width, height - begin))
    light[begin:] += scene.layers.ground[begin:] * (flat - light[begin:])
    return np.minimum(light, 5, out=light)


def far_backdrop(scene: Scene, sky: np.ndarray) -> np.ndarray:
    """Return where far things are seen: in the sky, or behind figures if there is too little of it."""
    return sky if scene.layout.sky >= SMALL_SKY else scene.behind(0)


def open_rows(scene: Scene) -> float:
    """Return about how many rows lie above the skyline, or half of all if there is too little sky."""
    sky = scene.layout.sky
    horizon = max(scene.layout.horizon, sky)
    return scene.size[0] * (min(0.6, 1.25 * sky + 0.08, horizon) if sky >= SMALL_SKY else 0.5)


def open_place(scene: Scene, strike: Moment, rng: np.random.Generator) -> tuple[float, float]:
    """Choose a column of the region where the view was open at an onset. It stays there in the scene.

    Returns:
        The column, and the fraction of the frame's upper half that is open there.
    """
    columns = scene.box[1].start + rng.uniform(0.12, 0.88, STRIKE_PLACES) * scene.box_size[1]
    columns += strike.camera_since_onset[0]
    clear = scene.layout.open.at(0.0, (columns - scene.moment.camera[0]) / scene.size[0])
    best = np.argmax(clear**0.5 * rng.uniform(0.1, 1, STRIKE_PLACES))
    return float(columns[best]), float(clear[best]) if scene.layout.sky >= SMALL_SKY else 1.0


def sunrise(scene: Scene) -> np.ndarray:
    """Return the glow and the rays of a low sun beyond an upper corner, which figures stand in front of: ``[H, W]``."""
    height, width = scene.size
    rows, columns = scene.grid(4)
    side = scene.draws("sun").rng.choice([0.02, 0.98])
    y = rows / height + 0.06
    x = (columns - np.float32(side * width)) / height
    away = np.hypot(y, x) / np.float32(max(1.0, width / height) ** 0.5)
    right, down = scene.moment.camera  # the rays stay with the sun, and the noise would not
    at = (np.full_like(x, down), height * np.arctan2(x, y) + right)
    rays = smoothstep(scene.noise("rays", 0.13 * height, at, period=3, octaves=2), 0.3, 0.85)
    light = 0.9 * np.exp(-away / 0.24) + (0.16 + 0.5 * rays) * np.exp(-away / 0.6)
    return scene.enlarged(light) * (1 - 0.5 * scene.layers.front)
