"""A model pack: a prior and an encoder, with optical flow."""

from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from functools import cached_property
from pathlib import Path
from typing import Protocol, Self, cast

import torch
from safetensors.torch import load_file

from soundini.errors import ModelError, Option
from soundini.hearing.ear import embedded_ear
from soundini.hearing.listener import Listener
from soundini.models.config import SLIM_FILE, embedded_folder
from soundini.models.pack import Pack
from soundini.models.store import CLIP, OWN_ENCODERS, SMALL_PACK, converted_file, models_folder
from soundini.paper.diffusion.denoiser import precision_of
from soundini.paper.diffusion.prior import Prior
from soundini.paper.diffusion.secondary import SecondaryDenoiser
from soundini.paper.diffusion.slim import SlimDenoiser
from soundini.paper.flow.protocol import FlowEstimator
from soundini.paper.joint.head import own_space
from soundini.paper.joint.listener import JointListener
from soundini.paper.joint.looks import Looks
from soundini.paper.joint.paper import ClipSpace, ClipTowers
from soundini.paper.joint.phrases import PhraseSpace
from soundini.paper.joint.protocol import EmbedsImages, EmbedsText, JointSpace, NamesSounds
from soundini.paper.packs.priors import PRIOR_FILES, SmallPriors, with_prior_files
from soundini.paper.state_files import read_state


class TextureDecoder(Protocol):
    """Turns latents of some size into tiles."""

    @property
    def size(self) -> tuple[int, int]: ...

    def __call__(self, latents: torch.Tensor) -> torch.Tensor: ...


@dataclass(frozen=True)
class Encoders(Pack):
    """A pack without its prior: the joint space of images and sounds, and optical flow.

    This is enough for measuring.

    Args:
        perceptual_folder: folder that may contain LPIPS weights, or None.
        weights: its weight files by name, or None for those in ``folder``.
        sound_encoder: name of the sound encoder if the pack has several, otherwise empty.
    """

    joint: JointSpace
    flow: FlowEstimator
    perceptual_folder: Path | None = None
    weights: Mapping[str, Path] | None = None
    sound_encoder: str = ""

    @cached_property
    def listener(self) -> Listener | None:  # pyright: ignore[reportIncompatibleMethodOverride]
        if self.own_listener is not None:
            return self.own_listener
        if getattr(self.joint, "is_tagged", False) or isinstance(self.joint, PhraseSpace):
            return embedded_ear()
        return JointListener(self.joint) if isinstance(self.joint, NamesSounds) else None

    @property
    def reads_texts(self) -> bool:
        return isinstance(self.joint, EmbedsText)

    @cached_property
    def clip(self) -> EmbedsText:
        """The space of texts and pictures: CLIP, which is on the CPU at first.

        Raises:
            ModelError: it is not installed.
        """
        return ClipTowers(read_state(clip_file()))

    @property
    def text_space(self) -> EmbedsText:
        """The space in which texts are compared with pictures: the pack's own, or :attr:`clip`."""
        return self.joint if isinstance(self.joint, EmbedsText) else self.clip

    def with_sound_encoder(self, name: str) -> Self:
        joint = self.joint
        if {name, self.sound_encoder} != {*OWN_ENCODERS} or not isinstance(joint, PhraseSpace):
            return self
        if name not in self._variants:
            weights = self.weight_files() | {name: converted_file(name)}
            weights.pop(self.sound_encoder, None)
            self._variants[name] = replace(
                self, joint=own_space(name, joint.clip), sound_encoder=name, weights=weights
            )
        return self._variants[name]

    @cached_property
    def _variants(self) -> dict[str, Self]:
        return {}

    def weight_files(self) -> dict[str, Path]:
        return super().weight_files() if self.weights is None else dict(self.weights)

    def is_shipped(self, name: str) -> bool:
        is_prior = self.weight_files().get(name) == embedded_folder() / name
        is_prior |= self.name == SMALL_PACK and name in (*PRIOR_FILES, SLIM_FILE)
        is_encoder = name in OWN_ENCODERS and not converted_file(name).is_relative_to(
            models_folder()
        )
        return is_prior or is_encoder or super().is_shipped(name)


@dataclass(frozen=True)
class ModelPack(Encoders):
    """All models of an edit.

    Args:
        denoiser: the diffusion prior.
        secondary_file: weights of a small denoiser for gradients, or None.
        decoder: turns what the prior samples into materials, or None if it samples frames.
        has_objects: whether a program has put in networks that no weight file describes.
        priors: both priors of ``paper-small``, of which ``denoiser`` is one.
    """

    denoiser: Prior = field(kw_only=True)
    secondary_file: Path | None = field(default=None, kw_only=True)
    decoder: TextureDecoder | None = field(default=None, kw_only=True)
    has_objects: bool = field(default=False, kw_only=True)
    priors: SmallPriors | None = field(default=None, kw_only=True)

    def with_prior_for(self, *, pipeline: bool) -> Self:
        if self.priors is None or self.denoiser not in self.priors:
            return self
        prior = self.priors.load(pipeline, self.device, precision_of(self.denoiser))
        weights = with_prior_files(self.weight_files(), pipeline)
        return self if prior is self.denoiser else replace(self, denoiser=prior, weights=weights)

    @property
    def has_looks(self) -> bool:
        """Whether its encoder is CLIP, for whose space :attr:`looks` is made."""
        return isinstance(self.joint, ClipSpace)

    @property
    def is_slim(self) -> bool:
        return isinstance(self.denoiser, SlimDenoiser)

    @property
    def rounds_guidance(self) -> bool:
        """Whether CLIP computes in bfloat16, as the prior does. On a CPU, it would take most of a step otherwise."""
        is_rounded = self.device.type == "cpu" and precision_of(self.denoiser) == torch.bfloat16
        return is_rounded and self.has_looks and not self.has_objects

    @property
    def image_encoder(self) -> EmbedsImages:
        """f_v, as guidance runs it."""
        return cast(ClipSpace, self.joint).clip.rounded if self.rounds_guidance else self.joint

    @cached_property
    def looks(self) -> Looks:
        """The kinds of material, in the pack's joint space."""
        assert isinstance(self.joint, EmbedsText)
        return Looks(self.joint)

    @cached_property
    def secondary(self) -> SecondaryDenoiser:
        """The small denoiser for ``guidance.gradient=secondary``.

        It is loaded once.

        Raises:
            ModelError: the pack has none, or its file is damaged.
        """
        if self.secondary_file is None:
            raise ModelError(
                "guidance.gradient=secondary needs a small denoiser, and the models {models} have none; "
                "for paper-256 run: soundini weights fetch secondary, otherwise use exact or fast",
                models=self.name,
            )
        try:
            network = SecondaryDenoiser.from_state(load_file(self.secondary_file))
        except Exception as error:  # the parser can fail with any exception
            raise ModelError(
                "cannot read {file}; import its checkpoint again", file=self.secondary_file
            ) from error
        return network.to(self.device)

    @property
    def has_prior(self) -> bool:
        return True

    @property
    def samples_materials(self) -> bool:
        return self.decoder is not None

    @property
    def prior_hears(self) -> bool:
        """Whether the prior takes the embeddings of the joint space as its condition."""
        return self.denoiser.condition_dim == self.joint.dim

    @property
    def device(self) -> torch.device:
        """Where the denoiser is."""
        return self.denoiser.device


def check_sound_encoder(name: str | Path, sound_encoder: str) -> None:
    """Refuse to choose a sound encoder if there is only one."""
    if sound_encoder != "auto":
        raise ModelError(
            "the models {models} have their own sound encoder; leave joint.sound_encoder=auto, "
            "or use {option}",
            models=name,
            option=Option("models", "paper-256"),
        )


def clip_file() -> Path:
    """Return the weights of the CLIP for texts, or raise a :class:`ModelError` if they are not installed."""
    path = converted_file(CLIP)
    if not path.is_file():
        raise ModelError(
            "{option} needs CLIP, which is not installed; run: soundini weights fetch clip_vit_b32",
            option=Option("guidance.text"),
        )
    return path
