"""Handles rare files that FFmpeg cannot read or misreads: joined by their bytes, or with wrong lengths.

Each question is answered once for each version of a file.
"""

import io
import struct
from bisect import bisect_right
from collections.abc import Iterable
from fractions import Fraction
from itertools import accumulate
from pathlib import Path
from typing import NamedTuple

import av
import numpy as np
from av.video.frame import VideoFrame
from PIL import Image, ImageSequence

from soundini.errors import MediaError
from soundini.media.containers import (
    BLOCK,
    MAX_PARTS,
    SYNC,
    UNKNOWN,
    ByteOrder,
    boxes,
    changes_stream,
    chunk,
    chunks,
    marks,
    read_at,
)
from soundini.media.file_cache import once_per_file
from soundini.media.limits import check_frame_number, check_largest_size

Piece = tuple[int, int] | bytes
"""A range of a file, from its first byte to one past its last, or bytes that replace it."""

_GIF = (b"GIF87a", b"GIF89a")
_CONTROL = b"\x21\xf9\x04\0\0\0\0\0"
"""An empty graphic control block, after which browsers show a picture for a tenth of a second."""
_ANIMATED = 2
_TICK = Fraction(1, 1000)
_UNCOUNTED = (
    b"fLaC\0\0\0\x22",  # FLAC, with the head of its first block, whose length is fixed
    b"caff\0\1\0\0desc",  # Core Audio
    b"TTA1\1\0",
    b"Creative Voice File\x1a",
    b".snd\0\0\0",  # AU, with the first bytes of the position of its samples
)
"""First bytes of files that state neither a length nor an end."""
_NUT = b"nut/multimedia container\0"
_FLV = b"FLV\x01"
_FLV_HEAD = 13
_WAVE64 = b"riff\x2e\x91\xcf\x11\xa5\xd6\x28\xdb\x04\xc1\x00\x00"
_ASF_HEADER = bytes.fromhex("3026b2758e66cf11a6d900aa0062ce6c")
_ASF_DATA = bytes.fromhex("3626b2758e66cf11a6d900aa0062ce6c")
_ASF_FILE = bytes.fromhex("a1dcab8c47a9cf118ee400c00c205365")
_ASF_STREAM = bytes.fromhex("9107dcb7b7a9cf118ee600c00c205365")
_ASF_DATA_HEAD = 50

_UNKNOWN_LONG = 1 << 60
_W64_DATA = b"data\xf3\xac\xd3\x11\x8c\xd1\x00\xc0\x4f\x8e\xdb\x8a"
_W64_HEAD = 24
_TAGS = (b"TAG", b"ID3", b"APETAGEX")
_TAGGED = (b"RIFF", b"RF64", b"riff", b"FORM")
_KNOWN_CHUNKS = {*(b"LIST", b"fact", b"cue ", b"bext", b"iXML", b"id3 ", b"ID3 ", b"RIFF", b"FORM")}
_MIN_SOUND_BYTES = 1024
"""Fewer bytes than this after a sound do not count as sound."""


class PatchedFile(io.RawIOBase):
    """A readable file that consists of parts of another file and bytes between them."""

    def __init__(self, path: Path, pieces: Iterable[Piece]) -> None:
        self._pieces = list(pieces)
        lengths = [len(p) if isinstance(p, bytes) else p[1] - p[0] for p in self._pieces]
        self._begins = [0, *accumulate(lengths)]
        self._file = path.open("rb")
        self._at = 0

    def readable(self) -> bool:
        return True

    def seekable(self) -> bool:
        return True

    def seek(self, offset: int, whence: int = io.SEEK_SET) -> int:
        origin = {io.SEEK_SET: 0, io.SEEK_CUR: self._at, io.SEEK_END: self._begins[-1]}
        self._at = offset + origin[whence]
        return self._at

    def read(self, size: int = -1) -> bytes:
        end = self._begins[-1] if size < 0 else min(self._at + size, self._begins[-1])
        data = bytearray()
        number = bisect_right(self._begins, self._at) - 1
        while self._at < end:
            piece = self._pieces[number]
            begin = self._begins[number]
            first = self._at - begin
            last = min(end, self._begins[number + 1]) - begin
            if isinstance(piece, bytes):
                part = piece[first:last]
            else:
                self._file.seek(piece[0] + first)
                part = self._file.read(last - first)
            if not part and last > first:  # the file has become shorter
                break
            data += part
            self._at += len(part)
            number += self._at == self._begins[number + 1]
        return bytes(data)

    def close(self) -> None:
        self._file.close()
        super().close()


def repaired(path: Path) -> io.RawIOBase | io.BytesIO | None:
    """Return a repaired form of a file for FFmpeg, or None if it can be read as it is.

    Placeholders and lengths that are too small become the actual lengths. Tags before a sound are skipped, and missing padding
    bytes are added. Joined films in FLV and ASF become one film. Of joined films in MP4 and NUT, only the first is kept, as in
    players. A GIF without control blocks and an animated WebP become ordinary films.
    """
    pieces = _pieces(path)
    if pieces is None:
        return io.BytesIO(_webp_film(path))
    return PatchedFile(path, pieces) if pieces else None


@once_per_file()
def _pieces(path: Path) -> tuple[Piece, ...] | None:
    """Return the pieces to read of a file: none if it can be read as it is, and None for an animated WebP."""
    head = read_at(path, 0, 1024)
    if head[:4] == b"RIFF" and head[8:16] == b"WEBPVP8X" and sum(head[20:21]) & _ANIMATED:
        return None
    if head.startswith(_GIF):
        colours = 3 << (head[10] & 7) + 1 if len(head) > 10 and head[10] & 0x80 else 0
        at = 13 + colours
        if head[at : at + 1] != b",":  # other blocks come before the first picture
            return ()
        return (0, at), _CONTROL, (at, path.stat().st_size)
    pieces = (
        _film_pieces(path, head)
        or _with_correct_start(path, head)
        or _with_true_lengths(path, head)
    )
    return tuple(pieces)


def duration_ms(picture: Image.Image) -> float:
    """Return how long browsers show a picture of an animation: for 100 ms if it states 10 ms or less."""
    stated = float(picture.info.get("duration", 0))
    return stated if stated > 10 else 100.0


@once_per_file(1)
def _webp_film(path: Path) -> bytes:
    """Convert an animated WebP to a QuickTime film of PNG pictures, without loss."""
    number = 0
    try:
        with Image.open(path, formats=("WEBP",)) as image:
            check_largest_size(path, image.width, image.height)
            out = io.BytesIO()
            with av.open(out, "w", format="mov") as container:
                stream = container.add_stream("png", rate=25, options={"compression_level": "1"})
                stream.codec_context.width, stream.codec_context.height = image.size
                pixel_format = "rgba" if image.mode == "RGBA" else "rgb24"
                stream.codec_context.pix_fmt = pixel_format
                stream.codec_context.time_base = stream.time_base = _TICK
                time = 0
                for number, picture in enumerate(ImageSequence.Iterator(image)):
                    check_frame_number(path, number)
                    pixels = np.asarray(picture.convert(image.mode))
                    frame = VideoFrame.from_ndarray(pixels, format=pixel_format)
                    frame.pts = time
                    frame.time_base = _TICK
                    length = int(duration_ms(picture))
                    time += length
                    for packet in stream.encode(frame):
                        packet.duration = length
                        container.mux(packet)
                container.mux(stream.encode(None))
    except MediaError:
        raise
    except Exception as error:  # a damaged picture makes the decoder fail with any kind of error
        raise MediaError(
            "{file}: decoding failed at frame {frame} ({why}); copy or export the file again",
            file=path,
            frame=number,
            why=" ".join(str(error).split()),
        ) from None
    return out.getvalue()


@once_per_file(8)
def sound_parts(path: Path) -> list[tuple[int, int]]:
    """Return the parts of a sound file that was joined by its bytes, each from its first byte to one past its last.

    WAV, Wave64, AIFF, FLAC, Core Audio, TTA, VOC, AU and chained Ogg files are examined. Each part has its own rate and
    channels, and FFmpeg does not follow such changes. Other files are a single part.
    """
    size = path.stat().st_size
    head = read_at(path, 0, 24)
    begins = [0]
    if head[:4] == b"OggS":
        begins = _ogg_links(path, size)
    elif (mark := next(filter(head.startswith, _UNCOUNTED), None)) is not None:
        begins = list(marks(path, mark))
    elif _counted_length(head):
        begins = _counted(path, size)
    return list(zip(begins, [*begins[1:], size], strict=True))


@once_per_file()
def has_unread_rest(path: Path) -> bool:
    """Return whether a file holds another film after its end, which is not read."""
    head = read_at(path, 0, 32)
    is_broadcast = SYNC in (*head[:1], *head[4:5])
    return _second_film(path, head) is not None or (is_broadcast and changes_stream(path))


def _second_film(path: Path, head: bytes) -> int | None:
    """Return where an unread second film begins in an MP4, NUT or ASF file, or None."""
    if head.startswith(_NUT):
        return next(iter(marks(path, _NUT)[1:]), None)
    if head.startswith(_ASF_HEADER):
        films = _asf_films(path)
        return films[1].begin if len(films) > 1 and not _are_alike(films) else None
    has_index = False
    for kind, begin, _ in boxes(path) if head[4:8] == b"ftyp" else ():
        if kind == b"ftyp" and has_index:
            return begin
        has_index = has_index or kind == b"moov"
    return None


def _film_pieces(path: Path, head: bytes) -> list[Piece]:
    """Return the pieces to read of joined films, or nothing if the file is read as it is.

    Films in FLV and ASF are read whole, with one header. Their times start again, as in other joined files.
    """
    if head.startswith(_FLV):
        return _flv_pieces(path)
    if head.startswith(_ASF_HEADER):
        films = _asf_films(path)
        return _asf_pieces(films) if len(films) > 1 and _are_alike(films) else []
    end = _second_film(path, head)
    return [] if end is None else [(0, end)]


def _flv_pieces(path: Path) -> list[Piece]:
    """Return everything but the later headers. Each header is followed by the length of the tag before it, which is 0."""
    lengths = b"\0\0\0\x09\0\0\0\0"  # of the header, and of no tag
    begins = [at for at in marks(path, _FLV) if read_at(path, at + 5, 8) == lengths]
    if len(begins) < 2:
        return []
    starts = [0, *(at + _FLV_HEAD for at in begins[1:])]
    return list(zip(starts, [*begins[1:], path.stat().st_size], strict=True))


class _Asf(NamedTuple):
    """A film in ASF: its first byte, the range of its data object, and its streams' descriptions and packet size."""

    begin: int
    data: int
    end: int
    streams: list[bytes]


def _asf_films(path: Path) -> list[_Asf]:
    """List the films in a file of ASF objects (ASF 1.20, 2). Each has a header and data, and may have an index."""
    films: list[_Asf] = []
    size = path.stat().st_size
    at = 0
    begin = 0
    streams = list[bytes]()
    with path.open("rb") as file:
        for _ in range(MAX_PARTS):
            file.seek(at)
            head = file.read(24)
            length = int.from_bytes(head[16:24], "little")
            if len(head) < 24 or length < 24 or at + length > size:
                break
            if head.startswith(_ASF_HEADER):
                file.seek(at)
                begin = at
                streams = _asf_streams(file.read(min(length, 1 << 24)))
            elif head.startswith(_ASF_DATA):
                films.append(_Asf(begin, at, at + length, streams))
            at += length
    return films


def _asf_streams(head: bytes) -> list[bytes]:
    found: list[bytes] = []
    at = 30
    while at + 24 <= len(head):
        length = struct.unpack("<Q", head[at + 16 : at + 24])[0]
        if length < 24:
            break
        content = head[at + 24 : at + length]
        if head.startswith(_ASF_STREAM, at):
            found.append(content)
        elif head.startswith(_ASF_FILE, at):
            found.append(content[68:76])  # smallest and largest packet
        at += length
    return sorted(found)


def _are_alike(films: list[_Asf]) -> bool:
    """Return whether films can be read as one, with the header of the first."""
    return all(film.streams == films[0].streams for film in films)


def _asf_pieces(films: list[_Asf]) -> list[Piece]:
    first = films[0]
    packets: list[Piece] = [(film.data + _ASF_DATA_HEAD, film.end) for film in films]
    length = _ASF_DATA_HEAD + sum(film.end - film.data - _ASF_DATA_HEAD for film in films)
    head: list[Piece] = [(0, first.data + 16), struct.pack("<Q", length)]
    return [*head, (first.data + 24, first.data + _ASF_DATA_HEAD), *packets]


def _ogg_links(path: Path, size: int) -> list[int]:
    """Return where the links of a chain begin: at pages that begin a stream after others that do not (RFC 3533, 4)."""
    begins = [0]
    at = 0
    inside = False
    with path.open("rb") as file:
        while at < size:
            file.seek(at)
            head = file.read(27 + 255)
            if head[:4] != b"OggS" or len(head) < 27:
                break
            first = bool(head[5] & 2)
            if first and inside:
                begins.append(at)
            inside = not first
            segments = head[26]
            at += 27 + segments + sum(head[27 : 27 + segments])
    return begins


def _counted(path: Path, size: int) -> list[int]:
    """Return where joined files begin, if their kind states its length."""
    begins = list[int]()
    at = 0
    while at < size and len(begins) < MAX_PARTS:
        length = _counted_length(read_at(path, at, 24))
        if not length:
            break
        begins.append(at)
        at += length
    return begins


def _counted_length(head: bytes) -> int:
    """Return the length of a WAV, AIFF or Wave64 file from its header, or 0 for other files."""
    if _is_wave(head) or _is_aiff(head):
        length = int.from_bytes(head[4:8], "little" if head[:4] == b"RIFF" else "big")
        return 8 + length + length % 2
    if head[:16] == _WAVE64:
        return -(-int.from_bytes(head[16:24], "little") // 8) * 8
    return 0


def _is_wave(head: bytes) -> bool:
    return head[:4] == b"RIFF" and head[8:12] == b"WAVE"


def _is_aiff(head: bytes) -> bool:
    return head[:4] == b"FORM" and head[8:11] == b"AIF"


def _with_correct_start(path: Path, head: bytes) -> list[Piece]:
    """Return the pieces of a sound file that begins with an MP3 tag or lacks a padding byte."""
    size = path.stat().st_size
    if head[:3] == b"ID3" and len(head) > 10:
        begin = 10 + sum(byte << 7 * (3 - i) for i, byte in enumerate(head[6:10]))
        return [(begin, size)] if read_at(path, begin, 4) in _TAGGED else []
    pieces: list[Piece] = []
    begin = 0
    odd = -1
    for _, at, length in chunks(path, "little") if _is_wave(head) else ():
        if at - 8 == odd:
            pieces += [(begin, odd), b"\0"]
            begin = odd
        odd = at + length if length % 2 else -1
    return [*pieces, (begin, size)] if pieces else []


def _with_true_lengths(path: Path, head: bytes) -> list[Piece]:
    """Return the pieces of a sound file whose header states a wrong length, or nothing if it is correct.

    RF64, Wave64, WAV, AIFF and AU are examined. A placeholder becomes the actual length. So does a length that is too small, if
    the bytes after it can only be sound: they are not another chunk, a tag or silence.
    """
    size = path.stat().st_size
    lengths: dict[int, bytes] = {}  # new bytes by their positions
    if head[:4] == b".snd" and len(head) >= 24:
        begin, claimed = struct.unpack(">II", head[4:12])
        if claimed == 0 or (claimed < UNKNOWN and _continues(path, begin + claimed, "big")):
            lengths = {8: b"\xff\xff\xff\xff"}
    elif _is_wave(head) or (head[:4] == b"RF64" and head[12:16] == b"ds64" and len(head) >= 36):
        lengths = _wave_lengths(path, size, head)
    elif head[:4] == b"riff":
        lengths = _wave64_lengths(path, size)
    elif _is_aiff(head):
        lengths = _aiff_lengths(path, size)
    pieces: list[Piece] = []
    at = 0
    for offset, new in sorted(lengths.items()):
        pieces += [(at, offset), new]
        at = offset + len(new)
    return [*pieces, (at, size)] if pieces else []


def _continues(path: Path, end: int, order: ByteOrder) -> bool:
    """Return whether a sound continues after the end that its header states."""
    size = path.stat().st_size
    if size - end < _MIN_SOUND_BYTES:
        return False
    with path.open("rb") as file:
        for at in {end, end + end % 2}:
            file.seek(at)
            head = file.read(8)
            is_name = all(0x20 <= letter < 0x7F for letter in head[:4])
            fits = 8 + int.from_bytes(head[4:], order) <= size - at
            if head.startswith(_TAGS) or head[:4] in _KNOWN_CHUNKS or (is_name and fits):
                return False
        file.seek(end)
        return any(block.count(0) < len(block) for block in iter(lambda: file.read(BLOCK), b""))


def _wave_lengths(path: Path, size: int, head: bytes) -> dict[int, bytes]:
    found = chunk(path, b"data", "little")
    if found is None:
        return {}
    at, claimed = found
    if head[:4] == b"RF64":
        claimed = struct.unpack("<Q", head[28:36])[0]
        unknown = claimed == 0 or claimed >= _UNKNOWN_LONG
        if unknown or _continues(path, at + claimed, "little"):
            return {20: struct.pack("<QQ", size - 8, size - at)}
    elif claimed and _continues(path, at + claimed, "little"):
        return {4: struct.pack("<I", size - 8), at - 4: struct.pack("<I", size - at)}
    return {}


def _wave64_lengths(path: Path, size: int) -> dict[int, bytes]:
    start = read_at(path, 0, 4096)
    at = start.find(_W64_DATA)
    if at < 0 or len(start) < at + _W64_HEAD:
        return {}
    claimed = struct.unpack("<Q", start[at + 16 : at + _W64_HEAD])[0]
    if _W64_HEAD <= claimed < _UNKNOWN_LONG:
        end = at + -(-claimed // 8) * 8  # chunks begin at multiples of eight bytes
        after = int.from_bytes(read_at(path, end + 16, 8), "little")
        is_chunk = _W64_HEAD <= after <= size - end
        if is_chunk or not _continues(path, at + claimed, "little"):
            return {}
    return {16: struct.pack("<Q", size), at + 16: struct.pack("<Q", size - at)}


def _aiff_lengths(path: Path, size: int) -> dict[int, bytes]:
    common = chunk(path, b"COMM", "big")
    sound = chunk(path, b"SSND", "big")
    if common is None or sound is None:
        return {}
    at, claimed = sound
    channels, frames, bits = struct.unpack(">HIH", read_at(path, common[0], 8))
    wrong = not 8 < claimed < UNKNOWN or _continues(path, at + claimed, "big")
    if not wrong and frames:
        return {}
    there = size - at if wrong else claimed
    count = (there - 8) // max(1, channels * -(-bits // 8))
    return {
        4: struct.pack(">I", size - 8),
        at - 4: struct.pack(">I", there),
        common[0] + 2: struct.pack(">I", count),
    }
