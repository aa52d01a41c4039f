"""The virtual camera of a *place*: a replacement background that shows a sampled effect, such as a sea.

The camera follows the real one, so that the new ground stays under the subject's feet. Rows and lengths are in frame heights.
Positions on the ground are in *swatches*, the square tiles of its texture.
"""

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Self

import numpy as np

from soundini.kit.ground import vanishing_shift
from soundini.kit.layout import GroundMotion
from soundini.rendering.placement.staging import Part
from soundini.scene.framing import Framing
from soundini.scene.shot import ShotFootage

_SCALE_AT_HORIZON = 0.2  # scale of the ground at the horizon, relative to the frame's bottom
_SWATCH_SIDE = 0.72  # side of the nearest swatch, relative to the frame's shorter side
_MAX_HORIZON_SHIFT = 0.14  # maximum shift of the horizon due to camera tilt
_HORIZON_ABOVE_FEET = {"ground": 0.6, "sky": 0.3}  # by default, in subject heights
_HORIZON_RANGES = {"ground": (0.27, 0.6), "sky": (0.52, 0.78)}
"""Limits of the horizon's row. They leave room for the effect, and for the scenery on the other side of the horizon."""
_SMOOTHING_FRAMES = 13  # so that the subject's footsteps do not shake the horizon
_DEFAULT_HEAD_AND_FEET = (0.4, 0.85)  # rows for a shot without a subject


@dataclass(frozen=True, eq=False)
class Stance:
    """The row of the subject's feet and its column in each of ``T`` frames, and its usual height.

    Args:
        limit: the lowest base row of a horizon that stays clear of every member's feet through the whole shot.
    """

    feet: np.ndarray
    columns: np.ndarray
    height: float
    limit: float

    @classmethod
    def of(
        cls,
        measured: Sequence[Sequence[tuple[float, float, float] | None]],
        shot: ShotFootage,
        framing: Framing,
    ) -> Self:
        """Follow the first of each frame's members, the lead. If no frame has it, use the usual position of the figures."""
        leads = {frame: cast[0] for frame, cast in enumerate(measured) if cast and cast[0]}
        if not leads:
            rows = np.flatnonzero(framing.subject.max(1) > 0.5) + 1
            ends = rows[[0, -1]] / len(framing.subject) if len(rows) else _DEFAULT_HEAD_AND_FEET
            leads = {0: (*ends, shot.aspect / 2)}
        lead = np.array([*leads.values()]).T
        tops, feet, columns = (_smoothed(np.interp(range(len(shot)), [*leads], x)) for x in lead)
        limits = feet - _clearance(feet - tops)
        for frame, cast in enumerate(measured):
            for top, foot, _ in filter(None, cast[1:]):
                limits[frame] = min(limits[frame], foot - _clearance(foot - top))
        limit = float(_smoothed(limits - _tilts(shot)).min())
        return cls(feet, columns, float(np.median(feet - tops)), limit)

    @property
    def is_cut(self) -> bool:
        """Whether the frame's bottom edge usually cuts off the feet."""
        return bool(np.median(self.feet) > 0.985)

    def horizon(self, part: Part, filmed: float | None) -> float:
        """Return the base row of the new horizon. ``filmed`` is the row of the real horizon, if the shot has one."""
        row = float(np.median(self.feet)) - _HORIZON_ABOVE_FEET[part] * self.height
        if filmed is not None and part == "ground" and not self.is_cut:
            row = filmed
        return round(max(min(float(np.clip(row, *_HORIZON_RANGES[part])), self.limit), 0.05), 3)


@dataclass(frozen=True, eq=False)
class Vantage:
    """The camera in each of ``T`` frames of a shot.

    A shake or a short pan turns the camera, and so moves the far land too. A longer pan becomes a travelling shot. Either
    way, the ground below the subject moves as the filmed ground did.

    Args:
        slope: the increase of the ground's scale per frame height below the horizon.
        horizons: the row of the horizon, ``[T]``.
        turns: the shift of the distant scenery to the right, ``[T]``.
        offsets: the position on the ground of the point below the camera, in swatches, ``[T, 2]``.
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
        right, horizons = shot.moved[:, 0], (horizon + _tilts(shot)).clip(0.03, 0.95)
        turns = np.array([vanishing_shift(x, shot.aspect) for x in right - np.median(right)])
        slope = (1 - _SCALE_AT_HORIZON) / max(1 - horizon, 0.05)
        offsets, travels = np.zeros((len(shot), 2)), np.zeros(len(shot))
        vantage = cls(shot.aspect, slope, horizons, turns, offsets, travels)
        for frame in range(len(shot) - 1):
            foot = np.array([stance.columns[frame], min(stance.feet[frame], 1)])
            move = motion(frame, foot[1], foot[0])[:2]
            footprint = vantage._on_ground(frame, foot)
            offsets[frame + 1] = footprint - vantage._on_ground(frame + 1, foot + move)
            travels[frame + 1] = travels[frame] + move[0]
        return vantage

    def plane(self, frame: int) -> np.ndarray:
        """Return the homography from (x, y, 1) to swatches of the ground. Its last row gives the scale there."""
        side = _SWATCH_SIDE * min(self.aspect, 1)
        depth = np.array([0, self.slope, _SCALE_AT_HORIZON - self.slope * self.horizons[frame]])
        across = np.array([1, 0, -self.aspect / 2 - self.turns[frame]]) / side
        along = (depth - (0, 0, 1)) / (self.slope * side)
        return np.array([across, along, depth]) + np.outer([*self.offsets[frame], 0], depth)

    def _on_ground(self, frame: int, point: np.ndarray) -> np.ndarray:
        *position, depth = self.plane(frame) @ [*point, 1]
        return np.array(position) / max(depth, _SCALE_AT_HORIZON / 2)


def _clearance(height: np.ndarray | float) -> np.ndarray:
    """Return how far the horizon lies at least above the feet of a figure of some height, which then wades well below it."""
    return np.maximum(0.3 * height, 0.1)


def _tilts(shot: ShotFootage) -> np.ndarray:
    """Return how far the camera's tilt shifts the horizon down in each frame."""
    down = shot.moved[:, 1]
    return _MAX_HORIZON_SHIFT * np.tanh((down - np.median(down)) / _MAX_HORIZON_SHIFT)


def _smoothed(curve: np.ndarray) -> np.ndarray:
    """Return a curve's moving average. The end points are preserved, or it would lag behind a car that drives off."""
    longer = np.pad(curve, _SMOOTHING_FRAMES // 2, "reflect", reflect_type="odd")
    return np.convolve(longer, np.full(_SMOOTHING_FRAMES, 1 / _SMOOTHING_FRAMES), "valid")
