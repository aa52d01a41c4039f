"""Measure how long one sound takes to turn into the next: at once, or by a crossfade.

The edit takes as long to change, for example from a meadow to a sea. Times are counted in *steps* of 50 ms.
A crossfade between uneven sounds is often taken for a cut.
"""

from itertools import combinations

import numpy as np

from soundini.media.sound import Sound, fit_sound, resample
from soundini.sound.hearing.spectra import RATE, band_magnitudes
from soundini.sound.hearing.windows import STEP, pooled_spectra
from soundini.sound.track.timeline import Span

QUICKEST = 0.25
"""Seconds that the edit takes to change after a hard cut in the sound."""
_CONTEXT_SECONDS = 3.0
"""Length of the sound on either side of a border that is compared."""
_GRID_STEPS = 4
"""Grid spacing of the candidate starts and ends of a crossfade."""
_MIN_FADE_STEPS = 12
_MIN_UNMIXED_STEPS = 6
"""Minimum length for which each of the two sounds must be heard alone."""
_MAX_ERROR_RATIO = 0.99
"""A crossfade is accepted if its fitting error is below this fraction of the best hard cut's error."""
_CUT_SHARE = 0.5
"""A jump by this fraction of the total change means a hard cut. Otherwise an ebbing wave would pass for a crossfade."""


def time_change(sound: Sound, begin: float, border: float, end: float) -> Span:
    """Return the start and the end, in seconds, of the transition between two passages of a sound.

    The spectra around ``border`` are fitted as a mixture of two steady spectra, trying cuts and crossfades of all lengths.
    """
    begin, end = max(begin, border - _CONTEXT_SECONDS), min(end, border + _CONTEXT_SECONDS)
    count, at = int((end - begin) / STEP), round((border - begin) / STEP)
    places = combinations(range(_MIN_UNMIXED_STEPS, count - _MIN_UNMIXED_STEPS + 1, _GRID_STEPS), 2)
    fades = [(a, b) for a, b in places if a <= at <= b and b - a >= _MIN_FADE_STEPS]
    if not fades:
        return border, border + QUICKEST
    around = resample(fit_sound(sound, end - begin, offset_s=-begin).mono(), RATE)
    power = pooled_spectra(band_magnitudes(around.samples[0]))
    levels = np.log(power + 1e-6 * power.max() + 1e-20)
    error, first, stop = min((_crossfade_error(levels, *each), *each) for each in fades)
    cut_error = min(_crossfade_error(levels, n, n + 1) for n in range(1, len(levels) - 1))
    if _steepest(levels, at) > _CUT_SHARE or error >= _MAX_ERROR_RATIO * cut_error:
        return border, border + QUICKEST
    return begin + first * STEP, begin + stop * STEP


def _steepest(levels: np.ndarray, border: int) -> float:
    """Return the largest change within two steps near a border, as a fraction of the difference between the two passages."""
    change = levels[border:].mean(0) - levels[:border].mean(0)
    near = (
        levels[border - _MIN_UNMIXED_STEPS : border + _MIN_UNMIXED_STEPS]
        @ change
        / (change @ change + 1e-9)
    )
    return float((near[2:] - near[:-2]).max())


def _crossfade_error(levels: np.ndarray, first: int, stop: int) -> float:
    """Return the mean square error of modelling log spectra as a linear crossfade from step ``first`` to ``stop``."""
    new = np.interp(np.arange(len(levels)) + 0.5, (first, stop), (0, 1))[:, None]
    before, after = np.exp(levels[:first].mean(0)), np.exp(levels[stop:].mean(0))
    return float(np.square(levels - np.log((1 - new) ** 2 * before + new**2 * after)).mean())
