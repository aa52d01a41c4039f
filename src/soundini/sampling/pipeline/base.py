"""The plumbing of ``SoundiniPipeline``: load and move its networks as diffusers does, and report the progress of a call."""

import warnings
from collections.abc import Callable, Iterable, Iterator
from pathlib import Path
from typing import Any, Self

import torch
from torch import Tensor, nn
from tqdm.auto import tqdm

from soundini.errors import ConfigError, ModelError, NotFiniteError
from soundini.method.step import SamplingStep
from soundini.models.arithmetic import check_sampling
from soundini.models.compute import pick_device
from soundini.models.flow.raft import RAFTFlow
from soundini.models.packs.networks import add_prior, is_prior, load_encoders, with_user_prior
from soundini.models.packs.pack import ModelPack
from soundini.models.priors.denoiser import UNetDenoiser, precision_of
from soundini.models.ready import READY_PACK
from soundini.models.store import LIGHT_PACK, SMALL_PACK
from soundini.sampling.pipeline.config import PipelineConfig
from soundini.sampling.pipeline.finite import not_finite
from soundini.sampling.pipeline.inputs import MaskedVideo
from soundini.sampling.pipeline.memory import BatchedPrior, fit_network
from soundini.sampling.pipeline.setup import check_prior
from soundini.sampling.pipeline.stages import FINE_SCALE, PipelineStage, plan_stages
from soundini.sampling.pipeline.tunings import Tuning


class BasePipeline:
    def __init__(self, pack: ModelPack) -> None:
        if not pack.has_prior or pack.samples_materials:
            raise _no_frame_prior_error(pack.name)
        self.pack = pack
        self.config = PipelineConfig.of(pack)
        pack.with_sound_encoder(self.config.sound_encoder)  # loads it now, like the other networks
        self._progress_bar_config: dict[str, Any] = {}

    @classmethod
    @torch.inference_mode(False)
    def from_pretrained(
        cls,
        name: str | Path = "paper-small",
        *,
        device: torch.device | str | int = "cpu",
        dtype: torch.dtype = torch.float32,
        torch_dtype: torch.dtype | None = None,
    ) -> Self:
        """Load ``paper-small``, ``paper-256``, a pack's folder or a prior. ``soundini weights fetch NAME`` downloads networks.

        A prior is a model of diffusers, as a folder or as ``owner/model``, and gets the encoders of ``paper-small``.
        Stable Diffusion and ``paper-256`` have only been run with random weights. The latter warns whenever it uses a
        substitute for one of the paper's networks.

        Args:
            torch_dtype: another name for ``dtype``, as in diffusers.
        """
        dtype = torch_dtype or dtype
        if str(name) in (READY_PACK, LIGHT_PACK):
            raise _no_frame_prior_error(str(name))
        device, autocast = _checked_device(device), _autocast_type(dtype)
        if is_prior(name):
            encoders = load_encoders(SMALL_PACK, device=device)
            pack = with_user_prior(encoders, str(name), device, autocast)
        else:
            pack = add_prior(load_encoders(name, device=device), name, device, autocast)
        for note in pack.substitutes():
            warnings.warn(str(note), stacklevel=3)
        return cls(pack).to(dtype)

    @torch.inference_mode(False)
    def to(
        self,
        device: torch.device | str | int | torch.dtype | None = None,
        dtype: torch.dtype | None = None,
    ) -> Self:
        """Move the networks in place, or change the U-Net's precision, and return the pipeline.

        On CUDA, the U-Net's weights are cast, which halves their memory. Elsewhere they stay in float32, with autocast.
        """
        if isinstance(device, torch.dtype):
            device, dtype = None, device
        prior = self.pack.denoiser
        target = self.device if device is None else _checked_device(device)
        if isinstance(prior, UNetDenoiser):
            half = _autocast_type(dtype or self.dtype)
            stored = half if target.type == "cuda" else None
            prior.autocast = None if stored else half
            nn.Module.to(prior.unet, stored or torch.float32)
        elif dtype not in (None, self.dtype):
            raise ConfigError(
                "this prior keeps the precision in which it was loaded; give dtype to from_pretrained, or leave it out"
            )
        for network in (prior, self.pack.joint, self.pack.flow):
            if device is not None and isinstance(network, nn.Module | RAFTFlow):
                network.to(target)
        return self

    @property
    def unet(self) -> nn.Module:
        """The network of the diffusion model."""
        return getattr(self.pack.denoiser, "unet", self.pack.denoiser)

    @property
    def device(self) -> torch.device:
        """Where the networks are."""
        return self.pack.device

    @property
    def dtype(self) -> torch.dtype:
        """The precision of the U-Net. The frames and the losses are always in float32."""
        return precision_of(self.pack.denoiser)

    def set_progress_bar_config(self, **kwargs: Any) -> None:
        """Set the arguments of tqdm, such as ``disable=True``."""
        self._progress_bar_config = kwargs

    def _plan(
        self, clip: MaskedVideo, config: PipelineConfig, tuning: Tuning
    ) -> tuple[list[PipelineStage], BatchedPrior]:
        """Choose the stages and the batch size. Raise an error if the frames do not fit into memory."""
        check_prior(self.pack, config.cfg_scale, config.class_label)
        fine = clip.size_for(round(tuning.size_factor * FINE_SCALE * config.size))
        stages = plan_stages(self.pack.denoiser, config, clip.size, fine, tuning)
        return stages, fit_network(self.pack, config, stages, len(clip.frames))

    def _take_steps(
        self,
        steps: Iterable[SamplingStep],
        total: int,
        callback: Callable[..., dict[str, Tensor] | None] | None,
    ) -> tuple[Tensor, dict[str, list[float]]]:
        """Run the steps with a progress bar and a callback. Return the last frames, and each loss at each step."""
        x, losses, curves = torch.empty(0), {}, {}
        for step in tqdm(_check_finite(steps), total=total, **self._progress_bar_config):
            x, losses = step.x, step.diagnostics or losses
            for name, loss in losses.items():
                curves.setdefault(name, []).append(float(loss))
            if callback is not None:
                tensors = {"latents": x.clone(), "pred_xstart": step.pred_xstart}
                tensors = tensors | (callback(self, step.index, step.t, tensors) or {})
                x.copy_(tensors["latents"])  # the loop goes on from this tensor
        return x, curves


def _check_finite(steps: Iterable[SamplingStep]) -> Iterator[SamplingStep]:
    """Yield the steps. If frames or gradients are not finite, raise an error with advice for a caller of the pipeline."""
    try:
        for step in steps:
            if not step.x.isfinite().all():
                raise not_finite()
            yield step
    except NotFiniteError:
        raise NotFiniteError(
            "sampling gave values that are not numbers; use torch.float32, or smaller weights"
        ) from None


def _checked_device(name: torch.device | str | int) -> torch.device:
    device = pick_device(f"cuda:{name}" if isinstance(name, int) else str(name), "device")
    check_sampling(device)
    return device


def _autocast_type(dtype: torch.dtype) -> torch.dtype | None:
    if dtype not in (torch.float32, torch.float16, torch.bfloat16):
        raise ConfigError(
            "dtype is {dtype!r}; give torch.float32, torch.float16 or torch.bfloat16", dtype=dtype
        )
    return None if dtype == torch.float32 else dtype


def _no_frame_prior_error(name: str) -> ModelError:
    return ModelError(
        "{models} has no diffusion model of frames; use paper-small or paper-256", models=name
    )
