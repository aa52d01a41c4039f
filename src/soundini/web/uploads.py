"""Store the files that visitors upload, and enforce the limits on them.

An upload is written to ``incoming/``, checked by decoding it, and then moved atomically to ``owners/OWNER/files/ID/`` with its
metadata record. Its *label* is the visitor's name for it, which is shown but never used as a path.
"""

import hashlib
import io
import math
import os
import re
import secrets
import tempfile
import time
import unicodedata
from collections.abc import Callable, Collection, Iterator
from contextlib import contextmanager, suppress
from fractions import Fraction
from functools import lru_cache
from pathlib import Path
from typing import Any, BinaryIO

from filelock import FileLock
from pydantic import ConfigDict, Field

from soundini.base import store
from soundini.base.files import delete_own, rename_over, take_lock, write_durably, writing
from soundini.base.settings_files import read_json
from soundini.errors import ConfigError, MediaError, Message
from soundini.media.decoding import decode
from soundini.media.photograph import Photograph, is_photograph
from soundini.media.sound import load_sound, require_audible
from soundini.media.video import Video
from soundini.media.video_info import VideoInfo
from soundini.scene.masks.files import read_mask_image
from soundini.scene.masks.images import picture_size
from soundini.web.errors import MissingError, TooLargeError, hiding_paths
from soundini.web.exported import is_json, recipe_inside
from soundini.web.limits import MIB, Limits
from soundini.web.views import FileKind, FileView, VideoFacts

ID = re.compile("[0-9a-f]{32}")
FILE_NAMES: dict[FileKind, str] = {
    "video": "video.upload",
    "sound": "sound.upload",
    "mask": "mask.upload.png",  # masks are known by their suffix
    "recipe": "recipe.upload",
}
_RECORD = "about.json"
SYNTHESIS = "synthesis.json"
_UPLOAD_FILES = r"(about|synthesis)\.json|\w+\.upload(\.png)?|view\.(mp4|wav)|\d+x\d+\.png"
_LEFTOVERS = {
    ID.pattern: _UPLOAD_FILES,
    r"tmp[a-z0-9_]{8}": r"\d+\.jpg|mask-\d+\.png|still\.mp4|.+ \(synthetic\)\.wav",
}
"""Patterns of the temporary folders that a killed server leaves behind, each with the pattern of its files."""
PREVIEW_FILES = r"frames|\d+\.((rough\.)?jpg|\d+)"
"""Pattern of the file names in the folder of a live preview."""
OVERLAY_FILE = rf"{ID.pattern}\.mp4"
_MAX_LABEL_CHARS = 120
_IN_USE_SECONDS = 3600.0
"""An upload is not evicted for this long after its last use, since an open page may still show it."""
_EVEN_TOLERANCE_SECONDS = 0.001
"""Tolerance for treating frames as evenly spaced. It covers containers with millisecond timestamps."""
_PHOTOGRAPH_SECONDS = 1200
"""Maximum length of the video made from a photograph, unless the limit for videos is lower."""
_MAX_SAMPLE_RATE = 192_000
"""Maximum sample rate of a sound. Otherwise a small file could become gigabytes of silence."""


class StoredFile(FileView):
    """An uploaded file. Its folder, named by its id, also contains its record."""

    model_config = ConfigDict(extra="forbid")

    id: str = Field(exclude=True)
    path: Path = Field(exclude=True)


def _read_record(folder: Path) -> StoredFile:
    try:
        record: dict[str, Any] = read_json(folder / _RECORD)
        location = {"id": folder.name, "path": folder / FILE_NAMES[record["kind"]]}
        return StoredFile.model_validate(record | location)
    except OSError, ValueError, KeyError, TypeError:
        raise ConfigError("this file is damaged here; upload it again") from None


def last_used(path: Path) -> float:
    """Return the Unix time at which an upload's folder or an overlay was last used, or infinity if it is gone."""
    record = path / _RECORD
    try:
        return (record if record.exists() else path).stat().st_mtime
    except OSError:
        return math.inf


def delete_upload(folder: Path) -> None:
    """Delete the folder of an upload, and its entries in the disk cache."""
    store.forget(folder / FILE_NAMES["video"])
    delete_own(folder, _UPLOAD_FILES)


def id_folders(root: Path, pattern: str = "*") -> list[Path]:
    """List the folders that match a pattern and are named by an id, so that nobody else's folder is touched."""
    return [path for path in root.glob(pattern) if ID.fullmatch(path.name)]


def owner_folder(root: Path, owner: str) -> Path:
    return root / "owners" / owner


def folder_bytes(folder: Path) -> int:
    """Return the size of all files in a folder and its subfolders, in bytes."""
    total = 0
    for place, folders, files in os.walk(folder):  # rglob fails at what is deleted meanwhile
        for name in (*folders, *files):
            with suppress(OSError):
                total += Path(place, name).lstat().st_size
    return total


def clean_label(label: str, nameless: str = "unnamed") -> str:
    """Clean a visitor's name for a file: without folders and control characters, and not too long."""
    last = re.split(r"[/\\]", label)[-1]
    kept = "".join(c for c in last if unicodedata.category(c)[0] != "C")
    kept = " ".join(kept.split())
    if len(kept) > _MAX_LABEL_CHARS:
        kept = kept[: _MAX_LABEL_CHARS // 2] + "…" + kept[-_MAX_LABEL_CHARS // 2 + 1 :]
    return kept or nameless


class Incoming:
    """An upload in progress, used as a context manager. It is deleted unless :meth:`finish` was called.

    Args:
        staging: folder of unfinished uploads.
        folder: folder of the owner's files.
        room: the remaining storage quota, in bytes.
    """

    def __init__(
        self, staging: Path, folder: Path, kind: FileKind, label: str, limits: Limits, room: int
    ) -> None:
        self._limits = limits
        self._folder = folder
        self._kind: FileKind = kind
        self._label = label
        self._room = room
        self._size = 0
        self._hash = hashlib.sha256()
        self._staging = staging / secrets.token_hex(16)
        with writing(self._staging):
            self._staging.mkdir()
            self._file = (self._staging / FILE_NAMES[kind]).open("xb")

    def __enter__(self) -> Incoming:
        return self

    def __exit__(self, *_: object) -> None:
        self._file.close()
        delete_own(self._staging, _UPLOAD_FILES)

    def write(self, block: bytes) -> None:
        self.expect(self._size + len(block))
        self._size += len(block)
        self._hash.update(block)
        with writing(Path(self._label)):
            self._file.write(block)

    def expect(self, size: int) -> None:
        """Raise an error if a file of that many bytes is too large."""
        limit = self._limits.upload_bytes(self._kind)
        if size > limit:
            raise TooLargeError(
                "{file}: is larger than {amount:g} MiB, the most that a {kind} may be here; make it "
                "smaller, or cut it shorter",
                file=self._label,
                amount=limit / MIB,
                kind=self._kind,
            )
        if size > self._room:
            raise TooLargeError(
                "{file}: there is no room for it here; delete files or jobs, and empty the bin",
                file=self._label,
            )

    def finish(self) -> StoredFile:
        self._file.close()
        kept = self._folder / self._staging.name
        path = Path(self._file.name)
        with hiding_paths({path: self._label}):
            facts = _CHECKS[self._kind](path, self._limits)
        stored = StoredFile(
            id=kept.name,
            path=kept / FILE_NAMES[self._kind],
            kind=self._kind,
            label=self._label,
            sha256=self._hash.hexdigest(),
            facts=facts,
        )
        write_durably(self._staging / _RECORD, stored.model_dump_json().encode())
        self._folder.mkdir(parents=True, exist_ok=True)
        with writing(Path(self._label)):
            rename_over(self._staging, kept)
        return stored


class Uploads:
    """The uploaded files of all visitors. ``files_in_use`` returns the ids of the files that jobs need."""

    def __init__(
        self, root: Path, limits: Limits, files_in_use: Callable[[], Collection[str]]
    ) -> None:
        self.root = root
        self._limits = limits
        self._files_in_use = files_in_use
        self._incoming = root / "incoming"
        self._incoming.mkdir(parents=True, exist_ok=True)
        for folder, files in _LEFTOVERS.items():
            for path in self._incoming.iterdir():
                if re.fullmatch(folder, path.name) and path.is_dir():
                    delete_own(path, files)

    @contextmanager
    def scratch_folder(self) -> Iterator[Path]:
        """Yield a temporary folder. If the server is killed, the folder is deleted at the next start."""
        with tempfile.TemporaryDirectory(dir=self._incoming) as folder:
            yield Path(folder)

    def refuse_if_full(self) -> None:
        if folder_bytes(self.root) >= self._limits.total_mib * MIB:
            raise TooLargeError(
                "there is no room for more here; delete files or jobs, and empty the bin"
            )

    def begin(self, owner: str, kind: FileKind, label: str) -> Incoming:
        """Start an upload. If space is short, older files that no edit uses are deleted."""
        limits = self._limits
        folder = owner_folder(self.root, owner) / "files"
        files = {path: folder_bytes(path) for path in id_folders(folder)}
        max_used = limits.storage_mib * MIB - limits.upload_bytes(kind)

        def lacks_room() -> bool:
            return len(files) >= limits.files or sum(files.values()) > max_used

        if lacks_room():
            in_use, idle_before = self._files_in_use(), time.time() - _IN_USE_SECONDS
            for path in sorted(files, key=last_used):
                if lacks_room() and path.name not in in_use and last_used(path) < idle_before:
                    delete_upload(path)
                    del files[path]
        if len(files) >= limits.files:
            raise TooLargeError(
                "you have {count} files here, the most there may be; delete jobs and empty the bin, or delete "
                "files that no job needs",
                count=limits.files,
            )
        room = limits.storage_mib * MIB - sum(files.values())
        room = min(room, limits.total_mib * MIB - folder_bytes(self.root))
        if room <= 0:
            raise TooLargeError(
                "there is no room for more files here; delete files or jobs, and empty the bin"
            )
        return Incoming(self._incoming, folder, kind, clean_label(label), limits, round(room))

    def add(self, owner: str, kind: FileKind, stream: BinaryIO, label: str) -> StoredFile:
        with self.begin(owner, kind, label) as incoming:
            while block := stream.read(MIB):
                incoming.write(block)
            return incoming.finish()

    def keep(self, owner: str, kind: FileKind, data: bytes, label: str) -> str:
        """Return the id of the owner's file with these bytes, storing them first if there is no such file."""
        file_id = self.by_hash(owner, hashlib.sha256(data).hexdigest(), kind)
        return file_id or self.add(owner, kind, io.BytesIO(data), label).id

    def find(self, owner: str, file_id: str) -> StoredFile:
        return _read_record(self._folder(owner, file_id))

    def facts(self, owner: str, file_id: str) -> VideoFacts:
        facts = self.find(owner, file_id).facts
        if facts is None:
            raise ConfigError("this file is not a video; choose one")
        return facts

    def open(self, owner: str, file_id: str, side: int | None = None) -> Video:
        """Open a video, or a photograph as a video of the maximum length, with a longer side of at most ``side`` pixels."""
        facts = self.facts(owner, file_id)
        path = self.find(owner, file_id).path
        if facts.is_photograph:
            return Photograph(path, facts.frames, side=side)
        return Video(path, side=side)

    def frame_times(self, owner: str, file_id: str) -> tuple[float, ...]:
        """Return the start of each frame and the end of the last, in seconds, or nothing if frames are evenly spaced."""
        file, facts = self.find(owner, file_id), self.facts(owner, file_id)
        with hiding_paths({file.path: file.label}):
            if facts.is_photograph:
                return ()
            return _uneven_times(file.path, facts.frame_rate, facts.seconds)

    def by_hash(self, owner: str, sha256: str, kind: FileKind) -> str | None:
        """Return the id of the owner's newest file with a hash, or None."""
        folder = owner_folder(self.root, owner) / "files"
        for path in sorted(folder.glob("*"), key=lambda path: -path.stat().st_mtime):
            with suppress(ConfigError):
                file = _read_record(path)
                if file.sha256 == sha256 and file.kind == kind:
                    return file.id
        return None

    def delete(self, owner: str, file_id: str) -> None:
        """Delete a file of an owner. Jobs that use it can no longer be resumed."""
        delete_upload(self._folder(owner, file_id))

    def _folder(self, owner: str, file_id: str) -> Path:
        folder = owner_folder(self.root, owner) / "files" / file_id
        if not ID.fullmatch(file_id) or not (folder / _RECORD).is_file():
            raise MissingError("there is no such file; upload it again")
        with suppress(OSError):
            os.utime(folder / _RECORD)
        return folder


@lru_cache(8)
def _uneven_times(path: Path, rate: float, seconds: float) -> tuple[float, ...]:
    with Video(path) as reader:
        times = [float(time) for time in reader.times()]
    if all(abs(time - n / rate) <= _EVEN_TOLERANCE_SECONDS for n, time in enumerate(times)):
        return ()
    return *times, seconds if seconds > times[-1] else times[-1] + 1 / rate


def _check_video(path: Path, limits: Limits) -> VideoFacts:
    video = Video(path)
    info = video.info
    _check_size(path, info.width, info.height, limits)
    if info.duration is not None:
        _check_seconds(path, info.duration, limits.video_seconds, "video")
    frames = len(video)
    seconds = info.duration or frames / info.frame_rate
    with suppress(MediaError):  # an edit says which frame is damaged
        if max(video.times(), default=0) >= seconds:  # variable-rate files may understate it
            seconds = max(seconds, video.end)
    _check_seconds(path, seconds, limits.video_seconds, "video")
    return _facts_of(info, frames, seconds)


def _check_video_or_photograph(path: Path, limits: Limits) -> VideoFacts:
    if not is_photograph(path):
        return _check_video(path, limits)
    info = Photograph(path).info
    _check_size(path, info.width, info.height, limits)
    frames = math.ceil(min(limits.video_seconds, _PHOTOGRAPH_SECONDS) * info.frame_rate)
    return _facts_of(info, frames, frames / info.frame_rate)


def _facts_of(info: VideoInfo, frames: int, seconds: Fraction) -> VideoFacts:
    return VideoFacts(
        width=info.width,
        height=info.height,
        frames=frames,
        frame_rate=float(info.frame_rate),
        seconds=float(seconds),
        has_sound=info.has_audio,
        has_recipe=not info.is_photograph and recipe_inside(info.path) is not None,
        is_photograph=info.is_photograph,
    )


def _check_sound(path: Path, limits: Limits) -> None:
    for block in decode(path):  # streamed first, so that a huge sound is never held in memory
        if block.rate > _MAX_SAMPLE_RATE:
            raise MediaError(
                "{file}: its sound has {rate} samples a second, where {most} are the most; resample it "
                "first",
                file=path,
                rate=block.rate,
                most=_MAX_SAMPLE_RATE,
            )
        _check_seconds(path, block.end, limits.sound_seconds, "sound")
    require_audible(load_sound(path), path)


def _check_mask(path: Path, limits: Limits) -> None:
    width, height = picture_size(path)
    _check_size(path, width, height, limits)
    if not read_mask_image(path, (height, width)).any():
        raise MediaError(
            "{file}: nothing in this mask is painted; paint what is to be edited", file=path
        )


def _check_recipe(path: Path, limits: Limits) -> None:
    """Accept a JSON file, or a video, which may be an earlier result of this server."""
    try:
        if is_json(path):
            read_json(path)
        else:
            _check_video(path, limits)
        return
    except MediaError:
        why = Message("neither JSON nor a video")
    except ValueError as error:
        why = error
    raise MediaError("{file}: is not a recipe ({why}); name a .recipe.json", file=path, why=why)


def _check_size(path: Path, width: int, height: int, limits: Limits) -> None:
    if max(width, height) > limits.side or width * height > limits.pixels:
        raise MediaError(
            "{file}: is {width}x{height} pixels, more than the {side} a side or {pixels} in all that "
            "are taken here; scale it down first",
            file=path,
            width=width,
            height=height,
            side=limits.side,
            pixels=limits.pixels,
        )


def _check_seconds(path: Path, seconds: Fraction, limit: float, what: str) -> None:
    if seconds > limit:
        raise MediaError(
            "{file}: lasts longer than {seconds:g} s, the most that a {kind} may here; cut it shorter",
            file=path,
            seconds=limit,
            kind=what,
        )


_CHECKS: dict[FileKind, Callable[[Path, Limits], VideoFacts | None]] = {
    "video": _check_video_or_photograph,
    "sound": _check_sound,
    "mask": _check_mask,
    "recipe": _check_recipe,
}


def lock_folder(folder: Path) -> FileLock:
    """Create the server's folder for this user alone, and lock it."""
    with writing(folder):
        folder.mkdir(mode=0o700, parents=True, exist_ok=True)
    held = Message(
        "another soundini web uses {folder}; stop it, or choose another with --folder",
        {"folder": folder},
    )
    return take_lock(folder / "lock", held)
