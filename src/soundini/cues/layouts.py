"""The layout of each frame: chosen once for its shot, carried along with the camera, and stored as plain arrays."""

from __future__ import annotations

from bisect import bisect_right
from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace
from functools import cache, cached_property
from threading import Lock
from typing import Any
from weakref import WeakKeyDictionary

import cv2
import numpy as np

from soundini.base.resize import shrink
from soundini.config.pointing import Point, parse_place
from soundini.effects.registry import all_effects
from soundini.kit.effect import Effect
from soundini.kit.ground import FOCAL_LENGTH, UNSEEN_GROUND, vanishing_row, vanishing_shift
from soundini.kit.layout import SceneMap, Shot, ShotLayout, Spot, View
from soundini.kit.scene import Scene
from soundini.kit.water import HAS_GROUND, HAS_WATER
from soundini.scene.footage import Footage
from soundini.scene.matching import agreement
from soundini.scene.mattes import MatteSource
from soundini.scene.parts import FOREGROUND, PARTS
from soundini.scene.shot import ShotFootage

MAX_VIEWS = 8
"""Copies that places of effects are chosen from, at most. They are spread evenly over the shot."""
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
MOST_RISE = 0.15
"""How far a zoom moves the horizon at most, frame heights."""
LOWEST_LOOK = 0.1
"""Fraction of a shot's frames in which the camera looks lower than where water in front has its place."""

SpotFinder = Callable[[str, int, Scene], Spot | None]

_SURVEYS: WeakKeyDictionary[ShotFootage, _Survey] = WeakKeyDictionary()
"""What was found in each shot, for as long as the shot is kept."""


def needs_layout(effects: Sequence[Effect], place: str) -> bool:
    return any("layout" in effect.needs or (effect.spot and place) for effect in effects)


def shot_layouts(
    footage: Footage, effects: Sequence[Effect], place: str = ""
) -> Sequence[ShotLayout]:
    """Return the layout of each frame with the sites of some effects, or none if no effect needs it.

    A shot is parsed when one of its frames is first needed, and not again for other effects or points.

    Args:
        place: see ``effect.place``. A point outside these frames is taken for the nearest one, unless that shot has its own.
    """
    if not needs_layout(effects, place):
        return ()
    count = len(footage.frames)
    points = parse_place(place)
    timed = [(p.frame_in(footage.frames, footage.times), p) for p in points if p.moment is not None]
    timed.sort(key=lambda item: 0 <= item[0] < count)
    nearest = [(min(max(frame, 0), count - 1), point) for frame, point in timed]
    everywhere = [(None, point) for point in points if point.moment is None]
    return _Layouts(footage, effects, [*everywhere, *nearest])


def spot_finder(footage: Footage) -> SpotFinder:
    """Return a function that finds where an effect would stand in the scene of a frame, without drawing it."""
    layouts = cache(lambda effect: shot_layouts(footage, [effect]))

    def find(name: str, frame: int, scene: Scene) -> Spot | None:
        effect = all_effects()[name]
        layout = layouts(effect)[frame - footage.frames[0]]
        return effect.spot_in(replace(scene, shot_layout=layout, settings=effect.settings()))

    return find


def pack_layouts(layouts: Sequence[ShotLayout]) -> tuple[dict[str, np.ndarray], dict[str, Any]]:
    """Turn layouts into arrays and JSON values."""
    numbers: dict[SceneMap, int] = {}  # the frames of a shot share their maps
    frames = [
        {
            **vars(layout),
            "open": numbers.setdefault(layout.open, len(numbers)),
            "low": numbers.setdefault(layout.low, len(numbers)),
            "walls": layout.walls and numbers.setdefault(layout.walls, len(numbers)),
            "waters": layout.waters and numbers.setdefault(layout.waters, len(numbers)),
        }
        for layout in layouts
    ]
    arrays = {}
    for scene_map, number in numbers.items():
        arrays[f"values{number}"] = scene_map.values
        arrays[f"first{number}"] = scene_map.first
    return arrays, {"frames": frames}


def unpack_layouts(arrays: Mapping[str, np.ndarray], facts: Mapping[str, Any]) -> list[ShotLayout]:
    """Read what :func:`pack_layouts` returned, or what jobs stored up to release 0.4.0.

    Raises:
        LookupError, TypeError, ValueError: it is something else.
    """

    @cache
    def scene_map(number: int) -> SceneMap:
        values = np.asarray(arrays[f"values{number}"], np.float32)
        first = np.asarray(arrays[f"first{number}"], int)
        if values.ndim != 2 or not values.size or first.shape != (2,):
            raise ValueError("a map has the wrong shape")
        return SceneMap(values, first)

    def optional(value: float | None) -> float | None:
        return None if value is None else float(value)

    def pair(values: Sequence[float]) -> tuple[float, float]:
        right, forwards = values
        return float(right), float(forwards)

    def point(values: Sequence[float]) -> tuple[float, float, float]:
        row, column, scale = values
        return float(row), float(column), float(scale)

    return [
        ShotLayout(
            **{name: float(frame[name]) for name in ("horizon", "sky", "water", "ground")},
            open=scene_map(frame["open"]),
            low=scene_map(frame["low"]),
            walls=None if frame.get("walls") is None else scene_map(frame["walls"]),
            waters=None if frame.get("waters") is None else scene_map(frame["waters"]),
            close_up=optional(frame.get("close_up")),
            sure_sky=optional(frame.get("sure_sky")),
            **{key: float(frame[key]) for key in ("rise", "zoom", "tilt", "reach") if key in frame},
            pointed=point(frame["pointed"]) if frame.get("pointed") else None,
            drift=pair(frame["drift"]),
            travel=pair(frame["travel"]),
            sites={**frame["sites"]} if "sites" in frame else {"fire": _old_fire_sites(frame)},
        )
        for frame in facts["frames"]
    ]


def _old_fire_sites(frame: Mapping[str, Any]) -> dict[str, Any]:
    names = ("row", "left", "right", "height", "bare")
    ground = [{name: site[name] for name in names} for site in frame["hearths"]]
    return {"vehicle": frame["vehicle"], "ground": ground}


class _Layouts(Sequence[ShotLayout]):
    """Of the points, each with its frame, the last one in a shot counts. One without a frame is for all other shots."""

    def __init__(
        self,
        footage: Footage,
        effects: Sequence[Effect],
        points: Sequence[tuple[int | None, Point]],
    ) -> None:
        self._footage = footage
        self._effects = effects
        self._points = points
        self._chosen: dict[int, list[ShotLayout]] = {}

    def __len__(self) -> int:
        return len(self._footage.camera)

    def __getitem__(self, index: Any) -> Any:
        if isinstance(index, slice):
            return [self[frame] for frame in range(len(self))[index]]
        frame = range(len(self))[index]
        shot = self._footage.shot_of(frame)
        if shot.first not in self._chosen:
            survey = _SURVEYS.setdefault(shot, _Survey(shot.level, self._footage.mattes))
            self._chosen[shot.first] = survey.layouts(self._effects, self._point_in(shot))
        return self._chosen[shot.first][frame - shot.first]

    def _point_in(self, shot: ShotFootage) -> tuple[int, Point] | None:
        everywhere = [(0, point) for frame, point in self._points if frame is None]
        timed = [(frame - shot.first, point) for frame, point in self._points if frame is not None]
        own = [(frame, point) for frame, point in timed if 0 <= frame < len(shot)]
        return next(reversed([*everywhere, *own]), None)


class _Survey:
    """What is found in a shot, for all edits of it."""

    def __init__(self, footage: ShotFootage, mattes: MatteSource) -> None:
        self._footage = footage
        self._mattes = mattes
        self._own_sites: dict[Effect, list[Any]] = {}
        self._lock = Lock()

    def layouts(
        self, effects: Sequence[Effect], pointed: tuple[int, Point] | None
    ) -> list[ShotLayout]:
        """Return the layout in each frame. ``pointed`` is a frame of the shot, and the point that the user chose in it."""
        with self._lock:
            shot, plain = self._found
            path = self._track(*pointed) if pointed and any(each.spot for each in effects) else []
            aimed = replace(shot, pointed=path)
            sites = {
                each.name: each.sites_in(aimed) if path and each.spot else self._own(each)
                for each in effects
                if each.place
            }
        return [
            replace(
                layout,
                sites={name: sites[name][frame] for name in sites},
                pointed=path[frame] if path else None,
            )
            for frame, layout in enumerate(plain)
        ]

    def _own(self, effect: Effect) -> list[Any]:
        if effect not in self._own_sites:
            self._own_sites[effect] = effect.sites_in(self._found[0])
        return self._own_sites[effect]

    @cached_property
    def _found(self) -> tuple[Shot, list[ShotLayout]]:
        return _surveyed(self._footage, self._mattes)

    def _track(self, frame: int, point: Point) -> list[tuple[float, float, float]]:
        footage = self._footage
        seen = complex((point.x - 0.5) * footage.frame_aspect, point.y - 0.5)
        staged = complex(footage.to_stage(frame, np.array(seen)))
        return self._found[0].track(frame, staged.imag + 0.5, staged.real + footage.aspect / 2)


def _surveyed(footage: ShotFootage, mattes: MatteSource) -> tuple[Shot, list[ShotLayout]]:
    """Return a shot as effects see it, and the layout in each of its frames, without sites."""
    ground = _Ground(footage, mattes)
    shot = Shot([*ground.views.values()], len(footage), ground.motion)
    layout = shot.layout
    moved = footage.moved
    above = 0.5 + UNSEEN_GROUND - layout.horizon - moved[:, 1]
    zoom = footage.zoom / np.median(footage.zoom[[*ground.views]])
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
        return shot, layouts
    drifts, travel = _straightened(_drifts(shot, footage, layouts), moved)
    return shot, [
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
        frames = list(footage.copies)
        self.views: dict[int, View] = {}
        for frame in frames[:: -(-len(frames) // MAX_VIEWS)]:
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
        move = complex(footage.to_stage(frame + 1, before + background.at(before))) - place
        seen = complex(min(max(place.real, -half), half), min(max(place.imag, -0.5), 0.5))
        more, growth = _movement(*self._points[frame], seen)
        kept = min(1.0, NEARER * self._parallax[frame] / max(abs(more), abs(growth) / 2, 1e-9))
        move += kept * more
        return move.real, move.imag, background.twist.real + kept * growth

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
            speeds.append(abs(_median(more, near)) if near.sum() > STEADY else 0.0)
        return [
            float(np.median(speeds[max(0, frame - PASSING) : frame + PASSING + 1]))
            for frame in range(len(speeds))
        ]


def _fixed(shares: np.ndarray) -> np.ndarray:
    """Return where no people, animals, vehicles or water are near, on :data:`GRID`: they move by themselves."""
    moving = sum(shares[PARTS.index(name)] for name in (*FOREGROUND, "water"))
    near = cv2.dilate(shrink(np.asarray(moving, np.float32), GRID), np.ones((3, 3)))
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
    move = _median(moves, near)
    growth = 0.0
    for _ in range(ROUNDS):
        counted = near * agreement(moves - move - growth * aside, OUTLIER)
        counted /= counted.sum()
        centred = aside - counted @ aside
        growth = float((counted * centred) @ np.real(moves) / (counted @ centred**2 + STEADY))
        move = complex(counted @ (moves - growth * aside))
    return move, growth


def _median(moves: np.ndarray, weights: np.ndarray) -> complex:
    def of(values: np.ndarray) -> float:
        order = values.argsort()
        total = weights[order].cumsum()
        return float(values[order[total.searchsorted(total[-1] / 2)]])

    return complex(of(np.real(moves)), of(np.imag(moves)))
