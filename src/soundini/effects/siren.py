"""Siren: the red and the blue light of beacons sweep over the scene."""

from collections.abc import Iterator
from typing import Annotated

import cv2
import numpy as np
from pydantic import Field

from soundini.base.pixels import read, screen, tint
from soundini.base.resize import shrink
from soundini.kit import Canvas, Color, Factor, Layer, Scene, Settings, blur, effect, rgb
from soundini.kit.dusk import dark_sky, darken, darkness
from soundini.kit.ground import nearness
from soundini.kit.lamps import SPACING, facing_right, figures, illuminate

TWILIGHT = (0.18, 0.19, 0.27)
KEY = 0.8  # more white light on the subject would wash out the colours
ZENITH = (0.03, 0.05, 0.14)
HORIZON = (0.14, 0.18, 0.33)
MOST_TURNS = 1.4  # per second: two beacons then flash less than three times, which is safe to watch
POWER = 1.9
BEAM_WIDTH = 0.24  # frame widths
SHADOW_SHIFT = 13  # cells of the grid of light
LAMP_ROW = 0.3  # frame heights


class SirenSettings(Settings):
    color: Color = "#ff0a14"
    """Colour of the left beacon."""
    second_color: Color = "#0a3cff"
    """Colour of the right beacon."""
    speed: Annotated[float, Field(ge=0.2, le=MOST_TURNS)] = 0.9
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
    settings=SirenSettings,
)
def siren(scene: Scene[SirenSettings], canvas: Canvas) -> Iterator[Layer]:
    """Sweep red and blue light over walls, faces and the ground."""
    settings = scene.settings
    canvas.amount = darkness(scene.amount)
    darken(scene, canvas, TWILIGHT, saturation=0.6, key=KEY)
    dark_sky(scene, canvas, ZENITH, HORIZON)
    yield "light"
    rows, columns = scene.grid(SPACING)
    size = rows.shape[::-1]
    height, width = scene.size
    solid = figures(scene)
    facing = facing_right(scene)
    ground = shrink(scene.layers.of("ground", "water"), size)
    near = shrink(nearness(scene)[:, None], (1, size[1]))
    reached = 1 - 0.6 * ground * (1 - near) ** 2
    walls = (1 - solid) * cv2.resize(scene.coarse_parts("building", "other"), size)
    # On the ground a beam is a wedge, which is wide where it is near.
    across = (columns / width - 0.5) * (1 + ground * (1 / (0.5 + near) - 1))
    light = np.zeros((*rows.shape, 3), np.float32)
    air = np.zeros_like(light)
    start = scene.draws("start").between(-0.1, 0.1)
    for side, color in ((-1, settings.color), (1, settings.second_color)):
        turn = (start + settings.speed * scene.moment.time + side / 4) % 1 - 0.5
        pulse = float(np.cos(np.pi * turn)) ** 4
        beam = np.exp(-(((across - 0.2 * side + 1.7 * turn) / BEAM_WIDTH) ** 2))
        spill = np.exp(3 * (side * across - 0.5))
        lit = pulse * beam + (0.3 + 0.5 * pulse) * spill
        lit *= 1 - 0.7 * walls * _shadow(solid, side, turn)
        lit = lit * (1 + 0.75 * side * facing) + solid * (side * facing).clip(0) * (
            0.3 + 0.5 * pulse
        )
        light += tint(lit * reached, POWER * scene.amount * rgb(color))
        aside = (0.52 - side * (columns / width - 0.5)) * width / min(height, width)
        below = rows / height - LAMP_ROW
        flare = 0.9 * np.exp(-np.hypot(aside, 0.7 * below) / 0.2)
        flare += 0.35 * np.exp(-np.abs(below) / 0.012 - aside / 0.4)
        haze = (0.2 + 0.8 * pulse) * flare + 0.06 * pulse * beam * (1 - solid)
        core = pulse * np.exp(-np.hypot(aside, below) / 0.07)
        air += tint(core, np.full(3, settings.haze * scene.amount))
        air += tint(haze, settings.haze * scene.amount * rgb(color))
    illuminate(scene, canvas, light)
    screen(canvas.picture, scene.enlarged(air))


def _shadow(solid: np.ndarray, side: int, turn: float) -> np.ndarray:
    """Return the shadow that figures throw on what stands behind them, away from a beacon."""
    rows, columns = np.mgrid[: len(solid), : solid.shape[1]].astype(np.float32)
    return blur(read(solid, rows + 2, columns + SHADOW_SHIFT * float(side + 0.6 * turn)), 2)
