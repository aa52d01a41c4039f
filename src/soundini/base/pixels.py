"""Arithmetic on pictures, float32 ``[H, W, 3]`` in [0, 1], and on fields, float32 ``[H, W]``."""

import math
from collections.abc import Iterator

import cv2
import numpy as np

LUMA = np.array([0.299, 0.587, 0.114], np.float32)


BLUR_REACH = 2.5  # standard deviations; OpenCV's own 4 take longer and look the same
DISTANCE_SIDE = 480  # longer side in pixels of the grid on which distances are computed
EDGE_CELLS = 240  # along the longer side, in which the colours beside a soft edge are averaged
STRIP_PIXELS = 2**16  # that stay in the processor's cache through several steps


def strips(picture: np.ndarray) -> Iterator[slice]:
    """Split a picture into strips with an even number of rows, so that several steps take one pass over its memory."""
    height, width = picture.shape[:2]
    step = 2 * math.ceil(STRIP_PIXELS / (2 * max(width, 1)))
    return (slice(top, min(top + step, height)) for top in range(0, height, step))


def box_above(field: np.ndarray, least: float, margin: int = 0) -> tuple[slice, slice] | None:
    """Return slices for the bounding box of the values above ``least``, grown by a margin, or None if there are none."""
    left, top, wide, high = cv2.boundingRect((field > least).view(np.uint8))
    rows = slice(max(0, top - margin), min(top + high + margin, len(field)))
    columns = slice(max(0, left - margin), min(left + wide + margin, field.shape[1]))
    return (rows, columns) if wide else None


def patches(field: np.ndarray, least: float) -> Iterator[tuple[slice, slice]]:
    """Yield the bounding box of the values above ``least`` in each strip of a field."""
    for rows in strips(field):
        left, top, wide, high = cv2.boundingRect((field[rows] > least).view(np.uint8))
        if wide:
            yield slice(rows.start + top, rows.start + top + high), slice(left, left + wide)


def smoothstep(x: np.ndarray | float, low: float, high: float) -> np.ndarray:
    """Rise smoothly from 0 at ``low`` to 1 at ``high``."""
    t = np.asarray(np.subtract(x, low, dtype=np.float32))
    t *= 1 / (high - low)
    t.clip(0, 1, out=t)
    square = t * t
    t *= -2
    t += 3
    t *= square
    return t


def lerp(a: np.ndarray | float, b: np.ndarray | float, alpha: np.ndarray | float) -> np.ndarray:
    """Mix numbers or fields: ``a`` at alpha 0, ``b`` at alpha 1."""
    return np.asarray(a + (b - a) * alpha, np.float32)


def wrap(values: np.ndarray, size: float) -> np.ndarray:
    """Return values modulo a size. This is faster than ``%``."""
    whole = np.floor(values / size)
    whole *= -size
    whole += values
    return np.asarray(whole, np.float32)


def scale(picture: np.ndarray, factor: np.ndarray, out: np.ndarray | None = None) -> np.ndarray:
    """Multiply a picture by a field, into a new picture or into ``out``."""
    factors = cv2.cvtColor(factor.astype(np.float32, copy=False), cv2.COLOR_GRAY2RGB)
    return cv2.multiply(picture, factors, factors if out is None else out)


def add_scaled(total: np.ndarray, picture: np.ndarray, factor: np.ndarray) -> np.ndarray:
    """Add a picture times a field to another picture in place, and return that."""
    factors = cv2.cvtColor(factor.astype(np.float32, copy=False), cv2.COLOR_GRAY2RGB)
    return cv2.accumulateProduct(picture, factors, total)


def tint(light: np.ndarray, color: np.ndarray) -> np.ndarray:
    """Turn a field of light into a picture of one colour."""
    channels = cv2.cvtColor(light.astype(np.float32, copy=False), cv2.COLOR_GRAY2RGB)
    return cv2.multiply(channels, (*color.tolist(), 0), channels)


def blend(picture: np.ndarray, other: np.ndarray, alpha: np.ndarray) -> np.ndarray:
    """Mix two pictures, or a picture and one colour: all of ``other`` where the alpha is 1."""
    if other.ndim == 1:
        return add_scaled(tint(alpha, other), picture, 1 - alpha)
    return cv2.blendLinear(picture, other, 1 - alpha, alpha)


def screen(picture: np.ndarray, light: np.ndarray) -> None:
    """Add light to a picture in place, without leaving [0, 1]: 1 - (1 - picture)(1 - light). The light is overwritten too."""
    for rows in strips(picture):
        part = light[rows]
        cv2.accumulateProduct(1 - picture[rows], part.clip(0, 1, out=part), picture[rows])


def grey(picture: np.ndarray) -> np.ndarray:
    """Return the luminance, ``[H, W]``."""
    return cv2.cvtColor(picture, cv2.COLOR_RGB2GRAY)


def blur(x: np.ndarray, sigma: float) -> np.ndarray:
    """Blur with a Gaussian of ``sigma`` pixels. Below a tenth of a pixel nothing changes."""
    if sigma < 0.1:
        return x
    side = 2 * math.ceil(BLUR_REACH * sigma) + 1
    return cv2.GaussianBlur(x, (side, side), float(sigma))


def distance_inside(region: np.ndarray) -> np.ndarray:
    """Return the distance in pixels to the rim of a region, ``bool [H, W]``. The picture's border does not count as rim.

    Distances in large pictures are computed at every second or fourth pixel.
    """
    step = max(1, round(max(region.shape) / DISTANCE_SIDE))
    padded = np.pad(region[::step, ::step].astype(np.uint8), 1, mode="edge")
    distance = step * cv2.distanceTransform(padded, cv2.DIST_L2, 3)[1:-1, 1:-1]
    return distance if step == 1 else cv2.resize(distance, region.shape[::-1])


def mirrored_rows(surface: np.ndarray) -> np.ndarray:
    """Return, for every pixel of a level surface, the row that it mirrors.

    That row is as far above the surface's upper edge as the pixel is below it. A surface that begins at the top of the picture
    mirrors the picture itself. The surface is where the field is above 0.5.

    Shape:
        ``[H, W]`` -> float32 ``[H, W]``.
    """
    height = len(surface)
    rows = np.arange(height, dtype=np.float32)[:, None]
    edge = np.maximum.accumulate(np.where(surface < 0.5, rows, np.float32(-1)), 0)
    mirrored = np.where(edge < 0, height - rows, 2 * edge - rows + 1)
    return np.minimum(mirrored, height - 1)


def read(
    field: np.ndarray, rows: np.ndarray, columns: np.ndarray, *, tiled: bool = False
) -> np.ndarray:
    """Interpolate a field or a picture at rows and columns. Beyond its border, the tile or its last values repeat."""
    border = cv2.BORDER_WRAP if tiled else cv2.BORDER_REPLICATE
    return cv2.remap(field, columns, rows, cv2.INTER_LINEAR, borderMode=border)


def flow_ends(flow: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
    """Return the row and the column that each pixel flows to, given its way (right, down), ``[H, W, 2]``."""
    rows = flow[..., 1] + np.arange(flow.shape[0], dtype=np.float32)[:, None]
    return rows, flow[..., 0] + np.arange(flow.shape[1], dtype=np.float32)


def decontaminate(picture: np.ndarray, alpha: np.ndarray, cover: np.ndarray) -> None:
    """Take the old background's colour out of the soft edge of a matte, in place, before something is put behind it.

    Around each pixel, a line is fitted to colour over alpha. Its end at 1 is the colour of the foreground.

    Args:
        cover: the opacity with which that will be blended over the picture; ``1 - alpha`` for a whole new background.
    """
    is_soft = (alpha > 0.01) & (alpha < 0.99) & (cover > 0.01)
    rows, columns = np.divmod(np.flatnonzero(is_soft), alpha.shape[1])
    if not len(rows):
        return
    cell = max(2, round(max(alpha.shape) / EDGE_CELLS))
    top, left = (max(0, each.min() // cell - 2) * cell for each in (rows, columns))
    box = np.s_[top : rows.max() + 3 * cell, left : columns.max() + 3 * cell]
    if min(alpha[box].shape) < cell:
        return

    def around(values: np.ndarray) -> np.ndarray:
        small = cv2.resize(values, None, fx=1 / cell, fy=1 / cell, interpolation=cv2.INTER_AREA)
        row = np.minimum((rows - top) // cell, len(small) - 1)
        column = np.minimum((columns - left) // cell, small.shape[1] - 1)
        return blur(small, 0.8)[row, column].reshape(len(rows), -1)

    mean, colour = around(alpha[box]), around(picture[box])
    covariance = around(scale(picture[box], alpha[box])) - mean * colour
    slope = covariance / (around(alpha[box] ** 2) - mean**2 + 3e-4)
    own, covered = alpha[rows, columns, None], cover[rows, columns, None]
    seen = picture[rows, columns]
    pure = colour + (1 - mean) * slope + own * (seen - colour - (own - mean) * slope)
    needed = np.minimum(covered * own / ((1 - covered) * (1 - own) + 1e-6), 1)
    picture[rows, columns] = lerp(seen, pure.clip(0, 1), needed)


def read_lattice(values: np.ndarray, rows: np.ndarray, columns: np.ndarray) -> np.ndarray:
    """Interpolate a lattice smoothly at rows and columns, counted in nodes. It repeats beyond its ends."""
    y = wrap(rows, values.shape[0])
    x = wrap(columns, values.shape[1])
    return cv2.remap(values, x, y, cv2.INTER_CUBIC, borderMode=cv2.BORDER_WRAP)
