"""Sample flat textures with the light prior: the sampler and the terms of the paper, on a latent."""

import math
from collections.abc import Iterator
from dataclasses import replace

import torch
import torch.nn.functional as F
from torch import Tensor

from soundini.config.recipe import Recipe
from soundini.paper.diffusion.noise import FrameNoise
from soundini.paper.diffusion.sampling import SamplingState, SamplingStep, sample
from soundini.paper.geometry import pooled
from soundini.paper.guidance.compose import Decoded, GuidedDenoiser
from soundini.paper.loop.setup import set_up_models
from soundini.paper.loop.window import WindowInputs, guidance_terms, sampling_plan
from soundini.paper.packs.pack import ModelPack
from soundini.sampling.textures.prior import GUIDANCE_GAIN, MaterialDecoder

SWATCH_SHARPNESS = 130.0
"""Inverse temperature of the softmax that mixes the swatches."""
SWATCH_SHARE = 0.75
"""Share of that colour in the first latent. The swatches are more vivid than most materials."""
FLAT = {"guidance__text": "", "guidance__lambda_flow": 0, "guidance__lambda_background": 0}
"""The targets already hold the text, and a flat texture has no motion and no background."""


def sample_textures(
    pack: ModelPack, inputs: WindowInputs, recipe: Recipe, state: SamplingState | None = None
) -> Iterator[SamplingStep]:
    """Sample a texture for each frame's target.

    The steps' ``x`` holds the latents, and their ``pred_xstart`` the frames with the textures pasted into their masks.
    """
    assert isinstance(pack.decoder, MaterialDecoder)
    set_up_models(pack, recipe)
    config = recipe.guidance
    flat = replace(inputs, anchor=None, is_material=True)
    terms = guidance_terms(pack, flat, recipe.replace(**FLAT))
    device = inputs.source.device
    noise = FrameNoise(recipe.seed, inputs.indices, pack.decoder.size, "independent", device=device)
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
        decode=lambda latents, generator: _laid(pack, inputs, latents, generator),
    )
    yield from sample(
        guided,
        pack.denoiser.schedule,
        sampling_plan(recipe, pack),
        state or noise(0) + _first_colours(pack, inputs.sound_embeds, recipe),
        noise=noise,
        method=recipe.sampling.method,
        eta=recipe.sampling.eta,
    )


def sample_frames(pack: ModelPack, inputs: WindowInputs, recipe: Recipe) -> Iterator[SamplingStep]:
    """Sample frames with flat textures in their masks, for baselines. The last step's ``x`` holds the frames."""
    for step in sample_textures(pack, inputs, recipe):
        is_last = step.index + 1 == step.total
        yield replace(step, x=_laid(pack, inputs, step.x).frames) if is_last else step


def _laid(
    pack: ModelPack, inputs: WindowInputs, latents: Tensor, generator: torch.Generator | None = None
) -> Decoded:
    """Fill the frames with tiles of their own area. As in the paper, the image encoder sees nothing of the scene.

    Args:
        generator: shifts the tiles at random, so that in time all of them is seen.
    """
    assert isinstance(pack.decoder, MaterialDecoder)
    height, width = inputs.source.shape[-2:]
    side = round(math.sqrt(height * width))
    tiles = F.interpolate(pack.decoder(latents), side, mode="bilinear", antialias=True)
    if generator is not None:
        tiles = tiles.roll(torch.randint(side, (2,), generator=generator).tolist(), (2, 3))
    flat = tiles.repeat(1, 1, -(-height // side), -(-width // side))[..., :height, :width]
    return Decoded(torch.lerp(inputs.source, flat, inputs.mask), flat)


@torch.no_grad()
def _first_colours(pack: ModelPack, targets: Tensor, recipe: Recipe) -> Tensor | float:
    """Choose the colour to start from by L_SG, among a few swatches.

    Its gradient alone would end in the nearest minimum, and make every second fire blue.
    """
    config = recipe.guidance
    assert isinstance(pack.decoder, MaterialDecoder)
    if not (config.strength and config.lambda_sound):
        return 0.0
    swatches, pictures = pack.decoder.swatches(targets.device)
    side = min(config.augment.size or pack.joint.image_size, pack.joint.image_size)
    embeds = pack.joint.embed_images(pooled(pictures, side))
    weights = torch.softmax(SWATCH_SHARPNESS * targets @ (embeds - embeds.mean(0)).T, -1)
    return SWATCH_SHARE * torch.tensordot(weights, swatches, 1)
