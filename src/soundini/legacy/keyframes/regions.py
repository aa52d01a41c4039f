"""Render a keyframe that is sampled in the box around its region, as in the paper: smoke, a figure, or all for a strong prior."""

import math
from collections.abc import Callable, Iterable
from dataclasses import dataclass, replace
from functools import cached_property

import cv2
import numpy as np
import torch
from torch import Tensor

from soundini.base.boxes import Box
from soundini.base.pixels import blur
from soundini.base.resize import fit_within
from soundini.compositing.fronts import FULL_FROM
from soundini.compositing.stream import Frame, figures_of
from soundini.hearing.looks import blazes, lies, stands
from soundini.hearing.table import Look
from soundini.kit.compose import FULL_MASK
from soundini.kit.scene import brightness_of
from soundini.legacy.keyframes.blending import Blend, Crops, Overlay, Standing
from soundini.legacy.keyframes.chain import KeyframeSampler
from soundini.legacy.keyframes.warm_start import (
    LAYOUT_NOISE,
    match_colours,
    outline,
    refill,
    warp_and_fill,
)
from soundini.paper.flow.pairs import FlowPairs, estimate_pairs
from soundini.paper.flow.smoothing import region_motion
from soundini.paper.flow.warp import inside, warp
from soundini.paper.geometry import mask_to_model, to_model
from soundini.paper.loop.paste import paste_change, sharpened
from soundini.paper.loop.stages import FULL_NOISE
from soundini.paper.loop.window import WindowInputs
from soundini.sampling.windows.coherence import warp_sums
from soundini.sampling.windows.inbetween import SampledKeyframes, inbetween, keyframe_pairs, path
from soundini.sampling.windows.sampler import Handover, Renderer, WindowFrames
from soundini.sampling.windows.store import FinishedWindow

LOUD = 0.85
"""Level from which a picture is shown as it was sampled."""
RIM = 0.16
"""Width of the rim of a region, as a fraction of its size."""
_CORE_SIDE = 160


@dataclass(frozen=True, eq=False)
class _LastKeyframe(Handover):
    """What the next entry inherits.

    Args:
        sampled: what was sampled in its box: the picture and its cover, ``[1, 4, h, w]``.
        origin: the layer of the keyframe that set the layout, ``[1, 4, h, w]``.
    """

    sampled: Tensor
    origin: Tensor
    box: Box
    blend: Blend


def core_of(mask: np.ndarray) -> np.ndarray:
    """Return 1 deep inside each spot of a region, falling to 0 at its edge and in its corners. A frame's border is no edge."""
    small = fit_within(mask, _CORE_SIDE)
    count, labels = cv2.connectedComponents((small > 0.02).view(np.uint8))
    core = np.zeros_like(small)
    for spot in (small * (labels == label) for label in range(1, count)):
        soft = blur(spot, RIM * math.sqrt(spot.sum()))
        core = np.maximum(core, 2 * soft / soft.max() - 1)
    return mask / max(mask.max(), 1e-6) * cv2.resize(core, mask.shape[::-1])


def choose_blend(chain: KeyframeSampler, frame: Frame, look: Look) -> Blend:
    """Choose how a look joins the scene, by one frame of it."""
    is_whole = frame.mask.min() > 0
    is_figure = (figures_of(frame) * frame.mask).sum() > 0.5 * frame.mask.sum()
    if is_whole or is_figure or chain.placements.region.is_object:
        tints = "tint" in chain.needs and not stands(look)
        return Overlay(tints=tints, spares_figures=bool(is_whole))
    if not stands(look):
        return Blend()
    return Standing(blazes(look), is_seeded=blazes(look) and chain.pack.denoiser.is_latent)


class RegionRenderer(Renderer):
    """Works on the box of a window at the model's resolution."""

    def __init__(
        self,
        chain: KeyframeSampler,
        batch: WindowFrames,
        choose: Callable[[KeyframeSampler, Frame, Look], Blend] = choose_blend,
    ) -> None:
        window = batch.window
        assert window.box is not None
        self._chain = chain
        self._frames = batch.frames
        self._keyframe = batch.entry
        self._window = window
        self._edited: Tensor | None = None
        self._box = window.box
        self._dynamics = chain.dynamics[window.start : window.stop]
        sources = [frame.source for frame in batch.frames]
        self._source = to_model(sources, window.box, window.size, device=chain.pack.device)
        self._mask = self._cropped(frame.mask for frame in batch.frames)
        self._size = max(1.0, float(self._mask.sum((1, 2, 3)).max().sqrt()))
        self._scene = estimate_pairs(self._source, chain.pack.flow)
        self._last = batch.inherit(_LastKeyframe)
        self._noise_level = batch.entry.noise_level
        self._look: Look = self._dynamics.look[-1]
        if self._last and self._noise_level < FULL_NOISE:
            self._blend = self._last.blend
        else:
            largest = batch.frames[int(self._mask.sum((1, 2, 3)).argmax())]
            self._blend = choose(chain, largest, self._look)
        self._anchor = self._inherited()

    def prepare(self) -> WindowInputs:
        chain, window = self._chain, self._window
        inherited = len(self._anchor)
        keys = list(window.sampled[inherited:])
        rows = self._keyframe.rows
        cover = self._cover[inherited:]
        is_heard = inherited and self._dynamics.level[0] > 0
        inputs = WindowInputs(
            indices=tuple(chain.cues.frames[rows].tolist()),
            source=self._source[keys],
            mask=cover,
            sound_embeds=chain.embeds[rows].to(cover),
            strength=torch.from_numpy(self._dynamics.level[keys]).to(cover),
            pairs=self._flow_pairs(),
            anchor=self._anchor[:, :3] if inherited else None,
            own_terms=(*chain.terms, *chain.embers(rows)),
            focus=cover if chain.is_outlined else self._core[keys],
            drafts=self._draft(),
            renewal=self._noise_level,
            anchor_embed=chain.embeds[[window.start]].to(cover) if is_heard else None,
            phrases=chain.phrases,
        )
        colours = chain.palette.colours[rows].to(cover)[..., None, None]
        return self._blend.inputs(inputs, colours, self._crops.figures[keys])

    def finish(self, x: Tensor) -> FinishedWindow:
        new = list(self._window.sampled[len(self._anchor) :])
        x = self._blend.keyframes(x.clamp(-1, 1), self._source[new])
        self._edited = self._all_frames(x)
        error = warp_sums(self._source, self._edited, self._scene, self._mask, self._motion)
        return FinishedWindow(x.cpu().numpy(), warp=error)

    def composite(self, finished: FinishedWindow) -> tuple[list[Frame], _LastKeyframe]:
        x = torch.from_numpy(finished.result).to(self._source)
        edited = self._all_frames(x) if self._edited is None else self._edited
        edited = self._blend.fitted(edited, self._crops)
        level = torch.from_numpy(self._dynamics.level / LOUD).to(edited).clamp(max=1)
        edited = self._blend.quietened(edited, self._crops, level.view(-1, 1, 1, 1))
        frames = [self._pasted(i, picture) for i, picture in enumerate(edited)]
        sampled = torch.cat([x[-1:], self._cover[-1:]], 1)
        origin = (
            self._last.origin
            if self._last and self._noise_level < LAYOUT_NOISE
            else self._layer(x[-1:], -1)
        )
        return frames, _LastKeyframe(sampled, origin, self._box, self._blend)

    def _inherited(self) -> Tensor:
        """Return the last keyframe of the window before in this one's box, ``[1, 4, h, w]``; or none, ``[0, 4, h, w]``."""
        if self._last is None:
            return self._source.new_zeros(0, 4, *self._window.size)
        flow = flow_between_boxes(self._box, self._last.box, self._window.size).to(self._source)
        moved = warp(self._last.sampled, flow, "bicubic").clamp(-1, 1)
        beyond = moved[:, :3] if self._blend.is_opaque else self._source[:1]
        return torch.lerp(torch.cat([beyond, 0 * self._mask[:1]], 1), moved, inside(flow))

    @cached_property
    def _crops(self) -> Crops:
        figures = torch.zeros_like(self._mask)
        if isinstance(self._blend, Overlay):
            figures = self._cropped(map(figures_of, self._frames))
        brightness = [brightness_of(frame.seen.picture[::8, ::8] / 255) for frame in self._frames]
        light = torch.tensor(brightness).to(figures).view(-1, 1, 1, 1)
        return Crops(self._source, self._mask, figures, light)

    def _cropped(self, masks: Iterable[np.ndarray]) -> Tensor:
        return mask_to_model(masks, self._box, self._window.size, device=self._source.device)

    @cached_property
    def _core(self) -> Tensor:
        masks = {id(frame.mask): frame.mask for frame in self._frames}  # a shape serves all frames
        cores = {key: core_of(mask) for key, mask in masks.items()}
        return self._cropped(cores[id(frame.mask)] for frame in self._frames)

    @cached_property
    def _motion(self) -> FlowPairs:
        """The motion of the region and of what it shows."""
        travel = torch.from_numpy(np.diff(self._dynamics.travel, axis=0).astype(np.float32))
        drift = self._size * travel.to(self._mask)[..., None, None]
        return region_motion(self._scene, self._source, self._mask, self._slowed(drift))

    def _slowed(self, drift: Tensor) -> Tensor:
        """Bring a drift to rest at the rim, or towards the horizon of an opaque ground."""
        if self._blend.is_opaque:
            nearness = torch.linspace(0.2, 1, self._window.size[0]).to(drift)[:, None]
            return drift * nearness if lies(self._look) else drift
        drift = drift * self._core[1:]
        if self._last and self._noise_level < LAYOUT_NOISE and stands(self._look):
            return drift * outline(self._last.origin)
        return drift

    @cached_property
    def _cover(self) -> Tensor:
        """Where each keyframe is sampled: its region, and what the frames around it will uncover."""
        keys = list(self._window.sampled)
        if self._blend.is_opaque:
            whole = torch.ones_like(self._mask[keys[len(self._anchor) :]])
            return torch.cat([self._anchor[:, 3:], whole])
        if not self._chain.is_outlined:
            return (FULL_MASK * self._core[keys]).clamp(0, 1)
        covers = []
        for key, served in zip(keys, self._window.served, strict=True):
            masks = [warp(self._mask[i : i + 1], path(self._motion, key, i)) for i in served]
            covers.append((FULL_MASK * torch.cat(masks).amax(0, keepdim=True)).clamp(0, 1))
        return torch.cat([self._anchor[:, 3:], *covers[len(self._anchor) :]])

    def _layer(self, picture: Tensor, row: int) -> Tensor:
        """Split the picture of a frame as :func:`~soundini.sampling.windows.inbetween.inbetween` does, ``[1, 4, h, w]``."""
        source = self._source[row][None]
        gain = self._blend.gain(picture, source)
        return torch.cat([picture - gain * source, gain], 1)

    def _draft(self) -> Tensor | None:
        """Carry the inherited keyframe to the new one, or return None if that starts from noise."""
        if self._last is None or self._noise_level >= FULL_NOISE:
            return None
        flow = path(self._motion, len(self._source) - 1, 0)
        known = self._anchor[:, 3:] if self._blend.is_opaque else torch.ones_like(self._mask[:1])
        layer = warp_and_fill(self._layer(self._anchor[:, :3], 0), flow, known)
        if stands(self._look):
            layer = refill(layer, self._last.origin)
        layer = match_colours(layer, self._last.origin)
        picture = layer[:, :3] + layer[:, 3:].clamp(0, 1) * self._source[-1:]
        return torch.lerp(self._source[-1:], picture.clamp(-1, 1), self._cover[-1:])

    def _flow_pairs(self) -> FlowPairs:
        """Return the motion between keyframes for L_flow. It is masked out before a hit, and beside a silent keyframe."""
        keys = list(self._window.sampled)
        dynamics = self._dynamics[keys]
        pairs = keyframe_pairs(self._motion, keys)
        is_paired = ~dynamics.is_hit[1:] & (dynamics.level[1:] > 0) & (dynamics.level[:-1] > 0)
        paired = torch.from_numpy(is_paired).to(self._mask).view(-1, 1, 1, 1)
        forward, backward = (
            paired * visible * self._cover[own] * warp(self._cover[other], flow)
            for flow, visible, own, other in pairs.directions()
        )
        return replace(pairs, visible_fwd=forward, visible_bwd=backward)

    def _all_frames(self, sampled: Tensor) -> Tensor:
        hits = np.flatnonzero(self._dynamics.is_hit).tolist()
        rows = self._window.sampled
        pictures = torch.cat([self._anchor[:, :3], sampled])
        gain = self._blend.gain(pictures, self._source[list(rows)])
        # A silent keyframe shows nothing, so the one beside it lasts for as long as the sound.
        is_heard = torch.from_numpy(self._dynamics.level[list(rows)] > 0).to(gain).view(-1, 1, 1, 1)
        keys = SampledKeyframes(rows, pictures, gain, is_heard * self._cover, hits)
        return inbetween(keys, self._source, self._motion, self._chain.pack.flow)

    def _pasted(self, i: int, picture: Tensor) -> Frame:
        frame = self._frames[i]
        weight = np.float32(min(self._dynamics.level[i] / FULL_FROM, 1)) * frame.mask
        if i < len(self._anchor) or not weight.any():
            return frame
        seen = self._source[i]
        if not self._chain.is_outlined:  # or what is carried out of the region shows its edge
            picture = torch.lerp(seen, picture, (FULL_MASK * self._core[i]).clamp(max=1))
        elif paste := self._blend.paste:
            return replace(
                frame, edited=paste(frame.source, picture, weight, frame.mask, self._box)
            )
        if "tint" in self._chain.needs:
            picture = sharpened(picture, seen)
        return replace(frame, edited=paste_change(frame.source, picture, seen, weight, self._box))


def flow_between_boxes(box: Box, other: Box, size: tuple[int, int]) -> torch.Tensor:
    """Return the flow from one crop of a frame to another, both resized to ``size``: ``[1, 2, h, w]``."""
    rows, columns = (torch.arange(length) + 0.5 for length in size)
    right = (columns * box.width + (box.x - other.x) * size[1]) / other.width - columns
    down = (rows * box.height + (box.y - other.y) * size[0]) / other.height - rows
    return torch.stack(torch.meshgrid(right, down, indexing="xy"))[None]
