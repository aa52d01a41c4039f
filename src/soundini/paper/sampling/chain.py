"""Sample a film as a chain of keyframes: each window goes on from the last keyframe of the one before."""

import math
import time
from collections.abc import Callable, Generator, Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from functools import cached_property, partial
from typing import Self

import cv2
import numpy as np
import torch
from torch import Tensor

from soundini.base.boxes import MAX_ASPECT, Box
from soundini.base.pixels import blur
from soundini.base.resize import fit_within
from soundini.base.seeds import stable_seed
from soundini.config.recipe import Recipe
from soundini.drawing.stream import Frame
from soundini.events import EditEvent
from soundini.hearing.table import Look
from soundini.kit.compose import FULL_MASK
from soundini.kit.scene import brightness_of
from soundini.paper.diffusion.sampling import FitStep, SamplingState, SamplingStep
from soundini.paper.flow.pairs import FlowPairs, estimate_pairs
from soundini.paper.flow.paths import keyframe_pairs, path, region_motion
from soundini.paper.flow.warp import inside, warp
from soundini.paper.geometry import flow_between_boxes, mask_to_model, to_model
from soundini.paper.guidance.compose import WeightedTerm
from soundini.paper.guidance.terms import EmberGuidance
from soundini.paper.sampling.blending import (
    Blend,
    Crops,
    Overlay,
    Standing,
    blazes,
    stands,
)
from soundini.paper.sampling.coherence import warp_sums
from soundini.paper.sampling.dynamics import Dynamics
from soundini.paper.sampling.inbetween import SampledKeyframes, inbetween
from soundini.paper.sampling.methods import edit_window
from soundini.paper.sampling.palette import Palette
from soundini.paper.sampling.paste import paste_change, sharpened
from soundini.paper.sampling.plan import (
    Span,
    Window,
    at_hits,
    one_by_one,
    plan_windows,
    with_passages,
)
from soundini.paper.sampling.renewal import carried, fed, held, outline, plan_renewals
from soundini.paper.sampling.sampler import Sampler, Steps, WindowEditor, WindowFrames
from soundini.paper.sampling.stages import ANEW, LEAP
from soundini.paper.sampling.store import FinishedWindow, RunningWindow
from soundini.paper.sampling.window import OwnTerm, WindowInputs
from soundini.placement.placement import Placements
from soundini.scene.parts import FOREGROUND, total_share

FULL_FROM = 0.1
OPAQUE_FROM = 0.3
"""Level below which an edit fades out, and the same if only guidance follows the loudness."""
LOUD = 0.85
"""Level from which a picture is shown as it was sampled."""
LATENT_OVERLAY = 0.75
"""Noise level from which Stable Diffusion edits a figure or a whole frame at most, so that their shapes stay."""
RIM = 0.16
"""Width of the rim of a region, as a fraction of its size."""
LATENT_ASPECT = 1.5
"""Largest ratio of the sides of any box for Stable Diffusion, which repeats its motifs in a longer one."""
EMBERS = 60.0
"""Weight of the loss that puts out embers, relative to that of L_SG."""
_CORE_SIDE = 160


@dataclass(frozen=True, eq=False, kw_only=True)
class ChainSampler(Sampler):
    """Plans keyframes by shots and hits, and hands them to :func:`~soundini.paper.sampling.window.sample_window`.

    A window's result is its keyframes at the model's resolution.

    Args:
        heard: the class of sound that is shown most; empty if words say what to show.
        needs: those of :attr:`~soundini.Prior.needs` that this edit meets.
        bounds: of the mask in each frame, once it is planned.
    """

    dynamics: Dynamics
    heard: str
    palette: Palette
    needs: frozenset[str]
    placements: Placements
    bounds: Sequence[Box | None] = ()

    @property
    def is_thing(self) -> bool:
        return self.placements.region.is_object

    @property
    def is_outlined(self) -> bool:
        """Whether the region ends where something in the scene does. Otherwise guidance fades towards its rim."""
        return self.placements.shots[0].spills or not self.recipe.region.feather

    @property
    def look(self) -> str:
        return self.heard

    @property
    def needs_mattes(self) -> bool:
        whole = Box(0, 0, *self.frame_size[::-1])
        return self.is_outlined or any(window.box == whole for window in self.windows)

    @property
    def shows_hits(self) -> bool:
        return True

    @property
    def is_warm(self) -> bool:
        return self.recipe.window.warm and self.recipe.method == "soundini"

    @property
    def is_composited(self) -> bool:
        """Whether each frame is made as calm as its sound is quiet. Otherwise only guidance follows the loudness."""
        return self.recipe.effect.look > 2

    def blend_of(self, frame: Frame, look: Look) -> Blend:
        """Choose how a look joins the scene, by one frame of it."""
        is_whole = frame.mask.min() > 0
        is_figure = (_figures_of(frame) * frame.mask).sum() > 0.5 * frame.mask.sum()
        if is_whole or is_figure or self.is_thing:
            tints = "tint" in self.needs and not stands(look)
            return Overlay(tints=tints, spares_figures=bool(is_whole))
        if not stands(look):
            return Blend()
        return Standing(blazes(look), is_seeded=blazes(look) and self.pack.denoiser.is_latent)

    def planned(self, recipe: Recipe, bounds: Sequence[Box | None]) -> Self:
        return replace(super().planned(recipe, bounds), bounds=bounds)

    @property
    def _aspect(self) -> float:
        return LATENT_ASPECT if self.is_composited and self.pack.denoiser.is_latent else MAX_ASPECT

    def _spans(self) -> Iterator[Span]:
        hits = np.flatnonzero(self.dynamics.is_hit).tolist()
        return at_hits(self.cues.shot_borders, hits, self.recipe.window)

    def plan(self, bounds: Sequence[Box | None]) -> list[Window]:
        spans = self._spans()
        spans = with_passages(spans, self.dynamics.level * [box is not None for box in bounds])
        return plan_windows(
            one_by_one(spans) if self.is_warm else spans,
            bounds,
            self.frame_size,
            self.recipe.region.replace(spread=False),
            self.pack.denoiser.stride,
            by_area=True,
            aspect=self._aspect,
        )

    def picked(self, frames: list[int]) -> Self:
        few = super().picked(frames)
        bounds = [self.bounds[i] for i in frames]
        palette = self.palette[frames]
        return replace(few, dynamics=self.dynamics[frames], palette=palette, bounds=bounds)

    def at_full_strength(self) -> Self:
        loud = super().at_full_strength()
        full = loud.cues.strength
        return replace(loud, dynamics=replace(self.dynamics, level=full, held=full))

    def new_keyframes(self, window: Window) -> list[int]:
        inherits = window.index > 0 and self.windows[window.index - 1].stop > window.start
        return window.sampled_rows[1:] if inherits else window.sampled_rows

    def sampled_frames(self, window: Window) -> int:
        return int(np.count_nonzero(self.dynamics.level[self.new_keyframes(window)]))

    def renewal(self, window: Window) -> float:
        return self._renewals[window.index] if self.is_warm else ANEW

    @cached_property
    def _renewals(self) -> list[float]:
        height = self.frame_size[0]
        return plan_renewals(self.windows, self.dynamics, self.bounds, self.cues.times, height)

    def recipe_of(self, window: Window) -> Recipe:
        recipe = self.recipe
        if recipe.guidance.words:  # they are in the targets, so their weight is that of L_SG
            recipe = recipe.replace(guidance__lambda_sound=recipe.guidance.lambda_text)
        if self.renewal(window) < ANEW:  # or the same noise would burn itself in
            recipe = recipe.replace(seed=stable_seed(recipe.seed, self._number(window)) % 2**63)
        return recipe.replace(guidance__text="")

    def _number(self, window: Window) -> int:
        """Return what tells a window's noise from that of the others."""
        return int(self.cues.frames[window.start])

    def embers(self, rows: list[int]) -> list[OwnTerm]:
        """Return the loss against embers, if the keyframes of some frames need it."""
        if "embers" not in self.needs or not self.palette.is_cold[rows].any():
            return []
        palette, device = self.palette[rows], self.pack.device
        colours, is_cold = palette.colours.to(device), palette.is_cold.to(device).float()
        weight = EMBERS * self.recipe_of(self.windows[0]).guidance.lambda_sound
        return [lambda inputs: WeightedTerm(weight, EmberGuidance(inputs.source, colours, is_cold))]

    def sampling(
        self, inputs: WindowInputs, recipe: Recipe
    ) -> Callable[[SamplingState | None], Iterator[SamplingStep | FitStep]]:
        return partial(edit_window, self.pack, inputs, recipe)

    def editor(self, steps: Steps) -> WindowEditor:
        return lambda batch: self._in_frame(batch).edit(steps)

    def _in_frame(self, batch: WindowFrames) -> "ChainWindow":
        return ChainWindow(self, batch)


@dataclass(frozen=True, eq=False)
class _LastKeyframe(Frame):
    """The last frame of a window, with what the next one takes over.

    Args:
        sampled: what was sampled in its box: the picture and its cover, ``[1, 4, h, w]``.
        origin: the layer of the keyframe that set the layout, ``[1, 4, h, w]``.
    """

    sampled: Tensor
    origin: Tensor
    box: Box
    blend: Blend


def _figures_of(frame: Frame) -> np.ndarray:
    """Return the coarse share of people, animals and vehicles at the size of a frame, or zeros if it was not parsed."""
    if frame.seen.mattes is None:
        return np.zeros_like(frame.mask)
    return frame.seen.in_frame(total_share(frame.seen.mattes.parts, *FOREGROUND))


def core_of(mask: np.ndarray) -> np.ndarray:
    """Return 1 deep inside each spot of a region, falling to 0 at its edge and in its corners. A frame's border is no edge."""
    small = fit_within(mask, _CORE_SIDE)
    count, labels = cv2.connectedComponents((small > 0.02).view(np.uint8))
    core = np.zeros_like(small)
    for spot in (small * (labels == label) for label in range(1, count)):
        soft = blur(spot, RIM * math.sqrt(spot.sum()))
        core = np.maximum(core, 2 * soft / soft.max() - 1)
    return mask * cv2.resize(core, mask.shape[::-1])


class ChainWindow:
    """One window of a chain, at the model's resolution."""

    def __init__(self, sampler: ChainSampler, batch: WindowFrames) -> None:
        window = batch.window
        assert window.box is not None
        self._sampler = sampler
        self._frames = batch.frames
        self._window = window
        self._box = window.box
        self._dynamics = sampler.dynamics[window.start : window.stop]
        sources = [frame.source for frame in batch.frames]
        self._source = to_model(sources, window.box, window.size, device=sampler.pack.device)
        self._mask = self._cropped(frame.mask for frame in batch.frames)
        self._size = max(1.0, float(self._mask.sum((1, 2, 3)).max().sqrt()))
        self._scene = estimate_pairs(self._source, sampler.pack.flow)
        first = batch.frames[0]
        self._last = first if isinstance(first, _LastKeyframe) else None
        self._renewal = sampler.renewal(window)
        self._look: Look = self._dynamics.look[-1]
        if self._last and self._renewal < ANEW:
            self._blend = self._last.blend
        else:
            largest = batch.frames[int(self._mask.sum((1, 2, 3)).argmax())]
            self._blend = sampler.blend_of(largest, self._look)
        self._anchor = self._inherited()

    def edit(self, steps: Steps) -> Generator[EditEvent, None, list[Frame]]:
        sampler, window = self._sampler, self._window
        stored = steps.stored(window)
        new = list(window.sampled[len(self._anchor) :])
        if isinstance(stored, FinishedWindow) and len(stored.result) == len(new):
            finished = stored
            x = torch.from_numpy(stored.result).to(self._source)
            edited = self._all_frames(x)
        else:
            # An earlier release may have planned fewer keyframes, or more steps.
            running = (
                stored if isinstance(stored, RunningWindow) and len(stored.x) == len(new) else None
            )
            if (
                running
                and sampler.pack.denoiser.is_latent
                and running.index >= sampler.steps_of(window)
            ):
                running = None
            began = time.perf_counter() - (running.seconds if running else 0.0)
            sample = sampler.sampling(self._inputs(), self._recipe)
            x, losses = yield from steps.take(window, sample, running, began)
            x = self._blend.keyframes(x.clamp(-1, 1), self._source[new])
            edited = self._all_frames(x)
            error = warp_sums(self._source, edited, self._scene, self._mask, self._motion)
            finished = FinishedWindow(x.cpu().numpy(), losses, error, time.perf_counter() - began)
        steps.finish(
            window, finished, is_new=finished is not stored, steps=sampler.steps_of(window)
        )
        edited = self._blend.fitted(edited, self._crops)
        if sampler.is_composited:
            level = torch.from_numpy(self._dynamics.level / LOUD).to(edited).clamp(max=1)
            edited = self._blend.quietened(edited, self._crops, level.view(-1, 1, 1, 1))
        *frames, last = (self._pasted(i, picture) for i, picture in enumerate(edited))
        sampled = torch.cat([x[-1:], self._cover[-1:]], 1)
        origin = (
            self._last.origin if self._last and self._renewal < LEAP else self._layer(x[-1:], -1)
        )
        frame = last.source, last.mask, last.edited, last.seen
        return [*frames, _LastKeyframe(*frame, sampled, origin, self._box, self._blend)]

    def _inherited(self) -> Tensor:
        """Return the last keyframe of the window before in this one's box, ``[1, 4, h, w]``; or none, ``[0, 4, h, w]``."""
        if self._last is None:
            return self._source.new_zeros(0, 4, *self._window.size)
        flow = flow_between_boxes(self._box, self._last.box, self._window.size).to(self._source)
        moved = warp(self._last.sampled, flow, "bicubic").clamp(-1, 1)
        return torch.lerp(self._uncovered(moved), moved, inside(flow))

    def _uncovered(self, moved: Tensor) -> Tensor:
        """Return what an inherited keyframe shows beyond its own box."""
        return torch.cat([self._source[:1], torch.zeros_like(self._mask[:1])], 1)

    @cached_property
    def _crops(self) -> Crops:
        figures = torch.zeros_like(self._mask)
        if isinstance(self._blend, Overlay):
            figures = self._cropped(map(_figures_of, self._frames))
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
        """Bring a drift to rest at the rim."""
        drift = drift * self._core[1:]
        if self._last and self._renewal < LEAP and stands(self._look):
            return drift * outline(self._last.origin)
        return drift

    @cached_property
    def _cover(self) -> Tensor:
        """Where each keyframe is sampled: its region, and what the frames around it will uncover."""
        keys = list(self._window.sampled)
        if not self._sampler.is_outlined:
            return (FULL_MASK * self._core[keys]).clamp(0, 1)
        covers = []
        for key, served in zip(keys, self._window.served, strict=True):
            masks = [warp(self._mask[i : i + 1], path(self._motion, key, i)) for i in served]
            covers.append((FULL_MASK * torch.cat(masks).amax(0, keepdim=True)).clamp(0, 1))
        return torch.cat([self._anchor[:, 3:], *covers[len(self._anchor) :]])

    @cached_property
    def _recipe(self) -> Recipe:
        recipe = self._sampler.recipe_of(self._window)
        is_latent = self._sampler.pack.denoiser.is_latent
        if is_latent and isinstance(self._blend, Overlay) and self._renewal >= ANEW:
            return recipe.replace(sampling__start=min(recipe.sampling.start, LATENT_OVERLAY))
        return recipe

    def _inputs(self) -> WindowInputs:
        sampler, window = self._sampler, self._window
        inherited = len(self._anchor)
        keys = list(window.sampled[inherited:])
        rows = window.sampled_rows[inherited:]
        cover = self._cover[inherited:]
        is_heard = inherited and self._dynamics.level[0] > 0
        inputs = WindowInputs(
            indices=tuple(sampler.cues.frames[rows].tolist()),
            source=self._source[keys],
            mask=cover,
            sound_embeds=sampler.embeds[rows].to(cover),
            strength=torch.from_numpy(self._dynamics.level[keys]).to(cover),
            pairs=self._flow_pairs(),
            anchor=self._anchor[:, :3] if inherited else None,
            own_terms=(*sampler.terms, *sampler.embers(rows)),
            focus=cover if sampler.is_outlined else self._core[keys],
            drafts=self._draft(),
            renewal=self._renewal,
            anchor_embed=sampler.embeds[[window.start]].to(cover) if is_heard else None,
            phrases=sampler.phrases,
        )
        colours = sampler.palette.colours[rows]
        return self._blend.inputs(
            inputs, colours.to(cover)[..., None, None], self._crops.figures[keys]
        )

    def _layer(self, picture: Tensor, row: int) -> Tensor:
        """Split the picture of a frame as :func:`~soundini.paper.sampling.inbetween.inbetween` does, ``[1, 4, h, w]``."""
        source = self._source[row][None]
        gain = self._blend.gain(picture, source)
        return torch.cat([picture - gain * source, gain], 1)

    def _draft(self) -> Tensor | None:
        """Carry the inherited keyframe to the new one, or return None if that starts from noise."""
        if self._last is None or self._renewal >= ANEW:
            return None
        flow = path(self._motion, len(self._source) - 1, 0)
        layer = carried(self._layer(self._anchor[:, :3], 0), flow, self._known())
        if stands(self._look):
            layer = fed(layer, self._last.origin)
        layer = held(layer, self._last.origin)
        picture = layer[:, :3] + layer[:, 3:].clamp(0, 1) * self._source[-1:]
        return torch.lerp(self._source[-1:], picture.clamp(-1, 1), self._cover[-1:])

    def _known(self) -> Tensor:
        """Return where the inherited keyframe shows what lies there."""
        return torch.ones_like(self._mask[:1])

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
        return inbetween(keys, self._source, self._motion, self._sampler.pack.flow)

    def _pasted(self, i: int, picture: Tensor) -> Frame:
        frame = self._frames[i]
        opaque_from = FULL_FROM if self._sampler.is_composited else OPAQUE_FROM
        weight = np.float32(min(self._dynamics.level[i] / opaque_from, 1)) * frame.mask
        if i < len(self._anchor) or not weight.any():
            return frame
        seen = self._source[i]
        if not self._sampler.is_outlined:  # or what is carried out of the region shows its edge
            picture = torch.lerp(seen, picture, (FULL_MASK * self._core[i]).clamp(max=1))
        return replace(frame, edited=self._paste(frame, picture, seen, weight))

    def _paste(self, frame: Frame, picture: Tensor, seen: Tensor, weight: np.ndarray) -> np.ndarray:
        if "tint" in self._sampler.needs:
            picture = sharpened(picture, seen)
        return paste_change(frame.source, picture, seen, weight, self._box)
