"""Measure how a camera travels forwards over level ground, so that what is placed there can pass with the road.

A smooth road looks the same in every frame, so most of its tracked corners seem to stand still. The few that move, on marks and
verges, are pooled over several frames. They give the focus of expansion and the speed, and so the motion of the whole ground.
Points and moves are complex numbers in frame heights, as in :mod:`soundini.scene.matching`.
"""

from collections.abc import Callable, Sequence
from dataclasses import dataclass

import numpy as np

from soundini.base.runs import runs
from soundini.scene.matching import Match, Motion, agreement

_POOLED_FRAMES = 16
"""Frames that share one focus and one speed."""
_MIN_PARALLAX = 0.005
"""Move against the background from which a point counts as moving."""
_MIN_MOVING_POINTS = 2
_TOLERANCE = 0.002
"""Distance from the ground's motion at which a point has half its weight."""
_RELATIVE_TOLERANCE = 0.25
"""Fraction of the point's move that is added to that distance."""
_HYPOTHESES = 96
"""Pairs of points whose focus and speed are tried."""
_MIN_SPEED = 0.08
"""A walking camera is slower. Its ground is not blurred, so the tracked points there follow it better."""
_WEAK_SUPPORT = 0.04
"""Share of agreeing points with which an advance continues from neighbouring frames."""
_STRONG_SUPPORT = 0.12
"""Share that some frames of each advance must reach."""
_MAX_APPROACH = 0.5
"""Fraction of its distance by which a point may come nearer in one frame. So it never gets behind the camera."""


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
    spans = np.array_split(np.arange(len(matches)), max(1, round(len(matches) / _POOLED_FRAMES)))
    pools = [_Pool([matches[frame] for frame in span]) for span in spans]
    fits = [pool.fit() for pool in pools]
    support = np.array([p.support(*fit) if fit else 0 for p, fit in zip(pools, fits, strict=True)])
    advances: list[Advance | None] = [None] * len(matches)
    for start, stop in runs(support > _WEAK_SUPPORT):
        run = [(spans[n].tolist(), pools[n], fit) for n in range(start, stop) if (fit := fits[n])]
        if support[start:stop].max() < _STRONG_SUPPORT or not any(
            pool.support(*fit, np.concatenate([*map(weigh, span)])) >= _STRONG_SUPPORT
            for span, pool, fit in run
        ):
            continue
        for span, pool, (focus, speed) in run:
            for frame in np.compress(pool.moving >= _MIN_MOVING_POINTS, span):
                motion = matches[frame].motion
                turn = Motion(motion.shift + motion.twist.real * focus, 1j * motion.twist.imag)
                advances[frame] = Advance(focus, speed, turn)
    return advances


class _Pool:
    """The tracks of successive matches.

    Attributes:
        moving: the number of tracks with parallax in each match.
    """

    def __init__(self, matches: Sequence[Match]) -> None:
        tracks = np.concatenate([match.tracks for match in matches]).astype(float)
        frames = np.repeat(np.arange(len(matches)), [len(match.tracks) for match in matches])
        shifts, twists = np.array([(m.motion.shift, m.motion.twist) for m in matches])[frames].T
        self._points, moves = np.ascontiguousarray(tracks[:, :4]).view(complex).T
        self._parallax = moves - shifts - twists * self._points
        self._zoom = np.real(twists)
        self._confidence = tracks[:, 4]
        self._tolerance = _TOLERANCE + _RELATIVE_TOLERANCE * np.abs(self._parallax)
        self._movers = np.flatnonzero(np.abs(self._parallax) > _MIN_PARALLAX)
        self.moving = np.bincount(frames[self._movers], minlength=len(matches))

    def fit(self) -> tuple[complex, float] | None:
        """Return the focus and the speed that most moving points agree with, or None if they are too few or too slow."""
        if self.moving.mean() < _MIN_MOVING_POINTS:
            return None
        movers = self._movers[np.real(self._points[self._movers]).argsort()]
        tried = movers[np.arange(_HYPOTHESES) * len(movers) // _HYPOTHESES]
        points, moves = self._points[tried], self._parallax[tried]
        others, across = np.roll(points, _HYPOTHESES // 2), np.roll(moves, _HYPOTHESES // 2).conj()
        # The focus is where the moves of two points cross, this many moves behind the first.
        steps = np.imag((points - others) * across) / (np.imag(moves * across) + 1e-12)
        foci = points - steps * moves
        speeds = 1 / ((steps + 1) * np.imag(points - foci) + 1e-12)
        # Points that slip along a line move too little, so long moves count more.
        weights = self._confidence * np.abs(self._parallax) / _MIN_PARALLAX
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
        return (focus, speed) if abs(speed) >= _MIN_SPEED else None

    def support(self, focus: complex, speed: float, weights: np.ndarray | None = None) -> float:
        """Return the share of the points that move as an advance predicts, on the worse side of its focus.

        Ground streams apart on both sides, unlike a figure that passes, or the ground beside a camera that travels sideways.
        """
        weights = self._confidence if weights is None else weights
        rays = self._points - focus
        growth = _growth(rays, speed)
        should_move = np.minimum(abs(growth), abs(growth - self._zoom)) * abs(rays) > _MIN_PARALLAX
        agrees = agreement(self._errors(slice(None), focus, speed), 1)
        sides = np.array([np.real(rays) < 0, np.real(rays) > 0]) * should_move * weights
        return float((sides @ agrees / (sides.sum(1) + len(self.moving) / 2)).min())

    def _errors(
        self, tracks: np.ndarray | slice, focus: np.ndarray | complex, speed: np.ndarray | float
    ) -> np.ndarray:
        """Return how far some tracks are from the motion of the ground, in multiples of their tolerance."""
        rays = self._points[tracks] - focus
        expected = (_growth(rays, speed) - self._zoom[tracks]) * rays
        return (self._parallax[tracks] - expected) / self._tolerance[tracks]


def _growth(rays: np.ndarray, speed: np.ndarray | float) -> np.ndarray:
    """Return the share by which the ground grows at some offsets from the focus."""
    nearer = np.minimum(speed * np.maximum(np.imag(rays), 0), _MAX_APPROACH)
    return nearer / (1 - nearer)
