"""The effect ``siren``: dusk falls, and the red and the blue light of two beacons sweep over the scene.

The beacons stand just outside the left and the right side of the frame. Their light is computed on the small grid of
:mod:`soundini.kit.lamps`. *Figures* are people, animals and vehicles.
"""

from collections.abc import Iterator
from typing import Annotated

import cv2
import numpy as np
from pydantic import Field

from soundini.base.pixels import blur, read, screen, tint
from soundini.base.resize import shrink
from soundini.kit import Canvas, Color, Factor, Layer, Scene, Settings, effect, rgb
from soundini.kit.amounts import darkness_amount
from soundini.kit.dusk import darken, draw_night_sky
from soundini.kit.ground import nearness
from soundini.kit.lamps import LIGHT_SPACING, figure_matte, illuminate, surface_facing

TWILIGHT_GAIN = (0.18, 0.19, 0.27)
KEY_LIGHT_GAIN = 0.8  # more white light on the subject would wash out the colours
ZENITH_COLOR = (0.03, 0.05, 0.14)
HORIZON_COLOR = (0.14, 0.18, 0.33)
MAX_TURNS_PER_SECOND = 1.4  # two beacons then flash less than three times a second
BEACON_BRIGHTNESS = 1.9
BEAM_WIDTH = 0.24  # frame widths
SHADOW_SHIFT = 13  # horizontal offset of the figures' shadows, in pixels of the light's grid
BEACON_ROW = 0.3  # frame heights


class SirenSettings(Settings):
    color: Color = "#ff0a14"
    """Colour of the left beacon."""
    second_color: Color = "#0a3cff"
    """Colour of the right beacon."""
    speed: Annotated[float, Field(ge=0.2, le=MAX_TURNS_PER_SECOND)] = 0.9
    """Turns of the beacons in a second."""
    haze: Factor = 1.0
    """Factor on the glow in the air."""


@effect(
    "siren",
    labels={"ko": "사이렌"},
    color="#ef4444",
    needs={"layout"},
    lingers=0.5,
    takes_things=True,
    darkens=True,
    settings=SirenSettings,
)
def siren(scene: Scene[SirenSettings], canvas: Canvas) -> Iterator[Layer]:
    """Sweep red and blue light over walls, faces and the ground."""
    settings = scene.settings
    canvas.amount = darkness_amount(scene.amount)
    darken(scene, canvas, TWILIGHT_GAIN, saturation=0.6, key=KEY_LIGHT_GAIN)
    draw_night_sky(scene, canvas, ZENITH_COLOR, HORIZON_COLOR)
    yield "light"
    rows, columns = scene.grid(LIGHT_SPACING)
    size = rows.shape[::-1]
    height, width = scene.size
    figures = figure_matte(scene)
    facing = surface_facing(scene)
    ground = shrink(scene.layers.of("ground", "water"), size)
    near = shrink(nearness(scene)[:, None], (1, size[1]))
    falloff = 1 - 0.6 * ground * (1 - near) ** 2
    walls = (1 - figures) * cv2.resize(scene.coarse_parts("building", "other"), size)
    # On the ground a beam is a wedge, which is wide where it is near.
    across = (columns / width - 0.5) * (1 + ground * (1 / (0.5 + near) - 1))
    light = np.zeros((*rows.shape, 3), np.float32)
    air = np.zeros_like(light)
    start = scene.draws("start").between(-0.1, 0.1)
    for side, color in ((-1, settings.color), (1, settings.second_color)):
        turn = (start + settings.speed * scene.moment.time + side / 4) % 1 - 0.5
        pulse = float(np.cos(np.pi * turn)) ** 4
        # The light on the scene: a sweeping beam, and a spill near the beacon.
        beam = np.exp(-(((across - 0.2 * side + 1.7 * turn) / BEAM_WIDTH) ** 2))
        spill = np.exp(3 * (side * across - 0.5))
        lit = pulse * beam + (0.3 + 0.5 * pulse) * spill
        lit *= 1 - 0.7 * walls * _shadow(figures, side, turn)
        rim = figures * (side * facing).clip(0) * (0.3 + 0.5 * pulse)
        lit = lit * (1 + 0.75 * side * facing) + rim
        light += tint(lit * falloff, BEACON_BRIGHTNESS * scene.amount * rgb(color))
        # The light in the air: a lens flare around the beacon, with a white core.
        aside = (0.52 - side * (columns / width - 0.5)) * width / min(height, width)
        below = rows / height - BEACON_ROW
        flare = 0.9 * np.exp(-np.hypot(aside, 0.7 * below) / 0.2)
        flare += 0.35 * np.exp(-np.abs(below) / 0.012 - aside / 0.4)
        haze = (0.2 + 0.8 * pulse) * flare + 0.06 * pulse * beam * (1 - figures)
        core = pulse * np.exp(-np.hypot(aside, below) / 0.07)
        air += tint(core, np.full(3, settings.haze * scene.amount))
        air += tint(haze, settings.haze * scene.amount * rgb(color))
    illuminate(scene, canvas, light)
    screen(canvas.picture, scene.enlarged(air))


def _shadow(figures: np.ndarray, side: int, turn: float) -> np.ndarray:
    """Return the shadow that figures throw on what stands behind them, away from a beacon."""
    rows, columns = np.mgrid[: len(figures), : figures.shape[1]].astype(np.float32)
    return blur(read(figures, rows + 2, columns + SHADOW_SHIFT * float(side + 0.6 * turn)), 2)
