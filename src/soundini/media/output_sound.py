"""Makes the sound tracks and chapters of an output: copied from the source, encoded, or mixed."""

import contextlib
import io
from collections.abc import Iterator, Sequence
from fractions import Fraction
from itertools import chain, islice, pairwise
from pathlib import Path
from typing import TYPE_CHECKING, Any, Literal, NamedTuple

import av
import av.error
import numpy as np
from av.audio.frame import AudioFrame
from av.stream import Disposition
from numpy.lib.stride_tricks import sliding_window_view

from soundini.errors import MediaError, Message, on_failure
from soundini.media.decoding import (
    GAP,
    choose_track,
    decode,
    join_blocks,
    picture_start,
    track_title,
)
from soundini.media.opening import contents_of, open_input, packets_of, reason
from soundini.media.pyav import as_fraction
from soundini.media.sound import Sound, resample

if TYPE_CHECKING:
    from av.audio.stream import AudioStream
    from av.container import InputContainer, OutputContainer
    from av.packet import Packet

AudioMode = Literal["none", "guide", "source", "mix"]

_AAC_RATES = (8000, 11025, 12000, 16000, 22050, 24000, 32000, 44100, 48000, 64000, 88200, 96000)
_MP4_AUDIO = {"aac", "mp3", "mp3float", "ac3", "eac3", "opus", "libopus", "flac", "alac"}
AAC_OPTIONS = {"flags": "+bitexact", "aac_coder": "fast"}
"""The other coders of FFmpeg can loop forever at a click or a tone after silence."""
_BIT_RATE = 192_000
_BLOCK = 1024
_CEILING = 0.85
"""Highest sample of a mix. It leaves room for what AAC adds to an ordinary sound."""
_OVERSHOOT = 1.5
"""Factor on what AAC adds to a peak in a trial, since that differs each time."""
_TRIAL_BLOCKS = 128
_RECOVERY = 20
"""Decibels a second by which the level of a mix returns after a peak."""
_INAUDIBLE = 10 ** (-60 / 20)
_SHORTEST_PAUSE = 0.25
"""Seconds for which a guide must pause before the source is heard."""
_HANDOVER = 0.1
"""Seconds in which the source fades under the beginning and the end of a guide."""
_MILLISECOND = Fraction(1, 1000)


class OutputSound:
    """Adds sound tracks to an output before its first packet, and yields their packets as the pictures advance.

    The arguments and ``warnings`` are those of :class:`soundini.media.writer.VideoWriter`.
    """

    def __init__(
        self,
        output: OutputContainer,
        mode: AudioMode,
        guide: Sound | None,
        source: Path | None,
        start: Fraction,
        end: Fraction | None,
        track: int,
        pauses: np.ndarray | None,
        keeps_codecs: bool,
    ) -> None:
        self.warnings: tuple[Message, ...] = ()
        self._output = output
        self._start = start
        self._end = end
        self._feeds: list[_CopyFeed | _EncodeFeed] = []
        guide = guide if mode in ("guide", "mix") else None
        source = source if mode in ("source", "mix") else None
        self._pauses = pauses
        self._copied = _MP4_AUDIO if keeps_codecs else {"aac"}
        with on_failure(self.close):
            first = None if source is None else _find_sound(source, start, end, track)
            if source is not None and first is not None:
                self._add_source(source, first, guide)
                self._add_other_tracks(source, first.index, is_mixed=guide is not None)
                return
            if source is not None:
                silent = Message(
                    "{file}: has no sound that can be read; the output is silent", {"file": source}
                )
                self.warnings += (silent if guide is None else only_guide(source),)
            if guide is not None:
                rate = _aac_rate(guide.sample_rate)
                channels = len(guide.samples)
                blocks = _blocks_of(_as_channels(guide, rate, channels))
                self._feeds.append(_EncodeFeed(output, limited(blocks, rate), rate, channels, {}))

    def until(self, time: Fraction) -> Iterator[Packet]:
        """Yield the packets that start before ``time``, in seconds of the output."""
        for feed in self._feeds:
            yield from feed.until(time)

    def finish(self, end: Fraction) -> Iterator[Packet]:
        """Yield the remaining packets. Encoded sound ends at ``end``, with the pictures."""
        for feed in self._feeds:
            yield from feed.finish(end)

    def close(self) -> None:
        for feed in self._feeds:
            feed.close()

    def _add_source(self, path: Path, found: _SourceSound, guide: Sound | None) -> None:
        """Add a track of the source. It is copied if possible, and mixed with the guide if there is one."""
        if guide is None and found.codec in self._copied and found.steady:
            with contextlib.suppress(ValueError, av.error.FFmpegError):
                feed = _CopyFeed(self._output, path, self._start, self._end, found)
                self._feeds.append(feed)
                return
        if found.stored_channels > 2:
            mixed_down = Message(
                "{file}: its sound has {count} channels, and two in the output",
                {"file": path, "count": found.stored_channels},
            )
            self.warnings += (mixed_down,)
        rate = _aac_rate(max(found.rate, 0 if guide is None else guide.sample_rate))
        channels = found.channels if guide is None else max(found.channels, len(guide.samples))
        source = decode(path, found.index + 1, self._start, self._end)
        blocks = join_blocks(source, self._start, self._end, rate, channels)
        if guide is not None:
            if self._pauses is not None:
                blocks = _within(blocks, self._pauses, rate)
            guide = _as_channels(guide, rate, channels)
            blocks = limited(_mixed(blocks, guide), rate, np.asarray(guide.samples.any(0)))
        self._feeds.append(_EncodeFeed(self._output, blocks, rate, channels, found.about))

    def _add_other_tracks(self, path: Path, first: int, *, is_mixed: bool) -> None:
        """Add the other tracks of the source, such as the microphone in the recording of a game.

        In the output they are alternatives to the first one. That gives a warning if they are missing from a mix, or if the
        source marks them to be played together.
        """
        played = contents_of(path).default_tracks
        for index in range(len(played)):
            if index == first:
                continue
            found = None
            with contextlib.suppress(MediaError):  # one damaged track must not stop the edit
                found = _find_sound(path, self._start, self._end, index + 1)
            if found is not None:
                self._add_source(path, found, None)
                if is_mixed or (played[first] and played[index]):
                    apart = Message(
                        "{file}: its sound track {track} is kept as a track of its own, which is only heard if it is "
                        "chosen in the player; to hear all tracks at once, mix them into one first",
                        {"file": path, "track": index + 1},
                    )
                    self.warnings += (apart,)
                continue
            lost = Message(
                "{file}: its sound track {track} cannot be read and is not in the output",
                {"file": path, "track": index + 1},
            )
            self.warnings += (lost,)


def only_guide(source: Path) -> Message:
    return Message(
        "{file}: has no sound that can be read; only the guide is heard", {"file": source}
    )


def chapters_between(path: Path, start: Fraction, end: Fraction | None) -> list[Any]:
    """Return the chapters of a file between two times, in PyAV's form. Their times count from ``start``."""
    chapters = contents_of(path).chapters
    if not chapters:
        return []
    origin = (picture_start(path) or Fraction(0)) + start
    length = None if end is None else end - start
    kept: list[dict[str, Any]] = []
    for number, chapter in enumerate(chapters, 1):
        begins = max(Fraction(0), chapter["start"] * chapter["time_base"] - origin)
        ends = chapter["end"] * chapter["time_base"] - origin
        ends = ends if length is None else min(ends, length)
        if ends > begins:
            times = {"start": round(begins / _MILLISECOND), "end": round(ends / _MILLISECOND)}
            # In MP4, a chapter without a title would get that of the next one.
            about = {"title": f"Chapter {number}", **chapter["metadata"]}
            kept.append({**chapter, **times, "metadata": about, "time_base": _MILLISECOND})
    return kept


class _SourceSound(NamedTuple):
    """The sound of a source between two times.

    Attributes:
        index: number of the track, from 0.
        rate: highest rate, in Hz.
        channels: largest number of channels, 1 or 2.
        stored_channels: number of channels in the file, such as 6 for surround sound.
        steady: whether its packets can be copied.
        about: language and names, by FFmpeg's names.
    """

    index: int
    codec: str
    rate: int
    channels: int
    stored_channels: int
    steady: bool
    about: dict[str, str]


def _find_sound(
    path: Path, start: Fraction, end: Fraction | None, track: int
) -> _SourceSound | None:
    """Decode a source's sound between two times to find its properties. Return None if it cannot be read."""
    index = choose_track(path, track)
    if index is None:
        return None
    with open_input(path) as container:
        stream = container.streams.audio[index]
        context = stream.codec_context
        if context is None or context.codec is None:
            return None
        about = _track_metadata(stream, is_alone=len(container.streams.audio) == 1)
        codec = context.name
        rate = context.sample_rate
        stored_channels = context.channels
        steady = _runs_forwards(container, stream)
    channels = min(2, stored_channels)
    forms: set[tuple[int, int]] = set()
    for number, block in enumerate(decode(path, index + 1, start, end)):
        forms.add((block.rate, len(block.samples)))
        steady = steady and not block.moved and (block.follows or number == 0)
    if forms:
        rate, channels = (max(values) for values in zip(*forms, strict=True))
    return _SourceSound(index, codec, rate, channels, stored_channels, steady, about)


def _runs_forwards(container: InputContainer, stream: AudioStream) -> bool:
    """Return whether each packet plays after the one before. After a cut in an edit list, some only prime the decoder."""
    last, has_played, is_cut = None, False, False
    with contextlib.suppress(av.error.FFmpegError):  # decoding reports damage that matters
        for packet in packets_of(container, stream):
            if packet.size == 0 or packet.pts is None:
                continue
            if (last is not None and packet.pts <= last) or (is_cut and not packet.is_discard):
                return False
            is_cut = has_played and packet.is_discard
            last, has_played = packet.pts, has_played or not packet.is_discard
    return True


def _track_metadata(stream: AudioStream, *, is_alone: bool) -> dict[str, str]:
    """Return what a viewer needs to choose a track, by FFmpeg's names. A name can tell of a person or a device."""
    names = ("language",) if is_alone else ("language", "handler_name")
    about = {name: value for name, value in stream.metadata.items() if name in names}
    title = "" if is_alone else track_title(stream)
    return {**about, "title": title} if title else about


class _CopyFeed:
    """Copies a source's audio packets unchanged. What plays at ``start`` in the source plays at 0 in the output.

    Raises:
        ValueError: MP4 cannot hold this stream.
    """

    def __init__(
        self,
        output: OutputContainer,
        path: Path,
        start: Fraction,
        end: Fraction | None,
        found: _SourceSound,
    ) -> None:
        self._path = path
        self._container = open_input(path)
        with on_failure(self._container.close):
            self._source = source = self._container.streams.audio[found.index]
            if not (source.codec_context.sample_rate and source.codec_context.channels):
                raise ValueError("no audio stream that can be copied")
            self._stream = output.add_stream_from_template(source)
            # PyAV also copies the mark of the default track, but players must take the one that is added first.
            self._stream.disposition = Disposition(0)
            self._stream.metadata.clear()
            self._stream.metadata.update(found.about)
        self._time_base = as_fraction(source.time_base)
        self._shift = round(((picture_start(path) or Fraction(0)) + start) / self._time_base)
        self._stop = None if end is None else (end - start) / self._time_base
        self._packets = self._window()
        self._next: Packet | None = None

    def until(self, time: Fraction | None) -> Iterator[Packet]:
        while (packet := self._next or next(self._packets, None)) is not None:
            self._next = None
            if time is not None and (packet.pts or 0) * self._time_base >= time:
                self._next = packet
                return
            packet.stream = self._stream
            yield packet

    def finish(self, end: Fraction) -> Iterator[Packet]:
        """Yield the remaining packets. Copied sound may end after the pictures."""
        return self.until(None)

    def close(self) -> None:
        self._container.close()

    def _window(self) -> Iterator[Packet]:
        """Yield the packets of the part in ticks of the output, after one earlier packet that the decoder starts with."""
        before: Packet | None = None
        inside = False
        try:
            for packet in packets_of(self._container, self._source):
                if packet.size == 0 or packet.pts is None:
                    continue
                packet.pts -= self._shift
                packet.dts = packet.pts
                if packet.pts + self._length(packet) <= 0:
                    before = packet
                    continue
                if self._stop is not None and packet.pts >= self._stop:
                    return
                if not inside and before is not None:
                    ends = ((before.pts or 0) + self._length(before)) * self._time_base
                    if ends > -GAP:  # after a gap, the earlier packet is of no use
                        yield before
                inside = True
                yield packet
        except av.error.FFmpegError as error:
            raise MediaError(
                "{file}: its sound cannot be decoded ({why}); choose no sound or the guide's sound",
                file=self._path,
                why=reason(error),
            ) from None

    def _length(self, packet: Packet) -> Fraction:
        """Return how many ticks a packet plays, without a following gap, which MP4 includes in its duration."""
        context = self._source.codec_context
        stated = Fraction(packet.duration or 0)
        if not context.frame_size:
            return stated
        return min(stated, Fraction(2 * context.frame_size, context.sample_rate) / self._time_base)


class _EncodeFeed:
    """Encodes consecutive blocks ``float32 [C, n]`` to AAC. The first one plays at output time 0."""

    def __init__(
        self,
        output: OutputContainer,
        blocks: Iterator[np.ndarray],
        rate: int,
        channels: int,
        about: dict[str, str],
    ) -> None:
        self._layout = "mono" if channels == 1 else "stereo"
        self._rate = rate
        self._blocks = blocks
        self._written = 0
        self._stream = output.add_stream("aac", rate=rate, options=AAC_OPTIONS)
        self._stream.metadata.update(about)
        self._stream.codec_context.layout = self._layout
        self._stream.codec_context.format = "fltp"
        self._stream.codec_context.bit_rate = min(_BIT_RATE, 5 * rate * channels)

    def until(self, time: Fraction) -> Iterator[Packet]:
        while self._written < time * self._rate:
            block = next(self._blocks, None)
            if block is None:
                return
            yield from self._encode(block)

    def finish(self, end: Fraction) -> Iterator[Packet]:
        """Yield the remaining packets, up to where the pictures end."""
        last = round(end * self._rate)
        while self._written < last and (block := next(self._blocks, None)) is not None:
            yield from self._encode(block[:, : last - self._written])
        yield from self._stream.encode(None)

    def close(self) -> None:
        """Stop the blocks, which closes the files behind them."""
        close = getattr(self._blocks, "close", None)
        if close is not None:
            close()

    def _encode(self, block: np.ndarray) -> list[Packet]:
        if block.shape[1] == 0:
            return []
        samples = np.ascontiguousarray(block.clip(-1, 1), dtype=np.float32)
        frame = AudioFrame.from_ndarray(samples, format="fltp", layout=self._layout)
        frame.sample_rate = self._rate
        frame.pts = self._written
        frame.time_base = Fraction(1, self._rate)
        self._written += block.shape[1]
        return list(self._stream.encode(frame))


def _blocks_of(sound: Sound) -> Iterator[np.ndarray]:
    for start in range(0, sound.samples.shape[1], _BLOCK):
        yield sound.samples[:, start : start + _BLOCK]


def pauses_of(guide: Sound) -> np.ndarray:
    """Return the seconds at which each time without any signal begins and ends, ``[N, 2]``."""
    is_silent = np.asarray(~guide.samples.any(0))
    pauses = np.flatnonzero(np.diff(np.pad(is_silent, 1))).reshape(-1, 2) / guide.sample_rate
    return pauses[pauses[:, 1] - pauses[:, 0] >= _SHORTEST_PAUSE]


def _within(blocks: Iterator[np.ndarray], spans: np.ndarray, rate: int) -> Iterator[np.ndarray]:
    """Keep blocks as they are within some spans of seconds, and fade them to silence outside."""
    at = 0
    for block in blocks:
        times = (at + np.arange(block.shape[1])) / rate
        at += block.shape[1]
        away = np.maximum(spans[:, :1] - times, times - spans[:, 1:]).min(0, initial=_HANDOVER)
        yield block * (1 - away.clip(0) / _HANDOVER).astype(np.float32)


def _mixed(blocks: Iterator[np.ndarray], sound: Sound) -> Iterator[np.ndarray]:
    at = 0
    for block in blocks:
        part = sound.samples[:, at : at + block.shape[1]]
        at += block.shape[1]
        yield block + np.pad(part, ((0, 0), (0, block.shape[1] - part.shape[1])))
    yield from _blocks_of(Sound(sound.samples[:, at:], sound.sample_rate))


def mixed(sounds: Sequence[Sound]) -> Sound:
    """Mix several sounds into one. A single one is returned unchanged."""
    if len(sounds) == 1:
        return sounds[0]
    rate = max(sound.sample_rate for sound in sounds)
    channels = max(len(sound.samples) for sound in sounds)
    first, *others = (_as_channels(sound, rate, channels) for sound in sounds)
    blocks = _blocks_of(first)
    for sound in others:
        blocks = _mixed(blocks, sound)
    return Sound(np.concatenate(list(blocks), 1), rate)


def limited(
    blocks: Iterator[np.ndarray], rate: int, is_added: np.ndarray | None = None
) -> Iterator[np.ndarray]:
    """Turn blocks down around their peaks, so that none clips. The level falls in the block before, and returns slowly.

    Args:
        is_added: whether something was added to each sample. Elsewhere the level stays, however high it is.
    """

    def with_gains() -> Iterator[tuple[np.ndarray, float]]:
        end = 0
        for part, peak in _with_peaks(blocks, rate):
            begin, end = end, end + part.shape[1]
            is_limited = is_added is None or is_added[begin:end].any()
            yield part, _CEILING / max(_CEILING, peak) if is_limited else 1.0

    gain = 1.0
    for (block, most), (_, next_most) in pairwise(chain(with_gains(), [(np.empty(0), 1.0)])):
        count = block.shape[1]
        first = min(gain, most)
        gain = min(most, next_most, first * 10 ** (_RECOVERY / 20 * count / rate))
        yield block * np.linspace(first, gain, count, endpoint=False, dtype=np.float32)


def _with_peaks(blocks: Iterator[np.ndarray], rate: int) -> Iterator[tuple[np.ndarray, float]]:
    """Yield short blocks, each with its highest sample before or after encoding.

    AAC keeps the spectrum and not the waveform, so a harsh, clipped sound comes back with up to three times its peak.
    """
    short = (part for block in blocks for part in _blocks_of(Sound(block, rate)))
    while parts := list(islice(short, _TRIAL_BLOCKS)):
        peaks = np.array([np.abs(part).max() for part in parts])
        harshness = np.array([np.diff(part, prepend=part[:, :1]).std() for part in parts])
        is_flat = np.array([part.std() for part in parts]) > 0.75 * peaks  # a sine has 0.71
        # A trial takes a tenth of the sound's time, so ordinary sounds get none.
        if ((peaks > 0.25) & (is_flat | (harshness > 0.4 * np.maximum(peaks, 0.6)))).any():
            decoded = _through_aac(np.concatenate(parts, 1) / peaks.max(), rate) * peaks.max()
            ends = np.cumsum([part.shape[1] for part in parts])
            around = (decoded[:, max(0, end - 2 * _BLOCK) : end + _BLOCK] for end in ends)
            after = np.array([np.abs(part).max(initial=0) for part in around])
            before = np.max(sliding_window_view(np.pad(peaks, 1), 3), 1)
            peaks *= 1 + _OVERSHOOT * (after / before.clip(_INAUDIBLE) - 1).clip(0, 3)
        yield from zip(parts, peaks.tolist(), strict=True)


def _through_aac(samples: np.ndarray, rate: int) -> np.ndarray:
    file = io.BytesIO()
    with av.open(file, "w", "mp4") as output:
        feed = _EncodeFeed(output, iter([samples]), rate, len(samples), {})
        output.mux(list(feed.finish(Fraction(samples.shape[1], rate))))
    with av.open(io.BytesIO(file.getvalue()), "r") as trial:
        return np.hstack([samples[:, :0], *(frame.to_ndarray() for frame in trial.decode(audio=0))])


def _aac_rate(rate: int) -> int:
    """Return the lowest sample rate of AAC, in Hz, that keeps all frequencies of ``rate``."""
    return next((known for known in _AAC_RATES if known >= rate), _AAC_RATES[-1])


def _as_channels(sound: Sound, rate: int, channels: int) -> Sound:
    sound = resample(sound, rate)
    if channels == 1:
        return sound.mono()
    return Sound(
        np.ascontiguousarray(np.broadcast_to(sound.samples, (2, sound.samples.shape[1]))), rate
    )
