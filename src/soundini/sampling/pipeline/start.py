"""Prepare the images from which sampling starts, and composite its result over the source.

The paper starts from the source, and pastes the result through the mask. Our small prior needs more help: the region is
tinted with the colour of what the sound calls for, and foam, the glow of a fire or the streak of a bolt are painted in.
From the source, the prior would keep much of the old surface, and from noise alone it makes harsh black-and-white patterns.
"""

from dataclasses import dataclass, replace

import numpy as np
import torch
import torch.nn.functional as F
from torch import Tensor

from soundini.method.filters import blurred, resized
from soundini.method.noise import gaussian
from soundini.models.geometry import binary, ramp, soften
from soundini.models.packs.pack import ModelPack
from soundini.sampling.pipeline.config import PipelineConfig
from soundini.sampling.pipeline.flames import composite_fire, paint_glow, with_sparks
from soundini.sampling.pipeline.heat import heat_of
from soundini.sampling.pipeline.mattes import bleed, grow_matte
from soundini.sampling.pipeline.paste import detail_gain, enlarged, sharpened
from soundini.sampling.pipeline.surf import with_foam, with_rings
from soundini.sampling.pipeline.timeline import Timeline, per_channel, per_frame

_SOURCE_CONTRAST = 0.3
"""Share of the source's contrast that a tinted region keeps."""
_BLOTCH_SIZE = 0.035
"""Blur radius of the blotches, as a fraction of the longer side."""
_BLOTCH_CONTRAST = 0.26
_AMBIENT_LIGHT = 0.6
"""Fraction of the sampled low-frequency light that an overlay shows."""
_BLACK_LEVEL = -0.88
"""The darkest value in water and clouds."""
_STORM_LIGHT_RGB = (0.74, 0.78, 0.83)
"""Share of their own light that figures keep in a storm over a whole frame. The storm's tint would veil a face."""
_BOLT_BRIGHTNESS = 1.1
_BOLT_WIDTH = 0.006
"""Width of a bolt, as a fraction of the crop's side."""


@dataclass(frozen=True)
class Start:
    """The images from which N frames are sampled, and all that is needed to composite the result.

    Args:
        source: the crop of the video, ``[N, 3, h, w]``.
        frames: the clean frames to which the first noise is added.
        matte: the opacity of the edit, before the weights of the user's mask, ``[N, 1, h, w]``.
        is_overlay: whether the edit is a layer over a whole frame, which shows through it.
        heat: the map by which flames are keyed, 1 in their core, or None if there are none. It has the shape of ``matte``.
        streaks: the white lines that each stage adds to its start images to seed lightning, in the shape of ``matte``.
        pan: how far the scene has moved (right, down) in sides of the crop, ``[N, 2]``. It is None without water.
    """

    source: Tensor
    frames: Tensor
    matte: Tensor
    timeline: Timeline
    is_overlay: bool = False
    heat: Tensor | None = None
    streaks: Tensor | float = 0.0
    pan: Tensor | None = None

    @classmethod
    def plain(cls, timeline: Timeline, size: tuple[int, int]) -> Start:
        """Start whole frames from the flat colours of a timeline, without a scene."""
        matte = timeline.targets.new_ones(len(timeline.frames), 1, *size)
        frames = matte.new_tensor(timeline.colours.tolist())[..., None, None] * matte
        return cls(frames, frames, matte, timeline)

    @property
    def size(self) -> tuple[int, int]:
        return self.source.shape[2], self.source.shape[3]

    def with_blotches(self, seed: int) -> Start:
        """Add blotches of light and shade. From a flat colour, the prior often stays flat whatever the guidance."""
        blotches = soften(gaussian(seed, 0, 0, (1, 1, *self.size)), _BLOTCH_SIZE).to(self.frames)
        frames = (self.frames + 1) * (1 + _BLOTCH_CONTRAST * blotches / blotches.std()) - 1
        return replace(self, frames=frames.clamp(-1, 1))

    def with_glow(self, heat: Tensor) -> Start:
        """Start the frames that show a fire from the glow of a field of heat."""
        fire_share, matte = per_frame(self.timeline.fire_share, heat), ramp(heat, 0, 0.1)
        glowing = self.source.lerp(paint_glow(heat, self.timeline), matte)
        frames = self.frames.lerp(glowing, fire_share)
        return replace(self, frames=frames, matte=self.matte.lerp(matte, fire_share), heat=heat)

    def for_stage(self, size: tuple[int, int], previous: Tensor | None) -> Start:
        """Return the start of a stage of some size, given the result of the stage before if there is one."""
        source, frames, matte = self.source, self.frames, self.matte
        if previous is not None:
            frames = source.lerp(enlarged(previous, source), binary(matte))
            frames = frames.lerp(self.frames, per_frame(self.timeline.mix("fade_to_start"), frames))
        frames = frames + self.streaks * (1 - frames)
        if size != self.size:
            source, frames, matte = (resized(x, size) for x in (source, frames, matte))
        return replace(self, source=source, frames=frames, matte=matte)

    def select(self, rows: list[int]) -> Start:
        tensors = {name: x[rows] for name, x in vars(self).items() if isinstance(x, Tensor)}
        return replace(self, timeline=self.timeline.select(rows), **tensors)

    def sharpen(self, sampled: Tensor) -> Tensor:
        """Make up for the few steps of a second stage, which leave its frames soft."""
        return torch.stack(list(map(sharpened, sampled, self.source, strict=True))).clamp(-1, 1)

    def composite(self, sampled: Tensor, figures: Tensor | None) -> tuple[Tensor, Tensor]:
        """Return the edited crops, and the share of the video's fine detail that shows through them.

        Args:
            figures: the mattes of the people and animals that an overlay spares, ``[N, 1, ...]`` at any size.
        """
        timeline, source = self.timeline, self.source
        edited = self.grade(sampled)
        if self.is_overlay:
            edited = self._overlay(edited, 0 * self.matte if figures is None else figures)
        edited = torch.lerp(source, edited, self.matte)
        detail = detail_gain(edited, source)
        if self.heat is not None:
            fire_share = per_frame(timeline.fire_share, source)
            burning, alpha = composite_fire(sampled, source, self.heat, timeline)
            edited = torch.lerp(edited, with_sparks(burning, self.heat, timeline), fire_share)
            detail = torch.lerp(detail, 1 - alpha, fire_share)
        return edited, detail

    def grade(self, sampled: Tensor) -> Tensor:
        """Desaturate water and clouds, and lift the black ridges that guidance leaves in them. Ponds get rings."""
        timeline = self.timeline
        if self.pan is not None:
            sampled = with_rings(sampled, timeline, self.pan)
        if not timeline.is_corrected:
            return sampled
        lifted = _BLACK_LEVEL + F.softplus(sampled - _BLACK_LEVEL, beta=8)
        has_ridges = timeline.shares["water"] + timeline.shares["thunderstorm"]
        sampled = sampled.lerp(lifted, per_frame(has_ridges, lifted))
        grey = sampled.mean(1, keepdim=True)
        return sampled.lerp(grey, per_frame(timeline.mix("desaturation"), grey))

    def _overlay(self, sampled: Tensor, figures: Tensor) -> Tensor:
        """Lay the sample over the tinted scene. Figures get mainly its light, since its shapes would dissolve them."""
        source, change = self.source, sampled - self.frames
        figures = ramp(soften(resized(figures, self.size).to(source), 0.015), 0.05, 0.6)
        ambient, scene = soften(change, 0.1), source - source.mean((2, 3), keepdim=True)
        shapes = (change - ambient).lerp((change - ambient).mean(1, keepdim=True), 0.6)
        behind = self.frames + 0.4 * scene + 0.7 * shapes + _AMBIENT_LIGHT * ambient
        in_front = self.frames + 0.47 * scene + 0.14 * shapes + _AMBIENT_LIGHT * ambient
        dimmed = (source + 1) * per_channel(_STORM_LIGHT_RGB, source) - 1
        in_front = in_front.lerp(dimmed, per_frame(self.timeline.shares["thunderstorm"], source))
        return behind.lerp(in_front, figures).clamp(-1, 1)


def prepare_start(
    source: Tensor,
    mask: Tensor,
    timeline: Timeline,
    pack: ModelPack,
    config: PipelineConfig,
    seed: int,
    *,
    edges: tuple[int, int, int, int] = (0, 0, 0, 0),
    is_overlay: bool | None = None,
    bolts: dict[int, float] | None = None,
    pan: Tensor | None = None,
) -> Start:
    """Size the matte by the loudness, and paint into the source what ``config`` asks for.

    Args:
        edges: 1 for each side of the crop (left, right, top, bottom) that lies inside the frame, and so ends the region.
        is_overlay: whether the shapes of the source stay visible. By default they do if the region is the whole frame.
        bolts: where lightning strikes in some frames, as a share of the crop's width. By default that is random.
        pan: see :class:`Start`. By default the scene stands still.
    """
    left, _, top, _ = edges
    regions = F.pad(binary(mask).cpu(), edges)
    crop = ..., slice(top, top + mask.shape[-2]), slice(left, left + mask.shape[-1])
    # Clouds do not shrink while the thunder is quiet, but become more transparent.
    storm = timeline.shares["thunderstorm"]
    sizes, opacities = timeline.levels ** (1 - storm), timeline.levels ** (0.4 * storm)
    sized = zip(regions[:, 0], sizes.tolist(), strict=True)
    mattes = [grow_matte(region, size, round_boxes=config.round_boxes) for region, size in sized]
    matte = torch.stack(mattes)[:, None] * per_frame(opacities, regions)
    start = Start(source, source, matte[crop].to(source), timeline)
    if config.colour_start and pack.has_looks:
        wider = bleed(matte, regions)[crop].to(source)
        is_overlay = bool(regions.all()) if is_overlay is None else is_overlay
        start = _tint(replace(start, matte=wider, is_overlay=is_overlay))
        if timeline.shares["water"].any():
            pan = torch.zeros(len(source), 2) if pan is None else pan
            frames = with_foam(start.frames, wider, timeline, seed, pan)
            start = replace(start, frames=frames, pan=pan)
    if config.key_flames and timeline.fire_share.any():
        heat = heat_of(regions, timeline, seed, moves=config.natural_motion)
        start = start.with_glow(heat[crop].to(source))
    if timeline.flashes.any():
        streaks = _draw_streaks(matte[crop], timeline, seed, bolts or {})
        start = replace(start, streaks=streaks.to(source))
    return start


def _tint(start: Start) -> Start:
    source = start.source
    colours = source.new_tensor(start.timeline.colours.tolist())[:, :, None, None]
    shapes = _SOURCE_CONTRAST * (source - source.mean((2, 3), keepdim=True))
    if start.is_overlay:
        return replace(start, frames=colours + shapes)
    desaturation = per_frame(start.timeline.mix("start_desaturation"), source)
    tinted = torch.lerp(colours, colours.mean(1, keepdim=True), desaturation) + shapes
    # The rim keeps the scene's colours, so that the prior can draw an outline of its own there.
    return replace(start, frames=torch.lerp(source, tinted, start.matte**2))


def _draw_streaks(matte: Tensor, timeline: Timeline, seed: int, bolts: dict[int, float]) -> Tensor:
    """Draw a random walk of light for each onset of thunder, where the sky is tall. Guidance adds glow and forks."""
    streaks = torch.zeros_like(matte)
    height, width = matte.shape[-2:]
    side, columns = (height * width) ** 0.5, torch.arange(width)
    last_onset = np.maximum.accumulate(np.arange(len(matte)) * timeline.is_onset)
    for i in np.flatnonzero(timeline.flashes).tolist():
        rng = np.random.default_rng([seed, int(timeline.frames[last_onset[i]])])
        wanted = bolts.get(i, rng.uniform(0.2, 0.8))
        path = torch.from_numpy(rng.normal(size=(height, 1)).cumsum(0))
        sky_heights = blurred(matte[last_onset[i]], 0.05 * side)[0].sum(0)
        column = (sky_heights * (1 - (columns / width - wanted).abs())).argmax()
        away = (columns - column - 0.8 * path).abs() / side
        core, halo = (-((away / _BOLT_WIDTH) ** 2)).exp(), (-away / 0.3).exp()
        streaks[i] = timeline.flashes[i] * matte[i] * (_BOLT_BRIGHTNESS * core + 0.13 * halo)
    return streaks
