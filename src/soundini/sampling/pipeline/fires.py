"""Render windows of a fire or an explosion. Their crop follows its site, and what burns is put back where it was sampled."""

from collections.abc import Callable
from dataclasses import dataclass, replace
from functools import partial
from itertools import count

import numpy as np
import torch
from torch import Tensor

from soundini.base.pixels import blur, grey
from soundini.drawing.stream import Frame
from soundini.kit.layout import Spot
from soundini.paper.flow.pairs import FlowPairs
from soundini.paper.geometry import ramp
from soundini.paper.pipeline.flames import key_layer
from soundini.paper.pipeline.start import Start, prepare_start
from soundini.paper.pipeline.timeline import per_frame
from soundini.sampling.compositing.layers import GAMMA, CuedFrame, lay_over
from soundini.sampling.compositing.sites import (
    STAND_IN,
    char_ground,
    crop_around,
    track_explosions,
    track_fires,
)
from soundini.sampling.compositing.sprites import Element, Sprite, SpriteCompositor
from soundini.sampling.compositing.window import cue_frame, to_array
from soundini.sampling.pipeline.window import PipelineWindow, TakeLayer
from soundini.scene.stock import defocus_of

_FILLED = 0.87
"""About the share of its crop's sides that a fire or an explosion fills. A larger one would show the edges."""
_SMOKE_GAMMA, _THINNING = 0.62, 0.45
"""Exponent that lightens smoke by day, and the heat by which its soft edge moves inwards in a second."""


class _Flames:
    """Flames that were sampled at their size and with their motion, so the compositor adds neither."""

    update = staticmethod(track_fires)

    def extent(self, at: CuedFrame, sprite: Sprite) -> Spot:
        spot = sprite.spot_at(at)
        # The mask would cut a larger fire off.
        if at.placement.is_given and not at.placement.spills:
            return replace(spot, height=1.35 * spot.height, width=1.15 * spot.width)
        height = 1.45 * spot.height
        foot, effect = spot.row + 0.07 * height, at.placement.recipe.effect
        if effect.has("close_ups") and not (at.placement.is_given or effect.place):
            # Without ground to stand on, flames come from below the picture.
            lower = at.scene.close_up * max(0, 1 + 0.2 * height - foot)
            foot, height = foot + lower, height + lower
        return Spot(foot, spot.column, height, max(spot.width + 0.2 * height, 0.6 * height))

    def layer(self, at: CuedFrame, sprite: Sprite, picture: np.ndarray) -> np.ndarray:
        layer = np.zeros((*at.scene.size, 4), np.float32)
        layer[..., 3] = char_ground(at.scene, sprite.spot_at(at), sprite.size)
        lay_over(layer, picture, self.extent(at, sprite))
        return sprite.opacity * _defocused(layer, at)


class _Cloud:
    """An explosion whose growth was sampled, so the compositor does not scale it."""

    update = staticmethod(track_explosions)

    def extent(self, at: CuedFrame, sprite: Sprite) -> Spot:
        spot = sprite.spot_at(at)
        height = min(spot.height, 1.1 * spot.width, spot.row + 0.25) / _FILLED
        return Spot(spot.row + 0.1 * height, spot.column, height, 1.1 * height)

    def layer(self, at: CuedFrame, sprite: Sprite, picture: np.ndarray) -> np.ndarray:
        layer = np.zeros((*at.scene.size, 4), np.float32)
        lay_over(layer, picture, self.extent(at, sprite))
        return sprite.opacity * _defocused(layer, at)


def _defocused(layer: np.ndarray, at: CuedFrame) -> np.ndarray:
    """Blur a layer like the background, unless the user has put it somewhere else."""
    if at.placement.is_given or not at.placement.recipe.effect.has("close_ups"):
        return layer
    sigma = defocus_of(grey(at.scene.picture), 1 - at.scene.layers.front)
    return blur(layer, sigma) if sigma else layer


@dataclass
class _Fire(TakeLayer):
    """The sites of a take, and the last crop around them. All crops get the size of the first."""

    element: Element
    compositor: SpriteCompositor
    crop: Tensor | None = None

    def begin(self, at: CuedFrame, row: int, picture: Tensor) -> Callable[[], Frame]:
        return self.compositor.begin(at, to_array(picture))


class FireWindow(PipelineWindow):
    def make_layer(self) -> TakeLayer:
        element = _Flames() if self.batch.entry.kind == "fire" else _Cloud()
        return _Fire(element, SpriteCompositor(element))

    def make_start(self) -> tuple[Start, FlowPairs]:
        sampler, source = self.sampler, self._track()
        mask = torch.ones_like(source[:, :1])
        config = self.config.replace(colour_start=False, round_boxes=False)
        sound = replace(self.timeline.sound, peak=_FILLED**2 * self.timeline.sound.peak)
        timeline = replace(self.timeline, sound=sound, levels=_FILLED**2 * self.timeline.levels)
        aids = timeline, sampler.pack, config, sampler.recipe.seed
        return prepare_start(source, mask, *aids, edges=(1, 1, 1, 1)), FlowPairs.still(mask[1:])

    def pictures(self, sampled: Tensor) -> Tensor:
        """Key each frame after interpolating it, so that its flames have sharp outlines."""
        start = self.start
        assert start.heat is not None
        frames = self.interpolate((sampled + 1) * start.matte[self.rows]) - 1
        colours, alpha, _ = key_layer(frames.clamp(-1, 1), start.heat, self.timeline)
        ages = per_frame(self.timeline.shares["explosion"] * self.timeline.sound.age, alpha)
        alpha = alpha * (start.heat / (0.2 + _THINNING * ages)).clamp(max=1)
        daylight = ramp(start.source.mean((1, 2, 3), keepdim=True), -0.8, -0.2)
        smoke = daylight * ramp(ages, 0, 1) * ramp(colours[:, :1] - colours[:, 2:], 0.4, 0.1)
        colours = torch.lerp(colours**GAMMA, colours**_SMOKE_GAMMA, smoke)
        return 2 * torch.cat([alpha * colours, alpha], 1) - 1

    def _track(self) -> Tensor:
        """Follow the site through the window, and return the crop around it in each frame."""
        sampler, batch, fire = self.sampler, self.batch, self.layer
        assert isinstance(fire, _Fire)
        crops = [] if fire.crop is None else [fire.crop]
        rows = count(batch.window.start + batch.shared)
        for at in map(partial(cue_frame, sampler), batch.frames[batch.shared :], rows):
            fire.compositor.track([at])
            extent = fire.element.extent(at, fire.compositor.main_sprite(at) or STAND_IN)
            size = (crops[0].shape[-2], crops[0].shape[-1]) if crops else sampler.recipe.region.size
            crops.append(crop_around(at, extent, size, sampler.pack))
        fire.crop = crops[-1]
        return torch.cat(crops)
