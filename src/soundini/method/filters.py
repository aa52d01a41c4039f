"""Resize and blur batches of pictures."""

import torch
import torch.nn.functional as F
from torch import Tensor


def resized(pictures: Tensor, size: tuple[int, int]) -> Tensor:
    """Resize ``[T, C, H, W]`` bilinearly, with antialiasing."""
    if not len(pictures):
        return pictures.new_zeros(0, pictures.shape[1], *size)
    return F.interpolate(pictures, size, mode="bilinear", antialias=True)


def blurred(pictures: Tensor, sigma: float) -> Tensor:
    """Blur ``[T, C, H, W]`` with a Gaussian of any width, which ends at the border."""

    def weights(length: int) -> Tensor:
        places = torch.arange(length, device=pictures.device, dtype=pictures.dtype)
        # the limit keeps out denormal numbers, which are slow
        return (-0.5 * ((places - places[:, None]) / sigma).square()).clamp_min(-20).softmax(1)

    return weights(pictures.shape[-2]) @ pictures @ weights(pictures.shape[-1]).T
