"""Distortions by a lens or by a broken video signal, for the music's styles ``pulse`` and ``glitch``.

A shift is a complex number of pixels: right + i down.
"""

import cv2
import numpy as np

from soundini.base.pixels import blend, grey, smoothstep, tint
from soundini.kit import Scene
from soundini.kit.camera import zoom_blur

GHOST_OPACITY = 0.7
MAX_TORN_BANDS = 9
MAX_DAMAGED_BLOCKS = 12
SCAN_LINE_SPACING = 4  # pixels of a frame that is 540 pixels high


def transform(image: np.ndarray, zoom: float, turn: float = 0.0, shift: complex = 0) -> np.ndarray:
    """Zoom an image about its centre, rotate it by ``turn`` degrees, and shift it."""
    height, width = image.shape[:2]
    matrix = cv2.getRotationMatrix2D(((width - 1) / 2, (height - 1) / 2), turn, zoom)
    matrix[:, 2] += shift.real, shift.imag
    return cv2.warpAffine(image, matrix, (width, height), borderMode=cv2.BORDER_REFLECT)


def zoom_blur_with_fringes(image: np.ndarray, zoom: float) -> np.ndarray:
    """Smear an image outwards with coloured fringes, as if the lens zoomed in by a fraction while the shutter was open."""
    red, green, blue = cv2.split(zoom_blur(image, 0.8 * zoom, *np.divide(image.shape[:2], 2)))
    return cv2.merge([transform(red, 1 + zoom / 3), transform(green, 1 + zoom / 6), blue])


def split_channels(image: np.ndarray, shift: complex) -> np.ndarray:
    """Shift red one way, and green and blue the other way."""
    shifted = transform(image, 1, shift=-shift)
    shifted[..., 0] = transform(cv2.extractChannel(image, 0), 1, shift=shift)
    return shifted


def add_ghosts(
    image: np.ndarray, figures: np.ndarray, shift: complex, colors: np.ndarray
) -> np.ndarray:
    """Draw two tinted copies of the figures behind them, shifted left and right. ``figures`` is their matte."""
    if abs(shift) < 1 or float(figures.max()) < 0.5:
        return image
    solid = smoothstep(figures, 0.4, 0.8)
    light = 0.35 + 0.8 * grey(image)
    for offset, color in zip((shift, -shift), colors, strict=True):
        ghost = GHOST_OPACITY * transform(solid, 1, shift=offset) * (1 - solid)
        image = blend(image, tint(transform(light, 1, shift=offset), color), ghost)
    return image


def tear(image: np.ndarray, rng: np.random.Generator, force: float, colors: np.ndarray) -> None:
    """Imitate a corrupted signal in place: shift horizontal bands sideways, and tint or smear random blocks.

    Args:
        force: the strength, in [0, 1]. With the same random numbers, a lower force gives a subset of the same damage.
        colors: the tints of the blocks, ``[n, 3]``.
    """
    height, width = image.shape[:2]
    for top, thickness, slide, threshold in rng.random((MAX_TORN_BANDS, 4)).tolist():
        if threshold < 1.3 * force:
            band = image[int(top * height) :][: 1 + int((0.008 + 0.11 * thickness**2) * height)]
            shift = round((slide - 0.5) * (0.08 + 0.2 * force) * height)
            band[:] = np.roll(band, shift, 1)
            band[..., 0] = np.roll(band[..., 0], shift // 3, 1)
    for number, (top, left, thickness, length, threshold) in enumerate(
        rng.random((MAX_DAMAGED_BLOCKS, 5)).tolist()
    ):
        if threshold < force:
            rows = slice(int(top * height), int((top + 0.006 + 0.05 * thickness**3) * height) + 1)
            right = int(left * width + (0.06 + 0.4 * length) * height) + 1
            columns = slice(int(left * width), right)
            block = image[rows, columns]
            if number % 3:
                stain = colors[number % len(colors)] * (0.3 + 0.7 * block[..., 1:2])
                block[:] = 0.45 * block + stain
            else:
                block[:] = block[:, :1]


def scan_lines(scene: Scene, depth: float) -> np.ndarray:
    """Return a gain per row, ``[H, 1, 1]``, that imitates a monitor's scan lines and a bright band that rolls down."""
    rows = np.arange(scene.size[0], dtype=np.float32)
    lines = np.cos(2 * np.pi * rows / max(2, round(SCAN_LINE_SPACING * scene.unit)))
    rolling = np.cos(np.pi * (rows / len(rows) - 0.3 * scene.moment.time % 1)) ** 16
    return (1 + depth * (lines + rolling)).astype(np.float32)[:, None, None]
