"""Load a *pack*, the set of networks for an edit, and let a Python caller substitute its own prior or encoder."""

from dataclasses import replace
from pathlib import Path
from typing import cast

import torch
from torch import nn

from soundini.errors import ModelError
from soundini.method.prior import Prior
from soundini.models.flow.dis import DISFlow
from soundini.models.joint.protocol import JointSpace
from soundini.models.pack import ReadyPack
from soundini.models.packs.networks import add_prior, load_encoders
from soundini.models.packs.pack import Encoders, ModelPack, check_sound_encoder
from soundini.models.ready import READY_PACK
from soundini.models.store import LIGHT_PACK, SMALL_PACK
from soundini.sampling.textures.prior import MaterialDecoder, light_denoiser
from soundini.sound.hearing.ear import embedded_ear


def load_pack(
    name: str | Path = SMALL_PACK,
    *,
    device: torch.device | str = "cpu",
    dtype: torch.dtype | None = None,
    flow: str = "auto",
    sound_encoder: str = "auto",
) -> ModelPack:
    """Load a model pack.

    A folder may also contain just an unconditional pixel model in diffusers format (``unet/`` and ``scheduler/``, or
    ``config.json`` next to the weights). It gets CLIP and our sound encoder.

    Without RAFT weights, DIS computes the flow. Without LPIPS weights, the ImageNet network compares backgrounds.

    Args:
        name: ``debug``, ``materials``, ``paper-small``, ``paper-cpu``, ``paper-256``, ``paper-512``,
            ``paper-512-uncond``, or a folder.
        dtype: arithmetic of the denoiser: None for float32, otherwise the type for autocast. On a GPU, the weights of the
            paper's packs are stored in this type.
        flow: ``auto``, ``dis`` or ``raft``.
        sound_encoder: the sound encoder of one of the paper's packs; ``auto`` for the first that is installed.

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


def with_prior_object(pack: ModelPack, prior: object) -> ModelPack:
    """Return a pack with the caller's own prior. Raise a :class:`ModelError` if the object is not a ``Prior``."""
    if not isinstance(prior, Prior):
        raise ModelError("the prior must be a name, a folder, or of a subclass of soundini.Prior")
    prior = prior.to(pack.device).eval()
    return replace(pack, name=type(prior).__name__, denoiser=prior, decoder=None, has_objects=True)


def encoders_around(encoder: object, device: torch.device) -> Encoders:
    """Return the encoders of ``paper-small`` with the caller's own image and sound encoder in place of CLIP.

    Raises:
        ModelError: the encoder does not implement ``JointSpace``.
    """
    joint = _checked_joint(encoder, device)
    listening = {"own_listener": embedded_ear(), "is_described": True}
    return Encoders(SMALL_PACK, None, joint, DISFlow(), weights={}, **listening)


def with_encoder_object(pack: ModelPack, encoder: object) -> ModelPack:
    """Return a pack with the caller's own encoder. Raise a :class:`ModelError` if it does not implement ``JointSpace``."""
    return replace(
        pack,
        joint=_checked_joint(encoder, pack.device),
        sound_encoder=type(encoder).__name__,
        own_listener=pack.listener,
        has_objects=True,
    )


def _checked_joint(encoder: object, device: torch.device) -> JointSpace:
    if not isinstance(encoder, JointSpace):
        raise ModelError(
            "the encoder must have dim, image_size, sample_rate, window_seconds, embed_images and embed_sound"
        )
    if isinstance(encoder, nn.Module):
        encoder.to(device).eval()
    return encoder
