"""Sample flat textures with the light prior: the step and the sound losses of the paper, on a latent."""

import math
from collections.abc import Iterator
from dataclasses import replace
from functools import partial

import torch
import torch.nn.functional as F
from torch import Tensor

from soundini.base.seeds import stable_seed
from soundini.config.recipe import Recipe
from soundini.method.context import GuidanceContext
from soundini.method.losses import DirectionalSoundGuidance, RangeGuidance, SoundGuidance
from soundini.method.noise import FrameNoise
from soundini.method.prior import Prior
from soundini.method.schedule import Transition, plan_transitions
from soundini.method.step import SamplingState, SamplingStep, take_step
from soundini.method.terms import OwnTerm, WeightedTerm, WindowInputs, make_terms, weighted_sum
from soundini.method.views import AugmentConfig, RegionEmbeddings
from soundini.models.geometry import pooled
from soundini.models.packs.pack import ModelPack
from soundini.sampling.pipeline.setup import set_up_models
from soundini.sampling.textures.prior import GUIDANCE_GAIN, MaterialDecoder

SWATCH_SHARPNESS = 130.0
"""Inverse temperature of the softmax that mixes the swatches."""
SWATCH_SHARE = 0.75
"""Share of that colour in the first latent. The swatches are more vivid than most materials."""
_PEAK = 4.0
"""Limit for the gradient of a latent's cell, in standard deviations."""


def plan_steps(prior: Prior, recipe: Recipe) -> list[Transition]:
    sampling = recipe.sampling
    return plan_transitions(
        prior.timesteps(sampling.steps, *prior.schedule.span(sampling.start, 0))
    )


@torch.no_grad()
def sample_textures(
    pack: ModelPack,
    inputs: WindowInputs,
    recipe: Recipe,
    own_terms: tuple[OwnTerm, ...] = (),
    state: SamplingState | None = None,
) -> Iterator[SamplingStep]:
    """Sample a texture for each frame's target. The gradient is normalised, so only the ratios of the weights matter.

    The steps' ``x`` holds the latents, and their ``pred_xstart`` the frames with the textures pasted into their masks.
    """
    decoder = pack.decoder
    assert isinstance(decoder, MaterialDecoder)
    set_up_models(pack, recipe)
    prior, sampling, steps = pack.denoiser, recipe.sampling, plan_steps(pack.denoiser, recipe)
    terms = [*_terms(pack, inputs, recipe), *make_terms(own_terms, lambda: inputs)]
    terms = [each for each in terms if each.weight]
    noise = FrameNoise(recipe.seed, inputs.indices, (3, *decoder.size), device=pack.device)
    x = state.x if state else noise(0) + _first_colours(pack, inputs.sound_embeds, recipe)
    for i, step in list(enumerate(steps))[state.index if state else 0 :]:
        abar, abar_next = prior.schedule.abar(step.t), prior.schedule.abar(step.t_next)
        views = torch.Generator().manual_seed(stable_seed(recipe.seed, i + 1))
        output, losses = prior.output(x, step.t), {}
        with torch.set_grad_enabled(bool(terms)):
            prediction = prior.interpret(x := x.detach().requires_grad_(), step.t, output)
            frames, flat = _laid(pack, inputs, prediction.pred_xstart, views)
            if terms:
                timing = step.t, prior.schedule.num_timesteps
                loss, losses = weighted_sum(
                    terms, GuidanceContext(frames, frames, flat, *timing, views)
                )
                gradient = decoder.equalise(torch.autograd.grad(loss, x)[0])
                size = gradient.square().mean((1, 2, 3), keepdim=True).sqrt() + 1e-12
                scale = -gradient.new_tensor(GUIDANCE_GAIN) / math.sqrt(1 - abar)
                prediction = replace(
                    prediction, score_shift=scale * (gradient / size).clamp(-_PEAK, _PEAK)
                )
        x = take_step(
            sampling.method, x, prediction, abar, abar_next, partial(noise, 2 * i + 1), sampling.eta
        )
        yield SamplingStep(
            i, len(steps), step.t, step.t_next, x := x.contiguous(), frames.detach(), losses
        )


def _terms(pack: ModelPack, inputs: WindowInputs, recipe: Recipe) -> Iterator[WeightedTerm]:
    """Yield the losses of a flat texture, which has no motion and no background."""
    config, z = recipe.guidance, inputs.sound_embeds
    augment = AugmentConfig(**config.augment.model_dump())
    v = RegionEmbeddings(pack.image_encoder, torch.ones_like(inputs.mask), augment)
    yield WeightedTerm(config.lambda_target, SoundGuidance(v, z))
    if len(z) > 1:
        yield WeightedTerm(
            config.lambda_directional, DirectionalSoundGuidance(v, z, config.min_change)
        )
    yield WeightedTerm(config.lambda_range, RangeGuidance())


def _laid(
    pack: ModelPack, inputs: WindowInputs, latents: Tensor, generator: torch.Generator
) -> tuple[Tensor, Tensor]:
    """Return the frames with tiles of their own area in the masks, and the tiles alone, which the image encoder sees.

    Args:
        generator: shifts the tiles at random, so that in time all of them is seen.
    """
    assert isinstance(pack.decoder, MaterialDecoder)
    height, width = inputs.source.shape[-2:]
    side = round(math.sqrt(height * width))
    tiles = F.interpolate(pack.decoder(latents), side, mode="bilinear", antialias=True)
    tiles = tiles.roll(torch.randint(side, (2,), generator=generator).tolist(), (2, 3))
    flat = tiles.repeat(1, 1, -(-height // side), -(-width // side))[..., :height, :width]
    return torch.lerp(inputs.source, flat, inputs.mask), flat


@torch.no_grad()
def _first_colours(pack: ModelPack, targets: Tensor, recipe: Recipe) -> Tensor | float:
    """Choose the colour to start from by L_SG, among a few swatches.

    Its gradient alone would end in the nearest minimum, and make every second fire blue.
    """
    config = recipe.guidance
    assert isinstance(pack.decoder, MaterialDecoder)
    if not config.lambda_target:
        return 0.0
    swatches, pictures = pack.decoder.swatches(targets.device)
    side = min(config.augment.size or pack.joint.image_size, pack.joint.image_size)
    embeds = pack.joint.embed_images(pooled(pictures, side))
    weights = torch.softmax(SWATCH_SHARPNESS * targets @ (embeds - embeds.mean(0)).T, -1)
    return SWATCH_SHARE * torch.tensordot(weights, swatches, 1)
