"""Follow a surface through frames, and paint it with the material that was sampled for a few of them."""

from __future__ import annotations

from bisect import bisect_right
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace

import cv2
import numpy as np
import torch
from torch import Tensor

from soundini.config.recipe import Recipe
from soundini.editing.latent import SAME_TARGET, LatentWindow
from soundini.editing.plan import Window
from soundini.editing.window import OwnTerm, WindowInputs
from soundini.flow.pairs import FlowPairs
from soundini.geometry import mask_to_model, to_model
from soundini.masks.parts import without_people
from soundini.packs.pack import ModelPack
from soundini.parsing.resize import shrink
from soundini.soundtrack.align import SoundTrack
from soundini.surfaces.canvas import Canvas
from soundini.surfaces.looks import LOOKS, SKY
from soundini.surfaces.plane import FLOOR, VEIL, Plane, region_size, survey

TRACKED_SIDE = 320
"""Longer side in pixels at which a surface is followed."""
MAX_VIEWS = 64
"""Limit of ``guidance.augment.views``. A window with fewer keyframes takes more views of each."""


def look_of(pack: ModelPack, track: SoundTrack) -> str:
    """Name the kind of material that an edit mostly shows."""
    return pack.looks.nearest(track.meant, track.strength + 1e-6)


def sampled_windows(
    pack: ModelPack, windows: Sequence[Window], targets: Tensor, shots: Sequence[int]
) -> list[Window]:
    """Return the windows that need a new material: those that begin a shot, and those in which the target changes.

    Args:
        targets: of each frame, ``[T, D]``.
        shots: the number of each frame's shot.
    """
    sampled: list[Window] = []
    for window in windows:
        if sampled and shots[sampled[-1].start] == shots[window.start]:
            keyframes = [w.start + i for w in (sampled[-1], window) for i in w.sampled]
            if pack.looks.least_likeness(targets[keyframes]) >= SAME_TARGET:
                continue
        sampled.append(window)
    return sampled


@dataclass(frozen=True)
class Surface:
    """The region of a window, in its native frames.

    Args:
        continues: whether the first frame is the last one of the window before.

    Shape:
        ``frames``: ``uint8 [H, W, 3]``; ``masks``: ``[H, W]``.
    """

    window: Window
    frames: Sequence[np.ndarray]
    masks: Sequence[np.ndarray]
    planes: Sequence[Plane]
    continues: bool


class Painter:
    """Paints the windows of an edit in their order, and remembers the plane and the material that the last one ended with.

    Args:
        indices: the number of each frame in the video.
        times: of each frame, seconds.
    """

    def __init__(
        self,
        pack: ModelPack,
        recipe: Recipe,
        track: SoundTrack,
        indices: Sequence[int],
        times: Sequence[float],
        terms: tuple[OwnTerm, ...],
    ) -> None:
        self._pack = pack
        self._recipe = recipe
        self._track = track
        self._indices = indices
        self._terms = terms
        self._device = next(pack.denoiser.parameters()).device
        self._flowing = pack.looks.flowing(track.meant, times, recipe.sampling.drift.speed)
        self._look = LOOKS[look_of(pack, track)]
        self._rises = self._look.rises if recipe.region.spread else 0.0
        self._plane: Plane | None = None
        self._spares_people = False
        self._latents = torch.empty(0)

    def surface(
        self,
        window: Window,
        frames: Sequence[np.ndarray],
        masks: Sequence[np.ndarray],
        continues: bool,
    ) -> Surface:
        """Follow the region through the frames of the next window."""
        height, width = masks[0].shape
        scale = min(1.0, TRACKED_SIDE / max(height, width))
        size = max(1, round(scale * width)), max(1, round(scale * height))
        small = [shrink(mask, size) for mask in masks]
        if self._plane is None or not continues:
            largest = int(np.argmax([mask.sum() for mask in small]))
            orientation, self._spares_people = survey(frames[largest], small[largest])
            if orientation is FLOOR and self._look.regions == (SKY,):
                orientation = VEIL  # clouds do not lie on the ground
            self._plane = Plane.of(small[largest], orientation)
        planes = []
        before = None
        for frame, mask in zip(frames, small, strict=True):
            picture = torch.tensor(shrink(frame, size)).permute(2, 0, 1)[None] / 127.5 - 1
            if before is not None:
                flow = self._pack.flow(picture.to(self._device), before.to(self._device))
                back = flow[0].permute(1, 2, 0).cpu().numpy()
                self._plane = self._plane.followed(back, picture[0].mean(0).numpy(), mask)
            planes.append(self._plane)
            before = picture
        if self._spares_people:
            masks = list(without_people(frames, masks))
        return Surface(window, frames, masks, planes, continues)

    def latent(self, surface: Surface) -> tuple[LatentWindow, Recipe]:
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
            indices=tuple(self._indices[i] for i in picked),
            source=to_model([surface.frames[i] for i in shown], box, size, device=self._device),
            mask=mask,
            sound_embeds=self._track.embeds[picked].to(self._device),
            strength=mask.new_ones(len(picked)),
            pairs=FlowPairs.still(mask[1:]),
            own_terms=self._terms,
        )
        recipe = self._recipe
        views = recipe.guidance.augment.views * max(1, recipe.window.frames // len(picked))
        recipe = recipe.replace(guidance__augment__views=min(views, MAX_VIEWS))
        latent = LatentWindow.of(self._pack, inputs, recipe, orientation)
        if surface.continues:
            latent = replace(latent, first=self._latents[-1:])
        return latent, recipe

    def paint(self, surface: Surface, latents: Tensor | None) -> Iterator[np.ndarray]:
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
            strength = float(self._track.strength[window.start + i])
            if strength == 0 or not mask.any():
                yield frame
                continue
            plane = surface.planes[i]
            source = torch.tensor(frame).permute(2, 0, 1)[None].contiguous().to(self._device)
            canvas = Canvas.of(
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


def _risen(mask: np.ndarray, share: float) -> np.ndarray:
    """Extend a region upwards by a share of its size, fading as it goes."""
    rows = round(share * min(region_size(mask), 0.5) * len(mask))
    if rows < 2:
        return mask
    above = cv2.blur(
        mask, (1 + rows // 3, rows), anchor=(rows // 6, 0), borderType=cv2.BORDER_CONSTANT
    )
    return np.maximum(mask, above)
