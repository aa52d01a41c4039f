"""Analyse a piece of music for the effects that follow it: beats and bars, kicks, drops, loudness and harmony."""

from dataclasses import dataclass

import numpy as np
from numpy.lib.stride_tricks import sliding_window_view

from soundini.media.loudness import strongest
from soundini.sound.hearing.mel import MelConfig, mel_filterbank, mel_spectrogram
from soundini.sound.hearing.segments import best_path
from soundini.sound.track.beats import RATE, find_beats, moving_mean, span_means

SAMPLE_RATE = 16_000
SPECTRUM = MelConfig(SAMPLE_RATE, 768, SAMPLE_RATE // RATE, 48, 20.0, 8000.0, "htk", None)
CENTRES = np.fft.rfftfreq(SPECTRUM.n_fft, 1 / SAMPLE_RATE)[mel_filterbank(SPECTRUM).argmax(1)]
"""Frequency of each band, Hz."""
BASS = CENTRES < 140
SNARE = CENTRES > 1000
FULL_POWER = 3 / 16 * SPECTRUM.n_fft**2  # total power of all bands for samples with an RMS of 1
COMPRESSION = 30.0  # factor on a band's amplitude before its logarithm is taken

CHORD_RATE = 10  # chord measurements per second
CHORD_WINDOW = 4096
CHORD_HZ = (80, 2000)

REGULARITY_RANGE = (0.09, 0.17)  # a beat's clarity rises from 0 to 1 across this range
FAINT_ONSET = 0.15  # minimum onset strength of an audible beat
BAR_SLIP_COST = 6.0  # cost of a bar with too few or too many beats
WALTZ_MARGIN = 0.15  # autocorrelation margin needed to choose bars of three over bars of four

KICK_RISE = 0.3  # minimum rise of the bass amplitude, as a fraction of the full level
KICK_GAP = 0.1  # seconds
DROP_SPAN = 2.0  # seconds before and after a drop that are compared
DROP_DB = 8.0  # minimum rise of the bass at a drop
DROP_GAP = 6.0  # seconds
LOUD_DB = -9.0  # minimum level of the bass after a drop
SILENT_DB = -40.0

STEADY_TEMPO = 120.0
STEADY_CHORD = 0.19  # chord change per bar of `Piece.steady`, in turns of the circle of fifths


@dataclass(frozen=True, eq=False)
class Piece:
    """The analysis of a piece of music. Times are seconds of the sound, and the *full level* is its reference loudness.

    Args:
        begin: second at which ``levels`` and ``chords`` begin.
        beats: times of the beats. The grid continues through sound without a rhythm.
        counts: position of each beat in its bar, from 0.
        clarity: how clearly each beat is heard, in [0, 1].
        kicks: times of the bass drum.
        kick_forces: strength of each kick, in [0, 1].
        drops: beats at which the bass sets in, after a passage without it.
        levels: power relative to the full level, :data:`RATE` times a second.
        chords: points in the circle of fifths as complex numbers, :data:`CHORD_RATE` times a second.
    """

    begin: float
    beats: np.ndarray
    counts: np.ndarray
    clarity: np.ndarray
    kicks: np.ndarray
    kick_forces: np.ndarray
    drops: np.ndarray
    levels: np.ndarray
    chords: np.ndarray

    @classmethod
    def of(cls, samples: np.ndarray, begin: float = 0.0) -> Piece:
        """Analyse mono samples at :data:`SAMPLE_RATE`, whose RMS is 1 at their full level."""
        power = mel_spectrogram(samples, SPECTRUM).T / FULL_POWER
        levels = power.sum(1)
        bass = power[:, BASS].sum(1)
        flux = _rise(np.log1p(COMPRESSION * np.sqrt(power)))
        low = flux[:, BASS].mean(1)
        onsets = 4 * flux.mean(1) + low
        beats, regularity = find_beats(onsets)
        around = moving_mean(_moving_max(onsets, 3)[beats], 3)
        clarity = np.interp(regularity, REGULARITY_RANGE, (0, 1)) * np.clip(
            around / FAINT_ONSET - 1, 0, 1
        )
        notes = _notes(samples)
        drops = _drops(beats, levels, bass)
        accents = _accents(beats, low, flux[:, SNARE].mean(1), notes) + BAR_SLIP_COST * drops
        kicks, forces = _kicks(bass)
        fifths = np.exp(2j * np.pi * 7 * np.arange(12) / 12)
        return cls(
            begin=begin,
            beats=begin + beats / RATE,
            counts=_counts(accents),
            clarity=clarity,
            kicks=begin + kicks / RATE,
            kick_forces=forces,
            drops=begin + beats[drops] / RATE,
            levels=levels,
            chords=notes @ fifths,
        )

    @classmethod
    def steady(cls, begin: float, end: float) -> Piece:
        """Return a synthetic loud piece with a kick on every beat, whose first bar starts at second 0."""
        beat = 60 / STEADY_TEMPO
        numbers = np.arange(np.floor(begin / beat), end / beat).astype(int)
        ones = np.ones(len(numbers))
        bars = np.arange(begin, end, 1 / CHORD_RATE) // (4 * beat)
        return cls(
            begin=begin,
            beats=beat * numbers,
            counts=numbers % 4,
            clarity=ones,
            kicks=beat * numbers,
            kick_forces=ones,
            drops=np.zeros(0),
            levels=np.ones(round(RATE * (end - begin))),
            chords=np.exp(2j * np.pi * STEADY_CHORD * bars),
        )

    def decibels(self, starts: np.ndarray, stops: np.ndarray) -> np.ndarray:
        """Return the mean level of each time span, in decibels relative to the full level."""
        ends = (np.rint(RATE * (seconds - self.begin)) for seconds in (starts, stops))
        return _decibels(span_means(self.levels, *ends))

    def harmony(self, starts: np.ndarray, stops: np.ndarray) -> np.ndarray:
        """Return the mean position of each time span in the circle of fifths, in turns from C."""
        first, last = (np.rint(CHORD_RATE * (seconds - self.begin)) for seconds in (starts, stops))
        x, y = span_means(
            np.column_stack([np.real(self.chords), np.imag(self.chords)]), first, last
        ).T
        return np.arctan2(y, x) / (2 * np.pi) % 1

    def every(self, step: int) -> np.ndarray:
        """Return a mask that selects every ``step``-th beat.

        If ``step`` divides the bar length, the count restarts in each bar. Otherwise it runs on from the first bar.
        """
        if (self.counts.max() + 1) % step == 0:
            return self.counts % step == 0
        return (np.arange(len(self.beats)) - self.counts.argmin()) % step == 0


def _decibels(power: np.ndarray) -> np.ndarray:
    return 10 * np.log10(np.maximum(power, 1e-8))


def _rise(values: np.ndarray) -> np.ndarray:
    """Return the positive difference between each row and the row two steps earlier, padding with silence."""
    before = np.concatenate([np.zeros((2, *values.shape[1:]), values.dtype), values])[:-2]
    return np.maximum(values - before, 0)


def _moving_max(values: np.ndarray, reach: int) -> np.ndarray:
    return sliding_window_view(np.pad(values, reach), 2 * reach + 1).max(1)


def _notes(samples: np.ndarray) -> np.ndarray:
    """Compute a chromagram: the amplitude of the twelve pitch classes, starting at C, ``[chords, 12]``."""
    hertz = np.fft.rfftfreq(CHORD_WINDOW, 1 / SAMPLE_RATE)
    bins = np.flatnonzero((hertz > CHORD_HZ[0]) & (hertz < CHORD_HZ[1]))
    names = np.rint(12 * np.log2(hertz[bins] / 440) + 9) % 12
    folded = (names[:, None] == np.arange(12)).astype(np.float32)
    taper = np.hanning(CHORD_WINDOW).astype(np.float32)
    windows = sliding_window_view(np.pad(samples, CHORD_WINDOW // 2), CHORD_WINDOW)
    windows = windows[:: SAMPLE_RATE // CHORD_RATE]
    parts = []
    for batch in np.array_split(windows, 1 + len(windows) // 128):
        spectrum = np.abs(np.fft.rfft(batch * taper))
        peaks = spectrum[:, bins] > np.maximum(spectrum[:, bins - 1], spectrum[:, bins + 1])
        parts.append((spectrum[:, bins] * peaks) @ folded)
    return np.concatenate(parts) / CHORD_WINDOW


def _accents(
    beats: np.ndarray, bass: np.ndarray, snare: np.ndarray, notes: np.ndarray
) -> np.ndarray:
    """Score each beat as a downbeat: the chord changes, the bass strikes, and the snare does not."""
    at = np.rint(beats * CHORD_RATE / RATE)
    around = np.pad(at, 2, mode="edge")
    chords = [span_means(notes, around[:-4], at), span_means(notes, at + 1, around[4:])]
    before, after = (x / (np.linalg.norm(x, axis=1, keepdims=True) + 1e-6) for x in chords)
    change = np.linalg.norm(after - before, axis=1) * (before.any(1) & after.any(1))

    def standardised(values: np.ndarray, epsilon: float) -> np.ndarray:
        excess = values - moving_mean(values, 8)
        return excess / (np.sqrt(moving_mean(excess**2, 16)) + epsilon)

    low, high = (standardised(_moving_max(flux, 4)[beats], 0.1) for flux in (bass, snare))
    return 1.5 * standardised(change, 0.05) + low - 0.5 * high


def _counts(accents: np.ndarray) -> np.ndarray:
    """Return each beat's position in its bar. Bars have four beats, or three if the accents clearly repeat in threes."""

    def autocorrelation(lag: int) -> float:
        return float(accents[lag:] @ accents[:-lag]) / (float(accents @ accents) + 1e-6)

    meter = (
        3
        if autocorrelation(3) + autocorrelation(6)
        > autocorrelation(4) + autocorrelation(8) + 2 * WALTZ_MARGIN
        else 4
    )
    first = np.arange(meter) == 0
    follows = np.roll(np.eye(meter), 1, 0)
    return best_path(accents[:, None] * (first - 1 / meter), BAR_SLIP_COST * (1 - follows))


def _kicks(bass: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
    """Return the indices at which the bass jumps, and the size of each jump as a fraction of the largest nearby."""
    amplitude = np.sqrt(moving_mean(bass, 3).clip(0))
    leaps = _rise(amplitude)
    at = np.flatnonzero((leaps == _moving_max(leaps, round(KICK_GAP * RATE))) & (leaps > KICK_RISE))
    forces = leaps[at] / _moving_max(leaps, 2 * RATE)[at]
    return at[forces > 0.5], forces[forces > 0.5]


def _drops(beats: np.ndarray, levels: np.ndarray, bass: np.ndarray) -> np.ndarray:
    """Mark the beats that begin a loud passage with much more bass than the passage before."""
    span = round(DROP_SPAN * RATE)
    at = beats - 3  # the FFT window picks up a beat slightly early

    def level(power: np.ndarray, start: int, stop: int) -> np.ndarray:
        return _decibels(span_means(power, at + start, at + stop))

    after = level(bass, 0, span)
    gain = after - level(bass, -span, 0)
    follows_sound = (at >= span) & (level(levels, -span, -span // 2) > SILENT_DB)
    at_once = level(bass, 0, RATE // 4) > after - DROP_DB / 2
    found = (gain > DROP_DB) & (after > LOUD_DB) & follows_sound & at_once
    return found & strongest(beats / RATE, gain * found, DROP_GAP)
