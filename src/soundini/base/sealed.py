"""Write and read *sealed* files: safetensors files of arrays and JSON values, with a SHA-256 of both in their metadata.

Jobs and the cache use them to detect a damaged file and recompute its content. The JSON values are called ``facts``.
"""

import hashlib
import json
import stat
from collections.abc import Mapping
from pathlib import Path
from typing import Any

import numpy as np
from safetensors import SafetensorError, safe_open
from safetensors.numpy import save

from soundini.base.files import write_durably


def write_sealed(path: Path, arrays: Mapping[str, np.ndarray], facts: Mapping[str, Any]) -> None:
    write_durably(path, serialise_sealed(arrays, facts))


def serialise_sealed(arrays: Mapping[str, np.ndarray], facts: Mapping[str, Any]) -> bytes:
    stored = {name: np.ascontiguousarray(array) for name, array in arrays.items()}
    text = json.dumps(facts)
    return save(stored, metadata={"facts": text, "sha256": _digest(stored, text)})


def read_sealed(path: Path) -> tuple[dict[str, np.ndarray], dict[str, Any]] | None:
    """Return the arrays and the JSON values of a sealed file, or None if it is damaged or another program wrote it.

    Raises:
        FileNotFoundError: the file does not exist.
    """
    if not stat.S_ISREG(path.lstat().st_mode):
        return None
    try:
        with safe_open(path, "np") as file:
            metadata = file.metadata() or {}
            arrays = {name: file.get_tensor(name).copy() for name in file.keys()}  # noqa: SIM118 -- not a mapping
        text = metadata.get("facts", "")
        facts = json.loads(text) if metadata.get("sha256") == _digest(arrays, text) else None
    except FileNotFoundError:
        raise
    except SafetensorError, OSError, AttributeError, TypeError, ValueError, RecursionError:
        return None
    return (arrays, facts) if isinstance(facts, dict) else None


def _digest(arrays: Mapping[str, np.ndarray], text: str) -> str:
    digest = hashlib.sha256(text.encode())
    for name in sorted(arrays):
        array = arrays[name]
        # The prefix "torch." is part of the hash in existing files.
        digest.update(f"\n{name} torch.{array.dtype} {list(array.shape)}\n".encode())
        digest.update(array.tobytes())
    return digest.hexdigest()
