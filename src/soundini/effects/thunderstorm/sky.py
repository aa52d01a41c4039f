"""The sky of a thunderstorm: three banks of black clouds over a bright horizon. Lightning lights them from behind.

The sky is computed in greyscale on a small grid, and coloured by a lookup table. A *unit* is a pixel of a frame that is
540 pixels high.
"""

import cv2
import numpy as np

from soundini.base.pixels import blur, smoothstep
from soundini.kit import Scene
from soundini.kit.billow_texture import BILLOW_TILE, read_billows
from soundini.kit.exposure import color_ramp

SPACING = 3  # units between the points of that grid
CLOUD_BANKS = ((0.2, 0.55, 0.25, 1.0), (0.42, 0.9, 0.15, 0.6), (0.74, 1.4, 0.085, 0.3))
"""One tuple per bank, from far to near: height of its base as a fraction of the sky, billow size, brightness, translucency."""
MIN_SKY_HEIGHT = 0.3  # minimum height over which the banks are spread, in frame heights
BILLOW_SCALE = 1.5  # units for each pixel of the billows' texture
DRIFT_SPEED = 14.0  # units a second
LINING_DEPTH = 0.2  # width of the bright lining along a bank's edge, as a fraction of the sky
COLOR_BY_BRIGHTNESS = {
    0.0: (0.01, 0.015, 0.03),
    0.15: (0.09, 0.125, 0.18),
    0.4: (0.33, 0.39, 0.46),
    0.7: (0.84, 0.73, 0.58),
    1.0: (1.0, 0.94, 0.78),
}
_COLORS = color_ramp([*COLOR_BY_BRIGHTNESS], [*COLOR_BY_BRIGHTNESS.values()])[None]


def storm_sky(
    scene: Scene, count: int, skyline: float, sun: float
) -> tuple[np.ndarray, np.ndarray]:
    """Render the sky for the top ``count`` rows of the frame.

    Args:
        skyline: row at which the open sky ends.
        sun: column at which the horizon is brightest.

    Returns:
        The sky's colours, ``[count, W, 3]``, and its translucency to a flash, at a lower resolution.
    """
    height, width = scene.size
    unit = scene.unit
    step = max(1.0, SPACING * unit)
    shape = max(2, round(count / step)), max(2, round(width / step))
    rows, columns = np.indices(shape, np.float32)
    rows *= count / len(rows)
    columns *= width / columns.shape[1]
    right, down = scene.moment.camera
    span = max(skyline - down, MIN_SKY_HEIGHT * height)
    elevation = (skyline - rows) / span
    near_sun = np.exp(-np.square((columns[:1] - sun) / (0.42 * width)))

    def noise(name: str, cell: tuple[float, float], slant: float, shift: float) -> np.ndarray:
        y, x = rows[::3, ::3], columns[::3, ::3]
        values = scene.noise(name, cell, (y, x - slant * (y - down) - shift), period=10)
        return cv2.resize(values, None, fx=3, fy=3)[: len(rows), : rows.shape[1]]

    # The bright sky behind the clouds, with slanted curtains of rain.
    curtains = noise("curtains", (400 * unit, 70 * unit), 0.35, 0)
    light = (0.36 + 0.66 * near_sun) * (1 - 0.55 * smoothstep(curtains, 0.3, 0.9))
    light = light * (1 - 0.9 * elevation.clip(0))
    translucency = np.full_like(light, 0.2)
    for number, (base, size, shade, bank_translucency) in enumerate(CLOUD_BANKS):
        size *= unit * (span / height / MIN_SKY_HEIGHT) ** 0.5
        drifted = size * DRIFT_SPEED * scene.moment.time
        heaps = noise(f"bank{number}", (110 * size, 260 * size), 0, drifted) - 0.5
        y = (1.5 * (rows - down) + 70 * size * heaps) / (BILLOW_SCALE * size) + 170 * number
        x = (columns - drifted - right) / (BILLOW_SCALE * size) + scene.seed % BILLOW_TILE
        relief, wisps = read_billows(y, x, 0, 2)
        # How far each point lies inside the bank, whose lower edge is bumpy.
        depth = elevation - base + (95 * heaps + 6 * relief + 3.5 * wisps) * (size / span)
        lining = cv2.exp(depth.clip(0, 10) * (-1 / LINING_DEPTH))
        billows = blur(relief + 0.5 * wisps, 0.8) + 5 * heaps
        underside = np.tanh(-0.45 * cv2.Sobel(billows, cv2.CV_32F, 0, 1) * (size / unit))
        shading = 1 + 0.2 * underside - 0.1 * billows
        alpha = smoothstep(depth, -0.05, 0.06)
        light += alpha * (shade * shading * (0.75 + (0.2 + 0.6 * near_sun) * lining) - light)
        through_bank = bank_translucency * shading * shading * (0.35 + 0.65 * lining)
        translucency += alpha * (through_bank - translucency)
    light *= 0.45 + 0.55 * min(1.0, scene.brightness)
    levels = cv2.cvtColor(cv2.convertScaleAbs(light, alpha=255), cv2.COLOR_GRAY2RGB)
    return cv2.resize(cv2.LUT(levels, _COLORS), (width, count)), translucency
