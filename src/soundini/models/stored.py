"""Cache the outputs of networks on disk, so that a later edit need not load or run them.

The cache key is a hash of the inputs, soundini's source code, and the CPU features and thread count, which affect rounding.
"""

import hashlib
import os
from collections.abc import Callable, Iterator, Mapping
from contextlib import suppress
from dataclasses import fields, is_dataclass
from functools import lru_cache
from pathlib import Path

import numpy as np
import torch

from soundini import __version__
from soundini.base.store import StoredArrays

_PACKAGE = Path(__file__).parents[1]


def _hash_source() -> bytes:
    """Hash all code and CSV tables of the package. A list of only the relevant modules would soon be out of date."""
    files = []
    for folder, _, names in os.walk(_PACKAGE):
        for path in (f"{folder}/{name}" for name in names if name.endswith((".py", ".csv"))):
            with suppress(OSError):  # an editor is replacing the file
                files.append((path, os.stat(path).st_ctime_ns))  # noqa: PTH116 -- a Path is slower
    return _hash_files(tuple(sorted(files)))


@lru_cache(maxsize=1)
def _hash_files(files: tuple[tuple[str, int], ...]) -> bytes:
    """Hash the content of files, given as ``(path, ctime)``. The result is cached until a ctime changes."""
    digest = hashlib.blake2b()
    for path, _ in files:
        with suppress(OSError):
            digest.update(Path(path).read_bytes())
    return digest.digest()


_SOURCE_AT_IMPORT = _hash_source()
"""Part of the key along with the current source: after a file changes, a server runs the old code, but a notebook may reload."""


def digest_of(*inputs: object) -> str:
    """Hash values together with soundini's version and source, torch's version, and the CPU features and thread count.

    The values may be tensors, arrays, containers or dataclasses of them, or any object with a complete ``repr``.
    """
    processor = torch.backends.cpu.get_cpu_capability(), torch.get_num_threads()
    code = __version__, _SOURCE_AT_IMPORT, _hash_source(), torch.__version__
    digest = hashlib.blake2b(digest_size=12)
    for part in _bytes_of((*code, processor, inputs)):
        digest.update(part)
    return digest.hexdigest()


class StoredResults(StoredArrays):
    """A folder of the cache for results that depend only on ``inputs``, and on no video."""

    def __init__(self, *inputs: object) -> None:
        self._hash = digest_of(*inputs)
        super().__init__()

    def once(self, key: object, compute: Callable[[], np.ndarray]) -> np.ndarray:
        """Return the cached array for a key, or compute and cache it."""
        if found := self.load(key):
            return found[0]["values"]
        self.save(key, {"values": (values := compute())})
        return values

    def _current_name(self) -> str:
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
