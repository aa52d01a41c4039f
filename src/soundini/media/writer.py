"""Write frames, their sound and their subtitles to an MP4 file, atomically.

Frames are converted to YUV and encoded in background threads, so the caller can already edit the next ones.
"""

import re
from collections import deque
from collections.abc import Iterable, Mapping
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import ExitStack, suppress
from dataclasses import replace
from fractions import Fraction
from pathlib import Path

import av
import av.codec.codec
import av.error
import cv2
import numpy as np
from av.packet import Packet
from av.video.codeccontext import VideoCodecContext
from av.video.frame import PictureType
from av.video.frame import VideoFrame as AvFrame
from av.video.stream import VideoStream

from soundini.base.files import PartialFile, check_output, writing
from soundini.errors import MediaError, on_failure
from soundini.media.color import COMMON_PIXEL_FORMAT, PLANAR_RGB, ColorConverter, ColorTags
from soundini.media.output_sound import AudioMode, Guides, OutputSound, chapters_between
from soundini.media.pyav import Filters
from soundini.media.sound import Sound
from soundini.media.spherical import spherical_title, turn_title_into_flag
from soundini.media.subtitles import TICK, add_subtitles
from soundini.media.video import VideoFrame
from soundini.media.video_info import FieldOrder, FrameFormat, VideoInfo

_MAX_THREADS = 4
_MAX_ENCODED_PIXELS = 3 * 1920 * 1080
"""Pixel budget that sets x264's thread count. The output depends on that count, so it must not follow the number of cores."""
_MAX_QUEUED_PIXELS = 8 * 1920 * 1080
"""Maximum total pixels of the frames that are queued for the encoder."""
_MAX_QUEUED_FRAMES = 32
_HELD_FRAMES = 2
"""Number of frames that are buffered before encoding, because the last ones of a video may have to be forced to P-frames."""
_DATE_TAGS = ("date", "creation_time")
_TIMECODE = re.compile(r"(\d\d):([0-5]\d):([0-5]\d)([:;.])(\d{1,3})", re.ASCII)
_MAX_TIMECODE_FPS = 255
"""MP4 stores the frame rate of a timecode in one byte."""


class VideoWriter:
    """A writer of H.264 in MP4, with the source's size, times, colours, date and timecode, and none of its other tags.

    The same frames give the same bytes. The file gets its name only when the ``with`` block ends without an error.

    Args:
        path: The output, which must end in ``.mp4``.
        like: The size, rate, time base and colours to write, such as a video's ``info``.
        pixel_format: See :func:`.video_info.kept_pixel_format`. The default is ``yuv420p``, which all players support.
            It needs even sides, so the last column or row of an odd frame is repeated.
        crf: Quality from 0 (lossless) to 51; 18 is visually lossless.
        preset: x264's trade of time for size, ``ultrafast`` to ``veryslow``.
        audio: ``guide`` writes ``sound``, ``source`` writes all tracks of ``audio_source``, and ``mix`` also mixes ``sound`` into
            the first of them.
        sound: The sound that the edit follows. It may be given in pieces, by the second at which each begins.
        audio_source: A file with sound. Its chapters, its subtitles and its 360-degree flag are kept too.
        track: The track of ``audio_source`` that comes first, from 1; 0 for the default one, or the first that is audible.
        start: The second of the source that the output begins with, for its sound, chapters, subtitles and timecode.
        end: The second of the source at which these are cut, or None.
        fields: The field order of interlaced frames, see :func:`soundini.media.video_info.written_fields`.
        token: A part of the file's temporary name, see :class:`~soundini.base.files.PartialFile`.
        pauses: With ``mix``, the source is heard only within these spans of seconds, ``[N, 2]``.
        keeps_codecs: Whether to copy sound in any codec that MP4 can hold, and not only what all players know.
        tags: More metadata to write, by FFmpeg's names.

    Attributes:
        warnings: Differences from what was requested, in one line each, such as a source without sound.

    Example::

        with Video("in.mp4") as video, VideoWriter("out.mp4", video.info) as out:
            for frame in video.frames():
                out.write(frame.rgb, frame.time, frame.duration)
    """

    def __init__(
        self,
        path: str | Path,
        like: FrameFormat,
        *,
        pixel_format: str | None = None,
        crf: int = 18,
        preset: str = "medium",
        audio: AudioMode = "none",
        sound: Sound | Guides | None = None,
        audio_source: str | Path | None = None,
        track: int = 0,
        start: Fraction = Fraction(0),
        end: Fraction | None = None,
        fields: FieldOrder | None = None,
        token: str = "",
        pauses: np.ndarray | None = None,
        keeps_codecs: bool = False,
        tags: Mapping[str, str] | None = None,
    ) -> None:
        source = None if audio_source is None else Path(audio_source)
        self.path = check_output(path, [source] if source else [])
        self._shape = like.height, like.width, 3
        self._pixel_format = pixel_format or COMMON_PIXEL_FORMAT
        if pixel_format is None:
            like = replace(
                like, width=like.width + like.width % 2, height=like.height + like.height % 2
            )
        self._like = like
        self._time_base = Fraction(like.time_base)
        self._converter = ColorConverter(like.color.for_yuv(), like.width, like.height)
        # The encoder needs to know for each frame which field comes first.
        self._mark_fields = fields and Filters(("setparams", {"field_mode": fields}))
        self._last_pts, self._last_duration = -1, 0
        self._durations: dict[int, int] = {}
        self._held: deque[Future[AvFrame]] = deque()
        self._queue: deque[Future[None]] = deque()
        self._converters = ThreadPoolExecutor(_HELD_FRAMES)
        self._encoder = ThreadPoolExecutor(1)
        self._resources = ExitStack()
        self._file = self._resources.enter_context(PartialFile(self.path, token))
        with on_failure(self._resources.close):
            options = {"movflags": "+faststart", "fflags": "+bitexact"}
            self._container = av.open(
                f"file:{self._file.partial}", "w", format="mp4", options=options
            )
            self._resources.callback(self._close_quietly)
            dates = {name: value for name, value in like.about if name in _DATE_TAGS}
            self._container.metadata.update({**dates, **timecode_of(like, start), **(tags or {})})
            try:
                self._stream = self._add_video(crf, preset)
            except av.codec.codec.UnknownCodecError as error:
                raise MediaError(
                    "this PyAV has no encoder {codec}; install it from PyPI: pip install av",
                    codec=error,
                ) from None
            is_spherical = isinstance(like, VideoInfo) and like.is_spherical
            self._spherical = spherical_title(source) if source and is_spherical else ""
            if self._spherical:
                self._stream.metadata["title"] = self._spherical
            if source is not None:
                self._container.set_chapters(chapters_between(source, start, end))
            self._sound = OutputSound(self._container, self._resources, start, end)
            sound = {Fraction(0): sound} if isinstance(sound, Sound) else sound
            guide = sound if sound and audio in ("guide", "mix") else None
            if source is not None and audio in ("source", "mix"):
                self._sound.add_source(source, track, guide, pauses, keeps_codecs)
            elif guide is not None:
                self._sound.add_guide(guide)
            self._cues = deque(add_subtitles(self._container, source, start, end) if source else ())
        self.warnings = tuple(self._sound.warnings)
        # These run first when the writer closes, so that no thread uses a closed file.
        self._resources.callback(self._converters.shutdown, cancel_futures=True)
        self._resources.callback(self._encoder.shutdown, cancel_futures=True)

    def __enter__(self) -> VideoWriter:
        return self

    def __exit__(self, error_type: type[BaseException] | None, *_: object) -> None:
        with self._resources:
            if error_type is None:
                self._finish()

    def write(
        self,
        rgb: np.ndarray,
        time: Fraction,
        duration: Fraction | None = None,
        source: VideoFrame | None = None,
    ) -> None:
        """Write the next frame.

        Args:
            rgb: ``uint8 [H, W, 3]`` of the size of ``like``.
            time: Its second in the output, at least 0 and later than that of the previous frame.
            duration: Seconds for which it is shown, by default 1 / frame rate. Only the last frame's duration matters.
            source: The source frame with its planes, so that pixels which the edit has not changed keep their exact samples.
        """
        like = self._like
        if rgb.shape != self._shape or rgb.dtype != np.uint8:
            raise ValueError(
                f"frames must be uint8 {list(self._shape)}, not {rgb.dtype} {list(rgb.shape)}"
            )
        pts = round(time / self._time_base)
        if pts <= self._last_pts:
            raise ValueError(f"frame at {float(time)} s does not come after the one before")
        ticks = max(1, round((duration or 1 / Fraction(like.frame_rate)) / self._time_base))
        self._last_pts, self._last_duration = pts, ticks
        self._durations[pts] = ticks
        # This also copies the array, which the caller may use again.
        margins = 0, like.height - len(rgb), 0, like.width - rgb.shape[1]
        padded = cv2.copyMakeBorder(rgb, *margins, cv2.BORDER_REPLICATE)
        self._held.append(self._converters.submit(self._convert, padded, pts, source))
        if len(self._held) > _HELD_FRAMES:
            self._queue.append(self._encoder.submit(self._encode, self._held.popleft()))
        max_queued = min(_MAX_QUEUED_PIXELS // (like.width * like.height), _MAX_QUEUED_FRAMES)
        while self._queue and (self._queue[0].done() or len(self._queue) > max_queued):
            self._queue.popleft().result()

    def _convert(self, rgb: np.ndarray, pts: int, source: VideoFrame | None) -> AvFrame:
        if self._pixel_format == PLANAR_RGB:
            frame = AvFrame.from_ndarray(rgb, format="rgb24")
        elif source is not None and source.planes is not None:
            frame = self._converter.add_change(source.planes, source.rgb, rgb, self._pixel_format)
        else:
            frame = self._converter.to_yuv(rgb, self._pixel_format)
        frame.pts = pts
        frame.time_base = self._time_base
        return frame

    def _encode(self, converted: Future[AvFrame]) -> None:
        frame = converted.result()
        with writing(self.path, av.error.FFmpegError):
            self._mux(self._stream.encode(self._mark_fields(frame) if self._mark_fields else frame))
            time = (frame.pts or 0) * self._time_base
            self._sound.mux_until(time)
            while self._cues and (self._cues[0].pts or 0) * TICK <= time:
                self._container.mux(self._cues.popleft())

    def _finish(self) -> None:
        if self._last_pts < 0:
            raise MediaError(
                "{file}: no frame was written; check the range of frames", file=self.path
            )
        with writing(self.path, av.error.FFmpegError):
            while self._queue:
                self._queue.popleft().result()
            usual_duration = 1 / Fraction(self._like.frame_rate) / self._time_base
            if len(self._held) == _HELD_FRAMES and self._last_duration > 1.5 * usual_duration:
                # MP4 keeps the duration of the packet that is stored last, so that must be the frame that is shown last.
                for frame in self._held:
                    frame.result().pict_type = PictureType.P
            while self._held:
                self._encode(self._held.popleft())
            self._mux(self._stream.encode(None))
            self._sound.finish((self._last_pts + self._last_duration) * self._time_base)
            self._container.mux(list(self._cues))
            self._container.close()
            if self._spherical:
                turn_title_into_flag(self._file.partial, self._spherical)
            self._file.commit()

    def _close_quietly(self) -> None:
        """Close an abandoned file, without hiding the error that abandoned it."""
        with suppress(av.error.FFmpegError, OSError):
            self._container.close()

    def _mux(self, packets: Iterable[Packet]) -> None:
        for packet in packets:
            if packet.pts is not None:
                packet.duration = self._durations.pop(packet.pts, packet.duration or 0)
            self._container.mux(packet)

    def _add_video(self, crf: int, preset: str) -> VideoStream:
        like = self._like
        is_rgb = self._pixel_format == PLANAR_RGB
        # The same frames must give the same bytes, but x264's macroblock tree reads uninitialised memory (seen with AVX-512;
        # MALLOC_PERTURB_ shows it).
        options = {"preset": preset, "mbtree": "0"}
        if crf == 0 and self._pixel_format.endswith("10le"):  # with 10 bits, crf 0 is not lossless
            options["qp"] = "0"
        else:
            options["crf"] = str(crf)
        if self._mark_fields:
            options["flags"] = "+ilme+ildct"
        codec = "libx264rgb" if is_rgb else "libx264"
        stream = self._container.add_stream(codec, rate=like.nominal_rate, options=options)
        threads = _MAX_ENCODED_PIXELS // (like.width * like.height)
        stream.codec_context.thread_type = "FRAME"
        stream.codec_context.thread_count = min(max(1, threads), _MAX_THREADS)
        tags = like.color.for_rgb() if is_rgb else like.color.for_yuv()
        configure_encoder(
            stream.codec_context, like, "rgb24" if is_rgb else self._pixel_format, tags
        )
        stream.time_base = self._time_base
        return stream


def configure_encoder(
    context: VideoCodecContext, like: FrameFormat, pixel_format: str, tags: ColorTags
) -> None:
    context.width = like.width
    context.height = like.height
    context.pix_fmt = pixel_format
    context.time_base = Fraction(like.time_base)
    context.sample_aspect_ratio = like.sample_aspect_ratio
    context.color_range = tags.range
    context.colorspace = tags.space
    context.color_primaries = tags.primaries
    context.color_trc = tags.transfer


def timecode_of(like: FrameFormat, start: Fraction, default: str = "") -> dict[str, str]:
    """Return the timecode ``start`` seconds after the source's, as metadata. It is empty without a timecode or a default."""
    rate = like.nominal_rate
    after = timecode_after(dict(like.about).get("timecode", default), round(start * rate), rate)
    return {"timecode": after} if after else {}


def timecode_after(timecode: str, frames: int, rate: Fraction) -> str:
    """Return the timecode some frames later, or an empty string if the timecode is not valid for the rate.

    A semicolon marks a drop-frame timecode, which skips the first frame numbers (two at 30 fps) of each minute except every
    tenth minute (SMPTE 12M-1).
    """
    match = _TIMECODE.fullmatch(timecode)
    fps = round(rate)
    if match is None or not int(match[5]) < fps <= _MAX_TIMECODE_FPS:
        return ""
    if match[4] != ":" and fps % 30:
        return ""
    hours, minutes, seconds, frame = (int(match[i]) for i in (1, 2, 3, 5))
    dropped = 0 if match[4] == ":" else fps // 15
    minutes += 60 * hours
    count = (60 * minutes + seconds) * fps + frame - dropped * (minutes - minutes // 10) + frames
    ten_minutes, rest = divmod(count, 600 * fps - 9 * dropped)
    count += dropped * (9 * ten_minutes + max(0, rest - dropped) // (60 * fps - dropped))
    seconds, frame = divmod(count, fps)
    clock = f"{seconds // 3600 % 24:02}:{seconds // 60 % 60:02}:{seconds % 60:02}"
    return f"{clock}{match[4]}{frame:0{max(2, len(str(fps - 1)))}}"
