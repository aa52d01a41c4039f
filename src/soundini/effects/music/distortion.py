"""What a lens or a broken signal does to the whole picture: zooms, colour fringes and tears."""

import cv2
import numpy as np

from soundini.base.pixels import blend, grey, smoothstep, tint
from soundini.kit.camera import smeared
from soundini.kit.scene import Scene

GHOST_OPACITY = 0.7
TEARS = 9
BLOCKS = 12
SCAN_LINE = 4  # units from one line to the next


def zoomed(picture: np.ndarray, zoom: float, turn: float = 0.0, shift: complex = 0) -> np.ndarray:
    """Enlarge a picture or a field about its middle, turn it by degrees, and shift it by pixels (right + i down)."""
    height, width = picture.shape[:2]
    matrix = cv2.getRotationMatrix2D(((width - 1) / 2, (height - 1) / 2), turn, zoom)
    matrix[:, 2] += shift.real, shift.imag
    return cv2.warpAffine(picture, matrix, (width, height), borderMode=cv2.BORDER_REFLECT)


def rushing(picture: np.ndarray, zoom: float) -> np.ndarray:
    """Smear a picture outwards with coloured fringes, as if the lens zoomed in by a fraction while the shutter was open."""
    red, green, blue = cv2.split(smeared(picture, 0.8 * zoom, *np.divide(picture.shape[:2], 2)))
    return cv2.merge([zoomed(red, 1 + zoom / 3), zoomed(green, 1 + zoom / 6), blue])


def split(picture: np.ndarray, shift: complex) -> np.ndarray:
    """Shift red by some pixels (right + i down), and green and blue the other way."""
    parted = zoomed(picture, 1, shift=-shift)
    parted[..., 0] = zoomed(cv2.extractChannel(picture, 0), 1, shift=shift)
    return parted


def haunted(
    picture: np.ndarray, figures: np.ndarray, shift: complex, colors: np.ndarray
) -> np.ndarray:
    """Put a coloured copy of a field of figures behind them on either side, some pixels away (right + i down)."""
    if abs(shift) < 1 or float(figures.max()) < 0.5:
        return picture
    solid = smoothstep(figures, 0.4, 0.8)
    light = 0.35 + 0.8 * grey(picture)
    for way, color in zip((shift, -shift), colors, strict=True):
        ghost = GHOST_OPACITY * zoomed(solid, 1, shift=way) * (1 - solid)
        picture = blend(picture, tint(zoomed(light, 1, shift=way), color), ghost)
    return picture


def tear(picture: np.ndarray, rng: np.random.Generator, force: float, colors: np.ndarray) -> None:
    """Slide bands of a picture sideways, and misplace and stain blocks of it, in place.

    Args:
        force: in [0, 1]. The same random numbers with less force give a part of the same damage.
        colors: of the stains, ``[n, 3]``.
    """
    height, width = picture.shape[:2]
    for top, high, slide, needed in rng.random((TEARS, 4)).tolist():
        if needed < 1.3 * force:
            band = picture[int(top * height) :][: 1 + int((0.008 + 0.11 * high**2) * height)]
            shift = round((slide - 0.5) * (0.08 + 0.2 * force) * height)
            band[:] = np.roll(band, shift, 1)
            band[..., 0] = np.roll(band[..., 0], shift // 3, 1)
    for number, (top, left, high, wide, needed) in enumerate(rng.random((BLOCKS, 5)).tolist()):
        if needed < force:
            rows = slice(int(top * height), int((top + 0.006 + 0.05 * high**3) * height) + 1)
            columns = slice(int(left * width), int(left * width + (0.06 + 0.4 * wide) * height) + 1)
            block = picture[rows, columns]
            if number % 3:
                block[:] = 0.45 * block + colors[number % len(colors)] * (
                    0.3 + 0.7 * block[..., 1:2]
                )
            else:
                block[:] = block[:, :1]


def scan_lines(scene: Scene, depth: float) -> np.ndarray:
    """Return a factor for each row that draws the lines of a monitor, and a band that rolls down it: ``[H, 1, 1]``."""
    rows = np.arange(scene.size[0], dtype=np.float32)
    lines = np.cos(2 * np.pi * rows / max(2, round(SCAN_LINE * scene.unit)))
    rolling = np.cos(np.pi * (rows / len(rows) - 0.3 * scene.moment.time % 1)) ** 16
    return (1 + depth * (lines + rolling)).astype(np.float32)[:, None, None]
