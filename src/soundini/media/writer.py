"""Writes frames and their sound to an MP4 that appears whole or not at all."""

import contextlib
import re
from collections import deque
from collections.abc import Iterable, Mapping
from concurrent.futures import Future, ThreadPoolExecutor
from dataclasses import replace
from fractions import Fraction
from pathlib import Path
from typing import TYPE_CHECKING

import av
import av.codec.codec
import av.error
import numpy as np
from av.video.frame import PictureType
from av.video.frame import VideoFrame as AvFrame

from soundini.base.files import PartialFile, check_output, writing
from soundini.errors import MediaError, Message
from soundini.media.color import COMMON, RGB, ColorConverter, ColorTags
from soundini.media.output_sound import AudioMode, OutputSound, chapters_between
from soundini.media.sound import Sound
from soundini.media.video_info import FieldOrder, Filters, PictureFormat

if TYPE_CHECKING:
    from av.packet import Packet
    from av.video.codeccontext import VideoCodecContext
    from av.video.stream import VideoStream

    from soundini.media.video import VideoFrame

__all__ = ["VideoWriter", "prepare", "timecode_after", "timecode_of"]

# The same frames must give the same bytes. But x264's macroblock tree reads uninitialised memory (seen with
# AVX-512; MALLOC_PERTURB_ shows it).
_DETERMINISTIC = {"mbtree": "0"}
_MOST_THREADS = 4
_ENCODED_PIXELS = 3 * 1920 * 1080
"""Pixels of the frames that x264's threads work on at once. Its output depends on their number, so the cores must not count."""
_INTERLACED = {"flags": "+ilme+ildct"}
_TIMECODE = re.compile(r"(\d\d):([0-5]\d):([0-5]\d)([:;.])(\d{1,3})", re.ASCII)
_MAX_TIMECODE_RATE = 255
"""MP4 stores the frames a second of a timecode in one byte."""
_DATES = ("date", "creation_time")
"""The tags by which a library sorts its videos."""
_HELD_BACK = 2
"""Frames that wait before they are encoded, because the last ones may need another type."""
_QUEUE_PIXELS = 8 * 1920 * 1080
"""Pixels of the frames that the encoder may lag behind, so that it works on one window while the next is edited."""


class VideoWriter:
    """Writes H.264 in MP4 with the source's size, times, colours, date and timecode, and no other tag of it.

    The picture is ``yuv420p``, which everything plays, or ``pixel_format``. That format cannot have an odd width or
    height, so the last column or row is then repeated. The same
    frames give the same bytes. The file appears under its name when the ``with`` block ends without
    an error, and not otherwise.

    Args:
        path: Where to write; must end in ``.mp4``.
        like: The size, rate, time base and colours to write, such as a video's ``info``.
        pixel_format: See :func:`soundini.media.video_info.kept_format`. Default: ``yuv420p``.
        crf: Quality from 0 (lossless) to 51; 18 is visually lossless.
        preset: x264's trade of time for size, ``ultrafast`` to ``veryslow``.
        audio: ``none``; ``guide``: ``sound`` as AAC; ``source``: all sound tracks of ``audio_source`` as AAC, copied if they
            are that already; ``mix``: the same, with the guide mixed into the first one.
        audio_source: A file with sound, whose chapters are kept too.
        sound: The guide; its sample 0 plays at output time 0.
        track: Number of the sound track of ``audio_source`` that comes first in the output, from 1; 0 for the default one, or
            the first that is audible.
        start: The source time, in seconds, whose sound plays at output time 0. If the source is trimmed, it is the time of the
            first frame. It does not change the times of frames.
        end: The source time at which the source's sound ends, or None for all of it.
        fields: Which field comes first in interlaced frames, see :func:`soundini.media.video_info.written_fields`.
        token: Names the file while it grows, see :class:`~soundini.base.files.PartialFile`.
        pauses: With ``mix``, the seconds between which alone the source is heard, ``[N, 2]``.
        keeps_codecs: Whether sound in any codec that MP4 can hold is copied, although some players do not play it.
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
        like: PictureFormat,
        *,
        pixel_format: str | None = None,
        crf: int = 18,
        preset: str = "medium",
        audio: AudioMode = "none",
        sound: Sound | None = None,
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
        if audio in ("guide", "mix") and sound is None:
            raise ValueError(f"audio={audio!r} needs a sound")
        if audio in ("source", "mix") and audio_source is None:
            raise ValueError(f"audio={audio!r} needs an audio_source")
        if not 0 <= crf <= 51:
            raise ValueError(f"crf must be from 0 to 51, not {crf}")
        self.path = check_output(path, [audio_source] if audio_source is not None else [])
        self.warnings: tuple[Message, ...] = ()
        self._shape = like.height, like.width, 3
        self._pixel_format = pixel_format or COMMON
        if pixel_format is None:
            like = replace(
                like, width=like.width + like.width % 2, height=like.height + like.height % 2
            )
        self._like = like
        self._time_base = Fraction(like.time_base)
        self._converter = ColorConverter(like.color.for_yuv(), like.width, like.height)
        self._last: tuple[int, int] | None = None
        # The encoder needs to know for each frame which field comes first.
        self._mark = None if fields is None else Filters(("setparams", f"field_mode={fields}"))
        self._waiting: deque[Future[AvFrame]] = deque()
        self._converters = ThreadPoolExecutor(_HELD_BACK)
        self._encoder = ThreadPoolExecutor(1)
        self._queue: deque[Future[None]] = deque()
        self._durations: dict[int, int] = {}
        self._sound: OutputSound | None = None
        self._file = PartialFile(self.path, token)
        try:
            self._container = av.open(
                f"file:{self._file.partial}",
                "w",
                format="mp4",
                options={"movflags": "+faststart", "fflags": "+bitexact"},
            )
            about = {name: value for name, value in like.about if name in _DATES}
            self._container.metadata.update({**about, **timecode_of(like, start), **(tags or {})})
            self._stream = self._add_video(crf, preset)
            source = None if audio_source is None else Path(audio_source)
            if source is not None:
                self._container.set_chapters(chapters_between(source, start, end))
            self._sound = OutputSound(
                self._container, audio, sound, source, start, end, track, pauses, keeps_codecs
            )
            self.warnings = self._sound.warnings
        except av.codec.codec.UnknownCodecError as error:
            self._abandon()
            raise MediaError(
                "this PyAV has no encoder {codec}; install it from PyPI: pip install av",
                codec=error,
            ) from None
        except BaseException:
            self._abandon()
            raise

    def __enter__(self) -> VideoWriter:
        return self

    def __exit__(self, kind: type[BaseException] | None, *_: object) -> None:
        try:
            if kind is None:
                self._finish()
        finally:
            self._abandon()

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
            time: Its output time in seconds, at least 0 and later than the previous frame.
            duration: Seconds it stays; only the last frame's is used. Default: one frame.
            source: The source frame with its planes. Samples that did not change keep their exact value.
        """
        like = self._like
        if rgb.shape != self._shape or rgb.dtype != np.uint8:
            raise ValueError(
                f"frames must be uint8 {list(self._shape)}, not {rgb.dtype} {list(rgb.shape)}"
            )
        pts = round(time / self._time_base)
        if pts <= (self._last[0] if self._last is not None else -1):
            raise ValueError(f"frame at {float(time)} s does not come after the one before")
        ticks = max(1, round((duration or 1 / Fraction(like.frame_rate)) / self._time_base))
        self._last = (pts, ticks)
        self._durations[pts] = ticks
        # This also copies the array, which the caller may use again.
        margins = (0, like.height - len(rgb)), (0, like.width - rgb.shape[1]), (0, 0)
        whole = np.pad(rgb, margins, mode="edge")
        self._waiting.append(self._converters.submit(self._converted, whole, pts, source))
        if len(self._waiting) > _HELD_BACK:
            self._queue.append(self._encoder.submit(self._encode, self._waiting.popleft()))
        longest = _QUEUE_PIXELS // (like.width * like.height)
        while self._queue and (self._queue[0].done() or len(self._queue) > longest):
            self._queue.popleft().result()

    def _converted(self, rgb: np.ndarray, pts: int, source: VideoFrame | None) -> AvFrame:
        if self._pixel_format == RGB:
            frame = AvFrame.from_ndarray(rgb, format="rgb24")
        elif source is not None and source.planes is not None:
            frame = self._converter.changed(source.planes, source.rgb, rgb, self._pixel_format)
        else:
            frame = self._converter.to_yuv(rgb, self._pixel_format)
        frame.pts = pts
        frame.time_base = self._time_base
        return frame

    def _encode(self, converted: Future[AvFrame]) -> None:
        frame = converted.result()
        with writing(self.path, av.error.FFmpegError):
            self._mux(self._stream.encode(frame if self._mark is None else self._mark(frame)))
            if self._sound is not None:
                self._container.mux(list(self._sound.until((frame.pts or 0) * self._time_base)))

    def _finish(self) -> None:
        with writing(self.path, av.error.FFmpegError):
            if self._last is None:
                raise MediaError(
                    "{file}: no frame was written; check the range of frames", file=self.path
                )
            while self._queue:
                self._queue.popleft().result()
            nominal = 1 / Fraction(self._like.frame_rate) / self._time_base
            if len(self._waiting) == _HELD_BACK and self._last[1] > 1.5 * nominal:
                # MP4 keeps the duration of the packet stored last, which must be that of the frame shown last.
                for frame in self._waiting:
                    frame.result().pict_type = PictureType.P
            while self._waiting:
                self._encode(self._waiting.popleft())
            self._mux(self._stream.encode(None))
            if self._sound is not None:
                self._container.mux(list(self._sound.finish(sum(self._last) * self._time_base)))
            self._container.close()
            self._file.commit()

    def _abandon(self) -> None:
        self._encoder.shutdown(cancel_futures=True)
        self._converters.shutdown(cancel_futures=True)
        if self._sound is not None:
            self._sound.close()
        container = getattr(self, "_container", None)
        if container is not None:
            with contextlib.suppress(av.error.FFmpegError, OSError):
                container.close()
        self._file.discard()

    def _mux(self, packets: Iterable[Packet]) -> None:
        for packet in packets:
            if packet.pts is not None:
                packet.duration = self._durations.pop(packet.pts, packet.duration or 0)
            self._container.mux(packet)

    def _add_video(self, crf: int, preset: str) -> VideoStream:
        like = self._like
        rgb = self._pixel_format == RGB
        tags = like.color.for_rgb() if rgb else like.color.for_yuv()
        # With 10 bits, x264's crf 0 is not lossless.
        quality = (
            {"crf": str(crf)} if crf or not self._pixel_format.endswith("10le") else {"qp": "0"}
        )
        fields = {} if self._mark is None else _INTERLACED
        stream = self._container.add_stream(
            "libx264rgb" if rgb else "libx264",
            rate=like.nominal_rate,
            options={**quality, "preset": preset, **_DETERMINISTIC, **fields},
        )
        stream.codec_context.thread_type = "FRAME"
        threads = _ENCODED_PIXELS // (like.width * like.height)
        stream.codec_context.thread_count = min(max(1, threads), _MOST_THREADS)
        prepare(stream.codec_context, like, "rgb24" if rgb else self._pixel_format, tags)
        stream.time_base = self._time_base
        return stream


def prepare(
    context: VideoCodecContext, like: PictureFormat, pixel_format: str, tags: ColorTags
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


def timecode_of(like: PictureFormat, start: Fraction, default: str = "") -> dict[str, str]:
    """Return the timecode some seconds after the source's, as metadata. It is empty if there is neither one nor a default."""
    rate = like.nominal_rate
    after = timecode_after(dict(like.about).get("timecode", default), round(start * rate), rate)
    return {"timecode": after} if after else {}


def timecode_after(timecode: str, frames: int, rate: Fraction) -> str:
    """Return the timecode some frames later, or nothing if it is not valid for the rate.

    With a semicolon, the first numbers of each minute but every tenth are dropped: two at 30 frames a second (SMPTE 12M-1).
    """
    found = _TIMECODE.fullmatch(timecode)
    each = round(rate)
    if found is None or not int(found[5]) < each <= _MAX_TIMECODE_RATE:
        return ""
    if found[4] != ":" and each % 30:
        return ""
    hours, minutes, seconds, number = (int(found[i]) for i in (1, 2, 3, 5))
    dropped = 0 if found[4] == ":" else each // 15
    minutes += 60 * hours
    count = (60 * minutes + seconds) * each + number - dropped * (minutes - minutes // 10) + frames
    tens, rest = divmod(count, 600 * each - 9 * dropped)
    count += dropped * (9 * tens + max(0, rest - dropped) // (60 * each - dropped))
    seconds, number = divmod(count, each)
    clock = f"{seconds // 3600 % 24:02}:{seconds // 60 % 60:02}:{seconds % 60:02}"
    return f"{clock}{found[4]}{number:0{max(2, len(str(each - 1)))}}"
