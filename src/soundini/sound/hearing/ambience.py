"""Tell a faint ambience from the noise of a recorder."""

import numpy as np

from soundini.sound.hearing.table import Kinds

AMBIENCES = ("night", "birds", "Frog", "fire", "rain", "river", "sea")
"""Kinds that hiss and hum are not taken for. The ear hears those as wind, a fan or white noise."""
FAINTER = 20.0
"""Decibels by which an ambience may lie below the level at which any other sound counts as noise."""
_SURE = 0.6


def is_ambience(shares: np.ndarray, kinds: Kinds) -> bool:
    """Return whether the shares of the classes clearly name one of :data:`AMBIENCES`."""
    return kinds.likeliest(shares) in AMBIENCES and bool(kinds.totals(shares).max() >= _SURE)
