"""The layout of a shot. It is computed once per shot, so that effects stay in place from frame to frame.

A :class:`Shot` holds a few segmented frames, its *views*. From these it derives a :class:`ShotLayout`: the horizon, and maps of
the sky, the ground and the walls. A *part* is a class of the segmentation, such as ``sky``, and its *share* is its probability
at a pixel. *Figures* are people, animals and vehicles.
"""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from functools import cached_property
from typing import Any

import cv2
import numpy as np

from soundini.base.resize import shrink
from soundini.scene.framing import Framing
from soundini.scene.parts import FOREGROUND, total_share

GRID_ROWS = 54  # height of the small grid on which views are analysed

MIN_ROW_COVERAGE = 0.15  # fraction of a row that must be ground (or sky) to classify it as such
DEFAULT_HORIZON = 0.45  # fallback for a frame without ground and sky, in frame heights
DEEP_GROUND_HEIGHT = 0.2  # ground this tall (frame heights) is accepted even behind a hedge
CERTAIN_GROUND_SHARE = 0.65  # probability threshold for ground; far slopes stay below it

WHITE_LEVEL = 0.75  # a colour is white if its darkest channel is at least this bright

SCALE_RELAXATION = 0.002  # per-frame pull of a tracked point's scale towards 1, against drift

MIN_SCALE = 0.05  # limits on a tracked point's scale
MAX_SCALE = 5.0

FAST_GROWTH = 0.03  # above this growth per frame, backward tracking refines each step

GroundMotion = Callable[[int, float, float], tuple[float, float, float]]
"""Takes a frame, a row and a column. Returns how the ground there moves to the next frame: right, down, and relative growth."""


@dataclass(frozen=True)
class View:
    """A frame of a shot with its segmentation.

    Args:
        picture: of any size, ``[H, W, 3]`` in [0, 1] or ``uint8``.
        shares: the share of each part at each pixel, ``[parts, h, w]``.
        camera: shift of the scene since the shot's first frame (right, down), frame heights.
        frame: the number of the frame in the shot.
    """

    picture: np.ndarray
    shares: np.ndarray
    camera: tuple[float, float] = (0.0, 0.0)
    frame: int = 0

    def on_grid(self, values: np.ndarray) -> np.ndarray:
        """Shrink a field or an image to :data:`GRID_ROWS` rows."""
        height, width = self.picture.shape[:2]
        return shrink(values, (max(2, round(GRID_ROWS * width / height)), GRID_ROWS))

    @cached_property
    def colors(self) -> np.ndarray:
        """The frame on the grid, in [0, 1]."""
        colors = self.on_grid(self.picture).astype(np.float32)
        return colors / 255 if self.picture.dtype == np.uint8 else colors

    def parts(self, *names: str) -> np.ndarray:
        """Return the summed probability of the named parts, on the grid."""
        return self.on_grid(total_share(self.shares, *names))

    @property
    def horizon(self) -> float:
        """The first row with ground, or else the last row with sky, in frame heights."""
        ground, sky = (
            np.flatnonzero((total_share(self.shares, *names) > 0.5).mean(1) > MIN_ROW_COVERAGE)
            for names in (("ground", "water"), ("sky",))
        )
        rows = [*ground[:1], *sky[-1:] + 1]
        return float(rows[0]) / self.shares.shape[1] if rows else DEFAULT_HORIZON


@dataclass(frozen=True, eq=False)
class SceneMap:
    """A 2D map in scene coordinates, like a panorama of the shot. It has :data:`GRID_ROWS` rows per frame height.

    Args:
        values: ``[rows, columns]``.
        first: row and column of ``values[0, 0]``, relative to the top left corner of the shot's first frame.
    """

    values: np.ndarray
    first: np.ndarray

    @classmethod
    def total(cls, fields: Sequence[np.ndarray], shifts: np.ndarray) -> SceneMap:
        """Sum the fields of several views, after aligning them by the camera's ``shifts`` in rows and columns."""
        first = -shifts.max(0)
        total = np.zeros(np.array(fields[0].shape) - shifts.min(0) - first, np.float32)
        for values, (top, left) in zip(fields, -shifts - first, strict=True):
            total[top : top + values.shape[0], left : left + values.shape[1]] += values
        return cls(total, first)

    @classmethod
    def mean(cls, fields: Sequence[np.ndarray], shifts: np.ndarray) -> SceneMap:
        count = cls.total([np.ones_like(each) for each in fields], shifts)
        return cls(cls.total(fields, shifts).values / (count.values + 1e-6), count.first)

    def at(self, rows: np.ndarray | float, columns: np.ndarray) -> np.ndarray:
        """Look up positions in the coordinates of the shot's first frame, in frame heights. They are clamped to the map."""
        row = (np.floor(GRID_ROWS * np.asarray(rows)) - self.first[0]).astype(int)
        column = (np.floor(GRID_ROWS * columns) - self.first[1]).astype(int)
        high, wide = self.values.shape
        return self.values[np.clip(row, 0, high - 1), np.clip(column, 0, wide - 1)]


@dataclass(frozen=True, eq=False)
class ShotLayout:
    """The layout of a shot in one of its frames. Jobs store these fields. Fractions of the frame are medians over the shot.

    Args:
        horizon: row where the ground begins, frame heights, before the camera's shift is added.
        sky: fraction of the frame that is open sky.
        water: fraction that is open water. White water is left out, because it is misclassified snow.
        ground: fraction that certainly is ground or water. Only the frame's lower half is measured, because a far field
            behind a wall cannot be flooded.
        open: a map with one row: how much of the frame's upper half is sky in each column, or at least free of figures.
        low: a map of the ground and the water.
        rise: how far a zoom has raised the horizon. ``horizon`` includes it.
        zoom: the scene's scale, relative to its typical scale in the shot.
        tilt: the scene's downward shift in frame heights, relative to the frames in which the camera points lowest.
        reach: the number of rows below the vanishing point in a typical frame, divided by that number in this frame.
        drift: the camera's translation over the ground so far (right, forwards), without its rotation. Lengths are frame
            heights, as they appear at the bottom of the frame.
        travel: the total ``drift`` of the shot if it is large, and otherwise zero.
        sites: what each effect's ``place`` chose for this frame, by the effect's name.
        pointed: this frame's item of :attr:`Shot.pointed`, if there is one.
        close_up: see :attr:`Framing.close_up`.
        sure_sky: the :func:`mean_confidence` of the sky.
        walls: a map of the walls, which continue behind figures.
        waters: a map of the open water.
        road_end: like ``horizon``, the row towards which the camera drives, or None if it mostly does not drive.
    """

    horizon: float
    sky: float
    water: float
    ground: float
    open: SceneMap
    low: SceneMap
    close_up: float
    sure_sky: float
    walls: SceneMap
    waters: SceneMap
    drift: tuple[float, float] = (0.0, 0.0)
    travel: tuple[float, float] = (0.0, 0.0)
    sites: Mapping[str, Any] = field(default_factory=dict)
    rise: float = 0.0
    pointed: tuple[float, float, float] | None = None
    zoom: float = 1.0
    tilt: float = 0.0
    reach: float = 1.0
    road_end: float | None = None


@dataclass(frozen=True)
class Spot:
    """The position of an effect in a frame, and its size at the full amount. Lengths are frame heights.

    Args:
        row: with ``column``, the point that the user can choose.
        is_foot: whether the effect rises from that point. Otherwise the point is the effect's centre.
    """

    row: float
    column: float
    height: float
    width: float
    is_foot: bool = False


@dataclass(frozen=True)
class Shot:
    """The frames between two cuts, as passed to an effect's ``place``. Rows and columns are in frame heights.

    Args:
        views: up to eight segmented frames, spread evenly.
        length: number of frames, which ``len`` gives too.
        pointed: row, column and scale in each frame of the point that the user chose, as :meth:`track` returns them. It is
            empty if there is none, and for an effect that declares no ``spot``.
        framed: a precomputed :attr:`framing`. If None, the framing is derived from the views.
    """

    views: Sequence[View]
    length: int = 1
    ground_motion: GroundMotion = lambda frame, row, column: (0.0, 0.0, 0.0)
    pointed: Sequence[tuple[float, float, float]] = ()
    framed: Framing | None = None

    def __len__(self) -> int:
        return self.length

    @cached_property
    def framing(self) -> Framing:
        return self.framed or Framing.of([view.shares for view in self.views])

    @property
    def shifts(self) -> np.ndarray:
        """Shift of the scene in each view, in rows and columns of the grid."""
        cameras = np.array([view.camera[::-1] for view in self.views])
        return np.round(GRID_ROWS * cameras).astype(int)

    def coverage(self, *names: str) -> float:
        """Return the median fraction of the frame that the named parts cover together."""
        return float(np.median([total_share(view.shares, *names).mean() for view in self.views]))

    def track(self, frame: int, row: float, column: float) -> list[tuple[float, float, float]]:
        """Follow a point on the ground from one frame through all others, and return its row, column and scale in each."""

        def follow(frames: range, direction: int) -> list[tuple[float, float, float]]:
            path = [(row, column, 1.0)]
            for number in frames:
                y, x, scale = path[-1]
                right, down, growth = self.ground_motion(number, y, x)
                if direction < 0 and abs(growth) > FAST_GROWTH:
                    # Evaluate the motion again at the step's start. In perspective, the earlier step is shorter by ``share``.
                    share = 1 / max(1 + 2 * growth, 0.5)
                    start = y - share * down, x - share * right
                    right, down, growth = self.ground_motion(number, *start)
                    growth /= 1 + growth
                scale = (1 + direction * growth) * scale ** (1 - SCALE_RELAXATION)
                scale = min(max(scale, MIN_SCALE), MAX_SCALE)
                path.append((y + direction * down, x + direction * right, scale))
            return path

        earlier = follow(range(frame - 1, -1, -1), -1)
        return [*earlier[:0:-1], *follow(range(frame, self.length - 1), 1)]

    @cached_property
    def layout(self) -> ShotLayout:
        """The layout that all frames share, without drift and sites."""
        views = self.views
        grounds = [view.parts("ground", "water") for view in views]
        half = GRID_ROWS // 2
        openness = [view.parts("sky") + 0.1 * (1 - view.parts(*FOREGROUND)) for view in views]
        water = [view.parts("water") * (view.colors.min(-1) < WHITE_LEVEL) for view in views]
        near_ground = [(each[half:] > CERTAIN_GROUND_SHARE).sum() / each.size for each in grounds]
        walls, figures = (
            SceneMap.mean([view.parts(*names) for view in views], self.shifts)
            for names in (("building",), FOREGROUND)
        )
        return ShotLayout(
            horizon=float(np.median([_find_ground_top(view) - view.camera[1] for view in views])),
            sky=self.coverage("sky"),
            water=float(np.median(np.mean(water, (1, 2)))),
            ground=float(np.median(near_ground)),
            open=SceneMap.mean(
                [each[:half].mean(0)[None] for each in openness], self.shifts * (0, 1)
            ),
            low=SceneMap.mean(grounds, self.shifts),
            close_up=self.framing.close_up,
            sure_sky=mean_confidence(np.array([view.parts("sky") for view in views])),
            walls=SceneMap(walls.values / (1.02 - figures.values), walls.first),
            waters=SceneMap.mean(water, self.shifts),
        )


def mean_confidence(share: np.ndarray) -> float:
    """Return the mean probability of a part over the pixels where it is detected."""
    return float((share**3).sum() / ((share**2).sum() + 1e-3))


def _find_ground_top(view: View) -> float:
    """Return the row up to which the ground reaches without a gap from the bottom of the frame, in frame heights.

    An obstacle in front of a large area of ground, such as a hedge, is not treated as a gap.
    """
    ground = view.parts("ground", "water") > CERTAIN_GROUND_SHARE
    is_uncovered = view.parts(*FOREGROUND) < 0.5
    row_coverage = ground.sum(1, keepdims=True) / np.maximum(is_uncovered.sum(1, keepdims=True), 1)
    if row_coverage.max() < MIN_ROW_COVERAGE:
        return view.horizon
    ground_rows = np.flatnonzero(row_coverage > 0.5)
    foot = ground_rows[-1] if len(ground_rows) > DEEP_GROUND_HEIGHT * GRID_ROWS else GRID_ROWS
    rows = np.flatnonzero(cv2.blur(row_coverage, (1, 5))[:foot] < MIN_ROW_COVERAGE)
    return float(rows[-1] + 1) / GRID_ROWS if len(rows) else 0.0
