"""Find the beats of music: the tempo by autocorrelation of its onsets, then the beats by dynamic programming (Ellis 2007)."""

import numpy as np
from numpy.lib.stride_tricks import sliding_window_view

from soundini.sound.hearing.segments import best_path

RATE = 100
"""Values per second of an onset curve."""

TEMPOS = np.geomspace(60, 200, 174)
"""The candidate tempos, in beats per minute."""
USUAL_TEMPO = 118.0
TEMPO_SPREAD = 0.75  # standard deviation of the tempo prior, in octaves
WINDOW = 8 * RATE  # length of the window in which one tempo is measured
MULTIPLES = ((0.25, 0.25), (0.5, 0.5), (1, 1.0), (2, 1.0), (4, 1.0))  # (lag in beats, weight)
TEMPO_CHANGE = 6.0  # cost of a change by an octave
TEMPO_JUMP = 1.2  # maximum cost of any change
TIGHTNESS = 400.0  # penalty on the squared log ratio of a beat interval to the period
MIN_DEVIATION = 0.05  # noise floor of an onset curve's standard deviation


def find_beats(onsets: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
    """Return the indices of the beats in an onset curve, and how regular the curve is around each, from 0 to about 1.

    The beat grid continues through breaks, and through sound without a rhythm.
    """
    rises = onsets - moving_mean(onsets, RATE // 2)
    periodicity = _periodicity(moving_mean(rises, 3))
    tempo_prior = np.exp(-0.5 * (np.log2(TEMPOS / USUAL_TEMPO) / TEMPO_SPREAD) ** 2)
    octaves = np.abs(np.log2(TEMPOS[:, None] / TEMPOS))
    path = best_path(periodicity * tempo_prior, np.minimum(TEMPO_CHANGE * octaves, TEMPO_JUMP))
    seconds = np.minimum((np.arange(len(onsets)) + RATE // 2) // RATE, len(path) - 1)
    deviation = np.sqrt(moving_mean(rises**2, WINDOW))
    beats = _track(rises / (deviation + MIN_DEVIATION), 60 * RATE / TEMPOS[path][seconds])
    return beats, periodicity[np.arange(len(path)), path][seconds[beats]]


def moving_mean(values: np.ndarray, width: int) -> np.ndarray:
    """Compute a centred moving average. The window is truncated at the ends."""
    first = np.arange(len(values)) - width // 2
    return span_means(values, first, first + width)


def span_means(values: np.ndarray, starts: np.ndarray, stops: np.ndarray) -> np.ndarray:
    """Average ``values[start:stop]`` for each pair of bounds, clamped to the array. An empty range gives 0."""
    sums = np.concatenate([np.zeros_like(values[:1]), np.cumsum(values, 0, dtype=float)])
    starts, stops = (np.clip(ends, 0, len(values)).astype(int) for ends in (starts, stops))
    return ((sums[stops] - sums[starts]).T / np.maximum(stops - starts, 1)).T


def _periodicity(rises: np.ndarray) -> np.ndarray:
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
    """Return the beat indices that maximise the total onset strength while staying close to the local period."""
    totals = rises.copy()
    before = np.full(len(rises), -1)
    # Beats are at least `shortest` apart, so a block of that many indices can be solved at once.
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
