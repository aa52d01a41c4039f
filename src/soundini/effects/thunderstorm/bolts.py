"""Bolts of lightning: where one strikes, how its flash fades, and its jagged, branching shape.

The shape comes from midpoint displacement. Points are complex numbers: column + i row. A *unit* is a pixel of a frame that is
540 pixels high.
"""

from functools import lru_cache

import numpy as np

from soundini.base.pixels import blur, box_above
from soundini.base.seeds import Draws
from soundini.kit import Scene
from soundini.kit.exposure import bloom
from soundini.kit.open_sky import CANDIDATE_COLUMNS
from soundini.kit.strokes import draw_lines

CHANNEL_WIDTH = 1.9  # width of the main channel, in units
LEAN_SIGMA = 0.08  # sigma of the horizontal offset of a bolt's top from its target, frame heights
HALVINGS = 8  # subdivision levels of the main channel; branches have fewer
DISPLACEMENT = 0.085  # sigma of the first midpoint, relative to the length
DISPLACEMENT_DECAY = 0.575  # factor on that sigma at each level
BRANCH_COUNTS = ((6, 11), (1, 4), (0, 3))  # range of the number of branches, per generation
BRANCH_BRIGHTNESS = (0.22, 0.6)  # range, relative to the parent channel
CORONA_GAIN = 0.8  # brightness of the narrow glow around a channel
CORONA_SIGMA = 2.4  # units
HALO_GAIN = 3.5  # brightness of the wide glow

FLASH_DECAYS = ((0.6, 0.1), (0.4, 0.5))
"""The flash is a sum of exponential decays, each given as (weight, time constant in seconds)."""
BOLT_FADE_SECONDS = (0.35, 0.7)  # a bolt fades out between these ages
BRANCH_REACH = 0.12  # half width of the open sky that a bolt needs, in frame heights
MIN_TARGET_ROW = 0.62  # a bolt reaches at least down to this row, in frame heights


def draw_bolt(scene: Scene, target: complex, visible: np.ndarray, size: float) -> np.ndarray:
    """Return the light of a bolt from above the frame to its target, ``[H, W]``. Its wide halo ignores occlusion.

    Args:
        visible: the matte in which the bolt is not occluded, in [0, 1].
        size: factor on its width and on the length of its branches.
    """
    height = scene.size[0]
    lean, pieces, strengths = _bolt_shape(scene.seed, scene.moment.strike, size)
    top = complex(target.real + lean * height, -0.05 * height)
    drawn = np.zeros(scene.size, np.uint8)
    widths = np.round(size * CHANNEL_WIDTH * scene.unit * strengths * 20) / 20
    for width in np.unique(widths).tolist():
        lines = top + (target - top) * pieces[widths == width]
        draw_lines(drawn, lines, 0.2 + 0.75 * width, max(1, width))
    bolt = np.zeros(scene.size, np.float32)
    if not (part := box_above(drawn, 0, margin=round(3 * CORONA_SIGMA * scene.unit))):
        return bolt
    core = drawn[part] * np.float32(1 / 255)
    bolt[part] = visible[part] * (1.15 * core + CORONA_GAIN * blur(core, CORONA_SIGMA * scene.unit))
    bolt += scene.enlarged(HALO_GAIN * bloom(scene.coarse(bolt)) / (1 + CORONA_GAIN))
    return bolt


@lru_cache(maxsize=4)
def _bolt_shape(seed: int, strike: int, size: float) -> tuple[float, np.ndarray, np.ndarray]:
    """Return a bolt's lean, its channels as short lines from 0 (top) to 1 (target), ``[N, 17]``, and the brightness of each."""
    rng = Draws(seed, "bolt", strike).rng
    lean = rng.normal(0, LEAN_SIGMA)
    channels = _grow_channels(0j, 1 + 0j, 1.0, size, rng, 0)
    starts = [(light, line, n) for light, line in channels for n in range(0, len(line) - 1, 16)]
    # Branches die out, and the main channel reaches the ground.
    brightness = [
        light * (1 - (0.85 if light < 1 else 0.25) * n / len(line)) for light, line, n in starts
    ]
    return lean, np.array([line[n : n + 17] for _, line, n in starts]), np.array(brightness)


def _grow_channels(
    start: complex, end: complex, light: float, size: float, rng: np.random.Generator, depth: int
) -> list[tuple[float, np.ndarray]]:
    """Return the brightness and the points of a jagged line and, recursively, of all its branches."""
    points = np.array([start, end])
    vector = end - start
    for halving in range(HALVINGS - depth - bool(depth)):
        aside = rng.normal(0, DISPLACEMENT * DISPLACEMENT_DECAY**halving, (2, len(points) - 1))
        points = np.repeat(points, 2)[:-1]
        midpoints = (points[:-1:2] + points[2::2]) / 2
        points[1::2] = midpoints + vector * (0.4 * aside[0] + 1j * aside[1])
    lines = [(light, points)]
    for _ in range(rng.integers(*BRANCH_COUNTS[depth]) if depth < len(BRANCH_COUNTS) else 0):
        fork = complex(points[rng.integers(len(points) // 12, 3 * len(points) // 4)])
        turn = complex(np.exp(1j * rng.choice([-1, 1]) * rng.uniform(0.35, 1.0)))
        tip = fork + vector * turn * rng.uniform(0.15, 0.5) * size**0.5
        branch_light = light * rng.uniform(*BRANCH_BRIGHTNESS) ** (1 / (1 + depth))
        lines += _grow_channels(fork, tip, branch_light, 1.0, rng, depth + 1)
    return lines


def flash_brightness(age: float) -> float:
    """Return how bright the flash is, ``age`` seconds after its onset.

    The flash decays without flickering. Onsets come up to three times a second, and more flashes than that can cause seizures.
    """
    return sum(weight * float(np.exp(-age / seconds)) for weight, seconds in FLASH_DECAYS)


def choose_bolt_column(scene: Scene, rng: np.random.Generator) -> float:
    """Choose a column that had open sky at the last onset. The column then moves with the scene."""
    height, width = scene.size
    moved = scene.moment.camera_since_onset[0]
    jitter = rng.uniform(0.2, 0.8, CANDIDATE_COLUMNS)
    positions = (np.arange(CANDIDATE_COLUMNS) + jitter) / CANDIDATE_COLUMNS
    columns_at_onset = (0.08 + 0.84 * positions) * width
    middles = (columns_at_onset - scene.moment.camera[0] + moved) / height
    spans = middles + BRANCH_REACH * np.linspace(-1, 1, 5)[:, None]
    openness = scene.layout.open.at(0.0, spans).mean(0)
    # A bolt at a side would soon leave the view.
    scores = openness**2 * (0.3 + np.sin(np.pi * positions))
    best = np.argmax(scores * rng.uniform(0.3, 1, CANDIDATE_COLUMNS))
    return float(columns_at_onset[best] + moved)
