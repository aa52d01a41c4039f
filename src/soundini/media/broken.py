"""Refuse broken files that FFmpeg would silently truncate or decode with wrong timestamps.

Nothing is repaired: the error advises to remux the file. Most such files were joined with ``cat``, or were left by a recorder
that stopped before it had updated the header.
"""

import re
import struct
from contextlib import suppress
from fractions import Fraction
from pathlib import Path

import av.error
from av.container import InputContainer
from PIL import Image

from soundini.errors import MediaError, Message
from soundini.media.containers import BLOCK_BYTES, ByteOrder, boxes, find_chunk, read_at
from soundini.media.pyav import packets_of

MAX_STEP_BACK_SECONDS = Fraction(1, 2)
"""Maximum backward jump of timestamps. A larger one means that files were concatenated, and the video is refused."""
_WAVE64 = b"riff\x2e\x91\xcf\x11\xa5\xd6\x28\xdb"
_SIGNATURES = (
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
"""Magic bytes of the formats for which FFmpeg reads only the first of several concatenated files."""
_HEAD_BYTES = 36
_WAVE64_DATA = b"data\xf3\xac\xd3\x11\x8c\xd1\x00\xc0\x4f\x8e\xdb\x8a"
_WAVE64_HEADER_BYTES = 24
"""A chunk of Wave64 begins with a name of 16 bytes and a length of 8, which includes both."""
_PLACEHOLDER_BYTES = 1 << 60
"""A 64-bit length of at least this value is a placeholder, left by a program that wrote to a pipe."""
_TAG_SIGNATURES = (b"TAG", b"ID3", b"APETAGEX", b"LIST", b"id3 ")
_MIN_SOUND_BYTES = 1024
"""Fewer bytes than this after the stated end of a sound are ignored."""


def refuse_broken(path: Path) -> None:
    """Refuse a file whose bytes show that FFmpeg would cut it short."""
    head = read_at(path, 0, _HEAD_BYTES)
    if _is_joined(path, head):
        raise joined_error(path)
    if _has_wrong_length(path, head):
        raise _error(path, Message("its header states a wrong length"))
    if head[8:12] == b"WEBP" and 8 + int.from_bytes(head[4:8], "little") > path.stat().st_size:
        raise _error(path, Message("the end of the file is missing"))
    if _is_untimed_gif(path, head):
        raise _error(path, Message("its pictures have no times"))


def refuse_changed_stream(path: Path, container: InputContainer) -> None:
    """Refuse an MPEG transport stream in which a second video stream begins after the first one has ended."""
    streams = container.streams.video
    if container.format.name != "mpegts" or len(streams) < 2:
        return
    first_position: dict[int, int] = {}
    end_of_first_stream = 0
    with suppress(av.error.FFmpegError):  # decoding reports damage
        for packet in packets_of(container, *streams):
            if packet.pos is not None:
                first_position.setdefault(packet.stream_index, packet.pos)
                if packet.stream_index == streams[0].index:
                    end_of_first_stream = packet.pos
    if max(first_position.values(), default=0) > end_of_first_stream > 0:
        raise _error(path, Message("its pictures continue in another stream"))


def joined_error(path: Path) -> MediaError:
    return _error(path, Message("several files were joined by their bytes"))


def _error(path: Path, why: Message) -> MediaError:
    return MediaError(
        "{file}: cannot be read to its end, because {why}; remux it, or export it again as one file",
        file=path,
        why=why,
    )


def _is_joined(path: Path, head: bytes) -> bool:
    """Return whether the file is a concatenation of several files of the same format."""
    if head[4:8] == b"ftyp":
        names = [name for name, _, _ in boxes(path)]
        return b"moov" in names and b"ftyp" in names[names.index(b"moov") :]
    signature = next((each for each in _SIGNATURES if re.match(each, head, re.DOTALL)), None)
    if signature is None:
        return False
    starts = range(1, path.stat().st_size, BLOCK_BYTES)
    blocks = (read_at(path, at, BLOCK_BYTES + _HEAD_BYTES) for at in starts)
    return any(re.search(signature, block, re.DOTALL) for block in blocks)


def _has_wrong_length(path: Path, head: bytes) -> bool:
    """Return whether the samples of a WAV, RF64, Wave64, AIFF or AU file go on after their stated end."""
    if len(head) < _HEAD_BYTES:
        return False
    if head.startswith(b".snd"):
        return _has_samples_after(path, sum(struct.unpack(">II", head[4:12])), "big")
    if head.startswith(_WAVE64):
        return _has_wrong_wave64_length(path)
    if head[8:11] == b"AIF" and (chunk := find_chunk(path, b"SSND", "big")):
        return _has_samples_after(path, sum(chunk), "big")
    if head[8:12] != b"WAVE" or not (chunk := find_chunk(path, b"data", "little")):
        return False
    begin, length = chunk
    if head[12:16] == b"ds64":  # RF64 states a length of 64 bits here
        length = int.from_bytes(head[28:36], "little")
        return length >= _PLACEHOLDER_BYTES or _has_samples_after(path, begin + length)
    return length > 0 and _has_samples_after(path, begin + length)  # FFmpeg treats 0 as unknown


def _has_wrong_wave64_length(path: Path) -> bool:
    at = read_at(path, 0, BLOCK_BYTES).find(_WAVE64_DATA)
    if at < 0:
        return False
    length = int.from_bytes(read_at(path, at + 16, 8), "little")
    if length >= _PLACEHOLDER_BYTES:
        return True
    end = at + length
    if not _has_samples_after(path, end):
        return False
    next_length = int.from_bytes(read_at(path, end + -length % 8 + 16, 8), "little")
    return not _WAVE64_HEADER_BYTES <= next_length <= path.stat().st_size - end


def _has_samples_after(path: Path, end: int, order: ByteOrder = "little") -> bool:
    """Return whether the bytes from ``end`` on can only be sound, because they are not a chunk, a tag or silence."""
    size = path.stat().st_size
    if size - end < _MIN_SOUND_BYTES:
        return False
    for at in {end, end + end % 2}:  # not all programs pad a chunk to an even length
        head = read_at(path, at, 8)
        is_name = all(0x20 <= letter < 0x7F for letter in head[:4])
        fits = 8 + int.from_bytes(head[4:], order) <= size - at
        if head.startswith(_TAG_SIGNATURES) or (is_name and fits):
            return False
    return any(read_at(path, at, BLOCK_BYTES).strip(b"\0") for at in range(end, size, BLOCK_BYTES))


def _is_untimed_gif(path: Path, head: bytes) -> bool:
    """Return whether an animated GIF has no extension block before its first image. FFmpeg reads it as a still image."""
    if not head.startswith((b"GIF87a", b"GIF89a")) or len(head) < _HEAD_BYTES:
        return False
    palette_bytes = 3 << (head[10] & 7) + 1 if head[10] & 0x80 else 0
    if read_at(path, 13 + palette_bytes, 1) != b",":  # a comma begins an image
        return False
    with suppress(Exception), Image.open(path) as image:  # decoding reports any damage
        return getattr(image, "is_animated", False)
    return False
