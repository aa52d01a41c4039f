"""Losses that only keyframes need."""

import torch
from torch import Tensor

from soundini.paper.geometry import blurred
from soundini.paper.guidance.context import GuidanceContext

_SHAPES = (0.008, 0.04)
"""Deviations of the blurs between which shapes lie, as fractions of the longer side."""
_FAINT_ORANGE = 0.04


class StructureGuidance:
    """The L1 distance of band-passed luminance from the source's, inside a mask. Colour and light are free, and shapes stay."""

    name = "structure"

    def __init__(self, source: Tensor, mask: Tensor) -> None:
        self.source = source
        self.mask = mask

    def __call__(self, context: GuidanceContext) -> Tensor:
        change = (context.pred_xstart - self.source).mean(1, keepdim=True)
        fine, broad = (blurred(change, each * max(change.shape[-2:])) for each in _SHAPES)
        return ((fine - broad).abs() * self.mask).mean((1, 2, 3))


class EmberGuidance:
    """The squared excess of bright orange over the source's. The embedded prior learned from many fires, and drifts to them.

    Args:
        colours: those of the targets, which are allowed too, ``[T, 3]``.
        is_cold: 1 for the frames in which nothing may glow, otherwise 0, ``[T]``.
    """

    name = "embers"

    def __init__(self, source: Tensor, colours: Tensor, is_cold: Tensor) -> None:
        self.allowed = _orange(source).maximum(_orange(colours)[:, None, None]).clamp(min=0)
        self.is_cold = is_cold

    def __call__(self, context: GuidanceContext) -> Tensor:
        excess = (_orange(context.pred_xstart) - self.allowed - _FAINT_ORANGE).clamp(min=0)
        return self.is_cold * excess.square().mean((1, 2))


def _orange(frames: Tensor) -> Tensor:
    red, green, blue = frames.unbind(1)
    return torch.minimum(red - green, 2 * (green - blue))
