"""What sampling starts from, and how its result joins the scene. Without aids, these are the source and the mask."""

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
from soundini.sampling.pipeline.flames import key_fire, kindle
from soundini.sampling.pipeline.heat import heat_of
from soundini.sampling.pipeline.mattes import bleed, uncover
from soundini.sampling.pipeline.paste import detail_gain, enlarged, sharpened
from soundini.sampling.pipeline.sparks import with_sparks
from soundini.sampling.pipeline.surf import with_foam, with_rings
from soundini.sampling.pipeline.timeline import Timeline, per_frame

_CONTRAST = 0.3
"""Share of the source's contrast that a region starts with."""
_BLOTCH, _MOTTLING = 0.035, 0.26
"""Size of the blotches in a swatch's start as a share of its side, and their contrast."""
_OVERLAY = (0.4, 0.7), (0.47, 0.14)
"""Weights of (source, sampled shapes) in the edit of a whole frame: first for the background, then for figures."""
_AMBIENT = 0.6
"""Share of the broad sampled light in an overlay."""
_BLACK = -0.88
"""The darkest value in water and clouds."""
_KEY_LIGHT = (0.74, 0.78, 0.83)
"""Share of their own light that figures keep in a storm over a whole frame. Its tint would veil a face."""
_STREAK, _STREAK_WIDTH = 1.1, 0.006
"""Brightness of the streak from which a bolt is sampled, and its width as a share of the crop's side."""


@dataclass(frozen=True)
class Start:
    """The pictures around sampling.

    Args:
        source: the crop of the video, ``[N, 3, h, w]``.
        frames: the clean frames to which the first noise is added.
        matte: the opacity of the edit, before the weights of the user's mask, ``[N, 1, h, w]``.
        is_overlay: whether the edit is a layer over a whole frame, which shows through it.
        heat: like ``matte``, the field by which flames are keyed, or None if there are none.
        streaks: like ``matte``, the white from which each stage samples lightning.
        moved: how far the scene has moved (right, down) in sides of the crop, ``[N, 2]``, if there is water in it.
    """

    source: Tensor
    frames: Tensor
    matte: Tensor
    timeline: Timeline
    is_overlay: bool = False
    heat: Tensor | None = None
    streaks: Tensor | float = 0.0
    moved: Tensor | None = None

    @classmethod
    def plain(cls, timeline: Timeline, size: tuple[int, int]) -> Start:
        """Start whole pictures from the colours of a timeline, without a scene."""
        matte = timeline.targets.new_ones(len(timeline.frames), 1, *size)
        frames = matte.new_tensor(timeline.colours.tolist())[..., None, None] * matte
        return cls(frames, frames, matte, timeline)

    @property
    def size(self) -> tuple[int, int]:
        return self.source.shape[2], self.source.shape[3]

    def mottled(self, seed: int) -> Start:
        """Add blotches of light and shade. From a flat colour, the prior often stays flat whatever the guidance."""
        blotches = soften(gaussian(seed, 0, 0, (1, 1, *self.size)), _BLOTCH).to(self.frames)
        frames = (self.frames + 1) * (1 + _MOTTLING * blotches / blotches.std()) - 1
        return replace(self, frames=frames.clamp(-1, 1))

    def ignited(self, heat: Tensor) -> Start:
        """Start the frames that burn from the glow of a field of heat."""
        fire_share, reach = per_frame(self.timeline.fire_share, heat), ramp(heat, 0, 0.1)
        frames = self.frames.lerp(self.source.lerp(kindle(heat, self.timeline), reach), fire_share)
        return replace(self, frames=frames, matte=self.matte.lerp(reach, fire_share), heat=heat)

    def resized(self, size: tuple[int, int], coarse: Tensor | None) -> Start:
        """Return the start of a stage, given the result of the stage before if there is one."""
        source, frames, matte = self.source, self.frames, self.matte
        if coarse is not None:
            frames = source.lerp(enlarged(coarse, source, source), binary(matte))
            frames = frames.lerp(self.frames, per_frame(self.timeline.mix("calmer"), frames))
        frames = frames + self.streaks * (1 - frames)
        if size != source.shape[-2:]:
            source, frames, matte = (resized(x, size) for x in (source, frames, matte))
        return replace(self, source=source, frames=frames, matte=matte)

    def select(self, rows: list[int]) -> Start:
        pictures = {name: x[rows] for name, x in vars(self).items() if isinstance(x, Tensor)}
        return replace(self, timeline=self.timeline.select(rows), **pictures)

    def sharpen(self, sampled: Tensor) -> Tensor:
        """Make up for the few steps of a second stage, which leave its frames soft."""
        return torch.stack(list(map(sharpened, sampled, self.source, strict=True))).clamp(-1, 1)

    def composite(self, sampled: Tensor, figures: Tensor | None) -> tuple[Tensor, Tensor]:
        """Return the edited crops, and the share of the video's fine detail that shows through them.

        Args:
            figures: what an overlay spares, ``[N, 1, ...]`` at any size.
        """
        timeline, source = self.timeline, self.source
        edited = self.grade(sampled)
        if self.is_overlay:
            spared = 0 * self.matte if figures is None else figures
            edited = _overlay(
                edited - self.frames, self.frames, source, spared, timeline.shares["thunderstorm"]
            )
        edited = torch.lerp(source, edited, self.matte)
        detail = detail_gain(edited, source)
        if self.heat is not None:
            fire_share = per_frame(timeline.fire_share, source)
            burning, alpha = key_fire(sampled, source, self.heat, timeline)
            edited = torch.lerp(edited, with_sparks(burning, self.heat, timeline), fire_share)
            detail = torch.lerp(detail, 1 - alpha, fire_share)
        return edited, detail

    def grade(self, sampled: Tensor) -> Tensor:
        """Desaturate water and clouds, and lift the black ridges that guidance leaves in them. Ponds get rings."""
        timeline = self.timeline
        if self.moved is not None:
            sampled = with_rings(sampled, timeline, self.moved)
        if not timeline.is_corrected:
            return sampled
        lifted = _BLACK + F.softplus(sampled - _BLACK, beta=8)
        sampled = sampled.lerp(
            lifted, per_frame(timeline.shares["water"] + timeline.shares["thunderstorm"], lifted)
        )
        return sampled.lerp(
            sampled.mean(1, keepdim=True), per_frame(timeline.mix("greyer"), lifted)
        )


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
    moved: Tensor | None = None,
) -> Start:
    """Apply the aids that ``config`` asks for.

    Args:
        edges: the crop's inner edges. Unlike those of the frame, they are edges of the region.
        is_overlay: whether the shapes of the source stay. By default they do in a whole frame.
        bolts: where lightning strikes in some frames, as a share of the crop's width. By default that is random.
        moved: see :class:`Start`. By default the scene stands still.
    """
    left, _, top, _ = edges
    regions = F.pad(binary(mask).cpu(), edges)
    crop = ..., slice(top, top + mask.shape[-2]), slice(left, left + mask.shape[-1])
    # Clouds do not shrink between claps, but become lighter.
    storm = timeline.shares["thunderstorm"]
    sizes, opacities = timeline.levels ** (1 - storm), timeline.levels ** (0.4 * storm)
    each = zip(regions[:, 0], sizes.tolist(), strict=True)
    mattes = [uncover(region, level, round_boxes=config.round_boxes) for region, level in each]
    matte = torch.stack(mattes)[:, None] * per_frame(opacities, regions)
    start = Start(source, source, matte[crop].to(source), timeline)
    if config.colour_start and pack.has_looks:
        wider = bleed(matte, regions)[crop].to(source)
        is_overlay = bool(regions.all()) if is_overlay is None else is_overlay
        start = replace(start, matte=wider, is_overlay=is_overlay)
        start = _tint(start)
        if timeline.shares["water"].any():
            moved = torch.zeros(len(source), 2) if moved is None else moved
            frames = with_foam(start.frames, start.matte, timeline, seed, moved)
            start = replace(start, frames=frames, moved=moved)
    if config.key_flames and timeline.fire_share.any():
        heat = heat_of(regions, timeline, seed, moves=config.natural_motion)[crop].to(source)
        start = start.ignited(heat)
    if timeline.flashes.any():
        start = replace(
            start, streaks=_streaks(matte[crop], timeline, seed, bolts or {}).to(source)
        )
    return start


def _overlay(
    change: Tensor, tinted: Tensor, source: Tensor, figures: Tensor, storm: np.ndarray
) -> Tensor:
    """Lay what was sampled over a tinted scene. Figures take little but its light, because its shapes would dissolve them."""
    figures = resized(figures, (source.shape[-2], source.shape[-1])).to(source)
    figures = ramp(soften(figures, 0.015), 0.05, 0.6)
    ambient, scene = soften(change, 0.1), source - source.mean((2, 3), keepdim=True)
    shapes = (change - ambient).lerp((change - ambient).mean(1, keepdim=True), 0.6)
    behind, in_front = (tinted + kept * scene + shown * shapes for kept, shown in _OVERLAY)
    lit = (source + 1) * source.new_tensor(_KEY_LIGHT).view(1, 3, 1, 1) - 1
    in_front = (in_front + _AMBIENT * ambient).lerp(lit, per_frame(storm, source))
    return (behind + _AMBIENT * ambient).lerp(in_front, figures).clamp(-1, 1)


def _tint(start: Start) -> Start:
    source = start.source
    colours = source.new_tensor(start.timeline.colours.tolist())[:, :, None, None]
    deviations = source - source.mean((2, 3), keepdim=True)
    if start.is_overlay:
        return replace(start, frames=colours + _CONTRAST * deviations)
    paleness = per_frame(start.timeline.mix("paler"), source)
    tinted = torch.lerp(colours, colours.mean(1, keepdim=True), paleness) + _CONTRAST * deviations
    # The rim keeps the scene's colours, so that the prior can draw an outline of its own there.
    return replace(start, frames=torch.lerp(source, tinted, start.matte**2))


def _streaks(matte: Tensor, timeline: Timeline, seed: int, bolts: dict[int, float]) -> Tensor:
    """Return a wandering streak of light for each clap, where the sky is tall. Guidance adds glow and forks."""
    streaks = torch.zeros_like(matte)
    height, width = matte.shape[-2:]
    side, columns = (height * width) ** 0.5, torch.arange(width)
    claps = np.maximum.accumulate(np.arange(len(matte)) * timeline.is_onset)
    for i in np.flatnonzero(timeline.flashes).tolist():
        rng = np.random.default_rng([seed, int(timeline.frames[claps[i]])])
        place, path = (
            rng.uniform(0.2, 0.8),
            torch.from_numpy(rng.normal(size=(height, 1)).cumsum(0)),
        )
        place = bolts.get(i, place)
        heights = blurred(matte[claps[i]], 0.05 * side)[0].sum(0)
        column = (heights * (1 - (columns / width - place).abs())).argmax()
        away = (columns - column - 0.8 * path).abs() / side
        light = _STREAK * (-((away / _STREAK_WIDTH) ** 2)).exp() + 0.13 * (-away / 0.3).exp()
        streaks[i] = timeline.flashes[i] * matte[i] * light
    return streaks
