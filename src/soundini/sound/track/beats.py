"""Find the beats of music: the tempo by autocorrelation of its onsets, then the beats by dynamic programming (Ellis 2007)."""

import numpy as np
from numpy.lib.stride_tricks import sliding_window_view

from soundini.sound.hearing.segments import best_path

RATE = 100
"""Values of an onset curve in a second."""

TEMPOS = np.geomspace(60, 200, 174)
"""Beats a minute that are considered."""
USUAL_TEMPO = 118.0
TEMPO_SPREAD = 0.75  # octaves around the usual tempo in which people tap
WINDOW = 8 * RATE  # over which one tempo is measured
MULTIPLES = ((0.25, 0.25), (0.5, 0.5), (1, 1.0), (2, 1.0), (4, 1.0))  # of a beat, and their weights
TEMPO_CHANGE = 6.0  # cost of a change by an octave
TEMPO_JUMP = 1.2  # largest cost of any change
TIGHTNESS = 400.0  # cost of a beat that is early or late, by the squared logarithm of its length
MIN_DEVIATION = 0.05  # deviation of an onset curve below which nothing in it counts


def find_beats(onsets: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
    """Return the indices of the beats in an onset curve, and how regular the curve is around each, from 0 to about 1.

    Beats go on through breaks, and through sound that has none.
    """
    rises = onsets - moving_mean(onsets, RATE // 2)
    repeats = _repeats(moving_mean(rises, 3))
    tempo_prior = np.exp(-0.5 * (np.log2(TEMPOS / USUAL_TEMPO) / TEMPO_SPREAD) ** 2)
    octaves = np.abs(np.log2(TEMPOS[:, None] / TEMPOS))
    path = best_path(repeats * tempo_prior, np.minimum(TEMPO_CHANGE * octaves, TEMPO_JUMP))
    seconds = np.minimum((np.arange(len(onsets)) + RATE // 2) // RATE, len(path) - 1)
    deviation = np.sqrt(moving_mean(rises**2, WINDOW))
    beats = _track(rises / (deviation + MIN_DEVIATION), 60 * RATE / TEMPOS[path][seconds])
    return beats, repeats[np.arange(len(path)), path][seconds[beats]]


def moving_mean(values: np.ndarray, width: int) -> np.ndarray:
    """Average values around each. The window is cut at the ends."""
    first = np.arange(len(values)) - width // 2
    return span_means(values, first, first + width)


def span_means(values: np.ndarray, starts: np.ndarray, stops: np.ndarray) -> np.ndarray:
    """Average the rows from each start to before its stop, as far as they exist. Without any, the mean is 0."""
    sums = np.concatenate([np.zeros_like(values[:1]), np.cumsum(values, 0, dtype=float)])
    starts, stops = (np.clip(ends, 0, len(values)).astype(int) for ends in (starts, stops))
    return ((sums[stops] - sums[starts]).T / np.maximum(stops - starts, 1)).T


def _repeats(rises: np.ndarray) -> np.ndarray:
    """Return how well the curve repeats at each of the tempos, around every second: ``[seconds, tempos]``."""
    windows = sliding_window_view(np.pad(rises, WINDOW // 2), WINDOW)[::RATE]
    taper = np.sqrt(np.hanning(WINDOW))
    periods = 60 * RATE / TEMPOS
    lags = np.arange(WINDOW)
    rows = []
    for window in windows:
        power = np.abs(np.fft.rfft(window * taper, 2 * WINDOW)) ** 2
        autocorrelation = np.fft.irfft(power)[:WINDOW]
        autocorrelation /= autocorrelation[0] + WINDOW * MIN_DEVIATION**2
        rows.append(
            sum(weight * np.interp(n * periods, lags, autocorrelation) for n, weight in MULTIPLES)
        )
    return np.array(rows) / sum(weight for _, weight in MULTIPLES)


def _track(rises: np.ndarray, periods: np.ndarray) -> np.ndarray:
    """Return the chain of indices that gathers the most onsets while it keeps to the period at each."""
    totals = rises.copy()
    before = np.full(len(rises), -1)
    # No beat follows another within the shortest step, so that many indices are settled at once.
    shortest = int(0.7 * periods.min())
    steps = np.arange(shortest, int(1.4 * periods.max()))
    for start in range(0, len(rises), shortest):
        at = np.arange(start, min(start + shortest, len(rises)))
        earlier = at[:, None] - steps
        scores = np.where(earlier < 0, 0, totals[earlier.clip(0)])
        scores -= TIGHTNESS * np.log(steps / periods[at, None]) ** 2
        totals[at] += scores.max(1)
        before[at] = at - steps[scores.argmax(1)]
    last = max(0, len(rises) - round(periods[-1]))
    beats = [last + int(totals[last:].argmax())]
    while before[beats[-1]] >= 0:
        beats.append(int(before[beats[-1]]))
    return np.array(beats[::-1])
