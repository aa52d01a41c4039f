"""The prior of textures: a latent of unit Gaussian noise, whose exact denoiser needs no training, and its decoder.

The latent is a pyramid of *levels* from fine to coarse. Two more regions of it set the mean colour (``tint``), and how the colour
changes with the brightness (``toning``). :mod:`soundini.rendering.materials.texture` defines the layout.
"""

from dataclasses import dataclass
from types import SimpleNamespace

import torch
import torch.nn.functional as F
from torch import Tensor, nn

from soundini.method.noise import gaussian
from soundini.method.schedule import NoiseSchedule
from soundini.models.priors.denoiser import UNetDenoiser
from soundini.rendering.materials import texture
from soundini.rendering.materials.texture import TINT, TONING, cells
from soundini.sampling.pipeline.timeline import per_channel

_SWATCH_BRIGHTNESS = (-0.9, 0.0, 1.3)
_SWATCH_COLOURS = ((0.0, 0.0), (1.7, 0.0), (-1.2, -0.5), (0.4, -1.7), (0.6, 2.0))
"""Grey, orange, blue, green and pink, as (warmth, magenta)."""
_SWATCH_TONING = 0.5
_SWATCH_NOISE = 4.0
"""Standard deviation of the noise in a swatch. CLIP responds poorly to a flat colour."""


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
    """Decodes unit Gaussian latents as :meth:`soundini.rendering.materials.texture.Texture.colours` does, but with a gradient.

    Args:
        side: side of a tile in texels, a multiple of 64.

    Shape:
        latents are ``[T, 3, side, 1.5 side]``.
    """

    side: int = 256

    @property
    def size(self) -> tuple[int, int]:
        return self.side, self.side * 3 // 2

    def __call__(self, latents: Tensor) -> Tensor:
        """Return tiles in [-1, 1], ``[T, 3, side, side]``."""
        *levels, tint, toning = (latents[..., y, x] for y, x in cells(self.side))
        field = torch.zeros_like(levels[-1])
        for number, level in reversed(list(enumerate(levels))):
            chroma = texture.CHROMA[number]
            scale = texture.DEVIATIONS[number] * per_channel((1, chroma, chroma), latents)
            field = (field if field.shape == level.shape else _doubled(field)) + scale * level
        field = field - field.mean((2, 3), keepdim=True)
        field = field + TONING * toning * per_channel((0, 1, 1), latents) * field[:, :1]
        return 2 * _colours_of(field + tint * per_channel(TINT, latents)) - 1

    def swatches(self, device: torch.device) -> tuple[Tensor, Tensor]:
        """Return latents of plain colours that sampling may start from, and noisy images of them in [-1, 1]."""
        brightness, colour = torch.cartesian_prod(
            torch.arange(len(_SWATCH_BRIGHTNESS)), torch.arange(len(_SWATCH_COLOURS))
        ).T
        chroma = F.pad(torch.tensor(_SWATCH_COLOURS)[colour], (1, 0))
        mean = chroma + F.pad(torch.tensor(_SWATCH_BRIGHTNESS)[brightness, None], (0, 2))
        latents = torch.zeros(len(mean), 3, *self.size)
        *levels, tint, toning = ((..., y, x) for y, x in cells(self.side))
        latents[tint] = (mean / torch.tensor(TINT))[..., None, None]
        latents[toning] = (_SWATCH_TONING * chroma / TONING)[..., None, None]
        mottled = latents.clone()
        noise = _SWATCH_NOISE * gaussian(0, 0, 0, self.size)
        for level in levels:
            mottled[:, 0][level] = noise[level]
        return latents.to(device), self(mottled.to(device))

    def equalise(self, gradient: Tensor) -> Tensor:
        """Normalise the gradient of each channel of each level. CLIP's raw gradient has almost no coarse structure."""
        normalised = torch.zeros_like(gradient)
        *levels, tint, toning = ((..., y, x) for y, x in cells(self.side))
        for part in levels:
            normalised[part] = gradient[part] / _rms(gradient[part], (2, 3))
        for part in (tint, toning):
            normalised[part] = gradient[part] / _rms(gradient[part], (1, 2, 3))
        return normalised


def _colours_of(field: Tensor) -> Tensor:
    """Convert (brightness, warmth, magenta) to RGB in [0, 1]."""
    brightness, warmth, magenta = field.split(1, 1)
    chroma = torch.cat([warmth, magenta - texture.GREEN * magenta * torch.tanh(3 * magenta)], 1)
    vivid = chroma.square().sum(1, keepdim=True) / texture.MAX_CHROMA**2
    limited = torch.cat([brightness, chroma * (1 + vivid).rsqrt()], 1)
    rgb = (field.new_tensor(texture.COLOUR_AXES) @ limited.flatten(2)).view(field.shape)
    colours = torch.sigmoid(2 * (rgb + texture.MEAN_BRIGHTNESS))
    grey = colours.mean(1, keepdim=True)
    return torch.lerp(grey, colours, (colours.amax(1, keepdim=True) / texture.SHADOW).clamp(max=1))


def _rms(values: Tensor, over: tuple[int, ...]) -> Tensor:
    return values.square().mean(over, keepdim=True).sqrt().clamp_min(1e-15)


def _doubled(tiles: Tensor) -> Tensor:
    """Enlarge tiles so that they still repeat without a seam."""
    padded = F.pad(tiles, (1, 1, 1, 1), mode="circular")
    return F.interpolate(padded, scale_factor=2, mode="bilinear")[..., 2:-2, 2:-2]
