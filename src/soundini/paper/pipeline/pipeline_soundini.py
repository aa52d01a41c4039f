"""The method of Soundini (arXiv 2304.06818) as published: all frames are denoised together, guided by four losses.

There are N frames x_i with masks m_i and sound segments s_i. x̂_i is the predicted clean frame, f_v and f_s are the encoders
of images and sounds, and d_cos is 1 minus the cosine. ``paper/README.md`` says where the equations come from.
"""

from __future__ import annotations

import math
from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from functools import partial
from typing import Any, SupportsFloat

import torch
from torch import Tensor
from torch.utils.checkpoint import checkpoint
from tqdm.auto import tqdm

from soundini.conversion import FramesLike, MaskLike, OutputType, SoundLike
from soundini.errors import NotFiniteError
from soundini.media.sound import resample
from soundini.paper.diffusion.noise import FrameNoise, stable_seed
from soundini.paper.diffusion.sampling import ddpm_step
from soundini.paper.diffusion.schedule import plan_transitions
from soundini.paper.flow.pairs import estimate_pairs
from soundini.paper.geometry import binary
from soundini.paper.guidance.compose import WeightedTerm
from soundini.paper.guidance.terms import (
    BackgroundGuidance,
    DirectionalSoundGuidance,
    FlowGuidance,
    GuidanceContext,
    RangeGuidance,
    RegionEmbeddings,
    SoundGuidance,
)
from soundini.paper.joint.phrases import PhraseSpace
from soundini.paper.perceptual.distances import load_perceptual
from soundini.paper.pipeline.aids import levels_of, prepare_start
from soundini.paper.pipeline.base import BasePipeline
from soundini.paper.pipeline.config import PipelineConfig
from soundini.paper.pipeline.inputs import MaskedVideo, check_memory, draw_seed, read_audio


@dataclass(frozen=True, eq=False)
class SoundiniPipelineOutput:
    """The result of :class:`SoundiniPipeline`.

    Args:
        frames: in the form of the video, or as ``output_type`` says.
        losses: the unweighted mean of ``sound``, ``directional``, ``flow``, ``background``, ``range`` and your own terms
            at each step.
    """

    frames: Any
    losses: dict[str, list[float]]


class SoundiniPipeline(BasePipeline):
    """Edits a few frames by a sound, with the paper's loop.

    Attributes:
        config: the pack's defaults, and the aids that its networks get. It is immutable, so change it as in
            ``pipe.config = pipe.config.replace(size=192)``.
    """

    @torch.inference_mode(False)
    @torch.no_grad()
    def __call__(
        self,
        video: FramesLike,
        audio: SoundLike,
        mask: MaskLike,
        *,
        sample_rate: int | None = None,
        fps: SupportsFloat,
        num_inference_steps: int | None = None,
        strength: float | None = None,
        generator: torch.Generator | int | None = None,
        lambda_sound: float | None = None,
        lambda_directional: float | None = None,
        lambda_flow: float | None = None,
        lambda_background: float | None = None,
        terms: Sequence[WeightedTerm] = (),
        output_type: OutputType | None = None,
        callback_on_step_end: Callable[..., dict[str, Tensor] | None] | None = None,
    ) -> SoundiniPipelineOutput:
        """Edit the masked region of a video. Arguments that are None are taken from :attr:`config`.

        Args:
            video: RGB frames: a list of PIL images, or an array or a tensor ``[N, H, W, 3]`` or ``[N, 3, H, W]``, of ``uint8`` or
                floats. Frames larger than ``config.size`` are sampled at that size.
            audio: a file, a :class:`~soundini.Sound`, what soundfile, scipy or torchaudio read, or samples with ``sample_rate``.
                It starts with the first frame.
            mask: one image or array for all frames, or one for each. White or 1 is edited, 0 stays exactly as it is, and grey
                is the opacity of the edit. In a segmentation map with colours or small object numbers, all objects are edited.
            num_inference_steps: denoising steps. A lower ``strength`` does not reduce their number, unless too few timesteps
                remain.
            strength: noise level at which sampling starts, up to 1. Higher values keep less of the source.
            generator: a generator or a seed, for the noise and the views. Without one, every call on a CPU gives the same frames.
            terms: losses of your own, which are added to the total.
            output_type: as in diffusers, ``pil`` for images, ``np`` for floats ``[N, H, W, 3]`` from 0 to 1, and ``pt`` for such
                a tensor ``[N, 3, H, W]``. By default, the frames come back in the form of ``video``.
            callback_on_step_end: called as ``callback(pipe, step, timestep, tensors)``. The dictionary holds the noisy frames as
                ``latents``, and ``pred_xstart``. If the callback returns one with other ``latents``, sampling goes on from those.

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
        clip = MaskedVideo(video, mask, config, prior.stride, output_type)
        fits_at_once = check_memory(self.pack, config, clip)
        source, weights = clip.tensors(self.device)
        sound, times = read_audio(audio, sample_rate, fps, len(source))
        z = self.encode_audio(sound, len(source), fps=fps)
        # In the paper, sampling starts from the source and fills the mask. Our small networks get aids here.
        start = prepare_start(source, weights, z, levels_of(sound, times), self.pack, config)
        m = binary(start.matte)
        total_loss = self.prepare_loss(source, m, z, config)

        # 2. Noise the frames, all by the same ε: x_t = √ᾱ_t x_0 + √(1 − ᾱ_t) ε.
        seed = draw_seed(generator)
        noise = FrameNoise(seed, tuple(range(len(m))), clip.size, "shared_start", device=m.device)
        noisiest = max(1, round(config.strength * T))
        steps = plan_transitions(prior.timesteps(config.num_inference_steps, noisiest))
        eps = noise(0)
        x = schedule.q_sample(start.frames, eps, steps[0].t)

        # 3. Denoise them together.
        curves: dict[str, list[float]] = {}
        for i, step in enumerate(tqdm(steps, **self._progress_bar_config)):
            t, abar = step.t, schedule.abar(step.t)
            with torch.enable_grad():
                x = x.detach().contiguous().requires_grad_()
                # x̂ = (x_t − √(1 − ᾱ_t) ε_θ(x_t, t)) / √ᾱ_t
                prediction = prior.interpret(x, t, self._run_prior(x, t, seed, fits_at_once))
                # f_v sees √(1 − ᾱ_t) x̂ + (1 − √(1 − ᾱ_t)) x_t
                sigma = math.sqrt(1 - abar)
                x_in = sigma * prediction.pred_xstart + (1 - sigma) * x
                views = torch.Generator().manual_seed(stable_seed(seed, i + 1))
                context = GuidanceContext(x, prediction.pred_xstart, x_in, t, T, views)
                loss, parts = total_loss(context)
                for own in terms:
                    parts[own.term.name] = own.term(context)
                    loss = loss + own.weight * parts[own.term.name].sum()
                # ∇L with respect to x_t, through the U-Net
                (gradient,) = torch.autograd.grad(loss, x)
            # x_{t−1} ~ N(μ_θ(x_t, t) − Σ ∇L, Σ), with new noise for each frame
            guided = replace(prediction, score_shift=-gradient)
            x = ddpm_step(x, guided, abar, schedule.abar(step.t_next), partial(noise, 2 * i + 1))
            # x_{t−1} ← m · x_{t−1} + (1 − m) · the source at that noise level
            x = m * x + (1 - m) * schedule.q_sample(source, eps, step.t_next)
            if not x.isfinite().all():
                raise NotFiniteError(
                    "sampling gave values that are not numbers; use torch.float32, or smaller weights"
                )
            if callback_on_step_end is not None:
                tensors = {"latents": x, "pred_xstart": prediction.pred_xstart.detach()}
                x = (callback_on_step_end(self, i, t, tensors) or tensors).get("latents", x)
            for name, part in parts.items():
                curves.setdefault(name, []).append(float(part.mean()))

        # 4. Paste the region into the video. The grey weights of a mask count here, and nowhere else.
        return SoundiniPipelineOutput(clip.paste(start.composite(x, source), source), curves)

    def prepare_loss(
        self, source: Tensor, m: Tensor, z: Tensor, config: PipelineConfig
    ) -> Callable[[GuidanceContext], tuple[Tensor, dict[str, Tensor]]]:
        """Return a function that computes the total loss of a step, and each loss of each frame.

        Shape:
            ``source``: ``[N, 3, h, w]`` in [-1, 1]; ``m``: ``[N, 1, h, w]``; ``z``: ``[N, D]``.
        """
        pack = self.pack
        # v_i = f_v(x̂_i · m_i), of several random views
        v = RegionEmbeddings(pack.joint, m, config.views)
        # F_{i→i+1} and F_{i+1→i}, as constants: by RAFT on x̂ at each step, or else once on the source
        flow_of = partial(estimate_pairs, estimator=pack.flow)
        flows = flow_of if pack.flow.differentiable else flow_of(source)
        lpips = load_perceptual(config.perceptual, pack.perceptual_folder)
        losses = (
            # L_SG = d_cos(v_i, z_i)
            SoundGuidance(v, z),
            # L_DSG = d_cos(v_{i+1} − v_i, z_{i+1} − z_i)
            DirectionalSoundGuidance(v, z, config.min_change),
            # L_flow = L2(x̂_i, warp(x̂_{i+1}, F_{i→i+1})) + L2(x̂_{i+1}, warp(x̂_i, F_{i+1→i}))
            FlowGuidance(flows, ramp=False),
            # L_back = (L1 + LPIPS)(x̂_i · (1 − m_i), x_i · (1 − m_i))
            BackgroundGuidance(source, m, lpips),
            # (x̂_i − clamp(x̂_i, −1, 1))², from the authors' research code
            RangeGuidance(),
        )

        def total_loss(context: GuidanceContext) -> tuple[Tensor, dict[str, Tensor]]:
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

    def encode_audio(
        self, audio: SoundLike, frames: int, *, sample_rate: int | None = None, fps: SupportsFloat
    ) -> Tensor:
        """Embed the segment of sound around each frame, ``[frames, D]``."""
        joint = self.pack.joint
        sound, times = read_audio(audio, sample_rate, fps, frames)
        waveform = torch.from_numpy(resample(sound, joint.sample_rate).samples[0])
        z = joint.embed_sound(waveform, torch.from_numpy(times), self.config.segment_seconds)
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
