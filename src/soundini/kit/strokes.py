"""Thin lines that shine: trails of sparks and electric arcs. Points are complex numbers: column + i row."""

import cv2
import numpy as np
from numpy.typing import ArrayLike

from soundini.base.pixels import blur, screen
from soundini.base.resize import shrink
from soundini.kit.fragments import SUBPIXEL_BITS, fixed_point
from soundini.kit.scene import Scene
from soundini.kit.settings import RGB, rgb

LEVELS = 12  # of brightness; the lines of each are drawn in one call
HALOS = ((0.55, 0.8), (0.8, 5.0))  # brightness, and width in cells of the scene's grid
EXPOSURE = 6.0  # of the brightest line, in multiples of what saturates the film by two thirds
SPILL = 0.06  # of light into the channels that its colour lacks

ARC_SECONDS = 0.2  # for which an arc stays at one place
ARC_JUMPS = 24  # new shapes a second
ARC_STEP = 5.0  # units from one kink to the next
ARC_LENGTH = (90, 260)  # units
ARC_SWAY = 3.0  # of its kinks, units
FORK_KINKS = 9


def draw_lines(sheet: np.ndarray, lines: np.ndarray, color: ArrayLike, width: float) -> None:
    """Draw a line ``[K]`` or lines ``[N, K]`` into a ``uint8`` field or picture. A width below a pixel dims them."""
    paint = np.multiply(color, 255 * min(1.0, width)).tolist()
    corners = list(fixed_point(np.atleast_2d(lines)))
    cv2.polylines(sheet, corners, False, paint, max(1, round(width)), cv2.LINE_AA, SUBPIXEL_BITS)


def draw_strokes(field: np.ndarray, lines: np.ndarray, light: np.ndarray, width: float) -> None:
    """Draw lines ``[N, K]``, each with a brightness in [0, 1], into a ``uint8`` field. The width is in pixels."""
    levels = np.round(LEVELS * light.clip(0, 1))
    for level in np.unique(levels[levels > 0]):
        draw_lines(field, lines[levels == level], level / LEVELS, width)


def shine(picture: np.ndarray, scene: Scene, field: np.ndarray, color: RGB) -> None:
    """Add a ``uint8`` field to a picture in place, as a camera sees what is hot: a white core in a coloured halo."""
    if not field.any():
        return
    small = shrink(field, scene.grid_size()).astype(np.float32)
    halo = np.sum([light * blur(small, sigma) for light, sigma in HALOS], 0)
    levels = cv2.add(field, scene.enlarged(cv2.convertScaleAbs(halo)))
    light = np.linspace(0, 1, 256, dtype=np.float32)[:, None]
    film = 1 - np.exp(-EXPOSURE * light * (rgb(color) ** 2 + SPILL * 4 * light**2))
    screen(picture, cv2.LUT(cv2.cvtColor(levels, cv2.COLOR_GRAY2RGB), film[None]))


def draw_arcs(field: np.ndarray, scene: Scene, shape: np.ndarray, count: float) -> None:
    """Let electric arcs creep along the outlines of a shape, ``bool [H, W]``, into a ``uint8`` field."""
    found, _ = cv2.findContours(shape.view(np.uint8), cv2.RETR_EXTERNAL, cv2.CHAIN_APPROX_NONE)
    step = max(1, round(ARC_STEP * scene.unit))
    outlines = [each[::step, 0] @ (1, 1j) for each in found if len(each) > 20 * step]
    if not outlines:
        return
    height, width = scene.size
    time = scene.moment.time
    points = np.concatenate(outlines)
    for number in range(int(np.ceil(count))):
        life, age = divmod(time / ARC_SECONDS + 0.382 * number, 1)
        draws = scene.draws(f"arc{number}", int(life))
        # The outline changes in every frame, but its point nearest to a fixed one hardly does.
        aim = points.mean() + points.std() * np.exp(2j * np.pi * draws.rng.random())
        outline = min(outlines, key=lambda each: np.abs(each - aim).min())
        kinks = min(round(draws.rng.uniform(*ARC_LENGTH) / ARC_STEP), len(outline) // 2)
        first = int(np.abs(outline - aim).argmin() + (0.6 * age - 0.8) * kinks)
        path = outline.take(np.arange(first, first + kinks), mode="wrap")
        inside = (np.abs(np.real(path) - width / 2) < width / 2 - 3) & (
            np.abs(np.imag(path) - height / 2) < height / 2 - 3
        )
        rng = scene.draws(f"kinks{number}", int(time * ARC_JUMPS)).rng
        light = min(1.0, count - number) * (1 - 0.5 * age)
        for strand, (share, thickness) in enumerate(((0.55, 1.0), (1.0, 1.6))):
            line = path + (2 - strand) * ARC_SWAY * scene.unit * _jagged(rng, kinks)
            pieces = np.stack([line[:-1], line[1:]], 1)
            taper = np.sin(np.linspace(0.2, np.pi - 0.2, kinks - 1)) ** 0.7
            draw_strokes(field, pieces, light * share * taper * inside[1:], thickness * scene.unit)
        roots = rng.choice(kinks, 2)
        ways = np.exp(1j * (np.angle(path[roots] - outline.mean()) + rng.normal(0, 0.5, 2)))
        steps = step * (ways[:, None] + 0.6 * rng.normal(size=(2, FORK_KINKS, 2)) @ (1, 1j))
        forks = path[roots, None] + steps.cumsum(1) - steps[:, :1]
        draw_strokes(field, forks, 0.45 * light * inside[roots], scene.unit)


def _jagged(rng: np.random.Generator, count: int) -> np.ndarray:
    """Return a random walk of about unit size that ends where it begins, with a kink at every step."""
    kinks = rng.normal(size=(count, 2)) @ (1, 1j)
    walk = kinks.cumsum()
    return 0.45 * (walk - np.linspace(walk[0], walk[-1], count)) + 0.35 * kinks
