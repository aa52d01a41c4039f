"""Smooth an optical flow, so that a sampled image can be warped along it without tearing."""

import torch
import torch.nn.functional as F
from torch import Tensor

from soundini.method.filters import blurred
from soundini.method.flow import FlowPairs

_SMOOTHING_SIGMA = 0.07
"""Deviation of the Gaussian over which flow is averaged, as a fraction of the longer side."""
_FULL_CONTRAST = 0.03
"""Local contrast from which a pixel's flow is fully trusted."""
_MEAN_WEIGHT = 0.02
"""Weight of a frame's mean flow, which fills large areas without texture."""


def smooth_flow(flow: Tensor, frames: Tensor, weight: Tensor) -> Tensor:
    """Average a flow over the textured pixels of its first frames, each counting by its weight.

    A blank sky has no flow of its first_frames, and takes that of the rest.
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
    """Return the smooth flow of a masked region, continued behind whatever passes in front of it."""
    if not len(pairs):
        return pairs
    forward, backward = (
        smooth_flow(flow, frames[first_frames], visible * mask[first_frames])
        for flow, visible, first_frames, _ in pairs.directions()
    )
    return FlowPairs.unoccluded(forward, backward)
