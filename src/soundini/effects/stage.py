"""Choose the places of effects once for a whole shot, so that they stay there."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, replace

import cv2
import numpy as np

from soundini.effects.canvas import smoothstep
from soundini.parsing.layers import HORIZON_SHARE, PARTS, Layers
from soundini.parsing.resize import shrink

STAGED = frozenset({"fire", "thunderstorm", "sea", "river", "underwater"})
"""Effects that need a :class:`Stage`."""

GRID_ROWS = 54
"""Rows of the grid of places on which a frame is judged."""

SURE = 0.8
"""Share from which a place certainly shows a vehicle. Gates and troughs stay below it."""

SURE_GROUND = 0.65
"""Share from which a place certainly shows ground or water. Far slopes stay below it."""

WHITE = 0.75
"""Darkest channel from which a place is white."""

MIN_WORTH = 0.002
"""Worth of a place below which nothing burns there."""

MAX_FIRES = 6
"""Fires in a shot. More than one burns only if the camera leaves the first."""


@dataclass(frozen=True)
class FuelLook:
    """Rate what burns, in [0, 1].

    Args:
        bare: ground without anything on it, such as a street.
        grown: dry ground and grass, in addition.
        rough: deviation of the light from which dry ground is grass, and from which it certainly is.
        wall: the foot of buildings, and rocks.
        driftwood: wood that drifts on water.
        vehicle: share of the picture from which a vehicle burns rather than anything else.
        followed: share of the frames that must show it at one place.
        needs_wood: share of trees and bushes at a place below which a fire needs wood.
        outdoors: share of ground, plants and slopes below which a fire finds no place.
        portrait: share of people and animals from which only the ground counts for that.
    """

    bare: float = 0.2
    grown: float = 0.5
    rough: tuple[float, float] = (0.03, 0.07)
    wall: float = 0.25
    driftwood: float = 0.3
    vehicle: float = 0.008
    followed: float = 0.8
    needs_wood: float = 0.4
    outdoors: float = 0.1
    portrait: float = 0.25


FUEL = FuelLook()


@dataclass(frozen=True)
class View:
    """A frame that places are chosen from.

    Args:
        picture: the frame at any size, ``[H, W, 3]`` in [0, 1] or ``uint8``.
        shares: of its parts, see :class:`soundini.parsing.layers.Layers`.
        camera: shift of the scene since the first frame (right, down), frame heights.
    """

    picture: np.ndarray
    shares: np.ndarray
    camera: tuple[float, float] = (0.0, 0.0)


@dataclass(frozen=True)
class Hearth:
    """A place that burns. Lengths are frame heights.

    Args:
        row: of the fire's foot.
        left: first column that burns.
        right: last column that burns.
        height: of the highest flames.
        bare: whether no trees or bushes grow there, so that it needs wood.
        view: number of the view in which it is at this place.
    """

    row: float
    left: float
    right: float
    height: float
    bare: bool = False
    view: int = 0


@dataclass(frozen=True, eq=False)
class SceneMap:
    """Values at the places of a scene, on a grid with :data:`GRID_ROWS` rows in a frame height.

    Args:
        values: ``[rows, columns]``.
        first: row and column of the first value, counted from the first frame's corner.
    """

    values: np.ndarray
    first: np.ndarray

    @classmethod
    def mean(cls, fields: Sequence[np.ndarray], shifts: np.ndarray) -> SceneMap:
        """Average fields of frames where they overlap. ``shifts`` are those of the scene in each, in rows and columns."""
        first = -shifts.max(0)
        size = np.array(fields[0].shape) - shifts.min(0) - first
        total = np.zeros(size, np.float32)
        count = np.full(size, 1e-6, np.float32)
        for field, (top, left) in zip(fields, -shifts - first, strict=True):
            place = slice(top, top + field.shape[0]), slice(left, left + field.shape[1])
            total[place] += field
            count[place] += 1
        return cls(total / count, first)

    def at(self, rows: np.ndarray | float, columns: np.ndarray) -> np.ndarray:
        """Return the values at rows and columns of the first frame, in frame heights. The last ones go on beyond the ends."""
        row = (np.floor(GRID_ROWS * np.asarray(rows)) - self.first[0]).astype(int)
        column = (np.floor(GRID_ROWS * columns) - self.first[1]).astype(int)
        high, wide = self.values.shape
        return self.values[np.clip(row, 0, high - 1), np.clip(column, 0, wide - 1)]


@dataclass(frozen=True, eq=False)
class Stage:
    """The places of a shot's effects.

    Args:
        horizon: row where the ground begins in the first frame, frame heights.
        sky: share of the picture that is open sky, usually.
        water: share of the picture that is open water, usually. What is all white is snow that was taken for water.
        ground: share of the picture that certainly is ground or water, usually. Only its lower half counts, because a far
            field behind a wall gives water no place.
        open: how much sky is seen in each column, or at least nothing in front.
        low: how well water could run at each place: over ground that nobody stands on.
        hearths: places on the ground that burn. Usually one of them is in sight.
        vehicle: row and column in the picture of a vehicle that burns instead, frame heights.
        behind: whether fires burn behind people instead, because hardly any ground or plants are seen.
        drift: how far the camera has come over the ground (right, forwards), in addition to what its turning explains. Lengths
            are frame heights at the picture's foot.
        travel: how far it comes over the ground in the whole shot, if that is a long way.
    """

    horizon: float
    sky: float
    water: float
    ground: float
    open: SceneMap
    low: SceneMap
    hearths: tuple[Hearth, ...] = ()
    vehicle: tuple[float, float] | None = None
    behind: bool = False
    drift: tuple[float, float] = (0.0, 0.0)
    travel: tuple[float, float] = (0.0, 0.0)


def choose_stage(views: Sequence[View]) -> Stage:
    """Choose the places of effects from a few frames that are spread over a shot."""
    shifts = np.round(GRID_ROWS * np.array([view.camera[::-1] for view in views])).astype(int)
    parts = [_parts_on_grid(view) for view in views]
    front = [each["person"] + each["animal"] + each["vehicle"] for each in parts]
    upper = slice(0, GRID_ROWS // 2)
    above = [
        (each["sky"] + 0.1 * (1 - things))[upper].mean(0, keepdims=True)
        for each, things in zip(parts, front, strict=True)
    ]
    horizons = [
        _horizon(view, each) - view.camera[1] for view, each in zip(views, parts, strict=True)
    ]
    vehicle = _followed_vehicle(parts)
    outdoors = _usual_share(views, "ground", "plants", "mountain") >= FUEL.outdoors
    # The trees behind a portrait show nothing that a fire could stand on.
    if _usual_share(views, "person", "animal") > FUEL.portrait:
        outdoors = _usual_share(views, "ground") >= FUEL.outdoors
    hearths = _hearths(views, parts, shifts) if outdoors and vehicle is None else ()
    if vehicle is None and _usual_share(views, "water") > FUEL.outdoors:
        hearths = hearths or _hearths(views, parts, shifts, afloat=True)
        # Dark water can be taken for a bank. The wood drifts there.
        hearths = tuple(replace(hearth, bare=True) for hearth in hearths)
    return Stage(
        horizon=float(np.median(horizons)),
        sky=_usual_share(views, "sky"),
        water=float(
            np.median([_open_water(view, each) for view, each in zip(views, parts, strict=True)])
        ),
        ground=float(np.median([_near_ground(each) for each in parts])),
        open=SceneMap.mean(above, shifts * (0, 1)),
        low=SceneMap.mean([each["ground"] + each["water"] for each in parts], shifts),
        hearths=hearths,
        vehicle=vehicle,
        behind=not hearths and vehicle is None,
    )


def _horizon(view: View, parts: dict[str, np.ndarray]) -> float:
    """Return the row up to which the ground reaches without a gap from the picture's foot, frame heights."""
    front = parts["person"] + parts["animal"] + parts["vehicle"]
    ground = parts["ground"] + parts["water"] > SURE_GROUND
    seen = ground.sum(1, keepdims=True) / np.maximum((front < 0.5).sum(1, keepdims=True), 1)
    rows = np.flatnonzero(cv2.blur(seen, (1, 5)) < HORIZON_SHARE)
    if seen.max() < HORIZON_SHARE:
        return Layers(view.shares, view.picture).horizon / len(view.picture)
    return float(rows[-1] + 1) / GRID_ROWS if len(rows) else 0.0


def _followed_vehicle(parts: Sequence[dict[str, np.ndarray]]) -> tuple[float, float] | None:
    """Return the place of a large vehicle that most frames show there, or None."""
    sure = np.mean([each["vehicle"] > SURE for each in parts], 0)
    always = sure >= FUEL.followed
    if float(always.mean()) < FUEL.vehicle:
        return None
    rows, columns = np.nonzero(always)
    return (float(rows.mean()) + 0.5) / GRID_ROWS, (float(columns.mean()) + 0.5) / GRID_ROWS


def _near_ground(parts: dict[str, np.ndarray]) -> float:
    sure = parts["ground"] + parts["water"] > SURE_GROUND
    return float(sure[GRID_ROWS // 2 :].sum() / sure.size)


def _open_water(view: View, parts: dict[str, np.ndarray]) -> float:
    """Return the share of a picture that is water and not white."""
    darkest = _picture_on_grid(view).min(-1)
    return float((parts["water"] * (darkest < WHITE)).mean())


def _picture_on_grid(view: View) -> np.ndarray:
    """Return a small picture in [0, 1]."""
    picture = shrink(view.picture, _grid_size(view)).astype(np.float32)
    return picture / 255 if view.picture.dtype == np.uint8 else picture


def _parts_on_grid(view: View) -> dict[str, np.ndarray]:
    size = _grid_size(view)
    return {
        name: shrink(np.asarray(share, np.float32), size)
        for name, share in zip(PARTS, view.shares, strict=True)
    }


def _grid_size(view: View) -> tuple[int, int]:
    """Return the width and height of the grid of a frame."""
    height, width = view.picture.shape[:2]
    return max(2, round(GRID_ROWS * width / height)), GRID_ROWS


def _hearths(
    views: Sequence[View],
    parts: Sequence[dict[str, np.ndarray]],
    shifts: np.ndarray,
    *,
    afloat: bool = False,
) -> tuple[Hearth, ...]:
    """Choose the places that burn: the best one, and others for the frames in which it is out of sight.

    Args:
        afloat: whether wood burns that drifts on water. Otherwise fires keep away from it.
    """
    sites = [_Sites.of(view, each, afloat=afloat) for view, each in zip(views, parts, strict=True)]
    first = -shifts.max(0)
    size = np.array(sites[0].worth.shape) - shifts.min(0) - first
    open_views = list(range(len(views)))
    hearths: list[Hearth] = []
    while open_views and len(hearths) < MAX_FIRES:
        total = np.zeros(size, np.float32)
        for number in open_views:
            top, left = -shifts[number] - first
            worth = sites[number].worth
            total[top : top + worth.shape[0], left : left + worth.shape[1]] += worth
        if float(total.max()) < MIN_WORTH * len(open_views):
            break
        place = np.array(np.unravel_index(int(total.argmax()), total.shape)) + first
        best = max(open_views, key=lambda n: sites[n].worth_at(place + shifts[n]))
        hearths.append(replace(sites[best].hearth(place + shifts[best]), view=best))
        left_over = [n for n in open_views if sites[n].seen_at(place + shifts[n]) < 0.3]
        open_views = [n for n in left_over if n != best]
    return tuple(hearths)


def _usual_share(views: Sequence[View], *names: str) -> float:
    """Return the median share of the picture that some parts cover together."""
    parts = [PARTS.index(name) for name in names]
    return float(np.median([view.shares[parts].sum(0).mean() for view in views]))


@dataclass(frozen=True)
class _Sites:
    """Rate the places of a frame for a fire, on a grid of :data:`GRID_ROWS` rows.

    Args:
        fuel: how well it burns there.
        plants: share of trees and bushes around it.
        worth: how good a fire there would look.
        seen: how well it would be in sight.
        heights: how high its flames would be at each row, frame heights.
    """

    fuel: np.ndarray
    plants: np.ndarray
    worth: np.ndarray
    seen: np.ndarray
    heights: np.ndarray

    @classmethod
    def of(cls, view: View, parts: dict[str, np.ndarray], *, afloat: bool) -> _Sites:
        fuel = FUEL.driftwood * parts["water"] if afloat else _fuel(view, parts)
        horizon = Layers(view.shares, view.picture).horizon / len(view.picture)
        rows = (np.arange(GRID_ROWS, dtype=np.float32)[:, None] + 0.5) / GRID_ROWS
        columns = (np.arange(fuel.shape[1], dtype=np.float32) + 0.5) / GRID_ROWS
        near = np.clip((rows - horizon) / max(1 - horizon, 0.1), 0, 1)
        heights = 0.3 + 0.42 * near
        seen = smoothstep(rows / heights, 0.5, 1.2) * smoothstep(1 - rows, 0.02, 0.12)
        aside = np.minimum(columns, columns[-1] + 0.5 / GRID_ROWS - columns)
        seen = seen * smoothstep(aside, 0.05, 0.35)
        # Flames would hide behind whoever stands where they rise.
        living = parts["person"] + parts["animal"]
        body = (GRID_ROWS // 4 | 1, GRID_ROWS // 4 | 1)
        hidden = cv2.blur(living, body, anchor=(body[0] // 2, body[1] - 1))
        free = np.clip(1 - 4 * hidden, 0, 1)
        around = (GRID_ROWS // 4 | 1, 3)
        ground = cv2.blur(fuel, around)
        if not afloat:
            ground *= np.clip(1 - 8 * cv2.blur(parts["water"], around), 0, 1)
        worth = ground * free * seen * (0.12 + 0.88 * near) + 1e-4 * seen
        return cls(fuel, cv2.blur(parts["plants"], around), worth, seen, heights[:, 0])

    def worth_at(self, place: np.ndarray) -> float:
        return self._read(self.worth, place)

    def seen_at(self, place: np.ndarray) -> float:
        return self._read(self.seen, place)

    def hearth(self, place: np.ndarray) -> Hearth:
        """Return the fire at a place. It spreads as far as what burns there, the farther the better it burns."""
        row, column = place.tolist()
        high = float(self.heights[row])
        burns = cv2.blur(self.fuel, (3, 3))[row]
        poor = np.flatnonzero(burns < 0.6 * burns[column])
        reach = GRID_ROWS * high * (0.15 + 1.3 * float(min(burns[column], 1)))
        left = max([column - reach, *poor[poor < column]])
        right = min([column + reach, *poor[poor > column]])
        return Hearth(
            (row + 0.5) / GRID_ROWS,
            (left + 0.5) / GRID_ROWS,
            (right + 0.5) / GRID_ROWS,
            high,
            bare=float(self.plants[row, column]) < FUEL.needs_wood,
        )

    @staticmethod
    def _read(field: np.ndarray, place: np.ndarray) -> float:
        inside = (place >= 0).all() and (place < field.shape).all()
        return float(field[tuple(place)]) if inside else 0.0


def _fuel(view: View, parts: dict[str, np.ndarray]) -> np.ndarray:
    """Return how well each place burns, in [0, 1]. People, animals, water and the sky do not."""
    red, green, blue = cv2.split(_picture_on_grid(view))
    # Dry grass is rougher than sand.
    light = view.picture[..., 1].astype(np.float32) / (255 if view.picture.dtype == np.uint8 else 1)
    rough = np.sqrt(np.maximum(shrink(light * light, _grid_size(view)) - green * green, 0))
    dry = smoothstep(red - blue, 0.05, 0.2) * smoothstep(rough, *FUEL.rough)
    grass = smoothstep(green - np.maximum(red, blue), 0, 0.05)
    grown = FUEL.grown * np.maximum(dry, grass)
    ground = parts["ground"]
    near_ground = cv2.blur(ground, (1, 7), anchor=(0, 0))
    fuel = parts["plants"] * (0.5 + 0.5 * np.clip(2 * near_ground, 0, 1))
    fuel += ground * (FUEL.bare + grown)
    fuel += (parts["mountain"] + parts["other"]) * (FUEL.wall + grown)
    fuel += parts["building"] * FUEL.wall * np.clip(2 * near_ground, 0, 1)
    return fuel
