"""Derive the recommended settings for a *prior* (diffusion model) that the user chooses, such as Stable Diffusion.

The *advice* is a set of overrides for the preset. It is read from the model's configuration files, and never from its name.
"""

from collections.abc import Mapping
from pathlib import Path
from typing import Any

from soundini.models.config import PACK_FILE
from soundini.models.hub import (
    PRIORS,
    SLIM_UNET,
    STABLE_DIFFUSION,
    architecture_of,
    find_model,
    read_settings,
)

_PIPELINE_STEPS = 50
_PIPELINE_CFG = 7.5
"""Defaults of diffusers' pipelines for Stable Diffusion."""
DISTILLED_STEPS = 4
"""Sampling steps for a distilled model. SD Turbo is published for one to four steps, and consistency models for four.
A single step would leave the guidance losses no chance to act."""
_LCM_CFG = 8.5
_IMG2IMG_START = 0.75
"""Noise level at which an image keeps its layout and its colours, and the prompt can still change what it shows."""
SURROUNDINGS = {"region.pad": 0.25, "region.fill": False}
"""Settings that show an inpainting model the scene around a region."""
LATENT_SETTINGS = {
    "sampling.coarse": 0,
    "guidance.smooth": 0,
    "guidance.flow_on": "predicted",
    "guidance.gradient": "fast",
    "guidance.limit": 0.1,
    "guidance.augment.size": 0,
}
"""Gentle guidance for a latent diffusion model. It is not tuned, because no such prior has run with real weights."""
INPAINTING_CHANNELS = 9
"""Input channels of an inpainting U-Net: the noisy latents, the mask, and the latents of the masked source."""


def advice(prior: str) -> dict[str, Any]:
    """Return a prior's overrides by dotted setting name. Third-party priors sample in one stage, at their training size."""
    folder = find_model(prior, PRIORS)
    if (folder / PACK_FILE).is_file() or architecture_of(folder) == SLIM_UNET:
        return {}  # the presets are already tuned for soundini's own priors
    unet = _config_of(folder, "unet", "config.json")
    if architecture_of(folder) not in STABLE_DIFFUSION:
        return {"sampling.coarse": 0, "region.size": _training_side(unet, 1)}
    scheduler = _config_of(folder, "scheduler", "scheduler_config.json")
    sampler = str(scheduler.get("_class_name"))
    scale = 2 ** (len(_config_of(folder, "vae", "config.json").get("block_out_channels", [0])) - 1)
    inpaints = unet.get("in_channels") == INPAINTING_CHANNELS
    start = 1.0 if inpaints else _IMG2IMG_START
    takes_few_steps = is_distilled(unet, scheduler)
    settings = {
        **LATENT_SETTINGS,
        "region.size": _training_side(unet, scale),
        **(SURROUNDINGS if inpaints else {}),
        "sampling.start": start,
        "sampling.steps": int(start * (DISTILLED_STEPS if takes_few_steps else _PIPELINE_STEPS)),
        "sampling.method": "ddim",  # equal to Euler, and to Euler ancestral with eta 1
        "sampling.eta": float(sampler == "EulerAncestralDiscreteScheduler"),
        "sampling.cfg_scale": 1.0 if takes_few_steps else _PIPELINE_CFG,
    }
    if unet.get("time_cond_proj_dim"):  # the U-Net takes the guidance scale as an input
        return settings | {"sampling.method": "lcm", "sampling.cfg_scale": _LCM_CFG}
    return settings | {"sampling.method": "lcm"} if sampler == "LCMScheduler" else settings


def is_distilled(unet: Mapping[str, Any], scheduler: Mapping[str, Any]) -> bool:
    """Return whether the U-Net and scheduler configurations describe SD Turbo or a latent consistency model."""
    sampler = str(scheduler.get("_class_name"))
    # Turbo has the same architecture as its teacher model, so only the scheduler identifies it.
    is_turbo = sampler.startswith("Euler") and scheduler.get("timestep_spacing") == "trailing"
    is_epsilon = scheduler.get("prediction_type", "epsilon") == "epsilon"
    is_lcm = sampler == "LCMScheduler" or bool(unet.get("time_cond_proj_dim"))
    return is_lcm or (is_turbo and is_epsilon)


def _config_of(folder: Path, part: str, file: str) -> dict[str, Any]:
    return read_settings((folder / part if (folder / part).is_dir() else folder) / file)


def _training_side(unet: dict[str, Any], vae_scale: int) -> int:
    """Return the side in pixels of the images that a network was trained on, within the limits of ``region.size``."""
    size = unet.get("sample_size")
    return min(max(32, vae_scale * (size if isinstance(size, int) else 64)), 2048)
