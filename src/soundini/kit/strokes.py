"""Draw thin antialiased lines and let them glow, for sparks, lightning, fireworks and neon.

Points are complex numbers: column + i row. A *field* is an array with one value a pixel.
"""

import cv2
import numpy as np
from numpy.typing import ArrayLike

from soundini.base.pixels import blur, screen
from soundini.base.resize import shrink
from soundini.kit.fragments import SUBPIXEL_BITS, fixed_point
from soundini.kit.scene import Scene
from soundini.kit.settings import RGB, rgb

BRIGHTNESS_LEVELS = 12  # the lines of each level are drawn in one call
HALOS = ((0.55, 0.8), (0.8, 5.0))  # (brightness, sigma in pixels of ``scene.grid_size()``) of each
EXPOSURE = 6.0  # for the brightest line; a channel's value is 1 - exp(-exposure)
CHANNEL_SPILL = 0.06  # crosstalk into all channels, which turns bright cores white


def draw_lines(image: np.ndarray, lines: np.ndarray, color: ArrayLike, width: float) -> None:
    """Draw a line ``[K]`` or lines ``[N, K]`` into a ``uint8`` field or image. A width below a pixel dims them."""
    paint = np.multiply(color, 255 * min(1.0, width)).tolist()
    corners = list(fixed_point(np.atleast_2d(lines)))
    cv2.polylines(image, corners, False, paint, max(1, round(width)), cv2.LINE_AA, SUBPIXEL_BITS)


def draw_strokes(field: np.ndarray, lines: np.ndarray, light: np.ndarray, width: float) -> None:
    """Draw lines ``[N, K]``, each with a brightness in [0, 1], into a ``uint8`` field. The width is in pixels."""
    levels = np.round(BRIGHTNESS_LEVELS * light.clip(0, 1))
    for level in np.unique(levels[levels > 0]):
        draw_lines(field, lines[levels == level], level / BRIGHTNESS_LEVELS, width)


def add_glowing_lines(image: np.ndarray, scene: Scene, field: np.ndarray, color: RGB) -> None:
    """Add the lines in a ``uint8`` field to an image in place, as a camera sees hot things: white cores in coloured halos."""
    if not field.any():
        return
    small = shrink(field, scene.grid_size()).astype(np.float32)
    halo = np.sum([light * blur(small, sigma) for light, sigma in HALOS], 0)
    levels = cv2.add(field, scene.enlarged(cv2.convertScaleAbs(halo)))
    light = np.linspace(0, 1, 256, dtype=np.float32)[:, None]
    film = 1 - np.exp(-EXPOSURE * light * (rgb(color) ** 2 + CHANNEL_SPILL * 4 * light**2))
    screen(image, cv2.LUT(cv2.cvtColor(levels, cv2.COLOR_GRAY2RGB), film[None]))
