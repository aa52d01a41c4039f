"""The light prior: a Gaussian latent, which decodes to a material that can be tiled."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from types import SimpleNamespace

import torch
import torch.nn.functional as F
from torch import Tensor, nn

from soundini.paper.diffusion.denoiser import UNetDenoiser
from soundini.paper.diffusion.noise import gaussian
from soundini.paper.diffusion.schedule import NoiseSchedule

DEVIATIONS = (0.015, 0.023, 0.033, 0.04, 0.036, 0.026, 0.014)
"""Standard deviation of the brightness in each level of the pyramid, the finest first."""
PRECISION = (0.225, 0.14, 0.1, 0.06)
"""Steps of brightness in which the finest levels are stored. Their own grain hides the error."""
FINE_LEVELS = 3
CHROMA = (0.15, 0.35, 0.5, 0.5, 0.45, 0.35, 0.25)
"""Standard deviation of the colour in each level, as a fraction of that of the brightness."""
COLOUR_AXES = ((0.56, 0.31, 0.05), (0.58, 0.0, -0.17), (0.58, -0.31, 0.10))
"""Red, green and blue of the principal axes of colours in photographs: brightness, blue to red, and green to magenta."""
TINT = (0.04, 0.12, 0.09)
"""Standard deviation of the mean colour along these axes."""
TONING = 0.04
"""Standard deviation of the slope by which colour follows brightness."""
MAX_CHROMA = 2.5
"""Limit of the colour along its two axes, which is approached smoothly."""
GREEN = 0.3
"""Fraction by which green is stronger than the axis says, and magenta weaker, as in nature."""
MEAN_BRIGHTNESS = -0.15
SHADOW = 0.5
"""Brightness below which colours fade to grey. CLIP would otherwise make every shadow violet."""
RADIANCE = 0.04
"""Standard deviation of the logit of a material's radiance."""
SWATCH_BRIGHTNESS = (-0.9, 0.0, 1.3)
SWATCH_COLOURS = ((0.0, 0.0), (1.7, 0.0), (-1.2, -0.5), (0.4, -1.7), (0.6, 2.0))
"""Along the colour axes: grey, orange, blue, green and pink."""
SWATCH_TONING = 0.5
SWATCH_MOTTLE = 4.0
"""Standard deviation of the noise in a swatch. CLIP makes little of a flat colour."""
GUIDANCE_GAIN = 25.0
"""Factor on ``guidance.strength``. The prior knows no pictures, so guidance has to move it by many standard deviations."""


@dataclass(frozen=True)
class Material:
    """What a surface looks like at some moments. All tiles repeat without a seam.

    Args:
        tiles: red, green and blue in [0, 1]; the same, blurred; and the order in which texels are covered, 1 first and 0 last.
        field: the tiles along the colour axes, before their range is limited. L_flow on colours would favour black and white.
        light: the colour of the light that it gives off, in which its bright texels count most.
        radiance: how much that light changes the surroundings, 0 to 1.

    Shape:
        ``tiles``: ``[T, 7, N, N]``; ``field``: ``[T, 3, N, N]``; ``light``: ``[T, 3, 1, 1]``; ``radiance``: ``[T, 1, 1, 1]``.
    """

    tiles: Tensor
    field: Tensor
    light: Tensor
    radiance: Tensor

    def between(self, first: int, fraction: float) -> Material:
        """Interpolate from one moment towards the next."""
        second = min(first + 1, len(self.tiles) - 1)
        fields = (self.tiles, self.field, self.light, self.radiance)
        if not fraction:
            return Material(*(x[first, None] for x in fields))
        return Material(*(torch.lerp(x[first], x[second], fraction)[None] for x in fields))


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
    cells after the last level hold the mean colour, the toning, and the radiance.

    Args:
        side: side of a tile in texels, a multiple of 64.

    Shape:
        latents are ``[T, 3, side, 1.5 side]``.
    """

    side: int = 256

    @property
    def size(self) -> tuple[int, int]:
        """Height and width of a latent."""
        return self.side, self.side * 3 // 2

    def __call__(self, latents: Tensor, grain: float = 1.0) -> Material:
        """Decode latents, with a factor on the finest levels. Differentiable."""
        *levels, tint, toning, radiance = (latents[..., y, x] for y, x in self._cells())
        field = torch.zeros_like(levels[-1])
        for number, level in reversed(list(enumerate(levels))):
            deviation = DEVIATIONS[number] * (grain if number < FINE_LEVELS else 1)
            scale = deviation * channels(latents, 1, CHROMA[number], CHROMA[number])
            field = (field if field.shape == level.shape else _doubled(field)) + scale * level
        field = field - field.mean((2, 3), keepdim=True)
        brightness = field[:, :1]
        field = field + TONING * toning * channels(latents, 0, 1, 1) * brightness
        field = field + tint * channels(latents, *TINT)
        colours = _colours_of(field)
        blurred = _doubled(_doubled(F.avg_pool2d(colours, 4)))
        return Material(
            tiles=torch.cat([colours, blurred, _order(blurred)], 1),
            field=field,
            light=blurred.detach().pow(3).mean((2, 3), keepdim=True).pow(1 / 3),
            radiance=torch.sigmoid(1 + RADIANCE * radiance[:, :1]),
        )

    def swatches(self, device: torch.device) -> tuple[Tensor, Tensor]:
        """Return latents of plain colours that sampling may start from, and mottled pictures of them in [-1, 1]."""
        brightness, colour = torch.cartesian_prod(
            torch.arange(len(SWATCH_BRIGHTNESS)), torch.arange(len(SWATCH_COLOURS))
        ).T
        chroma = F.pad(torch.tensor(SWATCH_COLOURS)[colour], (1, 0))
        mean = chroma + F.pad(torch.tensor(SWATCH_BRIGHTNESS)[brightness, None], (0, 2))
        latents = torch.zeros(len(mean), 3, *self.size)
        *levels, tint, toning, _ = ((..., y, x) for y, x in self._cells())
        latents[tint] = (mean / torch.tensor(TINT))[..., None, None]
        latents[toning] = (SWATCH_TONING * chroma / TONING)[..., None, None]
        mottled = latents.clone()
        noise = SWATCH_MOTTLE * gaussian(0, 0, 0, self.size)
        for level in levels:
            mottled[:, 0][level] = noise[level]
        return latents.to(device), 2 * self(mottled.to(device)).tiles[:, :3] - 1

    def tinted(self, latents: Tensor, colour: Sequence[int]) -> Tensor:
        """Give latents a mean colour, 0 to 255. One that is dark or very vivid comes out duller."""
        logits = (torch.tensor(colour) / 255).logit(0.01) / 2 - MEAN_BRIGHTNESS
        mean = torch.linalg.solve(torch.tensor(COLOUR_AXES), logits)
        mean[1:] *= (1 - mean[1:].square().sum() / MAX_CHROMA**2).clamp(min=0.15).rsqrt()
        mean[2] /= 1 - GREEN * torch.tanh(3 * mean[2])
        *_, (row, column), _, _ = self._cells()
        tinted = latents.clone()
        tinted[..., row, column] = (mean / torch.tensor(TINT)).to(latents).view(3, 1, 1)
        return tinted

    def quantised(self, latent: Tensor) -> Tensor:
        """Round a latent, ``[3, h, w]``, so that it compresses well. What a tile does not read becomes 0."""
        rounded = torch.zeros_like(latent)
        for number, (y, x) in enumerate(self._cells()):
            step = torch.ones(3, 1, 1)
            if number < len(PRECISION):
                step[1:] = 2 / CHROMA[number]
                step = (step * PRECISION[number] / DEVIATIONS[number]).round()
            rounded[:, y, x] = step * (latent[:, y, x] / step).round()
        return rounded

    def equalise(self, gradient: Tensor) -> Tensor:
        """Give each channel of each level a gradient of unit size. CLIP's own has almost no coarse structure."""
        equal = torch.zeros_like(gradient)
        *levels, tint, toning, radiance = ((..., y, x) for y, x in self._cells())
        for cell in levels:
            equal[cell] = gradient[cell] / _size(gradient[cell], (2, 3))
        # The radiance is measured against the tint, so that it falls the faster the more weight L_back has.
        for cell, measure in ((tint, tint), (toning, toning), (radiance, tint)):
            equal[cell] = gradient[cell] / _size(gradient[measure], (1, 2, 3))
        return equal

    def _cells(self) -> Iterator[tuple[slice, slice]]:
        """Yield the rows and columns of each level, then those of the mean colour, the toning and the radiance."""
        side = self.side
        yield slice(0, side), slice(0, side)
        row = 0
        for level in range(1, len(DEVIATIONS)):
            length = side >> level
            yield slice(row, row + length), slice(side, side + length)
            row += length
        for column in range(side, side + 3):
            yield slice(row, row + 1), slice(column, column + 1)


def _colours_of(field: Tensor) -> Tensor:
    """Turn :attr:`Material.field` into red, green and blue in [0, 1]."""
    brightness, warmth, magenta = field.split(1, 1)
    chroma = torch.cat([warmth, magenta - GREEN * magenta * torch.tanh(3 * magenta)], 1)
    vivid = chroma.square().sum(1, keepdim=True) / MAX_CHROMA**2
    limited = torch.cat([brightness, chroma * (1 + vivid).rsqrt()], 1)
    colours = torch.sigmoid(2 * (_to_rgb(limited) + MEAN_BRIGHTNESS))
    grey = colours.mean(1, keepdim=True)
    return torch.lerp(grey, colours, (colours.amax(1, keepdim=True) / SHADOW).clamp(max=1))


def _size(values: Tensor, over: tuple[int, ...]) -> Tensor:
    return values.square().mean(over, keepdim=True).sqrt().clamp_min(1e-15)


def channels(like: Tensor, *values: float) -> Tensor:
    """Return a value for each channel, ``[1, C, 1, 1]``."""
    return like.new_tensor(values).view(1, -1, 1, 1)


def _to_rgb(colours: Tensor) -> Tensor:
    return (colours.new_tensor(COLOUR_AXES) @ colours.flatten(2)).view(colours.shape)


def _doubled(tiles: Tensor) -> Tensor:
    """Enlarge tiles so that they still repeat without a seam."""
    padded = F.pad(tiles, (1, 1, 1, 1), mode="circular")
    return F.interpolate(padded, scale_factor=2, mode="bilinear")[..., 2:-2, 2:-2]


def _order(colours: Tensor) -> Tensor:
    """Rank texels by their brightness, about evenly from 0 to 1."""
    brightness = colours.detach().mean(1, keepdim=True)
    deviation, mean = torch.std_mean(brightness, (2, 3), keepdim=True)
    return torch.sigmoid(1.7 * (brightness - mean) / (deviation + 1e-4))
