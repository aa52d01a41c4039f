"""Fast arithmetic on images, which effects, mattes and compositing share.

An *image* is ``float32 [H, W, 3]`` in [0, 1]. A *field* is ``float32 [H, W]``, one value for each pixel, such as an alpha.
OpenCV does most of the work, because NumPy is several times slower at broadcasting a field over three channels.
"""

import math
from collections.abc import Iterator

import cv2
import numpy as np

LUMA = np.array([0.299, 0.587, 0.114], np.float32)
BLUR_REACH = 2.5
"""The radius of a Gaussian kernel, in standard deviations. OpenCV's default of 4 takes longer and looks the same."""
_DISTANCE_GRID_SIDE = 480
"""Pixels along the longer side of the grid on which distances are computed."""
_EDGE_CELLS = 240
"""Cells along the longer side of the coarse grid on which :func:`decontaminate` computes local means."""
_STRIP_PIXELS = 2**16
"""Pixels per strip, few enough to stay in the CPU cache through several operations."""


def strips(image: np.ndarray) -> Iterator[slice]:
    """Yield row slices that split an image into horizontal strips of even height, each small enough for the CPU cache."""
    height, width = image.shape[:2]
    step = 2 * math.ceil(_STRIP_PIXELS / (2 * max(width, 1)))
    return (slice(top, min(top + step, height)) for top in range(0, height, step))


def box_above(field: np.ndarray, threshold: float, margin: int = 0) -> tuple[slice, slice] | None:
    """Return slices for the bounding box of the values above ``threshold``, grown by a margin, or None if there are none."""
    left, top, width, height = cv2.boundingRect((field > threshold).view(np.uint8))
    rows = slice(max(0, top - margin), min(top + height + margin, len(field)))
    columns = slice(max(0, left - margin), min(left + width + margin, field.shape[1]))
    return (rows, columns) if width else None


def patches(field: np.ndarray, threshold: float) -> Iterator[tuple[slice, slice]]:
    """Yield the bounding box of the values above ``threshold`` in each strip of a field."""
    for rows in strips(field):
        left, top, width, height = cv2.boundingRect((field[rows] > threshold).view(np.uint8))
        if width:
            yield slice(rows.start + top, rows.start + top + height), slice(left, left + width)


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
    """Interpolate linearly between numbers or fields: ``a`` at alpha 0, ``b`` at alpha 1."""
    return np.asarray(a + (b - a) * alpha, np.float32)


def wrap(values: np.ndarray, size: float) -> np.ndarray:
    """Return values modulo a size. This is faster than ``%``."""
    result = np.floor(values / size)
    result *= -size
    result += values
    return np.asarray(result, np.float32)


def scale(image: np.ndarray, factor: np.ndarray, out: np.ndarray | None = None) -> np.ndarray:
    """Multiply an image by a field, into a new image or into ``out``."""
    factors = cv2.cvtColor(factor.astype(np.float32, copy=False), cv2.COLOR_GRAY2RGB)
    return cv2.multiply(image, factors, factors if out is None else out)


def add_scaled(total: np.ndarray, image: np.ndarray, factor: np.ndarray) -> np.ndarray:
    """Add an image times a field to ``total`` in place, and return ``total``."""
    factors = cv2.cvtColor(factor.astype(np.float32, copy=False), cv2.COLOR_GRAY2RGB)
    return cv2.accumulateProduct(image, factors, total)


def tint(light: np.ndarray, color: np.ndarray) -> np.ndarray:
    """Multiply a field of light intensities by one RGB colour, and return the image."""
    channels = cv2.cvtColor(light.astype(np.float32, copy=False), cv2.COLOR_GRAY2RGB)
    return cv2.multiply(channels, (*color.tolist(), 0), channels)


def blend(picture: np.ndarray, other: np.ndarray, alpha: np.ndarray) -> np.ndarray:
    """Alpha-blend ``other``, an image or a single colour, over ``picture``."""
    if other.ndim == 1:
        return add_scaled(tint(alpha, other), picture, 1 - alpha)
    return cv2.blendLinear(picture, other, 1 - alpha, alpha)


def screen(image: np.ndarray, light: np.ndarray) -> None:
    """Add light to an image in place by the screen blend mode, 1 - (1 - image)(1 - light). The light is clipped in place."""
    for rows in strips(image):
        part = light[rows]
        cv2.accumulateProduct(1 - image[rows], part.clip(0, 1, out=part), image[rows])


def grey(image: np.ndarray) -> np.ndarray:
    """Return the luminance, ``[H, W]``."""
    return cv2.cvtColor(image, cv2.COLOR_RGB2GRAY)


def blur(x: np.ndarray, sigma: float) -> np.ndarray:
    """Blur with a Gaussian of ``sigma`` pixels. For a sigma below 0.1, the input is returned unchanged."""
    if sigma < 0.1:
        return x
    side = 2 * math.ceil(BLUR_REACH * sigma) + 1
    return cv2.GaussianBlur(x, (side, side), float(sigma))


def distance_inside(region: np.ndarray) -> np.ndarray:
    """Return the distance in pixels to the edge of a region, ``bool [H, W]``. The border of the array is not treated as an edge.

    Distances in large images are computed at every second or fourth pixel.
    """
    step = max(1, round(max(region.shape) / _DISTANCE_GRID_SIDE))
    padded = np.pad(region[::step, ::step].astype(np.uint8), 1, mode="edge")
    distance = step * cv2.distanceTransform(padded, cv2.DIST_L2, 3)[1:-1, 1:-1]
    return distance if step == 1 else cv2.resize(distance, region.shape[::-1])


def mirrored_rows(surface: np.ndarray) -> np.ndarray:
    """Return, for every pixel of a horizontal surface such as water, the row of the frame that it reflects.

    Rows are mirrored about the surface's upper edge. A surface that begins at the top of the frame reflects the frame upside
    down. ``surface`` is a matte, which is thresholded at 0.5.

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
    """Sample a field or an image bilinearly. Coordinates wrap around if ``tiled``, and are otherwise clamped to the edge."""
    border = cv2.BORDER_WRAP if tiled else cv2.BORDER_REPLICATE
    return cv2.remap(field, columns, rows, cv2.INTER_LINEAR, borderMode=border)


def flow_ends(flow: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
    """Return the destination row and column of each pixel, given an optical flow ``[H, W, 2]`` (right, down)."""
    rows = flow[..., 1] + np.arange(flow.shape[0], dtype=np.float32)[:, None]
    return rows, flow[..., 0] + np.arange(flow.shape[1], dtype=np.float32)


def decontaminate(image: np.ndarray, alpha: np.ndarray, cover: np.ndarray) -> None:
    """Remove the old background's colour from the soft edge of a matte, in place, before a new background is put behind it.

    Around each pixel, a line is fitted to colour as a function of alpha. Its value at alpha 1 is the colour of the foreground.

    Args:
        cover: the opacity with which the new background will be blended over the image; ``1 - alpha`` if it is opaque.
    """
    is_soft = (alpha > 0.01) & (alpha < 0.99) & (cover > 0.01)
    rows, columns = np.divmod(np.flatnonzero(is_soft), alpha.shape[1])
    if not len(rows):
        return
    step = max(2, round(max(alpha.shape) / _EDGE_CELLS))
    top, left = (max(0, axis.min() // step - 2) * step for axis in (rows, columns))
    box = np.s_[top : rows.max() + 3 * step, left : columns.max() + 3 * step]
    if min(alpha[box].shape) < step:
        return

    def local_mean(values: np.ndarray) -> np.ndarray:
        small = cv2.resize(values, None, fx=1 / step, fy=1 / step, interpolation=cv2.INTER_AREA)
        row = np.minimum((rows - top) // step, len(small) - 1)
        column = np.minimum((columns - left) // step, small.shape[1] - 1)
        return blur(small, 0.8)[row, column].reshape(len(rows), -1)

    mean_alpha, mean_colour = local_mean(alpha[box]), local_mean(image[box])
    covariance = local_mean(scale(image[box], alpha[box])) - mean_alpha * mean_colour
    slope = covariance / (local_mean(alpha[box] ** 2) - mean_alpha**2 + 3e-4)
    edge_alpha, edge_cover = alpha[rows, columns, None], cover[rows, columns, None]
    edge_colour = image[rows, columns]
    residual = edge_colour - mean_colour - (edge_alpha - mean_alpha) * slope
    foreground = mean_colour + (1 - mean_alpha) * slope + edge_alpha * residual
    weight = np.minimum(edge_cover * edge_alpha / ((1 - edge_cover) * (1 - edge_alpha) + 1e-6), 1)
    image[rows, columns] = lerp(edge_colour, foreground.clip(0, 1), weight)


def read_lattice(values: np.ndarray, rows: np.ndarray, columns: np.ndarray) -> np.ndarray:
    """Sample a grid of values bicubically, at fractional row and column indices. The grid wraps around."""
    y = wrap(rows, values.shape[0])
    x = wrap(columns, values.shape[1])
    return cv2.remap(values, x, y, cv2.INTER_CUBIC, borderMode=cv2.BORDER_WRAP)
