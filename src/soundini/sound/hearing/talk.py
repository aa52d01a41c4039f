"""Hear a sound that goes on while somebody talks, by the moments between the words."""

from dataclasses import replace
from functools import cache

import cv2
import numpy as np

from soundini.base.runs import donors, runs
from soundini.sound.hearing.course import NATURE, named_by_course
from soundini.sound.hearing.listener import NO_EFFECT
from soundini.sound.hearing.table import Kinds, read_table
from soundini.sound.hearing.voices import voice_excess
from soundini.sound.hearing.windows import HOP, STEP, WINDOW, Span, Windows

_BLOCK, _CONTEXT = 600, 200
"""Columns that are filled at once, and those on either side from which they may be filled too."""
_COVERED, _FREE = 0.4, 0.1
"""Nepers by which a voice raises a cell that it covers, and at most the mean of a column between words."""
_LEAST_FREE = 0.15
"""Share of the columns that count as lying between words in any case."""
_SMOOTH = (11, 21)
"""Bands and columns within which a spectrogram varies by its grain."""
_FAINTEST, _FAINT = 10 ** (-24 / 10), 10 ** (-6 / 10)
"""Power beneath a voice, as a fraction of that with it, below which there is only a room, and below which there may be."""
_SURE, _POSSIBLE = 0.7, 0.2
"""Share of fire, water and weather from which a faint sound beneath a voice counts, and from which a louder one does."""
_AROUND, _BREATH = round(3 / HOP) + 1, round(1.5 / HOP) + 1
"""Windows over which a voice and the sound beneath it are compared, and those of the longest pause within a talk."""
_BESIDE, _ALIKE = round(1.5 / STEP), 0.5
"""Steps beside a talk that are compared with the sound beneath it, and the cosine from which they are the same sound."""


def without_words(columns: np.ndarray, is_spoken: np.ndarray) -> np.ndarray:
    """Replace the cells of a spectrogram that a voice covers by those of a pause nearby."""
    filled = columns.copy()
    for begin, end in runs(is_spoken):
        for first in range(begin, end, _BLOCK):
            own, before = filled[first : min(end, first + _BLOCK)], min(first, _CONTEXT)
            around = columns[first - before : first + len(own) + _CONTEXT].astype(np.float32)
            own[:] = _filled(around)[before:][: len(own)]
    return filled


def _filled(columns: np.ndarray) -> np.ndarray:
    """Turn a voice down. That leaves the covered cells smooth, so they take the grain of the pauses before them."""
    excess = voice_excess(columns)
    levels, loudness = np.log(columns + 1e-5 * columns.max() + 1e-12) - excess, excess.mean(1)
    is_free = loudness <= max(_FREE, np.quantile(loudness, _LEAST_FREE))
    smooth, is_covered = cv2.blur(levels, _SMOOTH), cv2.blur(excess, (5, 3)) > _COVERED
    return np.exp(np.where(is_covered, smooth + (levels - smooth)[donors(is_free)], levels))


def goes_on_under_talk(mixed: Windows, beneath: Windows, speaks: np.ndarray) -> np.ndarray:
    """Mark the windows with words in which there is more beneath them than the noise of a room.

    Args:
        mixed: the sound as it is.
        beneath: the same :func:`without_words`.
    """
    whole, left = _powers(mixed), _powers(beneath)
    is_audible = left > _FAINTEST * cv2.blur(whole[None], (_AROUND, 1))[0]
    is_audible = cv2.medianBlur(is_audible[None].astype(np.uint8), _AROUND)[0]
    breath = np.ones((1, _BREATH), np.uint8)
    is_talk = cv2.morphologyEx(speaks[None].astype(np.uint8), cv2.MORPH_CLOSE, breath)[0]
    goes_on = np.zeros(len(speaks), bool)
    for begin, end in runs(is_talk & is_audible > 0):
        first, stop = (mixed.times[[begin, end - 1]] + (-WINDOW / 2, WINDOW / 2)) / STEP
        under = named_by_course(beneath, beneath.span(round(first), int(stop)))
        is_faint = left[begin:end].sum() < _FAINT * whole[begin:end].sum()
        is_nature = under.shares @ np.isin(_kinds().of_class, NATURE) >= (
            _SURE if is_faint else _POSSIBLE
        )
        goes_on[begin:end] = is_nature or _is_heard_beside(mixed, under)
    return goes_on & speaks


def with_both_guesses(mixed: Windows, beneath: Windows) -> Windows:
    """Let what was heard with the words count as far as they are faint, because filling them blurs a sound a little."""
    weights = (beneath.power / (mixed.power + 1e-20)).clip(max=0.5)[:, None]
    weights = weights * np.not_equal(_kinds().of_class, NO_EFFECT)
    return replace(beneath, scores=beneath.scores + weights * (mixed.scores - beneath.scores))


def _powers(windows: Windows) -> np.ndarray:
    """Return the power of each window. Unlike :attr:`Windows.power`, it gives the bass its due."""
    steps = cv2.blur(windows.spectra.sum(1)[None], (round(WINDOW / STEP), 1))[0]
    return steps[(windows.times / STEP).astype(int)]


def _is_heard_beside(mixed: Windows, under: Span) -> bool:
    """Return whether the sound beneath a talk is also heard on its own. A singer is a part of the music."""
    sides = (under.first - _BESIDE, under.first), (under.stop, under.stop + _BESIDE)
    spans = (
        mixed.span(first, stop)
        for first, stop in sides
        if first >= 0 and stop <= len(mixed.spectra)
    )
    return any(
        _kinds().likeliest(each.shares) not in (NO_EFFECT, "music")
        and each.features @ under.features > _ALIKE
        for each in spans
    )


@cache
def _kinds() -> Kinds:
    return Kinds.of(read_table())
