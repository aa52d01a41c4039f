"""Draw the rough outline of a fire or an explosion procedurally, as a field of *heat*: 1 in the core, and 0 beyond the tips.

``flames.py`` paints the start of sampling from this field, and later keys the sampled flames by it. With ``moves``, the outline
is animated: flames rise, and an explosion expands.
"""

import math
from collections.abc import Callable
from functools import partial

import cv2
import numpy as np
import torch
from torch import Tensor

from soundini.base.pixels import read_lattice
from soundini.method.noise import gaussian
from soundini.sampling.pipeline.mattes import close_gaps
from soundini.sampling.pipeline.timeline import Timeline

Noise = Callable[[np.ndarray, np.ndarray], np.ndarray]
"""A function that samples smooth noise at x and y. Its standard deviation and its feature size are about 1."""

RISE_SPEED = 1.0
"""Speed at which flames rise, in flame heights per second."""
_TONGUE_NOISE = 0.16
"""Standard deviation of the noise in the outline of flames."""
_PUFF_NOISE = 0.12
"""Standard deviation of the noise in the outline of an explosion."""
_EXPANSION_SECONDS = 0.09
"""Time constant with which an explosion expands to its full size."""
_ASCENT_SECONDS = 1.1
"""Time constant with which an explosion rises to the top of its region."""
_BILLOWS = 46
_GOLDEN_ANGLE = math.pi * (3 - 5**0.5)


def heat_of(regions: Tensor, timeline: Timeline, seed: int, *, moves: bool) -> Tensor:
    """Return the heat of flames or an explosion that fill binary regions, ``[N, 1, h, w]`` on the CPU."""
    heat = np.zeros(regions.shape, np.float32)
    noise, sizes = noise_of(seed), timeline.levels * timeline.flame_sizes
    seconds = moves * timeline.flame_seconds
    for i in np.flatnonzero(timeline.fire_share * timeline.levels).tolist():
        count, labels = cv2.connectedComponents(close_gaps(regions[i, 0].byte().numpy()))
        explodes = timeline.shares["explosion"][i] / timeline.fire_share[i]
        for label in range(1, count):
            part = labels == label
            across, up, aspect = _coordinates(part)
            flames = _flames(noise, across, up, aspect, sizes[i], seconds[i])
            size, age = timeline.sound.peak[i] ** 0.5, timeline.sound.age[i] if moves else None
            cloud = _fireball(noise, across, up, size, age) if explodes else flames
            distance = cv2.distanceTransform(part.view(np.uint8), cv2.DIST_L2, cv2.DIST_MASK_5)
            rim = (distance - 1) / min(0.11 * part.sum() ** 0.5, 0.6 * distance.max())
            heat[i, 0] += np.minimum(flames + explodes * (cloud - flames), rim).clip(0, 1)
    return torch.from_numpy(heat)


def heat_of_plumes(
    plumes: Tensor, leans: list[float], timeline: Timeline, seed: int, *, moves: bool
) -> Tensor:
    """Break smooth plumes into tongues of flame.

    Args:
        plumes: 1 on the burning object and 0 at the tips of its flames, ``[N, 1, h, w]`` on the CPU.
        leans: in each frame, how far the flames trail to the right per unit of height.
    """
    noise, size, heat = noise_of(seed), plumes.shape[2:], []
    down, across = np.indices(size) / math.prod(size) ** 0.5 - 0.5
    rim = cv2.distanceTransform(np.pad(np.ones(size, np.uint8), 1), cv2.DIST_L2, 3)[1:-1, 1:-1] - 1
    risen = RISE_SPEED * moves * timeline.flame_seconds
    for plume, lean, rise in zip(plumes[:, 0].numpy(), leans, risen, strict=True):
        x, y = across + lean * down, down + rise
        body = 1.4 * plume + _TONGUE_NOISE * np.minimum(8 * plume, 1.5) * noise(11 * x, 3 * y)
        gaps = 0.97 + 0.2 * noise(13 * x + 32, 4 * y)
        heat.append(np.minimum.reduce([body, gaps.clip(0.4), rim / (0.08 * min(size))]))
    return torch.from_numpy(np.stack(heat)).float().clamp(0, 1)[:, None]


def noise_of(seed: int) -> Noise:
    return partial(read_lattice, gaussian(seed, 0, 0, (64, 64)).numpy().T)


def _coordinates(part: np.ndarray) -> tuple[np.ndarray, np.ndarray, float]:
    """Return coordinates from -1 to 1 across a shape and from 0 to 1 up it, and its aspect ratio.

    They come from its image moments, which are steadier than its bounding box.
    """
    rows, columns = part.nonzero()
    height, width = (12**0.5 * each.std() + 1 for each in (rows, columns))
    y, x = np.indices(part.shape)
    return 2 * (x - columns.mean()) / width, 0.5 + (rows.mean() - y) / height, width / height


def _flames(
    noise: Noise, across: np.ndarray, up: np.ndarray, aspect: float, level: float, seconds: float
) -> np.ndarray:
    """Return a dome of rising tongues, whose size follows the level of the sound."""
    # Below a third of the full level the fire also gets narrow. A low and wide fire would be a block.
    across, up = across / level**0.35 / min(1, 3 * level) ** 0.35, up / level**0.65
    rising = up - RISE_SPEED * seconds
    tongues = noise(6 * aspect * across, 2.6 * rising)
    body = 1.45 - 1.2 * up - 0.8 * np.abs(across) ** max(2, aspect)
    body += _TONGUE_NOISE * (0.6 + 1.5 * up.clip(0, 1)) * tongues
    foot = 7 * up - 0.7 * across**2 + 0.15 * noise(5 * aspect * across, 0 * up)
    gaps = 1.15 - 0.5 * up + 0.2 * noise(8 * aspect * across + 32, 3.2 * rising)
    return np.minimum.reduce([body, foot + 0.3, gaps.clip(0.45)])


def _fireball(
    noise: Noise, across: np.ndarray, up: np.ndarray, size: float, age: float | None
) -> np.ndarray:
    """Return a ball of billows that fly apart, and then rise on a stem. If ``age`` is None, it has just reached full size."""
    age = 3 * _EXPANSION_SECONDS if age is None else age
    size = size * (1 - 0.6 * math.exp(-age / _EXPANSION_SECONDS))
    risen = -math.expm1(-age / _ASCENT_SECONDS)
    x, y = 0.55 * across / size, (up - 0.08) / size
    heat, numbers = np.zeros_like(x), np.arange(_BILLOWS, dtype=float)[None]
    for number, jitter in enumerate(np.tanh(noise(numbers, 7 * numbers))[0]):
        # The billows lie on a sunflower spiral, the smallest outside.
        out, angle = (number / _BILLOWS) ** 0.5, _GOLDEN_ANGLE * number
        reach = out * (1 + 0.25 * jitter)
        column, row = 0.35 * reach * math.cos(angle), 0.25 + 0.3 * reach * math.sin(angle)
        lift = np.clip(row / 0.22, 0, 1)
        column = column * (1 - 0.85 * risen * (1 - lift))  # the low ones form the stem
        row = row + risen * lift * (0.46 - 0.35 * row)
        away = np.hypot(x - column, y - row) / (0.17 - 0.065 * out - 0.02 * jitter + 0.02 * risen)
        heat = np.maximum(heat, np.minimum(1 - 0.3 * out**2 - 0.45 * away**2, 2.5 * (1 - away)))
    puffs = np.abs(noise(16 * x + 20, 16 * (y - 0.35 * risen))) - 0.7
    above_ground = 12 * y + 0.45 + 0.15 * puffs
    return np.minimum(heat + _PUFF_NOISE * puffs * np.minimum(5 * heat, 1), above_ground)
