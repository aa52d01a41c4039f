"""Interpolate between keyframes along the flow."""

from collections.abc import Sequence

import torch
from torch import Tensor

from soundini.paper.flow.pairs import FlowPairs
from soundini.paper.flow.warp import warp


def carry_smoothly(known: Tensor, keyframes: Sequence[int], pairs: FlowPairs) -> Tensor:
    """Interpolate smooth values between keyframes, from frame to frame along the flow.

    Args:
        keyframes: indices of the keyframes, ascending from 0.
        pairs: flow between all neighbouring frames.

    Shape:
        ``known``: ``[K, C, H, W]``; returns ``[len(pairs) + 1, C, H, W]``, with ``known`` at the keyframes.
    """
    out = [*known.new_zeros(len(pairs) + 1, 1, *known.shape[1:])]
    for value, start, end in zip(known, keyframes, [*keyframes[1:], len(out)], strict=True):
        out[start] = value[None]
        for i in range(start, end - 1):
            out[i + 1] = _next(out[i], pairs.flow_bwd[i], pairs.visible_bwd[i])
    for value, start, end in zip(known[1:], keyframes, keyframes[1:], strict=False):
        later = value[None]
        for i in range(end - 1, start, -1):
            later = _next(later, pairs.flow_fwd[i], pairs.visible_fwd[i])
            out[i] = torch.lerp(out[i], later, (i - start) / (end - start))
    return torch.cat(out)


def _next(value: Tensor, flow: Tensor, visible: Tensor) -> Tensor:
    """Move values to a neighbouring frame. Where they were occluded, they stay."""
    return torch.lerp(value, warp(value, flow[None]), visible)
