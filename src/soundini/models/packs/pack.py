"""A loaded *pack*: the set of networks that diffusion sampling needs for an edit.

The *joint space* embeds images and sounds so that they can be compared, usually by CLIP. The *prior* is the diffusion model.
"""

from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from functools import cached_property, lru_cache
from pathlib import Path
from typing import Any, Protocol, Self, cast

import torch

from soundini.errors import ModelError, Option
from soundini.method.encoder import EmbedsImages
from soundini.method.flow import FlowEstimator
from soundini.method.prior import Prior
from soundini.models.config import SLIM_FILE
from soundini.models.joint.head import builtin_space
from soundini.models.joint.listener import JointListener
from soundini.models.joint.looks import Looks
from soundini.models.joint.paper import ClipSpace, ClipTowers
from soundini.models.joint.phrases import PhraseSpace
from soundini.models.joint.protocol import EmbedsText, JointSpace, NamesSounds
from soundini.models.pack import Pack
from soundini.models.priors.denoiser import precision_of
from soundini.models.priors.slim import SlimDenoiser
from soundini.models.state_files import read_state
from soundini.models.store import CLIP, OWN_ENCODERS, converted_file, models_folder
from soundini.sound.hearing.ear import embedded_ear
from soundini.sound.hearing.listener import Listener


class TextureDecoder(Protocol):
    """Decodes latents of a fixed ``size`` into texture tiles."""

    @property
    def size(self) -> tuple[int, int]: ...

    def __call__(self, latents: torch.Tensor) -> torch.Tensor: ...


@dataclass(frozen=True)
class Encoders(Pack):
    """A pack without its prior: the joint space of images and sounds, and optical flow.

    This is enough for computing metrics.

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
        if isinstance(self.joint, PhraseSpace):
            return embedded_ear()
        return JointListener(self.joint) if isinstance(self.joint, NamesSounds) else None

    @property
    def reads_texts(self) -> bool:
        return isinstance(self.joint, EmbedsText)

    @property
    def text_space(self) -> EmbedsText:
        """The embedding space in which texts are compared with images: the pack's own, or else CLIP's."""
        return self.joint if isinstance(self.joint, EmbedsText) else load_clip(clip_file())

    def with_sound_encoder(self, name: str) -> Self:
        joint = self.joint
        if {name, self.sound_encoder} != {*OWN_ENCODERS} or not isinstance(joint, PhraseSpace):
            return self
        if name not in self._variants:
            weights = self.weight_files() | {name: converted_file(name)}
            weights.pop(self.sound_encoder, None)
            self._variants[name] = replace(
                self, joint=builtin_space(name, joint.clip), sound_encoder=name, weights=weights
            )
        return self._variants[name]

    @cached_property
    def _variants(self) -> dict[str, Self]:
        return {}

    def weight_files(self) -> dict[str, Path]:
        return super().weight_files() if self.weights is None else dict(self.weights)

    def is_shipped(self, name: str) -> bool:
        is_encoder = name in OWN_ENCODERS and not converted_file(name).is_relative_to(
            models_folder()
        )
        return name == SLIM_FILE or is_encoder


@dataclass(frozen=True)
class ModelPack(Encoders):
    """All models of an edit.

    Args:
        denoiser: the diffusion prior.
        decoder: decodes the prior's samples into material textures, or None if the prior samples frames.
        has_objects: whether some networks were passed in as Python objects, so that no weight file identifies them.
        advice: the settings that a third-party prior overrides, or None for the pack's own prior.
    """

    denoiser: Prior = field(kw_only=True)
    decoder: TextureDecoder | None = field(default=None, kw_only=True)
    has_objects: bool = field(default=False, kw_only=True)
    advice: Mapping[str, Any] | None = field(default=None, kw_only=True)

    @property
    def has_looks(self) -> bool:
        """Whether the joint space is CLIP's, which :attr:`looks` requires."""
        return isinstance(self.joint, ClipSpace)

    @property
    def is_slim(self) -> bool:
        return isinstance(self.denoiser, SlimDenoiser)

    @property
    def rounds_guidance(self) -> bool:
        """Whether guidance runs CLIP in bfloat16, like the prior. On a CPU, CLIP in float32 would take most of each step."""
        use_bf16 = self.device.type == "cpu" and precision_of(self.denoiser) == torch.bfloat16
        return use_bf16 and self.has_looks and not self.has_objects

    @property
    def image_encoder(self) -> EmbedsImages:
        """The image encoder for guidance (the paper's f_v), in bfloat16 if :attr:`rounds_guidance`."""
        return cast(ClipSpace, self.joint).clip.rounded if self.rounds_guidance else self.joint

    @cached_property
    def looks(self) -> Looks:
        """Turns embeddings into guidance targets, and classifies them by kind of material, such as flames."""
        assert isinstance(self.joint, EmbedsText)
        return Looks(self.joint)

    @property
    def has_prior(self) -> bool:
        return True

    @property
    def samples_materials(self) -> bool:
        return self.decoder is not None

    @property
    def device(self) -> torch.device:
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


@lru_cache(maxsize=1)
def load_clip(file: Path) -> ClipTowers:
    """Load CLIP on the CPU, for packs without a text encoder."""
    return ClipTowers(read_state(file))


def clip_file() -> Path:
    """Return the path of CLIP's weights for text guidance, or raise a :class:`ModelError` if they are not installed."""
    path = converted_file(CLIP)
    if not path.is_file():
        raise ModelError(
            "{option} needs CLIP, which is not installed; run: soundini weights fetch clip_vit_b32",
            option=Option("guidance.text"),
        )
    return path
