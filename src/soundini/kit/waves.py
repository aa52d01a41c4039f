"""The surface of water: waves that travel like real ones, foam on them, and the light that they focus on what is below.

Each is a square tile that repeats without seams, ``[TILE, TILE, ...]``. :func:`project_tile` repeats it over a level surface.
"""

from __future__ import annotations

from copy import copy
from functools import lru_cache

import cv2
import numpy as np

from soundini.kit.pixels import blur, wrap
from soundini.kit.scene import Draws, Scene

TILE = 256

FOCAL_LENGTH = 1.5
"""Heights of the picture."""

MAX_TURN = 0.3
"""Distance that the vanishing point can have from the middle, in picture widths."""

FARTHEST = 0.02
"""Nearness at the horizon, and of everything above it."""

FOAM_HOLES = (90, 700)
"""Large and small holes of the foam in a tile."""

LIGHT_BEND = 9.0
"""Places of the tile by which waves bend light aside on its way down."""

_LEVELS = 5
"""Sizes of a tile. Each has a quarter of the rows and half of the columns of the one before, for what is farther away."""


@lru_cache(maxsize=8)
def _spectrum(seed: int, length: float) -> tuple[np.ndarray, ...]:
    """Return the spectrum of a wind sea in a tile of ``length`` metres, for a real inverse FFT.

    Returns:
        strengths of the waves that travel one way and the other, their angular speeds, and wave numbers down and right.
    """
    numbers = (2 * np.pi * TILE / length * np.fft.fftfreq(TILE)).astype(np.float32)
    down, right = np.meshgrid(numbers, numbers, indexing="ij")
    k = np.hypot(down, right)
    k[0, 0] = 1
    longest = 2 * np.pi * 5 / length
    strength = np.exp(-0.5 * (longest / k) ** 2 - (k * length / 500) ** 2) / k**2.2
    strength *= np.where(down > 0, 0.25 + (down / k) ** 2, 0.1)  # most come towards the camera
    strength[0, 0] = 0
    rng = Draws(seed, "wind sea").rng
    waves = strength * (rng.normal(size=k.shape) + 1j * rng.normal(size=k.shape))
    waves /= np.sqrt((np.abs(k * waves) ** 2).sum()) / TILE**2
    opposite = np.roll(waves[::-1, ::-1], 1, (0, 1)).conj()
    half = slice(None), slice(0, TILE // 2 + 1)
    there = (waves[half] / 2).astype(np.complex64)
    back = (opposite[half] / 2).astype(np.complex64)
    return there, back, np.sqrt(9.8 * k[half]), down[half], np.abs(right[half])


def waves(seed: int, time: float, length: float = 12.0) -> np.ndarray:
    """Return the height of waves, and how steeply they rise downwards and to the right in the tile.

    Args:
        length: of the tile, metres. Longer waves are faster.

    Shape:
        returns ``[TILE, TILE, 3]``: height with a deviation of about 1, slopes of about 0.7.
    """
    there, back, speed, down, right = _spectrum(seed, length)
    # In double precision, so that the phase stays exact late in a video.
    phase = np.remainder(speed.astype(np.float64) * time, 2 * np.pi).astype(np.float32)
    turn = np.cos(phase) + 1j * np.sin(phase)
    spectrum = there * turn + back * turn.conj()
    height = np.fft.irfft2(spectrum)
    spectrum *= 1j
    slopes = [np.fft.irfft2(number * spectrum) for number in (down, right)]
    return np.dstack([height / max(float(height.std()), 1e-6), *slopes]).astype(np.float32)


def caustics(seed: int, time: float) -> np.ndarray:
    """Return the net of light below waves: ``[TILE, TILE]``, 1 on average."""
    slopes = waves(seed, time, 6.0)[..., 1:]
    slopes = _soft(np.ascontiguousarray(slopes), 4.0)
    rows = np.arange(TILE, dtype=np.float32)
    bend = LIGHT_BEND / float(slopes.std())
    y = bend * slopes[..., 0] + rows[:, None]
    x = bend * slopes[..., 1] + rows
    top = np.floor(y)
    left = np.floor(x)
    y -= top
    x -= left
    top = top.astype(np.int32)
    left = left.astype(np.int32)
    net = np.zeros(TILE * TILE)
    for down, high in ((0, 1 - y), (1, y)):
        row = (top + down) % TILE * TILE
        for right, wide in ((0, 1 - x), (1, x)):
            place = row + (left + right) % TILE
            net += np.bincount(place.ravel(), (high * wide).ravel(), TILE * TILE)
    return _soft(net.reshape(TILE, TILE).astype(np.float32), 0.8)


@lru_cache(maxsize=8)
def foam_texture(seed: int) -> np.ndarray:
    """Return a net of foam with holes of many sizes: ``[TILE, TILE]``, evenly spread from 0 to 1 where it is thickest."""
    rng = Draws(seed, "lace").rng

    def noise(sigma: float) -> np.ndarray:
        field = _soft(rng.standard_normal((TILE, TILE), np.float32), sigma)
        return field / field.std()

    thick = 0.2 * noise(10) + 0.16 * noise(3) + 0.16 * noise(0.7)
    for holes in FOAM_HOLES:
        full = np.ones((TILE, TILE), np.uint8)
        full[tuple(rng.integers(0, TILE, (2, holes)))] = 0
        _, cells = cv2.distanceTransformWithLabels(np.tile(full, (3, 3)), cv2.DIST_L2, 5)
        walls = cv2.Laplacian(cells.astype(np.float32), -1)[TILE:-TILE, TILE:-TILE] != 0
        net = _soft(walls.astype(np.float32), 14 / holes**0.5)
        y, x = (at + 3 * noise(8) + noise(2) for at in np.indices(net.shape, np.float32))
        thick += (
            3 * holes**-0.3 * cv2.remap(net, x, y, cv2.INTER_LINEAR, borderMode=cv2.BORDER_WRAP)
        )
    ranks = thick.argsort(None).argsort().reshape(thick.shape)
    return (ranks / ranks.size).astype(np.float32)


def upright_foam(scene: Scene, rows: np.ndarray, columns: np.ndarray) -> np.ndarray:
    """Read :func:`foam_texture` at rows and columns of the picture, for foam that faces the camera."""
    x = wrap(columns / scene.unit, TILE)
    y = wrap(rows / scene.unit, TILE)
    return cv2.remap(foam_texture(scene.seed), x, y, cv2.INTER_LINEAR, borderMode=cv2.BORDER_WRAP)


def _soft(tile: np.ndarray, sigma: float) -> np.ndarray:
    """Blur a tile across its seams."""
    margin = int(4 * sigma) + 1
    padded = cv2.copyMakeBorder(tile, margin, margin, margin, margin, cv2.BORDER_WRAP)
    return blur(padded, sigma)[margin:-margin, margin:-margin]


def nearness(scene: Scene) -> np.ndarray:
    """Return the size of things on the ground at each row, relative to the lowest row: ``[H]``, nearly 0 from the horizon up.

    The horizon is at the height of the camera, which is above the row where the ground comes into sight.
    """
    height = scene.size[0]
    horizon = vanishing_row(scene.layout.horizon + scene.moment.camera[1] / height)
    return nearness_below(horizon * height, height)


def vanishing_row(horizon: float) -> float:
    """Return the row of the vanishing point for ground that begins at a row, both in picture heights."""
    return min(max(horizon - 0.04, 0.0), 0.6)


def vanishing_shift(camera: float, width: float) -> float:
    """Return how far the vanishing point follows a shift of the scene to the right. It never leaves the picture."""
    return MAX_TURN * width * float(np.tanh(camera / (MAX_TURN * width)))


def nearness_below(horizon: float, height: int) -> np.ndarray:
    """Return :func:`nearness` for a given horizon."""
    rows = np.arange(height, dtype=np.float32)
    return np.clip((rows - horizon) / (height - horizon), FARTHEST, 1).astype(np.float32)


class Plane:
    """A level surface in perspective, which stays with the scene when the camera moves.

    Args:
        near: :func:`nearness` of each row that is drawn.
        step: pixels from one column that is drawn to the next.

    Attributes:
        away: distance of each row beyond the lowest one, in pixels of the lowest row, like all lengths on the plane: ``[R]``.
        across: how far to the right each place is: ``[R, W]``.
        middle: how far away tiles begin at each place, if not at the lowest row: ``[R, W]``.
        slid: how far the camera has left what was in the middle behind.
        advanced: how far it has come forwards. ``away`` includes it.
    """

    def __init__(self, scene: Scene, near: np.ndarray, step: int = 1) -> None:
        height, width = scene.size
        camera = scene.moment.camera[0]
        # A camera that turns moves near and far things alike.
        turned = vanishing_shift(camera, width)
        right, forwards = (0.0, 0.0) if scene.has_region else scene.layout.drift
        self.near = near
        self.step = step
        self.slid = camera - turned - right * height
        self.advanced = forwards * height
        self.focal_length = np.float32(FOCAL_LENGTH * height)
        self.away = (self.focal_length * (1 / near - 1) + self.advanced).astype(np.float32)
        self.middle: np.ndarray | None = None
        columns = np.arange(0, width, step, dtype=np.float32) - np.float32(width / 2 + turned)
        self.across = columns / near[:, None].astype(np.float32) - np.float32(self.slid)

    def project(self, away: np.ndarray, across: np.ndarray) -> tuple[np.ndarray, ...]:
        """Return the row of the plane, the column of the picture and the nearness of places on the plane."""
        near = self.focal_length / np.maximum(self.focal_length + away - self.advanced, 1)
        last = self.near[-1]
        rows = len(self.near) - 1 + (near - last) / (last - self.near[-2])
        first_column = (self.across[-1, 0] + self.slid) * last
        return rows, (across + self.slid) * near - first_column, near

    def seen_at(self, rows: np.ndarray) -> Plane:
        """Return the places that pixels show if each shows another row of the plane: ``[r, w]``."""
        count = len(rows)
        # Nearness is linear below the horizon.
        last = self.near[-1]
        near = (rows - np.float32(len(self.near) - 1)) * (last - self.near[-2])
        near += last
        np.maximum(near, FARTHEST, out=near)
        own_near = self.near[:count, None]
        seen = copy(self)
        seen.near = self.near[:count]
        seen.away = self.away[:count]
        seen.across = (self.across[:count] + np.float32(self.slid)) * (own_near / near)
        seen.across -= np.float32(self.slid)
        seen.middle = self.focal_length * (1 / own_near - 1 / near)
        return seen


def project_tile(
    tile: np.ndarray,
    plane: Plane,
    length: tuple[float, float],
    moved: tuple[float, float] = (0.0, 0.0),
) -> np.ndarray:
    """Repeat a tile over a plane. Far away it is blurred, so that nothing is finer than a pixel.

    Args:
        length: of the tile, away from the camera and to the right.
        moved: how far it has moved, to the right and towards the camera.

    Shape:
        ``tile``: ``[TILE, TILE, ...]``; returns ``[R, W, ...]``.
    """
    away = (plane.away + float(moved[1])) * (TILE / length[0])
    right = (plane.across - np.float32(moved[0])) * np.float32(TILE / length[1])
    rows_per_pixel = np.abs(np.gradient(away))
    columns_per_pixel = plane.step**0.5 * TILE / length[1] / plane.near
    level = np.maximum(np.log2(rows_per_pixel + 1e-6) / 2, np.log2(columns_per_pixel))
    level = np.clip(level, 0, _LEVELS - 1)
    seen = np.zeros((*right.shape, *tile.shape[2:]), np.float32)
    for k in range(_LEVELS):
        # Sizes are mixed in a third of the rows alone, which saves a third of the work.
        share = np.clip(2 - 3 * np.abs(level - k), 0, 1).astype(np.float32)
        rows = np.flatnonzero(share)
        if not len(rows):
            continue
        part = slice(rows[0], rows[-1] + 1)
        high = TILE // 4**k
        wide = TILE // 2**k
        small = cv2.resize(tile, (wide, high), interpolation=cv2.INTER_AREA) if k else tile
        if plane.middle is None:
            y = np.broadcast_to(wrap(away[part] / 4**k, high)[:, None], right[part].shape)
        else:
            y = away[part, None] - plane.middle[part] * np.float32(TILE / length[0])
            y = wrap(y / np.float32(4**k), high)
        x = wrap(right[part] / 2**k, wide)
        read = cv2.remap(small, x, y, cv2.INTER_LINEAR, borderMode=cv2.BORDER_WRAP)
        read *= share[part].reshape(-1, *[1] * (read.ndim - 1))
        seen[part] += read
    return seen
