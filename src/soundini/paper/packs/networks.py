"""Load the networks of a pack: the embedded one, one of the paper's, or a folder."""

from dataclasses import replace
from pathlib import Path

import torch

from soundini.errors import ModelError
from soundini.hearing.ear import embedded_ear
from soundini.models.config import embedded_folder, read_config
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
from soundini.paper.flow.dis import DISFlow
from soundini.paper.flow.protocol import FlowEstimator
from soundini.paper.flow.raft import RAFTFlow
from soundini.paper.joint.head import own_space
from soundini.paper.joint.paper import ClipTowers, PaperJointSpace
from soundini.paper.packs.pack import Encoders, ModelPack, check_sound_encoder
from soundini.paper.packs.priors import SmallPriors, load_denoiser, with_prior_files

_RAFT_ITERATIONS = 20


def add_prior(
    encoders: Encoders,
    name: str | Path,
    device: torch.device | str,
    dtype: torch.dtype | None,
    *,
    for_pipeline: bool = False,
) -> ModelPack:
    """Load the U-Net of the pack whose encoders these are. Of the two of ``paper-small``, the other can follow later."""
    if isinstance(encoders, ModelPack):
        return encoders
    if str(name) == SMALL_PACK:
        encoders = replace(
            encoders, weights=with_prior_files(encoders.weight_files(), for_pipeline)
        )
        prior = (priors := SmallPriors()).load(for_pipeline, device, dtype)
        return ModelPack(**vars(encoders), denoiser=prior, priors=priors)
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
        # On a GPU, it has to be there when the free memory is measured.
        lazy = name == SMALL_PACK and torch.device(device).type == "cpu"
        joint = own_space(sound_encoder, ClipTowers.from_folder(clip.parent, lazy=lazy))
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
        own_listener=embedded_ear() if name == SMALL_PACK else None,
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
