"""Describes a video file: size, rate, colours and orientation, and the format in which an edit of it is written."""

import re
import struct
from contextlib import suppress
from dataclasses import dataclass, field, replace
from datetime import datetime, timedelta
from fractions import Fraction
from itertools import islice
from pathlib import Path
from typing import Literal, NamedTuple, cast

import av.error
import av.filter
import cv2
import numpy as np
from av.container import InputContainer
from av.video.format import VideoFormat
from av.video.frame import VideoFrame as AvFrame
from av.video.stream import VideoStream

from soundini.errors import MediaError
from soundini.media.color import COMMON, FULL, RGB, SAME, SDR, UNTAGGED, ColorTags, Layout
from soundini.media.containers import header
from soundini.media.file_cache import once_per_file
from soundini.media.foreign import unsupported_kind
from soundini.media.limits import MIN_SIDE, check_largest_size
from soundini.media.opening import (
    find_video,
    frames_of,
    is_still,
    open_input,
    packets_of,
    reason,
)
from soundini.media.pyav import as_fraction

FieldOrder = Literal["tff", "bff"]
"""The first field of an interlaced frame: that of the top row, or that of the second row."""

# The number of digits is limited, because making a Fraction of 1e999999999 never ends.
_MATROSKA_DURATION = re.compile(r"(\d{1,4}):(\d{1,2}):(\d{1,2}(?:\.\d{1,12})?)", re.ASCII)
_FALLBACK_RATE = Fraction(25)
_MAX_RATE = 1000
"""Highest rate, in frames a second, that a file can have."""
_MIN_FILM_PICTURES = 3
"""Pictures from which a file is a film. A photograph may hold one or two smaller copies."""
_DOLBY = (b"dvcC", b"dvvC", b"dvwC")
"""Marks of the record of Dolby Vision. Without HDR tags, its samples are not YUV (profile 5)."""
_READ = ("comment", "date", "creation_time", "location")
"""Metadata that is used, by FFmpeg's names."""
_APPLE = "com.apple.quicktime."
_OF_APPLE = {"location.iso6709": "location", "creationdate": "date"}
"""FFmpeg's names for Apple's keys."""
_PIXEL_CROP = re.compile(rb"\x54([\xaa\xbb\xcc\xdd])(\x81.|\x82..)", re.DOTALL)
"""Elements of Matroska (RFC 9559, 5.1.4.1.28.8) for the hidden rows and columns on each side."""
_TIMECODE_TRACK = re.compile(rb"tmcd\0{7}\x01.{8}(.{4})(.{4})", re.DOTALL)
"""QuickTime's description of a timecode track, with the ticks of a second and those of a frame."""
_TRACKS = b"\x16\x54\xae\x6b"
_TRACK = 4096
_WRITTEN = {f"yuv{chroma}p{depth}" for chroma in (420, 422, 444) for depth in ("", "10le")}
"""Pixel formats that are written, as x264 names them."""
_WIDEST_PIXEL = 4
"""Width of a pixel over its height that is shown at most. A damaged file may claim any."""
_MAX_SUBSAMPLING = 4
"""Luma samples to a chroma sample, along one side, at most."""


class Orientation(NamedTuple):
    """The steps that turn a stored picture upright. It is transposed first, then mirrored."""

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

    def apply(self, picture: np.ndarray) -> np.ndarray:
        """Turn a picture ``[H, W, ...]`` upright; returns a contiguous array."""
        if self.transpose:
            picture = picture.swapaxes(0, 1)
        if self.flip_x:
            picture = picture[:, ::-1]
        if self.flip_y:
            picture = picture[::-1]
        return np.ascontiguousarray(picture)


class Margins(NamedTuple):
    """Pixels of a stored picture that are not shown."""

    left: int
    top: int
    right: int
    bottom: int


@dataclass(frozen=True)
class PictureFormat:
    """The properties that an output takes from its source.

    Attributes:
        width: Pixels, as displayed; so is the height.
        frame_rate: Of a variable-rate video, the average.
        time_base: Seconds per tick of the timestamps.
        sample_aspect_ratio: Width of a pixel over its height.
        about: Metadata such as ``creation_time``, by FFmpeg's names.
        timecode_rate: Frames a second that its timecode counts, if the file states them.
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
        """The rate that an output states and its timecode counts. Dropped frames lower only the average."""
        rate = Fraction(self.frame_rate)
        counted = self.timecode_rate or rate
        return counted if counted > rate * 2 / 3 else rate  # some count pairs of frames


@dataclass(frozen=True, kw_only=True)
class VideoInfo(PictureFormat):
    """A video file; ``Video(path).info`` reads it.

    Width, height and the sample aspect ratio hold after :attr:`orientation` is applied, and without ``hidden`` margins.

    Attributes:
        frame_count: As the container states it, or None; ``len(video)`` counts.
        duration: Seconds, or None if the container does not state it.
        start_time: The stream's time at its first frame, seconds; ``VideoFrame.time`` counts from here.
        pixel_format: Such as ``yuv420p``.
        codec: Such as ``h264``; ``audio_codec`` is such as ``aac``, or None.
        hdr: The colours of the file if they are HDR or wide. Frames are converted, and ``color`` and ``pixel_format`` are
            those of the converted frames.
        fields: None if frames are not interlaced.
        is_spherical: Whether it is a 360-degree video, which players let the viewer turn.
        is_photograph: Whether every frame shows the same photograph, see :mod:`soundini.media.photograph`.
    """

    path: Path
    frame_count: int | None
    duration: Fraction | None
    orientation: Orientation = field(default_factory=Orientation)
    start_time: Fraction = Fraction(0)
    has_audio: bool = False
    audio_codec: str | None = None
    pixel_format: str = "yuv420p"
    codec: str = "h264"
    hdr: ColorTags | None = None
    fields: FieldOrder | None = None
    hidden: Margins | None = None
    is_spherical: bool = False
    is_photograph: bool = False

    def as_shown(self, frame: np.ndarray) -> np.ndarray:
        """Give a frame square pixels, as a player does."""
        width = round(frame.shape[1] * min(self.sample_aspect_ratio, _WIDEST_PIXEL))
        return frame if width == frame.shape[1] else cv2.resize(frame, (max(1, width), len(frame)))


@once_per_file()
def read_info(path: Path) -> VideoInfo:
    """Read a video's header and decode its first frame. Errors are those of :class:`soundini.media.video.Video`."""
    with open_input(path) as container:
        stream = video_stream(container, path)
        head = header(path)
        _check_stream(container, stream, path, head)
        frame = _first_frame(container, stream, path)
        return _describe(container, stream, frame, path, head)


def video_stream(container: InputContainer, path: Path) -> VideoStream:
    stream = find_video(container)
    if stream is None:
        if container.streams.audio:
            raise MediaError("{file}: holds sound but no video; give a video file", file=path)
        raise unsupported_kind(path) or MediaError(
            "{file}: holds no video stream; give a video file", file=path
        )
    return stream


def _check_stream(container: InputContainer, stream: VideoStream, path: Path, head: bytes) -> None:
    names = container.format.name
    if names == "mjpeg" and (unsupported := unsupported_kind(path)):
        raise unsupported  # a document with a picture in it
    pictures = names.endswith("_pipe") or names == "image2"
    if is_still(container, stream) or (pictures and not _is_film(path)):
        raise MediaError("{file}: is a still image; give a video file", file=path)
    context = stream.codec_context
    if context is None or context.codec is None:
        raise MediaError(
            "{file}: its video codec is not known to this FFmpeg; convert it first, with: ffmpeg -i "
            "{file:shell} -c:v libx264 -pix_fmt yuv420p out.mp4",
            file=path,
        )
    check_size(path, context.width, context.height)
    _check_colors(path, stream, head)


def _is_film(path: Path) -> bool:
    """Return whether a file is a sequence of pictures without a container, as some cameras write them."""
    with open_input(path) as container:
        try:
            packets = islice(
                packets_of(container, container.streams.video[0]), _MIN_FILM_PICTURES + 1
            )
            return sum(packet.size > 0 for packet in packets) >= _MIN_FILM_PICTURES
        except av.error.FFmpegError:
            return False


def check_size(path: Path, width: int, height: int) -> None:
    if width < MIN_SIDE or height < MIN_SIDE:
        raise MediaError(
            "{file}: is {width}x{height} pixels; the smallest size is {least}x{least}, so enlarge it first",
            file=path,
            width=width,
            height=height,
            least=MIN_SIDE,
        )
    check_largest_size(path, width, height)


def _check_colors(path: Path, stream: VideoStream, head: bytes) -> None:
    tags = _tags_of(stream)
    is_tagged = tags.hdr_reason() is not None or tags.transfer not in UNTAGGED
    if not is_tagged and any(mark in head for mark in _DOLBY):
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


def _tags_of(stream: VideoStream) -> ColorTags:
    context = stream.codec_context
    return ColorTags(
        int(context.color_range),
        int(context.colorspace),
        int(context.color_primaries),
        int(context.color_trc),
    )


def _first_frame(container: InputContainer, stream: VideoStream, path: Path) -> AvFrame:
    try:
        for frame in frames_of(container, stream):
            return frame
    except av.error.FFmpegError as error:
        raise MediaError(
            "{file}: its first frame cannot be decoded ({why}); copy or export it again",
            file=path,
            why=reason(error),
        ) from None
    raise MediaError("{file}: its video stream holds no frame; copy or export it again", file=path)


def _describe(
    container: InputContainer, stream: VideoStream, frame: AvFrame, path: Path, head: bytes
) -> VideoInfo:
    context = stream.codec_context
    hidden = _margins(head, frame.width, frame.height)
    left, top, right, bottom = hidden or (0, 0, 0, 0)
    width = frame.width - left - right
    height = frame.height - top - bottom
    time_base = as_fraction(stream.time_base, Fraction(1, 90000))
    orientation = Orientation.of_frame(frame)
    aspect = as_fraction(stream.sample_aspect_ratio)
    if orientation.transpose:
        width, height, aspect = height, width, 1 / aspect
    tags = _tags_of(stream)
    if frame.format.name.startswith("yuvj") or frame.color_range == FULL:
        tags = replace(tags, range=FULL)
    if frame.format.is_rgb:
        tags = replace(tags, space=0)
    is_hdr = tags.hdr_reason() is not None
    ticks = frame.pts if frame.pts is not None else stream.start_time
    audio = next(iter(container.streams.audio), None)
    duration = stream_duration(stream)
    if duration is None and container.duration:
        duration = Fraction(container.duration, av.time_base)
    return VideoInfo(
        path=path,
        width=width,
        height=height,
        frame_rate=_frame_rate(stream),
        time_base=time_base,
        color=SDR if is_hdr else tags,
        sample_aspect_ratio=aspect,
        frame_count=stream.frames or None,
        duration=duration,
        orientation=orientation,
        start_time=(ticks or 0) * time_base,
        has_audio=audio is not None,
        audio_codec=audio.codec_context.name if audio is not None and audio.codec_context else None,
        pixel_format=COMMON if is_hdr else frame.format.name,
        codec=context.name,
        hdr=tags if is_hdr else None,
        fields=_field_order(frame),
        hidden=hidden,
        is_spherical=frame.side_data.get("SPHERICAL") is not None,
        about=_read_metadata(container, stream),
        timecode_rate=_timecode_rate(path) if container.streams.data else None,
    )


def _frame_rate(stream: VideoStream) -> Fraction:
    """Return the first stated rate that is possible. Raw DV states the ticks of its clock as its average rate."""
    rates = stream.average_rate, stream.guessed_rate, stream.base_rate
    possible = (as_fraction(rate) for rate in rates if rate and rate <= _MAX_RATE)
    return next(possible, _FALLBACK_RATE)


def _timecode_rate(path: Path) -> Fraction | None:
    found = _TIMECODE_TRACK.search(header(path))
    ticks, each = map(int.from_bytes, found.groups()) if found else (0, 0)
    return Fraction(ticks, each) if 0 < each <= ticks <= _MAX_RATE * each else None


def _read_metadata(container: InputContainer, stream: VideoStream) -> tuple[tuple[str, str], ...]:
    # Matroska has its names in capitals.
    metadata = {name.lower(): value for name, value in container.metadata.items()}
    about = {
        name: metadata[_APPLE + key] for key, name in _OF_APPLE.items() if _APPLE + key in metadata
    }
    about |= {name: metadata[name] for name in _READ if name in metadata}
    with suppress(KeyError, ValueError, OverflowError):
        # An iPhone's creation_time is that of the export.
        filmed = datetime.fromisoformat(metadata[_APPLE + "creationdate"])
        about["creation_time"] = (
            f"{filmed - (filmed.utcoffset() or timedelta()):%Y-%m-%dT%H:%M:%SZ}"
        )
    tags = (
        tag
        for each in (container, stream, *container.streams.data)
        for tag in each.metadata.items()
    )
    timecode = next((value for name, value in tags if name.lower() == "timecode"), "")
    return tuple((about | ({"timecode": timecode} if timecode else {})).items())


def stream_duration(stream: VideoStream) -> Fraction | None:
    """Return the length of the video stream alone, in seconds, or None if it is not stated."""
    if stream.duration:
        return stream.duration * as_fraction(stream.time_base)
    # Matroska states it as a tag, "00:00:02.041000000".
    match = _MATROSKA_DURATION.fullmatch(stream.metadata.get("DURATION", ""))
    if match is None:
        return None
    return int(match[1]) * 3600 + int(match[2]) * 60 + Fraction(match[3])


def _margins(head: bytes, width: int, height: int) -> Margins | None:
    """Return the margins of a stored picture that players do not show, or None if there are none."""
    found = head.find(b"\0\0\0\x28clap")  # the clean aperture: ISO/IEC 14496-12, 12.1.4
    if found >= 0 and len(head) >= found + 40:
        numbers = struct.unpack(">IIIIiIiI", head[found + 8 : found + 40])
        wide, high, right, down = (
            a / max(1, b) for a, b in zip(numbers[::2], numbers[1::2], strict=True)
        )
        left = round((width - wide) / 2 + right)
        top = round((height - high) / 2 + down)
        hidden = Margins(left, top, round(width - wide) - left, round(height - high) - top)
    else:
        tracks = head.find(_TRACKS)
        track = head[tracks : tracks + _TRACK] if tracks >= 0 else b""
        sides = {side: int.from_bytes(value[1:]) for side, value in _PIXEL_CROP.findall(track)}
        hidden = Margins(*(sides.get(side, 0) for side in (b"\xcc", b"\xbb", b"\xdd", b"\xaa")))
    fits = (
        min(hidden) >= 0
        and hidden.left + hidden.right < width
        and hidden.top + hidden.bottom < height
    )
    return hidden if any(hidden) and fits else None


def _field_order(frame: AvFrame) -> FieldOrder | None:
    if not frame.interlaced_frame:
        return None
    try:
        Filters(("select", "eq(interlace_type,TOPFIRST)"))(frame)
    except av.error.FFmpegError:  # nothing comes out if the other field is first
        return "bff"
    return "tff"


class Filters:
    """A chain of FFmpeg's filters for frames of one size and pixel format. The first frame configures it.

    Args:
        filters: name and settings of each, as on FFmpeg's command line or by their names.
    """

    def __init__(self, *filters: tuple[str, str | dict[str, str]]) -> None:
        self._filters = filters
        self._graph: av.filter.Graph | None = None

    def __call__(self, frame: AvFrame) -> AvFrame:
        if self._graph is None:
            self._graph = graph = av.filter.Graph()
            source = graph.add_buffer(
                width=frame.width,
                height=frame.height,
                format=frame.format,
                time_base=as_fraction(frame.time_base, Fraction(1, 25)),
            )
            nodes = [
                graph.add(name, **settings)
                if isinstance(settings, dict)
                else graph.add(name, settings or None)
                for name, settings in self._filters
            ]
            graph.link_nodes(source, *nodes, graph.add("buffersink")).configure()
        self._graph.push(frame)
        return cast("AvFrame", self._graph.pull())


def kept_format(info: VideoInfo, choice: str) -> str | None:
    """Return the pixel format in which the source's samples are written, or None for the common one, made from RGB.

    ``choice`` is a value of ``output.pixel_format``.
    """
    name = _nearest_format(info)
    return name if choice == "source" or name == COMMON else None


def _nearest_format(info: VideoInfo) -> str:
    """Return the pixel format nearest to a source's that H.264 can hold at its size. RGB stays RGB."""
    source = info.pixel_format
    if source == "pal8" or (
        info.color.space == 0 and not source.startswith(("gray", "mono", "yuv"))
    ):
        return RGB
    name = SAME.get(source, source)
    if name not in _WRITTEN:
        name = _holding(name)
    layout = Layout.of(name)
    if info.orientation.transpose and layout.across != layout.down:
        layout = Layout(1, 1, layout.bits)
        name = name.replace("422", "444")
    if info.width % layout.across or info.height % layout.down:
        name = re.sub("42[02]", "444", name)
    return name


def _holding(pixel_format: str) -> str:
    """Return the smallest written format that has as many chroma samples as another. Grey has none."""
    form = VideoFormat(pixel_format)
    if len(form.components) < 3:
        return COMMON
    across, down = (
        _MAX_SUBSAMPLING // side(_MAX_SUBSAMPLING)
        for side in (form.chroma_width, form.chroma_height)
    )
    chroma = "444" if across == 1 else "422" if down == 1 else "420"
    return f"yuv{chroma}p10le" if form.components[0].bits > 8 else f"yuv{chroma}p"


def written_fields(info: VideoInfo, pixel_format: str | None) -> FieldOrder | None:
    """Return the field order in which an edit of a video is written.

    It is None if the source has no fields or the output cannot hold them. That is so for rotated pictures, RGB, and heights that
    do not divide into whole chroma rows for each field.
    """
    name = pixel_format or COMMON
    if name == RGB or info.orientation != Orientation():
        return None
    return info.fields if info.height % (2 * Layout.of(name).down) == 0 else None
