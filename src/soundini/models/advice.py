"""Work out the settings that suit a diffusion model which the user names as the prior, such as Stable Diffusion.

The *advice* is a set of changes to the preset. It is read from the model's configuration files, and never from its name.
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
"""Steps of a distilled model. Turbo is published for one to four steps, and consistency models for four.
With one, no loss could act."""
_LCM_CFG = 8.5
_IMG2IMG_START = 0.75
"""Noise level at which an image keeps its layout and its colours, and the prompt can still change what it shows."""
SURROUNDINGS = {"region.pad": 0.25, "region.fill": False}
"""Settings that show an inpainting model the scene around a region."""
FOR_LATENTS = {
    "sampling.coarse": 0,
    "guidance.smooth": 0,
    "guidance.flow_on": "predicted",
    "guidance.gradient": "fast",
    "guidance.limit": 0.1,
    "guidance.augment.size": 0,
}
"""Gentle guidance for a latent diffusion model. It is not tuned, because no such prior has run with real weights."""
INPAINTING_CHANNELS = 9
"""Inputs of an inpainting U-Net: the noisy latents, the mask, and the latents of the masked source."""


def advice(prior: str) -> dict[str, Any]:
    """Return the changes that a prior makes to a preset, by dotted name. It samples in one stage, at its training size."""
    folder = find_model(prior, PRIORS)
    if (folder / PACK_FILE).is_file() or architecture_of(folder) == SLIM_UNET:
        return {}  # one of soundini's own, for which the preset is made
    unet = _config_of(folder, "unet", "config.json")
    if architecture_of(folder) not in STABLE_DIFFUSION:
        return {"sampling.coarse": 0, "region.size": _training_side(unet, 1)}
    scheduler = _config_of(folder, "scheduler", "scheduler_config.json")
    sampler = str(scheduler.get("_class_name"))
    cell = 2 ** (len(_config_of(folder, "vae", "config.json").get("block_out_channels", [0])) - 1)
    inpaints = unet.get("in_channels") == INPAINTING_CHANNELS
    start = 1.0 if inpaints else _IMG2IMG_START
    takes_few_steps = is_distilled(unet, scheduler)
    settings = {
        **FOR_LATENTS,
        "region.size": _training_side(unet, cell),
        **(SURROUNDINGS if inpaints else {}),
        "sampling.start": start,
        "sampling.steps": int(start * (DISTILLED_STEPS if takes_few_steps else _PIPELINE_STEPS)),
        "sampling.method": "ddim",  # which is Euler's method, and with eta 1 the ancestral one
        "sampling.eta": float(sampler == "EulerAncestralDiscreteScheduler"),
        "sampling.cfg_scale": 1.0 if takes_few_steps else _PIPELINE_CFG,
    }
    if unet.get("time_cond_proj_dim"):  # it takes the scale as an input
        return settings | {"sampling.method": "lcm", "sampling.cfg_scale": _LCM_CFG}
    return settings | {"sampling.method": "lcm"} if sampler == "LCMScheduler" else settings


def is_distilled(unet: Mapping[str, Any], scheduler: Mapping[str, Any]) -> bool:
    """Return whether the configurations are those of Turbo or of a consistency model."""
    sampler = str(scheduler.get("_class_name"))
    # Turbo has the networks of its teacher, and only its scheduler tells them apart.
    is_turbo = sampler.startswith("Euler") and scheduler.get("timestep_spacing") == "trailing"
    is_epsilon = scheduler.get("prediction_type", "epsilon") == "epsilon"
    is_lcm = sampler == "LCMScheduler" or bool(unet.get("time_cond_proj_dim"))
    return is_lcm or (is_turbo and is_epsilon)


def _config_of(folder: Path, part: str, file: str) -> dict[str, Any]:
    return read_settings((folder / part if (folder / part).is_dir() else folder) / file)


def _training_side(unet: dict[str, Any], cell: int) -> int:
    """Return the side in pixels of the images that a network was trained on, within the limits of ``region.size``."""
    size = unet.get("sample_size")
    return min(max(32, cell * (size if isinstance(size, int) else 64)), 2048)
