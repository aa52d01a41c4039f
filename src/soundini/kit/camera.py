"""Moving the picture itself: shake, ripples, and plants in the wind."""

import cv2
import numpy as np

from soundini.kit.pixels import blur, smoothstep
from soundini.kit.scene import Scene

GUST_SPEED = 450.0  # at which gusts cross the picture, units per second
TREE_HEIGHT = 0.25  # from which plants bend fully, picture heights
SHAKE_PERIOD = 0.06  # seconds from one position of a shaking camera to the next


def warp(picture: np.ndarray, rows: np.ndarray, columns: np.ndarray) -> np.ndarray:
    """Read a picture at rows and columns, mirrored beyond its border."""
    return cv2.remap(picture, columns, rows, cv2.INTER_LINEAR, borderMode=cv2.BORDER_REFLECT)


def jolt(scene: Scene, distance: float, fade: float | None) -> np.ndarray:
    """Return how far a shaking camera shifts the picture (right, down), pixels."""
    if fade is not None:
        distance *= float(np.exp(-scene.moment.age / fade))
    number, fraction = divmod(scene.moment.time / SHAKE_PERIOD, 1)
    before, after = (scene.draws("shake", int(number) + k).rng.uniform(-1, 1, 2) for k in (0, 1))
    return distance * scene.unit * (before + fraction * (after - before))


def shifted(picture: np.ndarray, shift: np.ndarray) -> np.ndarray:
    """Shift a picture (right, down), mirrored beyond its border."""
    if np.abs(shift).max() < 0.02:
        return picture
    matrix = np.column_stack([np.eye(2), shift])
    return cv2.warpAffine(picture, matrix, picture.shape[1::-1], borderMode=cv2.BORDER_REFLECT)


def ripples(scene: Scene, distance: float) -> tuple[np.ndarray, np.ndarray]:
    """Return the rows and columns that each pixel shows through moving water."""
    unit = scene.unit
    time = scene.moment.time
    rows = np.arange(scene.size[0], dtype=np.float32)[:, None]
    columns = np.arange(scene.size[1], dtype=np.float32)
    reach = np.float32(distance * unit) * scene.soft_matte
    down = np.float32(0.7) * np.sin(np.float32(0.9 * time) + columns / np.float32(120 * unit))
    right = np.sin(np.float32(1.3 * time) + rows / np.float32(80 * unit))
    return reach * down + rows, reach * right + columns


def bent_plants(scene: Scene, distance: float) -> tuple[np.ndarray, np.ndarray]:
    """Return the rows and columns that each pixel shows when gusts bend plants. What is rigid stays."""
    plants = scene.coarse_parts("plants")
    soft = cv2.erode(plants + scene.coarse_parts("sky"), np.ones((3, 3)))
    tall = np.cumsum(plants[::-1], 0)[::-1] / (TREE_HEIGHT * len(plants))
    rows, columns = scene.coarse_grid
    passing = rows, columns - GUST_SPEED * scene.unit * scene.moment.time
    gusts = scene.noise("gusts", 300 * scene.unit, passing, octaves=2)
    twigs = scene.noise("twigs", 30 * scene.unit, period=0.15, octaves=1)
    bend = blur(smoothstep(soft, 0.5, 0.9), 1) * blur(tall.clip(0, 1), 2) * gusts
    rows, columns = np.indices(scene.size, np.float32)
    columns -= scene.enlarged(distance * scene.unit * bend * (0.75 + 0.5 * twigs))
    return rows, columns
