"""Cracks in the ground and in walls. Points are complex numbers: right + i away, or right + i down."""

from collections.abc import Callable
from dataclasses import dataclass
from functools import lru_cache

import cv2
import numpy as np

from soundini.base.pixels import blur, grey, scale, smoothstep, tint
from soundini.base.seeds import Draws
from soundini.kit.fragments import SUBPIXEL_BITS, fixed_point
from soundini.kit.ground import Plane, in_view, nearness
from soundini.kit.scene import Scene
from soundini.kit.settings import rgb
from soundini.kit.surfaces import land

TILE = 3.0  # side of the square after which the cracks repeat, picture heights
FAULTS = 3  # main cracks in a tile
KINKS = 150  # of a main crack
STRAIGHT = 8  # kinks over which a crack keeps its direction
WIDTH = 0.042  # half of that of a main crack, picture heights
BRANCHES = (6, 2)  # of a main crack, and of each of those
HAIRLINE = 0.12  # width of a crack in a wall, relative to one in the ground
DEPTH = 26.0  # to which the far side of a crack is lit, units
EARTH = (0.62, 0.5, 0.4)
FARTHEST = 0.12  # nearness at which cracks end
WALL_FAULTS = (((0.3, 0.14), 0.75), ((0.25, 0.86), -0.47 + 0.64j))
"""One to either side of a head: row and column in fractions of the first frame, and the factor that scales and turns it."""


@dataclass(frozen=True)
class Crack:
    """Its points, half its width at each, and the opening in [0, 1] from which each is reached."""

    points: np.ndarray
    widths: np.ndarray
    opens: np.ndarray


@lru_cache(maxsize=4)
def _cracks(seed: int) -> tuple[Crack, np.ndarray, np.ndarray]:
    """Return all cracks of a tile as one, the direction in which each point opens, and the index at which each crack ends."""
    rng = Draws(seed, "cracks").rng
    cracks = []

    def grow(
        start: complex, way: complex, count: int, width: float, opens: float, depth: int
    ) -> None:
        turns = np.repeat(rng.normal(0, 0.5, count), STRAIGHT)[:count] + rng.normal(0, 0.55, count)
        steps = way / count * np.exp(1j * turns) * rng.uniform(0.5, 1.9, count)
        points = start + steps.cumsum() - steps[0]
        along = np.linspace(0, 1, count)
        taper = 1 - along if depth else np.sin(np.pi * along).clip(0) ** 0.6
        widths = (
            width
            * taper
            * (np.repeat(rng.uniform(0.4, 1.1, count), 5)[:count] + 0.35 * rng.random(count))
        )
        reached = opens + 0.25 * (along if depth else np.abs(2 * along - 1))
        cracks.append(Crack(points, widths, reached))
        for at in rng.integers(1, 4 * count // 5, (*BRANCHES, 0)[depth]).tolist():
            aside = (
                way
                * rng.uniform(0.18, 0.4)
                * np.exp(1j * rng.choice([-1, 1]) * rng.uniform(0.5, 1.2))
            )
            thinner = 0.42 * widths.item(at)
            grow(points[at], aside, max(5, count // 3), thinner, reached.item(at), depth + 1)

    for number in range(FAULTS):  # the first runs through the foot of the first frame
        middle = number * TILE / FAULTS * (1 + 1j) + rng.uniform(-0.15, 0.15) + 0.5j
        way = TILE * 1j * np.exp(1j * (-1) ** number * rng.uniform(0.35, 0.8))
        grow(middle - way / 2, way, KINKS, WIDTH, 0.1 * number, 0)
    joined = Crack(*map(np.concatenate, zip(*(vars(c).values() for c in cracks), strict=True)))
    # Both sides have the same kinks, as if they had been pulled apart.
    ways = [np.full(len(c.points), c.points[-1] - c.points[0]) for c in cracks]
    across = 1j * np.exp(1j * np.angle(np.concatenate(ways)))
    return joined, across, np.cumsum([len(crack.points) for crack in cracks])


def _gaps(
    scene: Scene,
    opening: float,
    width: float,
    tiles: list[complex],
    project: Callable[[np.ndarray], np.ndarray],
) -> np.ndarray:
    """Return where the cracks of some tiles are open, ``[H, W]`` in [0, 1]."""
    outlines = []
    joined, across, ends = _cracks(scene.seed)
    gap = width * joined.widths * np.clip((opening - joined.opens) / 0.4, 0, 1)
    sides = joined.points + np.outer((1, -1), across * gap)
    height, wide = scene.size
    for tile in tiles:
        seen = project(sides + tile)
        inside = (np.abs(seen[0].real - wide / 2) < wide) & (
            np.abs(seen[0].imag - height / 2) < height
        )
        shown = inside & (gap > 0)
        if not shown.any():
            continue
        corners = fixed_point(np.where(inside, seen, 0))
        for start, end in zip((0, *ends), ends, strict=False):
            if len(chosen := start + np.flatnonzero(shown[start:end])) > 1:
                outline = np.vstack([corners[0, chosen], corners[1, chosen[::-1]]])
                outlines.append((float(np.abs(seen[0, chosen] - seen[1, chosen]).mean()), outline))
    field = np.zeros(scene.size, np.uint8)
    # No outline is drawn thinner than a pixel or two, so thin ones are drawn fainter.
    for pixels, outline in sorted(outlines, key=lambda each: each[0]):
        cv2.fillPoly(field, [outline], 255 * min(1, 0.1 + pixels / 3), cv2.LINE_AA, SUBPIXEL_BITS)
    return field * np.float32(min(1.0, 4 * opening) / 255)


def _tiles_around(place: complex, rows: range) -> list[complex]:
    column, row = round(place.real / TILE), round(place.imag / TILE)
    return [TILE * complex(column + right, row + away) for right in (-1, 0, 1) for away in rows]


def crack_ground(picture: np.ndarray, scene: Scene, opening: float, width: float) -> np.ndarray:
    """Return a picture whose ground is torn open. The far side of each crack is lit, and its depth is black."""
    height = scene.size[0]
    near = nearness(scene)
    plane = Plane(scene, near, scene.size[1])

    def project(points: np.ndarray) -> np.ndarray:
        rows, columns, _ = plane.project(height * np.imag(points), height * np.real(points))
        return columns + 1j * rows

    tiles = _tiles_around(complex(-plane.slid, plane.advanced) / height, range(-1, 3))
    gaps = _gaps(scene, opening, width, tiles, project)
    solid = smoothstep(land(scene), 0.4, 0.8) * smoothstep(near, FARTHEST, 2.5 * FARTHEST)[:, None]
    depth = max(2, round(DEPTH * scene.unit))
    side = cv2.blur(1 - gaps, (1, depth), anchor=(0, depth - 1))
    light = grey(scene.picture)
    lip = np.roll(gaps, max(1, round(2 * scene.unit)), 0)
    wide = blur(gaps, 3 * scene.unit)
    kept = (1 - 0.55 * wide + 0.65 * lip * (1 - light)) * (1 - gaps)
    rock = scene.noise("rock", (16 * scene.unit, 5 * scene.unit), scene.grid(2.5), octaves=2)
    side *= (
        side * wide * scene.enlarged(0.4 + rock) * (0.35 + light)
    )  # no light gets into thin ones
    torn = scale(picture, 1 + solid * (kept - 1))
    torn += tint(side * gaps * solid, rgb(EARTH))
    return torn


def crack_walls(picture: np.ndarray, scene: Scene, opening: float, width: float) -> np.ndarray:
    """Return a picture with cracks in the walls of its shot, behind its figures."""
    gaps = np.maximum(*(_wall_gaps(scene, opening, width, *each) for each in WALL_FAULTS))
    walls = in_view(scene, scene.layout.walls)
    walls = scene.enlarged(smoothstep(blur(walls, 1), 0.5, 0.9)) * (1 - scene.layers.front)
    lip = np.roll(gaps, max(1, round(2 * scene.unit)), (0, 1)) * (1 - gaps)
    shade = 0.7 * gaps + 0.25 * blur(gaps, 4 * scene.unit)
    return scale(picture, 1 + walls * (0.25 * lip - shade))


def _wall_gaps(
    scene: Scene, opening: float, width: float, through: tuple[float, float], step: complex
) -> np.ndarray:
    """Return where the cracks of one of :data:`WALL_FAULTS` are open."""
    height, wide = scene.size
    step *= height
    origin = complex(through[1] * wide, through[0] * height) + complex(*scene.moment.camera)
    origin -= step * _cracks(scene.seed)[0].points[KINKS // 2]
    tiles = _tiles_around((complex(wide, height) / 2 - origin) / step, range(-1, 2))
    return _gaps(scene, opening, HAIRLINE * width, tiles, lambda points: origin + step * points)
