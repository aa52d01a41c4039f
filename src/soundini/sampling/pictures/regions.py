"""Render windows that are sampled in a fixed crop around their region."""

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
from soundini.rendering.compositing.fronts import COVERED, behind_front, cover_of, faded, risen
from soundini.rendering.compositing.layers import BOLT_DECAY, CuedFrame
from soundini.rendering.compositing.place import Place
from soundini.rendering.compositing.plates import free_column, show_surface
from soundini.rendering.compositing.stream import Frame, figures_of
from soundini.rendering.compositing.surface import CALM, Tiling, begin_surface
from soundini.rendering.compositing.tiles import Projection
from soundini.rendering.placement.placement import Placement
from soundini.rendering.placement.plane import FLOOR
from soundini.rendering.placement.staging import Staging
from soundini.sampling.pictures.places import Setting, flows_of_planes, plane_in_crop
from soundini.sampling.pictures.window import PipelineWindow, TakeLayer
from soundini.sampling.pipeline.paste import paste_change
from soundini.sampling.pipeline.start import Start, prepare_start
from soundini.sampling.pipeline.timeline import per_frame
from soundini.sampling.windows.rendering import cue_frame, to_array
from soundini.sound.hearing.looks import Flowing, is_sky
from soundini.sound.hearing.table import Look
from soundini.sound.track.dynamics import FULL_FROM, LASTING

_MARGIN = 0.03
"""About how far a surface is sampled beyond its mask, as a share of the crop's longer side. Figures uncover that as they move."""
_WAVES, _RIPPLES = (0.45, 1.1), (0.8, 1.15)
"""Factors on their contrast in quiet and in loud water. The compositor's reflections and haze take some of it."""
_DISTANT, _CRISP = 0.35, 1.18
"""Further factors on large waves at the far edge of water, where they would look like hills, and on all ripples."""
_SATURATION, _HUE_RETURN = 0.8, 0.6
"""Share of its colour that water keeps, and the share by which it returns to the colour of its start."""
_FOAM_RETURN, _PATCH = 0.75, 0.03
"""That share for each patch of foaming water, and the size of a patch as a share of the crop's longer side."""
_TROUGH, _FILL = 0.12, 0.55
"""Depth below its surroundings from which a trough in foaming water is lightened, and by what share."""
_UNDIMMED = 0.8
"""Level at which a sky is as bright as it was sampled."""
_GROUND_FIRST = 1.6
"""Exponent of the share of a world that has risen. Half of one ends below its horizon, and shows no strip of sky."""
_FLASH = 0.6
"""By how much of its level a storm is lighter at a clap."""


@dataclass
class _Region(TakeLayer):
    box: Box

    def begin(self, at: CuedFrame, row: int, picture: Tensor) -> Callable[[], Frame]:
        """Paste a premultiplied layer, whose last channel is the share of the source that shows through it."""
        frame, (colours, gain) = at.frame, picture[0].split(3)
        size = gain.shape[1], gain.shape[2]
        source = to_model([frame.source], self.box, size, device=gain.device)[0]
        edited = colours + gain * source

        def composite() -> Frame:
            pasted = paste_change(frame.source, edited, source, frame.mask, self.box, gain)
            return faded(replace(frame, edited=pasted), at.shown)

        return composite


class RegionWindow(PipelineWindow):
    """Edits smoke, a figure or a whole frame, and composites it as the pipeline does."""

    @property
    def box(self) -> Box:
        assert self.batch.window.box is not None
        return self.batch.window.box

    def make_layer(self) -> TakeLayer:
        return _Region(self.box)

    def make_start(self) -> tuple[Start, FlowPairs]:
        pack, frames = self.sampler.pack, self.batch.frames
        source = to_model(
            [*map(self.scene_of, frames)], self.box, self.batch.window.size, device=pack.device
        )
        mask = self._cropped(frame.mask for frame in frames)
        motion = region_motion(estimate_pairs(source, pack.flow), source, binary(mask))
        return self.start_from(source, mask), motion

    def scene_of(self, frame: Frame) -> np.ndarray:
        return frame.source

    def start_from(self, source: Tensor, mask: Tensor) -> Start:
        sampler, edges = self.sampler, self.box.inner_edges(self.sampler.frame_size)
        is_overlay = bool(sampler.is_overlay(self.batch.entry))
        aids = self.timeline, sampler.pack, self.config, sampler.recipe.seed
        return prepare_start(source, mask, *aids, edges=edges, is_overlay=is_overlay)

    def pictures(self, sampled: Tensor) -> Tensor:
        """Interpolate only what sampling has changed, so that no other moment of the scene shows as a ghost."""
        start, figures = self.start, None
        if start.is_overlay and not self.sampler.placements.has_edge:
            figures = self._cropped(map(figures_of, self.batch.frames))
        frames = start.frames + self.interpolate(sampled - start.frames[self.rows])
        edited, gain = start.composite(frames.clamp(-1, 1), figures)
        return torch.cat([edited - gain * start.source, gain], 1)

    def _cropped(self, masks: Iterable[np.ndarray]) -> Tensor:
        return mask_to_model(
            masks, self.box, self.batch.window.size, device=self.sampler.pack.device
        )


@dataclass
class _Surface(TakeLayer):
    box: Box
    look: Look
    staging: Staging
    is_storm: bool
    foams: bool
    setting: Setting | None

    def begin(self, at: CuedFrame, row: int, picture: Tensor) -> Callable[[], Frame]:
        # A storm is dark between claps, and a bolt lights it.
        flash = self.is_storm * at.peak * math.exp(-at.age / BOLT_DECAY)
        level = at.held - _FLASH * flash if self.is_storm else at.level
        shown, cover = Projection.of(to_array(picture), self.box), cover_of(at, self.look)
        if self.look.treatment in LASTING:  # a quiet sunrise is smaller, and no brighter
            cover, level = min(at.held / COVERED, 1), _UNDIMMED
        if self.staging.is_world:  # half of one would be a haze of the old scene
            cover = min(at.held / FULL_FROM, 1)
        tiling = Tiling(shown, self.look, Flowing(), cover, level, foams=self.foams, flash=flash)
        if self.setting:
            return partial(self._show_place, self.setting.place(at, self.drafts), tiling)
        is_water = self.look.treatment == "water"
        has_things = self.look.treatment == "still" and not is_sky(self.look)
        if has_things or (is_water and self.staging.mode == "rising"):
            return begin_surface(at, replace(tiling, share=at.shown))
        render = begin_surface(at, tiling)
        lessen = partial(risen, foams=self.foams) if is_water else faded
        return lambda: lessen(render(), at.shown)

    def _show_place(self, place: Place, tiling: Tiling) -> Frame:
        """Let a world rise through the old scene, or descend with its sky. Behind a portrait, that scene loses its focus."""
        shown = place.at.shown
        if not self.staging.is_world:
            return show_surface(place, replace(tiling, cover=tiling.cover * shown))
        descends = self.staging.part != "ground"
        shown **= 1 if descends else _GROUND_FIRST
        return behind_front(
            show_surface(place, tiling), shown, 0, descends=descends, foams=self.foams
        )


class SurfaceWindow(RegionWindow):
    """Edits water or a sky. The compositor of surfaces gives it the scene's light, and lets figures wade."""

    @property
    def _look(self) -> Look:
        return self.sampler.dynamics.look[self.batch.window.start]

    @property
    def _placement(self) -> Placement:
        return self.sampler.placements.of_frame(int(self.timeline.frames[0]))

    @property
    def _staging(self) -> Staging:
        return self._placement.staging(self._look)

    @property
    def shown_box(self) -> Box:
        """Where its pictures are shown."""
        return self._staging.box(self.sampler.frame_size) or self.box

    def make_start(self) -> tuple[Start, FlowPairs]:
        """Take the motion of a road from the placement, since dense flow sees a smooth one stand still."""
        if self._staging.mode == "place":
            size, frames = self.batch.window.size, self.timeline.frames.tolist()
            empty = torch.zeros(len(frames), 3, *size, device=self.sampler.pack.device)
            planes = [plane_in_crop(self._placement, self._staging, n, size) for n in frames]
            motion = flows_of_planes(planes, size, empty.device)
            return self.start_from(empty, 1 + empty[:, :1]), motion
        start, motion = super().make_start()
        placement = self._placement
        if placement.choose_facing(self._look) is not FLOOR or self._staging.part:
            return start, motion
        flows, drives = torch.stack([motion.flow_fwd, motion.flow_bwd]), False
        for i, frame in enumerate(self.timeline.frames[:-1].tolist()):
            road = placement.find_road_flows(frame, self.box, self.batch.window.size)
            if road is not None:
                flows[:, i], drives = torch.from_numpy(road).float(), True
        return start, FlowPairs.unoccluded(*flows) if drives else motion

    def scene_of(self, frame: Frame) -> np.ndarray:
        """Leave out earlier passes, so that a repair of those does not change this one's samples."""
        return frame.seen.picture

    def make_layer(self) -> TakeLayer:
        shares = self.timeline.shares
        return _Surface(
            self.shown_box,
            self._look,
            self._staging,
            bool(shares["thunderstorm"][0]),
            bool(shares["water"][0]),
            Setting.of(self.sampler, self.batch.window.start),
        )

    def start_from(self, source: Tensor, mask: Tensor) -> Start:
        """Start all of the surface, however quiet the sound, and without what stands on it."""
        sampler = self.sampler
        mask = mask / mask.amax((2, 3), keepdim=True).clamp_min(1e-6)
        cover = binary(mask).maximum((soften(mask, _MARGIN) > 0.1).to(mask))
        bare = source.lerp(extrapolate(source, mask), cover)
        if self._staging.mode != "surface" or self._staging.part:
            # It is shown elsewhere or hides the scene, so the shapes of its crop mean nothing.
            bare, cover = torch.zeros_like(source), torch.ones_like(cover)
        loud = replace(self.timeline, levels=np.ones(len(mask)))
        # Without the scene, any prior needs a colour to start from.
        config = self.config.replace(round_boxes=False, colour_start=sampler.recipe.sampling.aids)
        aids = loud, sampler.pack, config, sampler.recipe.seed
        window, box = self.batch.window, self.shown_box
        camera = sampler.cues.camera[window.start : window.stop] * sampler.frame_size[0]
        if self._staging.mode == "place":  # the compositor moves its horizon
            placement = self._placement
            travels = placement.vantage(self._staging).travels[
                self.timeline.frames - placement.frames.start
            ]
            camera = np.outer(travels, (sampler.frame_size[0], 0))
        moved, bolts = torch.from_numpy(camera / (box.width, box.height)), self._aim_bolts()
        return prepare_start(bare, cover, *aids, is_overlay=False, bolts=bolts, moved=moved)

    def pictures(self, sampled: Tensor) -> Tensor:
        start = self.start
        frames = start.grade(self.interpolate(extrapolate(sampled, binary(start.matte[self.rows]))))
        if not self.timeline.shares["water"][0]:
            return frames
        foam = per_frame(self.timeline.sound.force.clip(0), frames)
        if is_corrected := self.timeline.is_corrected:
            frames = self._with_steady_hue(frames, foam)
        light = frames.mean(1, keepdim=True)
        deep, waves = soften(light, 0.08), soften(light, 0.01)
        if is_corrected:  # beside white foam, guidance leaves black troughs that look like rocks
            frames = frames + _FILL * foam.sqrt() * (deep - light - _TROUGH).clamp_min(0)
        rough = ramp(per_frame(self.timeline.levels, frames), *CALM)
        near = torch.linspace(_DISTANT, 1, light.shape[2]).to(light)[:, None]
        for band, gain, (calm, loud) in (
            (waves - deep, near, _WAVES),
            (light - waves, _CRISP, _RIPPLES),
        ):
            frames = frames + (gain * (calm + rough * (loud - calm)) - 1) * band
        return frames

    def _with_steady_hue(self, frames: Tensor, foam: Tensor) -> Tensor:
        """Keep water from wandering between blue and green, and foam from turning brown in patches."""
        weights = self.start.matte + 1e-3
        change = weights * (frames - self.start.frames)
        drift = change.mean((2, 3), keepdim=True) / weights.mean((2, 3), keepdim=True)
        drift = _HUE_RETURN * drift
        if foam.any():
            patches = soften(change, _PATCH) / soften(weights, _PATCH)
            drift = torch.lerp(drift, _FOAM_RETURN * patches, foam.sqrt())
        frames = frames - (drift - drift.mean(1, keepdim=True))
        return frames.mean(1, keepdim=True).lerp(frames, _SATURATION)

    def _aim_bolts(self) -> dict[int, float]:
        """Return where the drawn storm would strike, unless the user's region is the place."""
        bolts, box = {}, self.box
        for i in np.flatnonzero(self.timeline.flashes).tolist():
            at = cue_frame(self.sampler, self.batch.frames[i], self.batch.window.start + i)
            if self._staging.mode == "place":
                bolts[i] = free_column(at, self._staging)
            elif not at.placement.is_given:
                site, *_ = at.find_sites(thunderstorm)
                bolts[i] = (site.x * self.sampler.frame_size[1] - box.x) / box.width
        return bolts
