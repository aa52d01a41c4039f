"""Logs that burn where nothing grows."""

from __future__ import annotations

from dataclasses import dataclass

import cv2
import numpy as np

from soundini.kit.pixels import scale
from soundini.kit.scene import Scene


@dataclass(frozen=True)
class WoodLook:
    """The look of a heap of burning logs. Lengths are shares of the flames' height.

    Args:
        count: logs in a heap.
        length: of the longest log.
        thick: thickness.
        steep: how steeply logs lean: 1 for any angle.
        spread: width of the heap, as a share of the fire's.
        pile: height of the heap.
        colour: of charred wood.
        sides: height, thickness and brightness of each log's shade, side and upper edge, relative to the log.
    """

    count: int = 14
    length: float = 0.5
    thick: float = 0.04
    steep: float = 0.3
    spread: float = 0.65
    pile: float = 0.12
    colour: tuple[float, float, float] = (0.17, 0.11, 0.07)
    sides: tuple[tuple[float, float, float], ...] = (
        (0.0, 1.0, 0.6),
        (0.18, 0.6, 1.3),
        (0.3, 0.2, 2.2),
    )


LOOK = WoodLook()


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
    random = scene.draws(f"wood{number}").rng.random((LOOK.count, 4))
    long = high * LOOK.length * (0.6 + 0.4 * random[:, 0])
    angle = np.pi * (random[:, 1] - 0.5) * LOOK.steep
    column = foot[1] + LOOK.spread * wide * (random[:, 2] - 0.5)
    row = foot[0] + LOOK.pile * high * (random[:, 3] - 0.3)
    top = max(0, int((row - long).min()))
    part = slice(top, max(top, int((row + long).max()) + 1))
    shape = picture[part].shape[:2]
    if not shape[0]:
        return
    middle = np.stack([column, row - top], 1)
    way = 0.5 * long[:, None] * np.stack([np.cos(angle), np.sin(angle)], 1)
    cover = np.zeros(shape, np.uint8)
    logs = np.zeros((*shape, 3), np.uint8)

    def draw(field: np.ndarray, log: int, raised: float, thick: float, tone: list[float]) -> None:
        ends = middle[log] - (0, raised) + np.outer((-1, 1), way[log])
        start, end = np.round(8 * ends).astype(int).tolist()  # OpenCV takes eighths of a pixel
        cv2.line(field, start, end, tone, max(1, round(thick)), cv2.LINE_AA, 3)

    for log in np.argsort(row).tolist():
        thick = LOOK.thick * high * (0.5 + random[log, 1])
        draw(cover, log, 0, thick, [255])
        for raised, share, light in LOOK.sides:
            tone = 255 * light * (0.7 + random[log, 0]) * np.array(LOOK.colour)
            draw(logs, log, raised * thick, share * thick, tone.tolist())
    seen = min(1, 6 * scene.amount) * (1 - scene.layers.of("person", "animal")[part])
    picture[part] = scale(picture[part], 1 - seen * (cover / np.float32(255)))
    picture[part] += scale(logs.astype(np.float32), seen / 255)
