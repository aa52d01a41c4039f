"""Load the models of an edit: a pack by its name, with a user's own prior or encoder."""

from dataclasses import fields, replace
from pathlib import Path
from typing import cast

import torch
from torch import nn

from soundini.errors import ModelError
from soundini.models.config import embedded_folder, read_config
from soundini.models.hub import PRIORS, STABLE_DIFFUSION, architecture_of, find_model, weights_in
from soundini.models.pack import ReadyPack
from soundini.models.ready import READY_PACK
from soundini.models.store import LIGHT_PACK
from soundini.paper.diffusion.prior import Prior
from soundini.paper.joint.protocol import JointSpace
from soundini.paper.packs.networks import add_prior, load_encoders
from soundini.paper.packs.pack import Encoders, ModelPack, check_sound_encoder
from soundini.paper.packs.priors import load_denoiser
from soundini.sampling.textures.prior import MaterialDecoder, light_denoiser


def load_pack(
    name: str | Path = "embedded",
    *,
    device: torch.device | str = "cpu",
    dtype: torch.dtype | None = None,
    flow: str = "auto",
    sound_encoder: str = "auto",
) -> ModelPack:
    """Load a model pack.

    A folder may also contain just an unconditional pixel model in diffusers format (``unet/`` and ``scheduler/``, or
    ``config.json`` next to the weights). It is used with the embedded joint space.

    Without RAFT weights, DIS computes the flow. Without LPIPS weights, the ImageNet network compares backgrounds.

    Args:
        name: ``embedded``, ``debug``, ``materials``, ``paper-small``, ``paper-cpu``, ``paper-256``, ``paper-512``,
            ``paper-512-uncond``, or a folder.
        dtype: arithmetic of the denoiser: None for float32, otherwise the type for autocast. On a GPU, the weights of the
            paper's packs are stored in this type.
        flow: ``auto``, ``dis`` or ``raft``.
        sound_encoder: the sound encoder of a pack of the paper; ``auto`` for the first that was imported.

    Raises:
        ModelError: the pack is missing or damaged, or has no such sound encoder.
    """
    if str(name) == READY_PACK:
        check_sound_encoder(name, sound_encoder)
        return cast("ModelPack", ReadyPack())  # it has no network
    encoders = load_encoders(name, device=device, flow=flow, sound_encoder=sound_encoder)
    if str(name) == LIGHT_PACK:
        denoiser = light_denoiser().to(device)
        return ModelPack(**vars(encoders), denoiser=denoiser, decoder=MaterialDecoder())
    return add_prior(encoders, name, device, dtype)


def with_own_prior(
    encoders: Encoders, name: str, device: torch.device, dtype: torch.dtype | None
) -> ModelPack:
    """Join encoders and somebody else's prior, after which the pack is named.

    Args:
        name: a folder, or a model that was downloaded from the Hub.
    """
    folder = find_model(name, PRIORS)
    if architecture_of(folder) in STABLE_DIFFUSION:
        from soundini.paper.packs.stable import load_stable_diffusion

        prior, files = load_stable_diffusion(folder, dtype or torch.float32, device)
    else:
        prior = load_denoiser(folder, read_config(folder), dtype, device)
        files = {file.name: file for file in (*weights_in(folder), *weights_in(folder / "unet"))}
    weights = encoders.weight_files() | {f"prior/{key}": file for key, file in files.items()}
    parts = {field.name: getattr(encoders, field.name) for field in fields(Encoders)}
    return ModelPack(**parts | {"name": name, "weights": weights}, denoiser=prior)


def with_objects(pack: ModelPack, prior: object, encoder: object) -> ModelPack:
    """Put a program's own prior and encoder into a pack, where they are not None.

    Raises:
        ModelError: one of them lacks what sampling needs.
    """
    device = pack.device
    if prior is not None:
        if not isinstance(prior, Prior):
            raise ModelError(
                "the prior must be a name, a folder, or of a subclass of soundini.Prior"
            )
        prior = prior.to(device).eval()
        pack = replace(pack, name=type(prior).__name__, denoiser=prior, decoder=None)
    if encoder is not None:
        if not isinstance(encoder, JointSpace):
            raise ModelError(
                "the encoder must have dim, image_size, sample_rate, window_seconds, embed_images and embed_sound"
            )
        if isinstance(encoder, nn.Module):
            encoder.to(device).eval()
        pack = replace(
            pack,
            joint=encoder,
            sound_encoder=type(encoder).__name__,
            own_listener=pack.listener,
            is_described=pack.is_described or pack.folder == embedded_folder(),
        )
    return replace(pack, has_objects=True)
