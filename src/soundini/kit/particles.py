"""Particles without a simulation: falling drops and flakes, floating specks, bubbles, and the trails of sparks.

Positions follow from the seed and the time alone, so frames can be drawn in any order. Falling particles are a tile of streaks
that scrolls. A *unit* is a pixel of a frame that is 540 pixels high, and a *field* is an array with one value a pixel.
"""

import math
from collections.abc import Sequence
from dataclasses import dataclass, replace
from functools import lru_cache

import cv2
import numpy as np

from soundini.base.pixels import BLUR_REACH, box_above
from soundini.base.seeds import Draws
from soundini.kit.scene import Scene

TILE_UNITS = 640  # side of the repeating tile of falling particles
MAX_SLANT = 50.0  # maximum columns per row, for particles that fly horizontally
DOTS_PER_TRAIL = 14


@dataclass(frozen=True)
class Particles:
    """A layer of drops, flakes or grains at one distance. Lengths are pixels of a frame that is 540 pixels high.

    Args:
        name: seeds the random positions.
        spacing: the distance between neighbouring particles.
        length: the length of each particle's streak, in its direction of motion.
        width: standard deviation across the streak.
        speed: factor on the effect's movement. Nearer layers are faster.
        opacity: in [0, 1].
        hidden: how strongly people, animals and vehicles occlude the particles, in [0, 1].
    """

    name: str
    spacing: float
    length: float
    width: float
    speed: float = 1.0
    opacity: float = 1.0
    hidden: float = 0.0

    def scaled(self, density: float, size: float) -> Particles:
        """Return a copy with the number of particles multiplied by ``density``, and their size by ``size``."""
        spacing = self.spacing / math.sqrt(density)
        return replace(self, spacing=spacing, length=size * self.length, width=size * self.width)


def falling_alpha(
    scene: Scene,
    layers: Sequence[Particles],
    amount: float,
    wind: float,
    fall: float | None,
    sheets: bool,
) -> np.ndarray:
    """Return the alpha of all layers together. See :meth:`soundini.kit.Canvas.particles` for the arguments."""
    unit = scene.unit
    height, width = scene.size
    camera = scene.moment.camera
    moved, slant = _motion(scene, wind, fall)
    # A smaller amount shows only the brightest streaks of the tile.
    threshold = 1 - max(amount**0.6, 0.01)
    table = np.clip((np.arange(256, dtype=np.float32) / 255 - threshold) / (1 - threshold), 0, 1)
    table *= min(1.0, 0.1 + 2.5 * amount)
    side = max(32, round(TILE_UNITS * unit))
    # Somebody who fills the frame hides fewer particles than somebody who stands far away.
    occlusion = 1 - 0.5 * scene.close_up
    # Combine the layers as uint8, which takes a quarter of the memory.
    box = box_above(scene.layers.front, 0) or np.s_[:1, :1]
    front = cv2.convertScaleAbs(scene.layers.front[box], alpha=255)
    total = np.zeros(scene.size, np.uint8)
    for layer in layers:
        lengths = (
            round(layer.spacing * unit, 3),
            round(layer.length * unit, 1),
            round(layer.width * unit, 2),
        )
        tile = _streak_tile(scene.seed, layer.name, side, *lengths, round(slant, 1))
        right = round(layer.speed * moved[0] + camera[0])
        down = round(layer.speed * moved[1] + camera[1])
        shown = np.roll(tile, (down, right), (0, 1))[:height, :width]
        shown = cv2.LUT(shown, np.rint(255 * np.minimum(layer.opacity * table, 1)).astype(np.uint8))
        below, beside = height - len(shown), width - shown.shape[1]
        alpha = cv2.copyMakeBorder(shown, 0, below, 0, beside, cv2.BORDER_WRAP)
        if layer.hidden:
            alpha[box] -= cv2.multiply(alpha[box], front, scale=occlusion * layer.hidden / 255)
        (cv2.add if sheets else cv2.max)(total, alpha, total)
    if not sheets:
        return total * np.float32(1 / 255)
    rows, columns = scene.grid(12)
    at = rows - 0.25 * moved[1], columns - 0.25 * moved[0]
    sheet_density = scene.noise("sheets", (160 * unit, 90 * unit), at)
    return total * scene.enlarged((0.45 + 1.1 * sheet_density) / 255)


def _motion(scene: Scene, wind: float, fall: float | None) -> tuple[tuple[float, float], float]:
    """Return the displacement of the particles (right, down), and the slant of their streaks in columns per row."""
    moment = scene.moment
    if fall is None:
        right, down = moment.moved
        heading = moment.heading or (scene.draws("wind").normal(0.5), 1.0)
    else:
        right, down = 0.0, fall * scene.size[0] * moment.time
        heading = (0.0, 1.0)
    slant = wind + heading[0] / (heading[1] or 1e-6)
    return (right + wind * down, down), min(max(slant, -MAX_SLANT), MAX_SLANT)


@lru_cache(maxsize=16)
def _streak_tile(
    seed: int, name: str, size: int, spacing: float, length: float, width: float, slant: float
) -> np.ndarray:
    """Draw streaks on a seamless tile, ``uint8 [size, size]``. Brighter streaks become visible at lower amounts."""
    rng = Draws(seed, name).rng
    count = round((size / spacing) ** 2)
    field = np.zeros((size, size), np.float32)
    field[tuple(rng.integers(0, size, (2, count)))] = rng.random(count)
    # Convolve the points with one slanted streak.
    radius = math.ceil(0.5 * length + 3 * width) + 1
    offsets = np.arange(-radius, radius + 1, dtype=np.float32)
    right, down = np.meshgrid(offsets, offsets)
    along = (down + slant * right) / np.hypot(1, slant)
    aside = (right - slant * down) / np.hypot(1, slant)
    beyond = np.maximum(np.abs(along) - 0.5 * length, 0)
    kernel = np.exp(-(aside**2 + beyond**2) / (2 * max(width, 0.4) ** 2))
    kernel *= min(1.0, width / 0.4)
    kernel *= 1 - 0.5 * np.clip(np.abs(along) / max(0.5 * length, 1), 0, 1)
    kernel = kernel[box_above(kernel, 1e-3 * kernel.max())]
    padded = np.pad(field, radius, mode="wrap")
    drawn = cv2.filter2D(padded, -1, kernel[::-1, ::-1].astype(np.float32))
    return cv2.convertScaleAbs(drawn[radius:-radius, radius:-radius], alpha=255)


def scatter(
    scene: Scene, name: str, count: float, *, speed: float, margin: float, sway: float
) -> tuple[np.ndarray, np.ndarray]:
    """Return positions ``[N, 2]`` and strengths ``[N]`` of floating particles. A larger count only appends particles.

    Args:
        speed: factor on the effect's movement.
        margin: units beyond the frame's border at which the particles wrap around.
        sway: amplitude of their sideways swing, in units.
    """
    random = scene.draws(name).rng.random((max(0, round(count)), 4))
    moment = scene.moment
    size = np.array(scene.size) + 2 * margin * scene.unit
    points = random[:, :2] * size + speed * np.array(moment.moved[::-1]) + moment.camera[::-1]
    points[:, 1] += sway * scene.unit * np.sin(2 * np.pi * (moment.time / 1.7 + random[:, 3]))
    return points % size - margin * scene.unit, 0.5 + 0.5 * random[:, 2]


def dots(field: np.ndarray, points: np.ndarray, strengths: np.ndarray, radius: float) -> None:
    """Add soft dots of about ``radius`` pixels to a field, in place.

    Args:
        points: rows and columns, ``[N, 2]``.
        strengths: ``[N]``, in [0, 1].
    """
    sigma = max(radius, 0.35)
    # Add the pixel's own blur, so that a dot's brightness does not depend on its subpixel position.
    width = math.sqrt(sigma**2 + 1 / 6)
    pixels, offsets = _pixels_around(points, BLUR_REACH * width)
    weights = np.exp(-0.5 * (offsets / width) ** 2)
    weights /= weights.sum(-1, keepdims=True)
    light = 0.8 * 2 * np.pi * sigma**2 * strengths[:, None, None]
    _stamp(field, pixels, light * weights[:, 0, :, None] * weights[:, 1, None])


def draw_bubbles(
    field: np.ndarray, points: np.ndarray, strengths: np.ndarray, radii: np.ndarray
) -> None:
    """Add bubbles to a field in place: clear in the middle, bright at the rim, with a highlight. See :func:`dots`."""
    pixels, offsets = _pixels_around(points, radii.max(initial=0) + 1)
    radii = radii.astype(np.float32)[:, None, None]
    y = offsets[:, 0, :, None] / radii
    x = offsets[:, 1, None] / radii
    distance = np.sqrt(x * x + y * y)
    inside = np.clip((1 - distance) * radii + 0.5, 0, 1)
    highlight = np.exp(-np.minimum((x + 0.35) ** 2 + (y + 0.4) ** 2, 1) / 0.05)
    light = 0.12 + 0.6 * np.minimum(distance, 1) ** 5 + 0.8 * highlight
    _stamp(field, pixels, strengths[:, None, None] * inside * light)


def _pixels_around(points: np.ndarray, reach: float) -> tuple[np.ndarray, np.ndarray]:
    """Return the rows and columns of a window around each point, ``[N, 2, side]``, and their offsets from that point."""
    steps = np.arange(-math.ceil(reach), math.ceil(reach) + 1)
    pixels = np.round(points).astype(int)[..., None] + steps
    return pixels, (pixels - points[..., None]).astype(np.float32)


def _stamp(field: np.ndarray, pixels: np.ndarray, stamps: np.ndarray) -> None:
    """Add squares ``[N, side, side]`` to a field at the pixels of :func:`_pixels_around`."""
    clipped = pixels.clip(0, np.array(field.shape)[:, None] - 1)
    is_inside = clipped == pixels
    stamps = stamps * (is_inside[:, 0, :, None] & is_inside[:, 1, None])
    index = clipped[:, 0, :, None] * field.shape[1] + clipped[:, 1, None]
    np.add.at(field.ravel(), index.ravel(), stamps.astype(np.float32).ravel())


def draw_trails(
    scene: Scene, starts: np.ndarray, ends: np.ndarray, light: np.ndarray
) -> np.ndarray:
    """Return a field of sparks, as hairlines that are brightest at their ends. Points are rows and columns, ``[N, 2]``."""
    along = np.linspace(0, 1, DOTS_PER_TRAIL)[:, None]
    points = starts[:, None] + along * (ends - starts)[:, None]
    # The dots of a short trail overlap.
    dot_spacing = np.linalg.norm(ends - starts, axis=1) / (DOTS_PER_TRAIL * scene.unit)
    strengths = (light * np.clip(dot_spacing, 0.15, 1.5))[:, None] * (0.25 + along.T**2)
    strengths *= min(1.0, 2 * scene.unit)  # a dot is never smaller than a pixel
    field = np.zeros(scene.size, np.float32)
    dots(field, points.reshape(-1, 2), strengths.ravel(), 0.55 * scene.unit)
    return field
