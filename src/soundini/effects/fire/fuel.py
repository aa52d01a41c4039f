"""Choose what burns in a shot."""

from collections.abc import Sequence
from dataclasses import dataclass, replace
from typing import Any

import cv2
import numpy as np

from soundini.base.pixels import smoothstep
from soundini.kit.layout import GRID_ROWS, SceneMap, Shot, Spot, View
from soundini.scene.parts import LIVING

MAX_FIRES = 6  # in a shot; more than one burns only if the camera leaves the first
MIN_WORTH = 0.002  # of a site, below which nothing burns there
SURE = 0.8  # probability from which a cell certainly shows a vehicle, and no gate or trough
LARGE_VEHICLE = 0.008  # fraction of the picture from which it burns rather than anything else
FOLLOWED = 0.8  # fraction of the views that must show it at one position
OUTDOORS = 0.1  # fraction of the picture from which land, or water, is searched for a site
NEEDS_WOOD = 0.4  # fraction of trees and bushes at a site below which a fire needs wood
ROUGH = (0.03, 0.07)  # deviation of the light from which dry ground may be grass, and certainly is
FUEL = {"bare": 0.2, "grown": 0.5, "wall": 0.25, "driftwood": 0.3}  # how well it burns
IN_VIEW = (0.08, 0.33)  # fractions of the width from a side, between which a fire comes into view
DISTANT = 0.15  # height below which a fire is far away, picture heights
PASSED = 1.3  # row from which it has passed below the camera
APART = (0.1, 0.35)  # rows or columns between two fires, at least, picture heights
OPAQUE = 0.7  # fraction of their height up to which flames cover a figure
COVERING = 0.015  # fraction of the flames with figures behind it, at which a site is worth half
LAST_RESORT = (
    0.2  # fraction of its worth that it always keeps, so that no fire flees to the horizon
)
TRAILING = 0.02  # speed at which flames trail far behind a vehicle, picture heights a frame
LEAN = 0.7  # see Flames.lean, at the highest speed


@dataclass(frozen=True)
class FireSite:
    """A site that burns. Lengths are frame heights.

    Args:
        row: of the fire's foot.
        left: first column that burns.
        right: last column that burns.
        height: of the highest flames.
        bare: whether no trees or bushes grow there, so that it needs wood.
    """

    row: float
    left: float
    right: float
    height: float
    bare: bool = False

    @property
    def spot(self) -> Spot:
        return Spot(
            self.row,
            (self.left + self.right) / 2,
            self.height,
            self.right - self.left,
            is_foot=True,
        )

    @property
    def is_near(self) -> bool:
        """Whether it is neither far ahead of a camera that drives, nor has passed below it."""
        return self.height > DISTANT and self.row < PASSED


def what_burns(shot: Shot) -> list[dict[str, Any]]:
    """Choose what burns in a shot: a vehicle, or sites on the ground. Without either, fires burn behind people."""
    framing = shot.framing
    vehicle, paths = _followed_vehicle(shot) if framing.has_footing else None, []
    if vehicle is None and framing.has_footing:
        is_wet = framing.share("water") > OUTDOORS
        has_land = framing.share("ground", "plants", "mountain") >= OUTDOORS
        paths = _choose_sites(shot) if has_land else []
        paths = paths or _choose_sites(shot, afloat=is_wet, least=0)
        # Dark water can be taken for a bank. The wood drifts there.
        paths = [[replace(site, bare=site.bare or is_wet) for site in path] for path in paths]
    return [
        {"vehicle": vehicle, "ground": [vars(path[frame]) for path in paths]}
        | ({"lean": lean} if vehicle else {})
        for frame, lean in enumerate(_leans(shot))
    ]


def _leans(shot: Shot) -> list[float]:
    """Return how far flames trail behind what the camera follows, in each frame."""
    frames, first = np.unique([view.frame for view in shot.views], return_index=True)
    if len(frames) < 2:
        return [0.0] * len(shot)
    speeds = np.gradient([shot.views[number].camera[0] for number in first], frames)
    return (LEAN * np.tanh(np.interp(range(len(shot)), frames, speeds) / TRAILING)).tolist()


def moved_site(path: Sequence[tuple[float, float, float]], site: FireSite) -> list[FireSite]:
    """Return a site at each point of a :meth:`Shot.track`."""
    half = (site.right - site.left) / 2
    return [
        FireSite(row, column - scale * half, column + scale * half, scale * site.height, site.bare)
        for row, column, scale in path
    ]


def _followed_vehicle(shot: Shot) -> tuple[float, float] | None:
    """Return the row and column of a large vehicle that most frames show there, or None."""
    always = np.mean([view.parts("vehicle") > SURE for view in shot.views], 0) >= FOLLOWED
    if float(always.mean()) < LARGE_VEHICLE:
        return None
    rows, columns = np.nonzero(always)
    return (float(rows.mean()) + 0.5) / GRID_ROWS, (float(columns.mean()) + 0.5) / GRID_ROWS


def _choose_sites(
    shot: Shot, *, afloat: bool = False, least: float = MIN_WORTH
) -> list[list[FireSite]]:
    """Choose the sites that burn: the best one, and others for the frames in which it is out of sight.

    Each is followed through all frames.

    Args:
        afloat: whether wood burns that drifts on water. Otherwise fires keep away from it.
        least: the worth below which not even the best site burns.
    """
    hiding = (*LIVING, "other") if shot.framing.kind == "tabletop" else LIVING
    sites = [_Ratings.of(view, hiding, afloat=afloat) for view in shot.views]
    shifts = shot.shifts
    open_views = list(range(len(sites)))
    chosen: list[list[FireSite]] = []
    columns: list[int] = []
    while open_views and len(chosen) < MAX_FIRES:
        total = SceneMap.total([sites[n].worth for n in open_views], shifts[open_views])
        if float(total.values.max()) < (MIN_WORTH if chosen else least) * len(open_views):
            break
        cell = total.first + np.unravel_index(int(total.values.argmax()), total.values.shape)
        best = max(open_views, key=lambda n: _at(sites[n].worth, cell + shifts[n]))
        site = sites[best].site(cell + shifts[best])
        frame = shot.views[best].frame
        path = moved_site(shot.track(frame, site.row, (site.left + site.right) / 2), site)
        if all(
            abs(column - cell[1]) > APART[1] * GRID_ROWS
            or abs(other[frame].row - site.row) > APART[0]
            for column, other in zip(columns, chosen, strict=True)
        ):
            chosen.append(path)
            columns.append(cell[1])
        left_over = [
            n
            for n in open_views
            if _at(sites[n].seen, cell + shifts[n]) < 0.3 or not path[shot.views[n].frame].is_near
        ]
        open_views = [n for n in left_over if n != best]
    return _with_one_in_view(shot, sites, chosen) if chosen else []


def _with_one_in_view(
    shot: Shot, ratings: Sequence[_Ratings], paths: list[list[FireSite]]
) -> list[list[FireSite]]:
    """Add fires for the frames that a fast pan leaves without one. The nearest view says where one can stand."""
    aspect = ratings[0].worth.shape[1] / GRID_ROWS
    for frame in range(len(shot)):
        asides = [abs(x[frame].spot.column / aspect - 0.5) for x in paths if x[frame].is_near]
        if not asides or min(asides) < 0.5 - IN_VIEW[0] or len(paths) >= MAX_FIRES:
            continue
        rated = ratings[int(np.argmin([abs(view.frame - frame) for view in shot.views]))]
        if rated.worth.max() >= MIN_WORTH:
            site = rated.site(np.array(np.unravel_index(rated.worth.argmax(), rated.worth.shape)))
            paths = [*paths, moved_site(shot.track(frame, site.row, site.spot.column), site)]
    return paths


@dataclass(frozen=True)
class _Ratings:
    """Rate the cells of a frame for a fire, on a grid of :data:`GRID_ROWS` rows.

    Args:
        fuel: how well it burns there.
        plants: fraction of trees and bushes around it.
        worth: how good a fire there would look.
        seen: how well it would be in sight.
        heights: how high its flames would be at each row, frame heights.
        covered: see :func:`_covered`.
    """

    fuel: np.ndarray
    plants: np.ndarray
    worth: np.ndarray
    seen: np.ndarray
    heights: np.ndarray
    covered: np.ndarray

    @classmethod
    def of(cls, view: View, hiding: tuple[str, ...], *, afloat: bool) -> _Ratings:
        fuel = FUEL["driftwood"] * view.parts("water") if afloat else _fuel_in(view)
        horizon = view.horizon
        rows = (np.arange(GRID_ROWS, dtype=np.float32)[:, None] + 0.5) / GRID_ROWS
        columns = (np.arange(fuel.shape[1], dtype=np.float32) + 0.5) / GRID_ROWS
        near = np.clip((rows - horizon) / max(1 - horizon, 0.1), 0, 1)
        heights = 0.3 + 0.42 * near
        seen = smoothstep(rows / heights, 0.5, 1.2) * smoothstep(1 - rows, 0.02, 0.12)
        aside = np.minimum(columns, columns[-1] + 0.5 / GRID_ROWS - columns)
        seen = seen * smoothstep(aside / columns[-1], *IN_VIEW)
        # Flames would hide behind whoever stands where they rise.
        living = view.parts(*hiding)
        body = (GRID_ROWS // 4 | 1, GRID_ROWS // 4 | 1)
        hidden = cv2.blur(living, body, anchor=(body[0] // 2, body[1] - 1))
        free = np.clip(1 - 4 * hidden, 0, 1)
        covered = _covered(living, heights[:, 0])
        crowd = cv2.blur(covered, (2 * GRID_ROWS // 3 | 1, 1))
        free *= np.maximum(COVERING / (COVERING + crowd), LAST_RESORT)
        around = (GRID_ROWS // 4 | 1, 3)
        ground = cv2.blur(fuel, around)
        if not afloat:
            ground *= np.clip(1 - 8 * cv2.blur(view.parts("water"), around), 0, 1)
        worth = ground * free * seen * (0.12 + 0.88 * near) + 1e-4 * seen
        return cls(
            fuel, cv2.blur(view.parts("plants"), around), worth, seen, heights[:, 0], covered
        )

    def site(self, cell: np.ndarray) -> FireSite:
        """Return the fire at a cell. It spreads up to a figure or the end of its fuel, the farther the better it burns."""
        row, column = cell.tolist()
        high = float(self.heights[row])
        burns = cv2.blur(self.fuel, (3, 3))[row]
        covers = cv2.blur(self.covered, (GRID_ROWS // 6 | 1, 1))[row] > COVERING
        poor = np.flatnonzero((burns < 0.6 * burns[column]) | (covers & ~covers[column]))
        reach = GRID_ROWS * high * (0.15 + 1.3 * float(min(burns[column], 1)))
        left = max([column - reach, *poor[poor < column]])
        right = min([column + reach, *poor[poor > column]])
        return FireSite(
            (row + 0.5) / GRID_ROWS,
            (left + 0.5) / GRID_ROWS,
            (right + 0.5) / GRID_ROWS,
            high,
            bare=float(self.plants[row, column]) < NEEDS_WOOD,
        )


def _covered(living: np.ndarray, heights: np.ndarray) -> np.ndarray:
    """Return the fraction of a flame at each cell that would be in front of people and animals."""
    _, labels, boxes, _ = cv2.connectedComponentsWithStats((living > 0.3).view(np.uint8))
    feet = (boxes[:, cv2.CC_STAT_TOP] + boxes[:, cv2.CC_STAT_HEIGHT])[labels.astype(int)]
    figures = living * (labels > 0)
    covered = np.zeros_like(living)
    for row, high in enumerate(GRID_ROWS * OPAQUE * heights):
        flame = np.s_[max(0, round(row - high)) : row + 1]
        covered[row] = (figures[flame] * (feet[flame] <= row + 3)).sum(0) / high
    return covered


def _at(field: np.ndarray, cell: np.ndarray) -> float:
    inside = (cell >= 0).all() and (cell < field.shape).all()
    return float(field[tuple(cell)]) if inside else 0.0


def _fuel_in(view: View) -> np.ndarray:
    """Return how well each cell burns, in [0, 1]. People, animals, water and the sky do not."""
    red, green, blue = cv2.split(view.colors)
    # Dry grass is rougher than sand.
    light = view.picture[..., 1].astype(np.float32) / (255 if view.picture.dtype == np.uint8 else 1)
    rough = np.sqrt(np.maximum(view.on_grid(light * light) - green * green, 0))
    dry = smoothstep(red - blue, 0.05, 0.2) * smoothstep(rough, *ROUGH)
    grass = smoothstep(green - np.maximum(red, blue), 0, 0.05)
    grown = FUEL["grown"] * np.maximum(dry, grass)
    ground = view.parts("ground")
    near_ground = cv2.blur(ground, (1, 7), anchor=(0, 0))
    fuel = view.parts("plants") * (0.5 + 0.5 * np.clip(2 * near_ground, 0, 1))
    fuel += ground * (FUEL["bare"] + grown)
    fuel += view.parts("mountain", "other") * (FUEL["wall"] + grown)
    fuel += view.parts("building") * FUEL["wall"] * np.clip(2 * near_ground, 0, 1)
    return fuel
