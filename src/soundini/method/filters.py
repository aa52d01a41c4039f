"""Resize and blur batches of images."""

import torch
import torch.nn.functional as F
from torch import Tensor


def resized(images: Tensor, size: tuple[int, int]) -> Tensor:
    """Resize ``[T, C, H, W]`` bilinearly, with antialiasing."""
    if not len(images):
        return images.new_zeros(0, images.shape[1], *size)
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
