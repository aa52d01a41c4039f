"""Where the camera stands in a place that replaces the scene: its horizon, and its way over the ground."""

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Self

import numpy as np

from soundini.kit.ground import vanishing_shift
from soundini.kit.layout import GroundMotion
from soundini.rendering.placement.staging import Part
from soundini.scene.framing import Framing
from soundini.scene.shot import ShotFootage

FAR = 0.2
"""Scale of the ground at the horizon, where that at the frame's bottom is 1."""
_SWATCH = 0.72
"""Side of the nearest swatch, in shorter sides of the picture."""
_TILT = 0.14
"""How far the horizon follows a camera that tilts, in picture heights."""
_ABOVE_FEET = {"ground": (0.6, 0.35), "sky": (0.3, 0.22)}
"""Height of the horizon above the subject's feet in its own heights: usually, and at least if the shot shows one."""
_HORIZONS = {"ground": (0.27, 0.6), "sky": (0.52, 0.78)}
"""Limits of the horizon's row. They leave room for the picture, and for what lies beyond it."""
_LEAST_ABOVE = 0.14
"""Height of the horizon above the feet in every frame, at least, likewise."""
_STEADY = 13
"""Number of frames over which the subject's position is averaged, so that its footsteps do not shake the horizon."""
_NOBODY = (0.4, 0.85)
"""The rows of the head and the feet that a shot without a subject is staged for."""


@dataclass(frozen=True, eq=False)
class Stance:
    """The highest row of the subject, the row on which it stands, and its column: ``[T]`` in picture heights."""

    tops: np.ndarray
    feet: np.ndarray
    columns: np.ndarray

    @classmethod
    def of(
        cls, seen: Sequence[tuple[float, float, float] | None], shot: ShotFootage, framing: Framing
    ) -> Self:
        """Bridge the frames that do not show it. If none does, take the place where figures usually are."""
        known = {frame: each for frame, each in enumerate(seen) if each}
        if not known:
            rows = np.flatnonzero(framing.subject.max(1) > 0.5) + 1
            ends = rows[[0, -1]] / len(framing.subject) if len(rows) else _NOBODY
            known = {0: (*ends, shot.aspect / 2)}
        curves = (np.interp(range(len(shot)), [*known], x) for x in np.array([*known.values()]).T)
        return cls(*map(_steadied, curves))

    @property
    def is_cut(self) -> bool:
        """Whether the frame's bottom usually hides the feet."""
        return bool(np.median(self.feet) > 0.985)

    @property
    def height(self) -> float:
        return float(np.median(self.feet - self.tops))

    def horizon(self, part: Part, filmed: float | None) -> float:
        """Return the usual row of the horizon of a world, given that of the shot if it shows one."""
        usual, least = _ABOVE_FEET[part]
        feet = float(np.median(self.feet))
        row = feet - usual * self.height
        if filmed is not None and part == "ground" and not self.is_cut:
            row = min(filmed, feet - least * self.height)
        row = min(float(np.clip(row, *_HORIZONS[part])), feet - least * self.height)
        return round(max(row, 0.05), 3)


@dataclass(frozen=True, eq=False)
class Vantage:
    """The camera in each of ``T`` frames of a shot. Lengths are heights of the picture between the bars.

    A shake or a short pan turns it, and so moves the far land too. A longer one becomes a travelling shot. Either way, the
    ground below the subject moves as the filmed ground did.

    Args:
        slope: by which the scale of the ground grows from the horizon down.
        horizons: the row of the horizon, ``[T]``.
        turns: how far what is far away has moved to the right, ``[T]``.
        offsets: the place on the ground of the point below the camera, in swatches, ``[T, 2]``.
        travels: how far the ground below the subject has moved to the right, ``[T]``.
    """

    aspect: float
    slope: float
    horizons: np.ndarray
    turns: np.ndarray
    offsets: np.ndarray
    travels: np.ndarray

    @classmethod
    def of(cls, shot: ShotFootage, horizon: float, stance: Stance, motion: GroundMotion) -> Self:
        right, down = shot.moved.T
        horizons = horizon + _TILT * np.tanh((down - np.median(down)) / _TILT)
        lowest = stance.feet - _LEAST_ABOVE * (stance.feet - stance.tops)
        horizons = np.minimum(horizons, np.maximum(lowest, 0.03)).clip(0.03, 0.95)
        turns = np.array([vanishing_shift(x, shot.aspect) for x in right - np.median(right)])
        slope = (1 - FAR) / max(1 - horizon, 0.05)
        offsets, travels = np.zeros((len(shot), 2)), np.zeros(len(shot))
        vantage = cls(shot.aspect, slope, horizons, turns, offsets, travels)
        for frame in range(len(shot) - 1):
            foot = np.array([stance.columns[frame], min(stance.feet[frame], 1)])
            move = motion(frame, foot[1], foot[0])[:2]
            offsets[frame + 1] = vantage._under(frame, foot) - vantage._under(
                frame + 1, foot + move
            )
            travels[frame + 1] = travels[frame] + move[0]
        return vantage

    def plane(self, frame: int) -> np.ndarray:
        """Return the homography from (x, y, 1) to swatches of the ground. Its last row gives the scale there."""
        side = _SWATCH * min(self.aspect, 1)
        depth = np.array([0, self.slope, FAR - self.slope * self.horizons[frame]])
        across = np.array([1, 0, -self.aspect / 2 - self.turns[frame]]) / side
        along = (depth - (0, 0, 1)) / (self.slope * side)
        return np.array([across, along, depth]) + np.outer([*self.offsets[frame], 0], depth)

    def _under(self, frame: int, point: np.ndarray) -> np.ndarray:
        *place, depth = self.plane(frame) @ [*point, 1]
        return np.array(place) / max(depth, FAR / 2)


def _steadied(curve: np.ndarray) -> np.ndarray:
    """Average a curve. Its ends stay, or the horizon would lag behind a car that drives off."""
    longer = np.pad(curve, _STEADY // 2, "reflect", reflect_type="odd")
    return np.convolve(longer, np.full(_STEADY, 1 / _STEADY), "valid")
