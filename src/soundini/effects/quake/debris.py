"""The dust and rubble of an earthquake. Both pour from a few *spouts* above the frame, and the dust billows up below.

Points are complex numbers: column + i row. A *unit* is a pixel of a frame that is 540 pixels high.
"""

from dataclasses import dataclass

import numpy as np

from soundini.base.pixels import blur, smoothstep
from soundini.kit import Scene
from soundini.kit.billow_texture import BILLOW_TILE, read_billows
from soundini.kit.fragments import Sheet, ambient_light, fragment_unit, wrap_around

DUST_SPACING = 3  # units between the points at which dust is computed
SPOUT_COUNT = 4  # in a square frame
WRAP_MARGIN = 90  # units beyond the frame at which spouts and stones wrap around
STREAM_TOP_WIDTH = 11.0  # half width of a stream of dust at the top of the frame, in units
STREAM_WIDENING = 60.0  # growth of that half width down to the bottom of the frame
BILLOW_SCALE = 2.2  # units for each pixel of the billows' texture
STONE_COLOR = (0.62, 0.56, 0.49)
STONE_CORNERS = 7


@dataclass(frozen=True)
class Rubble:
    """A layer of falling stones. Lengths are units.

    Args:
        number: the number of stones in a square frame.
        radius: the radius of the largest stone. Most are much smaller.
        speed: factor on the effect's velocity.
        spread: how far they stray from their spout.
        smear: width + i height of their motion blur.
    """

    number: int
    radius: float
    speed: float
    spread: float
    smear: complex


FAR_RUBBLE = Rubble(90, 15.0, speed=0.9, spread=60, smear=1 + 4j)
NEAR_RUBBLE = Rubble(4, 40.0, speed=1.6, spread=110, smear=5 + 15j)


def _spout_columns(scene: Scene) -> np.ndarray:
    """Return the columns from which dust and stones pour. They are spread evenly, so that no figure hides them all."""
    height, width = scene.size
    count = round(SPOUT_COUNT * max(1, width / height) ** 0.5)
    margin = WRAP_MARGIN * scene.unit
    places = (np.arange(count) + scene.draws("spouts").rng.uniform(0.4, 0.9, count)) / count
    return np.real(wrap_around(scene, places * (width + 2 * margin), margin))


def dust_streams(scene: Scene) -> np.ndarray:
    """Return the opacity of the dust that pours down, a small field."""
    unit = scene.unit
    grid = rows, columns = scene.grid(DUST_SPACING)
    down = rows[:, :1] / scene.size[0]
    aside = np.abs(columns[:1] - _spout_columns(scene)[:, None]).min(0).astype(np.float32)
    gushes = scene.noise("gushes", (70 * unit, 40 * unit), grid, speed=0.45)
    threads = scene.noise("threads", (24 * unit, 7 * unit), grid, speed=0.8, octaves=2)
    aside = aside + 30 * unit * down * (threads - 0.5)
    half = unit * (STREAM_TOP_WIDTH + STREAM_WIDENING * down) * (0.4 + 1.3 * gushes)
    inside = np.exp(-np.square(aside / half) - 1.4 * down)
    return inside * smoothstep(gushes, 0.05, 0.7) * (0.3 + threads)


def dust_cloud(scene: Scene, foot: float, height: float) -> tuple[np.ndarray, np.ndarray]:
    """Return the opacity and the brightness of a cloud of dust, at a low resolution.

    Args:
        foot: row on which it stands, frame heights.
        height: how far it rises, frame heights.
    """
    unit = scene.unit
    grid = rows, columns = scene.grid(DUST_SPACING)
    right, down = scene.moment.camera
    puffs = scene.noise("puffs", (110 * unit, 130 * unit), grid, speed=-0.05, period=2) - 0.5
    y = (rows - down + 0.08 * scene.moment.moved[1]) / (BILLOW_SCALE * unit) + 20 * puffs
    x = (columns - right) / (BILLOW_SCALE * unit) + scene.seed % BILLOW_TILE
    relief, lit, wisps = read_billows(y, x, 0, 1, 2)
    above = (foot - rows[:, :1] / scene.size[0]) / height
    away = np.maximum(above, -3 * above)  # the ground in front stays clear
    alpha = 0.8 * smoothstep(away + puffs - 0.08 * (relief + wisps), 1.1, 0.15)
    return alpha, 0.8 + 0.1 * blur(lit, 1.5) + 0.04 * relief + 0.25 * puffs


def drop_rubble(
    image: np.ndarray, scene: Scene, rubble: Rubble, share: float, foot: float, visible: np.ndarray
) -> None:
    """Draw falling stones in place.

    Args:
        share: factor on the number of stones.
        foot: row at which the smallest stones land, frame heights.
        visible: the matte in which stones are not occluded, ``[H, W]``.
    """
    height, width = scene.size
    unit = fragment_unit(scene)
    count = rubble.number * share * max(1, width / height)
    indices = np.arange(np.ceil(count), dtype=int)
    random = scene.draws("rubble", rubble.number).rng.random((len(indices), 5 + STONE_CORNERS))
    pace, size, spin = random.T[2:5]
    rows, columns = _stone_positions(scene, rubble, *random.T[:3])
    radii = rubble.radius * unit * np.minimum(count - indices, 1) * (0.15 + 0.85 * size**3)
    facets, light = _stone_facets(random[:, 5:], 50 * spin + 10 * (spin - 0.5) * scene.moment.time)
    outlines = (columns + 1j * rows)[:, None, None] + radii[:, None, None] * facets
    colors = (light * (0.6 + 0.6 * pace[:, None]))[..., None] * (ambient_light(scene) * STONE_COLOR)
    flying = rows < height * (foot + size * (1.2 - foot))
    sheet = Sheet(scene, smear=unit * rubble.smear)
    sheet.fill(outlines[flying], colors[flying]).lay_over(image, visible)


def _stone_positions(
    scene: Scene, rubble: Rubble, aside: np.ndarray, start: np.ndarray, pace: np.ndarray
) -> tuple[np.ndarray, np.ndarray]:
    """Return the row and column of each stone, given its random numbers. After each fall it starts from the next spout."""
    span = scene.size[0] + 2 * WRAP_MARGIN * scene.unit
    moved = rubble.speed * (0.8 + 0.4 * pace) * scene.moment.moved[1] + scene.moment.camera[1]
    falls, progress = np.divmod(start + moved / span, 1)
    rows = span * progress * (1 + progress) / 2 - WRAP_MARGIN * scene.unit  # they gather speed
    spouts = _spout_columns(scene).take(np.arange(len(start)) + falls.astype(int), mode="wrap")
    return rows, spouts + rubble.spread * fragment_unit(scene) * (2 * aside - 1) * (0.25 + progress)


def _stone_facets(shapes: np.ndarray, turns: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
    """Return the faces of stones with a radius of about 1, ``[N, 3, CORNERS]``, and the light on each, ``[N, 3]``.

    Args:
        shapes: a random number for each corner.
    """
    steps = np.arange(STONE_CORNERS) + 0.8 * shapes[:, ::-1]
    corners = (0.7 + 0.45 * shapes) * np.exp(2j * np.pi * steps / STONE_CORNERS)
    corners = (corners + 0.2 * corners.conj()) * np.exp(1j * turns)[:, None]
    # Two faces meet at a peak and lie over the whole outline, which leaves no seams.
    peak = 0.3 * corners[:, :1] * np.exp(0.7j * turns)[:, None]
    order = np.arange(STONE_CORNERS)
    sides = [np.where((order >= first) & (order <= first + 3), corners, peak) for first in (0, 3)]
    facing = np.angle(corners[:, [6, 1, 4]])
    return np.stack([corners, *sides], 1), 0.66 - 0.36 * np.sin(facing + 0.5)
