"""Classify a sound that goes on while somebody talks, from the pauses between the words.

The voice is removed from the spectrogram, whose time steps are called *columns*. The rest is used only where it is more than
the noise of a room. A *share* is a class probability, and a neper is the natural logarithm of a ratio of amplitudes.
"""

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

_BLOCK_COLUMNS, _CONTEXT_COLUMNS = 600, 200
"""Columns that are filled at once, and those on either side from which they may be filled too."""
_COVERED_NEPERS = 0.4
"""Amount by which a voice raises a cell that it covers."""
_PAUSE_NEPERS = 0.1
"""Most that a voice raises the mean of a column between words."""
_MIN_PAUSE_FRACTION = 0.15
_GRAIN_SIZE = (11, 21)
"""Bands and columns within which a spectrogram varies by its grain."""
_ROOM_POWER, _FAINT_POWER = 10 ** (-24 / 10), 10 ** (-6 / 10)
"""Power without the voice, as a fraction of that with it, below which only a room remains, and below which that may be so."""
_FAINT_NATURE_SHARE, _NATURE_SHARE = 0.7, 0.2
"""Share of fire, water and weather from which a faint sound beneath a voice counts, and from which a louder one does."""
_COMPARED_WINDOWS = round(3 / HOP) + 1
_BREATH_WINDOWS = round(1.5 / HOP) + 1
"""Length of the longest pause within a talk."""
_BESIDE_STEPS = round(1.5 / STEP)
"""Length of the sound on either side of a talk that is compared with the sound beneath the talk."""
_SAME_COSINE = 0.5


def without_words(columns: np.ndarray, is_spoken: np.ndarray) -> np.ndarray:
    """Replace the cells of a spectrogram that a voice covers by those of a pause nearby."""
    filled = columns.copy()
    for begin, end in runs(is_spoken):
        for first in range(begin, end, _BLOCK_COLUMNS):
            block, before = (
                filled[first : min(end, first + _BLOCK_COLUMNS)],
                min(first, _CONTEXT_COLUMNS),
            )
            around = columns[first - before : first + len(block) + _CONTEXT_COLUMNS].astype(
                np.float32
            )
            block[:] = _without_voice(around)[before:][: len(block)]
    return filled


def _without_voice(columns: np.ndarray) -> np.ndarray:
    """Turn a voice down. That leaves the covered cells smooth, so they take the grain of the pauses before them."""
    excess = voice_excess(columns)
    levels, loudness = np.log(columns + 1e-5 * columns.max() + 1e-12) - excess, excess.mean(1)
    is_pause = loudness <= max(_PAUSE_NEPERS, np.quantile(loudness, _MIN_PAUSE_FRACTION))
    smooth, is_covered = cv2.blur(levels, _GRAIN_SIZE), cv2.blur(excess, (5, 3)) > _COVERED_NEPERS
    return np.exp(np.where(is_covered, smooth + (levels - smooth)[donors(is_pause)], levels))


def goes_on_under_talk(mixed: Windows, beneath: Windows, speaks: np.ndarray) -> np.ndarray:
    """Mark the windows with words in which there is more beneath them than the noise of a room.

    Args:
        mixed: the sound as it is.
        beneath: the same :func:`without_words`.
    """
    whole, left = _powers(mixed), _powers(beneath)
    is_audible = left > _ROOM_POWER * cv2.blur(whole[None], (_COMPARED_WINDOWS, 1))[0]
    is_audible = cv2.medianBlur(is_audible[None].astype(np.uint8), _COMPARED_WINDOWS)[0]
    breath = np.ones((1, _BREATH_WINDOWS), np.uint8)
    is_talk = cv2.morphologyEx(speaks[None].astype(np.uint8), cv2.MORPH_CLOSE, breath)[0]
    goes_on = np.zeros(len(speaks), bool)
    for begin, end in runs(is_talk & is_audible > 0):
        first, stop = (mixed.times[[begin, end - 1]] + (-WINDOW / 2, WINDOW / 2)) / STEP
        under = named_by_course(beneath, beneath.span(round(first), int(stop)))
        is_faint = left[begin:end].sum() < _FAINT_POWER * whole[begin:end].sum()
        is_nature = under.shares @ np.isin(_kinds().of_class, NATURE) >= (
            _FAINT_NATURE_SHARE if is_faint else _NATURE_SHARE
        )
        goes_on[begin:end] = is_nature or _is_heard_beside(mixed, under)
    return goes_on & speaks


def with_both_guesses(mixed: Windows, beneath: Windows) -> Windows:
    """Blend the scores of the mix into those without the voice.

    Removing words blurs a sound, so the fainter the voice, the more the mix counts.
    """
    weights = (beneath.power / (mixed.power + 1e-20)).clip(max=0.5)[:, None]
    weights = weights * np.not_equal(_kinds().of_class, NO_EFFECT)
    return replace(beneath, scores=beneath.scores + weights * (mixed.scores - beneath.scores))


def _powers(windows: Windows) -> np.ndarray:
    """Return the power of each window. Unlike :attr:`Windows.power`, this does not underrate the bass."""
    steps = cv2.blur(windows.spectra.sum(1)[None], (round(WINDOW / STEP), 1))[0]
    return steps[(windows.times / STEP).astype(int)]


def _is_heard_beside(mixed: Windows, under: Span) -> bool:
    """Return whether the sound beneath a talk is also heard on its own. A singer is a part of the music."""
    sides = (under.first - _BESIDE_STEPS, under.first), (under.stop, under.stop + _BESIDE_STEPS)
    spans = (
        mixed.span(first, stop)
        for first, stop in sides
        if first >= 0 and stop <= len(mixed.spectra)
    )
    return any(
        _kinds().likeliest(each.shares) not in (NO_EFFECT, "music")
        and each.features @ under.features > _SAME_COSINE
        for each in spans
    )


@cache
def _kinds() -> Kinds:
    return Kinds.of(read_table())
