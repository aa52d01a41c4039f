"""Run the chain of keyframes apart from the frame: for a surface on a tile, and for a fire on a black plate.

A canvas knows nothing of the camera and the loudness, so neither calls for a new keyframe. ``compositing/`` adds both.
"""

from __future__ import annotations

import hashlib
import time
from collections.abc import Generator, Iterator, Sequence
from dataclasses import dataclass, replace
from functools import cached_property
from typing import Literal, Self

import cv2
import numpy as np
import torch
from torch import Tensor

from soundini.base.resize import shrink
from soundini.config.recipe import Recipe
from soundini.cues.sheet import MARK_STEP
from soundini.drawing.stream import Frame
from soundini.events import EditEvent
from soundini.hearing.table import MOTIONS, Look
from soundini.kit.compose import FULL_MASK
from soundini.materials.painting import PaintedRegion
from soundini.paper.compositing.backdrop import Backdrop
from soundini.paper.compositing.elements import PlateCompositor, with_bolt
from soundini.paper.compositing.surface import TileCompositor, is_water
from soundini.paper.flow.pairs import FlowPairs
from soundini.paper.packs.pack import ModelPack
from soundini.paper.sampling.blending import BACKDROP_GUIDANCE, Filling, blazes, lies, stands
from soundini.paper.sampling.chain import ChainSampler
from soundini.paper.sampling.inbetween import SampledKeyframes, inbetween
from soundini.paper.sampling.paste import sharpened
from soundini.paper.sampling.plan import Span, Window, at_hits
from soundini.paper.sampling.renewal import held
from soundini.paper.sampling.sampler import Steps, WindowEditor, WindowFrames
from soundini.paper.sampling.stages import ANEW, CALM, MOVED
from soundini.paper.sampling.store import FinishedWindow, WarpSums
from soundini.paper.sampling.window import WindowInputs
from soundini.scene.parts import FOREGROUND, total_share

Canvas = Literal["tile", "plate"]

KEPT = 0.0
"""Noise level of a window that samples nothing, and goes on with the last keyframe."""
CALM_WATER = "calm water with small ripples"
CLOUDS = "dark storm clouds"
BOLT = "forked lightning, a long thin jagged bolt"
FIREBALL = "billowing orange flames and black smoke of a huge explosion"
SMOKE = "a cloud of thick billowing grey smoke"
TILE_STRIDE = 2
"""Factor on ``window.stride`` if there are only tiles. Their keyframes have no motion to keep up with."""
COOLED = 0.1
"""Share of smoke that an explosion gains, for which its shapes are renewed."""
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
_OF_CANVAS = {"seed", "method", "sampling", "guidance", "window"}
_BLACK = -0.96
_SURF = tuple(MOTIONS[name] for name in ("surge", "flow", "fall"))


def uses_canvases(pack: ModelPack, recipe: Recipe) -> bool:
    """Return whether an edit may sample apart from the frame. Baselines and the recipes of earlier releases do not."""
    is_own = recipe.window.chained and recipe.method in ("auto", "soundini")
    return is_own and pack.has_looks and recipe.effect.look > 2 and recipe.region.fill is not False


def is_overlaid(parts: np.ndarray, mask: np.ndarray) -> bool:
    """Return whether a mask is the whole frame or mostly figures, whose shapes have to stay."""
    small = shrink(mask, (parts.shape[2], parts.shape[1]))
    return bool(mask.min() > 0 or (total_share(parts, *FOREGROUND) * small).sum() > small.sum() / 2)


@dataclass(frozen=True, eq=False, kw_only=True)
class CanvasSampler(ChainSampler):
    """A chain that samples in the frame only what no canvas suits.

    The result of a window on a canvas is its new keyframes. That of the first also has a second picture, if the look needs one.

    Args:
        steady: the target of each frame, whatever its loudness.
        is_overlaid: see :func:`is_overlaid`.
    """

    steady: Tensor
    place: PaintedRegion
    is_overlaid: bool

    @property
    def needs_mattes(self) -> bool:
        return super().needs_mattes or any(map(self.canvas_of, self.windows))

    def picked(self, frames: list[int]) -> Self:
        return replace(super().picked(frames), steady=self.steady[frames])

    @property
    def shows_hits(self) -> bool:
        has_bolts = (self.dynamics.kind == "thunderstorm").any()
        return bool(has_bolts or any(map(self._is_keyed, range(len(self.cues)))))

    def _is_keyed(self, row: int) -> bool:
        """Return whether a hit in a frame needs a keyframe."""
        canvas = self._canvas_for(self.dynamics.look[row])
        return not canvas or (canvas == "plate" and self.dynamics.kind[row] == "explosion")

    def _spans(self) -> Iterator[Span]:
        hits = list(filter(self._is_keyed, np.flatnonzero(self.dynamics.is_hit).tolist()))
        config = self.recipe.window
        if self.is_warm and set(map(self._canvas_for, self.dynamics.look)) == {"tile"}:
            config = config.model_copy(update={"stride": TILE_STRIDE * config.stride})
        return at_hits(self.cues.shot_borders, hits, config)

    def canvas_of(self, window: Window) -> Canvas | None:
        return self._canvas_for(self.dynamics.look[window.stop - 1])

    def _canvas_for(self, look: Look) -> Canvas | None:
        if self.recipe.region.fill is True:
            return "tile"
        # Stable Diffusion knows scenes, and samples a fire in them.
        if blazes(look) and not self.pack.denoiser.is_latent:
            return "plate" if self.place.spot or not self.is_overlaid else None
        return None if self.is_overlaid or stands(look) else "tile"

    def second_phrase(self, window: Window) -> str:
        """Describe the picture that is sampled beside the first keyframe of a tile, if any."""
        look, kind = self.dynamics.look[window.stop - 1], self.dynamics.kind[window.stop - 1]
        if self.canvas_of(window) != "tile" or self.goes_on(window):
            return ""
        if kind == "thunderstorm":
            return BOLT
        return CALM_WATER if is_water(look) and look.motion in _SURF else ""

    def is_edited(self, window: Window) -> bool:
        if not self.canvas_of(window):
            return super().is_edited(window)
        return window.box is not None and bool(self.dynamics.held[window.start : window.stop].any())

    def goes_on(self, window: Window) -> bool:
        """Return whether a window continues the canvas of the one before."""
        before, kinds = self.windows[window.index - 1], self.dynamics.kind
        return bool(
            window.index
            and before.stop > window.start
            and before.box is not None
            and self.dynamics.held[window.start]
            and kinds[window.start] == kinds[window.stop - 1]
            and self.canvas_of(before) == self.canvas_of(window)
        )

    def changes_shared(self, window: Window) -> bool:
        return not self.canvas_of(window)

    def new_keyframes(self, window: Window) -> list[int]:
        if not self.canvas_of(window):
            return super().new_keyframes(window)
        rows = [row for row in super().new_keyframes(window) if self.dynamics.held[row]]
        if self.goes_on(window):
            return rows if self._changes(window) else []
        loudest = window.start + int(self.dynamics.held[window.start : window.stop].argmax())
        return rows or [loudest]

    def _changes(self, window: Window) -> bool:
        """Return whether a look changes by itself. Stones and flowers would only shimmer."""
        look: Look = self.dynamics.look[window.stop - 1]
        is_fluid = is_water(look) or stands(look) or look.motion is MOTIONS["drift"]
        return is_fluid or not self.is_warm

    def sampled_frames(self, window: Window) -> int:
        if not self.canvas_of(window):
            return super().sampled_frames(window)
        return len(self.new_keyframes(window))

    @cached_property
    def sampled_windows(self) -> Sequence[Window]:
        return [w for w in self.windows if self.is_edited(w) and self.renewal(w) > KEPT]

    def step_costs(self, window: Window) -> np.ndarray:
        more = bool(self.second_phrase(window)) / max(1, self.sampled_frames(window))
        return (1 + more) * super().step_costs(window)

    def renewal(self, window: Window) -> float:
        if not self.canvas_of(window):
            return super().renewal(window)
        if not self.new_keyframes(window):
            return KEPT
        if not (self.is_warm and self.goes_on(window)):
            return ANEW
        if self.bursts(window):
            first, last = self.dynamics.smoke[[window.start, window.stop - 1]]
            return MOVED if abs(last - first) >= COOLED else CALM
        return MOVED if self.canvas_of(window) == "plate" else CALM

    def fingerprints(self) -> dict[int, str]:
        """Hash all that the result of each window on a canvas depends on, by its index. The region is no part of it."""
        recipe = self.recipe.model_dump_json(include=_OF_CANVAS)
        digest, found = hashlib.sha256(), {}
        for window in filter(self.canvas_of, self.sampled_windows):
            assert self.palette is not None
            rows = [window.start, *self.new_keyframes(window)]
            if not self.goes_on(window):
                digest = hashlib.sha256(f"{recipe} {self.recipe.region.size}".encode())
            now, frames = self.dynamics[rows], self.cues.frames[rows]
            plan = self.canvas_of(window), self.renewal(window), self.second_phrase(window)
            phrases = [self.phrases.get(frame) for frame in frames.tolist()]
            digest.update(repr((plan, phrases, now.kind.tolist(), window.index % 2)).encode())
            targets = self.steady[rows].cpu().numpy(), self.palette.colours[rows].cpu().numpy()
            for array in (frames, now.smoke, now.is_hit, *targets):
                digest.update(array.tobytes())
            found[window.index] = digest.hexdigest()[:32]
        return found

    def bursts(self, window: Window) -> bool:
        return bool(self.canvas_of(window)) and self._is_keyed(window.stop - 1)

    def editor(self, steps: Steps) -> WindowEditor:
        in_frame = super().editor(steps)
        chain: _Chain | None = None

        def edit(batch: WindowFrames) -> Generator[EditEvent, None, list[Frame]]:
            nonlocal chain
            before, window = chain, batch.window
            if not self.canvas_of(window):
                chain = None
                return (yield from in_frame(batch))
            if chain is None or not self.goes_on(window):
                chain = _Chain(self, window)
            # One kind of sound fades into the next.
            fading = before if before is not chain and batch.shared else None
            pictures = yield from chain.pictures(window, steps)
            frames = list(batch.frames)
            for i in range(batch.shared, len(frames)):
                edited = chain.shown(frames[i], window.start + i, pictures[i])
                if fading:
                    old = fading.shown(frames[i], window.start + i, fading.last)
                    share = i / (len(frames) - 1)
                    edited = cv2.addWeighted(edited, share, old, 1 - share, 0)
                frames[i] = replace(frames[i], edited=edited)
            return frames

        return edit


class _Chain:
    """The keyframes of one kind of sound in one shot. Pictures are ``[1, 3, side, side]`` in [-1, 1]."""

    last: Tensor
    _origin: Tensor
    _compositor: TileCompositor | PlateCompositor

    def __init__(self, sampler: CanvasSampler, first: Window) -> None:
        self._sampler = sampler
        self._first = first
        self._look: Look = sampler.dynamics.look[first.stop - 1]
        self._is_plate = sampler.canvas_of(first) == "plate"
        self._bursts = sampler.bursts(first)
        self._second = sampler.second_phrase(first)
        self._bolt: np.ndarray | None = None
        # A tile of the embedded prior is soft, and off in colour.
        self._is_mended = not (self._is_plate or sampler.pack.denoiser.is_latent)
        self._tint: Tensor | float = 0.0
        stride = sampler.pack.denoiser.stride
        side = stride * max(1, round(sampler.recipe.region.size / stride))
        self._everywhere = torch.ones(1, 1, side, side, device=sampler.pack.device)
        self._core = self._everywhere
        if self._is_plate:
            self._core = self._ellipse(*(_CLOUD if self._bursts else _FLAMES))

    def _ellipse(self, row: float, high: float, wide: float) -> Tensor:
        places = torch.linspace(0, 1, self._everywhere.shape[-1]).to(self._everywhere)
        away = torch.hypot((places[:, None] - row) / high, (places - 0.5) / wide)
        return (1.6 * (1 - away)).clamp(0, 1)[None, None]

    def pictures(
        self, window: Window, steps: Steps
    ) -> Generator[EditEvent, None, Sequence[Tensor]]:
        """Sample the new keyframes of a window, and return the picture of each of its frames."""
        sampler = self._sampler
        rows = sampler.new_keyframes(window)
        if not rows:
            nothing = FinishedWindow(np.zeros(0), steps.losses, WarpSums(), 0)
            steps.finish(window, nothing, is_new=steps.stored(window) is None, steps=0)
            return [self.last] * len(window)
        keys = [row - window.start for row in rows]
        finished = stored = steps.stored(window)
        if not isinstance(finished, FinishedWindow):
            began = time.perf_counter() - (finished.seconds if finished else 0.0)
            sample = sampler.sampling(self._inputs(window, rows), self._recipe(window))
            x, losses = yield from steps.take(window, sample, finished, began)
            result = x.clamp(-1, 1).cpu().numpy()
            finished = FinishedWindow(result, losses, WarpSums(), time.perf_counter() - began)
        steps.finish(
            window, finished, is_new=finished is not stored, steps=sampler.steps_of(window)
        )
        sampled = torch.from_numpy(finished.result).to(self._everywhere)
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

    def _begin(self, sampled: Tensor) -> None:
        self._origin = self.last = sampled[:1]
        second = _array(sampled[-1:])
        if self._is_mended and not self._second and (palette := self._sampler.palette):
            colour = palette.colours[self._first.stop - 1].to(sampled).view(3, 1, 1)
            self._tint = TINT * (colour - sampled[0].mean((1, 2), keepdim=True))
        if self._is_plate:
            self._compositor = PlateCompositor(self._sampler.place, bursts=self._bursts)
        else:
            calm = second if self._second == CALM_WATER else None
            self._compositor = TileCompositor(self._look, self._sampler.place, calm)
            self._bolt = second if self._second == BOLT else None

    def shown(self, frame: Frame, row: int, picture: Tensor) -> np.ndarray:
        """Return a frame with a picture composited into it."""
        sampler, now = self._sampler, self._sampler.dynamics[[row]]
        if not now.held[0]:
            return frame.source
        cue = sampler.cues[[row]]
        seconds = sampler.recipe.sampling.drift.speed * float(cue.times[0])
        figures = (float(each[0]) for each in (now.level, now.held, now.peak, now.age))
        at = Backdrop(frame, cue, sampler.recipe.seed, seconds, *figures, flowing=now.flowing[0])
        if self._is_mended:
            picture = sharpened(picture[0] + self._tint, torch.full_like(picture[0], -1))[None]
        edited, allowed = self._compositor.shown(at, _array(picture))
        if self._bolt is not None:
            edited = with_bolt(at, edited, self._bolt, spills=sampler.place.spills)
        return at.framed(edited, allowed)

    def _recipe(self, window: Window) -> Recipe:
        recipe = self._sampler.recipe_of(window)
        if not self._is_plate:
            recipe = Filling(lies(self._look)).settings(recipe)
        if self._sampler.renewal(window) >= ANEW and (self._is_plate or self._second == BOLT):
            recipe = recipe.replace(sampling__start=min(recipe.sampling.start, PLATE_START))
        if not self._sampler.second_phrase(window):
            return recipe
        # The second picture is no later frame, and memory was planned without it.
        return recipe.replace(guidance__lambda_directional=0, compute__chunk=1)

    def _inputs(self, window: Window, rows: list[int]) -> WindowInputs:
        sampler, core = self._sampler, self._core
        assert sampler.palette is not None
        goes_on = window is not self._first
        indices = sampler.cues.frames[rows].tolist()
        embeds = self._targets([window.start, *rows]).to(core)
        source = sampler.palette.colours[rows].to(core)[..., None, None] * self._everywhere
        focus = core.expand(len(rows), -1, -1, -1)
        drafts = None
        if self._is_plate:
            black = torch.full_like(source, _BLACK)
            source, drafts = black, torch.lerp(black, source, (1.3 * core).clamp(max=1))
        if sampler.renewal(window) < ANEW:
            drafts = self._draft(window)
        # Fire has to change more than L_flow would allow.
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
            phrases={i: {CLOUDS: 1.0} for i in indices}
            if self._second == BOLT
            else sampler.phrases,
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
        return replace(
            inputs,
            indices=(*inputs.indices, index),
            source=torch.cat([inputs.source, source]),
            mask=torch.cat([inputs.mask, (FULL_MASK * focus).clamp(max=1)]),
            sound_embeds=torch.cat([inputs.sound_embeds, self._target(self._second).to(focus)]),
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
            clouds = sampler.pack.looks.without_land(self._target(CLOUDS), [self._look])
            return clouds.expand(len(rows), -1)
        if not self._bursts:
            return sampler.steady[rows]
        smoke = torch.from_numpy(sampler.dynamics.smoke[rows]).float()[:, None]
        fire = sampler.steady[rows] if sampler.recipe.guidance.words else self._target(FIREBALL)
        return torch.nn.functional.normalize(torch.lerp(fire, self._target(SMOKE), smoke))

    def _target(self, phrase: str) -> Tensor:
        looks = self._sampler.pack.looks
        return looks.targets(looks.embed_words(phrase)[None])

    def _draft(self, window: Window) -> Tensor:
        """Return the picture that a window's keyframe starts from. A cloud loses the colour that it is about to lose."""
        if not self._bursts:
            return held(torch.lerp(self.last, self._origin, RETURN), self._origin).clamp(-1, 1)
        if self._sampler.dynamics.is_hit[window.stop - 1]:
            return self._origin.flip(-1) if window.index % 2 else self._origin
        before, now = self._sampler.dynamics.smoke[[window.start, window.stop - 1]].tolist()
        lost = min(max((now - before) / (1.001 - before), 0), 1)
        return torch.lerp(self.last, self.last.mean(1, keepdim=True), lost)


def _array(picture: Tensor) -> np.ndarray:
    return ((picture[0] + 1) / 2).clamp(0, 1).permute(1, 2, 0).float().contiguous().cpu().numpy()
