"""Features of pictures from an ImageNet network, and crops of edited regions."""

import numpy as np
import torch
import torch.nn.functional as F
from torch import Tensor, nn

from soundini.base.boxes import Box, bounds, roi_box
from soundini.errors import MaskError
from soundini.models.geometry import to_model
from soundini.models.perceptual import imagenet_classifier

SIZE = 160
"""Side in pixels of the network's input."""

HEAD_FEATURES = slice(1280)
"""Output of the head, which describes the content."""

MIDDLE_FEATURES = slice(1408, 1520)
"""Means of the 112 channels at stride 16, which describe parts and textures."""

_BATCH_SIZE = 32


class PooledFeatures(nn.Module):
    """Pooled features of EfficientNet-Lite0, from its head and its stages.

    The head (1280 features) describes the content. The stages (24, 40, 112 and 320 channels at strides 4, 8, 16 and 32) describe
    the texture, by the mean and deviation of each channel. Stride 2 is not used, because it mostly responds to noise and
    compression.
    """

    def __init__(self) -> None:
        super().__init__()
        self.network = imagenet_classifier().to(memory_format=torch.channels_last)

    @torch.no_grad()
    def forward(self, frames: Tensor) -> Tensor:
        """Compute features: ``[T, 3, H, W]`` in [-1, 1] -> ``[T, 2272]``."""
        return torch.cat([self._pooled(part) for part in frames.split(_BATCH_SIZE)])

    def region(self, frames: np.ndarray, masks: np.ndarray) -> Tensor:
        """Compute the features of :func:`region_crops`, ``[T, 2272]``."""
        return self(region_crops(frames, masks, SIZE))

    def _pooled(self, frames: Tensor) -> Tensor:
        frames = resize_square(frames, SIZE)
        _, *taps = self.network.scales(frames.contiguous(memory_format=torch.channels_last))
        pooled = [self.network.head(taps[-1])]
        for tap in taps:
            pooled += [tap.mean((2, 3)), tap.var((2, 3), correction=0).sqrt()]
        return torch.cat(pooled, 1)


def resize_square(pictures: Tensor, side: int) -> Tensor:
    """Resize pictures ``[T, 3, H, W]`` in [-1, 1] to a network's input."""
    if pictures.shape[-2:] == (side, side):
        return pictures
    return F.interpolate(pictures, (side, side), mode="bicubic", antialias=True).clamp(-1, 1)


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
