"""Compare two frames: follow points from one to the other, and find the background's movement among theirs.

Points are complex numbers (right, down) in frame heights from the middle. So one product turns and scales them.
"""

from dataclasses import dataclass, field
from functools import cached_property

import cv2
import numpy as np

from soundini.base.resize import shrink
from soundini.scene.picture import BLACK, BLANK

PIXELS = 224 * 126
"""Area at which frames are compared. Lengths below are pixels of that size."""
SIDES = (48, 448)
CELL = 12
"""Side of the cells that give one point each."""
WINDOW = 9
"""Side of the patch that is followed around a point."""
SURROUNDINGS = (15, 15)
"""Area in which light and contrast are made equal, so that flashes and fades change nothing."""
DETAIL = 32.0
"""Mean deviation in grey levels that this gives a patch with texture."""
CORNER = 0.002
"""Smaller eigenvalue from which a point counts fully."""
SAME_PATCH = (0.45, 0.7)
"""Difference of two patches, relative to their detail, up to which they are the same, and from which they are not."""
TOGETHER = 1.5
"""Difference between the moves of neighbouring points on one thing, at most."""
TOLERANCE = (0.25, 0.08)
"""Distance from the background's movement at which a point counts half: pixels, and a fraction of the usual movement."""
GUESSES = 24
"""Pairs of points whose movement is tried as the background's."""
MEMORY = 0.7
"""Fraction of a cell's trust that is left after a frame."""
LEAST_TRUST = 0.05
UNSURE = 0.05
RETRY = 0.5
"""Fraction of the recent likeness below which the camera may have jumped."""
LEARNED = 0.25
"""Likeness from which a movement tells what the background is."""
STILL = 0.015
"""Movement below which the camera stands still, so that noise does not add up."""
THUMBNAIL = (32, 18)
_STOP = (cv2.TERM_CRITERIA_COUNT | cv2.TERM_CRITERIA_EPS, 6, 0.03)


@dataclass(frozen=True)
class Motion:
    """The movement of the background from one frame to the next.

    Args:
        shift: of the middle.
        twist: relative growth as the real part, and clockwise roll in radians as the imaginary part.
    """

    shift: complex = 0j
    twist: complex = 0j

    def at(self, points: np.ndarray | complex) -> np.ndarray:
        return np.asarray(self.shift + self.twist * points)


@dataclass(frozen=True, eq=False)
class Match:
    """What became of the points of one frame in another.

    Args:
        tracks: right and down of each point, the same of its move, and how sure that is: ``float16 [N, 5]``.
        likeness: share of the texture that was found again.
    """

    motion: Motion
    likeness: float
    tracks: np.ndarray = field(default_factory=lambda: np.zeros((0, 5), np.float16))


class Glimpse:
    """A small copy of a frame, made ready to be compared.

    Attributes:
        lit: rows and columns outside of which it is black.
        contrast: deviation of the light inside them.
        detail: its texture alone, ``uint8``.
    """

    def __init__(self, frame: np.ndarray, aspect: float) -> None:
        height = (PIXELS / aspect) ** 0.5
        width, height = (int(np.clip(side, *SIDES)) for side in (aspect * height, height))
        small = shrink(frame, (width, height))
        light = cv2.cvtColor(small, cv2.COLOR_RGB2GRAY)
        self.aspect = aspect
        self.thumbnail = shrink(small, THUMBNAIL)
        left, top, wide, high = cv2.boundingRect((light > BLACK).view(np.uint8))
        if min(wide, high) < 3 * CELL:
            left, top, wide, high = 0, 0, width, height
        self.lit = top, top + high, left, left + wide
        inside = light[top + 2 : top + high - 2, left + 2 : left + wide - 2]
        self.contrast = float(cv2.meanStdDev(inside)[1][0, 0])
        fine = light.astype(np.float32)
        fine -= cv2.blur(fine, SURROUNDINGS)
        usual = cv2.blur(np.abs(fine), SURROUNDINGS)
        usual += 0.03 * self.contrast + 0.5  # the noise of even areas stays faint
        self.detail = cv2.convertScaleAbs(np.maximum(fine / usual, -4), alpha=DETAIL, beta=128)

    @property
    def is_blank(self) -> bool:
        return self.contrast < BLANK

    def change_from(self, other: Glimpse) -> float:
        """Return by how much the colours differ from those of another, relative to the contrast and without bars."""
        top, bottom, left, right = self.lit_with(other)
        lit = (bottom - top) * (right - left) / self.detail.size
        change = cv2.norm(self.thumbnail, other.thumbnail, cv2.NORM_L1) / self.thumbnail.size
        return change / lit / ((self.contrast + other.contrast) / 2 + BLANK)

    def lit_with(self, other: Glimpse) -> tuple[int, int, int, int]:
        top, _, left, _ = map(min, self.lit, other.lit, strict=True)
        _, bottom, _, right = map(max, self.lit, other.lit, strict=True)
        return top, bottom, left, right

    @cached_property
    def corners(self) -> tuple[np.ndarray, np.ndarray, np.ndarray]:
        """Column and row of the best corner in each cell, how much it counts, and the detail around it."""
        rows, columns = self.cells
        half = CELL // 2
        strength = cv2.cornerMinEigenVal(shrink(self.detail, self._halved), 3)
        cells = strength[: rows * half, : columns * half].reshape(rows, half, columns, half)
        cells = cells.transpose(0, 2, 1, 3).reshape(rows * columns, -1)
        down, right = np.divmod(cells.argmax(1), half)
        row, column = np.divmod(np.arange(rows * columns), columns)
        y = CELL * row + 2 * down
        x = CELL * column + 2 * right
        detail = cv2.blur(cv2.absdiff(self.detail, np.full_like(self.detail, 128)), (WINDOW,) * 2)
        weights = np.minimum(cells.max(1) / CORNER, 1)
        return np.stack([x, y], 1).astype(np.float32), weights, detail[y, x] + np.float32(2)

    @property
    def cells(self) -> tuple[int, int]:
        return self.detail.shape[0] // CELL, self.detail.shape[1] // CELL

    @property
    def _halved(self) -> tuple[int, int]:
        return self.detail.shape[1] // 2, self.detail.shape[0] // 2

    @cached_property
    def pixel(self) -> np.ndarray:
        """Width and height of a pixel, frame heights."""
        return np.array([self.aspect, 1]) / self.detail.shape[::-1]

    def placed(self, pixels: np.ndarray) -> np.ndarray:
        """Turn columns and rows, ``[N, 2]``, into points."""
        return ((pixels + 0.5) * self.pixel - (self.aspect / 2, 0.5)).view(complex)[:, 0]


class Background:
    """Follows the background through a shot.

    Cells that moved with it lately are trusted. So something that comes into the picture does not take over when it fills
    most of it. At first the rim is trusted, since a camera keeps its subject in the middle.

    Attributes:
        seen: share of the texture that moved with it in the last match.
    """

    def __init__(self) -> None:
        self.seen = 0.0
        self._trust: np.ndarray | float = 0.5
        self._last = Motion()
        self._likeness = 1.0

    def match(self, before: Glimpse, after: Glimpse, frames: int = 1) -> Match:
        """Compare two glimpses that are some frames apart, and learn from them if they are alike."""
        pixels, weights, _ = before.corners
        points = before.placed(pixels)
        moves, found, counted = _followed(before, after, frames * self._last.at(points))
        likeness = _likeness(weights * counted, found)
        if likeness < RETRY * self._likeness:
            again = _followed(before, after, np.full_like(points, _jump(before, after)))
            if (better := _likeness(weights * again[2], again[1])) > likeness:
                # What has jumped may only pass in front, so the points that were found stay.
                is_kept = found > np.maximum(again[1], 0.5)
                moves, found, counted = (
                    np.where(is_kept, old, new)
                    for old, new in zip((moves, found, counted), again, strict=True)
                )
                likeness = better
        sure = weights * found * counted
        used = sure > UNSURE
        if np.count_nonzero(used) < 4:
            self.seen = 0.0
            return Match(Motion(), likeness)
        rim = np.maximum(np.abs(np.real(points)) / before.aspect, np.abs(np.imag(points)))
        say = sure * (LEAST_TRUST + self._trust) * (0.25 + 3 * rim**2)
        pixel = float(before.pixel[1])
        motion, reach = _fitted(points[used], moves[used], say[used], pixel)
        self._likeness += (1 - MEMORY) * (likeness - self._likeness)
        agrees = found * agreement(moves - motion.at(points), 2 * reach)
        self.seen = _likeness(weights * counted, agrees)
        if likeness > LEARNED:
            kept = np.where(agrees < self._trust, 1 - MEMORY, MEMORY)  # it is lost faster
            self._trust = kept * self._trust + (1 - kept) * agrees
            self._last = Motion(motion.shift / frames, motion.twist / frames)
        tracks = np.stack(
            [np.real(points), np.imag(points), np.real(moves), np.imag(moves), sure], 1
        )
        return Match(motion, likeness, tracks[used].astype(np.float16))


def agreement(off: np.ndarray, reach: float) -> np.ndarray:
    """Return how much points count that are off by some distance: 1 at none, a half at ``reach``, and soon nothing."""
    return 1 / (1 + np.square((np.real(off) ** 2 + np.imag(off) ** 2) / reach**2))


def median_move(moves: np.ndarray, weights: np.ndarray) -> complex:
    def of(values: np.ndarray) -> float:
        order = values.argsort()
        total = weights[order].cumsum()
        return float(values[order[total.searchsorted(total[-1] / 2)]])

    return complex(of(np.real(moves)), of(np.imag(moves)))


def _likeness(weights: np.ndarray, found: np.ndarray) -> float:
    return float(weights @ found / (weights.sum() + 1e-3))


def _followed(
    before: Glimpse, after: Glimpse, expected: np.ndarray
) -> tuple[np.ndarray, np.ndarray, np.ndarray]:
    """Return the move of each corner, how surely it was found, and whether it could be: not in bars or beyond the frame."""
    pixels, _, detail = before.corners
    top, bottom, left, right = before.lit_with(after)
    start = pixels - np.array((left, top), np.float32)
    guess = start + (expected[:, None].view(float) / before.pixel).astype(np.float32)
    ends = np.array((right - left, bottom - top)) - WINDOW // 2
    inside = (np.minimum(start, guess) >= WINDOW // 2) & (np.maximum(start, guess) < ends)
    counted = inside[:, 0] & inside[:, 1]
    moves = np.zeros((len(start), 2))
    found = np.zeros(len(start))
    if counted.any():
        first, second = (each.detail[top:bottom, left:right] for each in (before, after))
        reached, is_found, difference = cv2.calcOpticalFlowPyrLK(
            first,
            second,
            start[counted],
            guess[counted],
            winSize=(WINDOW, WINDOW),
            maxLevel=2,
            criteria=_STOP,
            flags=cv2.OPTFLOW_USE_INITIAL_FLOW,
        )
        moves[counted] = (reached - start[counted]) * before.pixel
        same, other = SAME_PATCH
        is_found = is_found[:, 0] > 0
        relative = np.where(is_found, difference[:, 0], np.inf) / detail[counted]
        found[counted] = np.clip((other - relative) / (other - same), 0, 1)
    # A smooth patch finds its like in any picture, but then its neighbours go elsewhere.
    grid = np.where(counted[:, None], moves, np.nan).view(complex).reshape(before.cells)
    around = np.full(np.add(grid.shape, 2), np.nan, complex)
    around[1:-1, 1:-1] = grid
    neighbours = around[:-2, 1:-1], around[2:, 1:-1], around[1:-1, :-2], around[1:-1, 2:]
    along = sum(np.abs(each - grid) < TOGETHER * before.pixel[1] for each in neighbours)
    return moves.view(complex)[:, 0], found * np.clip(0.7 * np.ravel(along) - 0.4, 0, 1), counted


def _jump(before: Glimpse, after: Glimpse) -> complex:
    """Return the shift of a camera that moves too suddenly for points to be followed."""
    top, bottom, left, right = before.lit
    size = (right - left) // 2, (bottom - top) // 2
    first, second = (
        shrink(each.detail[top:bottom, left:right], size).astype(np.float32) - 128
        for each in (before, after)
    )
    shift, _ = cv2.phaseCorrelate(first, second, cv2.createHanningWindow(size, cv2.CV_32F))
    return complex(*np.nan_to_num(2 * before.pixel * shift))


def _fitted(
    points: np.ndarray, moves: np.ndarray, weights: np.ndarray, pixel: float
) -> tuple[Motion, float]:
    """Return the motion that most points agree with, and by how much they may be off."""
    count = len(points)
    reach = TOLERANCE[0] * pixel + TOLERANCE[1] * float(np.sort(np.abs(moves))[count // 2])
    total = weights.cumsum()
    one = total.searchsorted((np.arange(GUESSES) + 0.5) * (total[-1] / GUESSES))
    other = np.roll(one, GUESSES // 2 - 1)
    apart = points[one] - points[other]
    twists = (moves[one] - moves[other]) * apart.conj() / (np.abs(apart) ** 2 + 1e-6)
    twists = np.concatenate([np.zeros(GUESSES), twists])
    shifts = np.tile(moves[one], 2) - twists * np.tile(points[one], 2)
    agreeing = agreement(moves - shifts[:, None] - twists[:, None] * points, reach)
    agrees = agreeing[(agreeing @ weights).argmax()]
    # Ground that passes a moving camera is sheared. That is no roll, so only what happens along the rows counts.
    terms = np.stack([np.ones(count), np.real(points), np.imag(points)], 1)
    shift = twist = 0j
    for _ in range(2):
        weighted = terms.T * (weights * agrees)
        normal = weighted @ terms
        normal += np.diag([1e-9, 1e-4, 1e-4]) * (normal[0, 0] + 1e-9)
        fit = np.linalg.solve(normal, weighted @ moves)
        agrees = agreement(moves - terms @ fit, reach)
        shift, twist, _ = fit.tolist()
    if abs(shift) + abs(twist) / 2 < STILL * pixel:
        return Motion(), reach
    return Motion(shift, twist), reach
