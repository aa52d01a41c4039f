"""Fixed patterns that a shader lays on things: noise, the borders of cells, veins, and the lights of a studio."""

from __future__ import annotations

import math
from functools import cache

import torch
import torch.nn.functional as F
from torch import Tensor

from soundini.paper.diffusion.noise import gaussian

SIDE = 512
CELLS = 9
"""Cells along a side of the pattern."""
LAMPS = ((-0.42, -0.5, 0.2, 0.13, 5.0), (0.62, -0.22, 0.07, 0.3, 3.0), (-0.8, 0.2, 0.05, 0.3, 1.5))
"""Lamps that a mirror shows: x and y of the normal that faces each, its width and height, and its brightness."""
HORIZON = (
    (-1, 0.55),
    (-0.6, 0.9),
    (-0.3, 0.35),
    (0.0, 1.1),
    (0.1, 0.04),
    (0.3, 0.1),
    (0.6, 0.5),
    (1, 0.12),
)
"""Brightness of what a mirror shows, by the y of its normal: sky, a dark horizon, and the ground."""


def wrapped(tiles: Tensor, uv: Tensor) -> Tensor:
    """Look up tiles ``[T or 1, C, N, N]``, whose first row and column are repeated at the end, at ``[T, 2, H, W]``."""
    grid = (2 * (uv - uv.floor()) - 1).permute(0, 2, 3, 1)
    return F.grid_sample(tiles.expand(len(uv), -1, -1, -1), grid, align_corners=True)


def closed(tiles: Tensor) -> Tensor:
    """Add a row and a column, so that the last texel is interpolated with the first."""
    return F.pad(tiles, (0, 1, 0, 1), mode="circular")


def shrunk(tiles: Tensor, pixels: float) -> Tensor:
    """Average the texels of tiles that are shown at fewer pixels. They would glitter."""
    side = max(4, round(1.2 * pixels))
    return (
        tiles
        if side >= tiles.shape[-1]
        else F.interpolate(tiles, side, mode="bilinear", antialias=True)
    )


def look_up(table: Tensor, at: Tensor) -> Tensor:
    return F.grid_sample(table, at.permute(0, 2, 3, 1), padding_mode="border", align_corners=False)


def slopes(tiles: Tensor) -> Tensor:
    """Return the differences of tiles ``[T, 1, N, N]`` to the right and downwards."""
    return torch.cat([tiles.roll(-1, axis) - tiles.roll(1, axis) for axis in (3, 2)], 1) / 2


@cache
def _noise(number: int, lowest: float, highest: float) -> Tensor:
    """Make noise of unit deviation between two frequencies, ``[1, 1, SIDE, SIDE]``. Each octave is half as strong."""
    frequency = torch.hypot(torch.fft.fftfreq(SIDE)[:, None], torch.fft.rfftfreq(SIDE)) * SIDE
    gain = (-((frequency / highest) ** 2)).exp() * frequency**2 / (frequency**4 + lowest**4)
    noise = torch.fft.irfft2(torch.fft.rfft2(gaussian(0, number, 0, (SIDE, SIDE))) * gain)
    return (noise / noise.std())[None, None]


@cache
def clouds(device: torch.device) -> Tensor:
    """Return rough noise and fine noise."""
    return closed(torch.cat([_noise(0, 3, 90), _noise(1, 36, 170)], 1)).to(device)


@cache
def waves(device: torch.device) -> Tensor:
    """Return the slope of smooth waves."""
    slope = slopes(_noise(2, 5, 18))
    return closed(slope / slope.std()).to(device)


@cache
def lines(device: torch.device) -> Tensor:
    """Return the distance to the nearest crack in cells, and a field whose zeros are veins."""
    steps = torch.arange(SIDE) / SIDE
    place = torch.stack(torch.meshgrid(steps, steps, indexing="xy"))
    bent = CELLS * place + 0.13 * torch.cat([_noise(3, 5, 70)[0], _noise(4, 5, 70)[0]])
    seeds = 0.5 + 0.45 * gaussian(0, 5, 0, (2, CELLS, CELLS)).tanh()
    distances = []
    for offset in torch.cartesian_prod(*[torch.arange(-1, 2)] * 2):
        cell = bent.floor().long() + offset.view(2, 1, 1)
        seed = cell + seeds[:, cell[1] % CELLS, cell[0] % CELLS]
        distances.append(torch.hypot(*(seed - bent)))
    nearest, second = torch.stack(distances).topk(2, 0, largest=False).values
    veins = torch.sin(math.tau * (3 * place[0] + 4 * place[1]) + 2.2 * _noise(6, 1.5, 200)[0, 0])
    return closed(torch.stack([second - nearest, veins])[None]).to(device)


@cache
def studio(device: torch.device) -> Tensor:
    """Return the brightness of the surroundings and that of the lamps, by the x and y of a mirror's normal."""
    steps = torch.linspace(-1, 1, 96)
    x, y = torch.meshgrid(steps, steps, indexing="xy")
    heights, levels = torch.tensor(HORIZON).T.contiguous()
    height = (y + 0.12 * torch.sin(4 * x + 0.6)).clamp(-0.999, 0.999)
    above = torch.searchsorted(heights, height) - 1
    share = (height - heights[above]) / heights.diff()[above]
    lamps = [
        brightness * (-((((x - left) / wide) ** 2 + ((y - top) / high) ** 2) ** 1.5)).exp()
        for left, top, wide, high, brightness in LAMPS
    ]
    around = torch.lerp(levels[above], levels[above + 1], share)
    return torch.stack([around, torch.stack(lamps).sum(0)])[None].to(device)
