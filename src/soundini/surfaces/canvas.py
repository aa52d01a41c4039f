"""Paint a material on a region of frames. Guidance and the finished video see the same function, at different sizes."""

from __future__ import annotations

import math
from collections.abc import Sequence
from dataclasses import dataclass

import numpy as np
import torch
import torch.nn.functional as F
from torch import Tensor

from soundini.flow.pairs import FlowPairs
from soundini.flow.warp import inside, warp
from soundini.surfaces.plane import Orientation
from soundini.surfaces.prior import Material

COARSE_SIDE = 96
"""Longer side in pixels of the grid on which smooth fields are computed."""
NEAREST_TO_HORIZON = 0.15
"""Smallest scale of a plane, as a share of its largest. Beyond it the material no longer shrinks."""
BENDS = ((0.11, 0.09, 0.43), (0.05, 0.47, 0.71), (0.07, 0.37, -0.13), (0.03, 0.83, 0.59))
"""Waves that bend the tiles, so that their repetition does not show: amplitude, and frequency along and across, in tiles."""
RIPPLES = ((1.0, 1.3, 3.1, 1.0), (0.5, -4.3, 6.7, 1.7), (1.0, 2.3, -1.9, 0.8), (0.5, 5.9, 4.7, 1.3))
"""Waves that stir a moving material: amplitude, two frequencies in tiles, and one in time. Half of them act on each axis."""
SOFTNESS = 0.6
"""Share of the strength's range over which one place goes from bare to covered."""
SPILL = 0.22
"""Distance over which light spills from a region, as a share of the frame's longer side."""
DARK = 0.3
"""Brightest part of a frame below which the material dims with the picture, as in a fade."""


@dataclass(frozen=True)
class Flowing:
    """The motion of a material in one frame.

    Args:
        travel: distance that it has moved (right, down), in tiles.
        ripple: amplitude of the waves that stir it, in tiles.
        phase: cycles that these waves have run.
    """

    travel: tuple[float, float] = (0.0, 0.0)
    ripple: float = 0.0
    phase: float = 0.0


@dataclass(frozen=True)
class Canvas:
    """Frames that are ready to be painted on.

    Args:
        source: in [0, 1].
        mask: 1 = paint.
        places: position of each pixel on the material, in tiles.
        footprint: tiles that a pixel spans.
        shade: factor on the material's colours.
        spill: share of the material's light that reaches each pixel, or None.
        cover: opacity of the material.

    Shape:
        ``source``: ``[T, 3, H, W]``; ``places``: ``[T, 2, H, W]``; the others ``[T, 1, H, W]``.
    """

    source: Tensor
    mask: Tensor
    places: Tensor
    footprint: Tensor
    shade: Tensor
    spill: Tensor | None
    cover: float

    @classmethod
    def of(
        cls,
        source: Tensor,
        mask: Tensor,
        homographies: Sequence[np.ndarray],
        orientation: Orientation,
        *,
        spills: bool = False,
        flowing: Flowing | None = None,
    ) -> Canvas:
        """Prepare frames.

        Args:
            source: in [0, 1].
            homographies: for each frame, from its pixels to tiles.
            spills: whether light falls outside the mask.
        """
        height, width = size = source.shape[-2:]
        step = max(1, max(size) // COARSE_SIDE)
        coarse = (max(2, height // step), max(2, width // step))
        places = _places(homographies, (height, width), coarse, flowing or Flowing()).to(source)
        down, right = torch.gradient(places, dim=(2, 3))
        footprint = (
            torch.maximum(down.square().sum(1), right.square().sum(1)).sqrt()[:, None] / step
        )
        fields = F.interpolate(
            torch.cat([places, footprint], 1), size, mode="bilinear", align_corners=True
        )
        spill = None
        if spills:
            spill = _spill(F.adaptive_avg_pool2d(mask, coarse))
            spill = F.interpolate(spill, size, mode="bilinear")
        shade = _shade(source, mask, orientation.shading)
        return cls(source, mask, fields[:, :2], fields[:, 2:], shade, spill, orientation.cover)

    def paint(
        self, material: Material, strength: float = 1.0, shift: Tensor | None = None
    ) -> Tensor:
        """Return the painted frames, in [0, 1]. Differentiable in the material.

        Args:
            strength: 0 to 1. A weaker material covers less of the region, beginning with its bright places.
            shift: of the material in tiles, ``[2]``.
        """
        places = self.places if shift is None else self.places + shift.view(1, 2, 1, 1)
        side = material.tiles.shape[-1]
        # One more row and column, so that the last texel is interpolated with the first.
        tiles = F.pad(material.tiles, (0, 1, 0, 1), mode="circular")
        grid = (2 * (places - places.floor()) - 1).permute(0, 2, 3, 1)
        sharp, blurred, order = F.grid_sample(tiles, grid, align_corners=True).split(3, 1)
        colours = torch.lerp(sharp, blurred, (side * self.footprint / 3 - 0.5).clamp(0, 1))
        reach = self.mask * (strength * (1 + SOFTNESS))
        alpha = self.cover * ((order.detach() + reach - 1) / SOFTNESS).clamp(0, 1)
        lit = self.source
        if self.spill is not None:
            lit = lit * (1 + strength * material.light[..., None, None] * self.spill)
        return torch.lerp(lit, colours * self.shade, alpha).clamp(0, 1)


def flow_between(homographies: Sequence[np.ndarray], mask: Tensor) -> FlowPairs:
    """Return the flow of a plane between frames. Only what both masks cover counts as visible.

    Args:
        homographies: for each frame, from its pixels to tiles.
    """
    height, width = mask.shape[-2:]
    pixels = _pixels((height, width), (height, width))
    matrices = torch.from_numpy(np.stack(homographies))

    def direction(here: slice, there: slice) -> tuple[Tensor, Tensor]:
        moved = torch.linalg.pinv(matrices[there]) @ matrices[here] @ pixels
        flow = moved[:, :2] / moved[:, 2:].clamp_min(1e-3) - pixels[:2]
        flow = flow.unflatten(2, (height, width)).float().to(mask)
        return flow, inside(flow) * (mask[here] * warp(mask[there], flow) > 0.5)

    earlier = slice(None, -1)
    later = slice(1, None)
    forward, visible_forward = direction(earlier, later)
    backward, visible_backward = direction(later, earlier)
    return FlowPairs(forward, backward, visible_forward, visible_backward)


def _pixels(size: tuple[int, int], grid: tuple[int, int]) -> Tensor:
    """Return (x, y, 1) on a grid from the first pixel's centre to the last one's, ``[3, N]``."""
    rows, columns = (
        torch.linspace(0.5, length - 0.5, count, dtype=torch.float64)
        for length, count in zip(size, grid, strict=True)
    )
    y, x = torch.meshgrid(rows, columns, indexing="ij")
    return torch.stack([x, y, torch.ones_like(x)]).flatten(1)


def _places(
    homographies: Sequence[np.ndarray],
    size: tuple[int, int],
    grid: tuple[int, int],
    flowing: Flowing,
) -> Tensor:
    """Return positions on the material for a grid over the frames, ``[T, 2, h, w]``."""
    matrices = torch.from_numpy(np.stack(homographies))
    projected = (matrices @ _pixels(size, grid)).unflatten(2, grid)
    depth = projected[:, 2:]
    least = NEAREST_TO_HORIZON * depth.abs().amax((2, 3), keepdim=True)
    fixed = projected[:, :2] / torch.maximum(depth, least)
    places = fixed - fixed.new_tensor(flowing.travel).view(1, 2, 1, 1)
    bends = [_wave(places, *bend, 0) for bend in BENDS]
    ripples = [
        _wave(fixed, flowing.ripple * amplitude, along, across, speed * flowing.phase)
        for amplitude, along, across, speed in RIPPLES
    ]
    for waves in (bends, ripples):
        places = places + torch.stack([waves[0] + waves[1], waves[2] + waves[3]], 1)
    # Whole tiles make no difference, and float32 would be too coarse after a long way.
    return (places - places.mean((2, 3), keepdim=True).floor()).float()


def _wave(places: Tensor, amplitude: float, along: float, across: float, phase: float) -> Tensor:
    return amplitude * torch.sin(math.tau * (along * places[:, 0] + across * places[:, 1] + phase))


def _shade(source: Tensor, mask: Tensor, shading: float) -> Tensor:
    """Return how much brighter each pixel is than its region, so that shadows and shapes show through."""
    light = source.mean(1, keepdim=True)
    brightest = F.adaptive_avg_pool2d(light, 16).amax((2, 3), keepdim=True)
    levels = (light + 0.06).log()
    area = mask.sum((2, 3), keepdim=True).clamp_min(1e-6)
    mean = (levels * mask).sum((2, 3), keepdim=True) / area
    return (shading * (levels - mean)).exp().clamp(max=1.6) * (brightest / DARK).clamp(max=1)


def _spill(mask: Tensor) -> Tensor:
    """Spread a small mask smoothly over its surroundings, at most 1."""
    reach = max(1, round(SPILL * max(mask.shape[-2:]) / 2))
    for _ in range(3):
        for side, padding in (((2 * reach + 1, 1), (reach, 0)), ((1, 2 * reach + 1), (0, reach))):
            padded = F.pad(mask, (padding[1], padding[1], padding[0], padding[0]), mode="replicate")
            mask = F.avg_pool2d(padded, side, 1)
    return 1 - (-4 * mask).exp()
