"""The server's own errors, and the functions that prepare any error for a visitor.

An error names the field of the form that caused it, so that the page can show it there. It names files by their *labels*, which
are the visitor's names for them, and never by the server's paths.
"""

from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from pathlib import Path, PurePath
from typing import Any

from soundini.errors import ConfigError, MaskError, MediaError, Message, SoundiniError, UnheardError

_FIELD_ATTRIBUTE = "form_field"


class MissingError(ConfigError):
    """The file or job does not exist, or belongs to somebody else."""


class BusyError(ConfigError):
    """Too many edits are waiting."""


class TooLargeError(MediaError):
    """A file is too large, or the storage is full."""


@contextmanager
def blaming(field: str) -> Iterator[None]:
    """Attribute errors raised in this context to a field of the form. If calls are nested, the innermost wins."""
    try:
        yield
    except SoundiniError as error:
        if not field_of(error):
            setattr(error, _FIELD_ATTRIBUTE, field)
        raise


def field_of(error: BaseException) -> str:
    """Return the field of the form that caused an error, or an empty text."""
    by_type = {MaskError: "masks", UnheardError: "sound"}
    fields = (field for kind, field in by_type.items() if isinstance(error, kind))
    return getattr(error, _FIELD_ATTRIBUTE, "") or next(fields, "")


@contextmanager
def hiding_paths(labels: Mapping[Path, str]) -> Iterator[None]:
    """Apply :func:`without_paths` to errors raised in this context."""
    try:
        yield
    except SoundiniError as error:
        renamed = type(error)(without_paths(error.message, labels))
        setattr(renamed, _FIELD_ATTRIBUTE, field_of(error))
        raise renamed from None


def without_paths(message: Message, labels: Mapping[Path, str]) -> Message:
    """Replace the server's paths in a message by their labels.

    Args:
        labels: the label of each path. A folder has an empty label, and is cut from the paths of its files.
    """

    def relabel(value: Any) -> Any:
        if not isinstance(value, PurePath):
            return value
        if (label := labels.get(Path(value))) is not None:
            return label or "the job"
        folders = [folder for folder, label in labels.items() if not label]
        inside = (value.relative_to(folder) for folder in folders if folder in value.parents)
        return str(min(inside, key=lambda path: len(path.parts), default=value))

    return message.map(relabel)
