"""Load a pixel-space diffusion model: our small *slim prior*, the paper's U-Net (ADM), or any diffusers ``UNet2DModel``."""

from collections.abc import Mapping
from pathlib import Path
from typing import Any

import torch
from torch import nn

from soundini.base.settings_files import read_json
from soundini.method.schedule import NoiseSchedule
from soundini.models.arithmetic import pick_memory_format
from soundini.models.hub import SLIM_UNET, variant_in
from soundini.models.priors.adm import TIMESTEP_KEY, WEIGHTS_FILE, load_unet, unet_class
from soundini.models.priors.denoiser import (
    ConditionEmbedding,
    UNetDenoiser,
)
from soundini.models.priors.slim import SlimDenoiser, SlimUNet
from soundini.models.state_files import loading, read_state, without_weights

_MAX_LAYERS = 32
_MAX_LEVELS = 16
"""Limits of a U-Net, well above those of the largest known one."""


def load_denoiser(
    folder: Path,
    config: Mapping[str, Any],
    dtype: torch.dtype | None,
    device: torch.device | str = "cpu",
    *,
    half: bool = False,
) -> UNetDenoiser:
    """Load a pixel-space U-Net in diffusers format, an ADM or a slim prior.

    Args:
        folder: a folder with ``unet/`` and ``scheduler/``, or with ``config.json``, ``scheduler_config.json`` and the weights. It
            also has ``condition.safetensors`` if the network takes an embedding.
        config: settings from ``pack.json``: ``unshuffle``, ``clip_xstart``, ``sees_source``.
        dtype: the dtype for autocast, or None to compute in float32.
        half: store the weights in ``dtype`` instead of using autocast. This halves the memory of weights and activations.
    """
    layout = pick_memory_format(torch.device(device))
    unet_folder = folder / "unet" if (folder / "unet").is_dir() else folder
    remedy = "it must be in diffusers format, with safetensors weights and a scheduler_config.json"
    with loading("a diffusion model", folder, remedy):
        settings = read_json(unet_folder / "config.json")
        if settings.get("_class_name") == SLIM_UNET:
            return _load_slim(unet_folder, settings, dtype).to(device)
        scheduler_file = folder / "scheduler" / "scheduler_config.json"
        if not scheduler_file.exists():
            scheduler_file = folder / "scheduler_config.json"
        scheduler = read_json(scheduler_file)
        unshuffle = int(config.get("unshuffle", 1))
        sees_source = bool(config.get("sees_source", False))
        channels = settings["in_channels"] // unshuffle**2
        expected = 7 if sees_source else 3
        if channels != expected:
            raise ValueError(
                f"unshuffled by {unshuffle} it takes {channels} channels, not {expected}"
            )
        _check_settings(settings)
        unet = _load_unet(unet_folder, settings, layout)
        if half and dtype is not None:
            unet = nn.Module.to(unet, dtype)
            dtype = None
        denoiser = UNetDenoiser(
            unet,
            NoiseSchedule.from_diffusers(scheduler),
            prediction_type=scheduler.get("prediction_type", "epsilon"),
            unshuffle=unshuffle,
            stride=unshuffle * 2 ** (len(settings["block_out_channels"]) - 1),
            autocast=dtype,
            clip_xstart=bool(config.get("clip_xstart", scheduler.get("clip_sample", False))),
            num_classes=settings.get("num_class_embeds"),
            condition=ConditionEmbedding.from_folder(folder),
            sees_source=sees_source,
            memory_format=layout,
        )
        return denoiser.to(device)


def _load_slim(
    folder: Path, settings: Mapping[str, Any], dtype: torch.dtype | None
) -> SlimDenoiser:
    widths, depths = settings["widths"], settings["depths"]
    _check_settings({"block_out_channels": widths, "layers_per_block": max(depths)})
    with without_weights():
        unet = SlimUNet(widths, depths)
    state = read_state(folder / WEIGHTS_FILE)
    unet.load_state_dict({name: value.float() for name, value in state.items()}, assign=True)
    return SlimDenoiser(unet, dtype)


def _check_settings(settings: Any) -> None:
    """Refuse a configuration from which no network can be built."""
    layers = settings.get("layers_per_block", 1)
    if not (isinstance(layers, int) and 0 < layers <= _MAX_LAYERS):
        raise ValueError(f"layers_per_block {layers} is not from 1 to {_MAX_LAYERS}")
    if not 0 < len(settings["block_out_channels"]) <= _MAX_LEVELS:
        raise ValueError(f"block_out_channels must have 1 to {_MAX_LEVELS} levels")


def _load_unet(folder: Path, settings: Mapping[str, Any], layout: torch.memory_format) -> nn.Module:
    try:
        return _copy_weights(load_unet(folder), layout)
    except OSError, RuntimeError:
        if TIMESTEP_KEY in settings:  # an ADM U-Net, which diffusers may not be able to build
            raise
    # the weights are in several files or in half precision, or use the layer names of early checkpoints
    unet = unet_class().from_pretrained(
        folder,
        variant=variant_in(folder),
        use_safetensors=True,
        torch_dtype=torch.float32,
        low_cpu_mem_usage=False,
    )
    if not isinstance(unet, unet_class()):
        raise ValueError("it is not a UNet2DModel")
    return unet


def _copy_weights(unet: nn.Module, layout: torch.memory_format) -> nn.Module:
    """Copy memory-mapped weights as float32.

    Convolution kernels get the memory format ``layout``. Any tensor that stayed mapped would keep the whole file in memory.
    """
    for parameter in unet.parameters():
        memory_format = layout if parameter.ndim == 4 else torch.contiguous_format
        parameter.data = parameter.detach().to(
            torch.float32, memory_format=memory_format, copy=True
        )
    return unet
