"""Names files that are not a video, a sound or an image, and says what to do with them."""

from pathlib import Path

import puremagic

from soundini.errors import MediaError, Message
from soundini.media.file_cache import once_per_file

_ARRAYS = Message("save one array of it as .npy, or a picture as PNG")
_PICTURE = Message("for a mask, export it as PNG")
_UNPACK = Message("unpack it first, or export its content from the program that made it")
_DOWNLOAD = Message("download the file itself")
_MEANT = Message("name the file that you mean")
_REFUSED_AT_ONCE = {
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
    ".pdf": (Message("a PDF document"), _PICTURE),
}
"""What a file is and what to do instead, by the suffix of its type. FFmpeg may find media in these, or wait for them."""
_KINDS = {
    **_REFUSED_AT_ONCE,
    **dict.fromkeys((".npz", ".pickle", ".h5", ".mat"), (Message("a file of data"), _ARRAYS)),
    **dict.fromkeys((".svg", ".eps", ".ps", ".xcf"), (Message("a drawing"), _PICTURE)),
    ".mid": (
        Message("MIDI, which holds notes and no sound"),
        Message("export the sound as WAV from a music program"),
    ),
    ".html": (Message("a web page (HTML)"), _DOWNLOAD),
    ".url": (Message("a link to a web page"), _DOWNLOAD),
    ".eml": (Message("an e-mail"), Message("save what is attached to it")),
    ".json": (Message("JSON"), _MEANT),
    **dict.fromkeys(
        (".txt", ".csv", ".tsv", ".xml", ".srt", ".vtt"), (Message("plain text"), _MEANT)
    ),
}


def unsupported_kind(path: Path, *, before_opening: bool = False) -> MediaError | None:
    """Return the error for a readable file of a kind that is not supported, or None if its kind is unknown.

    Args:
        before_opening: whether only those kinds count that FFmpeg must not try.
    """
    known = (_REFUSED_AT_ONCE if before_opening else _KINDS).get(_type_of(path))
    if known is None:
        return None
    return MediaError(
        "{file}: is not a video, sound or image file, but {what}; {remedy}",
        file=path,
        what=known[0],
        remedy=known[1],
    )


@once_per_file()
def _type_of(path: Path) -> str:
    """Return the usual suffix of a file's type, or nothing if that is unknown."""
    try:
        return puremagic.from_file(path)
    except puremagic.PureError, ValueError:  # an empty file is a ValueError
        return ""
