"""Find the stretches in which a condition holds."""

import numpy as np


def runs(flags: np.ndarray) -> list[list[int]]:
    """Return the first index of each run of true flags, and one past its last."""
    return np.flatnonzero(np.diff(flags, prepend=False, append=False)).reshape(-1, 2).tolist()
