"""Replace the surroundings of a video's subject by a *place*, such as a sea with its sky.

A place is out of focus behind a portrait. One that is in focus is a *world*. Its *scenery* is a panorama of the sky and the far
land, which is drawn procedurally and, for a world, refined once by sampling. This file also gives the motion of its ground.

The small prior cannot compose a landscape, but it keeps a drawn horizon and adds detail. Out of focus, that detail gains nothing.
"""

from collections.abc import Sequence
from dataclasses import replace
from functools import cache, cached_property
from itertools import pairwise

import cv2
import numpy as np
import torch

from soundini.base.boxes import Box, area_size
from soundini.base.seeds import stable_seed
from soundini.method.flow import FlowPairs
from soundini.models.joint.phrases import embed_phrases
from soundini.rendering.compositing.floor import Floor
from soundini.rendering.compositing.landscape import Land, land_of
from soundini.rendering.compositing.layers import CuedFrame
from soundini.rendering.compositing.place import Place
from soundini.rendering.compositing.plates import is_flooded
from soundini.rendering.compositing.scenery import PHRASES, Scenery, extent_of
from soundini.rendering.materials.ready import load_material
from soundini.rendering.placement.placement import Placement
from soundini.rendering.placement.staging import Staging
from soundini.sampling.pictures.scene_sampler import SceneSampler
from soundini.sampling.pictures.window import DraftRenderer, Drafts, to_tensor
from soundini.sampling.pipeline.start import Start
from soundini.sampling.pipeline.targets import as_targets
from soundini.sampling.pipeline.timeline import Timeline
from soundini.sound.hearing.looks import Flowing, blazes
from soundini.sound.hearing.table import MOTIONS, Look
from soundini.sound.track.dynamics import Dynamics

_WORLD_SCALE = 1.7
"""Resolution of the part of a world's scenery that one frame shows, relative to ``region.size``."""
_DEFOCUSED_SCALE = 0.9
"""Like ``_WORLD_SCALE``, for the blurred scenery behind a portrait."""
_MAX_SCALE = 1.35
"""Maximum resolution of the whole scenery, relative to ``region.size``. A camera pan makes the scenery wide."""
_SWATCH_SIDE = 0.8
"""Side of a texture's tile in the sky or on a wall, relative to the frame's shorter side."""


class Surroundings:
    """The scenery and the floor of the place that a sampler shows at the frame index ``row``."""

    def __init__(self, sampler: SceneSampler, row: int) -> None:
        self.look, self.staging = sampler.dynamics.look[row], sampler.staging_of(row)
        self.placement, self._is_sky = sampler.placement_of(row), self.staging.part == "sky"
        self.land: Land = land_of(self.look, is_sky=self._is_sky)
        self._side, self._stride = sampler.recipe.region.size, sampler.pack.denoiser.stride

    @property
    def size(self) -> tuple[int, int]:
        """The height and width of the scenery in pixels."""
        vantage = self.placement.vantage(self.staging)
        *_, width, height = extent_of(self.land, vantage)
        scale = _WORLD_SCALE if self.staging.is_world else _DEFOCUSED_SCALE
        scale = min((width * height / vantage.aspect) ** 0.5 * scale, _MAX_SCALE)
        shape = Box(0, 0, round(1000 * width), round(1000 * height))
        return area_size(shape, round(scale * self._side), self._stride)

    @cached_property
    def drawing(self) -> Scenery:
        """The scenery before sampling. Each shot gets a different one."""
        placement, vantage = self.placement, self.placement.vantage(self.staging)
        seed = stable_seed(placement.recipe.seed, int(placement.shot.marks[0]))
        return Scenery.drawn(self.look, vantage, self.size, seed, is_sky=self._is_sky)

    def place(self, at: CuedFrame, drafts: Drafts) -> Place:
        is_bare = blazes(self.look) or is_flooded(self.look, self.staging)
        floor = _floor_of("cracked stone" if is_bare else "moss")
        return Place(at, self.staging, drafts.scenery or self.drawing, floor)


@cache
def _floor_of(material: str) -> Floor:
    """Load a shipped material as the floor. Dark land shows too little detail to be worth sampling."""
    return Floor(load_material(material).texture.colours().transpose(1, 2, 0).copy())


class SceneryRenderer(DraftRenderer):
    """Samples the scenery of a world, starting from its drawing."""

    @cached_property
    def _surroundings(self) -> Surroundings:
        return Surroundings(self.sampler, self.window.start)

    def make_start(self) -> Start:
        """Make a start that is independent of time and loudness, so that one cached sample serves the whole shot."""
        pack, phrase = self.pack, PHRASES[self._surroundings.land]
        look = Look((phrase,), (), MOTIONS["still"], treatment="soft", colour=(0.5, 0.5, 0.5))
        target = as_targets(pack, embed_phrases(pack.text_space, [phrase])[None], [look])
        timeline = Timeline.of(_steady_sound(look), np.zeros(1, int), target, pack, self.config)
        if pack.denoiser.reads_text:
            timeline = replace(timeline, prompts=np.array([phrase]))
        image = cv2.resize(self._surroundings.drawing.picture, self.window.size[::-1])
        frames = to_tensor(image)[None].to(pack.device)
        return Start(frames, frames, torch.ones_like(frames[:, :1]), timeline)

    def make_drafts(self, image: np.ndarray) -> Drafts:
        return Drafts(scenery=self._surroundings.drawing.with_sample(image))


def _steady_sound(look: Look) -> Dynamics:
    """Return the dynamics of a single one-second frame at full level, without onsets."""
    zero, one = np.zeros(1), np.ones(1)
    levels = {"level": one, "held": one, "peak": one, "smoke": zero, "is_hit": zero > 0, "age": one}
    return Dynamics(
        zero, one, np.array([look]), zero.astype(int), flowing=np.array([Flowing()]), **levels
    )


def plane_in_crop(
    placement: Placement, staging: Staging, frame: int, size: tuple[int, int]
) -> np.ndarray:
    """Return the homography from the pixels of a place's sampled image to its plane, in tiles of its texture.

    An image of the ground spans from the horizon to the bottom of the frame. Any other is static, and the compositor moves it.
    """
    vantage, number = placement.vantage(staging), placement.frames.index(frame)
    top = vantage.horizons[number] * (staging.part == "ground")
    crop = np.array([(vantage.aspect / size[1], 0, 0), (0, (1 - top) / size[0], top), (0, 0, 1)])
    if staging.part == "ground":
        return vantage.plane(number) @ crop
    return np.diag([1, 1, _SWATCH_SIDE * min(vantage.aspect, 1)]) @ crop


def flows_of_planes(
    planes: Sequence[np.ndarray], size: tuple[int, int], device: torch.device
) -> FlowPairs:
    """Return the optical flow of a plane between consecutive crops, given its homography in each."""
    points = np.dstack([*np.indices(size, np.float32)[::-1]])
    flows = torch.zeros(2, len(planes) - 1, 2, *size)
    for i, pair in enumerate(pairwise(planes)):
        for direction, (here, there) in enumerate((pair, pair[::-1])):
            moves = cv2.perspectiveTransform(points, np.linalg.solve(there, here)) - points
            flows[direction, i] = torch.from_numpy(moves.clip(-max(size), max(size))).movedim(2, 0)
    return FlowPairs.unoccluded(*flows.to(device))
