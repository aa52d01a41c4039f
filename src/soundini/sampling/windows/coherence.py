"""Measure the warp error of an edit and of its source."""

from collections.abc import Sequence
from dataclasses import dataclass

import numpy as np
import torch
from torch import Tensor

from soundini.base.boxes import Box
from soundini.events import TemporalFigures
from soundini.method.flow import FlowPairs, estimate_pairs
from soundini.method.warp import warp
from soundini.models.flow.dis import DISFlow
from soundini.models.geometry import mask_to_model, to_model


@dataclass(frozen=True)
class WarpSums:
    """Sums of the warp errors of neighbouring frames, which can be added for several windows."""

    source: float = 0.0
    edited: float = 0.0
    pairs: int = 0

    def __add__(self, more: WarpSums) -> WarpSums:
        return WarpSums(
            self.source + more.source, self.edited + more.edited, self.pairs + more.pairs
        )

    def figures(self) -> TemporalFigures | None:
        """Return the means, or None if no pair could be measured."""
        if self.pairs == 0:
            return None
        return TemporalFigures(self.source / self.pairs, self.edited / self.pairs, self.pairs)


def warp_sums(
    source: Tensor,
    edited: Tensor,
    pairs: FlowPairs,
    mask: Tensor,
) -> WarpSums:
    """Measure neighbouring frames.

    Both videos are measured by the same flow, the source's, at the model's resolution, inside the mask and where
    nothing is occluded.

    Shape:
        ``source``, ``edited``: ``[T, 3, H, W]``; ``mask``: ``[T, 1, H, W]``; ``pairs``: of ``T - 1`` pairs.
    """
    if len(source) < 2:
        return WarpSums()
    seen = torch.cat(_weights(pairs, mask), 1).sum((1, 2, 3)) > 0
    return WarpSums(
        float(warp_error(source, pairs, mask)[seen].sum()),
        float(warp_error(edited, pairs, mask)[seen].sum()),
        int(torch.count_nonzero(seen)),
    )


def measure_frames(
    sources: Sequence[np.ndarray], edits: Sequence[np.ndarray], masks: Sequence[np.ndarray]
) -> TemporalFigures | None:
    """Measure small native frames, see :func:`warp_sums`."""
    height, width = masks[0].shape
    whole = Box(0, 0, width, height), (height, width)
    source = to_model(sources, *whole)
    pairs = estimate_pairs(source, DISFlow())
    return warp_sums(source, to_model(edits, *whole), pairs, mask_to_model(masks, *whole)).figures()


def warp_error(
    frames: Tensor,
    pairs: FlowPairs,
    mask: Tensor | None = None,
) -> Tensor:
    """Measure how frames differ from their warped neighbours.

    For pair i this is ``mean |x_{i+1}(p + flow_fwd(p)) - x_i(p)|`` over the visible pixels p of frame i, averaged with the error
    in the other direction. A direction without visible pixels is ignored. The measure follows Lai et al., ECCV 2018, but uses
    both directions and the L1 norm.

    To compare an edit with its source, use the pairs of the source for both. The source has an error too, from sensor noise,
    blur and inexact flow. If the edit has a similar error, it flickers no more than its source.

    Args:
        frames: frames in [-1, 1]. The error is in the same units, 0 to 2.
        mask: weight of each pixel, or None for the whole frame.

    Shape:
        ``frames``: ``[T, 3, H, W]``; ``mask``: ``[T, 1, H, W]``; returns ``[T-1]``, 0 for pairs without visible pixels.
    """

    def difference(flow: Tensor, source: slice, target: slice) -> Tensor:
        return (warp(frames[target], flow) - frames[source]).abs().mean(dim=1, keepdim=True)

    def one_direction(direction: int) -> tuple[Tensor, Tensor]:
        flow, _, source, target = pairs.directions()[direction]
        error = difference(flow, source, target)
        weight = _weights(pairs, mask)[direction]
        area = weight.sum(dim=(1, 2, 3))
        # torch.where, because the error of an occluded pixel may be infinite or NaN
        total = torch.where(weight > 0, error * weight, 0).sum(dim=(1, 2, 3))
        return total / torch.where(area > 0, area, 1), (area > 0).to(error.dtype)

    mean_fwd, is_visible_fwd = one_direction(0)
    mean_bwd, is_visible_bwd = one_direction(1)
    return (mean_fwd + mean_bwd) / (is_visible_fwd + is_visible_bwd).clamp(min=1)


def _weights(pairs: FlowPairs, mask: Tensor | None) -> list[Tensor]:
    return [
        visible if mask is None else visible * mask[source]
        for _, visible, source, _ in pairs.directions()
    ]
