"""Decode a sound track into blocks of samples with exact times, also across gaps and changes of the sample rate.

Time 0 is the first frame of the video, or the first sample in a file without video. An *audio frame* is FFmpeg's name for the
samples of one decoded packet. ``sound.py`` loads the blocks into memory, and ``output_sound.py`` streams them into the output.
"""

import re
from collections.abc import Generator, Iterable, Iterator
from contextlib import suppress
from copy import copy
from dataclasses import dataclass
from fractions import Fraction
from functools import cached_property
from itertools import islice, tee
from pathlib import Path

import av
import av.error
import numpy as np
import soxr
from av.audio.frame import AudioFrame
from av.audio.stream import AudioStream
from av.container import InputContainer
from av.stream import Stream

from soundini.errors import MediaError, Option
from soundini.media.broken import MAX_STEP_BACK_SECONDS, joined_error
from soundini.media.containers import is_cut_off
from soundini.media.file_cache import once_per_file
from soundini.media.limits import MAX_SAMPLE_RATE, IdleTimeout
from soundini.media.opening import contents_of, is_default, open_input, reason
from soundini.media.pyav import as_fraction, packets_of, printable
from soundini.media.video_info import read_info

AUDIBLE_PEAK = 10 ** (-80 / 20)
"""Minimum peak of a sound that is not treated as silent: -80 dBFS."""
MIN_GAP_SECONDS = Fraction(1, 20)
"""Minimum timestamp jump that is treated as a gap. Smaller jumps are rounding errors, unless whole packets are missing."""
_ROUNDING_SECONDS = Fraction(1, 500)
_MIN_PACKET_SECONDS = Fraction(1, 100)
"""Minimum packet duration for detecting packet loss. A shorter loss looks like the rounding of timestamps."""
_TIMESTAMPED_FORMATS = {
    *("matroska,webm", "mov,mp4,m4a,3gp,3g2,mj2", "mpegts", "mpeg", "ogg", "asf", "flv", "nut"),
    *("mxf", "wtv", "rm", "dv"),
}
"""Containers that store the time of each packet. For others, FFmpeg estimates times from the initial bit rate."""
_MAX_FAILED_PACKETS = 3
"""Maximum number of consecutive packets that may fail to decode."""
_MAX_INTERLEAVE_SECONDS = Fraction(1)
"""Maximum delay with which sound is stored in the file after its video frames."""
_MAX_PADDING_PACKETS = 4
"""Maximum number of padding packets that an encoder adds after the end of a recording."""
_SILENCE_BLOCK_SAMPLES = 1024


@dataclass(frozen=True, eq=False)
class SoundBlock:
    """Consecutive samples.

    Attributes:
        samples: ``float32 [1 or 2, n]``.
        begin: the time of the first sample, in seconds.
        follows: whether the block continues the previous one without a gap, at the same rate and with the same channels.
    """

    samples: np.ndarray
    rate: int
    begin: Fraction
    follows: bool

    @cached_property
    def end(self) -> Fraction:
        return self.begin + Fraction(self.samples.shape[1], self.rate)


def decode(
    path: Path, track: int = 0, start: Fraction | None = None, end: Fraction | None = None
) -> Generator[SoundBlock]:
    """Decode the blocks of a sound track that overlap a span of time.

    Blocks never overlap each other, and their times have a gap where sound is missing. More than two channels are mixed down to
    two. Damage after the span is ignored.

    Args:
        track: the number of the track, from 1; 0 to let :func:`choose_track` decide.
        start: seconds; None to include the sound before the first frame.
        end: seconds; None for the end of the sound.
    """
    decoded_until = Fraction(0)
    try:
        with open_input(path) as container:
            for block in _timed_blocks(container, _audio_stream(container, path, track), path):
                decoded_until = block.end
                if end is not None and block.begin >= end:
                    return
                if start is None or block.end > start:
                    yield block
    except MediaError:
        if end is None or decoded_until < end - tolerated_shortfall(path, end - (start or 0)):
            raise


def tolerated_shortfall(path: Path, span_seconds: Fraction) -> Fraction:
    """Return the seconds of sound that may be missing at a span's end. A truncated file lacks the sound of its last frames."""
    return min(_MAX_INTERLEAVE_SECONDS, span_seconds / 2) if is_cut_off(path) else Fraction(0)


def first_frame_time(path: Path) -> Fraction | None:
    """Return the timestamp of the video's first frame in seconds, or None if the file has no video that can be read."""
    with suppress(MediaError):  # the file may be used for its sound alone
        if contents_of(path).video_count:
            return read_info(path).start_time
    return None


def join_blocks(
    blocks: Iterable[SoundBlock], start: Fraction, end: Fraction | None, rate: int, channels: int
) -> Iterator[np.ndarray]:
    """Yield the samples from ``start`` to ``end`` at one rate, ``float32 [channels, n]``, with silence in the gaps.

    Args:
        channels: at least as many as any block has.
    """
    total = None if end is None else round((end - start) * rate)
    yielded = next_position = 0
    for samples, begin in _resample_blocks(blocks, rate, channels):
        position = next_position if begin is None else round((begin - start) * rate)
        next_position = position + samples.shape[1]
        while yielded < position and (total is None or yielded < total):
            silence = min(position - yielded, _SILENCE_BLOCK_SAMPLES)
            yield np.zeros((channels, silence), np.float32)
            yielded += silence
        if total is not None and yielded >= total:
            return
        samples = samples[:, yielded - position :][:, : None if total is None else total - yielded]
        if samples.shape[1]:
            yield samples
            yielded += samples.shape[1]


def _resample_blocks(
    blocks: Iterable[SoundBlock], rate: int, channels: int
) -> Iterator[tuple[np.ndarray, Fraction | None]]:
    """Yield samples at the wanted rate with their time, or with None if they continue the previous ones."""
    resampler: soxr.ResampleStream | None = None
    no_samples = np.zeros((channels, 0), np.float32)
    for number, block in enumerate(blocks):
        follows = block.follows and number > 0
        if resampler is not None and not follows:
            yield _resample_chunk(resampler, no_samples, is_last=True), None
            resampler = None
        samples = np.broadcast_to(block.samples, (channels, block.samples.shape[1]))
        if block.rate != rate:
            if resampler is None:
                resampler = soxr.ResampleStream(block.rate, rate, channels, "float32", "HQ")
            samples = _resample_chunk(resampler, samples, is_last=False)
        yield samples, None if follows else block.begin
    if resampler is not None:
        yield _resample_chunk(resampler, no_samples, is_last=True), None


def _resample_chunk(
    resampler: soxr.ResampleStream, samples: np.ndarray, is_last: bool
) -> np.ndarray:
    resampled = resampler.resample_chunk(np.ascontiguousarray(samples.T), is_last)
    return np.ascontiguousarray(resampled.T, np.float32)


@once_per_file()
def choose_track(path: Path, wanted: int = 0) -> int | None:
    """Choose a sound track: the wanted one, otherwise the default if it is audible, otherwise the first audible one.

    ``wanted`` is 1-based, or 0 for an automatic choice. The result is 0-based, or None if the file has no sound.
    """
    is_default_track = contents_of(path).default_tracks
    count = len(is_default_track)
    if wanted > count:
        if not count:
            raise _no_sound_error(path)
        raise MediaError(
            "{file}: has no sound track {track}, only {there}; choose another with {option}",
            file=path,
            track=wanted,
            there=describe_tracks(path),
            option=Option("sound.track"),
        )
    if wanted:
        return wanted - 1
    if count < 2:
        return 0 if count else None
    defaults_first = sorted(range(count), key=lambda index: not is_default_track[index])
    return next((index for index in defaults_first if _is_audible(path, index)), defaults_first[0])


def describe_tracks(path: Path) -> str:
    """Describe the sound tracks of a file, such as ``1 (aac, stereo, eng), 2 (aac, mono, default)``."""
    with open_input(path) as container:
        tracks = enumerate(container.streams.audio, 1)
        return ", ".join(f"{number} ({_track_details(track)})" for number, track in tracks)


def track_tags(track: Stream, *, is_only_track: bool) -> dict[str, str]:
    """Return only the metadata that a viewer needs to choose a track, because a name can identify a person or a device."""
    names = ("language",) if is_only_track else ("language", "handler_name")
    tags = {name: value for name, value in track.metadata.items() if name in names}
    title = "" if is_only_track else _track_title(track)
    return {**tags, "title": title} if title else tags


def _track_title(track: Stream) -> str:
    """Return the title of a track, or an empty string. FFmpeg calls it ``name`` when it reads MP4."""
    return track.metadata.get("title") or track.metadata.get("name", "")


def _track_details(track: AudioStream) -> str:
    context = track.codec_context
    language = track.metadata.get("language", "und")
    details = (
        "unknown codec" if context is None else f"{context.name}, {context.layout.name}",
        "" if language == "und" else language[:16],
        _track_title(track)[:40],
        "default" if is_default(track) else "",
    )
    return printable(", ".join(filter(None, details)))


def _is_audible(path: Path, index: int) -> bool:
    with suppress(MediaError):  # reading the track reports the damage
        return any(np.ptp(block.samples) >= 2 * AUDIBLE_PEAK for block in decode(path, index + 1))
    return False


def _no_sound_error(path: Path) -> MediaError:
    return MediaError("{file}: holds no sound; give a file with an audio track", file=path)


def _audio_stream(container: InputContainer, path: Path, track: int) -> AudioStream:
    index = choose_track(path, track)
    if index is None:
        raise _no_sound_error(path)
    stream = container.streams.audio[index]
    if stream.codec_context is None:
        raise MediaError("{file}: its audio codec is not known; convert it to wav first", file=path)
    return stream


def _timed_blocks(
    container: InputContainer, stream: AudioStream, path: Path
) -> Iterator[SoundBlock]:
    """Yield each audio frame as a block that starts where the previous one ends, unless its timestamp shows a gap or overlap."""
    has_timestamps = container.format.name in _TIMESTAMPED_FORMATS
    origin = first_frame_time(path)
    previous: SoundBlock | None = None
    previous_stamp: Fraction | None = None
    (decoded,) = tee(_unpadded_samples(container, stream, path), 1)  # a copy of a tee looks ahead
    for frame, samples in decoded:
        rate, stamp = frame.sample_rate, _timestamp(frame)
        if origin is None:
            origin = stamp or Fraction(0)
        if previous is None:
            begin = Fraction(0) if stamp is None else stamp - origin
        else:
            begin = previous.end
            if has_timestamps and stamp is not None and stamp != previous_stamp:
                jump = stamp - origin - begin
                following = (later for later, _ in copy(decoded))
                if jump >= MIN_GAP_SECONDS or _is_packet_loss(jump, frame, following):
                    begin += jump
                elif jump < -MAX_STEP_BACK_SECONDS:
                    if contents_of(path).video_count:  # the sound would lose its sync
                        raise joined_error(path)
                    origin += jump  # each link of a chained Ogg begins at 0
                elif jump <= -MIN_GAP_SECONDS:
                    samples = samples[:, round(-jump * rate) :]
        previous_stamp = stamp
        if samples.shape[1]:
            expected = previous and (previous.end, previous.rate, len(previous.samples))
            previous = SoundBlock(samples, rate, begin, expected == (begin, rate, len(samples)))
            yield previous


def _unpadded_samples(
    container: InputContainer, stream: AudioStream, path: Path
) -> Iterator[tuple[AudioFrame, np.ndarray]]:
    """Yield each decoded audio frame with its samples, without the padding that the encoder added after the recording."""
    stated_ends = _stated_ends(container, stream)
    stated_end = next(stated_ends, None)
    resamplers: dict[tuple[str, str, int], av.AudioResampler] = {}
    (frames,) = tee(_decode_frames(container, stream, path), 1)
    for frame in frames:
        samples = _downmix(frame, resamplers, path)
        if stated_end is not None and (stamp := _timestamp(frame)) is not None:
            kept = round((stated_end - stamp) * frame.sample_rate)
            if frame.samples - kept > frame.sample_rate / 1000:  # ends are stated in milliseconds
                if next(islice(copy(frames), _MAX_PADDING_PACKETS, None), None) is None:
                    samples = samples[:, : max(0, kept)]
                else:  # more follows than padding, so the stated end is wrong
                    stated_end = next(stated_ends, None)
        yield frame, samples


def _timestamp(frame: AudioFrame) -> Fraction | None:
    return None if frame.pts is None else frame.pts * as_fraction(frame.time_base)


def _stated_ends(container: InputContainer, stream: AudioStream) -> Iterator[Fraction]:
    """Yield the timestamps in seconds at which MP4 or Matroska says that a track ends, the most exact one first."""
    if container.format.name.startswith("matroska") and container.duration:
        yield Fraction(container.duration, av.time_base)
    if not container.format.name.startswith("mov") or not stream.duration:
        return
    # Apple's tag lists 0, the samples before the recording, the samples after it, and the recording's own samples.
    gapless = re.match(r"(?: ?\w{8}){3} ([0-9A-F]{16})", container.metadata.get("iTunSMPB", ""))
    for ticks in (gapless and int(gapless[1], 16), stream.duration):
        if ticks:
            yield ((stream.start_time or 0) + ticks) * as_fraction(stream.time_base)


def _is_packet_loss(jump: Fraction, frame: AudioFrame, following: Iterator[AudioFrame]) -> bool:
    """Detect lost packets: the jump is a multiple of their length, and the next packet keeps the delay."""
    length = Fraction(frame.samples, frame.sample_rate)
    lost = round(jump / length) if length >= _MIN_PACKET_SECONDS else 0
    if lost <= 0 or abs(jump - lost * length) > _ROUNDING_SECONDS:
        return False
    next_frame = next(following, None)
    if next_frame is None or next_frame.pts is None or frame.pts is None:
        return False
    step = (next_frame.pts - frame.pts) * as_fraction(frame.time_base)
    return abs(step - length) <= _ROUNDING_SECONDS


def _decode_frames(
    container: InputContainer, stream: AudioStream, path: Path
) -> Iterator[AudioFrame]:
    """Decode a track. A few packets that cannot be decoded become a gap, if more sound follows them."""
    seconds = 0.0
    idle = IdleTimeout(path)
    errors_in_a_row: list[av.error.FFmpegError] = []
    try:
        for packet in packets_of(container, stream):
            idle.check()
            try:
                frames = stream.decode(packet)
            except av.error.FFmpegError as error:
                errors_in_a_row.append(error)
                if len(errors_in_a_row) > _MAX_FAILED_PACKETS:
                    break
                continue
            for frame in frames:
                if not 0 < frame.sample_rate <= MAX_SAMPLE_RATE:
                    raise MediaError(
                        "{file}: its sound has {rate} samples a second, and 1 to {most} are supported; convert it to wav first",
                        file=path,
                        rate=frame.sample_rate,
                        most=MAX_SAMPLE_RATE,
                    )
                errors_in_a_row.clear()
                yield frame
                idle.renew()
                seconds += frame.samples / frame.sample_rate
    except av.error.FFmpegError as error:
        errors_in_a_row.append(error)
    if errors_in_a_row:
        raise MediaError(
            "{file}: its sound cannot be decoded past {seconds:.2f} s ({why}); copy or export it again, or remux it",
            file=path,
            seconds=seconds,
            why=reason(errors_in_a_row[-1]),
        )


def _downmix(
    frame: AudioFrame, resamplers: dict[tuple[str, str, int], av.AudioResampler], path: Path
) -> np.ndarray:
    """Convert an audio frame to ``float32 [1 or 2, n]``.

    Args:
        resamplers: the track's cache of resamplers, by sample format, layout and rate.
    """
    channels = frame.layout.nb_channels
    try:
        if channels > 8:
            return _downmix_alternately(frame)
        kind = frame.format.name, frame.layout.name, frame.sample_rate
        if kind not in resamplers:
            layout = "mono" if channels == 1 else "stereo"
            resamplers[kind] = av.AudioResampler("fltp", layout, frame.sample_rate)
        pts, frame.pts = frame.pts, None  # the resampler gets no timestamps, which may jump
        parts = [converted.to_ndarray() for converted in resamplers[kind].resample(frame)]
        frame.pts = pts
    except (av.error.FFmpegError, ValueError) as error:
        raise MediaError(
            "{file}: its sound cannot be decoded ({why}); convert it to wav first",
            file=path,
            why=reason(error),
        ) from None
    return np.hstack([np.zeros((min(channels, 2), 0), np.float32), *parts])


def _downmix_alternately(frame: AudioFrame) -> np.ndarray:
    """Mix the odd channels to the left and the even ones to the right. FFmpeg has no matrix for more than eight channels."""
    samples = frame.to_ndarray()
    if not frame.format.is_planar:
        samples = samples.reshape(-1, frame.layout.nb_channels).T
    if samples.dtype.kind != "f":
        full_scale = 2.0 ** (8 * samples.dtype.itemsize - 1)
        samples = samples / full_scale - (1.0 if samples.dtype.kind == "u" else 0.0)
    return np.stack([samples[0::2].mean(0), samples[1::2].mean(0)]).astype(np.float32)
