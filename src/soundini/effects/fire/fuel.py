"""Choose once for a whole shot what burns: a vehicle that the camera follows, or *sites* on the ground.

A shot is analysed in a few segmented frames, its *views*, on a small grid. Each cell gets a *score* from its flammability, from
how visible a fire would be there, and from how few people it would cover. The best site is then tracked through all frames.
Lengths are frame heights.
"""

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Any

import cv2
import numpy as np

from soundini.base.pixels import smoothstep
from soundini.kit import Shot, Spot
from soundini.kit.layout import GRID_ROWS, SceneMap, View
from soundini.scene.parts import LIVING

MAX_FIRES = 6  # per shot; more than one burns only if the camera leaves the first
MIN_SCORE = 0.002
CERTAIN_VEHICLE = 0.8  # probability threshold for vehicles; gates and troughs stay below it
MIN_VEHICLE_AREA = 0.008  # fraction of the frame
MIN_VEHICLE_VIEWS = 0.8  # fraction of the views that must show the vehicle at one position
MIN_SURFACE_AREA = 0.1  # minimum fraction of the frame for land or water to be searched for a site
GRASS_ROUGHNESS = (0.03, 0.07)  # local contrast across which dry ground is classified as grass
FLAMMABILITY = {"bare": 0.2, "grown": 0.5, "wall": 0.25, "driftwood": 0.3}
SIDE_MARGINS = (0.08, 0.33)  # the score fades in across this distance from a side, in frame widths
DISTANT_HEIGHT = 0.15  # a fire with lower flames is treated as far away
PASSED_ROW = 1.3  # a fire below this row has passed under a driving camera
MIN_ROW_GAP = 0.1  # two fires must be this far apart in rows, or MIN_COLUMN_GAP in columns
MIN_COLUMN_GAP = 0.35
OPAQUE_FRACTION = 0.7  # the lower fraction of a flame that is dense enough to hide a person
OVERLAP_AT_HALF_SCORE = 0.015  # the score halves if this fraction of the flames covers people
MIN_OVERLAP_FACTOR = 0.2  # limits that penalty, or a crowd would push the fire to the horizon
TRAILING_SPEED = 0.02  # camera speed per frame at which the flames' lean nears its maximum
MAX_LEAN = 0.7  # see Flames.lean


@dataclass(frozen=True)
class FireSite:
    """A stretch of the ground that burns.

    Args:
        row: the row of the fire's base.
        left: first column that burns.
        right: last column that burns.
        height: the height of the tallest flames.
        bare: unused. It is kept so that the sites of stored jobs can still be loaded.
    """

    row: float
    left: float
    right: float
    height: float
    bare: bool = False

    @property
    def spot(self) -> Spot:
        middle, width = (self.left + self.right) / 2, self.right - self.left
        return Spot(self.row, middle, self.height, width, is_foot=True)

    @property
    def is_near(self) -> bool:
        """Whether the site is neither far ahead of a driving camera, nor has passed below it."""
        return self.height > DISTANT_HEIGHT and self.row < PASSED_ROW


def choose_what_burns(shot: Shot) -> list[dict[str, Any]]:
    """Return for each frame the vehicle or the sites that burn. Without either, flames rise behind people."""
    framing = shot.framing
    vehicle = _followed_vehicle(shot) if framing.has_footing else None
    paths = []
    if vehicle is None and framing.has_footing:
        has_land = framing.share("ground", "plants", "mountain") >= MIN_SURFACE_AREA
        paths = _choose_sites(shot) if has_land else []
        afloat = framing.share("water") > MIN_SURFACE_AREA
        paths = paths or _choose_sites(shot, afloat=afloat, min_score=0)
    return [
        {"vehicle": vehicle, "ground": [vars(path[frame]) for path in paths]}
        | ({"lean": lean} if vehicle else {})
        for frame, lean in enumerate(_leans(shot))
    ]


def _leans(shot: Shot) -> list[float]:
    """Return for each frame how far flames lean behind a followed vehicle, from the camera's horizontal speed."""
    frames, first = np.unique([view.frame for view in shot.views], return_index=True)
    if len(frames) < 2:
        return [0.0] * len(shot)
    speeds = np.gradient([shot.views[number].camera[0] for number in first], frames)
    speeds = np.interp(range(len(shot)), frames, speeds)
    return (MAX_LEAN * np.tanh(speeds / TRAILING_SPEED)).tolist()


def site_along_path(path: Sequence[tuple[float, float, float]], site: FireSite) -> list[FireSite]:
    """Return a copy of a site for each point of a :meth:`Shot.track`, moved and scaled to that point."""
    half = (site.right - site.left) / 2
    return [
        FireSite(row, column - scale * half, column + scale * half, scale * site.height)
        for row, column, scale in path
    ]


def _followed_vehicle(shot: Shot) -> tuple[float, float] | None:
    """Return the row and column of a large vehicle that keeps its position in most views, or None."""
    is_vehicle = [view.parts("vehicle") > CERTAIN_VEHICLE for view in shot.views]
    always = np.mean(is_vehicle, 0) >= MIN_VEHICLE_VIEWS
    if float(always.mean()) < MIN_VEHICLE_AREA:
        return None
    rows, columns = np.nonzero(always)
    return (float(rows.mean()) + 0.5) / GRID_ROWS, (float(columns.mean()) + 0.5) / GRID_ROWS


def _choose_sites(
    shot: Shot, *, afloat: bool = False, min_score: float = MIN_SCORE
) -> list[list[FireSite]]:
    """Choose the sites that burn: the best one, and others for the frames in which it is out of sight.

    Each site is returned as a list with an item for every frame.

    Args:
        afloat: whether to put the fires on water, like burning driftwood. Otherwise they keep away from water.
        min_score: the minimum score of the best site. Below it, no site is returned.
    """
    occluders = (*LIVING, "other") if shot.framing.kind == "tabletop" else LIVING
    ratings = [_Ratings.from_view(view, occluders, afloat=afloat) for view in shot.views]
    shifts = shot.shifts
    uncovered = list(range(len(ratings)))
    chosen: list[list[FireSite]] = []
    columns: list[int] = []
    while uncovered and len(chosen) < MAX_FIRES:
        total = SceneMap.total([ratings[n].score for n in uncovered], shifts[uncovered])
        if float(total.values.max()) < (MIN_SCORE if chosen else min_score) * len(uncovered):
            break
        # Take the cell that is best over all views that have no fire yet, and shape its fire in its best view.
        cell = total.first + np.unravel_index(int(total.values.argmax()), total.values.shape)
        best = max(uncovered, key=lambda n: _value_at(ratings[n].score, cell + shifts[n]))
        site = ratings[best].site(cell + shifts[best])
        frame = shot.views[best].frame
        path = site_along_path(shot.track(frame, site.row, site.spot.column), site)
        if all(
            abs(column - cell[1]) > MIN_COLUMN_GAP * GRID_ROWS
            or abs(other[frame].row - site.row) > MIN_ROW_GAP
            for column, other in zip(columns, chosen, strict=True)
        ):
            chosen.append(path)
            columns.append(cell[1])
        left_over = [
            n
            for n in uncovered
            if _value_at(ratings[n].in_sight, cell + shifts[n]) < 0.3
            or not path[shot.views[n].frame].is_near
        ]
        uncovered = [n for n in left_over if n != best]
    return _fill_gaps_of_pan(shot, ratings, chosen) if chosen else []


def _fill_gaps_of_pan(
    shot: Shot, ratings: Sequence[_Ratings], paths: list[list[FireSite]]
) -> list[list[FireSite]]:
    """Add fires for the frames that a fast pan leaves without one. Each site is chosen in the view nearest in time."""
    aspect = ratings[0].score.shape[1] / GRID_ROWS
    for frame in range(len(shot)):
        sites = [path[frame] for path in paths]
        offsets = [abs(site.spot.column / aspect - 0.5) for site in sites if site.is_near]
        if not offsets or min(offsets) < 0.5 - SIDE_MARGINS[0] or len(paths) >= MAX_FIRES:
            continue
        rated = ratings[int(np.argmin([abs(view.frame - frame) for view in shot.views]))]
        if rated.score.max() >= MIN_SCORE:
            site = rated.site(np.array(np.unravel_index(rated.score.argmax(), rated.score.shape)))
            paths = [*paths, site_along_path(shot.track(frame, site.row, site.spot.column), site)]
    return paths


@dataclass(frozen=True)
class _Ratings:
    """How well a fire would suit each cell of one view.

    Args:
        fuel: the cell's flammability.
        score: all criteria together.
        in_sight: how much of a fire there would be inside the frame.
        heights: how high the flames would be at each row.
        overlap: see :func:`_overlap_with_people`.
    """

    fuel: np.ndarray
    score: np.ndarray
    in_sight: np.ndarray
    heights: np.ndarray
    overlap: np.ndarray

    @classmethod
    def from_view(cls, view: View, occluders: tuple[str, ...], *, afloat: bool) -> _Ratings:
        fuel = FLAMMABILITY["driftwood"] * view.parts("water") if afloat else _flammability(view)
        horizon = view.horizon
        rows = (np.arange(GRID_ROWS, dtype=np.float32)[:, None] + 0.5) / GRID_ROWS
        columns = (np.arange(fuel.shape[1], dtype=np.float32) + 0.5) / GRID_ROWS
        near = np.clip((rows - horizon) / max(1 - horizon, 0.1), 0, 1)
        heights = 0.3 + 0.42 * near
        in_sight = smoothstep(rows / heights, 0.5, 1.2) * smoothstep(1 - rows, 0.02, 0.12)
        aside = np.minimum(columns, columns[-1] + 0.5 / GRID_ROWS - columns)
        in_sight = in_sight * smoothstep(aside / columns[-1], *SIDE_MARGINS)
        # Flames would hide behind whoever stands where they rise.
        living = view.parts(*occluders)
        body = (GRID_ROWS // 4 | 1, GRID_ROWS // 4 | 1)
        hidden = cv2.blur(living, body, anchor=(body[0] // 2, body[1] - 1))
        uncrowded = np.clip(1 - 4 * hidden, 0, 1)
        overlap = _overlap_with_people(living, heights[:, 0])
        crowd = cv2.blur(overlap, (2 * GRID_ROWS // 3 | 1, 1))
        penalty = OVERLAP_AT_HALF_SCORE / (OVERLAP_AT_HALF_SCORE + crowd)
        uncrowded *= np.maximum(penalty, MIN_OVERLAP_FACTOR)
        around = (GRID_ROWS // 4 | 1, 3)
        ground = cv2.blur(fuel, around)
        if not afloat:
            ground *= np.clip(1 - 8 * cv2.blur(view.parts("water"), around), 0, 1)
        score = ground * uncrowded * in_sight * (0.12 + 0.88 * near) + 1e-4 * in_sight
        return cls(fuel, score, in_sight, heights[:, 0], overlap)

    def site(self, cell: np.ndarray) -> FireSite:
        """Return the fire at a cell. It spreads up to a person or to the end of its fuel, and farther on better fuel."""
        row, column = cell.tolist()
        height = float(self.heights[row])
        fuel = cv2.blur(self.fuel, (3, 3))[row]
        has_people = cv2.blur(self.overlap, (GRID_ROWS // 6 | 1, 1))[row] > OVERLAP_AT_HALF_SCORE
        stops = np.flatnonzero((fuel < 0.6 * fuel[column]) | (has_people & ~has_people[column]))
        max_spread = GRID_ROWS * height * (0.15 + 1.3 * float(min(fuel[column], 1)))
        left = max([column - max_spread, *stops[stops < column]])
        right = min([column + max_spread, *stops[stops > column]])
        row, left, right = ((cells + 0.5) / GRID_ROWS for cells in (row, left, right))
        return FireSite(row, left, right, height)


def _overlap_with_people(living: np.ndarray, heights: np.ndarray) -> np.ndarray:
    """Return the fraction of a flame at each cell that would be in front of people and animals."""
    _, labels, boxes, _ = cv2.connectedComponentsWithStats((living > 0.3).view(np.uint8))
    feet = (boxes[:, cv2.CC_STAT_TOP] + boxes[:, cv2.CC_STAT_HEIGHT])[labels.astype(int)]
    figures = living * (labels > 0)
    overlap = np.zeros_like(living)
    for row, height in enumerate(GRID_ROWS * OPAQUE_FRACTION * heights):
        flame = np.s_[max(0, round(row - height)) : row + 1]
        overlap[row] = (figures[flame] * (feet[flame] <= row + 3)).sum(0) / height
    return overlap


def _value_at(field: np.ndarray, cell: np.ndarray) -> float:
    """Return a field's value at a row and column, or 0 outside the field."""
    inside = (cell >= 0).all() and (cell < field.shape).all()
    return float(field[tuple(cell)]) if inside else 0.0


def _flammability(view: View) -> np.ndarray:
    """Return the flammability of each cell, in [0, 1]. It is 0 for people, animals, water and the sky."""
    red, green, blue = cv2.split(view.colors)
    # Dry grass is rougher than sand.
    light = view.picture[..., 1].astype(np.float32) / (255 if view.picture.dtype == np.uint8 else 1)
    rough = np.sqrt(np.maximum(view.on_grid(light * light) - green * green, 0))
    dry = smoothstep(red - blue, 0.05, 0.2) * smoothstep(rough, *GRASS_ROUGHNESS)
    grass = smoothstep(green - np.maximum(red, blue), 0, 0.05)
    grown = FLAMMABILITY["grown"] * np.maximum(dry, grass)
    ground = view.parts("ground")
    near_ground = cv2.blur(ground, (1, 7), anchor=(0, 0))
    fuel = view.parts("plants") * (0.5 + 0.5 * np.clip(2 * near_ground, 0, 1))
    fuel += ground * (FLAMMABILITY["bare"] + grown)
    fuel += view.parts("mountain", "other") * (FLAMMABILITY["wall"] + grown)
    fuel += view.parts("building") * FLAMMABILITY["wall"] * np.clip(2 * near_ground, 0, 1)
    return fuel
