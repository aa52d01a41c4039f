"""Read weight files without running code from them, load the weights into networks, and report failures as one-line errors."""

import io
import os
import pickle
import zipfile
from collections.abc import Iterable, Iterator, Mapping
from contextlib import contextmanager
from pathlib import Path
from textwrap import shorten
from typing import Any

import torch
from safetensors.torch import load_file
from torch import Tensor, nn
from torch.overrides import TorchFunctionMode

from soundini.errors import ModelError
from soundini.models.store import is_published

_MAX_NAMES_CHARS = 240
"""Maximum length of the list of weight names in an error message."""
_OLD_MAGIC = torch.serialization.MAGIC_NUMBER.to_bytes(10, "little")
"""The magic number at the start of a file in torch's legacy format."""
_TORCHSCRIPT_MARKER = "/constants.pkl"
"""The ZIP member that identifies a TorchScript archive."""

# Checkpoints also contain objects from their training, such as OmegaConf settings. They are read as empty classes with the same
# names, so that nothing of those packages is imported or run.
_REPLACED_CLASSES = (
    "pytorch_lightning.callbacks.model_checkpoint.ModelCheckpoint",
    "typing.Any",
    "collections.defaultdict",
    *(
        f"builtins.{kind}"
        for kind in ("bool", "bytes", "dict", "float", "int", "list", "str", "tuple")
    ),
    "omegaconf.dictconfig.DictConfig",
    "omegaconf.listconfig.ListConfig",
    "omegaconf.base.ContainerMetadata",
    "omegaconf.base.Metadata",
    *(
        f"omegaconf.nodes.{kind}Node"
        for kind in ("Any", "Boolean", "Bytes", "Enum", "Float", "Integer", "Path", "String")
    ),
)


class _Inert:
    """A class that accepts any arguments and items, and ignores them."""

    def __init__(self, *_: object) -> None:
        pass

    def __setitem__(self, *_: object) -> None:
        pass


def _load_with_inert(file: Path | io.BytesIO, classes: Iterable[str]) -> Any:
    """Unpickle only tensors and plain containers, and read the named classes as empty ones."""
    stand_ins = [
        (type(name.rpartition(".")[2], (_Inert,), {"__module__": name.rpartition(".")[0]}), name)
        for name in classes
    ]
    with torch.serialization.safe_globals(stand_ins):  # pyright: ignore
        return torch.load(file, "cpu", weights_only=True, mmap=isinstance(file, Path))


def read_state(path: Path) -> dict[str, Tensor]:
    """Read a state dict onto the CPU, see :func:`read_stored`. Refuse a file with anything but named tensors."""
    return named_tensors(read_stored(path), path)


def read_stored(path: Path) -> Any:
    """Read ``.safetensors``, a TorchScript archive, or the tensors and plain containers that ``torch.save`` wrote.

    The tensors are memory-mapped if possible.
    Torch's legacy format (before 1.6) needs unrestricted unpickling, so such a file must have a published hash.

    Raises:
        ModelError: the file is missing or damaged, or contains or could contain code, which is not run.
    """
    if not path.is_file():
        raise ModelError(
            "there is no weight file {file}; check the path or fetch the weights", file=path
        )
    check_permission(path)
    try:
        if path.suffix == ".safetensors":
            return load_file(path)
        if _has_old_format(path):
            return _read_published(path)
        with zipfile.ZipFile(path) as archive:
            if any(name.endswith(_TORCHSCRIPT_MARKER) for name in archive.namelist()):
                return _read_torchscript(archive)
        return _load_with_inert(path, _REPLACED_CLASSES)
    except ModelError:
        raise
    except pickle.UnpicklingError as error:
        # torch's own message would advise loading the file unsafely
        raise ModelError(
            "{file} is not a plain weight file: it is damaged, or carries code (none was run); get it "
            "from its official address",
            file=path,
        ) from error
    except Exception as error:  # a damaged file fails in the parser, in any way a parser can
        raise ModelError("{file} cannot be read as weights: fetch it again", file=path) from error


def check_permission(path: Path) -> None:
    """Refuse a weight file that this user may not read. safetensors would report it as missing."""
    if path.exists() and not os.access(path, os.R_OK):
        raise ModelError(
            "{file}: this user may not read it; ask its owner to run: chmod a+r {file:shell}",
            file=path,
        )


def _has_old_format(path: Path) -> bool:
    with path.open("rb") as file:
        return _OLD_MAGIC in file.read(32)


def _read_published(path: Path) -> Any:
    if not is_published(path):
        raise ModelError(
            "{file} has torch's format from before 1.6, which runs code when it is read, and has no published hash, "
            "so it was not read; fetch it again, or if you trust it, load it in torch and save it anew",
            file=path,
        )
    return torch.load(path, map_location="cpu", weights_only=False)


def _read_torchscript(archive: zipfile.ZipFile) -> dict[str, Tensor]:
    """Read the tensors of a TorchScript archive, in which OpenAI publishes CLIP. ``torch.jit.load`` would run its code.

    Without the marker, the archive is an ordinary checkpoint of nested objects. Compressed members hold only code, and are
    skipped, so that a small file cannot expand to a huge one.
    """
    checkpoint = io.BytesIO()
    with zipfile.ZipFile(checkpoint, "w") as copy:
        for member in archive.infolist():
            is_plain = member.compress_type == zipfile.ZIP_STORED
            if is_plain and not member.filename.endswith(_TORCHSCRIPT_MARKER):
                copy.writestr(member.filename, archive.read(member))
    checkpoint.seek(0)
    classes = torch.serialization.get_unsafe_globals_in_checkpoint(checkpoint)
    checkpoint.seek(0)
    modules = [name for name in classes if name.startswith(("__torch__.", "torch.jit._pickle."))]
    return dict(_tensors_in(_load_with_inert(checkpoint, modules)))


def _tensors_in(module: _Inert, prefix: str = "") -> Iterator[tuple[str, Tensor]]:
    for name, value in vars(module).items():
        if isinstance(value, Tensor):
            yield f"{prefix}{name}", value
        elif isinstance(value, _Inert):
            yield from _tensors_in(value, f"{prefix}{name}.")


def named_tensors(stored: Any, path: Path) -> dict[str, Tensor]:
    """Refuse the content of a file unless it is a state dict."""
    if not isinstance(stored, dict) or not all(isinstance(v, Tensor) for v in stored.values()):
        raise ModelError("{file} is not a state dict of tensors; save only the weights", file=path)
    return {str(key): value for key, value in stored.items()}


class _SkipInitialisers(TorchFunctionMode):
    """Makes the functions of ``torch.nn.init`` do nothing. Even on the meta device they are slow, because they import SymPy."""

    def __torch_function__(
        self, func: Any, types: Any, args: Any = (), kwargs: dict[str, Any] | None = None
    ) -> Any:
        kwargs = kwargs or {}
        if getattr(func, "__module__", "") == nn.init.__name__:
            return kwargs["tensor"]
        return func(*args, **kwargs)


@contextmanager
def without_weights() -> Iterator[None]:
    """Build networks on the meta device, which needs no memory and leaves the global random state unchanged."""
    with torch.device("meta"), _SkipInitialisers():
        yield


@contextmanager
def seeded(seed: int) -> Iterator[None]:
    """Seed torch's random numbers, such as those of initial weights, and restore the global state afterwards."""
    with torch.random.fork_rng(devices=[]):
        torch.manual_seed(seed)
        yield


def load_weights(network: nn.Module, state: Mapping[str, Tensor], what: str) -> None:
    """Load a state dict into a network, which may be on the meta device. Refuse mismatched names or shapes."""
    try:
        network.load_state_dict(state, assign=True)
    except RuntimeError as error:
        _, *differences = str(error).splitlines()
        raise ModelError(
            "these are not the weights of {what}: {names}; check which file it is",
            what=what,
            names=shorten(" ".join(differences), _MAX_NAMES_CHARS, placeholder=" ..."),
        ) from None


@contextmanager
def naming(path: Path) -> Iterator[None]:
    """Prefix the message of any ``ModelError`` in the ``with`` block with the file's path."""
    try:
        yield
    except ModelError as error:
        raise ModelError("{file}: {why}", file=path, why=error) from None


@contextmanager
def loading(what: str, folder: Path, remedy: str) -> Iterator[None]:
    """Turn errors while loading a folder into a ``ModelError``."""
    try:
        yield
    except Exception as error:
        if isinstance(error, ModelError) and error.message.values.get("folder") == folder:
            raise  # a nested loader has already named the folder
        raise ModelError(
            "cannot load {what} from {folder}: {why}; {remedy}",
            what=what,
            folder=folder,
            why=first_line(error),
            remedy=remedy,
        ) from error


def first_line(error: Exception) -> str:
    return (str(error) or type(error).__name__).splitlines()[0].rstrip(":")
