"""Load the networks of a *pack*, the set of models for an edit: one of the paper's named packs, or a user's folder.

The *encoders* (the joint space of images and sounds, and optical flow) are loaded first, because the metrics need only them.
The *prior*, which is the diffusion model, is then added: the pack's own, or a third-party model that the user chooses.
"""

from dataclasses import fields, replace
from pathlib import Path

import torch

from soundini.errors import ModelError, Option
from soundini.method.flow import FlowEstimator
from soundini.models.advice import advice
from soundini.models.config import EMBEDDED, SLIM_FILE, read_config, slim_folder
from soundini.models.flow.dis import DISFlow
from soundini.models.flow.raft import RAFTFlow
from soundini.models.hub import (
    PRIORS,
    STABLE_DIFFUSION,
    architecture_of,
    find_model,
    is_hub_name,
    weights_in,
)
from soundini.models.joint.head import builtin_space
from soundini.models.joint.paper import ClipTowers, PaperJointSpace
from soundini.models.pack import JOINT, Pack, find_pack
from soundini.models.packs.pack import Encoders, ModelPack, check_sound_encoder
from soundini.models.packs.priors import load_denoiser
from soundini.models.priors.adm import WEIGHTS_FILE
from soundini.models.ready import READY_PACK
from soundini.models.store import (
    LAPTOP_PACKS,
    OWN_ENCODERS,
    PACKS,
    SMALL_PACK,
    UNETS,
    models_folder,
    paper_weights,
    ready_weights,
)
from soundini.sound.hearing.ear import embedded_ear

_RAFT_ITERATIONS = 20  # as in the paper


def add_prior(
    encoders: Encoders, name: str | Path, device: torch.device | str, dtype: torch.dtype | None
) -> ModelPack:
    """Load a pack's own prior, and combine it with the pack's encoders."""
    if isinstance(encoders, ModelPack):
        return encoders
    if str(name) == SMALL_PACK:
        weights = encoders.weight_files() | {SLIM_FILE: slim_folder() / WEIGHTS_FILE}
        prior = load_denoiser(slim_folder(), {}, dtype, device)
        return ModelPack(**vars(replace(encoders, weights=weights)), denoiser=prior)
    if encoders.folder is None:
        unet, on_gpu = models_folder() / UNETS[encoders.name], torch.device(device).type == "cuda"
        prior = load_denoiser(unet, {}, dtype, device, half=on_gpu)
        return ModelPack(**vars(encoders), denoiser=prior)
    denoiser = load_denoiser(encoders.folder, read_config(encoders.folder), dtype, device)
    has_joint = (encoders.folder / JOINT).is_dir()
    if has_joint and denoiser.condition_dim not in (None, encoders.joint.dim):
        raise ModelError(
            "the prior in {folder} takes embeddings of {dim} numbers, and its joint space gives {sound_dim}; "
            "use a prior and a joint space that were trained together",
            folder=encoders.folder,
            dim=denoiser.condition_dim,
            sound_dim=encoders.joint.dim,
        )
    return ModelPack(**vars(encoders), denoiser=denoiser)


def is_prior(name: str | Path) -> bool:
    """Return whether a name refers to a model on the Hub or to a Stable Diffusion folder, rather than to a pack."""
    if not Path(name).is_dir():
        return is_hub_name(str(name))
    return (Path(name) / "vae").is_dir()


def with_user_prior(
    encoders: Encoders, name: str, device: torch.device, dtype: torch.dtype | None
) -> ModelPack:
    """Combine encoders with a third-party prior. The resulting pack takes the prior's name.

    Args:
        name: a folder, or a model that was downloaded from the Hub.
    """
    folder = find_model(name, PRIORS)
    if architecture_of(folder) in STABLE_DIFFUSION:
        from soundini.models.packs.stable import load_stable_diffusion

        prior, files = load_stable_diffusion(folder, dtype or torch.float32, device)
    else:
        prior = load_denoiser(folder, read_config(folder), dtype, device)
        files = {file.name: file for file in (*weights_in(folder), *weights_in(folder / "unet"))}
    weights = encoders.weight_files() | {f"prior/{key}": file for key, file in files.items()}
    parts = {field.name: getattr(encoders, field.name) for field in fields(Encoders)}
    return ModelPack(
        **parts | {"name": name, "weights": weights}, denoiser=prior, advice=advice(name)
    )


def load_encoders(
    name: str | Path = SMALL_PACK,
    *,
    device: torch.device | str = "cpu",
    flow: str = "auto",
    sound_encoder: str = "auto",
) -> Encoders:
    """Load a pack without its prior. See :func:`~soundini.sampling.packs.load_pack`."""
    if str(name) in PACKS:
        return _paper_encoders(str(name), device, flow, sound_encoder)
    if str(name) in (EMBEDDED, READY_PACK):
        raise ModelError(
            "the models {models} sample nothing; use {option}",
            models=name,
            option=Option("models", SMALL_PACK),
        )
    if str(name) == "debug":
        from soundini.models.packs.debug import debug_pack

        check_sound_encoder(name, sound_encoder)
        return debug_pack(device)
    folder = find_pack(name)
    overrides = {"name": read_config(folder)["name"], "folder": folder, "perceptual_folder": folder}
    if not (folder / JOINT).is_dir():
        clip = _paper_encoders(SMALL_PACK, device, "dis", sound_encoder)
        weights = clip.weight_files() | Pack("", folder).weight_files()
        return replace(clip, **overrides, flow=load_flow(flow, folder, device), weights=weights)
    from soundini.models.joint.embedded import EmbeddedJointSpace

    check_sound_encoder(name, sound_encoder)
    joint = EmbeddedJointSpace.from_folder(folder / JOINT).to(device)
    return Encoders(**overrides, joint=joint, flow=load_flow(flow, folder, device))


def _paper_encoders(
    name: str, device: torch.device | str, flow: str, sound_encoder: str
) -> Encoders:
    weights = paper_weights(name, sound=None if sound_encoder == "auto" else sound_encoder)
    clip, sound, *_ = (path for kind, path in weights.items() if kind not in UNETS.values())
    if builtin := weights.keys() & OWN_ENCODERS:
        (sound_encoder,) = builtin
        # On a GPU, CLIP must already be loaded when the free memory is measured.
        lazy = name == SMALL_PACK and torch.device(device).type == "cpu"
        joint = builtin_space(sound_encoder, ClipTowers.from_folder(clip.parent, lazy=lazy))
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
