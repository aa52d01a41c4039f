"""Sample on top of a drawn fire, explosion or storm: these are pictures, which no tile can show.

The drawing gives the shapes and their motion. The latent decodes to their colours and to a texture.
"""

from __future__ import annotations

import math
from collections.abc import Iterator, Sequence
from dataclasses import dataclass

import numpy as np
import torch
from torch import Tensor

from soundini.base.pixels import blur
from soundini.base.resize import fit_within
from soundini.config.recipe import Recipe
from soundini.drawing.stream import Frame
from soundini.paper.flow.pairs import FlowPairs
from soundini.paper.guidance.compose import Decoded
from soundini.paper.sampling.course import MaterialCourse
from soundini.paper.sampling.latent import LatentWindow, Sampled, with_wider_views
from soundini.paper.sampling.sampler import Sampler, WindowFrames
from soundini.paper.sampling.window import WindowInputs
from soundini.paper.surfaces.shader import Shader, ShaderDecoder, graded

CLEAR_CHANGE = 30.0
"""Grey levels by which the drawing changes a pixel that takes most of the grade."""
WIDER_VIEWS = (1.6, 2.2)
"""Factors on the least and the largest side of a view, so that CLIP sees the whole picture at times."""


@dataclass(frozen=True)
class Draft:
    """A drawn frame that is ready to be graded.

    Args:
        picture: in [0, 1].
        weight: how much of the grade each pixel takes.
        travel: of the texture (right, down), in heights of the frame.
    """

    picture: Tensor
    weight: Tensor
    travel: Tensor

    def painted(self, shader: Shader, shift: Tensor | None = None) -> Tensor:
        travel = self.travel if shift is None else self.travel + shift
        return torch.lerp(self.picture, graded(shader, self.picture, travel), self.weight)


@dataclass(frozen=True)
class GradedKeyframes:
    """Drawn keyframes with a grade."""

    decoder: ShaderDecoder
    drafts: Sequence[Draft]

    def decode(self, latents: Tensor, shift: Tensor | None) -> Decoded:
        """Grade the keyframes. The image encoder sees them as they are."""
        shader = self.decoder(latents)
        pictures = [d.painted(shader.between(i, 0), shift) for i, d in enumerate(self.drafts)]
        frames = 2 * torch.cat(pictures) - 1
        return Decoded(frames, frames, shader.material.field)

    def equalise(self, gradient: Tensor) -> Tensor:
        return self.decoder.equalise(gradient)


class Grader:
    """Grades what was drawn into the windows of an edit."""

    def __init__(self, sampler: Sampler, course: MaterialCourse) -> None:
        assert sampler.pack.decoder is not None
        self._sampler = sampler
        self._decoder = ShaderDecoder(sampler.pack.decoder)
        times = (sampler.cues.times - sampler.cues.times[0]).tolist()
        flowing = course.materials.flowing(times, sampler.recipe.sampling.drift.speed)
        self._travel = sampler.cues.camera + [each.travel for each in flowing]

    def follow(self, batch: WindowFrames) -> None:
        """Do nothing: the drawing has followed the scene."""

    def latent(self, batch: WindowFrames, recipe: Recipe) -> tuple[LatentWindow, Recipe]:
        """Return the latent of the window's keyframes, and the settings to sample it with.

        An explosion may be over by a keyframe, so each is shown by the frame near it in which most was drawn.
        """
        sampler, window = self._sampler, batch.window
        drawn = [_change(frame, 64).mean() for frame in batch.frames]
        reach = math.ceil(len(window) / len(window.sampled) / 2)
        drafts = []
        for keyframe in window.sampled:
            near = range(max(0, keyframe - reach), min(len(window), keyframe + reach + 1))
            i = max(near, key=drawn.__getitem__)
            drafts.append(self._draft(batch.frames[i], window.start + i, recipe.region.size))
        mask = torch.cat([draft.weight for draft in drafts])
        rows = window.sampled_rows
        inputs = WindowInputs(
            indices=tuple(sampler.cues.frames[rows].tolist()),
            source=2 * torch.cat([draft.picture for draft in drafts]) - 1,
            mask=mask,
            sound_embeds=sampler.embeds[rows].to(mask.device),
            strength=mask.new_ones(len(rows)),
            pairs=FlowPairs.still(mask[1:]),
            own_terms=sampler.terms,
        )
        keyframes = GradedKeyframes(self._decoder, drafts)
        latent = LatentWindow.carried_by(keyframes, sampler.pack, inputs, recipe)
        return latent, with_wider_views(recipe, *WIDER_VIEWS)

    def paint(self, batch: WindowFrames, materials: Sequence[Sampled]) -> Iterator[np.ndarray]:
        """Grade the window's frames, by a latent that is interpolated between its keyframes."""
        window = batch.window
        shaders = self._decoder(torch.stack([material.latent for material in materials]))
        for i, frame in enumerate(batch.frames):
            if i < batch.shared or frame.edited is frame.source:
                yield frame.edited
                continue
            draft = self._draft(frame, window.start + i, max(frame.mask.shape))
            picture = draft.painted(shaders.between(*window.place_of(i)))
            yield (255 * picture[0]).round().byte().permute(1, 2, 0).contiguous().cpu().numpy()

    def _draft(self, frame: Frame, row: int, side: int) -> Draft:
        device = self._sampler.pack.device
        picture = torch.tensor(fit_within(frame.edited, side), device=device)
        change = blur(_change(frame, side), side / 400)
        weight = (1 - np.exp(-change / CLEAR_CHANGE)) * fit_within(frame.mask, side)
        return Draft(
            picture.permute(2, 0, 1)[None] / 255,
            torch.tensor(weight, device=device)[None, None],
            torch.tensor(self._travel[row] % 1, dtype=torch.float32, device=device),
        )


def _change(frame: Frame, side: int) -> np.ndarray:
    edited, source = (fit_within(x, side).astype(np.float32) for x in (frame.edited, frame.source))
    return np.abs(edited - source).max(2)
