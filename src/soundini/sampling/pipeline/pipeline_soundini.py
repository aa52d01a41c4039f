"""``SoundiniPipeline`` edits a few frames in memory: it prepares frames, masks and a sound, and runs the paper's loop on them.

There are N frames x_i with masks m_i and sound segments s_i, and f_s is the encoder of sounds. Edits of files call
:func:`denoise_stages` for each window of frames.
"""

from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, replace
from functools import partial
from typing import Any, SupportsFloat

import torch
from torch import Tensor

from soundini.method.context import Loss
from soundini.method.flow import FlowPairs
from soundini.method.loop import denoise
from soundini.method.step import SamplingState, SamplingStep
from soundini.method.terms import UserTerm, make_terms
from soundini.method.total_loss import SoundiniLoss
from soundini.models.geometry import binary
from soundini.models.perceptual import load_perceptual
from soundini.sampling.pipeline.aids import StageAids
from soundini.sampling.pipeline.base import BasePipeline
from soundini.sampling.pipeline.config import PipelineConfig
from soundini.sampling.pipeline.conversion import FramesLike, MaskLike, OutputType, SoundLike
from soundini.sampling.pipeline.finite import FiniteGradients
from soundini.sampling.pipeline.inputs import MaskedVideo, describe_window, draw_seed, read_audio
from soundini.sampling.pipeline.memory import BatchedPrior
from soundini.sampling.pipeline.motion import find_motion
from soundini.sampling.pipeline.seam import Seam, until_accepted
from soundini.sampling.pipeline.sound import embed_audio, hear_audio, make_timeline
from soundini.sampling.pipeline.stages import PipelineStage, with_steps_for
from soundini.sampling.pipeline.start import Start
from soundini.sampling.pipeline.tunings import TUNINGS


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
        terms: Sequence[UserTerm] = (),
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
        given = {
            "num_inference_steps": num_inference_steps,
            "strength": strength,
            "lambda_sound": lambda_sound,
            "lambda_directional": lambda_directional,
            "lambda_flow": lambda_flow,
            "lambda_background": lambda_background,
        }
        config = self.config.replace(**{name: x for name, x in given.items() if x is not None})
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
        attempt = partial(denoise_stages, self, network, stages, start, motion, terms=terms)
        steps = until_accepted(attempt, seed, Seam())
        with network.checkpointing():
            x, losses = self._take_steps(steps, stages[-1].stop, callback_on_step_end)

        # 3. Paste the region into the video. Only this step uses the grey values of a mask.
        return SoundiniPipelineOutput(clip.paste(x, start), losses)

    def prepare_loss(self, source: Tensor, m: Tensor, z: Tensor, config: PipelineConfig) -> Loss:
        """Return a function that computes the total loss of a step, and each loss of each frame that it sees.

        Shape:
            ``source``: ``[N, 3, h, w]`` in [-1, 1]; ``m``: ``[N, 1, h, w]``; ``z``: ``[N, D]``.
        """
        return SoundiniLoss(
            source,
            m,
            z,
            self.pack.image_encoder,
            self.pack.flow,
            lambda_sound=config.lambda_sound,
            lambda_directional=config.lambda_directional,
            lambda_flow=config.lambda_flow,
            lambda_background=config.lambda_background,
            lambda_range=config.lambda_range,
            perceptual=load_perceptual(config.perceptual, self.pack.perceptual_folder),
            views=config.views,
            min_change=config.min_change,
            hold_region=config.hold_region,
            flow_of_source=not self.pack.flow.differentiable,
            aids_descend_flow=config.flow_on_xstart,
        )

    def encode_audio(
        self, audio: SoundLike, frames: int, *, sample_rate: int | None = None, fps: SupportsFloat
    ) -> Tensor:
        """Embed the segment of sound around each frame, ``[frames, D]``."""
        sound, times = read_audio(audio, sample_rate, fps, frames)
        return embed_audio(self.pack, self.config, sound, times).to(self.device)


@torch.no_grad()
def denoise_stages(
    pipe: SoundiniPipeline,
    network: BatchedPrior,
    stages: Sequence[PipelineStage],
    full_size: Start,
    motion: FlowPairs | None,
    seed: int,
    terms: Sequence[UserTerm],
    seam: Seam,
    state: SamplingState | None = None,
) -> Iterator[SamplingStep]:
    """Run the paper's loop once for each stage, from the beginning or from a state. Steps are numbered through all stages.

    Raises:
        NotFiniteError: the gradient of a loss has overflowed in every step.
    """
    gradients, total = (FiniteGradients(), FiniteGradients()), stages[-1].stop
    done, x = (state.index, state.x) if state else (0, None)
    for stage in (each for each in stages if each.stop > done):
        resumed = None if x is None or done <= stage.first else SamplingState(done - stage.first, x)
        start, config = full_size.for_stage(stage.size, None if resumed else x), stage.config
        mask = binary(start.matte)
        make_aids = partial(
            StageAids,
            stage=stage,
            start=start,
            network=network,
            motion=motion,
            seam=seam,
            user_terms=make_terms(terms, partial(describe_window, start, pipe.pack)),
            gradients=gradients,
        )
        steps = denoise(
            pipe.pack.denoiser,
            pipe.prepare_loss(start.source, mask, start.timeline.targets, config),
            start.source,
            mask,
            stage.steps,
            method=config.step,
            eta=config.eta,
            seed=seed,
            make_aids=make_aids,
            state=resumed,
        )
        for step in steps:
            x, index = step.x, stage.first + step.index
            if index + 1 == total:
                for each in gradients:
                    each.check()
            yield replace(step, index=index, total=total)
