"""Write, delete, lock and hash files, without ever overwriting an input or deleting a user's file.

An output is written under a hidden *partial* name and renamed when it is complete. All deleting goes through
:func:`delete_own`, which removes only names that soundini writes.
"""

import contextlib
import errno
import hashlib
import os
import re
import secrets
import shutil
import socket
import stat
import sys
import time
from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import TextIO

from filelock import FileLock, Timeout

from soundini.errors import ConfigError, MediaError, Message

HOME_VARIABLE = "SOUNDINI_HOME"
ON_WINDOWS = sys.platform == "win32"
_PARTIAL_NAME = re.compile(r"\.(.+)\.\w+\.part(\.[^.]*)?", re.DOTALL)
"""Matches the file names that :func:`partial_path` returns."""
_LOCK_MARKER = re.compile(r"\d+\n(\S+)\n(?:\S+\n)?")
"""Matches what filelock writes on a file system without ``flock``: the process ID, host name and process start time."""
_INVALID_WINDOWS_NAME = re.compile(r'[<>:"|?*]|[ .]$')
_MAX_WINDOWS_PATH_CHARS = 259
"""The default limit of Windows. Long paths can be enabled there, but usually are not."""
_RENAME_TIMEOUT_SECONDS = 2.0
"""Seconds to wait on Windows until a program, such as a virus scanner, closes the file."""
_SYSTEM_FILE_NAME = re.compile(
    r"(\.thumbnails|@eadir)|\._.*|\.ds_store|\.localized|\.directory|\.nomedia|icon\r|(eh)?thumbs\.db|desktop\.ini",
    re.IGNORECASE,
)
"""Names of files that macOS, Windows, Linux, phones and network drives create in folders. Only the first two may be folders."""


def check_output(path: str | Path, inputs: Iterable[str | Path] = ()) -> Path:
    """Check that the output video can be written and is not an input."""
    path = Path(path)
    if path.suffix.lower() != ".mp4":
        raise MediaError("{file}: the output must end in .mp4; choose such a name", file=path)
    check_target(path, inputs)
    check_writable(path)
    return path


def check_writable(path: Path) -> None:
    """Check that a path is writable by creating and removing a file next to it. Permission bits alone are not reliable."""
    if not path.parent.is_dir():
        raise MediaError("{folder}: no such folder; create it first", folder=path.parent)
    PartialFile(path).discard()


def check_target(path: Path, inputs: Iterable[str | Path] = ()) -> None:
    """Refuse an output path that is also an input, or that is not a regular file.

    Symbolic links are refused: following one would overwrite another file, and replacing it would lose the link.
    """
    # With a colon in the name, Windows would write to a hidden stream of another file.
    if ON_WINDOWS and _INVALID_WINDOWS_NAME.search(path.name):
        raise MediaError(
            '{file}: Windows allows no < > : " | ? * in a name, nor a dot or space at its end; '
            "choose another name",
            file=path,
        )
    try:
        mode = path.lstat().st_mode
    except FileNotFoundError, NotADirectoryError:
        mode = stat.S_IFREG
    except (OSError, ValueError) as error:
        raise write_error(path, error) from None
    if stat.S_ISLNK(mode):
        raise MediaError("{file}: is a symbolic link; give the path of the file itself", file=path)
    if stat.S_ISDIR(mode):
        raise MediaError("{file}: is a folder; give the name of a file in it", file=path)
    if not stat.S_ISREG(mode):
        raise MediaError("{file}: is not a plain file; choose another name", file=path)
    for source in inputs:  # a file can have several names, so the names are not compared
        with contextlib.suppress(OSError):
            if path.exists() and path.samefile(source):
                raise MediaError(
                    "{file}: is the input itself; choose another output name", file=path
                )


def open_to_append(path: Path) -> TextIO:
    """Open a plain file for appending, and create it if needed.

    Raises:
        OSError: the path is a link, a folder or a pipe, or cannot be opened.
    """
    flags = os.O_WRONLY | os.O_APPEND | os.O_CREAT
    flags |= getattr(os, "O_NOFOLLOW", 0) | getattr(os, "O_NONBLOCK", 0)
    return os.fdopen(os.open(path, flags, 0o666), "a", newline="", encoding="utf-8")


class PartialFile:
    """A file that is written atomically, so that it appears only when it is complete.

    It is written under a hidden name in the same folder, :attr:`partial`, and :meth:`commit` renames it.
    Without :meth:`commit` it is removed at the end of the ``with`` block.

    Args:
        token: Part of the hidden name, by default random. A file that a killed process left under the same name is removed.
    """

    def __init__(self, path: Path, token: str = "") -> None:
        self.path = path
        self.partial = partial_path(path, token or secrets.token_hex(4))
        try:
            if token:
                delete_own(self.partial, re.escape(self.partial.name))
            self.partial.touch(exist_ok=False)
        except (OSError, ValueError) as error:
            raise write_error(path, error) from None

    def __enter__(self) -> PartialFile:
        return self

    def __exit__(self, *_: object) -> None:
        self.discard()

    def commit(self) -> None:
        """Flush the content to disk, and rename the file to its final path."""
        with writing(self.path):
            with self.partial.open("rb+") as file:
                os.fsync(file.fileno())
            if self.path.is_symlink():
                raise MediaError(
                    "{file}: became a symbolic link; choose another name", file=self.path
                )
            rename_over(self.partial, self.path)
            sync_folder(self.path.parent)

    def discard(self) -> None:
        with contextlib.suppress(PermissionError):  # on Windows, if a program still has it open
            delete_own(self.partial, re.escape(self.partial.name))


def delete_own(path: Path, names: str) -> None:
    """Delete what soundini wrote at a path, and nothing else.

    A folder is removed only if no other file is left in it. Errors inside a folder are ignored, and links are not followed.

    Args:
        names: a regular expression for the names that soundini writes. Inside a folder, it must match the relative path of
            each file and subfolder, with ``/``. A partial file also matches by its final name.
    """
    if path.is_dir() and not path.is_symlink():
        _delete_in(path, names, "")
    elif _matches(path, names):
        path.unlink(missing_ok=True)


def _delete_in(folder: Path, names: str, prefix: str) -> None:
    with contextlib.suppress(OSError):
        for path in files_in(folder):
            if _matches(path, names, prefix) and not path.is_symlink():
                if path.is_dir():
                    _delete_in(path, names, f"{prefix}{path.name}/")
                else:
                    with contextlib.suppress(OSError):
                        path.unlink()
        if not files_in(folder):
            for path in folder.iterdir():
                if is_system_file(path):
                    shutil.rmtree(path) if path.is_dir() else path.unlink()
            folder.rmdir()


def _matches(path: Path, names: str, prefix: str = "") -> bool:
    partial = _PARTIAL_NAME.fullmatch(path.name)
    final_name = "".join(partial.groups("")) if partial else path.name
    return any(re.fullmatch(names, prefix + name) for name in (path.name, final_name))


def rename_over(source: Path, target: Path) -> None:
    """Rename a file, replacing the target, or a folder to an unused name. On Windows, retry while the file is in use."""
    deadline = time.monotonic() + _RENAME_TIMEOUT_SECONDS
    while True:
        try:
            source.replace(target)
            return
        except PermissionError:
            if not ON_WINDOWS or time.monotonic() > deadline:
                raise
            time.sleep(0.05)


def replace_folder(source: Path, target: Path, names: str) -> None:
    """Replace the folder ``target`` with ``source``, or keep it on failure. For ``names``, see :func:`delete_own`."""
    old = source.with_name(f"{source.name}.old")
    if target.exists():
        delete_own(old, names)  # left by a killed process
        rename_over(target, old)
    try:
        rename_over(source, target)
    except BaseException:
        if old.exists():
            rename_over(old, target)
        raise
    sync_folder(target.parent)
    delete_own(old, names)


def write_durably(path: Path, data: bytes) -> None:
    """Write a file atomically, so that a power loss cannot leave it incomplete.

    Only one process may write it at a time. The hidden name is always the same, so killed processes leave at most one file.
    """
    write_atomically(path, data, "new")


def write_atomically(path: Path, data: bytes | str, token: str = "") -> None:
    """Write bytes, or text as UTF-8, atomically. For ``token``, see :class:`PartialFile`."""
    with PartialFile(path, token) as file:
        with writing(path):
            file.partial.write_bytes(data.encode() if isinstance(data, str) else data)
        file.commit()


def make_parent_folder(path: Path) -> None:
    with writing(path):
        path.parent.mkdir(parents=True, exist_ok=True)


def partial_path(path: Path, token: str) -> Path:
    return path.with_name(f".{path.stem}.{token}.part{path.suffix}")


def sync_folder(folder: Path) -> None:
    """Flush the file names in a folder to disk, if possible."""
    if os.name != "posix":
        return
    descriptor = os.open(folder, os.O_RDONLY)
    try:
        os.fsync(descriptor)
    except OSError as error:
        if error.errno != errno.EINVAL:  # the file system does not support it
            raise
    finally:
        os.close(descriptor)


@contextlib.contextmanager
def writing(path: Path, *other_errors: type[Exception]) -> Iterator[None]:
    """Turn an ``OSError`` or one of ``other_errors`` into a ``MediaError`` that explains why a path cannot be written."""
    try:
        yield
    except (OSError, *other_errors) as error:
        raise write_error(path, error) from None


def write_error(path: Path, error: Exception) -> MediaError:
    """Convert a failed write into an error that tells the user the cause and the remedy."""
    code = getattr(error, "errno", None)
    too_long = ON_WINDOWS and len(str(path.absolute())) > _MAX_WINDOWS_PATH_CHARS
    if code in (errno.ENOSPC, errno.EDQUOT):
        return MediaError("{file}: the disk is full; free some space and run again", file=path)
    was_renamed = getattr(error, "filename2", None) is not None
    if ON_WINDOWS and code == errno.EACCES and (was_renamed or path.is_file()):
        return MediaError(
            "{file}: another program has it open; close it there and run again", file=path
        )
    if code in (errno.EACCES, errno.EPERM, errno.EROFS, errno.EEXIST, errno.ENOTDIR):
        return MediaError(
            "{folder}: cannot be written to; choose another folder", folder=path.parent
        )
    if code == errno.EFBIG:
        return MediaError(
            "{file}: the file is too large for this disk; choose another folder", file=path
        )
    if code == errno.ENAMETOOLONG or too_long:
        return MediaError("{file}: the name is too long; choose a shorter one", file=path)
    why = getattr(error, "strerror", None) or str(error) or type(error).__name__
    if not isinstance(error, OSError):  # an encoder or the muxer
        return MediaError(
            "{file}: FFmpeg refuses to write what the video holds ({why}); export the video again, and edit that",
            file=path,
            why=why,
        )
    return MediaError(
        "{file}: writing failed ({why}); check the disk and run again", file=path, why=why
    )


def take_lock(path: Path, held_message: Message, timeout: float = 0.0) -> FileLock:
    """Lock a file, so that one process at a time uses its folder.

    The lock is released when the process ends. Without ``flock``, the next process on the same machine clears the stale lock.

    Args:
        path: the file to lock; it is created if it does not exist.
        held_message: the error if another process holds the lock.
        timeout: seconds to wait for the lock.
    """
    if path.is_symlink():  # opening it would empty the file that it points to
        raise ConfigError("{file} is a symbolic link; delete it", file=path)
    if (content := _read_lock(path)) and not _LOCK_MARKER.fullmatch(content):
        raise ConfigError(  # locking would empty it
            "{file} exists, and soundini did not write it; move it, or choose another folder",
            file=path,
        )
    lock = FileLock(path)
    try:
        lock.acquire(timeout=timeout)
    except Timeout:
        marker = _LOCK_MARKER.fullmatch(_read_lock(path))
        if marker and marker[1] != socket.gethostname():
            raise ConfigError(
                "the machine {host} has locked this folder; if soundini no longer runs there, delete {file}",
                host=marker[1],
                file=path,
            ) from None
        raise ConfigError(held_message) from None
    except OSError as error:
        raise write_error(path, error) from None
    return lock


def _read_lock(path: Path) -> str:
    with contextlib.suppress(OSError):
        if path.is_file() and path.stat().st_size:
            with path.open(encoding="utf-8", errors="replace") as file:
                return file.read(1024)
    return ""


def is_system_file(path: Path) -> bool:
    """Return whether an operating system created a file, such as ``.DS_Store``."""
    match = _SYSTEM_FILE_NAME.fullmatch(path.name)
    return match is not None and bool(match[1] or not path.is_dir())


def files_in(folder: Path) -> list[Path]:
    """List the content of a folder, sorted by name, without files that operating systems create."""
    # The names are sorted, because Windows sorts paths without regard to case.
    return sorted(
        (p for p in folder.iterdir() if not is_system_file(p)), key=lambda path: path.name
    )


def file_hash(path: Path) -> str:
    """Compute the SHA-256 of a file. For a folder, hash the concatenated hashes of its files."""
    if path.is_dir():
        hashes = map(file_hash, files_in(path))
        return hashlib.sha256("".join(hashes).encode()).hexdigest()
    with path.open("rb") as file:
        return hashlib.file_digest(file, "sha256").hexdigest()


def home_folder() -> Path:
    """Return the folder for weights and jobs: ``$SOUNDINI_HOME``, or by default ``soundini`` in the user's cache folder."""
    if os.environ.get(HOME_VARIABLE):
        return Path(os.environ[HOME_VARIABLE]).expanduser()
    cache = os.environ.get("XDG_CACHE_HOME")
    return (Path(cache) if cache else Path.home() / ".cache") / "soundini"
