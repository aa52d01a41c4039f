"""Measure a camera's forward travel (its *advance*) over level ground, so that effects placed there can move with the road.

A smooth road looks the same in every frame, so most of its tracked corners seem to stand still. The few that move, on markings
and verges, are pooled over several frames. They give the focus of expansion and the speed, and so the whole ground's motion.
Points are complex numbers in frame heights, and a *match* holds the tracks between two frames (:mod:`soundini.scene.matching`).
"""

from collections.abc import Callable, Sequence
from dataclasses import dataclass

import numpy as np

from soundini.base.runs import runs
from soundini.scene.matching import Match, Motion, agreement

_POOLED_FRAMES = 16
"""Number of frames that are fitted with one focus and one speed."""
_MIN_PARALLAX = 0.005
"""Minimum displacement, relative to the background, for a point to be treated as moving."""
_MIN_MOVING_POINTS = 2
_TOLERANCE = 0.002
"""Error against the fitted ground motion at which a point's weight falls to a half."""
_RELATIVE_TOLERANCE = 0.25
"""The tolerance grows by this fraction of the point's displacement."""
_HYPOTHESES = 96
"""Number of RANSAC hypotheses. Each is a focus and a speed computed from a pair of points."""
_MIN_SPEED = 0.08
"""Slower travel, such as walking, is ignored. The ground is then sharp, so ordinary point tracking follows it better."""
_WEAK_SUPPORT = 0.04
"""Minimum inlier fraction for extending an advance from neighbouring frames (the lower threshold of a hysteresis)."""
_STRONG_SUPPORT = 0.12
"""Inlier fraction that each advance must reach in at least some frames (the upper threshold)."""
_MAX_APPROACH = 0.5
"""Maximum fraction of its distance that a point may approach per frame, so that it never passes behind the camera."""


@dataclass(frozen=True)
class Advance:
    """The motion of level ground from one frame to the next.

    Args:
        focus: the focus of expansion, which lies on the horizon.
        speed: relative decrease in distance per frame, for ground that lies one frame height below the focus. Negative
            if the camera moves backwards.
        turn: the additional motion caused by the camera's rotation.
    """

    focus: complex
    speed: float
    turn: Motion

    def at(self, point: complex) -> tuple[complex, float]:
        """Return the displacement of the ground at a point, and the relative increase in scale there."""
        growth = float(_growth(np.array(point - self.focus), self.speed))
        return complex(self.turn.at(point)) + growth * (point - self.focus), growth

    def flows(self, points: np.ndarray) -> np.ndarray:
        """Return the forward and the backward flow of the ground at some points, ``[2, ...]``."""
        away, turn = points - self.focus, self.turn.at(points)
        return np.stack([sign * turn + _growth(away, sign * self.speed) * away for sign in (1, -1)])


def find_advances(
    matches: Sequence[Match], weigh: Callable[[int], np.ndarray]
) -> list[Advance | None]:
    """Return the advance in each match of a shot, or None where there is no clear one.

    Args:
        weigh: given a match's index, returns a weight per track, which is 0 on moving objects. It may be slow, and is only
            called where the tracks look like an advance.
    """
    if not matches:
        return []
    spans = np.array_split(np.arange(len(matches)), max(1, round(len(matches) / _POOLED_FRAMES)))
    pools = [_TrackPool([matches[frame] for frame in span]) for span in spans]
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


class _TrackPool:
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
        """Fit the focus and the speed to the moving points. Return None if too few points move, or if the speed is too low."""
        if self.moving.mean() < _MIN_MOVING_POINTS:
            return None
        movers = self._movers[np.real(self._points[self._movers]).argsort()]
        tried = movers[np.arange(_HYPOTHESES) * len(movers) // _HYPOTHESES]
        points, moves = self._points[tried], self._parallax[tried]
        others, across = np.roll(points, _HYPOTHESES // 2), np.roll(moves, _HYPOTHESES // 2).conj()
        # The focus is where the motion vectors of two points intersect, `steps` vector lengths behind the first point.
        steps = np.imag((points - others) * across) / (np.imag(moves * across) + 1e-12)
        foci = points - steps * moves
        speeds = 1 / ((steps + 1) * np.imag(points - foci) + 1e-12)
        # Points that slide along a line underestimate the motion, so larger displacements get more weight.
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
        """Return the fraction of points that move as predicted, computed left and right of the focus, whichever is lower.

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
        """Return the residuals of some tracks against the ground's motion, in multiples of their tolerance."""
        rays = self._points[tracks] - focus
        expected = (_growth(rays, speed) - self._zoom[tracks]) * rays
        return (self._parallax[tracks] - expected) / self._tolerance[tracks]


def _growth(rays: np.ndarray, speed: np.ndarray | float) -> np.ndarray:
    """Return the relative increase in the ground's scale per frame, at some offsets from the focus."""
    nearer = np.minimum(speed * np.maximum(np.imag(rays), 0), _MAX_APPROACH)
    return nearer / (1 - nearer)
