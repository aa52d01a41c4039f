"""Arithmetic on pictures, float32 ``[H, W, 3]`` in [0, 1], and on fields, float32 ``[H, W]``."""

import math

import cv2
import numpy as np

LUMA = np.array([0.299, 0.587, 0.114], np.float32)

_FIRE_RAMP = np.array(
    [
        (0.00, 0.10, 0.01, 0.00),
        (0.25, 0.62, 0.10, 0.01),
        (0.50, 0.98, 0.42, 0.05),
        (0.75, 1.00, 0.74, 0.22),
        (1.00, 1.00, 0.96, 0.74),
    ],
    np.float32,
)
"""Heat, and the colour of fire at that heat."""

_FIRE_COLOURS = np.stack(
    [np.interp(np.linspace(0, 1, 1024), _FIRE_RAMP[:, 0], _FIRE_RAMP[:, k]) for k in (1, 2, 3)], -1
).astype(np.float32)

_BLUR_REACH = 2.5
"""Standard deviations at which a blur is cut off. OpenCV's own 4 take longer and look the same."""

_DISTANCE_SIDE = 480
"""Longer side in pixels of the grid on which distances are computed."""


def smoothstep(x: np.ndarray | float, low: float, high: float) -> np.ndarray:
    """Rise smoothly from 0 at ``low`` to 1 at ``high``."""
    t = np.asarray(np.subtract(x, low, dtype=np.float32))
    t *= 1 / (high - low)
    np.clip(t, 0, 1, out=t)
    curve = 3 - 2 * t
    curve *= t
    curve *= t
    return curve


def lerp(a: np.ndarray | float, b: np.ndarray | float, share: np.ndarray | float) -> np.ndarray:
    """Mix numbers or fields: ``a`` at share 0, ``b`` at share 1."""
    return np.asarray(a + (b - a) * share, np.float32)


def wrap(places: np.ndarray, size: int) -> np.ndarray:
    """Return places modulo a size. This is faster than ``%``."""
    return np.asarray(places - size * np.floor(places / size), np.float32)


def scale(picture: np.ndarray, factor: np.ndarray) -> np.ndarray:
    """Multiply a picture by a field."""
    factors = cv2.cvtColor(factor, cv2.COLOR_GRAY2RGB)
    return cv2.multiply(picture, factors, factors)


def tint(light: np.ndarray, colour: np.ndarray) -> np.ndarray:
    """Turn a field of light into a picture of one colour."""
    channels = cv2.cvtColor(light, cv2.COLOR_GRAY2RGB)
    return cv2.multiply(channels, (*colour.tolist(), 0), channels)


def blend(picture: np.ndarray, other: np.ndarray, share: np.ndarray) -> np.ndarray:
    """Mix two pictures, or a picture and one colour: all of ``other`` where the share is 1."""
    if other.ndim == 1:
        mixed = scale(picture, 1 - share)
        mixed += tint(share, other)
        return mixed
    return cv2.blendLinear(picture, other, 1 - share, share)


def screen(picture: np.ndarray, light: np.ndarray) -> np.ndarray:
    """Add light without leaving [0, 1]: 1 - (1 - picture)(1 - light). Both arrays are overwritten."""
    np.clip(light, 0, 1, out=light)
    np.subtract(1, light, out=light)
    np.subtract(1, picture, out=picture)
    picture *= light
    return np.subtract(1, picture, out=picture)


def grey(picture: np.ndarray) -> np.ndarray:
    """Return the luminance, ``[H, W]``."""
    return cv2.cvtColor(picture, cv2.COLOR_RGB2GRAY)


def blur(x: np.ndarray, sigma: float) -> np.ndarray:
    """Blur with a Gaussian of ``sigma`` pixels. Below a tenth of a pixel nothing changes."""
    if sigma < 0.1:
        return x
    side = 2 * math.ceil(_BLUR_REACH * sigma) + 1
    return cv2.GaussianBlur(x, (side, side), float(sigma))


def heat_colour(heat: np.ndarray) -> np.ndarray:
    """Return the colour of fire: dark red at 0, orange at a half, nearly white at 1; ``[H, W]`` -> ``[H, W, 3]``."""
    index = np.clip(heat * (len(_FIRE_COLOURS) - 1), 0, len(_FIRE_COLOURS) - 1)
    return np.take(_FIRE_COLOURS, index.astype(np.int32), 0)


def distance_inside(region: np.ndarray) -> np.ndarray:
    """Return the distance in pixels to the rim of a region, ``bool [H, W]``. The picture's border does not count as rim.

    Distances in large pictures are computed at every second or fourth pixel.
    """
    step = max(1, round(max(region.shape) / _DISTANCE_SIDE))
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


def dots(
    size: tuple[int, int], places: np.ndarray, strengths: np.ndarray, radius: float
) -> np.ndarray:
    """Draw soft dots of about ``radius`` pixels: ``[H, W]`` in [0, 1].

    Shape:
        ``places``: rows and columns, ``[N, 2]``; ``strengths``: ``[N]``, in [0, 1].
    """
    sigma = max(radius, 0.35)
    # A dot is as wide as the blur of its pixel, so that it is as bright between two pixels as on one.
    width = math.sqrt(sigma**2 + 1 / 6)
    reach = math.ceil(_BLUR_REACH * width)
    pixels = np.round(places).astype(int)[..., None] + np.arange(-reach, reach + 1)
    weights = np.exp(-0.5 * ((pixels - places[..., None]) / width) ** 2)
    weights /= weights.sum(-1, keepdims=True)
    inside = pixels.clip(0, np.array(size)[:, None] - 1)
    weights *= inside == pixels
    light = 0.8 * 2 * np.pi * sigma**2 * strengths[:, None, None]
    stamps = light * weights[:, 0, :, None] * weights[:, 1, None]
    field = np.zeros(size, np.float32)
    index = inside[:, 0, :, None] * size[1] + inside[:, 1, None]
    np.add.at(field.ravel(), index.ravel(), stamps.astype(np.float32).ravel())
    return np.clip(field, 0, 1, out=field)
