"""Things that effects bring with them: logs for a fire, and stones for a river."""

import math
from dataclasses import dataclass
from functools import lru_cache

import cv2
import numpy as np

from soundini.base.pixels import blur, read_lattice, scale, smoothstep, tint
from soundini.base.seeds import Draws
from soundini.kit.scene import Scene, lattice
from soundini.scene.parts import LIVING

LOGS = 14  # in a heap; their lengths are fractions of the flames' height
LOG_LENGTH = 0.5
LOG_THICKNESS = 0.04
LOG_TILT = 0.3  # 1 for any angle
HEAP_WIDTH = 0.65  # relative to the fire's
HEAP_HEIGHT = 0.12
CHARRED = (0.17, 0.11, 0.07)
LOG_SIDES = ((0.0, 1.0, 0.6), (0.18, 0.6, 1.3), (0.3, 0.2, 2.2))
"""Height, thickness and brightness of a log's shade, side and upper edge, relative to the log."""

SHAPES = 16  # different stones
SIDE = 96  # of a stone's picture, pixels; its foot is in the middle
REACH = 1.5  # half that side, in radii of the stone
FACES = 22  # flat faces of a stone
SUN = np.array([-0.4, -0.8, 0.45], np.float32)  # right, down, and towards the camera
MOSS = np.array([-0.2, 0.08, -0.55])  # relative change of red, green and blue by the most moss


def draw_wood(
    picture: np.ndarray,
    scene: Scene,
    foot: tuple[float, float],
    size: tuple[float, float],
    number: int,
) -> None:
    """Draw the logs of a fire into a picture, behind people and animals.

    Args:
        foot: row and column of the fire, pixels.
        size: height of its flames and its width, pixels.
        number: of the fire. Each has other logs.
    """
    high, wide = size
    random = scene.draws(f"wood{number}").rng.random((LOGS, 4))
    long = high * LOG_LENGTH * (0.6 + 0.4 * random[:, 0])
    angle = np.pi * (random[:, 1] - 0.5) * LOG_TILT
    column = foot[1] + HEAP_WIDTH * wide * (random[:, 2] - 0.5)
    row = foot[0] + HEAP_HEIGHT * high * (random[:, 3] - 0.3)
    top, left = (max(0, int((at - long).min())) for at in (row, column))
    bottom, right = (max(0, int((at + long).max()) + 1) for at in (row, column))
    part = np.s_[top:bottom, left:right]
    shape = picture[part].shape[:2]
    if not all(shape):
        return
    middle = np.stack([column - left, row - top], 1)
    way = 0.5 * long[:, None] * np.stack([np.cos(angle), np.sin(angle)], 1)
    cover = np.zeros(shape, np.uint8)
    logs = np.zeros((*shape, 3), np.uint8)

    def draw(field: np.ndarray, log: int, raised: float, thick: float, tone: list[float]) -> None:
        ends = middle[log] - (0, raised) + np.outer((-1, 1), way[log])
        start, end = np.round(8 * ends).astype(int).tolist()  # OpenCV takes eighths of a pixel
        cv2.line(field, start, end, tone, max(1, round(thick)), cv2.LINE_AA, 3)

    for log in np.argsort(row).tolist():
        thick = LOG_THICKNESS * high * (0.5 + random[log, 1])
        draw(cover, log, 0, thick, [255])
        for raised, fraction, light in LOG_SIDES:
            tone = 255 * light * (0.7 + random[log, 0]) * np.array(CHARRED)
            draw(logs, log, raised * thick, fraction * thick, tone.tolist())
    seen = min(1, 6 * scene.amount) * (1 - scene.layers.of(*LIVING)[part])
    picture[part] = scale(picture[part], 1 - seen * (cover / np.float32(255)))
    picture[part] += scale(logs.astype(np.float32), seen / 255)


@dataclass(frozen=True)
class Stone:
    """A stone in the picture. Row and column are those of its foot, and all lengths are pixels."""

    row: float
    column: float
    radius: float
    shape: int

    def draw(
        self, picture: np.ndarray, light: np.ndarray, opacity: float, depth: np.ndarray
    ) -> None:
        """Draw the stone and its shadow into a picture.

        Args:
            light: on white things, ``[3]``.
            depth: row on which each thing stands, ``[H, W]``. Those that stand lower hide the stone.
        """
        reach = REACH * self.radius
        top = max(0, int(self.row - reach))
        left = max(0, int(self.column - reach))
        bottom = max(0, int(self.row + reach / 2) + 1)
        part = np.s_[top:bottom, left : max(0, int(self.column + reach) + 1)]
        behind = picture[part]
        if not behind.size:
            return
        halvings = min(3, max(0, round(math.log2(SIDE / (2 * reach)))))
        source = _picture(self.shape, halvings)
        size = 2 * reach / len(source)
        corner = size / 2 - reach
        way = np.array([[size, 0, self.column + corner - left], [0, size, self.row + corner - top]])
        stone = cv2.warpAffine(source, way, behind.shape[1::-1])
        stone = cv2.multiply(stone, (*light.tolist(), 1), scale=opacity)
        shown = scale(behind, 1 - stone[..., 3])
        shown += cv2.cvtColor(stone, cv2.COLOR_RGBA2RGB)
        cv2.copyTo(shown, (depth[part] <= self.row).view(np.uint8), behind)


def wakes(scene: Scene, stones: list[Stone], downstream: float) -> np.ndarray:
    """Return where water breaks on stones and runs on white, in [0, 1] at each coarse cell.

    Args:
        downstream: 1 if the river runs to the right, -1 if it runs to the left.
    """
    white = np.zeros(scene.coarse_grid[0].shape, np.float32)
    # OpenCV takes eighths of a cell here.
    eighths = 8 * len(white) / scene.size[0]
    for stone in stones:
        radius = eighths * stone.radius
        centre = round(eighths * stone.column + downstream * radius), round(eighths * stone.row)
        cv2.ellipse(
            white, centre, (round(2.2 * radius), round(0.4 * radius)), 0, 0, 360, 1, -1, shift=3
        )
    return cv2.blur(white, (5, 3))


@lru_cache(maxsize=4 * SHAPES)
def _picture(shape: int, halvings: int) -> np.ndarray:
    """Return the colours of a stone times its cover, and its cover: ``[side, side, 4]``."""
    if halvings:
        return cv2.resize(_picture(shape, halvings - 1), None, fx=0.5, fy=0.5)
    rng = Draws(shape, "stone").rng
    y, x = (np.indices((SIDE, SIDE), np.float32) + 0.5) * (2 * REACH / SIDE) - REACH
    values = lattice(shape, "grain", 0)
    coarse, medium, fine = (read_lattice(values, n * y, n * x) - 0.5 for n in (2.5, 7, 19))
    front, back = _block(rng, (y + 0.08 * coarse) * rng.uniform(1.1, 1.9) + 0.15, x)
    above = 0.3 * front - y
    cover = smoothstep(front - back, 0, 0.2) * smoothstep(above, 0, 0.05)
    relief = blur(front, 1.2) + 0.12 * coarse + 0.05 * medium
    down, right = np.gradient(relief, 2 * REACH / SIDE)
    sunny = (SUN[2] - SUN[0] * right - SUN[1] * down) / np.sqrt(1 + right**2 + down**2)
    lit = (0.2 + 0.62 * np.maximum(sunny, 0) ** 1.5) * (1 + 0.3 * (coarse + medium + fine))
    dry = 0.45 + 0.55 * smoothstep(above + 0.2 * coarse, 0.08, 0.3)
    color = rng.uniform(0.5, 1.0) * (1 - rng.uniform(0.3, 1.3) * np.array([0, 0.08, 0.2]))
    color *= 1 + rng.uniform(0, 1) ** 2 * MOSS
    shadow = 0.6 * smoothstep(np.hypot(x, 2.4 * (y - 0.14)), 1.3, 0.6)
    return np.dstack([tint(lit * dry * cover, color), cover + shadow * (1 - cover)])


def _block(rng: np.random.Generator, y: np.ndarray, x: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
    """Return depth maps of the front and back of a stone: a ball with random flat faces."""
    front = np.sqrt(np.maximum(1.5 - x * x - y * y, 0))
    back = -front
    for normal in rng.normal(size=(FACES, 3)):
        right, down, near = (normal / np.linalg.norm(normal)).tolist()
        face = (rng.uniform(0.7, 1.0) - right * x - down * y) / near
        if near > 0:
            front = np.minimum(front, face)
        else:
            back = np.maximum(back, face)
    return front.clip(-1, 2), np.maximum(back, -1)
