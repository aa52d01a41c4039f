"""Coloured light that falls on a darkened scene, and the glow around its sources, such as beacons, fireworks and fireflies.

Light is smooth, so it is computed on the *light grid*, ``scene.grid(LIGHT_SPACING)``. A *unit* is a pixel of a frame that is
540 pixels high, and *figures* are people, animals and vehicles.
"""

from collections.abc import Sequence

import cv2
import numpy as np

from soundini.base.pixels import LUMA, blur, grey, scale
from soundini.base.resize import shrink
from soundini.kit.canvas import Canvas
from soundini.kit.scene import Scene

LIGHT_SPACING = 4  # units between the points of the light grid
DESATURATION = 0.35  # of lit surfaces, since no real surface reflects a single colour only
SKY_REFLECTANCE = 0.3
BLACK_REFLECTANCE = 0.02


def illuminate(scene: Scene, canvas: Canvas, light: np.ndarray) -> None:
    """Add coloured light to a canvas that may have been darkened. Each surface's reflectance is estimated from the footage.

    The sky reflects little. Its matte is blurred widely, since a sharp edge would show every error of the skyline as a rim.

    Args:
        light: red, green and blue on the light grid. The canvas's amount does not scale it.
    """
    image = canvas.picture
    daylight, current = (each[::8, ::8].mean((0, 1)) + 0.01 for each in (scene.filmed, image))
    desaturate = (1 - DESATURATION) * np.eye(3) + DESATURATION * np.ones((3, 1)) * LUMA
    undarken = desaturate * daylight / current
    reflected = cv2.transform(image, np.column_stack([undarken, np.full(3, BLACK_REFLECTANCE)]))
    # A key light has kept the subject bright, so its reflectance would be overestimated.
    cv2.min(reflected, scene.filmed + np.float32(4 * BLACK_REFLECTANCE), reflected)
    sky = halo_around(scene, canvas.sky, ((1, 24),)) * (1 - figure_matte(scene))
    negative_light = scene.enlarged(scale(light, (1 - SKY_REFLECTANCE) * sky - 1))
    cv2.multiply(reflected, negative_light, reflected)
    # Each pixel approaches white exponentially, so that strong light keeps the structure of what it falls on.
    cv2.exp(reflected, reflected)
    reflected *= 1 - image
    np.subtract(1, reflected, out=image)


def figure_matte(scene: Scene) -> np.ndarray:
    """Return the matte of figures on the light grid."""
    return shrink(scene.layers.front, scene.grid_size(LIGHT_SPACING))


def surface_facing(scene: Scene) -> np.ndarray:
    """Estimate the horizontal surface normal on the light grid, from -1 (facing left) to 1 (facing right).

    The estimate assumes that figures are round, and that brighter areas bulge towards the camera.
    """
    figures = figure_matte(scene)
    luminance = grey(scene.layers.pyramid.shrunk(figures.shape[::-1]))
    round_body = 0.3 * blur(figures, 2) + 3.2 * blur(figures, 9)
    slope = figures**2 * cv2.Sobel(round_body, cv2.CV_32F, 1, 0)
    slope += (0.3 + 1.1 * figures) * cv2.Sobel(blur(luminance, 2), cv2.CV_32F, 1, 0)
    return np.tanh(-slope)


def halo_around(
    scene: Scene, light: np.ndarray, halos: Sequence[tuple[float, float]]
) -> np.ndarray:
    """Return the glow around the lights in a grey or coloured image, on the light grid.

    Args:
        halos: the brightness of each halo and its sigma in units, from narrow to wide.
    """
    size = scene.grid_size(LIGHT_SPACING)
    small = shrink(light, size).astype(np.float32)
    total = np.zeros_like(small)
    for brightness, width in halos:
        spacing = max(LIGHT_SPACING, width / 2)
        small = shrink(small, scene.grid_size(spacing))
        total += brightness * cv2.resize(blur(small, width / spacing), size)
    return total
