"""Seamless square textures for water: waves, foam, and the caustics that waves throw on the ground.

The waves are a sum of sines with the spectrum and the speeds of a real sea, evaluated by an FFT. :func:`project_tile` repeats
any of these tiles over the ground in perspective, with mipmaps.
"""

from collections.abc import Sequence
from functools import lru_cache

import cv2
import numpy as np

from soundini.base.pixels import blur, read, wrap
from soundini.base.resize import shrink
from soundini.base.seeds import Draws
from soundini.kit.ground import Plane

TILE = 256  # pixels along each side
FOAM_HOLE_COUNTS = (90, 700)  # numbers of large and of small holes per tile
REFRACTION_PIXELS = 9.0  # standard deviation of the light's deflection by waves, for caustics
MIP_LEVELS = 5  # each has a quarter of the rows and half of the columns of the one before


@lru_cache(maxsize=8)
def _spectrum(seed: int, length: float) -> tuple[np.ndarray, ...]:
    """Return the spectrum of a wind sea in a tile of ``length`` metres, for a real inverse FFT.

    Returns:
        The amplitudes of the forward and backward waves, their angular frequencies, and the wave numbers down and right.
    """
    wave_numbers = (2 * np.pi * TILE / length * np.fft.fftfreq(TILE)).astype(np.float32)
    down, right = np.meshgrid(wave_numbers, wave_numbers, indexing="ij")
    k = np.hypot(down, right)
    k[0, 0] = 1
    longest = 2 * np.pi * 5 / length
    strength = np.exp(-0.5 * (longest / k) ** 2 - (k * length / 500) ** 2) / k**2.2
    strength *= np.where(down > 0, 0.25 + (down / k) ** 2, 0.1)  # most come towards the camera
    strength[0, 0] = 0
    rng = Draws(seed, "wind sea").rng
    amplitudes = strength * (rng.normal(size=k.shape) + 1j * rng.normal(size=k.shape))
    amplitudes /= np.sqrt((np.abs(k * amplitudes) ** 2).sum()) / TILE**2
    opposite = np.roll(amplitudes[::-1, ::-1], 1, (0, 1)).conj()
    half = slice(None), slice(0, TILE // 2 + 1)
    forward = (amplitudes[half] / 2).astype(np.complex64)
    backward = (opposite[half] / 2).astype(np.complex64)
    return forward, backward, np.sqrt(9.8 * k[half]), down[half], np.abs(right[half])


def wave_tile(seed: int, time: float, length: float = 12.0) -> np.ndarray:
    """Return the height of waves at a time, and their slopes down and to the right.

    Args:
        length: the tile's side in metres. Longer waves are faster.

    Shape:
        returns ``[3, TILE, TILE]``: the standard deviation is about 1 for the height, and 0.7 for the slopes.
    """
    forward, backward, speed, down, right = _spectrum(seed, length)
    # In double precision, so that the phase stays exact late in a video.
    phase = wrap(speed.astype(np.float64) * time, 2 * np.pi)
    rotation = np.cos(phase) + 1j * np.sin(phase)
    spectrum = forward * rotation + backward * rotation.conj()
    fields = (np.fft.irfft2(factor * spectrum) for factor in (1, 1j * down, 1j * right))
    height, *slopes = (np.asarray(field, np.float32) for field in fields)
    return np.stack([height / max(float(height.std()), 1e-6), *slopes])


def caustics(seed: int, time: float) -> np.ndarray:
    """Return the pattern of light below waves: ``[TILE, TILE]``, 1 on average."""
    slopes = np.stack([_blur_tile(each, 4.0) for each in wave_tile(seed, time, 6.0)[1:]])
    rows = np.arange(TILE, dtype=np.float32)
    bend = REFRACTION_PIXELS / float(slopes.std())
    y = bend * slopes[0] + rows[:, None]
    x = bend * slopes[1] + rows
    # Splat each refracted ray onto the four pixels around the point where it lands.
    top = np.floor(y)
    left = np.floor(x)
    y -= top
    x -= left
    top = top.astype(np.int32)
    left = left.astype(np.int32)
    light = np.zeros(TILE * TILE)
    for down, row_weight in ((0, 1 - y), (1, y)):
        row = (top + down) % TILE * TILE
        for right, column_weight in ((0, 1 - x), (1, x)):
            index = row + (left + right) % TILE
            light += np.bincount(index.ravel(), (row_weight * column_weight).ravel(), TILE * TILE)
    return _blur_tile(light.reshape(TILE, TILE).astype(np.float32), 0.8)


@lru_cache(maxsize=8)
def foam_texture(seed: int) -> np.ndarray:
    """Return a net of foam with holes of many sizes, ``[TILE, TILE]``. Its thickness is evenly distributed from 0 to 1."""
    rng = Draws(seed, "lace").rng

    def noise(sigma: float) -> np.ndarray:
        field = _blur_tile(rng.standard_normal((TILE, TILE), np.float32), sigma)
        return field / field.std()

    thickness = 0.2 * noise(10) + 0.16 * noise(3) + 0.16 * noise(0.7)
    for holes in FOAM_HOLE_COUNTS:
        is_empty = np.ones((TILE, TILE), np.uint8)
        is_empty[tuple(rng.integers(0, TILE, (2, holes)))] = 0
        # The foam gathers on the walls of Voronoi cells.
        _, cells = cv2.distanceTransformWithLabels(np.tile(is_empty, (3, 3)), cv2.DIST_L2, 5)
        walls = cv2.Laplacian(cells.astype(np.float32), -1)[TILE:-TILE, TILE:-TILE] != 0
        net = _blur_tile(walls.astype(np.float32), 14 / holes**0.5)
        y, x = (at + 3 * noise(8) + noise(2) for at in np.indices(net.shape, np.float32))
        thickness += 3 * holes**-0.3 * read(net, y, x, tiled=True)
    ranks = thickness.argsort(None).argsort().reshape(thickness.shape)
    return (ranks / ranks.size).astype(np.float32)


def _blur_tile(tile: np.ndarray, sigma: float) -> np.ndarray:
    """Blur a tile across its seams."""
    margin = int(4 * sigma) + 1
    padded = cv2.copyMakeBorder(tile, margin, margin, margin, margin, cv2.BORDER_WRAP)
    return blur(padded, sigma)[margin:-margin, margin:-margin]


def project_tile(
    tile: np.ndarray,
    plane: Plane,
    length: tuple[float, float],
    moved: tuple[float, float] = (0.0, 0.0),
) -> np.ndarray:
    """Repeat a tile over a plane. Far away it is blurred, so that nothing is finer than a pixel.

    Args:
        length: the tile's depth and width on the plane.
        moved: how far the tile has moved, to the right and towards the camera.

    Shape:
        ``tile``: ``[..., TILE, TILE]``; returns ``[..., R, W]``.
    """
    away = (plane.away + float(moved[1])) * (TILE / length[0])
    rows_per_pixel = np.abs(np.gradient(away))
    columns_per_pixel = plane.step**0.5 * TILE / length[1] / plane.near
    level = np.maximum(np.log2(rows_per_pixel + 1e-6) / 2, np.log2(columns_per_pixel))
    level = np.clip(level, 0, MIP_LEVELS - 1)
    fields = tile.reshape(-1, TILE, TILE)
    packed = pack_channels(fields)
    projected = np.zeros((len(fields), *plane.across.shape), np.float32)
    # Two mipmaps are mixed in only a third of the rows, which saves a third of the work.
    weights = np.clip(2 - 3 * np.abs(level - np.arange(MIP_LEVELS)[:, None]), 0, 1)
    for k, weight in enumerate(weights.astype(np.float32)):
        rows = np.flatnonzero(weight)
        if not len(rows):
            continue
        part = slice(rows[0], rows[-1] + 1)
        mip_height = TILE // 4**k
        mip_width = TILE // 2**k
        packed = shrink(packed, (mip_width, mip_height))
        x = _wrap_to_tile(plane.across[part] - np.float32(moved[0]), length[1], mip_width)
        y = plane.away[part, None] + np.float32(moved[1])
        y = y if plane.away_offset is None else y - plane.away_offset[part]
        y = _wrap_to_tile(y, length[0], mip_height)
        # Pad the tile, because OpenCV is much slower when it interpolates across a border.
        padded = cv2.copyMakeBorder(packed, 0, 2, 0, 2, cv2.BORDER_WRAP)
        values = read(padded, np.broadcast_to(y, x.shape), x)
        for channel, total in enumerate(projected[:, part]):
            total += cv2.extractChannel(values, channel) * weight[part, None]
    return projected.reshape(*tile.shape[:-2], *plane.across.shape)


def pack_channels(fields: Sequence[np.ndarray] | np.ndarray) -> np.ndarray:
    """Interleave up to four fields. OpenCV reads four channels as fast as one, and much faster than two or three."""
    return fields[0] if len(fields) == 1 else cv2.merge([*fields, *fields][:4])


def _wrap_to_tile(distances: np.ndarray, length: float, pixels: int) -> np.ndarray:
    """Convert distances on the plane, in place, to pixel coordinates in a tile that repeats every ``length``."""
    distances *= 1 / length
    distances -= np.floor(distances)
    distances *= pixels
    return distances
