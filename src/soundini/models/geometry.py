"""Crop a region of frames and masks and resize it for a network, and a few operations on the resulting tensors."""

from collections.abc import Iterable

import numpy as np
import torch
import torch.nn.functional as F
from torch import Tensor

from soundini.base.boxes import Box
from soundini.method.filters import blurred, resized

_MASK_THRESHOLD = 0.05
"""Threshold of :func:`binary`, as a fraction of the mask's maximum."""


def to_model(
    frames: Iterable[np.ndarray],
    box: Box,
    size: tuple[int, int],
    *,
    device: torch.device | str = "cpu",
) -> torch.Tensor:
    """Crop frames to a box, and convert them for the model.

    The resize is bicubic with antialiasing. Where the box extends beyond the frame, the frame's edge is repeated.

    Shape:
        ``frames``: ``[T, H, W, 3]``, ``uint8`` or float in [0, 1]; returns ``[T, 3, h, w]`` in [-1, 1].
    """
    images = []
    for frame in frames:
        # torch resizes 8-bit images far faster than floats
        image = torch.from_numpy(_crop(frame, box)).permute(2, 0, 1)[None]
        if tuple(image.shape[-2:]) != tuple(size):
            image = F.interpolate(
                image, size=size, mode="bicubic", align_corners=False, antialias=True
            )
        largest = 255.0 if frame.dtype == np.uint8 else 1.0
        images.append((image.float() / largest).clamp(0, 1) * 2 - 1)
    return torch.cat(images).contiguous().to(device)


def mask_to_model(
    masks: Iterable[np.ndarray],
    box: Box,
    size: tuple[int, int],
    *,
    device: torch.device | str = "cpu",
) -> torch.Tensor:
    """Crop masks to a box and resize them to the model's size.

    The resize is bilinear with antialiasing, so the mask stays in [0, 1] without ringing.
    Outside the frame the mask is 0.

    Shape:
        ``masks``: ``[T, H, W]``; returns ``[T, 1, h, w]``.
    """
    crops: list[torch.Tensor] = []
    previous: np.ndarray | None = None
    for mask in masks:
        if mask is previous:  # many frames often share one mask
            crops.append(crops[-1])
            continue
        previous = mask
        crop = torch.from_numpy(_crop(mask, box, edge=False)).float()[None, None]
        crops.append(resized(crop, size).clamp(0, 1))
    return torch.cat(crops).to(device)


def binary(masks: torch.Tensor) -> torch.Tensor:
    """Binarise masks ``[T, 1, H, W]`` for diffusion sampling: 0 outside and in the faint tail of a soft edge, and 1 elsewhere.

    Sampling blends the source back in at every step, so a mask value below 1 would compound.
    """
    return (masks > _MASK_THRESHOLD * masks.amax((2, 3), keepdim=True)).to(masks.dtype)


def pooled(images: torch.Tensor, size: int | tuple[int, int]) -> torch.Tensor:
    """Average-pool ``[T, C, H, W]`` to a size. Apple's GPU fails on sizes that do not divide evenly, so use the CPU there."""
    poolable = images if images.is_cuda or images.is_meta else images.cpu()
    return F.adaptive_avg_pool2d(poolable, size).to(images.device)


def _crop(frame: np.ndarray, box: Box, *, edge: bool = True) -> np.ndarray:
    """Crop ``[H, W, ...]`` to a box. Outside the frame, repeat the edge pixels if ``edge`` is true, or else pad with 0."""
    rows, columns = frame.shape[:2]
    if box.y >= 0 and box.x >= 0 and box.bottom <= rows and box.right <= columns:
        return np.ascontiguousarray(frame[box.y : box.bottom, box.x : box.right])
    y = np.arange(box.y, box.bottom)
    x = np.arange(box.x, box.right)
    crop = frame[y.clip(0, rows - 1)][:, x.clip(0, columns - 1)]
    if not edge:
        inside = ((y >= 0) & (y < rows))[:, None] & ((x >= 0) & (x < columns))
        crop = crop * inside.astype(crop.dtype)
    return np.ascontiguousarray(crop)


def ramp(x: Tensor, low: float, high: float) -> Tensor:
    """Map ``low`` to 0 and ``high`` to 1, linearly, and clamp."""
    return ((x - low) / (high - low)).clamp(0, 1)


def soften(images: Tensor, width: float) -> Tensor:
    """Apply a Gaussian blur whose sigma is ``width`` times the longer side."""
    return blurred(images, width * max(images.shape[-2:]))


def extrapolate(images: Tensor, mask: Tensor) -> Tensor:
    """Extrapolate the values inside a mask to the pixels outside it, by a normalised blur."""
    solid = mask.square().square()
    spread = soften(torch.cat([images * solid, solid], 1), 0.05)
    return torch.lerp(spread[:, :-1] / spread[:, -1:].clamp_min(1e-12), images, solid)
