"""Render windows of a fire or an explosion. Their crop follows its site, and what burns is put back where it was sampled."""

import math
from collections.abc import Callable, Mapping
from dataclasses import dataclass, replace
from functools import partial
from itertools import count
from typing import Any, NamedTuple

import numpy as np
import torch
import torch.nn.functional as F
from torch import Tensor

from soundini.base.pixels import blur, grey, lerp, tint
from soundini.drawing.stream import Frame
from soundini.effects.fire import fire
from soundini.effects.fire.fuel import FireSite
from soundini.kit.layout import Spot
from soundini.paper.flow.pairs import FlowPairs
from soundini.paper.geometry import ramp
from soundini.paper.pipeline.flames import key_layer, shade_billows
from soundini.paper.pipeline.heat import heat_of, heat_of_plumes
from soundini.paper.pipeline.start import Start
from soundini.paper.pipeline.timeline import per_frame
from soundini.placement.sites import Site
from soundini.sampling.compositing.layers import GAMMA, CuedFrame, lay_over
from soundini.sampling.compositing.sites import (
    STAND_IN,
    char_ground,
    cloud_opacity,
    crop_around,
    track_explosions,
    track_fires,
)
from soundini.sampling.compositing.sprites import Element, Sprite, SpriteCompositor, Sprites
from soundini.sampling.compositing.window import cue_frame, to_array
from soundini.sampling.pipeline.window import PipelineWindow, TakeLayer
from soundini.scene.stock import defocus_of

_FILLED = 0.87
"""About the share of its crop's sides that a fire or an explosion fills. A larger one would show the edges."""
_BLAST, _DRIFT = 1.5, 0.08
"""Factor by which an explosion is higher than the fire that it comes from, and the share by which smoke grows in a second."""
_FLASH, _GLARE = 0.09, np.array([1.3, 1.05, 0.7], np.float32)
"""Seconds in which the flash of a bang falls to a third, and its colour."""
_SMOKE, _THINNING = (0.09, 0.55), 0.33
"""Black level and contrast of smoke by day, and the heat by which its soft edge moves inwards in a second."""


@dataclass
class _Flames:
    """Flames that were sampled at their size and with their motion, so the compositor adds neither.

    Args:
        explodes: the share of an explosion in each frame of the current window, by its number.
    """

    explodes: Mapping[int, float]

    def update(self, at: CuedFrame, sprites: Sprites) -> None:
        track_fires(at, sprites, _further_fires(at) if _is_new(at) else ())

    def extent(self, at: CuedFrame, sprite: Sprite) -> Spot:
        flames, share = self._extent(at, sprite), self.explodes.get(at.number, 0)
        if not (share and at.placement.spills):
            return flames
        height = max(flames.height, min(_BLAST * flames.height, flames.row + 0.2))
        height, width = lerp(
            np.array([flames.height, flames.width]),
            np.array([height, max(flames.width, 1.1 * height)]),
            share,
        )
        return Spot(flames.row + 0.1 * (height - flames.height), flames.column, height, width)

    def _extent(self, at: CuedFrame, sprite: Sprite) -> Spot:
        spot = sprite.spot_at(at)
        # The mask would cut a larger fire off.
        if at.placement.is_given and not at.placement.spills:
            return replace(spot, height=1.35 * spot.height, width=1.15 * spot.width)
        if _has_no_footing(at):  # a wall of flames, which no head can hide
            aspect = at.scene.size[1] / at.scene.size[0]
            size = fire.read_settings(at.placement.recipe.effect.settings).size
            return Spot(1 + 0.1 * size, aspect / 2, 1.2 * size, 1.2 * aspect)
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
        extent, explodes = self.extent(at, sprite), self.explodes.get(at.number, 0)
        lay_over(layer, picture[:, :: -1 if sprite.number % 2 else 1].copy(), extent)
        _add_flash(layer, at, extent, at.age if explodes else math.inf)
        return sprite.opacity * float(lerp(1, cloud_opacity(at), explodes)) * _defocused(layer, at)


class _Cloud:
    """An explosion whose growth was sampled, so the compositor does not scale it."""

    update = staticmethod(track_explosions)

    def extent(self, at: CuedFrame, sprite: Sprite) -> Spot:
        spot = sprite.spot_at(at)
        height = min(spot.height, 1.1 * spot.width, spot.row + 0.25) / _FILLED
        if _is_new(at) and at.placement.spills:  # smoke needs room to rise
            height = min(1.4 * max(spot.height, 0.7 * spot.width), spot.row + 0.4) * (
                1 + _DRIFT * min(sprite.age, 4)
            )
        return Spot(spot.row + 0.1 * height, spot.column, height, 1.1 * height)

    def layer(self, at: CuedFrame, sprite: Sprite, picture: np.ndarray) -> np.ndarray:
        layer = np.zeros((*at.scene.size, 4), np.float32)
        lay_over(layer, picture, extent := self.extent(at, sprite))
        _add_flash(layer, at, extent, sprite.age)
        return sprite.opacity * _defocused(layer, at)


def _is_new(at: CuedFrame) -> bool:
    return at.placement.recipe.effect.has("bursts")


def _own_sites(at: CuedFrame) -> Mapping[str, Any]:
    return at.placement.lay_out([fire])[at.placement.frames.index(at.number)].sites[fire.name]


def _has_no_footing(at: CuedFrame) -> bool:
    """Return whether a fire has found neither ground nor a vehicle, and the user has given it no place."""
    if not _is_new(at) or at.placement.is_given or at.placement.region.added is not None:
        return False
    return not (_own_sites(at)["ground"] or _own_sites(at)["vehicle"])


def _further_fires(at: CuedFrame) -> list[Site]:
    """Return the sites on the ground that are in sight or near it. In a pan, the next fire enters as the last one leaves."""
    if at.placement.is_given:
        return []
    shot, frame = at.placement.shot.level, at.placement.frames.index(at.number)
    spots = (
        each.spot for each in (FireSite(**x) for x in _own_sites(at)["ground"]) if each.is_near
    )
    return [
        Site.from_stage(shot, frame, x, x.row) for x in spots if -1 < x.column < shot.aspect + 1
    ]


def _add_flash(layer: np.ndarray, at: CuedFrame, extent: Spot, age: float) -> None:
    """Draw the glare of a bang into a layer. It reaches far beyond the crop that is sampled."""
    if age > 5 * _FLASH or not _is_new(at):
        return
    rows, columns = (each / len(layer) for each in at.scene.coarse_grid)
    away = (
        np.hypot(rows - extent.row + 0.22 * extent.height, columns - extent.column) / extent.height
    )
    glare = at.peak * math.exp(-age / _FLASH) / (1 + (away / 0.2) ** 2)
    layer[..., :3] += tint(at.scene.enlarged(glare.astype(np.float32)), _GLARE)


def _defocused(layer: np.ndarray, at: CuedFrame) -> np.ndarray:
    """Blur a layer like the background, unless the user has put it somewhere else."""
    if at.placement.is_given or not at.placement.recipe.effect.has("close_ups"):
        return layer
    sigma = defocus_of(grey(at.scene.picture), 1 - at.scene.layers.front)
    return blur(layer, sigma) if sigma else layer


class Crop(NamedTuple):
    """The picture around a frame's main sprite, ``[1, 3, h, w]``."""

    at: CuedFrame
    sprite: Sprite
    picture: Tensor


@dataclass
class _Fire(TakeLayer):
    """The sites of a take, and the last crop around them. All crops get the size of the first."""

    element: Element
    compositor: SpriteCompositor
    crop: Crop | None = None

    def begin(self, at: CuedFrame, row: int, picture: Tensor) -> Callable[[], Frame]:
        return self.compositor.begin(at, to_array(picture))


class FireWindow(PipelineWindow):
    @property
    def fire(self) -> _Fire:
        assert isinstance(self.layer, _Fire)
        return self.layer

    def make_element(self) -> Element:
        if self.batch.entry.kind == "explosion":
            return _Cloud()
        return _Flames({})

    def make_layer(self) -> TakeLayer:
        return _Fire(element := self.make_element(), SpriteCompositor(element))

    def make_start(self) -> tuple[Start, FlowPairs]:
        crops = self._track()
        source = torch.cat([crop.picture for crop in crops])
        heat = self.find_heat(crops).to(source)
        return Start(source, source, heat, self.timeline).ignited(heat), FlowPairs.still(heat[1:])

    def find_heat(self, crops: list[Crop]) -> Tensor:
        sound = replace(self.timeline.sound, peak=_FILLED**2 * self.timeline.sound.peak)
        timeline = replace(self.timeline, sound=sound, levels=_FILLED**2 * self.timeline.levels)
        regions = F.pad(torch.ones(len(crops), 1, *crops[0].picture.shape[2:]), (1, 1, 1, 1))
        seed, moves = self.sampler.recipe.seed, self.config.natural_motion
        heat = heat_of(regions, timeline, seed, moves=moves)[..., 1:-1, 1:-1]
        if self.batch.entry.kind != "fire" or not _has_no_footing(crops[0].at):
            return heat
        up = torch.linspace(1, 0, heat.shape[2])[:, None].expand_as(heat)
        plumes = (1.3 * (per_frame(self.timeline.levels**0.4, heat) - up)).clamp(0, 1)
        wall = heat_of_plumes(plumes, [0.0] * len(heat), timeline, seed, moves=moves)
        return heat.lerp(wall, per_frame(timeline.shares["fire"], heat))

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
        colours = torch.lerp(colours**GAMMA, _SMOKE[0] + _SMOKE[1] * colours, smoke)
        colours = colours.lerp(colours * shade_billows(start.heat), ramp(ages, 0, 0.5))
        return 2 * torch.cat([alpha * colours, alpha], 1) - 1

    def _track(self) -> list[Crop]:
        """Follow the site through the window, and return the crop around it in each frame."""
        sampler, batch, fire = self.sampler, self.batch, self.fire
        if isinstance(fire.element, _Flames):
            shares = self.timeline.shares["explosion"].tolist()
            fire.element.explodes = dict(zip(self.timeline.frames.tolist(), shares, strict=True))
        crops = [] if fire.crop is None else [fire.crop]
        rows = count(batch.window.start + batch.shared)
        for at in map(partial(cue_frame, sampler), batch.frames[batch.shared :], rows):
            fire.compositor.track([at])
            sprite = fire.compositor.main_sprite(at) or STAND_IN
            size = (
                (crops[0].picture.shape[2], crops[0].picture.shape[3])
                if crops
                else sampler.recipe.region.size
            )
            picture = crop_around(at, fire.element.extent(at, sprite), size, sampler.pack)
            crops.append(
                Crop(replace(at), sprite, picture)
            )  # the copy holds no scene, which is large
        fire.crop = crops[-1]
        return crops
