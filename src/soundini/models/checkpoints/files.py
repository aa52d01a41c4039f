"""Read the weights in a training checkpoint, write safetensors files, and draw random weights for timing and tests."""

import math
from collections.abc import Iterator, Mapping
from contextlib import suppress
from pathlib import Path

import torch
from safetensors import SafetensorError, safe_open
from safetensors.torch import save_file
from torch import Tensor

from soundini.base.files import PartialFile, make_parent_folder, writing
from soundini.base.seeds import stable_seed
from soundini.errors import ModelError
from soundini.models.state_files import named_tensors, read_stored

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

    Weights that are nested under ``state_dict`` or ``model`` are extracted. From VIP-ANT's file, only the audio tower is read.
    """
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
    """Read soundini's note in a file, such as "random weights, seed 0", or return an empty string."""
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


def write_safetensors(
    path: Path, state: Mapping[str, Tensor], notes: Mapping[str, str] | None = None, token: str = ""
) -> Path:
    """Write tensors and metadata atomically, and create the folder. For ``token``, see :class:`PartialFile`."""
    make_parent_folder(path)
    with PartialFile(path, token) as target:
        with writing(path):
            tensors = {key: value.detach().contiguous() for key, value in state.items()}
            mode = target.partial.stat().st_mode
            save_file(tensors, target.partial, dict(notes) if notes else None)
            with suppress(PermissionError):  # some file systems have no modes
                target.partial.chmod(mode)  # safetensors makes the file anew, for its owner alone
        target.commit()
    return path


def random_tensors(layout: Layout, seed: int = 0) -> Iterator[tuple[str, Tensor]]:
    """Yield a random tensor for each name and shape in a layout. Each depends only on the seed and its name.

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
    if last == "weight" and len(shape) == 1:
        return 1.0 + 0.1 * noise
    if len(shape) == 1:
        return 0.1 * noise
    return noise / math.sqrt(max(math.prod(shape[1:]), 1))
