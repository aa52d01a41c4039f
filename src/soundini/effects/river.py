"""A river: it crosses the low ground, wets its banks and falls over ledges."""

from __future__ import annotations

from dataclasses import dataclass, replace
from functools import lru_cache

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
    blend,
    effect,
    lerp,
    recolor,
    smoothstep,
    water,
)
from soundini.kit.ground import FOCAL_LENGTH, Plane, nearness
from soundini.kit.pixels import grey, scale, tint
from soundini.kit.scene import lattice, read_lattice
from soundini.kit.water import BROAD_STEP, Basin
from soundini.kit.waves import foam_texture, project_tile, upright_foam, waves
from soundini.parsing.resize import shrink

WATER = "#666240"  # its natural colour
DEEP = (0.17, 0.18, 0.13)  # deep water, relative to daylight
CLEAR = 13.0  # depth at which a third of the ground's light is left, units
WET = 0.42  # fraction of the light that wet banks absorb
DAMP = 36.0  # how far above the water they are wet at most, units
HOLLOWS = 70.0  # depth of black specks in white ground, units
LAPPING = 3.0  # how far waves run up the banks, units
SPEED = 4.0  # of the water, relative to the effect's movement
NARROWEST = 0.22  # width at a small amount, relative to that at 1
STEEP = 0.3  # slope of the banks
BANK_STEP = 4  # pixels between the points at which their shape is computed
TURNS = (1.6, 0.1)  # Course.turn of a river that runs towards the camera, and aside
STEEPEST = 50.0  # and of one that runs straight ahead
DRAWN_OUT = 3.0  # how much wider than deep running ripples and foam are, to look like streaks

# Lengths are picture heights, as seen at its foot.
WIDTH = 0.8  # half the width at 1
STARTS = (0.5, 0.7, 1.0, 1.4)  # distances at which it can cross the middle of the picture
WINDING = (0.12, 0.45)  # how far it winds, and the length of a bend
UNEVEN = (0.14, 0.22)  # the same for its banks
WAVE_HEIGHT = 0.012
STANDING = (1.3, 0.35)  # length and strength of waves that stand in the stream
RUNNING = (0.42, 0.42)  # and of ripples that run with it
FOAM = 0.5  # length of its pattern
RAPIDS = 7.0  # length of their pattern
LEDGES = (0.6, 0.07)  # their distance and height
FALL = 0.6  # how far the water on a ledge falls in a second


class RiverSettings(Settings):
    """Settings of a river."""

    size: Size = 1.0
    """Factor on the width of the river."""
    color: Color = WATER
    """Colour of the water."""
    foam: Factor = 1.0
    """Factor on the foam."""
    stones: bool = True
    """Whether the water falls over ledges of stone."""


@dataclass(frozen=True)
class Course:
    """The way of a river over the ground's plane.

    Args:
        start: how far away it crosses the middle of the picture, pixels of the lowest row.
        turn: how much farther away it is for each step to the right.
        winds: how far it winds, pixels.
        bend: length of its bends, pixels, divided by 2 pi.
        phase: of its bends.
    """

    start: float
    turn: float
    winds: float
    bend: float
    phase: float

    def away(self, across: np.ndarray) -> np.ndarray:
        """Return how far away the middle of the river is at points to the right."""
        winding = np.sin(across / np.float32(self.bend) + np.float32(self.phase))
        winding *= np.float32(self.winds)
        winding += np.float32(self.turn) * across
        winding += np.float32(self.start)
        return winding


@effect(
    "river",
    words=("stream", "brook", "creek", "waterfall", "rapids"),
    labels={"ko": "강"},
    color="#34d399",
    velocity=DriftConfig().river,
    needs={"layout", "water", "ground"},
    edge="none",
    settings=RiverSettings,
)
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
    # Water creeps into the dark hollows of the ground first, so that its edge is as rough as they are.
    bed = grey(scene.picture[first:])[:, :: scene.layers.step]
    depth += HOLLOWS * (cv2.blur(bed, (9, 9)) - bed) + LAPPING * surface[..., 0]
    cover = water.covered(scene, basin, seen, smoothstep(depth, 0, 6))

    size = cover.shape[::-1]
    stains = scene.noise("stains", (20 * scene.unit, 60 * scene.unit))
    soaked = depth + DAMP * cv2.resize(stains, (depth.shape[1], scene.size[0]))[first:]
    damp = WET * scene.amount * (0.6 * smoothstep(soaked, -4, 2) + 0.4 * smoothstep(depth, -20, 4))
    ground = scale(scene.picture[first:], 1 - cv2.resize(damp, size) * scene.ground[first:])
    look = _shaded(scene, ground, depth, surface, light, cover)
    canvas.picture[first:] = blend(ground, cv2.resize(look, size), opacity * cover)


def _seen_rows(scene: Scene, basin: Basin, lift: np.ndarray, depth: np.ndarray) -> np.ndarray:
    """Return the row of the surface that each pixel shows when waves lift it. All fields are ``[r, w]``."""
    count = len(lift)
    lift = lift * smoothstep(depth / scene.unit, 0, 45)
    if not basin.own and not basin.in_front:
        lift += 0.12 * np.maximum(depth, 0)
    rows = np.arange(count, dtype=np.float32)[:, None]
    lift *= np.clip((count - 1 - rows) / (0.2 * scene.size[0]), 0, 1)  # nothing rises from below
    return water.nearest_points(rows - lift * basin.near[:count, None])


def channel(scene: Scene, basin: Basin, course: Course, plane: Plane) -> np.ndarray:
    """Return how deep the water is over the ground, pixels of the lowest row, ``[r, w]``. Below 0, the ground is dry."""
    height = scene.size[0]
    if basin.own:
        return 0.1 * STEEP * height * water.own_water(scene, basin)[: len(plane.away)]
    if basin.in_front:
        return 3 * basin.below_end[: len(plane.away)] + np.zeros_like(plane.across)
    aside = np.abs(plane.away[:, None] - course.away(plane.across))
    aside /= scene.settings.size * WIDTH * height * float(np.hypot(1, course.turn))
    aside += min(1, 2 * scene.amount) * _uneven(scene, plane)
    # It comes into sight where it is wide enough to look like a river.
    wide = NARROWEST + (1 - NARROWEST) * scene.amount**1.6
    wide = lerp(-0.4, wide, smoothstep(plane.near, 0.06, 0.12))
    depth = np.clip(wide[:, None] - aside, -0.4, 0.35) * (STEEP * height)
    depth -= water.rim_height(scene, basin)
    return depth.astype(np.float32)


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
    lift = WAVE_HEIGHT * height * rough * (standing[..., 0] + 0.35 * running[..., 0] + rapids)
    raised, down, right = cv2.split(rough * (standing + running))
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
    behind = plane.away[:, None] / np.float32(apart * height) + 0.3 * bed + 0.55
    behind -= np.floor(behind)
    # Far ledges are finer than a pixel.
    size = scene.amount * min(1.0, abs(course.turn)) * smoothstep(plane.near, 0.15, 0.3)[:, None]
    size = scene.settings.stones * size * smoothstep(bed, -1.0, 0.6)
    raised = smoothstep(behind, 0, 0.16) * (1 - behind)
    boiling = np.maximum(smoothstep(behind, 0.45, 0.95), smoothstep(behind, 0.2, 0.02))
    return high * height * size * raised, 0.75 * size * boiling


def _add_falls(scene: Scene, surface: np.ndarray, seen: np.ndarray) -> None:
    """Turn the foam into falling threads where the surface is steep, in place. See :func:`_running`."""
    steep = smoothstep(cv2.Sobel(seen, cv2.CV_32F, 0, 1, scale=1 / 8), 0.55, 0.25)
    points = np.indices(seen.shape, np.float32)
    rows = points[0] - (len(seen) + FALL * scene.size[0] * scene.moment.time)
    columns = scene.layers.step * points[1] - scene.moment.camera[0]
    threads = upright_foam(scene, 0.4 * rows, 0.9 * columns + 3 * scene.unit * surface[..., 1])
    surface[..., 3] += 0.7 * steep * (threads - surface[..., 3])


@lru_cache(maxsize=8)
def _bed(seed: int) -> np.ndarray:
    """Return a tile with the heights of a river's bed. The water is white where it is high."""
    return waves(seed + 1, 0)[..., 0].copy()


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
    mirrored = water.reflection(scene, cover, surface[..., :2], light)
    mirrored = blend(
        mirrored,
        light * light / max(float(light.max()), 0.01),
        0.4 + 0.55 * smoothstep(down, -0.2, 0.6),
    )
    gloss = 0.1 + 0.8 * smoothstep(down - 0.4 * near, -0.9, 0.55)
    gloss *= 0.5 + 0.5 * murk
    white += 0.5 * scene.amount * water.wash(scene, cover, white.shape) - 0.5 * (1 - murk)
    return water.with_foam(
        blend(look, mirrored, gloss), scene.settings.foam * white, pattern, light
    )


def _uneven(scene: Scene, plane: Plane) -> np.ndarray:
    """Return how far a river's banks wind in and out at each point, around 0."""
    far, length = UNEVEN
    size = plane.across.shape[1] // BANK_STEP, len(plane.away) // BANK_STEP
    across = shrink(plane.across, (max(2, size[0]), max(2, size[1]))) / (length * scene.size[0])
    away = cv2.resize(plane.away[:, None], (1, len(across))) / (length * scene.size[0])
    away = np.broadcast_to(away, across.shape)
    banks = lattice(scene.seed, "banks", 0)
    noise = read_lattice(banks, away, across) + 0.5 * read_lattice(banks, 2.7 * away, 2.7 * across)
    return far * (cv2.resize(noise, plane.across.shape[::-1]) - 0.75)


def course_of(scene: Scene, basin: Basin) -> Course:
    """Return the way of a river through the region, or over the lowest ground of the clip."""
    height, width = scene.size
    draws = scene.draws("stream")
    phase = draws.between(0, 2 * np.pi)
    right, down = scene.moment.heading or (0.0, 1.0)
    turn = TURNS[abs(right) > abs(down)]
    winds, bend = WINDING
    if scene.has_region:
        row, column = scene.centre
        near = np.interp(row, np.arange(height), nearness(scene))
        across = (column - width / 2) / near
        start = FOCAL_LENGTH * height * (1 / near - 1) - turn * across
        return Course(float(start), turn, winds * height, bend * height, phase)
    if basin.in_front:
        return Course(STARTS[0] * height, turn, winds * height, bend * height, phase)
    aside, forwards = scene.layout.travel
    if aside or forwards:  # it runs along the camera's way, to stay in sight
        turn = forwards / float(np.copysign(max(abs(aside), abs(forwards) / STEEPEST), aside))
        return Course(STARTS[1] * height, turn, winds * height, bend * height, phase)
    courses = [
        Course(start * height, side * turn, winds * height, bend * height, phase)
        for side in ((1, -1) if draws.between(0, 1) < 0.5 else (-1, 1))
        for start in STARTS
    ]
    return max(courses, key=lambda course: _score(scene, course))


def _score(scene: Scene, course: Course) -> float:
    """Score a course by the free ground under it, as it is seen in the first frame."""
    height, width = scene.size
    horizon = min(scene.layout.horizon + scene.layout.rise, 0.6)
    columns = np.linspace(0.05, 0.95, 12) * width / height
    aside = columns - width / height / 2
    near = (FOCAL_LENGTH - course.turn * aside) / (FOCAL_LENGTH + course.start / height)
    rows = horizon + (1 - horizon) * near
    seen = rows < 1
    return float((scene.layout.low.at(rows.clip(0, 0.99), columns) * seen).mean())
