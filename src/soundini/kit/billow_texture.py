"""A seamless texture of round billows at several scales, like a cauliflower.

Smoke, dust, storm clouds and fireballs add it to their coarse shapes as fine detail.
"""

from functools import cache

import cv2
import numpy as np

from soundini.base.pixels import read, wrap

BILLOW_TILE = 512  # pixels along each side
BILLOW_SPACINGS = (46, 21, 10, 5)  # pixels between neighbouring billows, at each scale
DISTORTION_PIXELS = 1.0  # standard deviation of the warp that makes billows irregular


def take_billows(rows: np.ndarray, columns: np.ndarray) -> np.ndarray:
    """Return all channels of the texture at integer rows ``[R]`` and columns ``[W]``: ``[5, R, W]``."""
    return _billow_texture().take(rows % BILLOW_TILE, 1).take(columns % BILLOW_TILE, 2)


def read_billows(rows: np.ndarray, columns: np.ndarray, *fields: int) -> list[np.ndarray]:
    """Interpolate the channels with the indices ``fields`` at fractional rows and columns."""
    rows, columns = wrap(rows, BILLOW_TILE), wrap(columns, BILLOW_TILE)
    return [read(_billow_texture()[each], rows, columns, tiled=True) for each in fields]


@cache
def _billow_texture() -> np.ndarray:
    """Generate the texture, which has five channels.

    0 is the height of the billows, 1 the light from above on them, and 2 wisps of soot. These three have a mean of 0 and a
    standard deviation of 1. Channels 3 and 4 are the slopes of the height, down and right.
    """
    rng = np.random.default_rng(0)
    height = np.zeros((BILLOW_TILE, BILLOW_TILE), np.float32)
    for spacing in BILLOW_SPACINGS:
        is_empty = np.ones((BILLOW_TILE, BILLOW_TILE), np.uint8)
        is_empty[tuple(rng.integers(0, BILLOW_TILE, (2, (BILLOW_TILE // spacing) ** 2)))] = 0
        distance = cv2.distanceTransform(np.pad(is_empty, spacing, "wrap"), cv2.DIST_L2, 5)
        distance = distance[spacing:-spacing, spacing:-spacing]
        height -= spacing**0.8 * np.tanh(np.square(distance / spacing))
    grid = np.indices(height.shape, np.float32)
    rows, columns = (each + DISTORTION_PIXELS * _fractal_noise(rng) for each in grid)
    height = read(height, rows, columns, tiled=True)
    down, right = (np.roll(height, -1, axis) - np.roll(height, 1, axis) for axis in (0, 1))
    light = _standardize(down + 0.5 * right)
    return np.stack([_standardize(height), light, _fractal_noise(rng), down, right])


def _fractal_noise(rng: np.random.Generator) -> np.ndarray:
    frequencies = np.hypot(np.fft.fftfreq(BILLOW_TILE)[:, None], np.fft.rfftfreq(BILLOW_TILE))
    noise = np.fft.rfft2(rng.standard_normal((BILLOW_TILE, BILLOW_TILE)))
    return _standardize(np.fft.irfft2(noise * (frequencies + 1 / BILLOW_SPACINGS[0]) ** -1.7))


def _standardize(field: np.ndarray) -> np.ndarray:
    return ((field - field.mean()) / field.std()).astype(np.float32)
