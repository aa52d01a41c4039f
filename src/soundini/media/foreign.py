"""Recognises files that are not a video, a sound or an image, and says what to do with them."""

import re
from pathlib import Path

from soundini.errors import MediaError, Message
from soundini.media.containers import read_at

_HEAD = 512
_ARRAYS = Message("save one array of it as .npy, or a picture as PNG")
_PICTURE = Message("for a mask, export it as PNG")
_MIX = Message("export its mix as WAV")
_FILM = Message("export its film as MP4")
_PLAY_NOTES = Message("export the sound as WAV from a music program")
_UNPACK = Message("unpack it first")
_UNPACK_ARRAYS = Message("unpack it first, or save one array of it as .npy, or a picture as PNG")
_LFS = Message("fetch the file itself, with: git lfs pull")
_DOWNLOAD = Message("download the file itself")
_PLAYED = Message("name the file that is played")
_MEANT = Message("name the file that you mean")
_OFFICE = Message("a document of an office program")
_EXPORT = Message("export the video, sound or picture in it")
_ATTACHMENT = Message("save what is attached to it")
_PICKLES = (b"\x80\x03", b"\x80\x04", b"\x80\x05")
_BY_SIGNATURE = (
    (b"version https://git-lfs", Message("a pointer of Git LFS"), _LFS),
    (b"\xd0\xcf\x11\xe0", _OFFICE, _EXPORT),
    (b"PK\x03\x04", Message("a ZIP archive, as .npz and .zip are"), _UNPACK_ARRAYS),
    (_PICKLES, Message("a pickle of Python"), _ARRAYS),
    (b"\x89HDF", Message("an HDF5 file, as .h5 and new .mat are"), _ARRAYS),
    (b"MATLAB", Message("a file of MATLAB"), _ARRAYS),
    (b"\x1f\x8b", Message("compressed with gzip"), _UNPACK),
    (b"7z\xbc\xaf", Message("a 7-Zip archive"), _UNPACK),
    (b"Rar!", Message("a RAR archive"), _UNPACK),
    (b"%PDF", Message("a PDF document"), _PICTURE),
    (b"%!PS", Message("a drawing (PostScript)"), _PICTURE),
    (b"{\\rtf", Message("a text document"), _MEANT),
    (b"MThd", Message("MIDI, which holds notes and no sound"), _PLAY_NOTES),
    (b"#EXTM3U", Message("a playlist, which names other files"), _PLAYED),
    (b"[InternetShortcut]", Message("a link to a web page"), _DOWNLOAD),
    (b"d8:announce", Message("a torrent, which names other files"), _DOWNLOAD),
)
"""First bytes of a file, what it is, and what to do instead."""
_PROJECTS = (
    (
        _PICTURE,
        "kra Krita, xcf GIMP, ora OpenRaster, clip Clip Studio, procreate Procreate, pdn Paint.NET",
    ),
    (
        _MIX,
        "als Ableton Live, flp FL Studio, aup Audacity, aup3 Audacity, cpr Cubase, rpp REAPER, ptx Pro Tools",
    ),
    (
        _FILM,
        "prproj Premiere Pro, aep After Effects, drp DaVinci Resolve, kdenlive Kdenlive, blend Blender",
    ),
)
"""For each suffix of a project file: its program, and what to do instead."""
_BY_SUFFIX = {
    f".{suffix}": (Message("a project of {program}", {"program": program}), remedy)
    for remedy, listed in _PROJECTS
    for suffix, _, program in (each.partition(" ") for each in listed.split(", "))
}
_HTML = (b"<!doctype html", b"<html", b"<head", b"<body")
_OFFICE_PARTS = (
    b"[Content_Types].xml",
    b"mimetypeapplication/",
    b"word/",
    b"ppt/",
    b"xl/",
    b"Index/",
)
"""Names of files near the beginning of the ZIP archives that office programs save."""
_MAIL = re.compile(rb"(return-path|received|delivered-to|from|mime-version|message-id): ")
_JSON = re.compile(rb"\{\s*[\"}]|\[\s*[\[{\"]")
_SUBTITLES = (b"-->", b"[script info]")
_CONTROLS = re.compile(rb"[^\t\n\f\r -\xff]")
"""Bytes that no encoding of 8 bits uses in text."""


def unsupported_kind(path: Path, *, by_signature: bool = False) -> MediaError | None:
    """Return the error for a readable file of a kind that is not supported, or None if its kind is unknown.

    Args:
        by_signature: whether only its first bytes count, because FFmpeg may find sound or pictures in it.
    """
    head = read_at(path, 0, _HEAD)
    known = (
        _by_signature(head)
        if by_signature
        else _BY_SUFFIX.get(path.suffix.lower()) or _by_content(head)
    )
    if known is None:
        return None
    return MediaError(
        "{file}: is not a video, sound or image file, but {what}; {remedy}",
        file=path,
        what=known[0],
        remedy=known[1],
    )


def _by_signature(head: bytes) -> tuple[Message, Message] | None:
    if head.startswith(b"PK\x03\x04") and any(part in head for part in _OFFICE_PARTS):
        return _OFFICE, _EXPORT
    return next(
        ((name, remedy) for mark, name, remedy in _BY_SIGNATURE if head.startswith(mark)), None
    )


def _by_content(head: bytes) -> tuple[Message, Message] | None:
    if known := _by_signature(head):
        return known
    text = head.removeprefix(b"\xef\xbb\xbf").lstrip().lower()
    if text.startswith(_HTML):
        return Message("a web page (HTML)"), _DOWNLOAD
    if b"<svg" in text:
        return Message("a drawing (SVG)"), _PICTURE
    if _JSON.match(text):
        return Message("JSON"), _MEANT
    if _MAIL.match(text):
        return Message("an e-mail"), _ATTACHMENT
    if any(mark in text for mark in _SUBTITLES):
        return Message("subtitles"), _MEANT
    return (Message("plain text"), _MEANT) if _is_text(head) else None


def _is_text(head: bytes) -> bool:
    """Return whether a file begins like text, in any encoding that programs save."""
    return head.startswith((b"\xff\xfe", b"\xfe\xff")) or not _CONTROLS.search(head)
