"""Start the frames of a still surface from a swatch, which is sampled flat and laid on the plane of the scene.

The small prior knows no perspective, and guidance over a whole lawn is too thin to form each flower.
"""

from collections.abc import Callable
from dataclasses import dataclass, replace
from functools import cached_property, partial

import numpy as np
import torch
from torch import Tensor

from soundini.base.pixels import lerp, smoothstep
from soundini.method.filters import blurred
from soundini.method.flow import FlowPairs
from soundini.models.geometry import soften
from soundini.rendering.compositing.billboards import Billboards
from soundini.rendering.compositing.stream import Frame
from soundini.rendering.compositing.tiles import Tile, lay_tiles, remove_seam
from soundini.rendering.placement.plane import CEILING, FLOOR, UPRIGHT, VEIL
from soundini.sampling.pictures.places import flows_of_planes, plane_in_crop
from soundini.sampling.pictures.regions import SurfaceWindow
from soundini.sampling.pictures.stirring import stir
from soundini.sampling.pictures.window import Drafts, PipelineInputs, render_alone
from soundini.sampling.pipeline.config import PipelineConfig
from soundini.sampling.pipeline.seam import Seam
from soundini.sampling.pipeline.start import Start
from soundini.sampling.pipeline.timeline import Timeline
from soundini.sampling.windows.rendering import to_array
from soundini.sampling.windows.sampler import Renderer, WindowFrames
from soundini.sampling.windows.scene_sampler import SceneSampler
from soundini.sampling.windows.store import FinishedWindow
from soundini.sound.hearing.looks import Flowing, is_sky

_SWATCH = {FLOOR: 1.3, CEILING: 0.7, UPRIGHT: 0.7, VEIL: 1.0}
"""Side of the nearest swatch, as a multiple of the size of its region."""
_FINER = {FLOOR: 0.82, CEILING: 0.55}
"""Factors on these sides. Large things show their flaws, and large stars look like stains."""
_SHARPER, _FLATTER = 0.45, 0.12
"""Gain on the finest detail, and the share of its contrast that a picture loses. Strong guidance makes it harsh."""
_STAR, _BRIGHTEST, _DARKER = 1.3, 0.9988, 0.25
"""Size of a star in pixels, the quantile of them that is white, and the share of its light that their sky loses."""
_COLOURFUL, _MUTED = (0.05, 0.08), 0.45
"""Deviations from the main hue between which other colours are meant, and the share that stays of those that are not."""


@dataclass(frozen=True)
class SwatchRenderer(Renderer):
    """Samples one square picture from the colour of its sound. The first window of its take inherits it."""

    sampler: SceneSampler
    batch: WindowFrames
    timeline: Timeline
    config: PipelineConfig

    def prepare(self) -> PipelineInputs:
        # Without the number of its frame, it gets the same noise in every take, and in a preview.
        timeline = replace(self.timeline.select([0]), frames=np.zeros(1, int))
        start = Start.plain(timeline, self.batch.window.size).mottled(self.sampler.recipe.seed)
        return PipelineInputs.of(self.batch.entry, start, FlowPairs.still(start.matte[1:]), Seam())

    @property
    def in_scene(self) -> Callable[[Tensor], tuple[int, np.ndarray]]:
        def composite(picture: Tensor) -> tuple[int, np.ndarray]:
            kind = (
                "coat" if self.sampler.entry_kinds[self.batch.window.start] == "coat" else "still"
            )
            alone = render_alone(self.sampler, self.batch, 0, kind, self._with(to_array(picture)))
            return alone.glimpse(alone.start.frames)

        return composite

    def composite(self, finished: FinishedWindow) -> tuple[list[Frame], Drafts]:
        picture = to_array(torch.from_numpy(finished.result))
        return list(self.batch.frames), self._with(_mute_specks(picture))

    def _with(self, swatch: np.ndarray) -> Drafts:
        earlier = self.batch.inherited
        return replace(earlier, swatch=swatch) if isinstance(earlier, Drafts) else Drafts(swatch)


class StillWindow(SurfaceWindow):
    """Edits flowers, stones and the like. Their start and their flow both come from the plane, so they stay where they are."""

    def make_start(self) -> tuple[Start, FlowPairs]:
        size, device = self.batch.window.size, self.sampler.pack.device
        planes, swatch = self._planes, self.layer.drafts.swatch
        assert swatch is not None
        if self._billboards:
            lay = self._billboards.render
        else:
            lay = partial(_lay_flat, Tile.of(remove_seam(swatch).clip(0, 1).transpose(2, 0, 1)))
        frames = torch.empty(len(planes), 3, *size, device=device)
        for frame, plane in zip(frames, planes, strict=True):
            frame.copy_(torch.from_numpy(2 * lay(plane, size) - 1).movedim(2, 0))
        start = Start(frames, frames, torch.ones_like(frames[:, :1]), self.timeline)
        return start, flows_of_planes(planes, size, device)

    def pictures(self, sampled: Tensor) -> Tensor:
        start = self.start
        frames = self.interpolate(sampled - start.frames[self.rows]).add_(start.frames)
        plants = self._billboards if self._look.motion.is_upright else None
        for i, frame in enumerate(frames):  # in place, because they are large
            frame.lerp_(frame.mean((1, 2), keepdim=True), _FLATTER)
            light = frame.mean(0, keepdim=True)
            frame.lerp_(light, self.timeline.tuning.greyer)
            frame += _SHARPER * (light - blurred(light[None], 1)[0])
            if is_sky(self._look):
                frame.copy_(_thinned(frame))
            stir(frame, self._planes[i], self.timeline.sound[[i]], self.speed, plants)
        return frames

    @cached_property
    def _billboards(self) -> Billboards | None:
        """The pieces of the swatch, unless it lies flat."""
        facing, swatch = self._placement.choose_facing(self._look), self.layer.drafts.swatch
        if not (facing is CEILING or (facing is FLOOR and self._look.motion.is_upright)):
            return None
        assert swatch is not None
        return Billboards(swatch)

    @cached_property
    def _planes(self) -> list[np.ndarray]:
        """The plane of each frame. What is rooted or rigid does not travel over it."""
        sound, motion = self.timeline.sound, self._look.motion
        travels = sound.push is not None and not motion.is_upright
        travel = np.outer(travels * self.speed * sound.clock, motion.velocity)
        return [
            np.array([(1, 0, -right), (0, 1, -down), (0, 0, 1)]) @ self._find_plane(frame)
            for frame, (right, down) in zip(self.timeline.frames.tolist(), travel, strict=True)
        ]

    def _find_plane(self, frame: int) -> np.ndarray:
        """Return the homography from pixels of the crop to swatches."""
        if self._staging.mode == "place":
            return plane_in_crop(self._placement, self._staging, frame, self.batch.window.size)
        placement, facing, box = (
            self._placement,
            self._placement.choose_facing(self._look),
            self.shown_box,
        )
        (height, width), (rows, columns) = self.sampler.frame_size, self.batch.window.size
        crop = np.array([(box.width / columns, 0, box.x), (0, box.height / rows, box.y), (0, 0, 1)])
        plane = placement.find_plane(self._look, frame) / (width, height, 1)
        side = _SWATCH[facing] * _FINER.get(facing, 1)
        return np.diag([1, 1, side / facing.tile]) @ plane @ crop


def _thinned(sky: Tensor) -> Tensor:
    """Keep the brightest points of a starry sky on its even colour. Guidance packs it with blotches, like a printed cloth."""
    light = sky.mean(0, keepdim=True)
    points = (light - blurred(light[None], _STAR)[0]).clamp_min(0)
    points = points / points.flatten()[::3].quantile(_BRIGHTEST).clamp_min(0.05)
    even = soften(sky[None], 0.035)[0].lerp(sky, 0.12)
    return (even.lerp(-torch.ones_like(even), _DARKER) + 1.5 * points**3.5).clamp(max=1)


def _mute_specks(picture: np.ndarray) -> np.ndarray:
    """Pull a picture of mostly one hue towards that hue. Guidance leaves a rainbow on wood and stone."""
    light = picture.mean(2, keepdims=True)
    plain = light * picture.mean((0, 1)) / (light.mean() + 1e-6)
    variety = float(smoothstep((picture - plain).std(), *_COLOURFUL))
    return lerp(plain, picture, lerp(_MUTED, 1, variety)).clip(0, 1)


def _lay_flat(tile: Tile, plane: np.ndarray, size: tuple[int, int]) -> np.ndarray:
    picture, whole = np.empty((*size, 3), np.float32), np.ones(size, np.float32)
    for box, colours, _ in lay_tiles(tile, plane * (size[1], size[0], 1), Flowing(), whole):
        picture[box] = colours
    return picture
