"""Render windows of a fire or an explosion. Their crop follows its site, and what burns is put back where it was sampled."""

from collections.abc import Callable
from dataclasses import dataclass, replace
from functools import cached_property, partial
from itertools import count, islice
from typing import NamedTuple

import torch
import torch.nn.functional as F
from torch import Tensor

from soundini.method.flow import FlowPairs
from soundini.models.geometry import ramp
from soundini.rendering.compositing.elements import FILLED, Cloud, Flames
from soundini.rendering.compositing.layers import GAMMA, CuedFrame
from soundini.rendering.compositing.sites import STAND_IN
from soundini.rendering.compositing.sprites import Element, Sprite, SpriteCompositor
from soundini.rendering.compositing.stream import Frame
from soundini.sampling.pictures.window import PipelineWindow, TakeLayer
from soundini.sampling.pipeline.flames import key_layer, shade_billows
from soundini.sampling.pipeline.heat import heat_of, heat_of_plumes
from soundini.sampling.pipeline.start import Start
from soundini.sampling.pipeline.timeline import per_frame
from soundini.sampling.windows.rendering import crop_around, cue_frame, to_array
from soundini.sound.hearing.looks import LOOKS

_FOOT = (0.03, 0.13)
"""Shares of its crop's height between which a cloud becomes opaque."""
_LEEWAY = 0.2
"""The compositor's leeway at a site that the user has not chosen. Without it, somebody who jumps vanishes behind the fire."""
_SMOKE, _THINNING = (0.09, 0.55), 0.33
"""Black level and contrast of smoke by day, and the heat by which its soft edge moves inwards in a second."""
_COOLING, _SOOT = 0.3, 0.45
"""Share of its leaving in which a cloud's fire goes out, and the brightness of the soot relative to that fire."""


class Crop(NamedTuple):
    """The picture around a frame's main sprite, ``[1, 3, h, w]``."""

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

    @property
    def _is_wall(self) -> bool:
        """Whether the fire is a wall. An explosion that shares its take bursts from that."""
        placement = self.sampler.placement_of(self.batch.window.start)
        return placement.staging(LOOKS["flames"]).mode in ("wall", "place")

    def make_element(self) -> Element:
        if self.batch.entry.kind == "explosion":
            return Cloud()
        return Flames({}, self._is_wall)

    def make_layer(self) -> TakeLayer:
        element, placement = self.make_element(), self.sampler.placement_of(self.batch.window.start)
        is_free = not (placement.is_given or placement.recipe.effect.place)
        return _Fire(element, SpriteCompositor(element, leeway=_LEEWAY * is_free))

    def make_start(self) -> tuple[Start, FlowPairs]:
        source = torch.cat([crop.picture for crop in self._crops])
        heat = self.find_heat(self._crops).to(source)
        return Start(source, source, heat, self.timeline).ignited(heat), FlowPairs.still(heat[1:])

    def find_heat(self, crops: list[Crop]) -> Tensor:
        return self.fill_with_heat(*crops[0].picture.shape[2:])

    def fill_with_heat(self, height: int, width: int) -> Tensor:
        sound = replace(self.timeline.sound, peak=FILLED**2 * self.timeline.sound.peak)
        timeline = replace(self.timeline, sound=sound, levels=FILLED**2 * self.timeline.levels)
        regions = F.pad(torch.ones(len(self.timeline.frames), 1, height, width), (1, 1, 1, 1))
        seed, moves = self.sampler.recipe.seed, self.config.natural_motion
        heat = heat_of(regions, timeline, seed, moves=moves)[..., 1:-1, 1:-1]
        if self.batch.entry.kind != "fire" or not self._is_wall:
            return heat
        up = torch.linspace(1, 0, heat.shape[2])[:, None].expand_as(heat)
        tops = (self.timeline.levels * self.timeline.flare**1.5) ** 0.4
        plumes = (1.3 * (per_frame(tops, heat) - up)).clamp(0, 1)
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
        # The prior gives a cloud a solid base, which would lie on the ground like a slab.
        foot = ramp(torch.linspace(1, 0, alpha.shape[2]).to(alpha)[:, None], *_FOOT)
        alpha = alpha.lerp(alpha * foot, ramp(ages, 0, 0.15))
        colours = self._without_embers(colours)
        daylight = ramp(start.source.mean((1, 2, 3), keepdim=True), -0.8, -0.2)
        smoke = daylight * ramp(ages, 0, 0.3) * ramp(colours[:, :1] - colours[:, 2:], 0.4, 0.1)
        colours = torch.lerp(colours**GAMMA, _SMOKE[0] + _SMOKE[1] * colours, smoke)
        colours = colours.lerp(colours * shade_billows(start.heat), ramp(ages, 0, 0.5))
        return 2 * torch.cat([alpha * colours, alpha], 1) - 1

    def _without_embers(self, colours: Tensor) -> Tensor:
        """Turn the fire of a cloud that leaves into soot, the brightest last. Smoke may thin out, but a thin flame is a ghost."""
        if (stem := self.sampler.stem) is None:
            return colours
        gone = 1 - stem.presence[self.batch.window.start : self.batch.window.stop]
        cooled = per_frame(self.timeline.shares["explosion"] * gone / _COOLING, colours)
        soot = _SOOT * colours.mean(1, keepdim=True)
        return colours.lerp(soot, ramp(2 * cooled - colours[:, 1:2], 0, 1))

    @cached_property
    def _crops(self) -> list[Crop]:
        """The crop around the site in each frame. Finding them follows the site through the window."""
        sampler, batch, fire = self.sampler, self.batch, self.fire
        if isinstance(fire.element, Flames):
            shares = self.timeline.shares["explosion"].tolist()
            fire.element.explodes = dict(zip(self.timeline.frames.tolist(), shares, strict=True))
        crops = [] if fire.crop is None else [fire.crop]
        rows = count(batch.window.start + batch.shared)
        for at in map(
            partial(cue_frame, sampler),
            islice(batch.frames, batch.shared, None),
            rows,
            strict=False,
        ):
            fire.compositor.track(at)
            sprite = fire.compositor.main_sprite(at) or STAND_IN
            size = (
                (crops[0].picture.shape[2], crops[0].picture.shape[3])
                if crops
                else sampler.recipe.region.size
            )
            picture = crop_around(at, fire.element.extent(at, sprite), size, sampler.pack)
            crops.append(Crop(sprite, picture))
        fire.crop = crops[-1]
        return crops
