"""Smooth a flow, so that a picture can be carried along it without tearing."""

import torch
import torch.nn.functional as F
from torch import Tensor

from soundini.method.filters import blurred
from soundini.method.flow import FlowPairs

STIFFNESS = 0.07
"""Deviation of the Gaussian over which flow is averaged, as a fraction of the longer side."""
TEXTURED = 0.03
"""Local contrast from which a picture tells its motion."""
_MEAN_WEIGHT = 0.02
"""Weight of a frame's mean flow, which fills large areas without texture."""


def smooth_flow(flow: Tensor, frames: Tensor, weight: Tensor) -> Tensor:
    """Average a flow over the textured pixels of its first frames, each counting by its weight.

    A blank sky has no flow of its own, and takes that of the rest.
    """
    contrast = (frames - F.avg_pool2d(frames, 5, 1, 2, count_include_pad=False)).abs()
    weight = (weight + 0.01) * (contrast.mean(1, keepdim=True) / TEXTURED).clamp(1e-2, 1).square()
    known = torch.cat([flow * weight, weight], 1)
    spread = blurred(known, STIFFNESS * max(flow.shape[-2:]))
    spread = spread + _MEAN_WEIGHT * known.mean((2, 3), keepdim=True)
    return spread[:, :2] / spread[:, 2:]


def region_motion(pairs: FlowPairs, frames: Tensor, mask: Tensor) -> FlowPairs:
    """Return the smooth motion of a region. It goes on behind whatever passes in front."""
    if not len(pairs):
        return pairs
    forward, backward = (
        smooth_flow(flow, frames[own], visible * mask[own])
        for flow, visible, own, _ in pairs.directions()
    )
    return FlowPairs.unoccluded(forward, backward)
