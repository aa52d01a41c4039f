"""Fireworks: at dusk, each bang opens a shell behind the skyline."""

from collections.abc import Iterator
from typing import Literal

import cv2
import numpy as np

from soundini.base.pixels import LUMA, scale, screen, tint
from soundini.base.resize import shrink
from soundini.effects.fireworks.shells import SECONDS, Shell
from soundini.kit import (
    Canvas,
    Factor,
    Layer,
    Moment,
    Scene,
    Settings,
    Size,
    Spot,
    blur,
    effect,
    pointed,
    rgb,
    smoothstep,
)
from soundini.kit.action import recent_strikes
from soundini.kit.dusk import dark_sky, darken, darkness
from soundini.kit.lamps import SPACING, figures, glow, illuminate
from soundini.kit.light import SMALL_SKY, far_backdrop, open_place, open_rows

PALETTES = {
    "mixed": ("#ff3b4e", "#ffc14d", "#45a2ff", "#ff4fd8", "#4dff9a", "#ffd98a", "#a970ff"),
    "gold": ("#ffb83d", "#ffe2a3", "#ff9a2e"),
    "warm": ("#ff3b4e", "#ffc14d", "#ff5fb0"),
    "cold": ("#45a2ff", "#b9f2ff", "#a970ff"),
}
TWILIGHT = (0.25, 0.27, 0.42)
ZENITH = (0.02, 0.025, 0.09)
HORIZON = (0.26, 0.2, 0.38)
RADIUS = 0.4  # of a shell in an open sky, frame heights
SKYLESS = 0.65  # fraction of that room in a scene without sky, where shells must stay high
PLACED_SIZE = 0.8  # of a shell at the user's point, relative to that
DISTANT_SIZE = 0.36
DISTANT_GAP = 0.7  # seconds from one distant shell to the next
GOLDEN = 0.618  # of the width from one to the next, which spreads them evenly
SPARED = 0.12  # distance from figures over which a backdrop gets dark, frame heights
HALOS = ((0.55, 4), (1.1, 26))


class FireworksSettings(Settings):
    colors: Literal["mixed", "gold", "warm", "cold"] = "mixed"
    """Colours of the shells."""
    size: Size = 1.0
    """Factor on their size."""
    distant: Factor = 1.0
    """Factor on the number of small shells that open between the bangs."""


def _spot(scene: Scene[FireworksSettings]) -> Spot:
    shell = _bang(scene, scene.moment)
    height = scene.size[0]
    side = 2 * shell.radius / height
    return Spot(shell.row / height, shell.column / height, side, side)


@effect(
    "fireworks",
    labels={"ko": "불꽃놀이"},
    color="#e879f9",
    needs={"layout"},
    lingers=3.0,
    takes_things=True,
    settings=FireworksSettings,
    spot=_spot,
)
def fireworks(scene: Scene[FireworksSettings], canvas: Canvas) -> Iterator[Layer]:
    """Let dusk fall, and open a shell behind the skyline at every bang."""
    amount = canvas.amount = darkness(scene.amount)
    darken(scene, canvas, TWILIGHT, saturation=0.7)
    dark_sky(scene, canvas, ZENITH, HORIZON)
    bangs = [_bang(scene, each) for each in recent_strikes(scene, SECONDS)]
    sheet = np.zeros((*scene.size, 3), np.uint8)
    for shell in [*_distant_shells(scene), *bangs]:
        shell.draw(sheet, scene.unit)
    backdrop = far_backdrop(scene, canvas.sky)
    if scene.layout.sky < SMALL_SKY:
        backdrop = _darken_backdrop(scene, canvas, backdrop)
    yield "light"
    stars = scale(sheet.astype(np.float32), backdrop * np.float32(amount / 255))
    air = glow(scene, stars, HALOS)
    solid = figures(scene)
    light = np.zeros((*solid.shape, 3), np.float32)
    rows, columns = scene.grid(SPACING)
    far = shrink(backdrop, rows.shape[::-1])
    turned_away = 1 - 0.55 * solid
    for shell in bangs:
        away = np.hypot(rows - shell.row, columns - shell.column) / shell.radius
        color = 0.08 + 0.92 * shell.colors[0] ** 1.5
        color *= amount * shell.light * min(1.0, 0.4 / float(color @ LUMA))
        light += tint(1.2 * turned_away / (1 + (away / 2.4) ** 2), color)
        flash = 0.22 * np.exp(-away) + 1.5 * shell.light**4 * np.exp(-7 * away)
        air += tint(far * flash, color)
    illuminate(scene, canvas, light)
    screen(canvas.picture, cv2.scaleAdd(stars, 1.25, scene.enlarged(air)))


def _darken_backdrop(scene: Scene, canvas: Canvas, backdrop: np.ndarray) -> np.ndarray:
    """Let the upper part of a scene without sky sink into the dark, and return where shells are seen there."""
    high = 1 - smoothstep(scene.coarse_grid[0] / scene.size[0], 0.3, 0.8)
    # The dark keeps away from figures, or it would swallow the arms that their mattes lack.
    near = blur(1 - scene.coarse(backdrop), SPARED * len(high))
    canvas.paint(0.65 * high * smoothstep(near, 0.35, 0), ZENITH, row=0)
    return backdrop * scene.enlarged(high)


def _distant_shells(scene: Scene[FireworksSettings]) -> list[Shell]:
    """Return small shells that open by the clock. They do not light the scene."""
    if not scene.settings.distant:
        return []
    gap = DISTANT_GAP / scene.settings.distant
    time = scene.moment.time
    right, down = scene.moment.camera
    way = 1.3 * scene.size[1]
    shells = []
    for number in range(int((time - SECONDS) // gap), int(time // gap) + 1):
        rng = scene.draws("distant", number).rng
        age = time - gap * (number + rng.random())
        if 0 <= age < SECONDS:
            row = rng.uniform(0.25, 0.7) * open_rows(scene) + down
            column = ((number * GOLDEN + 0.2 * rng.random()) * way + right) % way - 0.12 * way
            shells.append(_shell(scene, rng, (row, column), DISTANT_SIZE * min(scene.size), age))
    return shells


def _bang(scene: Scene[FireworksSettings], strike: Moment) -> Shell:
    """Return a shell that opened at the user's point, or where the region was open. It stays there in the scene."""
    rng = scene.draws("bang", strike.strike).rng
    if point := pointed(scene):
        return _shell(scene, rng, point[:2], PLACED_SIZE * min(scene.size), strike.age)
    high, wide = scene.box_size
    column, clear = open_place(scene, strike, rng)
    room = min(0.95, 0.3 + clear) if scene.layout.sky >= SMALL_SKY else SKYLESS
    row = scene.box[0].start + room * rng.uniform(0.2, 0.38) * high + strike.camera_since_onset[1]
    size = room**0.5 * min(scene.size[0], 1.3 * high, 1.3 * wide)
    return _shell(scene, rng, (row, column), size, strike.age)


def _shell(
    scene: Scene[FireworksSettings],
    rng: np.random.Generator,
    place: tuple[float, float],
    size: float,
    age: float,
) -> Shell:
    radius = float(RADIUS * size * scene.settings.size * rng.uniform(0.8, 1.15))
    colors = rng.permutation([rgb(color) for color in PALETTES[scene.settings.colors]])
    return Shell(*place, radius, age, colors[:2], int(rng.integers(2**30)))
