"""Turn an image into a seamless tile, and sample the tile on a plane in perspective.

Each texel has an *order*, a priority from 0 to 1: as a material spreads, high values appear first. Brighter texels are higher.
"""

import math
from collections.abc import Iterator
from dataclasses import dataclass
from functools import lru_cache

import cv2
import numpy as np

from soundini.base.boxes import Box
from soundini.base.dnn import sigmoid
from soundini.base.pixels import blend, blur, grey, lerp, patches, read, scale, smoothstep
from soundini.sound.hearing.looks import Flowing

MIN_PLANE_SCALE = 0.15  # minimum scale of distant tiles, relative to the plane's largest scale
_SEAM_WIDTH = 0.125  # share of an image's side over which its opposite edges are joined
_EVENING_OUT = 0.75  # fraction of the lowest frequencies removed; they would reveal the repeats
_COARSE_SIDE = 96  # longer side in cells of the grid on which smooth fields are computed
_PATCH_WAVES = ((0.9, 0.37, 0.13), (0.8, -0.11, 0.43), (0.5, 0.61, -0.47), (0.4, 0.59, 0.73))
"""Sine waves whose sum divides a surface into patches, to hide repeats. Each is an amplitude and two frequencies per tile."""
_PATCH_SHIFT = (0.755, 0.57)  # offset of the texture from one patch to the next, in tiles
_DETAIL_SCALE = 2  # frequency of a second texture layer, added when the texture is magnified
_MAX_DETAIL_WEIGHT = 0.45
_RIPPLES = ((1, 1.3, 3.1, 1), (0.3, -4.3, 6.7, 1.7), (1, 2.3, -1.9, 0.8), (0.3, 5.9, 4.7, 1.3))
"""Sine waves that ripple a moving material, two per axis. Each is an amplitude, two frequencies per tile, and one in time."""
_REVEAL_SOFTNESS = 0.6
"""Share of the strength's range over which one texel goes from bare to covered."""


@dataclass(frozen=True, eq=False)
class Tile:
    """A texture that is ready to be laid on a plane. Its tables are ``[side, side, C]``.

    Args:
        sharp: red, green and blue in [0, 1], and the order.
        blurred: the same for distant parts of the plane.
        fine: the fine detail, as the brightness of ``sharp`` over that of ``blurred``, minus 1.
        light: the colour that the texture casts on its surroundings, a mean that is weighted towards bright texels.
    """

    sharp: np.ndarray
    blurred: np.ndarray
    fine: np.ndarray
    light: np.ndarray

    @classmethod
    def of(cls, colours: np.ndarray) -> Tile:
        """Make the tables of an image that repeats without a seam, ``[3, side, side]`` in [0, 1]."""
        blurred = doubled(doubled(averaged(colours, 4)))
        brightness = blurred.mean(0)
        order = _order_of(brightness)
        fine = (colours.mean(0) + 0.1) / (brightness + 0.1) - 1
        light = np.cbrt((blurred**3).mean((1, 2)))
        return cls(np.dstack([*colours, order]), np.dstack([*blurred, order]), fine, light)

    def towards(self, other: Tile, share: float) -> Tile:
        ours, theirs = vars(self), vars(other)
        return Tile(**{name: lerp(ours[name], theirs[name], share) for name in ours})


@dataclass(frozen=True, eq=False)
class Projection:
    """An image that was sampled for one box of one frame, and is shown there in place of tiles.

    ``sharp`` and ``light`` are as in a :class:`Tile`.
    """

    sharp: np.ndarray
    light: np.ndarray
    box: Box

    @classmethod
    def of(cls, colours: np.ndarray, box: Box) -> Projection:
        """Build a projection from an image of any size, ``[h, w, 3]`` in [0, 1]."""
        order = _order_of(cv2.blur(cv2.transform(colours, np.full((1, 3), 1 / 3)), (5, 5)))
        light = np.cbrt(np.asarray(cv2.mean(colours * colours * colours))[:3], dtype=np.float32)
        return cls(cv2.merge([colours, order]), light, box)

    def in_frame(self, height: int, width: int) -> np.ndarray:
        """Return ``sharp`` in the pixels of the frame. Beyond its box it is mirrored."""
        box = self.box
        shown = cv2.resize(self.sharp, (box.width, box.height), interpolation=cv2.INTER_CUBIC)
        margins = box.y, height - box.bottom, box.x, width - box.right
        top, bottom, left, right = (max(0, margin) for margin in margins)
        shown = cv2.copyMakeBorder(shown.clip(0, 1), top, bottom, left, right, cv2.BORDER_REFLECT)
        return shown[top - box.y :, left - box.x :][
            :height, :width
        ]  # a box may exceed a tiny frame


def _order_of(brightness: np.ndarray) -> np.ndarray:
    return sigmoid(1.7 * (brightness - brightness.mean()) / (brightness.std() + 1e-4))


def lay_tiles(
    tile: Tile | Projection, homography: np.ndarray, flowing: Flowing, mask: np.ndarray
) -> Iterator[tuple[tuple[slice, slice], np.ndarray, np.ndarray]]:
    """Yield boxes that together cover a mask, each with the colours and the order of the texels there.

    Args:
        homography: from fractions of the frame to tiles.
    """
    height, width = mask.shape
    if isinstance(tile, Projection):
        shown = tile.in_frame(height, width)
        for box in patches(mask, 0):
            yield box, cv2.cvtColor(shown[box], cv2.COLOR_RGBA2RGB), shown[box][..., 3]
        return
    step, grid = coarse_grid(mask)
    down, across = _interpolation_matrix(grid[0], height), _interpolation_matrix(grid[1], width)
    fields = _texture_coordinates(homography, (height, width), grid, step, flowing) @ across.T
    for rows, columns in patches(mask, 0):
        yield (rows, columns), *_read_texels(tile, *down[rows] @ fields[..., columns])


def reveal(order: np.ndarray, strength: np.ndarray | float) -> np.ndarray:
    """Return the alpha of texels at a strength from 0 to 1. Those whose order is 1 come first."""
    return ((order + strength * (1 + _REVEAL_SOFTNESS) - 1) / _REVEAL_SOFTNESS).clip(0, 1)


def coarse_grid(mask: np.ndarray) -> tuple[int, tuple[int, int]]:
    """Return the side in pixels of a cell of the coarse grid, and the grid's numbers of rows and columns."""
    height, width = mask.shape
    step = max(1, max(height, width) // _COARSE_SIDE)
    return step, (max(2, height // step), max(2, width // step))


@lru_cache(maxsize=4)
def _interpolation_matrix(cells: int, pixels: int) -> np.ndarray:
    """Return the matrix that linearly upsamples ``cells`` values to ``pixels``. OpenCV's warping would quantise the positions."""
    positions = np.linspace(0, cells - 1, pixels)[:, None]
    return np.maximum(1 - np.abs(positions - np.arange(cells)), 0).astype(np.float32)


def _read_texels(
    tile: Tile, u: np.ndarray, v: np.ndarray, patch: np.ndarray, footprint: np.ndarray
) -> tuple[np.ndarray, np.ndarray]:
    """Return the colours and the order of a tile, shifted in each patch. Where patches meet, the brighter texel wins.

    Args:
        footprint: the width of one pixel, in tiles.
    """
    side = len(tile.fine)

    def to_texels(u: np.ndarray, v: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
        return side * (v - np.floor(v)), side * (u - np.floor(u))

    number = np.floor(patch)
    positions = [
        to_texels(u + n * _PATCH_SHIFT[0], v + n * _PATCH_SHIFT[1]) for n in (number, number + 1)
    ]
    this, following = (read(tile.sharp, *position, tiled=True) for position in positions)
    lead = patch - number - 0.5 + 0.35 * (following[..., 3] - this[..., 3])
    share = (0.5 + 8 * lead).clip(0, 1)
    texels = blend(this, following, share)
    order, footprint = texels[..., 3], side * footprint
    if (far := (footprint / 3 - 0.6).clip(0, 1)).any():
        this, following = (read(tile.blurred, *position, tiled=True) for position in positions)
        texels = blend(texels, blend(this, following, share), far)
    colours = cv2.cvtColor(texels, cv2.COLOR_RGBA2RGB)
    # Where its texels would show, the tile adds its own fine structure at a smaller scale.
    if (weight := (1.5 - _DETAIL_SCALE * footprint).clip(0, _MAX_DETAIL_WEIGHT)).any():
        fine = read(tile.fine, *to_texels(_DETAIL_SCALE * u, _DETAIL_SCALE * v), tiled=True)
        colours = scale(colours, 1 + weight * fine)
    return colours, order


def _texture_coordinates(
    homography: np.ndarray,
    size: tuple[int, int],
    grid: tuple[int, int],
    step: int,
    flowing: Flowing,
) -> np.ndarray:
    """Return the four fields that :func:`_read_texels` takes, on a grid from the first pixel to the last."""
    rows, columns = (
        np.linspace(0.5, length - 0.5, count) / length
        for length, count in zip(size, grid, strict=True)
    )
    x, y = np.meshgrid(columns, rows)
    *projected, depth = np.tensordot(homography, [x, y, np.ones_like(x)], 1)
    fixed = projected / np.maximum(depth, MIN_PLANE_SCALE * np.abs(depth).max())
    uv = fixed - np.reshape(flowing.travel, (2, 1, 1))
    uv += ripples_of(fixed, flowing)
    patch = sum(_wave(uv, *wave, 0) for wave in _PATCH_WAVES)
    footprint = np.sqrt(np.square(np.gradient(uv, axis=(1, 2))).sum(1).max(0)) / step
    # Subtract whole tiles, which changes nothing, so that float32 stays precise after long travel.
    near = uv - np.floor(uv.mean((1, 2), keepdims=True))
    return np.array([*near, patch, footprint], np.float32)


def ripples_of(positions: np.ndarray, flowing: Flowing) -> np.ndarray:
    """Return the displacement of ``positions`` by the ripples of a moving material. Both are ``[2, ...]`` in tiles."""
    waves = [
        _wave(positions, flowing.ripple * amplitude, along, across, speed * flowing.phase)
        for amplitude, along, across, speed in _RIPPLES
    ]
    return np.array([waves[0] + waves[1], waves[2] + waves[3]])


def _wave(
    uv: np.ndarray, amplitude: float, along: float, across: float, phase: float
) -> np.ndarray:
    return amplitude * np.sin(math.tau * (along * uv[0] + across * uv[1] + phase))


def averaged(tile: np.ndarray, block: int) -> np.ndarray:
    """Average square blocks of texels."""
    count = tile.shape[-1] // block
    return tile.reshape(-1, count, block, count, block).mean((2, 4))


def doubled(tile: np.ndarray) -> np.ndarray:
    """Enlarge a tile to twice its side, so that it still repeats without a seam."""
    padded = np.pad(tile, ((0, 0), (1, 1), (1, 1)), mode="wrap")
    return np.stack([cv2.resize(plane, None, fx=2, fy=2)[2:-2, 2:-2] for plane in padded])


def remove_seam(image: np.ndarray) -> np.ndarray:
    """Make a square image repeat without a seam. Where its edges overlap, the brighter one lies on top."""
    small = cv2.resize(image, (16, 16), interpolation=cv2.INTER_AREA)
    broad = cv2.resize(blur(small, 3), image.shape[:2])
    image = image - _EVENING_OUT * (broad - broad.mean((0, 1)))
    side = 4 * int(len(image) * (1 - _SEAM_WIDTH) / 4)
    ramp = np.linspace(0, 1, len(image) - side, dtype=np.float32)[:, None]
    for _ in range(2):
        head, tail = image[: len(ramp)], image[side:]
        lead = 4 * ramp * (1 - ramp) * blur(grey(head) - grey(tail), 1.5)
        share = smoothstep(ramp + lead, 0.3, 0.7)
        # Blend the low frequencies across the whole overlap.
        joined = blend(tail, head, share) + scale(blur(head - tail, len(ramp) / 4), ramp - share)
        image = np.concatenate([joined, image[len(ramp) : side]]).swapaxes(0, 1).copy()
    return image
