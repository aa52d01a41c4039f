"""Refuse the broken containers that FFmpeg would silently cut short."""

import re
import struct
from contextlib import suppress
from pathlib import Path

from PIL import Image

from soundini.errors import MediaError, Message
from soundini.media.containers import BLOCK, ByteOrder, boxes, changes_stream, chunk, read_at
from soundini.media.file_cache import once_per_file

_WAVE64 = b"riff\x2e\x91\xcf\x11\xa5\xd6\x28\xdb"
_HEADERS = (
    rb"RIFF....WAVE",
    rb"RF64....WAVE",
    rb"FORM....AIF[FC]",
    re.escape(_WAVE64),
    rb"fLaC[\0\x80]\0\0\x22",
    rb"OggS.{24}\x7fFLAC",
    rb"caff\0\x01\0\0desc",
    rb"TTA1\x01\0",
    rb"Creative Voice File\x1a",
    rb"\.snd\0\0\0",  # AU
    rb"FLV\x01.\0\0\0\x09\0\0\0\0",
    rb"nut/multimedia container\0",
    rb"\x30\x26\xb2\x75\x8e\x66\xcf\x11\xa6\xd9\0\xaa\0\x62\xce\x6c",  # Windows Media
)
"""First bytes of the formats that FFmpeg cannot follow into a second file, unlike Matroska, MPEG, AVI, Vorbis and Opus."""
_HEAD = 36
_WAVE64_DATA = b"data\xf3\xac\xd3\x11\x8c\xd1\x00\xc0\x4f\x8e\xdb\x8a"
_WAVE64_CHUNK = 24
"""Bytes of the name and the length of a chunk."""
_PLACEHOLDER = 1 << 60
"""Lengths of 64 bits from here on were written to a pipe."""
_TAGS = (b"TAG", b"ID3", b"APETAGEX", b"LIST", b"id3 ")
_MIN_SOUND_BYTES = 1024
"""Fewer bytes than this after a sound do not count as sound."""


@once_per_file()
def refuse_broken(path: Path) -> None:
    """Refuse a file that FFmpeg would cut short.

    Raises:
        MediaError: it is such a file.
    """
    head = read_at(path, 0, _HEAD)
    if _is_joined(path, head):
        why = Message("several files were joined by their bytes")
    elif _has_wrong_length(path, head):
        why = Message("its header states a wrong length")
    elif changes_stream(path):
        why = Message("its pictures continue in another stream")
    elif head[8:12] == b"WEBP" and 8 + int.from_bytes(head[4:8], "little") > path.stat().st_size:
        why = Message("the end of the file is missing")
    elif _is_untimed_gif(path, head):
        why = Message("its pictures have no times")
    else:
        return
    raise MediaError(
        "{file}: cannot be read to its end, because {why}; remux it, or export it again as one file",
        file=path,
        why=why,
    )


def _is_joined(path: Path, head: bytes) -> bool:
    """Return whether a second file begins inside a file."""
    if head[4:8] == b"ftyp":
        kinds = [kind for kind, _, _ in boxes(path)]
        return b"moov" in kinds and b"ftyp" in kinds[kinds.index(b"moov") :]
    header = next((each for each in _HEADERS if re.match(each, head, re.DOTALL)), None)
    if header is None:
        return False
    blocks = (read_at(path, at, BLOCK + _HEAD) for at in range(1, path.stat().st_size, BLOCK))
    return any(re.search(header, block, re.DOTALL) for block in blocks)


def _has_wrong_length(path: Path, head: bytes) -> bool:
    """Return whether the samples of a WAV, RF64, Wave64, AIFF or AU file go on after their stated end."""
    if len(head) < _HEAD:
        return False
    if head.startswith(b".snd"):
        return _continues(path, sum(struct.unpack(">II", head[4:12])), "big")
    if head.startswith(_WAVE64):
        return _has_wrong_wave64_length(path)
    if head[8:11] == b"AIF" and (found := chunk(path, b"SSND", "big")):
        return _continues(path, sum(found), "big")
    if head[8:12] != b"WAVE" or not (found := chunk(path, b"data", "little")):
        return False
    begin, length = found
    if head[12:16] == b"ds64":
        length = int.from_bytes(head[28:36], "little")
        return length >= _PLACEHOLDER or _continues(path, begin + length)
    return length > 0 and _continues(path, begin + length)  # FFmpeg takes 0 for unknown


def _has_wrong_wave64_length(path: Path) -> bool:
    at = read_at(path, 0, BLOCK).find(_WAVE64_DATA)
    if at < 0:
        return False
    length = int.from_bytes(read_at(path, at + 16, 8), "little")
    if length >= _PLACEHOLDER:
        return True
    rest = path.stat().st_size - (at + length)
    if rest < _MIN_SOUND_BYTES:
        return False
    padding = -length % 8
    following = int.from_bytes(read_at(path, at + length + padding + 16, 8), "little")
    return not _WAVE64_CHUNK <= following <= rest and _continues(path, at + length)


def _continues(path: Path, end: int, order: ByteOrder = "little") -> bool:
    """Return whether the bytes from a position on can only be sound: they are not a chunk, a tag or silence."""
    size = path.stat().st_size
    if size - end < _MIN_SOUND_BYTES:
        return False
    for at in {end, end + end % 2}:
        head = read_at(path, at, 8)
        is_name = all(0x20 <= letter < 0x7F for letter in head[:4])
        fits = 8 + int.from_bytes(head[4:], order) <= size - at
        if head.startswith(_TAGS) or (is_name and fits):
            return False
    return any(read_at(path, at, BLOCK).strip(b"\0") for at in range(end, size, BLOCK))


def _is_untimed_gif(path: Path, head: bytes) -> bool:
    """Return whether an animated GIF begins with a bare picture, which FFmpeg takes for its only one."""
    if not head.startswith((b"GIF87a", b"GIF89a")) or len(head) < _HEAD:
        return False
    palette = 3 << (head[10] & 7) + 1 if head[10] & 0x80 else 0
    if read_at(path, 13 + palette, 1) != b",":
        return False
    with suppress(Exception), Image.open(path) as picture:  # decoding reports any damage
        return getattr(picture, "is_animated", False)
    return False
