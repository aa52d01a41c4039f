"""The implementation of :meth:`soundini.kit.Canvas.grade`: the colour grade of a scene whose daylight changes.

Two things need more than a colour matrix: blue water turns grey with the sky, and lamps stay bright when the daylight goes.
"""

import cv2
import numpy as np

from soundini.base.pixels import LUMA, blend, blur, grey, patches, scale, smoothstep, strips, tint
from soundini.kit.scene import Scene
from soundini.scene.parts import LIVING, PARTS

DUSK_LUMINANCES = (0.28, 0.38)  # lamp detection fades out across this range of mean luminance
NON_LAMP_PARTS = ("ground", "water", "mountain", *LIVING)


def apply_grade(
    image: np.ndarray, scene: Scene, gain: np.ndarray, desaturation: float, contrast_power: float
) -> np.ndarray:
    """Return the graded image.

    Args:
        gain: factor on red, green and blue.
        desaturation: fraction of the saturation that is lost.
        contrast_power: the image is multiplied by its relative local luminance to this power. Below 0, contrast is reduced.
    """
    matrix = (1 - desaturation) * np.eye(3) + desaturation * np.ones((3, 1)) * LUMA
    graded = cv2.transform(image, (gain[:, None] * matrix).astype(np.float32))
    if desaturation > 0 and scene.coverage("water") > 0.01:
        _desaturate_water(scene, graded, desaturation, gain / max(float(gain.mean()), 1e-3))
    mean_luminance = max(0.05, float(grey(scene.picture[::8, ::8]).mean()))
    if contrast_power:
        relative = np.linspace(0, 1, 256).clip(0.04) / mean_luminance
        factors = (relative**contrast_power).astype(np.float32)
        levels = cv2.convertScaleAbs(scene.base_light, alpha=255)
        for rows in strips(graded):
            scale(graded[rows], cv2.LUT(levels[rows], factors), out=graded[rows])
    return _keep_lamps(scene, image, graded, mean_luminance)


def _desaturate_water(
    scene: Scene, graded: np.ndarray, desaturation: float, color: np.ndarray
) -> None:
    """Desaturate blue water further, in place, because its blue is a reflection of the sky."""
    weight = blur(scene.layers.shares[PARTS.index("water")].astype(np.float32), 4)
    weight = scene.enlarged(desaturation * np.minimum(2 * weight, 1))
    for box in patches(weight, 0.01):
        blue = smoothstep(scene.picture[box][..., 2] - scene.picture[box][..., 0], 0, 0.15)
        graded[box] = blend(graded[box], tint(grey(graded[box]), color), blue * weight[box])


def _keep_lamps(
    scene: Scene, image: np.ndarray, graded: np.ndarray, mean_luminance: float
) -> np.ndarray:
    """Restore fires and lamps in the graded image of a dark scene. They are recognised by their warm colour."""
    threshold = max(0.6, 2.2 * mean_luminance)
    dusk = 1 - float(smoothstep(mean_luminance, *DUSK_LUMINANCES))
    if dusk == 0:
        return graded
    small = scene.coarse(scene.picture)
    may_shine = 1 - scene.coarse_parts(*NON_LAMP_PARTS)
    bright = may_shine * smoothstep(grey(small), threshold - 0.2, threshold + 0.1)
    # The middle of a flame is white, so measure the warmth of its surroundings.
    warm = blur(np.maximum(small[..., 0] - small[..., 2], 0) * bright, 12)
    lamps = dusk * may_shine * smoothstep(warm / (blur(bright, 12) + 0.005), 0.05, 0.12)
    if not lamps.any():
        return graded
    lamps = scene.enlarged(lamps)
    for box in patches(scene.base_light, threshold - 0.2):
        shines = lamps[box] * smoothstep(scene.base_light[box], threshold - 0.2, threshold + 0.1)
        if shines.any():
            graded[box] = blend(graded[box], image[box], shines)
    return graded
