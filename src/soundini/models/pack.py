"""Describe a *pack*, the set of networks that the option ``models`` selects for an edit, without loading the networks.

This is enough for procedural effects, and needs no torch. ``packs/`` adds the loaded networks. A pack's *listener* is its sound
classifier, by default the one that ships with soundini (the *ear*).
"""

from collections.abc import Iterator
from dataclasses import dataclass, field
from pathlib import Path
from typing import TYPE_CHECKING, Self

from safetensors import SafetensorError, safe_open

from soundini.base.files import is_system_file
from soundini.errors import Message, ModelError
from soundini.models.config import EMBEDDED, embedded_folder
from soundini.models.ready import READY_PACK, TABLE
from soundini.models.store import OWN_SOUND_ENCODER, PACKS, SOUND_HEAD, UNETS, weights_hash
from soundini.sound.hearing.ear import embedded_ear
from soundini.sound.hearing.listener import Listener

if TYPE_CHECKING:
    import torch

WEIGHT_SUFFIXES = (".safetensors",)
JOINT = "joint"
"""Subfolder of a pack with its *joint space*: encoders that map sounds and images to comparable embeddings."""
VQGAN_FOLDER = "vqgan"
"""Subfolder of a pack with its VQGAN, which only a baseline uses."""
DEBUG_CLASSES = ("one", "two")
"""The sound classes of the pack ``debug``."""


@dataclass(frozen=True)
class Pack:
    """A pack whose networks are not loaded. It classifies sounds with the ear.

    Args:
        folder: None for a pack made in memory or from several folders.
        hashed: cache of :meth:`hash_of`, by path.
        own_listener: a sound classifier that overrides the pack's default, or None.
        is_described: whether a text description can replace the sound, and the region to edit is chosen automatically.
    """

    name: str
    folder: Path | None
    hashed: dict[Path, str] = field(default_factory=dict, repr=False, compare=False, kw_only=True)
    own_listener: Listener | None = field(default=None, kw_only=True)
    is_described: bool = field(default=False, kw_only=True)

    sound_encoder = ""

    @property
    def models(self) -> str:
        """The value of the option ``models`` that selects this pack."""
        return EMBEDDED if self.folder == embedded_folder() else str(self.folder or self.name)

    @property
    def listener(self) -> Listener | None:
        """The sound classifier, or None if the pack cannot classify sounds."""
        return self.own_listener or embedded_ear()

    @property
    def has_prior(self) -> bool:
        return False

    @property
    def samples_materials(self) -> bool:
        return False

    @property
    def reads_texts(self) -> bool:
        """Whether the pack has its own text encoder."""
        return False

    def with_sound_encoder(self, name: str) -> Self:
        """Return the pack switched to the named one of our two sound encoders, if it uses the other. CLIP is shared."""
        return self

    def weight_files(self) -> dict[str, Path]:
        """Return the weight files by name, without those for baselines."""
        if self.folder is None:
            return {}
        files = {path.relative_to(self.folder).as_posix(): path for path in self.folder.rglob("*")}
        weights = {
            n: p
            for n, p in sorted(files.items())
            if p.suffix in WEIGHT_SUFFIXES and not is_system_file(p)
        }
        return {n: p for n, p in weights.items() if Path(n).parts[0] != VQGAN_FOLDER}

    def substitutes(self) -> Iterator[Message]:
        """Yield a warning for each of the paper's networks that a full-size pack lacks, naming the fallback that is used."""
        files = self.weight_files() if self.name in UNETS else {}
        replaced = {
            ("sound encoder", "our classifier's phrases"): OWN_SOUND_ENCODER in files,
            ("sound encoder", "our small one"): SOUND_HEAD in files,
            ("RAFT", "OpenCV's DIS"): "raft_large" not in files,
            ("LPIPS", "EfficientNet"): not {"vgg16", "lpips_vgg_lins"} <= files.keys(),
        }
        for (network, substitute), is_replaced in replaced.items():
            if files and is_replaced:
                yield Message(
                    "{models} uses {substitute} in place of the paper's {network}; run: soundini weights fetch {pack}",
                    {
                        "models": self.name,
                        "network": network,
                        "substitute": substitute,
                        "pack": self.name,
                    },
                )

    def is_shipped(self, name: str) -> bool:
        """Return whether a weight file comes with soundini. Such a file may differ between releases."""
        return self.folder == embedded_folder()

    def weight_hashes(self) -> dict[str, str]:
        """Return the SHA-256 of every weight file by its name."""
        return {name: self.hash_of(path) for name, path in self.weight_files().items()}

    def hash_of(self, path: Path) -> str:
        """Return the SHA-256 of a weight file. The result is cached."""
        if path not in self.hashed:
            self.hashed[path] = weights_hash(path)
        return self.hashed[path]


@dataclass(frozen=True)
class ReadyPack(Pack):
    """The pack of pre-generated material textures, such as gold or ice. Their names are the only text that it understands."""

    name: str = READY_PACK
    folder: Path | None = None
    is_described: bool = field(default=True, kw_only=True)

    @property
    def reads_texts(self) -> bool:
        return True

    @property
    def device(self) -> torch.device:
        """The CPU, for compatibility with loaded packs. Only this property needs torch."""
        import torch

        return torch.device("cpu")

    def weight_files(self) -> dict[str, Path]:
        return {TABLE.name: TABLE}

    def is_shipped(self, name: str) -> bool:
        return True


def embedded_pack() -> Pack:
    return Pack(EMBEDDED, embedded_folder())


def find_pack(name: str | Path) -> Path:
    """Return the folder of a pack, given ``embedded`` or a path."""
    folder = embedded_folder() if str(name) == EMBEDDED else Path(name)
    if not folder.is_dir():
        raise ModelError(
            "there is no model pack {name!r}; use embedded, debug, paper-small, paper-cpu, paper-256, paper-512, "
            "paper-512-uncond, or the path of a pack's folder",
            name=str(name),
        )
    return folder


def sound_classes(name: str | Path) -> tuple[str, ...]:
    """List the sound classes of a pack's joint space. Packs without a joint space of their own have none."""
    if str(name) == "debug":
        return DEBUG_CLASSES
    if str(name) in PACKS or not (joint := find_pack(name) / JOINT).is_dir():
        return ()
    path = joint / "prototypes.safetensors"
    try:
        with safe_open(path, "np") as file:
            return tuple(sorted(file.keys()))
    except (OSError, SafetensorError) as error:
        raise ModelError(
            "cannot read {file}: {why}; fix it or reinstall the pack", file=path, why=error
        ) from None
