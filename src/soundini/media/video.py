"""Reads a video frame by frame, each with its exact time."""

from collections import deque
from collections.abc import Callable, Generator, Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass
from fractions import Fraction
from functools import cached_property
from itertools import chain, pairwise
from pathlib import Path
from typing import cast

import av.codec.codec
import av.error
import numpy as np
from av.container import InputContainer
from av.video.codeccontext import VideoCodecContext
from av.video.frame import VideoFrame as AvFrame
from av.video.stream import VideoStream

from soundini.base.threads import thread_count
from soundini.errors import MediaError, Message
from soundini.media.color import ColorConverter, planes_of
from soundini.media.containers import is_cut_off
from soundini.media.hdr import SdrConverter
from soundini.media.limits import VIDEO_SECONDS, IdleTimeout, check_frame_number
from soundini.media.opening import frames_of, open_input, packets_of, reason
from soundini.media.packets import RESTART, SeekPoint, find_entry, frame_ticks
from soundini.media.pyav import as_fraction
from soundini.media.video_info import Filters, VideoInfo, read_info, stream_duration, video_stream

_MIN_SKIPPED_FRAMES = 24
"""Frames. If at least this many come before the first requested one, decoding starts at a keyframe."""
_KEYFRAME_DISTANCE = (0.5, 2.0)
"""Seconds between pictures from which :meth:`Video.near` takes only keyframes: in 4K, and in small videos."""
LARGE = 500_000
"""Pixels of a frame from which decoding takes a good part of the time of a preview."""
_ROUGHLY = {"skip_frame": "noref", "skip_loop_filter": "all"}
"""Decoder options that halve its time. The artefacts that they cause do not show in a small picture."""
_NUMBERED_PACKETS = {"mpegts"}
"""Containers that number their packets. In joined files the numbers start again, which FFmpeg reports as damage."""
_ALPHA_DECODERS = {"vp8": "libvpx", "vp9": "libvpx-vp9"}
"""Decoders that keep the alpha channel of WebM, which FFmpeg's own decoders drop."""
_MAX_DECODED_PIXELS = 2**25
"""Pixels of all pictures that the decoder's threads work on at once: four of 4K."""
_USUAL_RATES = (
    *map(Fraction, (1, 2, 5, 10, 12, 15, 24, 25, 30, 50, 60)),
    *(Fraction(rate * 1000, 1001) for rate in (24, 30, 60)),
)
"""Frames a second that editing programs support."""
_SAME_RATE = 0.01
"""Fraction by which a measured rate may differ from one of these."""


@dataclass(frozen=True, eq=False)
class VideoFrame:
    """One frame, upright, in RGB.

    Attributes:
        index: 0 for the first frame of the file.
        time: Seconds from the start of the video stream, exact.
        duration: Seconds until the next frame; for the last frame, the duration that the file states.
        rgb: ``uint8 [H, W, 3]``.
        alpha: ``uint8 [H, W]`` if it was requested and the video has an alpha channel, otherwise None.
        planes: The samples of the file in the requested pixel format; None if it has another format.
    """

    index: int
    time: Fraction
    duration: Fraction
    rgb: np.ndarray
    alpha: np.ndarray | None = None
    planes: tuple[np.ndarray, ...] | None = None


class _MissedError(Exception):
    """Decoding did not begin at the expected keyframe."""


class Video:
    """A video file as a stream of frames: memory does not grow with its length.

    The display rotation is applied, the file's YUV matrix and range are obeyed, and variable frame
    rates keep their times. Timestamps that are missing or run backwards are corrected. HDR video is converted to ordinary video.

    Args:
        path: A local video file in any container that FFmpeg reads.
        alpha: Whether to read the alpha channel too.
        planes: A pixel format, to read the samples in this format too.
        side: Most pixels of a side of the pictures; by default they are as large as the video.

    Raises:
        MediaError: The file is missing, a folder, empty, incomplete, not a video, a still image,
            smaller than 16x16, larger than 8192 on a side or than 8192x4320
            in all, or its codec is not known.

    Example::

        with Video("street.mp4") as video:
            for frame in video.frames(24, 48):
                ...
    """

    def __init__(
        self,
        path: str | Path,
        *,
        alpha: bool = False,
        planes: str | None = None,
        side: int | None = None,
    ) -> None:
        self.info: VideoInfo = read_info(Path(path))
        self._side = side
        self._planes = planes
        self._alpha = alpha
        self._open: list[InputContainer] = []

    def __enter__(self) -> Video:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        """Close the file. Iterators that are still running end with an error of FFmpeg's."""
        while self._open:
            self._open.pop().close()

    def __len__(self) -> int:
        """Count the frames. The video is only decoded if its packets do not show their number."""
        return self._decoded_count if self._ticks is None else len(self._ticks)

    def __bool__(self) -> bool:
        return True  # a test for None must not count the frames

    @cached_property
    def _ticks(self) -> tuple[int | None, ...] | None:
        return frame_ticks(self.info.path)

    @cached_property
    def _decoded_count(self) -> int:
        with open_input(self.info.path) as container:
            stream = video_stream(container, self.info.path)
            return sum(1 for _ in self._decoded(container, stream, None))

    def times(self) -> Iterator[Fraction]:
        """Yield the time of every frame, in seconds. Frames are only decoded if the packets do not show their times."""
        ticks = sorted({tick for tick in self._ticks or () if tick is not None})
        if not ticks or len(ticks) < len(self):  # some are missing or equal
            return (time for _, _, time, _ in self._shown(0, None))
        return (tick * self.info.time_base - self.info.start_time for tick in ticks)

    @cached_property
    def even_rate(self) -> Fraction | None:
        """Return the rate at which a folder of pictures keeps step with unevenly spaced frames, or None.

        At this rate, frames that stay longer need several pictures. That may be the last one alone, as in many GIFs.
        """
        times = list(self.times())
        steps = sorted(later - time for time, later in pairwise(times))
        if not steps:
            return None
        usual = steps[len(steps) // 2]
        longest = usual * 3 / 2
        if steps[0] <= usual / 2 or steps[-1] >= longest:
            # the very shortest may be an error of the clock
            return _nearest_rate(steps[len(steps) // 10])
        stated = self.info.duration  # it may be the sound's, but saves decoding in most files
        if (stated is not None and stated - times[-1] < longest) or self.end - times[-1] < longest:
            return None
        mean = (times[-1] - times[0]) / len(steps)
        rate = _nearest_rate(mean)
        return rate if abs(rate * mean - 1) < _SAME_RATE else 1 / mean

    @cached_property
    def end(self) -> Fraction:
        """Return when the last frame ends, in seconds; when it begins if it is damaged."""
        with suppress(MediaError):
            for _, _, time, duration in deque(self._shown(len(self) - 1, None), 1):
                return time + duration
        return max(self.times(), default=Fraction(0))

    def frames(self, start: int = 0, stop: int | None = None) -> Generator[VideoFrame]:
        """Yield frames ``start`` to ``stop - 1`` in display order. Several iterators may run at the same time.

        Decoding begins at the last keyframe before ``start`` if the packets show its exact number and no later frame depends on
        earlier ones, and otherwise at the first frame. So indices are exact, and a frame does not depend on ``start``.

        Raises:
            MediaError: A packet is corrupt, the file ends early, or the picture changes its size.
                The message names the frame.
        """
        if start < 0:
            raise ValueError(f"start must be at least 0, not {start}")
        if stop is not None and stop <= start:
            return
        turn = self.info.orientation.apply
        to_sdr = _sdr_converter(self.info)
        converter = ColorConverter(self.info.color, self.info.width, self.info.height)
        for index, decoded, time, duration in self._shown(start, stop):
            if index < start:
                continue
            alpha = alpha_of(decoded) if self._alpha else None
            frame = to_sdr(decoded)
            rgb = turn(converter.to_rgb(frame, self._side))
            planes = None if self._planes is None else planes_of(frame, self._planes)
            yield VideoFrame(
                index,
                time,
                duration,
                rgb,
                None if alpha is None else turn(alpha),
                None if planes is None else tuple(map(turn, planes)),
            )

    def near(self, times: Sequence[float]) -> Generator[np.ndarray]:
        """Yield a picture ``uint8 [H, W, 3]`` for each of some rising times, for an overview of the video.

        It is the next frame, or the keyframe before if the times are far apart. In a large video, frames that no others
        depend on are passed over. A damaged file may yield fewer pictures.
        """
        info = self.info
        crop = _cropping(info)
        to_sdr = _sdr_converter(info)
        is_large = info.width * info.height >= LARGE
        least, most = _KEYFRAME_DISTANCE
        apart = np.clip(most * 1e6 / (info.width * info.height), least, most)
        sought = len(times) < 2 or times[1] - times[0] > apart
        converter: ColorConverter | None = None
        frame: AvFrame | None = None
        with open_input(info.path) as container, suppress(av.error.FFmpegError):
            stream = video_stream(container, info.path)
            if is_large:
                stream.codec_context.options = dict(_ROUGHLY)
            decoded = frames_of(container, stream)
            for time in times:
                ticks = round((Fraction(time) + info.start_time) / info.time_base)
                if sought:
                    container.seek(ticks, stream=stream)
                    decoded = (_keyframe if info.fields is None else frames_of)(container, stream)
                elif is_large and frame is None and time > 0:
                    decoded = _frames_from(container, stream, ticks, info.time_base)
                if sought or frame is None or (frame.pts or 0) < ticks:
                    for frame in decoded:
                        if sought or (frame.pts or 0) >= ticks:
                            break
                if frame is None:
                    return
                shown = to_sdr(crop(frame))
                if converter is None:
                    converter = ColorConverter(info.color, shown.width, shown.height)
                yield info.orientation.apply(converter.to_rgb(shown, self._side))

    def _shown(
        self, start: int, stop: int | None
    ) -> Iterator[tuple[int, AvFrame, Fraction, Fraction]]:
        """Open the file, and yield FFmpeg's frames up to ``stop``, beginning at ``start`` or earlier."""
        entry = find_entry(self.info, start) if start >= _MIN_SKIPPED_FRAMES else None
        for begin in (None,) if entry is None else (entry, None):
            container = open_input(self.info.path)
            self._open.append(container)
            try:
                stream = video_stream(container, self.info.path)
                stream.codec_context.thread_type = "AUTO"
                stream.codec_context.thread_count = _decoder_threads(self.info)
                for timed in self._timed(container, stream, begin):
                    yield timed
                    if stop is not None and timed[0] >= stop - 1:
                        return
                return
            except _MissedError:  # no frame was yielded yet
                continue
            finally:
                container.close()
                if container in self._open:
                    self._open.remove(container)

    def _timed(
        self, container: InputContainer, stream: VideoStream, entry: SeekPoint | None
    ) -> Iterator[tuple[int, AvFrame, Fraction, Fraction]]:
        """Add the time and the duration of each frame. The duration depends on the next frame."""
        info = self.info
        held: tuple[int, AvFrame, Fraction] | None = None
        shift = -info.start_time
        decoded = self._decoded(container, stream, entry)
        number = 0 if entry is None else entry.index
        stamped = False
        while True:
            try:
                frame = next(decoded, None)
            except MediaError:
                if held is not None:  # this frame is whole, and may be the last one requested
                    yield *held, self._own_duration(held[1])
                raise
            if frame is None:
                break
            due = Fraction(0) if held is None else held[2] + self._own_duration(held[1])
            time = due
            stamp = self._time(frame)
            if stamp is not None:
                if held is not None and (not stamped or stamp + shift < held[2] - RESTART):
                    shift = due - stamp
                stamped = True
                time = stamp + shift
            if held is not None:
                time = max(time, held[2] + info.time_base)
                yield *held, time - held[2]
            held = (number, frame, time)
            number += 1
        if held is not None:
            yield *held, self._own_duration(held[1])

    def _own_duration(self, frame: AvFrame) -> Fraction:
        """Return a frame's duration in seconds, as the file states it or by the frame rate."""
        stated = frame.duration * as_fraction(frame.time_base, self.info.time_base)
        return stated or 1 / self.info.frame_rate

    def _decoded(
        self, container: InputContainer, stream: VideoStream, entry: SeekPoint | None
    ) -> Iterator[AvFrame]:
        """Decode the frames. Any damage becomes an error that names the frame."""
        count = 0 if entry is None else entry.index
        awaited = None if entry is None else entry.pts
        last = Fraction(0)
        shown: AvFrame | None = None
        end = 0
        joins = container.format.name in _NUMBERED_PACKETS
        idle = IdleTimeout(self.info.path)
        crop = _cropping(self.info)
        try:
            if entry is not None:
                container.seek(entry.pts, stream=stream)
            decoder = _alpha_decoder(stream) if self._alpha else None
            for packet in packets_of(container, stream):
                idle.check()
                if packet.size == 0 and packet.pts is not None:  # the previous picture stays
                    end = packet.pts + (packet.duration or 0)
                    continue
                damaged = packet.is_corrupt and not joins
                for frame in packet.decode() if decoder is None else decoder.decode(packet):
                    if awaited is not None:
                        if frame.pts is not None and frame.pts < awaited:
                            continue
                        if frame.pts != awaited:
                            raise _MissedError
                        awaited = None
                    frame = crop(frame)
                    self._check(frame, count)
                    last = self._time(frame) or last
                    yield frame
                    shown = frame
                    count += 1
                    idle.renew()
                if damaged:
                    raise self._damage(count, Message("a packet is incomplete"))
        except av.error.FFmpegError as error:
            if awaited is not None:
                raise _MissedError from None
            raise self._damage(count, reason(error)) from None
        if awaited is not None:
            raise _MissedError
        if shown is not None and shown.pts is not None and end > shown.pts:
            shown.duration = max(shown.duration, end - shown.pts)
        self._check_end(stream, count, last)

    def _check(self, frame: AvFrame, number: int) -> None:
        """Refuse a frame that is damaged, has another size than the first one, or exceeds a limit."""
        info = self.info
        width = info.width
        height = info.height
        if info.orientation.transpose:
            width, height = height, width
        if frame.is_corrupt:
            raise self._damage(number, Message("the picture data is corrupt"))
        if (frame.width, frame.height) != (width, height):
            raise MediaError(
                "{file}: the picture changes from {width}x{height} to {across}x{down} at frame {frame}; "
                "cut the video there, or scale it to one size",
                file=info.path,
                width=width,
                height=height,
                across=frame.width,
                down=frame.height,
                frame=number,
            )
        check_frame_number(info.path, number)
        seconds = float((self._time(frame) or info.start_time) - info.start_time)
        if seconds > VIDEO_SECONDS.value:
            what = Message(
                "frame {frame} comes after {seconds:.0f} s", {"frame": number, "seconds": seconds}
            )
            raise VIDEO_SECONDS.exceeded(info.path, what)

    def _check_end(self, stream: VideoStream, count: int, last: Fraction) -> None:
        """Refuse a file that is cut off before its last frame."""
        promised = stream_duration(stream)
        short = self.info.frame_count is not None and count < self.info.frame_count
        if promised is not None and self.info.frame_count is None:
            short = last + 2 / self.info.frame_rate < promised
        if short and is_cut_off(self.info.path):
            raise self._damage(count, Message("the end of the file is missing"))

    def _time(self, frame: AvFrame) -> Fraction | None:
        """Return the time that the file states for a frame, in seconds."""
        if frame.pts is None:
            return None
        return frame.pts * as_fraction(frame.time_base, self.info.time_base)

    def _damage(self, frame: int, why: str | Message) -> MediaError:
        if frame == 0:
            return MediaError(
                "{file}: decoding failed at frame {frame} ({why}); copy or export the file again",
                file=self.info.path,
                frame=frame,
                why=why,
            )
        return MediaError(
            "{file}: decoding failed at frame {frame} ({why}); copy the file again, or edit only "
            "the frames before {frame}",
            file=self.info.path,
            frame=frame,
            why=why,
        )


def _frames_from(
    container: InputContainer, stream: VideoStream, ticks: int, tick: Fraction
) -> Iterator[AvFrame]:
    """Decode from a keyframe before some time. In a file without an index, a seek lands after it."""
    for seconds in (0, 2, 12):
        container.seek(ticks - round(seconds / tick), stream=stream)
        frames = frames_of(container, stream)
        if (first := next(frames, None)) is not None and (first.pts or 0) <= ticks:
            return chain([first], frames)
    return iter(())


def _keyframe(container: InputContainer, stream: VideoStream) -> Iterator[AvFrame]:
    """Decode the next keyframe alone. A decoder would hold it back until it has seen a few more frames."""
    for packet in packets_of(container, stream):
        if packet.is_keyframe:
            yield from stream.decode(packet) or stream.decode(None)
            return


def _nearest_rate(step: Fraction) -> Fraction:
    """Return the usual frame rate that is closest to frames so many seconds apart."""
    return min(_USUAL_RATES, key=lambda rate: abs(rate * step - 1))


def _decoder_threads(info: VideoInfo) -> int:
    """Return the number of threads that decode. Each of them holds pictures, which have 12 MB or more in 4K."""
    return max(1, min(thread_count(), _MAX_DECODED_PIXELS // (info.width * info.height)))


def _cropping(info: VideoInfo) -> Callable[[AvFrame], AvFrame]:
    if info.hidden is None:
        return lambda frame: frame
    left, top, right, bottom = info.hidden
    return Filters(("crop", f"in_w-{left + right}:in_h-{top + bottom}:{left}:{top}"), ("copy", ""))


def _sdr_converter(info: VideoInfo) -> Callable[[AvFrame], AvFrame]:
    return SdrConverter(info.hdr) if info.hdr is not None else lambda frame: frame


def alpha_of(frame: AvFrame) -> np.ndarray | None:
    """Return the alpha channel of a decoded frame, ``uint8 [H, W]``, or None."""
    if not any(component.is_alpha for component in frame.format.components):
        return None
    return frame.to_ndarray(format="rgba")[..., 3]


def _alpha_decoder(stream: VideoStream) -> VideoCodecContext | None:
    """Return a decoder that keeps the alpha channel if the usual one drops it, or None."""
    name = _ALPHA_DECODERS.get(stream.codec_context.name)
    marked = {key.lower(): value for key, value in stream.metadata.items()}.get("alpha_mode")
    if name is None or marked != "1":
        return None
    try:
        decoder = cast("VideoCodecContext", av.CodecContext.create(name, "r"))
    except av.codec.codec.UnknownCodecError:
        return None
    decoder.extradata = stream.codec_context.extradata
    return decoder
