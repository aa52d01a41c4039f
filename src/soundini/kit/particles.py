"""Drops and flakes that fall at several distances."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from functools import lru_cache

import cv2
import numpy as np

from soundini.kit.grade import grid_of
from soundini.kit.scene import Draws, Scene

TILE_UNITS = 640
"""Units after which falling drops and flakes repeat."""


@dataclass(frozen=True)
class Falling:
    """Drops or flakes at one distance.

    Args:
        name: of the distance. Another name gives other places.
        spacing: from one to the next, units.
        length: units.
        width: units.
        speed: share of the effect's movement that they make.
        brightness: in [0, 1].
        hidden: how far people, animals and vehicles hide them, in [0, 1].
    """

    name: str
    spacing: float
    length: float
    width: float
    speed: float
    brightness: float
    hidden: float


RAIN_DROPS = (
    Falling("far", 5.5, 16, 0.32, speed=0.45, brightness=0.24, hidden=0.95),
    Falling("middle", 15, 36, 0.45, speed=0.8, brightness=0.36, hidden=0.5),
    Falling("near", 55, 75, 0.8, speed=1.3, brightness=0.38, hidden=0.0),
)
STORM_DROPS = (
    Falling("far", 5.5, 18, 0.34, speed=0.6, brightness=0.16, hidden=0.95),
    Falling("middle", 15, 42, 0.5, speed=0.9, brightness=0.24, hidden=0.75),
    Falling("near", 55, 85, 0.8, speed=1.3, brightness=0.27, hidden=0.0),
)
FLAKES = (
    Falling("far", 7, 1.2, 0.6, speed=0.5, brightness=0.75, hidden=0.95),
    Falling("middle", 17, 3.5, 1.4, speed=0.8, brightness=0.95, hidden=0.85),
    Falling("near", 70, 8, 3.0, speed=1.3, brightness=0.85, hidden=0.0),
    Falling("close", 190, 9, 9.0, speed=1.9, brightness=0.55, hidden=0.0),
)


def rainfall(scene: Scene, drops: Sequence[Falling], slant: float) -> np.ndarray:
    """Return drops of all distances in sheets of rain: ``[H, W]`` in [0, 1].

    Args:
        slant: columns to the right for each row that they fall.
    """
    total = np.zeros(scene.size, np.float32)
    for layer in _layers(scene, drops, slant):
        total += layer
    cell = (160 * scene.unit, 90 * scene.unit)
    sheets = scene.noise("sheets", cell, grid_of(scene, 12), speed=0.25)
    total *= scene.enlarged(_density(scene) * (0.45 + 1.1 * sheets))
    return total


def snowfall(scene: Scene, flakes: Sequence[Falling], slant: float) -> np.ndarray:
    """Return flakes of all distances: ``[H, W]`` in [0, 1]. See :func:`rainfall`."""
    total = np.zeros(scene.size, np.float32)
    for layer in _layers(scene, flakes, slant):
        np.maximum(total, layer, out=total)
    total *= _density(scene)
    return total


def _density(scene: Scene) -> float:
    return min(1.0, 0.1 + 2.5 * scene.amount)


def _layers(scene: Scene, kinds: Sequence[Falling], slant: float) -> Iterator[np.ndarray]:
    """Yield what falls at each distance. A smaller amount shows some of the drops of a larger one."""
    unit = scene.unit
    height, width = scene.size
    missing = 1 - max(scene.amount**0.6, 0.01)
    levels = np.arange(256, dtype=np.float32) / 255
    table = np.clip((levels - missing) / (1 - missing), 0, 1)
    size = max(32, round(TILE_UNITS * unit))
    # Whoever fills the frame hides less of the rain than somebody who stands far away.
    hiding = 1 - 0.5 * scene.close_up
    front = scene.layers.front
    for kind in kinds:
        tile = _tile(
            scene.seed,
            kind.name,
            size,
            round(kind.spacing * unit, 3),
            round(kind.length * unit, 1),
            round(kind.width * unit, 2),
            round(slant, 1),
        )
        moved = scene.moment.moved
        camera = scene.moment.camera
        right = round(kind.speed * moved[0] + camera[0])
        down = round(kind.speed * moved[1] + camera[1])
        rows = (np.arange(height) - down) % size
        start = -right % size
        repeated = np.tile(tile[rows], (1, -(-(start + width) // size)))
        layer = cv2.LUT(repeated[:, start : start + width], kind.brightness * table)
        if kind.hidden:
            layer -= cv2.multiply(layer, front, scale=hiding * kind.hidden)
        yield layer


@lru_cache(maxsize=16)
def _tile(
    seed: int, name: str, size: int, spacing: float, length: float, width: float, slant: float
) -> np.ndarray:
    """Draw streaks on a tile that repeats without seams, each as bright as it is likely to fall: uint8 ``[size, size]``."""
    rng = Draws(seed, name).rng
    count = round((size / spacing) ** 2)
    field = np.zeros((size, size), np.float32)
    field[tuple(rng.integers(0, size, (2, count)))] = rng.random(count)
    reach = int(np.ceil(0.5 * length * max(1, abs(slant)) + 3 * width)) + 1
    offsets = np.arange(-reach, reach + 1, dtype=np.float32)
    right, down = np.meshgrid(offsets, offsets)
    along = (down + slant * right) / (1 + slant * slant)
    aside = (right - slant * down) / np.hypot(1, slant)
    beyond = np.maximum(np.abs(along) - 0.5 * length, 0) * np.hypot(1, slant)
    kernel = np.exp(-(aside**2 + beyond**2) / (2 * max(width, 0.4) ** 2))
    kernel *= min(1.0, width / 0.4)
    kernel *= 1 - 0.5 * np.clip(np.abs(along) / max(0.5 * length, 1), 0, 1)
    padded = np.pad(field, reach, mode="wrap")
    drawn = cv2.filter2D(padded, -1, kernel[::-1, ::-1].astype(np.float32))
    return np.round(255 * np.clip(drawn[reach:-reach, reach:-reach], 0, 1)).astype(np.uint8)
