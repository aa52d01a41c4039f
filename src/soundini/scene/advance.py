"""Measure how a camera advances over level ground. For points, see :mod:`soundini.scene.matching`.

A smooth road looks the same in every frame, so most of its points seem to stand still. The few that move, on marks and verges,
are pooled over several frames. They give the focus of expansion and the speed, and so the motion of the whole ground.
"""

from collections.abc import Callable, Sequence
from dataclasses import dataclass

import numpy as np

from soundini.base.runs import runs
from soundini.scene.matching import Match, Motion, agreement

POOLED = 16
"""Frames that share one focus and one speed."""
MOVING = 0.005
"""Move against the background from which a point shows parallax, frame heights."""
TOLERANCE = (0.002, 0.25)
"""Distance from the ground's motion at which a point counts half: a length, and a fraction of its move."""
GUESSES = 96
"""Pairs of points whose focus and speed are tried, and points on which they are tried."""
LEAST_POINTS = 2
"""Moving points that a frame needs."""
SLOWEST = 0.08
"""Least speed. A walking camera stays below it: its ground is not blurred, and the points there follow it better."""
SUPPORT = (0.04, 0.12)
"""Support with which an advance goes on from the neighbouring frames, and with which it is certain by itself."""
MOST_STEP = 0.5
"""Fraction of its distance by which a point comes nearer in a frame, at most. So it never gets behind the camera."""


@dataclass(frozen=True)
class Advance:
    """The motion of level ground from one frame to the next.

    Args:
        focus: of expansion, which lies on the horizon.
        speed: fraction of its distance by which the ground one frame height below the focus comes nearer. It is negative
            if the camera moves backwards.
        turn: what the camera's rotation adds.
    """

    focus: complex
    speed: float
    turn: Motion

    def at(self, point: complex) -> tuple[complex, float]:
        """Return the move of the ground at a point, and the share by which things grow there."""
        growth = float(_growth(np.array(point - self.focus), self.speed))
        return complex(self.turn.at(point)) + growth * (point - self.focus), growth

    def flows(self, points: np.ndarray) -> np.ndarray:
        """Return the moves of the ground at some points to the next frame, and those back from there, ``[2, ...]``."""
        away, turn = points - self.focus, self.turn.at(points)
        return np.stack([way * turn + _growth(away, way * self.speed) * away for way in (1, -1)])


def find_advances(
    matches: Sequence[Match], weigh: Callable[[int], np.ndarray]
) -> list[Advance | None]:
    """Return the advance in each match of a shot, or None where there is no clear one.

    Args:
        weigh: returns how much each track of a match counts, with 0 for what moves by itself. It may be slow, and is only
            called where the tracks look like an advance.
    """
    if not matches:
        return []
    spans = np.array_split(np.arange(len(matches)), max(1, round(len(matches) / POOLED)))
    pools = [_Pool([matches[frame] for frame in span]) for span in spans]
    fits = [pool.fit() for pool in pools]
    support = np.array([p.support(*fit) if fit else 0 for p, fit in zip(pools, fits, strict=True)])
    advances: list[Advance | None] = [None] * len(matches)
    for start, stop in runs(support > SUPPORT[0]):
        run = [(spans[n].tolist(), pools[n], fit) for n in range(start, stop) if (fit := fits[n])]
        if support[start:stop].max() < SUPPORT[1] or not any(
            pool.support(*fit, np.concatenate([*map(weigh, span)])) >= SUPPORT[1]
            for span, pool, fit in run
        ):
            continue
        for span, pool, (focus, speed) in run:
            for frame in np.compress(pool.moving >= LEAST_POINTS, span):
                motion = matches[frame].motion
                turn = Motion(motion.shift + motion.twist.real * focus, 1j * motion.twist.imag)
                advances[frame] = Advance(focus, speed, turn)
    return advances


class _Pool:
    """The tracks of successive matches.

    Attributes:
        moving: how many of each match show parallax.
    """

    def __init__(self, matches: Sequence[Match]) -> None:
        tracks = np.concatenate([match.tracks for match in matches]).astype(float)
        frames = np.repeat(np.arange(len(matches)), [len(match.tracks) for match in matches])
        shifts, twists = np.array([(m.motion.shift, m.motion.twist) for m in matches])[frames].T
        self._points, moves = np.ascontiguousarray(tracks[:, :4]).view(complex).T
        self._parallax = moves - shifts - twists * self._points
        self._zoom = np.real(twists)
        self._sure = tracks[:, 4]
        self._reach = TOLERANCE[0] + TOLERANCE[1] * np.abs(self._parallax)
        self._movers = np.flatnonzero(np.abs(self._parallax) > MOVING)
        self.moving = np.bincount(frames[self._movers], minlength=len(matches))

    def fit(self) -> tuple[complex, float] | None:
        """Return the focus and the speed that most moving points agree with, or None if they are too few or too slow."""
        if self.moving.mean() < LEAST_POINTS:
            return None
        movers = self._movers[np.real(self._points[self._movers]).argsort()]
        tried = movers[np.arange(GUESSES) * len(movers) // GUESSES]
        points, moves = self._points[tried], self._parallax[tried]
        others, across = np.roll(points, GUESSES // 2), np.roll(moves, GUESSES // 2).conj()
        # The focus is where the moves of two points cross, this many moves behind the first.
        steps = np.imag((points - others) * across) / (np.imag(moves * across) + 1e-12)
        foci = points - steps * moves
        speeds = 1 / ((steps + 1) * np.imag(points - foci) + 1e-12)
        # Points that slip along a line move too little, so long moves count more.
        weights = self._sure * np.abs(self._parallax) / MOVING
        agrees = agreement(self._errors(tried, foci[:, None], speeds[:, None]), 1)
        best = (agrees @ weights[tried]).argmax()
        focus, speed = complex(foci[best]), float(speeds[best])
        nudges = 1e-4 * np.array([[0, 1, 1j, 0], [0, 0, 0, 1]])[..., None]
        for _ in range(4):  # Gauss-Newton
            errors = self._errors(movers, focus + nudges[0], speed + np.real(nudges[1]))
            slopes = (errors[1:] - errors[0]) / 1e-4
            weighted = slopes.conj() * agreement(errors[0], 1) * weights[movers]
            normal = np.real(weighted @ slopes.T) + np.eye(3)
            right, down, faster = np.linalg.solve(normal, -np.real(weighted @ errors[0])).tolist()
            focus, speed = focus + complex(right, down), speed + faster
        return (focus, speed) if abs(speed) >= SLOWEST else None

    def support(self, focus: complex, speed: float, weights: np.ndarray | None = None) -> float:
        """Return the share of the points that move as an advance would move them, on the worse side of its focus.

        Ground streams apart on both sides, unlike a figure that passes, or the ground beside a camera that travels sideways.
        """
        weights = self._sure if weights is None else weights
        rays = self._points - focus
        growth = _growth(rays, speed)
        should_move = np.minimum(abs(growth), abs(growth - self._zoom)) * abs(rays) > MOVING
        agrees = agreement(self._errors(slice(None), focus, speed), 1)
        sides = np.array([np.real(rays) < 0, np.real(rays) > 0]) * should_move * weights
        return float((sides @ agrees / (sides.sum(1) + len(self.moving) / 2)).min())

    def _errors(
        self, tracks: np.ndarray | slice, focus: np.ndarray | complex, speed: np.ndarray | float
    ) -> np.ndarray:
        """Return how far some tracks are from the motion of the ground, in multiples of their tolerance."""
        rays = self._points[tracks] - focus
        expected = (_growth(rays, speed) - self._zoom[tracks]) * rays
        return (self._parallax[tracks] - expected) / self._reach[tracks]


def _growth(rays: np.ndarray, speed: np.ndarray | float) -> np.ndarray:
    """Return the share by which the ground grows at some offsets from the focus."""
    nearer = np.minimum(speed * np.maximum(np.imag(rays), 0), MOST_STEP)
    return nearer / (1 - nearer)
