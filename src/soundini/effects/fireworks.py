"""Fireworks: at dusk, each bang opens a shell behind the skyline."""

from __future__ import annotations

from typing import Literal

import cv2
import numpy as np

from soundini.kit import Canvas, Factor, Moment, Scene, Settings, Size, effect, rgb
from soundini.kit.dusk import dark_sky, darken, darkness
from soundini.kit.lamps import SPACING, add_glow, glow, illuminate
from soundini.kit.light import SMALL_SKY, far_backdrop
from soundini.kit.pixels import scale, tint
from soundini.kit.shells import SECONDS, Shell
from soundini.kit.strikes import recent_strikes
from soundini.parsing.resize import shrink

PALETTES = {
    "mixed": ("#ff3b4e", "#ffc14d", "#45a2ff", "#ff4fd8", "#4dff9a", "#ffd98a", "#a970ff"),
    "gold": ("#ffb83d", "#ffe2a3", "#ff9a2e"),
    "warm": ("#ff3b4e", "#ffc14d", "#ff5fb0"),
    "cold": ("#45a2ff", "#b9f2ff", "#a970ff"),
}
TWILIGHT = (0.24, 0.25, 0.38)
ZENITH = (0.02, 0.025, 0.09)
HORIZON = (0.24, 0.15, 0.29)
RADIUS = 0.33  # of a shell in an open sky, frame heights
DISTANT_SIZE = 0.42
DISTANT_GAP = 0.7  # seconds from one distant shell to the next
PLACES = 9  # columns among which a shell chooses
HALOS = ((0.7, 4), (0.9, 26))


class FireworksSettings(Settings):
    """Settings of fireworks."""

    colors: Literal["mixed", "gold", "warm", "cold"] = "mixed"
    """Colours of the shells."""
    size: Size = 1.0
    """Factor on their size."""
    distant: Factor = 1.0
    """Factor on the number of small shells that open between the bangs."""


@effect(
    "fireworks",
    words=("firework", "firecracker", "firecrackers", "pyrotechnics"),
    labels={"ko": "불꽃놀이"},
    color="#e879f9",
    strikes=True,
    needs={"layout"},
    settings=FireworksSettings,
)
def fireworks(scene: Scene[FireworksSettings], canvas: Canvas) -> None:
    """Let dusk fall, and open a shell behind the skyline at every bang."""
    amount = canvas.amount = darkness(scene.amount / max(scene.moment.decay, 0.01))
    darken(scene, canvas, TWILIGHT, saturation=0.7)
    dark_sky(scene, canvas, ZENITH, HORIZON)
    bangs = [_shell(scene, "bang", each, 1.0) for each in recent_strikes(scene, SECONDS)]
    sheet = np.zeros((*scene.size, 3), np.uint8)
    for shell in [*_distant_shells(scene), *bangs]:
        shell.draw(sheet, scene.unit)
    backdrop = far_backdrop(scene, canvas.sky)
    stars = scale(sheet.astype(np.float32), backdrop * np.float32(amount / 255))
    air = glow(scene, stars, HALOS)
    light = np.zeros_like(air)
    rows, columns = scene.grid(SPACING)
    sky = shrink(canvas.sky, rows.shape[::-1])
    far = shrink(backdrop, rows.shape[::-1])
    for shell in bangs:
        away = np.hypot(rows - shell.row, columns - shell.column) / shell.radius
        color = amount * shell.light * (0.15 + 0.85 * shell.colors[0])
        light += tint((1 - sky) * 1.3 / (1 + (away / 3.5) ** 2), color)
        flash = 0.22 * np.exp(-away) + 1.5 * shell.light**4 * np.exp(-7 * away)
        air += tint(far * flash, color)
    illuminate(scene, canvas.picture, light)
    add_glow(scene, canvas.picture, cv2.scaleAdd(stars, 1.25, scene.enlarged(air)))


def _distant_shells(scene: Scene[FireworksSettings]) -> list[Shell]:
    """Return small shells that open by the clock. They do not light the scene."""
    if not scene.settings.distant:
        return []
    gap = DISTANT_GAP / scene.settings.distant
    time = scene.moment.time
    shells = []
    for number in range(int((time - SECONDS) // gap), int(time // gap) + 1):
        age = time - gap * (number + scene.draws("delay", number).rng.random())
        if 0 <= age < SECONDS:
            shells.append(_shell(scene, "distant", Moment(strike=number, age=age), DISTANT_SIZE))
    return shells


def _shell(scene: Scene[FireworksSettings], name: str, strike: Moment, size: float) -> Shell:
    """Choose the colours of a shell, and a place where the view is open. It stays there in the scene."""
    height, width = scene.size
    rng = scene.draws(name, strike.strike).rng
    right, down = scene.moment.camera
    columns = rng.uniform(0.1, 0.9, PLACES) * width / height + strike.camera_since_onset[0] / height
    clear = scene.layout.open.at(0.0, columns - right / height)
    best = np.argmax(clear * rng.uniform(0.3, 1, PLACES))
    room = min(1.0, 0.3 + clear[best]) if scene.layout.sky >= SMALL_SKY else 0.9
    row = room * rng.uniform(0.16, 0.36) * height + strike.camera_since_onset[1]
    radius = RADIUS * size * scene.settings.size * room**0.5 * rng.uniform(0.8, 1.15)
    palette = [rgb(color) for color in PALETTES[scene.settings.colors]]
    colors = rng.permutation(palette)[:2]
    radius *= min(height, 1.3 * width)
    return Shell(row, float(columns[best]) * height, radius, strike.age, colors, int(rng.integers(2**30)))
