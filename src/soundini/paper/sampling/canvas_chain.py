"""Sample the keyframes of one kind of sound in one shot on a tile or a black plate, and composite them."""

from __future__ import annotations

import time
from collections.abc import Generator, Sequence
from dataclasses import replace
from typing import TYPE_CHECKING

import numpy as np
import torch
from torch import Tensor

from soundini.config.recipe import Recipe
from soundini.cues.sheet import MARK_STEP
from soundini.drawing.stream import Frame
from soundini.events import EditEvent
from soundini.hearing.table import Look
from soundini.kit.compose import FULL_MASK
from soundini.materials.canvas import Tile
from soundini.materials.course import COVERED
from soundini.materials.looks import is_sky, is_water
from soundini.materials.surface import Tiling, render_surface
from soundini.paper.compositing.elements import PlateCompositor, PlateFrame, add_bolt
from soundini.paper.compositing.tiles import make_ripples, make_tile
from soundini.paper.flow.pairs import FlowPairs
from soundini.paper.sampling.blending import (
    BACKDROP_GUIDANCE,
    lies,
    surface_settings,
)
from soundini.paper.sampling.canvas_store import StoredCanvas
from soundini.paper.sampling.chain import FULL_FROM
from soundini.paper.sampling.inbetween import SampledKeyframes, inbetween
from soundini.paper.sampling.paste import sharpened
from soundini.paper.sampling.plan import Window
from soundini.paper.sampling.renewal import held
from soundini.paper.sampling.sampler import Steps, WindowFrames
from soundini.paper.sampling.stages import ANEW
from soundini.paper.sampling.store import FinishedWindow, WarpSums
from soundini.paper.sampling.window import WindowInputs

if TYPE_CHECKING:
    from soundini.paper.sampling.canvases import CanvasSampler

CALM_WATER = "calm water with small ripples"
CLOUDS = "dark storm clouds"
BOLT = "forked lightning, a long thin jagged bolt"
FIREBALL = "billowing orange flames and black smoke of a huge explosion"
SMOKE = "a cloud of thick billowing grey smoke"
RETURN = 0.35
"""Share by which each keyframe returns to the first, so that nothing builds up in a long shot."""
TINT = 0.75
"""Share by which a tile returns to the colour of its target. The embedded prior makes sand and snow as blue as water."""
PLATE_START = 0.82
"""Noise level from which a plate is sampled. It starts as a spot of the target's colour, or the fire would be a small one."""
_CLOUD = (0.5, 0.56, 0.56)
_FLAMES = (0.75, 0.78, 0.55)
_BOLT = (0.5, 0.7, 0.02)
_AROUND_BOLT = (0.5, 0.8, 0.4)
"""Ellipses on a plate: the row of the middle and the half axes, down and across. Flames stand on the lower edge."""
_BLACK = -0.96
_GRID = 2048
"""Targets are rounded to multiples of 1 / _GRID, so that floating-point noise does not change their key in the store."""


class CanvasChain:
    """The keyframes since a window that starts from noise. Pictures are ``[1, 3, side, side]`` in [-1, 1]."""

    last: Tensor
    _origin: Tensor
    _compositor: PlateCompositor

    def __init__(self, sampler: CanvasSampler, first: Window) -> None:
        self._sampler = sampler
        self._first = first
        self._look: Look = sampler.dynamics.look[first.stop - 1]
        self._is_plate = sampler.canvas_of(first) == "plate"
        self._bursts = sampler.bursts(first)
        self._second = sampler.second_phrase(first)
        self._bolt: np.ndarray | None = None
        self._calm: Tile | None = None
        self._is_mended = "tint" in sampler.needs and not self._is_plate
        self._tint: Tensor | float = 0.0
        stride = sampler.pack.denoiser.stride
        side = stride * max(1, round(sampler.recipe_of(first).region.size / stride))
        self._everywhere = torch.ones(1, 1, side, side, device=sampler.pack.device)
        self._core = self._everywhere
        if self._is_plate:
            self._core = self._ellipse(*(_CLOUD if self._bursts else _FLAMES))

    def _ellipse(self, row: float, high: float, wide: float) -> Tensor:
        places = torch.linspace(0, 1, self._everywhere.shape[-1]).to(self._everywhere)
        away = torch.hypot((places[:, None] - row) / high, (places - 0.5) / wide)
        return (1.6 * (1 - away)).clamp(0, 1)[None, None]

    def pictures(
        self, batch: WindowFrames, steps: Steps
    ) -> Generator[EditEvent, None, Sequence[Tensor]]:
        """Sample the new keyframes of a window, and return the picture of each of its frames."""
        sampler, window = self._sampler, batch.window
        rows = sampler.new_keyframes(window)
        if not rows:
            nothing = FinishedWindow(np.zeros(0), steps.losses, WarpSums(), 0)
            steps.finish(window, nothing, is_new=steps.stored(window) is None, steps=0)
            return [self.last] * len(window)
        keys = [row - window.start for row in rows]
        sampled = yield from self._sample(window, self._inputs(window, rows), steps)
        if window is self._first:
            self._begin(sampled)
        sampled = sampled[: len(keys)]
        if keys[0]:
            keys, sampled = [0, *keys], torch.cat([self.last, sampled])
        self.last = sampled[-1:]
        hits = np.flatnonzero(sampler.dynamics.is_hit[window.start : window.stop] & self._bursts)
        cover = torch.ones_like(sampled[:, :1])
        # Black is 0 here, so that it stays black where detail is restored.
        keyframes = SampledKeyframes(keys, sampled + 1, 0 * cover, cover, hits.tolist())
        black = sampled.new_zeros(len(window), *sampled.shape[1:])
        still = FlowPairs.still(self._everywhere.expand(len(window) - 1, -1, -1, -1))
        return (inbetween(keyframes, black, still, sampler.pack.flow) - 1).split(1)

    def _sample(
        self, window: Window, inputs: WindowInputs, steps: Steps
    ) -> Generator[EditEvent, None, Tensor]:
        """Sample a window, unless its job or any earlier edit has."""
        sampler, recipe = self._sampler, self._recipe(window)
        finished = stored = steps.stored(window)
        if not isinstance(finished, FinishedWindow):
            is_shared = not (sampler.terms or sampler.pack.has_objects)
            is_shared = is_shared and sampler.sampled_on(window) != "frame"
            canvas = StoredCanvas(sampler.pack, inputs, recipe) if is_shared else None
            running, finished = finished, canvas.load_window() if canvas else None
            if finished is None:
                began = time.perf_counter() - (running.seconds if running else 0.0)
                x, losses = yield from steps.take(
                    window, sampler.sampling(inputs, recipe), running, began
                )
                result = x.clamp(-1, 1).cpu().numpy()
                finished = FinishedWindow(result, losses, WarpSums(), time.perf_counter() - began)
                if canvas:
                    canvas.save_window(finished)
        steps.finish(
            window, finished, is_new=finished is not stored, steps=sampler.steps_of(window)
        )
        return torch.from_numpy(finished.result).to(self._everywhere)

    def _begin(self, sampled: Tensor) -> None:
        self._origin = self.last = sampled[:1]
        second = to_array(sampled[-1:])
        if self._is_mended and not self._second:
            colour = self._sampler.palette.colours[self._first.stop - 1].to(sampled).view(3, 1, 1)
            self._tint = TINT * (colour - sampled[0].mean((1, 2), keepdim=True))
        if self._is_plate:
            self._compositor = PlateCompositor(bursts=self._bursts)
        self._calm = make_ripples(second) if self._second == CALM_WATER else None
        self._bolt = second if self._second == BOLT else None

    def _backdrop(self, frame: Frame, row: int) -> PlateFrame:
        sampler, now = self._sampler, self._sampler.dynamics[[row]]
        cue = sampler.cues[[row]]
        seconds = sampler.recipe.sampling.drift.speed * float(cue.times[0])
        figures = (float(each[0]) for each in (now.level, now.held, now.peak, now.age))
        return PlateFrame(
            frame, cue, sampler.placements.of_frame(int(cue.frames[0])), seconds, *figures
        )

    def render(self, frame: Frame, row: int, picture: Tensor) -> Frame:
        at = self._backdrop(frame, row)
        if not at.held:
            return replace(frame, edited=frame.source)
        if self._is_plate:
            return self._compositor.render(at, to_array(picture))
        if self._is_mended:
            picture = sharpened(picture[0] + self._tint, torch.full_like(picture[0], -1))[None]
        edited = render_surface(at, self._tiling(at, row, to_array(picture)))
        return edited if self._bolt is None else add_bolt(at, edited, self._bolt)

    def _tiling(self, at: PlateFrame, row: int, picture: np.ndarray) -> Tiling:
        """Follow the loudness: quiet water is calm and a quiet sky light, while other surfaces cover less."""
        look, flowing = self._look, self._sampler.dynamics.flowing[row]
        is_fluid = is_water(look) or is_sky(look)
        cover = at.held / FULL_FROM if is_fluid else (0.6 * at.held + 0.4 * at.level) / COVERED
        if self._calm is None:
            flowing = replace(flowing, ripple=flowing.ripple * (0.4 + 0.9 * at.level))
        tile = make_tile(picture, is_surf=self._calm is not None)
        return Tiling(tile, look, flowing, min(cover, 1), at.level, calm=self._calm)

    def _recipe(self, window: Window) -> Recipe:
        recipe = self._sampler.recipe_of(window)
        if not self._is_plate:
            recipe = surface_settings(recipe, on_ground=lies(self._look))
        if self._sampler.renewal(window) >= ANEW and (self._is_plate or self._second == BOLT):
            recipe = recipe.replace(sampling__start=min(recipe.sampling.start, PLATE_START))
        if not self._sampler.second_phrase(window):
            return recipe
        # The second picture is no later frame, and memory was planned without it.
        return recipe.replace(guidance__lambda_directional=0, compute__chunk=1)

    def _inputs(self, window: Window, rows: list[int]) -> WindowInputs:
        sampler, core = self._sampler, self._core
        goes_on = window is not self._first
        indices = sampler.noise_indices(window, rows)
        phrases = [sampler.phrases.get(frame, {}) for frame in sampler.cues.frames[rows].tolist()]
        if self._second == BOLT and not (
            sampler.recipe.guidance.words or sampler.recipe.sound.table
        ):
            phrases = [{CLOUDS: 1.0}] * len(rows)
        embeds = _round(self._targets([window.start, *rows])).to(core)
        source = _round(sampler.palette.colours[rows]).to(core)[..., None, None] * self._everywhere
        focus = core.expand(len(rows), -1, -1, -1)
        drafts = None
        if self._is_plate:
            black = torch.full_like(source, _BLACK)
            source, drafts = black, torch.lerp(black, source, (1.3 * core).clamp(max=1))
        if sampler.renewal(window) < ANEW:
            drafts = held(torch.lerp(self.last, self._origin, RETURN), self._origin).clamp(-1, 1)
        paired = self._everywhere * (not self._is_plate)
        pairs = FlowPairs.still(paired.expand(len(rows) - 1 + goes_on, -1, -1, -1))
        inputs = WindowInputs(
            indices=tuple(indices),
            source=source,
            mask=(FULL_MASK * focus).clamp(max=1),
            sound_embeds=embeds[1:],
            strength=core.new_ones(len(rows)),
            pairs=pairs,
            anchor=self.last if goes_on else None,
            own_terms=(*sampler.terms, *sampler.embers(rows)),
            focus=focus,
            drafts=drafts,
            renewal=sampler.renewal(window),
            anchor_embed=embeds[:1] if goes_on else None,
            phrases=dict(zip(indices, phrases, strict=True)),
        )
        return self._with_second(inputs, rows) if sampler.second_phrase(window) else inputs

    def _with_second(self, inputs: WindowInputs, rows: list[int]) -> WindowInputs:
        """Add calm water or a bolt to the first keyframes of a tile."""
        source, focus, drafts, strength = inputs.source[:1], self._everywhere, None, 1.0
        if self._second == BOLT:  # it starts as a line on a plate, with all the guidance
            source, focus = torch.full_like(source, _BLACK), self._ellipse(*_AROUND_BOLT)
            drafts = torch.cat([inputs.source, source + 2 * self._ellipse(*_BOLT)])
            strength = 1 / BACKDROP_GUIDANCE
        index = inputs.indices[-1] + MARK_STEP
        target = _round(self._sampler.variant(self._second, rows[-1:]))
        return replace(
            inputs,
            indices=(*inputs.indices, index),
            source=torch.cat([inputs.source, source]),
            mask=torch.cat([inputs.mask, (FULL_MASK * focus).clamp(max=1)]),
            sound_embeds=torch.cat([inputs.sound_embeds, target.to(focus)]),
            strength=torch.cat([inputs.strength, strength * inputs.strength[:1]]),
            pairs=inputs.pairs.followed_by(FlowPairs.still(0 * focus)),
            own_terms=(*self._sampler.terms, *self._sampler.embers([*rows, rows[-1]])),
            focus=torch.cat([inputs.mask, focus]),
            drafts=drafts,
            phrases={**inputs.phrases, index: {self._second: 1.0}},
        )

    def _targets(self, rows: list[int]) -> Tensor:
        """Return the targets of some frames. A sky is sampled without its bolts, and an explosion turns to smoke."""
        sampler = self._sampler
        if self._second == BOLT:
            return sampler.variant(CLOUDS, rows)
        if not self._bursts:
            return sampler.steady[rows]
        smoke = torch.from_numpy(sampler.dynamics.smoke[rows]).float()[:, None]
        hot, cold = (sampler.variant(phrase, rows) for phrase in (FIREBALL, SMOKE))
        return torch.nn.functional.normalize(torch.lerp(hot, cold, smoke))


def _round(values: Tensor) -> Tensor:
    return (values * _GRID).round() / _GRID + 0.0  # which turns -0 into 0


def to_array(picture: Tensor) -> np.ndarray:
    return ((picture[0] + 1) / 2).clamp(0, 1).permute(1, 2, 0).float().contiguous().cpu().numpy()
