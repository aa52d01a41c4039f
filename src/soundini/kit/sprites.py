"""Small flat things of many colours, such as confetti and birds."""

from __future__ import annotations

import cv2
import numpy as np

from soundini.base.pixels import blur
from soundini.kit.scene import Scene

SUBPIXEL_BITS = 4
FOCUS_PIXELS = 2.0  # blur in a sheet's own pixels, from which it is drawn at a smaller size


def subpixels(points: np.ndarray) -> np.ndarray:
    """Return points in the fixed-point form in which OpenCV draws with ``shift=SUBPIXEL_BITS``."""
    return np.round(points * 2**SUBPIXEL_BITS).astype(np.int32)


class Sheet:
    """A transparent sheet at one distance, on which polygons are drawn.

    Args:
        defocus: how blurred it is, units.
    """

    def __init__(self, scene: Scene, defocus: float = 0.0) -> None:
        self._scene = scene
        self._step = max(1, round(defocus * scene.unit / FOCUS_PIXELS))
        self._sigma = defocus * scene.unit / self._step
        height, width = (max(1, side // self._step) for side in scene.size)
        self._pixels = np.zeros((height, width, 4), np.uint8)

    def fill(
        self, corners: np.ndarray, colors: np.ndarray, opacity: np.ndarray | float = 1
    ) -> None:
        """Draw polygons, each over those before it.

        Shape:
            ``corners``: columns and rows, ``[N, K, 2]``; ``colors``: ``[N, 3]``; ``opacity``: ``[N]``.
        """
        paints = np.column_stack([colors.clip(0, 1), np.ones(len(colors))])
        paints *= 255 * np.reshape(opacity, (-1, 1))
        for polygon, paint in zip(subpixels(corners / self._step), paints.tolist(), strict=True):
            if paint[3] >= 1:
                cv2.fillPoly(self._pixels, [polygon], paint, cv2.LINE_AA, SUBPIXEL_BITS)

    def lay_over(self, picture: np.ndarray, seen: np.ndarray | None = None) -> None:
        """Put the sheet on a picture in place, where a field ``[H, W]`` lets it be seen."""
        sheet = self._scene.enlarged(blur(self._pixels, self._sigma))
        covered = np.flatnonzero(cv2.extractChannel(sheet, 3) > 0)
        paint = sheet.reshape(-1, 4).take(covered, 0) * np.float32(1 / 255)
        if seen is not None:
            paint *= seen.take(covered)[:, None]
        colors = picture.reshape(-1, 3)
        colors[covered] = colors.take(covered, 0) * (1 - paint[:, 3:]) + paint[:, :3]
