"""Make the sound tracks and the chapters of an output, for :class:`soundini.media.writer.VideoWriter`.

The *source* is the input video, and the *guide* is the sound that the edit follows. A track of the source is copied packet by
packet if possible. Otherwise it is decoded, mixed with the guide, limited so that it does not clip, and encoded as AAC.
"""

import io
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import ExitStack, suppress
from fractions import Fraction
from itertools import chain, islice, pairwise
from pathlib import Path
from typing import Any, Literal

import av
import av.error
import numpy as np
from av.audio.frame import AudioFrame
from av.audio.stream import AudioStream
from av.container import InputContainer, OutputContainer
from av.packet import Packet
from av.stream import Disposition
from numpy.lib.stride_tricks import sliding_window_view

from soundini.errors import MediaError, Message
from soundini.media.decoding import (
    MIN_GAP_SECONDS,
    choose_track,
    decode,
    first_frame_time,
    join_blocks,
    track_tags,
)
from soundini.media.opening import contents_of, open_input, reason
from soundini.media.pyav import as_fraction, packets_of
from soundini.media.sound import Sound, padded, resample

AudioMode = Literal["none", "guide", "source", "mix"]
Guides = Mapping[Fraction, Sound]
"""The pieces of a guide, by the second of the output at which each begins."""

AAC_OPTIONS = {"flags": "+bitexact", "aac_coder": "fast"}
"""FFmpeg's other AAC coders can loop forever at a click, or at a tone after silence."""
_AAC_RATES = (8000, 11025, 12000, 16000, 22050, 24000, 32000, 44100, 48000)
"""AAC has higher rates too, but phones need not play them."""
_MP4_CODECS = {"aac", "mp3", "mp3float", "ac3", "eac3", "opus", "libopus", "flac", "alac"}
_BITS_PER_SECOND = 192_000
_BLOCK_SAMPLES = 1024
_CEILING = 0.85
"""Maximum sample value of a mix. It leaves headroom for the overshoot that AAC adds to an ordinary sound."""
_OVERSHOOT_MARGIN = 1.5
"""Factor on the overshoot that a trial encoding shows, because the real encoding differs a little."""
_TRIAL_BLOCKS = 128
_RELEASE_DB_PER_SECOND = 20
_INAUDIBLE_PEAK = 10 ** (-60 / 20)
_MIN_PAUSE_SECONDS = 0.25
"""Minimum length of a silence in the guide to be treated as a pause."""
_PAUSE_FADE_SECONDS = 0.1
"""The source fades in for this long before a pause of the guide, and out after it."""
_MILLISECOND = Fraction(1, 1000)


class OutputSound:
    """The sound tracks of an output. Add them before its first packet, and then mux their packets as the frames advance.

    Args:
        resources: owns the opened files, and closes them when the output is finished or abandoned.
        start: the time of the source, in seconds, that plays at 0 in the output.
        end: the time of the source at which its sound is cut, or None.

    Attributes:
        warnings: differences from what was requested, in one line each.
    """

    def __init__(
        self,
        output: OutputContainer,
        resources: ExitStack,
        start: Fraction,
        end: Fraction | None,
    ) -> None:
        self.warnings: list[Message] = []
        self._output = output
        self._resources = resources
        self._start = start
        self._end = end
        self._tracks: list[_CopiedTrack | _EncodedTrack] = []

    def add_guide(self, guide: Guides) -> None:
        rate = _aac_rate(max(piece.sample_rate for piece in guide.values()))
        channels = max(len(piece.samples) for piece in guide.values())
        blocks = limited(
            self._with_guide(iter(()), guide, _guide_at(guide, rate, channels), rate), rate
        )
        self._tracks.append(_EncodedTrack(self._output, blocks, rate, channels, {}))

    def add_source(
        self,
        path: Path,
        track: int,
        guide: Guides | None,
        pauses: np.ndarray | None,
        keeps_codecs: bool,
    ) -> None:
        """Add all tracks of the source, the chosen one first and mixed with the guide. For the arguments, see ``VideoWriter``.

        Further tracks, such as the microphone in the recording of a game, become alternatives to the first one. The user is
        warned if they are missing from a mix, or if the source marks them to be played together.
        """
        first = choose_track(path, track)
        if first is None or not self._add_track(path, first, keeps_codecs, guide, pauses):
            silent = Message(
                "{file}: has no sound that can be read; the output is silent", {"file": path}
            )
            self.warnings.append(silent if guide is None else only_guide(path))
            if guide is not None:
                self.add_guide(guide)
            return
        is_default = contents_of(path).default_tracks
        for index in (other for other in range(len(is_default)) if other != first):
            is_added = False
            with suppress(MediaError):  # one damaged track must not stop the edit
                is_added = self._add_track(path, index, keeps_codecs)
            if not is_added:
                lost = Message(
                    "{file}: its sound track {track} cannot be read and is not in the output",
                    {"file": path, "track": index + 1},
                )
                self.warnings.append(lost)
            elif guide is not None or (is_default[first] and is_default[index]):
                separate = Message(
                    "{file}: its sound track {track} is kept as a track of its own, which is only heard if it is "
                    "chosen in the player; to hear all tracks at once, mix them into one first",
                    {"file": path, "track": index + 1},
                )
                self.warnings.append(separate)

    def mux_until(self, time: Fraction) -> None:
        """Write the packets that begin before a time of the output, in seconds."""
        for track in self._tracks:
            self._output.mux(list(track.packets_until(time)))

    def finish(self, end: Fraction) -> None:
        """Write the remaining packets. Encoded sound ends at ``end``, with the frames, and copied sound may end later."""
        for track in self._tracks:
            self._output.mux(list(track.remaining_packets(end)))

    def _add_track(
        self,
        path: Path,
        index: int,
        keeps_codecs: bool,
        guide: Guides | None = None,
        pauses: np.ndarray | None = None,
    ) -> bool:
        """Copy or encode one track of the source, counted from 0. Return False if its codec is unknown."""
        container = self._resources.enter_context(open_input(path))
        stream = container.streams.audio[index]
        context = stream.codec_context
        if context is None:
            return False
        tags = track_tags(stream, is_only_track=len(container.streams.audio) == 1)
        # A first decoding finds damage before anything is written, and the rate and channels of each unbroken run.
        blocks = decode(path, index + 1, self._start, self._end)
        runs = [(b.rate, len(b.samples)) for n, b in enumerate(blocks) if n == 0 or not b.follows]
        is_copyable = guide is None and len(runs) <= 1
        plays_on_phones = context.name == "aac" and context.sample_rate <= _AAC_RATES[-1]
        is_copyable &= context.name in _MP4_CODECS if keeps_codecs else plays_on_phones
        if is_copyable and _plays_in_order(path, index):
            with suppress(ValueError, av.error.FFmpegError):  # MP4 cannot hold this stream
                packets = _packets_between(container, stream, path, self._start, self._end)
                self._tracks.append(_CopiedTrack(self._output, stream, packets, tags))
                return True
        is_mixed_down = context.channels > 2
        if is_mixed_down:
            mixed_down = Message(
                "{file}: its sound has {count} channels, and two in the output",
                {"file": path, "count": context.channels},
            )
            self.warnings.append(mixed_down)
        runs = runs or [(context.sample_rate, min(2, context.channels))]
        container.close()  # the index of a long file takes memory
        runs += [(piece.sample_rate, len(piece.samples)) for piece in (guide or {}).values()]
        rate = _aac_rate(max(rate for rate, _ in runs))
        channels = max(channels for _, channels in runs)
        blocks = decode(path, index + 1, self._start, self._end)
        self._resources.callback(blocks.close)
        samples = join_blocks(blocks, self._start, self._end, rate, channels)
        added = _guide_at(guide or {}, rate, channels)
        if guide:
            if pauses is not None:
                samples = _mute_outside(samples, pauses, rate)
            samples = self._with_guide(samples, guide, added, rate)
        if is_mixed_down:  # the sum of the channels can pass full scale anywhere
            samples = limited(samples, rate)
        elif guide:
            samples = limited(samples, rate, lambda *block: added(*block).any())
        self._tracks.append(_EncodedTrack(self._output, samples, rate, channels, tags))
        return True

    def _with_guide(
        self,
        blocks: Iterator[np.ndarray],
        guide: Guides,
        added: Callable[[int, int], np.ndarray],
        rate: int,
    ) -> Iterator[np.ndarray]:
        """Add the guide's samples to a stream of blocks, and go on with them after the last, up to the end of the output."""
        at = 0
        for block in blocks:
            yield block + added(at, block.shape[1])
            at += block.shape[1]
        ends = (time + Fraction(piece.duration) for time, piece in guide.items())
        stop = round(max((self._end or 0) - self._start, *ends) * rate)
        for first in range(at, stop, _BLOCK_SAMPLES):
            yield added(first, min(_BLOCK_SAMPLES, stop - first))


def only_guide(source: Path) -> Message:
    return Message(
        "{file}: has no sound that can be read; only the guide is heard", {"file": source}
    )


def chapters_between(path: Path, start: Fraction, end: Fraction | None) -> list[Any]:
    """Return the chapters of a file between two times, in PyAV's form. Their times count from ``start``."""
    kept: list[dict[str, Any]] = []
    for number, chapter in enumerate(contents_of(path).chapters, 1):
        origin = (first_frame_time(path) or 0) + start
        begins = max(Fraction(0), chapter["start"] * chapter["time_base"] - origin)
        ends = chapter["end"] * chapter["time_base"] - origin
        ends = ends if end is None else min(ends, end - start)
        if ends > begins:
            times = {"start": round(begins / _MILLISECOND), "end": round(ends / _MILLISECOND)}
            # In MP4, a chapter without a title would get that of the next one.
            tags = {"title": f"Chapter {number}", **chapter["metadata"]}
            kept.append({**chapter, **times, "metadata": tags, "time_base": _MILLISECOND})
    return kept


def _plays_in_order(path: Path, index: int) -> bool:
    """Return whether the timestamps of a track's packets strictly increase, and no edit list cuts out a part in the middle."""
    last_pts, has_played, is_cut = None, False, False
    with open_input(path) as container, suppress(av.error.FFmpegError):  # decoding reports damage
        for packet in packets_of(container, container.streams.audio[index]):
            if packet.size == 0 or packet.pts is None:
                continue
            if (last_pts is not None and packet.pts <= last_pts) or (
                is_cut and not packet.is_discard
            ):
                return False
            is_cut = has_played and packet.is_discard
            last_pts, has_played = packet.pts, has_played or not packet.is_discard
    return True


def _packets_between(
    container: InputContainer,
    stream: AudioStream,
    path: Path,
    start: Fraction,
    end: Fraction | None,
) -> Iterator[Packet]:
    """Yield a track's packets between two times, shifted so that ``start`` is 0. One earlier packet primes the decoder."""
    context, time_base = stream.codec_context, as_fraction(stream.time_base)
    shift = round(((first_frame_time(path) or 0) + start) / time_base)
    # MP4 counts a gap after a packet as a part of its duration.
    max_ticks = Fraction(2 * context.frame_size, context.sample_rate) / time_base or float("inf")
    primer: list[Packet] = []
    try:
        for packet in packets_of(container, stream):
            if packet.size == 0 or packet.pts is None:
                continue
            packet.pts = packet.dts = pts = packet.pts - shift
            ends = (pts + min(packet.duration or 0, max_ticks)) * time_base
            if ends <= 0:
                primer = [packet] if ends > -MIN_GAP_SECONDS else []  # not across a gap
                continue
            if end is not None and pts * time_base >= end - start:
                return
            yield from (*primer, packet)
            primer = []
    except av.error.FFmpegError as error:
        raise MediaError(
            "{file}: its sound cannot be decoded ({why}); choose no sound or the guide's sound",
            file=path,
            why=reason(error),
        ) from None


class _CopiedTrack:
    """A track of the output that gets the packets of the source unchanged."""

    def __init__(
        self,
        output: OutputContainer,
        source: AudioStream,
        packets: Iterator[Packet],
        tags: dict[str, str],
    ) -> None:
        if not (source.codec_context.sample_rate and source.codec_context.channels):
            raise ValueError("the stream states no rate or no channels")
        self._stream = output.add_stream_from_template(source)
        # PyAV also copies the mark of the default track, but players must take the one that is added first.
        self._stream.disposition = Disposition(0)
        self._stream.metadata.clear()
        self._stream.metadata.update(tags)
        self._packets = packets
        self._time_base = as_fraction(source.time_base)
        self._next_packet: Packet | None = None

    def packets_until(self, time: Fraction | None) -> Iterator[Packet]:
        while (packet := self._next_packet or next(self._packets, None)) is not None:
            if time is not None and (packet.pts or 0) * self._time_base >= time:
                self._next_packet = packet
                return
            self._next_packet = None
            packet.stream = self._stream
            yield packet

    def remaining_packets(self, _end: Fraction) -> Iterator[Packet]:
        return self.packets_until(None)


class _EncodedTrack:
    """A track of the output that encodes consecutive blocks ``float32 [C, n]`` to AAC, from time 0 on."""

    def __init__(
        self,
        output: OutputContainer,
        blocks: Iterator[np.ndarray],
        rate: int,
        channels: int,
        tags: dict[str, str],
    ) -> None:
        self._layout = "mono" if channels == 1 else "stereo"
        self._rate = rate
        self._blocks = blocks
        self._written_samples = 0
        self._stream = output.add_stream("aac", rate=rate, options=AAC_OPTIONS)
        self._stream.metadata.update(tags)
        self._stream.codec_context.layout = self._layout
        self._stream.codec_context.format = "fltp"
        self._stream.codec_context.bit_rate = min(_BITS_PER_SECOND, 5 * rate * channels)

    def packets_until(self, time: Fraction) -> Iterator[Packet]:
        while self._written_samples < time * self._rate:
            if (block := next(self._blocks, None)) is None:
                return
            yield from self._encode(block)

    def remaining_packets(self, end: Fraction) -> Iterator[Packet]:
        total = round(end * self._rate)
        while self._written_samples < total and (block := next(self._blocks, None)) is not None:
            yield from self._encode(block[:, : total - self._written_samples])
        yield from self._stream.encode(None)

    def _encode(self, block: np.ndarray) -> list[Packet]:
        samples = np.ascontiguousarray(block.clip(-1, 1), dtype=np.float32)
        frame = AudioFrame.from_ndarray(samples, format="fltp", layout=self._layout)
        frame.sample_rate = self._rate
        frame.pts = self._written_samples
        frame.time_base = Fraction(1, self._rate)
        self._written_samples += block.shape[1]
        return self._stream.encode(frame)


def pauses_of(guide: Sound) -> np.ndarray:
    """Return the start and end in seconds of each pause of digital silence, ``[N, 2]``."""
    is_silent = np.asarray(~guide.samples.any(0))
    pauses = np.flatnonzero(np.diff(np.pad(is_silent, 1))).reshape(-1, 2) / guide.sample_rate
    return pauses[pauses[:, 1] - pauses[:, 0] >= _MIN_PAUSE_SECONDS]


def mixed(sounds: Sequence[Sound]) -> Sound:
    """Add up several sounds, at the highest rate among them. A single one is returned unchanged."""
    if len(sounds) == 1:
        return sounds[0]
    rate = max(sound.sample_rate for sound in sounds)
    parts = [resample(sound, rate).samples for sound in sounds]
    total = np.zeros(np.max([part.shape for part in parts], 0), np.float32)
    for part in parts:
        total[:, : part.shape[1]] += part
    return Sound(total, rate)


def _guide_at(guide: Guides, rate: int, channels: int) -> Callable[[int, int], np.ndarray]:
    """Return a function that gives a number of the guide's samples from some sample on. Mono is repeated in two channels."""
    pieces = {round(time * rate): resample(piece, rate) for time, piece in guide.items()}

    def samples(first: int, count: int) -> np.ndarray:
        near = (
            padded(piece, first - at, count)
            for at, piece in pieces.items()
            if -count < first - at < piece.samples.shape[1]
        )
        return sum(near, np.zeros((channels, count), np.float32))

    return samples


def _split(samples: np.ndarray) -> Iterator[np.ndarray]:
    return (
        samples[:, at : at + _BLOCK_SAMPLES] for at in range(0, samples.shape[1], _BLOCK_SAMPLES)
    )


def _mute_outside(
    blocks: Iterator[np.ndarray], spans: np.ndarray, rate: int
) -> Iterator[np.ndarray]:
    """Keep the samples within some spans of seconds, ``[N, 2]``, and fade the others to silence."""
    at = 0
    for block in blocks:
        times = (at + np.arange(block.shape[1])) / rate
        at += block.shape[1]
        outside = np.maximum(spans[:, :1] - times, times - spans[:, 1:])
        distance = outside.min(0, initial=_PAUSE_FADE_SECONDS).clip(0)
        yield block * (1 - distance / _PAUSE_FADE_SECONDS).astype(np.float32)


def limited(
    blocks: Iterator[np.ndarray], rate: int, is_added: Callable[[int, int], object] | None = None
) -> Iterator[np.ndarray]:
    """Apply a look-ahead limiter: the gain falls during the block before a peak, and recovers slowly after it.

    Args:
        is_added: tells whether the guide was added to a block, given its first sample and its length. Others are not limited.
    """

    def with_max_gains() -> Iterator[tuple[np.ndarray, float]]:
        end = 0
        for block, peak in _with_peaks(blocks, rate):
            begin, end = end, end + block.shape[1]
            is_limited = is_added is None or is_added(begin, end - begin)
            yield block, _CEILING / max(_CEILING, peak) if is_limited else 1.0

    gain = 1.0
    for (block, max_gain), (_, next_max_gain) in pairwise(
        chain(with_max_gains(), [(np.empty(0), 1.0)])
    ):
        count = block.shape[1]
        first_gain = min(gain, max_gain)
        recovered = first_gain * 10 ** (_RELEASE_DB_PER_SECOND / 20 * count / rate)
        gain = min(max_gain, next_max_gain, recovered)
        yield block * np.linspace(first_gain, gain, count, endpoint=False, dtype=np.float32)


def _with_peaks(blocks: Iterator[np.ndarray], rate: int) -> Iterator[tuple[np.ndarray, float]]:
    """Yield short blocks, each with its highest sample before or after encoding.

    AAC keeps the spectrum and not the waveform, so a harsh, clipped sound comes back with up to three times its peak. A trial
    encoding measures that. It takes a tenth of the sound's duration, so it is skipped for ordinary sounds.
    """
    short_blocks = chain.from_iterable(map(_split, blocks))
    while batch := list(islice(short_blocks, _TRIAL_BLOCKS)):
        peaks = np.array([np.abs(block).max() for block in batch])
        harshness = np.array([np.diff(block, prepend=block[:, :1]).std() for block in batch])
        is_clipped = np.array([block.std() for block in batch]) > 0.75 * peaks  # a sine has 0.71
        if ((peaks > 0.25) & (is_clipped | (harshness > 0.4 * np.maximum(peaks, 0.6)))).any():
            decoded = _aac_round_trip(np.concatenate(batch, 1) / peaks.max(), rate) * peaks.max()
            ends = np.cumsum([block.shape[1] for block in batch])
            around = (
                decoded[:, max(0, end - 2 * _BLOCK_SAMPLES) : end + _BLOCK_SAMPLES] for end in ends
            )
            after = np.array([np.abs(samples).max(initial=0) for samples in around])
            before = np.max(sliding_window_view(np.pad(peaks, 1), 3), 1)
            peaks *= 1 + _OVERSHOOT_MARGIN * (after / before.clip(_INAUDIBLE_PEAK) - 1).clip(0, 3)
        yield from zip(batch, peaks.tolist(), strict=True)


def _aac_round_trip(samples: np.ndarray, rate: int) -> np.ndarray:
    file = io.BytesIO()
    with av.open(file, "w", "mp4") as output:
        track = _EncodedTrack(output, iter([samples]), rate, len(samples), {})
        output.mux(list(track.remaining_packets(Fraction(samples.shape[1], rate))))
    with av.open(io.BytesIO(file.getvalue()), "r") as trial:
        return np.hstack([samples[:, :0], *(frame.to_ndarray() for frame in trial.decode(audio=0))])


def _aac_rate(rate: int) -> int:
    """Return the lowest sample rate of AAC, in Hz, that keeps all frequencies of ``rate``, or else the highest."""
    return next((supported for supported in _AAC_RATES if supported >= rate), _AAC_RATES[-1])
