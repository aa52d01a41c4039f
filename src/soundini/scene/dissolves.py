"""Find the frames in which one shot dissolves into the next."""

from collections.abc import Iterator, Sequence

import cv2
import numpy as np

from soundini.scene.picture import BAR_NOISE, BLACK, BLANK, OVERLAY

_APART = (4, 6, 9, 13, 19, 27, 38, 54, 80)
"""Frames between two pictures that are tried as the ends of a dissolve."""
_RELATED = 0.3
"""Correlation of the detail of two pictures above which they show one scene, as when the light or the focus changes."""
_UNEXPLAINED = 0.45
"""Most that a frame differs from the mixture of two pictures, as a share of their difference. In a pan it is 0.87."""
_HALFWAY = 0.2
"""Distance from an even mixture within which some frame of a dissolve lies. A cut has none."""
_DIP = 0.8
"""Most detail in an even mixture, as a share of the geometric mean of its ends. A change of light alone gives at least 1."""
_OFF = 0.3
"""Most that the detail of a frame differs from that of such a mixture, as the logarithm of their ratio."""


def find_dissolves(light: np.ndarray) -> list[range]:
    """Return the runs of frames that mix two shots, in order.

    Such a frame is a weighted mean of two pictures that have nothing in common. That halves its detail, however they move.

    Args:
        light: a thumbnail of each frame, ``uint8 [T, h, w]``.
    """
    pictures = light.astype(np.float32)
    detail = np.array([x - cv2.blur(x, (5, 5)) for x in pictures]).reshape(len(light), -1)
    pictures = pictures.reshape(len(light), -1)
    is_blank = _are_blank(pictures)
    found: list[range] = []
    for _, first, last in sorted(_candidates(pictures, detail, is_blank)):
        if all(last < each.start or each.stop <= first for each in found):
            found.append(range(first, last + 1))
    mixed = (_mixed_frames(pictures, ends) for ends in sorted(found, key=min))
    runs: list[range] = []
    for run in mixed:
        is_fade = is_blank[max(0, run.start - 2) : run.stop + 2].any()
        if len(run) > 1 and not is_fade and (not runs or runs[-1].stop < run.start):
            runs.append(run)
    return runs


def dissolved_shares(dissolves: Sequence[range], count: int) -> np.ndarray:
    """Return the share of the next shot in each frame: 0 outside of dissolves, and a half where that shot begins."""
    shares = np.zeros(count, np.float32)
    for run in dissolves:
        shares[run.start : run.stop] = np.arange(1, len(run) + 1) / (len(run) + 1)
    return shares


def _are_blank(pictures: np.ndarray) -> np.ndarray:
    """Return which pictures are even, or black or white but for a logo or a caption. To mix with one is a fade."""
    levels = np.median(pictures, 1)
    marked = (np.abs(pictures - levels[:, None]) > BAR_NOISE).mean(1)
    is_veil = (np.minimum(levels, 255 - levels) <= BLACK) & (marked <= OVERLAY)
    return is_veil | (pictures.std(1) < BLANK)


def _candidates(
    pictures: np.ndarray, detail: np.ndarray, is_blank: np.ndarray
) -> Iterator[tuple[float, int, int]]:
    """Yield pairs of frames between which there is a dissolve, each after the depth of the dip of its detail."""
    energy = np.square(detail).mean(1) + 1e-6
    for apart in _APART:
        before, after, middle = energy[:-apart], energy[apart:], energy[apart // 2 :]
        usual = np.sqrt(before * after)
        dips = middle[: len(before)] / usual
        shared = np.einsum("tn,tn->t", detail[:-apart], detail[apart:]) / detail.shape[1]
        is_likely = (dips < _DIP) & (shared < _RELATED * usual)
        for first in np.flatnonzero(is_likely).tolist():
            between = pictures[first : first + apart + 1]
            shares, unexplained = _as_mixtures(between)
            is_mixed = abs(shares[apart // 2] - 0.5) < _HALFWAY and unexplained.max() < _UNEXPLAINED
            expected = np.square(1 - shares) * before[first] + np.square(shares) * after[first]
            off = float(np.abs(np.log(energy[first : first + apart + 1] / expected)).max())
            if is_mixed and off < _OFF and not is_blank[first : first + apart + 1].any():
                yield float(dips[first] + unexplained.max()), first, first + apart


def _as_mixtures(pictures: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
    """Return the share of the last of some pictures in each, and what such a mixture with the first leaves unexplained."""
    centred = pictures - pictures.mean(1, keepdims=True)
    moved, whole = centred - centred[0], centred[-1] - centred[0]
    length = np.linalg.norm(whole) + 1e-6
    shares = moved @ whole / length**2
    return shares, np.linalg.norm(moved - shares[:, None] * whole, axis=1) / length


def _mixed_frames(pictures: np.ndarray, around: range) -> range:
    """Return the frames of a dissolve, given two that lie about at its ends."""
    first, stop = max(0, around.start - len(around) // 2), around.stop + len(around) // 2
    whole = pictures[around[-1]] - pictures[around[0]]
    speed = np.diff(pictures[first:stop], axis=0) @ whole
    middle = (around[0] + around[-1]) // 2 - first
    inner = speed[middle - len(around) // 6 - 1 : middle + len(around) // 6 + 1]
    is_slow = speed < 0.5 * inner.mean()
    begin = next(
        (n + 1 for n in range(middle - 1, -1, -1) if is_slow[max(0, n - 1) : n + 1].all()), 0
    )
    end = next((n for n in range(middle, len(speed)) if is_slow[n : n + 2].all()), len(speed))
    return range(first + begin + 1, first + end)
