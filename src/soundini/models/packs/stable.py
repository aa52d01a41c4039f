"""Load Stable Diffusion 1 or 2 as the *prior* (diffusion model). The classes are hard-coded, so a model cannot run code."""

from collections.abc import Callable
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import Any

import torch
from diffusers import AutoencoderKL, AutoencoderTiny, UNet2DConditionModel
from torch import Tensor, nn
from torch.nn.utils.parametrize import register_parametrization
from transformers import CLIPTextModel, CLIPTokenizer

from soundini.base.memory import free_bytes, return_memory
from soundini.base.pretrained import quiet_loading
from soundini.errors import ModelError
from soundini.models.arithmetic import pick_memory_format
from soundini.models.hub import (
    DECODERS,
    TINY_DECODER,
    NotDownloadedError,
    architecture_of,
    find_model,
    parts_of,
    read_settings,
    variant_in,
    weights_in,
)
from soundini.models.priors.stable import StableDiffusionPrior
from soundini.models.state_files import loading

_STANDARD_LATENTS = {"latent_channels": 4, "scaling_factor": 0.18215, "vae_scale": 8}
"""The latent space of Stable Diffusion 1 and 2. The *tiny decoder* (TAESD), a cheap substitute for the VAE, needs this space."""
_WORKING_BYTES = {"cpu": 3.0, "gpu": 1.0}
"""Minimum working memory of sampling in bytes per parameter, in addition to the parameter itself."""
_REMEDY = "fetch it again, or check that it is Stable Diffusion 1 or 2 in the folders of diffusers"


def load_stable_diffusion(
    folder: Path, dtype: torch.dtype, device: torch.device
) -> tuple[StableDiffusionPrior, dict[str, Path]]:
    """Return the prior, and its weight files by name.

    The safety checker stays on the CPU. The text encoder is loaded temporarily on the CPU whenever there are new prompts.

    Raises:
        ModelError: the model is damaged, or does not fit in memory.
    """
    parts = parts_of(folder)
    files = {f"{part}/{file.name}": file for part in parts for file in weights_in(folder / part)}
    computes_in_float32 = (
        device.type == "cpu" and dtype == torch.float32 and variant_in(folder / "unet")
    )
    stored_dtype = torch.float16 if computes_in_float32 else dtype
    _check_memory(folder, parts, stored_dtype, device)
    with loading("a prior", folder, _REMEDY):
        is_tiny = architecture_of(folder / "vae") in DECODERS
        unet = _network(UNet2DConditionModel, folder / "unet", stored_dtype)
        if computes_in_float32:
            _convert_on_use(unet)
        vae = _network(AutoencoderTiny if is_tiny else AutoencoderKL, folder / "vae", dtype)
        tiny = None
        if (tiny_folder := _tiny_decoder(vae)) is not None:
            tiny = _network(AutoencoderTiny, tiny_folder)
            files |= {f"{TINY_DECODER}/{file.name}": file for file in weights_in(tiny_folder)}
        prior = StableDiffusionPrior(
            unet,
            vae,
            read_settings(folder / "scheduler" / "scheduler_config.json"),
            partial(_embed_prompts, folder),
            tiny,
            _safety_checker(folder) if "safety_checker" in parts else None,
        )
        return nn.Module.to(prior, device, memory_format=pick_memory_format(device)), files  # pyright: ignore


def _check_memory(folder: Path, parts: list[str], dtype: torch.dtype, device: torch.device) -> None:
    def bytes_of(part: str, size: float) -> float:
        stored = 2 if variant_in(folder / part) else 4
        return sum(file.stat().st_size for file in weights_in(folder / part)) * size / stored

    size = dtype.itemsize + _WORKING_BYTES["cpu" if device.type == "cpu" else "gpu"]
    need = bytes_of("unet", size) + bytes_of("vae", size)
    if device.type == "cpu":
        need += bytes_of("safety_checker", 4)
    if need > (free := free_bytes(device)):
        raise ModelError(
            "this prior needs at least {need:.1f} GB on {device}, where {free:.1f} GB are free; close other programs, "
            "or use a smaller prior",
            need=need / 1e9,
            device=str(device),
            free=free / 1e9,
        )


def _network(kind: Any, folder: Path, dtype: torch.dtype = torch.float32) -> Any:
    """Load a network, and refuse one that lacks weights: the libraries would fill in random ones."""
    is_diffusers = not hasattr(kind, "config_class")
    options = (
        {"torch_dtype": dtype, "low_cpu_mem_usage": False} if is_diffusers else {"dtype": dtype}
    )
    with quiet_loading(), torch.random.fork_rng(devices=[]):
        network, report = kind.from_pretrained(
            folder,
            variant=variant_in(folder),
            use_safetensors=True,
            local_files_only=True,
            output_loading_info=True,
            **options,
        )
    if report["missing_keys"]:
        raise ValueError(f"{folder.name} lacks {min(report['missing_keys'])}")
    return network.eval().requires_grad_(False)


class _ToFloat32(nn.Module):
    def forward(self, weight: Tensor) -> Tensor:
        return weight.float()


def _convert_on_use(network: nn.Module) -> None:
    """Compute in float32 with weights that stay in float16. Unlike diffusers' layerwise casting, this allows a gradient."""
    for module in list(network.modules()):
        for name in dict(module.named_parameters(recurse=False)):
            register_parametrization(module, name, _ToFloat32(), unsafe=True)


def _tiny_decoder(vae: Any) -> Path | None:
    """Return the folder of the tiny decoder, if it is downloaded and compatible with the VAE's latents."""
    config = {**vae.config, "vae_scale": 2 ** (len(vae.config.block_out_channels) - 1)}
    if _STANDARD_LATENTS.items() <= config.items():
        with suppress(NotDownloadedError):
            return find_model(TINY_DECODER, DECODERS)
    return None


def _embed_prompts(folder: Path, prompts: list[str]) -> Tensor:
    """Encode prompts one by one, so that each result is bit-identical whatever the other prompts are."""
    with loading("a prior", folder, _REMEDY), torch.no_grad():
        tokenizer = CLIPTokenizer.from_pretrained(folder / "tokenizer", local_files_only=True)
        encoder = _network(CLIPTextModel, folder / "text_encoder")
        length = encoder.config.max_position_embeddings
        tokens = tokenizer(prompts, padding="max_length", max_length=length, truncation=True)
        states = torch.cat([encoder(torch.tensor([row]))[0] for row in tokens.input_ids])
    del encoder
    return_memory()
    return states


def _safety_checker(folder: Path) -> Callable[[Tensor], bool]:
    from diffusers.pipelines.stable_diffusion.safety_checker import StableDiffusionSafetyChecker
    from transformers import CLIPImageProcessor

    checker = _network(StableDiffusionSafetyChecker, folder / "safety_checker")
    prepare = CLIPImageProcessor.from_pretrained(
        folder / "feature_extractor", local_files_only=True
    )

    def is_unsafe(frames: Tensor) -> bool:
        images = ((frames.clamp(-1, 1) + 1) * 127.5).round().byte().cpu()
        with quiet_loading():
            pixels = prepare(list(images), return_tensors="pt").pixel_values
            return any(checker(pixels, images)[1])

    return is_unsafe
