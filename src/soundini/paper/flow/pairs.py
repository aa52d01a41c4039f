"""Flows between neighbouring frames, and averages and errors along them."""

from collections.abc import Callable
from dataclasses import dataclass

import torch
from torch import Tensor

from soundini.paper.flow.protocol import EstimatesNeighbours
from soundini.paper.flow.warp import occlusion, resize_flow, warp
from soundini.paper.geometry import resized

EstimateFlow = Callable[[Tensor, Tensor], Tensor]

_BATCH_SIZE = 4
"""Pairs of frames."""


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
    def still(cls, visible: Tensor) -> "FlowPairs":
        """Make pairs between which nothing moves, given what is visible in both frames of each."""
        flow = torch.zeros_like(visible).expand(-1, 2, -1, -1)
        return cls(flow, flow, visible, visible)

    def __len__(self) -> int:
        return self.flow_fwd.shape[0]

    def window(self, start: int, stop: int) -> "FlowPairs":
        """Return the pairs among frames ``start`` to ``stop - 1``."""
        pairs = slice(start, max(stop - 1, start))
        return FlowPairs(*(field[pairs] for field in self._fields()))

    def followed_by(self, later: "FlowPairs") -> "FlowPairs":
        fields = zip(self._fields(), later._fields(), strict=True)
        return FlowPairs(*(torch.cat(both) for both in fields))

    def to(
        self, device: torch.device | str | None = None, dtype: torch.dtype | None = None
    ) -> "FlowPairs":
        return FlowPairs(*(field.to(device=device, dtype=dtype) for field in self._fields()))

    def resized(self, size: tuple[int, int]) -> "FlowPairs":
        return FlowPairs(
            resize_flow(self.flow_fwd, size),
            resize_flow(self.flow_bwd, size),
            resized(self.visible_fwd, size),
            resized(self.visible_bwd, size),
        )

    def directions(self) -> tuple[tuple[Tensor, Tensor, slice, slice], ...]:
        """Return (flow, visibility, source, target) for both directions."""
        earlier = slice(None, -1)
        later = slice(1, None)
        return (
            (self.flow_fwd, self.visible_fwd, earlier, later),
            (self.flow_bwd, self.visible_bwd, later, earlier),
        )

    def _fields(self) -> tuple[Tensor, Tensor, Tensor, Tensor]:
        return self.flow_fwd, self.flow_bwd, self.visible_fwd, self.visible_bwd


def estimate_pairs(frames: Tensor, estimator: EstimateFlow) -> FlowPairs:
    """Estimate the flow between neighbours, in both directions.

    The flows are differentiable in ``frames`` if the estimator is.

    Shape:
        ``frames``: ``[T, 3, H, W]``, T >= 1. A single frame has no pairs.
    """
    earlier = frames[:-1]
    later = frames[1:]
    if isinstance(estimator, EstimatesNeighbours) and len(earlier):
        flow_fwd, flow_bwd = estimator.between_neighbours(frames, _BATCH_SIZE)
    else:
        flow_fwd = _estimate(earlier, later, estimator)
        flow_bwd = _estimate(later, earlier, estimator)
    return FlowPairs(
        flow_fwd,
        flow_bwd,
        1 - occlusion(flow_fwd, flow_bwd),
        1 - occlusion(flow_bwd, flow_fwd),
    )


def _estimate(source: Tensor, target: Tensor, estimator: EstimateFlow) -> Tensor:
    if source.shape[0] == 0:
        return source.new_zeros(0, 2, *source.shape[-2:])
    batches = zip(source.split(_BATCH_SIZE), target.split(_BATCH_SIZE), strict=True)
    return torch.cat([estimator(a, b) for a, b in batches])


def smooth_along(x: Tensor, pairs: FlowPairs, rounds: int = 1) -> Tensor:
    """Average every frame with its warped neighbours.

    Occluded points are left out. One round gives a frame and each visible neighbour the same weight. ``r`` rounds reach ``r``
    frames in both directions. Their weights are close to a Gaussian with a standard deviation of sqrt(2 r / 3) frames.

    Shape:
        ``x``: ``[T, C, H, W]`` with ``T = len(pairs) + 1``; returns the same shape.
    """
    for _ in range(rounds):
        total = x.clone()
        weight = torch.ones_like(x[:, :1])
        for flow, visible, source, target in pairs.directions():
            total[source] += visible * warp(x[target], flow)
            weight[source] += visible
        x = total / weight
    return x


def warp_error(
    frames: Tensor,
    pairs: FlowPairs,
    mask: Tensor | None = None,
    effect: FlowPairs | None = None,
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
        effect: flow of an effect that does not move with the scene. For each pixel, the motion with the smaller error counts, if
            it is visible along both.

    Shape:
        ``frames``: ``[T, 3, H, W]``; ``mask``: ``[T, 1, H, W]``; returns ``[T-1]``, 0 for pairs without visible pixels.
    """

    def difference(flow: Tensor, source: slice, target: slice) -> Tensor:
        return (warp(frames[target], flow) - frames[source]).abs().mean(dim=1, keepdim=True)

    def one_direction(direction: int) -> tuple[Tensor, Tensor]:
        flow, _, source, target = pairs.directions()[direction]
        error = difference(flow, source, target)
        weight = _weights(pairs, mask)[direction]
        if effect is not None:
            effect_flow, visible, *_ = effect.directions()[direction]
            smaller = torch.minimum(error, difference(effect_flow, source, target))
            error = torch.where(visible > 0.5, smaller, error)
        area = weight.sum(dim=(1, 2, 3))
        # torch.where, because the error of an occluded pixel may be infinite or NaN
        total = torch.where(weight > 0, error * weight, 0).sum(dim=(1, 2, 3))
        return total / torch.where(area > 0, area, 1), (area > 0).to(error.dtype)

    mean_fwd, is_visible_fwd = one_direction(0)
    mean_bwd, is_visible_bwd = one_direction(1)
    return (mean_fwd + mean_bwd) / (is_visible_fwd + is_visible_bwd).clamp(min=1)


def visible_share(pairs: FlowPairs, mask: Tensor | None = None) -> Tensor:
    """Compute the fraction of pixels that :func:`warp_error` uses, ``[T-1]``."""
    weight_fwd, weight_bwd = _weights(pairs, mask)
    if mask is None:
        return (weight_fwd + weight_bwd).mean(dim=(1, 2, 3)) / 2
    area = (mask[:-1] + mask[1:]).sum(dim=(1, 2, 3))
    return (weight_fwd + weight_bwd).sum(dim=(1, 2, 3)) / area.clamp(min=1e-6)


def _weights(pairs: FlowPairs, mask: Tensor | None) -> list[Tensor]:
    return [
        visible if mask is None else visible * mask[source]
        for _, visible, source, _ in pairs.directions()
    ]


def carry_noise(noise: Tensor, fresh: Tensor, pairs: FlowPairs) -> Tensor:
    """Carry the first frame's noise along the flow, and fill what comes into view from ``fresh``, independent noise.

    Noise moves to the nearest pixel, because interpolation would lower its variance. Where the flow stretches the picture, a
    value is used only once: a prior takes repeated ones for streaks.

    Shape:
        ``noise``, ``fresh``: ``[T, 3, H, W]``; returns the same.
    """
    height, width = noise.shape[-2:]
    places = torch.arange(height * width, device=noise.device)
    carried = [noise[:1]]
    for i in range(len(noise) - 1):
        right, down = pairs.flow_bwd[i].round().long().flatten(1)
        rows = (places // width + down).clamp(0, height - 1)
        origins = rows * width + (places % width + right).clamp(0, width - 1)
        nobody = torch.full_like(places, height * width).float()
        takers = torch.where(pairs.visible_bwd[i].flatten() > 0.5, places.float(), nobody)
        is_first = nobody.scatter_reduce(0, origins, takers, "amin")[origins] == places
        moved = carried[-1].flatten(2)[..., origins].unflatten(2, (height, width))
        carried.append(torch.where(is_first.view(height, width), moved, fresh[i + 1 : i + 2]))
    return torch.cat(carried)
