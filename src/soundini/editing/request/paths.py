"""Resolve the paths in a request and in its *record*, the ``.recipe.json`` beside an output.

A record must still find its inputs after the project was moved, or copied from another operating system.
"""

import os
import re
import unicodedata
from collections.abc import Callable
from pathlib import Path
from urllib.parse import unquote

from soundini.base.settings_files import read_json

_FRAME = re.compile("[0-9]{1,9}")
_PATH = re.compile(r"[/\\]|\.[^\W\d]\w*$")


_RECORD = ".recipe.json"


def sidecar_path(output: Path) -> Path:
    """Return the path of an output's record: ``out.recipe.json``, or ``out.mov.recipe.json`` for a layer.

    If a layer's record already exists under the shorter name, that name is kept.
    """
    short = output.with_suffix(_RECORD)
    if output.suffix.lower() == ".mp4" or is_record_of(short, output):
        return short
    return output.with_name(output.name + _RECORD)


def is_record_of(path: Path, output: Path) -> bool:
    """Return whether a file is the record of an edit with that output."""
    try:
        request = read_json(path)["request"]
        names = {
            Path(resolve_named(path.parent, request[key])).name
            for key in ("output", "layer")
            if request.get(key)
        }
    except OSError, ValueError, LookupError, TypeError, AttributeError:
        return False
    return output.name in names


def find_named(folder: Path, name: str) -> str:
    """Locate a file that a recipe in ``folder`` refers to.

    If the path no longer exists, assume that the project was moved, and search for its trailing components, such as
    ``clips/street.mp4`` or ``street.mp4``, in the folder and in its parent.
    """
    path = resolve_named(folder, name)
    if os.path.lexists(path):
        return path
    parts = [part for part in re.split(r"[\\/]+", name) if part not in ("", "..")]
    for top in (folder, folder / ".."):
        for first in range(len(parts)):
            moved = os.path.normpath(top.joinpath(*parts[first:]))
            if os.path.exists(moved):  # noqa: PTH110 -- accepts any name
                return moved
    return path


def resolve_named(folder: Path, name: str) -> str:
    """Resolve a path in a recipe against the recipe's folder. It may have been written on Windows."""
    if os.sep == "/" and "\\" in name and not os.path.lexists(folder / name):
        name = name.replace("\\", "/")
    return os.path.normpath(folder / name)


def spelled_on_disk(path: Path) -> Path:
    """Return the path as it is spelled on disk, where accents may use another Unicode normalisation.

    ``~`` is expanded, and a URL such as ``file:///clips/a%20b.mp4`` becomes a path.
    """
    if path.parts[:1] in (("~",), ("file:",)) and not os.path.lexists(path):
        address = unquote(path.as_posix().removeprefix("file:"))
        if os.name == "nt":  # file:///C:/clips/a.mp4
            address = address.lstrip("/")
        path = path.expanduser() if path.parts[0] == "~" else Path(address)
    if str(path).isascii() or "\0" in str(path) or os.path.lexists(path):
        return path
    existing = Path(path.anchor)
    for part in path.relative_to(path.anchor).parts:
        if not os.path.lexists(existing / part) and existing.is_dir():
            plain = unicodedata.normalize("NFC", part)
            names = os.listdir(existing)  # noqa: PTH208
            part = next(
                (name for name in names if unicodedata.normalize("NFC", name) == plain), part
            )
        existing /= part
    return existing if os.path.lexists(existing) else path


def keyed_path(text: str) -> tuple[int | None, Path]:
    """Split ``48=b.png`` into a frame and a path. The frame is None if a file has that whole name."""
    head, equals, tail = text.partition("=")
    if equals and _FRAME.fullmatch(head) and not os.path.lexists(text):
        return int(head), Path(tail)
    return None, Path(text)


def is_mask_file(text: str) -> bool:
    """Return whether an entry of ``keep`` or ``add`` is a path: it has a suffix, or a slash as in ``masks/``."""
    return _PATH.search(text) is not None


def changed_mask(text: str, change: Callable[[str], str]) -> str:
    """Apply a function to the path in ``mask.png`` or ``48=mask.png``."""
    frame, path = keyed_path(text)
    return ("" if frame is None else f"{frame}=") + change(str(path))


def relative_path(folder: Path, name: str) -> str:
    """Return a path relative to a folder, or an absolute path if it is on another drive."""
    try:
        return Path(os.path.relpath(name, folder)).as_posix()
    except ValueError:
        return str(Path(name).absolute())
