"""Smooth an optical flow, so that a generated image can be warped along it without tearing."""

import torch
import torch.nn.functional as F
from torch import Tensor

from soundini.method.filters import blurred
from soundini.method.flow import FlowPairs

_SMOOTHING_SIGMA = 0.07
"""Sigma of the Gaussian that smooths the flow, as a fraction of the longer side."""
_FULL_CONTRAST = 0.03
"""A pixel's flow gets full weight if its local contrast reaches this value."""
_MEAN_WEIGHT = 0.02
"""Weight of a frame's mean flow, which fills large areas without texture."""


def smooth_flow(flow: Tensor, frames: Tensor, weight: Tensor) -> Tensor:
    """Blur a flow, weighting each pixel by ``weight`` and by the local contrast of ``frames``, where the flow starts.

    An area without texture, such as a clear sky, has no reliable flow, so it gets the flow of its surroundings.
    """
    contrast = (frames - F.avg_pool2d(frames, 5, 1, 2, count_include_pad=False)).abs()
    weight = (weight + 0.01) * (contrast.mean(1, keepdim=True) / _FULL_CONTRAST).clamp(
        1e-2, 1
    ).square()
    weighted = torch.cat([flow * weight, weight], 1)
    spread = blurred(weighted, _SMOOTHING_SIGMA * max(flow.shape[-2:]))
    spread = spread + _MEAN_WEIGHT * weighted.mean((2, 3), keepdim=True)
    return spread[:, :2] / spread[:, 2:]


def region_motion(pairs: FlowPairs, frames: Tensor, mask: Tensor) -> FlowPairs:
    """Return the smooth flow of a masked region, extrapolated behind objects that occlude it."""
    if not len(pairs):
        return pairs
    forward, backward = (
        smooth_flow(flow, frames[source], visible * mask[source])
        for flow, visible, source, _ in pairs.directions()
    )
    return FlowPairs.unoccluded(forward, backward)
