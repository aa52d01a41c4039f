"""Render the windows of a fire or an explosion.

The flames are sampled in a crop that follows their *site*, the spot in the scene where they stand. They are then keyed out, and
laid back into each frame as a *sprite*, behind the figures that stand in front. A *wall* of flames spans the frame's width.
"""

from collections.abc import Callable
from dataclasses import dataclass, replace
from functools import partial
from typing import NamedTuple

import cv2
import numpy as np
import torch
import torch.nn.functional as F
from torch import Tensor

from soundini.base.boxes import Box, area_size
from soundini.kit.layout import Spot
from soundini.method.flow import FlowPairs
from soundini.models.geometry import ramp, to_model
from soundini.rendering.compositing.blaze import show_blaze
from soundini.rendering.compositing.elements import FILLED, Cloud, Flames
from soundini.rendering.compositing.layers import FLAME_GAMMA, CuedFrame
from soundini.rendering.compositing.sprites import Element, Sprite, SpriteCompositor
from soundini.rendering.compositing.stream import Frame
from soundini.rendering.compositing.tracking import FALLBACK_SPRITE
from soundini.sampling.pictures.places import Surroundings
from soundini.sampling.pictures.window import PipelineWindow, SequenceCompositor, to_array
from soundini.sampling.pipeline.flames import key_flames, shade_billows
from soundini.sampling.pipeline.heat import heat_of, heat_of_plumes
from soundini.sampling.pipeline.start import Start
from soundini.sampling.pipeline.timeline import per_frame
from soundini.sound.hearing.looks import LOOKS

_OPAQUE_HEIGHTS = (0.03, 0.13)
"""An explosion's cloud fades in across this range of heights, as fractions of its crop from the bottom."""
_DEPTH_LEEWAY = 0.2
"""Frame heights by which feet may lie above an automatically placed fire and stay in front of it, as in a jump."""
_DAY_SMOKE_BLACK = 0.09
_DAY_SMOKE_CONTRAST = 0.55
_THINNING_PER_SECOND = 0.33
"""Rate at which the soft edge of smoke moves inwards, in units of the heat map."""
_EXTINCTION_SHARE = 0.3
"""Fraction of an explosion's fade-out during which its fire turns to soot."""
_SOOT_BRIGHTNESS = 0.45
"""Brightness of soot, relative to the fire that it replaces."""
_WORLD_CROP_SHAPES = {"fire": Box(0, 0, 16, 9), "explosion": Box(0, 0, 11, 10)}
_WORLD_BACKGROUND = -0.85
"""The dark grey on which the flames of a burning world are sampled."""


class Crop(NamedTuple):
    """The part of a frame around its main sprite, ``[1, 3, h, w]``."""

    sprite: Sprite
    image: Tensor


@dataclass
class _FireCompositor(SequenceCompositor):
    element: Element
    sprites: SpriteCompositor
    last_crop: Crop | None = None
    size: tuple[int, int] | None = None

    def begin(self, at: CuedFrame, row: int, image: Tensor) -> Callable[[], Frame]:
        return self.sprites.begin(at, to_array(image))


class FireWindow(PipelineWindow):
    @property
    def fire(self) -> _FireCompositor:
        assert isinstance(self.compositor, _FireCompositor)
        return self.compositor

    @property
    def _is_wall(self) -> bool:
        """Whether a fire in this shot is a wall. An explosion in the same sequence bursts from that wall."""
        return self.placement.staging(LOOKS["flames"]).mode in ("wall", "place")

    def make_element(self) -> Element:
        """Return the object that sizes and draws the sprites."""
        return Cloud() if self.task.entry.kind == "explosion" else Flames({}, self._is_wall)

    def make_compositor(self) -> SequenceCompositor:
        element = self.make_element()
        is_free = not (self.placement.is_given or self.placement.recipe.effect.place)
        return _FireCompositor(element, SpriteCompositor(element, leeway=_DEPTH_LEEWAY * is_free))

    def make_start(self) -> tuple[Start, FlowPairs]:
        crops = self._follow_site()
        source = torch.cat([crop.image for crop in crops])
        return self.start_from(source, self.find_heat(crops).to(source))

    def start_from(self, source: Tensor, heat: Tensor) -> tuple[Start, FlowPairs]:
        return Start(source, source, heat, self.timeline).with_glow(heat), FlowPairs.still(heat[1:])

    def find_heat(self, crops: list[Crop]) -> Tensor:
        return self.fill_with_heat(*crops[0].image.shape[2:])

    def fill_with_heat(self, height: int, width: int) -> Tensor:
        """Return the heat map (1 in the core, 0 outside) of flames that nearly fill a crop, ``[T, 1, height, width]``."""
        sound = replace(self.timeline.sound, peak=FILLED**2 * self.timeline.sound.peak)
        timeline = replace(self.timeline, sound=sound, levels=FILLED**2 * self.timeline.levels)
        regions = F.pad(torch.ones(len(self.timeline.frames), 1, height, width), (1, 1, 1, 1))
        moves = self.config.natural_motion
        heat = heat_of(regions, timeline, self.seed, moves=moves)[..., 1:-1, 1:-1]
        if self.task.entry.kind != "fire" or not self._is_wall:
            return heat
        up = torch.linspace(1, 0, heat.shape[2])[:, None].expand_as(heat)
        tops = (self.timeline.levels * self.timeline.flame_sizes**1.5) ** 0.4
        plumes = (1.3 * (per_frame(tops, heat) - up)).clamp(0, 1)
        wall = heat_of_plumes(plumes, [0.0] * len(heat), timeline, self.seed, moves=moves)
        return heat.lerp(wall, per_frame(timeline.shares["fire"], heat))

    def make_images(self, sampled: Tensor) -> Tensor:
        """Return premultiplied RGBA. Each frame is keyed after it is interpolated, so that its flames have sharp outlines."""
        start = self.start
        assert start.heat is not None
        frames = self.interpolate((sampled + 1) * start.matte[self.keyframes]) - 1
        colours, alpha, _ = key_flames(frames.clamp(-1, 1), start.heat, self.timeline)
        ages = per_frame(self.timeline.shares["explosion"] * self.timeline.sound.age, alpha)
        alpha = alpha * (start.heat / (0.2 + _THINNING_PER_SECOND * ages)).clamp(max=1)
        # The prior gives a cloud a solid base, which would lie on the ground like a slab.
        foot = ramp(torch.linspace(1, 0, alpha.shape[2]).to(alpha)[:, None], *_OPAQUE_HEIGHTS)
        alpha = alpha.lerp(alpha * foot, ramp(ages, 0, 0.15))
        colours = self._extinguish(colours)
        daylight = ramp(start.source.mean((1, 2, 3), keepdim=True), -0.8, -0.2)
        smoke = daylight * ramp(ages, 0, 0.3) * ramp(colours[:, :1] - colours[:, 2:], 0.4, 0.1)
        colours = (colours**FLAME_GAMMA).lerp(
            _DAY_SMOKE_BLACK + _DAY_SMOKE_CONTRAST * colours, smoke
        )
        colours = colours.lerp(colours * shade_billows(start.heat), ramp(ages, 0, 0.5))
        return 2 * torch.cat([alpha * colours, alpha], 1) - 1

    def _extinguish(self, colours: Tensor) -> Tensor:
        """Turn an explosion into soot as another sound takes over, the brightest parts last. Transparent flames look false."""
        if (stem := self.sampler.stem) is None:
            return colours
        gone = 1 - stem.presence[self.window.start : self.window.stop]
        cooled = per_frame(self.timeline.shares["explosion"] * gone / _EXTINCTION_SHARE, colours)
        soot = _SOOT_BRIGHTNESS * colours.mean(1, keepdim=True)
        return colours.lerp(soot, ramp(2 * cooled - colours[:, 1:2], 0, 1))

    def _follow_site(self) -> list[Crop]:
        """Track the site through the window, and crop each frame around it. All crops of a sequence have one size."""
        fire = self.fire
        if isinstance(fire.element, Flames):
            shares = self.timeline.shares["explosion"].tolist()
            new = dict(zip(self.timeline.frames.tolist(), shares, strict=True))
            fire.element.explodes = {**fire.element.explodes, **new}  # other threads still read it
        crops = [fire.last_crop] if fire.last_crop else []
        for at in map(self.cue_frame, range(self.task.shared, len(self.task.frames))):
            fire.sprites.track(at)
            sprite = fire.sprites.main_sprite(at) or FALLBACK_SPRITE
            pixels = _cut_out(at.stage.inside(at.frame.source), fire.element.extent(at, sprite))
            box = Box(0, 0, pixels.shape[1], pixels.shape[0])
            fire.size = fire.size or self.size_of(box)
            crops.append(Crop(sprite, to_model([pixels], box, fire.size, device=self.pack.device)))
        fire.last_crop = crops[-1]
        return crops

    def size_of(self, shape: Box) -> tuple[int, int]:
        return area_size(shape, self.sampler.recipe.region.size, self.pack.denoiser.stride)


def _cut_out(frame: np.ndarray, extent: Spot) -> np.ndarray:
    """Crop a frame. Beyond its border it is mirrored, because the prior would continue the streaks of a repeated edge."""
    height, width = (max(1, round(len(frame) * x)) for x in (extent.height, extent.width))
    foot, middle = (round(len(frame) * x) for x in (extent.row, extent.column))
    shift = np.array([[1, 0, width // 2 - middle], [0, 1, height - foot]], np.float32)
    return cv2.warpAffine(frame, shift, (width, height), borderMode=cv2.BORDER_REFLECT)


@dataclass
class _BurningWorldCompositor(SequenceCompositor):
    surroundings: Surroundings
    is_wall: bool

    def begin(self, at: CuedFrame, row: int, image: Tensor) -> Callable[[], Frame]:
        place = self.surroundings.place(at, self.drafts)
        return partial(show_blaze, place, to_array(image), is_wall=self.is_wall)


class BurningWorldWindow(FireWindow):
    """Replaces all but the subject by a burning landscape. One fire is sampled without the scene, and shown all around."""

    def make_compositor(self) -> SequenceCompositor:
        surroundings = Surroundings(self.sampler, self.window.start)
        return _BurningWorldCompositor(surroundings, self.task.entry.kind == "fire")

    def make_start(self) -> tuple[Start, FlowPairs]:
        size = self.size_of(_WORLD_CROP_SHAPES[self.task.entry.kind])
        heat = self.fill_with_heat(*size).to(self.pack.device)
        return self.start_from(torch.full_like(heat, _WORLD_BACKGROUND).repeat(1, 3, 1, 1), heat)
