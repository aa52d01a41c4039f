"""Read a video frame by frame, in RGB and with exact times.

Reading passes through three generators: ``_decode`` checks each of FFmpeg's frames, ``_add_times`` gives it a time and a
duration, and ``frames`` converts it to an upright RGB array.
"""

from bisect import bisect_left
from collections import deque
from collections.abc import Generator, Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass
from fractions import Fraction
from functools import cached_property
from itertools import chain, pairwise
from pathlib import Path
from typing import NamedTuple, cast

import av.error
import numpy as np
from av.container import InputContainer
from av.video.codeccontext import VideoCodecContext
from av.video.frame import VideoFrame as AvFrame
from av.video.stream import VideoStream

from soundini.base.threads import thread_count
from soundini.errors import MediaError, Message
from soundini.media.broken import MAX_STEP_BACK_SECONDS, joined_error
from soundini.media.color import ColorConverter, planes_of
from soundini.media.containers import is_cut_off
from soundini.media.hdr import SdrConverter
from soundini.media.limits import VIDEO_SECONDS, IdleTimeout, check_frame_number
from soundini.media.opening import contents_of, open_input, reason
from soundini.media.packets import index_frames
from soundini.media.pyav import Filters, as_fraction, frames_of, packets_of, shown_delay
from soundini.media.video_info import VideoInfo, cropper, read_info, stream_duration, video_stream

LARGE = 500_000
"""Minimum pixels per frame of a large video, whose decoding takes a significant part of a preview's time."""
_MIN_SEEK_FRAMES = 24
"""Minimum start frame for seeking. For earlier frames, decoding from the beginning is as fast."""
_MAX_DECODED_PIXELS = 2**25
"""Maximum total pixels of the frames that the decoder's threads hold at once: four 4K frames, of 12 MB or more each."""
_FAST_DECODING = {"skip_frame": "noref", "skip_loop_filter": "all"}
"""Decoder options that halve its time. Their artefacts do not show in a thumbnail."""
_ALPHA_DECODERS = {"vp8": "libvpx", "vp9": "libvpx-vp9"}
"""Decoders that keep the alpha channel of WebM, which FFmpeg's own decoders drop."""
_FORMATS_WITHOUT_PTS = {"avi", "asf"}
"""Containers without presentation timestamps. FFmpeg's guesses for B-frames can jump backwards even in an intact file."""
_STANDARD_RATES = (
    *map(Fraction, (1, 2, 5, 10, 12, 15, 24, 25, 30, 50, 60)),
    *(Fraction(rate * 1000, 1001) for rate in (24, 30, 60)),
)
"""Frame rates that editing programs support."""
_RATE_TOLERANCE = 0.01
"""Maximum relative difference at which a measured frame rate is rounded to a standard one."""


@dataclass(frozen=True, eq=False)
class VideoFrame:
    """One frame, upright and in RGB.

    Attributes:
        index: 0 for the first frame of the file.
        time: Seconds since the first frame.
        duration: Seconds until the next frame; for the last frame, the duration that the file states.
        rgb: ``uint8 [H, W, 3]``.
        alpha: ``uint8 [H, W]`` if it was requested and the video has an alpha channel, otherwise None.
        planes: The Y, U and V samples as the file stores them, if they were requested in the file's pixel format.
    """

    index: int
    time: Fraction
    duration: Fraction
    rgb: np.ndarray
    alpha: np.ndarray | None = None
    planes: tuple[np.ndarray, ...] | None = None


class _TimedFrame(NamedTuple):
    number: int
    frame: AvFrame
    time: Fraction
    duration: Fraction


class _SeekError(Exception):
    """Decoding did not begin at the keyframe that was sought."""


class Video:
    """A video file as a stream of frames, so that memory does not grow with its length.

    The display rotation, the YUV matrix and the range are applied, and HDR is converted to SDR. Variable frame rates keep their
    times. Timestamps that are missing or out of order are corrected. A damaged frame is concealed as players do it, unless the
    damage reaches the end of the file.

    Args:
        path: A local video file in any container that FFmpeg reads.
        alpha: Whether to read the alpha channel too.
        planes: A pixel format. If the file has that format, each frame also holds the stored samples.
        side: Frames are scaled down until their longer side has at most this many pixels.

    Attributes:
        concealed: The seconds of the damaged frames that were decoded so far.

    Raises:
        MediaError: The file is missing, a folder, empty, incomplete, not a video, a still image, smaller than 16x16, larger
            than 8192 on a side or than 8192x4320 in all, or its codec is not known.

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
        self.concealed: set[Fraction] = set()
        self._containers: set[InputContainer] = set()

    def __enter__(self) -> Video:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        """Close the file. Iterators that are still running end with an error of FFmpeg's."""
        while self._containers:
            self._containers.pop().close()

    def __len__(self) -> int:
        """Count the frames. The video is decoded only if its packets cannot be indexed."""
        return self._frame_count

    def __bool__(self) -> bool:
        return True  # otherwise a truth test would count the frames

    @cached_property
    def _frame_count(self) -> int:
        index = index_frames(self.info.path)
        return sum(1 for _ in self._timed_frames(0)) if index is None else index.length

    def times(self) -> Iterator[Fraction]:
        """Yield the time of every frame, in seconds. The video is decoded only if its packets have no usable timestamps."""
        if not (indexed := self._indexed_pts):
            return (timed.time for timed in self._timed_frames(0))
        return (pts * self.info.time_base - self.info.start_time for pts in indexed)

    @cached_property
    def end(self) -> Fraction:
        """The second at which the last frame ends, or at which it begins if it is damaged."""
        with suppress(MediaError):
            for last in deque(self._timed_frames(len(self) - 1), 1):
                return last.time + last.duration
        return max(self.times(), default=Fraction(0))

    @cached_property
    def even_rate(self) -> Fraction | None:
        """The constant rate at which to export a variable-rate video as an image sequence, or None if the rate is constant.

        At this rate, a frame of longer duration needs several images. That may be the last frame alone, as in many GIFs.
        """
        times = list(self.times())
        steps = sorted(later - time for time, later in pairwise(times))
        if not steps:
            return None
        median = steps[len(steps) // 2]
        too_long = median * 3 / 2
        if steps[0] <= median / 2 or steps[-1] >= too_long:
            # The very shortest steps may be timestamp jitter.
            return _nearest_standard_rate(steps[len(steps) // 10])
        stated = self.info.duration  # it may be the sound's, but saves decoding in most files
        if (stated is not None and stated - times[-1] < too_long) or self.end - times[
            -1
        ] < too_long:
            return None
        mean = (times[-1] - times[0]) / len(steps)
        rate = _nearest_standard_rate(mean)
        return rate if abs(rate * mean - 1) < _RATE_TOLERANCE else 1 / mean

    def frames(self, start: int = 0, stop: int | None = None) -> Generator[VideoFrame]:
        """Yield frames ``start`` to ``stop - 1`` in display order. Several iterators may run at the same time.

        The indices are exact, and a frame's pixels do not depend on ``start``.

        Raises:
            MediaError: The file ends early or in damage, the frames change their size, or the timestamps start again.
        """
        if start < 0:
            raise ValueError(f"start must be at least 0, not {start}")
        if stop is not None and stop <= start:
            return
        upright = self.info.orientation.apply
        to_sdr = SdrConverter(self.info.hdr)
        converter = ColorConverter(self.info.color, self.info.width, self.info.height)
        for index, decoded, time, duration in self._timed_frames(start, stop):
            alpha = alpha_of(decoded) if self._alpha else None
            frame = to_sdr(decoded)
            planes = None if self._planes is None else planes_of(frame, self._planes)
            yield VideoFrame(
                index,
                time,
                duration,
                upright(converter.to_rgb(frame, self._side)),
                None if alpha is None else upright(alpha),
                None if planes is None else tuple(map(upright, planes)),
            )

    def near(self, times: Sequence[float]) -> Generator[np.ndarray]:
        """Yield an approximate frame ``uint8 [H, W, 3]`` for each of some ascending times, quickly, for thumbnails.

        It is the next frame, or the previous keyframe if the times are far apart. In a large video, non-reference frames are
        skipped. A damaged file may yield fewer frames.
        """
        info = self.info
        pixels = info.width * info.height
        # Only keyframes are decoded if the times are over 0.5 s apart in 4K, or over 2 s in small videos.
        takes_keyframes = len(times) < 2 or times[1] - times[0] > np.clip(2e6 / pixels, 0.5, 2)
        to_sdr = SdrConverter(info.hdr)
        converter = ColorConverter(info.color, info.width, info.height)
        frame: AvFrame | None = None
        with open_input(info.path) as container, suppress(av.error.FFmpegError):
            stream = video_stream(container, info.path)
            crop = cropper(stream)
            if pixels >= LARGE:
                stream.codec_context.options = dict(_FAST_DECODING)
            decoded = frames_of(container, stream)
            for time in times:
                pts = round((Fraction(time) + info.start_time) / info.time_base)
                if takes_keyframes:
                    container.seek(pts, stream=stream)
                    decode = _next_keyframe if info.fields is None else frames_of
                    frame = next(decode(container, stream), frame)
                elif frame is None or (frame.pts or 0) < pts:
                    if frame is None and pixels >= LARGE and time > 0:
                        decoded = _frames_from_before(container, stream, pts, info.time_base)
                    for frame in decoded:
                        if (frame.pts or 0) >= pts:
                            break
                if frame is None:
                    return
                yield info.orientation.apply(converter.to_rgb(to_sdr(crop(frame)), self._side))

    def _timed_frames(self, start: int, stop: int | None = None) -> Iterator[_TimedFrame]:
        """Yield frames ``start`` to ``stop - 1``, decoded from the last keyframe before them if the index knows one."""
        index = index_frames(self.info.path) if start >= _MIN_SEEK_FRAMES else None
        if index and (keyframe := max((n for n in index.keyframes if n <= start), default=0)):
            with suppress(_SeekError):  # raised before any frame is yielded, so none repeats
                yield from self._read(start, stop, keyframe, index.pts[keyframe])
                return
        yield from self._read(start, stop, 0, None)

    def _read(
        self, start: int, stop: int | None, keyframe: int, keyframe_pts: int | None
    ) -> Iterator[_TimedFrame]:
        """Open the file for one iterator, and decode from the keyframe with this number and timestamp."""
        info = self.info
        container = open_input(info.path)
        self._containers.add(container)
        try:
            stream = video_stream(container, info.path)
            max_threads = max(1, _MAX_DECODED_PIXELS // (info.width * info.height))
            stream.codec_context.thread_type = "AUTO"
            stream.codec_context.thread_count = min(thread_count(), max_threads)
            decoded = self._decode(container, stream, keyframe, keyframe_pts)
            for timed in self._add_times(decoded, keyframe):
                if timed.number >= start:
                    yield timed
                if stop is not None and timed.number >= stop - 1:
                    return
        finally:
            container.close()
            self._containers.discard(container)

    def _add_times(self, frames: Iterator[AvFrame], first_number: int) -> Iterator[_TimedFrame]:
        """Give each frame its time and its duration. A frame is held back until the next one shows how long it lasts."""
        pending: _TimedFrame | None = None
        shift = -self.info.start_time
        has_seen_stamp = False
        try:
            for number, frame in enumerate(frames, first_number):
                time = Fraction(0) if pending is None else pending.time + pending.duration
                if (stamp := self._timestamp(frame)) is not None:
                    goes_back = pending and stamp + shift < pending.time - MAX_STEP_BACK_SECONDS
                    if goes_back and contents_of(self.info.path).format not in _FORMATS_WITHOUT_PTS:
                        raise joined_error(self.info.path)
                    if pending and (goes_back or not has_seen_stamp):
                        shift = time - stamp
                    has_seen_stamp = True
                    time = stamp + shift
                if pending:
                    time = max(time, pending.time + self.info.time_base)
                    yield pending._replace(duration=time - pending.time)
                pending = _TimedFrame(number, frame, time, self._stated_duration(frame))
        except MediaError:
            if pending:  # this frame is intact, and may be the last one that is wanted
                yield pending
            raise
        if pending:  # empty packets at the end of the file may have lengthened the last frame
            yield pending._replace(duration=self._stated_duration(pending.frame))

    def _decode(
        self, container: InputContainer, stream: VideoStream, number: int, sought_pts: int | None
    ) -> Iterator[AvFrame]:
        """Decode from the beginning, or from the keyframe with this number and timestamp. A damaged end is an error."""
        last_frame: AvFrame | None = None
        last_time = Fraction(0)
        hold_until_pts = 0
        failure: av.error.FFmpegError | None = None
        indexed: Sequence[int] = ()
        idle = IdleTimeout(self.info.path)
        crop = cropper(stream)
        decoder = (_alpha_decoder(stream) if self._alpha else None) or stream
        # MPEG-TS segments restart their packet counters, which FFmpeg reports as damage.
        trusts_packet_flags = container.format.name != "mpegts"
        try:
            if sought_pts is not None:
                container.seek(sought_pts, stream=stream)
            for packet in packets_of(container, stream):
                idle.check()
                if packet.size == 0 and packet.pts is not None:  # the previous frame stays
                    hold_until_pts = packet.pts + (packet.duration or 0)
                    continue
                try:
                    frames = decoder.decode(packet)
                except av.error.InvalidDataError as error:
                    failure, frames, indexed = error, [], self._indexed_pts
                    if last_frame is not None and not indexed:
                        self.concealed.add(last_time - self.info.start_time)
                else:
                    failure = None if packet.size else failure
                for frame in frames:
                    if sought_pts is not None:
                        if frame.pts is not None and frame.pts < sought_pts:
                            continue
                        if frame.pts != sought_pts:
                            raise _SeekError
                        sought_pts = None
                    if frame.is_corrupt:
                        indexed = self._indexed_pts
                    position = bisect_left(indexed, frame.pts or 0)
                    if indexed and position < number:  # it comes too late, and was replaced
                        continue
                    # The previous frame stands in for lost ones, so that the numbers of the later frames hold.
                    for pts in indexed[number:position]:
                        last_frame = Filters(("copy", {}))(last_frame or crop(frame))
                        last_frame.pts = pts
                        self.concealed.add(pts * self.info.time_base - self.info.start_time)
                        yield last_frame
                        number += 1
                    last_frame = crop(frame)
                    self._check_frame(last_frame, number)
                    last_time = self._timestamp(last_frame) or last_time
                    if frame.is_corrupt:
                        self.concealed.add(last_time - self.info.start_time)
                    yield last_frame
                    number += 1
                    idle.renew()
                if packet.is_corrupt and trusts_packet_flags:
                    raise self._damage_error(number, Message("a packet is incomplete"))
        except av.error.FFmpegError as error:
            if sought_pts is None:
                raise self._damage_error(number, reason(error)) from None
        if sought_pts is not None:
            raise _SeekError
        if failure or number < len(indexed):
            why = reason(failure) if failure else Message("the picture data is corrupt")
            raise self._damage_error(number, why)
        if last_frame is not None and last_frame.pts is not None:
            last_frame.duration = max(last_frame.duration, hold_until_pts - last_frame.pts)
        self._check_complete(stream, number, last_time)

    @property
    def _indexed_pts(self) -> Sequence[int]:
        return index.pts if (index := index_frames(self.info.path)) else ()

    def _check_frame(self, frame: AvFrame, number: int) -> None:
        """Refuse a frame that has another size than the first one, or exceeds a limit."""
        info = self.info
        width, height = info.width, info.height
        if info.orientation.transpose:
            width, height = height, width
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
        seconds = float((self._timestamp(frame) or info.start_time) - info.start_time)
        if seconds > VIDEO_SECONDS.value:
            what = Message(
                "frame {frame} comes after {seconds:.0f} s", {"frame": number, "seconds": seconds}
            )
            raise VIDEO_SECONDS.exceeded(info.path, what)

    def _check_complete(self, stream: VideoStream, count: int, last_time: Fraction) -> None:
        """Refuse a file that is cut off, and has fewer frames or seconds than its header states."""
        if self.info.frame_count is not None:
            is_short = count < self.info.frame_count
        else:
            stated = stream_duration(stream)
            is_short = stated is not None and last_time + 2 / self.info.frame_rate < stated
        if is_short and is_cut_off(self.info.path):
            raise self._damage_error(count, Message("the end of the file is missing"))

    def _timestamp(self, frame: AvFrame) -> Fraction | None:
        """Return the time that the file states for a frame, in seconds."""
        time_base = as_fraction(frame.time_base, self.info.time_base)
        return None if frame.pts is None else frame.pts * time_base

    def _stated_duration(self, frame: AvFrame) -> Fraction:
        """Return the seconds that the file states for a frame, with one period of the frame rate as the fallback."""
        stated = frame.duration * as_fraction(frame.time_base, self.info.time_base)
        if self.info.codec == "webp_anim":
            return shown_delay(stated)
        return stated or 1 / self.info.frame_rate

    def _damage_error(self, frame: int, why: str | Message) -> MediaError:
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


def alpha_of(frame: AvFrame) -> np.ndarray | None:
    """Return the alpha channel of a decoded frame, ``uint8 [H, W]``, or None if it has none."""
    if not any(component.is_alpha for component in frame.format.components):
        return None
    return frame.to_ndarray(format="rgba")[..., 3]


def _alpha_decoder(stream: VideoStream) -> VideoCodecContext | None:
    """Return a decoder that keeps the alpha channel, or None if the stream's own decoder does."""
    name = _ALPHA_DECODERS.get(stream.codec_context.name)
    tags = {key.lower(): value for key, value in stream.metadata.items()}
    if name is None or name not in av.codecs_available or tags.get("alpha_mode") != "1":
        return None
    decoder = cast("VideoCodecContext", av.CodecContext.create(name, "r"))
    decoder.extradata = stream.codec_context.extradata
    return decoder


def _frames_from_before(
    container: InputContainer, stream: VideoStream, pts: int, time_base: Fraction
) -> Iterator[AvFrame]:
    """Decode from a keyframe before a timestamp. In a file without an index a seek lands too late, so earlier ones are tried."""
    for seconds_earlier in (0, 2, 12):
        container.seek(pts - round(seconds_earlier / time_base), stream=stream)
        frames = frames_of(container, stream)
        if (first := next(frames, None)) is not None and (first.pts or 0) <= pts:
            return chain([first], frames)
    return iter(())


def _next_keyframe(container: InputContainer, stream: VideoStream) -> Iterator[AvFrame]:
    """Decode only the next keyframe. Without a flush, the decoder would hold it back until it has seen a few more frames."""
    for packet in packets_of(container, stream):
        if packet.is_keyframe:
            yield from stream.decode(packet) or stream.decode(None)
            return


def _nearest_standard_rate(frame_seconds: Fraction) -> Fraction:
    return min(_STANDARD_RATES, key=lambda rate: abs(rate * frame_seconds - 1))
