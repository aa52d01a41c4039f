"""The method of Soundini (arXiv 2304.06818) as published: all frames are denoised together, guided by four losses.

There are N frames x_i with masks m_i and sound segments s_i. x̂_i is the predicted clean frame, f_v and f_s are the encoders
of images and sounds, and d_cos is 1 minus the cosine. ``paper/README.md`` says where the equations come from.
"""

from __future__ import annotations

import math
from collections.abc import Callable
from dataclasses import dataclass, replace
from functools import partial
from pathlib import Path
from typing import Self

import numpy as np
import torch
from torch import Tensor, nn
from torch.utils.checkpoint import checkpoint
from tqdm.auto import tqdm

from soundini.errors import ModelError
from soundini.models.compute import pick_device
from soundini.paper.arithmetic import check_sampling
from soundini.paper.diffusion.noise import FrameNoise, stable_seed
from soundini.paper.diffusion.sampling import ddpm_step
from soundini.paper.diffusion.schedule import plan_transitions
from soundini.paper.flow.pairs import estimate_pairs
from soundini.paper.flow.raft import RAFTFlow
from soundini.paper.guidance import terms
from soundini.paper.joint.phrases import PhraseSpace
from soundini.paper.packs.loading import load_pack
from soundini.paper.packs.pack import ModelPack
from soundini.paper.perceptual.distances import load_perceptual
from soundini.paper.pipeline.inputs import (
    Array,
    MaskedVideo,
    PipelineConfig,
    check_memory,
    read_audio,
)


@dataclass(frozen=True, eq=False)
class SoundiniPipelineOutput:
    """The result of :class:`SoundiniPipeline`.

    Args:
        frames: of the same type, shape and device as the video.
        losses: the unweighted mean of ``sound``, ``directional``, ``flow``, ``background`` and ``range`` at each step.
    """

    frames: Array
    losses: dict[str, list[float]]


class SoundiniPipeline:
    """Edits a few frames by a sound, with the paper's loop and nothing else.

    Attributes:
        config: the pack's defaults.
    """

    def __init__(self, pack: ModelPack) -> None:
        if not pack.has_prior or pack.samples_materials or pack.denoiser.is_latent:
            raise ModelError(
                "{models} has no diffusion model of pixels; use paper-small or paper-256",
                models=pack.name,
            )
        self.pack = pack
        self.config = PipelineConfig.of(pack)

    @classmethod
    def from_pretrained(cls, name: str | Path = "paper-small") -> Self:
        """Load ``paper-small``, ``paper-256`` or a pack's folder onto the CPU.

        ``paper-256`` has only been run with random weights.
        """
        return cls(load_pack(name))

    def to(self, device: torch.device | str) -> Self:
        """Move the networks in place, and return the pipeline."""
        device = pick_device(str(device))
        check_sampling(device)
        for network in (self.pack.denoiser, self.pack.joint, self.pack.flow):
            if isinstance(network, nn.Module | RAFTFlow):
                network.to(device)
        return self

    @torch.inference_mode(False)
    @torch.no_grad()
    def __call__(
        self,
        video: Array,
        audio: Array,
        mask: Array,
        *,
        sample_rate: int,
        fps: float,
        num_inference_steps: int | None = None,
        strength: float | None = None,
        generator: torch.Generator | None = None,
        lambda_sound: float | None = None,
        lambda_directional: float | None = None,
        lambda_flow: float | None = None,
        lambda_background: float | None = None,
    ) -> SoundiniPipelineOutput:
        """Edit the masked region of a video. What is None is taken from :attr:`config`.

        Args:
            video: RGB, ``uint8 [N, H, W, 3]``. Frames larger than ``config.size`` are sampled at that size.
            audio: ``[samples]`` or ``[channels, samples]``. It starts with the first frame.
            mask: 1 = edit, ``[H, W]`` or ``[N, H, W]``. Where it is 0, the frames stay exactly as they are.
            num_inference_steps: denoising steps, which are all taken whatever the strength.
            strength: noise level at which sampling starts, up to 1. The higher, the less of the region survives.
            generator: seeds the noise and the views. Without one, every call gives the same frames.

        Raises:
            SoundiniError: an argument has a wrong shape or value, or the frames do not fit into memory.
        """
        config = self.config.with_given(
            num_inference_steps=num_inference_steps,
            strength=strength,
            lambda_sound=lambda_sound,
            lambda_directional=lambda_directional,
            lambda_flow=lambda_flow,
            lambda_background=lambda_background,
        )
        prior, schedule = self.pack.denoiser, self.pack.denoiser.schedule
        T = schedule.num_timesteps

        # 1. Prepare the frames x_i, the masks m_i, and z_i = f_s(s_i).
        clip = MaskedVideo(video, mask, config.size, prior.stride)
        fits_at_once = check_memory(self.pack, config, clip)
        source, m = clip.tensors(prior.device)
        z = self.encode_audio(audio, len(source), sample_rate=sample_rate, fps=fps)
        total_loss = self.prepare_loss(source, m, z, config)

        # 2. Noise the frames, all alike: x_t = √ᾱ_t x_0 + √(1 − ᾱ_t) ε.
        seed = 0
        if generator is not None:
            seed = int(torch.randint(2**62, (), generator=generator, device=generator.device))
        noise = FrameNoise(seed, tuple(range(len(source))), clip.size, "shared", device=m.device)
        start = max(1, round(config.strength * T))
        steps = plan_transitions(prior.timesteps(config.num_inference_steps, start))
        eps = noise(0)
        x = schedule.q_sample(source, eps, steps[0].t)

        # 3. Denoise them together.
        curves: dict[str, list[float]] = {}
        for i, step in enumerate(tqdm(steps)):
            t, abar = step.t, schedule.abar(step.t)
            with torch.enable_grad():
                x = x.detach().contiguous().requires_grad_()
                # x̂ = (x_t − √(1 − ᾱ_t) ε_θ(x_t, t)) / √ᾱ_t
                prediction = prior.interpret(x, t, self._run_prior(x, t, seed, fits_at_once))
                # f_v sees √(1 − ᾱ_t) x̂ + (1 − √(1 − ᾱ_t)) x_t
                sigma = math.sqrt(1 - abar)
                x_in = sigma * prediction.pred_xstart + (1 - sigma) * x
                views = torch.Generator().manual_seed(stable_seed(seed, i + 1))
                context = terms.GuidanceContext(x, prediction.pred_xstart, x_in, t, T, views)
                loss, parts = total_loss(context)
                # ∇L with respect to x_t, through the U-Net
                (gradient,) = torch.autograd.grad(loss, x)
            # x_{t−1} ~ N(μ_θ(x_t, t) − Σ ∇L, Σ)
            guided = replace(prediction, score_shift=-gradient)
            x = ddpm_step(x, guided, abar, schedule.abar(step.t_next), partial(noise, 2 * i + 1))
            # x_{t−1} ← m · x_{t−1} + (1 − m) · the source at that noise level
            x = m * x + (1 - m) * schedule.q_sample(source, eps, step.t_next)
            for name, part in parts.items():
                curves.setdefault(name, []).append(float(part.mean()))

        return SoundiniPipelineOutput(clip.paste(x.clamp(-1, 1), source), curves)

    def prepare_loss(
        self, source: Tensor, m: Tensor, z: Tensor, config: PipelineConfig
    ) -> Callable[[terms.GuidanceContext], tuple[Tensor, dict[str, Tensor]]]:
        """Return a function that computes the total loss of a step, and each loss of each frame.

        Shape:
            ``source``: ``[N, 3, h, w]`` in [-1, 1]; ``m``: ``[N, 1, h, w]``; ``z``: ``[N, D]``.
        """
        pack = self.pack
        # v_i = f_v(x̂_i · m_i), of several random views
        v = terms.RegionEmbeddings(pack.joint, m, config.views)
        # F_{i→i+1} and F_{i+1→i}: by RAFT on x̂ at each step, or else once on the source
        flow_of = partial(estimate_pairs, estimator=pack.flow)
        flows = flow_of if pack.flow.differentiable else flow_of(source)
        lpips = load_perceptual(config.perceptual, pack.perceptual_folder)
        losses = (
            # L_SG = d_cos(v_i, z_i)
            terms.SoundGuidance(v, z),
            # L_DSG = d_cos(v_{i+1} − v_i, z_{i+1} − z_i)
            terms.DirectionalSoundGuidance(v, z, config.min_change),
            # L_flow = L2(x̂_i, warp(x̂_{i+1}, F_{i→i+1})) + L2(x̂_{i+1}, warp(x̂_i, F_{i+1→i}))
            terms.FlowGuidance(flows, ramp=False),
            # L_back = (L1 + LPIPS)(x̂_i · (1 − m_i), x_i · (1 − m_i))
            terms.BackgroundGuidance(source, m, lpips),
            # (x̂_i − clamp(x̂_i, −1, 1))², from the authors' research code
            terms.RangeGuidance(),
        )

        def total_loss(context: terms.GuidanceContext) -> tuple[Tensor, dict[str, Tensor]]:
            L = {loss.name: loss(context) for loss in losses}
            T, t = context.num_timesteps, context.t
            # L = λ_SG L_SG + λ_DSG L_DSG + (T − t)/T λ_flow L_flow + λ_back L_back
            total = (
                config.lambda_sound * L["sound"]
                + config.lambda_directional * L["directional"]
                + config.lambda_flow * ((T - t) / T * L["flow"])
                + config.lambda_background * L["background"]
                + config.lambda_range * L["range"]
            )
            # The paper averages over the frames. With the sum, one set of weights suits any N.
            return total.sum(), L

        return total_loss

    def encode_audio(self, audio: Array, frames: int, *, sample_rate: int, fps: float) -> Tensor:
        """Embed the segment of sound around each frame, ``[frames, D]``."""
        joint = self.pack.joint
        waveform = read_audio(audio, sample_rate, fps, frames, joint.sample_rate)
        middles = torch.from_numpy((np.arange(frames) + 0.5) / fps)
        z = joint.embed_sound(waveform, middles, self.config.segment_seconds)
        if isinstance(joint, PhraseSpace):  # it embeds words, which alone would lead to paintings
            z = self.pack.looks.targets(z)
        return z.to(self.pack.device)

    def _run_prior(self, x: Tensor, t: int, seed: int, at_once: bool) -> Tensor:
        """Compute ε_θ(x_t, t). Frame by frame, only one frame's activations are in memory."""
        prior = self.pack.denoiser

        def run(frames: Tensor) -> Tensor:
            return prior.output(frames, t, prior.class_labels(len(frames), t, seed=seed))

        if at_once:
            return run(x)
        return torch.cat([checkpoint(run, frame, use_reentrant=False) for frame in x.split(1)])
