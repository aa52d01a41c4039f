"""Smooth motion over several frames, along which a picture can be carried without tearing."""

from collections.abc import Sequence
from functools import reduce
from itertools import pairwise

import torch
import torch.nn.functional as F
from torch import Tensor

from soundini.paper.flow.pairs import FlowPairs
from soundini.paper.flow.warp import inside, warp
from soundini.paper.geometry import blurred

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


def region_motion(
    pairs: FlowPairs, frames: Tensor, mask: Tensor, drift: Tensor | float = 0.0
) -> FlowPairs:
    """Return the smooth motion of a region. It goes on behind whatever passes in front.

    Args:
        drift: added to the motion from each frame to the next, in pixels.
    """
    if not len(pairs):
        return pairs
    forward, backward = (
        smooth_flow(flow, frames[own], visible * mask[own])
        for flow, visible, own, _ in pairs.directions()
    )
    return _unoccluded(forward + drift, backward - drift)


def paths(pairs: FlowPairs, start: int, end: int) -> dict[int, Tensor]:
    """Chain the flows of neighbours into those to one frame, ``end``, from each frame as far as ``start``: ``[1, 2, H, W]``."""
    total = pairs.flow_fwd.new_zeros(1, *pairs.flow_fwd.shape[1:])
    found = {end: total}
    for i in range(end - 1, start - 1, -1) if start < end else range(end + 1, start + 1):
        step = (pairs.flow_fwd[i] if start < end else pairs.flow_bwd[i - 1])[None]
        total = found[i] = step + warp(total, step)
    return found


def path(pairs: FlowPairs, start: int, end: int) -> Tensor:
    return paths(pairs, start, end)[start]


def keyframe_pairs(pairs: FlowPairs, keyframes: Sequence[int]) -> FlowPairs:
    each = (_unoccluded(path(pairs, a, b), path(pairs, b, a)) for a, b in pairwise(keyframes))
    return reduce(FlowPairs.followed_by, each, pairs.window(0, 1))


def _unoccluded(forward: Tensor, backward: Tensor) -> FlowPairs:
    return FlowPairs(forward, backward, inside(forward), inside(backward))
