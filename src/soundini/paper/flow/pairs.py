"""Flows between neighbouring frames, and averages and noise along them."""

from collections.abc import Callable, Sequence
from dataclasses import dataclass

import torch
from torch import Tensor

from soundini.paper.flow.protocol import EstimatesNeighbours
from soundini.paper.flow.warp import inside, occlusion, resize_flow, warp
from soundini.paper.geometry import resized

EstimateFlow = Callable[[Tensor, Tensor], Tensor]

_BATCH_SIZE = 4
"""Pairs of frames."""
_LEAST_WEIGHT = 0.01
"""Total weight below which an average fades to 0."""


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
        return cls(forward, backward, inside(forward), inside(backward))

    @classmethod
    def still(cls, visible: Tensor) -> FlowPairs:
        """Make pairs between which nothing moves, given what is visible in both frames of each."""
        flow = torch.zeros_like(visible).expand(-1, 2, -1, -1)
        return cls(flow, flow, visible, visible)

    def __len__(self) -> int:
        return self.flow_fwd.shape[0]

    def window(self, start: int, stop: int) -> FlowPairs:
        """Return the pairs among frames ``start`` to ``stop - 1``."""
        pairs = slice(start, max(stop - 1, start))
        return FlowPairs(*(field[pairs] for field in self._fields()))

    def followed_by(self, later: FlowPairs) -> FlowPairs:
        fields = zip(self._fields(), later._fields(), strict=True)
        return FlowPairs(*(torch.cat(both) for both in fields))

    def to(
        self, device: torch.device | str | None = None, dtype: torch.dtype | None = None
    ) -> FlowPairs:
        return FlowPairs(*(field.to(device=device, dtype=dtype) for field in self._fields()))

    def resized(self, size: tuple[int, int]) -> FlowPairs:
        return FlowPairs(
            resize_flow(self.flow_fwd, size),
            resize_flow(self.flow_bwd, size),
            resized(self.visible_fwd, size),
            resized(self.visible_bwd, size),
        )

    def cut(self, is_cut: Tensor) -> FlowPairs:
        """Hide the frames of some pairs from each other, given a boolean for each pair."""
        kept = (~is_cut).to(self.visible_fwd).view(-1, 1, 1, 1)
        return FlowPairs(
            self.flow_fwd, self.flow_bwd, kept * self.visible_fwd, kept * self.visible_bwd
        )

    def shots(self) -> Tensor:
        """Count for each frame the cuts before it, across which nothing is visible, ``[T]``."""
        return torch.nn.functional.pad((self.visible_fwd.amax((1, 2, 3)) == 0).cumsum(0), (1, 0))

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


def average_along(
    x: Tensor, pairs: FlowPairs, weights: Tensor, valid: Tensor | None = None, norm: int = 1
) -> Tensor:
    """Average frames along the flow, without occluded points. Each frame is warped only once, so it stays sharp.

    Args:
        weights: row i holds the weight of each frame in the average for frame i, on the CPU.
        valid: where a frame may be used for other frames; by default everywhere.
        norm: 1 gives the mean, and 2 keeps the variance of independent values.

    Shape:
        ``x`` and the result: ``[T, C, H, W]`` with ``T = len(pairs) + 1``; ``weights``: ``[T, T]``; ``valid``: ``[T, 1, H, W]``.
    """
    reach = max(weights.nonzero().diff().abs().flatten().tolist(), default=0)
    own = weights.diagonal().to(x).view(-1, 1, 1, 1) * torch.ones_like(x[:, :1])
    total, mass = own * x, own**norm
    given = x if valid is None else torch.cat([x, valid], 1)
    for sign, (flow, visible, source, target) in zip((1, -1), pairs.directions(), strict=True):
        steps = torch.cat([flow, visible], 1)
        for distance in range(1, reach + 1):
            if distance > 1:  # follow each path for one more frame
                steps, flow = steps[target], flow[source]
                step, seen = warp(steps, flow).split(2, 1)
                flow, visible = flow + step, visible[source] * seen
            here, there = (slice(None, -distance), slice(distance, None))[::sign]
            shares = weights.diagonal(sign * distance)
            if not shares.any():
                continue
            rows = slice(None) if shares.all() else shares.nonzero().flatten().tolist()
            moved = warp(given[there][rows], flow[rows])
            weight = visible[rows] * shares[rows].to(x).view(-1, 1, 1, 1)
            if valid is not None:
                moved, weight = moved[:, :-1], weight * moved[:, -1:]
            total[here][rows] += weight * moved
            mass[here][rows] += weight**norm
    return total / (mass ** (1 / norm)).clamp_min(_LEAST_WEIGHT)


def carry_noise(
    noise: Tensor, fresh: Tensor, pairs: FlowPairs, correlations: Sequence[float] | None = None
) -> Tensor:
    """Carry the first frame's noise along the flow, and fill what comes into view from ``fresh``, independent noise.

    Noise moves to the nearest pixel, because interpolation would lower its variance. The remainder is added to the next move,
    so slow motion is not rounded away. Where the flow stretches the picture, a value is used only once: a prior takes repeated
    ones for streaks.

    Args:
        correlations: of the noise within each pair; 1 by default. Below 1, fresh noise is mixed in.

    Shape:
        ``noise``, ``fresh``: ``[T, 3, H, W]``; returns the same.
    """
    height, width = noise.shape[-2:]
    places = torch.arange(height * width, device=noise.device)
    carried = [noise[:1]]
    remainder = torch.zeros_like(pairs.flow_bwd[:1])
    for i, kept in enumerate(correlations or [1.0] * (len(noise) - 1)):
        flow = pairs.flow_bwd[i : i + 1].nan_to_num()
        move = flow + warp(remainder, flow, "nearest")
        is_visible = pairs.visible_bwd[i] > 0.5
        remainder = (move - move.round()) * is_visible
        right, down = move[0].round().long().flatten(1)
        rows = (places // width + down).clamp(0, height - 1)
        origins = rows * width + (places % width + right).clamp(0, width - 1)
        nobody = torch.full_like(places, height * width).float()
        takers = torch.where(is_visible.flatten(), places.float(), nobody)
        is_first = nobody.scatter_reduce(0, origins, takers, "amin")[origins] == places
        moved = carried[-1].flatten(2)[..., origins].unflatten(2, (height, width))
        renewed = kept * moved + (1 - kept**2) ** 0.5 * fresh[i + 1]
        carried.append(torch.where(is_first.view(height, width), renewed, fresh[i + 1]))
    return torch.cat(carried)
