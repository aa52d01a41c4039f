"""Average frames along their optical flow, and carry noise along it. Both keep the sampled frames of a video from flickering."""

from collections.abc import Sequence

import torch
from torch import Tensor

from soundini.method.flow import FlowPairs
from soundini.method.warp import warp

_MIN_WEIGHT = 0.01
"""Minimum divisor of the weighted average. Where the total weight is lower, the average fades to 0."""


def average_along(
    x: Tensor, pairs: FlowPairs, weights: Tensor, valid: Tensor | None = None, norm: int = 1
) -> Tensor:
    """Average frames along the flow, without occluded points. Each frame is warped only once, so it stays sharp.

    Args:
        weights: row i holds the weight of each frame in the average for frame i, on the CPU.
        valid: where a frame may be used for other frames; by default everywhere.
        norm: the p-norm of the weights to divide by. 1 gives the mean, and 2 preserves the variance of independent values.

    Shape:
        ``x`` and the result: ``[T, C, H, W]`` with ``T = len(pairs) + 1``; ``weights``: ``[T, T]``; ``valid``: ``[T, 1, H, W]``.
    """
    radius = max(weights.nonzero().diff().abs().flatten().tolist(), default=0)
    own_weight = weights.diagonal().to(x).view(-1, 1, 1, 1) * torch.ones_like(x[:, :1])
    total, total_weight = own_weight * x, own_weight**norm
    values = x if valid is None else torch.cat([x, valid], 1)
    for sign, (flow, visible, source, target) in zip((1, -1), pairs.directions(), strict=True):
        steps = torch.cat([flow, visible], 1)
        for distance in range(1, radius + 1):
            if distance > 1:  # follow each path for one more frame
                steps, flow = steps[target], flow[source]
                step, is_step_visible = warp(steps, flow).split(2, 1)
                flow, visible = flow + step, visible[source] * is_step_visible
            targets, sources = (slice(None, -distance), slice(distance, None))[::sign]
            factors = weights.diagonal(sign * distance)
            if not factors.any():
                continue
            rows = slice(None) if factors.all() else factors.nonzero().flatten().tolist()
            warped = warp(values[sources][rows], flow[rows])
            weight = visible[rows] * factors[rows].to(x).view(-1, 1, 1, 1)
            if valid is not None:
                warped, weight = warped[:, :-1], weight * warped[:, -1:]
            total[targets][rows] += weight * warped
            total_weight[targets][rows] += weight**norm
    return total / (total_weight ** (1 / norm)).clamp_min(_MIN_WEIGHT)


def carry_noise(
    noise: Tensor, fresh: Tensor, pairs: FlowPairs, correlations: Sequence[float] | None = None
) -> Tensor:
    """Carry the first frame's noise along the flow, and fill newly visible pixels from the independent noise ``fresh``.

    Noise moves to the nearest pixel, because interpolation would lower its variance. The remainder is added to the next move,
    so slow motion is not rounded away. Where the flow stretches the frame, a value is used only once, because a diffusion
    model would turn repeated values into streaks.

    Args:
        correlations: the noise's correlation in each pair of adjacent frames; 1 by default. Below 1, fresh noise is mixed in.

    Shape:
        ``noise``, ``fresh``: ``[T, 3, H, W]``; returns the same.
    """
    height, width = noise.shape[-2:]
    pixel_index = torch.arange(height * width, device=noise.device)
    carried = [noise[:1]]
    remainder = torch.zeros_like(pairs.flow_bwd[:1])
    for i, correlation in enumerate(correlations or [1.0] * (len(noise) - 1)):
        flow = pairs.flow_bwd[i : i + 1].nan_to_num()
        move = flow + warp(remainder, flow, "nearest")
        is_visible = pairs.visible_bwd[i] > 0.5
        remainder = (move - move.round()) * is_visible
        right, down = move[0].round().long().flatten(1)
        rows = (pixel_index // width + down).clamp(0, height - 1)
        origins = rows * width + (pixel_index % width + right).clamp(0, width - 1)
        # Of all pixels that would take the same value, only the first gets it.
        unused = torch.full_like(pixel_index, height * width).float()
        claims = torch.where(is_visible.flatten(), pixel_index.float(), unused)
        is_first = unused.scatter_reduce(0, origins, claims, "amin")[origins] == pixel_index
        warped = carried[-1].flatten(2)[..., origins].unflatten(2, (height, width))
        renewed = correlation * warped + (1 - correlation**2) ** 0.5 * fresh[i + 1]
        carried.append(torch.where(is_first.view(height, width), renewed, fresh[i + 1]))
    return torch.cat(carried)
