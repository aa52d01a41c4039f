"""Sounds in memory: load them from files, resample and filter them, and fit them to the length of a video."""

import math
from dataclasses import dataclass, replace
from fractions import Fraction
from pathlib import Path

import numpy as np
import soxr

from soundini.errors import MediaError, Message, Option
from soundini.media.containers import is_cut_off, wav_completeness
from soundini.media.decoding import (
    AUDIBLE_PEAK,
    SoundBlock,
    decode,
    join_blocks,
    tolerated_shortfall,
)
from soundini.media.limits import SOUND_SECONDS, VIDEO_SECONDS
from soundini.media.meter import Level, LevelMeter, without_offset
from soundini.media.opening import contents_of

_NAMING_TAGS = ("title", "genre", "comment", "description", "keywords")
"""Metadata tags that may describe the content of a sound."""
_CANCELLED_POWER = 0.25
"""Channels cancel each other if their mean has less than this fraction of their power."""
_CANCEL_CHECK_SECONDS = 0.25
_SEAM_SECONDS = 0.008
"""The end of a loop is ramped towards its first sample for this long, so that the seam does not click."""


@dataclass(frozen=True)
class Stretch:
    """The place of an excerpt in its recording.

    Attributes:
        begin: The second of the recording at which the excerpt begins.
        level: The loudness of the whole recording.
    """

    begin: float
    level: Level


@dataclass(frozen=True, eq=False)
class Sound:
    """A sound in memory.

    Attributes:
        samples: ``float32 [C, N]`` with C 1 or 2, nominally in [-1, 1]; a gain may take it beyond.
        sample_rate: Samples per second, in Hz.
        stretch: Where the samples lie in their recording, and how loud all of it is; None for a sound that was not loaded.
        called: The name and the tags of its file, which may hint at what it is.
    """

    samples: np.ndarray
    sample_rate: int
    stretch: Stretch | None = None
    called: str = ""

    def __post_init__(self) -> None:
        if self.samples.ndim != 2 or self.samples.shape[0] not in (1, 2):
            raise ValueError(f"samples must be [1 or 2, N], not {list(self.samples.shape)}")
        if self.samples.dtype != np.float32:
            raise ValueError(f"samples must be float32, not {self.samples.dtype}")
        if self.sample_rate <= 0:
            raise ValueError(f"sample_rate must be positive, not {self.sample_rate}")

    @property
    def duration(self) -> float:
        """Return the length in seconds."""
        return self.samples.shape[1] / self.sample_rate

    @property
    def peak(self) -> float:
        """Return the largest absolute sample, or 0 for an empty sound."""
        return float(np.abs(self.samples).max(initial=0.0))

    @property
    def audible_until(self) -> float:
        """Return the seconds until the last sample that is louder than -80 dBFS, or 0 in silence."""
        audible = np.flatnonzero((np.abs(self.samples) >= AUDIBLE_PEAK).any(0))
        return (int(audible[-1]) + 1) / self.sample_rate if audible.size else 0.0

    def within(self, begin: Fraction, end: Fraction | None) -> Sound:
        """Return the part between two seconds as a sound of its own, whose level does not depend on the rest."""
        if not begin and end is None:
            return self
        stop = None if end is None else round(end * self.sample_rate)
        samples = self.samples[:, round(begin * self.sample_rate) : stop]
        return Sound(samples, self.sample_rate, called=self.called)

    def mono(self) -> Sound:
        """Return the mean of the channels, ``[1, N]``, or the loudest channel while they cancel each other in the mean.

        This is decided every quarter of a second, with a crossfade in between.
        """
        if self.samples.shape[0] == 1 or not self.samples.size:
            return self
        mean = self.samples.mean(axis=0, dtype=np.float32)
        starts = np.arange(0, len(mean), max(1, round(_CANCEL_CHECK_SECONDS * self.sample_rate)))
        lengths = np.diff(np.append(starts, len(mean)))
        powers = np.add.reduceat(self.samples.astype(np.float64) ** 2, starts, axis=1) / lengths
        power = np.add.reduceat(mean.astype(np.float64) ** 2, starts) / lengths
        cancelled = power < _CANCELLED_POWER * powers.mean(0)
        if not cancelled.any():
            return Sound(mean[None], self.sample_rate)
        loudest = self.samples[int((powers * lengths * cancelled).sum(1).argmax())]
        sounding = powers.sum(0) > 0  # silent blocks are interpolated from their neighbours
        centres = (starts + lengths / 2)[sounding]
        weights = cancelled[sounding].astype(float)
        weight = np.interp(np.arange(len(mean)), centres, weights)
        mixed = mean + weight * (loudest - mean)
        return Sound(mixed[None].astype(np.float32), self.sample_rate)

    def centred(self) -> Sound:
        """Return the sound without a DC offset."""
        samples = without_offset(self.samples, self.sample_rate)
        return self if samples is self.samples else Sound(samples, self.sample_rate, self.stretch)


def load_sound(
    path: str | Path,
    *,
    start: float = 0.0,
    end: float | None = None,
    needed: float | None = None,
    track: int = 0,
    part: tuple[Fraction, Fraction | None] = (Fraction(0), None),
    level: Level | None = None,
) -> Sound:
    """Read an audio file, or the sound of a video.

    Time 0 is the video's first frame; in a file without video it is the first sample. Sound that starts later is padded,
    and sound that starts earlier is cut. Gaps become silence. More than two channels are mixed down to two. If rate or
    channels change midway, the highest rate and the most channels are used for all.

    Args:
        path: Any file with an audio stream that FFmpeg reads.
        start: Seconds from time 0 at which the returned samples begin.
        end: Seconds at which they end; None for the end of the file. The level is taken from the whole file in any case.
        needed: Seconds after which damage does not matter; None if the file must be whole. In a file that is cut off, the sound
            may end a second earlier, because it is stored after its frames.
        track: Number of the sound track, from 1; 0 for the default one, or the first that is audible.
        part: The seconds at which the file is trimmed first. The other times and the level refer to the trimmed sound.
        level: The level from an earlier call. With it, the file is read only up to ``end``.

    Raises:
        MediaError: The file is missing, empty, not a media file, incomplete, has no sound, holds
            samples that are not numbers, or is too long
            (:data:`soundini.media.limits.SOUND_SECONDS`).
    """
    path = Path(path)
    collector = _BlockCollector(path, start, end, needed if level is None else end, level)
    first, last = part
    try:
        for block in decode(path, track, first or None, last):
            stop = None if last is None else math.ceil((last - block.begin) * block.rate)
            trimmed = replace(block, samples=block.samples[:, :stop], begin=block.begin - first)
            collector.add(trimmed)
            if level is not None and end is not None and collector.until >= end:
                break
    except MediaError:
        if not collector.has_needed():
            raise
    if not collector.has_needed() and (last is None or collector.until < last - first):
        _check_complete(path, collector.until + first)
    if collector.until == 0 and first:
        raise MediaError(
            "{file}: has no sound after {seconds:g} s; choose an earlier {option}",
            file=path,
            seconds=float(first),
            option=Option("sound.begin"),
        )
    if collector.until == 0 and collector.has_early_sound:
        raise MediaError(
            "{file}: its sound ends before its first picture; give another sound", file=path
        )
    if collector.until == 0:
        raise MediaError("{file}: its sound has no length; record or export it again", file=path)
    return replace(collector.sound(), called=_name_and_tags(path))


def _name_and_tags(path: Path) -> str:
    """Return the name and tags of a sound file. For a video it is empty, because its name describes the footage."""
    contents = contents_of(path)
    if contents.video_count:
        return ""
    return " ".join([path.stem, *(contents.tags.get(tag, "")[:200] for tag in _NAMING_TAGS)])


class _BlockCollector:
    """A collector that keeps the blocks between two times, and measures the level of all blocks unless it is given.

    Attributes:
        until: the second up to which sound has been read.
        has_early_sound: whether some sound lies before time 0.
    """

    def __init__(
        self, path: Path, start: float, end: float | None, needed: float | None, level: Level | None
    ) -> None:
        self._path = path
        self._start = Fraction(start)
        self._end = None if end is None else Fraction(end)
        self._needed = None
        if needed is not None:
            self._needed = Fraction(needed) - tolerated_shortfall(path, Fraction(needed))
        self._max_seconds = Fraction(SOUND_SECONDS.value)
        self._level = level
        self._meter: LevelMeter | None = None
        self._measured_until = Fraction(0)
        self._kept: list[SoundBlock] = []
        self.until = Fraction(0)
        self.has_early_sound = False

    def has_needed(self) -> bool:
        """Return whether the first ``needed`` seconds have been read, so that later damage does not matter."""
        return self._needed is not None and self.until > 0 and self.until >= self._needed

    def add(self, block: SoundBlock) -> None:
        if block.end <= 0:
            self.has_early_sound = True
            return
        if not np.isfinite(block.samples).all():
            raise MediaError(
                "{file}: its sound holds NaN or infinite samples; export it again", file=self._path
            )
        self.until = max(self.until, block.end)
        is_kept = block.end > self._start and (self._end is None or block.begin < self._end)
        if is_kept and block.end - self._start > self._max_seconds:
            seconds = max(contents_of(self._path).seconds or 0, float(block.end))
            raise SOUND_SECONDS.exceeded(self._path, _length_message(seconds))
        if self.until > VIDEO_SECONDS.value:
            raise VIDEO_SECONDS.exceeded(self._path, _length_message(float(self.until)))
        self._measure(block)
        if is_kept:
            self._kept.append(block)

    def sound(self) -> Sound:
        """Return the kept samples at one rate."""
        assert self._meter is not None
        rate = max((block.rate for block in self._kept), default=self._meter.sample_rate)
        channels = max((len(block.samples) for block in self._kept), default=1)
        end = self.until if self._end is None else min(self.until, self._end)
        samples = np.zeros((channels, max(1, round((end - self._start) * rate))), np.float32)
        at = 0
        for part in join_blocks(self._kept, self._start, end, rate, channels):
            samples[:, at : at + part.shape[1]] = part
            at += part.shape[1]
        return Sound(samples, rate, Stretch(float(self._start), self._level or self._meter.level()))

    def _measure(self, block: SoundBlock) -> None:
        if self._meter is None:
            self._meter = LevelMeter(block.rate)
        if self._level is not None:
            return
        gap = min(max(block.begin, Fraction(0)) - self._measured_until, self._max_seconds)
        if gap > 0:
            silence = round(gap * self._meter.sample_rate)
            self._meter.add(np.zeros((len(block.samples), silence), np.float32))
        samples = block.samples[:, max(0, round(-block.begin * block.rate)) :]
        part = Sound(samples, block.rate)
        self._meter.add(resample(part, self._meter.sample_rate).samples)
        self._measured_until = block.end


def require_audible(sound: Sound, name: str | Path | Message = "the sound") -> None:
    """Refuse a silent sound, with a peak under -80 dBFS. The message calls it ``name``."""
    peak = sound.stretch.level.peak if sound.stretch is not None else sound.centred().peak
    if peak < AUDIBLE_PEAK:
        raise MediaError(
            "{file}: is silent (peak under -80 dBFS); give a sound that can be heard", file=name
        )


def resample(sound: Sound, rate: int) -> Sound:
    """Resample with soxr at high quality. The same input gives the same samples."""
    if rate == sound.sample_rate:
        return sound
    samples = soxr.resample(np.ascontiguousarray(sound.samples.T), sound.sample_rate, rate, "HQ")
    return Sound(np.ascontiguousarray(samples.T, dtype=np.float32), rate)


def _check_complete(path: Path, seconds: Fraction) -> None:
    """Refuse a file whose header states clearly more sound than the seconds that were decoded."""
    contents = contents_of(path)
    claimed = None
    if contents.format == "wav":
        claimed = float(seconds) / max(wav_completeness(path), 1e-6)
    elif contents.format == "w64" or is_cut_off(path):  # Wave64 states its exact length
        claimed = contents.seconds
    if claimed is not None and seconds < 0.98 * claimed - 0.1:
        raise MediaError(
            "{file}: is incomplete (it holds {here:.2f} s of {whole:.2f} s of sound); copy or export it again",
            file=path,
            here=float(seconds),
            whole=claimed,
        )


def _length_message(seconds: float) -> Message:
    return Message("its sound lasts {seconds:.0f} s", {"seconds": seconds})


def fit_sound(
    sound: Sound,
    duration_s: float,
    *,
    offset_s: float = 0.0,
    gain: float = 1.0,
    loop: bool = False,
) -> Sound:
    """Cut, pad or repeat a sound so that it is as long as a video.

    Output time t plays sound time ``t - offset_s``. So with a positive offset the sound starts later, after silence, and with a
    negative one its beginning is skipped. With ``loop``, the sound repeats without end before and after that time, and each
    repetition is as long as the sound. The gain is applied last. Nothing is clipped.
    """
    if duration_s < 0:
        raise ValueError(f"duration_s must be at least 0, not {duration_s}")
    if sound.samples.shape[1] == 0:
        raise ValueError("an empty sound cannot be fitted")
    count = round(duration_s * sound.sample_rate)
    first = -round(offset_s * sound.sample_rate)
    samples = _looped(sound, first, count) if loop else padded(sound, first, count)
    return Sound((samples * float(gain)).astype(np.float32), sound.sample_rate)


def padded(sound: Sound, first: int, count: int) -> np.ndarray:
    """Return samples ``first`` to ``first + count``, with silence outside the sound."""
    out = np.zeros((sound.samples.shape[0], count), np.float32)
    begin = max(first, 0)
    end = min(first + count, sound.samples.shape[1])
    if end > begin:
        out[:, begin - first : end - first] = sound.samples[:, begin:end]
    return out


def _looped(sound: Sound, first: int, count: int) -> np.ndarray:
    """Return samples ``first`` to ``first + count`` of the endless repetition."""
    period = sound.samples.copy()
    seam = min(round(_SEAM_SECONDS * sound.sample_rate), period.shape[1] // 2)
    if seam:
        step = period[:, :1] - period[:, -1:]
        period[:, -seam:] += step * np.linspace(0, 1, seam + 1, dtype=np.float32)[1:]
    return np.tile(np.roll(period, -first, 1), -(-count // period.shape[1]))[:, :count]


def in_band(sound: Sound, low: float, high: float) -> Sound:
    """Band-pass a sound. Frequencies are in Hz."""
    return Sound(_low_pass(sound, high) - _low_pass(sound, low), sound.sample_rate)


def _low_pass(sound: Sound, frequency: float) -> np.ndarray:
    """Low-pass a sound by resampling it to twice the frequency, and back."""
    rate = sound.sample_rate
    samples = sound.samples
    if 2 * frequency >= rate:
        return samples
    filtered = soxr.resample(soxr.resample(samples.T, rate, 2 * frequency), 2 * frequency, rate).T
    missing = max(0, samples.shape[1] - filtered.shape[1])
    return np.pad(filtered, ((0, 0), (0, missing)))[:, : samples.shape[1]]
