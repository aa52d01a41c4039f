"""The *store*: a cache on disk for results that are slow to compute, shared by all processes of a user.

Each *entry* is a folder. It holds the mattes of a tracked object, or what was computed from a video (a *clip*), or samples that
depend on no video (a *canvas*). When the store grows beyond its limit, the least recently used entries are deleted.
"""

import hashlib
import os
import re
import shutil
from abc import ABC, abstractmethod
from collections.abc import Mapping
from contextlib import suppress
from functools import lru_cache
from pathlib import Path
from threading import Lock
from typing import Any

import av
import cv2
import numpy as np

from soundini import __version__
from soundini.base.files import PartialFile, delete_own, home_folder, rename_over, writing
from soundini.base.sealed import read_sealed, serialise_sealed
from soundini.errors import MediaError

LIMIT = 2 * 10**9
"""Bytes beyond which entries are deleted."""
CLIP_SHARE = 1 / 4
"""Fraction of the limit that all entries of one clip may take. Beyond it, their least recently used files are deleted."""
_TRIM_SHARE = 1 / 64
"""Fraction of the limit that is freed at once, because measuring the store takes longer than writing a file."""
_HASHED_BYTES = 2**27
"""Most bytes of a file that are read for its fingerprint. A preview of a long video must not read all of it."""
_CLIP_AGE_PENALTY_SECONDS = 24 * 3600
"""Clips count as this much older, so they go before objects: they are larger, and a running edit needs its objects."""
_CLIP_PREFIX = "clip-"
_CLIP_FOLDER = re.compile(r"(clip-[0-9a-f]{24}|canvas)-[0-9a-f]{24}")
_OBJECT_FOLDER = re.compile("[0-9a-f]{32}")
_OBJECT_PROGRESS_FILES = r"done|(for|back)wards(-\d{6})?\.npz"
_OWN_FILES = rf"[0-9a-f]{{24}}\.safetensors|\d{{6}}\.(png|jump)|{_OBJECT_PROGRESS_FILES}"
"""The names of the files in an entry. Other files in the store are neither counted nor deleted."""
_ANALYSIS_VERSION = 9
"""A part of the name of a clip's entry. Raise it when a change of the analysis would find other shots, motion or mattes."""


def folder() -> Path:
    return home_folder() / "objects"


def size() -> int:
    """Return the bytes of all that is stored."""
    return sum(used_bytes for _, used_bytes in _entries())


def clear() -> None:
    for path, _ in _entries():
        delete(path)
    delete_own(folder(), "")


def delete(entry: Path) -> None:
    delete_own(entry, _OWN_FILES)


def make(entry: Path) -> None:
    """Create an entry. Only its owner can read it, because it holds copies of frames."""
    with writing(entry):
        entry.parent.mkdir(0o700, parents=True, exist_ok=True)
        entry.mkdir(0o700, exist_ok=True)


def use(key: str) -> Path:
    """Return the path of an entry, which may not exist, and mark the entry as recently used."""
    path = folder() / key
    with suppress(OSError):
        os.utime(path)
        path.chmod(0o700)  # it holds copies of frames
    return path


def trim(keep: Path, room: float = 0) -> None:
    """Delete the oldest entries, except ``keep``, until the store is ``room`` bytes below its limit."""
    entries = _entries()
    total = room + sum(used_bytes for _, used_bytes in entries)
    for path, used_bytes in entries:
        if total > LIMIT and path != keep:
            delete(path)
            total -= used_bytes


def forget(video: Path) -> None:
    """Delete all entries of a video, which include small copies of its frames."""
    with suppress(OSError):
        for path in folder().glob(f"{_CLIP_PREFIX}{_fingerprint(video)}-*"):
            delete(path)


class StoredArrays(ABC):
    """An entry that maps keys to arrays with a JSON value. Any process may have filled it, and threads may share it.

    A cache only saves time, so no method raises: a damaged file counts as missing, and a failed write is ignored.
    """

    def __init__(self) -> None:
        self._store = folder()
        self._name = self._present_name()
        self._reserved_bytes = 0.0
        self._lock = Lock()
        if self._name:
            use(self._name)

    def load(self, key: object) -> tuple[dict[str, np.ndarray], Any] | None:
        """Return the arrays and the JSON value that were saved for a key with the same ``repr``."""
        path = self.path_of(key)
        with suppress(OSError):  # a read-only store still serves
            os.utime(path)
        with suppress(OSError):
            if (found := read_sealed(path)) and found[1].get("name") == path.stem:
                return found[0], found[1]["facts"]
        return None

    def save(self, key: object, arrays: Mapping[str, np.ndarray], facts: object = None) -> None:
        """Save arrays and a JSON value, unless the entry's input has changed or gone since the entry was opened."""
        if not self._name or self._name != self._present_name():
            return
        path = self.path_of(key)
        data = serialise_sealed(arrays, {"name": path.stem, "facts": facts})
        with suppress(OSError, MediaError):
            make(path.parent)
            if self._reserve(path.parent, len(data)):
                with PartialFile(path) as file:  # no fsync: the hash reveals a power cut
                    file.partial.write_bytes(data)
                    rename_over(file.partial, path)

    def path_of(self, key: object) -> Path:
        return self._store / self._name / f"{_digest(self._name, key)}.safetensors"

    @abstractmethod
    def _present_name(self) -> str:
        """Name the entry after everything that its content depends on. Return an empty name if that input cannot be read."""

    def _reserve(self, entry: Path, needed: int) -> bool:
        """Make room for some bytes in an entry, and return False if they cannot fit."""
        with self._lock:
            if needed > self._reserved_bytes:
                # The last free bytes of a disk are left to the output.
                share = CLIP_SHARE * LIMIT
                available = min(share, shutil.disk_usage(entry).free - share)
                if needed > available:
                    return False
                self._reserved_bytes = min(available, max(needed, _TRIM_SHARE * LIMIT))
                _trim_files(_folders_of_same_clip(entry), share - self._reserved_bytes)
                trim(entry, self._reserved_bytes)
            self._reserved_bytes -= needed
            return True


class StoredClip(StoredArrays):
    """The entry for results that were computed from a video file.

    Args:
        producer: a name for what computes them, such as the fingerprint of the scene parser's weights.
    """

    def __init__(self, video: Path, producer: str) -> None:
        self._video = video
        self._producer = producer
        super().__init__()

    def _present_name(self) -> str:
        try:
            video = _fingerprint(self._video)
        except OSError:
            return ""
        versions = _ANALYSIS_VERSION, __version__, av.__version__, cv2.__version__, np.__version__
        return f"{_CLIP_PREFIX}{video}-{_digest(self._producer, versions)}"


def _fingerprint(path: Path) -> str:
    """Identify a file by its content, or a large one by its beginning, inode, size and times of change."""
    if not path.is_file():  # opening a pipe would wait for ever
        raise FileNotFoundError(path)
    status = path.stat()
    return _hashed(path, (status.st_ino, status.st_size, status.st_mtime_ns, status.st_ctime_ns))


@lru_cache(64)
def _hashed(path: Path, version: tuple[int, ...]) -> str:
    digest = hashlib.blake2b()
    with path.open("rb") as file:
        while block := file.read(min(2**20, _HASHED_BYTES - file.tell())):
            digest.update(block)
        return _digest(digest.digest(), version if file.read(1) else None)


def _digest(*values: object) -> str:
    return hashlib.blake2b(repr(values).encode(), digest_size=12).hexdigest()


def _folders_of_same_clip(entry: Path) -> list[Path]:
    """Return the entries that count towards one :data:`CLIP_SHARE`: all those of a clip, or else the entry alone."""
    if not entry.name.startswith(_CLIP_PREFIX):
        return [entry]
    return [*filter(_is_entry, entry.parent.glob(entry.name.rpartition("-")[0] + "-*"))]


def _trim_files(entries: list[Path], max_bytes: float) -> None:
    """Delete the least recently used files of some entries until they take at most ``max_bytes``."""
    files = sorted(file for entry in entries for file in _files_in(entry))
    total = sum(used_bytes for *_, used_bytes in files)
    for _, path, used_bytes in files:
        if total > max_bytes:
            delete(Path(path))
            total -= used_bytes


def _files_in(entry: Path) -> list[tuple[int, str, int]]:
    """List the time of the last use, the path and the bytes of each file."""
    found = []
    with suppress(FileNotFoundError), os.scandir(entry) as files:  # another process may delete it
        for file in files:
            with suppress(FileNotFoundError):  # it was being written, and has its name now
                if re.fullmatch(_OWN_FILES, file.name):
                    found.append((file.stat().st_mtime_ns, file.path, file.stat().st_size))
    return found


def _is_entry(path: Path) -> bool:
    """Return whether the store made a folder. Other programs also keep numbered images in folders that are named by a hash."""
    if _OBJECT_FOLDER.fullmatch(path.name):
        return any(re.fullmatch(_OBJECT_PROGRESS_FILES, file.name) for file in path.iterdir())
    return _CLIP_FOLDER.fullmatch(path.name) is not None


def _entries() -> list[tuple[Path, int]]:
    """List the entries with their bytes, the least recently used first."""
    found = []
    for path in folder().glob("*"):
        with suppress(OSError):  # another process may delete it
            if _is_entry(path):
                penalty = _CLIP_AGE_PENALTY_SECONDS if path.name.startswith(_CLIP_PREFIX) else 0
                last_use = path.stat().st_mtime - penalty
                found.append(
                    (last_use, path, sum(used_bytes for *_, used_bytes in _files_in(path)))
                )
    return [(path, used_bytes) for _, path, used_bytes in sorted(found)]
