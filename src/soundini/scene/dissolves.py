"""Find the frames in which one shot dissolves into the next.

Such a frame is a weighted mean of two unrelated images. That halves the energy of its fine detail, however the images move.
"""

from collections.abc import Iterator

import cv2
import numpy as np

from soundini.scene.postproduction import (
    BLACK_LEVEL,
    BLANK_DEVIATION,
    MAX_OVERLAY_AREA,
    NOISE_LEVELS,
)
from soundini.scene.wipes import Edge

_TRIED_LENGTHS = (4, 6, 9, 13, 19, 27, 38, 54, 80)
"""Candidate lengths of a dissolve, in frames."""
_MAX_END_CORRELATION = 0.3
"""Maximum correlation between the detail of the two end frames. Above it, they show one scene whose light or focus changes."""
_MAX_RESIDUAL = 0.45
"""Maximum difference of a frame from a mixture of the end frames, relative to their own difference. A pan gives 0.87."""
_MAX_MIDDLE_OFFSET = 0.2
"""Maximum deviation of the middle frame's mixing weight from 0.5. A hard cut deviates by 0.5."""
_MAX_MIDDLE_DETAIL = 0.8
"""Maximum detail of the middle frame, relative to the geometric mean of the end frames. A change of light gives at least 1."""
_MAX_DETAIL_ERROR = 0.3
"""Maximum absolute log ratio between a frame's detail and that of the expected mixture."""


def find_dissolves(thumbnails: np.ndarray) -> list[dict[int, Edge]]:
    """Return the edge in each frame of each dissolve, given the luminance of each frame: ``uint8 [T, h, w]``."""
    images = thumbnails.astype(np.float32)
    detail = np.array([x - cv2.blur(x, (5, 5)) for x in images]).reshape(len(thumbnails), -1)
    images = images.reshape(len(thumbnails), -1)
    is_blank = _are_blank(images)
    found: list[range] = []
    for _, first, last in sorted(_candidates(images, detail, is_blank)):
        if all(last < each.start or each.stop <= first for each in found):
            found.append(range(first, last + 1))
    mixed = (_mixed_frames(images, ends) for ends in sorted(found, key=min))
    runs: list[range] = []
    for run in mixed:
        is_fade = is_blank[max(0, run.start - 2) : run.stop + 2].any()
        if len(run) > 1 and not is_fade and (not runs or runs[-1].stop < run.start):
            runs.append(run)
    return [{n: Edge.everywhere((n + 1 - x.start) / (len(x) + 1)) for n in x} for x in runs]


def _are_blank(images: np.ndarray) -> np.ndarray:
    """Return which frames are flat, or black or white apart from a logo or a caption. Mixing with such a frame is a fade."""
    levels = np.median(images, 1)
    marked = (np.abs(images - levels[:, None]) > NOISE_LEVELS).mean(1)
    is_black_or_white = (np.minimum(levels, 255 - levels) <= BLACK_LEVEL) & (
        marked <= MAX_OVERLAY_AREA
    )
    return is_black_or_white | (images.std(1) < BLANK_DEVIATION)


def _candidates(
    images: np.ndarray, detail: np.ndarray, is_blank: np.ndarray
) -> Iterator[tuple[float, int, int]]:
    """Yield a score and the two end frames of each possible dissolve. A lower score is better."""
    energy = np.square(detail).mean(1) + 1e-6
    for length in _TRIED_LENGTHS:
        before, after, middle = energy[:-length], energy[length:], energy[length // 2 :]
        usual = np.sqrt(before * after)
        dips = middle[: len(before)] / usual
        shared = np.einsum("tn,tn->t", detail[:-length], detail[length:]) / detail.shape[1]
        is_likely = (dips < _MAX_MIDDLE_DETAIL) & (shared < _MAX_END_CORRELATION * usual)
        for first in np.flatnonzero(is_likely).tolist():
            span = slice(first, first + length + 1)
            shares, residuals = _as_mixtures(images[span])
            is_halfway = abs(shares[length // 2] - 0.5) < _MAX_MIDDLE_OFFSET
            expected = np.square(1 - shares) * before[first] + np.square(shares) * after[first]
            error = float(np.abs(np.log(energy[span] / expected)).max())
            is_mixture = residuals.max() < _MAX_RESIDUAL and error < _MAX_DETAIL_ERROR
            if is_halfway and is_mixture and not is_blank[span].any():
                yield float(dips[first] + residuals.max()), first, first + length


def _as_mixtures(images: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
    """Fit each frame as a mixture of the first and the last frame. Return the weights of the last frame, and the residuals."""
    centred = images - images.mean(1, keepdims=True)
    moved, total_change = centred - centred[0], centred[-1] - centred[0]
    length = np.linalg.norm(total_change) + 1e-6
    shares = moved @ total_change / length**2
    return shares, np.linalg.norm(moved - shares[:, None] * total_change, axis=1) / length


def _mixed_frames(images: np.ndarray, around: range) -> range:
    """Return the exact frames of a dissolve, given its rough extent."""
    first, stop = max(0, around.start - len(around) // 2), around.stop + len(around) // 2
    total_change = images[around[-1]] - images[around[0]]
    speed = np.diff(images[first:stop], axis=0) @ total_change
    middle = (around[0] + around[-1]) // 2 - first
    inner = speed[middle - len(around) // 6 - 1 : middle + len(around) // 6 + 1]
    is_slow = speed < 0.5 * inner.mean()
    earlier = reversed(range(middle))
    begin = next((n + 1 for n in earlier if is_slow[max(0, n - 1) : n + 1].all()), 0)
    end = next((n for n in range(middle, len(speed)) if is_slow[n : n + 2].all()), len(speed))
    return range(first + begin + 1, first + end)
