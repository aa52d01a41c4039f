"""The colour grade of a scene whose daylight changes."""

import cv2
import numpy as np

from soundini.base.pixels import LUMA, blend, blur, grey, patches, scale, smoothstep, strips, tint
from soundini.kit.scene import Scene
from soundini.scene.parts import LIVING, PARTS

DUSK = (0.28, 0.38)  # mean light at dusk and by day, when bright things are sunlit and no lamps
NEVER_LAMPS = ("ground", "water", "mountain", *LIVING)


def graded(
    picture: np.ndarray, scene: Scene, gain: np.ndarray, fade: float, power: float
) -> np.ndarray:
    """Return a picture in another daylight.

    Args:
        fade: fraction of the saturation that is lost.
        power: exponent of the local light that the picture is multiplied by. Below 0, sunlight and shadow come closer.
    """
    matrix = (1 - fade) * np.eye(3) + fade * np.ones((3, 1)) * LUMA
    faded = cv2.transform(picture, (gain[:, None] * matrix).astype(np.float32))
    if fade > 0 and scene.coverage("water") > 0.01:
        _grey_water(scene, faded, fade, gain / max(float(gain.mean()), 1e-3))
    usual = max(0.05, float(grey(scene.picture[::8, ::8]).mean()))
    if power:
        factors = ((np.linspace(0, 1, 256).clip(0.04) / usual) ** power).astype(np.float32)
        levels = cv2.convertScaleAbs(scene.base_light, alpha=255)
        for rows in strips(faded):
            scale(faded[rows], cv2.LUT(levels[rows], factors), out=faded[rows])
    return _keep_lamps(scene, picture, faded, usual)


def _grey_water(scene: Scene, faded: np.ndarray, fade: float, color: np.ndarray) -> None:
    """Fade blue water in place, because its blue is the sky's."""
    near = blur(scene.layers.shares[PARTS.index("water")].astype(np.float32), 4)
    near = scene.enlarged(fade * np.minimum(2 * near, 1))
    for box in patches(near, 0.01):
        blue = smoothstep(scene.picture[box][..., 2] - scene.picture[box][..., 0], 0, 0.15)
        faded[box] = blend(faded[box], tint(grey(faded[box]), color), blue * near[box])


def _keep_lamps(scene: Scene, picture: np.ndarray, dark: np.ndarray, usual: float) -> np.ndarray:
    """Keep fires and lamps bright in a dark scene. They are recognised by their warm colour."""
    brightest = max(0.6, 2.2 * usual)
    dusk = 1 - float(smoothstep(usual, *DUSK))
    if dusk == 0:
        return dark
    small = scene.coarse(scene.picture)
    may_shine = 1 - scene.coarse_parts(*NEVER_LAMPS)
    bright = may_shine * smoothstep(grey(small), brightest - 0.2, brightest + 0.1)
    # The middle of a flame is white, so its surroundings count.
    warm = blur(np.maximum(small[..., 0] - small[..., 2], 0) * bright, 12)
    lamps = dusk * may_shine * smoothstep(warm / (blur(bright, 12) + 0.005), 0.05, 0.12)
    if not lamps.any():
        return dark
    lamps = scene.enlarged(lamps)
    for box in patches(scene.base_light, brightest - 0.2):
        shines = lamps[box] * smoothstep(scene.base_light[box], brightest - 0.2, brightest + 0.1)
        if shines.any():
            dark[box] = blend(dark[box], picture[box], shines)
    return dark
