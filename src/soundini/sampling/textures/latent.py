"""Sample flat, repeating textures by the paper's loop and its two sound losses.

The prior (``prior.py``) knows nothing about images, so guidance does all the work. Its gradient is normalised, and only the
ratios of the losses' weights matter.
"""

import math
from collections.abc import Iterator
from dataclasses import replace
from functools import partial

import torch
import torch.nn.functional as F
from torch import Tensor

from soundini.config.recipe import Recipe
from soundini.method.aids import Aids
from soundini.method.context import GuidanceContext, Loss
from soundini.method.loop import denoise
from soundini.method.losses import DirectionalSoundGuidance, RangeGuidance, SoundGuidance
from soundini.method.noise import frame_noise
from soundini.method.prior import Prior
from soundini.method.step import SamplingState, SamplingStep
from soundini.method.terms import UserTerm, WeightedTerm, WindowInputs, make_terms, weighted_sum
from soundini.method.views import AugmentConfig, RegionEmbeddings
from soundini.models.geometry import pooled
from soundini.models.packs.pack import ModelPack
from soundini.sampling.pipeline.setup import set_up_models
from soundini.sampling.textures.prior import MaterialDecoder

GUIDANCE_GAIN = 25.0
"""Standard deviations by which guidance moves the predicted noise."""
_MAX_DEVIATIONS = 4.0
"""Maximum gradient of one latent element, in standard deviations."""
_SWATCH_SHARPNESS = 130.0
"""Inverse temperature of the softmax that mixes the starting colour from a few swatches."""
_SWATCH_SHARE = 0.75
"""Weight of that colour in the initial latent. The swatches are more vivid than most materials."""


def choose_timesteps(prior: Prior, recipe: Recipe) -> list[int]:
    return prior.timesteps(recipe.sampling.steps, *prior.schedule.span(recipe.sampling.start, 0))


def sample_textures(
    pack: ModelPack,
    inputs: WindowInputs,
    recipe: Recipe,
    user_terms: tuple[UserTerm, ...] = (),
    state: SamplingState | None = None,
) -> Iterator[SamplingStep]:
    """Sample a texture for each frame's target.

    The steps' ``x`` holds the latents, and their ``pred_xstart`` the frames with the textures pasted into their masks.
    """
    decoder, prior = pack.decoder, pack.denoiser
    assert isinstance(decoder, MaterialDecoder)
    set_up_models(pack, recipe)
    terms = [*_texture_terms(pack, inputs, recipe), *make_terms(user_terms, lambda: inputs)]
    terms = [each for each in terms if each.weight]
    previews: list[Tensor] = []

    class TextureAids(Aids):
        def noise(self, stream: int) -> Tensor:
            return frame_noise(self.seed, stream, inputs.indices, self.space.source)

        def start(self, eps: Tensor, t: int) -> Tensor:
            return eps + _choose_colours(pack, decoder, inputs.sound_embeds, recipe)

        def run_prior(self, x: Tensor, t: int, i: int) -> Tensor:
            return prior.output(x.detach(), t).detach()

        def gradient(
            self, loss: Loss, context: GuidanceContext, x: Tensor, i: int
        ) -> tuple[Tensor, dict[str, Tensor]]:
            frames, flat = _paste_tiles(decoder(context.pred_xstart), inputs, context.generator)
            previews.append(frames.detach())
            if not terms:
                return torch.zeros_like(x), {}
            total, losses = loss(replace(context, x=frames, pred_xstart=frames, x_in=flat))
            gradient = decoder.equalise(torch.autograd.grad(total, x)[0])
            size = gradient.square().mean((1, 2, 3), keepdim=True).sqrt() + 1e-12
            gain = x.new_tensor(GUIDANCE_GAIN) / math.sqrt(1 - prior.schedule.abar(context.t))
            return gain * (gradient / size).clamp(-_MAX_DEVIATIONS, _MAX_DEVIATIONS), losses

    blank = inputs.source.new_zeros(len(inputs.source), 3, *decoder.size)
    steps = denoise(
        prior,
        partial(weighted_sum, terms),
        blank,
        torch.ones_like(blank[:, :1]),
        choose_timesteps(prior, recipe),
        method=recipe.sampling.method,
        eta=recipe.sampling.eta,
        seed=recipe.seed,
        make_aids=TextureAids,
        state=state,
    )
    return (replace(step, pred_xstart=previews.pop()) for step in steps)


def _texture_terms(pack: ModelPack, inputs: WindowInputs, recipe: Recipe) -> Iterator[WeightedTerm]:
    """Yield the losses of a flat texture, which has no motion and no background."""
    config, z = recipe.guidance, inputs.sound_embeds
    augment = AugmentConfig(**config.augment.model_dump())
    v = RegionEmbeddings(pack.image_encoder, torch.ones_like(inputs.mask), augment)
    yield WeightedTerm(config.lambda_target, SoundGuidance(v, z))
    if len(z) > 1:
        directional = DirectionalSoundGuidance(v, z, config.min_change)
        yield WeightedTerm(config.lambda_directional, directional)
    yield WeightedTerm(config.lambda_range, RangeGuidance())


def _paste_tiles(
    tiles: Tensor, inputs: WindowInputs, generator: torch.Generator
) -> tuple[Tensor, Tensor]:
    """Repeat each tile over its frame. Return the frames with the tiles pasted into their masks, and the tiles alone for CLIP.

    Args:
        generator: shifts the tiles at random, so that over the steps CLIP sees every part of them.
    """
    height, width = inputs.source.shape[-2:]
    side = round(math.sqrt(height * width))
    tiles = F.interpolate(tiles, side, mode="bilinear", antialias=True)
    tiles = tiles.roll(torch.randint(side, (2,), generator=generator).tolist(), (2, 3))
    flat = tiles.repeat(1, 1, -(-height // side), -(-width // side))[..., :height, :width]
    return torch.lerp(inputs.source, flat, inputs.mask), flat


def _choose_colours(
    pack: ModelPack, decoder: MaterialDecoder, targets: Tensor, recipe: Recipe
) -> Tensor | float:
    """Return the latents of the colours to start from, which L_SG chooses among a few swatches.

    Gradient descent alone would end in the nearest local minimum, and make every second fire blue.
    """
    if not recipe.guidance.lambda_target:
        return 0.0
    latents, images = decoder.swatches(targets.device)
    side = min(recipe.guidance.augment.size or pack.joint.image_size, pack.joint.image_size)
    embeds = pack.joint.embed_images(pooled(images, side))
    weights = torch.softmax(_SWATCH_SHARPNESS * targets @ (embeds - embeds.mean(0)).T, -1)
    return _SWATCH_SHARE * torch.tensordot(weights, latents, 1)
