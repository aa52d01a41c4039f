"""Suppress flashes in drawn frames beyond the three per second that WCAG 2.3.1 allows.

Onsets and swings of the sound's strength are limited earlier, but an effect can also flicker by itself. A *reversal* is a turn
from brightening to darkening, or back, in a large area, and two reversals are one flash. The *change* of a frame is the edited
frame minus the source.
"""

from collections import deque
from dataclasses import replace

import cv2
import numpy as np

from soundini.base.pixels import grey, smoothstep
from soundini.kit.flashes import (
    FLASH_LUMINANCE_STEP,
    GRID_CELLS,
    MAX_FLASHES_PER_SECOND,
    Reversals,
    area_colors,
    luminance_of,
    srgb_to_linear,
)
from soundini.rendering.compositing.stream import Frame

SAMPLE_SIDE = 96  # frames are subsampled to a square with this side for measuring
REVERSAL_STEP = 0.92 * FLASH_LUMINANCE_STEP  # minimum step, with a margin for the subsampling
MAX_SOURCE_REVERSALS = 3  # per second; holding an area with more would leave ghosts
HOLD_WEIGHTS = (0.4, 0.7, 1.0, 1.0)  # weights of the previous frame's change, tried in turn
MOTION_RANGE = (15, 50)  # source difference in grey levels, from static to fully moving
GHOST_SIZE = 0.08  # size in frame heights of the detail that is not repeated in moving areas
_LINEAR = srgb_to_linear(np.arange(256, dtype=np.float32) / 255)


class _ReversalCounter:
    """Counts the reversals of the last second in each large area of successive images."""

    def __init__(self, first: np.ndarray) -> None:
        self._reversals = Reversals(_luminance(first), REVERSAL_STEP)
        self._recent: deque[tuple[float, np.ndarray]] = deque()

    def count(self, time: float) -> np.ndarray:
        while self._recent and self._recent[0][0] <= time - 1:
            self._recent.popleft()
        return np.sum([turns for _, turns in self._recent], 0)

    def would_reverse(self, image: np.ndarray) -> np.ndarray:
        return self._reversals.peek(_luminance(image)) != 0

    def add(self, image: np.ndarray, time: float) -> None:
        self._recent.append((time, self._reversals.add(_luminance(image))))


class FlashGuard:
    """Checks the frames of one sound's edit in order. Nearly all frames pass unchanged."""

    def __init__(self, first: Frame) -> None:
        self._previous = first
        self._source = _ReversalCounter(first.seen.picture)
        self._edited = _ReversalCounter(first.edited)

    def guarded(self, frame: Frame, time: float, allowed: np.ndarray) -> Frame:
        """Where a frame would begin a fourth flash within a second, repeat the change of the previous frame instead.

        Args:
            allowed: maximum weight of the correction per pixel, ``[H, W]``.
        """
        self._source.add(frame.seen.picture, time)
        is_at_limit = self._edited.count(time) >= 2 * MAX_FLASHES_PER_SECOND
        is_at_limit &= self._source.count(time) < MAX_SOURCE_REVERSALS
        if is_at_limit.any():
            frame = self._hold(frame, is_at_limit, allowed)
        self._edited.add(frame.edited, time)
        self._previous = frame
        return frame

    def _hold(self, frame: Frame, is_at_limit: np.ndarray, allowed: np.ndarray) -> Frame:
        """Blend in more and more of the previous frame's change, until no area that is at its limit reverses."""
        held = frame
        areas = np.zeros_like(is_at_limit)
        for share in HOLD_WEIGHTS:
            flashing = is_at_limit & self._edited.would_reverse(held.edited)
            if not flashing.any():
                break
            areas |= flashing
            weight = share * allowed * _feathered_mask(areas, allowed.shape)
            repeated = _repeat_change(self._previous, frame)
            edited = cv2.blendLinear(repeated, frame.edited, weight, 1 - weight)
            held = replace(frame, edited=edited)
        return held


def _repeat_change(previous: Frame, frame: Frame) -> np.ndarray:
    """Add the change of the previous frame to this frame's footage.

    Where the footage has moved, only the low frequencies are repeated, because detail would leave a ghost. The change includes
    the edits of all sounds so far; that of one sound alone would leave a negative image of what has vanished beneath it.
    """
    earlier, filmed = previous.seen.picture, frame.seen.picture
    change = cv2.subtract(previous.edited, earlier, dtype=cv2.CV_16S)
    repeated = cv2.add(filmed, change, dtype=cv2.CV_8U)
    side = max(3, round(GHOST_SIZE * len(repeated)))
    missing = cv2.subtract(repeated, frame.edited, dtype=cv2.CV_16S)
    relit = cv2.add(frame.edited, cv2.blur(missing, (side, side)), dtype=cv2.CV_8U)
    moved = cv2.dilate(grey(cv2.absdiff(earlier, filmed)), np.ones((side, side)))
    weight = smoothstep(cv2.blur(moved, (side, side)), *MOTION_RANGE)
    return cv2.blendLinear(relit, repeated, weight, 1 - weight)


def _luminance(image: np.ndarray) -> np.ndarray:
    samples = cv2.resize(image, (SAMPLE_SIDE, SAMPLE_SIDE), interpolation=cv2.INTER_NEAREST_EXACT)
    return luminance_of(area_colors(cv2.LUT(samples, _LINEAR)))


def _feathered_mask(areas: np.ndarray, size: tuple[int, ...]) -> np.ndarray:
    """Return a mask that is 1 in the flagged ``areas`` of the flash grid, and fades out around them."""
    halves = np.zeros((GRID_CELLS, GRID_CELLS), np.float32)
    halves[:-1, :-1] = areas
    halves = cv2.dilate(halves, np.ones((4, 4), np.uint8))
    return cv2.resize(halves, size[::-1])
