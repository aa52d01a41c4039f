"""Load the networks of a pack: the embedded one, one of the paper's, or a folder."""

from collections.abc import Mapping
from dataclasses import replace
from pathlib import Path
from typing import Any
from weakref import WeakKeyDictionary

import torch
from torch import nn

from soundini.base.settings_files import read_json
from soundini.errors import ModelError
from soundini.hearing.tagger import embedded_tagger
from soundini.models.config import SLIM_FILE, embedded_folder, read_config, slim_folder
from soundini.models.hub import SLIM_UNET, variant_in
from soundini.models.pack import find_pack
from soundini.models.ready import READY_PACK
from soundini.models.store import (
    LAPTOP_PACKS,
    OWN_ENCODERS,
    PACKS,
    SMALL_PACK,
    UNETS,
    converted_file,
    models_folder,
    paper_weights,
    ready_weights,
)
from soundini.paper.arithmetic import pick_memory_format
from soundini.paper.diffusion.adm import TIMESTEP_KEY, WEIGHTS_FILE, load_unet, unet_class
from soundini.paper.diffusion.denoiser import ConditionEmbedding, UNetDenoiser, precision_of
from soundini.paper.diffusion.prior import Prior
from soundini.paper.diffusion.schedule import NoiseSchedule
from soundini.paper.diffusion.slim import SlimDenoiser, SlimUNet
from soundini.paper.flow.dis import DISFlow
from soundini.paper.flow.protocol import FlowEstimator
from soundini.paper.flow.raft import RAFTFlow
from soundini.paper.joint.head import own_space
from soundini.paper.joint.paper import ClipTowers, PaperJointSpace
from soundini.paper.packs.pack import PRIOR_FILES, Encoders, ModelPack, check_sound_encoder
from soundini.paper.state_files import loading, read_state

_MAX_LAYERS = 32
_MAX_LEVELS = 16
"""Limits of a U-Net, well above those of the largest known one."""
_OTHER_PRIORS: WeakKeyDictionary[Prior, Prior] = WeakKeyDictionary()
"""For a loaded prior of ``paper-small``, its other one."""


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
        config: settings from ``pack.json``: ``unshuffle``, ``clip_xstart``, ``sees_source``, ``needs``.
        dtype: arithmetic of the network: None for float32, otherwise the type for autocast.
        half: store the weights in ``dtype`` instead of using autocast. This halves the memory of weights and activations.
    """
    layout = pick_memory_format(torch.device(device))
    unet_folder = folder / "unet" if (folder / "unet").is_dir() else folder
    remedy = "it must be in diffusers format, with safetensors weights and a scheduler_config.json"
    with loading("a diffusion model", folder, remedy):
        settings = read_json(unet_folder / "config.json")
        if settings.get("_class_name") == SLIM_UNET:
            return _load_slim(unet_folder, settings, config, dtype).to(device)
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
        denoiser.needs = frozenset(config.get("needs", ()))
        return denoiser.to(device)


def _load_slim(
    folder: Path, settings: Mapping[str, Any], config: Mapping[str, Any], dtype: torch.dtype | None
) -> SlimDenoiser:
    widths, depths = settings["widths"], settings["depths"]
    _check_settings({"block_out_channels": widths, "layers_per_block": max(depths)})
    with torch.device("meta"):
        unet = SlimUNet(widths, depths)
    state = read_state(folder / WEIGHTS_FILE)
    unet.load_state_dict({name: value.float() for name, value in state.items()}, assign=True)
    denoiser = SlimDenoiser(unet, dtype)
    denoiser.needs = frozenset(config.get("needs", ()))
    return denoiser


def _check_settings(settings: Any) -> None:
    """Refuse a configuration from which no network can be built."""
    layers = settings.get("layers_per_block", 1)
    if not (isinstance(layers, int) and 0 < layers <= _MAX_LAYERS):
        raise ValueError(f"layers_per_block {layers} is not from 1 to {_MAX_LAYERS}")
    if not 0 < len(settings["block_out_channels"]) <= _MAX_LEVELS:
        raise ValueError(f"block_out_channels must have 1 to {_MAX_LEVELS} levels")


def _load_unet(folder: Path, settings: Mapping[str, Any], layout: torch.memory_format) -> nn.Module:
    try:
        return _copied(load_unet(folder), layout)
    except (OSError, RuntimeError):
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


def _copied(unet: nn.Module, layout: torch.memory_format) -> nn.Module:
    """Copy memory-mapped weights as float32.

    The memory format is the best one for the device. A single tensor that is still mapped would keep the whole file in memory.
    """
    for parameter in unet.parameters():
        memory_format = layout if parameter.ndim == 4 else torch.contiguous_format
        parameter.data = parameter.detach().to(
            torch.float32, memory_format=memory_format, copy=True
        )
    return unet


_RAFT_ITERATIONS = 20


def add_prior(
    encoders: Encoders,
    name: str | Path,
    device: torch.device | str,
    dtype: torch.dtype | None,
    *,
    for_pipeline: bool = False,
) -> ModelPack:
    """Load the U-Net of the pack whose encoders these are. ``paper-small`` has one for the pipeline, and one for all else."""
    if isinstance(encoders, ModelPack):
        return encoders
    if str(name) == SMALL_PACK:
        encoders = replace(encoders, weights=_small_weights(encoders, for_pipeline))
        return ModelPack(**vars(encoders), denoiser=_load_small(for_pipeline, device, dtype))
    if encoders.folder is None:
        unet = models_folder() / UNETS[encoders.name]
        small = converted_file("secondary")
        on_gpu = torch.device(device).type == "cuda"
        return ModelPack(
            **vars(encoders),
            denoiser=load_denoiser(unet, {}, dtype, device, half=on_gpu),
            secondary_file=small if small.is_file() else None,
        )
    denoiser = load_denoiser(encoders.folder, read_config(encoders.folder), dtype, device)
    if denoiser.condition is not None and denoiser.condition.dim != encoders.joint.dim:
        raise ModelError(
            "the prior in {folder} takes embeddings of {dim} numbers, and its joint space gives {sound_dim}; "
            "use a prior and a joint space that were trained together",
            folder=encoders.folder,
            dim=denoiser.condition.dim,
            sound_dim=encoders.joint.dim,
        )
    return ModelPack(**vars(encoders), denoiser=denoiser)


def with_small_prior(pack: ModelPack, *, for_pipeline: bool) -> ModelPack:
    """Change between the two priors of ``paper-small``. Any other prior stays."""
    prior = pack.denoiser
    if not prior.is_shipped or isinstance(prior, SlimDenoiser) == for_pipeline:
        return pack
    dtype, other = precision_of(prior), _OTHER_PRIORS.get(prior)
    if other is None or (other.device, precision_of(other)) != (prior.device, dtype):
        autocast = None if dtype == torch.float32 else dtype
        other = _OTHER_PRIORS[prior] = _load_small(for_pipeline, pack.device, autocast)
    return replace(pack, denoiser=other, weights=_small_weights(pack, for_pipeline))


@torch.inference_mode(False)
def _load_small(for_pipeline: bool, device: torch.device | str, dtype: torch.dtype | None) -> Prior:
    folder = slim_folder() if for_pipeline else embedded_folder()
    prior = load_denoiser(folder, read_config(folder), dtype, device)
    prior.is_shipped = True
    return prior


def _small_weights(encoders: Encoders, for_pipeline: bool) -> dict[str, Path]:
    slim = {SLIM_FILE: slim_folder() / WEIGHTS_FILE}
    embedded = {name: embedded_folder() / name for name in PRIOR_FILES}
    others = {n: file for n, file in encoders.weight_files().items() if n not in slim | embedded}
    return others | (slim if for_pipeline else embedded)


def load_encoders(
    name: str | Path = "embedded",
    *,
    device: torch.device | str = "cpu",
    flow: str = "auto",
    sound_encoder: str = "auto",
) -> Encoders:
    """Load a pack without its prior, which has most of the weights. See :func:`~soundini.sampling.packs.load_pack`."""
    if str(name) in PACKS:
        return _paper_encoders(str(name), device, flow, sound_encoder)
    from soundini.paper.joint.embedded import load_joint
    from soundini.paper.packs.debug import debug_pack

    check_sound_encoder(name, sound_encoder)
    if str(name) == "debug":
        return debug_pack(device)
    folder = embedded_folder() if str(name) == READY_PACK else find_pack(name)
    return Encoders(
        read_config(folder)["name"],
        folder,
        load_joint(folder).to(device),
        load_flow(flow, folder, device),
        perceptual_folder=folder,
    )


def _paper_encoders(
    name: str, device: torch.device | str, flow: str, sound_encoder: str
) -> Encoders:
    weights = paper_weights(name, sound=None if sound_encoder == "auto" else sound_encoder)
    clip, sound, *_ = (path for kind, path in weights.items() if kind not in UNETS.values())
    if own := weights.keys() & OWN_ENCODERS:
        (sound_encoder,) = own
        joint = own_space(sound_encoder, ClipTowers.from_folder(clip.parent))
    else:
        joint = PaperJointSpace.from_folders(clip.parent, sound.parent)
        sound_encoder = joint.sound_name
    if flow == "raft":
        ready_weights("raft_large")  # raises an error that says how to get them
    elif name in LAPTOP_PACKS:
        flow = "dis"
    return Encoders(
        name,
        None,
        joint.to(device),
        load_flow(flow, models_folder(), device),
        perceptual_folder=models_folder() / "lpips",
        weights=weights,
        sound_encoder=sound_encoder,
        own_listener=embedded_tagger() if name == SMALL_PACK else None,
        is_described=name in LAPTOP_PACKS,
    )


def load_flow(name: str, folder: Path, device: torch.device | str) -> FlowEstimator:
    """Load RAFT if its weights exist, otherwise OpenCV's DIS."""
    for variant in ("large", "small"):
        path = folder / "flow" / f"raft_{variant}.safetensors"
        if name != "dis" and path.exists():
            return RAFTFlow.from_file(path, variant, _RAFT_ITERATIONS).to(device)
    if name == "raft":
        raise ModelError(
            "there are no RAFT weights at {file}; put them there, or set compute.flow=dis",
            file=folder / "flow" / "raft_large.safetensors",
        )
    return DISFlow()
