"""A model pack: a denoiser, a joint space and other models that belong together."""

from collections.abc import Mapping
from dataclasses import dataclass, field
from functools import cached_property
from importlib import resources
from pathlib import Path
from typing import TypeGuard

from safetensors.torch import load_file

from soundini.diffusion.denoiser import UNetDenoiser
from soundini.diffusion.secondary import SecondaryDenoiser
from soundini.errors import ModelError, Option
from soundini.files import file_hash, is_of_system
from soundini.flow.protocol import FlowEstimator
from soundini.joint.paper import ClipTowers
from soundini.joint.protocol import EmbedsText, JointSpace
from soundini.state_files import read_state
from soundini.surfaces.looks import Looks
from soundini.surfaces.prior import MaterialDecoder
from soundini.weights.importing import converted_file

WEIGHT_SUFFIXES = (".safetensors",)
CLIP = "clip_vit_b32"
"""Name of the CLIP weights that texts need."""
JOINT = "joint"
"""Subfolder of a pack with its joint space."""
VQGAN_FOLDER = "vqgan"
"""Subfolder of a pack with its VQGAN, which only a baseline uses."""


def embedded_folder() -> Path:
    """Return the folder of the embedded pack."""
    return Path(str(resources.files("soundini.packs") / "embedded"))


def joint_folder(folder: Path) -> Path:
    """Return the folder of a pack's joint space, or the embedded one."""
    return folder / JOINT if (folder / JOINT).is_dir() else embedded_folder() / JOINT


def clip_file() -> Path:
    """Return the weights of the CLIP for texts, or raise a :class:`ModelError` if they are not installed."""
    path = converted_file(CLIP)
    if not path.is_file():
        raise ModelError(
            "{option} needs CLIP, which is not installed; run: soundini weights fetch clip_vit_b32",
            option=Option("guidance.text"),
        )
    return path


@dataclass(frozen=True)
class Encoders:
    """A pack without its prior: the joint space of images and sounds, and optical flow.

    This is enough for measuring.

    Args:
        name: name of the pack.
        folder: its folder, or None for a pack made in memory or from several folders.
        joint: the joint space.
        flow: the estimator of optical flow.
        perceptual_folder: folder that may contain LPIPS weights, or None.
        weights: its weight files by name, or None for those in ``folder``.
        sound_encoder: name of the sound encoder if the pack has several, otherwise empty.
        hashed: cache of :meth:`hash_of`, by path.
    """

    name: str
    folder: Path | None
    joint: JointSpace
    flow: FlowEstimator
    perceptual_folder: Path | None = None
    weights: Mapping[str, Path] | None = None
    sound_encoder: str = ""
    hashed: dict[Path, str] = field(default_factory=dict, repr=False, compare=False)

    def weight_files(self) -> dict[str, Path]:
        """Return the weight files by name, without those for baselines."""
        if self.weights is not None:
            return dict(self.weights)
        if self.folder is None:
            return {}
        joint = joint_folder(self.folder)
        files = {path.relative_to(self.folder).as_posix(): path for path in self.folder.rglob("*")}
        files |= {path.relative_to(joint.parent).as_posix(): path for path in joint.rglob("*")}
        weights = {
            n: p
            for n, p in sorted(files.items())
            if p.suffix in WEIGHT_SUFFIXES and not is_of_system(p)
        }
        return {n: p for n, p in weights.items() if Path(n).parts[0] != VQGAN_FOLDER}

    @cached_property
    def clip(self) -> ClipTowers:
        """CLIP, for texts. It is on the CPU at first."""
        return ClipTowers(read_state(clip_file()))

    def is_shipped(self, name: str) -> bool:
        """Return whether a weight file comes with soundini. Other releases may have another one."""
        if self.folder is None:
            return False
        in_joint = Path(name).parts[0] == JOINT
        return embedded_folder() == (joint_folder(self.folder).parent if in_joint else self.folder)

    def weight_hashes(self) -> dict[str, str]:
        """Return the SHA-256 of every weight file by its name."""
        return {name: self.hash_of(path) for name, path in self.weight_files().items()}

    def hash_of(self, path: Path) -> str:
        """Return the SHA-256 of a weight file, which is read only once."""
        if path not in self.hashed:
            self.hashed[path] = file_hash(path)
        return self.hashed[path]


@dataclass(frozen=True)
class ModelPack(Encoders):
    """All models of an edit.

    Args:
        denoiser: the diffusion prior.
        secondary_file: weights of a small denoiser for gradients, or None.
        decoder: turns what the prior samples into materials, or None if it samples frames.
    """

    denoiser: UNetDenoiser = field(kw_only=True)
    secondary_file: Path | None = field(default=None, kw_only=True)
    decoder: MaterialDecoder | None = field(default=None, kw_only=True)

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
        return network.to(next(self.denoiser.parameters()).device)


def paints(pack: Encoders) -> TypeGuard[ModelPack]:
    """Return whether a pack samples materials, with which frames are painted."""
    return isinstance(pack, ModelPack) and pack.decoder is not None


def check_sound_encoder(name: str | Path, sound_encoder: str) -> None:
    """Refuse to choose a sound encoder if there is only one."""
    if sound_encoder != "auto":
        raise ModelError(
            "the models {models} have their own sound encoder; leave joint.sound_encoder=auto, "
            "or use {option}",
            models=name,
            option=Option("models", "paper-256"),
        )
