"""Sample a window with a prior that has a decoder: the sampler and the terms of the paper, on a latent."""

from __future__ import annotations

import math
from collections.abc import Iterator
from dataclasses import dataclass, replace

import numpy as np
import torch
from torch import Tensor

from soundini.config.recipe import Recipe
from soundini.diffusion.noise import FrameNoise
from soundini.diffusion.sampling import SamplingState, SamplingStep, sample
from soundini.editing.window import WindowInputs, guidance_terms, sampling_plan, set_up_models
from soundini.guidance.compose import GuidedDenoiser
from soundini.packs.pack import ModelPack
from soundini.surfaces.canvas import Canvas, flow_between
from soundini.surfaces.plane import Orientation, Plane, orientation_of
from soundini.surfaces.prior import GUIDANCE_GAIN

SEEN_FAR = 0.8
SEEN_TILE = 1.1
"""The plane as guidance sees it, see :class:`Orientation`. A material that has to pass at every distance turns into mush."""
OWN_ANGLES = (0.35, 1.25)
"""Angle from the shared part of a latent towards a keyframe's own, for a steady sound and for one that turns into another."""
SAME_TARGET = 0.6
"""Likeness above which two targets call for the same material."""
OTHER_TARGET = 0.3
"""Likeness below which they have nothing in common."""


@dataclass(frozen=True)
class LatentWindow:
    """The latent of a window's keyframes, and the frames that it decodes to.

    The first row of a latent is shared by all keyframes. Each further row is one keyframe's own.

    Args:
        canvas: the keyframes.
        angle: how much the own parts count, from 0 (not at all) to pi / 2 (they alone).
        first: the finished latent of the first keyframe, if an earlier window ended with it, ``[1, 3, h, w]``.
    """

    pack: ModelPack
    inputs: WindowInputs
    orientation: Orientation
    canvas: Canvas
    angle: float
    first: Tensor | None = None

    @classmethod
    def of(
        cls, pack: ModelPack, inputs: WindowInputs, recipe: Recipe, orientation: Orientation
    ) -> LatentWindow:
        """Lay the latent on the region of each keyframe. The flow of L_flow joins the same places of the material."""
        seen = replace(orientation, far=max(orientation.far, SEEN_FAR), tile=SEEN_TILE)
        to_heights = np.diag([1, 1, inputs.mask.shape[-2]])
        focus = torch.ones_like(inputs.mask) if orientation.is_opaque else inputs.mask
        masks = focus[:, 0].cpu().numpy()
        homographies = [
            Plane.of(mask, seen, (1e-3, math.inf)).homography @ to_heights for mask in masks
        ]
        inputs = replace(
            inputs, pairs=flow_between(homographies, inputs.mask), anchor=None, focus=focus
        )
        canvas = Canvas.of(
            (inputs.source + 1) / 2,
            inputs.mask,
            homographies,
            orientation,
            spills=recipe.region.spread,
        )
        likeness = pack.looks.least_likeness(inputs.sound_embeds)
        apart = (SAME_TARGET - likeness) / (SAME_TARGET - OTHER_TARGET)
        angle = float(np.interp(apart, (0, 1), OWN_ANGLES))
        if recipe.sampling.noise == "independent":
            angle = math.pi / 2
        return cls(pack, inputs, orientation, canvas, angle)

    def of_keyframes(self, latent: Tensor) -> Tensor:
        """Join the shared and the own parts, ``[1 + K, 3, h, w]`` -> ``[K, 3, h, w]``."""
        joined = math.cos(self.angle) * latent[:1] + math.sin(self.angle) * latent[1:]
        return joined if self.first is None else torch.cat([self.first, joined[1:]])

    def decode(
        self, latent: Tensor, generator: torch.Generator | None = None
    ) -> tuple[Tensor, Tensor]:
        """Return the keyframes in [-1, 1], and what the image encoder sees of them.

        As in the paper, it sees nothing outside the region of an opaque material. There the material goes on instead.

        Args:
            generator: shifts the material at random, so that in time all of it is seen.
        """
        assert self.pack.decoder is not None
        shift = None if generator is None else torch.rand(2, generator=generator).to(latent)
        material = self.pack.decoder(self.of_keyframes(latent), self.orientation.grain)
        texels = self.canvas.texels(material, shift)
        frames = 2 * self.canvas.paint(material, texels) - 1
        return frames, 2 * texels[:, :3] - 1 if self.orientation.is_opaque else frames

    def sample(self, recipe: Recipe, state: SamplingState | None = None) -> Iterator[SamplingStep]:
        """Sample the latent. The steps' ``x`` is the latent, and their ``pred_xstart`` the decoded keyframes."""
        pack = self.pack
        assert pack.decoder is not None
        set_up_models(pack, recipe)
        config = recipe.guidance
        inputs = self.inputs
        # The targets already hold the text.
        terms = guidance_terms(pack, inputs, recipe.replace(guidance__text=""))
        rows = (-1 - inputs.indices[0], *inputs.indices)
        noise = FrameNoise(
            recipe.seed, rows, pack.decoder.size, "independent", device=inputs.source.device
        )
        guided = GuidedDenoiser(
            pack.denoiser,
            terms if config.strength else (),
            strength=GUIDANCE_GAIN * config.strength,
            gradient="fast",
            guide_until=round(config.until * pack.denoiser.schedule.num_timesteps),
            clamp=config.clamp,
            seed=recipe.seed,
            smooth=pack.decoder.equalise,
            calls=0 if state is None else state.index,
            decode=self.decode,
        )
        yield from sample(
            guided,
            pack.denoiser.schedule,
            sampling_plan(recipe, pack),
            state or noise(0),
            noise=noise,
            method=recipe.sampling.method,
            eta=recipe.sampling.eta,
        )


def sample_frames(pack: ModelPack, inputs: WindowInputs, recipe: Recipe) -> Iterator[SamplingStep]:
    """Sample frames on planes that do not follow the camera, for baselines. The last step's ``x`` holds the frames."""
    picture = (127.5 * (inputs.source[0] + 1)).byte().permute(1, 2, 0).contiguous().cpu().numpy()
    orientation = orientation_of(picture, inputs.mask[0, 0].cpu().numpy())
    window = LatentWindow.of(pack, inputs, recipe, orientation)
    for step in window.sample(recipe):
        yield step if step.index + 1 < step.total else replace(step, x=window.decode(step.x)[0])
