"""Follow a surface through frames, and paint it with the material that was sampled for a few of them."""

from __future__ import annotations

import time
from bisect import bisect_right
from collections.abc import Generator, Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from functools import cached_property, partial
from itertools import takewhile
from typing import Self

import cv2
import numpy as np
import torch
import torch.nn.functional as F
from torch import Tensor

from soundini.base.boxes import Box
from soundini.base.resize import shrink
from soundini.config.recipe import Recipe
from soundini.drawing.stream import Frame
from soundini.events import EditEvent
from soundini.masks.parts import BACKGROUND
from soundini.paper.flow.pairs import FlowPairs
from soundini.paper.geometry import mask_to_model, to_model
from soundini.paper.joint.phrases import shown_shares
from soundini.paper.packs.pack import ModelPack
from soundini.paper.sampling.latent import SAME_TARGET, LatentWindow
from soundini.paper.sampling.plan import Window, plan_windows, within_shots
from soundini.paper.sampling.sampler import Sampler, Steps, WindowEditor, WindowFrames
from soundini.paper.sampling.store import FinishedWindow, WarpSums
from soundini.paper.sampling.targets import embed_track
from soundini.paper.sampling.window import WindowInputs
from soundini.paper.surfaces.canvas import PaintGround
from soundini.paper.surfaces.looks import SKY, Materials
from soundini.paper.surfaces.plane import FLOOR, VEIL, TiledPlane, region_size, survey
from soundini.scene.layers import PARTS, Layers
from soundini.scene.stage import Stage
from soundini.soundtrack.hearing import SoundTrack

TRACKED_SIDE = 320
"""Longer side in pixels at which a surface is followed."""
MAX_VIEWS = 64
"""Limit of ``guidance.augment.views``. A window with fewer keyframes takes more views of each."""
LEAST_CHOSEN = 0.035
"""Smallest share of the video that a part must fill to be chosen for an edit."""
STEADIED = 1.5
"""Seconds over which the sound is averaged for a material."""


def embed_materials(track: SoundTrack, pack: ModelPack, words: str) -> Materials:
    """Choose the material of each frame. Words take the place of the sound."""
    if words:
        return pack.looks.materials(pack.looks.embed_words(words).expand(len(track.strength), -1))
    embeds = F.normalize(_steadied(embed_track(track, pack.joint, inside=True), track), dim=-1)
    if not track.table:
        return pack.looks.materials(embeds)
    shares = _steadied(torch.from_numpy(shown_shares(track.tags.shares, track.table)), track)
    return Materials(embeds, track.table, F.normalize(shares, p=1, dim=-1))


def _steadied(rows: Tensor, track: SoundTrack) -> Tensor:
    """Sum rows over :data:`STEADIED` seconds, the loud moments most. A pause is not another sound."""
    count = len(rows)
    reach = min(round(STEADIED / 2 * count / max(track.aligned.duration, 1e-3)), count)
    weights = torch.from_numpy(track.strength)[:, None] ** 2 + 1e-3
    return F.avg_pool1d((rows * weights).T, 2 * reach + 1, 1, reach).T


def suited_region(
    track: SoundTrack, pack: ModelPack, words: str, parts: Iterable[np.ndarray]
) -> str:
    """Name those of the parts of a few frames that suit an edit's text, or else its sound."""
    materials = embed_materials(track, pack, words)
    suited = materials.looks[materials.main_look(track.strength)].parts
    regions = ["ground,water" if part == "ground" else part for part in suited]
    return first_seen(takewhile(BACKGROUND.__ne__, regions), parts)


def first_seen(regions: Iterable[str], parts: Iterable[np.ndarray]) -> str:
    """Return the first region that is large enough in the parts of some frames to be edited, or else the background."""
    shares = np.mean([(each > 0.5).mean((1, 2)) for each in parts], 0)
    for region in regions:
        if sum(shares[PARTS.index(part)] for part in region.split(",")) >= LEAST_CHOSEN:
            return region
    return BACKGROUND


@dataclass(frozen=True, eq=False, kw_only=True)
class MaterialSampler(Sampler):
    """Samples a material for each shot, and paints the frames with it in their full size.

    A window's result is the latents of its keyframes, or empty if it goes on with those of an earlier one.

    Args:
        spills: whether the material rises above its region and lights what is around it.
    """

    materials: Materials
    spills: bool

    @property
    def look(self) -> str:
        return self.materials.main_look(self.cues.strength)

    def plan(self, bounds: Sequence[Box | None]) -> list[Window]:
        cuts = (np.flatnonzero(np.diff(self.cues.shots)) + 1).tolist()
        spans = within_shots([0, *cuts, len(bounds)], self.recipe.window)
        whole_frame = self.recipe.region.replace(spread=True)
        return plan_windows(spans, bounds, self.frame_size, whole_frame, self.pack.denoiser.stride)

    def picked(self, frames: list[int]) -> Self:
        return replace(super().picked(frames), materials=self.materials[frames])

    @cached_property
    def sampled_windows(self) -> Sequence[Window]:
        """The windows that need a new material: those that begin a shot, and those in which the target changes."""
        shots = self.cues.shots
        sampled: list[Window] = []
        for window in filter(self.is_edited, self.windows):
            if sampled and shots[sampled[-1].start] == shots[window.start]:
                keyframes = [w.start + i for w in (sampled[-1], window) for i in w.sampled]
                if self.pack.looks.least_likeness(self.embeds[keyframes]) >= SAME_TARGET:
                    continue
            sampled.append(window)
        return sampled

    def sampled_frames(self, window: Window) -> int:
        return len(window.sampled)

    def editor(self, steps: Steps) -> WindowEditor:
        return Painter(self, steps).edit


@dataclass(frozen=True)
class PaintedRegion:
    """The region of a window, in its native frames.

    Args:
        continues: whether the first frame is the last one of the window before.

    Shape:
        ``frames``: ``uint8 [H, W, 3]``; ``masks``: ``[H, W]``.
    """

    window: Window
    frames: Sequence[np.ndarray]
    masks: Sequence[np.ndarray]
    planes: Sequence[TiledPlane]
    continues: bool


class Painter:
    """Paints the windows of an edit in their order, and remembers the plane and the material that the last one ended with."""

    def __init__(self, sampler: MaterialSampler, steps: Steps) -> None:
        self._sampler = sampler
        self._steps = steps
        self._pack = sampler.pack
        self._recipe = sampler.recipe.replace(region__spread=sampler.spills)
        self._device = sampler.pack.device
        times = (sampler.cues.times - sampler.cues.times[0]).tolist()
        speed = self._recipe.sampling.drift.speed
        self._flowing = sampler.materials.flowing(times, speed)
        self._look = sampler.materials.looks[sampler.look]
        self._rises = self._look.motion.rises if sampler.spills else 0.0
        self._plane: TiledPlane | None = None
        self._spared: tuple[str, ...] = ()
        self._latents = torch.empty(0)

    def edit(self, batch: WindowFrames) -> Generator[EditEvent, None, list[Frame]]:
        """Paint a window with a material that is sampled now, or was for an earlier one."""
        window = batch.window
        steps = self._steps
        is_sampled = window in self._sampler.sampled_windows
        known = steps.stored(window)
        surface = self.surface(window, batch.frames, batch.shared > 0)
        if isinstance(known, FinishedWindow):
            finished = known
        elif not is_sampled:
            finished = FinishedWindow(np.empty(0, np.float32), steps.losses, WarpSums(), 0.0)
        else:
            began = time.perf_counter() - (known.seconds if known is not None else 0.0)
            latent, recipe = self.latent(surface)
            x, losses = yield from steps.take(window, partial(latent.sample, recipe), known, began)
            latents = latent.of_keyframes(x).cpu().numpy()
            finished = FinishedWindow(latents, losses, WarpSums(), time.perf_counter() - began)
        count = self._sampler.window_steps * is_sampled
        steps.finish(window, finished, is_new=finished is not known, steps=count)
        painted = self.paint(surface, torch.from_numpy(finished.result) if is_sampled else None)
        return [replace(f, edited=rgb) for f, rgb in zip(batch.frames, painted, strict=True)]

    def surface(
        self,
        window: Window,
        frames: Sequence[Frame],
        continues: bool,
    ) -> PaintedRegion:
        """Follow the region through the frames of the next window."""
        masks = [frame.mask for frame in frames]
        stages = [self._sampler.cues.stage(window.start + i) for i in range(len(frames))]
        height, width = masks[0].shape
        scale = min(1.0, TRACKED_SIDE / max(height, width))
        size = max(1, round(scale * width)), max(1, round(scale * height))
        small = [shrink(mask, size) for mask in masks]
        if self._plane is None or not continues:
            largest = int(np.argmax([mask.sum() for mask in small]))
            mattes = frames[largest].seen.mattes
            assert mattes is not None
            orientation, self._spared = survey(mattes.parts, stages[largest].inside(small[largest]))
            if orientation is FLOOR and self._look.parts[:1] == SKY:
                orientation = VEIL  # clouds do not lie on the ground
            self._plane = TiledPlane.of(small[largest], orientation)
        planes = []
        before = None
        for frame, mask in zip(frames, small, strict=True):
            picture = (
                torch.tensor(shrink(frame.seen.picture, size)).permute(2, 0, 1)[None] / 127.5 - 1
            )
            if before is not None:
                flow = self._pack.flow(picture.to(self._device), before.to(self._device))
                back = flow[0].permute(1, 2, 0).cpu().numpy()
                self._plane = self._plane.followed(back, picture[0].mean(0).numpy(), mask)
            planes.append(self._plane)
            before = picture
        if self._spared:
            masks = [_behind(*each, self._spared) for each in zip(frames, stages, strict=True)]
        return PaintedRegion(window, [frame.source for frame in frames], masks, planes, continues)

    def latent(self, surface: PaintedRegion) -> tuple[LatentWindow, Recipe]:
        """Return the latent of a window's keyframes, and the settings to sample it with.

        It is sampled at full strength. The loudness decides how much of it each frame shows.
        """
        window = surface.window
        orientation = surface.planes[0].orientation
        box = window.box
        assert box is not None
        size = window.size
        keyframes = window.sampled
        # A keyframe without a region would see no material, so the nearest frame with one takes its place.
        covered = [i for i, mask in enumerate(surface.masks) if mask.any()]
        shown = [
            min(covered or keyframes, key=lambda i, k=keyframe: abs(i - k))
            for keyframe in keyframes
        ]
        mask = mask_to_model([surface.masks[i] for i in shown], box, size, device=self._device)
        picked = [window.start + i for i in keyframes]
        inputs = WindowInputs(
            indices=tuple(self._sampler.cues.frames[picked].tolist()),
            source=to_model([surface.frames[i] for i in shown], box, size, device=self._device),
            mask=mask,
            sound_embeds=self._sampler.embeds[picked].to(self._device),
            strength=mask.new_ones(len(picked)),
            pairs=FlowPairs.still(mask[1:]),
            own_terms=self._sampler.terms,
        )
        recipe = self._recipe
        views = recipe.guidance.augment.views * max(1, recipe.window.frames // len(picked))
        recipe = recipe.replace(guidance__augment__views=min(views, MAX_VIEWS))
        latent = LatentWindow.of(self._pack, inputs, recipe, orientation)
        if surface.continues:
            latent = replace(latent, first=self._latents[-1:])
        return latent, recipe

    def paint(self, surface: PaintedRegion, latents: Tensor | None) -> Iterator[np.ndarray]:
        """Paint a window's frames, with a material that is interpolated between its keyframes.

        Args:
            latents: of the keyframes, or None to run backwards through those of the window before.
        """
        assert self._pack.decoder is not None
        window = surface.window
        keyframes = window.sampled
        if latents is None:
            count = len(self._latents)
            latents = self._latents[[max(count - 1 - i, 0) for i in range(len(keyframes))]]
        self._latents = latents.to(self._device)
        material = self._pack.decoder(self._latents, surface.planes[0].orientation.grain)
        for i, (frame, mask) in enumerate(zip(surface.frames, surface.masks, strict=True)):
            strength = float(self._sampler.cues.strength[window.start + i])
            if strength == 0 or not mask.any():
                yield frame
                continue
            plane = surface.planes[i]
            source = torch.tensor(frame).permute(2, 0, 1)[None].contiguous().to(self._device)
            canvas = PaintGround.of(
                source / 255,
                torch.tensor(_risen(mask, self._rises * plane.orientation.far))[None, None].to(
                    self._device
                ),
                plane.homography,
                plane.orientation,
                spills=self._recipe.region.spread,
                varied=True,
                flowing=self._flowing[window.start + i],
            )
            before = bisect_right(keyframes, i) - 1
            span = keyframes[min(before + 1, len(keyframes) - 1)] - keyframes[before]
            now = material.between(before, (i - keyframes[before]) / max(span, 1))
            painted = (255 * canvas.paint(now, canvas.texels(now), strength)[0]).round().byte()
            yield painted.permute(1, 2, 0).contiguous().cpu().numpy()


def _behind(frame: Frame, stage: Stage, figures: tuple[str, ...]) -> np.ndarray:
    """Return the mask of a frame without some kinds of figure, which stand in front of all that is painted."""
    mattes = frame.seen.mattes
    assert mattes is not None
    picture = stage.inside(frame.seen.picture).astype(np.float32) / 255
    mask = frame.mask.copy()
    stage.inside(mask)[:] *= 1 - Layers(mattes.parts, picture).hiding(0, figures)
    return mask


def _risen(mask: np.ndarray, share: float) -> np.ndarray:
    """Extend a region upwards by a share of its size, fading as it goes."""
    rows = round(share * min(region_size(mask), 0.5) * len(mask))
    if rows < 2:
        return mask
    above = cv2.blur(
        mask, (1 + rows // 3, rows), anchor=(rows // 6, 0), borderType=cv2.BORDER_CONSTANT
    )
    return np.maximum(mask, above)
