"""Measure the warp error of an edit and of its source."""

from collections.abc import Sequence

import numpy as np
import torch
from torch import Tensor

from soundini.base.boxes import Box
from soundini.events import TemporalFigures
from soundini.paper.flow.dis import DISFlow
from soundini.paper.flow.pairs import FlowPairs, estimate_pairs, visible_share, warp_error
from soundini.paper.geometry import mask_to_model, to_model
from soundini.sampling.windows.store import WarpSums


def warp_sums(
    source: Tensor,
    edited: Tensor,
    pairs: FlowPairs,
    mask: Tensor,
    effect: FlowPairs | None = None,
) -> WarpSums:
    """Measure neighbouring frames.

    Both videos are measured by the same flow, the source's, at the model's resolution, inside the mask and where
    nothing is occluded. Where the effect moves by itself, a pixel of the edit counts by the motion that it fits better.

    Shape:
        ``source``, ``edited``: ``[T, 3, H, W]``; ``mask``: ``[T, 1, H, W]``; ``pairs``: of ``T - 1`` pairs.
    """
    if len(source) < 2:
        return WarpSums()
    seen = visible_share(pairs, mask) > 0
    return WarpSums(
        float(warp_error(source, pairs, mask)[seen].sum()),
        float(warp_error(edited, pairs, mask, effect)[seen].sum()),
        int(torch.count_nonzero(seen)),
    )


def measure_frames(
    sources: Sequence[np.ndarray], edits: Sequence[np.ndarray], masks: Sequence[np.ndarray]
) -> TemporalFigures | None:
    """Measure small native frames, see :func:`warp_sums`."""
    height, width = masks[0].shape
    whole = Box(0, 0, width, height), (height, width)
    source = to_model(sources, *whole)
    pairs = estimate_pairs(source, DISFlow())
    return warp_sums(source, to_model(edits, *whole), pairs, mask_to_model(masks, *whole)).figures()
