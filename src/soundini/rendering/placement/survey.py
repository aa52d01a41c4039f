"""Measure a shot once for all its edits: its horizon, the motion of its ground, and the positions (*sites*) of effects.

The result is a *layout* for each frame. It is measured on the shot's *views*, a few frames that are run through the scene parser.
Lengths are in heights of the *stage*, the frame without its black bars and its camera roll.
"""

from bisect import bisect_right
from collections.abc import Sequence
from dataclasses import replace
from functools import cached_property
from threading import Lock
from typing import Any
from weakref import WeakKeyDictionary

import cv2
import numpy as np

from soundini.base.resize import shrink
from soundini.kit.effect import Effect
from soundini.kit.ground import FOCAL_LENGTH, UNSEEN_GROUND, vanishing_row, vanishing_shift
from soundini.kit.layout import Shot, ShotLayout, View
from soundini.kit.water import MIN_GROUND_COVERAGE, MIN_WATER_COVERAGE
from soundini.rendering.placement.sites import point_in_frame
from soundini.scene.advance import Advance, find_advances
from soundini.scene.footage import Footage
from soundini.scene.matching import agreement, median_move
from soundini.scene.mattes import MatteSource
from soundini.scene.parts import FOREGROUND, total_share
from soundini.scene.shot import ShotFootage

_STRIP_SIZE = (0.07, 0.45)  # vertical and horizontal scale of the window for fitting local motion
_FOLLOWED_ROW = 0.85  # row at which a plane of water is locked to the ground's motion
_LONG_TRAVEL = 1.0  # camera travel after which a fixed river would leave the frame
_OUTLIER_DISTANCE = 0.004  # residual above which a tracked point gets little weight
_REGULARISATION = 0.002
"""Added to the variance of the points' columns, so that noise does not scale a fire when little ground is visible."""
_FITTING_ROUNDS = 3
_STATIC_MAP_SIZE = (32, 18)  # columns and rows of the map of static scenery
_STATIC_MAP_STEP = 16  # minimum number of frames between two such maps
_PARALLAX_FRAMES = 24
"""Radius of the median filter on parallax. Briefer motion comes from objects that pass over the ground."""
_MAX_PARALLAX = 4.0  # maximum parallax of a point, relative to that of the ground as a whole
_RESTING_ROW = 10.0
"""Row at which a point stops once the camera has driven over it. It is so far below the frame that no flame is visible."""
_MAX_HORIZON_RISE = 0.15  # maximum shift of the horizon due to a zoom
_LOW_TILT_QUANTILE = 0.1
"""Quantile of the camera's tilt that is taken as zero. At that tilt, water in front of the scene has its default row."""

type Track = list[tuple[float, float, float]]
"""Row, column and scale of a point on the stage in each frame of a shot."""

_SURVEYS: WeakKeyDictionary[Footage, dict[ShotFootage, Survey]] = WeakKeyDictionary()
"""Cache of the surveys of each ``Footage`` object, for its lifetime. Footage with other mattes has its own entry."""


def survey_shot(footage: Footage, shot: ShotFootage) -> Survey:
    """Return the survey of a shot, and free the views of all other shots. Nothing is parsed before it is needed."""
    surveys = _SURVEYS.setdefault(footage, {})
    for other in surveys.copy().keys() - {shot}:
        surveys[other].release()
    return surveys.setdefault(shot, Survey(shot, footage.mattes))


class Survey:
    """The measurements of one shot, computed lazily."""

    def __init__(self, footage: ShotFootage, mattes: MatteSource) -> None:
        self._filmed, self._footage = footage, footage.level
        self._mattes = mattes
        self._own_sites: dict[Effect, list[Any]] = {}
        self._lock = Lock()

    @cached_property
    def shot(self) -> Shot:
        """The shot in the form that is passed to effects."""
        ground, framing = self._ground, self._mattes.framing(self._filmed)
        return Shot([*ground.views.values()], len(self._footage), ground.motion, framed=framing)

    @property
    def advances(self) -> list[Advance | None]:
        """The camera's forward motion from each frame to the next, or None where it does not drive forwards."""
        return self._ground.advances

    def find_vanishing_rows(self) -> list[float] | None:
        """Return the ground's vanishing line per frame, as a fraction of the frame's height, or None if no ground is visible."""
        layout, level = self.shot.layout, self._footage
        if layout.ground <= MIN_GROUND_COVERAGE:
            return None
        rows = (vanishing_row(layout.horizon + down) for down in level.moved[:, 1])
        return [point_in_frame(level, n, row, level.aspect / 2)[1] for n, row in enumerate(rows)]

    @cached_property
    def _ground(self) -> _GroundMotion:
        return _GroundMotion(self._footage, self._mattes)

    def release(self) -> None:
        """Free the views, which take up to 16 MB, until they are needed again. The layouts and sites stay."""
        vars(self).pop("shot", None)
        vars(self).pop("_ground", None)

    def lay_out(self, effects: Sequence[Effect], pointed: Track) -> list[ShotLayout]:
        """Return the layout of each frame, including the sites of ``effects``.

        Args:
            pointed: the track of the point at which the effects must stand. If it is empty, they choose their own sites.
        """
        with self._lock:
            aimed = replace(self.shot, pointed=pointed)
            sites = {
                each.name: each.sites_in(aimed) if pointed and each.spot else self._sites_of(each)
                for each in effects
                if each.place
            }
            plain = self._layouts_without_sites
        return [
            replace(
                layout,
                sites={name: sites[name][frame] for name in sites},
                pointed=pointed[frame] if pointed else None,
            )
            for frame, layout in enumerate(plain)
        ]

    def _sites_of(self, effect: Effect) -> list[Any]:
        if effect not in self._own_sites:
            self._own_sites[effect] = effect.sites_in(self.shot)
        return self._own_sites[effect]

    @cached_property
    def _layouts_without_sites(self) -> list[ShotLayout]:
        footage = self._footage
        layouts = _follow_layout(self.shot, footage)
        rows = [
            0.5 + complex(footage.to_stage(n, np.array(each.focus))).imag - footage.moved[n, 1]
            for n, each in enumerate(self.advances)
            if each
        ]
        road_end = float(np.median(rows)) if 2 * len(rows) > len(footage) else None
        return [replace(each, road_end=road_end) for each in layouts]


def _follow_layout(shot: Shot, footage: ShotFootage) -> list[ShotLayout]:
    """Move the shot's layout with the camera, and return it for each frame."""
    layout = shot.layout
    moved = footage.moved
    above = 0.5 + UNSEEN_GROUND - layout.horizon - moved[:, 1]
    zoom = footage.zoom / np.median(footage.zoom[[view.frame for view in shot.views]])
    rises = (above * (zoom - 1)).clip(-_MAX_HORIZON_RISE, _MAX_HORIZON_RISE)
    tilts = moved[:, 1] - np.quantile(moved[:, 1], _LOW_TILT_QUANTILE)
    below = 1 - np.array([vanishing_row(row) for row in layout.horizon - rises + moved[:, 1]])
    has_plane = layout.ground > MIN_GROUND_COVERAGE or layout.water > MIN_WATER_COVERAGE
    reaches = np.median(below) / below if has_plane else np.ones(len(shot))
    layouts = [
        replace(layout, horizon=layout.horizon - rise, rise=rise, zoom=size, tilt=tilt, reach=reach)
        for rise, size, tilt, reach in np.column_stack([rises, zoom, tilts, reaches]).tolist()
    ]
    if not has_plane or layout.water > MIN_WATER_COVERAGE:
        return layouts
    drifts, travel = _straightened(_drifts(shot, footage, layouts), moved)
    return [
        replace(each, drift=tuple(drift), travel=travel)
        for each, drift in zip(layouts, drifts.tolist(), strict=True)
    ]


class _GroundMotion:
    """The motion of the ground in a shot: that of the background, plus the parallax of a camera that travels.

    Points and moves are complex numbers x + iy, from the middle of the stage.

    Attributes:
        views: the parsed views by frame index. Further frames are parsed only if something is tracked.
    """

    def __init__(self, footage: ShotFootage, mattes: MatteSource) -> None:
        self._footage = footage
        self._mattes = mattes
        self.views: dict[int, View] = {}
        for frame in footage.views:
            image = footage.picture(frame)
            right, down = footage.moved[frame].tolist()
            self.views[frame] = View(image, self._mattes.parts(image), (right, down), frame)

    def motion(self, frame: int, row: float, column: float) -> tuple[float, float, float]:
        """Return the ground's motion to the next frame at a point: right, down, and the relative change of scale."""
        footage = self._footage
        half = footage.aspect / 2
        # Points far outside the frame move like points just outside it.
        point = complex(min(max(column - half, -2 * half), 2 * half), min(max(row - 0.5, -1), 1))
        background = footage.matches[frame].motion
        before = footage.to_frame(frame, np.array(point))
        advance = self.advances[frame]
        if advance and np.imag(before) > advance.focus.imag - UNSEEN_GROUND:
            if row > _RESTING_ROW:
                return 0.0, 0.0, 0.0
            move, growth = advance.at(complex(before))
            move = complex(footage.to_stage(frame + 1, before + move)) - point
            # Stop scaling points that have passed under the camera, or they would grow without end.
            return move.real, move.imag, growth if point.imag < 1 else 0.0
        move = complex(footage.to_stage(frame + 1, before + background.at(before))) - point
        in_view = complex(min(max(point.real, -half), half), min(max(point.imag, -0.5), 0.5))
        parallax, growth = _fit_local_motion(*self._points[frame], in_view)
        limit = _MAX_PARALLAX * self._parallax[frame]
        weight = min(1.0, limit / max(abs(parallax), abs(growth) / 2, 1e-9))
        move += weight * parallax
        return move.real, move.imag, background.twist.real + weight * growth

    @cached_property
    def advances(self) -> list[Advance | None]:
        return find_advances(self._footage.matches, lambda frame: self._points[frame][2])

    @cached_property
    def _points(self) -> list[tuple[np.ndarray, np.ndarray, np.ndarray]]:
        """For each frame: the tracked points, their motion relative to the background, and the confidence that each is static."""
        footage = self._footage
        maps = {frame: _static_map(view.shares) for frame, view in self.views.items()}
        for frame in footage.copies:
            if min(abs(frame - other) for other in maps) >= _STATIC_MAP_STEP:
                maps[frame] = _static_map(self._mattes.parts(footage.picture(frame)))
        parsed = sorted(maps)
        found = []
        for frame, match in enumerate(footage.matches):
            tracks = match.tracks.astype(float)
            points, moves = np.ascontiguousarray(tracks[:, :4]).view(complex).T
            staged = footage.to_stage(frame, points)
            parallax = footage.to_stage(frame, points + moves - match.motion.at(points)) - staged
            after = bisect_right(parsed, frame)
            static = np.min([maps[each] for each in parsed[max(0, after - 1) : after + 1]], 0)
            height, width = static.shape
            rows = ((np.imag(staged) + 0.5) * height).astype(int).clip(0, height - 1)
            columns = ((np.real(staged) / footage.aspect + 0.5) * width).astype(int)
            weights = tracks[:, 4] * static[rows, columns.clip(0, width - 1)]
            found.append((staged, parallax, weights))
        return found

    @cached_property
    def _parallax(self) -> list[float]:
        """The median speed of the near ground relative to the background, in a window around each frame."""
        speeds = []
        for points, parallax, weights in self._points:
            near = weights * np.maximum(np.imag(points), 0)
            speeds.append(abs(median_move(parallax, near)) if near.sum() > _REGULARISATION else 0.0)
        span = _PARALLAX_FRAMES
        windows = (speeds[max(0, n - span) : n + span + 1] for n in range(len(speeds)))
        return [float(np.median(window)) for window in windows]


def _static_map(shares: np.ndarray) -> np.ndarray:
    """Return a small map that is 1 away from people, animals, vehicles and water, which move by themselves."""
    moving = shrink(total_share(shares, *FOREGROUND, "water"), _STATIC_MAP_SIZE)
    return np.clip(1 - 2 * cv2.dilate(moving, np.ones((3, 3))), 0, 1)


def _drifts(shot: Shot, footage: ShotFootage, layouts: Sequence[ShotLayout]) -> np.ndarray:
    """Return the :attr:`ShotLayout.drift` of each frame: the offset that keeps a plane of water fixed to the ground."""

    def on_plane(number: int, row: float, aside: float) -> np.ndarray:
        right, down = footage.moved[number]
        layout = layouts[number]
        top = vanishing_row(layout.horizon + down)
        near = max((row - top) / (1 - top), 0.1) / layout.reach
        turned = vanishing_shift(right, footage.aspect)
        across = (aside - turned) / near - right + turned
        return np.array([across, FOCAL_LENGTH * layout.zoom / near])

    steps = [np.zeros(2)]
    for number in range(len(shot) - 1):
        right, down, _ = shot.ground_motion(number, _FOLLOWED_ROW, footage.aspect / 2)
        after = on_plane(number + 1, _FOLLOWED_ROW + down, right)
        steps.append(on_plane(number, _FOLLOWED_ROW, 0) - after)
    return np.cumsum(steps, 0)


def _straightened(drifts: np.ndarray, moved: np.ndarray) -> tuple[np.ndarray, tuple[float, float]]:
    """Limit how far drifts deviate from a straight path, and return that path too. This keeps the water in the frame."""
    positions = drifts - moved * (1, 0)
    length = float(np.linalg.norm(positions[-1]))
    direction = positions[-1] / length if length > _LONG_TRAVEL else np.zeros(2)
    detour = positions - np.outer(positions @ direction, direction)
    far = np.linalg.norm(detour, axis=1, keepdims=True) / _LONG_TRAVEL
    right, forwards = (length * direction).tolist()
    return drifts - detour + detour / (1 + far**4) ** 0.25, (right, forwards)


def _fit_local_motion(
    points: np.ndarray, moves: np.ndarray, weights: np.ndarray, point: complex
) -> tuple[complex, float]:
    """Fit the displacement and the relative change of scale at ``point`` to nearby displacements, robustly against outliers."""
    aside = np.real(points) - point.real
    above = np.imag(points) - point.imag
    near = weights / (1 + (above / _STRIP_SIZE[0]) ** 2 + (aside / _STRIP_SIZE[1]) ** 2) ** 3
    if near.sum() < 1e-3:
        return 0j, 0.0
    move = median_move(moves, near)
    growth = 0.0
    for _ in range(_FITTING_ROUNDS):
        inlier_weights = near * agreement(moves - move - growth * aside, _OUTLIER_DISTANCE)
        inlier_weights /= inlier_weights.sum()
        centred = aside - inlier_weights @ aside
        variance = inlier_weights @ centred**2 + _REGULARISATION
        growth = float((inlier_weights * centred) @ np.real(moves) / variance)
        move = complex(inlier_weights @ (moves - growth * aside))
    return move, growth
