"""Render windows of a world that burns. One wall of flames is sampled, and the compositor shows it all around."""

from collections.abc import Callable
from dataclasses import dataclass
from functools import partial

import torch
from torch import Tensor

from soundini.base.boxes import Box, area_size
from soundini.method.flow import FlowPairs
from soundini.rendering.compositing.blaze import show_blaze
from soundini.rendering.compositing.layers import CuedFrame
from soundini.rendering.compositing.stream import Frame
from soundini.sampling.pictures.fires import FireWindow
from soundini.sampling.pictures.places import Setting
from soundini.sampling.pictures.window import TakeLayer
from soundini.sampling.pipeline.start import Start
from soundini.sampling.windows.rendering import to_array

_SHAPES = {"fire": Box(0, 0, 16, 9), "explosion": Box(0, 0, 11, 10)}
_NIGHT = -0.85
"""The grey on which the flames are sampled."""


@dataclass
class _Blaze(TakeLayer):
    setting: Setting
    is_wall: bool

    def begin(self, at: CuedFrame, row: int, picture: Tensor) -> Callable[[], Frame]:
        place = self.setting.place(at, self.drafts)
        return partial(show_blaze, place, to_array(picture), is_wall=self.is_wall)


class BlazeWindow(FireWindow):
    def make_layer(self) -> TakeLayer:
        setting = Setting.of(self.sampler, self.batch.window.start)
        assert setting is not None
        return _Blaze(setting, self.batch.entry.kind == "fire")

    def make_start(self) -> tuple[Start, FlowPairs]:
        pack, shape = self.sampler.pack, _SHAPES[self.batch.entry.kind]
        size = area_size(shape, self.sampler.recipe.region.size, pack.denoiser.stride)
        heat = self.fill_with_heat(*size).to(pack.device)
        night = torch.full_like(heat, _NIGHT).repeat(1, 3, 1, 1)
        return Start(night, night, heat, self.timeline).ignited(heat), FlowPairs.still(heat[1:])
