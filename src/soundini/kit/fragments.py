"""Solid things in the air, such as leaves, rubble, confetti and birds. Points are complex numbers: column + i row."""

import cv2
import numpy as np
from numpy.typing import ArrayLike

from soundini.base.pixels import blur, grey
from soundini.kit.scene import Scene
from soundini.scene.stock import defocus_of

SUBPIXEL_BITS = 3
FOCUS_PIXELS = 2.0  # blur in a sheet's own pixels, from which it is drawn at a smaller size
CAST = 0.2  # fraction of the picture's mean hue that is taken for the hue of its light
LEAF_RIB = (-1.35, -0.9, -0.78, -0.45, -0.05, 0.35, 0.7, 1.1, -0.9)  # from stalk to tip and back
LEAF_EDGE = (0, 0.04, 0.3, 0.52, 0.55, 0.4, 0.17, 0, -0.03)  # distance from the rib at each
LEAF_CURVE = 0.12
LEAF_FOLD = 0.45  # angle by which each half rises from the rib


def fixed_point(points: np.ndarray) -> np.ndarray:
    """Turn points into the integers that OpenCV draws with a shift of :data:`SUBPIXEL_BITS`, ``[..., 2]``."""
    pairs = np.ascontiguousarray(points, complex)[..., None].view(float)
    return np.rint(2**SUBPIXEL_BITS * pairs).astype(np.int32)


def ambient(scene: Scene) -> np.ndarray:
    """Return the light that falls on things in the air: about white on a usual day, darker at dusk and in rooms."""
    mean = scene.picture[::8, ::8].mean((0, 1)) + 0.02
    return (1 - CAST + CAST * mean / mean.mean()) * min(1.05, 0.2 + 0.8 * scene.brightness)


def background_defocus(scene: Scene) -> float:
    """Return how blurred the footage is behind its figures, in units."""
    return defocus_of(grey(scene.layers.picture), 1 - scene.layers.front) / scene.unit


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


class Sheet:
    """A transparent sheet at one distance, on which polygons are drawn.

    Args:
        defocus: how blurred it is, units.
        smear: width and height of the blur that speed gives them, pixels.
    """

    def __init__(self, scene: Scene, defocus: float = 0.0, smear: complex = 0) -> None:
        self._scene = scene
        self._step = max(1, round(defocus * scene.unit / FOCUS_PIXELS))
        self._sigma = defocus * scene.unit / self._step
        self._smear = [max(1, round(side / self._step)) for side in (smear.real, smear.imag)]
        height, width = (max(1, side // self._step) for side in scene.size)
        self._pixels = np.zeros((height, width, 4), np.uint8)

    def fill(self, outlines: np.ndarray, colors: np.ndarray, opacity: ArrayLike = 1) -> Sheet:
        """Fill outlines ``[..., K]`` with colours ``[..., 3]``, each over those before it."""
        paints = np.insert(colors.clip(0, 1).reshape(-1, 3), 3, 1, 1)
        paints *= 255 * np.reshape(opacity, (-1, 1))
        polygons = fixed_point(outlines.reshape(-1, outlines.shape[-1]) / self._step)
        for polygon, paint in zip(polygons, paints.tolist(), strict=True):
            if paint[3] >= 1:
                cv2.fillPoly(self._pixels, [polygon], paint, cv2.LINE_AA, SUBPIXEL_BITS)
        return self

    def lay_over(self, picture: np.ndarray, seen: np.ndarray | None = None) -> None:
        """Put the sheet on a picture in place, where a field ``[H, W]`` lets it be seen."""
        smeared = cv2.blur(self._pixels, self._smear) if max(self._smear) > 1 else self._pixels
        sheet = self._scene.enlarged(blur(smeared, self._sigma))
        covered = np.flatnonzero(cv2.extractChannel(sheet, 3) > 0)
        paint = sheet.reshape(-1, 4).take(covered, 0) * np.float32(1 / 255)
        if seen is not None:
            paint *= seen.take(covered)[:, None]
        colors = picture.reshape(-1, 3)
        colors[covered] = colors.take(covered, 0) * (1 - paint[:, 3:]) + paint[:, :3]
