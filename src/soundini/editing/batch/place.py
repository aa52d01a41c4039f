"""The *place* of a batch: the root folder that holds all its inputs and outputs, either local or at an fsspec URL.

No path in a batch file may lead out of the root. Only the command line can name the root, so a file cannot grant itself access.
"""

import glob
import hashlib
import os
import re
import secrets
import unicodedata
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path, PurePath, PurePosixPath, PureWindowsPath
from typing import Any

from soundini.base.files import PartialFile, delete_own, home_folder, write_atomically, writing
from soundini.editing.request.edit import EditRequest
from soundini.editing.request.paths import find_named, resolve_named, sidecar_path, spelled_on_disk
from soundini.errors import ConfigError, MediaError, Option, SoundiniError, message_of
from soundini.media.png_folders import is_unchanged_export

_VERSIONS = ".marks"
"""Folder, inside the local copy of a remote root, that records the remote version of every fetched file."""


class Place:
    """Resolve the paths of a batch file, and refuse those that lead out of its root.

    Args:
        folder: the base of relative paths.
        root: the folder that holds every file that is read or written; None for ``folder``.

    Attributes:
        url: the URL of a :class:`RemotePlace`, and otherwise empty.
    """

    url = ""

    def __init__(self, folder: Path, root: Path | None = None) -> None:
        self.folder = folder.resolve()
        self._root_as_given = Path(os.path.normpath((folder if root is None else root).absolute()))
        self.root = self._root_as_given.resolve()

    def input(self, text: str) -> Path:
        """Resolve a path to read. It may be a link to something in the root."""
        path = self._absolute(self._find_moved(text))
        try:
            inside = path.resolve().is_relative_to(self.root)
        except OSError, RuntimeError:  # a symlink loop
            inside = False
        if not inside:
            raise self._outside_error(text)
        return path

    def inputs(self, text: str) -> list[Path]:
        """Return the sorted paths that a pattern matches. A plain path need not exist.

        Patterns skip what soundini wrote, which has a recipe next to it, so that the outputs of one run are not the inputs of
        the next.

        Raises:
            ConfigError: nothing matches.
        """
        paths = self.matches(text)
        if not paths:
            called = self.url or str(self.folder)
            raise ConfigError(
                "nothing matches {text}; paths begin at {called}", text=text, called=called
            )
        return paths

    def matches(self, text: str) -> list[Path]:
        """Return the same paths as :meth:`inputs`, or none if nothing matches."""
        path = self.input(text)
        if not glob.has_magic(text) or os.path.exists(path):  # noqa: PTH110 -- accepts any name
            return [path]
        pattern = _ignore_case(PurePath(resolve_named(Path(), text)).as_posix())
        forms = {unicodedata.normalize(form, pattern) for form in ("NFC", "NFD")}
        names = {n for p in forms for n in glob.glob(p, root_dir=self.folder, recursive=True)}  # noqa: PTH207 -- absolute ones too
        paths = [self.input(name) for name in sorted(names)]
        return [path for path in paths if not os.path.exists(sidecar_path(path))]  # noqa: PTH110

    def output_folder(self, text: str) -> Path:
        """Resolve the folder of the outputs. No part of its path below the root may be a link."""
        _check_encoding(text)
        folder = self._absolute(text)
        if not folder.is_relative_to(self.root):
            raise self._outside_error(text)
        refuse_links(folder, self.root)
        return folder

    def fetch(self, *paths: Path, missing_ok: bool = False) -> None:
        """Download files and folders before they are read. This does nothing for a local root."""

    def fetch_inputs(self, request: EditRequest) -> None:
        """Fetch the inputs of an edit, and any models that it names by a folder."""
        models = map(Path, (request.models, request.prior, request.listener))
        self.fetch(*dict.fromkeys(request.inputs), *filter(Path.is_absolute, models))

    def upload(self, *paths: Path) -> None:
        """Upload finished files. This does nothing for a local root."""

    def _find_moved(self, text: str) -> str:
        """If an absolute path no longer exists, search near the batch file, because the project may have been moved."""
        _check_encoding(text)
        is_absolute = bool(PureWindowsPath(text).anchor) and "\0" not in text
        return find_named(self.folder, text) if is_absolute else text

    def _absolute(self, text: str) -> Path:
        """Return a path as it is spelled on disk. Links in it are not followed."""
        if "\0" in text:
            raise ConfigError("{text!r} is not a path", text=text)
        plain = spelled_on_disk(Path(text))
        path = spelled_on_disk(Path(resolve_named(self.folder, str(plain))))
        if path.is_relative_to(self._root_as_given):  # on a Mac, /tmp is a link
            return self.root / path.relative_to(self._root_as_given)
        return path

    def name_folder(self, folder: Path) -> str:
        """Return the path of a folder relative to the root, or only its name if it is outside."""
        inside = folder.is_relative_to(self.root)
        return folder.relative_to(self.root).as_posix() if inside else folder.name

    def _outside_error(self, text: str) -> ConfigError:
        return ConfigError(
            "{text} leads out of {root}; move it there, or name a larger folder with {option}",
            text=text,
            root=self.root,
            option=Option("root"),
        )


def _ignore_case(pattern: str) -> str:
    """Make a pattern ignore case, because cameras write .MP4. Parts of the path without wildcards stay as they are."""
    parts = [
        re.sub(r"\[.*?\]|[^\W\d_]", _either_case, part) if glob.has_magic(part) else part
        for part in pattern.split("/")
    ]
    return "/".join(parts)


def _either_case(match: re.Match[str]) -> str:
    """Turn ``a`` into ``[Aa]``. Brackets stay, and so do letters such as ß, whose capital is longer."""
    cases = {match[0], match[0].lower(), match[0].upper()}
    return f"[{''.join(sorted(cases))}]" if max(map(len, cases)) == 1 else match[0]


def refuse_links(path: Path, root: Path) -> None:
    """Refuse an output path with a symbolic link in it below the root. The path need not exist yet."""
    for part in (path, *path.parents):
        if part == root:
            return
        if part.is_symlink():
            raise ConfigError(
                "{part} is a symbolic link; outputs are not written through links", part=part
            )


def _check_encoding(name: str) -> None:
    try:
        os.fsencode(name)
    except UnicodeEncodeError:
        raise ConfigError(
            "no file can be called {name!r} in this locale; rename it, or set PYTHONUTF8=1",
            name=name,
        ) from None


def output_path(folder: Path, name: str) -> Path:
    _check_encoding(name)
    path = Path(os.path.normpath(folder / f"{name}.mp4"))
    if "\0" in name or not path.is_relative_to(folder) or path.name == ".mp4":
        raise ConfigError(
            "the name {name!r} leads out of {folder}; choose another", name=name, folder=folder
        )
    return path


class RemotePlace(Place):
    """A remote folder, such as a bucket. Its ``root`` is a *mirror*: a local copy of what is read, in soundini's home.

    Files are fetched when they are read, and again after they changed. Outputs are uploaded under a temporary name, and renamed
    when they are complete. Remote names that would lead out of the mirror are ignored.

    Args:
        url: such as ``s3://bucket/project``. Each protocol needs its own fsspec package.
    """

    def __init__(self, url: str) -> None:
        try:
            import fsspec
        except ImportError:
            raise ConfigError(
                'addresses need fsspec; in your clone of soundini, run: pip install ".[cluster]"'
            ) from None
        self.url = url.rstrip("/")
        with self._reporting_errors(self.url):
            self._files, root = fsspec.url_to_fs(self.url)
        self._remote_root = root.rstrip("/")
        mirror = home_folder() / "mirrors" / hashlib.sha256(self.url.encode()).hexdigest()[:16]
        with writing(mirror):
            (mirror / _VERSIONS).mkdir(parents=True, exist_ok=True)
        super().__init__(mirror)

    def matches(self, text: str) -> list[Path]:
        """Return the local paths of the remote files that a pattern matches. It fetches none of them."""
        path = self.input(text)
        if not glob.has_magic(text):
            return [path]
        with self._reporting_errors(text):
            if self._files.exists(self._remote(path)):
                return [path]
            pattern = f"{glob.escape(self._remote_root)}/{_ignore_case(self._relative(path))}"
            paths = [path for name in self._files.glob(pattern) if (path := self._local(name))]
            neighbours = {
                self._local(name)
                for folder in {path.parent for path in paths}
                for name in self._files.ls(self._remote(folder), detail=False)
            }
        return sorted(path for path in paths if sidecar_path(path) not in neighbours)

    def _find_moved(self, text: str) -> str:
        """Return the path unchanged, because a search could find a different file of the same name in the mirror."""
        return text

    def fetch(self, *paths: Path, missing_ok: bool = False) -> None:
        """Fetch what changed, and delete from the mirror what no longer exists remotely."""
        for path in paths:
            with self._reporting_errors(self._relative(path)):
                self._files.invalidate_cache()  # fsspec caches folder listings
                if self._files.isdir(self._remote(path)):
                    names = self._files.find(self._remote(path))
                    files = {file for name in names if (file := self._local(name))}
                    self._delete_stale(path, files)
                elif self._files.exists(self._remote(path)):
                    files = {path}
                elif missing_ok:
                    files = set()
                    delete_own(path, re.escape(path.name))
                else:
                    raise MediaError(
                        "{url}/{file}: there is no such file",
                        url=self.url,
                        file=self._relative(path),
                    )
                for file in sorted(files):
                    self._fetch_file(file)

    def _delete_stale(self, folder: Path, current: set[Path]) -> None:
        for path in set(folder.rglob("*")) - current:
            is_complete = path.is_file() and not path.name.startswith(".")  # not being fetched
            if is_complete and (self._fetched_version(path) or is_unchanged_export(path)):
                delete_own(path, re.escape(path.name))

    def upload(self, *paths: Path) -> None:
        """Upload files. Each upload is atomic."""
        for path in paths:
            target = PurePosixPath(self._remote(path))
            partial = str(target.with_name(f".{target.name}.{secrets.token_hex(4)}.part"))
            with self._reporting_errors(self._relative(path)):
                # A bucket has no folders, and may refuse to make any. If a folder is really needed, the upload fails.
                with suppress(Exception):
                    self._files.makedirs(str(target.parent), exist_ok=True)
                try:
                    self._files.put_file(str(path), partial)
                    self._rename(partial, str(target))
                except BaseException:
                    if self._files.exists(partial):
                        self._files.rm_file(partial)
                    raise
                self._files.invalidate_cache()
                write_atomically(self._version_file(path), self._remote_version(path))

    def _rename(self, old: str, new: str) -> None:
        """Rename a remote file, and replace the one that has the new name.

        Buckets cannot rename. Their ``mv`` copies, and reads names with brackets as patterns.
        """
        from fsspec import AbstractFileSystem
        from fsspec.asyn import AsyncFileSystem
        from fsspec.implementations.local import LocalFileSystem

        inherited = type(self._files).mv is AbstractFileSystem.mv
        if inherited or isinstance(self._files, AsyncFileSystem):
            self._files.cp_file(old, new)
            self._files.rm_file(old)
            return
        if not isinstance(self._files, LocalFileSystem) and self._files.exists(new):
            self._files.rm_file(new)  # file servers refuse to rename over a file
        self._files.mv(old, new)

    def _fetch_file(self, path: Path) -> None:
        version = self._remote_version(path)
        if path.is_file() and self._fetched_version(path) == version:
            return
        path.parent.mkdir(parents=True, exist_ok=True)
        with PartialFile(path) as file:
            self._files.get_file(self._remote(path), str(file.partial))
            file.commit()
        write_atomically(self._version_file(path), version)

    def _remote_version(self, path: Path) -> str:
        """Return a text that changes when the remote file changes."""
        info = self._files.info(self._remote(path))
        stamps = ("size", "ETag", "etag", "mtime", "LastModified", "updated", "created")
        return repr([str(info.get(name)) for name in stamps])

    def _fetched_version(self, path: Path) -> str | None:
        try:
            return self._version_file(path).read_text("utf-8")
        except OSError:
            return None

    def _version_file(self, path: Path) -> Path:
        name = hashlib.sha256(self._relative(path).encode()).hexdigest()
        return self.root / _VERSIONS / name

    def _relative(self, path: Path) -> str:
        return path.relative_to(self.root).as_posix()

    def _remote(self, path: Path) -> str:
        name = self._relative(path)
        return self._remote_root if name == "." else f"{self._remote_root}/{name}"

    def _local(self, name: Any) -> Path | None:
        """Return the local path of a remote file, or None if its name leads out of the mirror."""
        try:
            parts = PurePosixPath(name).relative_to(self._remote_root).parts
        except ValueError:
            return None
        path = Path(os.path.normpath(self.root.joinpath(*parts)))
        inside = path.is_relative_to(self.root) and path != self.root
        return path if inside and ".." not in parts and parts[0] != _VERSIONS else None

    @contextmanager
    def _reporting_errors(self, what: str) -> Iterator[None]:
        try:
            yield
        except SoundiniError:
            raise
        except Exception as error:  # each kind of storage raises its own errors
            raise ConfigError(
                "cannot reach {what} at {url}: {why}",
                what=what,
                url=self.url,
                why=message_of(error),
            ) from None
