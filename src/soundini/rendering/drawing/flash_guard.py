"""Hold back what would flash in the drawn frames.

The cue sheet limits strikes and swings of the strength. But an effect's own flicker adds to them, which only its frames show.
"""

from collections import deque
from dataclasses import replace

import cv2
import numpy as np

from soundini.base.pixels import grey, smoothstep
from soundini.kit.flashes import (
    FLASH_STEP,
    HALVES,
    MOST_FLASHES,
    Reversals,
    area_colors,
    linear,
    luminance_of,
)
from soundini.rendering.compositing.stream import Frame

SAMPLES = 96
"""Pixels along each side of a frame that are measured."""
STEP = 0.92 * FLASH_STEP
"""Change that counts, with room for the errors of that."""
RESTLESS = 3
"""Reversals of the source within a second from which an area is left alone. Holding it would leave ghosts of what moves."""
HELD = (0.4, 0.7, 1.0, 1.0)
"""Fractions of the last frame's change that are tried in turn."""
MOVED = (15, 50)
"""Change of the source, in grey levels, between which a place comes to count as moved."""
GHOST = 0.08
"""Size of the detail that does not last there, in frame heights."""
_LINEAR = linear(np.arange(256, dtype=np.float32) / 255)


class _Areas:
    """The reversals in each large area of successive pictures, within the last second."""

    def __init__(self, first: np.ndarray) -> None:
        self._reversals = Reversals(_luminance(first), STEP)
        self._recent: deque[tuple[float, np.ndarray]] = deque()

    def count(self, time: float) -> np.ndarray:
        while self._recent and self._recent[0][0] <= time - 1:
            self._recent.popleft()
        return np.sum([turns for _, turns in self._recent], 0)

    def would_turn(self, picture: np.ndarray) -> np.ndarray:
        return self._reversals.of(_luminance(picture)) != 0

    def add(self, picture: np.ndarray, time: float) -> None:
        self._recent.append((time, self._reversals.add(_luminance(picture))))


class FlashGuard:
    """Watches the frames of one pass in their order. Nearly all pass it unchanged."""

    def __init__(self, first: Frame) -> None:
        self._before = first
        self._source = _Areas(first.seen.picture)
        self._edited = _Areas(first.edited)

    def guarded(self, frame: Frame, time: float, allowed: np.ndarray) -> Frame:
        """Where a frame would begin a fourth flash within a second, let the change of the frame before it last.

        Args:
            allowed: how far each pixel may be changed, ``[H, W]``.
        """
        self._source.add(frame.seen.picture, time)
        is_full = self._edited.count(time) >= 2 * MOST_FLASHES
        is_full &= self._source.count(time) < RESTLESS
        if is_full.any():
            frame = self._held(frame, is_full, allowed)
        self._edited.add(frame.edited, time)
        self._before = frame
        return frame

    def _held(self, frame: Frame, is_full: np.ndarray, allowed: np.ndarray) -> Frame:
        held = frame
        areas = np.zeros_like(is_full)
        for share in HELD:
            flashing = is_full & self._edited.would_turn(held.edited)
            if not flashing.any():
                break
            areas |= flashing
            weight = share * allowed * _softly_covering(areas, allowed.shape)
            lasting = _with_change_of(self._before, frame)
            held = replace(frame, edited=cv2.blendLinear(lasting, frame.edited, weight, 1 - weight))
        return held


def _with_change_of(before: Frame, frame: Frame) -> np.ndarray:
    """Add the change of an earlier frame to the footage. Where that has moved, only the light lasts: detail would be a ghost.

    The change is that of all passes so far. One pass's own would leave a negative of what has vanished beneath it.
    """
    earlier, filmed = before.seen.picture, frame.seen.picture
    change = cv2.subtract(before.edited, earlier, dtype=cv2.CV_16S)
    lasting = cv2.add(filmed, change, dtype=cv2.CV_8U)
    side = max(3, round(GHOST * len(lasting)))
    missing = cv2.subtract(lasting, frame.edited, dtype=cv2.CV_16S)
    relit = cv2.add(frame.edited, cv2.blur(missing, (side, side)), dtype=cv2.CV_8U)
    moved = cv2.dilate(grey(cv2.absdiff(earlier, filmed)), np.ones((side, side)))
    weight = smoothstep(cv2.blur(moved, (side, side)), *MOVED)
    return cv2.blendLinear(relit, lasting, weight, 1 - weight)


def _luminance(picture: np.ndarray) -> np.ndarray:
    samples = cv2.resize(picture, (SAMPLES, SAMPLES), interpolation=cv2.INTER_NEAREST_EXACT)
    return luminance_of(area_colors(cv2.LUT(samples, _LINEAR)))


def _softly_covering(areas: np.ndarray, size: tuple[int, ...]) -> np.ndarray:
    """Return a field that is 1 in some areas, and fades out around them."""
    halves = np.zeros((HALVES, HALVES), np.float32)
    halves[:-1, :-1] = areas
    halves = cv2.dilate(halves, np.ones((4, 4), np.uint8))
    return cv2.resize(halves, size[::-1])
