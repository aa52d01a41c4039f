"""Finds out from the packets of a video, without decoding, when its frames come and where decoding can start."""

import re
from collections.abc import Iterator
from contextlib import suppress
from fractions import Fraction
from pathlib import Path
from typing import NamedTuple

import av.error
from av.packet import Packet
from av.video.stream import VideoStream

from soundini.media.file_cache import once_per_file
from soundini.media.limits import FRAMES
from soundini.media.opening import find_video, open_input, packets_of
from soundini.media.pyav import as_fraction
from soundini.media.video_info import VideoInfo, read_info, video_stream

_ONE_FRAME_PER_PACKET = {
    "h264",
    "hevc",
    "mpeg4",
    "mjpeg",
    "prores",
    "ffv1",
    "png",
    "av1",
    "vp9",
    "gif",
}
"""Codecs whose packets are one shown frame each. VP8, for example, also has frames that are never shown."""
_SEEKABLE = _ONE_FRAME_PER_PACKET - {"gif"}
"""Codecs of these whose keyframes do not depend on earlier frames."""
_REORDERED = 64
"""Packets by which a frame may be stored late. H.264 and HEVC allow 16."""
RESTART = Fraction(1, 2)
"""Seconds. If a timestamp is this much before the previous one, the clock has started again."""
_H264_IDR = 5
_START_CODE = re.compile(rb"\x00\x00\x01(.)", re.DOTALL)


class SeekPoint(NamedTuple):
    """A keyframe at which decoding can start: its timestamp in ticks of the stream, and its frame number."""

    pts: int
    index: int


class Restart(NamedTuple):
    """A point where the timestamps of a video start again.

    Attributes:
        shift: seconds to add to all later timestamps, so that the pictures continue without a gap.
        position: offset of the last picture before it, in bytes.
    """

    shift: Fraction
    position: int


@once_per_file(2)
def frame_ticks(path: Path) -> tuple[int | None, ...] | None:
    """Return the timestamp of each frame in ticks of the stream, in the order of the file. It is None for frames without one.

    The result is None if the packets do not show the frames exactly: the codec may hide frames, a packet is damaged, or the
    first one is not a keyframe.
    """
    try:
        packets = _packets(read_info(path))
        return tuple(packet.pts for packet, _ in packets if not packet.is_discard)
    except av.error.FFmpegError, _InexactError:
        return None


def find_entry(info: VideoInfo, index: int) -> SeekPoint | None:
    """Return the last keyframe from which a frame and all later ones decode as they do from the beginning.

    The result is None if that is the first frame, or if the packets do not show the frames exactly.
    """
    if info.codec not in _SEEKABLE:
        return None
    ticks: list[int] = []
    keys: list[int] = []
    try:
        for packet, stream in _packets(info):
            if packet.is_discard:
                return None
            if ticks and packet.is_keyframe and _is_independent(packet, stream):
                keys.append(_tick(packet))
            ticks.append(_tick(packet))
            if len(ticks) > index + _REORDERED:
                break
    except av.error.FFmpegError, _InexactError:
        return None
    shown = sorted(ticks)
    if index >= len(shown) or len(set(shown)) < len(shown):
        return None
    pts = max((key for key in keys if key <= shown[index]), default=None)
    return None if pts is None else SeekPoint(pts, shown.index(pts))


@once_per_file()
def clock_restarts(path: Path) -> list[Restart]:
    """Find where the timestamps of a video start again. The file may have no pictures."""
    restarts: list[Restart] = []
    with open_input(path) as container:
        stream = find_video(container)
        if stream is None:
            return restarts
        base = as_fraction(stream.time_base)
        rate = stream.average_rate or stream.guessed_rate
        nominal = 1 / as_fraction(rate) if rate else Fraction(0)
        before: Fraction | None = None
        end = Fraction(0)
        shift = Fraction(0)
        position = 0
        with suppress(av.error.FFmpegError):  # decoding reports where it is damaged
            for packet in packets_of(container, stream):
                order = packet.dts if packet.dts is not None else packet.pts
                if packet.size == 0 or packet.pts is None or order is None:
                    continue
                if before is not None and order * base < before - RESTART:
                    shift = end - packet.pts * base
                    restarts.append(Restart(shift, position))
                before = order * base
                position = packet.pos or 0
                length = packet.duration * base if packet.duration else nominal
                end = max(end, packet.pts * base + shift + length)
    return restarts


class _InexactError(Exception):
    """The packets do not show exactly which frames would be decoded."""


def _packets(info: VideoInfo) -> Iterator[tuple[Packet, VideoStream]]:
    """Yield the packets that are a frame each, with their stream, in the order of the file.

    Raises:
        _InexactError: packets and frames differ, there are too many, or the clock starts again.
    """
    if info.codec not in _ONE_FRAME_PER_PACKET:
        raise _InexactError
    count = 0
    most = FRAMES.value
    before: int | None = None
    with open_input(info.path) as container:
        stream = video_stream(container, info.path)
        for packet in packets_of(container, stream):
            if packet.size == 0:
                continue
            if before is not None and packet.dts is not None and packet.dts < before:
                raise _InexactError
            before = packet.dts if packet.dts is not None else before
            if packet.is_corrupt or count >= most:
                raise _InexactError
            if not packet.is_discard:
                if count == 0 and not packet.is_keyframe:
                    raise _InexactError
                count += 1
            yield packet, stream


def _tick(packet: Packet) -> int:
    if packet.pts is None:
        raise _InexactError
    return packet.pts


def _is_independent(packet: Packet, stream: VideoStream) -> bool:
    """Return whether no frame after a keyframe depends on frames before it. In H.264, some keyframes only begin a recovery."""
    if stream.codec_context.name != "h264":
        return True
    header = stream.codec_context.extradata or b""
    data = bytes(packet)
    if header[:1] == b"\1":  # ISO 14496-15: each unit follows its length
        return _H264_IDR in _units(data, (header[4] & 3) + 1)
    return any(kind[0] & 31 == _H264_IDR for kind in _START_CODE.findall(data))


def _units(data: bytes, width: int) -> Iterator[int]:
    """Yield the kinds of the units in a packet. Each unit follows its length, which has ``width`` bytes."""
    at = 0
    while at + width < len(data):
        yield data[at + width] & 31
        at += width + int.from_bytes(data[at : at + width], "big")
