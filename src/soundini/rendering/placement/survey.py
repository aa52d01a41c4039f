"""Survey a shot once for all its edits: its horizon, the motion of its ground, and the sites that effects choose."""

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
from soundini.kit.water import HAS_GROUND, HAS_WATER
from soundini.scene.advance import Advance, find_advances
from soundini.scene.footage import Footage
from soundini.scene.matching import agreement, median_move
from soundini.scene.mattes import MatteSource
from soundini.scene.parts import FOREGROUND, total_share
from soundini.scene.shot import ShotFootage

STRIP = (0.07, 0.45)
"""Deviation in height and width of the strip of ground that is followed: what is equally far away moves alike."""
FOLLOWED_ROW = 0.85
"""Row at which water stays exactly with the ground, frame heights."""
LONG_WAY = 1.0
"""Camera travel after which a river leaves the frame, frame heights."""
OUTLIER = 0.004
"""Difference in movement, frame heights, from which a place hardly counts."""
STEADY = 0.002
"""Variance of columns that is added, so that fires do not grow by chance where little ground is seen."""
ROUNDS = 3
"""Rounds in which the movement of the ground is improved."""
GRID = (32, 18)
"""Columns and rows of the map of what stands still by itself."""
PARSED_STEP = 16
"""Frames from one such map to the next, at least."""
PASSING = 24
"""Frames before and after one in which the ground must mostly move against the background. What is shorter passes over it."""
NEARER = 4.0
"""Factor by which a place may move more against the background than the ground as a whole."""
LEFT_BEHIND = 10.0
"""Row at which a point rests once the camera has driven over it, frame heights. Nothing reaches into the frame from there."""
MOST_RISE = 0.15
"""How far a zoom moves the horizon at most, frame heights."""
LOWEST_LOOK = 0.1
"""Fraction of a shot's frames in which the camera looks lower than where water in front has its place."""

Track = list[tuple[float, float, float]]
"""Row, column and scale of a point on the stage in each frame of a shot."""

_SURVEYS: WeakKeyDictionary[Footage, dict[ShotFootage, Survey]] = WeakKeyDictionary()
"""What was found in the shots of some footage, for as long as that is kept. With other mattes, it is other footage."""


def survey_shot(footage: Footage, shot: ShotFootage) -> Survey:
    """Return the survey of a shot. Nothing is parsed before it is needed, and the views of other shots leave the memory."""
    surveys = _SURVEYS.setdefault(footage, {})
    for other in surveys.copy().keys() - {shot}:
        surveys[other].release()
    return surveys.setdefault(shot, Survey(shot, footage.mattes))


class Survey:
    """What is found in a shot, on the level stage."""

    def __init__(self, footage: ShotFootage, mattes: MatteSource) -> None:
        self._filmed, self._footage = footage, footage.level
        self._mattes = mattes
        self._own_sites: dict[Effect, list[Any]] = {}
        self._lock = Lock()

    @cached_property
    def shot(self) -> Shot:
        """The shot as effects see it."""
        ground, framing = self._ground, self._mattes.framing(self._filmed)
        return Shot([*ground.views.values()], len(self._footage), ground.motion, framed=framing)

    @property
    def advances(self) -> list[Advance | None]:
        """How the camera drives over the ground from each frame to the next, where it does."""
        return self._ground.advances

    @cached_property
    def _ground(self) -> _Ground:
        return _Ground(self._footage, self._mattes)

    def release(self) -> None:
        """Free the views, which take up to 16 MB, until they are needed again. What was found in them stays."""
        vars(self).pop("shot", None)
        vars(self).pop("_ground", None)

    def lay_out(self, effects: Sequence[Effect], pointed: Track) -> list[ShotLayout]:
        """Return the layout of each frame, with the sites of some effects. Without a point, they choose their own."""
        with self._lock:
            aimed = replace(self.shot, pointed=pointed)
            sites = {
                each.name: each.sites_in(aimed) if pointed and each.spot else self._own(each)
                for each in effects
                if each.place
            }
            plain = self._plain
        return [
            replace(
                layout,
                sites={name: sites[name][frame] for name in sites},
                pointed=pointed[frame] if pointed else None,
            )
            for frame, layout in enumerate(plain)
        ]

    def _own(self, effect: Effect) -> list[Any]:
        if effect not in self._own_sites:
            self._own_sites[effect] = effect.sites_in(self.shot)
        return self._own_sites[effect]

    @cached_property
    def _plain(self) -> list[ShotLayout]:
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
    """Return the layout in each frame of a shot, without sites."""
    layout = shot.layout
    moved = footage.moved
    above = 0.5 + UNSEEN_GROUND - layout.horizon - moved[:, 1]
    zoom = footage.zoom / np.median(footage.zoom[[view.frame for view in shot.views]])
    rises = (above * (zoom - 1)).clip(-MOST_RISE, MOST_RISE)
    tilts = moved[:, 1] - np.quantile(moved[:, 1], LOWEST_LOOK)
    below = 1 - np.array([vanishing_row(row) for row in layout.horizon - rises + moved[:, 1]])
    has_plane = layout.ground > HAS_GROUND or layout.water > HAS_WATER
    reaches = np.median(below) / below if has_plane else np.ones(len(shot))
    layouts = [
        replace(layout, horizon=layout.horizon - rise, rise=rise, zoom=size, tilt=tilt, reach=reach)
        for rise, size, tilt, reach in np.column_stack([rises, zoom, tilts, reaches]).tolist()
    ]
    if not has_plane or layout.water > HAS_WATER:
        return layouts
    drifts, travel = _straightened(_drifts(shot, footage, layouts), moved)
    return [
        replace(each, drift=tuple(drift), travel=travel)
        for each, drift in zip(layouts, drifts.tolist(), strict=True)
    ]


class _Ground:
    """The movement of the ground in a shot: that of the background, and more where it is nearer to a camera that travels.

    Attributes:
        views: by their frames. Further copies are parsed only if something is tracked.
    """

    def __init__(self, footage: ShotFootage, mattes: MatteSource) -> None:
        self._footage = footage
        self._mattes = mattes
        self.views: dict[int, View] = {}
        for frame in footage.views:
            picture = footage.picture(frame)
            right, down = footage.moved[frame].tolist()
            self.views[frame] = View(picture, self._mattes.parts(picture), (right, down), frame)

    def motion(self, frame: int, row: float, column: float) -> tuple[float, float, float]:
        """Return how the ground at a place moves to the next frame: right, down, and by which share it grows."""
        footage = self._footage
        half = footage.aspect / 2
        # What is far out of sight moves like what has just left.
        place = complex(min(max(column - half, -2 * half), 2 * half), min(max(row - 0.5, -1), 1))
        background = footage.matches[frame].motion
        before = footage.to_frame(frame, np.array(place))
        advance = self.advances[frame]
        if advance and np.imag(before) > advance.focus.imag - UNSEEN_GROUND:
            if row > LEFT_BEHIND:
                return 0.0, 0.0, 0.0
            move, growth = advance.at(complex(before))
            move = complex(footage.to_stage(frame + 1, before + move)) - place
            # What has passed below the camera would grow without end.
            return move.real, move.imag, growth if place.imag < 1 else 0.0
        move = complex(footage.to_stage(frame + 1, before + background.at(before))) - place
        seen = complex(min(max(place.real, -half), half), min(max(place.imag, -0.5), 0.5))
        more, growth = _movement(*self._points[frame], seen)
        kept = min(1.0, NEARER * self._parallax[frame] / max(abs(more), abs(growth) / 2, 1e-9))
        move += kept * more
        return move.real, move.imag, background.twist.real + kept * growth

    @cached_property
    def advances(self) -> list[Advance | None]:
        return find_advances(self._footage.matches, lambda frame: self._points[frame][2])

    @cached_property
    def _points(self) -> list[tuple[np.ndarray, np.ndarray, np.ndarray]]:
        """Points on the stage in each frame, their moves against the background, and how surely they are on the ground."""
        footage = self._footage
        maps = {frame: _fixed(view.shares) for frame, view in self.views.items()}
        for frame in footage.copies:
            if min(abs(frame - other) for other in maps) >= PARSED_STEP:
                maps[frame] = _fixed(self._mattes.parts(footage.picture(frame)))
        parsed = sorted(maps)
        found = []
        for frame, match in enumerate(footage.matches):
            tracks = match.tracks.astype(float)
            points, moves = np.ascontiguousarray(tracks[:, :4]).view(complex).T
            staged = footage.to_stage(frame, points)
            more = footage.to_stage(frame, points + moves - match.motion.at(points)) - staged
            after = bisect_right(parsed, frame)
            fixed = np.min([maps[each] for each in parsed[max(0, after - 1) : after + 1]], 0)
            rows = ((np.imag(staged) + 0.5) * GRID[1]).astype(int).clip(0, GRID[1] - 1)
            columns = ((np.real(staged) / footage.aspect + 0.5) * GRID[0]).astype(int)
            found.append((staged, more, tracks[:, 4] * fixed[rows, columns.clip(0, GRID[0] - 1)]))
        return found

    @cached_property
    def _parallax(self) -> list[float]:
        """How fast the near ground usually moves against the background around each frame."""
        speeds = []
        for points, more, weights in self._points:
            near = weights * np.maximum(np.imag(points), 0)
            speeds.append(abs(median_move(more, near)) if near.sum() > STEADY else 0.0)
        return [
            float(np.median(speeds[max(0, frame - PASSING) : frame + PASSING + 1]))
            for frame in range(len(speeds))
        ]


def _fixed(shares: np.ndarray) -> np.ndarray:
    """Return where no people, animals, vehicles or water are near, on :data:`GRID`: they move by themselves."""
    near = cv2.dilate(shrink(total_share(shares, *FOREGROUND, "water"), GRID), np.ones((3, 3)))
    return np.clip(1 - 2 * near, 0, 1)


def _drifts(shot: Shot, footage: ShotFootage, layouts: Sequence[ShotLayout]) -> np.ndarray:
    """Return the :attr:`ShotLayout.drift` of each frame, with which a plane stays on the ground."""

    def on_plane(number: int, row: float, aside: float) -> np.ndarray:
        right, down = footage.moved[number]
        layout = layouts[number]
        top = vanishing_row(layout.horizon + down)
        near = max((row - top) / (1 - top), 0.1) / layout.reach
        turned = vanishing_shift(right, footage.aspect)
        return np.array(
            [(aside - turned) / near - right + turned, FOCAL_LENGTH * layout.zoom / near]
        )

    steps = [np.zeros(2)]
    for number in range(len(shot) - 1):
        right, down, _ = shot.ground_motion(number, FOLLOWED_ROW, footage.aspect / 2)
        after = on_plane(number + 1, FOLLOWED_ROW + down, right)
        steps.append(on_plane(number, FOLLOWED_ROW, 0) - after)
    return np.cumsum(steps, 0)


def _straightened(drifts: np.ndarray, moved: np.ndarray) -> tuple[np.ndarray, tuple[float, float]]:
    """Limit how far drifts leave a straight way, and return that way too. Water should slide rather than get out of sight."""
    places = drifts - moved * (1, 0)
    length = float(np.linalg.norm(places[-1]))
    direction = places[-1] / length if length > LONG_WAY else np.zeros(2)
    off = places - np.outer(places @ direction, direction)
    far = np.linalg.norm(off, axis=1, keepdims=True) / LONG_WAY
    right, forwards = (length * direction).tolist()
    return drifts - off + off / (1 + far**4) ** 0.25, (right, forwards)


def _movement(
    points: np.ndarray, moves: np.ndarray, weights: np.ndarray, place: complex
) -> tuple[complex, float]:
    """Return the move at a place and the share by which things grow there. What else moves there hardly counts."""
    aside = np.real(points) - place.real
    above = np.imag(points) - place.imag
    near = weights / (1 + (above / STRIP[0]) ** 2 + (aside / STRIP[1]) ** 2) ** 3
    if near.sum() < 1e-3:
        return 0j, 0.0
    move = median_move(moves, near)
    growth = 0.0
    for _ in range(ROUNDS):
        counted = near * agreement(moves - move - growth * aside, OUTLIER)
        counted /= counted.sum()
        centred = aside - counted @ aside
        growth = float((counted * centred) @ np.real(moves) / (counted @ centred**2 + STEADY))
        move = complex(counted @ (moves - growth * aside))
    return move, growth
