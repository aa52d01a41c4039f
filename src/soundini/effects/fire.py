"""Fire: flames on what burns in the scene, with their light, sparks and smoke."""

from __future__ import annotations

from dataclasses import dataclass, replace
from typing import Any

import cv2
import numpy as np

from soundini.config.recipe import DriftConfig
from soundini.kit import (
    Canvas,
    Color,
    Factor,
    Scene,
    Settings,
    Shot,
    Size,
    blur,
    effect,
    lerp,
    recolor,
    smoothstep,
)
from soundini.kit.flames import FIRE, Flames, draw_flames, heat_of, sparks_of
from soundini.kit.layout import GRID_ROWS, View
from soundini.kit.pixels import distance_inside, read, scale, tint
from soundini.kit.props import draw_wood
from soundini.kit.scene import LATTICE, lattice
from soundini.kit.volumes import rising_smoke
from soundini.parsing.layers import FOREGROUND, LIVING

LIGHT = (1.0, 0.52, 0.18)  # that flames throw
SPARK = (1.0, 0.7, 0.3)
NEAR_GLOW = 0.033  # width of the light close to the flames, picture heights
FAR_GLOW = 0.14
BY_DAY = 0.25  # brightness of a picture from which the light of a fire looks weaker
DIM = 0.22  # fraction of the daylight that is lost at the full amount
SCORCH = 0.6  # fraction of the light that is lost near the flames
CHAR = (0.08, 0.35)  # height and width of the black ground at a flame's foot, relative to it
CHAR_OPACITY = 0.8
MIRRORED = 0.9  # brightness of flames that water mirrors
SMOKE = 0.35  # its opacity
SOOT = 0.8  # the same for a burning vehicle

FLAMES = 9  # of one fire
DEPTH = 0.16  # of the burning ground, relative to the flames' height
SMALLEST = 0.06  # height below which a flame is not drawn, picture heights
SPACING = (20.0, 30.0)  # rows and columns from one possible flame in a region to the next, units
COVER = 0.02  # fraction of a region that flames cover at a small amount
REGION_COVER = 1.2  # the same at 1
CROWDED = 1.3  # the same at 1 where flames rise behind people
VEHICLE_ASPECT = 2.8
VEHICLE_OCCLUSION = 0.12  # fraction of the heat that a vehicle hides, because it burns inside

MAX_FIRES = 6  # in a shot; more than one burns only if the camera leaves the first
MIN_WORTH = 0.002  # of a site, below which nothing burns there
SURE = 0.8  # probability from which a cell certainly shows a vehicle, and no gate or trough
LARGE_VEHICLE = 0.008  # fraction of the picture from which it burns rather than anything else
FOLLOWED = 0.8  # fraction of the views that must show it at one position
OUTDOORS = 0.1  # fraction of ground, plants and slopes below which a fire finds no site
PORTRAIT = 0.25  # fraction of people and animals from which only the ground counts for that
NEEDS_WOOD = 0.4  # fraction of trees and bushes at a site below which a fire needs wood
ROUGH = (0.03, 0.07)  # deviation of the light from which dry ground may be grass, and certainly is
FUEL = {"bare": 0.2, "grown": 0.5, "wall": 0.25, "driftwood": 0.3}  # how well it burns


class FireSettings(Settings):
    """Settings of fire."""

    size: Size = 1.0
    """Factor on the height of the flames."""
    color: Color = FIRE
    """Colour of the flames and their light."""
    smoke: Factor = 1.0
    """Factor on the smoke."""
    sparks: Factor = 1.0
    """Factor on the brightness of the sparks."""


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


def _place(shot: Shot) -> list[dict[str, Any]]:
    """Choose what burns in a shot: a vehicle, or sites on the ground. Without either, fires burn behind people."""
    vehicle = _followed_vehicle(shot)
    # The trees behind a portrait show nothing that a fire could stand on.
    portrait = shot.coverage(*LIVING) > PORTRAIT
    bases = ("ground",) if portrait else ("ground", "plants", "mountain")
    outdoors = shot.coverage(*bases) >= OUTDOORS
    chosen = _choose_sites(shot) if outdoors and vehicle is None else []
    if vehicle is None and shot.coverage("water") > OUTDOORS:
        chosen = chosen or _choose_sites(shot, afloat=True)
        # Dark water can be taken for a bank. The wood drifts there.
        chosen = [(frame, replace(site, bare=True)) for frame, site in chosen]
    paths = [_follow(shot, frame, site) for frame, site in chosen]
    return [
        {"vehicle": vehicle, "ground": [vars(path[frame]) for path in paths]}
        for frame in range(len(shot))
    ]


def _follow(shot: Shot, frame: int, site: FireSite) -> list[FireSite]:
    """Return a site in each frame of a shot, given the frame in which it was chosen."""
    half = (site.right - site.left) / 2
    return [
        FireSite(row, column - scale * half, column + scale * half, scale * site.height, site.bare)
        for row, column, scale in shot.track(frame, site.row, site.left + half)
    ]


@effect(
    "fire",
    words=("flame", "flames", "burning", "bonfire", "campfire", "fireplace", "crackling"),
    labels={"ko": "불"},
    color="#fb923c",
    velocity=DriftConfig().fire,
    spreads=True,
    place=_place,
    edge="narrow",
    settings=FireSettings,
)
def fire(scene: Scene[FireSettings], canvas: Canvas) -> None:
    """Set fire to what burns best in the scene, from a few low flames to a blaze."""
    settings = scene.settings
    flames = _flames(scene)
    heat = heat_of(scene, flames)
    if not _is_on_people(scene):
        heat *= 1 - scene.layers.of(*LIVING)
    if _burning_vehicle(scene):
        heat *= scene.enlarged(1 - VEHICLE_OCCLUSION * scene.coarse_parts("vehicle"))
    _light_scene(scene, canvas, flames, scene.coarse(heat))
    height = scene.size[0]
    for number, site in enumerate(_sites(scene)):
        if site.bare:
            foot = height * site.row, height * (site.left + site.right) / 2
            size = settings.size * height * site.height, height * (site.right - site.left)
            draw_wood(canvas.picture, scene, foot, size, number)
    draw_flames(canvas.picture, scene, heat, settings.color)
    canvas.light(sparks_of(scene, flames), settings.sparks * recolor(SPARK, FIRE, settings.color))


def _light_scene(
    scene: Scene[FireSettings], canvas: Canvas, flames: Flames, heat: np.ndarray
) -> None:
    """Draw the light of the fire and its smoke. All fields are coarse."""
    color = recolor(LIGHT, FIRE, scene.settings.color)
    region = scene.coarse(scene.soft_matte)
    mean = float(np.mean(cv2.mean(scene.picture)[:3]))
    near = blur(heat, NEAR_GLOW * len(heat))
    far = blur(heat, FAR_GLOW * len(heat))
    flicker = 0.85 + 0.3 * scene.noise("flicker", 1e6, period=0.12)
    # By day, a fire hardly lights its surroundings.
    flicker *= min(1.0, BY_DAY / max(mean, 0.01))
    light = region * flicker * (near + 1.5 * far)
    front = scene.coarse_parts(*FOREGROUND)
    sky = scene.coarse_parts("sky")
    shone = light * (0.6 + 0.6 * scene.coarse_parts("ground") - 0.2 * front - 0.4 * sky)
    scorched = np.clip(2.5 * near, 0, 1) * (1 - sky - scene.coarse_parts(*LIVING))
    kept = 1 - region * (SCORCH * scorched + DIM * scene.amount)
    factor = kept[..., None] + 1.6 - 1.6 * np.exp(-1.6 * tint(shone, color))
    factor = scale(factor, 1 - CHAR_OPACITY * region * _charred(scene, flames))
    canvas.picture = cv2.multiply(scene.picture, scene.enlarged(factor))
    thickest = scene.settings.smoke * (SOOT if _burning_vehicle(scene) else SMOKE)
    smoke = scene.enlarged(thickest * region * rising_smoke(scene, heat))
    smoke *= 1 - 0.8 * scene.layers.of(*LIVING)
    canvas.paint(smoke, 0.06 + 0.2 * mean + tint(0.5 * light, color))
    canvas.light(0.22 * light + MIRRORED * _on_water(scene, flames, heat), color, amount=1)


def _sites(scene: Scene) -> list[FireSite]:
    """Return the sites on the ground. A chosen region has none."""
    return [] if scene.has_region else [FireSite(**site) for site in scene.sites["ground"]]


def _charred(scene: Scene, flames: Flames) -> np.ndarray:
    """Return how black the ground is at the feet of flames, in [0, 1] at each coarse cell."""
    black = np.zeros(scene.coarse_grid[0].shape, np.float32)
    step = scene.size[0] / len(black)
    for (row, column), high in zip(flames.feet.tolist(), flames.heights.tolist(), strict=True):
        # OpenCV takes eighths of a pixel here, so that the ground does not jump while the camera moves.
        middle = row - 0.6 * CHAR[0] * high
        centre = round(8 * column / step - 4), round(8 * middle / step - 4)
        axes = round(8 * CHAR[1] * high / step), round(8 * CHAR[0] * high / step)
        cv2.ellipse(black, centre, axes, 0, 0, 360, 1, -1, cv2.LINE_8, 3)
    if _burning_vehicle(scene):
        return blur(black, 1) * scene.coarse_parts("vehicle")
    cell = (14 * scene.unit, 30 * scene.unit)
    burnt = scene.noise("burnt", cell, octaves=1)
    black = smoothstep(blur(black, 1.5) * (0.4 + 1.2 * burnt), 0.2, 0.8)
    return black * (1 - scene.coarse_parts("sky", "person", "animal", "water"))


def _on_water(scene: Scene, flames: Flames, heat: np.ndarray) -> np.ndarray:
    """Return the heat that water mirrors below the flames. Both fields are coarse."""
    water = scene.coarse_parts("water")
    if not len(flames.feet) or water.max() < 0.1:
        return np.zeros_like(heat)
    foot = float(np.median(flames.feet[:, 0])) * len(heat) / scene.size[0]
    mirrored = np.round(2 * foot - np.arange(len(heat))).astype(int)
    below = (mirrored < foot) & (mirrored >= 0)
    glints = scene.noise("glints", (12 * scene.unit, 70 * scene.unit), period=0.5)
    seen = heat[mirrored.clip(0, len(heat) - 1)] * below[:, None]
    return water * cv2.blur(seen, (3, 5)) * smoothstep(glints, 0.3, 0.7)


def _burning_vehicle(scene: Scene) -> bool:
    """Return whether a vehicle burns."""
    return not scene.has_region and scene.sites["vehicle"] is not None


def _flames(scene: Scene) -> Flames:
    """Choose the flames: in the region if there is one, otherwise at the sites of the shot."""
    if _burning_vehicle(scene):
        flames = _on_vehicle(scene, scene.sites["vehicle"])
    elif _sites(scene):
        flames = _on_ground(scene)
    else:
        flames = _in_region(scene)
    height, width = scene.size
    burning = flames.heights > SMALLEST * height
    burning &= np.abs(flames.feet[:, 1] - width / 2) < width / 2 + 0.6 * flames.heights
    heights = scene.settings.size * flames.heights
    return Flames(flames.feet[burning], heights[burning], flames.random[burning])


def _on_ground(scene: Scene) -> Flames:
    """Return the flames of the sites on the ground."""
    height = scene.size[0]
    fires: list[Flames] = []
    for number, site in enumerate(_sites(scene)):
        count = round(FLAMES * max(1, (site.right - site.left) / (1.5 * site.height)))
        random, along = _row_of_flames(scene, f"hearth{number}", count)
        column = (site.left + site.right + (site.right - site.left) * along) / 2
        depth = DEPTH * site.height * (random[:, 1] - 0.5) * (1 - along**2)
        feet = height * np.stack([site.row + depth, column], 1)
        heights = height * site.height * (1 - 0.6 * along**2) * (0.45 + 0.55 * random[:, 2])
        fires.append(Flames(feet, heights * _growth(scene, random), random))
    return Flames(
        np.concatenate([fire.feet for fire in fires]),
        np.concatenate([fire.heights for fire in fires]),
        np.concatenate([fire.random for fire in fires]),
    )


def _on_vehicle(scene: Scene, point: tuple[float, float]) -> Flames:
    """Return flames inside the vehicle at a point, and on the ground below it."""
    shares = scene.coarse_parts("vehicle")
    rows, columns = scene.coarse_grid
    height = scene.size[0]
    _, labels, boxes, _ = cv2.connectedComponentsWithStats((shares > 0.5).astype(np.uint8))
    if len(boxes) < 2:
        return Flames(np.zeros((0, 2)), np.zeros(0), np.zeros((0, 4)))
    far = np.hypot(rows - point[0] * height, columns - point[1] * height) / height
    near = np.bincount(labels.ravel(), (shares * np.exp(-((3 * far) ** 2))).ravel())
    body = shares * (labels == 1 + int(near[1:].argmax()))
    total = float(body.sum())
    row = float((body * rows).sum()) / total
    column = float((body * columns).sum()) / total
    # A box is as wide as its deviation times the square root of 12.
    high = 1.73 * float(np.sqrt((body * (rows - row) ** 2).sum() / total))
    wide = 1.73 * float(np.sqrt((body * (columns - column) ** 2).sum() / total))
    # Of a row of vehicles, one burns.
    aside = max(0.0, wide - VEHICLE_ASPECT * high)
    column = min(max(point[1] * height, column - aside), column + aside)
    wide -= aside
    random, along = _row_of_flames(scene, "vehicle", FLAMES)
    side = 1 if scene.draws("engine").between(-1, 1) > 0 else -1
    below = np.arange(FLAMES) % 3 != 1
    aside = 0.2 * side + np.where(below, 0.8, 0.6) * along
    feet = np.where(below, 0.8 + 0.3 * random[:, 1], 0.5 * random[:, 0])
    heights = np.where(below, 1.4 + 0.6 * side * along, 3.1 - 1.2 * along**2) * (high + 0.15 * wide)
    heights = np.minimum(heights * (0.7 + 0.6 * random[:, 2]), 0.7 * height)
    feet = np.stack([row + high * feet, column + wide * aside], 1)
    return Flames(feet, heights * _growth(scene, random), random)


def _row_of_flames(scene: Scene, name: str, count: int) -> tuple[np.ndarray, np.ndarray]:
    """Return random numbers of flames, ``[N, 4]``, and their points from -1 to 1, evenly spread."""
    random = scene.draws(name).rng.random((count, 4))
    return random, 2 * (np.arange(count) + random[:, 0]) / count - 1


def _growth(scene: Scene, random: np.ndarray) -> np.ndarray:
    """Return the fraction of their full height that flames have at an amount."""
    lit = smoothstep(scene.amount - 0.5 * random[:, 3] ** 2, 0, 0.25)
    return lit * lerp(0.45, 1, scene.amount)


def _in_region(scene: Scene) -> Flames:
    """Choose the flames in a region, or behind people where no ground is seen.

    The candidates are a jittered lattice. The best burn, and so many of them that they cover a fraction of the region
    that grows with the amount.
    """
    feet, heights, random, worth = _candidates(scene)
    most = REGION_COVER if scene.has_region else CROWDED
    room = float(scene.matte.sum() * lerp(COVER, most, scene.amount))
    # Find the worth from which they burn. The soft threshold keeps flames from jumping up when another one dies.
    low = 0.25
    high = float(worth.max()) + 0.3
    for _ in range(12):
        middle = (low + high) / 2
        strengths = smoothstep(worth, middle - 0.1, middle + 0.2)
        covered = float((0.18 * heights**2 * strengths).sum())
        if covered > room:
            low = middle
        else:
            high = middle
    heights = heights * smoothstep(worth, low - 0.1, low + 0.2) ** 0.6 * lerp(0.6, 1, scene.amount)
    return Flames(feet, heights, random)


def _candidates(scene: Scene) -> tuple[np.ndarray, ...]:
    """Return possible flames, as the fields of :class:`Flames`, and how well it burns there: ``[N]``."""
    height, width = scene.size
    horizon = scene.layers.horizon
    spacing = np.array(SPACING) * scene.unit
    camera = np.array(scene.moment.camera[::-1])
    people = blur(scene.coarse_parts(*LIVING), 1) * (not _is_on_people(scene))
    # Flames reach into the picture from beyond its sides.
    first_end = np.array((0, -0.1 * width))
    last_end = np.array((1.15 * height, 1.1 * width))
    fuel, shift, behind_people = _fuel(scene)
    first = np.floor((first_end - shift) / spacing)
    last = np.floor((last_end - shift) / spacing)
    nodes = np.mgrid[first[0] : last[0] + 1, first[1] : last[1] + 1].reshape(2, -1).astype(int)
    at = tuple(nodes % LATTICE)
    # Numbers 0 and 2 keep the flames of earlier releases.
    number = 2 if behind_people else 0
    random = np.stack([lattice(scene.seed, f"fires{k}", number)[at] for k in range(4)], 1)
    feet = (nodes.T + random[:, :2]) * spacing + shift
    near = np.clip((feet[:, 0] - horizon) / max(height - horizon, 1), 0, 1)
    heights = height * (0.3 + 0.55 * near) * (0.4 + 0.8 * behind_people + random[:, 2] ** 2)
    heights = np.clip(_read_coarse(scene, _room(scene), feet), 1, heights)
    in_sight = smoothstep(feet[:, 0] / heights, 0.4, 1.3)
    in_sight *= smoothstep(1.13 - feet[:, 0] / height, 0, 0.13)
    in_sight *= smoothstep(1.2 - np.abs(2 * feet[:, 1] / width - 1), 0, 0.3)
    free = 1 - _read_coarse(scene, people, feet - np.outer(0.35 * heights, (1, 0)))
    if not behind_people:
        # Without this, somebody's cap seems to burn.
        free *= 1 - (1 - near) * _read_coarse(scene, people, feet)
    on_fuel = tuple((feet - shift + camera).astype(np.float32).T[:, None])
    cell = (80 * scene.unit, 150 * scene.unit)
    patches = scene.noise("patches", cell, on_fuel, octaves=2)[0]
    alive = scene.noise("alive", 30 * scene.unit, on_fuel, period=1.5, octaves=1)[0]
    burns = _read_coarse(scene, fuel, feet) * in_sight * free
    return feet, heights, random, burns * (3 * patches**2 + 0.2 * alive)


def _is_on_people(scene: Scene) -> bool:
    """Return whether the chosen region is mostly people and animals, so that they burn themselves."""
    matte = scene.coarse(scene.matte)
    fraction = (matte * scene.coarse_parts(*LIVING)).sum()
    return bool(matte.min() < 0.5 and fraction > 0.5 * matte.sum())


def _room(scene: Scene) -> np.ndarray:
    """Return how high flames can be at each coarse cell without leaving the region, pixels."""
    height = scene.size[0]
    inside = scene.coarse(scene.matte) > 0.5
    if inside.all():
        return np.full(inside.shape, 2 * height, np.float32)
    above = np.cumsum(inside, 0, np.float32)
    room = np.minimum(3 * _distance_to_sides(inside), 10 * distance_inside(inside))
    return np.minimum(room, above) * np.float32(height / len(inside))


def _fuel(scene: Scene) -> tuple[np.ndarray, np.ndarray, bool]:
    """Return a coarse map of how well things burn, the point that its flames move with, and whether people can hide them.

    In a chosen region everything burns, most of all low in it. Elsewhere flames rise behind people and from below the picture.
    """
    matte = scene.coarse(scene.matte)
    if matte.min() < 0.5:
        low = np.cumsum(matte, 0) / np.maximum(matte.sum(0), 1)
        dry = 1 - 0.9 * scene.coarse_parts("sky") - 0.7 * scene.coarse_parts("water")
        dry += 0.6 * scene.coarse_parts("vehicle", "plants")
        return 4 * matte * low**3 * dry, scene.centre, False
    right, down = scene.moment.camera
    behind = cv2.erode(scene.coarse_parts(*LIVING), np.ones((5, 15)))
    behind[: len(matte) // 2] = 0
    behind[-2:] = 1
    return 2 * behind, np.array((down, right)), True


def _distance_to_sides(inside: np.ndarray) -> np.ndarray:
    """Return the distance in columns to the region's end in the same row. The frame's own sides do not count."""
    count = inside.shape[1]
    columns = np.arange(count)
    left = np.maximum.accumulate(np.where(inside, -count, columns), 1)
    right = np.minimum.accumulate(np.where(inside, 2 * count, columns)[:, ::-1], 1)[:, ::-1]
    return np.minimum(columns - left, right - columns).astype(np.float32)


def _read_coarse(scene: Scene, field: np.ndarray, points: np.ndarray) -> np.ndarray:
    """Read a coarse field at rows and columns of the picture, ``[N, 2]`` -> ``[N]``."""
    at = (points * np.array(field.shape) / scene.size - 0.5).astype(np.float32)
    rows, columns = at.T[:, None]
    return read(field, rows, columns)[0]


def _followed_vehicle(shot: Shot) -> tuple[float, float] | None:
    """Return the row and column of a large vehicle that most frames show there, or None."""
    always = np.mean([view.parts("vehicle") > SURE for view in shot.views], 0) >= FOLLOWED
    if float(always.mean()) < LARGE_VEHICLE:
        return None
    rows, columns = np.nonzero(always)
    return (float(rows.mean()) + 0.5) / GRID_ROWS, (float(columns.mean()) + 0.5) / GRID_ROWS


def _choose_sites(shot: Shot, *, afloat: bool = False) -> list[tuple[int, FireSite]]:
    """Choose the sites that burn: the best one, and others for the frames in which it is out of sight.

    Each comes with the frame in which it is there.

    Args:
        afloat: whether wood burns that drifts on water. Otherwise fires keep away from it.
    """
    sites = [_Ratings.of(view, afloat=afloat) for view in shot.views]
    shifts = shot.shifts
    first = -shifts.max(0)
    size = np.array(sites[0].worth.shape) - shifts.min(0) - first
    open_views = list(range(len(sites)))
    chosen: list[tuple[int, FireSite]] = []
    while open_views and len(chosen) < MAX_FIRES:
        total = np.zeros(size, np.float32)
        for number in open_views:
            top, left = -shifts[number] - first
            worth = sites[number].worth
            total[top : top + worth.shape[0], left : left + worth.shape[1]] += worth
        if float(total.max()) < MIN_WORTH * len(open_views):
            break
        cell = np.array(np.unravel_index(int(total.argmax()), total.shape)) + first
        best = max(open_views, key=lambda n: sites[n].worth_at(cell + shifts[n]))
        chosen.append((shot.views[best].frame, sites[best].site(cell + shifts[best])))
        left_over = [n for n in open_views if sites[n].seen_at(cell + shifts[n]) < 0.3]
        open_views = [n for n in left_over if n != best]
    return chosen


@dataclass(frozen=True)
class _Ratings:
    """Rate the cells of a frame for a fire, on a grid of :data:`GRID_ROWS` rows.

    Args:
        fuel: how well it burns there.
        plants: fraction of trees and bushes around it.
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
    def of(cls, view: View, *, afloat: bool) -> _Ratings:
        fuel = FUEL["driftwood"] * view.parts("water") if afloat else _fuel_in(view)
        horizon = view.horizon
        rows = (np.arange(GRID_ROWS, dtype=np.float32)[:, None] + 0.5) / GRID_ROWS
        columns = (np.arange(fuel.shape[1], dtype=np.float32) + 0.5) / GRID_ROWS
        near = np.clip((rows - horizon) / max(1 - horizon, 0.1), 0, 1)
        heights = 0.3 + 0.42 * near
        seen = smoothstep(rows / heights, 0.5, 1.2) * smoothstep(1 - rows, 0.02, 0.12)
        aside = np.minimum(columns, columns[-1] + 0.5 / GRID_ROWS - columns)
        seen = seen * smoothstep(aside, 0.05, 0.35)
        # Flames would hide behind whoever stands where they rise.
        living = view.parts(*LIVING)
        body = (GRID_ROWS // 4 | 1, GRID_ROWS // 4 | 1)
        hidden = cv2.blur(living, body, anchor=(body[0] // 2, body[1] - 1))
        free = np.clip(1 - 4 * hidden, 0, 1)
        around = (GRID_ROWS // 4 | 1, 3)
        ground = cv2.blur(fuel, around)
        if not afloat:
            ground *= np.clip(1 - 8 * cv2.blur(view.parts("water"), around), 0, 1)
        worth = ground * free * seen * (0.12 + 0.88 * near) + 1e-4 * seen
        return cls(fuel, cv2.blur(view.parts("plants"), around), worth, seen, heights[:, 0])

    def worth_at(self, cell: np.ndarray) -> float:
        return self._read(self.worth, cell)

    def seen_at(self, cell: np.ndarray) -> float:
        return self._read(self.seen, cell)

    def site(self, cell: np.ndarray) -> FireSite:
        """Return the fire at a cell. It spreads as far as what burns there, the farther the better it burns."""
        row, column = cell.tolist()
        high = float(self.heights[row])
        burns = cv2.blur(self.fuel, (3, 3))[row]
        poor = np.flatnonzero(burns < 0.6 * burns[column])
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

    @staticmethod
    def _read(field: np.ndarray, cell: np.ndarray) -> float:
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
