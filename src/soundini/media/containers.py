"""The structure of media files: boxes, chunks and packets. Tells whether the end of a file is missing."""

from collections.abc import Iterator
from itertools import takewhile
from pathlib import Path
from typing import Literal

from soundini.media.file_cache import once_per_file

ByteOrder = Literal["little", "big"]

_MAX_PARTS = 100_000
"""Boxes or chunks of a container that are examined at most."""
_UNKNOWN = 0x7F000000
"""32-bit lengths from here on are placeholders, written by programs that write to a pipe."""
BLOCK = 1 << 20
_LISTS = 8
"""Files whose lists of parts are kept, because these can be long."""

_LARGE = 0x3B000000
_FEW = 8
"""A length of at least ``_LARGE`` is a placeholder too if the file has less than one in ``_FEW`` of its bytes."""
ISO_BOXES = (b"ftyp", b"moov", b"mdat", b"free", b"skip", b"wide", b"styp", b"moof", b"sidx")
_EBML = b"\x1a\x45\xdf\xa3"
_SEGMENT = 0x18538067
_MAX_HEADER_BYTES = 1 << 26

_SIZES = (188, 192, 204)
"""Bytes of a packet in a broadcast: plain, with a time before it, or with a checksum after it."""
_SYNC = 0x47
"""First byte of a packet in a broadcast."""
_SYNCS = 5
_END_BYTES = 1 << 21
"""Bytes at each end of a broadcast in which pictures are searched."""
_PICTURES = range(0xE0, 0xF0)


def read_at(path: Path, at: int, count: int) -> bytes:
    with path.open("rb") as file:
        file.seek(at)
        return file.read(count)


@once_per_file(_LISTS)
def chunks(path: Path, order: ByteOrder) -> tuple[tuple[bytes, int, int], ...]:
    """List the chunks of a file (EA IFF 85): name, position of the content, stated length."""
    found = []
    with path.open("rb") as file:
        at = 12
        for _ in range(_MAX_PARTS):
            file.seek(at)
            head = file.read(8)
            if len(head) < 8:
                break
            length = int.from_bytes(head[4:], order)
            found.append((head[:4], at + 8, length))
            at += 8 + length + length % 2
    return tuple(found)


def chunk(path: Path, name: bytes, order: ByteOrder) -> tuple[int, int] | None:
    """Return the position of a chunk's content and its stated length."""
    return next(((at, length) for kind, at, length in chunks(path, order) if kind == name), None)


@once_per_file(_LISTS)
def boxes(path: Path) -> tuple[tuple[bytes, int, int], ...]:
    """List the top-level boxes of a file (ISO/IEC 14496-12, 4.2): kind, position, length."""
    found = []
    at = 0
    size = path.stat().st_size
    with path.open("rb") as file:
        for _ in range(_MAX_PARTS):
            if at >= size:  # in a file of another kind, a length may be beyond any seek
                break
            file.seek(at)
            head = file.read(16)
            if len(head) < 8:
                break
            length = int.from_bytes(head[:4])
            if length == 1 and len(head) == 16:
                length = int.from_bytes(head[8:])
            if length < 8:
                break
            found.append((head[4:8], at, length))
            at += length
    return tuple(found)


def header(path: Path) -> bytes:
    """Return the part of an MP4 or Matroska file that describes its streams. It is empty for other files."""
    if read_at(path, 0, 4) == _EBML:
        return read_at(path, 4, BLOCK)
    for kind, at, length in boxes(path):
        if kind == b"moov" and length < _MAX_HEADER_BYTES:
            return read_at(path, at, length)
    return b""


@once_per_file()
def is_cut_off(path: Path) -> bool:
    """Return whether a part of the container reaches beyond the end of the file.

    MP4 and its relatives, Matroska, WebM, AVI, WAV and AIFF state the length of each part, so an incomplete copy shows. Other
    containers, parts of unknown length and placeholders prove nothing.
    """
    size = path.stat().st_size
    head = read_at(path, 0, 12)
    if head[4:8] in ISO_BOXES:
        named = takewhile(lambda box: box[0].isalnum(), boxes(path))  # what follows is not a box
        return any(at + length > size for _, at, length in named)
    if head[:4] in (b"RIFF", b"FORM"):
        return _riff_end(path, size, "little" if head[:4] == b"RIFF" else "big") > size
    return head[:4] == _EBML and _matroska_end(path) > size


def riff_fraction(path: Path) -> float:
    """Return the fraction of the stated samples that a WAV file holds, or 1 if it states no number.

    FFmpeg does not notice missing samples.
    """
    found = chunk(path, b"data", "little")
    size = path.stat().st_size
    if found is None:
        return 1.0
    begin, length = found
    unknown = length == 0 or _is_placeholder(length, size)
    return 1.0 if unknown else min(1.0, (size - begin) / length)


def _is_placeholder(length: int, size: int) -> bool:
    return length >= _UNKNOWN or (length >= _LARGE and _FEW * size < length)


def _riff_end(path: Path, size: int, order: ByteOrder) -> int:
    """Return the end of the last chunk, or 0 if a length is a placeholder."""
    end = 12
    for name, at, length in chunks(path, order):
        if _is_placeholder(length, size) or (length == 0 and name == b"data"):
            return 0
        end = at + length
    return end


def _matroska_end(path: Path) -> int:
    """Return the end of the first segment, or 0 if its length is unknown (RFC 8794, 5 and 6)."""
    at = 0
    for _ in range(4):
        head = read_at(path, at, 12)
        name_width = 9 - head[0].bit_length() if head and head[0] else 9
        if not name_width <= 4 or len(head) <= name_width:
            return 0
        first = head[name_width]
        width = 9 - first.bit_length() if first else 9
        digits = head[name_width : name_width + width]
        if width > 8 or len(digits) < width:
            return 0
        length = int.from_bytes(digits) & ((1 << 7 * width) - 1)
        if length == (1 << 7 * width) - 1:
            return 0
        at += name_width + width + length
        if int.from_bytes(head[:name_width]) == _SEGMENT:
            return at
    return 0


def changes_stream(path: Path) -> bool:
    """Return whether the pictures of a broadcast continue under another stream number, which players do not follow."""
    head = read_at(path, 0, 5)
    if _SYNC not in (*head[:1], *head[4:]):
        return False
    first = next(_pictures(read_at(path, 0, _END_BYTES)), None)
    if first is None:
        return False
    numbers = list(_pictures(read_at(path, max(0, path.stat().st_size - _END_BYTES), _END_BYTES)))
    count = len(numbers) - numbers[::-1].index(first) if first in numbers else 0
    return bool(set(numbers[count:]) - set(numbers[:count]))


def _pictures(data: bytes) -> Iterator[int]:
    """Yield the stream numbers of the pictures that begin in some bytes."""
    for size in _SIZES:
        for start in range(min(size, len(data))):
            syncs = range(start, start + _SYNCS * size, size)
            if all(at < len(data) and data[at] == _SYNC for at in syncs):
                packets = range(start, len(data) - size + 1, size)
                yield from (_stream(data, at) for at in packets if _begins_picture(data, at))
                return


def _begins_picture(data: bytes, at: int) -> bool:
    if data[at] != _SYNC or not data[at + 1] & 0x40:
        return False
    begin = at + 4 + (1 + data[at + 4] if data[at + 3] & 0x20 else 0)
    is_unit = data[begin : begin + 3] == b"\0\0\1"
    return is_unit and sum(data[begin + 3 : begin + 4]) in _PICTURES


def _stream(data: bytes, at: int) -> int:
    return (data[at + 1] & 0x1F) << 8 | data[at + 2]
