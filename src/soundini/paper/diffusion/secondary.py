"""A small denoiser that replaces the large one for gradients (K. Crowson's secondary model)."""

import math
from collections.abc import Sequence

import torch
from torch import Tensor, nn

from soundini.paper.state_files import PublishedNetwork

WIDTHS = (64, 128, 128, 256, 256, 512)
"""Channels of each level of the published model, the finest first."""

_TIME_FEATURES = 16


class SecondaryDenoiser(PublishedNetwork):
    """A convolutional U-Net with 14 million parameters that roughly estimates the clean frames.

    It has 3x3 convolutions and ReLUs, average pooling in the encoder, bilinear upsampling in the decoder, and concatenating skip
    connections. 16 Fourier features of the time are extra input planes. The output is v, with x_0 = alpha x - sigma v (Salimans &
    Ho 2022). Parameters have the names of ``secondary_model_imagenet_2.pth``.

    Attributes:
        stride: height and width of frames must be multiples of this.
    """

    def __init__(self, widths: Sequence[int] = WIDTHS) -> None:
        super().__init__()
        self.stride = 2 ** (len(widths) - 1)
        self.timestep_embed = _FourierFeatures(_TIME_FEATURES)
        with torch.random.fork_rng(devices=[]):
            self.net = nn.Sequential(
                _convolution(3 + _TIME_FEATURES, widths[0]),
                _convolution(widths[0], widths[0]),
                _Skip(*_level(widths)),
                _convolution(2 * widths[0], widths[0]),
                nn.Conv2d(widths[0], 3, 3, padding=1),
            )

    def forward(self, x: Tensor, abar: float) -> Tensor:
        """Estimate the clean frames, differentiably. ``abar`` is alpha squared, the signal's fraction of the variance."""
        alpha = math.sqrt(abar)
        sigma = math.sqrt(1.0 - abar)
        time = x.new_tensor([math.atan2(sigma, alpha) * 2.0 / math.pi])
        planes = self.timestep_embed(time).view(1, -1, 1, 1).expand(len(x), -1, *x.shape[-2:])
        return alpha * x - sigma * self.net(torch.cat([x, planes], dim=1))


class _FourierFeatures(nn.Module):
    def __init__(self, count: int) -> None:
        super().__init__()
        self.weight = nn.Parameter(torch.zeros(count // 2, 1))

    def forward(self, time: Tensor) -> Tensor:
        angles = 2 * math.pi * self.weight[:, 0] * time
        return torch.cat([angles.cos(), angles.sin()])


class _Skip(nn.Module):
    """Concatenates the output of ``main`` with its input."""

    def __init__(self, *main: nn.Module) -> None:
        super().__init__()
        self.main = nn.Sequential(*main)

    def forward(self, x: Tensor) -> Tensor:
        return torch.cat([self.main(x), x], dim=1)


def _level(widths: Sequence[int]) -> list[nn.Module]:
    """Build all levels below the first of ``widths``."""
    above, width, *deeper = widths
    middle = [_convolution(width, width)]
    if deeper:
        middle = [_Skip(*_level(widths[1:])), _convolution(2 * width, width)]
    return [
        nn.AvgPool2d(2),
        _convolution(above, width),
        _convolution(width, width),
        *middle,
        _convolution(width, above),
        nn.Upsample(scale_factor=2, mode="bilinear", align_corners=False),
    ]


def _convolution(in_channels: int, out_channels: int) -> nn.Module:
    return nn.Sequential(nn.Conv2d(in_channels, out_channels, 3, padding=1), nn.ReLU())
