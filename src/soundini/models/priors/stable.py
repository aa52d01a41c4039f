"""Stable Diffusion 1 and 2 as a *prior*, the diffusion model that the sampling loop calls: plain, inpainting or distilled.

The loop then runs on latents. This has only run with random weights.
"""

from collections.abc import Callable, Mapping, Sequence
from typing import Any

import torch
import torch.nn.functional as F
from diffusers import DDIMScheduler, LCMScheduler
from diffusers.models.embeddings import get_timestep_embedding
from torch import Tensor

from soundini.config.recipe import Recipe
from soundini.method.prior import Phrases, Prior, RefusedError
from soundini.models.advice import DISTILLED_STEPS, INPAINTING_CHANNELS, is_distilled
from soundini.models.priors.denoiser import GradientScaler

PROMPT = "a photo of {}"
_CACHED_PROMPTS = 256


class StableDiffusionPrior(Prior):
    """Wraps the networks of a diffusers pipeline.

    Args:
        scheduler: the configuration of the pipeline's scheduler.
        embed_prompts: maps texts to the text encoder's hidden states, ``[len(texts), tokens, D]``.
        tiny: an ``AutoencoderTiny`` for the same latents, as a cheap decoder for the guidance losses, or None.
        is_unsafe: the pipeline's safety checker for frames in [-1, 1], or None if it has none.
    """

    def __init__(
        self,
        unet: Any,
        vae: Any,
        scheduler: Mapping[str, Any],
        embed_prompts: Callable[[list[str]], Tensor],
        tiny: Any = None,
        is_unsafe: Callable[[Tensor], bool] | None = None,
    ) -> None:
        self.vae_scale = 2 ** (len(vae.config.block_out_channels) - 1)
        stride = self.vae_scale * 2 ** (len(unet.config.block_out_channels) - 1)
        super().__init__(scheduler, scheduler.get("prediction_type", "epsilon"), stride)
        self.unet, self.vae, self.tiny = unet, vae, tiny
        self.eval().requires_grad_(False)
        channels = vae.config.latent_channels
        if unet.config.in_channels not in (channels, INPAINTING_CHANNELS):
            raise ValueError(f"its U-Net takes {unet.config.in_channels} channels")
        self.sees_source = unet.config.in_channels == INPAINTING_CHANNELS
        self.is_checked = is_unsafe is not None
        self._is_unsafe = is_unsafe
        self._scheduler = scheduler
        self.autocast = vae.dtype  # the U-Net also computes in this dtype, whatever its weights are
        self._embed_prompts = embed_prompts
        self._empty_prompt = embed_prompts([""])[0]
        self._prompts: dict[str, Tensor] = {}
        self._is_compiled = False

    def set_up(self, recipe: Recipe) -> None:
        if recipe.compute.recomputes:
            self.unet.enable_gradient_checkpointing()
        else:
            self.unet.disable_gradient_checkpointing()
        if recipe.compute.compile and not self._is_compiled:
            self.unet.compile()
            self._is_compiled = True

    def timesteps(self, steps: int, start: int, last: int = 0) -> list[int]:
        """Return the least noisy ``steps`` of the scheduler's timesteps, as diffusers does for image-to-image.

        With up to four steps, a distilled model uses only the four timesteps of its training, beginning nearest to ``start``.
        """
        config = dict(self._scheduler)
        is_lcm = config.get("_class_name") == "LCMScheduler"
        scheduler: Any = (LCMScheduler if is_lcm else DDIMScheduler).from_config(config)
        total = self.schedule.num_timesteps
        if steps <= DISTILLED_STEPS and is_distilled(self.unet.config, config):
            scheduler.set_timesteps(DISTILLED_STEPS)
            trained = scheduler.timesteps.tolist()[
                -max(1, round(DISTILLED_STEPS * start / total)) :
            ]
            count = min(steps, len(trained))
            return sorted(trained[round(i * len(trained) / count)] for i in range(count))
        max_steps = scheduler.config.original_inference_steps if is_lcm else total - 1
        scheduler.set_timesteps(min(round(steps * total / start), max_steps))
        return sorted(scheduler.timesteps.tolist())[:steps]

    def read(self, phrases: Sequence[Phrases]) -> Tensor:
        """Return each frame's text condition: the weighted sum of its prompts' embeddings, or the empty prompt if it has none."""
        if len(self._prompts) > _CACHED_PROMPTS:
            self._prompts.clear()
        if new := sorted({text for shares in phrases for text in shares} - self._prompts.keys()):
            embeds = self._embed_prompts([PROMPT.format(text) for text in new])
            self._prompts.update(zip(new, embeds, strict=True))
        mixed = [
            torch.stack([share * self._prompts[text] for text, share in shares.items()]).sum(0)
            if shares
            else self._empty_prompt
            for shares in phrases
        ]
        return torch.stack(mixed)

    def see(self, source: Tensor, mask: Tensor) -> Tensor:
        """Return the extra input of an inpainting U-Net (``seen``): the mask, and the latents of the source outside the mask."""
        hole = (mask >= 0.5).to(source)
        context = self.encode(source * (1 - hole))
        return torch.cat([F.interpolate(hole, context.shape[-2:]), context], 1)

    def output(
        self, x: Tensor, t: int, condition: Tensor | None = None, seen: Tensor | None = None
    ) -> Tensor:
        """Predict with classifier-free guidance, which takes a second pass unless it was distilled into the network."""
        if self.sees_source:
            if seen is None:
                hole = x.new_ones(len(x), 1, *(self.vae_scale * side for side in x.shape[-2:]))
                seen = self.see(hole.expand(-1, 3, -1, -1), hole)
            x = torch.cat([x, seen], 1)
        scale = None
        if width := self.unet.config.time_cond_proj_dim:
            weights = torch.full((len(x),), 1000 * (self.cfg_scale - 1))
            scale = get_timestep_embedding(weights, width).to(x.device, self.autocast)

        def predict(states: Tensor) -> Tensor:
            states = states.to(x.device, self.autocast)
            return _in_dtype(
                self.autocast, lambda h: self.unet(h, t, states, timestep_cond=scale).sample, x
            )

        empty = self._empty_prompt.expand(len(x), -1, -1)
        if condition is None or scale is not None or self.cfg_scale == 1:
            return predict(empty if condition is None else condition)
        return torch.lerp(predict(empty), predict(condition), self.cfg_scale)

    def encode(self, frames: Tensor) -> Tensor:
        """Encode frames as the mean of the VAE's distribution, so that equal frames have equal latents."""

        def encoded(frame: Tensor) -> Tensor:
            code = self.vae.encode(frame)
            return code.latent_dist.mode() if "latent_dist" in code else code.latents

        latents = [_in_dtype(self.vae.dtype, encoded, frame) for frame in frames.split(1)]
        return torch.cat(latents) * self.vae.config.scaling_factor

    def decode(self, latents: Tensor) -> Tensor:
        return _decoded(self.vae, latents)

    def sketch(self, latents: Tensor) -> Tensor:
        """Decode cheaply for the guidance losses, with the tiny decoder if there is one."""
        return _decoded(self.vae if self.tiny is None else self.tiny, latents)

    def check(self, frames: Tensor) -> None:
        if self._is_unsafe is not None and self._is_unsafe(frames):
            raise RefusedError(
                "the safety checker of the prior refused every attempt; start a new edit with another seed, or other words"
            )


def _decoded(autoencoder: Any, latents: Tensor) -> Tensor:
    """Decode one frame at a time, because a frame of 512 pixels takes more than a gigabyte."""
    frames = [
        _in_dtype(autoencoder.dtype, lambda z: autoencoder.decode(z).sample, latent)
        for latent in (latents / autoencoder.config.scaling_factor).split(1)
    ]
    return torch.cat(frames)


def _in_dtype(dtype: torch.dtype, network: Callable[[Tensor], Tensor], x: Tensor) -> Tensor:
    """Run a network in ``dtype``, with float32 input and output."""
    if dtype != torch.float16:
        return network(x.to(dtype)).float()
    scaler = GradientScaler()
    return scaler.leave(network(scaler.enter(x).to(dtype)).float())
