"""Finish a drawing by sampling from a low noise level. Only the smooth part of the change is kept."""

from collections.abc import Sequence
from dataclasses import dataclass, replace
from typing import Self

import cv2
import numpy as np
import torch
from torch import Tensor

from soundini.base.boxes import Box
from soundini.config.recipe import Recipe
from soundini.drawing.draw import opacity
from soundini.paper.flow.pairs import FlowPairs
from soundini.paper.flow.warp import warp
from soundini.paper.geometry import to_model
from soundini.paper.loop.finite import check_finite
from soundini.paper.loop.window import WindowInputs
from soundini.sampling.frames import FrameSampler, FrameWindow
from soundini.sampling.windows.sampler import Renderer, WindowFrames

STRIP_COLUMNS = 256


@dataclass(frozen=True, eq=False, kw_only=True)
class FinishingSampler(FrameSampler):
    """Samples frames into which the effects were drawn, from the noise level ``sampling.draft``."""

    def planned(self, recipe: Recipe, bounds: Sequence[Box | None]) -> Self:
        start = min(recipe.sampling.draft, recipe.sampling.start)
        return super().planned(recipe.replace(sampling__start=start), bounds)

    def renderer(self, batch: WindowFrames) -> Renderer:
        return _DrawnWindow(self, batch)


class _DrawnWindow(FrameWindow):
    def _inputs(self, drawn: Sequence[np.ndarray]) -> tuple[WindowInputs, Tensor]:
        inputs, scene = super()._inputs(drawn)
        mask = inputs.mask
        if self.sampler.recipe.region.spread:  # as the drawing has
            mask = mask.amax((1, 2, 3), keepdim=True).sign().expand_as(mask)
        source = to_model(drawn, self._box, self.batch.window.size, device=mask.device)
        return replace(inputs, source=source, mask=mask), scene

    def _change(self, pictures: Tensor, keyframes: WindowInputs, inputs: WindowInputs) -> Tensor:
        rows = self.batch.window.sampled
        return carry_smoothly(pictures - keyframes.source, rows, inputs.own_pairs())

    def _paste(self, drawn: Sequence[np.ndarray], change: Tensor) -> list[np.ndarray]:
        recipe = self.sampler.recipe
        frames = self.batch.frames
        # Frames that no other window reads are changed in place, to save memory.
        pasted = [picture.copy() if recipe.window.overlap else picture for picture in drawn]
        for i, strength in enumerate(self.sampler.strength(self.batch.window).tolist()):
            if drawn[i] is not frames[i].source:
                weight = opacity(strength, frames[i].mask, recipe)
                add_smooth_change(pasted[i], change[i], weight, self._box)
        return pasted


def add_smooth_change(frame: np.ndarray, change: Tensor, weight: np.ndarray, box: Box) -> None:
    """Add the smooth part of a change to a native frame, in place. The frame keeps all its detail.

    Where the weight is 0, and outside the box, nothing changes.

    Args:
        change: what sampling added to the crop, on the scale of [-1, 1].
        weight: how much of it to add.

    Raises:
        NotFiniteError: the change is not finite.

    Shape:
        ``frame``: ``uint8 [H, W, 3]``; ``change``: ``[3, h, w]``; ``weight``: ``float32 [H, W]``.
    """
    inside = box.within(weight.shape)
    if inside is None:
        return
    rows, columns = inside
    levels = 127.5 * change.detach().permute(1, 2, 0).float().cpu().numpy()
    check_finite(levels)
    for _ in range(3):  # three means over 7x7 pixels are close to a Gaussian of 3.5 pixels
        levels = cv2.blur(levels, (7, 7), borderType=cv2.BORDER_REFLECT)
    wide = cv2.resize(levels, (box.width, len(levels)))
    wide = wide[:, columns.start - box.x : columns.stop - box.x]
    # The whole change of a 4K frame would take 100 MB.
    for left in range(0, wide.shape[1], STRIP_COLUMNS):
        strip = wide[:, left : left + STRIP_COLUMNS]
        strip = cv2.resize(strip, (strip.shape[1], box.height))
        strip = strip[rows.start - box.y : rows.stop - box.y]
        here = rows, slice(columns.start + left, columns.start + left + strip.shape[1])
        if weight[here].min() < 1:
            strip *= weight[here][..., None]
        frame[here] = cv2.add(frame[here], strip, dtype=cv2.CV_8U)


def carry_smoothly(known: Tensor, keyframes: Sequence[int], pairs: FlowPairs) -> Tensor:
    """Interpolate smooth values between keyframes, from frame to frame along the flow.

    Args:
        keyframes: indices of the keyframes, ascending from 0.
        pairs: flow between all neighbouring frames.

    Shape:
        ``known``: ``[K, C, H, W]``; returns ``[len(pairs) + 1, C, H, W]``, with ``known`` at the keyframes.
    """
    out = [*known.new_zeros(len(pairs) + 1, 1, *known.shape[1:])]
    for value, start, end in zip(known, keyframes, [*keyframes[1:], len(out)], strict=True):
        out[start] = value[None]
        for i in range(start, end - 1):
            out[i + 1] = _next(out[i], pairs.flow_bwd[i], pairs.visible_bwd[i])
    for value, start, end in zip(known[1:], keyframes, keyframes[1:], strict=False):
        later = value[None]
        for i in range(end - 1, start, -1):
            later = _next(later, pairs.flow_fwd[i], pairs.visible_fwd[i])
            out[i] = torch.lerp(out[i], later, (i - start) / (end - start))
    return torch.cat(out)


def _next(value: Tensor, flow: Tensor, visible: Tensor) -> Tensor:
    """Move values to a neighbouring frame. Where they were occluded, they stay."""
    return torch.lerp(value, warp(value, flow[None]), visible)
