"""Sample a fire in the frame, starting from the composite of one small plate.

The crop that is sampled follows the fire. Each keyframe is cut out of it again, so that the compositor can scale it by the
loudness of every frame, let it lick, light the scene by it, and put it behind nearer figures.
"""

import math
from collections.abc import Generator, Sequence
from dataclasses import dataclass, replace
from functools import partial
from typing import Self

import cv2
import numpy as np
import torch
import torch.nn.functional as F
from torch import Tensor

from soundini.base.boxes import Box
from soundini.config.recipe import Recipe
from soundini.events import EditEvent
from soundini.kit.compose import FULL_MASK
from soundini.paper.compositing.elements import PlateCompositor, PlateFrame, PlateSite
from soundini.paper.flow.pairs import FlowPairs
from soundini.paper.flow.paths import keyframe_pairs
from soundini.paper.flow.warp import warp
from soundini.paper.geometry import blurred, resized, to_model
from soundini.paper.guidance.compose import WeightedTerm
from soundini.paper.sampling.canvas_chain import FIREBALL, CanvasChain, to_array
from soundini.paper.sampling.canvases import KEPT, CanvasSampler
from soundini.paper.sampling.inbetween import morph_layers
from soundini.paper.sampling.paste import sharpened
from soundini.paper.sampling.plan import Window, edit_size
from soundini.paper.sampling.sampler import Steps, WindowFrames
from soundini.paper.sampling.stages import ANEW, MOVED
from soundini.paper.sampling.window import OwnTerm, WindowInputs
from soundini.placement.sites import Site

DRAFT_SIZE = 0.55
DRAFT_STEPS = 0.64
"""Factors on the side and the steps of the plate. Its detail would be sampled anew in the frame."""
SMALLEST = 0.5
YOUNGEST = 0.25
"""Least size at which a fire is sampled, and least age in seconds of an explosion. The next frames may enlarge it."""
RETURN = 0.6
"""Share of the composite in what a later keyframe starts from. The rest is the keyframe before."""
BILLOWED = 0.4
"""Noise level from which an explosion is sampled, in one stage. A coarser one scatters blobs around it."""
SOOT = 0.6
GAMMA = 1.25
"""Opacity of the soot between flames, and the exponent that gives them back the contrast which sampling takes."""
RISE = (0.3, 0.1)
"""Upward speed of the texture within flames, and within a cloud, in crop heights a second."""
MOST_RISE = 0.25
"""Farthest that it moves between two keyframes, in crop heights."""


@dataclass(frozen=True, eq=False, kw_only=True)
class FireSampler(CanvasSampler):
    """Plans the first window of a fire twice: for its plate, and for its keyframe in the frame."""

    def plan(self, bounds: Sequence[Box | None]) -> list[Window]:
        return replace(self, windows=super().plan(bounds))._with_drafts()

    def picked(self, frames: list[int]) -> Self:
        few = super().picked(frames)
        return replace(few, windows=few._with_drafts())

    def _with_drafts(self) -> list[Window]:
        windows = [w for w in self.windows for _ in range(1 + self.is_draft(w))]
        return [replace(window, index=i) for i, window in enumerate(windows)]

    def _burns(self, window: Window) -> bool:
        return self.canvas_of(window) == "plate"

    def is_draft(self, window: Window) -> bool:
        return self._burns(window) and self.is_edited(window) and not self.goes_on(window)

    def _repeats(self, window: Window) -> bool:
        return window.index > 0 and self.windows[window.index - 1].stop == window.stop

    def goes_on(self, window: Window) -> bool:
        return self._repeats(window) or super().goes_on(window)

    def changes_shared(self, window: Window) -> bool:
        return self._repeats(window) or super().changes_shared(window)

    def new_keyframes(self, window: Window) -> list[int]:
        return super().new_keyframes(self.windows[window.index - self._repeats(window)])

    def sampled_on(self, window: Window) -> str:
        is_in_frame = self._burns(window) and self.goes_on(window)
        return "frame" if is_in_frame else super().sampled_on(window)

    def renewal(self, window: Window) -> float:
        renewal = MOVED if self._repeats(window) else super().renewal(window)
        return BILLOWED if self.bursts(window) and KEPT < renewal < ANEW else renewal

    def recipe_of(self, window: Window) -> Recipe:
        recipe = super().recipe_of(window)
        if self.is_draft(window):
            size = max(32, round(DRAFT_SIZE * recipe.region.size))
            steps = math.ceil(DRAFT_STEPS * recipe.sampling.steps)
            return recipe.replace(region__size=size, sampling__steps=steps)
        if not self.bursts(window):
            return recipe
        # Guide as gently as the finest stage would. A prior that sees the source paints it back into smoke.
        strength = 0.6 * recipe.guidance.strength
        return recipe.replace(sampling__coarse=0, sampling__see=False, guidance__strength=strength)

    def _chain_from(self, window: Window) -> CanvasChain:
        return (_FireChain if self._burns(window) else CanvasChain)(self, window)


class _FireChain(CanvasChain):
    """After the plate, pictures are cut-outs: premultiplied RGBA, ``[1, 4, h, w]`` in [-1, 1]."""

    _scout: PlateCompositor
    """Runs a window ahead of the compositor, to find the fire in the next keyframe."""

    def _begin(self, sampled: Tensor) -> None:
        super()._begin(sampled)
        self._scout = PlateCompositor(bursts=self._bursts)

    def pictures(
        self, batch: WindowFrames, steps: Steps
    ) -> Generator[EditEvent, None, Sequence[Tensor]]:
        sampler, window = self._sampler, batch.window
        rows = sampler.new_keyframes(window)
        if window is self._first:
            plate = replace(self._inputs(window, rows), own_terms=())
            self._begin((yield from self._sample(window, plate, steps)))
            return []
        if (found := self._find(batch, rows)) is None:
            return (yield from super().pictures(batch, steps))
        source, draft = self._crop(*found)
        is_first = self.last is self._origin
        before = draft
        if not is_first:  # bilinear resizing would show as a drop in sharpness after each keyframe
            before = F.interpolate((self.last + 1) / 2, _size_of(draft), mode="bicubic").clamp(0, 1)
        is_sudden = is_first or bool(self._bursts and sampler.dynamics.is_hit[rows[0]])
        motion = self._rising(window, before)
        inputs = self._frame_inputs(
            window, rows, source, draft, None if is_sudden else before, motion
        )
        sampled = yield from self._sample(window, inputs, steps)
        sampled = resized(sampled, _size_of(draft))
        if sampler.terms:  # a user's loss may ask for another hue
            draft[:, :3] = draft[:, 3:] * (sampled + 1) / 2
        cutout = cut_out(sampled, source, draft, bursts=self._bursts)
        self.last = 2 * cutout - 1
        if is_first:
            return [self.last] * len(window)
        keys, end = F.pad(torch.cat([before, cutout]), (0, 0, 0, 0, 0, 1), value=1), len(window) - 1
        between = morph_layers(keys, [0, end], [end] * is_sudden, motion, sampler.pack.flow)
        return [2 * each[:, :4] - 1 for each in (before, *(layer for _, layer in between), cutout)]

    def _targets(self, rows: list[int]) -> Tensor:
        """Return the targets of the plate. After a cut it may begin in smoke, but it also serves the next hit."""
        return self._sampler.variant(FIREBALL, rows) if self._bursts else super()._targets(rows)

    def _find(self, batch: WindowFrames, rows: list[int]) -> tuple[PlateFrame, PlateSite] | None:
        """Follow the fire through a window, and return it as it is to be sampled in the keyframe."""
        found, start = None, batch.window.start
        smoke = float(self._sampler.dynamics.smoke[rows].sum()) * self._bursts
        plate = to_array(torch.lerp(self._origin, self._origin.mean(1, keepdim=True), smoke))
        for i, frame in enumerate(batch.frames):
            at = self._backdrop(frame, start + i)
            site = self._scout.advance(at, plate) if at.held and i >= batch.shared else None
            if start + i in rows:
                # A fire that has no place in this frame may get one before the next keyframe.
                site = site or PlateSite(Site(0.3, 0.9, 0.3, 0.5, 0.9), at.number, plate, 0, 1)
                size, age = max(site.size, SMALLEST), max(site.age, YOUNGEST)
                found = at, replace(site, size=size, age=age, opacity=1.0)
        return found

    def _crop(self, at: PlateFrame, site: PlateSite) -> tuple[Tensor, Tensor]:
        """Return the frame around a fire at the model's size, and the composite of the plate as a cut-out in [0, 1]."""
        sampler, picture = self._sampler, at.stage.inside(at.frame.source)
        extent = self._scout.extent(at, site)
        height, width = (max(1, round(len(picture) * x)) for x in (extent.height, extent.width))
        foot, middle = (round(len(picture) * x) for x in (extent.row, extent.column))
        box = Box(middle - width // 2, foot - height, width, height)
        longer = round(sampler.recipe.region.size * max(height / width, width / height) ** 0.5)
        size = edit_size(box, longer, sampler.pack.denoiser.stride)
        # Beyond its border the frame is mirrored, because the prior would continue streaks.
        shift = np.array([[1, 0, -box.x], [0, 1, -box.y]], np.float32)
        crop = cv2.warpAffine(picture, shift, (width, height), borderMode=cv2.BORDER_REFLECT)
        source = to_model([crop], Box(0, 0, width, height), size, device=sampler.pack.device)
        draft = torch.from_numpy(self._scout.draft(at, site, size[0])).permute(2, 0, 1)[None]
        return source, resized(draft, size).clamp(0, 1).to(source)

    def _rising(self, window: Window, cutout: Tensor) -> FlowPairs:
        """Return the motion within the crop from each frame to the next. It ends at the fire's outline and its foot."""
        sampler, height = self._sampler, cutout.shape[-2]
        speed = RISE[self._bursts] * sampler.recipe.sampling.drift.speed
        step = min(speed * float(sampler.cues.durations[window.start]), MOST_RISE / len(window))
        up = step * height * blurred(cutout[:, 3:], 0.08 * height) ** 2 * _above_foot(cutout)
        flow = torch.cat([0 * up, -up], 1).expand(len(window) - 1, -1, -1, -1)
        return FlowPairs(flow, -flow, *torch.ones_like(flow).split(1, 1))

    def _frame_inputs(
        self,
        window: Window,
        rows: list[int],
        source: Tensor,
        draft: Tensor,
        before: Tensor | None,
        motion: FlowPairs,
    ) -> WindowInputs:
        sampler, both = self._sampler, [window.start, *rows]
        embeds = (super()._targets(both) if self._bursts else sampler.embeds[both]).to(source)
        focus = (1.6 * blurred(draft[:, 3:], 0.06 * min(_size_of(draft)))).clamp(max=1)
        level = torch.from_numpy(sampler.dynamics.level[rows]).to(source)
        pairs = motion.window(0, 1)
        if before is not None:
            pairs = keyframe_pairs(motion, [0, len(motion)])
            if not self._bursts:  # a cloud has to cool
                draft = draft.lerp(warp(before, pairs.flow_bwd), (1 - RETURN) * _above_foot(draft))
        return WindowInputs(
            indices=tuple(sampler.cues.frames[rows].tolist()),
            source=source,
            mask=(FULL_MASK * focus).clamp(max=1),
            sound_embeds=embeds[1:],
            strength=source.new_ones(1),
            pairs=pairs,
            anchor=None if before is None else _over(before, source),
            own_terms=tuple(partial(_at_level, term, level) for term in sampler.terms),
            focus=focus,
            drafts=_over(draft, source),
            renewal=sampler.renewal(window),
            anchor_embed=None if before is None else embeds[:1],
            phrases=sampler.phrases,
        )


def _at_level(term: OwnTerm, level: Tensor, inputs: WindowInputs) -> WeightedTerm:
    """Tell a user's loss the loudness. Guidance is at full strength, since a quiet fire is small and not faint."""
    return term if isinstance(term, WeightedTerm) else term(replace(inputs, strength=level))


def cut_out(picture: Tensor, source: Tensor, draft: Tensor, *, bursts: bool) -> Tensor:
    """Key a fire out of the crop in which it was sampled, by the hue of its draft. Smoke has none, and keeps the draft's alpha.

    Shape:
        ``picture``, ``source``: ``[1, 3, h, w]`` in [-1, 1]; ``draft`` and the result: premultiplied RGBA in [0, 1].
    """
    near = 0.025 * min(_size_of(picture))
    is_new = _ramp(blurred((picture - source).abs().amax(1, keepdim=True), near / 4), 0.15, 0.5)
    picture = picture if bursts else sharpened(picture[0], source[0])[None]
    picture = ((picture + 1) / 2).clamp(0, 1)
    colour, light = draft[:, :3].mean((2, 3), keepdim=True), picture.mean(1, keepdim=True)
    hue = F.normalize(colour - colour.mean())
    chroma = ((picture - light) * hue).sum(1, keepdim=True)
    # Guidance leaves specks of other hues, and of any hue in grey smoke.
    other, chroma = picture - light - chroma * hue, chroma.clamp(min=0)
    chroma = chroma * (4 * colour.std() / (colour.mean() + 1e-6)).clamp(max=1)
    picture = (light + chroma * hue + other.clamp(-chroma / 2, chroma / 2)).clamp(0, 1)
    body = _ramp(blurred(draft[:, 3:], near), *((0.25, 0.75) if bursts else (0.75, 0.98)))
    alpha = _ramp(chroma, 0.1, 0.42) * torch.maximum(is_new, draft[:, 3:])
    # A white core and dark embers lie within the flames.
    alpha = alpha.maximum(_ramp(blurred(alpha, near), 0.5, 0.8)).maximum(body)
    if not bursts:  # a bright background has mixed white into the edge
        edge = _ramp(blurred(alpha, near), 0.95, 0.55)
        picture = picture - 0.6 * edge * picture.amin(1, keepdim=True) * (1 - _ramp(hue, -0.5, 0.7))
    soot = SOOT * (not bursts) * blurred(alpha, 2 * near) ** 2
    cutout = torch.cat([alpha * picture**GAMMA, alpha + (1 - alpha) * soot], 1)
    rows, columns = (_ramp(torch.linspace(-1, 1, n).abs(), 1, 0.86) for n in _size_of(picture))
    return cutout * (rows[:, None] * columns).to(cutout)


def _above_foot(picture: Tensor) -> Tensor:
    """Return 0 in the rows on which a fire stands, rising to 1. Sampling frays a foot, and that must not add up."""
    return _ramp(torch.linspace(0, 1, picture.shape[-2]), 0.75, 0.45)[:, None].to(picture)


def _ramp(x: Tensor, low: float, high: float) -> Tensor:
    return ((x - low) / (high - low)).clamp(0, 1)


def _over(cutout: Tensor, source: Tensor) -> Tensor:
    return (2 * cutout[:, :3] + (1 - cutout[:, 3:]) * (source + 1) - 1).clamp(-1, 1)


def _size_of(picture: Tensor) -> tuple[int, int]:
    return picture.shape[-2], picture.shape[-1]
