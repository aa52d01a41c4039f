"""Cut a sequence of class probabilities into segments by Viterbi, and smooth or interpolate such sequences."""

import numpy as np
from numpy.lib.stride_tricks import sliding_window_view


def best_path(gains: np.ndarray, costs: np.ndarray) -> np.ndarray:
    """Return the states with the largest total gain (Viterbi).

    Shape:
        ``gains``: ``[steps, states]``; ``costs``: ``[to, from]``; returns ``[steps]``.
    """
    total = gains[0]
    sources = np.zeros(gains.shape, np.int16)
    for step in range(1, len(gains)):
        scores = total - costs
        sources[step] = scores.argmax(1)
        total = scores.max(1) + gains[step]
    path = [int(total.argmax())]
    for source in sources[:0:-1]:
        path.append(int(source[path[-1]]))
    return np.array(path[::-1])


def segment_steps(log_shares: np.ndarray, penalty: float) -> list[int]:
    """Cut a sound where its class changes.

    Args:
        log_shares: log probability of each class in a short window around each step. A constant may be added to each step.
        penalty: cost of a change, as a log probability.

    Shape:
        ``log_shares``: ``[steps, classes]``; returns the first step of each segment, beginning with 0.
    """
    path = best_path(log_shares, penalty * (1 - np.eye(log_shares.shape[1])))
    return [0, *(np.flatnonzero(np.diff(path)) + 1).tolist()]


def sharpen(features: np.ndarray, segments: list[int], reach: int) -> list[int]:
    """Move borders between segments to where the features change.

    A border minimises the variance of the features on its two sides. The borders from :func:`segment_steps` are less exact,
    because its windows blur a change.

    Args:
        reach: maximum distance in steps by which a border moves. Twice as many steps on either side are compared.

    Shape:
        ``features``: ``[D, steps]``.
    """
    moved = [0]
    for number, border in enumerate(segments[1:], 1):
        end = segments[number + 1] if number + 1 < len(segments) else features.shape[1]
        low = max(moved[-1], border - 2 * reach)
        high = min(end, border + 2 * reach)
        part = features[:, low:high]
        part = part / part.std(1, keepdims=True).clip(min=1e-6)
        candidates = range(max(low + 1, border - reach), min(high, border + reach + 1))
        costs = {
            at: _sum_of_squares(part[:, : at - low]) + _sum_of_squares(part[:, at - low :])
            for at in candidates
        }
        moved.append(min(costs, key=costs.__getitem__, default=border))
    return moved


def _sum_of_squares(rows: np.ndarray) -> float:
    """Sum the squared deviations from the mean of each row."""
    return float(np.square(rows - rows.mean(1, keepdims=True)).sum())


def smooth(shares: np.ndarray, length: int) -> np.ndarray:
    """Smooth class probabilities ``[steps, classes]`` with a moving average.

    ``length`` is odd. The first and the last step are repeated.
    """
    half = length // 2
    padded = np.pad(shares, ((half, half), (0, 0)), mode="edge")
    return sliding_window_view(padded, length, axis=0).mean(-1)


def hann_sums(rows: np.ndarray, reach: int) -> np.ndarray:
    """Compute a Hann-weighted moving sum over ``reach`` rows on either side of each row."""
    padded = np.pad(rows, ((reach, reach), (0, 0)))
    return sliding_window_view(padded, 2 * reach + 1, axis=0) @ np.hanning(2 * reach + 3)[1:-1]


def interpolated(times: np.ndarray, known: np.ndarray, rows: np.ndarray) -> np.ndarray:
    """Interpolate linearly between rows at the ``known`` times. Times outside their range get the first or the last row."""
    at = np.interp(times, known, np.arange(len(rows)))
    below, above = rows[at.astype(int)], rows[np.ceil(at).astype(int)]
    return below + (at % 1)[:, None] * (above - below)
