"""Read checkpoints of any format without running their code, and write safetensors files."""

import io
import math
import pickle
import zipfile
from collections import OrderedDict
from collections.abc import Callable, Iterator, Mapping
from pathlib import Path
from typing import Any

import torch
from safetensors import SafetensorError, safe_open
from safetensors.torch import save_file
from torch import Tensor

from soundini.base.files import PartialFile, make_folder_of, writing
from soundini.base.seeds import stable_seed
from soundini.errors import ModelError
from soundini.models.state_files import first_line, named_tensors, read_stored

SUFFIXES = (".safetensors", ".pt", ".pth", ".ckpt", ".bin")
NOTE = "soundini"
"""Key of soundini's note in the metadata of a safetensors file."""

_WRAPPERS = ("state_dict", "model_state_dict", "model")
_VIPANT_AUDIO = 1
"""Index of the audio tower in VIP-ANT's tuple of state dicts."""
Shape = tuple[int, ...]
Layout = Mapping[str, Shape]


def read_checkpoint(path: Path) -> dict[str, Tensor]:
    """Read a checkpoint onto the CPU.

    The file is a TorchScript archive, or any file for :func:`read_stored`. If its weights are nested under
    ``state_dict`` or ``model``, they are extracted. From VIP-ANT's file, only the audio tower is read.
    """
    if path.suffix != ".safetensors" and path.is_file() and is_torchscript(path):
        return read_torchscript(path)
    stored = read_stored(path)
    for name in _WRAPPERS:
        if not isinstance(stored, dict):
            break
        inner = stored.get(name)
        if isinstance(inner, tuple) and len(inner) > _VIPANT_AUDIO:
            inner = inner[_VIPANT_AUDIO]
        if isinstance(inner, dict):
            stored = inner
    return named_tensors(stored, path)


def read_note(path: Path) -> str:
    """Read soundini's note in a file, such as "random weights, seed 0", or return an empty text."""
    if path.suffix != ".safetensors":
        return ""
    try:
        with safe_open(path, "pt") as file:
            return (file.metadata() or {}).get(NOTE, "")
    except (SafetensorError, OSError) as error:
        raise ModelError("{file} cannot be read as weights: fetch it again", file=path) from error


def layout_of(state: Mapping[str, Tensor]) -> dict[str, Shape]:
    return {key: tuple(value.shape) for key, value in state.items()}


def strip_prefix(state: Mapping[str, Tensor]) -> dict[str, Tensor]:
    """Remove the prefix ``module.`` of a saved ``DataParallel``."""
    if state and all(key.startswith("module.") for key in state):
        return {key.removeprefix("module."): value for key, value in state.items()}
    return dict(state)


_INTEGER_TENSORS = ("num_batches_tracked", "relative_position_index")


def write_safetensors(path: Path, state: Mapping[str, Tensor], notes: Mapping[str, str]) -> Path:
    """Write a safetensors file atomically."""
    make_folder_of(path)
    with PartialFile(path) as target:
        with writing(path):
            tensors = {key: value.detach().contiguous() for key, value in state.items()}
            save_file(tensors, target.partial, dict(notes))
        target.commit()
    return path


def random_tensors(layout: Layout, seed: int = 0) -> Iterator[tuple[str, Tensor]]:
    """Draw random tensors, which depend on the seed and their keys.

    Matrices and kernels have a variance of 1 / fan-in, so that activations keep their magnitude. Norms are close to the identity,
    and biases close to 0.
    """
    for key, shape in layout.items():
        if key.endswith(_INTEGER_TENSORS):
            yield key, torch.zeros(shape, dtype=torch.int64)
        else:
            yield key, _draw(key, tuple(shape), seed)


def write_random(path: Path, layout: Layout, seed: int = 0) -> Path:
    note = {NOTE: f"random weights, seed {seed}"}
    return write_safetensors(path, dict(random_tensors(layout, seed)), note)


def _draw(key: str, shape: Shape, seed: int) -> Tensor:
    generator = torch.Generator().manual_seed(stable_seed(seed, *key.encode()))
    noise = torch.randn(shape, generator=generator)
    last = key.rsplit(".", 1)[-1]
    if not shape or last == "running_var":
        return noise.abs() * 0.1 + 1.0
    if key.endswith(".model.1.weight"):  # channel weights of LPIPS, which are never negative
        return noise.abs() / shape[1]
    if last == "attn_mask":
        return torch.zeros(shape)
    if last == "weight" and len(shape) == 1:
        return 1.0 + 0.1 * noise
    if len(shape) == 1:
        return 0.1 * noise
    return noise / math.sqrt(max(math.prod(shape[1:]), 1))


_STORAGE_DTYPES = {
    "FloatStorage": torch.float32,
    "HalfStorage": torch.float16,
    "BFloat16Storage": torch.bfloat16,
    "DoubleStorage": torch.float64,
    "LongStorage": torch.int64,
    "IntStorage": torch.int32,
    "BoolStorage": torch.bool,
}
_MAX_DEPTH = 64


def is_torchscript(path: Path) -> bool:
    try:
        with zipfile.ZipFile(path) as archive:
            return any(name.endswith("/constants.pkl") for name in archive.namelist())
    except OSError, ValueError, zipfile.BadZipFile, NotImplementedError:
        return False  # for a damaged archive, reading raises an error later


def read_torchscript(path: Path) -> dict[str, Tensor]:
    """Read the tensors of a TorchScript archive onto the CPU.

    Its code is not run. OpenAI publishes CLIP as TorchScript: a zip file with code, raw tensors, and a pickle with the names of
    the tensors. ``torch.jit.load`` compiles the code and may run it. This function only reads the pickle, and only accepts
    tensors, containers and inert objects. The pickle does not distinguish parameters, buffers and other tensor attributes, so all
    are returned, by their dotted names.
    """
    try:
        with zipfile.ZipFile(path) as archive:
            names = [n for n in archive.namelist() if n.endswith("/data.pkl")]
            if len(names) != 1:
                raise pickle.UnpicklingError("it has no data.pkl")
            root = names[0].removesuffix("data.pkl")
            module = _Unpickler(archive, root).load()
            state: dict[str, Tensor] = {}
            _collect(module, "", state, 0)
            return state
    except ModelError:
        raise
    except Exception as error:  # a hostile pickle can raise anything
        raise ModelError(
            "{file} was not read ({why}), and none of its code was run: get the file from its "
            "official address",
            file=path,
            why=first_line(error),
        ) from error


class _Module:
    """An inert object of the archive, which only has attributes."""

    def __setstate__(self, state: Any) -> None:
        if not isinstance(state, dict):
            raise pickle.UnpicklingError("an object's state is not a dictionary")
        self.attributes = state


class _Unpickler(pickle.Unpickler):
    """Builds only tensors, containers and :class:`_Module`."""

    def __init__(self, archive: zipfile.ZipFile, root: str) -> None:
        super().__init__(io.BytesIO(archive.read(f"{root}data.pkl")))
        self._archive = archive
        self._root = root
        self._storages: dict[str, Tensor] = {}

    def find_class(self, module_name: str, global_name: str, /) -> Any:
        if module_name == "__torch__" or module_name.startswith("__torch__."):
            # a new class each time, so that a pickle that changes the class affects nothing else
            return type("_Module", (_Module,), {})
        if module_name == "torch" and global_name in _STORAGE_DTYPES:
            return global_name
        if (module_name, global_name) == ("torch._utils", "_rebuild_tensor_v2"):
            return _harmless(_rebuild)
        if (module_name, global_name) == ("collections", "OrderedDict"):
            return OrderedDict
        if module_name == "torch.jit._pickle":
            return _harmless(lambda value, *_: value)
        raise pickle.UnpicklingError(f"it asks for {module_name}.{global_name}")

    def persistent_load(self, pid: Any, /) -> Tensor:
        _, kind, key, _, count = pid
        if key not in self._storages:
            info = self._archive.getinfo(f"{self._root}data/{int(key)}")
            dtype = _STORAGE_DTYPES[kind]
            # torch stores tensors uncompressed; with compression, a small file could expand to a huge one
            if info.compress_type != zipfile.ZIP_STORED or info.file_size != count * dtype.itemsize:
                raise pickle.UnpicklingError(f"tensor data {key} has the wrong size")
            data = bytearray(self._archive.read(info))
            self._storages[key] = torch.frombuffer(data, dtype=dtype) if count else torch.empty(0)
        return self._storages[key]


def _harmless(function: Callable[..., Any]) -> Callable[..., Any]:
    """Wrap a function, to protect its attributes from a pickle."""
    return lambda *arguments: function(*arguments)


def _rebuild(
    storage: Tensor, offset: int, size: tuple[int, ...], stride: tuple[int, ...], *_: Any
) -> Tensor:
    end = offset + sum((n - 1) * s for n, s in zip(size, stride, strict=True)) + 1
    if min((offset, *size, *stride)) < 0 or (0 not in size and end > len(storage)):
        raise pickle.UnpicklingError("a tensor reaches beyond its data")
    return storage.as_strided(size, stride, offset)


def _collect(module: Any, prefix: str, state: dict[str, Tensor], depth: int) -> None:
    if depth > _MAX_DEPTH:
        raise pickle.UnpicklingError("its modules are nested without end")
    for name, value in getattr(module, "attributes", {}).items():
        if isinstance(value, Tensor):
            state[f"{prefix}{name}"] = value
        elif isinstance(value, _Module):
            _collect(value, f"{prefix}{name}.", state, depth + 1)
