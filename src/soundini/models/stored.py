"""Keep what networks have computed in the store, so that a later edit need not load or run them."""

import hashlib
from collections.abc import Callable, Iterator, Mapping
from contextlib import suppress
from dataclasses import fields, is_dataclass
from pathlib import Path

import numpy as np
import torch

from soundini import __version__
from soundini.base.store import StoredArrays

_PACKAGE = Path(__file__).parents[1]


def _hash_source() -> bytes:
    """Hash the code and the tables of the whole package. A list of what the loop calls would soon be out of date."""
    digest = hashlib.blake2b()
    for path in sorted(each for each in _PACKAGE.rglob("*") if each.suffix in (".py", ".csv")):
        with suppress(OSError):  # an editor is replacing it
            digest.update(path.read_bytes())
    return digest.digest()


_IMPORTED = _hash_source()
"""If the files change later, a process may run either code: a server keeps the old one, and a notebook reloads."""


def digest_of(*given: object) -> str:
    """Hash some values together with this release, its source and the machine's arithmetic.

    They may be tensors, arrays, containers or dataclasses of them, and whatever its ``repr`` describes in full.
    """
    processor = torch.backends.cpu.get_cpu_capability(), torch.get_num_threads()
    digest = hashlib.blake2b(digest_size=12)
    for part in _bytes_of(
        (__version__, _IMPORTED, _hash_source(), torch.__version__, processor, given)
    ):
        digest.update(part)
    return digest.hexdigest()


class StoredResults(StoredArrays):
    """A folder for what depends on some values, and on no video."""

    def __init__(self, *given: object) -> None:
        self._hash = digest_of(*given)
        super().__init__()

    def once(self, key: object, compute: Callable[[], np.ndarray]) -> np.ndarray:
        """Compute an array, unless it is stored for the key."""
        if found := self.load(key):
            return found[0]["values"]
        self.save(key, {"values": (values := compute())})
        return values

    def _present_name(self) -> str:
        return f"canvas-{self._hash}"


def _bytes_of(value: object) -> Iterator[bytes]:
    if isinstance(value, torch.Tensor):
        value = (value.float() if value.is_floating_point() else value).numpy(force=True)
    if isinstance(value, np.ndarray) and value.dtype != object:
        yield repr((value.shape, value.dtype)).encode()
        yield value.tobytes()
    elif is_dataclass(value):
        yield from _bytes_of([getattr(value, each.name) for each in fields(value)])
    elif isinstance(value, Mapping):
        yield from _bytes_of(sorted(value.items(), key=lambda item: item[0]))
    elif isinstance(value, list | tuple | np.ndarray):
        yield b"[%d" % len(value)
        for each in value:
            yield from _bytes_of(each)
    else:
        yield f"{value!r},".encode()
