"""Interpolate the frames between sampled keyframes, by warping both neighbours along the optical flow and mixing them."""

from collections.abc import Collection, Iterator, Sequence
from itertools import pairwise

import torch
from torch import Tensor

from soundini.method.filters import blurred
from soundini.method.flow import FlowEstimator, FlowPairs, estimate_pairs
from soundini.method.warp import inside, warp
from soundini.models.flow.smoothing import smooth_flow

_UNCOVERED_WEIGHT = 1e-3
"""Weight of a warped keyframe where it has no data. It only matters where the other keyframe has none either."""
_MAX_DETAIL_GAIN = 1.5
"""Maximum gain on detail after a cross-fade. An even mix of two unrelated images needs √2."""
_FEATHER = 0.02
"""Width over which one keyframe takes over where the other ends, as a share of the longer side."""
_DETAIL_BLURS = (0.005, 0.02)
"""Standard deviations of the blurs that separate two bands of fine detail, in the same unit."""


def frames_between(
    keyframes: Tensor,
    rows: Sequence[int],
    onsets: Collection[int],
    motion: FlowPairs,
    flow: FlowEstimator,
) -> Iterator[tuple[int, Tensor]]:
    """Yield the index and the image ``[3, H, W]`` of each frame that is not a keyframe.

    Args:
        keyframes: ``[K, 4, H, W]``: the colour, and 1 where it was sampled.
        rows: the index of each keyframe among all frames.
        onsets: the keyframes that must not show early. The frames before an onset are warped from the earlier keyframe alone.
        motion: the flow between all frames.
        flow: estimates the motion between keyframes that ``motion`` does not explain.
    """
    layers, count = keyframes.split(1), len(motion) + 1
    contrasts = torch.stack([*map(_contrast, _detail_bands(keyframes[:, :3]))])
    for k, (start, end) in enumerate(pairwise([*rows, count])):
        to_start = _chain_flows(motion, min(end, count - 1), start)
        if end in (start + 1, count) or end in onsets:
            for i in range(start + 1, end):
                yield i, warp(layers[k], to_start[i], "bicubic")[0, :3]
            continue
        to_end = _chain_flows(motion, start, end)
        residual = _residual_flow(layers[k], layers[k + 1], to_start[end], flow)
        for i in range(start + 1, end):
            share = (i - start) / (end - start)
            earlier, earlier_weight = _warp_keyframe(layers[k], to_start[i] + share * residual)
            later, later_weight = _warp_keyframe(layers[k + 1], to_end[i] - (1 - share) * residual)
            weight = share * later_weight / (share * later_weight + (1 - share) * earlier_weight)
            wanted = contrasts[:, k].lerp(contrasts[:, k + 1], share)
            yield i, _restore_detail(torch.lerp(earlier, later, weight), wanted)[0]


def keyframe_pairs(pairs: FlowPairs, rows: Sequence[int]) -> FlowPairs:
    """Chain the flow between all frames into the flow between the keyframes in some rows."""
    forward = [_chain_flows(pairs, a, b)[a] for a, b in pairwise(rows)]
    backward = [_chain_flows(pairs, b, a)[b] for a, b in pairwise(rows)]
    empty = pairs.flow_fwd[:0]
    return FlowPairs.unoccluded(torch.cat([empty, *forward]), torch.cat([empty, *backward]))


def _chain_flows(pairs: FlowPairs, start: int, end: int) -> dict[int, Tensor]:
    """Return the flow ``[1, 2, H, W]`` to the frame ``end`` from each frame between it and ``start``, in either direction."""
    total = pairs.flow_fwd.new_zeros(1, *pairs.flow_fwd.shape[1:])
    flows = {end: total}
    for i in range(end - 1, start - 1, -1) if start < end else range(end + 1, start + 1):
        step = (pairs.flow_fwd[i] if start < end else pairs.flow_bwd[i - 1])[None]
        total = flows[i] = step + warp(total, step)
    return flows


def _residual_flow(earlier: Tensor, later: Tensor, expected: Tensor, flow: FlowEstimator) -> Tensor:
    """Return the flow from a keyframe to the one before that ``expected`` does not explain. An empty keyframe has none."""
    pairs = estimate_pairs(torch.cat([later, warp(earlier, expected)])[:, :3], flow)
    residual = smooth_flow(pairs.flow_fwd, later[:, :3], pairs.visible_fwd * later[:, 3:])
    return residual * torch.minimum(earlier[:, 3:].max(), later[:, 3:].max())


def _warp_keyframe(layer: Tensor, flow: Tensor) -> tuple[Tensor, Tensor]:
    """Return the warped colours, and a weight that falls softly to nothing where they end."""
    colours, cover = warp(layer, flow, "bicubic").split(3, 1)
    cover = cover.clamp(0, 1) * inside(flow)
    return colours, cover * blurred(cover, _FEATHER * max(flow.shape[-2:])) ** 4 + _UNCOVERED_WEIGHT


def _restore_detail(colours: Tensor, contrasts: Tensor) -> Tensor:
    """Restore the fine detail that a cross-fade averages away, up to the contrast that each band has in the keyframes."""
    for wanted, band in zip(contrasts, _detail_bands(colours), strict=True):
        colours = colours + band * ((wanted / _contrast(band)).clamp(1, _MAX_DETAIL_GAIN) - 1)
    return colours


def _detail_bands(images: Tensor) -> Iterator[Tensor]:
    for width in _DETAIL_BLURS:
        smooth = blurred(images, width * max(images.shape[-2:]))
        yield images - smooth
        images = smooth


def _contrast(band: Tensor) -> Tensor:
    return band.std((2, 3), keepdim=True) + 1e-3
