"""Applause: confetti behind and in front of people, and the flashes of cameras."""

from typing import Literal

import numpy as np

from soundini.base.pixels import scale
from soundini.effects.applause.confetti import Confetti, confetti
from soundini.kit import Canvas, Factor, Scene, Settings, Size, effect, rgb

PALETTES = {
    "party": ("#ff2e63", "#ffd000", "#12c2ff", "#2fe08a", "#ff7ad1", "#8d5bff", "#ff8a1f", "white"),
    "gold": ("#ffc933", "#f2a90f", "#ffe38a", "#d99412", "#fff4d1"),
    "silver": ("#f4f6fa", "#c4ccd8", "#9fabbd", "white"),
    "pink": ("#ff5c9d", "#ffa3c7", "#ffd6e6", "#e8245f", "white"),
}
BEHIND = Confetti("behind", 330, (3.5, 10), defocus=0.3, lands=True)
IN_FRONT = (Confetti("near", 42, (11, 19), defocus=0.5), Confetti("close", 3.5, (34, 58), 4))
FLASH_COLOR = (0.9, 0.95, 1.0)
FLASH_GAP = 0.2  # seconds from one camera to the next, on average
FLASH_FADE = 0.08  # seconds until a third of its light is left
FLASH_REACH = 140  # units
LIGHTING_CAMERA = 4  # only every fourth is near enough to light the scene, which is safe to watch


class ApplauseSettings(Settings):
    colors: Literal["party", "gold", "silver", "pink"] = "party"
    """Colours of the confetti."""
    density: Factor = 1.0
    """Factor on the number of pieces."""
    size: Size = 1.0
    """Factor on their size."""
    flashes: Factor = 1.0
    """Factor on the brightness of camera flashes."""


@effect(
    "applause",
    labels={"ko": "박수"},
    color="#f472b6",
    needs={"layout"},
    lingers=1.0,
    layer="light",
    settings=ApplauseSettings,
)
def applause(scene: Scene[ApplauseSettings], canvas: Canvas) -> None:
    """Shower the scene with confetti, while cameras flash."""
    settings = scene.settings
    palette = np.array([rgb(color) for color in PALETTES[settings.colors]])
    flares, flash = _cameras(scene)
    rows, columns = scene.coarse_grid
    outside = (rows / scene.size[0] - 0.5) ** 2 + (columns / scene.size[1] - 0.5) ** 2
    spotlight = settings.flashes * 0.15 * flash + 0.02 - 0.5 * outside
    canvas.picture = scale(canvas.picture, scene.enlarged(1 + scene.amount * spotlight))
    behind = scene.behind(0)
    canvas.light(settings.flashes * flares * behind, FLASH_COLOR)
    look = palette, settings.density, settings.size
    confetti(scene, BEHIND, *look).lay_over(canvas.picture, behind)
    for layer in IN_FRONT:
        confetti(scene, layer, *look).lay_over(canvas.picture)


def _cameras(scene: Scene) -> tuple[np.ndarray, float]:
    """Return the flares of cameras in the background, ``[H, W]``, and how brightly they light the scene."""
    height, width = scene.size
    flares = np.zeros(scene.size, np.float32)
    flash = 0.0
    reach = FLASH_REACH * scene.unit
    newest = int(scene.moment.time / FLASH_GAP)
    for number in range(newest - 3, newest + 1):
        delay, high, across, power = scene.draws("cameras", number).rng.random(4).tolist()
        age = scene.moment.time - (number + delay) * FLASH_GAP
        if age < 0:
            continue
        light = float(np.exp(-age / FLASH_FADE))
        flash += light * (number % LIGHTING_CAMERA == 0)
        level = min(max(scene.layout.horizon, 0.3), 0.6)
        row = height * (level - 0.25 * high)
        column = width * (0.04 + 0.92 * across)
        top, left = max(0, int(row - reach)), max(0, int(column - reach))
        flare = flares[top : int(row + reach), left : int(column + reach)]
        y, x = np.indices(flare.shape, np.float32)
        flare += light * (1 + power) * _flare((y + top - row) / reach, (x + left - column) / reach)
    return flares, flash


def _flare(y: np.ndarray, x: np.ndarray) -> np.ndarray:
    """Return a bright point with a halo and four rays, which end at a distance of 1."""
    away = np.hypot(y, x)
    rays = np.exp(-np.abs(y) / 0.01) + 0.7 * np.exp(-np.abs(x) / 0.009 - 2 * away)
    return (2.5 * np.exp(-away / 0.06) + 0.4 * np.exp(-away / 0.4) + rays) * (1 - away).clip(0) ** 2
