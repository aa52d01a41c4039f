"""Decodes sound into blocks with exact times, through gaps, damage, changes of format and restarts of the clock."""

import re
from collections.abc import Iterable, Iterator
from contextlib import suppress
from copy import copy
from dataclasses import dataclass, replace
from fractions import Fraction
from itertools import islice, tee
from pathlib import Path

import av
import av.error
import numpy as np
import soxr
from av.audio.frame import AudioFrame
from av.audio.stream import AudioStream
from av.container import InputContainer

from soundini.errors import MediaError, Option
from soundini.media.containers import is_cut_off
from soundini.media.file_cache import once_per_file
from soundini.media.limits import MAX_SAMPLE_RATE, IdleTimeout
from soundini.media.opening import (
    contents_of,
    find_video,
    frames_of,
    is_default,
    open_input,
    packets_of,
    reason,
)
from soundini.media.packets import RESTART, clock_restarts
from soundini.media.pyav import as_fraction

AUDIBLE_PEAK = 10 ** (-80 / 20)
GAP = Fraction(1, 20)
"""Seconds. A larger jump of the timestamps is a gap. A smaller one is rounding, unless whole frames are missing."""

_ROUNDING = Fraction(1, 500)
"""Seconds by which timestamps are rounded."""
_MIN_FRAME = Fraction(1, 100)
"""Seconds. A shorter frame that is missing cannot be distinguished from rounding."""
_SERIAL = {"mpegts", "mpeg", "flv"}
"""Containers whose streams may begin midway, for example if a film without sound was joined with one that has it."""
_EARLY_DIVISOR = 8
"""Sound begins with the file if it begins within the first eighth of its bytes."""
_TIMED = {
    *("matroska,webm", "mov,mp4,m4a,3gp,3g2,mj2", "mpegts", "mpeg", "ogg", "asf", "flv", "nut"),
    *("mxf", "wtv", "rm", "dv"),
}
"""Containers that store the time of each packet. For others, FFmpeg derives times from the first bit rate."""
_MAX_FAILED_PACKETS = 3
"""Packets in a row that may fail."""
_MAX_SOUND_DELAY = Fraction(1)
"""Sound may be stored up to this many seconds after its pictures."""
_MAX_PADDING = 4
"""Frames that an encoder adds at most after a recording."""
_SILENCE_BLOCK = 1024
"""Samples of a block of silence."""


@dataclass(frozen=True, eq=False)
class SoundBlock:
    """Consecutive samples.

    Attributes:
        samples: ``float32 [1 or 2, n]``.
        begin: time of the first sample, in seconds from the first picture, or from the first sample if there are no pictures.
        follows: whether it continues the previous block without a gap, at the same rate and with the same channels.
        moved: whether its time differs from its timestamps, because the clock has started again before it.
    """

    samples: np.ndarray
    rate: int
    begin: Fraction
    follows: bool
    moved: bool = False

    @property
    def end(self) -> Fraction:
        return self.begin + Fraction(self.samples.shape[1], self.rate)


def decode(
    path: Path, track: int = 0, start: Fraction | None = None, end: Fraction | None = None
) -> Iterator[SoundBlock]:
    """Decode the blocks of a sound track that overlap a span of time.

    Blocks never overlap, and there is a gap between their times where sound is missing. After a restart of the timestamps,
    as in joined files, sound continues with the pictures, or at once. More than two channels are mixed down to two. Damage
    after the span does not matter.

    Args:
        track: number of the track, from 1; 0 for the one that :func:`choose_track` takes.
        start: seconds from time 0; None to include what comes before the first picture.
        end: seconds from time 0; None for the end of the sound.
    """
    done = Fraction(0)
    try:
        for block in _decoded(path, track):
            done = block.end
            if end is not None and block.begin >= end:
                return
            if start is None or block.end > start:
                yield block
    except MediaError:
        if end is None or done < end - missing_at_end(path, end - (start or 0)):
            raise


def missing_at_end(path: Path, seconds: Fraction) -> Fraction:
    """Return how many seconds may be missing at the end of a span.

    In a file that is cut off, the last pictures are stored before their sound.
    """
    return min(_MAX_SOUND_DELAY, seconds / 2) if is_cut_off(path) else Fraction(0)


def join_blocks(
    blocks: Iterable[SoundBlock], start: Fraction, end: Fraction | None, rate: int, channels: int
) -> Iterator[np.ndarray]:
    """Yield the samples of blocks at one rate, ``float32 [channels, n]``, beginning at ``start``.

    Gaps are filled with silence, so that everything keeps its time.

    Args:
        channels: at least as many as any block has.
    """
    limit = None if end is None else round((end - start) * rate)
    at = after = 0
    for samples, begin in _at_rate(blocks, rate, channels):
        where = after if begin is None else round((begin - start) * rate)
        after = where + samples.shape[1]
        while at < where and (limit is None or at < limit):
            silence = min(where - at, _SILENCE_BLOCK)
            yield np.zeros((channels, silence), np.float32)
            at += silence
        if limit is not None and at >= limit:
            return
        samples = samples[:, at - where :][:, : None if limit is None else limit - at]
        if samples.shape[1]:
            yield samples
            at += samples.shape[1]


def _at_rate(
    blocks: Iterable[SoundBlock], rate: int, channels: int
) -> Iterator[tuple[np.ndarray, Fraction | None]]:
    """Yield samples at the wanted rate with their time, or with None if they continue the previous ones."""
    stream: soxr.ResampleStream | None = None
    nothing = np.zeros((channels, 0), np.float32)
    for number, block in enumerate(blocks):
        follows = block.follows and number > 0
        if stream is not None and not follows:
            yield _resampled(stream, nothing, last=True), None
            stream = None
        samples = np.broadcast_to(block.samples, (channels, block.samples.shape[1]))
        if block.rate != rate:
            if stream is None:
                stream = soxr.ResampleStream(block.rate, rate, channels, "float32", "HQ")
            samples = _resampled(stream, samples)
        yield samples, None if follows else block.begin
    if stream is not None:
        yield _resampled(stream, nothing, last=True), None


def _resampled(stream: soxr.ResampleStream, samples: np.ndarray, last: bool = False) -> np.ndarray:
    out = stream.resample_chunk(np.ascontiguousarray(samples.T), last)
    return np.ascontiguousarray(out.T, np.float32)


@once_per_file()
def choose_track(path: Path, wanted: int = 0) -> int | None:
    """Choose a sound track: the wanted one, otherwise the default if it is audible, otherwise the first audible one.

    ``wanted`` counts from 1, and is 0 to choose. The result counts from 0, and is None if the file has no sound. Tracks are only
    decoded if there are several and none is wanted.
    """
    tracks = contents_of(path).default_tracks
    if wanted > len(tracks):
        if not tracks:
            raise _no_sound(path)
        raise MediaError(
            "{file}: has no sound track {track}, only {there}; choose another with {option}",
            file=path,
            track=wanted,
            there=describe_tracks(path),
            option=Option("sound.track"),
        )
    if wanted:
        return wanted - 1
    if len(tracks) < 2:
        return 0 if tracks else None
    order = sorted(range(len(tracks)), key=lambda i: not tracks[i])
    return next((i for i in order if _is_audible(path, i)), order[0])


def describe_tracks(path: Path) -> str:
    """Describe the sound tracks of a file, such as ``1 (aac, stereo, eng), 2 (aac, mono, default)``."""
    with open_input(path) as container:
        return ", ".join(
            f"{i} ({', '.join(_track_details(track))})"
            for i, track in enumerate(container.streams.audio, 1)
        )


def track_title(track: AudioStream) -> str:
    """Return the title of a track, or nothing. FFmpeg calls it ``name`` when it reads MP4."""
    return track.metadata.get("title") or track.metadata.get("name", "")


def _track_details(track: AudioStream) -> list[str]:
    context = track.codec_context
    language = track.metadata.get("language", "und")
    words = [context.name, context.layout.name] if context is not None else ["unknown codec"]
    words += [] if language == "und" else [language[:16]]
    title = track_title(track)
    words += [title[:40]] if title else []
    return [*words, "default"] if is_default(track) else words


def _is_audible(path: Path, index: int) -> bool:
    with suppress(MediaError):  # reading the track reports the damage
        return any(np.ptp(block.samples) >= 2 * AUDIBLE_PEAK for block in decode(path, index + 1))
    return False


def _no_sound(path: Path) -> MediaError:
    return MediaError("{file}: holds no sound; give a file with an audio track", file=path)


def _decoded(path: Path, track: int) -> Iterator[SoundBlock]:
    with open_input(path) as container:
        index = choose_track(path, track)
        if index is None:
            raise _no_sound(path)
        stream = container.streams.audio[index]
        if stream.codec_context is None or stream.codec_context.codec is None:
            raise MediaError(
                "{file}: its audio codec is not known; convert it to wav first", file=path
            )
        yield from _timed_blocks(container, stream, path)


def _timed_blocks(
    container: InputContainer, stream: AudioStream, path: Path
) -> Iterator[SoundBlock]:
    begin = None if find_video(container) is None else picture_start(path)
    clock = _Clock(path, begin, container.format.name in _TIMED)
    if container.format.name in _SERIAL:
        clock.skip_restarts(_first_position(path, stream.index))
    before: SoundBlock | None = None
    mixer = _Mixer()
    ends = _stated_ends(container, stream)
    stated = next(ends, None)
    (frames,) = tee(_frames(container, stream, path), 1)
    for frame in frames:
        if not 0 < frame.sample_rate <= MAX_SAMPLE_RATE:
            raise MediaError(
                "{file}: its sound has {rate} samples a second, and 1 to {most} are supported; convert it to wav first",
                file=path,
                rate=frame.sample_rate,
                most=MAX_SAMPLE_RATE,
            )
        samples = mixer.mix(frame, path)
        if stated is not None and frame.pts is not None:
            kept = round((stated - frame.pts * as_fraction(frame.time_base)) * frame.sample_rate)
            is_beyond = frame.samples - kept > frame.sample_rate / 1000  # ends are stated in ms
            # If much follows, the statement is wrong.
            if is_beyond and next(islice(copy(frames), _MAX_PADDING, None), None) is None:
                samples = samples[:, : max(0, kept)]
            elif is_beyond:
                stated = next(ends, None)
        begin = clock.start_of(frame, None if before is None else before.end, copy(frames))
        if before is not None and begin < before.end:
            samples = samples[:, round((before.end - begin) * frame.sample_rate) :]
            begin = before.end
        if samples.shape[1] == 0:
            continue
        block = SoundBlock(samples, frame.sample_rate, begin, False, clock.moved)
        follows = before is not None and _continues(before, block)
        before = replace(block, follows=follows)
        yield before


def _stated_ends(container: InputContainer, stream: AudioStream) -> Iterator[Fraction]:
    """Yield the stream times at which MP4 or Matroska says that a track ends, the most exact one first.

    FFmpeg may decode the padding after the end too.
    """
    if container.format.name.startswith("matroska") and container.duration:
        yield Fraction(container.duration, av.time_base)
    if not container.format.name.startswith("mov") or not stream.duration:
        return
    # Apple's tag lists 0, the samples before the recording, those after it, and its own.
    gapless = re.match(r"(?: ?\w{8}){3} ([0-9A-F]{16})", container.metadata.get("iTunSMPB", ""))
    for ticks in (gapless and int(gapless[1], 16), stream.duration):
        if ticks:
            yield ((stream.start_time or 0) + ticks) * as_fraction(stream.time_base)


def _continues(before: SoundBlock, block: SoundBlock) -> bool:
    return (
        block.begin == before.end
        and block.rate == before.rate
        and len(block.samples) == len(before.samples)
    )


class _Clock:
    """Assigns times to frames of sound. If the clock starts again, the pictures show by how much to shift it."""

    def __init__(self, path: Path, begin: Fraction | None, timed: bool) -> None:
        self._path = path
        self._timed = timed
        self._origin = begin  # stream time of the first picture, or of the first frame of sound if there are no pictures
        self._shift = Fraction(0)
        self._restarts = 0
        self._stamp: Fraction | None = None

    @property
    def moved(self) -> bool:
        return self._shift != 0

    def skip_restarts(self, position: int) -> None:
        """Count the restarts of the clock before the sound, if it begins at a position far into the file."""
        if position * _EARLY_DIVISOR > self._path.stat().st_size:
            passed = [r for r in clock_restarts(self._path) if r.position < position]
            self._restarts = len(passed)
            self._shift = passed[-1].shift if passed else self._shift

    def start_of(
        self, frame: AudioFrame, due: Fraction | None, after: Iterator[AudioFrame]
    ) -> Fraction:
        """Return the time at which a frame begins.

        Args:
            due: the end of the previous frame; None for the first one.
            after: the frames that follow; one is taken if it is needed.
        """
        stamp = frame.pts * as_fraction(frame.time_base) if frame.pts is not None else None
        if self._origin is None:
            self._origin = Fraction(0) if stamp is None else stamp
        is_repeated = stamp == self._stamp
        self._stamp = stamp
        if stamp is None or (is_repeated and due is not None):
            return due or Fraction(0)
        begin = stamp - self._origin + self._shift
        if due is None or not self._timed:
            return begin if due is None else due
        if begin < due - RESTART:
            begin = self._restart(begin, due)
        if abs(begin - due) >= GAP or _is_missing(begin - due, frame, after):
            return begin
        return due

    def _restart(self, begin: Fraction, due: Fraction) -> Fraction:
        restarts = clock_restarts(self._path)
        raw = begin - self._shift
        self._shift = due - raw
        if self._restarts < len(restarts):
            shift = restarts[self._restarts].shift
            self._shift = shift if raw + shift >= due - RESTART else self._shift
        self._restarts += 1
        return raw + self._shift


@once_per_file()
def picture_start(path: Path) -> Fraction | None:
    """Return the stream time of the first picture, which is time 0 everywhere else, or None without pictures.

    FFmpeg's guess before decoding is wrong if the sound begins long before or after the pictures.
    """
    with open_input(path) as container:
        video = find_video(container)
        if video is None or video.codec_context is None or video.codec_context.codec is None:
            return None
        base = as_fraction(video.time_base)
        with suppress(av.error.FFmpegError):  # reading the pictures reports what is wrong
            for frame in frames_of(container, video):
                if frame.pts is not None:
                    return frame.pts * as_fraction(frame.time_base, base)
                break
        return None if video.start_time is None else video.start_time * base


def _is_missing(gap: Fraction, frame: AudioFrame, after: Iterator[AudioFrame]) -> bool:
    """Return whether whole frames are missing: the gap is a multiple of a frame, and the next frame is as late."""
    length = Fraction(frame.samples, frame.sample_rate)
    count = round(gap / length) if length >= _MIN_FRAME else 0
    if count <= 0 or abs(gap - count * length) > _ROUNDING:
        return False
    coming = next(after, None)
    if coming is None or coming.pts is None or frame.pts is None:
        return False
    step = (coming.pts - frame.pts) * as_fraction(frame.time_base)
    return abs(step - length) <= _ROUNDING


@once_per_file()
def _first_position(path: Path, index: int) -> int:
    """Return the position of a stream's first packet in the file, in bytes, or 0 if it is unknown."""
    with open_input(path) as container, suppress(av.error.FFmpegError):  # decoding reports it
        sound = next(s for s in container.streams.audio if s.index == index)
        for packet in packets_of(container, sound):
            return packet.pos or 0
    return 0


def _frames(container: InputContainer, stream: AudioStream, path: Path) -> Iterator[AudioFrame]:
    """Decode a track. A few packets that cannot be decoded, as in joined files, become a gap if sound follows."""
    seconds = Fraction(0)
    idle = IdleTimeout(path)
    failed: list[av.error.FFmpegError] = []  # in a row
    try:
        for packet in packets_of(container, stream):
            idle.check()
            try:
                frames = packet.decode()
            except av.error.FFmpegError as error:
                failed.append(error)
                if len(failed) > _MAX_FAILED_PACKETS:
                    break
                continue
            for frame in frames:
                failed.clear()
                yield frame
                idle.renew()
                seconds += Fraction(frame.samples, max(1, frame.sample_rate))
    except av.error.FFmpegError as error:
        failed.append(error)
    if failed:
        raise MediaError(
            "{file}: its sound cannot be decoded past {seconds:.2f} s ({why}); copy or export it again, or remux it",
            file=path,
            seconds=float(seconds),
            why=reason(failed[-1]),
        )


class _Mixer:
    """Converts frames of one sound track, whose format may change, to ``float32 [1 or 2, n]``."""

    def __init__(self) -> None:
        self._made_for: tuple[str, str, int] | None = None
        self._resampler = av.AudioResampler()

    def mix(self, frame: AudioFrame, path: Path) -> np.ndarray:
        try:
            if frame.layout.nb_channels > 8:  # no mixing matrix exists for such channels
                return _mix_halves(frame)
            layout = "mono" if frame.layout.nb_channels == 1 else "stereo"
            form = (frame.format.name, frame.layout.name, frame.sample_rate)
            if form != self._made_for:
                self._made_for = form
                self._resampler = av.AudioResampler("fltp", layout, frame.sample_rate)
            stamp = frame.pts
            frame.pts = None
            parts = [converted.to_ndarray() for converted in self._resampler.resample(frame)]
            frame.pts = stamp
        except (av.error.FFmpegError, ValueError) as error:
            raise MediaError(
                "{file}: its sound cannot be decoded ({why}); convert it to wav first",
                file=path,
                why=reason(error),
            ) from None
        if not parts:
            return np.zeros((1 if layout == "mono" else 2, 0), np.float32)
        return np.asarray(np.concatenate(parts, 1), np.float32)


def _mix_halves(frame: AudioFrame) -> np.ndarray:
    """Mix the odd channels to the left and the even ones to the right."""
    samples = frame.to_ndarray()
    if not frame.format.is_planar:
        samples = samples.reshape(-1, frame.layout.nb_channels).T
    if samples.dtype.kind != "f":
        full = 2.0 ** (8 * samples.dtype.itemsize - 1)
        samples = samples / full - (1.0 if samples.dtype.kind == "u" else 0.0)
    return np.stack([samples[0::2].mean(0), samples[1::2].mean(0)]).astype(np.float32)
