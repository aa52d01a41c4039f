"""The light prior: a Gaussian latent, which decodes to a material that can be tiled."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass
from types import SimpleNamespace

import torch
import torch.nn.functional as F
from torch import Tensor, nn

from soundini.diffusion.denoiser import UNetDenoiser
from soundini.diffusion.schedule import NoiseSchedule

DEVIATIONS = (0.014, 0.026, 0.038, 0.04, 0.034, 0.026, 0.016)
"""Standard deviation of the brightness in each level of the pyramid, the finest first."""
CHROMA = (0.15, 0.35, 0.55, 0.6, 0.6, 0.5, 0.4)
"""Standard deviation of the colour in each level, as a share of that of the brightness."""
COLOUR_AXES = ((0.56, 0.31, 0.05), (0.58, 0.0, -0.17), (0.58, -0.31, 0.10))
"""Red, green and blue of the principal axes of colours in photographs: brightness, blue to red, and green to magenta."""
TINT = (0.035, 0.07, 0.07)
"""Standard deviation of the mean colour along these axes."""
TONING = 0.04
"""Standard deviation of the slope by which colour follows brightness."""
MEAN_BRIGHTNESS = -0.3
SHADOW = 0.35
"""Brightness below which colours fade to grey. CLIP would otherwise make every shadow violet."""
MAX_LIGHT = (0.45, 0.4, 0.15)
"""Largest change of the light around a region, along the colour axes."""
LIGHT = 0.08
GUIDANCE_GAIN = 32.0
"""Factor on ``guidance.strength``. The prior knows no pictures, so guidance has to move it by many standard deviations."""


@dataclass(frozen=True)
class Material:
    """What a surface looks like at some moments. All tiles repeat without a seam.

    Args:
        tiles: red, green and blue in [0, 1]; the same, blurred; and the order in which places are covered, 1 first and 0 last.
        light: relative change of red, green and blue next to the surface.

    Shape:
        ``tiles``: ``[T, 7, N, N]``; ``light``: ``[T, 3]``.
    """

    tiles: Tensor
    light: Tensor

    def between(self, first: int, share: float) -> Material:
        """Interpolate from one moment towards the next."""
        pair = [first, min(first + 1, len(self.tiles) - 1)]
        tiles, light = (torch.lerp(x[pair[0]], x[pair[1]], share) for x in (self.tiles, self.light))
        return Material(tiles[None], light[None])


class _UnitGaussian(nn.Module):
    """The exact denoiser of unit Gaussian data, whose expected v is 0 at every noise level."""

    def __init__(self) -> None:
        super().__init__()
        self.velocity = nn.Parameter(torch.zeros(()))

    def forward(self, x: Tensor, _: Tensor) -> SimpleNamespace:
        return SimpleNamespace(sample=self.velocity.expand_as(x))


def light_denoiser() -> UNetDenoiser:
    """Make the denoiser of :class:`MaterialDecoder`'s latents."""
    return UNetDenoiser(
        _UnitGaussian(),
        NoiseSchedule.cosine(),
        prediction_type="v_prediction",
        stride=8,
        memory_format=torch.contiguous_format,
    )


@dataclass(frozen=True)
class MaterialDecoder:
    """Decodes unit Gaussian latents to materials. It has no trained weights.

    A latent is a pyramid, packed like a mipmap: the finest level on the left, the others below each other on the right. Three
    places after the last level hold the mean colour, the toning, and the light that falls on the surroundings.

    Args:
        side: of a tile in texels, a multiple of 64.

    Shape:
        latents are ``[T, 3, side, 1.5 side]``.
    """

    side: int = 320

    @property
    def size(self) -> tuple[int, int]:
        """Height and width of a latent."""
        return self.side, self.side * 3 // 2

    def __call__(self, latents: Tensor) -> Material:
        """Decode latents. Differentiable."""
        *levels, tint, toning, light = (latents[..., y, x] for y, x in self._cells())
        field = torch.zeros_like(levels[-1])
        for level, deviation, chroma in zip(
            levels[::-1], DEVIATIONS[::-1], CHROMA[::-1], strict=True
        ):
            scale = deviation * _channels(latents, 1, chroma, chroma)
            field = (field if field.shape == level.shape else _doubled(field)) + scale * level
        field = field - field.mean((2, 3), keepdim=True)
        brightness = field[:, :1]
        field = field + TONING * toning * _channels(latents, 0, 1, 1) * brightness
        field = field + tint * _channels(latents, *TINT)
        colours = torch.sigmoid(2 * (_to_rgb(field) + MEAN_BRIGHTNESS))
        grey = colours.mean(1, keepdim=True)
        colours = torch.lerp(grey, colours, (colours.amax(1, keepdim=True) / SHADOW).clamp(max=1))
        blurred = _doubled(_doubled(F.avg_pool2d(colours, 4)))
        light = _to_rgb(torch.tanh(LIGHT * light) * _channels(latents, *MAX_LIGHT))
        return Material(torch.cat([colours, blurred, _order(blurred)], 1), 2 * light.flatten(1))

    def equalise(self, gradient: Tensor) -> Tensor:
        """Give each channel of each level a gradient of unit size. CLIP's own has almost no coarse structure."""
        equal = torch.zeros_like(gradient)
        for y, x in self._cells():
            cell = gradient[..., y, x]
            over = (1, 2, 3) if cell.shape[-1] == 1 else (2, 3)
            equal[..., y, x] = cell / cell.square().mean(over, keepdim=True).sqrt().clamp_min(1e-30)
        return equal

    def _cells(self) -> Iterator[tuple[slice, slice]]:
        """Yield the rows and columns of each level, and of the three single places."""
        side = self.side
        yield slice(0, side), slice(0, side)
        row = 0
        for level in range(1, len(DEVIATIONS)):
            length = side >> level
            yield slice(row, row + length), slice(side, side + length)
            row += length
        for column in range(side, side + 3):
            yield slice(row, row + 1), slice(column, column + 1)


def _channels(like: Tensor, *values: float) -> Tensor:
    return like.new_tensor(values).view(1, 3, 1, 1)


def _to_rgb(colours: Tensor) -> Tensor:
    return (colours.new_tensor(COLOUR_AXES) @ colours.flatten(2)).view(colours.shape)


def _doubled(tiles: Tensor) -> Tensor:
    """Enlarge tiles so that they still repeat without a seam."""
    padded = F.pad(tiles, (1, 1, 1, 1), mode="circular")
    return F.interpolate(padded, scale_factor=2, mode="bilinear")[..., 2:-2, 2:-2]


def _order(colours: Tensor) -> Tensor:
    """Rank places by their brightness, about evenly from 0 to 1."""
    brightness = colours.detach().mean(1, keepdim=True)
    deviation, mean = torch.std_mean(brightness, (2, 3), keepdim=True)
    return torch.sigmoid(1.7 * (brightness - mean) / (deviation + 1e-4))
