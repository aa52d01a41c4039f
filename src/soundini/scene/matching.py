"""Measure the camera's motion between two frames: track corners, and fit the background's motion to their displacements.

Points and displacements (*moves*) are complex numbers, x + iy, in frame heights from the centre, so one multiplication rotates
and scales them. The *likeness* of two frames is the fraction of their texture that can be tracked from one to the other.
"""

from dataclasses import dataclass, field
from functools import cached_property

import cv2
import numpy as np

from soundini.base.resize import shrink
from soundini.scene.postproduction import BLACK_LEVEL, BLANK_DEVIATION

RELIABLE_LIKENESS = 0.25
"""Minimum likeness for a match to be used to decide which areas belong to the background."""

_WORK_PIXELS = 224 * 126
"""Area at which frames are compared. The lengths below are in pixels of that size."""
_SIDE_LIMITS = (48, 448)
_THUMBNAIL_SIZE = (32, 18)
_CELL_SIDE = 12
"""Side of a cell of the tracking grid. The strongest corner of each cell is tracked."""
_PATCH_SIDE = 9
_NORMALISING_WINDOW = (15, 15)
"""Area in which brightness and contrast are normalised, so that flashes and fades change nothing."""
_DETAIL_GAIN = 32.0
"""Mean deviation in grey levels of a textured patch after that normalisation."""
_FULL_CORNER_STRENGTH = 0.002
"""Corner strength (minimum eigenvalue) at which a corner reaches its full weight."""
_PATCH_ERROR_RAMP = (0.45, 0.7)
"""Two patches match below the first error, and do not above the second. Both are relative to their detail."""
_MAX_NEIGHBOUR_GAP = 1.5
"""Maximum difference between the displacements of neighbouring corners on the same surface."""
_TOLERANCE = 0.25
"""Error against the fitted motion at which a corner's weight falls to a half."""
_RELATIVE_TOLERANCE = 0.08
"""The tolerance grows by this fraction of the median displacement."""
_HYPOTHESES = 24
"""Number of corner pairs that RANSAC tries for the background's motion."""
_TRUST_DECAY = 0.7
"""Decay per frame of a cell's *trust*, the running estimate of how likely the cell is to show background."""
_MIN_TRUST = 0.05
_MIN_CONFIDENCE = 0.05
_RETRY_LIKENESS = 0.5
"""Below this fraction of the recent likeness, the camera may have jerked, so tracking is retried with a global shift."""
_MIN_MOVE = 0.015
"""Smaller camera motion is set to zero, so that noise does not accumulate."""
_TRACKING_CRITERIA = (cv2.TERM_CRITERIA_COUNT | cv2.TERM_CRITERIA_EPS, 6, 0.03)


@dataclass(frozen=True)
class Motion:
    """The movement of the background from one frame to the next.

    Args:
        shift: the displacement of the frame's centre.
        twist: relative growth as the real part, and clockwise roll in radians as the imaginary part.
    """

    shift: complex = 0j
    twist: complex = 0j

    def at(self, points: np.ndarray | complex) -> np.ndarray:
        return np.asarray(self.shift + self.twist * points)

    def __truediv__(self, frames: int) -> Motion:
        return Motion(self.shift / frames, self.twist / frames)


@dataclass(frozen=True, eq=False)
class Match:
    """The comparison of two frames.

    Args:
        tracks: x, y, dx, dy and confidence of each tracked corner, ``float16 [N, 5]``.
    """

    motion: Motion
    likeness: float
    tracks: np.ndarray = field(default_factory=lambda: np.zeros((0, 5), np.float16))


class SmallFrame:
    """A small copy of a frame, prepared for tracking.

    Attributes:
        bounds: top, bottom, left and right of the area outside which the frame is black.
        contrast: standard deviation of the luminance in that area.
        detail: the texture at normalised brightness and contrast, ``uint8``.
    """

    def __init__(self, frame: np.ndarray, aspect: float) -> None:
        height = (_WORK_PIXELS / aspect) ** 0.5
        width, height = (int(np.clip(side, *_SIDE_LIMITS)) for side in (aspect * height, height))
        small = shrink(frame, (width, height))
        light = cv2.cvtColor(small, cv2.COLOR_RGB2GRAY)
        self.aspect = aspect
        self.thumbnail = shrink(small, _THUMBNAIL_SIZE)
        left, top, wide, high = cv2.boundingRect((light > BLACK_LEVEL).view(np.uint8))
        if min(wide, high) < 3 * _CELL_SIDE:
            left, top, wide, high = 0, 0, width, height
        self.bounds = top, top + high, left, left + wide
        inside = light[top + 2 : top + high - 2, left + 2 : left + wide - 2]
        self.contrast = float(cv2.meanStdDev(inside)[1][0, 0])
        fine = light.astype(np.float32)
        fine -= cv2.blur(fine, _NORMALISING_WINDOW)
        usual = cv2.blur(np.abs(fine), _NORMALISING_WINDOW)
        usual += 0.03 * self.contrast + 0.5  # the noise of even areas stays faint
        normalised = np.maximum(fine / usual, -4)
        self.detail = cv2.convertScaleAbs(normalised, alpha=_DETAIL_GAIN, beta=128)

    @property
    def is_blank(self) -> bool:
        return self.contrast < BLANK_DEVIATION

    def change_from(self, other: SmallFrame) -> float:
        """Return the mean difference from another frame's colours, relative to the contrast. Letterbox bars are ignored."""
        top, bottom, left, right = self.shared_bounds(other)
        area = (bottom - top) * (right - left) / self.detail.size
        change = cv2.norm(self.thumbnail, other.thumbnail, cv2.NORM_L1) / self.thumbnail.size
        return change / area / ((self.contrast + other.contrast) / 2 + BLANK_DEVIATION)

    def shared_bounds(self, other: SmallFrame) -> tuple[int, int, int, int]:
        top, _, left, _ = map(min, self.bounds, other.bounds, strict=True)
        _, bottom, _, right = map(max, self.bounds, other.bounds, strict=True)
        return top, bottom, left, right

    @cached_property
    def corners(self) -> tuple[np.ndarray, np.ndarray, np.ndarray]:
        """The column and row of the best corner in each cell, its weight, and the amount of detail around it."""
        rows, columns = self.cells
        (height, width), half = self.detail.shape, _CELL_SIDE // 2
        strength = cv2.cornerMinEigenVal(shrink(self.detail, (width // 2, height // 2)), 3)
        strengths = strength[: rows * half, : columns * half].reshape(rows, half, columns, half)
        strengths = strengths.transpose(0, 2, 1, 3).reshape(rows * columns, -1)
        down, right = np.divmod(strengths.argmax(1), half)
        row, column = np.divmod(np.arange(rows * columns), columns)
        y = _CELL_SIDE * row + 2 * down
        x = _CELL_SIDE * column + 2 * right
        deviation = cv2.absdiff(self.detail, np.full_like(self.detail, 128))
        detail = cv2.blur(deviation, (_PATCH_SIDE, _PATCH_SIDE))
        weights = np.minimum(strengths.max(1) / _FULL_CORNER_STRENGTH, 1)
        return np.stack([x, y], 1).astype(np.float32), weights, detail[y, x] + np.float32(2)

    @property
    def cells(self) -> tuple[int, int]:
        return self.detail.shape[0] // _CELL_SIDE, self.detail.shape[1] // _CELL_SIDE

    @cached_property
    def pixel(self) -> np.ndarray:
        """Width and height of a pixel, in frame heights."""
        return np.array([self.aspect, 1]) / self.detail.shape[::-1]

    def to_points(self, pixels: np.ndarray) -> np.ndarray:
        """Turn columns and rows, ``[N, 2]``, into points."""
        return ((pixels + 0.5) * self.pixel - (self.aspect / 2, 0.5)).view(complex)[:, 0]


class BackgroundTracker:
    """Tracks the background through a shot.

    The tracker trusts the cells that have recently moved with the background. So an object that enters does not take over, even
    when it fills most of the frame. Cells near the border weigh more, since a camera keeps its subject in the middle.

    Attributes:
        visible_share: fraction of the texture that moved with the background in the last match.
    """

    def __init__(self) -> None:
        self.visible_share = 0.0
        self._trust: np.ndarray | float = 0.5
        self._last = Motion()
        self._likeness = 1.0

    def match(self, before: SmallFrame, after: SmallFrame, frames: int = 1) -> Match:
        """Compare two frames that are some ``frames`` apart, and update the trust if they are alike."""
        pixels, weights, _ = before.corners
        points = before.to_points(pixels)
        moves, found, in_view = _track_corners(before, after, frames * self._last.at(points))
        likeness = _likeness(weights * in_view, found)
        if likeness < _RETRY_LIKENESS * self._likeness:
            jump = _measure_jump(before, after)
            again = _track_corners(before, after, np.full_like(points, jump))
            if (better := _likeness(weights * again[2], again[1])) > likeness:
                # What has jumped may be only a foreground object, so keep the points that were already tracked well.
                is_kept = found > np.maximum(again[1], 0.5)
                pairs = zip((moves, found, in_view), again, strict=True)
                moves, found, in_view = (np.where(is_kept, old, new) for old, new in pairs)
                likeness = better
        confidence = weights * found * in_view
        used = confidence > _MIN_CONFIDENCE
        if np.count_nonzero(used) < 4:
            self.visible_share = 0.0
            return Match(Motion(), likeness)
        rim = np.maximum(np.abs(np.real(points)) / before.aspect, np.abs(np.imag(points)))
        votes = confidence * (_MIN_TRUST + self._trust) * (0.25 + 3 * rim**2)
        pixel = float(before.pixel[1])
        motion, tolerance = _fit_motion(points[used], moves[used], votes[used], pixel)
        self._likeness += (1 - _TRUST_DECAY) * (likeness - self._likeness)
        agrees = found * agreement(moves - motion.at(points), 2 * tolerance)
        self.visible_share = _likeness(weights * in_view, agrees)
        if likeness > RELIABLE_LIKENESS:
            # Trust falls faster than it rises.
            kept = np.where(agrees < self._trust, 1 - _TRUST_DECAY, _TRUST_DECAY)
            self._trust = kept * self._trust + (1 - kept) * agrees
            self._last = motion / frames
        tracks = np.column_stack([np.stack([points, moves], 1).view(float), confidence])
        return Match(motion, likeness, tracks[used].astype(np.float16))


def agreement(error: np.ndarray, tolerance: float) -> np.ndarray:
    """Return a robust inlier weight per point: 1 at zero error, 0.5 at an error of ``tolerance``, and nearly 0 beyond."""
    return 1 / (1 + np.square((np.real(error) ** 2 + np.imag(error) ** 2) / tolerance**2))


def median_move(moves: np.ndarray, weights: np.ndarray) -> complex:
    """Return the weighted median of some moves, for each axis separately."""

    def weighted_median(values: np.ndarray) -> float:
        order = values.argsort()
        total = weights[order].cumsum()
        return float(values[order[total.searchsorted(total[-1] / 2)]])

    return complex(weighted_median(np.real(moves)), weighted_median(np.imag(moves)))


def _likeness(weights: np.ndarray, found: np.ndarray) -> float:
    return float(weights @ found / (weights.sum() + 1e-3))


def _track_corners(
    before: SmallFrame, after: SmallFrame, expected: np.ndarray
) -> tuple[np.ndarray, np.ndarray, np.ndarray]:
    """Return the move of each corner, the confidence in it, and whether the corner stays inside the image."""
    pixels, _, detail = before.corners
    top, bottom, left, right = before.shared_bounds(after)
    start = pixels - np.array((left, top), np.float32)
    guess = start + (expected[:, None].view(float) / before.pixel).astype(np.float32)
    ends = np.array((right - left, bottom - top)) - _PATCH_SIDE // 2
    inside = (np.minimum(start, guess) >= _PATCH_SIDE // 2) & (np.maximum(start, guess) < ends)
    in_view = inside[:, 0] & inside[:, 1]
    moves = np.zeros((len(start), 2))
    found = np.zeros(len(start))
    if in_view.any():
        first, second = (each.detail[top:bottom, left:right] for each in (before, after))
        reached, is_found, difference = cv2.calcOpticalFlowPyrLK(
            first,
            second,
            start[in_view],
            guess[in_view],
            winSize=(_PATCH_SIDE, _PATCH_SIDE),
            maxLevel=2,
            criteria=_TRACKING_CRITERIA,
            flags=cv2.OPTFLOW_USE_INITIAL_FLOW,
        )
        moves[in_view] = (reached - start[in_view]) * before.pixel
        same, other = _PATCH_ERROR_RAMP
        is_found = is_found[:, 0] > 0
        relative = np.where(is_found, difference[:, 0], np.inf) / detail[in_view]
        found[in_view] = np.clip((other - relative) / (other - same), 0, 1)
    # A smooth patch matches somewhere in any frame, but then its neighbours move differently.
    grid = np.where(in_view[:, None], moves, np.nan).view(complex).reshape(before.cells)
    around = np.full(np.add(grid.shape, 2), np.nan, complex)
    around[1:-1, 1:-1] = grid
    neighbours = around[:-2, 1:-1], around[2:, 1:-1], around[1:-1, :-2], around[1:-1, 2:]
    along = sum(np.abs(each - grid) < _MAX_NEIGHBOUR_GAP * before.pixel[1] for each in neighbours)
    return moves.view(complex)[:, 0], found * np.clip(0.7 * np.ravel(along) - 0.4, 0, 1), in_view


def _measure_jump(before: SmallFrame, after: SmallFrame) -> complex:
    """Return the shift of a camera that moves too suddenly for tracking, by phase correlation."""
    top, bottom, left, right = before.bounds
    size = (right - left) // 2, (bottom - top) // 2
    first, second = (
        shrink(each.detail[top:bottom, left:right], size).astype(np.float32) - 128
        for each in (before, after)
    )
    shift, _ = cv2.phaseCorrelate(first, second, cv2.createHanningWindow(size, cv2.CV_32F))
    return complex(*np.nan_to_num(2 * before.pixel * shift))


def _fit_motion(
    points: np.ndarray, moves: np.ndarray, weights: np.ndarray, pixel: float
) -> tuple[Motion, float]:
    """Return the motion that most points agree with, in the manner of RANSAC, and the tolerance that was used."""
    count = len(points)
    tolerance = _TOLERANCE * pixel + _RELATIVE_TOLERANCE * float(np.sort(np.abs(moves))[count // 2])
    total = weights.cumsum()
    first = total.searchsorted((np.arange(_HYPOTHESES) + 0.5) * (total[-1] / _HYPOTHESES))
    second = np.roll(first, _HYPOTHESES // 2 - 1)
    apart = points[first] - points[second]
    twists = (moves[first] - moves[second]) * apart.conj() / (np.abs(apart) ** 2 + 1e-6)
    twists = np.concatenate([np.zeros(_HYPOTHESES), twists])
    shifts = np.tile(moves[first], 2) - twists * np.tile(points[first], 2)
    agreeing = agreement(moves - shifts[:, None] - twists[:, None] * points, tolerance)
    agrees = agreeing[(agreeing @ weights).argmax()]
    # Ground that passes a moving camera is sheared. Shear is not roll, so use only the variation along the rows.
    terms = np.stack([np.ones(count), np.real(points), np.imag(points)], 1)
    shift = twist = 0j
    for _ in range(2):
        weighted = terms.T * (weights * agrees)
        normal = weighted @ terms
        normal += np.diag([1e-9, 1e-4, 1e-4]) * (normal[0, 0] + 1e-9)
        fit = np.linalg.solve(normal, weighted @ moves)
        agrees = agreement(moves - terms @ fit, tolerance)
        shift, twist, _ = fit.tolist()
    if abs(shift) + abs(twist) / 2 < _MIN_MOVE * pixel:
        return Motion(), tolerance
    return Motion(shift, twist), tolerance
