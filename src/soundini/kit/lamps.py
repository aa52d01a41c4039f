"""Coloured light that falls on the scene, and the glow around its sources."""

from collections.abc import Sequence

import cv2
import numpy as np

from soundini.base.pixels import LUMA, blur, grey, scale
from soundini.base.resize import shrink
from soundini.kit.canvas import Canvas
from soundini.kit.scene import Scene

SPACING = 4  # units between the points of the grid on which light is computed
PALE = 0.35  # fraction of their colour that things lose, since nothing reflects one colour only
SKY_LIGHT = 0.3  # fraction of the light that the air sends back
SHEEN = 0.02  # light that even black things reflect


def illuminate(scene: Scene, canvas: Canvas, light: np.ndarray) -> None:
    """Let light fall on a picture that may have been darkened. Things reflect it as they reflected the daylight.

    The sky takes a little of it, with a wide fade: a sharp one would show every error of the skyline as a rim.

    Args:
        light: red, green and blue on the grid of light, regardless of the amount.
    """
    picture = canvas.picture
    day, now = (each[::8, ::8].mean((0, 1)) + 0.01 for each in (scene.filmed, picture))
    pale = (1 - PALE) * np.eye(3) + PALE * np.ones((3, 1)) * LUMA
    reflected = cv2.transform(picture, np.column_stack([pale * day / now, np.full(3, SHEEN)]))
    cv2.min(
        reflected, scene.filmed + np.float32(4 * SHEEN), reflected
    )  # the subject is lit already
    sky = glow(scene, canvas.sky, ((1, 24),)) * (1 - figures(scene))
    cv2.multiply(reflected, scene.enlarged(scale(light, (1 - SKY_LIGHT) * sky - 1)), reflected)
    # The picture approaches white, so that strong light keeps the structure of what it falls on.
    cv2.exp(reflected, reflected)
    reflected *= 1 - picture
    np.subtract(1, reflected, out=picture)


def figures(scene: Scene) -> np.ndarray:
    """Return people, animals and vehicles on the grid of light."""
    return shrink(scene.layers.front, scene.grid_size(SPACING))


def facing_right(scene: Scene) -> np.ndarray:
    """Guess how surfaces are turned, from -1 for left to 1 for right, on the grid of light.

    Figures are taken to be round, and what is brighter to stand out.
    """
    solid = figures(scene)
    light = grey(scene.layers.pyramid.shrunk(solid.shape[::-1]))
    round_body = 0.3 * blur(solid, 2) + 3.2 * blur(solid, 9)
    slope = solid**2 * cv2.Sobel(round_body, cv2.CV_32F, 1, 0)
    slope += (0.3 + 1.1 * solid) * cv2.Sobel(blur(light, 2), cv2.CV_32F, 1, 0)
    return np.tanh(-slope)


def glow(scene: Scene, light: np.ndarray, halos: Sequence[tuple[float, float]]) -> np.ndarray:
    """Return the glow around lights, a field or a picture, on the grid of light.

    Args:
        halos: the brightness of each, and its width in units, from narrow to wide.
    """
    size = scene.grid_size(SPACING)
    small = shrink(light, size).astype(np.float32)
    total = np.zeros_like(small)
    for brightness, width in halos:
        spacing = max(SPACING, width / 2)
        small = shrink(small, scene.grid_size(spacing))
        total += brightness * cv2.resize(blur(small, width / spacing), size)
    return total
