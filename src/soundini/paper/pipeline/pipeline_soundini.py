"""The method of Soundini (arXiv 2304.06818) as published: all frames are denoised together, guided by four losses.

There are N frames x_i with masks m_i and sound segments s_i. x̂_i is the predicted clean frame, f_v and f_s are the encoders
of images and sounds, and d_cos is 1 minus the cosine. ``paper/README.md`` says where the equations come from.
"""

import math
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, replace
from functools import cache, partial
from typing import Any, SupportsFloat

import torch
from torch import Tensor

from soundini.base.seeds import stable_seed
from soundini.conversion import FramesLike, MaskLike, OutputType, SoundLike
from soundini.method.context import GuidanceContext
from soundini.method.flow import FlowPairs, estimate_pairs
from soundini.method.losses import (
    BackgroundGuidance,
    DirectionalSoundGuidance,
    FlowGuidance,
    RangeGuidance,
    SoundGuidance,
)
from soundini.method.space import Space
from soundini.method.step import SamplingState, SamplingStep, take_step
from soundini.method.terms import OwnTerm, make_terms, weighted_sum
from soundini.method.views import RegionEmbeddings
from soundini.paper.finite import FiniteGradients
from soundini.paper.geometry import binary
from soundini.paper.perceptual.distances import load_perceptual
from soundini.paper.pipeline.base import BasePipeline
from soundini.paper.pipeline.config import PipelineConfig
from soundini.paper.pipeline.inputs import MaskedVideo, describe_window, draw_seed, read_audio
from soundini.paper.pipeline.memory import BatchedPrior
from soundini.paper.pipeline.motion import find_motion
from soundini.paper.pipeline.retries import until_accepted
from soundini.paper.pipeline.seam import Seam
from soundini.paper.pipeline.sound import embed_audio, hear_audio, make_timeline
from soundini.paper.pipeline.stages import PipelineStage, with_steps_for
from soundini.paper.pipeline.start import Start
from soundini.paper.pipeline.temporal import TemporalAids
from soundini.paper.pipeline.tunings import TUNINGS


@dataclass(frozen=True, eq=False)
class SoundiniPipelineOutput:
    """The result of :class:`SoundiniPipeline`.

    Args:
        frames: in the form of the video, or as ``output_type`` says.
        losses: the unweighted mean of ``sound``, ``directional``, ``flow``, ``background``, ``range`` and your own terms
            at each step. A step that is not guided repeats the values before it.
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
        heard_as: str = "",
        num_inference_steps: int | None = None,
        strength: float | None = None,
        generator: torch.Generator | int | None = None,
        lambda_sound: float | None = None,
        lambda_directional: float | None = None,
        lambda_flow: float | None = None,
        lambda_background: float | None = None,
        terms: Sequence[OwnTerm] = (),
        output_type: OutputType | None = None,
        callback_on_step_end: Callable[..., dict[str, Tensor] | None] | None = None,
    ) -> SoundiniPipelineOutput:
        """Edit the masked region of a video. Arguments that are None are taken from :attr:`config`.

        Args:
            video: RGB frames: a list of PIL images, or an array or a tensor ``[N, H, W, 3]`` or ``[N, 3, H, W]``, of ``uint8`` or
                floats. ``config.size`` limits the number of pixels that are sampled, and the result has the size of the frames.
            audio: a file, a :class:`~soundini.Sound`, what soundfile, scipy or torchaudio read, or samples with ``sample_rate``.
                It starts with the first frame.
            mask: one image or array for all frames, or one for each. White or 1 is edited, 0 stays exactly as it is, and grey
                is the opacity of the edit. In a segmentation map with colours or small object numbers, all objects are edited.
            heard_as: what the sound is, if it is misheard: as in ``sound.heard_as``, such as ``sea`` or ``0s:fire,2s:waterfall``.
                Their phrases take the place of the encoder. The loudness and the onsets remain the sound's.
            num_inference_steps: denoising steps of all stages together. A lower ``strength`` does not reduce their number,
                unless too few timesteps remain. By default, still and soft pictures get more.
            strength: noise level at which sampling starts, up to 1. Higher values keep less of the source.
            generator: a generator or a seed, for the noise and the views. Without one, every call on a CPU gives the same frames.
            terms: losses of your own, which see every frame. A function that makes one is called for each stage.
            output_type: ``pil`` for images, ``np`` for floats ``[N, H, W, 3]`` from 0 to 1, and ``pt`` for such a tensor
                ``[N, 3, H, W]``. By default, the frames come back in the form of ``video``. They are not wrapped in a batch.
            callback_on_step_end: called as ``callback(pipe, step, timestep, tensors)``. The dictionary holds the noisy frames as
                ``latents``, and ``pred_xstart``. If the callback returns one with other ``latents``, sampling goes on from those.
                Both are larger in a second stage. With a prior of latents, the former are its latents until the last step.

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
        seed = draw_seed(generator)

        # 1. Prepare the frames x_i, the masks m_i, and z_i = f_s(s_i).
        clip = MaskedVideo(video, mask, config, self.pack.denoiser.stride, output_type)
        stages, network = self._plan(clip, config, TUNINGS["other"])
        sound, times = read_audio(audio, sample_rate, fps, len(clip.frames))
        track = hear_audio(self.pack, config, sound, times, heard_as)
        z = None if heard_as else self.encode_audio(sound, len(times), fps=fps)
        # The paper has one stage, which starts from the source and fills the mask. Our small networks get aids here.
        timeline = make_timeline(self.pack, config, track, z)
        if (tuning := timeline.tuning).stages:
            config = config if num_inference_steps else with_steps_for(tuning, config)
            stages, network = self._plan(clip, config, tuning)
        start = clip.make_start(stages[-1].size, timeline, self.pack, config, seed)
        motion = find_motion(clip, start, self.pack, config)

        # 2. Denoise the frames together.
        attempt = partial(denoise, self, network, stages, start, motion, terms=terms)
        steps = until_accepted(attempt, seed, Seam())
        with network.checkpointing():
            x, losses = self._take_steps(steps, stages[-1].stop, callback_on_step_end)

        # 3. Paste the region into the video. The grey weights of a mask count here, and nowhere else.
        return SoundiniPipelineOutput(clip.paste(x, start), losses)

    def prepare_loss(
        self, source: Tensor, m: Tensor, z: Tensor, config: PipelineConfig
    ) -> Callable[[GuidanceContext], tuple[Tensor, dict[str, Tensor]]]:
        """Return a function that computes the total loss of a step, and each loss of each frame that it sees.

        Shape:
            ``source``: ``[N, 3, h, w]`` in [-1, 1]; ``m``: ``[N, 1, h, w]``; ``z``: ``[N, D]``.
        """
        pack = self.pack
        # F_{i→i+1} and F_{i+1→i}, as constants: by RAFT on x̂ at each step, or else once on the source
        flow_of = partial(estimate_pairs, estimator=pack.flow)
        flows = cache(lambda: flow_of if pack.flow.differentiable else flow_of(source))
        lpips = load_perceptual(config.perceptual, pack.perceptual_folder)
        background = BackgroundGuidance(source, 0 * m if config.hold_region else m, lpips)

        def total_loss(context: GuidanceContext) -> tuple[Tensor, dict[str, Tensor]]:
            T, t = context.num_timesteps, context.t
            i, guided = context.guided or slice(None), context.only_guided()
            # v_i = f_v(x̂_i · m_i), of several random views
            v = RegionEmbeddings(pack.image_encoder, m[i], config.views)
            L = {
                # L_SG = d_cos(v_i, z_i)
                "sound": SoundGuidance(v, z[i])(guided),
                # L_DSG = d_cos(v_{i+1} − v_i, z_{i+1} − z_i)
                "directional": DirectionalSoundGuidance(v, z[i], config.min_change)(guided),
                # L_flow = L2(x̂_i, warp(x̂_{i+1}, F_{i→i+1})) + L2(x̂_{i+1}, warp(x̂_i, F_{i+1→i}))
                "flow": FlowGuidance(context.pairs or flows())(context),
                # L_back = (L1 + LPIPS)(x̂_i · (1 − m_i), x_i · (1 − m_i))
                "background": background(context),
                # (x̂_i − clamp(x̂_i, −1, 1))², from the authors' research code
                "range": RangeGuidance()(context),
            }
            if config.flow_on_xstart and context.pairs:  # it acts in TemporalAids.descend_flow
                L["flow"] = L["flow"].detach()
            # The authors' code fades L_back in over the first half of the timesteps.
            fade = min(1, 2 * (T - t) / T) if config.hold_region else 1
            # L = λ_SG L_SG + λ_DSG L_DSG + (T − t)/T λ_flow L_flow + λ_back L_back
            # The paper averages over the frames. With the sum, one set of weights suits any N.
            total = (
                config.lambda_sound * L["sound"].sum()
                + config.lambda_directional * L["directional"].sum()
                + config.lambda_flow * ((T - t) / T * L["flow"]).sum()
                + config.lambda_background * fade * L["background"].sum()
                + config.lambda_range * L["range"].sum()
            )
            return total, L

        return total_loss

    def encode_audio(
        self, audio: SoundLike, frames: int, *, sample_rate: int | None = None, fps: SupportsFloat
    ) -> Tensor:
        """Embed the segment of sound around each frame, ``[frames, D]``."""
        sound, times = read_audio(audio, sample_rate, fps, frames)
        return embed_audio(self.pack, self.config, sound, times).to(self.device)


@torch.no_grad()
def denoise(
    pipe: SoundiniPipeline,
    network: BatchedPrior,
    stages: Sequence[PipelineStage],
    whole: Start,
    motion: FlowPairs | None,
    seed: int,
    terms: Sequence[OwnTerm],
    seam: Seam,
    state: SamplingState | None = None,
) -> Iterator[SamplingStep]:
    """Run the paper's loop at each size, from the beginning or from a state. An aid that is off returns what it is given."""
    prior, schedule = pipe.pack.denoiser, pipe.pack.denoiser.schedule
    T, gradients, own_gradients = schedule.num_timesteps, FiniteGradients(), FiniteGradients()
    done, x = (state.index, state.x) if state else (0, None)
    for stage in (each for each in stages if each.stop > done):
        begins = x is None or done <= stage.first
        start, config = whole.resized(stage.size, x if begins else None), stage.config
        source, m, z = start.source, binary(start.matte), start.timeline.targets
        space = Space(prior, source, m)  # the frames, or their latents
        aids = TemporalAids(stage, start.timeline, motion, seed, space.source, seam)
        eps_theta = network.conditioned(start.timeline, source, m, config)
        total_loss = pipe.prepare_loss(source, m, z, config)
        own_terms = make_terms(terms, partial(describe_window, start, pipe.pack))

        # x_t = √ᾱ_t x_0 + √(1 − ᾱ_t) ε
        eps = aids.noise(2 * stage.first)
        if x is None or begins:
            is_pure = config.strength == 1 and not stage.first
            x = space.noised(start.frames, eps, stage.steps[0].t, is_pure=is_pure)
        for i in range(max(done, stage.first), stage.stop):
            step = stage.steps[i - stage.first]
            t, abar = step.t, schedule.abar(step.t)
            sigma = math.sqrt(1 - abar)
            guided = aids.choose_guided(i, m)  # in the paper, all frames
            gain = stage.gains[i - stage.first]  # in the paper, 1
            with torch.set_grad_enabled(gain > 0):
                x = x.detach().contiguous().requires_grad_()
                # x̂ = (x_t − √(1 − ᾱ_t) ε_θ(x_t, t)) / √ᾱ_t
                seen = x if stage.is_exact else x.detach()
                output = eps_theta(seen, t, seed, None if own_terms else guided, seam.shared)
                prediction = prior.interpret(x, t, output)
                x_hat = aids.join_windows(prediction.pred_xstart, i)
                gradient, losses, frames = torch.zeros_like(x), {}, None
                if gain:
                    frames = space.for_losses(x_hat)
                    x_t = frames if prior.is_latent else x  # no frames belong to a noisy latent
                    # f_v sees √(1 − ᾱ_t) x̂ + (1 − √(1 − ᾱ_t)) x_t
                    x_in = sigma * frames + (1 - sigma) * x_t
                    views = torch.Generator().manual_seed(stable_seed(seed, i + 1))
                    context = GuidanceContext(
                        x_t, frames, x_in, t, T, views, guided=guided, pairs=aids.pairs
                    )
                    loss, losses = total_loss(context)
                    # ∇L with respect to x_t, through the U-Net
                    gradient = gradients.of(loss, x, retain_graph=bool(own_terms))
                    gradient = aids.share_gradient(gradient, guided, space.m, i)
                    if own_terms:  # they act on each frame by itself
                        loss, own_losses = weighted_sum(own_terms, context)
                        gradient = gradient + own_gradients.of(loss, x)
                        losses |= own_losses
                    frames = frames.detach()
                    del context, loss, x_in, x_t  # or a retained graph would outlive its step
            x_hat = aids.descend_flow(x_hat.detach(), space.m, (T - t) / T)
            textured = aids.smooth_clouds(aids.add_ripples(x_hat, i), i)
            # x_{t−1} ~ N(μ_θ(x_t, t) − Σ ∇L, Σ), or the same shift of the score in another kind of step
            shift = _limited(-gain * gradient, space.m, config.limit / sigma)
            prediction = replace(prediction, pred_xstart=textured, score_shift=shift)
            noise, abar_next = partial(aids.noise, 2 * i + 1), schedule.abar(step.t_next)
            x = take_step(config.step, x, prediction, abar, abar_next, noise, config.eta)
            # x_{t−1} ← m · x_{t−1} + (1 − m) · the source at that noise level
            x = space.restored(x, eps, step.t_next).contiguous()
            losses = {name: each.detach().mean() for name, each in losses.items()}
            preview = space.preview(x_hat, frames)
            if i + 1 == stages[-1].stop:
                x = own_gradients.vouch_for(gradients.vouch_for(x))
            yield SamplingStep(i, stages[-1].stop, t, step.t_next, x, preview, losses)


def _limited(shift: Tensor, m: Tensor, limit: float) -> Tensor:
    """Scale down each frame whose root mean square within its mask exceeds a limit, unless that is 0."""
    if not limit:
        return shift
    energy = (m * shift.square()).mean(1, keepdim=True).sum((2, 3), keepdim=True)
    size = (energy / m.sum((2, 3), keepdim=True).clamp_min(1)).sqrt()
    return shift * (limit / size.clamp_min(limit))
