"""Mirror images and foam of the sea and the river."""

import cv2
import numpy as np

from soundini.base.pixels import (
    blend,
    mirrored_rows,
    read,
    smoothstep,
    tint,
    wrap,
)
from soundini.base.resize import shrink
from soundini.kit.scene import Scene
from soundini.kit.water import sunlight
from soundini.kit.waves import TILE, foam_texture

SHAKE = (0.04, 0.16)  # shift of reflections by waves, far away and near, picture heights


def reflection(scene: Scene, cover: np.ndarray, slopes: np.ndarray, sky: np.ndarray) -> np.ndarray:
    """Return what stands above the water, upside down and shaken by the waves.

    Shape:
        ``cover``: ``[r, W]``; ``slopes``: down and right, ``[r, w, 2]``; ``sky``: ``[3]``; returns ``[r, w, 3]``.
    """
    picture = shrink(scene.picture, (max(2, scene.size[1] // 4), max(2, scene.size[0] // 4)))
    height, width = picture.shape[:2]
    count = max(1, len(cover) // 4)
    water = np.pad(shrink(cover, (width, count)), ((height - count, 0), (0, 0)))
    rows = np.where(water[:1] > 0.5, np.float32(-height), mirrored_rows(water))[-count:]
    rows = cv2.resize(cv2.blur(rows, (width // 24 | 1, 1)), slopes.shape[1::-1])
    # What is higher than the picture is taken for open sky.
    fades = np.linspace(1, -3, height, dtype=np.float32).clip(0, 1)[:, None, None]
    picture = picture + fades * (sky - picture)
    shake = height * np.linspace(*SHAKE, len(cover), dtype=np.float32)[:, None]
    rows += shake * slopes[..., 0]
    columns = np.linspace(0, width - 1, rows.shape[1], dtype=np.float32)
    columns = columns + 0.2 * shake * slopes[..., 1]
    return read(picture, rows, columns)


def with_foam(
    look: np.ndarray, white: np.ndarray, pattern: np.ndarray, light: np.ndarray
) -> np.ndarray:
    """Cover water with foam: thin threads where ``white`` is near 0, and a blanket from 1 on.

    Args:
        pattern: see :func:`soundini.kit.waves.foam_texture`.
    """
    bright = np.clip(1.25 * sunlight(light), 0, 1)
    # Bubbles below the surface make the water milky.
    milk = 0.25 * np.clip(white, 0, 1)
    thick = smoothstep(white + pattern, 0.95, 1.6)
    return blend(look, tint(0.78 + 0.22 * pattern, bright), milk + (0.97 - milk) * thick)


def upright_foam(scene: Scene, rows: np.ndarray, columns: np.ndarray) -> np.ndarray:
    """Read :func:`foam_texture` at rows and columns of the picture, for foam that faces the camera."""
    x = wrap(columns / scene.unit, TILE)
    y = wrap(rows / scene.unit, TILE)
    return read(foam_texture(scene.seed), y, x, tiled=True)
