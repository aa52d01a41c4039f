"""Load a pipeline's networks and move them, as diffusers' ``DiffusionPipeline`` does."""

from __future__ import annotations

import warnings
from pathlib import Path
from typing import Any, Self

import torch
from torch import nn

from soundini.errors import ConfigError, ModelError
from soundini.models.compute import pick_device
from soundini.paper.arithmetic import check_sampling
from soundini.paper.diffusion.denoiser import UNetDenoiser
from soundini.paper.flow.raft import RAFTFlow
from soundini.paper.packs.loading import load_pack
from soundini.paper.packs.pack import ModelPack
from soundini.paper.pipeline.config import PipelineConfig


class BasePipeline:
    def __init__(self, pack: ModelPack) -> None:
        if not pack.has_prior or pack.samples_materials or pack.denoiser.is_latent:
            raise ModelError(
                "{models} has no diffusion model of pixels; use paper-small or paper-256",
                models=pack.name,
            )
        self.pack = pack
        self.config = PipelineConfig.of(pack)
        self._progress_bar_config: dict[str, Any] = {}

    @classmethod
    @torch.inference_mode(False)
    def from_pretrained(
        cls,
        name: str | Path = "paper-small",
        *,
        device: torch.device | str = "cpu",
        dtype: torch.dtype = torch.float32,
    ) -> Self:
        """Load ``paper-small``, ``paper-256`` or a pack's folder. ``soundini weights fetch NAME`` downloads their networks.

        ``paper-256`` has only been run with random weights. It warns whenever it uses a substitute for one of the paper's
        networks.
        """
        pack = load_pack(name, device=_checked_device(device), dtype=_autocast_type(dtype))
        for note in pack.substitutes():
            warnings.warn(str(note), stacklevel=3)
        return cls(pack).to(dtype)

    @torch.inference_mode(False)
    def to(
        self,
        device: torch.device | str | torch.dtype | None = None,
        dtype: torch.dtype | None = None,
    ) -> Self:
        """Move the networks in place, or change the U-Net's precision, and return the pipeline."""
        if isinstance(device, torch.dtype):
            device, dtype = None, device
        prior = self.pack.denoiser
        if dtype is not None and dtype != self.dtype:
            if not isinstance(prior, UNetDenoiser):
                raise ConfigError("a prior of your own chooses its precision; leave dtype out")
            prior.autocast = _autocast_type(dtype)
            nn.Module.to(prior.unet, torch.float32)
        if device is not None:
            device = _checked_device(device)
            for network in (prior, self.pack.joint, self.pack.flow):
                if isinstance(network, nn.Module | RAFTFlow):
                    network.to(device)
        return self

    @property
    def device(self) -> torch.device:
        """Where the networks are."""
        return self.pack.device

    @property
    def dtype(self) -> torch.dtype:
        """The precision of the U-Net. The frames and the losses are always in float32."""
        prior = self.pack.denoiser
        return getattr(prior, "autocast", None) or next(prior.parameters(), torch.empty(0)).dtype

    def set_progress_bar_config(self, **kwargs: Any) -> None:
        """Set the arguments of tqdm, such as ``disable=True``."""
        self._progress_bar_config = kwargs


def _checked_device(name: torch.device | str) -> torch.device:
    device = pick_device(str(name))
    check_sampling(device)
    return device


def _autocast_type(dtype: torch.dtype) -> torch.dtype | None:
    if dtype not in (torch.float32, torch.float16, torch.bfloat16):
        raise ConfigError(
            "dtype is {dtype!r}; give torch.float32, torch.float16 or torch.bfloat16", dtype=dtype
        )
    return None if dtype == torch.float32 else dtype
