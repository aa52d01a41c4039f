"""Follow a surface through frames, and lay on it the tile that was sampled for a few of them."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

import cv2
import numpy as np
import torch

from soundini.base.resize import shrink
from soundini.config.recipe import Recipe
from soundini.drawing.stream import Frame
from soundini.paper.flow.pairs import FlowPairs
from soundini.paper.geometry import mask_to_model, to_model
from soundini.paper.sampling.course import MaterialCourse
from soundini.paper.sampling.latent import LatentWindow, Sampled
from soundini.paper.sampling.sampler import Sampler, WindowFrames
from soundini.paper.sampling.window import WindowInputs
from soundini.paper.surfaces.canvas import PaintGround
from soundini.paper.surfaces.looks import SKY
from soundini.paper.surfaces.plane import FLOOR, VEIL, TiledPlane, region_size, survey
from soundini.scene.layers import Layers
from soundini.scene.stage import Stage

TRACKED_SIDE = 320
"""Longer side in pixels at which a surface is followed."""


class Tiler:
    """Follows a surface through the windows of an edit, and paints it with their materials."""

    def __init__(self, sampler: Sampler, course: MaterialCourse, *, spills: bool) -> None:
        self._sampler = sampler
        self._course = course
        self._spills = spills
        self._pack = sampler.pack
        self._device = sampler.pack.device
        materials = course.materials
        times = (sampler.cues.times - sampler.cues.times[0]).tolist()
        self._flowing = materials.flowing(times, sampler.recipe.sampling.drift.speed)
        self._look = materials.looks[materials.main_look(sampler.cues.strength)]
        self._rises = self._look.motion.rises if spills else 0.0
        self._spared: tuple[str, ...] = ()
        self._planes: list[TiledPlane] = []
        self._masks: list[np.ndarray] = []

    def follow(self, batch: WindowFrames) -> None:
        """Find the surface's plane in each frame of the next window."""
        frames = batch.frames
        masks = [frame.mask for frame in frames]
        stages = [self._sampler.cues.stage(batch.window.start + i) for i in range(len(frames))]
        height, width = masks[0].shape
        scale = min(1.0, TRACKED_SIDE / max(height, width))
        size = max(1, round(scale * width)), max(1, round(scale * height))
        small = [shrink(mask, size) for mask in masks]
        if batch.shared:
            plane = self._planes[-1]
        else:
            largest = int(np.argmax([mask.sum() for mask in small]))
            mattes = frames[largest].seen.mattes
            assert mattes is not None
            orientation, self._spared = survey(mattes.parts, stages[largest].inside(small[largest]))
            if orientation is FLOOR and self._look.parts[:1] == SKY:
                orientation = VEIL  # clouds do not lie on the ground
            plane = TiledPlane.of(small[largest], orientation)
        self._planes = []
        before = None
        for frame, mask in zip(frames, small, strict=True):
            picture = torch.tensor(shrink(frame.seen.picture, size)).permute(2, 0, 1)[None]
            picture = picture / 127.5 - 1
            if before is not None:
                flow = self._pack.flow(picture.to(self._device), before.to(self._device))
                back = flow[0].permute(1, 2, 0).cpu().numpy()
                plane = plane.followed(back, picture[0].mean(0).numpy(), mask)
            self._planes.append(plane)
            before = picture
        if self._spared:
            masks = [_behind(*each, self._spared) for each in zip(frames, stages, strict=True)]
        self._masks = masks

    def latent(self, batch: WindowFrames, recipe: Recipe) -> tuple[LatentWindow, Recipe]:
        """Return the latent of the window's keyframes, and the settings to sample it with."""
        window = batch.window
        assert window.box is not None
        place = window.box, window.size
        shown = batch.shown_keyframes
        mask = mask_to_model([self._masks[i] for i in shown], *place, device=self._device)
        rows = window.sampled_rows
        inputs = WindowInputs(
            indices=tuple(self._sampler.cues.frames[rows].tolist()),
            source=to_model([batch.frames[i].source for i in shown], *place, device=self._device),
            mask=mask,
            sound_embeds=self._sampler.embeds[rows].to(self._device),
            strength=mask.new_ones(len(rows)),
            pairs=FlowPairs.still(mask[1:]),
            own_terms=self._sampler.terms,
        )
        recipe = recipe.replace(region__spread=self._spills)
        return LatentWindow.of(self._pack, inputs, recipe, self._planes[0].orientation), recipe

    def paint(self, batch: WindowFrames, materials: Sequence[Sampled]) -> Iterator[np.ndarray]:
        """Paint the window's frames, with a material that is interpolated between its keyframes."""
        assert self._pack.decoder is not None
        window = batch.window
        latents = torch.stack([material.latent for material in materials])
        material = self._pack.decoder(latents, self._planes[0].orientation.grain)
        for i, (frame, mask, plane) in enumerate(
            zip(batch.frames, self._masks, self._planes, strict=True)
        ):
            strength = float(self._course.strength[window.start + i])
            if i < batch.shared or strength == 0 or not mask.any():
                yield frame.edited
                continue
            source = torch.tensor(frame.source).permute(2, 0, 1)[None].contiguous()
            risen = torch.tensor(_risen(mask, self._rises * plane.orientation.far))
            canvas = PaintGround.of(
                source.to(self._device) / 255,
                risen[None, None].to(self._device),
                plane.homography,
                plane.orientation,
                spills=self._spills,
                varied=True,
                flowing=self._flowing[window.start + i],
            )
            now = material.between(*window.place_of(i))
            painted = (255 * canvas.paint(now, canvas.texels(now), strength)[0]).round().byte()
            yield painted.permute(1, 2, 0).contiguous().cpu().numpy()


def _behind(frame: Frame, stage: Stage, figures: tuple[str, ...]) -> np.ndarray:
    """Return the mask of a frame without some kinds of figure, which stand in front of all that is painted."""
    mattes = frame.seen.mattes
    assert mattes is not None
    picture = stage.inside(frame.seen.picture).astype(np.float32) / 255
    mask = frame.mask.copy()
    layers = Layers(mattes.parts, picture, figures=mattes.figures)
    stage.inside(mask)[:] *= 1 - layers.hiding(0, figures)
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
