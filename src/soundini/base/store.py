"""What is slow to make, on disk: a folder for each followed object, each clip that was read or sampled, and each canvas."""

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
from soundini.base.sealed import read_sealed, sealed
from soundini.errors import MediaError

LIMIT = 2 * 10**9
"""Bytes beyond which folders are deleted."""
CLIP_SHARE = 1 / 4
"""Fraction of the limit that all folders of one clip may take. Beyond it, their least recently used files are deleted."""
_STEP = 1 / 64
"""Fraction of the limit that is made free at once, because measuring the store takes longer than writing a file."""
_HASHED_BYTES = 2**27
"""Most bytes of a file that are read for its fingerprint. A preview of a long video must not read all of it."""
_CLIP_AGE = 24 * 3600
"""Seconds by which a clip counts as older than it is. It takes more room, and a running edit cannot do without its objects."""
_CLIP = "clip-"
_CLIP_FOLDER = re.compile(r"(clip-[0-9a-f]{24}|canvas)-[0-9a-f]{24}")
_OBJECT_FOLDER = re.compile("[0-9a-f]{32}")
_PROGRESS = r"done|(for|back)wards(-\d{6})?\.npz"
_FILES = rf"[0-9a-f]{{24}}\.safetensors|\d{{6}}\.(png|jump)|{_PROGRESS}"
"""The files in these folders. Anything else in the store is another's: it is neither counted nor deleted."""
_METHOD = 9
"""Part of the name of a stored clip. Raise it when a change would find other shots, motion or parts."""


def folder() -> Path:
    return home_folder() / "objects"


def size() -> int:
    """Return the bytes of all that is stored."""
    return sum(taken for _, taken in _entries())


def clear() -> None:
    for path, _ in _entries():
        delete(path)
    delete_own(folder(), "")


def delete(entry: Path) -> None:
    delete_own(entry, _FILES)


def make(entry: Path) -> None:
    """Create the folder of an object or a clip. Only its owner can enter it, because it shows frames."""
    with writing(entry):
        entry.parent.mkdir(0o700, parents=True, exist_ok=True)
        entry.mkdir(0o700, exist_ok=True)


def use(key: str) -> Path:
    """Return the folder of an object or a clip, which may not exist, and note that it is in use."""
    path = folder() / key
    with suppress(OSError):
        os.utime(path)
        path.chmod(0o700)  # it holds a user's pictures
    return path


def trim(keep: Path, room: float = 0) -> None:
    """Delete other folders until the store is so many bytes below its limit."""
    entries = _entries()
    total = room + sum(taken for _, taken in entries)
    for path, taken in entries:
        if total > LIMIT and path != keep:
            delete(path)
            total -= taken


def forget(video: Path) -> None:
    """Delete what was read of a file, which includes small copies of its frames."""
    with suppress(OSError):
        for path in folder().glob(f"{_CLIP}{_fingerprint(video)}-*"):
            delete(path)


class StoredArrays(ABC):
    """A folder of the store, which any process may have filled. Threads may share it.

    It only saves time, so nothing here fails: what is damaged is missing, and what cannot be written is not kept.
    """

    def __init__(self) -> None:
        self._store = folder()
        self._name = self._present_name()
        self._room = 0.0
        self._lock = Lock()
        if self._name:
            use(self._name)

    def load(self, key: object) -> tuple[dict[str, np.ndarray], Any] | None:
        """Return the arrays and the JSON value that were saved for a key with the same ``repr``."""
        path = self.path_of(key)
        with suppress(OSError):
            os.utime(path)
        with suppress(OSError):
            if (found := read_sealed(path)) and found[1].get("name") == path.stem:
                return found[0], found[1]["facts"]
        return None

    def save(self, key: object, arrays: Mapping[str, np.ndarray], facts: object = None) -> None:
        """Keep something, unless what it depends on has changed or gone since."""
        if not self._name or self._name != self._present_name():
            return
        path = self.path_of(key)
        data = sealed(arrays, {"name": path.stem, "facts": facts})
        with suppress(OSError, MediaError):
            make(path.parent)
            if self._take_room(path.parent, len(data)):
                with PartialFile(path) as file:  # not flushed: the seal shows what a power cut did
                    file.partial.write_bytes(data)
                    rename_over(file.partial, path)

    def path_of(self, key: object) -> Path:
        return self._store / self._name / f"{_digest(self._name, key)}.safetensors"

    @abstractmethod
    def _present_name(self) -> str:
        """Name the folder by all that its content depends on, or return nothing if that cannot be read."""

    def _take_room(self, own: Path, needed: int) -> bool:
        with self._lock:
            if needed > self._room:
                # The last free bytes of a disk are left to the output.
                share = CLIP_SHARE * LIMIT
                most = min(share, shutil.disk_usage(own).free - share)
                if needed > most:
                    return False
                self._room = min(most, max(needed, _STEP * LIMIT))
                _trim_files(_sharing(own), share - self._room)
                trim(own, self._room)
            self._room -= needed
            return True


class StoredClip(StoredArrays):
    """What was made of a file.

    Args:
        parser: the fingerprint of the one that looks at it, or another name for what is made.
    """

    def __init__(self, video: Path, parser: str) -> None:
        self._video = video
        self._parser = parser
        super().__init__()

    def _present_name(self) -> str:
        try:
            video = _fingerprint(self._video)
        except OSError:
            return ""
        versions = _METHOD, __version__, av.__version__, cv2.__version__, np.__version__
        return f"{_CLIP}{video}-{_digest(self._parser, versions)}"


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


def _sharing(entry: Path) -> list[Path]:
    """Return the folders that have one share with a folder: all those of its clip, or else itself."""
    if not entry.name.startswith(_CLIP):
        return [entry]
    return [*filter(_is_entry, entry.parent.glob(entry.name.rpartition("-")[0] + "-*"))]


def _trim_files(entries: list[Path], most: float) -> None:
    """Delete the least recently used files of some folders until they take at most so many bytes."""
    files = sorted(file for entry in entries for file in _files_in(entry))
    total = sum(taken for *_, taken in files)
    for _, path, taken in files:
        if total > most:
            delete(Path(path))
            total -= taken


def _files_in(entry: Path) -> list[tuple[int, str, int]]:
    """List the time of the last use, the path and the bytes of each file."""
    found = []
    with suppress(FileNotFoundError), os.scandir(entry) as files:  # another process may delete it
        for file in files:
            with suppress(FileNotFoundError):  # it was being written, and has its name now
                if re.fullmatch(_FILES, file.name):
                    found.append((file.stat().st_mtime_ns, file.path, file.stat().st_size))
    return found


def _is_entry(path: Path) -> bool:
    """Return whether the store made a folder. Other programs too keep numbered pictures under a hash."""
    if _OBJECT_FOLDER.fullmatch(path.name):
        return any(re.fullmatch(_PROGRESS, file.name) for file in path.iterdir())
    return _CLIP_FOLDER.fullmatch(path.name) is not None


def _entries() -> list[tuple[Path, int]]:
    """List the folders with their bytes as they are deleted: by their last use."""
    found = []
    for path in folder().glob("*"):
        with suppress(OSError):  # another process may delete it
            if _is_entry(path):
                used = path.stat().st_mtime - _CLIP_AGE * path.name.startswith(_CLIP)
                found.append((used, path, sum(taken for *_, taken in _files_in(path))))
    return [(path, taken) for _, path, taken in sorted(found)]
