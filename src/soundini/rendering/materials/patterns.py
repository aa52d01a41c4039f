"""Fixed patterns that a shader lays on things: noise, the borders of cells, veins, and the lights of a studio.

Tables are ``float32 [C, h, w]``. Those that repeat are closed: their first row and column stand again at the end.
"""

import math
from collections.abc import Iterable
from functools import cache, lru_cache
from itertools import product

import cv2
import numpy as np
from PIL import Image

from soundini.base.seeds import stable_seed

SIDE = 512
CELLS = 9
"""Number of cells along a side of the pattern of cracks."""
LAMPS = ((-0.42, -0.5, 0.2, 0.13, 5.0), (0.62, -0.22, 0.07, 0.3, 3.0), (-0.8, 0.2, 0.05, 0.3, 1.5))
"""Lamps that a mirror shows: x and y of the normal that faces each, its width and height, and its brightness."""
HORIZON = (
    (-1, 0.55),
    (-0.6, 0.9),
    (-0.3, 0.35),
    (0.0, 1.1),
    (0.1, 0.04),
    (0.3, 0.1),
    (0.6, 0.5),
    (1, 0.12),
)
"""Brightness of what a mirror shows, by the y of its normal: sky, a dark horizon, and the ground."""


def channels(*values: float) -> np.ndarray:
    """Return a value for each channel, ``[C, 1, 1]``."""
    return np.array(values, np.float32).reshape(-1, 1, 1)


def interpolated(table: np.ndarray, at: np.ndarray) -> np.ndarray:
    """Read a table at columns and rows, ``[2, H, W]``. Beyond it, its border goes on."""
    values = np.empty((len(table), *at.shape[1:]), np.float32)
    for number, plane in enumerate(table):
        cv2.remap(plane, at[0], at[1], cv2.INTER_LINEAR, values[number], cv2.BORDER_REPLICATE)
    return values


def look_up(table: np.ndarray, at: np.ndarray) -> np.ndarray:
    """Read a square table at x and y from -1 to 1."""
    return interpolated(table, (at + 1) * (table.shape[-1] / 2) - 0.5)


def wrapped(tile: np.ndarray, uv: np.ndarray) -> np.ndarray:
    """Read a closed tile at positions in tiles."""
    return interpolated(tile, (uv - np.floor(uv)) * (tile.shape[-1] - 1))


def closed(tile: np.ndarray) -> np.ndarray:
    """Add a row and a column, so that the last texel is interpolated with the first."""
    return np.pad(tile, ((0, 0), (0, 1), (0, 1)), mode="wrap")


def texels_for(pixels: float) -> int:
    """Return the most texels of a tile that do not glitter when it is shown at some pixels a side."""
    step = 2 ** max(0, int(pixels).bit_length() - 5)  # so that the next frames find the same table
    return max(4, step * round(1.2 * pixels / step))


def shrunk(tile: np.ndarray, side: int) -> np.ndarray:
    if side >= tile.shape[-1]:
        return tile
    planes = map(Image.fromarray, tile)
    return np.array([plane.resize((side, side), Image.Resampling.BILINEAR) for plane in planes])


def slopes(field: np.ndarray) -> np.ndarray:
    """Return the differences of a field that repeats, to the right and downwards."""
    return np.stack([np.roll(field, -1, axis) - np.roll(field, 1, axis) for axis in (1, 0)]) / 2


def _table(planes: Iterable[np.ndarray]) -> np.ndarray:
    return closed(np.array(list(planes), np.float32))


def _gaussian(number: int, count: int) -> np.ndarray:
    """Draw the numbers that ``torch.randn`` draws. The ready materials were designed with the patterns that these give."""

    def normal(bits: np.ndarray) -> np.ndarray:
        first, second = (bits.reshape(-1, 2, 8) % 2**24 / 2**24).swapaxes(0, 1)
        radius, angle = np.sqrt(-2 * np.log(1 - first)), math.tau * second
        return np.stack([radius * np.cos(angle), radius * np.sin(angle)], 1).ravel()

    generator = np.random.RandomState(stable_seed(0, number, 0) % 2**32)
    bits = generator.randint(2**32, size=count + 16, dtype=np.uint32)
    whole = normal(bits[: count - count % 16])
    return np.concatenate([whole[: count - 16], normal(bits[count:])]) if count % 16 else whole


def _noise(number: int, lowest: float, highest: float) -> np.ndarray:
    """Make noise of unit deviation between two frequencies. Each octave is half as strong."""
    frequency = np.hypot(np.fft.fftfreq(SIDE)[:, None], np.fft.rfftfreq(SIDE)) * SIDE
    gain = np.exp(-((frequency / highest) ** 2)) * frequency**2 / (frequency**4 + lowest**4)
    noise = np.fft.irfft2(np.fft.rfft2(_gaussian(number, SIDE**2).reshape(SIDE, SIDE)) * gain)
    return noise / noise.std()


@lru_cache(maxsize=4)
def clouds(side: int | None = None) -> np.ndarray:
    """Return rough noise and fine noise, with at most so many texels a side."""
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
    """Return the distance to the nearest crack in cells, and a field whose zeros are veins."""
    place = np.indices((SIDE, SIDE))[::-1] / SIDE
    bent = CELLS * place + 0.13 * np.stack([_noise(3, 5, 70), _noise(4, 5, 70)])
    seeds = 0.5 + 0.45 * np.tanh(_gaussian(5, 2 * CELLS**2)).reshape(2, CELLS, CELLS)
    nearest = second = np.full((SIDE, SIDE), np.inf)
    for offset in product((-1, 0, 1), repeat=2):
        cell = np.floor(bent).astype(int) + np.reshape(offset, (2, 1, 1))
        distance = np.hypot(*(cell + seeds[:, cell[1] % CELLS, cell[0] % CELLS] - bent))
        nearest, second = np.minimum(nearest, distance), distance.clip(nearest, second)
    veins = np.sin(math.tau * (3 * place[0] + 4 * place[1]) + 2.2 * _noise(6, 1.5, 200))
    return _table([second - nearest, veins])


@cache
def studio() -> np.ndarray:
    """Return the brightness of the surroundings and that of the lamps, by the x and y of a mirror's normal."""
    x, y = np.meshgrid(*[np.linspace(-1, 1, 96)] * 2)
    around = np.interp(y + 0.12 * np.sin(4 * x + 0.6), *np.transpose(HORIZON))
    lamps = sum(
        brightness * np.exp(-((((x - left) / wide) ** 2 + ((y - top) / high) ** 2) ** 1.5))
        for left, top, wide, high, brightness in LAMPS
    )
    # The floor keeps out denormal numbers, which are slow.
    return np.array([around, np.maximum(lamps, 1e-6)], np.float32)
