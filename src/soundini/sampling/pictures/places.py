"""What the windows of a place share: its scenery, which a world samples once, and the motion of its ground."""

from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from functools import cache, cached_property
from itertools import pairwise
from typing import Self

import cv2
import numpy as np
import torch
from torch import Tensor

from soundini.base.boxes import Box, area_size
from soundini.base.seeds import stable_seed
from soundini.method.flow import FlowPairs
from soundini.models.joint.phrases import embed_phrases
from soundini.rendering.compositing.floor import Floor
from soundini.rendering.compositing.layers import CuedFrame
from soundini.rendering.compositing.place import Place
from soundini.rendering.compositing.plates import is_flooded
from soundini.rendering.compositing.scenery import PHRASES, Scenery, extent_of
from soundini.rendering.compositing.sets import Land, land_of
from soundini.rendering.compositing.stream import Frame
from soundini.rendering.materials.ready import load_material
from soundini.rendering.placement.placement import Placement
from soundini.rendering.placement.staging import Staging
from soundini.sampling.pictures.window import Drafts, PipelineInputs, render_alone
from soundini.sampling.pipeline.config import PipelineConfig
from soundini.sampling.pipeline.seam import Seam
from soundini.sampling.pipeline.start import Start
from soundini.sampling.pipeline.targets import as_targets
from soundini.sampling.pipeline.timeline import Timeline
from soundini.sampling.windows.rendering import to_array
from soundini.sampling.windows.sampler import Renderer, WindowFrames
from soundini.sampling.windows.scene_sampler import SceneSampler
from soundini.sampling.windows.store import FinishedWindow
from soundini.sound.hearing.looks import Flowing, blazes
from soundini.sound.hearing.table import MOTIONS, Look
from soundini.sound.track.dynamics import Dynamics

_SHARP, _DEFOCUSED = 1.7, 0.9
"""Factor on ``region.size`` for a scenery as large as the frame, in a world and behind a portrait."""
_LARGEST = 1.35
"""Limit of that factor for the scenery as it is, which a pan makes wide."""
_SWATCH = 0.8
"""Side of a swatch in the sky or on a wall, in shorter sides of the picture."""


@dataclass(frozen=True, eq=False)
class Setting:
    """The surroundings of the picture that a take shows as a place."""

    look: Look
    staging: Staging
    placement: Placement
    side: int
    stride: int

    @classmethod
    def of(cls, sampler: SceneSampler, row: int) -> Self | None:
        """Return None unless a frame shows a place."""
        if (staging := sampler.staging_of(row)).mode != "place":
            return None
        sizes = sampler.recipe.region.size, sampler.pack.denoiser.stride
        return cls(sampler.dynamics.look[row], staging, sampler.placement_of(row), *sizes)

    @property
    def kind(self) -> Land:
        return land_of(self.look, is_sky=self.staging.part == "sky")

    @property
    def size(self) -> tuple[int, int]:
        """The size of its scenery."""
        vantage = self.placement.vantage(self.staging)
        *_, width, height = extent_of(self.kind, vantage)
        factor = (width * height / vantage.aspect) ** 0.5
        factor = min(factor * (_SHARP if self.staging.is_world else _DEFOCUSED), _LARGEST)
        shape = Box(0, 0, round(1000 * width), round(1000 * height))
        return area_size(shape, round(factor * self.side), self.stride)

    @cached_property
    def drawing(self) -> Scenery:
        """Its scenery before sampling. Each shot gets another."""
        placement, is_sky = self.placement, self.staging.part == "sky"
        seed = stable_seed(placement.recipe.seed, int(placement.shot.marks[0]))
        return Scenery.drawn(
            self.look, placement.vantage(self.staging), self.size, seed, is_sky=is_sky
        )

    def place(self, at: CuedFrame, drafts: Drafts) -> Place:
        is_bare = blazes(self.look) or is_flooded(self.look, self.staging)
        floor = _floor_of("cracked stone" if is_bare else "moss")
        return Place(at, self.staging, drafts.scenery or self.drawing, floor)


@cache
def _floor_of(material: str) -> Floor:
    """Take a ready material. Dark land shows too little to be worth a sample of its own."""
    return Floor(load_material(material).texture.colours().transpose(1, 2, 0).copy())


@dataclass(frozen=True)
class SceneryRenderer(Renderer):
    """Samples the scenery of a place from its drawing. The first window of its take inherits it."""

    sampler: SceneSampler
    batch: WindowFrames
    config: PipelineConfig

    @cached_property
    def _setting(self) -> Setting:
        setting = Setting.of(self.sampler, self.batch.window.start)
        assert setting is not None
        return setting

    def prepare(self) -> PipelineInputs:
        """Leave the moment and the level out, so that all takes of a shot find one sample in the store."""
        pack, phrase = self.sampler.pack, PHRASES[self._setting.kind]
        look = Look((phrase,), (), MOTIONS["still"], treatment="soft", colour=(0.5, 0.5, 0.5))
        target = as_targets(pack, embed_phrases(pack.text_space, [phrase])[None], [look])
        timeline = Timeline.of(_steady(look), np.zeros(1, int), target, pack, self.config)
        if pack.denoiser.reads_text:
            timeline = replace(timeline, prompts=np.array([phrase]))
        picture = cv2.resize(self._setting.drawing.picture, self.batch.window.size[::-1])
        frames = torch.from_numpy(2 * picture - 1).movedim(2, 0)[None].to(pack.device)
        start = Start(frames, frames, torch.ones_like(frames[:, :1]), timeline)
        return PipelineInputs.of(self.batch.entry, start, FlowPairs.still(start.matte[1:]), Seam())

    @property
    def in_scene(self) -> Callable[[Tensor], tuple[int, np.ndarray]]:
        def composite(picture: Tensor) -> tuple[int, np.ndarray]:
            kind = self.sampler.entry_kinds[self.batch.window.start]
            alone = render_alone(self.sampler, self.batch, 0, kind, self._drafts(picture))
            return alone.glimpse(alone.start.frames)

        return composite

    def composite(self, finished: FinishedWindow) -> tuple[list[Frame], Drafts]:
        return list(self.batch.frames), self._drafts(torch.from_numpy(finished.result))

    def _drafts(self, picture: Tensor) -> Drafts:
        return Drafts(scenery=self._setting.drawing.with_sample(to_array(picture)))


def _steady(look: Look) -> Dynamics:
    """Return one second in which a look is shown in full, and nothing happens."""
    zero, one = np.zeros(1), np.ones(1)
    levels = {"level": one, "held": one, "peak": one, "smoke": zero, "is_hit": zero > 0, "age": one}
    return Dynamics(
        zero, one, np.array([look]), zero.astype(int), flowing=np.array([Flowing()]), **levels
    )


def plane_in_crop(
    placement: Placement, staging: Staging, frame: int, size: tuple[int, int]
) -> np.ndarray:
    """Return the homography from the pixels of a place's picture to swatches.

    A picture of the ground reaches from the horizon down, wherever that is. Any other stands still, and the compositor moves it.
    """
    vantage, number = placement.vantage(staging), placement.frames.index(frame)
    top = vantage.horizons[number] * (staging.part == "ground")
    crop = np.array([(vantage.aspect / size[1], 0, 0), (0, (1 - top) / size[0], top), (0, 0, 1)])
    if staging.part == "ground":
        return vantage.plane(number) @ crop
    return np.diag([1, 1, _SWATCH * min(vantage.aspect, 1)]) @ crop


def flows_of_planes(
    planes: Sequence[np.ndarray], size: tuple[int, int], device: torch.device
) -> FlowPairs:
    """Return the flow of a plane through some crops, given its homography in each."""
    points = np.dstack([*np.indices(size, np.float32)[::-1]])
    flows = torch.zeros(2, len(planes) - 1, 2, *size)
    for i, pair in enumerate(pairwise(planes)):
        for way, (here, there) in enumerate((pair, pair[::-1])):
            moves = cv2.perspectiveTransform(points, np.linalg.solve(there, here)) - points
            flows[way, i] = torch.from_numpy(moves.clip(-max(size), max(size))).movedim(2, 0)
    return FlowPairs.unoccluded(*flows.to(device))
