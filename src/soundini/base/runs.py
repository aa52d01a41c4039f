"""Find runs of consecutive true values in an array, such as the moments of a sound in which somebody talks."""

import numpy as np


def runs(flags: np.ndarray) -> list[list[int]]:
    """Return ``[start, stop]`` for each run of true flags, where ``stop`` is exclusive."""
    return np.flatnonzero(np.diff(flags, prepend=False, append=False)).reshape(-1, 2).tolist()


def gap_fill_indices(is_kept: np.ndarray) -> np.ndarray:
    """Return indices that fill the gaps in a sequence: a kept item maps to itself, and a dropped item to a kept one.

    Each run of dropped items is filled with the kept items just before it. A run at the start uses the kept items after it.
    """
    kept, indices = np.flatnonzero(is_kept), np.arange(len(is_kept))
    for begin, end in runs(~is_kept):
        first = max(0, np.searchsorted(kept, begin) - (end - begin))
        indices[begin:end] = np.resize(kept[first:][: end - begin], end - begin)
    return indices
