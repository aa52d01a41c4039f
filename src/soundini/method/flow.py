"""Optical flow between neighbouring frames, and the interface of its estimators.

Frames are ``[T, 3, H, W]`` in [-1, 1]. Flows are in pixels, with x (right) in channel 0 and y (down) in channel 1.
``flow_fwd[i]`` maps pixel p of frame i to ``p + flow_fwd[i](p)`` in frame i+1, and ``flow_bwd[i]`` maps frame i+1 to frame i.
"""

from collections.abc import Callable
from dataclasses import dataclass
from typing import Protocol, runtime_checkable

import torch
from torch import Tensor

from soundini.method.filters import resized
from soundini.method.warp import inside, occlusion, resize_flow

EstimateFlow = Callable[[Tensor, Tensor], Tensor]

_PAIRS_PER_BATCH = 4


@runtime_checkable
class FlowEstimator(Protocol):
    """Estimates the motion from one batch of frames to another.

    If ``differentiable`` is false, guidance terms must estimate the flow once on the source, not on the predicted clean frames.
    """

    @property
    def name(self) -> str:
        """Short name for reports."""
        ...

    @property
    def differentiable(self) -> bool:
        """Whether the flow is differentiable in the frames."""
        ...

    def __call__(self, frames_a: Tensor, frames_b: Tensor) -> Tensor:
        """Estimate the flow: pixel p of ``frames_a[k]`` is at ``p + flow[k, :, p]`` in ``frames_b[k]``.

        Shape:
            ``frames_a``, ``frames_b``: ``[B, 3, H, W]`` in [-1, 1]; returns ``[B, 2, H, W]`` with their device and dtype.
        """
        ...


@runtime_checkable
class EstimatesNeighbours(FlowEstimator, Protocol):
    """An estimator that is faster on all neighbouring frames of a window at once than on one pair at a time."""

    def between_neighbours(self, frames: Tensor, batch_size: int) -> tuple[Tensor, Tensor]:
        """Estimate the forward and backward flow, ``[T-1, 2, H, W]`` each, of frames ``[T, 3, H, W]``."""
        ...


@dataclass(frozen=True)
class FlowPairs:
    """Flows between neighbours in a window of T frames, and the occlusions.

    Attributes:
        visible_fwd: 1 where a pixel of frame i is visible in frame i+1, otherwise 0.
        visible_bwd: 1 where a pixel of frame i+1 is visible in frame i, otherwise 0.

    Shape:
        flows: ``[T-1, 2, H, W]``; visibilities: ``[T-1, 1, H, W]``, in [0, 1].
    """

    flow_fwd: Tensor
    flow_bwd: Tensor
    visible_fwd: Tensor
    visible_bwd: Tensor

    @classmethod
    def unoccluded(cls, forward: Tensor, backward: Tensor) -> FlowPairs:
        """Make pairs in which only the pixels that leave the frame are hidden."""
        return cls(forward, backward, inside(forward), inside(backward))

    @classmethod
    def still(cls, visible: Tensor) -> FlowPairs:
        """Make pairs with zero flow, given the pixels that are visible in both frames of each pair."""
        flow = torch.zeros_like(visible).expand(-1, 2, -1, -1)
        return cls(flow, flow, visible, visible)

    def __len__(self) -> int:
        return self.flow_fwd.shape[0]

    def resized(self, size: tuple[int, int]) -> FlowPairs:
        return FlowPairs(
            resize_flow(self.flow_fwd, size),
            resize_flow(self.flow_bwd, size),
            resized(self.visible_fwd, size),
            resized(self.visible_bwd, size),
        )

    def cut(self, is_cut: Tensor) -> FlowPairs:
        """Mark the pairs that span a cut as fully occluded, given a boolean for each pair."""
        kept = (~is_cut).to(self.visible_fwd).view(-1, 1, 1, 1)
        return FlowPairs(
            self.flow_fwd, self.flow_bwd, kept * self.visible_fwd, kept * self.visible_bwd
        )

    def shots(self) -> Tensor:
        """Return the shot index of each frame, ``[T]``. A fully occluded pair is treated as a cut."""
        return torch.nn.functional.pad((self.visible_fwd.amax((1, 2, 3)) == 0).cumsum(0), (1, 0))

    def directions(self) -> tuple[tuple[Tensor, Tensor, slice, slice], ...]:
        """Return for each direction its flow, its visibility, and the slices that select its source and target frames."""
        earlier = slice(None, -1)
        later = slice(1, None)
        return (
            (self.flow_fwd, self.visible_fwd, earlier, later),
            (self.flow_bwd, self.visible_bwd, later, earlier),
        )


def estimate_pairs(frames: Tensor, estimator: EstimateFlow) -> FlowPairs:
    """Estimate the flow between neighbours, in both directions.

    The flows are differentiable in ``frames`` if the estimator is.

    Shape:
        ``frames``: ``[T, 3, H, W]``, T >= 1. A single frame has no pairs.
    """
    if len(frames) < 2:
        return FlowPairs.still(frames.new_zeros(0, 1, *frames.shape[2:]))
    if isinstance(estimator, EstimatesNeighbours):
        forward, backward = estimator.between_neighbours(frames, _PAIRS_PER_BATCH)
    else:
        earlier, later = frames[:-1].split(_PAIRS_PER_BATCH), frames[1:].split(_PAIRS_PER_BATCH)
        forward = torch.cat(list(map(estimator, earlier, later, strict=True)))
        backward = torch.cat(list(map(estimator, later, earlier, strict=True)))
    return FlowPairs(
        forward, backward, 1 - occlusion(forward, backward), 1 - occlusion(backward, forward)
    )
