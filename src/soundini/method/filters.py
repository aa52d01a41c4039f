"""Resize, sample and blur batches of images."""

from typing import Any

import torch
import torch.nn.functional as F
from torch import Tensor


def _adds_in_any_order(images: Tensor) -> bool:
    """Return whether torch's own resampling would sum a gradient in an order that varies, so that no edit could be repeated."""
    return images.is_cuda and images.requires_grad


def sampled_at(images: Tensor, grid: Tensor, mode: str = "bilinear", **options: Any) -> Tensor:
    """Call ``F.grid_sample``, with a bilinear gradient that is the same in every run."""
    if mode != "bilinear" or not _adds_in_any_order(images):
        return F.grid_sample(images, grid, mode, **options)
    count, channels, height, width = images.shape
    axes = (torch.arange(side, device=grid.device, dtype=grid.dtype) for side in (height, width))
    places = torch.stack(torch.meshgrid(*axes, indexing="ij")).expand(count, -1, -1, -1)
    y, x = F.grid_sample(places, grid, **options).unbind(1)
    top, left = y.long().clamp(0, height - 1), x.long().clamp(0, width - 1)
    rows = torch.stack([top, (top + 1).clamp(max=height - 1)])
    rows += height * torch.arange(count, device=grid.device)[:, None, None]
    columns = torch.stack([left, (left + 1).clamp(max=width - 1)])
    corners = images.movedim(1, 3).reshape(-1, channels)[width * rows[:, None] + columns]
    sides = corners[0].lerp(corners[1], (y - top)[..., None].to(images))
    return sides[0].lerp(sides[1], (x - left)[..., None].to(images)).movedim(3, 1).contiguous()


def resized(images: Tensor, size: tuple[int, int]) -> Tensor:
    """Resize ``[T, C, H, W]`` bilinearly, with antialiasing."""
    if not len(images):
        return images.new_zeros(0, images.shape[1], *size)
    if _adds_in_any_order(images):
        down, across = (
            resized(torch.eye(old, device=images.device)[None, None], (new, old))[0, 0].to(images)
            for old, new in zip(images.shape[2:], size, strict=True)
        )
        return down @ images @ across.T
    return F.interpolate(images, size, mode="bilinear", antialias=True)


def blurred(images: Tensor, sigma: float) -> Tensor:
    """Blur ``[T, C, H, W]`` with a Gaussian of any width, truncated and renormalised at the border."""

    def weights(length: int) -> Tensor:
        positions = torch.arange(length, device=images.device, dtype=images.dtype)
        # the limit keeps out denormal numbers, which are slow
        return (
            (-0.5 * ((positions - positions[:, None]) / sigma).square()).clamp_min(-20).softmax(1)
        )

    return weights(images.shape[-2]) @ images @ weights(images.shape[-1]).T
