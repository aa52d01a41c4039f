"""Downscale images quickly and without aliasing."""

from collections.abc import Sequence
from functools import cached_property

import cv2
import numpy as np


def shrink(image: np.ndarray, size: tuple[int, int]) -> np.ndarray:
    """Resize an image to a width and height by averaging.

    The image is halved repeatedly, which takes a fifth of the time of ``cv2.INTER_AREA``. A smaller image is enlarged.
    """
    width, height = size
    while image.shape[1] >= 2 * width or image.shape[0] >= 2 * height:
        halved = max(width, image.shape[1] // 2), max(height, image.shape[0] // 2)
        image = cv2.resize(image, halved)
    return image if image.shape[1::-1] == size else cv2.resize(image, size)


def size_within(size: Sequence[int], side: float) -> tuple[int, int]:
    """Scale a height and width down, so that the longer one has at most ``side`` pixels."""
    scale = min(1.0, side / max(size[:2]))
    return max(1, round(scale * size[0])), max(1, round(scale * size[1]))


def fit_within(image: np.ndarray, side: int) -> np.ndarray:
    height, width = size_within(image.shape, side)
    return shrink(image, (width, height))


class Pyramid:
    """A lazily built image pyramid, which makes it quick to downscale one image to several sizes."""

    def __init__(self, image: np.ndarray) -> None:
        self.image = image

    def shrunk(self, size: tuple[int, int]) -> np.ndarray:
        """Resize as :func:`shrink` does. The result may be shared, so do not change it."""
        if self.image.shape[1] >= 2 * size[0] and len(self.image) >= 2 * size[1]:
            return self._half.shrunk(size)
        return shrink(self.image, size)

    @cached_property
    def _half(self) -> Pyramid:
        return Pyramid(cv2.resize(self.image, (self.image.shape[1] // 2, len(self.image) // 2)))
