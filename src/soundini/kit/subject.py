"""Key and rim light, which keep the subject of a darkened scene in sight."""

from __future__ import annotations

import cv2
import numpy as np

from soundini.base.pixels import LUMA, blend, blur, scale, smoothstep, strips
from soundini.kit.scene import Scene
from soundini.scene.layers import FOREGROUND

SMALLEST = 0.002  # fraction of the picture below which figures are no subject
LARGE = 0.25  # fraction of figures around a place from which they are a subject
LESSER = (0.3, 0.75)  # the same relative to the largest, between which others get light too
CERTAIN = (0.5, 0.9)  # probability between which a figure counts
LIMBS = 0.2  # side of the square in which thin parts belong to a body, picture heights
PALE = 0.3  # fraction of its colour that the subject loses
AROUND = 0.06  # width of those surroundings, and of the light's spill, picture heights
GAPS = 0.4  # width of the holes in a figure that the spill fills, picture heights
OUTLINED = 0.55  # fraction of the key light that ends at the outline; the spill hides its errors
KEY = (0.86, 0.14)  # fraction of its own light that the subject keeps, and more on the lit side
RIM = 0.45  # light on its upper edge and on the edge of that side, in multiples of its own
RIM_WIDTH = 0.012  # picture heights


def has_subject(scene: Scene) -> bool:
    return bool(scene.thing) or scene.coverage(*FOREGROUND) > SMALLEST


def light_subject(
    picture: np.ndarray, scene: Scene, amount: float, color: np.ndarray, side: float
) -> None:
    """Give the subject back its light in place, in some colour.

    Args:
        side: where the light comes from, from -1 for the left to 1.
    """
    solid = scene.coarse(scene.subject)
    side_of_gaps = round(GAPS * len(solid)) | 1
    whole = cv2.morphologyEx(solid, cv2.MORPH_CLOSE, np.ones((1, side_of_gaps), np.uint8))
    near = blur(whole, AROUND * len(solid))
    weight = amount * (np.ones_like(near) if scene.thing else _importance(scene, near))
    spill = (
        (1 - OUTLINED)
        * blur(weight, AROUND * len(solid))
        * smoothstep(near / max(float(near.max()), LARGE), 0, 0.8)
    )
    left, top, wide, high = cv2.boundingRect((spill + weight * solid > 0.004).view(np.uint8))
    if not wide:
        return
    height, width = scene.size
    down, right = height / solid.shape[0], width / solid.shape[1]
    cells = np.s_[top : top + high, left : left + wide]
    box = np.s_[
        round(top * down) : round((top + high) * down),
        round(left * right) : round((left + wide) * right),
    ]
    edge = blur(whole, RIM_WIDTH * len(solid))
    rim = 0.6 * _slope(edge, 0, 1) - side * _slope(edge, 1, 0)
    rim *= 2.5 * RIM_WIDTH * len(solid)
    turned = np.tanh(-4 * AROUND * len(solid) * side * _slope(near, 1, 0))
    gain = KEY[0] + KEY[1] * turned + RIM * np.clip(rim, 0, 1) * smoothstep(near, 0.95, 0.6)
    own = scene.subject[box]
    gain, weight, spill = (
        cv2.resize(each[cells], own.shape[::-1]) for each in (gain, weight, spill)
    )
    pale = color[:, None] * ((1 - PALE) * np.eye(3) + PALE * LUMA)
    for rows in strips(own):
        lit = scale(cv2.transform(scene.picture[box][rows], pale), gain[rows])
        alpha = OUTLINED * weight[rows] * own[rows] + spill[rows]
        picture[box][rows] = blend(picture[box][rows], lit.clip(0, 1, out=lit), alpha)


def _importance(scene: Scene, near: np.ndarray) -> np.ndarray:
    """Return how far the figures around each coarse cell are the subject: large, certain, and not at the picture's side."""
    shares = scene.coarse_parts(*FOREGROUND)
    sure, seen = (blur(each, AROUND * len(near)) for each in (shares**3, shares**2))
    aside = np.abs(2 * scene.coarse_grid[1] / scene.size[1] - 1)
    central = near * smoothstep(sure / (seen + 1e-4), *CERTAIN) * (1 - 0.7 * aside**2)
    around = cv2.dilate(central, np.ones((round(LIMBS * len(near)) | 1,) * 2, np.uint8))
    return smoothstep(blur(around, 1.5) / max(float(central.max()), LARGE), *LESSER)


def _slope(field: np.ndarray, right: int, down: int) -> np.ndarray:
    return cv2.Sobel(field, cv2.CV_32F, right, down, scale=1 / 8)
