"""The slim prior, which is the diffusion model of the default edit.

It is a small, unconditional U-Net that corrects a Wiener filter, the best linear denoiser of photographs. The filter does most
of the denoising, so a network of a million parameters can learn the rest on a CPU.
"""

import math
from collections.abc import Sequence
from functools import lru_cache
from typing import NamedTuple

import torch
import torch.nn.functional as F
from torch import Tensor, nn

from soundini.method.schedule import NoiseSchedule
from soundini.method.transfer import send
from soundini.models.priors.denoiser import UNetDenoiser

_TIMESTEPS = 1000
_TIME_DIM = 64
_OCTAVES = 4
_GAIN = 4.0
"""Gain applied before each activation function. Without it, the network stays almost linear in training."""
_COLOURS = ((1.0, 1.0, 1.0), (1.0, 0.0, -1.0), (1.0, -2.0, 1.0))
"""Brightness and two opponent colours, which hardly correlate in photographs."""
_POWER_LAWS = ((5e-3, 2.2), (5e-5, 2.8), (1.2e-5, 2.8))
"""The power spectrum of photographs in each of these colour channels: (a, b) in a / f^b, with f in cycles per pixel."""
_LOWEST_FREQUENCY = 0.003  # cycles per pixel


class SlimOutput(NamedTuple):
    """The output of the network, in the form that a U-Net of diffusers returns."""

    sample: Tensor


class _Block(nn.Module):
    """A residual block that also sees the mean of its input, so that colours agree across an image."""

    def __init__(self, width: int) -> None:
        super().__init__()
        self.conv1 = nn.Conv2d(width, width, 3, padding=1)
        self.conv2 = nn.Conv2d(width, width, 3, padding=1)
        self.time = nn.Linear(_TIME_DIM, 2 * width)
        self.context = nn.Linear(width, 2 * width, bias=False)
        nn.init.zeros_(self.conv2.weight)
        nn.init.zeros_(self.context.weight)

    def forward(self, h: Tensor, time: Tensor) -> Tensor:
        context = self.context(3 * F.normalize(h.mean((2, 3)), eps=1e-4))
        scale, shift = (self.time(time) + context)[:, :, None, None].chunk(2, 1)
        return h + self.conv2(F.silu(self.conv1(h) * (_GAIN + scale) + shift))


class _Level(nn.Module):
    """One resolution of the U-Net: its encoder blocks, then all coarser levels recursively, then its decoder blocks."""

    def __init__(self, widths: Sequence[int], depths: Sequence[int]) -> None:
        super().__init__()
        self.encoder = nn.ModuleList(_Block(widths[0]) for _ in range(depths[0]))
        self.decoder = nn.ModuleList(_Block(widths[0]) for _ in range(depths[0]))
        self.coarser = None
        if len(widths) > 1:
            self.down = nn.Conv2d(widths[0], widths[1], 2, stride=2)
            self.coarser = _Level(widths[1:], depths[1:])
            self.up = nn.Conv2d(widths[1], 4 * widths[0], 1)

    def forward(self, h: Tensor, time: Tensor) -> Tensor:
        for block in self.encoder:
            h = block(h, time)
        if self.coarser is not None:
            h = h + F.pixel_shuffle(self.up(self.coarser(self.down(h), time)), 2)
        for block in self.decoder:
            h = block(h, time)
        return h


class SlimUNet(nn.Module):
    """A U-Net without normalisation or attention, whose finest level has half the image's resolution.

    Args:
        widths: channels of each level, the finest first.
        depths: blocks of each level on the way down, and again on the way up.

    Shape:
        ``[B, channels, H, W]`` and timesteps ``[B]`` -> ``[B, 3, H, W]``.
    """

    def __init__(self, widths: Sequence[int], depths: Sequence[int], channels: int = 6) -> None:
        super().__init__()
        self.stride = 2 ** len(widths)
        self.time = nn.Linear(2 * _OCTAVES, _TIME_DIM)
        self.conv_in = nn.Conv2d(channels, widths[0], 4, stride=2, padding=1)
        self.levels = _Level(widths, depths)
        self.conv_out = nn.Conv2d(widths[0], 12, 3, padding=1)
        for parameter in self.conv_out.parameters():
            nn.init.zeros_(parameter)

    def forward(self, x: Tensor, t: Tensor) -> SlimOutput:
        octaves = 2.0 ** torch.arange(_OCTAVES, device=x.device)
        angles = math.pi / 2 * (t[:, None] / _TIMESTEPS).sqrt() * octaves
        time = F.silu(self.time(torch.cat([angles.sin(), angles.cos()], 1).to(x.dtype)))
        return SlimOutput(F.pixel_shuffle(self.conv_out(self.levels(self.conv_in(x), time)), 2))


class SlimDenoiser(UNetDenoiser):
    """Predicts v on the cosine schedule, by a Wiener filter and the network's correction of it.

    This is the preconditioning of Karras et al. (arXiv 2206.00364), applied per frequency. The filter stays in float32,
    whatever the precision of the network.
    """

    def __init__(self, unet: SlimUNet, autocast: torch.dtype | None = None) -> None:
        super().__init__(
            unet,
            NoiseSchedule.cosine(_TIMESTEPS),
            prediction_type="v_prediction",
            stride=unet.stride,
            autocast=autocast,
        )

    def output(
        self,
        x: Tensor,
        t: int | Tensor,
        condition: Tensor | None = None,
        seen: Tensor | None = None,
    ) -> Tensor:
        abar = self.schedule.alphas_cumprod[t.cpu() if isinstance(t, Tensor) else t]
        signal, noise = (send(v.float().view(-1, 1, 1, 1), x.device) for v in (abar, 1 - abar))
        basis = _basis(x.shape[2], x.shape[3], x.device)
        spectrum = basis.to_spectrum(_mix_colours(basis.colours, x))
        variance = signal * basis.power + noise
        gain = basis.power / variance
        linear = basis.to_pixels(signal.sqrt() * gain * spectrum)
        # Whiten each frequency to unit variance, then attenuate the frequencies that are mostly noise.
        relevance = gain / gain[:, :1].mean((2, 3), keepdim=True)
        whitened = basis.to_pixels((relevance / variance).sqrt() * spectrum)
        correction = super().output(torch.cat([0.2 * linear, 2 * whitened], 1), t)
        uncertainty = (noise * gain).sqrt()
        clean = linear + basis.to_pixels(0.3 * uncertainty * basis.to_spectrum(correction))
        return (signal.sqrt() * x - _mix_colours(basis.colours.T, clean)) / noise.sqrt()


class _Basis(NamedTuple):
    """Orthonormal transforms of colours, rows and columns, and the power spectrum of photographs in that basis."""

    colours: Tensor
    vertical: Tensor
    horizontal: Tensor
    power: Tensor

    def to_spectrum(self, pixels: Tensor) -> Tensor:
        return self.vertical @ (pixels.contiguous() @ self.horizontal.T)

    def to_pixels(self, spectrum: Tensor) -> Tensor:
        return self.vertical.T @ (spectrum @ self.horizontal)


@lru_cache(maxsize=8)
@torch.inference_mode(False)
def _basis(height: int, width: int, device: torch.device) -> _Basis:
    down, across = (torch.arange(length) / (2 * length) for length in (height, width))
    squared = down[:, None] ** 2 + across**2 + _LOWEST_FREQUENCY**2
    power = torch.stack([a / squared ** (b / 2) for a, b in _POWER_LAWS])
    parts = F.normalize(torch.tensor(_COLOURS)), _dct(height), _dct(width), power
    return _Basis(*(send(part, device) for part in parts))


def _dct(length: int) -> Tensor:
    index = torch.arange(length, dtype=torch.float64)
    return F.normalize(torch.cos(math.pi / length * index[:, None] * (index + 0.5))).float()


def _mix_colours(matrix: Tensor, images: Tensor) -> Tensor:
    return (matrix @ images.flatten(2)).view(images.shape)
