"""Index the frames of a video by reading its packets, which is much quicker than decoding them.

:class:`soundini.media.video.Video` uses the index to count frames, to list their times and to seek.
"""

import re
from bisect import bisect_left
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

import av.error
from av.packet import Packet
from av.video.stream import VideoStream

from soundini.media.file_cache import once_per_file
from soundini.media.limits import FRAMES
from soundini.media.opening import open_input
from soundini.media.pyav import packets_of
from soundini.media.video_info import video_stream

_INDEXED_CODECS = {"h264", "hevc", "mpeg4", "mjpeg", "prores", "ffv1", "png", "av1", "vp9", "gif"}
"""Codecs in which each packet is one shown frame. VP8, for example, also has frames that are never shown."""
_H264_SLICE = 1
_H264_IDR_SLICE = 5
_H264_START_CODE = re.compile(rb"\x00\x00\x01(.)", re.DOTALL)


class FrameIndex(NamedTuple):
    """The frames of a video.

    Attributes:
        length: the number of frames.
        pts: the timestamp of each frame in display order, in ticks of the stream. Empty if some are missing or equal.
        keyframes: the numbers of the frames at which decoding can start, in rising order.
    """

    length: int
    pts: tuple[int, ...]
    keyframes: tuple[int, ...]


@once_per_file(8)
def index_frames(path: Path) -> FrameIndex | None:
    """Index a video, or return None if its frames can only be found by decoding.

    That is the case if the codec may hide frames, a packet is damaged, the first frame is not a keyframe, the timestamps go
    back, or there are more frames than the limit allows.
    """
    with open_input(path) as container:
        stream = video_stream(container, path)
        if stream.codec_context.name not in _INDEXED_CODECS:
            return None
        try:
            return _index_packets(packets_of(container, stream), stream)
        except av.error.FFmpegError:
            return None


def _index_packets(packets: Iterator[Packet], stream: VideoStream) -> FrameIndex | None:
    frame_pts: list[int | None] = []
    keyframe_pts: list[int] = []
    last_dts: int | None = None
    has_cut = False  # seeking is not exact after a cut in an edit list
    max_frames = FRAMES.value
    for packet in packets:
        if packet.size == 0:
            continue
        if packet.is_corrupt or len(frame_pts) >= max_frames:
            return None
        if packet.dts is not None:
            if last_dts is not None and packet.dts < last_dts:
                return None
            last_dts = packet.dts
        if packet.is_discard:
            has_cut = True
            continue
        if not frame_pts and not packet.is_keyframe:
            return None
        if frame_pts and packet.pts is not None and not has_cut and _is_seekable(packet, stream):
            keyframe_pts.append(packet.pts)
        frame_pts.append(packet.pts)
    ordered = sorted({pts for pts in frame_pts if pts is not None})
    if len(ordered) < len(frame_pts):
        return FrameIndex(len(frame_pts), (), ())
    keyframes = sorted(bisect_left(ordered, pts) for pts in keyframe_pts)
    return FrameIndex(len(ordered), tuple(ordered), tuple(keyframes))


def _is_seekable(packet: Packet, stream: VideoStream) -> bool:
    """Return whether a packet and all later ones decode without earlier packets.

    The frames of a GIF are drawn over each other, and in H.264 only the keyframes of type IDR reset the decoder.
    """
    codec = stream.codec_context.name
    if not packet.is_keyframe or codec == "gif":
        return False
    if codec != "h264":
        return True
    types = _h264_unit_types(memoryview(packet), stream.codec_context.extradata or b"")
    slices = (each for each in types if each in (_H264_SLICE, _H264_IDR_SLICE))
    return next(slices, None) == _H264_IDR_SLICE


def _h264_unit_types(data: memoryview, extradata: bytes) -> Iterator[int]:
    """Yield the type of each NAL unit in a packet. A unit follows a start code, or its length (ISO/IEC 14496-15)."""
    if extradata[:1] != b"\1" or len(extradata) < 5:
        yield from (match[1][0] & 31 for match in _H264_START_CODE.finditer(data))
        return
    at, length_bytes = 0, (extradata[4] & 3) + 1
    while at + length_bytes < len(data):
        yield data[at + length_bytes] & 31
        at += length_bytes + int.from_bytes(data[at : at + length_bytes])
