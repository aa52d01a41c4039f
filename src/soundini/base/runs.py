"""Find runs of consecutive true values in an array, such as the moments of a sound in which somebody talks."""

import numpy as np


def runs(flags: np.ndarray) -> list[list[int]]:
    """Return the first index of each run of true flags, and one past its last."""
    return np.flatnonzero(np.diff(flags, prepend=False, append=False)).reshape(-1, 2).tolist()


def donors(is_kept: np.ndarray) -> np.ndarray:
    """Return for each item the index of the item that takes its place. A kept item takes its own place.

    Each run of dropped items is replaced with the kept items just before it, or at the start with those after it.
    """
    kept, indices = np.flatnonzero(is_kept), np.arange(len(is_kept))
    for begin, end in runs(~is_kept):
        first = max(0, np.searchsorted(kept, begin) - (end - begin))
        indices[begin:end] = np.resize(kept[first:][: end - begin], end - begin)
    return indices
