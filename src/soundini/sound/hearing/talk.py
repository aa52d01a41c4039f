"""Classify a sound that goes on while somebody talks, from the pauses between the words.

The voice is removed from the spectrogram, whose time steps are called *columns*. The residual is used only where it is more
than room noise. A *share* is a class probability, and a neper is the natural logarithm of a ratio of amplitudes.
"""

from dataclasses import replace
from functools import cache

import cv2
import numpy as np

from soundini.base.runs import gap_fill_indices, runs
from soundini.sound.hearing.course import NATURE, course_weighted
from soundini.sound.hearing.listener import NO_EFFECT
from soundini.sound.hearing.table import Kinds, read_table
from soundini.sound.hearing.voices import voice_excess
from soundini.sound.hearing.windows import HOP, STEP, WINDOW, Span, Windows

_BLOCK_COLUMNS, _CONTEXT_COLUMNS = 600, 200
"""Columns processed per block, and columns of context on either side in which pauses are searched too."""
_COVERED_NEPERS = 0.4
"""Minimum level that a voice must add to a spectrogram cell for the cell to be replaced."""
_PAUSE_NEPERS = 0.1
"""Maximum mean level that a voice adds to a column that is treated as a pause."""
_MIN_PAUSE_FRACTION = 0.15
_GRAIN_SIZE = (11, 21)
"""Blur size, in bands and columns, that separates a spectrogram's fine texture (grain) from its smooth part."""
_ROOM_POWER, _FAINT_POWER = 10 ** (-24 / 10), 10 ** (-6 / 10)
"""Thresholds on the residual, as a fraction of the mix's power: below the first it is room noise, below the second faint."""
_FAINT_NATURE_SHARE, _NATURE_SHARE = 0.7, 0.2
"""Minimum probability of fire, water and weather for a residual to be used: if it is faint, and otherwise."""
_COMPARED_WINDOWS = round(3 / HOP) + 1
_BREATH_WINDOWS = round(1.5 / HOP) + 1
"""Maximum length of a pause within one stretch of speech."""
_BESIDE_STEPS = round(1.5 / STEP)
"""Length of the sound before and after the speech that is compared with the residual."""
_SAME_COSINE = 0.5


def without_words(columns: np.ndarray, is_spoken: np.ndarray) -> np.ndarray:
    """Replace the spectrogram cells that a voice dominates with cells from a nearby pause."""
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
    """Attenuate a voice. That leaves the affected cells too smooth, so they get the fine texture of the preceding pauses."""
    excess = voice_excess(columns)
    levels, loudness = np.log(columns + 1e-5 * columns.max() + 1e-12) - excess, excess.mean(1)
    is_pause = loudness <= max(_PAUSE_NEPERS, np.quantile(loudness, _MIN_PAUSE_FRACTION))
    smooth, is_covered = cv2.blur(levels, _GRAIN_SIZE), cv2.blur(excess, (5, 3)) > _COVERED_NEPERS
    return np.exp(
        np.where(is_covered, smooth + (levels - smooth)[gap_fill_indices(is_pause)], levels)
    )


def has_sound_under_speech(mixed: Windows, beneath: Windows, speaks: np.ndarray) -> np.ndarray:
    """Mark the windows with speech in which the residual is more than room noise.

    Args:
        mixed: the original sound.
        beneath: the residual, from :func:`without_words`.
    """
    total, residual = _powers(mixed), _powers(beneath)
    is_audible = residual > _ROOM_POWER * cv2.blur(total[None], (_COMPARED_WINDOWS, 1))[0]
    is_audible = cv2.medianBlur(is_audible[None].astype(np.uint8), _COMPARED_WINDOWS)[0]
    breath = np.ones((1, _BREATH_WINDOWS), np.uint8)
    is_talk = cv2.morphologyEx(speaks[None].astype(np.uint8), cv2.MORPH_CLOSE, breath)[0]
    goes_on = np.zeros(len(speaks), bool)
    for begin, end in runs(is_talk & is_audible > 0):
        first, stop = (mixed.times[[begin, end - 1]] + (-WINDOW / 2, WINDOW / 2)) / STEP
        under = course_weighted(beneath, beneath.span(round(first), int(stop)))
        is_faint = residual[begin:end].sum() < _FAINT_POWER * total[begin:end].sum()
        is_nature = under.shares @ np.isin(_kinds().of_class, NATURE) >= (
            _FAINT_NATURE_SHARE if is_faint else _NATURE_SHARE
        )
        goes_on[begin:end] = is_nature or _is_heard_beside(mixed, under)
    return goes_on & speaks


def blend_scores(mixed: Windows, beneath: Windows) -> Windows:
    """Blend the class scores of the original mix into the scores of the residual.

    Removing words blurs a sound, so the fainter the voice, the more weight the mix gets.
    """
    weights = (beneath.power / (mixed.power + 1e-20)).clip(max=0.5)[:, None]
    weights = weights * np.not_equal(_kinds().of_class, NO_EFFECT)
    return replace(beneath, scores=beneath.scores + weights * (mixed.scores - beneath.scores))


def _powers(windows: Windows) -> np.ndarray:
    """Return the power of each window. Unlike :attr:`Windows.power`, this does not underrate the bass."""
    steps = cv2.blur(windows.spectra.sum(1)[None], (round(WINDOW / STEP), 1))[0]
    return steps[(windows.times / STEP).astype(int)]


def _is_heard_beside(mixed: Windows, under: Span) -> bool:
    """Return whether the residual is also heard before or after the speech. Music is excluded, as a singer belongs to it."""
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
