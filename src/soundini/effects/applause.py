"""The effect ``applause``: confetti falls behind and in front of people, while cameras flash.

Each piece's position depends only on the time and its random numbers, so frames can be drawn in any order. Points are complex
numbers: column + i row. A *unit* is a pixel of a frame that is 540 pixels high.
"""

from dataclasses import dataclass
from typing import Literal

import numpy as np

from soundini.base.pixels import scale, smoothstep
from soundini.kit import Canvas, Factor, Scene, Settings, Size, effect, rgb
from soundini.kit.fragments import Sheet
from soundini.kit.ground import nearness

PALETTES = {
    "party": ("#ff2e63", "#ffd000", "#12c2ff", "#2fe08a", "#ff7ad1", "#8d5bff", "#ff8a1f", "white"),
    "gold": ("#ffc933", "#f2a90f", "#ffe38a", "#d99412", "#fff4d1"),
    "silver": ("#f4f6fa", "#c4ccd8", "#9fabbd", "white"),
    "pink": ("#ff5c9d", "#ffa3c7", "#ffd6e6", "#e8245f", "white"),
}
FLASH_COLOR = (0.9, 0.95, 1.0)
FLASH_GAP_SECONDS = 0.2  # mean interval between camera flashes
FLASH_DECAY_SECONDS = 0.08
FLARE_RADIUS = 140  # units
FLASHES_PER_BRIGHT_ONE = 4  # only every fourth flash lights the whole scene, to avoid seizures

SQUARE_CORNERS = np.array([-1 - 1j, 1 - 1j, 1 + 1j, -1 + 1j]) / 2
FALL_SPEED = 0.3  # frame heights per second, for a piece of USUAL_LENGTH
USUAL_LENGTH = 10.0  # units
RESTING_DISTANCE = 0.6  # frame heights added to the fall's cycle, during which landed pieces rest
LYING_ASPECT = 0.4  # vertical foreshortening of a piece that lies on the ground
GLINT_WHITE = 0.55  # fraction of white mixed into a piece that faces the light


@dataclass(frozen=True)
class ConfettiLayer:
    """The confetti at one range of distances.

    Args:
        name: seeds the random pieces.
        count: the number of pieces in a square frame.
        lengths: the lengths of the farthest and of the nearest piece, in units.
        defocus: the sigma of their blur, in units.
        lands: whether they come to rest on the ground.
    """

    name: str
    count: float
    lengths: tuple[float, float]
    defocus: float = 0.0
    lands: bool = False


BEHIND_PEOPLE = ConfettiLayer("behind", 330, (3.5, 10), defocus=0.3, lands=True)
IN_FRONT = (
    ConfettiLayer("near", 42, (11, 19), defocus=0.5),
    ConfettiLayer("close", 3.5, (34, 58), defocus=4),
)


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
    flares, flash = _camera_flashes(scene)
    rows, columns = scene.coarse_grid
    squared_radius = (rows / scene.size[0] - 0.5) ** 2 + (columns / scene.size[1] - 0.5) ** 2
    exposure = settings.flashes * 0.15 * flash + 0.02 - 0.5 * squared_radius
    canvas.picture = scale(canvas.picture, scene.enlarged(1 + scene.amount * exposure))
    behind = scene.behind(0)
    canvas.light(settings.flashes * flares * behind, FLASH_COLOR)
    style = palette, settings.density, settings.size
    _draw_confetti(scene, BEHIND_PEOPLE, *style).lay_over(canvas.picture, behind)
    for layer in IN_FRONT:
        _draw_confetti(scene, layer, *style).lay_over(canvas.picture)


def _camera_flashes(scene: Scene) -> tuple[np.ndarray, float]:
    """Return the flares of cameras in the background, ``[H, W]``, and how brightly they light the scene."""
    height, width = scene.size
    flares = np.zeros(scene.size, np.float32)
    flash = 0.0
    reach = FLARE_RADIUS * scene.unit
    newest = int(scene.moment.time / FLASH_GAP_SECONDS)
    for number in range(newest - 3, newest + 1):
        delay, elevation, across, power = scene.draws("cameras", number).rng.random(4).tolist()
        age = scene.moment.time - (number + delay) * FLASH_GAP_SECONDS
        if age < 0:
            continue
        light = float(np.exp(-age / FLASH_DECAY_SECONDS))
        flash += light * (number % FLASHES_PER_BRIGHT_ONE == 0)
        horizon = min(max(scene.layout.horizon, 0.3), 0.6)
        row = height * (horizon - 0.25 * elevation)
        column = width * (0.04 + 0.92 * across)
        top, left = max(0, int(row - reach)), max(0, int(column - reach))
        flare = flares[top : int(row + reach), left : int(column + reach)]
        y, x = np.indices(flare.shape, np.float32)
        flare += light * (1 + power) * _flare((y + top - row) / reach, (x + left - column) / reach)
    return flares, flash


def _flare(y: np.ndarray, x: np.ndarray) -> np.ndarray:
    """Return a lens flare: a bright point with a halo and four rays, which fade out at a radius of 1."""
    distance = np.hypot(y, x)
    rays = np.exp(-np.abs(y) / 0.01) + 0.7 * np.exp(-np.abs(x) / 0.009 - 2 * distance)
    halo = 2.5 * np.exp(-distance / 0.06) + 0.4 * np.exp(-distance / 0.4)
    return (halo + rays) * (1 - distance).clip(0) ** 2


def _draw_confetti(
    scene: Scene, layer: ConfettiLayer, palette: np.ndarray, density: float, size: float
) -> Sheet:
    """Draw a layer of confetti in the colours ``[K, 3]``. As the amount grows, more pieces fade in."""
    height, width = scene.size
    count = round(layer.count * density * width / height)
    random = scene.draws(layer.name).rng.random((count, 8))
    across, start, depth, phase, spin, shape, hue, rank = random.T
    length = np.interp(depth, (0, 1), layer.lengths)
    speed = FALL_SPEED * height * (length / USUAL_LENGTH) ** 0.6 * (0.8 + 0.4 * spin)
    length *= size * scene.unit
    margin = length + 4 * layer.defocus * scene.unit
    # Each piece falls through the frame again and again, and swings from side to side.
    span = height * (1 + RESTING_DISTANCE * layer.lands) + 2 * margin
    right, down = scene.moment.camera
    falls, row = np.divmod(start * span + speed * scene.moment.time + down, span)
    row -= margin
    # For a piece that has landed, time stands still.
    seconds_lying = np.zeros(count)
    if layer.lands and scene.layout.ground > 0.05:
        floor = np.searchsorted(nearness(scene), 0.12 + 0.8 * depth)
        seconds_lying = np.maximum(row - floor, 0) / speed
    time = scene.moment.time - seconds_lying
    swing = 2 * np.pi * (phase + time * (0.4 + 0.5 * shape))
    column = (across + 0.618 * falls) * (width + 2 * margin) + right + 1.8 * length * np.sin(swing)
    column = column % (width + 2 * margin) - margin
    landed = smoothstep(seconds_lying, 0, 0.1)
    remains = smoothstep(span - margin - row, 0, 0.15 * height) if layer.lands else 1
    row -= seconds_lying * speed
    at = row.clip(0, height - 1).astype(int), column.clip(0, width - 1).astype(int)
    opacity = remains * smoothstep(1.2 * scene.amount - rank, 0, 0.2)
    if landed.any():
        opacity *= 1 - landed * (1 - scene.layers.ground[at])
    # A piece tumbles, so it looks narrower and darker when it is seen edge-on.
    flip = 2 * np.pi * (hue * 7 + time * (0.8 + 1.4 * spin))
    facing = np.cos(flip) * (1 - landed) + landed
    narrow = (0.3 + 0.45 * shape) * facing
    short_side = 1j * narrow + 0.25 * np.sin(flip)
    corners = SQUARE_CORNERS.real + SQUARE_CORNERS.imag * short_side[:, None]
    angle = 9 * phase + 4 * (spin - 0.5) * time + np.cos(swing)
    corners *= (length * np.exp(1j * angle))[:, None]
    x = column[:, None] + corners.real
    y = row[:, None] + corners.imag * (1 - (1 - LYING_ASPECT) * landed)[:, None]
    colors = palette[(hue * len(palette)).astype(int)] * (0.62 + 0.38 * np.abs(facing))[:, None]
    glint = GLINT_WHITE * (1 - landed) * np.cos(flip - 0.5).clip(0) ** 12
    colors += (1 - colors) * glint[:, None]
    colors *= min(1.0, 0.7 + 0.4 * scene.brightness)
    return Sheet(scene, layer.defocus).fill(x + 1j * y, colors, opacity)
