"""Sample a film as a chain of keyframes: each window goes on from the last keyframe of the one before."""

from __future__ import annotations

import math
import time
from collections.abc import Generator, Sequence
from dataclasses import dataclass, replace
from functools import cached_property, partial
from typing import Self

import cv2
import numpy as np
import torch
from torch import Tensor

from soundini.base.boxes import Box
from soundini.base.pixels import blur
from soundini.base.resize import fit_within
from soundini.drawing.stream import Frame
from soundini.events import EditEvent
from soundini.kit.compose import FULL_MASK
from soundini.paper.flow.pairs import FlowPairs, estimate_pairs
from soundini.paper.flow.paths import keyframe_pairs, path, region_motion
from soundini.paper.flow.warp import inside, warp
from soundini.paper.geometry import flow_between_boxes, mask_to_model, to_model
from soundini.paper.sampling.coherence import warp_sums
from soundini.paper.sampling.dynamics import Dynamics
from soundini.paper.sampling.inbetween import SampledKeyframes, inbetween
from soundini.paper.sampling.methods import edit_window
from soundini.paper.sampling.paste import paste_change, sharpened
from soundini.paper.sampling.plan import Window, at_hits, plan_windows
from soundini.paper.sampling.sampler import Sampler, Steps, WindowEditor, WindowFrames
from soundini.paper.sampling.store import FinishedWindow
from soundini.paper.sampling.window import WindowInputs
from soundini.scene.stock import Stock

OPAQUE_FROM = 0.3
"""Strength below which an edit fades out. Above it, only sampling makes more or less of it."""
RIM = 0.16
"""Width of the rim of a region, as a fraction of its size."""
_CORE_SIDE = 160


@dataclass(frozen=True, eq=False, kw_only=True)
class ChainSampler(Sampler):
    """Plans keyframes by shots and hits, and hands them to :func:`~soundini.paper.sampling.window.sample_window`.

    A window's result is its keyframes at the model's resolution.

    Args:
        is_outlined: whether the region ends where something in the scene does. Otherwise guidance fades towards its rim, and
            the prior chooses an outline.
        heard: the class of sound that is shown most; empty if words say what to show.
    """

    dynamics: Dynamics
    is_outlined: bool
    heard: str

    @property
    def look(self) -> str:
        return self.heard

    def plan(self, bounds: Sequence[Box | None]) -> list[Window]:
        hits = np.flatnonzero(self.dynamics.is_hit).tolist()
        spans = at_hits(self.cues.shot_borders, hits, self.recipe.window)
        region = self.recipe.region.replace(spread=False)
        stride = self.pack.denoiser.stride
        return plan_windows(spans, bounds, self.frame_size, region, stride, by_area=True)

    def picked(self, frames: list[int]) -> Self:
        return replace(super().picked(frames), dynamics=self.dynamics[frames])

    def at_full_strength(self) -> Self:
        loud = super().at_full_strength()
        return replace(loud, dynamics=replace(self.dynamics, level=loud.cues.strength))

    def new_keyframes(self, window: Window) -> list[int]:
        is_linked = window.index > 0 and self.windows[window.index - 1].stop > window.start
        return window.sampled_rows[is_linked:]

    def sampled_frames(self, window: Window) -> int:
        return int(np.count_nonzero(self.dynamics.level[self.new_keyframes(window)]))

    def editor(self, steps: Steps) -> WindowEditor:
        return lambda batch: _Link(self, batch).edit(steps)


@dataclass(frozen=True, eq=False)
class _LastKeyframe(Frame):
    """The last frame of a window, with what was sampled in its box: the picture and its cover, ``[1, 4, h, w]``."""

    sampled: Tensor
    box: Box


def core_of(mask: np.ndarray) -> np.ndarray:
    """Return 1 deep inside a region, falling to 0 at its edge and in its corners. The border of the frame is no edge."""
    small = fit_within(mask, _CORE_SIDE)
    soft = blur(small, RIM * math.sqrt(small.sum()))
    core = (2 * soft / max(soft.max(), 1e-6) - 1).clip(0, 1)
    return mask * cv2.resize(core, mask.shape[::-1])


class _Link:
    """One window of a chain, at the model's resolution."""

    def __init__(self, sampler: ChainSampler, batch: WindowFrames) -> None:
        window = batch.window
        assert window.box is not None
        self._sampler = sampler
        self._frames = batch.frames
        self._window = window
        self._box = window.box
        self._dynamics = sampler.dynamics[window.start : window.stop]
        place = {"box": window.box, "size": window.size, "device": sampler.pack.device}
        self._source = to_model([frame.source for frame in batch.frames], **place)
        self._mask = mask_to_model([frame.mask for frame in batch.frames], **place)
        self._core = mask_to_model((core_of(frame.mask) for frame in batch.frames), **place)
        self._size = max(1.0, float(self._mask.sum((1, 2, 3)).max().sqrt()))
        self._scene = estimate_pairs(self._source, sampler.pack.flow)
        self._anchor = self._inherited(batch.frames[0])

    def edit(self, steps: Steps) -> Generator[EditEvent, None, list[Frame]]:
        sampler, window = self._sampler, self._window
        stored = steps.stored(window)
        if isinstance(stored, FinishedWindow):
            finished = stored
            edited = self._all_frames(torch.from_numpy(stored.result).to(self._source))
        else:
            began = time.perf_counter() - (stored.seconds if stored else 0.0)
            recipe = sampler.recipe.replace(guidance__text="")  # words are in the targets
            sample = partial(edit_window, sampler.pack, self._inputs(), recipe)
            x, losses = yield from steps.take(window, sample, stored, began)
            x = x.clamp(-1, 1)
            edited = self._all_frames(x)
            error = warp_sums(self._source, edited, self._scene, self._mask, self._motion)
            finished = FinishedWindow(x.cpu().numpy(), losses, error, time.perf_counter() - began)
        steps.finish(window, finished, is_new=finished is not stored, steps=sampler.window_steps)
        *frames, last = (self._pasted(i, picture) for i, picture in enumerate(edited))
        sampled = torch.cat([edited[-1:], self._cover[-1:]], 1)
        last = _LastKeyframe(last.source, last.mask, last.edited, last.seen, sampled, self._box)
        return [*frames, last]

    def _inherited(self, frame: Frame) -> Tensor:
        """Return the last keyframe of the window before in this one's box, ``[1, 4, h, w]``; or none, ``[0, 4, h, w]``."""
        if not isinstance(frame, _LastKeyframe):
            return self._source.new_zeros(0, 4, *self._window.size)
        flow = flow_between_boxes(self._box, frame.box, self._window.size).to(self._source)
        bare = torch.cat([self._source[:1], torch.zeros_like(self._mask[:1])], 1)
        return torch.lerp(bare, warp(frame.sampled, flow), inside(flow))

    @cached_property
    def _motion(self) -> FlowPairs:
        """The motion of the region and of what it shows, which comes to rest at the rim."""
        travel = torch.from_numpy(np.diff(self._dynamics.travel, axis=0).astype(np.float32))
        drift = self._size * travel.to(self._mask)[..., None, None]
        drift = drift * self._core[1:]
        return region_motion(self._scene, self._source, self._mask, drift)

    @cached_property
    def _cover(self) -> Tensor:
        """Where each keyframe is sampled: its region, and what the frames around it will uncover."""
        if not self._sampler.is_outlined:
            return (FULL_MASK * self._core[list(self._window.sampled)]).clamp(0, 1)
        covers = []
        for key, served in zip(self._window.sampled, self._window.served, strict=True):
            masks = [warp(self._mask[i : i + 1], path(self._motion, key, i)) for i in served]
            covers.append((FULL_MASK * torch.cat(masks).amax(0, keepdim=True)).clamp(0, 1))
        return torch.cat([self._anchor[:, 3:], *covers[len(self._anchor) :]])

    def _inputs(self) -> WindowInputs:
        sampler, window = self._sampler, self._window
        inherited = len(self._anchor)
        keys = list(window.sampled[inherited:])
        rows = window.sampled_rows[inherited:]
        cover = self._cover[inherited:]
        return WindowInputs(
            indices=tuple(sampler.cues.frames[rows].tolist()),
            source=self._source[keys],
            mask=cover,
            sound_embeds=sampler.embeds[rows].to(cover),
            strength=torch.from_numpy(self._dynamics.level[keys]).to(cover),
            pairs=self._ties(),
            anchor=self._anchor[:, :3] if inherited else None,
            own_terms=sampler.terms,
            focus=cover if sampler.is_outlined else self._core[keys],
        )

    def _ties(self) -> FlowPairs:
        """Return the motion between keyframes for L_flow. Nothing ties a hit to the frame before it, or a sound to silence."""
        keys = list(self._window.sampled)
        dynamics = self._dynamics[keys]
        pairs = keyframe_pairs(self._motion, keys)
        is_tied = ~dynamics.is_hit[1:] & (dynamics.level[1:] > 0) & (dynamics.level[:-1] > 0)
        tied = torch.from_numpy(is_tied).to(self._mask).view(-1, 1, 1, 1)
        forward, backward = (
            tied * visible * self._cover[own] * warp(self._cover[other], flow)
            for flow, visible, own, other in pairs.directions()
        )
        return replace(pairs, visible_fwd=forward, visible_bwd=backward)

    def _all_frames(self, sampled: Tensor) -> Tensor:
        hits = np.flatnonzero(self._dynamics.is_hit).tolist()
        pictures = torch.cat([self._anchor[:, :3], sampled])
        keys = SampledKeyframes(self._window.sampled, pictures, self._cover, hits)
        return inbetween(keys, self._source, self._motion, self._sampler.pack.flow)

    def _pasted(self, i: int, picture: Tensor) -> Frame:
        """Put a picture into its native frame, with the sharpness and the grain of the footage."""
        frame = self._frames[i]
        weight = np.float32(min(self._dynamics.level[i] / OPAQUE_FROM, 1)) * frame.mask
        if i < len(self._anchor) or not weight.any():
            return frame
        seen = self._source[i]
        if not self._sampler.is_outlined:  # or what is carried out of the region shows its edge
            picture = torch.lerp(seen, picture, (FULL_MASK * self._core[i]).clamp(max=1))
        pasted = paste_change(frame.source, sharpened(picture, seen), seen, weight, self._box)
        second = float(self._sampler.cues.times[self._window.start + i])
        filmed = Stock.of(frame.source).filmed(frame.source, pasted, second)
        return replace(frame, edited=np.where(weight[..., None] > 0, filmed, frame.source))
