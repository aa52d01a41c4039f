"""The rough outlines from which flames and explosions are sampled. Heat is 1 in the core of a fire, and 0 beyond it."""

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
"""Reads smooth noise at x and y. Its deviation and the size of its features are about 1."""

RISE = 1.0
"""Speed of flames, in their heights a second."""
_TONGUES, _PUFFS = 0.16, 0.12
"""Deviations of the noise in the outlines of flames and of explosions."""
_BURST, _ASCENT = 0.09, 1.1
"""Seconds in which an explosion gets two thirds of the way to its full size, and to the top of its region."""
_BILLOWS = 46
_GOLDEN_ANGLE = math.pi * (3 - 5**0.5)


def heat_of(regions: Tensor, timeline: Timeline, seed: int, *, moves: bool) -> Tensor:
    """Fill regions with flames or an explosion, for binary ``[N, 1, h, w]`` on the CPU."""
    heat = np.zeros(regions.shape, np.float32)
    noise, sizes, flame_seconds = (
        noise_of(seed),
        timeline.levels * timeline.flare,
        timeline.flame_seconds,
    )
    for i in np.flatnonzero(timeline.fire_share * timeline.levels).tolist():
        count, labels = cv2.connectedComponents(close_gaps(regions[i, 0].byte().numpy()))
        explodes = timeline.shares["explosion"][i] / timeline.fire_share[i]
        for label in range(1, count):
            part = labels == label
            across, up, aspect = _coordinates(part)
            seconds = moves * flame_seconds[i]
            flames = _flames(noise, across, up, aspect, sizes[i], seconds)
            size, age = timeline.sound.peak[i] ** 0.5, timeline.sound.age[i] if moves else None
            cloud = _burst(noise, across, up, size, age) if explodes else flames
            distance = cv2.distanceTransform(part.view(np.uint8), cv2.DIST_L2, cv2.DIST_MASK_5)
            rim = (distance - 1) / min(0.11 * part.sum() ** 0.5, 0.6 * distance.max())
            heat[i, 0] += np.minimum(flames + explodes * (cloud - flames), rim).clip(0, 1)
    return torch.from_numpy(heat)


def heat_of_plumes(
    plumes: Tensor, leans: list[float], timeline: Timeline, seed: int, *, moves: bool
) -> Tensor:
    """Break smooth plumes into tongues.

    Args:
        plumes: 1 on what burns and 0 at the tips of its flames, ``[N, 1, h, w]`` on the CPU.
        leans: how far its flames trail to the right, for each unit that they rise.
    """
    noise, size, heat = noise_of(seed), plumes.shape[2:], []
    down, across = np.indices(size) / math.prod(size) ** 0.5 - 0.5
    rim = cv2.distanceTransform(np.pad(np.ones(size, np.uint8), 1), cv2.DIST_L2, 3)[1:-1, 1:-1] - 1
    for plume, lean, seconds in zip(
        plumes[:, 0].numpy(), leans, timeline.flame_seconds, strict=True
    ):
        x, y = across + lean * down, down + RISE * moves * seconds
        body = 1.4 * plume + _TONGUES * np.minimum(8 * plume, 1.5) * noise(11 * x, 3 * y)
        gaps = 0.97 + 0.2 * noise(13 * x + 32, 4 * y)
        heat.append(np.minimum.reduce([body, gaps.clip(0.4), rim / (0.08 * min(size))]))
    return torch.from_numpy(np.stack(heat)).float().clamp(0, 1)[:, None]


def noise_of(seed: int) -> Noise:
    return partial(read_lattice, gaussian(seed, 0, 0, (64, 64)).numpy().T)


def _coordinates(part: np.ndarray) -> tuple[np.ndarray, np.ndarray, float]:
    """Return coordinates from -1 to 1 across a shape and from 0 to 1 up it, and its aspect ratio.

    They come from its moments, which are steadier than its bounds.
    """
    rows, columns = part.nonzero()
    height, width = (12**0.5 * each.std() + 1 for each in (rows, columns))
    y, x = np.indices(part.shape)
    return 2 * (x - columns.mean()) / width, 0.5 + (rows.mean() - y) / height, width / height


def _flames(
    noise: Noise, across: np.ndarray, up: np.ndarray, aspect: float, level: float, seconds: float
) -> np.ndarray:
    # Below a third of its level it also gets narrow. A low and wide fire would be a block.
    across, up = across / level**0.35 / min(1, 3 * level) ** 0.35, up / level**0.65
    tongues = noise(6 * aspect * across, 2.6 * (up - RISE * seconds))
    body = (
        1.45
        - 1.2 * up
        - 0.8 * np.abs(across) ** max(2, aspect)
        + _TONGUES * (0.6 + 1.5 * up.clip(0, 1)) * tongues
    )
    foot = 7 * up - 0.7 * across**2 + 0.15 * noise(5 * aspect * across, 0 * up)
    gaps = 1.15 - 0.5 * up + 0.2 * noise(8 * aspect * across + 32, 3.2 * (up - RISE * seconds))
    return np.minimum.reduce([body, foot + 0.3, gaps.clip(0.45)])


def _burst(
    noise: Noise, across: np.ndarray, up: np.ndarray, size: float, age: float | None
) -> np.ndarray:
    """Return a ball of billows that fly apart, and then rise on a stem. Without an age, it has just reached its size."""
    age = 3 * _BURST if age is None else age
    size, risen = size * (1 - 0.6 * math.exp(-age / _BURST)), -math.expm1(-age / _ASCENT)
    x, y = 0.55 * across / size, (up - 0.08) / size
    heat, numbers = np.zeros_like(x), np.arange(_BILLOWS, dtype=float)[None]
    for number, draw in enumerate(np.tanh(noise(numbers, 7 * numbers))[0]):
        out, angle = (number / _BILLOWS) ** 0.5, _GOLDEN_ANGLE * number
        reach = out * (1 + 0.25 * draw)
        column, row = 0.35 * reach * math.cos(angle), 0.25 + 0.3 * reach * math.sin(angle)
        lift = np.clip(row / 0.22, 0, 1)
        column, row = (
            column * (1 - 0.85 * risen * (1 - lift)),
            row + risen * lift * (0.46 - 0.35 * row),
        )
        away = np.hypot(x - column, y - row) / (0.17 - 0.065 * out - 0.02 * draw + 0.02 * risen)
        heat = np.maximum(heat, np.minimum(1 - 0.3 * out**2 - 0.45 * away**2, 2.5 * (1 - away)))
    puffs = np.abs(noise(16 * x + 20, 16 * (y - 0.35 * risen))) - 0.7
    return np.minimum(heat + _PUFFS * puffs * np.minimum(5 * heat, 1), 12 * y + 0.45 + 0.15 * puffs)
