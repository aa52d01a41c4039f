"""Light that comes from somewhere: lightning, shafts, caustics, and a low sun."""

import cv2
import numpy as np

from soundini.base.pixels import read, smoothstep
from soundini.kit.ground import Plane, nearness
from soundini.kit.pointing import pointed
from soundini.kit.scene import Moment, Scene
from soundini.kit.waves import TILE, caustics, project_tile

STRIKE_PLACES = 15  # columns that a bolt can strike
FADES = ((0.6, 0.1), (0.4, 0.5))  # fractions of its light, and seconds until a third is left
SMALL_SKY = 0.12  # fraction of the picture below which the sky is too small for what flies in it
BOLT_FADE = (0.35, 0.7)  # seconds after a strike between which its bolt vanishes
BOLT_REACH = 0.12  # of its branches on either side, picture heights
HIGHEST_FOOT = 0.62  # row that it comes down to at least, picture heights


def flash_at(age: float) -> float:
    """Return how bright a strike is, ``age`` seconds after it began.

    It only falls. Strikes come up to three times a second, and more flashes than that can cause seizures.
    """
    return sum(weight * float(np.exp(-age / seconds)) for weight, seconds in FADES)


def strike_column(scene: Scene, rng: np.random.Generator) -> float:
    """Choose where a bolt strikes: where the user points, or where the view was open at that moment. It stays there."""
    if point := pointed(scene):
        return point[1]
    height, width = scene.size
    moved = scene.moment.camera_since_onset[0]
    positions = (np.arange(STRIKE_PLACES) + rng.uniform(0.2, 0.8, STRIKE_PLACES)) / STRIKE_PLACES
    then = (0.08 + 0.84 * positions) * width
    middles = (then - scene.moment.camera[0] + moved) / height
    clear = scene.layout.open.at(0.0, middles + BOLT_REACH * np.linspace(-1, 1, 5)[:, None]).mean(0)
    worth = clear**2 * (0.3 + np.sin(np.pi * positions))  # at the sides it is soon out of sight
    return float(then[np.argmax(worth * rng.uniform(0.3, 1, STRIKE_PLACES))] + moved)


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
    light[begin:] += scene.layers.of("ground", "water")[begin:] * (flat - light[begin:])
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
