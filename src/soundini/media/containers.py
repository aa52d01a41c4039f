"""Parse the top-level structure of media files, which FFmpeg does not expose, and detect truncated files.

MP4, QuickTime and HEIC files consist of *boxes*, and WAV, AVI and AIFF files of *chunks*. Each states its name and its length.
"""

from collections.abc import Iterator
from itertools import takewhile
from pathlib import Path
from typing import Literal

from soundini.media.file_cache import once_per_file

ByteOrder = Literal["little", "big"]

BLOCK_BYTES = 1 << 20
"""Size of each read when a file is searched."""
ISO_BOXES = (b"ftyp", b"moov", b"mdat", b"free", b"skip", b"wide", b"styp", b"moof", b"sidx")
"""Names of the boxes with which an MP4 or one of its relatives can begin."""
_MAX_PARTS = 100_000
"""Maximum number of boxes or chunks to examine per file."""
_MAX_MOOV_BYTES = 1 << 26
_PLACEHOLDER_BYTES = 0x7F000000
"""Minimum chunk length that is treated as a placeholder. Programs that write to a pipe cannot state the real length."""
_SUSPECT_BYTES = 0x3B000000
"""Some programs use about 1 GB as the placeholder. A length above this is one if it also exceeds eight times the file size."""
_MATROSKA = b"\x1a\x45\xdf\xa3"
_MATROSKA_SEGMENT = b"\x18\x53\x80\x67"


def read_at(path: Path, at: int, count: int) -> bytes:
    with path.open("rb") as file:
        file.seek(at)
        return file.read(count)


def boxes(path: Path) -> Iterator[tuple[bytes, int, int]]:
    """Yield the name, the position and the length of each top-level box (ISO/IEC 14496-12, 4.2)."""
    at, size = 0, path.stat().st_size
    with path.open("rb") as file:
        for _ in range(_MAX_PARTS):
            file.seek(min(at, size))  # in a file of another kind, a length may be beyond any seek
            head = file.read(16)
            length = int.from_bytes(head[:4])
            if length == 1 and len(head) == 16:
                length = int.from_bytes(head[8:])
            if len(head) < 8 or length < 8:
                return
            yield head[4:8], at, length
            at += length


def moov_box(path: Path) -> bytes:
    """Return the box of an MP4 that describes its streams. For other files, the result is empty."""
    for name, at, length in boxes(path):
        if name == b"moov" and length < _MAX_MOOV_BYTES:
            return read_at(path, at, length)
    return b""


def _chunks(path: Path, order: ByteOrder) -> Iterator[tuple[bytes, int, int]]:
    """Yield the name, the position of the content and the stated length of each chunk (EA IFF 85)."""
    at = 12
    with path.open("rb") as file:
        for _ in range(_MAX_PARTS):
            file.seek(at)
            head = file.read(8)
            if len(head) < 8:
                return
            length = int.from_bytes(head[4:], order)
            yield head[:4], at + 8, length
            at += 8 + length + length % 2


def find_chunk(path: Path, name: bytes, order: ByteOrder) -> tuple[int, int] | None:
    """Return the position of a chunk's content and its stated length, or None if the file has no such chunk."""
    return next(((at, length) for found, at, length in _chunks(path, order) if found == name), None)


@once_per_file()
def is_cut_off(path: Path) -> bool:
    """Return whether a part of the container reaches beyond the end of the file, as after an incomplete copy.

    MP4 and its relatives, Matroska, WebM, AVI, WAV and AIFF state the lengths of their parts. For other containers, and for
    lengths that are placeholders, the result is False.
    """
    size = path.stat().st_size
    head = read_at(path, 0, 12)
    if head[4:8] in ISO_BOXES:
        named = takewhile(lambda box: box[0].isalnum(), boxes(path))  # what follows is not a box
        return any(at + length > size for _, at, length in named)
    if head[:4] in (b"RIFF", b"FORM"):
        chunks = _chunks(path, "little" if head[:4] == b"RIFF" else "big")
        stated = takewhile(lambda chunk: not _is_placeholder(chunk[0], chunk[2], size), chunks)
        return any(at + length > size for _, at, length in stated)
    return head[:4] == _MATROSKA and _matroska_end(path) > size


def wav_completeness(path: Path) -> float:
    """Return the fraction of its stated samples that a WAV file holds, or 1 if it states no number.

    FFmpeg does not notice that samples are missing.
    """
    begin, length = find_chunk(path, b"data", "little") or (0, 0)
    size = path.stat().st_size
    return 1.0 if _is_placeholder(b"data", length, size) else min(1.0, (size - begin) / length)


def _is_placeholder(name: bytes, length: int, file_size: int) -> bool:
    """Return whether the stated length of a chunk means "unknown"."""
    if length == 0:
        return name == b"data"
    return length >= _PLACEHOLDER_BYTES or (length >= _SUSPECT_BYTES and length > 8 * file_size)


def _matroska_end(path: Path) -> int:
    """Return the stated end of the first segment, or 0 if its length is unknown (RFC 8794, 4 and 6)."""
    head = read_at(path, 0, 4096)
    rest = head.partition(_MATROSKA_SEGMENT)[2]
    if not any(rest[:1]):
        return 0
    width = 9 - rest[0].bit_length()  # the leading zeros tell how many bytes the length has
    unknown = (1 << 7 * width) - 1
    length = int.from_bytes(rest[:width]) & unknown
    return 0 if length == unknown else len(head) - len(rest) + width + length
