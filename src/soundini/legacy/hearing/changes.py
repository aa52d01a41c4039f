"""Find the moments at which a sound suddenly becomes another."""

import numpy as np
from numpy.lib.stride_tricks import sliding_window_view

from soundini.hearing.mel import MelConfig, mel_spectrogram

_MEL = MelConfig(n_fft=4096, hop_length=2205, n_mels=24)
_SIDE = 16
"""Columns on each side of a moment that are compared: 0.8 s. Two changes are at least that far apart."""
_USUAL = (0.15, 0.85)
"""Quantiles between which the usual levels of a band lie."""
_GAP = 2.5
"""Decibels between the usual levels before and after a change, as a root mean square over the bands."""
_SUDDEN = 0.6
"""Share of a change that happens within a fifth of a second. A wave swells more slowly."""
_FLOOR = 1e-7
_PAUSE = 0.01
"""Shares of the highest power below which bands are alike, and of the power before it below which a part is a pause."""


def find_changes(waveform: np.ndarray) -> list[int]:
    """Return the first sample of each part of a sound at 44.1 kHz, and its length.

    A swell, a decay or a rhythm stays whole, and a pause belongs to the sound before it.
    """
    power = mel_spectrogram(waveform, _MEL)
    if power.shape[1] < 2 * _SIDE:
        return [0, len(waveform)]
    levels = 10 * np.log10(power + _FLOOR * power.max() + 1e-20)
    low, high = np.quantile(sliding_window_view(levels, _SIDE, 1), _USUAL, 2)
    gaps = np.maximum(low[:, _SIDE:] - high[:, :-_SIDE], low[:, :-_SIDE] - high[:, _SIDE:])
    scores = np.sqrt(np.square(gaps.clip(0)).mean(0))
    steps = np.square(levels[:, 2:] - levels[:, :-2]).sum(0)
    firsts = []
    while scores[best := int(scores.argmax())] > _GAP:
        scores[max(0, best - _SIDE) : best + _SIDE] = 0
        near = best + _SIDE + np.arange(-3, 4)
        column = int(near[steps[near - 1].argmax()])
        before, after = np.s_[:, best:column], np.s_[:, column + 1 : column + _SIDE]
        is_pause = power[after].mean() < _PAUSE * power[before].mean()
        if not is_pause and _is_sudden(levels[before], levels[after]):
            firsts.append(column * _MEL.hop_length)
    return [0, *sorted(firsts), len(waveform)]


def _is_sudden(before: np.ndarray, after: np.ndarray) -> bool:
    whole, step = after.mean(1) - before.mean(1), after[:, :3].mean(1) - before[:, -3:].mean(1)
    return step @ whole > _SUDDEN * whole @ whole
