"""The shots of a video and the camera's movement in each, so that effects stay where they are in the scene."""

from __future__ import annotations

from bisect import bisect_right
from collections.abc import Sequence
from dataclasses import dataclass, field, replace

import cv2
import numpy as np

from soundini.effects.stage import Hearth, Stage, View, choose_stage
from soundini.effects.water import HAS_GROUND, HAS_WATER
from soundini.effects.waves import FOCAL_LENGTH, vanishing_row, vanishing_shift
from soundini.parsing.layers import PARTS
from soundini.parsing.parser import embedded_parser
from soundini.parsing.resize import shrink
from soundini.threads import one_thread

COMPARED_SIZE = (192, 108)
"""Width and height at which frames are compared."""
GRID = (16, 18)
"""Columns and rows of the movements that are kept of each frame."""
CONTRAST = 45.0
"""Deviation of the light in compared frames. It is made equal, so that a flash is no cut."""
MAX_DIFFERENCE = 26
"""Difference in light, grey levels, up to which a place is the same as in the frame before, after moving."""
LEAST_LIKENESS = 0.5
"""Share of a frame that is the same as in the frame before. Below it, a new shot begins."""
VIEW_STEP = 8
"""Every so many frames of a shot, a small copy is kept."""
MAX_VIEWS = 8
"""Copies that places of effects are chosen from, at most. They are spread evenly over the shot."""
VIEW_SIDE = 480
"""Longer side in pixels of the copies that are kept."""
JPEG_QUALITY = 95
STRIP = (0.07, 0.45)
"""Deviation in height and width of the strip of ground that is followed: what is equally far away moves alike."""
FOLLOWED_ROW = 0.85
"""Row at which water stays exactly with the ground, frame heights."""
LONG_WAY = 1.0
"""Way over the ground on which the camera would lose sight of a river, frame heights."""
OUTLIER = 0.003
"""Difference in movement, frame heights, from which a place hardly counts."""
STEADY = 0.002
"""Variance of columns that is added, so that fires do not grow by chance where little ground is seen."""
RETURN = 0.005
"""Share by which a fire returns to its first size in each frame, so that errors do not add up in a long shot."""
ROUNDS = 5
"""Rounds in which the movement of the ground is improved."""

_PLACES = np.stack(np.meshgrid(*map(np.arange, COMPARED_SIZE)), -1).astype(np.float32)


@dataclass
class _Shot:
    """What is kept of a shot.

    Args:
        first: number of its first frame.
        aspect: width of a frame divided by its height.
        copies: small copies of every :data:`VIEW_STEP`-th frame, as JPEG.
        flows: movement from each frame to the next (right, down) in frame heights, ``float16 [rows, columns, 2]``.
    """

    first: int
    aspect: float
    copies: list[np.ndarray] = field(default_factory=list)
    flows: list[np.ndarray] = field(default_factory=list)


class CameraPath:
    """Measures how the scene moves in the picture, frame by frame, and finds the cuts.

    Attributes:
        moved: shift of the scene at each frame since the first one of its shot (right, down), in frame heights.
    """

    def __init__(self) -> None:
        self.moved: list[tuple[float, float]] = []
        self._shots: list[_Shot] = []
        self._before: np.ndarray | None = None
        self._flow: np.ndarray | None = None

    def add(self, frame: np.ndarray) -> None:
        """Add the next frame, ``uint8 [H, W, 3]``."""
        light = _even_light(frame)
        self._flow = None if self._before is None else _flow(self._before, light, self._flow)
        self._before = light
        if self._flow is None:
            height, width = frame.shape[:2]
            self._shots.append(_Shot(len(self.moved), width / height))
            self.moved.append((0.0, 0.0))
        else:
            shot = self._shots[-1]
            moves = shrink(self._flow, GRID) / COMPARED_SIZE * (shot.aspect, 1)
            right, down = np.median(moves, (0, 1)).tolist()
            shot.flows.append(moves.astype(np.float16))
            self.moved.append((self.moved[-1][0] + right, self.moved[-1][1] + down))
        if len(self._shots[-1].flows) % VIEW_STEP == 0:
            self._shots[-1].copies.append(_small_copy(frame))

    @property
    def cuts(self) -> tuple[int, ...]:
        """The frames at which another shot begins."""
        return tuple(shot.first for shot in self._shots[1:])

    def moved_since(self, frames: Sequence[int]) -> np.ndarray:
        """Return the shift at each frame since an earlier one, or since its shot began if that was later: ``[T, 2]``."""
        begins = [shot.first for shot in self._shots for _ in range(len(shot.flows) + 1)]
        path = np.array(self.moved)
        return path - path[np.maximum(begins, frames)]

    def stages(self) -> Sequence[Stage]:
        """Return the places of effects in each frame."""
        return _Stages(self._shots, self.moved)


class _Stages(Sequence[Stage]):
    """The stage of each frame. The places of a shot are chosen when one of its frames is needed."""

    def __init__(self, shots: Sequence[_Shot], moved: Sequence[tuple[float, float]]) -> None:
        self._firsts = [shot.first for shot in shots]
        self._shots: list[_Shot | list[Stage]] = [*shots]
        self._moved = moved

    def __len__(self) -> int:
        return len(self._moved)

    def __getitem__(self, frame: int) -> Stage:  # pyright: ignore[reportIncompatibleMethodOverride]
        frame = range(len(self))[frame]
        number = bisect_right(self._firsts, frame) - 1
        first = self._firsts[number]
        shot = self._shots[number]
        if isinstance(shot, _Shot):
            shot = _stages_of(shot, self._moved[first : first + len(shot.flows) + 1])
            self._shots[number] = shot
        return shot[frame - first]


def _stages_of(shot: _Shot, moved: Sequence[tuple[float, float]]) -> list[Stage]:
    """Choose the places of effects in a shot, and return where they are in each of its frames."""
    parse = embedded_parser()
    step = -(-len(shot.copies) // MAX_VIEWS)
    pictures = map(_picture, shot.copies[::step])
    views = [
        View(picture, parse(picture), shift)
        for picture, shift in zip(pictures, moved[:: step * VIEW_STEP], strict=True)
    ]
    stage = choose_stage(views)
    on_land = stage.ground > HAS_GROUND and stage.water <= HAS_WATER
    if not stage.hearths and not on_land:
        return [stage] * len(moved)
    grounds = _grounds(shot, views, step)
    paths = [_follow(each, step * VIEW_STEP * each.view, shot, grounds) for each in stage.hearths]
    drifts = np.zeros((len(moved), 2))
    if on_land:
        drifts, travel = _straightened(_drifts(shot, grounds, moved, stage.horizon), moved)
        stage = replace(stage, travel=travel)
    return [
        replace(stage, hearths=tuple(hearths), drift=tuple(drift))
        for drift, *hearths in zip(drifts.tolist(), *paths, strict=True)
    ]


def _grounds(shot: _Shot, views: Sequence[View], step: int) -> list[np.ndarray]:
    """Return where no figures move between each frame and the next. ``views`` show every ``step``-th copy."""
    if step <= 2:
        free = [_free(view.shares) for view in views]
    else:  # in a long shot, people move too far from one view to the next
        free = [_free(embedded_parser()(_picture(copy))) for copy in shot.copies[::2]]
    apart = VIEW_STEP * min(step, 2)
    grounds = [np.min(free[i : i + 2], 0) for i in range(len(free))]
    return [grounds[number // apart] for number in range(len(shot.flows))]


def _even_light(frame: np.ndarray) -> np.ndarray:
    """Return the light of a small copy, with the same mean and contrast in every frame."""
    small = shrink(frame, COMPARED_SIZE)
    light = cv2.cvtColor(small, cv2.COLOR_RGB2GRAY).astype(np.float32)
    contrast = CONTRAST / max(float(light.std()), 8)
    return np.clip((light - light.mean()) * contrast + 128, 0, 255).astype(np.uint8)


def _flow(before: np.ndarray, after: np.ndarray, last: np.ndarray | None) -> np.ndarray | None:
    """Return the movement between two frames in pixels, or None if there is a cut between them.

    Args:
        last: the movement before, from which the search begins. A fast camera goes on.
    """
    with one_thread():
        engine = cv2.DISOpticalFlow.create(cv2.DISOPTICAL_FLOW_PRESET_FAST)
        flow = engine.calc(before, after, None if last is None else last.copy())  # pyright: ignore[reportCallIssue, reportArgumentType]
        # What has left the picture is black there, and so differs.
        moved = cv2.remap(after, _PLACES + flow, None, cv2.INTER_LINEAR)  # pyright: ignore[reportCallIssue, reportArgumentType]
        difference = cv2.blur(cv2.absdiff(moved, before), (5, 5))
    alike = np.count_nonzero(difference < MAX_DIFFERENCE) / difference.size
    return flow if alike > LEAST_LIKENESS else None


def _small_copy(frame: np.ndarray) -> np.ndarray:
    height, width = frame.shape[:2]
    scale = min(1.0, VIEW_SIDE / max(height, width))
    size = max(1, round(scale * width)), max(1, round(scale * height))
    small = cv2.cvtColor(shrink(frame, size), cv2.COLOR_RGB2BGR)
    return cv2.imencode(".jpg", small, (cv2.IMWRITE_JPEG_QUALITY, JPEG_QUALITY))[1]


def _picture(copy: np.ndarray) -> np.ndarray:
    picture = cv2.imdecode(copy, cv2.IMREAD_COLOR)
    assert picture is not None
    return cv2.cvtColor(picture, cv2.COLOR_BGR2RGB)


def _free(shares: np.ndarray) -> np.ndarray:
    """Return where no people, animals or vehicles are near, ``[rows, columns]``: they move by themselves."""
    parts = dict(zip(PARTS, shares, strict=True))
    front = np.asarray(parts["person"] + parts["animal"] + parts["vehicle"], np.float32)
    near = cv2.dilate(shrink(front, GRID), np.ones((3, 3)))
    return np.clip(1 - 2 * near, 1e-3, 1)


def _follow(chosen: Hearth, seen: int, shot: _Shot, grounds: Sequence[np.ndarray]) -> list[Hearth]:
    """Return a hearth in each frame of a shot.

    Args:
        seen: frame in which it is at its place.
        grounds: see :func:`_free`, for each frame.
    """

    def move(hearth: Hearth, number: int, way: int) -> Hearth:
        place = hearth.row, (hearth.left + hearth.right) / 2
        right, down, growth = _movement(shot.flows[number], grounds[number], place, shot.aspect)
        size = (1 + way * growth) * (chosen.height / hearth.height) ** RETURN
        middle = place[1] + way * right
        half = size * (hearth.right - hearth.left) / 2
        return replace(
            hearth,
            row=hearth.row + way * down,
            left=middle - half,
            right=middle + half,
            height=size * hearth.height,
        )

    later = [chosen]
    for number in range(seen, len(shot.flows)):
        later.append(move(later[-1], number, 1))
    earlier = [chosen]
    for number in range(seen - 1, -1, -1):
        earlier.append(move(earlier[-1], number, -1))
    return [*earlier[:0:-1], *later]


def _drifts(
    shot: _Shot, grounds: Sequence[np.ndarray], moved: Sequence[tuple[float, float]], horizon: float
) -> np.ndarray:
    """Return the :attr:`Stage.drift` of each frame, with which a plane stays on the ground."""

    def on_plane(number: int, row: float, aside: float) -> np.ndarray:
        right, down = moved[number]
        top = vanishing_row(horizon + down)
        near = max((row - top) / (1 - top), 0.1)
        turned = vanishing_shift(right, shot.aspect)
        return np.array([(aside - turned) / near - right + turned, FOCAL_LENGTH / near])

    steps = [np.zeros(2)]
    for number, (flow, ground) in enumerate(zip(shot.flows, grounds, strict=True)):
        right, down, _ = _movement(flow, ground, (FOLLOWED_ROW, shot.aspect / 2), shot.aspect)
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
        flow: movement to the next frame, see :class:`_Shot`.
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
