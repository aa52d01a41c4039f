"""Measure how long one sound takes to turn into another."""

from itertools import combinations

import numpy as np

from soundini.media.sound import Sound, fit_sound, resample
from soundini.sound.hearing.spectra import RATE, band_magnitudes
from soundini.sound.hearing.windows import STEP, pooled_spectra
from soundini.sound.track.timeline import Span

QUICKEST = 0.25
"""Seconds that a picture takes to arrive after a hard cut."""
_REACH = 3.0
"""Seconds on either side of a border that are compared."""
_GRID, _SHORTEST, _PURE = 4, 12, 6
"""Steps between the crossfades that are tried, in the shortest of them, and that each sound is heard alone at least."""
_BETTER = 0.99
"""Share of the error of the best cut below which a crossfade is believed."""
_JUMP = 0.5
"""Share of the whole change that a cut makes at once. A wave that ebbs before it would pass for a crossfade."""


def time_change(sound: Sound, begin: float, border: float, end: float) -> Span:
    """Return the seconds between which one passage of a sound gives way to the next.

    The spectrum around their border is fitted as a mixture of two steady ones, by cuts and by crossfades of all lengths.
    """
    begin, end = max(begin, border - _REACH), min(end, border + _REACH)
    count, at = int((end - begin) / STEP), round((border - begin) / STEP)
    places = combinations(range(_PURE, count - _PURE + 1, _GRID), 2)
    fades = [(a, b) for a, b in places if a <= at <= b and b - a >= _SHORTEST]
    if not fades:
        return border, border + QUICKEST
    around = resample(fit_sound(sound, end - begin, offset_s=-begin).mono(), RATE)
    power = pooled_spectra(band_magnitudes(around.samples[0]))
    levels = np.log(power + 1e-6 * power.max() + 1e-20)
    error, first, stop = min((_misfit(levels, *each), *each) for each in fades)
    if _steepest(levels, at) > _JUMP or error >= _BETTER * min(
        _misfit(levels, n, n + 1) for n in range(1, len(levels) - 1)
    ):
        return border, border + QUICKEST
    return begin + first * STEP, begin + stop * STEP


def _steepest(levels: np.ndarray, border: int) -> float:
    """Return the largest share of the difference between two passages that lies within two steps near their border."""
    whole = levels[border:].mean(0) - levels[:border].mean(0)
    near = levels[border - _PURE : border + _PURE] @ whole / (whole @ whole + 1e-9)
    return float((near[2:] - near[:-2]).max())


def _misfit(levels: np.ndarray, first: int, stop: int) -> float:
    """Return the mean square error of log spectra as a linear crossfade over some steps."""
    new = np.interp(np.arange(len(levels)) + 0.5, (first, stop), (0, 1))[:, None]
    before, after = np.exp(levels[:first].mean(0)), np.exp(levels[stop:].mean(0))
    return float(np.square(levels - np.log((1 - new) ** 2 * before + new**2 * after)).mean())
