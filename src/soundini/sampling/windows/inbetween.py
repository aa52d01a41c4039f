"""Make the frames between sampled keyframes."""

from collections.abc import Collection, Iterator, Sequence
from functools import reduce
from itertools import islice, pairwise

import torch
from torch import Tensor

from soundini.method.filters import blurred
from soundini.method.flow import FlowEstimator, FlowPairs, estimate_pairs
from soundini.method.warp import inside, warp
from soundini.models.flow.smoothing import smooth_flow

_UNCOVERED = 1e-3
"""Weight of a keyframe where it shows nothing. It only counts where the other shows nothing either."""
_RESTORED = 1.5
"""Largest gain on the detail of a mix. That of two unrelated pictures needs the root of 2."""
_HANDOVER = 0.02
"""Width over which one keyframe takes over where the other ends, as a fraction of the longer side."""
_BANDS = (0.005, 0.02, 0.1)
"""Deviations of the blurs between bands of detail, in the same unit."""


def morph_layers(
    keyframes: Tensor,
    rows: Sequence[int],
    sudden: Collection[int],
    motion: FlowPairs,
    flow: FlowEstimator,
) -> Iterator[tuple[int, Tensor]]:
    """Yield the row and the layer of each frame that is no keyframe.

    Args:
        keyframes: ``[K, 5, H, W]``: the premultiplied colour, the gain or the alpha, and the cover.
    """
    layers, count = keyframes.split(1), len(motion) + 1
    contrasts = torch.stack([*map(contrast_of, islice(bands_of(keyframes[:, :3]), 2))])
    for k, (start, end) in enumerate(zip(rows, [*rows[1:], count], strict=True)):
        morph = None
        backs = paths(motion, min(end, count - 1), start)
        aheads = paths(motion, start, min(end, count - 1))
        if start + 1 < end < count and end not in sudden:
            morph = _morph(layers[k], layers[k + 1], backs[end], flow)
        for i in range(start + 1, end):
            back = backs[i]
            if morph is None:
                layer = _warped(layers[k], back)
            else:
                share = (i - start) / (end - start)
                earlier, was_there = _carried(layers[k], back + share * morph)
                ahead = aheads[i] - (1 - share) * morph
                later, is_there = _carried(layers[k + 1], ahead)
                weight = share * is_there / (share * is_there + (1 - share) * was_there)
                layer = torch.lerp(earlier, later, weight)
                layer[:, :3] = _restored(
                    layer[:, :3], contrasts[:, k].lerp(contrasts[:, k + 1], share)
                )
            yield i, layer


def _morph(earlier: Tensor, later: Tensor, back: Tensor, flow: FlowEstimator) -> Tensor:
    """Return the residual flow from one layer to the one before, beyond ``back``. An empty layer has none."""
    pairs = estimate_pairs(torch.cat([later, warp(earlier, back)])[:, :3], flow)
    residual = smooth_flow(pairs.flow_fwd, later[:, :3], pairs.visible_fwd * later[:, 4:])
    return residual * torch.minimum(earlier[:, 4:].max(), later[:, 4:].max())


def _restored(colours: Tensor, contrasts: Tensor) -> Tensor:
    """Restore the fine detail that a cross-fade averages away, up to the contrast that each band has in the keyframes."""
    for wanted, band in zip(contrasts, bands_of(colours), strict=False):
        colours = colours + band * ((wanted / contrast_of(band)).clamp(1, _RESTORED) - 1)
    return colours


def _warped(layer: Tensor, flow: Tensor) -> Tensor:
    moved = warp(layer, flow, "bicubic")
    moved[:, 3:].clamp_(0, 1)
    return moved


def _carried(layer: Tensor, flow: Tensor) -> tuple[Tensor, Tensor]:
    """Warp a layer, and return it with a weight that falls softly to nothing where it ends."""
    moved = _warped(layer, flow)
    cover = moved[:, 4:] * inside(flow)
    return moved, cover * blurred(cover, _HANDOVER * max(flow.shape[-2:])) ** 4 + _UNCOVERED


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
    each = (
        FlowPairs.unoccluded(path(pairs, a, b), path(pairs, b, a)) for a, b in pairwise(keyframes)
    )
    return reduce(FlowPairs.followed_by, each, pairs.window(0, 1))


def bands_of(layers: Tensor) -> Iterator[Tensor]:
    """Split layers into bands that add up to them: the finest detail first, and their broad colours last."""
    for width in _BANDS:
        smooth = blurred(layers, width * max(layers.shape[-2:]))
        yield layers - smooth
        layers = smooth
    yield layers


def contrast_of(band: Tensor) -> Tensor:
    return band.std((2, 3), keepdim=True) + 1e-3
