"""The mattes of followed objects on disk, a folder for each object."""

import os
import shutil
from contextlib import suppress
from pathlib import Path

from soundini.base.files import home_folder

LIMIT = 2 * 10**9
"""Bytes beyond which the objects that were not used for longest are deleted."""


def folder() -> Path:
    return home_folder() / "objects"


def size() -> int:
    """Return the bytes of all stored mattes."""
    return sum(taken for _, taken, _ in _objects())


def clear() -> None:
    shutil.rmtree(folder(), ignore_errors=True)


def use(key: str) -> Path:
    """Return the folder of an object, which may not exist, and note that it is in use."""
    path = folder() / key
    with suppress(OSError):
        os.utime(path)
    return path


def trim(keep: Path) -> None:
    """Delete other objects until the store is within its limit."""
    objects = sorted(_objects())
    total = sum(taken for _, taken, _ in objects)
    for _, taken, path in objects:
        if total > LIMIT and path != keep:
            shutil.rmtree(path, ignore_errors=True)
            total -= taken


def _objects() -> list[tuple[float, int, Path]]:
    """List the time of last use, the bytes and the folder of each object."""
    found = []
    for path in folder().glob("*"):
        with suppress(OSError):  # another process may delete it
            taken = sum(file.stat().st_size for file in path.iterdir())
            found.append((path.stat().st_mtime, taken, path))
    return found
