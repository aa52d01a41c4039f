"""Solid things in the air, such as leaves and rubble. Points are complex numbers: column + i row."""

from __future__ import annotations

import cv2
import numpy as np

from soundini.kit.scene import Scene

SUBPIXEL_BITS = 3
CAST = 0.2  # fraction of the picture's mean hue that is taken for the hue of its light
LEAF_RIB = (
    -1.35,
    -0.9,
    -0.78,
    -0.45,
    -0.05,
    0.35,
    0.7,
    1.1,
    -0.9,
)  # from the stalk to the tip and back
LEAF_EDGE = (
    0,
    0.04,
    0.3,
    0.52,
    0.55,
    0.4,
    0.17,
    0,
    -0.03,
)  # distance from the rib at each of those
LEAF_CURVE = 0.12
LEAF_FOLD = 0.45  # angle by which each half rises from the rib


def fixed_point(points: np.ndarray) -> np.ndarray:
    """Turn points into the integers that OpenCV draws with a shift of :data:`SUBPIXEL_BITS`, ``[..., 2]``."""
    pairs = np.stack([np.real(points), np.imag(points)], -1)
    return np.round(2**SUBPIXEL_BITS * pairs).astype(np.int32)


def ambient(scene: Scene) -> np.ndarray:
    """Return the light that falls on things in the air: about white on a usual day, darker at dusk and in rooms."""
    mean = scene.picture[::8, ::8].mean((0, 1)) + 0.02
    return (1 - CAST + CAST * mean / mean.mean()) * min(1.05, 0.2 + 0.8 * scene.brightness)


def thing_unit(scene: Scene) -> float:
    """Return the unit for things in the air. In an upright picture it is smaller than the scene's, or they would fill it."""
    return scene.unit * min(1.0, scene.size[1] / scene.size[0]) ** 0.5


def wrapped(scene: Scene, points: np.ndarray, margin: float) -> np.ndarray:
    """Let points that leave the picture by a margin of pixels come in on the other side. They follow the camera."""
    height, width = scene.size
    points = points + complex(*scene.moment.camera)
    columns = np.real(points) % (width + 2 * margin) - margin
    return columns + 1j * (np.imag(points) % (height + 2 * margin) - margin)


def tumbled(outlines: np.ndarray, flip: np.ndarray, turn: np.ndarray) -> np.ndarray:
    """Flip flat outlines ``[..., K]`` around their real axis, and turn them in the picture, by angles ``[...]``."""
    flipped = np.real(outlines) + 1j * np.imag(outlines) * np.cos(flip)[..., None]
    return flipped * np.exp(1j * turn)[:, None]


def leaves(sizes: np.ndarray, flip: np.ndarray, turn: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
    """Return the halves of folded leaves, ``[2, N, K]``, and how bright each is, ``[2, N]``. See :func:`tumbled`."""
    rib = np.array(LEAF_RIB) + 1j * LEAF_CURVE * np.square(LEAF_RIB)
    sides = np.array([[1], [-1]])
    halves = sizes[:, None] * (rib + 1j * sides * LEAF_EDGE)[:, None]
    angles = flip + LEAF_FOLD * sides
    return tumbled(halves, angles, turn), 0.78 + 0.3 * np.cos(2 * angles + 0.8)


def draw_fragments(
    picture: np.ndarray,
    outlines: np.ndarray,
    colors: np.ndarray,
    smear: complex,
    visible: np.ndarray | None = None,
) -> None:
    """Fill outlines ``[..., K]`` with colours ``[..., 3]`` into a picture, in place.

    Args:
        smear: width and height of the blur that their speed and the lens give them, pixels.
        visible: where nothing hides them, ``[H, W]``.
    """
    if not outlines.size:
        return
    layer = np.zeros((*picture.shape[:2], 4), np.uint8)
    levels = (255 * colors.clip(0, 1)).reshape(-1, 3).tolist()
    outlines = outlines.reshape(len(levels), -1)
    for corners, color in zip(fixed_point(outlines), levels, strict=True):
        cv2.fillPoly(layer, [corners], (*color, 255), cv2.LINE_AA, SUBPIXEL_BITS)
    layer = cv2.blur(layer, (max(1, round(smear.real)), max(1, round(smear.imag))))
    pixels = np.flatnonzero(cv2.extractChannel(layer, 3) > 0)
    drawn = layer.reshape(-1, 4).take(pixels, 0) * np.float32(1 / 255)
    if visible is not None:
        drawn *= visible.take(pixels)[:, None]
    flat = picture.reshape(-1, 3)
    flat[pixels] = flat.take(pixels, 0) * (1 - drawn[:, 3:]) + drawn[:, :3]
