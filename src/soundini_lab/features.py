"""Crop the edited region from frames, and describe it by the features of an ImageNet network, for measuring edits."""

import numpy as np
import torch
import torch.nn.functional as F
from torch import Tensor

from soundini.base.boxes import Box, bounds, roi_box
from soundini.errors import MaskError
from soundini.models.geometry import to_model
from soundini.models.perceptual import imagenet_classifier

SIZE = 160
"""Side in pixels of the network's input."""


class PooledFeatures:
    """Pooled features of EfficientNet-Lite0, from its head and its stages.

    The head (1280 features) describes the content. The stages (24, 40, 112 and 320 channels at strides 4, 8, 16 and 32) describe
    the texture, by the mean and standard deviation of each channel. Stride 2 is not used, because it mostly responds to noise and
    compression.
    """

    def __init__(self) -> None:
        self._network = imagenet_classifier()

    def region(self, frames: np.ndarray, masks: np.ndarray) -> Tensor:
        """Compute the features of :func:`region_crops`, ``[T, 2272]``."""
        _, *maps = self._network.scales(region_crops(frames, masks, SIZE))
        pooled = [self._network.head(maps[-1])]
        for each in maps:
            pooled += [each.mean((2, 3)), each.std((2, 3), correction=0)]
        return torch.cat(pooled, 1)


def resize_square(images: Tensor, side: int) -> Tensor:
    """Resize images ``[T, 3, H, W]`` in [-1, 1] to a network's input."""
    if images.shape[-2:] == (side, side):
        return images
    return F.interpolate(images, (side, side), mode="bicubic", antialias=True).clamp(-1, 1)


def region_crops(frames: np.ndarray, masks: np.ndarray, size: int) -> Tensor:
    """Crop the square around each frame's mask, and resize it.

    Shape:
        ``frames``: ``uint8 [T, H, W, 3]``; ``masks``: ``[T, H, W]``, above 0 in the region, which must not be empty; returns
        ``[T, 3, size, size]`` in [-1, 1].
    """
    crops = []
    for number, (frame, mask) in enumerate(zip(frames, masks, strict=True)):
        region = bounds(mask)
        if region is None:
            raise MaskError(
                "the mask of frame {number} is empty: there is nothing to judge", number=number
            )
        frame_size = (frame.shape[0], frame.shape[1])
        side = min(max(region.width, region.height), *frame_size)
        x = region.x + (region.width - side) // 2
        y = region.y + (region.height - side) // 2
        square = roi_box(Box(x, y, side, side), frame_size, pad=0, min_size=side)
        crops.append(to_model(frame[None], square, (size, size)))
    return torch.cat(crops)
