"""Tell a faint ambience, such as crickets or a brook, from the hiss and hum of a recorder.

The classifier's probabilities decide. Recorder noise is skipped as silence, whereas an ambience is shown.
"""

import numpy as np

from soundini.sound.hearing.table import Kinds

AMBIENCES = ("night", "birds", "Frog", "fire", "rain", "river", "sea")
"""Kinds of sound that the classifier never reports for recorder noise, which it takes for wind, a fan or white noise."""
AMBIENCE_MARGIN_DB = 20.0
"""Decibels by which the noise threshold is lowered for an ambience."""
_MIN_PROBABILITY = 0.6


def is_ambience(shares: np.ndarray, kinds: Kinds) -> bool:
    """Return whether the probabilities of the classes clearly name one of :data:`AMBIENCES`."""
    return kinds.likeliest(shares) in AMBIENCES and bool(
        kinds.totals(shares).max() >= _MIN_PROBABILITY
    )
