"""A river between stones."""

from dataclasses import replace
from functools import lru_cache

import cv2
import numpy as np

from soundini.base.pixels import scale, tint
from soundini.base.resize import shrink
from soundini.effects.river import WATER, WIDTH, Course, RiverSettings, channel, course_of
from soundini.kit import (
    Canvas,
    Scene,
    blend,
    lerp,
    recolor,
    smoothstep,
    water,
)
from soundini.kit.ground import Plane
from soundini.kit.water import BROAD_STEP, Basin
from soundini.kit.waves import foam_texture, project_tile, waves
from soundini.legacy.effects.props import SHAPES, Stone, wakes
from soundini.legacy.effects.water import reflection, upright_foam, with_foam

DEEP = (0.25, 0.24, 0.15)  # deep water, relative to daylight
CLEAR = 14.0  # depth at which a third of the ground's light is left, units
WET = 0.35  # fraction of the light that wet banks absorb
SPEED = 4.0  # of the water, relative to the effect's movement
DRAWN_OUT = 3.0  # how much wider than deep running ripples and foam are, to look like streaks
STONES = 1024  # after which they repeat
IN_WATER = 0.1  # fraction of them

# Lengths are picture heights, as seen at its foot.
WAVE_HEIGHT = 0.012
STANDING = (1.3, 0.35)  # length and strength of waves that stand in the stream
RUNNING = (0.42, 0.42)  # and of ripples that run with it
FOAM = 0.7  # length of its pattern
RAPIDS = 7.0  # length of their pattern
LEDGES = (0.6, 0.12)  # their distance and height
FALL = 0.6  # how far the water on a ledge falls in a second
STONE_SPACING = 0.025
STONE_RADIUS = (0.035, 0.16)
SMALLEST_STONE = 0.011  # radius in the picture below which one is left out


def river(scene: Scene[RiverSettings], canvas: Canvas) -> None:
    """Let a river run through the scene, from a brook to white water."""
    opacity = min(1.0, 6 * scene.amount)
    # Banks must not move with the loudness.
    basin = water.find_basin(replace(scene, amount=opacity))
    first = basin.first
    count = scene.size[0] - first
    if count < 4:
        return
    light = water.daylight(scene)
    plane = Plane(scene, basin.near[:count], scene.layers.step)
    course = course_of(scene, basin)
    depth = channel(scene, basin, course, plane)
    right, down = scene.moment.heading or (0.0, 1.0)
    downstream = float(np.copysign(1, right if abs(right) > abs(down) else -course.turn))
    lift, surface = _running(scene, plane, course, downstream)
    seen = _seen_rows(scene, basin, lift, depth)
    surface = water.as_seen(surface, seen)
    _add_falls(scene, surface, seen)
    depth = water.as_seen(depth, seen) / scene.unit
    cover = water.covered(scene, basin, seen, smoothstep(depth, 0, 4), wade=0.35)

    size = cover.shape[::-1]
    stones = _stones(scene, basin, course, plane) if scene.settings.stones else []
    broken = cv2.resize(wakes(scene, stones, downstream), (depth.shape[1], scene.size[0]))
    surface[..., 2] += 0.4 * scene.amount * broken[first:]
    damp = WET * scene.amount * smoothstep(depth, -40, 0)
    ground = scale(scene.picture[first:], 1 - cv2.resize(damp, size) * scene.ground[first:])
    look = _shaded(scene, ground, depth, surface, light, cover)
    filled = canvas.picture
    filled[first:] = blend(ground, cv2.resize(look, size), opacity * cover)
    standing = _standing(scene, basin, cover)
    standing[scene.matte < 0.05] = np.inf  # no stones outside the region
    color = 0.8 * water.sunlight(light) + 0.75 * scene.picture[first::8, ::8].mean((0, 1))
    for stone in stones:
        stone.draw(filled, color, opacity, standing)


def _seen_rows(scene: Scene, basin: Basin, lift: np.ndarray, depth: np.ndarray) -> np.ndarray:
    """Return the row of the surface that each pixel shows when waves lift it. All fields are ``[r, w]``."""
    count = len(lift)
    lift = lift * smoothstep(depth / scene.unit, -10, 30)
    if not basin.has_water and not basin.in_front:
        lift += 0.3 * np.maximum(depth, 0)
    rows = np.arange(count, dtype=np.float32)[:, None]
    lift *= np.clip((count - 1 - rows) / (0.2 * scene.size[0]), 0, 1)  # nothing rises from below
    return water.nearest_points(rows - lift * basin.near[:count, None])


def _standing(scene: Scene, basin: Basin, cover: np.ndarray) -> np.ndarray:
    """Return the row on which each thing stands, and 0 for the ground and the water: ``[H, W]``."""
    if basin.in_front:
        return (scene.layers.front > 0.5) * np.float32(basin.level)
    rows = cv2.resize(scene.contact, scene.size[::-1], interpolation=cv2.INTER_NEAREST)
    rows *= scene.ground < 0.5
    rows[basin.first :] *= cover < 0.5
    return rows


def _stones(scene: Scene, basin: Basin, course: Course, plane: Plane) -> list[Stone]:
    """Return the stones in sight, the farthest first. Most are along the banks of the full river."""
    height, width = scene.size
    stretch = float(np.hypot(1, course.turn))
    spacing = STONE_SPACING * height / (1.0 if basin.in_front else stretch)
    passed = (course.turn * plane.advanced - plane.slid) / stretch**2
    numbers = np.arange(-STONES, STONES) + round(passed / spacing)
    random = scene.draws("stones").rng.random((4, STONES))[:, numbers % STONES]
    on_bank = random[0] > IN_WATER
    aside = np.where(
        on_bank, np.sign(random[0] - 0.5) * (0.85 + 0.4 * random[1]), 2 * random[1] - 1
    )
    aside *= scene.settings.size * WIDTH * height
    across = numbers * spacing - aside * course.turn / stretch
    away = course.away(across) + aside * stretch
    if basin.in_front:
        end = plane.away[min(int(basin.end), len(plane.away) - 1)]
        away = end * np.where(on_bank, 0.8 + 0.3 * random[1], random[1])
    rows, columns, near = plane.project(away, across)
    rows += basin.first
    radii = height * near * lerp(*STONE_RADIUS, np.where(on_bank, random[2] ** 4, random[2]))
    shown = (radii > SMALLEST_STONE * height) & (rows - radii < height) & (near < 1.3)
    shown &= (near > 0.1) & (np.abs(columns - width / 2) < width / 2 + 2 * radii)
    shown &= ~(on_bank & basin.has_water)
    stones = np.stack([rows, columns, radii, SHAPES * random[3]], 1)[shown].tolist()
    return [Stone(row, column, radius, int(shape)) for row, column, radius, shape in sorted(stones)]


def _running(
    scene: Scene, plane: Plane, course: Course, downstream: float
) -> tuple[np.ndarray, np.ndarray]:
    """Compute the waves and foam of a river.

    Args:
        downstream: 1 if it runs to the right, -1 if it runs to the left.

    Returns:
        The height of the waves in pixels of the lowest row, ``[r, w]``, and the surface, ``[r, w, 4]``. Its channels are the
        slopes downwards and to the right, the amount of foam, and the pattern of foam.
    """
    height = scene.size[0]
    run = downstream * SPEED * float(np.hypot(*scene.moment.moved) / np.hypot(1, course.turn))
    moved = run, -course.turn * run
    tile = waves(scene.seed, 0.4 * scene.moment.time)

    def size(length: float, stretch: float = 1.0) -> tuple[float, float]:
        return length * height, stretch * length * height

    standing = STANDING[1] * project_tile(tile, plane, size(STANDING[0]))
    running = RUNNING[1] * project_tile(tile, plane, size(RUNNING[0], DRAWN_OUT), moved)
    pattern = project_tile(foam_texture(scene.seed), plane, size(FOAM, DRAWN_OUT), moved)
    coarse = Plane(scene, plane.near, BROAD_STEP * plane.step)
    rapids = project_tile(_bed(scene.seed), coarse, size(RAPIDS))
    rapids = cv2.resize(rapids, pattern.shape[::-1])
    rough = 0.3 + 0.7 * scene.amount
    ledges, boiling = _ledges(scene, plane, course, rapids)
    lift = WAVE_HEIGHT * height * rough * (standing[0] + 0.35 * running[0] + rapids)
    raised, down, right = rough * (standing + running)
    white = 0.3 * rapids + 0.2 * raised - 0.15 * down + 0.7 * scene.amount - 0.55
    return lift + ledges, cv2.merge((down, right, white + boiling, pattern))


def _ledges(
    scene: Scene, plane: Plane, course: Course, bed: np.ndarray
) -> tuple[np.ndarray, np.ndarray]:
    """Let a river that comes towards the camera fall over ledges.

    Args:
        bed: uneven heights of the river's bed, around 0.

    Returns:
        How far the water is raised, in pixels of the lowest row, and the foam below the ledges. Both are ``[r, w]``.
    """
    height = scene.size[0]
    apart, high = LEDGES
    behind = plane.away[:, None] / np.float32(apart * height) + 0.2 * bed + 0.55
    behind -= np.floor(behind)
    # Far ledges are finer than a pixel.
    size = scene.amount * min(1.0, abs(course.turn)) * smoothstep(plane.near, 0.15, 0.3)[:, None]
    size = size * smoothstep(bed, -1.6, 0.2)
    raised = smoothstep(behind, 0, 0.06) * (1 - behind)
    boiling = np.maximum(smoothstep(behind, 0.45, 0.95), smoothstep(behind, 0.08, 0.02))
    return high * height * size * raised, 0.8 * size * boiling


def _add_falls(scene: Scene, surface: np.ndarray, seen: np.ndarray) -> None:
    """Turn the foam into falling threads where the surface is steep, in place. See :func:`_running`."""
    steep = smoothstep(cv2.Sobel(seen, cv2.CV_32F, 0, 1, scale=1 / 8), 0.55, 0.25)
    points = np.indices(seen.shape, np.float32)
    rows = points[0] - (len(seen) + FALL * scene.size[0] * scene.moment.time)
    columns = scene.layers.step * points[1] - scene.moment.camera[0]
    threads = upright_foam(scene, 0.2 * rows, 0.9 * columns + 3 * scene.unit * surface[..., 1])
    surface[..., 3] += steep * (threads - surface[..., 3])


@lru_cache(maxsize=8)
def _bed(seed: int) -> np.ndarray:
    """Return a tile with the heights of a river's bed. The water is white where it is high."""
    return waves(seed + 1, 0)[0]


def _shaded(
    scene: Scene,
    ground: np.ndarray,
    depth: np.ndarray,
    surface: np.ndarray,
    light: np.ndarray,
    cover: np.ndarray,
) -> np.ndarray:
    """Return the colour of a river, ``[r, w, 3]``.

    Args:
        ground: the picture that is seen through shallow water, ``[r, W, 3]``.
        depth: units at the picture's foot.
        surface: see :func:`_running`.
        cover: how much of each pixel is water.
    """
    down, _, white, pattern = cv2.split(surface)
    near = np.linspace(0, 1, len(depth), dtype=np.float32)[:, None]
    murk = 1 - cv2.exp(np.maximum(depth, 0) / -CLEAR)
    deep = tint(
        1 + 0.3 * down,
        water.sunlight(light) * recolor(DEEP, WATER, scene.settings.color, glows=False),
    )
    look = blend(shrink(ground, depth.shape[::-1]), deep, (0.35 + 0.55 * scene.amount) * murk)
    mirrored = reflection(scene, cover, surface[..., :2], light)
    mirrored = blend(mirrored, light, 0.15 + 0.7 * smoothstep(down, 0.1, 1.0))
    gloss = 0.1 + 0.7 * smoothstep(down - 0.4 * near, -1.0, 0.7)
    return with_foam(blend(look, mirrored, gloss), scene.settings.foam * white, pattern, light)
