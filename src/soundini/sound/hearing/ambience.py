"""Tell a faint ambience, such as crickets or a brook, from the hiss and hum of a recorder.

The classifier's probabilities decide. Recorder noise is skipped as silence, whereas an ambience is shown.
"""

import numpy as np

from soundini.sound.hearing.table import Kinds

AMBIENCES = ("night", "birds", "Frog", "fire", "rain", "river", "sea")
"""Kinds of sound that recorder noise is not mistaken for. The classifier hears such noise as wind, a fan or white noise."""
FAINTER = 20.0
"""Decibels by which an ambience may lie below the level at which any other sound counts as noise."""
_MIN_PROBABILITY = 0.6


def is_ambience(shares: np.ndarray, kinds: Kinds) -> bool:
    """Return whether the probabilities of the classes clearly name one of :data:`AMBIENCES`."""
    return kinds.likeliest(shares) in AMBIENCES and bool(
        kinds.totals(shares).max() >= _MIN_PROBABILITY
    )
