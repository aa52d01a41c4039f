"""The key light, which keeps the subject of a darkened scene visible.

The *subject* is the object that the user has chosen, or else the large *figures*: people, animals and vehicles. Segmented
outlines are a few pixels off and can miss arms, so light that ended at the outline would leave a halo. Half of the light is
therefore a wide, soft spotlight, the *pool*. The other half fades out inside the outline.
"""

import cv2
import numpy as np

from soundini.base.pixels import LUMA, add_scaled, blur, grey, patches, scale, smoothstep
from soundini.kit.scene import Scene
from soundini.scene.parts import FOREGROUND

MIN_COVERAGE = 0.002  # minimum fraction of the frame for figures to be treated as a subject
FULL_DENSITY = 0.25  # local coverage by figures that is needed for the full light
RELATIVE_SIZE_RANGE = (0.1, 0.7)  # light fades in across this size, relative to the largest figure
CONFIDENCE_RANGE = (0.3, 0.9)  # light fades in across this range of segmentation confidence
LIMB_REACH = 0.2  # side of the dilation that gives limbs their body's weight, in frame heights
DESATURATION = 0.3
NEIGHBOURHOOD_SIGMA = 0.06  # frame heights
MAX_GAP = 0.4  # maximum width of the holes in a figure that the pool fills, in frame heights
POOL_SIGMA = 0.13  # frame heights
POOL_SHARE = 0.5  # fraction of the light that is in the pool
INNER_FADE_SIGMA = 0.022  # frame heights
KEY_GAIN = 0.88  # fraction of its filmed light that the subject keeps
LIT_SIDE_GAIN = 0.14  # added to that fraction on the side that faces the light


def has_subject(scene: Scene) -> bool:
    return bool(scene.thing) or scene.coverage(*FOREGROUND) > MIN_COVERAGE


def light_subject(
    image: np.ndarray,
    scene: Scene,
    sky: np.ndarray,
    color: np.ndarray,
    amount: float,
    side: float,
) -> None:
    """Restore the subject's original brightness in place, tinted by a colour.

    Args:
        sky: the matte of the sky, which the pool does not light.
        side: where the light comes from, from -1 for the left to 1.
    """
    subject = scene.coarse(scene.subject)
    height = len(subject)
    # Fill gaps softly. A morphological closing would join two figures all at once when they come near each other.
    gap = round(MAX_GAP * height) | 1
    left, right = (cv2.blur(subject, (gap, 1), anchor=(end, 0)) for end in (gap - 1, 0))
    filled = np.clip(2 * np.minimum(left, right), subject, 1)
    rounded = blur(filled, NEIGHBOURHOOD_SIGMA * height)
    weight = np.ones_like(rounded) if scene.thing else _importance(scene)
    pool = blur(weight * filled, POOL_SIGMA * height)
    pool *= POOL_SHARE * float(weight.max()) / (float(pool.max()) + 1e-3)
    inside = weight * smoothstep(blur(subject, INNER_FADE_SIGMA * height), 0.35, 0.85) * (1 - pool)
    # Dim the pool on bright surroundings, or a white wall would outshine the subject.
    luminance = grey(scene.coarse(scene.picture))
    subject_luminance = float(np.average(luminance, weights=weight * subject + 1e-6))
    excess = np.maximum(luminance / (subject_luminance + 0.05), 1)
    outshines = blur(excess, NEIGHBOURHOOD_SIGMA * height)
    pool *= 1 / outshines**2
    slope = cv2.Sobel(rounded, cv2.CV_32F, 1, 0, scale=1 / 8)
    facing = np.tanh(-4 * NEIGHBOURHOOD_SIGMA * height * side * slope)
    gain = scene.enlarged(KEY_GAIN + LIT_SIDE_GAIN * facing)
    alpha, inside = scene.enlarged(amount * pool), scene.enlarged(amount * inside)
    for box in patches(sky, 0):
        alpha[box] *= 1 - sky[box]
    cv2.accumulateProduct(inside, scene.subject, alpha)
    color_matrix = color[:, None] * ((1 - DESATURATION) * np.eye(3) + DESATURATION * LUMA)
    for box in patches(alpha, 0.004):
        kept = scale(image[box], 1 - alpha[box], out=image[box])
        add_scaled(kept, cv2.transform(scene.picture[box], color_matrix), alpha[box] * gain[box])


def _importance(scene: Scene) -> np.ndarray:
    """Return a coarse weight map of the figures that should be lit, from their size, confidence and distance to the centre."""
    shares = scene.coarse_parts(*FOREGROUND)
    sigma = NEIGHBOURHOOD_SIGMA * len(shares)
    density, squares, cubes = (blur(shares**power, sigma) for power in (1, 2, 3))
    off_centre = np.abs(2 * scene.coarse_grid[1] / scene.size[1] - 1)
    confidence = smoothstep(cubes / (squares + 1e-4), *CONFIDENCE_RANGE)
    central = density * confidence * (1 - 0.7 * off_centre**2)
    around = cv2.dilate(central, np.ones((round(LIMB_REACH * len(density)) | 1,) * 2, np.uint8))
    largest = max(float(central.max()), FULL_DENSITY)
    return smoothstep(blur(around, 1.5) / largest, *RELATIVE_SIZE_RANGE)
