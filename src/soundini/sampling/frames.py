"""Sample the frames themselves at the model's resolution, and paste the change into the native ones."""

from collections.abc import Sequence
from dataclasses import dataclass, replace
from functools import cached_property, partial

import numpy as np
import torch
from torch import Tensor

from soundini.base.boxes import Box
from soundini.compositing.stream import Frame
from soundini.drawing.draw import FADE_IN
from soundini.kit.compose import FULL_MASK
from soundini.paper.flow.pairs import FlowPairs, estimate_pairs, smooth_along
from soundini.paper.flow.protocol import FlowEstimator
from soundini.paper.flow.smoothing import region_motion
from soundini.paper.flow.warp import warp
from soundini.paper.geometry import mask_to_model, to_model
from soundini.paper.loop.paste import detail_gain, paste_change
from soundini.paper.loop.window import WindowInputs
from soundini.sampling.windows.coherence import warp_sums
from soundini.sampling.windows.dispatch import takes_amount
from soundini.sampling.windows.inbetween import SampledKeyframes, inbetween
from soundini.sampling.windows.plan import PlanEntry, Window, by_stride, plan_windows
from soundini.sampling.windows.sampler import Renderer, Sampler, WindowFrames
from soundini.sampling.windows.store import FinishedWindow

LEAST_VISIBLE = 0.1
"""Opacity below which the previous window's edit of a frame cannot be recovered from how the frame looks."""


@dataclass(frozen=True, eq=False)
class _Sampled(Frame):
    """A frame that a window has sampled.

    Args:
        drawn: the frame before that, for a next window that shares it.
        change: what sampling added to ``box``, at the model's resolution, ``[3, h, w]``.
    """

    drawn: np.ndarray
    change: Tensor
    box: Box


@dataclass(frozen=True, eq=False, kw_only=True)
class FrameSampler(Sampler):
    """Samples all frames of a window, or only its keyframes. The last frame before a window anchors it through L_flow."""

    def split(self) -> list[Window]:
        spans = by_stride(len(self.bounds), self.recipe.window)
        stride = self.pack.denoiser.stride
        return plan_windows(spans, self.bounds, self.frame_size, self.recipe.region, stride)

    def make_plan(self) -> list[PlanEntry]:
        return [self._plan_window(window) for window in self.windows]

    def _plan_window(self, window: Window) -> PlanEntry:
        strength = self.strength(window)
        if window.box is None or not strength.any():
            return PlanEntry(window)
        audible = int((strength[_loudest_served(window, strength)] > 0).sum())
        return PlanEntry(window, "frame", window.sampled_rows, audible)

    def renderer(self, batch: WindowFrames) -> Renderer:
        return FrameWindow(self, batch)

    def strength(self, window: Window) -> Tensor:
        return torch.from_numpy(self.cues.strength[window.start : window.stop])


@dataclass(frozen=True)
class FrameWindow(Renderer):
    sampler: FrameSampler
    batch: WindowFrames

    @property
    def _drawn(self) -> list[np.ndarray]:
        return [f.drawn if isinstance(f, _Sampled) else f.edited for f in self.batch.frames]

    @cached_property
    def _prepared(self) -> tuple[WindowInputs, WindowInputs, Tensor]:
        """The inputs of the keyframes, those of all frames, and the source."""
        inputs, scene = self._inputs(self._drawn)
        return _at_keyframes(inputs, self.batch.window, self.sampler.pack.flow), inputs, scene

    def prepare(self) -> WindowInputs:
        return self._prepared[0]

    def composite(self, finished: FinishedWindow) -> tuple[list[Frame], None]:
        frames, drawn = self.batch.frames, self._drawn
        changes = torch.from_numpy(finished.result)
        edited = self._paste(drawn, changes)
        return [
            _Sampled(
                frame.source, frame.mask, edited[i], frame.seen, drawn[i], changes[i], self._box
            )
            for i, frame in enumerate(frames)
        ], None

    @property
    def _box(self) -> Box:
        assert self.batch.window.box is not None
        return self.batch.window.box

    def finish(self, x: Tensor) -> FinishedWindow:
        """Carry the change of the sampled keyframes to the other frames."""
        recipe, window = self.sampler.recipe, self.batch.window
        keyframes, inputs, scene = self._prepared
        change = self._change(x.clamp(-1, 1), keyframes, inputs)
        if recipe.guidance.lambda_flow:
            change = smooth_along(change, inputs.own_pairs(), recipe.guidance.settle)
        shown = self._visibility().to(change)
        shared = self.batch.frames[: self.batch.shared]
        earlier = _earlier_change(shared, inputs.source, window, shown)
        fade = recipe.window.fade if recipe.guidance.lambda_flow else 0
        before = self.batch.before
        last = before.change if isinstance(before, _Sampled) and before.box == window.box else None
        if fade and not shared and last is not None:
            earlier = _carried_on(last.to(change)[None], change[:1], inputs.pairs)
        if earlier is not None:
            change = fade_from(change, earlier, inputs.own_pairs(), fade)
        edited = inputs.source + shown.view(-1, 1, 1, 1) * inputs.mask * change
        warp_error = warp_sums(scene, edited, inputs.own_pairs(), inputs.mask)
        return FinishedWindow(change.cpu().numpy(), warp=warp_error)

    def _change(self, pictures: Tensor, keyframes: WindowInputs, inputs: WindowInputs) -> Tensor:
        """Return what the sampled keyframes add to each frame of the window."""
        window = self.batch.window
        if len(window.sampled) == len(window):
            return pictures - inputs.source
        gain = detail_gain(pictures, keyframes.source)
        keys = SampledKeyframes(window.sampled, pictures, gain, keyframes.mask)
        motion = region_motion(inputs.own_pairs(), inputs.source, inputs.mask)
        return inbetween(keys, inputs.source, motion, self.sampler.pack.flow) - inputs.source

    def _inputs(self, drawn: Sequence[np.ndarray]) -> tuple[WindowInputs, Tensor]:
        """Bring the window to the model's resolution, and return it with its source frames.

        The flow is measured on the source. As in drawing, the mask is full from a third of its feather on.
        """
        sampler = self.sampler
        window = self.batch.window
        frames = self.batch.frames
        cues = sampler.cues[window.start : window.stop]
        device = sampler.pack.device
        resized = partial(to_model, box=self._box, size=window.size, device=device)
        source = resized([frame.source for frame in frames])
        masks = mask_to_model([f.mask for f in frames], self._box, window.size, device=device)
        scene = source
        anchor = None
        if (before := self.batch.before) is not None:
            anchor = resized([before.edited])
            scene = torch.cat([resized([before.source]), source])
        inputs = WindowInputs(
            indices=tuple(cues.frames.tolist()),
            source=source,
            mask=(masks * FULL_MASK).clamp(0, 1),
            sound_embeds=sampler.embeds[window.start : window.stop].to(device),
            strength=sampler.strength(window).to(device),
            pairs=estimate_pairs(scene, sampler.pack.flow),
            anchor=anchor,
            own_terms=sampler.terms,
            phrases=sampler.phrases,
        )
        return inputs, source

    def _visibility(self) -> Tensor:
        """Return how much of the change each frame shows, ``[T]`` in [0, 1].

        A prior that takes the amount of an effect draws less of it for a quiet sound. Others always draw all of it, and the
        strength of the sound dims the change.
        """
        scale = FADE_IN if takes_amount(self.sampler.pack, self.sampler.recipe) else 1
        return (self.sampler.strength(self.batch.window) / scale).clamp(0, 1)

    def _paste(self, drawn: Sequence[np.ndarray], change: Tensor) -> list[np.ndarray]:
        window = self.batch.window
        frames = self.batch.frames
        pasted = []
        for frame, added, shown in zip(frames, change, self._visibility().tolist(), strict=True):
            seen = to_model([frame.source], self._box, window.size)[0]
            weight = np.float32(shown) * frame.mask
            pasted.append(paste_change(frame.source, seen + added, seen, weight, self._box))
        return pasted


def _loudest_served(window: Window, strength: Tensor) -> list[int]:
    """Return for each keyframe the loudest of the frames that use its change."""
    levels = strength.tolist()
    return [
        max(served, key=lambda i, own=keyframe: (levels[i], i == own))
        for keyframe, served in zip(window.sampled, window.served, strict=True)
    ]


def _at_keyframes(inputs: WindowInputs, window: Window, flow: FlowEstimator) -> WindowInputs:
    """Select the keyframes of a window.

    A keyframe takes the sound of the loudest frame that uses it, and the union of their masks. Otherwise a crackle between two
    keyframes, or a mask that moves, would find nothing to show. Each frame's own loudness and mask decide how much it shows.
    """
    if len(window.sampled) == len(window):
        return inputs
    picked = list(window.sampled)
    loudest = _loudest_served(window, inputs.strength)
    source = inputs.source[picked]
    pairs = estimate_pairs(source, flow)
    if inputs.anchor is not None:
        pairs = inputs.pairs.window(0, 2).followed_by(pairs)
    masks = [inputs.mask[served.start : served.stop].amax(0) for served in window.served]
    return replace(
        inputs,
        indices=tuple(inputs.indices[i] for i in picked),
        source=source,
        mask=torch.stack(masks),
        sound_embeds=inputs.sound_embeds[loudest],
        strength=inputs.strength[loudest],
        pairs=pairs,
        drafts=None if inputs.drafts is None else inputs.drafts[picked],
    )


def _earlier_change(
    shared: Sequence[Frame], source: Tensor, window: Window, shown: Tensor
) -> Tensor | None:
    """Return the previous window's change of the shared frames; None if too faint."""
    if window.box is None or not shared or float(shown[len(shared) - 1]) < LEAST_VISIBLE:
        return None
    edited = to_model([frame.edited for frame in shared], window.box, window.size)
    weight = shown[: len(shared)].clamp_min(LEAST_VISIBLE).view(-1, 1, 1, 1)
    return (edited.to(source) - source[: len(shared)]) / weight


def _carried_on(before: Tensor, change: Tensor, pairs: FlowPairs) -> Tensor:
    """Warp the previous frame's change into a window's first frame. Newly uncovered pixels keep the window's own."""
    seen = pairs.visible_bwd[:1]
    return seen * warp(before, pairs.flow_bwd[:1]) + (1 - seen) * change


def fade_from(change: Tensor, earlier: Tensor, pairs: FlowPairs, fade: int) -> Tensor:
    """Fade from the previous window's change of the shared frames into this window's.

    Two windows never agree completely on the frames they share. A cross-fade over those few frames alone would leave a visible
    jump. So the difference in the last shared frame is carried on along the flow, and decreases evenly from nearly all in the
    first frame to nothing, ``fade`` frames after the shared ones.

    Shape:
        ``change``: ``[T, 3, H, W]``; ``earlier``: ``[O, 3, H, W]``, at least one; returns as ``change``.
    """
    overlap = len(earlier)
    out = list(change.split(1))
    difference = torch.zeros_like(out[0])
    for i in range(min(overlap + fade, len(out))):
        if i < overlap:
            difference = earlier[i : i + 1] - out[i]
        else:
            back = slice(i - 1, i)
            difference = pairs.visible_bwd[back] * warp(difference, pairs.flow_bwd[back])
        out[i] = out[i] + (1 - (i + 1) / (overlap + fade + 1)) * difference
    return torch.cat(out)
