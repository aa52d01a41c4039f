"""The interface of a diffusion model, which is called the *prior*. Subclass it to sample with a model of your own."""

import math
from abc import ABC, abstractmethod
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from itertools import chain
from typing import Any, Literal, get_args

import torch
from torch import Tensor, nn

from soundini.base.seeds import stable_seed
from soundini.errors import ModelError
from soundini.method.schedule import NoiseSchedule, respace

PredictionType = Literal["epsilon", "v_prediction", "sample"]
ClassLabel = int | Literal["random"]
"""Label for a class-conditional model: the same at every step, or a random one for each step."""
Phrases = Mapping[str, float]
"""The text prompts of one frame, each with its weight."""


class RefusedError(ModelError):
    """A safety checker refused finished frames. Frames that are sampled from new noise may pass."""


@dataclass(frozen=True)
class Prediction:
    """A denoiser's prediction for x_t. Frames are ``[T, 3, H, W]``.

    Args:
        variance_mix: v in [-1, 1] of a learned-range variance (Nichol & Dhariwal 2021), or None.
        score_shift: the guidance that is added to the score grad log p(x_t), or None.
    """

    pred_xstart: Tensor
    variance_mix: Tensor | None = None
    score_shift: Tensor | None = None


class Prior(nn.Module, ABC):
    """A diffusion model of images. A subclass must implement only :meth:`output`.

    A latent model also overrides :meth:`encode` and :meth:`decode`, and a text-conditioned model overrides :meth:`read`.
    When a file is edited with a latent model, settings left at the preset's value change to Stable Diffusion's gentler guidance.

    Args:
        schedule: the noise schedule that the model was trained with, or the ``config`` of its diffusers scheduler.
        prediction_type: what the network predicts: the noise, v, or the clean ``sample``.
        stride: height and width of frames must be multiples of this.
    """

    unshuffle = 1
    sees_source = False
    clip_xstart = False
    num_classes: int | None = None
    condition_dim: int | None = None
    """Dimension of the sound embeddings that the model is conditioned on, or None."""
    cfg_scale = 1.0
    """The scale of classifier-free guidance, which the pipeline sets for a prior that reads text."""
    is_checked = False
    """Whether the model's frames must pass :meth:`check` before they are shown."""

    def __init__(
        self,
        schedule: NoiseSchedule | Mapping[str, Any],
        prediction_type: PredictionType = "epsilon",
        stride: int = 16,
    ) -> None:
        super().__init__()
        if prediction_type not in get_args(PredictionType):
            known = ", ".join(get_args(PredictionType))
            raise ValueError(f"prediction_type is {prediction_type}, and none of {known}")
        is_config = isinstance(schedule, Mapping)
        self.schedule = NoiseSchedule.from_diffusers(schedule) if is_config else schedule
        self.prediction_type: PredictionType = prediction_type
        self.stride = stride

    @abstractmethod
    def output(
        self, x: Tensor, t: int, condition: Tensor | None = None, seen: Tensor | None = None
    ) -> Tensor:
        """Run the network on noisy frames or latents ``[T, C, h, w]``, and return its raw output in float32.

        Args:
            condition: the text embeddings from :meth:`read`, or None.
            seen: the extra input channels from :meth:`see` if ``sees_source`` is true, or None.
        """

    def encode(self, frames: Tensor) -> Tensor:
        """Encode frames ``[T, 3, H, W]`` in [-1, 1] into latents. A pixel-space model returns them unchanged."""
        return frames

    def decode(self, latents: Tensor) -> Tensor:
        """Undo :meth:`encode`. Differentiable."""
        return latents

    def sketch(self, latents: Tensor) -> Tensor:
        """Decode latents for the losses and for previews. This may be a cheap approximation of :meth:`decode`."""
        return self.decode(latents)

    def read(self, phrases: Sequence[Phrases]) -> Tensor | None:
        """Encode the weighted text prompts of each frame as its condition. Return None if the model takes no text."""
        return None

    def see(self, source: Tensor, mask: Tensor) -> Tensor:
        """Build the extra input channels of an inpainting model from the source frames and their masks."""
        return torch.cat([source, mask], 1)

    def check(self, frames: Tensor) -> None:
        """Run the safety checker, and raise an error for finished frames that must not be shown."""

    def set_up(self, recipe: Any) -> None:
        """Receive the ``Recipe`` of an edit before each window of frames is sampled. :func:`denoise` does not call this."""

    def timesteps(self, steps: int, start: int, last: int = 0) -> list[int]:
        """Choose up to ``steps`` timesteps from ``last`` to below ``start``, ascending."""
        return [last + t for t in respace(start - last, min(steps, start - last))]

    @property
    def is_latent(self) -> bool:
        return type(self).decode is not Prior.decode

    @property
    def reads_text(self) -> bool:
        return type(self).read is not Prior.read

    @property
    def device(self) -> torch.device:
        return next(chain(self.parameters(), self.buffers()), torch.empty(0)).device

    def class_labels(
        self, count: int, t: int, label: ClassLabel = "random", seed: int = 0
    ) -> Tensor | None:
        """Choose class labels for frames, or return None if the model is not class-conditional.

        A random label depends only on the seed and the timestep, so all frames of a step share it.
        """
        if self.num_classes is None:
            return None
        chosen = stable_seed(seed, t) % self.num_classes if label == "random" else label
        if not 0 <= chosen < self.num_classes:
            raise ValueError(f"there are classes 0 to {self.num_classes - 1}, not {chosen}")
        return torch.full((count,), chosen)

    def interpret(self, x: Tensor, t: int, out: Tensor) -> Prediction:
        """Convert the raw output to a :class:`Prediction`. Differentiable.

        eps-prediction: x_0 = (x_t - sqrt(1 - abar) eps) / sqrt(abar).
        v-prediction (Salimans & Ho 2022): x_0 = sqrt(abar) x_t - sqrt(1 - abar) v.
        """
        abar = self.schedule.abar(t)
        a = math.sqrt(abar)
        s = math.sqrt(1.0 - abar)
        value, mix = out.chunk(2, 1) if out.shape[1] == 2 * x.shape[1] else (out, None)
        if self.prediction_type == "epsilon":
            xstart = (x - s * value) / a
        elif self.prediction_type == "sample":
            # A constant output would let no gradient reach x_t, so x_0 then follows x_t as under v-prediction.
            xstart = value if value.requires_grad else value + a * (x - x.detach())
        else:
            xstart = a * x - s * value
        if self.clip_xstart:
            xstart = xstart.clamp(-1, 1)
        return Prediction(pred_xstart=xstart, variance_mix=mix)

    def forward(self, x: Tensor, t: int) -> Prediction:
        return self.interpret(x, t, self.output(x, t))
