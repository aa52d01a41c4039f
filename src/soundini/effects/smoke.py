"""Smoke: banks of fog that thicken with distance, or a plume that rises from a region."""

from __future__ import annotations

import cv2
import numpy as np

from soundini.kit import Canvas, Color, Factor, Scene, Settings, Wind, blur, effect, rgb, smoothstep
from soundini.kit.ground import nearness
from soundini.kit.pixels import read
from soundini.kit.volumes import steady
from soundini.parsing.resize import shrink

SPACING = 3  # units between the points at which smoke is computed
BANKS = ((0.2, 0.5, 0.95), (0.5, 0.8, 0.8), (1.15, 1.3, 0.6))  # nearness, size, opacity
BILLOW = 120.0  # units
DRIFT = 42.0  # units per second, of a bank of size 1
RISE = 105.0  # units per second
KEPT = 0.992  # fraction of a plume that rises from one row of its grid to the next


class SmokeSettings(Settings):
    """Settings of smoke."""

    color: Color = "#e6eaef"
    """Colour of the smoke."""
    density: Factor = 1.0
    """Factor on its thickness."""
    wind: Wind = 0.4
    """How far the wind drives it to the right for each step that it rises."""


@effect(
    "smoke",
    words=("fog", "mist", "steam", "hiss", "hissing", "foghorn", "kettle"),
    labels={"ko": "연기"},
    color="#9ca3af",
    spreads=True,
    edge="none",
    needs={"layout"},
    settings=SmokeSettings,
)
def smoke(scene: Scene[SmokeSettings], canvas: Canvas) -> None:
    """Roll in fog that thickens with distance, or let smoke rise from the region."""
    canvas.amount = steady(scene.amount)
    color = rgb(scene.settings.color) * min(1.0, 0.42 + 0.55 * scene.brightness)
    if scene.has_region:
        _plume(scene, canvas, color)
    else:
        _fog(scene, canvas, color)


def _fog(scene: Scene[SmokeSettings], canvas: Canvas, color: np.ndarray) -> None:
    """Draw haze, and banks on the ground from far to near. People stand between them."""
    settings = scene.settings
    height = scene.size[0]
    canvas.grade(gain=(0.8, 0.83, 0.87), saturation=0.75)
    canvas.clouds(color, brightness=0.92, shade=0.12)
    canvas.fog(color, 1.1 * settings.density, brightness=0.88, gusts=0.9)
    rows, _ = scene.grid(SPACING)
    horizon = height * (1 - 1 / (height * float(np.diff(nearness(scene))[-1])))
    for number, (near, size, opacity) in enumerate(BANKS):
        foot = horizon + near * (height - horizon)
        motion = (size * DRIFT * settings.wind / 0.4, -6 * size)
        puffs, light = _billows(scene, f"bank{number}", (0.7 * size, 1.25 * size), motion)
        above = (foot - rows) / height
        layer = np.exp(-np.where(above > 0, above / 0.42, above / (0.3 * size)) ** 2)
        thick = smoothstep(puffs + 0.5 * layer, 0.55, 1.3) * np.minimum(2 * layer, 1)
        alpha = scene.enlarged(canvas.amount * (1 - np.exp(-2.2 * opacity * settings.density * thick)))
        if near < 1:
            alpha *= 0.12 + 0.88 * scene.behind(foot)
        canvas.air(color).cover(alpha, scene.enlarged(light))


def _plume(scene: Scene[SmokeSettings], canvas: Canvas, color: np.ndarray) -> None:
    """Draw smoke that leaves the region, widens, and is torn into wisps as it rises."""
    settings = scene.settings
    source = shrink(scene.matte, scene.grid_size(SPACING))
    wind = float(np.clip(settings.wind, -1.5, 1.5))
    columns = np.arange(source.shape[1], dtype=np.float32)
    rising = np.zeros_like(source)
    row = np.zeros_like(columns)
    for number in range(len(source) - 1, -1, -1):
        row = KEPT * np.interp(columns - wind, columns, cv2.blur(row[None], (5, 1))[0])
        row += 0.07 * source[number] * (1 - row)
        rising[number] = row
    motion = (RISE * settings.wind, -RISE)
    puffs, light = _billows(scene, "plume", (0.75, 0.62), motion)
    y, x = np.indices(source.shape, np.float32)
    swirl = 60 * (puffs - 0.5) * (1 - source)
    thick = read(rising, y, x + swirl)
    thick = smoothstep(puffs + 0.6 * thick, 0.5, 1.25) * np.minimum(3 * thick, 1)
    alpha = canvas.amount * (1 - np.exp(-3.2 * settings.density * thick))
    canvas.air(color).cover(scene.enlarged(alpha), scene.enlarged(light))


def _billows(
    scene: Scene, name: str, size: tuple[float, float], motion: tuple[float, float]
) -> tuple[np.ndarray, np.ndarray]:
    """Return the thickness of curling smoke, around 0.5, and the light that falls on it from above.

    Args:
        size: factors on the height and the width of its billows.
        motion: right and down, units per second.
    """
    rows, columns = scene.grid(SPACING)
    high, wide = (BILLOW * scene.unit * factor for factor in size)
    right, down = (scene.unit * scene.moment.time * speed for speed in motion)
    at = rows - down, columns - right
    curl = scene.noise(f"{name} curl", (high, wide), at, period=3.5, octaves=2) - 0.5
    y = at[0] + 0.35 * high * cv2.Sobel(curl, cv2.CV_32F, 1, 0) * wide / (8 * SPACING * scene.unit)
    x = at[1] - 0.35 * wide * cv2.Sobel(curl, cv2.CV_32F, 0, 1) * high / (8 * SPACING * scene.unit)
    puffs = scene.noise(name, (high, wide), (y, x), period=6)
    puffs += 0.13 * (scene.noise(f"{name} wisps", (high / 7, wide / 7), (y, x), period=2, octaves=2) - 0.5)
    slope = cv2.Sobel(blur(puffs, 1.5), cv2.CV_32F, 0, 1) * size[0]
    return puffs, 0.93 + 0.13 * np.tanh(5 * slope)
