"""The cracks of an earthquake, in the ground and in walls. They stay sharp on a wall that is out of focus.

One tile of branching cracks is grown from the seed, and repeated over the ground in perspective or flat over the walls. The
*opening*, from 0 to 1, says how far they have spread. Points are complex numbers: right + i away on the ground, and right + i
down on a wall. A *unit* is a pixel of a frame that is 540 pixels high.
"""

from collections.abc import Callable
from dataclasses import dataclass
from functools import lru_cache

import cv2
import numpy as np

from soundini.base.pixels import blur, grey, scale, smoothstep, tint
from soundini.base.seeds import Draws
from soundini.kit import Scene, rgb
from soundini.kit.fragments import SUBPIXEL_BITS, fixed_point
from soundini.kit.ground import Plane, crop_to_frame, nearness
from soundini.kit.surfaces import dry_land

TILE_SIDE = 3.0  # frame heights, after which the cracks repeat
MAIN_CRACKS = 3  # per tile
KINKS_PER_CRACK = 150  # number of vertices of a main crack
KINKS_PER_TURN = 8  # vertices between two changes of a crack's overall direction
HALF_WIDTH = 0.042  # of a main crack, in frame heights
BRANCH_COUNTS = (6, 2)  # branches per main crack, and sub-branches per branch
WALL_CRACK_WIDTH = 0.12  # relative to a crack in the ground
LIT_DEPTH = 26.0  # depth to which the far side of a crack is lit, in units
EARTH_COLOR = (0.62, 0.5, 0.4)
FADE_NEARNESS = 0.12  # cracks fade out where the ground's perspective scale falls to this
WALL_CRACKS = (((0.3, 0.14), 0.75), ((0.25, 0.86), -0.47 + 0.64j))
"""Two cracks, left and right of a head: (row, column) as fractions of the first frame, and a complex scale and rotation."""


@dataclass(frozen=True)
class Crack:
    """A polyline. For each point it holds the crack's half width, and the opening at which the crack reaches that point."""

    points: np.ndarray
    widths: np.ndarray
    opens: np.ndarray


@lru_cache(maxsize=4)
def _grow_cracks(seed: int) -> tuple[Crack, np.ndarray, np.ndarray]:
    """Return a tile's cracks concatenated, the direction in which each point opens, and the end index of each crack."""
    rng = Draws(seed, "cracks").rng
    cracks = []

    def grow(
        start: complex, vector: complex, count: int, width: float, opens: float, depth: int
    ) -> None:
        turns = np.repeat(rng.normal(0, 0.5, count), KINKS_PER_TURN)[:count]
        turns += rng.normal(0, 0.55, count)
        steps = vector / count * np.exp(1j * turns) * rng.uniform(0.5, 1.9, count)
        points = start + steps.cumsum() - steps[0]
        along = np.linspace(0, 1, count)
        taper = 1 - along if depth else np.sin(np.pi * along).clip(0) ** 0.6
        unevenness = np.repeat(rng.uniform(0.4, 1.1, count), 5)[:count] + 0.35 * rng.random(count)
        widths = width * taper * unevenness
        reached = opens + 0.25 * (along if depth else np.abs(2 * along - 1))
        cracks.append(Crack(points, widths, reached))
        for at in rng.integers(1, 4 * count // 5, (*BRANCH_COUNTS, 0)[depth]).tolist():
            branch = vector * rng.uniform(0.18, 0.4)
            branch *= np.exp(1j * rng.choice([-1, 1]) * rng.uniform(0.5, 1.2))
            thinner = 0.42 * widths.item(at)
            grow(points[at], branch, max(5, count // 3), thinner, reached.item(at), depth + 1)

    for number in range(MAIN_CRACKS):  # crack 0 crosses the bottom of the first frame
        middle = number * TILE_SIDE / MAIN_CRACKS * (1 + 1j) + rng.uniform(-0.15, 0.15) + 0.5j
        vector = TILE_SIDE * 1j * np.exp(1j * (-1) ** number * rng.uniform(0.35, 0.8))
        grow(middle - vector / 2, vector, KINKS_PER_CRACK, HALF_WIDTH, 0.1 * number, 0)
    joined = Crack(*map(np.concatenate, zip(*(vars(c).values() for c in cracks), strict=True)))
    # Both sides have the same kinks, as if they had been pulled apart.
    vectors = [np.full(len(c.points), c.points[-1] - c.points[0]) for c in cracks]
    across = 1j * np.exp(1j * np.angle(np.concatenate(vectors)))
    return joined, across, np.cumsum([len(crack.points) for crack in cracks])


def _draw_gaps(
    scene: Scene,
    opening: float,
    width_factor: float,
    tiles: list[complex],
    project: Callable[[np.ndarray], np.ndarray],
) -> np.ndarray:
    """Return the matte of the open cracks in some tiles, ``[H, W]``. ``project`` turns their points into pixels."""
    outlines = []
    joined, across, ends = _grow_cracks(scene.seed)
    gap = width_factor * joined.widths * np.clip((opening - joined.opens) / 0.4, 0, 1)
    sides = joined.points + np.outer((1, -1), across * gap)
    height, frame_width = scene.size
    for tile in tiles:
        projected = project(sides + tile)
        offsets = projected[0] - complex(frame_width, height) / 2
        inside = (np.abs(offsets.real) < frame_width) & (np.abs(offsets.imag) < height)
        shown = inside & (gap > 0)
        if not shown.any():
            continue
        corners = fixed_point(np.where(inside, projected, 0))
        for start, end in zip((0, *ends), ends, strict=False):
            if len(chosen := start + np.flatnonzero(shown[start:end])) > 1:
                outline = np.vstack([corners[0, chosen], corners[1, chosen[::-1]]])
                mean_width = float(np.abs(projected[0, chosen] - projected[1, chosen]).mean())
                outlines.append((mean_width, outline))
    field = np.zeros(scene.size, np.uint8)
    # OpenCV draws a polygon at least a pixel or two wide, so draw thinner cracks fainter instead.
    for pixels, outline in sorted(outlines, key=lambda each: each[0]):
        cv2.fillPoly(field, [outline], 255 * min(1, 0.1 + pixels / 3), cv2.LINE_AA, SUBPIXEL_BITS)
    return field * np.float32(min(1.0, 4 * opening) / 255)


def _tiles_around(place: complex, rows: range) -> list[complex]:
    """Return the origins of the tiles around a point: three columns, in the given relative rows."""
    column, row = round(place.real / TILE_SIDE), round(place.imag / TILE_SIDE)
    return [
        TILE_SIDE * complex(column + right, row + away) for right in (-1, 0, 1) for away in rows
    ]


def crack_ground(
    image: np.ndarray, scene: Scene, opening: float, width_factor: float
) -> np.ndarray:
    """Return an image whose ground is torn open. The far side of each crack is lit, and its depth is black."""
    height = scene.size[0]
    near = nearness(scene)
    plane = Plane(scene, near, scene.size[1])

    def project(points: np.ndarray) -> np.ndarray:
        rows, columns, _ = plane.project(height * np.imag(points), height * np.real(points))
        return columns + 1j * rows

    tiles = _tiles_around(complex(-plane.camera_right, plane.camera_forward) / height, range(-1, 3))
    gaps = _draw_gaps(scene, opening, width_factor, tiles, project)
    is_near = smoothstep(near, FADE_NEARNESS, 2.5 * FADE_NEARNESS)[:, None]
    ground = smoothstep(dry_land(scene), 0.4, 0.8) * is_near
    depth = max(2, round(LIT_DEPTH * scene.unit))
    far_side = cv2.blur(1 - gaps, (1, depth), anchor=(0, depth - 1))
    luminance = grey(scene.picture)
    lip = np.roll(gaps, max(1, round(2 * scene.unit)), 0)
    wideness = blur(gaps, 3 * scene.unit)
    gain = (1 - 0.55 * wideness + 0.65 * lip * (1 - luminance)) * (1 - gaps)
    rock = scene.noise("rock", (16 * scene.unit, 5 * scene.unit), scene.grid(2.5), octaves=2)
    # No light gets into thin cracks.
    far_side *= far_side * wideness * scene.enlarged(0.4 + rock) * (0.35 + luminance)
    torn = scale(image, 1 + ground * (gain - 1))
    torn += tint(far_side * gaps * ground, rgb(EARTH_COLOR))
    return torn


def crack_walls(image: np.ndarray, scene: Scene, opening: float, width_factor: float) -> np.ndarray:
    """Return an image with cracks in the walls of its shot, behind its figures."""
    left, right = (_draw_wall_gaps(scene, opening, width_factor, *each) for each in WALL_CRACKS)
    gaps = np.maximum(left, right)
    walls = crop_to_frame(scene, scene.layout.walls)
    walls = scene.enlarged(smoothstep(blur(walls, 1), 0.5, 0.9)) * (1 - scene.layers.front)
    lip = np.roll(gaps, max(1, round(2 * scene.unit)), (0, 1)) * (1 - gaps)
    shade = 0.7 * gaps + 0.25 * blur(gaps, 4 * scene.unit)
    return scale(image, 1 + walls * (0.25 * lip - shade))


def _draw_wall_gaps(
    scene: Scene,
    opening: float,
    width_factor: float,
    through: tuple[float, float],
    scaling: complex,
) -> np.ndarray:
    """Return the matte of the open cracks for one item of :data:`WALL_CRACKS`."""
    height, frame_width = scene.size
    scaling *= height
    origin = complex(through[1] * frame_width, through[0] * height) + complex(*scene.moment.camera)
    origin -= scaling * _grow_cracks(scene.seed)[0].points[KINKS_PER_CRACK // 2]
    tiles = _tiles_around((complex(frame_width, height) / 2 - origin) / scaling, range(-1, 2))
    width_factor *= WALL_CRACK_WIDTH
    return _draw_gaps(scene, opening, width_factor, tiles, lambda points: origin + scaling * points)
