"""The *store*: a cache on disk for results that are slow to compute, shared by all processes of a user.

Each *entry* is a folder of one of three kinds: the mattes of a tracked object, results computed from a video (``clip-*``), or
results that depend on no video (``canvas-*``). When the store exceeds its limit, the least recently used entries are deleted.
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
"""Maximum size of the store in bytes."""
CLIP_SHARE = 1 / 4
"""Maximum size of all entries of one video, as a fraction of ``LIMIT``. Their least recently used files are evicted first."""
_EVICTION_SHARE = 1 / 64
"""Space is freed in batches of this fraction of ``LIMIT``, because measuring the store takes longer than writing a file."""
_HASHED_BYTES = 2**27
"""Maximum number of bytes read for a file's fingerprint, so that a preview does not read the whole of a long video."""
_CLIP_AGE_PENALTY_SECONDS = 24 * 3600
"""Added to the age of clip entries, so they are evicted before objects: they are larger, and a running edit needs its objects."""
_CLIP_PREFIX = "clip-"
_CLIP_FOLDER = re.compile(r"(clip-[0-9a-f]{24}|canvas)-[0-9a-f]{24}")
_OBJECT_FOLDER = re.compile("[0-9a-f]{32}")
_VIDEO_DIGITS = 12
"""How many digits of an object's folder name come from the fingerprint of its video."""
_OBJECT_PROGRESS_FILES = r"done|(for|back)wards(-\d{6})?\.npz"
_OWN_FILES = rf"[0-9a-f]{{24}}\.safetensors|\d{{6}}\.(png|jump)|{_OBJECT_PROGRESS_FILES}"
"""The names of the files in an entry. Other files in the store are neither counted nor deleted."""
_ANALYSIS_VERSION = 11
"""Part of the cache key of clip entries. Increment it when a code change alters the detected shots, motion or mattes."""


def folder() -> Path:
    return home_folder() / "objects"


def size() -> int:
    """Return the total size of the store in bytes."""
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


def object_key(video: Path | None, digest: str) -> str:
    """Name the entry of a tracked object by the hexadecimal hash of its inputs, and by its video for :func:`forget`."""
    with suppress(OSError):
        digest = (_fingerprint(video)[:_VIDEO_DIGITS] if video else "") + digest
    return digest[:32]


def forget(video: Path) -> None:
    """Delete all entries of a video, which include small copies of its frames and the mattes of its objects."""
    with suppress(OSError):
        name = _fingerprint(video)
        for pattern in (f"{_CLIP_PREFIX}{name}-*", f"{name[:_VIDEO_DIGITS]}*"):
            for path in folder().glob(pattern):
                delete(path)


class StoredArrays(ABC):
    """An entry that maps keys to arrays with a JSON value. Processes and threads may share it.

    A cache only saves time, so no method raises: a damaged file is treated as missing, and a failed write is ignored.
    """

    def __init__(self) -> None:
        self._store = folder()
        self._name = self._current_name()
        self._reserved_bytes = 0.0
        self._lock = Lock()
        if self._name:
            use(self._name)

    def load(self, key: object) -> tuple[dict[str, np.ndarray], Any] | None:
        """Return the arrays and the JSON value that were saved for a key with the same ``repr``."""
        path = self.path_of(key)
        with suppress(OSError):  # a read-only store can still be read
            os.utime(path)
        with suppress(OSError):
            if (found := read_sealed(path)) and found[1].get("name") == path.stem:
                return found[0], found[1]["facts"]
        return None

    def save(self, key: object, arrays: Mapping[str, np.ndarray], facts: object = None) -> None:
        """Save arrays and a JSON value, unless the entry's input has changed or been deleted since the entry was opened."""
        if not self._name or self._name != self._current_name():
            return
        path = self.path_of(key)
        data = serialise_sealed(arrays, {"name": path.stem, "facts": facts})
        with suppress(OSError, MediaError):
            make(path.parent)
            if self._reserve(path.parent, len(data)):
                with PartialFile(path) as file:  # no fsync: the hash detects a torn write
                    file.partial.write_bytes(data)
                    rename_over(file.partial, path)

    def path_of(self, key: object) -> Path:
        return self._store / self._name / f"{_digest(self._name, key)}.safetensors"

    @abstractmethod
    def _current_name(self) -> str:
        """Return the entry's folder name, a hash of all its inputs as they are now, or "" if an input cannot be read."""

    def _reserve(self, entry: Path, needed: int) -> bool:
        """Evict files to make room for ``needed`` bytes in an entry. Return False if they cannot fit."""
        with self._lock:
            if needed > self._reserved_bytes:
                # Leave some free disk space for the output video.
                share = CLIP_SHARE * LIMIT
                available = min(share, shutil.disk_usage(entry).free - share)
                if needed > available:
                    return False
                self._reserved_bytes = min(available, max(needed, _EVICTION_SHARE * LIMIT))
                _trim_files(_folders_of_same_clip(entry), share - self._reserved_bytes)
                trim(entry, self._reserved_bytes)
            self._reserved_bytes -= needed
            return True


class StoredClip(StoredArrays):
    """The entry for results that were computed from a video file.

    Args:
        producer: identifies the code or model that computes the results, such as the fingerprint of the scene parser's weights.
    """

    def __init__(self, video: Path, producer: str) -> None:
        self._video = video
        self._producer = producer
        super().__init__()

    def _current_name(self) -> str:
        try:
            video = _fingerprint(self._video)
        except OSError:
            return ""
        versions = _ANALYSIS_VERSION, __version__, av.__version__, cv2.__version__, np.__version__
        return f"{_CLIP_PREFIX}{video}-{_digest(self._producer, versions)}"


def _fingerprint(path: Path) -> str:
    """Hash a file's content. For a large file, hash its beginning, inode, size, mtime and ctime instead."""
    if not path.is_file():  # opening a pipe would wait for ever
        raise FileNotFoundError(path)
    status = path.stat()
    return _hash_once(path, (status.st_ino, status.st_size, status.st_mtime_ns, status.st_ctime_ns))


@lru_cache(64)
def _hash_once(path: Path, metadata: tuple[int, ...]) -> str:
    digest = hashlib.blake2b()
    with path.open("rb") as file:
        while block := file.read(min(2**20, _HASHED_BYTES - file.tell())):
            digest.update(block)
        return _digest(digest.digest(), metadata if file.read(1) else None)


def _digest(*values: object) -> str:
    return hashlib.blake2b(repr(values).encode(), digest_size=12).hexdigest()


def _folders_of_same_clip(entry: Path) -> list[Path]:
    """Return the entries that share one :data:`CLIP_SHARE` quota: all entries of the same video, or else just this entry."""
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
    """List the time of last use, the path and the size in bytes of each file."""
    found = []
    with suppress(FileNotFoundError), os.scandir(entry) as files:  # another process may delete it
        for file in files:
            with suppress(FileNotFoundError):  # a partial file has just been renamed
                if re.fullmatch(_OWN_FILES, file.name):
                    found.append((file.stat().st_mtime_ns, file.path, file.stat().st_size))
    return found


def _is_entry(path: Path) -> bool:
    """Return whether the store made a folder. Other programs also keep numbered images in folders that are named by a hash."""
    if _OBJECT_FOLDER.fullmatch(path.name):
        return any(re.fullmatch(_OBJECT_PROGRESS_FILES, file.name) for file in path.iterdir())
    return _CLIP_FOLDER.fullmatch(path.name) is not None


def _entries() -> list[tuple[Path, int]]:
    """List the entries with their sizes in bytes, the least recently used first."""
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
