"""Describe a video file: its size, frame rate, colours, orientation and metadata.

This module also chooses the pixel format and the field order in which an edit of the video is written.
"""

import re
import struct
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass, field, replace
from datetime import datetime, timedelta
from fractions import Fraction
from itertools import islice
from pathlib import Path
from typing import Literal, NamedTuple

import av.error
import cv2
import numpy as np
from av.container import InputContainer
from av.video.format import VideoFormat
from av.video.frame import VideoFrame as AvFrame
from av.video.stream import VideoStream

from soundini.errors import MediaError
from soundini.media.color import (
    COMMON_PIXEL_FORMAT,
    FULL_RANGE,
    PLANAR_EQUIVALENTS,
    PLANAR_RGB,
    SDR,
    UNTAGGED,
    ColorTags,
    PlaneLayout,
)
from soundini.media.containers import moov_box
from soundini.media.file_cache import once_per_file
from soundini.media.foreign import unsupported_kind
from soundini.media.limits import check_size
from soundini.media.opening import contents_of, find_video, open_input, reason
from soundini.media.pyav import (
    ANIMATION_FORMATS,
    Filters,
    as_fraction,
    frames_of,
    packets_of,
    printable,
)

FieldOrder = Literal["tff", "bff"]
"""Whether the top or the bottom field of an interlaced frame comes first."""

_DEFAULT_FPS = Fraction(25)
_MAX_FPS = 1000
_MAX_REGULAR_RATIO = 1.9
_MAX_PIXEL_ASPECT = 4
"""Maximum pixel aspect ratio that is applied for display. A damaged file may state any value."""
_MIN_SEQUENCE_IMAGES = 3
"""Minimum number of images for an image file to be treated as a video. A photograph may embed a thumbnail as a second image."""
_USED_TAGS = ("comment", "date", "creation_time", "location")
_APPLE_LOCATION = "com.apple.quicktime.location.iso6709"
_APPLE_DATE = "com.apple.quicktime.creationdate"
_TIMECODE_TRACK = re.compile(rb"tmcd\0{7}\x01.{8}(.{4})(.{4})", re.DOTALL)
"""QuickTime's description of a timecode track. It captures the ticks per second and the ticks per frame."""


class Orientation(NamedTuple):
    """The steps that turn a stored frame upright. It is transposed first, then mirrored."""

    transpose: bool = False
    flip_x: bool = False
    flip_y: bool = False

    @classmethod
    def of_frame(cls, frame: AvFrame) -> Orientation:
        """Read the display matrix of a decoded frame.

        The matrix maps ``(x, y)`` to ``(a x + c y, b x + d y)`` (FFmpeg, libavutil/display.h).
        Angles between quarter turns are rounded to the nearest one.
        """
        side_data = frame.side_data.get("DISPLAYMATRIX")
        if side_data is None:
            return cls()
        a, b, _, c, d, *_ = np.frombuffer(bytes(side_data), dtype=np.int32).tolist()
        if abs(a) >= abs(b):
            return cls(False, a < 0, d < 0)
        return cls(True, c < 0, b < 0)

    def apply(self, image: np.ndarray) -> np.ndarray:
        """Turn an image ``[H, W, ...]`` upright. The result is contiguous."""
        if self.transpose:
            image = image.swapaxes(0, 1)
        if self.flip_x:
            image = image[:, ::-1]
        if self.flip_y:
            image = image[::-1]
        return np.ascontiguousarray(image)


@dataclass(frozen=True)
class FrameFormat:
    """The properties that an output takes from its source.

    Attributes:
        width: Pixels, as displayed. The same holds for the height.
        frame_rate: Frames per second; the average if the rate varies.
        time_base: Seconds per tick of the timestamps.
        sample_aspect_ratio: The width of a pixel over its height.
        about: Metadata such as ``creation_time``, by FFmpeg's names.
        timecode_rate: Frame rate of the file's timecode, or else the regular rate of its timestamps, if it has one.
    """

    width: int
    height: int
    frame_rate: Fraction
    time_base: Fraction
    color: ColorTags = field(default_factory=ColorTags)
    sample_aspect_ratio: Fraction = Fraction(1)
    about: tuple[tuple[str, str], ...] = ()
    timecode_rate: Fraction | None = field(default=None, kw_only=True)

    @property
    def nominal_rate(self) -> Fraction:
        """The frame rate in an output's header and timecode. Unlike the average rate, it is not lowered by dropped frames."""
        rate = Fraction(self.frame_rate)
        counted = self.timecode_rate or rate
        return counted if counted > rate * 2 / 3 else rate  # some timecodes count pairs of frames


@dataclass(frozen=True, kw_only=True)
class VideoInfo(FrameFormat):
    """The description of a video file. The size and the aspect ratio are those of the upright, cropped frames.

    Attributes:
        frame_count: As the container states it, or None. ``len(video)`` gives the true number.
        duration: Seconds, or None if the container does not state it.
        start_time: The timestamp of the first frame, in seconds. ``VideoFrame.time`` counts from here.
        pixel_format: Such as ``yuv420p``.
        codec: Such as ``h264``.
        hdr: The file's colour tags if it has HDR or a wide gamut. Its frames are then converted, and ``color`` and
            ``pixel_format`` describe the converted frames.
        fields: None if the frames are not interlaced.
        is_spherical: Whether it is a 360-degree video.
        is_photograph: Whether every frame shows the same photograph, see :mod:`soundini.media.photograph`.
    """

    path: Path
    frame_count: int | None
    duration: Fraction | None
    orientation: Orientation = field(default_factory=Orientation)
    start_time: Fraction = Fraction(0)
    has_audio: bool = False
    pixel_format: str = "yuv420p"
    codec: str = "h264"
    hdr: ColorTags | None = None
    fields: FieldOrder | None = None
    is_spherical: bool = False
    is_photograph: bool = False

    def as_shown(self, frame: np.ndarray) -> np.ndarray:
        """Stretch a frame to square pixels, as a player does."""
        width = round(frame.shape[1] * min(self.sample_aspect_ratio, _MAX_PIXEL_ASPECT))
        return frame if width == frame.shape[1] else cv2.resize(frame, (max(1, width), len(frame)))


@once_per_file()
def read_info(path: Path) -> VideoInfo:
    """Read a video's header and decode its first frame. The errors are those of :class:`soundini.media.video.Video`."""
    with open_input(path) as container:
        stream = video_stream(container, path)
        _check_stream(stream, path)
        frame = _first_frame(container, stream, path)
        width, height, aspect = frame.width, frame.height, as_fraction(stream.sample_aspect_ratio)
        orientation = Orientation.of_frame(frame)
        if orientation.transpose:
            width, height, aspect = height, width, 1 / aspect
        tags = _color_tags(stream)
        if frame.format.name.startswith("yuvj") or frame.color_range == FULL_RANGE:
            tags = replace(tags, range=FULL_RANGE)
        if frame.format.is_rgb:
            tags = replace(tags, space=0)
        is_hdr = tags.hdr_reason() is not None
        time_base = as_fraction(stream.time_base, Fraction(1, 90000))
        first_pts = frame.pts if frame.pts is not None else stream.start_time
        duration = stream_duration(stream)
        if duration is None and container.duration:
            duration = Fraction(container.duration, av.time_base)
        rate = _frame_rate(stream)
        if container.format.name in ANIMATION_FORMATS and (delays := _delays(path)):
            duration = sum(delays) * time_base
            rate = len(delays) / duration
        timecode_rate = _timecode_rate(path) if container.streams.data else None
        return VideoInfo(
            path=path,
            width=width,
            height=height,
            frame_rate=rate,
            time_base=time_base,
            color=SDR if is_hdr else tags,
            sample_aspect_ratio=aspect,
            frame_count=stream.frames or None,
            duration=duration,
            orientation=orientation,
            start_time=(first_pts or 0) * time_base,
            has_audio=bool(container.streams.audio),
            pixel_format=COMMON_PIXEL_FORMAT if is_hdr else frame.format.name,
            codec=stream.codec_context.name,
            hdr=tags if is_hdr else None,
            fields=_field_order(frame),
            is_spherical=frame.side_data.get("SPHERICAL") is not None,
            about=tuple(_read_metadata(container, stream).items()),
            timecode_rate=timecode_rate or _regular_rate(stream, rate),
        )


def video_stream(container: InputContainer, path: Path) -> VideoStream:
    """Return the video stream that players show, or raise a ``MediaError`` if there is none."""
    if (stream := find_video(container)) is not None:
        return stream
    if container.streams.audio:
        raise MediaError("{file}: holds sound but no video; give a video file", file=path)
    raise unsupported_kind(path) or MediaError(
        "{file}: holds no video stream; give a video file", file=path
    )


def stream_duration(stream: VideoStream) -> Fraction | None:
    """Return the length of the video stream alone, in seconds, or None if it is not stated."""
    if stream.duration:
        return stream.duration * as_fraction(stream.time_base)
    # Matroska states it in a tag. The digits are limited, because making a Fraction of 1e999999999 never ends.
    clock = r"(\d{1,4}):(\d{1,2}):(\d{1,2}(?:\.\d{1,12})?)"
    match = re.fullmatch(clock, stream.metadata.get("DURATION", ""), re.ASCII)
    return match and int(match[1]) * 3600 + int(match[2]) * 60 + Fraction(match[3])


def cropper(stream: VideoStream) -> Callable[[AvFrame], AvFrame]:
    """Return a function that removes the margins which the container hides, such as QuickTime's clean aperture."""
    context = stream.codec_context
    margins = context.coded_side_data.get("frame_cropping", bytes(16))
    top, bottom, left, right = struct.unpack("<4I", margins)
    if not any(margins) or left + right >= context.width or top + bottom >= context.height:
        return lambda frame: frame
    box = {"w": f"in_w-{left + right}", "h": f"in_h-{top + bottom}", "x": f"{left}", "y": f"{top}"}
    return Filters(("crop", box), ("copy", {}))


def _check_stream(stream: VideoStream, path: Path) -> None:
    """Refuse a still image, an unknown codec, a size out of range, or colours that cannot be converted."""
    contents = contents_of(path)
    if contents.format == "mjpeg" and (unsupported := unsupported_kind(path)):
        raise unsupported  # a document with a JPEG in it
    if contents.is_image and not _is_image_sequence(path):
        raise MediaError("{file}: is a still image; give a video file", file=path)
    context = stream.codec_context
    if context is None:
        raise MediaError(
            "{file}: its video codec is not known to this FFmpeg; convert it first, with: ffmpeg -i "
            "{file:shell} -c:v libx264 -pix_fmt yuv420p out.mp4",
            file=path,
        )
    check_size(path, context.width, context.height)
    tags = _color_tags(stream)
    is_tagged = tags.hdr_reason() is not None or tags.transfer not in UNTAGGED
    if not is_tagged and "dovi_conf" in context.coded_side_data:  # profile 5, which is not YUV
        raise MediaError(
            "{file}: is Dolby Vision without an ordinary picture in it, which cannot be read; "
            "export it as SDR (BT.709) from the program or the phone that it comes from",
            file=path,
        )
    if not tags.is_known_matrix():
        raise MediaError(
            "{file}: its YUV matrix (H.273 code {code}) is not supported; convert it first, with: "
            "ffmpeg -i {file:shell} -vf zscale=m=709:r=tv -pix_fmt yuv420p out.mp4",
            file=path,
            code=tags.space,
        )


def _is_image_sequence(path: Path) -> bool:
    """Return whether a file holds one image after another without a container, as some cameras write their videos."""
    with open_input(path) as container, suppress(av.error.FFmpegError):
        packets = islice(packets_of(container, video_stream(container, path)), _MIN_SEQUENCE_IMAGES)
        return sum(packet.size > 0 for packet in packets) == _MIN_SEQUENCE_IMAGES
    return False


def _color_tags(stream: VideoStream) -> ColorTags:
    context = stream.codec_context
    codes = context.color_range, context.colorspace, context.color_primaries, context.color_trc
    return ColorTags(*map(int, codes))


def _first_frame(container: InputContainer, stream: VideoStream, path: Path) -> AvFrame:
    try:
        for frame in frames_of(container, stream):
            return cropper(stream)(frame)
    except av.error.FFmpegError as error:
        raise MediaError(
            "{file}: its first frame cannot be decoded ({why}); copy or export it again",
            file=path,
            why=reason(error),
        ) from None
    raise MediaError("{file}: its video stream holds no frame; copy or export it again", file=path)


def _frame_rate(stream: VideoStream) -> Fraction:
    """Return the first stated rate that is plausible. Raw DV states its clock rate as its average rate."""
    rates = stream.average_rate, stream.guessed_rate, stream.base_rate
    return next((as_fraction(rate) for rate in rates if rate and rate <= _MAX_FPS), _DEFAULT_FPS)


def _regular_rate(stream: VideoStream, average: Fraction) -> Fraction | None:
    """Return the rate of a video's frames where none is dropped. From twice the average on, it counts fields or ticks instead."""
    rate = as_fraction(stream.base_rate, Fraction(0))
    return rate if 0 < rate < _MAX_REGULAR_RATIO * average else None


def _delays(path: Path) -> list[int]:
    """Return the ticks for which each frame of an animation is shown. Its header states other times."""
    with open_input(path) as container, suppress(av.error.FFmpegError):  # decoding reports damage
        return [x.duration for x in packets_of(container, *container.streams.video) if x.duration]
    return []


def _timecode_rate(path: Path) -> Fraction | None:
    match = _TIMECODE_TRACK.search(moov_box(path))
    per_second, per_frame = map(int.from_bytes, match.groups()) if match else (0, 0)
    is_plausible = 0 < per_frame <= per_second <= _MAX_FPS * per_frame
    return Fraction(per_second, per_frame) if is_plausible else None


def _read_metadata(container: InputContainer, stream: VideoStream) -> dict[str, str]:
    """Return the tags that soundini uses, by FFmpeg's names."""
    tags = {
        name.lower(): value for name, value in container.metadata.items()
    }  # Matroska has capitals
    apple = {"location": _APPLE_LOCATION, "date": _APPLE_DATE}
    used = {name: tags[key] for name, key in apple.items() if key in tags}
    used |= {name: tags[name] for name in _USED_TAGS if name in tags}
    with suppress(KeyError, ValueError, OverflowError):
        # An iPhone's creation_time is that of the export.
        filmed = datetime.fromisoformat(tags[_APPLE_DATE])
        used["creation_time"] = f"{filmed - (filmed.utcoffset() or timedelta()):%Y-%m-%dT%H:%M:%SZ}"
    for tagged in (container, stream, *container.streams.data):
        for name, value in tagged.metadata.items():
            if name.lower() == "timecode":
                used.setdefault("timecode", value)
    return {name: printable(value) for name, value in used.items()}


def _field_order(frame: AvFrame) -> FieldOrder | None:
    """Find the field order with a filter, because PyAV does not expose it."""
    if not frame.interlaced_frame:
        return None
    try:
        Filters(("select", {"expr": "eq(interlace_type,TOPFIRST)"}))(frame)
    except av.error.FFmpegError:  # no frame comes out if the bottom field is first
        return "bff"
    return "tff"


def kept_pixel_format(info: VideoInfo, choice: str) -> str | None:
    """Return the pixel format in which an edit keeps the source's samples, or None if it is converted from RGB to ``yuv420p``.

    Args:
        choice: the value of the setting ``output.pixel_format``.
    """
    name = _nearest_h264_format(info)
    return name if choice == "source" or name == COMMON_PIXEL_FORMAT else None


def _nearest_h264_format(info: VideoInfo) -> str:
    """Return the smallest pixel format of H.264 that keeps the source's chroma resolution at its size. RGB stays RGB."""
    source = info.pixel_format
    is_rgb = info.color.space == 0 and not source.startswith(("gray", "mono", "yuv"))
    if is_rgb or source == "pal8":
        return PLANAR_RGB
    planar = VideoFormat(PLANAR_EQUIVALENTS.get(source, source))
    if len(planar.components) < 3:  # grey
        chroma, depth = "420", ""
    else:
        has_all_columns, has_all_rows = planar.chroma_width(4) == 4, planar.chroma_height(4) == 4
        chroma = "444" if has_all_columns else "422" if has_all_rows else "420"
        depth = "10le" if planar.components[0].bits > 8 else ""
    is_rotated_422 = chroma == "422" and info.orientation.transpose
    if is_rotated_422 or info.width % 2 or (chroma == "420" and info.height % 2):
        chroma = "444"
    return f"yuv{chroma}p{depth}"


def written_fields(info: VideoInfo, pixel_format: str | None) -> FieldOrder | None:
    """Return the field order in which an edit of a video is written, or None if the output is progressive.

    An interlaced source cannot keep its fields if it is rotated or RGB, or if a field has no whole number of chroma rows.
    """
    name = pixel_format or COMMON_PIXEL_FORMAT
    if name == PLANAR_RGB or info.orientation != Orientation():
        return None
    return info.fields if info.height % (2 * PlaneLayout.of(name).chroma_rows) == 0 else None
