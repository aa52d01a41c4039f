"""Measure flicker as the *warp error*: how much each frame differs from its neighbours once they are warped onto it.

The measure follows Lai et al., ECCV 2018, but uses both directions and the L1 norm. A source has an error too, from sensor
noise, blur and inexact flow. If its edit has a similar error, the edit flickers no more than the source.
"""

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


def warp_sums(source: Tensor, edited: Tensor, pairs: FlowPairs, mask: Tensor) -> WarpSums:
    """Measure both videos by the flow of the source, inside the mask. Pairs without a visible pixel there are skipped.

    Shape:
        ``source``, ``edited``: ``[T, 3, H, W]`` in [-1, 1]; ``mask``: ``[T, 1, H, W]``; ``pairs``: of ``T - 1`` pairs.
    """
    if len(source) < 2:
        return WarpSums()
    before, after = (warp_errors(frames, pairs, mask) for frames in (source, edited))
    return WarpSums(float(before.sum()), float(after.sum()), len(before))


def measure_frames(
    sources: Sequence[np.ndarray], edits: Sequence[np.ndarray], masks: Sequence[np.ndarray]
) -> TemporalFigures | None:
    """Measure small ``uint8`` frames, with the flow that DIS finds in the source."""
    height, width = masks[0].shape
    whole = Box(0, 0, width, height), (height, width)
    source = to_model(sources, *whole)
    pairs = estimate_pairs(source, DISFlow())
    return warp_sums(source, to_model(edits, *whole), pairs, mask_to_model(masks, *whole)).figures()


def warp_errors(frames: Tensor, pairs: FlowPairs, mask: Tensor) -> Tensor:
    """Return the warp error, from 0 to 2, of each pair that has visible pixels inside the mask.

    For pair i this is ``mean |x_{i+1}(p + flow_fwd(p)) - x_i(p)|`` over the visible pixels p of frame i, averaged with the error
    in the other direction. A direction without visible pixels is ignored.
    """
    errors, directions = frames.new_zeros(len(pairs)), frames.new_zeros(len(pairs))
    for flow, visible, here, there in pairs.directions():
        difference = (warp(frames[there], flow) - frames[here]).abs().mean(1, keepdim=True)
        weight = visible * mask[here]
        area = weight.sum((1, 2, 3))
        # torch.where, because the difference of an occluded pixel may be infinite or NaN
        total = torch.where(weight > 0, difference * weight, 0).sum((1, 2, 3))
        errors += total / torch.where(area > 0, area, 1)
        directions += area > 0
    return (errors / directions)[directions > 0]
