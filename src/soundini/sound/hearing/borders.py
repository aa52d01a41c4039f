"""Tell a change of sound from a change of guess."""

import numpy as np

from soundini.sound.hearing.ambience import is_ambience
from soundini.sound.hearing.table import Kinds
from soundini.sound.hearing.windows import STEP, Span, Windows

WEIGHTS = {
    "constant": 1.6,
    "likeness": -8.0,
    "overlap": -3.5,
    "balance": 1.2,
    "jump": 1.9,
    "unrest": -0.6,
    "pause": -3.7,
}
"""Of the :func:`cues_of_change`, as ``bench/hearing_borders.py`` fits them."""
_BENEFIT = 1.0
"""Log odds that are added, because a missed change is worse than a false one."""
_SHORTEST = 0.6
"""Seconds that a passage lasts at least."""
_NEAR, _FAR = round(0.2 / STEP), round(3 / STEP)
"""Steps on either side of a border in which a cut shows, and in which the spectra are compared."""
_FADE_SECONDS, _FADE_LIKENESS, _FADE_EXCESS = 1.6, 0.35, 1.0
"""The longest middle of a crossfade, its least cosine with its neighbours, and its mean decibels outside their range."""
_CERTAINLY_NOT = -100.0


def evidence_of_change(windows: Windows, kinds: Kinds, before: Span, after: Span) -> float:
    """Return the log odds that two neighbours are different sounds."""
    cues = cues_of_change(windows, kinds, before, after)
    odds = _BENEFIT + sum(weight * cues[name] for name, weight in WEIGHTS.items())
    return odds if may_change(kinds, before, after) else odds + _CERTAINLY_NOT


def may_change(kinds: Kinds, before: Span, after: Span) -> bool:
    are_long = min(before.seconds, after.seconds) >= _SHORTEST
    return are_long and kinds.likeliest(before.shares) != kinds.likeliest(after.shares)


def cues_of_change(windows: Windows, kinds: Kinds, before: Span, after: Span) -> dict[str, float]:
    """Measure how two neighbours differ.

    ``likeness`` compares their features, ``overlap`` their guesses and ``balance`` their lengths. ``jump`` is how the shape of
    the spectrum changes at the border, and ``unrest`` how it varies anyway. ``pause`` counts the bels by which one is quieter,
    beyond the first. Crickets are no pause, however quiet they are.
    """
    old, new = windows.decibels[before.steps][-_FAR:], windows.decibels[after.steps][:_FAR]
    lengths = np.minimum([before.seconds, after.seconds], 8)
    jump = new[:_NEAR].mean(0) - old[-_NEAR:].mean(0)
    louder = np.log10((10 ** (new / 10)).mean() / (10 ** (old / 10)).mean())
    one, two = kinds.totals(before.shares), kinds.totals(after.shares)
    quieter = (before if louder > 0 else after).shares
    is_night = kinds.likeliest(quieter) == "night" and is_ambience(quieter, kinds)
    return {
        "constant": 1.0,
        "likeness": float(before.features @ after.features),
        "overlap": np.sqrt(one * two).sum(),
        "balance": np.log(lengths.min() / lengths.max()),
        "jump": np.log1p(jump.std()),
        "unrest": np.log1p(max(old.std(0).mean(), new.std(0).mean())),
        "pause": 0 if is_night else max(0, abs(louder) - 1),
    }


def is_crossfade(windows: Windows, before: Span, middle: Span, after: Span) -> bool:
    """Return whether a short passage lies between its neighbours, both in its features and in every band."""
    both = before.features + after.features
    if middle.seconds > _FADE_SECONDS or middle.features @ both < _FADE_LIKENESS * np.linalg.norm(
        both
    ):
        return False
    old, own, new = (np.median(windows.decibels[x.steps], 0) for x in (before, middle, after))
    return np.abs(own - own.clip(np.minimum(old, new), np.maximum(old, new))).mean() < _FADE_EXCESS
