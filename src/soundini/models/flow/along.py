"""Average frames and carry noise along a flow."""

from collections.abc import Sequence

import torch
from torch import Tensor

from soundini.method.flow import FlowPairs
from soundini.method.warp import warp

_LEAST_WEIGHT = 0.01
"""Total weight below which an average fades to 0."""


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
