"""Atmosphere: haze, fog that thickens with distance, and a ceiling of clouds.

:class:`~soundini.kit.Canvas` draws with these. A *field* is an array with one value a pixel that covers the frame, at any
resolution. A *unit* is a pixel of a frame that is 540 pixels high.
"""

from collections.abc import Sequence

import cv2
import numpy as np

from soundini.base.pixels import add_scaled, patches, smoothstep, strips, tint
from soundini.base.resize import shrink
from soundini.kit.ground import nearness
from soundini.kit.layout import mean_confidence
from soundini.kit.scene import Scene
from soundini.scene.parts import PARTS

CLOUD_SPACING = 5  # units between the points at which clouds are computed
FOG_SPACING = 2  # the same for fog
LAND_ABOVE_RANGE = (0.12, 0.05)  # sky with this much land above it (frame heights) is rejected
SKY_CONFIDENCE_RANGE = (0.62, 0.8)  # the sky fades in across this segmentation confidence


class Air:
    """Haze of one colour in front of a frame, stored as a transmittance and the brightness of the added light.

    Fields of any size are stretched over the frame. The haze is stored at the resolution of the largest field so far.
    """

    def __init__(self, color: np.ndarray) -> None:
        self.color = color
        self._kept = np.ones((1, 1), np.float32)  # transmittance
        self._added = np.zeros((1, 1), np.float32)

    def brighten(self, factor: np.ndarray) -> None:
        """Multiply the frame and the haze so far by a field."""
        (factor,) = self._match_sizes(factor)
        self._kept *= factor
        self._added *= factor

    def cover(self, alpha: np.ndarray, light: np.ndarray | float) -> None:
        """Composite another layer of haze in front, with the opacity ``alpha`` and the brightness ``light``."""
        alpha, light = self._match_sizes(alpha, light)
        for box in patches(alpha, 0):
            self._kept[box] *= 1 - alpha[box]
            cv2.accumulateProduct(light[box] - self._added[box], alpha[box], self._added[box])

    def over(self, image: np.ndarray) -> np.ndarray:
        """Return the image with the haze composited over it."""
        result = _stretch(tint(self._added, self.color), image.shape)
        transmittance = _stretch(self._kept, image.shape)
        for rows in strips(image):
            add_scaled(result[rows], image[rows], transmittance[rows])
        return result

    def _match_sizes(self, *fields: np.ndarray | float) -> list[np.ndarray]:
        """Resize the haze and the given fields to the largest of their sizes."""
        arrays = [np.atleast_2d(np.asarray(each, np.float32)) for each in fields]
        size = np.max([each.shape for each in (self._kept, *arrays)], 0).tolist()
        self._kept, self._added = (
            np.require(_stretch(each, size), requirements=["C", "W"])
            for each in (self._kept, self._added)
        )
        return [_stretch(each, size) for each in arrays]


def _stretch(values: np.ndarray, shape: Sequence[int]) -> np.ndarray:
    height, width = shape[:2]
    if values.size == 1:
        return np.broadcast_to(values, (height, width))
    return shrink(values, (width, height))


def open_sky(scene: Scene) -> np.ndarray:
    """Return the matte of the sky, without darker things that are too fine for the segmentation, such as twigs.

    Two kinds of false detection are rejected: haze below a slope, and bright walls with a low confidence.
    """
    share = scene.coarse_parts("sky")
    slopes = scene.coarse_parts("mountain", "ground")
    confidence = smoothstep(np.cumsum(slopes, 0) / len(slopes), *LAND_ABOVE_RANGE)
    shot_confidence = scene.shot_layout and scene.shot_layout.sure_sky
    confidence *= smoothstep(shot_confidence or mean_confidence(share), *SKY_CONFIDENCE_RANGE)
    if scene.coverage("sky") < 0.001 or not confidence.any():
        return np.zeros(scene.size, np.float32)
    sky = scene.layers.sky * scene.enlarged(confidence)
    # Remove what is much darker than the sky around it.
    blue = cv2.extractChannel(scene.filmed, 2)
    size = scene.grid_size()
    small = shrink(blue, size)
    weight = shrink(sky, size) * small**3 + 1e-6
    side = 2 * (min(size) // 6) + 1
    sky_blue = cv2.blur(weight * small, (side, side)) / cv2.blur(weight, (side, side))
    sky_blue = scene.enlarged(np.maximum(sky_blue, 0.02))
    for box in patches(sky, 0):
        sky[box] *= smoothstep(blue[box] / sky_blue[box], 0.47, 0.74)
    return sky


def fog_alpha(scene: Scene, sky: np.ndarray, density: float, gusts: float) -> np.ndarray:
    """Return a small field of the opacity of fog: 0 close by, ``density`` at the horizon, and 0 in the sky."""
    layers = scene.layers
    size = scene.grid_size(FOG_SPACING)
    mountain = layers.shares[PARTS.index("mountain")].astype(np.float32)
    parts = (sky, layers.of("ground", "water"), layers.front, mountain)
    sky, ground, front, mountain = (shrink(each, size) for each in parts)
    not_sky = 1 - sky
    distance = np.clip(not_sky - ground - front, 0, 1) * (0.35 + 0.4 * mountain) + sky
    distance += (1 - cv2.resize(nearness(scene)[:, None], (1, size[1]))) ** 2 * ground
    if gusts:
        feature_size = (60 * scene.unit, 200 * scene.unit)
        drifts = scene.noise("drifts", feature_size, scene.grid(12), speed=0.6)
        distance *= cv2.resize(1 + gusts * (drifts - 0.5), size)
    return np.clip(density * distance * not_sky, 0, 1)


def cloud_thickness(scene: Scene, sky: np.ndarray, roughness: float) -> np.ndarray:
    """Return the thickness of drifting clouds, which shrink towards the horizon: a small field with values around 0.5.

    Args:
        roughness: how much fine structure the clouds have.
    """
    rows, columns = scene.grid(CLOUD_SPACING)
    sky_rows = np.flatnonzero(shrink(sky, rows.shape[::-1]).max(1) > 0.02)
    if not len(sky_rows):
        return np.full(rows.shape, 0.5, np.float32)
    rows_below = len(rows) - sky_rows[-1] - 1
    rows, columns = rows[: sky_rows[-1] + 1], columns[: sky_rows[-1] + 1]
    height, width = scene.size
    right, down = scene.moment.camera
    away = 1 / (np.clip((scene.horizon - rows) / height, -0.12, None) + 0.36)
    aside = (columns - width / 2 - right) / height * away
    # These coordinates follow the camera already, so the shift that ``scene.noise`` applies is cancelled.
    at = (1.9 * away - 0.10 * scene.moment.time + down, aside + 0.04 * scene.moment.time + right)
    detail = np.exp(-0.16 * np.maximum(away - 1.5, 0))
    bank = scene.noise("bank", (1.6, 1.9), at, period=20)
    warped = (at[0] + 0.35 * bank, at[1] + 0.35 * bank)

    def billows(name: str, size: float, period: float) -> np.ndarray:
        noise = scene.noise(name, (1.2 * size, 0.8 * size), warped, period=period, octaves=2)
        return np.abs(2 * noise - 1)

    bumps = 1.1 * billows("heaps", 0.55, 14)
    bumps += 0.7 * detail * billows("puffs", 0.22, 8)
    bumps += 0.4 * detail**2 * billows("wisps", 0.08, 5)
    thickness = 0.62 + 1.5 * (bank - 0.5) - roughness * (bumps - 0.55)
    return np.pad(thickness.astype(np.float32), ((0, rows_below), (0, 0)), mode="edge")
