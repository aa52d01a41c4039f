"""The colour grade of a scene whose daylight changes."""

from __future__ import annotations

import cv2
import numpy as np

from soundini.base.pixels import LUMA, blend, blur, grey, scale, smoothstep, tint
from soundini.kit.scene import Scene
from soundini.scene.layers import LIVING, PARTS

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
        faded = _grey_water(scene, faded, fade, gain / max(float(gain.mean()), 1e-3))
    base = scene.base_light
    usual = max(0.05, float(base[::8, ::8].mean()))
    if power:
        faded = scale(faded, cv2.pow(np.clip(base, 0.04, 1) / usual, power))
    return _keep_lamps(scene, picture, faded, usual)


def _grey_water(scene: Scene, faded: np.ndarray, fade: float, color: np.ndarray) -> np.ndarray:
    """Fade blue water, because its blue is the sky's."""
    near = blur(scene.layers.shares[PARTS.index("water")].astype(np.float32), 4)
    alpha = fade * smoothstep(scene.picture[..., 2] - scene.picture[..., 0], 0, 0.15)
    alpha *= np.clip(2 * scene.enlarged(near), 0, 1)
    return blend(faded, tint(grey(faded), color), alpha)


def _keep_lamps(scene: Scene, picture: np.ndarray, dark: np.ndarray, usual: float) -> np.ndarray:
    """Keep fires and lamps bright in a dark scene. They are recognised by their warm colour."""
    base = scene.base_light
    brightest = max(0.6, 2.2 * usual)
    dusk = 1 - float(smoothstep(usual, *DUSK))
    if dusk == 0 or float(base.max()) < brightest - 0.2:
        return dark
    shines = smoothstep(base, brightest - 0.2, brightest + 0.1)
    shines *= scene.enlarged(1 - scene.coarse_parts(*NEVER_LAMPS))
    red, _, blue = cv2.split(scene.coarse(scene.picture))
    bright = scene.coarse(shines)
    # The middle of a flame is white, so its surroundings count.
    warm = blur(np.maximum(red - blue, 0) * bright, 12)
    lamps = dusk * smoothstep(warm / (blur(bright, 12) + 0.005), 0.05, 0.12)
    if not lamps.any():
        return dark
    return blend(dark, picture, shines * scene.enlarged(lamps))
