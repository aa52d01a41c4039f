"""Lay a texture as tiles on a plane, inside a region of a frame."""

from __future__ import annotations

import math
from collections.abc import Iterator
from dataclasses import dataclass
from functools import lru_cache

import cv2
import numpy as np

from soundini.base.pixels import blend, lerp, patches, read, scale
from soundini.base.resize import shrink
from soundini.materials.looks import Flowing
from soundini.materials.patterns import sigmoid
from soundini.materials.plane import TiledPlane
from soundini.materials.texture import averaged, doubled

COARSE_SIDE = 96
"""Longer side in pixels of the grid on which smooth fields are computed."""
NEAREST_TO_HORIZON = 0.15
"""Smallest scale of a plane, as a fraction of its largest. Beyond it the material no longer shrinks."""
PATCHES = ((0.9, 0.37, 0.13), (0.8, -0.11, 0.43), (0.5, 0.61, -0.47), (0.4, 0.59, 0.73))
"""Waves whose sum divides a surface into patches, so that the tiles do not repeat: amplitude, and two frequencies in tiles."""
PATCH_SHIFT = (0.755, 0.57)
"""Shift of the material from one patch to the next, in tiles."""
DETAIL_SCALE = 2
DETAIL = 0.45
"""Times by which the second layer of a material is finer than the first, and its largest weight."""
RIPPLES = ((1.0, 1.3, 3.1, 1.0), (0.3, -4.3, 6.7, 1.7), (1.0, 2.3, -1.9, 0.8), (0.3, 5.9, 4.7, 1.3))
"""Waves that stir a moving material: amplitude, two frequencies in tiles, and one in time. Half of them act on each axis."""
SOFTNESS = 0.6
"""Fraction of the strength's range over which one texel goes from bare to covered."""
SPILL = 0.22
"""Distance over which light spills from a region, as a fraction of the frame's longer side."""
RADIANCE = 0.73
"""How much the light of a material changes its surroundings, 0 to 1."""
LIGHT_RANGE = (0.4, 1.5)
"""Least and largest factor by which a material changes the light around it."""


@dataclass(frozen=True, eq=False)
class Tile:
    """A texture as it lies on a plane. Its tables are ``[side, side, C]``.

    Args:
        sharp: red, green and blue in [0, 1], and the order in which texels are covered, 1 first and 0 last.
        blurred: the colours for places that are far away.
        fine: the ratio of the two in brightness, less 1.
        light: the colour of the light that it gives off, in which its bright texels count most.
    """

    sharp: np.ndarray
    blurred: np.ndarray
    fine: np.ndarray
    light: np.ndarray

    @classmethod
    def of(cls, colours: np.ndarray) -> Tile:
        """Make the tables of a picture that repeats without a seam, ``[3, side, side]`` in [0, 1]."""
        blurred = doubled(doubled(averaged(colours, 4)))
        brightness = blurred.mean(0)
        order = sigmoid(1.7 * (brightness - brightness.mean()) / (brightness.std() + 1e-4))
        fine = (colours.mean(0) + 0.1) / (brightness + 0.1) - 1
        light = np.cbrt((blurred**3).mean((1, 2)))
        return cls(np.dstack([*colours, order]), np.dstack([*blurred]), fine, light)

    def towards(self, other: Tile, share: float) -> Tile:
        ours, theirs = vars(self), vars(other)
        return Tile(**{name: lerp(ours[name], theirs[name], share) for name in ours})


def tiled(
    source: np.ndarray,
    mask: np.ndarray,
    tile: Tile,
    plane: TiledPlane,
    flowing: Flowing,
    strength: float,
    *,
    spills: bool,
    exposure: float,
) -> np.ndarray:
    """Return a frame with a tile inside a mask.

    Args:
        strength: 0 to 1. A weaker material covers less of the region, beginning with its bright texels.
        spills: whether its light falls outside the mask.
        exposure: factor on its colours, by the light of the scene.
    """
    height, width = mask.shape
    facing = plane.orientation
    step, grid = _coarse_grid(mask)
    weights = shrink(mask, (grid[1], grid[0]))
    brightness = _brightness(source, mask, step)
    levels = np.arange(766, dtype=np.float32) / 765 + 0.06
    shades = 255 * exposure * np.minimum((levels / brightness) ** facing.shading, 1.6)
    if spills:
        tint = (exposure * tile.light / brightness).clip(*LIGHT_RANGE) - 1
        spill = lerp(_spill(weights), 1, facing.ambient)
        gain = cv2.resize(1 + strength * RADIANCE * tint * spill[..., None], (width, height))
        painted = cv2.multiply(source, gain, dtype=cv2.CV_8U)
    else:
        painted = source.copy()
    for box, colours, order in laid(tile, plane.homography, flowing, mask):
        alpha = facing.cover * revealed(order, strength * mask[box])
        shade = shades.take(_summed(source[box]))
        mixed = blend(painted[box].astype(np.float32), scale(colours, shade), alpha)
        cv2.convertScaleAbs(mixed, painted[box])
    return painted


def laid(
    tile: Tile, homography: np.ndarray, flowing: Flowing, mask: np.ndarray
) -> Iterator[tuple[tuple[slice, slice], np.ndarray, np.ndarray]]:
    """Yield boxes that cover a mask, each with the colours of the tiles there and the order in which they cover it."""
    height, width = mask.shape
    step, grid = _coarse_grid(mask)
    down, across = _enlarging(grid[0], height), _enlarging(grid[1], width)
    fields = _fields(homography, (height, width), grid, step, flowing) @ across.T
    for rows, columns in patches(mask, 0):
        yield (rows, columns), *_texels(tile, *down[rows] @ fields[..., columns])


def revealed(order: np.ndarray, strength: np.ndarray | float) -> np.ndarray:
    """Return the alpha of texels at a strength from 0 to 1. Those whose order is 1 come first."""
    return ((order + strength * (1 + SOFTNESS) - 1) / SOFTNESS).clip(0, 1)


def _coarse_grid(mask: np.ndarray) -> tuple[int, tuple[int, int]]:
    """Return the pixels of a cell, and the rows and columns of cells."""
    height, width = mask.shape
    step = max(1, max(height, width) // COARSE_SIDE)
    return step, (max(2, height // step), max(2, width // step))


def _summed(picture: np.ndarray) -> np.ndarray:
    return cv2.transform(picture.astype(np.uint16), np.ones((1, 3)))


def _brightness(source: np.ndarray, mask: np.ndarray, step: int) -> float:
    """Return the geometric mean of a region's brightness. Its shadows and shapes show through a tile relative to that."""
    few = np.s_[:: 1 + step // 3, :: 1 + step // 3]
    levels = np.log(_summed(source[few]) / np.float32(765) + 0.06)
    return math.exp(np.average(levels, weights=mask[few] + 1e-9))


@lru_cache(maxsize=4)
def _enlarging(cells: int, pixels: int) -> np.ndarray:
    """Return the matrix that interpolates a grid from its first cell to its last. OpenCV's warping would take steps."""
    places = np.linspace(0, cells - 1, pixels)[:, None]
    return np.maximum(1 - np.abs(places - np.arange(cells)), 0).astype(np.float32)


def _texels(
    tile: Tile, u: np.ndarray, v: np.ndarray, patch: np.ndarray, footprint: np.ndarray
) -> tuple[np.ndarray, np.ndarray]:
    """Look up a tile with another shift in each patch. Where two patches meet, the brighter texel lies on top.

    Returns:
        The colours, and the order in which they cover a region.
    """
    side = len(tile.fine)

    def place(u: np.ndarray, v: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
        return side * (v - np.floor(v)), side * (u - np.floor(u))

    number = np.floor(patch)
    places = [place(u + n * PATCH_SHIFT[0], v + n * PATCH_SHIFT[1]) for n in (number, number + 1)]
    this, following = (read(tile.sharp, *at, tiled=True) for at in places)
    lead = patch - number - 0.5 + 0.35 * (following[..., 3] - this[..., 3])
    share = (0.5 + 8 * lead).clip(0, 1)
    texels = blend(this, following, share)
    colours = cv2.cvtColor(texels, cv2.COLOR_RGBA2RGB)
    footprint = side * footprint
    # Where its texels would show, the tile adds its own fine structure at a smaller scale.
    if (weight := (1.5 - DETAIL_SCALE * footprint).clip(0, DETAIL)).any():
        fine = read(tile.fine, *place(DETAIL_SCALE * u, DETAIL_SCALE * v), tiled=True)
        colours = scale(colours, 1 + weight * fine)
    if (far := (footprint / 3 - 0.6).clip(0, 1)).any():
        this, following = (read(tile.blurred, *at, tiled=True) for at in places)
        colours = blend(colours, blend(this, following, share), far)
    return colours, texels[..., 3]


def _fields(
    homography: np.ndarray,
    size: tuple[int, int],
    grid: tuple[int, int],
    step: int,
    flowing: Flowing,
) -> np.ndarray:
    """Return, on a grid from the first pixel to the last, the position in tiles, the patch, and the tiles that a pixel spans."""
    rows, columns = (
        np.linspace(0.5, length - 0.5, count) / size[0]
        for length, count in zip(size, grid, strict=True)
    )
    x, y = np.meshgrid(columns, rows)
    *projected, depth = np.tensordot(homography, [x, y, np.ones_like(x)], 1)
    fixed = projected / np.maximum(depth, NEAREST_TO_HORIZON * np.abs(depth).max())
    ripples = [
        _wave(fixed, flowing.ripple * amplitude, along, across, speed * flowing.phase)
        for amplitude, along, across, speed in RIPPLES
    ]
    uv = fixed - np.reshape(flowing.travel, (2, 1, 1))
    uv += [ripples[0] + ripples[1], ripples[2] + ripples[3]]
    patch = sum(_wave(uv, *wave, 0) for wave in PATCHES)
    footprint = np.sqrt(np.square(np.gradient(uv, axis=(1, 2))).sum(1).max(0)) / step
    # Whole tiles make no difference, and float32 would be too coarse after a long way.
    near = uv - np.floor(uv.mean((1, 2), keepdims=True))
    return np.array([*near, patch, footprint], np.float32)


def _wave(
    uv: np.ndarray, amplitude: float, along: float, across: float, phase: float
) -> np.ndarray:
    return amplitude * np.sin(math.tau * (along * uv[0] + across * uv[1] + phase))


def _spill(mask: np.ndarray) -> np.ndarray:
    """Spread a small mask smoothly over its surroundings, at most 1."""
    side = 1 + 2 * max(1, round(SPILL * max(mask.shape) / 2))
    for _ in range(3):
        mask = cv2.blur(mask, (side, side), borderType=cv2.BORDER_REPLICATE)
    return 1 - np.exp(-4 * mask)
