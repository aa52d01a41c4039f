"""Decide whether the sound really changes at a proposed border between two passages.

The classifier's best guess can change although the sound stays the same. A logistic model weighs a few cues to tell these
apart.
"""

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
"""Weight of each of the :func:`cues_of_change`, as ``bench/hearing_borders.py`` fits them."""
_CHANGE_BIAS = 1.0
"""Bias on the log odds, because a missed change is worse than a false one."""
_IMPOSSIBLE_LOG_ODDS = -100.0
_MIN_PASSAGE_SECONDS = 0.6
_CUT_STEPS = round(0.2 / STEP)
"""Time steps on either side of a border that are compared to detect a hard cut."""
_COMPARED_STEPS = round(3 / STEP)
_MAX_FADE_SECONDS = 1.6
_MIN_FADE_COSINE = 0.35
"""Minimum cosine similarity between the features of a crossfade and the sum of its neighbours' features."""
_MAX_FADE_EXCESS_DB = 1.0
"""Maximum mean distance of a crossfade's spectrum from the range between its neighbours' spectra."""


def evidence_of_change(windows: Windows, kinds: Kinds, before: Span, after: Span) -> float:
    """Return the log odds that two neighbouring spans are different sounds."""
    cues = cues_of_change(windows, kinds, before, after)
    odds = _CHANGE_BIAS + sum(weight * cues[name] for name, weight in WEIGHTS.items())
    return odds if may_change(kinds, before, after) else odds + _IMPOSSIBLE_LOG_ODDS


def may_change(kinds: Kinds, before: Span, after: Span) -> bool:
    are_long = min(before.seconds, after.seconds) >= _MIN_PASSAGE_SECONDS
    return are_long and kinds.likeliest(before.shares) != kinds.likeliest(after.shares)


def cues_of_change(windows: Windows, kinds: Kinds, before: Span, after: Span) -> dict[str, float]:
    """Compute the inputs of the logistic model for two neighbouring spans.

    ``likeness`` compares their features, ``overlap`` their class probabilities and ``balance`` their lengths. ``jump`` is the
    change of spectral shape at the border, and ``unrest`` the variation within a span. ``pause`` is the level difference beyond
    10 dB, in units of 10 dB. It is 0 if the quieter span is a night ambience, such as crickets.
    """
    old, new = (
        windows.decibels[before.steps][-_COMPARED_STEPS:],
        windows.decibels[after.steps][:_COMPARED_STEPS],
    )
    lengths = np.minimum([before.seconds, after.seconds], 8)
    jump = new[:_CUT_STEPS].mean(0) - old[-_CUT_STEPS:].mean(0)
    louder = np.log10((10 ** (new / 10)).mean() / (10 ** (old / 10)).mean())
    kinds_before, kinds_after = kinds.totals(before.shares), kinds.totals(after.shares)
    quieter = (before if louder > 0 else after).shares
    is_night = kinds.likeliest(quieter) == "night" and is_ambience(quieter, kinds)
    return {
        "constant": 1.0,
        "likeness": float(before.features @ after.features),
        "overlap": np.sqrt(kinds_before * kinds_after).sum(),
        "balance": np.log(lengths.min() / lengths.max()),
        "jump": np.log1p(jump.std()),
        "unrest": np.log1p(max(old.std(0).mean(), new.std(0).mean())),
        "pause": 0 if is_night else max(0, abs(louder) - 1),
    }


def is_crossfade(windows: Windows, before: Span, middle: Span, after: Span) -> bool:
    """Return whether a short passage is a blend of its neighbours, both in its features and in every band."""
    both = before.features + after.features
    is_unlike = middle.features @ both < _MIN_FADE_COSINE * np.linalg.norm(both)
    if middle.seconds > _MAX_FADE_SECONDS or is_unlike:
        return False
    old, between, new = (np.median(windows.decibels[x.steps], 0) for x in (before, middle, after))
    return (
        np.abs(between - between.clip(np.minimum(old, new), np.maximum(old, new))).mean()
        < _MAX_FADE_EXCESS_DB
    )
