"""Render what is sampled apart from the frame: a surface on a tile, and the draft of a fire on a black plate.

A canvas knows nothing of the camera and the loudness; the compositor adds both. Pictures are ``[1, 3, side, side]`` in [-1, 1].
"""

from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, replace

import numpy as np
import torch
from torch import Tensor

from soundini.compositing.fronts import cover_of
from soundini.compositing.layers import CuedFrame
from soundini.compositing.stream import Frame
from soundini.compositing.surface import Tiling, begin_surface
from soundini.cues.sheet import MARK_STEP
from soundini.hearing.table import Look
from soundini.kit.compose import FULL_MASK
from soundini.legacy.keyframes.blending import BACKDROP_GUIDANCE
from soundini.legacy.keyframes.chain import CALM_WATER, KeyframeSampler
from soundini.legacy.keyframes.plates import add_bolt
from soundini.legacy.keyframes.tiles import make_ripples, make_tile
from soundini.legacy.keyframes.warm_start import match_colours
from soundini.paper.flow.pairs import FlowPairs
from soundini.paper.joint.looks import BOLT
from soundini.paper.loop.paste import sharpened
from soundini.paper.loop.stages import FULL_NOISE
from soundini.paper.loop.window import WindowInputs
from soundini.paper.pipeline.targets import CLOUDS
from soundini.sampling.windows.inbetween import SampledKeyframes, inbetween
from soundini.sampling.windows.plan import PlanEntry
from soundini.sampling.windows.rendering import SampledLayer, composite_layer, to_array
from soundini.sampling.windows.sampler import Handover, Renderer, WindowFrames
from soundini.sampling.windows.store import FinishedWindow

RETURN = 0.35
"""Share by which each keyframe returns to the first, so that nothing builds up in a long shot."""
TINT = 0.75
"""Share by which a tile returns to the colour of its target. The embedded prior makes sand and snow as blue as water."""
_CLOUD = (0.5, 0.56, 0.56)
_FLAMES = (0.75, 0.78, 0.55)
_BOLT = (0.5, 0.7, 0.02)
_AROUND_BOLT = (0.5, 0.8, 0.4)
"""Ellipses on a plate: the row of the middle and the half axes, down and across. Flames stand on the lower edge."""
_BLACK = -0.96
_GRID = 2048
"""Targets are rounded to multiples of 1 / _GRID, so that floating-point noise does not change their key in the store."""


@dataclass(frozen=True)
class Plate(Handover):
    picture: Tensor


@dataclass(frozen=True)
class TileRenderer(Renderer):
    chain: KeyframeSampler
    batch: WindowFrames

    def prepare(self) -> WindowInputs:
        chain, keyframe, tiles = self.chain, self.batch.entry, self.batch.inherit(_Tiles)
        inputs = _plain_inputs(chain, keyframe)
        if tiles is not None:
            inputs = continue_canvas(keyframe, inputs, tiles.first, tiles.last)
        return self._add_extra(inputs) if keyframe.extra else inputs

    def composite(self, finished: FinishedWindow) -> tuple[Iterator[Frame], _Tiles]:
        chain, batch = self.chain, self.batch
        sampled = torch.from_numpy(finished.result).float().to(chain.pack.device)
        tiles = batch.inherit(_Tiles) or _Tiles(chain, batch.entry, sampled)
        pictures, tiles.last = morph_canvas(chain, batch.entry, tiles.last, sampled)
        return composite_layer(chain, batch, tiles, pictures), tiles

    def _add_extra(self, inputs: WindowInputs) -> WindowInputs:
        """Add calm water or a bolt to the first keyframes of a tile."""
        rows, phrase = self.batch.entry.rows, self.batch.entry.extra
        source, focus, drafts, strength = inputs.source[:1], inputs.mask[:1], None, 1.0
        if phrase == BOLT:  # it starts as a line on a plate, with all the guidance
            source, focus = torch.full_like(source, _BLACK), _ellipse(source, *_AROUND_BOLT)
            drafts = torch.cat([inputs.source, source + 2 * _ellipse(source, *_BOLT)])
            strength = 1 / BACKDROP_GUIDANCE
        index = inputs.indices[-1] + MARK_STEP
        target = _round(self.chain.embed_variant(phrase, rows[-1:]))
        return replace(
            inputs,
            indices=(*inputs.indices, index),
            source=torch.cat([inputs.source, source]),
            mask=torch.cat([inputs.mask, (FULL_MASK * focus).clamp(max=1)]),
            sound_embeds=torch.cat([inputs.sound_embeds, target.to(focus)]),
            strength=torch.cat([inputs.strength, strength * inputs.strength[:1]]),
            pairs=inputs.pairs.followed_by(FlowPairs.still(0 * focus)),
            own_terms=(*self.chain.terms, *self.chain.embers([*rows, rows[-1]])),
            focus=torch.cat([inputs.mask, focus]),
            drafts=drafts,
            phrases={**inputs.phrases, index: {phrase: 1.0}},
        )


class _Tiles(SampledLayer):
    """What a surface keeps from its first keyframe on."""

    def __init__(self, chain: KeyframeSampler, keyframe: PlanEntry, sampled: Tensor) -> None:
        row, extra = keyframe.window.stop - 1, to_array(sampled[-1:])
        self.first = self.last = sampled[:1]
        self._chain = chain
        self._look: Look = chain.dynamics.look[row]
        self._calm = make_ripples(extra) if keyframe.extra == CALM_WATER else None
        self._bolt = extra if keyframe.extra == BOLT else None
        colour = chain.palette.colours[row].to(sampled).view(3, 1, 1)
        self._tint = (
            0 if keyframe.extra else TINT * (colour - sampled[0].mean((1, 2), keepdim=True))
        )

    def begin(self, at: CuedFrame, row: int, picture: Tensor) -> Callable[[], Frame]:
        if "tint" in self._chain.needs:
            picture = sharpened(picture[0] + self._tint, torch.full_like(picture[0], -1))[None]
        edited = begin_surface(at, self._tiling(at, row, to_array(picture)))()
        if self._bolt is not None:
            edited = add_bolt(at, edited, self._bolt)
        return lambda: edited

    def _tiling(self, at: CuedFrame, row: int, picture: np.ndarray) -> Tiling:
        """Follow the loudness: quiet water is calm and a quiet sky light, while other surfaces cover less."""
        look, flowing = self._look, self._chain.dynamics.flowing[row]
        if self._calm is None:
            flowing = replace(flowing, ripple=flowing.ripple * (0.4 + 0.9 * at.level))
        tile = make_tile(picture, is_surf=self._calm is not None)
        return Tiling(tile, look, flowing, cover_of(at, look), at.level, calm=self._calm)


@dataclass(frozen=True)
class PlateRenderer(Renderer):
    """Samples flames or a fireball on black, from a spot of their colour. The next entry inherits the picture."""

    chain: KeyframeSampler
    batch: WindowFrames

    def prepare(self) -> WindowInputs:
        return replace(plate_inputs(self.chain, self.batch.entry), own_terms=())

    def composite(self, finished: FinishedWindow) -> tuple[list[Frame], Plate]:
        picture = torch.from_numpy(finished.result).to(self.chain.pack.device)
        return list(self.batch.frames), Plate(picture)


def _plain_inputs(chain: KeyframeSampler, keyframe: PlanEntry) -> WindowInputs:
    """Return a square in the colour of its target for each row of an entry."""
    recipe, rows = chain.recipe, keyframe.rows
    mask = torch.ones(len(rows), 1, *chain.size_of(keyframe), device=chain.pack.device)
    indices = chain.cues.frames[rows].tolist()
    phrases = [chain.phrases.get(frame, {}) for frame in indices]
    if keyframe.target == "clouds" and not (recipe.guidance.words or recipe.sound.table):
        phrases = [{CLOUDS: 1.0}] * len(rows)
    if not chain.terms:  # only a user's loss needs the numbers of the frames
        indices = [keyframe.depth * recipe.window.frames + i for i in range(len(rows))]
    embeds = _round(chain.embed(keyframe.target, [keyframe.window.start, *rows])).to(mask)
    return WindowInputs(
        indices=tuple(indices),
        source=_round(chain.palette.colours[rows]).to(mask)[..., None, None] * mask,
        mask=mask,
        sound_embeds=embeds[1:],
        strength=mask.new_ones(len(rows)),
        pairs=FlowPairs.still(mask[1:] if keyframe.predecessor is None else mask),
        own_terms=(*chain.terms, *chain.embers(rows)),
        focus=mask,
        renewal=keyframe.noise_level,
        anchor_embed=None if keyframe.predecessor is None else embeds[:1],
        phrases=dict(zip(indices, phrases, strict=True)),
    )


def plate_inputs(chain: KeyframeSampler, keyframe: PlanEntry) -> WindowInputs:
    plain = _plain_inputs(chain, keyframe)
    # A brighter start leaves no gaps between flames.
    shape, brightness = (_FLAMES, 0.6) if keyframe.target == "steady" else (_CLOUD, 1.0)
    focus = plain.mask * _ellipse(plain.mask, *shape)
    black = torch.full_like(plain.source, _BLACK)
    drafts = torch.lerp(black, plain.source, brightness * (1.3 * focus).clamp(max=1))
    mask = (FULL_MASK * focus).clamp(max=1)
    return replace(plain, source=black, mask=mask, focus=focus, drafts=drafts)


def continue_canvas(
    keyframe: PlanEntry, inputs: WindowInputs, first: Tensor, last: Tensor
) -> WindowInputs:
    """Tie a canvas to its last keyframe, and start from that one unless it starts from noise."""
    if keyframe.noise_level >= FULL_NOISE:
        return replace(inputs, anchor=last)
    draft = match_colours(torch.lerp(last, first, RETURN), first).clamp(-1, 1)
    return replace(inputs, anchor=last, drafts=draft)


def morph_canvas(
    chain: KeyframeSampler,
    keyframe: PlanEntry,
    last: Tensor,
    sampled: Tensor,
    hits: Sequence[int] = (),
) -> tuple[Sequence[Tensor], Tensor]:
    """Return the picture of each frame of a window, and its last keyframe."""
    window = keyframe.window
    if not (keys := [row - window.start for row in keyframe.rows]):
        return [last] * len(window), last
    sampled = sampled[: len(keys)]
    if keys[0]:
        keys, sampled = [0, *keys], torch.cat([last, sampled])
    cover = torch.ones_like(sampled[:, :1])
    # Black is 0 here, so that it stays black where detail is restored.
    keyframes = SampledKeyframes(keys, sampled + 1, 0 * cover, cover, hits)
    black = sampled.new_zeros(len(window), *sampled.shape[1:])
    still = FlowPairs.still(cover[:1].expand(len(window) - 1, -1, -1, -1))
    return (inbetween(keyframes, black, still, chain.pack.flow) - 1).split(1), sampled[-1:]


def _ellipse(canvas: Tensor, row: float, high: float, wide: float) -> Tensor:
    places = torch.linspace(0, 1, canvas.shape[-1]).to(canvas)
    away = torch.hypot((places[:, None] - row) / high, (places - 0.5) / wide)
    return (1.6 * (1 - away)).clamp(0, 1)[None, None]


def _round(values: Tensor) -> Tensor:
    return (values * _GRID).round() / _GRID + 0.0  # which turns -0 into 0
