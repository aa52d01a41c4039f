"""Dust and rubble: they pour from spouts above the picture, and the dust billows up below. Points are column + i row."""

from dataclasses import dataclass

import numpy as np

from soundini.base.pixels import blur, smoothstep
from soundini.kit.cauliflower import TILE, read_heads
from soundini.kit.fragments import Sheet, ambient, thing_unit, wrapped
from soundini.kit.scene import Scene

SPACING = 3  # units between the points at which dust is computed
SPOUTS = 4  # in a square picture
MARGIN = 90  # units beyond the picture's sides at which spouts and stones come in again
STREAM = (11.0, 60.0)  # half its width at the top, and how much it gains down to the foot, units
HEAD = 2.2  # units for each pixel of the billows' tile
STONE = (0.62, 0.56, 0.49)
CORNERS = 7


@dataclass(frozen=True)
class Rubble:
    """Describe a layer of falling stones. Lengths are pixels of a frame that is 540 pixels high.

    Args:
        number: in a square picture.
        radius: of the largest. Most are much smaller.
        speed: fraction of the effect's movement.
        spread: how far they stray from their spout.
        smear: width + i height of their blur.
    """

    number: int
    radius: float
    speed: float
    spread: float
    smear: complex


FAR_RUBBLE = Rubble(90, 15.0, speed=0.9, spread=60, smear=1 + 4j)
NEAR_RUBBLE = Rubble(4, 40.0, speed=1.6, spread=110, smear=5 + 15j)


def _spouts(scene: Scene) -> np.ndarray:
    """Return the columns from which dust and stones pour. They are spread evenly, so that no figure hides them all."""
    height, width = scene.size
    count = round(SPOUTS * max(1, width / height) ** 0.5)
    margin = MARGIN * scene.unit
    places = (np.arange(count) + scene.draws("spouts").rng.uniform(0.4, 0.9, count)) / count
    return np.real(wrapped(scene, places * (width + 2 * margin), margin))


def streams(scene: Scene) -> np.ndarray:
    """Return the opacity of the dust that pours down, a small field."""
    unit = scene.unit
    grid = rows, columns = scene.grid(SPACING)
    down = rows[:, :1] / scene.size[0]
    aside = np.abs(columns[:1] - _spouts(scene)[:, None]).min(0).astype(np.float32)
    gushes = scene.noise("gushes", (70 * unit, 40 * unit), grid, speed=0.45)
    threads = scene.noise("threads", (24 * unit, 7 * unit), grid, speed=0.8, octaves=2)
    aside = aside + 30 * unit * down * (threads - 0.5)
    half = unit * (STREAM[0] + STREAM[1] * down) * (0.4 + 1.3 * gushes)
    inside = np.exp(-np.square(aside / half) - 1.4 * down)
    return inside * smoothstep(gushes, 0.05, 0.7) * (0.3 + threads)


def billows(scene: Scene, foot: float, high: float) -> tuple[np.ndarray, np.ndarray]:
    """Return the opacity and the brightness of a cloud of dust, at a low resolution.

    Args:
        foot: row on which it stands, picture heights.
        high: how far it rises, picture heights.
    """
    unit = scene.unit
    grid = rows, columns = scene.grid(SPACING)
    right, down = scene.moment.camera
    puffs = scene.noise("puffs", (110 * unit, 130 * unit), grid, speed=-0.05, period=2) - 0.5
    y = (rows - down + 0.08 * scene.moment.moved[1]) / (HEAD * unit) + 20 * puffs
    x = (columns - right) / (HEAD * unit) + scene.seed % TILE
    relief, lit, wisps = read_heads(y, x, 0, 1, 2)
    above = (foot - rows[:, :1] / scene.size[0]) / high
    away = np.maximum(above, -3 * above)  # the ground in front stays clear
    alpha = 0.8 * smoothstep(away + puffs - 0.08 * (relief + wisps), 1.1, 0.15)
    return alpha, 0.8 + 0.1 * blur(lit, 1.5) + 0.04 * relief + 0.25 * puffs


def drop_rubble(
    picture: np.ndarray, scene: Scene, rubble: Rubble, share: float, foot: float, seen: np.ndarray
) -> None:
    """Draw falling stones in place.

    Args:
        share: factor on their number.
        foot: row at which the smallest land, picture heights.
        seen: where nothing hides them, ``[H, W]``.
    """
    height, width = scene.size
    unit = thing_unit(scene)
    wanted = rubble.number * share * max(1, width / height)
    numbers = np.arange(np.ceil(wanted), dtype=int)
    random = scene.draws("rubble", rubble.number).rng.random((len(numbers), 5 + CORNERS))
    pace, size, spin = random.T[2:5]
    rows, columns = _positions(scene, rubble, *random.T[:3])
    radii = rubble.radius * unit * np.minimum(wanted - numbers, 1) * (0.15 + 0.85 * size**3)
    facets, light = _facets(random[:, 5:], 50 * spin + 10 * (spin - 0.5) * scene.moment.time)
    outlines = (columns + 1j * rows)[:, None, None] + radii[:, None, None] * facets
    colors = (light * (0.6 + 0.6 * pace[:, None]))[..., None] * (ambient(scene) * STONE)
    flying = rows < height * (foot + size * (1.2 - foot))
    sheet = Sheet(scene, smear=unit * rubble.smear)
    sheet.fill(outlines[flying], colors[flying]).lay_over(picture, seen)


def _positions(
    scene: Scene, rubble: Rubble, aside: np.ndarray, start: np.ndarray, pace: np.ndarray
) -> tuple[np.ndarray, np.ndarray]:
    """Return the row and column of each stone, given its random numbers. After each fall it starts from the next spout."""
    span = scene.size[0] + 2 * MARGIN * scene.unit
    moved = rubble.speed * (0.8 + 0.4 * pace) * scene.moment.moved[1] + scene.moment.camera[1]
    falls, way = np.divmod(start + moved / span, 1)
    rows = span * way * (1 + way) / 2 - MARGIN * scene.unit  # they gather speed
    spouts = _spouts(scene).take(np.arange(len(start)) + falls.astype(int), mode="wrap")
    return rows, spouts + rubble.spread * thing_unit(scene) * (2 * aside - 1) * (0.25 + way)


def _facets(shapes: np.ndarray, turns: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
    """Return the faces of stones with a radius of about 1, ``[N, 3, CORNERS]``, and the light on each, ``[N, 3]``.

    Args:
        shapes: a random number for each corner.
    """
    corners = (0.7 + 0.45 * shapes) * np.exp(
        2j * np.pi * (np.arange(CORNERS) + 0.8 * shapes[:, ::-1]) / CORNERS
    )
    corners = (corners + 0.2 * corners.conj()) * np.exp(1j * turns)[:, None]
    # Two faces meet at a peak and lie over the whole outline, which leaves no seams.
    peak = 0.3 * corners[:, :1] * np.exp(0.7j * turns)[:, None]
    order = np.arange(CORNERS)
    sides = [np.where((order >= first) & (order <= first + 3), corners, peak) for first in (0, 3)]
    facing = np.angle(corners[:, [6, 1, 4]])
    return np.stack([corners, *sides], 1), 0.66 - 0.36 * np.sin(facing + 0.5)
