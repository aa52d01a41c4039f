"""The fine shape of smoke and fireballs: round heads upon heads, as a tile that repeats."""

from functools import cache

import cv2
import numpy as np

from soundini.base.pixels import read, wrap

TILE = 512
HEADS = (46, 21, 10, 5)  # distances between heads of each size, pixels
WOBBLE = 1.0  # deviation by which they are bent out of shape, pixels


def heads_at(rows: np.ndarray, columns: np.ndarray) -> np.ndarray:
    """Return :func:`heads` at whole rows ``[R]`` and columns ``[W]``: ``[5, R, W]``."""
    return heads().take(rows % TILE, 1).take(columns % TILE, 2)


def read_heads(rows: np.ndarray, columns: np.ndarray, *fields: int) -> list[np.ndarray]:
    """Interpolate some fields of :func:`heads` at any rows and columns."""
    rows, columns = wrap(rows, TILE), wrap(columns, TILE)
    return [read(heads()[each], rows, columns, tiled=True) for each in fields]


@cache
def heads() -> np.ndarray:
    """Return the tile as five fields.

    They are the height of the heads, the light from above on them and wisps of soot, each around 0 with a deviation of 1, and
    the slopes of the heads down and right.
    """
    rng = np.random.default_rng(0)
    height = np.zeros((TILE, TILE), np.float32)
    for apart in HEADS:
        free = np.ones((TILE, TILE), np.uint8)
        free[tuple(rng.integers(0, TILE, (2, (TILE // apart) ** 2)))] = 0
        far = cv2.distanceTransform(np.pad(free, apart, "wrap"), cv2.DIST_L2, 5)
        height -= apart**0.8 * np.tanh(np.square(far[apart:-apart, apart:-apart] / apart))
    rows, columns = (each + WOBBLE * _wisps(rng) for each in np.indices(height.shape, np.float32))
    height = read(height, rows, columns, tiled=True)
    down, right = (np.roll(height, -1, axis) - np.roll(height, 1, axis) for axis in (0, 1))
    return np.stack([_standard(height), _standard(down + 0.5 * right), _wisps(rng), down, right])


def _wisps(rng: np.random.Generator) -> np.ndarray:
    waves = np.hypot(np.fft.fftfreq(TILE)[:, None], np.fft.rfftfreq(TILE))
    noise = np.fft.rfft2(rng.standard_normal((TILE, TILE)))
    return _standard(np.fft.irfft2(noise * (waves + 1 / HEADS[0]) ** -1.7))


def _standard(field: np.ndarray) -> np.ndarray:
    return ((field - field.mean()) / field.std()).astype(np.float32)
