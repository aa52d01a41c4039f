"""Bolts of lightning. Points are column + i row."""

from functools import lru_cache

import numpy as np

from soundini.base.pixels import blur, box_above
from soundini.base.seeds import Draws
from soundini.kit.exposure import bloom
from soundini.kit.scene import Scene
from soundini.kit.strokes import draw_lines

WIDTH = 1.9  # of the main channel, units
LEAN = 0.08  # deviation of its top from the column that it strikes, relative to its length
HALVINGS = 8  # of its length into straight pieces; each generation of branches has one less
JAGGED = (0.085, 0.575)  # deviation of its middle, and the factor on it for each halving
BRANCHES = ((6, 11), (1, 4), (0, 3))  # fewest and most in each generation
DIMMER = (0.22, 0.6)  # least and most light of a branch, relative to its parent's
CORONA = (0.8, 2.4)  # brightness, and width in units, of the glow close to it
HALO = 3.5  # brightness of the wide glow


def draw_bolt(scene: Scene, foot: complex, backdrop: np.ndarray, size: float) -> np.ndarray:
    """Draw a bolt from above the picture to its foot, ``[H, W]``. Its wide halo shines over what hides it.

    Args:
        backdrop: where it can be seen, in [0, 1].
        size: factor on its width and on the length of its branches.
    """
    height = scene.size[0]
    lean, pieces, strengths = _shape(scene.seed, scene.moment.strike, size)
    top = complex(foot.real + lean * height, -0.05 * height)
    canvas = np.zeros(scene.size, np.uint8)
    widths = np.round(size * WIDTH * scene.unit * strengths * 20) / 20
    for width in np.unique(widths).tolist():
        lines = top + (foot - top) * pieces[widths == width]
        draw_lines(canvas, lines, 0.2 + 0.75 * width, max(1, width))
    bolt = np.zeros(scene.size, np.float32)
    if not (part := box_above(canvas, 0, margin=round(3 * CORONA[1] * scene.unit))):
        return bolt
    core = canvas[part] * np.float32(1 / 255)
    bolt[part] = backdrop[part] * (1.15 * core + CORONA[0] * blur(core, CORONA[1] * scene.unit))
    bolt += scene.enlarged(HALO * bloom(scene.coarse(bolt)) / (1 + CORONA[0]))
    return bolt


@lru_cache(maxsize=4)
def _shape(seed: int, strike: int, size: float) -> tuple[float, np.ndarray, np.ndarray]:
    """Return how a bolt leans, the pieces of its channels from 0 to 1, ``[N, 17]``, and the light of each."""
    rng = Draws(seed, "bolt", strike).rng
    lean = rng.normal(0, LEAN)
    channels = _channels(0j, 1 + 0j, 1.0, size, rng, 0)
    starts = [(light, line, n) for light, line in channels for n in range(0, len(line) - 1, 16)]
    # Branches die out, and the main channel reaches the ground.
    left = [
        light * (1 - (0.85 if light < 1 else 0.25) * n / len(line)) for light, line, n in starts
    ]
    return lean, np.array([line[n : n + 17] for _, line, n in starts]), np.array(left)


def _channels(
    start: complex, end: complex, light: float, size: float, rng: np.random.Generator, depth: int
) -> list[tuple[float, np.ndarray]]:
    """Return the light and the points of a jagged line and of all its branches."""
    points = np.array([start, end])
    way = end - start
    for halving in range(HALVINGS - depth - bool(depth)):
        aside = rng.normal(0, JAGGED[0] * JAGGED[1] ** halving, (2, len(points) - 1))
        points = np.repeat(points, 2)[:-1]
        points[1::2] = (points[:-1:2] + points[2::2]) / 2 + way * (0.4 * aside[0] + 1j * aside[1])
    lines = [(light, points)]
    for _ in range(rng.integers(*BRANCHES[depth]) if depth < len(BRANCHES) else 0):
        fork = complex(points[rng.integers(len(points) // 12, 3 * len(points) // 4)])
        turn = complex(np.exp(1j * rng.choice([-1, 1]) * rng.uniform(0.35, 1.0)))
        tip = fork + way * turn * rng.uniform(0.15, 0.5) * size**0.5
        lines += _channels(
            fork, tip, light * rng.uniform(*DIMMER) ** (1 / (1 + depth)), 1.0, rng, depth + 1
        )
    return lines
