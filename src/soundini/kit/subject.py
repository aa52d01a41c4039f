"""The key light, which keeps the subject of a darkened scene in sight.

An outline from the parser is a few pixels off and loses arms, and light that ended at it would show that as a halo. So half of
the light is a wide pool, and the other half fades out inside the outline.
"""

import cv2
import numpy as np

from soundini.base.pixels import LUMA, add_scaled, blur, grey, patches, scale, smoothstep
from soundini.kit.layout import Shot
from soundini.kit.scene import Scene
from soundini.scene.parts import FOREGROUND

SMALLEST = 0.002  # fraction of the picture below which figures are no subject
LARGE = 0.25  # fraction of figures around a place from which they are a subject
LESSER = (0.1, 0.7)  # the same relative to the largest, between which others get light too
CERTAIN = (0.3, 0.9)  # probability between which a figure counts
LIMBS = 0.2  # side of the square in which thin parts belong to a body, picture heights
PALE = 0.3  # fraction of its colour that the subject loses
AROUND = 0.06  # width of those surroundings, picture heights
GAPS = 0.4  # width of the holes in a figure that the pool fills, picture heights
POOL = (0.13, 0.5)  # its deviation in picture heights, and its fraction of the light
INSIDE = 0.022  # deviation of the fade inside the outline, picture heights
KEY = (0.88, 0.14)  # fraction of its own light that the subject keeps, and more on the lit side


def portrait_sites(shot: Shot) -> list[float]:
    return [float(shot.framing.is_portrait)] * len(shot)


def has_subject(scene: Scene) -> bool:
    return bool(scene.thing) or scene.coverage(*FOREGROUND) > SMALLEST


def light_subject(
    picture: np.ndarray,
    scene: Scene,
    sky: np.ndarray,
    color: np.ndarray,
    amount: float,
    side: float,
) -> None:
    """Give the subject back its light in place, in some colour.

    Args:
        sky: where the pool must not fall.
        side: where the light comes from, from -1 for the left to 1.
    """
    solid = scene.coarse(scene.subject)
    cells = len(solid)
    # A closing would join two figures all at once when they come near each other.
    gap = round(GAPS * cells) | 1
    left, right = (cv2.blur(solid, (gap, 1), anchor=(end, 0)) for end in (gap - 1, 0))
    whole = np.clip(2 * np.minimum(left, right), solid, 1)
    near = blur(whole, AROUND * cells)
    weight = np.ones_like(near) if scene.thing else _importance(scene)
    pool = blur(weight * whole, POOL[0] * cells)
    pool *= POOL[1] * float(weight.max()) / (float(pool.max()) + 1e-3)
    inside = weight * smoothstep(blur(solid, INSIDE * cells), 0.35, 0.85) * (1 - pool)
    # A white wall would outshine the subject.
    light = grey(scene.coarse(scene.picture))
    own = float(np.average(light, weights=weight * solid + 1e-6))
    outshines = blur(np.maximum(light / (own + 0.05), 1), AROUND * cells)
    pool *= 1 / outshines**2
    turned = np.tanh(-4 * AROUND * cells * side * cv2.Sobel(near, cv2.CV_32F, 1, 0, scale=1 / 8))
    gain, alpha, inside = map(
        scene.enlarged, (KEY[0] + KEY[1] * turned, amount * pool, amount * inside)
    )
    for box in patches(sky, 0):
        alpha[box] *= 1 - sky[box]
    cv2.accumulateProduct(inside, scene.subject, alpha)
    pale = color[:, None] * ((1 - PALE) * np.eye(3) + PALE * LUMA)
    for box in patches(alpha, 0.004):
        kept = scale(picture[box], 1 - alpha[box], out=picture[box])
        add_scaled(kept, cv2.transform(scene.picture[box], pale), alpha[box] * gain[box])


def _importance(scene: Scene) -> np.ndarray:
    """Return how far the figures around each coarse cell are the subject: large, certain, and not at the picture's side."""
    shares = scene.coarse_parts(*FOREGROUND)
    near, seen, sure = (blur(shares**power, AROUND * len(shares)) for power in (1, 2, 3))
    aside = np.abs(2 * scene.coarse_grid[1] / scene.size[1] - 1)
    central = near * smoothstep(sure / (seen + 1e-4), *CERTAIN) * (1 - 0.7 * aside**2)
    around = cv2.dilate(central, np.ones((round(LIMBS * len(near)) | 1,) * 2, np.uint8))
    return smoothstep(blur(around, 1.5) / max(float(central.max()), LARGE), *LESSER)
