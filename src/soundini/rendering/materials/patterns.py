"""Fixed lookup tables for shading materials: noise, cracks, veins, and an environment map for reflections.

Tables are ``float32 [C, h, w]``. Tileable tables are *closed*: their first row and column are repeated at the end.
"""

import math
from collections.abc import Iterable
from functools import cache, lru_cache
from itertools import product

import cv2
import numpy as np
from PIL import Image

from soundini.base.seeds import stable_seed

_SIDE = 512  # side of each pattern, in texels
_CRACK_CELLS = 9  # voronoi cells per side of the crack pattern
_LAMPS = ((-0.42, -0.5, 0.2, 0.13, 5), (0.62, -0.22, 0.07, 0.3, 3), (-0.8, 0.2, 0.05, 0.3, 1.5))
"""Lamps of the environment map: x and y of the normal that reflects each lamp, then its width, height and brightness."""
_SURROUND_NORMALS = (-1, -0.6, -0.3, 0.0, 0.1, 0.3, 0.6, 1)
_SURROUND_BRIGHTNESS = (0.55, 0.9, 0.35, 1.1, 0.04, 0.1, 0.5, 0.12)
"""Brightness of the environment map at each of those y components of the normal: sky, a dark horizon, and the ground."""


def channels(*values: float) -> np.ndarray:
    """Return a value for each channel, ``[C, 1, 1]``."""
    return np.array(values, np.float32).reshape(-1, 1, 1)


def _interpolate(table: np.ndarray, positions: np.ndarray) -> np.ndarray:
    """Read a table at columns and rows, ``[2, H, W]``. Beyond the table, its border repeats."""
    values = np.empty((len(table), *positions.shape[1:]), np.float32)
    columns, rows = positions
    for number, plane in enumerate(table):
        cv2.remap(plane, columns, rows, cv2.INTER_LINEAR, values[number], cv2.BORDER_REPLICATE)
    return values


def look_up(table: np.ndarray, positions: np.ndarray) -> np.ndarray:
    """Read a square table at x and y from -1 to 1."""
    return _interpolate(table, (positions + 1) * (table.shape[-1] / 2) - 0.5)


def read_tiled(tile: np.ndarray, uv: np.ndarray) -> np.ndarray:
    """Sample a closed tile with wrap-around, at coordinates in which 1 is one tile."""
    return _interpolate(tile, (uv - np.floor(uv)) * (tile.shape[-1] - 1))


def closed(tile: np.ndarray) -> np.ndarray:
    """Append the first row and column, so that interpolation wraps around from the last texel to the first."""
    return np.pad(tile, ((0, 0), (0, 1), (0, 1)), mode="wrap")


def texels_for(pixels: float) -> int:
    """Return the maximum side in texels at which a tile does not alias when it is shown ``pixels`` wide."""
    step = 2 ** max(0, int(pixels).bit_length() - 5)  # quantised, so later frames hit the cache
    return max(4, step * round(1.2 * pixels / step))


def shrunk(tile: np.ndarray, side: int) -> np.ndarray:
    if side >= tile.shape[-1]:
        return tile
    planes = map(Image.fromarray, tile)
    return np.array([plane.resize((side, side), Image.Resampling.BILINEAR) for plane in planes])


def slopes(field: np.ndarray) -> np.ndarray:
    """Return the central differences of a tileable field in x and y."""
    return np.stack([np.roll(field, -1, axis) - np.roll(field, 1, axis) for axis in (1, 0)]) / 2


def _table(planes: Iterable[np.ndarray]) -> np.ndarray:
    return closed(np.array(list(planes), np.float32))


def _gaussian(number: int, count: int) -> np.ndarray:
    """Reproduce ``torch.randn`` for the seed ``number``. The built-in materials were designed with exactly these patterns."""

    def normal(bits: np.ndarray) -> np.ndarray:
        first, second = (bits.reshape(-1, 2, 8) % 2**24 / 2**24).swapaxes(0, 1)
        radius, angle = np.sqrt(-2 * np.log(1 - first)), math.tau * second
        return np.stack([radius * np.cos(angle), radius * np.sin(angle)], 1).ravel()

    generator = np.random.RandomState(stable_seed(0, number, 0) % 2**32)
    bits = generator.randint(2**32, size=count + 16, dtype=np.uint32)
    draws = normal(bits[: count - count % 16])
    return np.concatenate([draws[: count - 16], normal(bits[count:])]) if count % 16 else draws


def _noise(number: int, lowest: float, highest: float) -> np.ndarray:
    """Return band-pass noise with a standard deviation of 1, seeded by ``number``. Each octave is half as strong as the last."""
    frequency = np.hypot(np.fft.fftfreq(_SIDE)[:, None], np.fft.rfftfreq(_SIDE)) * _SIDE
    gain = np.exp(-((frequency / highest) ** 2)) * frequency**2 / (frequency**4 + lowest**4)
    noise = np.fft.irfft2(np.fft.rfft2(_gaussian(number, _SIDE**2).reshape(_SIDE, _SIDE)) * gain)
    return noise / noise.std()


@lru_cache(maxsize=4)
def clouds(side: int | None = None) -> np.ndarray:
    """Return two channels of noise, coarse and fine, with at most ``side`` texels per side."""
    return _clouds() if side is None else shrunk(_clouds(), side)


@cache
def _clouds() -> np.ndarray:
    return _table([_noise(0, 3, 90), _noise(1, 36, 170)])


@cache
def waves() -> np.ndarray:
    """Return the slope of smooth waves."""
    slope = slopes(_noise(2, 5, 18))
    return _table(slope / slope.std())


@cache
def lines() -> np.ndarray:
    """Return two channels: the distance to the nearest edge of a Voronoi pattern (cracks), and a field whose zeros are veins."""
    positions = np.indices((_SIDE, _SIDE))[::-1] / _SIDE
    bent = _CRACK_CELLS * positions + 0.13 * np.stack([_noise(3, 5, 70), _noise(4, 5, 70)])
    jitter = _gaussian(5, 2 * _CRACK_CELLS**2).reshape(2, _CRACK_CELLS, _CRACK_CELLS)
    seeds = 0.5 + 0.45 * np.tanh(jitter)
    nearest = second = np.full((_SIDE, _SIDE), np.inf)
    for offset in product((-1, 0, 1), repeat=2):
        cell = np.floor(bent).astype(int) + np.reshape(offset, (2, 1, 1))
        column, row = cell % _CRACK_CELLS
        distance = np.hypot(*(cell + seeds[:, row, column] - bent))
        nearest, second = np.minimum(nearest, distance), distance.clip(nearest, second)
    veins = np.sin(math.tau * (3 * positions[0] + 4 * positions[1]) + 2.2 * _noise(6, 1.5, 200))
    return _table([second - nearest, veins])


@cache
def studio() -> np.ndarray:
    """Return the environment map, indexed by a normal's x and y: the brightness of the surroundings, and that of the lamps."""
    x, y = np.meshgrid(*[np.linspace(-1, 1, 96)] * 2)
    around = np.interp(y + 0.12 * np.sin(4 * x + 0.6), _SURROUND_NORMALS, _SURROUND_BRIGHTNESS)
    lamps = sum(
        brightness * np.exp(-((((x - left) / wide) ** 2 + ((y - top) / high) ** 2) ** 1.5))
        for left, top, wide, high, brightness in _LAMPS
    )
    # The lower bound avoids denormal numbers, which are slow.
    return np.array([around, np.maximum(lamps, 1e-6)], np.float32)
