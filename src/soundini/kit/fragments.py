"""Draw small solid things that fly through the air, such as leaves, rubble, confetti and birds, as filled polygons.

Points are complex numbers: column + i row. A *unit* is a pixel of a frame that is 540 pixels high.
"""

import cv2
import numpy as np
from numpy.typing import ArrayLike

from soundini.base.pixels import blur, grey
from soundini.kit.scene import Scene
from soundini.scene.stock import defocus_of

SUBPIXEL_BITS = 3
MAX_BLUR_PIXELS = 2.0  # a sheet with more blur is drawn at a lower resolution
COLOR_CAST = 0.2  # how strongly the frame's mean hue tints the ambient light


def fixed_point(points: np.ndarray) -> np.ndarray:
    """Convert points to OpenCV's fixed-point coordinates with :data:`SUBPIXEL_BITS` fractional bits, ``[..., 2]``."""
    pairs = np.ascontiguousarray(points, complex)[..., None].view(float)
    return np.rint(2**SUBPIXEL_BITS * pairs).astype(np.int32)


def ambient_light(scene: Scene) -> np.ndarray:
    """Return the light that falls on things in the air: about white on a usual day, darker at dusk and in rooms."""
    mean = scene.picture[::8, ::8].mean((0, 1)) + 0.02
    hue = 1 - COLOR_CAST + COLOR_CAST * mean / mean.mean()
    return hue * min(1.05, 0.2 + 0.8 * scene.brightness)


def background_defocus(scene: Scene) -> float:
    """Estimate the blur of the footage behind its people, animals and vehicles, as a sigma in units."""
    return defocus_of(grey(scene.layers.picture), 1 - scene.layers.front) / scene.unit


def fragment_unit(scene: Scene) -> float:
    """Return the pixels per unit for fragments. The value is smaller in a vertical frame, which they would otherwise fill."""
    return scene.unit * min(1.0, scene.size[1] / scene.size[0]) ** 0.5


def wrap_around(scene: Scene, points: np.ndarray, margin: float) -> np.ndarray:
    """Shift points with the camera, and wrap them around the frame, which is extended by ``margin`` pixels on each side."""
    height, width = scene.size
    points = points + complex(*scene.moment.camera)
    columns = np.real(points) % (width + 2 * margin) - margin
    return columns + 1j * (np.imag(points) % (height + 2 * margin) - margin)


class Sheet:
    """A transparent RGBA layer at one distance from the camera, on which polygons are drawn.

    Args:
        defocus: the sigma of its blur, in units.
        smear: the size of the motion blur, as width + i height in pixels.
    """

    def __init__(self, scene: Scene, defocus: float = 0.0, smear: complex = 0) -> None:
        self._scene = scene
        self._step = max(1, round(defocus * scene.unit / MAX_BLUR_PIXELS))
        self._sigma = defocus * scene.unit / self._step
        self._smear = [max(1, round(side / self._step)) for side in (smear.real, smear.imag)]
        height, width = (max(1, side // self._step) for side in scene.size)
        self._pixels = np.zeros((height, width, 4), np.uint8)

    def fill(self, outlines: np.ndarray, colors: np.ndarray, opacity: ArrayLike = 1) -> Sheet:
        """Fill polygons ``[..., K]`` with colours ``[..., 3]``. Later polygons cover earlier ones."""
        paints = np.insert(colors.clip(0, 1).reshape(-1, 3), 3, 1, 1)
        paints *= 255 * np.reshape(opacity, (-1, 1))
        polygons = fixed_point(outlines.reshape(-1, outlines.shape[-1]) / self._step)
        for polygon, paint in zip(polygons, paints.tolist(), strict=True):
            if paint[3] >= 1:
                cv2.fillPoly(self._pixels, [polygon], paint, cv2.LINE_AA, SUBPIXEL_BITS)
        return self

    def lay_over(self, image: np.ndarray, visible: np.ndarray | None = None) -> None:
        """Composite the sheet over an image in place, multiplied by the matte ``visible`` if there is one."""
        smeared = cv2.blur(self._pixels, self._smear) if max(self._smear) > 1 else self._pixels
        sheet = self._scene.enlarged(blur(smeared, self._sigma))
        covered = np.flatnonzero(cv2.extractChannel(sheet, 3) > 0)
        paint = sheet.reshape(-1, 4).take(covered, 0) * np.float32(1 / 255)
        if visible is not None:
            paint *= visible.take(covered)[:, None]
        colors = image.reshape(-1, 3)
        colors[covered] = colors.take(covered, 0) * (1 - paint[:, 3:]) + paint[:, :3]
