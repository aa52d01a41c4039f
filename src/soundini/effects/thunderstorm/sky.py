"""The sky of a storm: banks of black clouds over a blazing horizon. Lightning lights them from behind."""

import cv2
import numpy as np

from soundini.base.pixels import blur, smoothstep
from soundini.kit.cauliflower import TILE, read_heads
from soundini.kit.exposure import color_ramp
from soundini.kit.scene import Scene

SPACING = 3  # units between the points at which it is computed
BANKS = ((0.2, 0.55, 0.25, 1.0), (0.42, 0.9, 0.15, 0.6), (0.74, 1.4, 0.085, 0.3))
"""From far to near: height of its base in the open sky, size, brightness, and how much of a flash shines through."""
LEAST_SKY = 0.3  # picture heights that the banks spread over at least
HEAD = 1.5  # units for each pixel of the billows' tile
DRIFT = 14.0  # units a second
LINING = 0.2  # depth to which light comes around the edge of a bank
TONES = {
    0.0: (0.01, 0.015, 0.03),
    0.15: (0.09, 0.125, 0.18),
    0.4: (0.33, 0.39, 0.46),
    0.7: (0.84, 0.73, 0.58),
    1.0: (1.0, 0.94, 0.78),
}
"""Colours of the sky by its brightness."""
_COLORS = color_ramp([*TONES], [*TONES.values()])[None]


def storm_sky(
    scene: Scene, count: int, skyline: float, sun: float
) -> tuple[np.ndarray, np.ndarray]:
    """Draw the highest rows of the picture.

    Args:
        skyline: row at which the open sky ends.
        sun: column at which the horizon is brightest.

    Returns:
        Their colours, ``[count, W, 3]``, and how much of a flash shines through, a smaller field of the same rows.
    """
    height, width = scene.size
    unit = scene.unit
    step = max(1.0, SPACING * unit)
    rows, columns = np.indices(
        (max(2, round(count / step)), max(2, round(width / step))), np.float32
    )
    rows *= count / len(rows)
    columns *= width / columns.shape[1]
    right, down = scene.moment.camera
    span = max(skyline - down, LEAST_SKY * height)
    up = (skyline - rows) / span
    blaze = np.exp(-np.square((columns[:1] - sun) / (0.42 * width)))

    def noise(name: str, cell: tuple[float, float], slant: float, shift: float) -> np.ndarray:
        y, x = rows[::3, ::3], columns[::3, ::3]
        values = scene.noise(name, cell, (y, x - slant * (y - down) - shift), period=10)
        return cv2.resize(values, None, fx=3, fy=3)[: len(rows), : rows.shape[1]]

    curtains = noise("curtains", (400 * unit, 70 * unit), 0.35, 0)
    light = (
        (0.36 + 0.66 * blaze) * (1 - 0.55 * smoothstep(curtains, 0.3, 0.9)) * (1 - 0.9 * up.clip(0))
    )
    through = np.full_like(light, 0.2)
    for number, (base, size, shade, thin) in enumerate(BANKS):
        size *= unit * (span / height / LEAST_SKY) ** 0.5
        drifted = size * DRIFT * scene.moment.time
        heaps = noise(f"bank{number}", (110 * size, 260 * size), 0, drifted) - 0.5
        y = (1.5 * (rows - down) + 70 * size * heaps) / (HEAD * size) + 170 * number
        x = (columns - drifted - right) / (HEAD * size) + scene.seed % TILE
        relief, wisps = read_heads(y, x, 0, 2)
        depth = up - base + (95 * heaps + 6 * relief + 3.5 * wisps) * (size / span)
        lining = cv2.exp(depth.clip(0, 10) * (-1 / LINING))
        billows = blur(relief + 0.5 * wisps, 0.8) + 5 * heaps
        under = np.tanh(-0.45 * cv2.Sobel(billows, cv2.CV_32F, 0, 1) * (size / unit))
        form = 1 + 0.2 * under - 0.1 * billows
        alpha = smoothstep(depth, -0.05, 0.06)
        light += alpha * (shade * form * (0.75 + (0.2 + 0.6 * blaze) * lining) - light)
        through += alpha * (thin * form * form * (0.35 + 0.65 * lining) - through)
    light *= 0.45 + 0.55 * min(1.0, scene.brightness)
    levels = cv2.cvtColor(cv2.convertScaleAbs(light, alpha=255), cv2.COLOR_GRAY2RGB)
    return cv2.resize(cv2.LUT(levels, _COLORS), (width, count)), through
