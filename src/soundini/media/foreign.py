"""Recognise files that are not a video, a sound or an image, so that the error can name their type and a remedy."""

from contextlib import suppress
from pathlib import Path

import puremagic

from soundini.errors import MediaError, Message
from soundini.media.containers import read_at

_HEAD_BYTES = 512
_SAVE_ARRAY = Message("save one array of it as .npy, or a picture as PNG")
_EXPORT_PNG = Message("for a mask, export it as PNG")
_UNPACK = Message("unpack it first, or export its content from the program that made it")
_DOWNLOAD = Message("download the file itself")
_NAME_ANOTHER = Message("name the file that you mean")
_REFUSED_BEFORE_OPENING = {
    **dict.fromkeys(
        (".doc", ".docx", ".xls", ".xlsx", ".ppt", ".pptx", ".odt", ".ods", ".odp"),
        (
            Message("a document of an office program"),
            Message("export the video, sound or picture in it"),
        ),
    ),
    **dict.fromkeys((".zip", ".7z", ".rar"), (Message("an archive"), _UNPACK)),
    **dict.fromkeys(
        (".m3u", ".m3u8"),
        (Message("a playlist, which names other files"), Message("name the file that is played")),
    ),
    ".gz": (Message("compressed with gzip"), _UNPACK),
    ".pdf": (Message("a PDF document"), _EXPORT_PNG),
}
"""The description and the remedy for each type, by its usual suffix. FFmpeg would find embedded media in these, or hang."""
_UNSUPPORTED = {
    **_REFUSED_BEFORE_OPENING,
    **dict.fromkeys((".npz", ".pickle", ".h5", ".mat"), (Message("a file of data"), _SAVE_ARRAY)),
    **dict.fromkeys((".svg", ".eps", ".ps", ".xcf"), (Message("a drawing"), _EXPORT_PNG)),
    ".mid": (
        Message("MIDI, which holds notes and no sound"),
        Message("export the sound as WAV from a music program"),
    ),
    ".html": (Message("a web page (HTML)"), _DOWNLOAD),
    ".url": (Message("a link to a web page"), _DOWNLOAD),
    ".eml": (Message("an e-mail"), Message("save what is attached to it")),
    ".json": (Message("JSON"), _NAME_ANOTHER),
    **dict.fromkeys(
        (".txt", ".csv", ".tsv", ".xml", ".srt", ".vtt"), (Message("plain text"), _NAME_ANOTHER)
    ),
}


def refuse_foreign(path: Path) -> None:
    """Refuse a file whose first bytes show a type that must not be passed to FFmpeg."""
    with suppress(puremagic.PureError):
        if advice := _REFUSED_BEFORE_OPENING.get(
            puremagic.from_string(read_at(path, 0, _HEAD_BYTES))
        ):
            raise unsupported_kind(path) or _error(path, *advice)


def unsupported_kind(path: Path) -> MediaError | None:
    """Return the error for a readable file of a type that is not supported, or None if its type is unknown."""
    with suppress(puremagic.PureError, ValueError):  # an empty file is a ValueError
        if advice := _UNSUPPORTED.get(puremagic.from_file(path)):
            return _error(path, *advice)
    return None


def _error(path: Path, what: Message, remedy: Message) -> MediaError:
    return MediaError(
        "{file}: is not a video, sound or image file, but {what}; {remedy}",
        file=path,
        what=what,
        remedy=remedy,
    )
