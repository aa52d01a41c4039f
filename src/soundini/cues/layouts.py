"""The layout of each frame: chosen once for its shot, carried along with the camera, and stored as plain arrays."""

from __future__ import annotations

from bisect import bisect_right
from collections.abc import Mapping, Sequence
from dataclasses import replace
from functools import cache
from threading import Lock
from typing import Any

import cv2
import numpy as np

from soundini.cues.camera import GRID, VIEW_STEP, CameraPath, Footage
from soundini.kit.effect import Effect
from soundini.kit.ground import FOCAL_LENGTH, vanishing_row, vanishing_shift
from soundini.kit.layout import SceneMap, Shot, ShotLayout, View
from soundini.kit.water import HAS_GROUND, HAS_WATER
from soundini.parsing.layers import FOREGROUND, PARTS
from soundini.parsing.parser import embedded_parser
from soundini.parsing.resize import shrink

MAX_VIEWS = 8
"""Copies that places of effects are chosen from, at most. They are spread evenly over the shot."""
STRIP = (0.07, 0.45)
"""Deviation in height and width of the strip of ground that is followed: what is equally far away moves alike."""
FOLLOWED_ROW = 0.85
"""Row at which water stays exactly with the ground, frame heights."""
LONG_WAY = 1.0
"""Camera travel after which a river leaves the frame, frame heights."""
OUTLIER = 0.003
"""Difference in movement, frame heights, from which a place hardly counts."""
STEADY = 0.002
"""Variance of columns that is added, so that fires do not grow by chance where little ground is seen."""
ROUNDS = 5
"""Rounds in which the movement of the ground is improved."""


def shot_layouts(camera: CameraPath, effects: Sequence[Effect]) -> Sequence[ShotLayout]:
    """Return the layout of each frame, with the sites of some effects. A shot is parsed when one of its frames is needed."""
    return _Layouts(camera, [each for each in effects if each.place])


def pack_layouts(layouts: Sequence[ShotLayout]) -> tuple[dict[str, np.ndarray], dict[str, Any]]:
    """Turn layouts into arrays and JSON values."""
    numbers: dict[SceneMap, int] = {}  # the frames of a shot share their maps
    frames = [
        {
            **vars(layout),
            "open": numbers.setdefault(layout.open, len(numbers)),
            "low": numbers.setdefault(layout.low, len(numbers)),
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

    def pair(values: Sequence[float]) -> tuple[float, float]:
        right, forwards = values
        return float(right), float(forwards)

    return [
        ShotLayout(
            **{name: float(frame[name]) for name in ("horizon", "sky", "water", "ground")},
            open=scene_map(frame["open"]),
            low=scene_map(frame["low"]),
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
    def __init__(self, camera: CameraPath, effects: Sequence[Effect]) -> None:
        self._camera = camera
        self._effects = effects
        self._chosen: dict[int, list[ShotLayout]] = {}
        self._lock = Lock()

    def __len__(self) -> int:
        return len(self._camera.moved)

    def __getitem__(self, index: Any) -> Any:
        if isinstance(index, slice):
            return [self[frame] for frame in range(len(self))[index]]
        frame = range(len(self))[index]
        shots = self._camera.shots
        footage = shots[bisect_right(shots, frame, key=lambda shot: shot.first) - 1]
        first = footage.first
        with self._lock:
            if first not in self._chosen:
                moved = self._camera.moved[first : first + len(footage.flows) + 1]
                self._chosen[first] = _layouts_of(footage, moved, self._effects)
        return self._chosen[first][frame - first]


def _layouts_of(
    footage: Footage, moved: Sequence[tuple[float, float]], effects: Sequence[Effect]
) -> list[ShotLayout]:
    """Return the layout in each frame of one shot."""
    shot = _parsed(footage, moved)
    layout = shot.layout
    drifts = np.zeros((len(shot), 2))
    if layout.ground > HAS_GROUND and layout.water <= HAS_WATER:
        drifts, travel = _straightened(_drifts(shot, footage.aspect, moved), moved)
        layout = replace(layout, travel=travel)
    sites = {each.name: each.sites_in(shot) for each in effects}
    return [
        replace(layout, drift=tuple(drift), sites={name: sites[name][frame] for name in sites})
        for frame, drift in enumerate(drifts.tolist())
    ]


def _parsed(footage: Footage, moved: Sequence[tuple[float, float]]) -> Shot:
    """Parse the views of a shot. Further copies are parsed only if something is tracked on the ground."""
    count = len(footage.copies)
    step = -(-count // MAX_VIEWS)
    views = {}
    for number in range(0, count, step):
        picture = footage.picture(number)
        frame = number * VIEW_STEP
        views[number] = View(picture, embedded_parser()(picture), moved[frame], frame)
    # In a long shot, people move too far from one view to the next.
    apart = min(step, 2)

    @cache
    def free(number: int) -> np.ndarray:
        if number in views:
            return _free(views[number].shares)
        return _free(embedded_parser()(footage.picture(number)))

    def ground_motion(frame: int, row: float, column: float) -> tuple[float, float, float]:
        before = frame // (VIEW_STEP * apart) * apart
        after = before + apart if before + apart < count else before
        ground = np.minimum(free(before), free(after))
        return _movement(footage.flows[frame], ground, (row, column), footage.aspect)

    return Shot([*views.values()], len(moved), ground_motion)


def _free(shares: np.ndarray) -> np.ndarray:
    """Return where no people, animals or vehicles are near, ``[rows, columns]``: they move by themselves."""
    front = np.asarray(sum(shares[PARTS.index(name)] for name in FOREGROUND), np.float32)
    near = cv2.dilate(shrink(front, GRID), np.ones((3, 3)))
    return np.clip(1 - 2 * near, 1e-3, 1)


def _drifts(shot: Shot, aspect: float, moved: Sequence[tuple[float, float]]) -> np.ndarray:
    """Return the :attr:`ShotLayout.drift` of each frame, with which a plane stays on the ground."""

    def on_plane(number: int, row: float, aside: float) -> np.ndarray:
        right, down = moved[number]
        top = vanishing_row(shot.layout.horizon + down)
        near = max((row - top) / (1 - top), 0.1)
        turned = vanishing_shift(right, aspect)
        return np.array([(aside - turned) / near - right + turned, FOCAL_LENGTH / near])

    steps = [np.zeros(2)]
    for number in range(len(shot) - 1):
        right, down, _ = shot.ground_motion(number, FOLLOWED_ROW, aspect / 2)
        after = on_plane(number + 1, FOLLOWED_ROW + down, right)
        steps.append(on_plane(number, FOLLOWED_ROW, 0) - after)
    return np.cumsum(steps, 0)


def _straightened(
    drifts: np.ndarray, moved: Sequence[tuple[float, float]]
) -> tuple[np.ndarray, tuple[float, float]]:
    """Limit how far drifts leave a straight way, and return that way too. Water should slide rather than get out of sight."""
    places = drifts - np.array(moved) * (1, 0)
    length = float(np.linalg.norm(places[-1]))
    direction = places[-1] / length if length > LONG_WAY else np.zeros(2)
    off = places - np.outer(places @ direction, direction)
    far = np.linalg.norm(off, axis=1, keepdims=True) / LONG_WAY
    right, forwards = (length * direction).tolist()
    return drifts - off + off / (1 + far**4) ** 0.25, (right, forwards)


def _movement(
    flow: np.ndarray, ground: np.ndarray, place: tuple[float, float], aspect: float
) -> tuple[float, float, float]:
    """Return how the ground around a place moves: right, down, and by which share it grows.

    These are robust means, so that what else moves there hardly counts.

    Args:
        flow: movement to the next frame, see :class:`Footage`.
        ground: where the ground is seen, ``[rows, columns]``.
        place: row and column, frame heights.
        aspect: width of the frame divided by its height.
    """
    columns, rows = GRID
    above = (np.arange(rows) + 0.5)[:, None] / rows - np.clip(place[0], 0, 1)
    aside = (np.arange(columns) + 0.5) * aspect / columns - np.clip(place[1], 0, aspect)
    near = ground * np.exp(-((above / STRIP[0]) ** 2) - (aside / STRIP[1]) ** 2)
    near += 1e-30  # in a very wide picture, all places of the grid are far away
    rights, downs = np.moveaxis(flow.astype(np.float32), -1, 0)
    right = _weighted_median(rights, near)
    down = _weighted_median(downs, near)
    growth = 0.0
    for _ in range(ROUNDS):
        off = np.hypot(rights - right - growth * aside, downs - down)
        weights = near / (1 + (off / OUTLIER) ** 2)
        weights /= weights.sum()
        centred = aside - (weights * aside).sum()
        spread = float((weights * centred**2).sum())
        growth = float((weights * centred * rights).sum()) / (spread + STEADY)
        right = float((weights * (rights - growth * aside)).sum())
        down = float((weights * downs).sum())
    return right, down, growth


def _weighted_median(values: np.ndarray, weights: np.ndarray) -> float:
    order = values.argsort(axis=None)
    total = weights.ravel()[order].cumsum()
    return float(values.ravel()[order][total.searchsorted(total[-1] / 2)])
