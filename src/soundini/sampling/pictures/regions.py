"""Render windows that are sampled in a fixed crop around the edited region.

:class:`RegionWindow` pastes its result straight into the frames. :class:`SurfaceWindow` samples water or a sky without the
foreground. The *staging* says how that is composited: on the ground, or as a *place* that replaces the whole background.
"""

import math
from collections.abc import Callable, Iterable
from dataclasses import dataclass, replace
from functools import partial

import numpy as np
import torch
from torch import Tensor

from soundini.base.boxes import Box
from soundini.effects.thunderstorm import thunderstorm
from soundini.method.flow import FlowPairs, estimate_pairs
from soundini.models.flow.smoothing import region_motion
from soundini.models.geometry import binary, extrapolate, mask_to_model, ramp, soften, to_model
from soundini.rendering.compositing.fronts import COVERED, between_fronts, cover_of, faded
from soundini.rendering.compositing.layers import BOLT_DECAY_SECONDS, CuedFrame
from soundini.rendering.compositing.plates import free_column, show_surface
from soundini.rendering.compositing.stream import Frame, figures_of
from soundini.rendering.compositing.surface import ROUGHENING_LEVELS, Tiling, begin_surface
from soundini.rendering.compositing.tiles import Projection
from soundini.rendering.placement.plane import FLOOR
from soundini.rendering.placement.staging import Staging
from soundini.sampling.pictures.places import Surroundings, flows_of_planes, plane_in_crop
from soundini.sampling.pictures.window import PipelineWindow, SequenceCompositor, to_array
from soundini.sampling.pipeline.paste import paste_change
from soundini.sampling.pipeline.start import Start, prepare_start
from soundini.sampling.pipeline.timeline import per_frame
from soundini.sound.hearing.looks import Flowing, is_sky
from soundini.sound.hearing.table import Look
from soundini.sound.track.dynamics import LASTING

_MARGIN = 0.03
"""Margin sampled beyond a surface's mask, as a fraction of the crop's longer side. Moving figures uncover it."""
_WAVE_CONTRAST = (0.45, 1.1)
"""Contrast factors for quiet and for loud water. The compositor's reflections and haze reduce the contrast again."""
_RIPPLE_CONTRAST = (0.8, 1.15)
_FAR_WAVE_CONTRAST = 0.35
"""Additional contrast factor at the far edge of water, where large waves would look like hills."""
_RIPPLE_SHARPENING = 1.18
_WATER_SATURATION = 0.8
_HUE_CORRECTION = 0.6
"""Fraction by which sampled water is pulled back to the hue of its start image."""
_FOAM_HUE_CORRECTION = 0.75
_FOAM_PATCH_SIZE = 0.03
"""Size of the patches in which the hue of foaming water is corrected, as a fraction of the crop's longer side."""
_TROUGH_DEPTH = 0.12
"""How much darker than its surroundings a trough in foaming water may be before it is lightened."""
_TROUGH_LIGHTENING = 0.55
_NEUTRAL_SKY_LEVEL = 0.8
"""Level of the sound at which a sky is as bright as it was sampled."""
_FLASH_LEVEL = 0.6
"""Reduction of a storm's level at the peak of a bolt, which brightens the scene."""


@dataclass
class _RegionCompositor(SequenceCompositor):
    box: Box

    def begin(self, at: CuedFrame, row: int, image: Tensor) -> Callable[[], Frame]:
        """Paste a premultiplied layer, whose last channel is the share of the source that shows through it."""
        frame, (colours, gain) = at.frame, image[0].split(3)
        size = gain.shape[1], gain.shape[2]
        source = to_model([frame.source], self.box, size, device=gain.device)[0]
        edited = colours + gain * source

        def composite() -> Frame:
            pasted = paste_change(frame.source, edited, source, frame.mask, self.box, gain)
            return faded(replace(frame, edited=pasted), at.shown)

        return composite


class RegionWindow(PipelineWindow):
    """Edits smoke, a figure or a whole frame, and composites it as ``SoundiniPipeline`` does."""

    @property
    def box(self) -> Box:
        assert self.window.box is not None
        return self.window.box

    def make_compositor(self) -> SequenceCompositor:
        return _RegionCompositor(self.box)

    def make_start(self) -> tuple[Start, FlowPairs]:
        pixels = map(self.source_of, self.task.frames)
        source = to_model(pixels, self.box, self.window.size, device=self.pack.device)
        mask = self._crop_masks(frame.mask for frame in self.task.frames)
        motion = region_motion(estimate_pairs(source, self.pack.flow), source, binary(mask))
        return self.start_from(source, mask), motion

    def source_of(self, frame: Frame) -> np.ndarray:
        return frame.source

    def start_from(self, source: Tensor, mask: Tensor) -> Start:
        sampler, edges = self.sampler, self.box.inner_edges(self.sampler.frame_size)
        # A box that merely happens to hold a figure does not keep the shapes of its source.
        follows_scene = sampler.is_outlined or not sampler.placements.has_edge
        is_overlay = bool(follows_scene and sampler.overlaid[self.window.start])
        given = source, mask, self.timeline, self.pack, self.config, self.seed
        return prepare_start(*given, edges=edges, is_overlay=is_overlay)

    def make_images(self, sampled: Tensor) -> Tensor:
        start, figures = self.start, None
        if start.is_overlay and not self.sampler.placements.has_edge:
            figures = self._crop_masks(map(figures_of, self.task.frames))
        edited, gain = start.composite(self.interpolate_change(sampled).clamp(-1, 1), figures)
        return torch.cat([edited - gain * start.source, gain], 1)

    def _crop_masks(self, masks: Iterable[np.ndarray]) -> Tensor:
        return mask_to_model(masks, self.box, self.window.size, device=self.pack.device)


@dataclass
class _SurfaceCompositor(SequenceCompositor):
    box: Box
    look: Look
    staging: Staging
    is_storm: bool
    foams: bool
    surroundings: Surroundings | None

    def begin(self, at: CuedFrame, row: int, image: Tensor) -> Callable[[], Frame]:
        # A storm is dark, except while a bolt lights it.
        flash = self.is_storm * at.peak * math.exp(-at.age / BOLT_DECAY_SECONDS)
        level = at.held - _FLASH_LEVEL * flash if self.is_storm else at.level
        projection, cover = Projection.of(to_array(image), self.box), cover_of(at, self.look)
        if self.staging.is_world:
            level *= at.amount
        if self.look.treatment in LASTING:  # a quiet sunrise is smaller, and no brighter
            cover, level = min(at.held / COVERED, 1), _NEUTRAL_SKY_LEVEL
        tiling = Tiling(
            projection, self.look, Flowing(), cover, level, foams=self.foams, flash=flash
        )
        if self.surroundings:
            return partial(show_surface, self.surroundings.place(at, self.drafts), tiling)
        is_water = self.look.treatment == "water"
        has_things = self.look.treatment == "still" and not is_sky(self.look)
        if has_things or (is_water and self.staging.mode == "rising"):
            return begin_surface(at, replace(tiling, share=at.shown))
        render = begin_surface(at, tiling)
        show_partly = partial(between_fronts, foams=self.foams) if is_water else faded
        return lambda: show_partly(render(), at.shown)


class SurfaceWindow(RegionWindow):
    """Edits water or a sky. The compositor gives it the scene's light, and lets figures wade."""

    @property
    def shown_box(self) -> Box:
        """The part of the frame in which the sampled images are shown."""
        return self.staging.box(self.sampler.frame_size) or self.box

    def make_compositor(self) -> SequenceCompositor:
        is_storm, foams = (bool(self.timeline.shares[x][0]) for x in ("thunderstorm", "water"))
        is_place = self.staging.mode == "place"
        around = Surroundings(self.sampler, self.window.start) if is_place else None
        return _SurfaceCompositor(self.shown_box, self.look, self.staging, is_storm, foams, around)

    def make_start(self) -> tuple[Start, FlowPairs]:
        placement, size, numbers = self.placement, self.window.size, self.timeline.frames.tolist()
        if self.staging.mode == "place":
            empty = torch.zeros(len(numbers), 3, *size, device=self.pack.device)
            planes = [plane_in_crop(placement, self.staging, number, size) for number in numbers]
            motion = flows_of_planes(planes, size, empty.device)
            return self.start_from(empty, 1 + empty[:, :1]), motion
        start, motion = super().make_start()
        if placement.choose_facing(self.look) is not FLOOR or self.staging.part:
            return start, motion
        # Dense flow finds no motion on a smooth road, so the road's motion is taken from the placement.
        flows, has_road = torch.stack([motion.flow_fwd, motion.flow_bwd]), False
        for i, number in enumerate(numbers[:-1]):
            if (road := placement.find_road_flows(number, self.box, size)) is not None:
                flows[:, i], has_road = torch.from_numpy(road).float(), True
        return start, FlowPairs.unoccluded(*flows) if has_road else motion

    def source_of(self, frame: Frame) -> np.ndarray:
        """Return the original footage, so that changing the edits of other sounds does not change these samples."""
        return frame.seen.picture

    def start_from(self, source: Tensor, mask: Tensor) -> Start:
        """Prepare the start images for the entire surface, regardless of loudness, with the objects on it removed."""
        sampler, staging, box = self.sampler, self.staging, self.shown_box
        if staging.mode == "surface" and not staging.part:
            mask = mask / mask.amax((2, 3), keepdim=True).clamp_min(1e-6)
            cover = binary(mask).maximum((soften(mask, _MARGIN) > 0.1).to(mask))
            source = source.lerp(extrapolate(source, mask), cover)
        else:  # it is shown elsewhere or hides the scene, so the shapes of its crop mean nothing
            source, cover = torch.zeros_like(source), torch.ones_like(mask)
        loud = replace(self.timeline, levels=np.ones(len(mask)))
        # Without the scene, any prior needs a colour to start from.
        config = self.config.replace(round_boxes=False, colour_start=sampler.recipe.sampling.aids)
        camera = sampler.cues.camera[self.window.start : self.window.stop] * sampler.frame_size[0]
        if staging.mode == "place":  # the compositor moves its horizon
            rows = self.timeline.frames - self.placement.frames.start
            travels = self.placement.vantage(staging).travels[rows]
            camera = np.outer(travels, (sampler.frame_size[0], 0))
        pan = torch.from_numpy(camera / (box.width, box.height))
        given = source, cover, loud, self.pack, config, self.seed
        return prepare_start(*given, is_overlay=False, bolts=self._aim_bolts(), pan=pan)

    def make_images(self, sampled: Tensor) -> Tensor:
        sampled = extrapolate(sampled, binary(self.start.matte[self.keyframes]))
        frames = self.start.grade(self.interpolate(sampled))
        return self._grade_water(frames) if self.timeline.shares["water"][0] else frames

    def _grade_water(self, frames: Tensor) -> Tensor:
        """Scale the contrast of waves and of ripples with the loudness."""
        foam = per_frame(self.timeline.sound.force.clip(0), frames)
        if is_corrected := self.timeline.is_corrected:
            frames = self._correct_hue(frames, foam)
        light = frames.mean(1, keepdim=True)
        broad, waves = soften(light, 0.08), soften(light, 0.01)
        if is_corrected:  # beside white foam, guidance leaves black troughs that look like rocks
            troughs = (broad - light - _TROUGH_DEPTH).clamp_min(0)
            frames = frames + _TROUGH_LIGHTENING * foam.sqrt() * troughs
        roughness = ramp(per_frame(self.timeline.levels, frames), *ROUGHENING_LEVELS)
        nearness = torch.linspace(_FAR_WAVE_CONTRAST, 1, light.shape[2]).to(light)[:, None]
        for band, gain, (quiet, loud) in (
            (waves - broad, nearness, _WAVE_CONTRAST),
            (light - waves, _RIPPLE_SHARPENING, _RIPPLE_CONTRAST),
        ):
            frames = frames + (gain * (quiet + roughness * (loud - quiet)) - 1) * band
        return frames

    def _correct_hue(self, frames: Tensor, foam: Tensor) -> Tensor:
        """Keep water from wandering between blue and green, and foam from turning brown in patches."""
        weights = self.start.matte + 1e-3
        change = weights * (frames - self.start.frames)
        drift = change.mean((2, 3), keepdim=True) / weights.mean((2, 3), keepdim=True)
        drift = _HUE_CORRECTION * drift
        if foam.any():
            patches = soften(change, _FOAM_PATCH_SIZE) / soften(weights, _FOAM_PATCH_SIZE)
            drift = torch.lerp(drift, _FOAM_HUE_CORRECTION * patches, foam.sqrt())
        frames = frames - (drift - drift.mean(1, keepdim=True))
        return frames.mean(1, keepdim=True).lerp(frames, _WATER_SATURATION)

    def _aim_bolts(self) -> dict[int, float]:
        """Return where each bolt strikes, as a share of the crop's width. In a user's own region, bolts are placed at random."""
        bolts, box = {}, self.box
        for i in np.flatnonzero(self.timeline.flashes).tolist():
            at = self.cue_frame(i)
            if self.staging.mode == "place":
                bolts[i] = free_column(at, self.staging)
            elif not at.placement.is_given:
                site, *_ = at.find_sites(thunderstorm)
                bolts[i] = (site.x * self.sampler.frame_size[1] - box.x) / box.width
        return bolts
