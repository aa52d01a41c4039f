"""Fire: flames on what burns in the scene, with their light, sparks and smoke."""

from __future__ import annotations

from dataclasses import dataclass, replace
from typing import Any

import cv2
import numpy as np

from soundini.config.recipe import DriftConfig
from soundini.kit.effect import effect
from soundini.kit.flames import (
    FLAME_COLUMNS,
    FLAME_FOOT,
    FLAME_ROWS,
    FLAME_STEPS,
    flame_film,
)
from soundini.kit.layout import GRID_ROWS, Shot, View
from soundini.kit.pixels import (
    blend,
    blur,
    distance_inside,
    dots,
    heat_colour,
    lerp,
    screen,
    smoothstep,
    tint,
)
from soundini.kit.scene import LATTICE, Scene, lattice
from soundini.kit.wood import draw_wood
from soundini.parsing.layers import LIVING
from soundini.parsing.resize import shrink


@dataclass(frozen=True)
class FlameLook:
    """The look of a fire.

    Args:
        light: colour of the light that flames throw.
        spark: colour of sparks.
        spacing: rows and columns from one possible flame to the next, units.
        flames: number of flames of one fire.
        depth: of the burning ground, as a share of the flames' height.
        cover: share of a region that flames cover at a small amount.
        crowded: the same at 1 where no ground is seen, because flames rise behind people.
        region_cover: the same at 1 in a chosen region.
        smallest: height below which a flame is not drawn, as a share of the picture's height.
        near_glow: width of the light close to the flames, as a share of the picture's height.
        far_glow: width of the light that they throw far.
        by_day: brightness of a picture from which the light of a fire looks weaker.
        dim: share of the daylight that is lost at the full amount.
        scorch: share of the light that burnt places swallow.
        char: height and width of the black ground at a flame's foot, as shares of its height.
        char_opacity: share of the light that it swallows.
        vehicle_aspect: length of a vehicle, relative to its height.
        vehicle_occlusion: share of the heat that a burning vehicle hides, because it burns inside.
        smoke: share of the picture that smoke hides at the full amount.
        soot: the same for a burning vehicle.
        bend: how far the air bends flames, units.
        mirrored: brightness of flames that water mirrors.
        streak: height and width of cooler streaks in the flames, units.
        cooled: share of the heat that they lack.
        rise: their speed, units a second.
    """

    light: tuple[float, float, float] = (1.0, 0.52, 0.18)
    spark: tuple[float, float, float] = (1.0, 0.7, 0.3)
    spacing: tuple[float, float] = (20.0, 30.0)
    flames: int = 9
    depth: float = 0.16
    cover: float = 0.02
    crowded: float = 1.3
    region_cover: float = 1.2
    smallest: float = 0.06
    near_glow: float = 0.033
    far_glow: float = 0.14
    by_day: float = 0.25
    dim: float = 0.22
    scorch: float = 0.6
    char: tuple[float, float] = (0.08, 0.35)
    char_opacity: float = 0.8
    vehicle_aspect: float = 2.8
    vehicle_occlusion: float = 0.12
    smoke: float = 0.35
    soot: float = 0.8
    bend: float = 14.0
    mirrored: float = 0.9
    streak: tuple[float, float] = (48.0, 16.0)
    cooled: float = 0.27
    rise: float = 330.0


LOOK = FlameLook()

COOLEST = 0.08
"""Heat below which a flame is not seen."""

SURE = 0.8
"""Share from which a place certainly shows a vehicle. Gates and troughs stay below it."""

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
class FireSite:
    """A place that burns. Lengths are frame heights.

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


STREAK_STEP = 3.0
"""Units between the places at which streaks are computed."""


@dataclass(frozen=True)
class Flames:
    """The flames of a frame.

    Args:
        feet: row and column of each flame's foot.
        heights: pixels.
        random: random numbers of each flame, in [0, 1].

    Shape:
        ``feet``: ``[N, 2]``; ``heights``: ``[N]``; ``random``: ``[N, 4]``.
    """

    feet: np.ndarray
    heights: np.ndarray
    random: np.ndarray


def _place(shot: Shot) -> list[dict[str, Any]]:
    """Choose what burns in a shot: a vehicle, or sites on the ground. Without either, fires burn behind people."""
    vehicle = _followed_vehicle(shot)
    # The trees behind a portrait show nothing that a fire could stand on.
    portrait = shot.coverage(*LIVING) > FUEL.portrait
    bases = ("ground",) if portrait else ("ground", "plants", "mountain")
    outdoors = shot.coverage(*bases) >= FUEL.outdoors
    chosen = _choose_sites(shot) if outdoors and vehicle is None else []
    if vehicle is None and shot.coverage("water") > FUEL.outdoors:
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


def _sites(scene: Scene) -> list[FireSite]:
    """Return the sites on the ground. A chosen region has none."""
    return [] if scene.has_region else [FireSite(**site) for site in scene.sites["ground"]]


@effect(
    "fire",
    words=("flame", "flames", "burning", "bonfire", "campfire", "fireplace", "crackling"),
    labels={"ko": "불"},
    color="#fb923c",
    velocity=DriftConfig().fire,
    spreads=True,
    place=_place,
)
def fire(scene: Scene) -> np.ndarray:
    """Set the scene on fire: a few low flames at a small amount, a blaze at 1."""
    flames = _flames(scene)
    heat = _heat(scene, flames)
    coarse = scene.coarse(heat)
    lit = _lit(scene, coarse, _charred(scene, flames), _on_water(scene, flames, coarse))
    height = scene.size[0]
    for number, site in enumerate(_sites(scene)):
        if site.bare:
            foot = height * site.row, height * (site.left + site.right) / 2
            size = height * site.height, height * (site.right - site.left)
            draw_wood(lit, scene, foot, size, number)
    _draw_flames(lit, scene, heat)
    lit = screen(lit, tint(_sparks(scene, flames), np.array(LOOK.spark)))
    if float(scene.soft_matte.min()) >= 0.5:
        return lit
    return blend(scene.picture, lit, np.minimum(2 * scene.soft_matte, 1))


def _draw_flames(picture: np.ndarray, scene: Scene, heat: np.ndarray) -> None:
    """Draw flames into a picture in place. Cooler streaks rise through them, or their middle would be a flat patch."""
    left, top, wide, high = cv2.boundingRect((heat > COOLEST).view(np.uint8))
    if not wide:
        return
    box = np.s_[top : top + high, left : left + wide]
    step = max(1, round(STREAK_STEP * scene.unit))
    rows, columns = np.mgrid[top : top + high : step, left : left + wide : step].astype(np.float32)
    rows += LOOK.rise * scene.unit * scene.moment.time
    cell = LOOK.streak[0] * scene.unit, LOOK.streak[1] * scene.unit
    streaks = scene.noise("streaks", cell, (rows, columns), period=0.3, octaves=2)
    cooled = cv2.resize(1 - LOOK.cooled * smoothstep(streaks, 0.75, 0.2), (wide, high))
    cooled *= heat[box]
    half = shrink(cooled, (max(1, wide // 2), max(1, high // 2)))
    colour = cv2.resize(heat_colour(0.3 + 0.75 * half**1.4), (wide, high))
    picture[box] = blend(picture[box], colour, 0.93 * smoothstep(heat[box], COOLEST, 0.55))


def _charred(scene: Scene, flames: Flames) -> np.ndarray:
    """Return how black the ground is at the feet of flames, in [0, 1] at each coarse place."""
    black = np.zeros(scene.coarse_places[0].shape, np.float32)
    step = scene.size[0] / len(black)
    for (row, column), high in zip(flames.feet.tolist(), flames.heights.tolist(), strict=True):
        # OpenCV takes eighths of a pixel here, so that the ground does not jump while the camera moves.
        middle = row - 0.6 * LOOK.char[0] * high
        centre = round(8 * column / step - 4), round(8 * middle / step - 4)
        axes = round(8 * LOOK.char[1] * high / step), round(8 * LOOK.char[0] * high / step)
        cv2.ellipse(black, centre, axes, 0, 0, 360, 1, -1, cv2.LINE_8, 3)
    if _burning_vehicle(scene):
        return blur(black, 1) * scene.coarse_parts("vehicle")
    cell = (14 * scene.unit, 30 * scene.unit)
    burnt = scene.noise("burnt", cell, scene.coarse_places, octaves=1)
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
    glints = scene.noise(
        "glints", (12 * scene.unit, 70 * scene.unit), scene.coarse_places, period=0.5
    )
    seen = heat[mirrored.clip(0, len(heat) - 1)] * below[:, None]
    return water * cv2.blur(seen, (3, 5)) * smoothstep(glints, 0.3, 0.7)


def _lit(scene: Scene, heat: np.ndarray, charred: np.ndarray, mirrored: np.ndarray) -> np.ndarray:
    """Return the picture in the light of the fire, with smoke in front. All fields are coarse."""
    light_colour = np.array(LOOK.light, np.float32)
    veil = scene.coarse(scene.soft_matte)
    near = blur(heat, LOOK.near_glow * len(heat))
    far = blur(heat, LOOK.far_glow * len(heat))
    flicker = 0.85 + 0.3 * scene.noise("flicker", 1e6, scene.coarse_places, period=0.12)
    # By day, a fire hardly lights its surroundings.
    flicker *= min(1.0, LOOK.by_day / max(float(scene.picture.mean()), 0.01))
    light = veil * flicker * (near + 1.5 * far)
    front = scene.coarse_parts("person", "animal", "vehicle")
    living = scene.coarse_parts("person", "animal")
    sky = scene.coarse_parts("sky")
    shone = light * (0.6 + 0.6 * scene.coarse_parts("ground") - 0.2 * front - 0.4 * sky)
    scorched = np.clip(2.5 * near, 0, 1) * (1 - sky - living)
    kept = 1 - veil * (LOOK.scorch * scorched + LOOK.dim * scene.amount)
    factor = kept[..., None] + 1.6 - 1.6 * np.exp(-1.6 * shone[..., None] * light_colour)
    factor *= 1 - LOOK.char_opacity * veil[..., None] * charred[..., None]
    lit = cv2.multiply(scene.picture, scene.enlarged(factor))
    smoke = scene.enlarged(veil * _smoke(scene, heat))
    smoke *= 1 - 0.8 * scene.layers.of("person", "animal")
    grey = 0.06 + 0.2 * float(scene.picture.mean())
    lit = blend(lit, scene.enlarged(grey + 0.5 * light[..., None] * light_colour), smoke)
    np.clip(lit, 0, 1, out=lit)
    light = 0.22 * light + LOOK.mirrored * mirrored
    return screen(lit, scene.enlarged(light[..., None] * light_colour))


def _heat(scene: Scene, flames: Flames) -> np.ndarray:
    """Return the heat of all flames together, in [0, 1]. They burn behind people and animals."""
    height, width = scene.size
    unit = scene.unit
    total = np.zeros(scene.size, np.float32)
    film = flame_film()
    for (row, column), high, lot in zip(flames.feet, flames.heights, flames.random, strict=True):
        size = high / FLAME_ROWS
        wide = max(2, round(size * FLAME_COLUMNS * (0.65 + 0.4 * lot[3])))
        step, share = divmod(scene.moment.time * (34 - 14 * lot[2]) + FLAME_STEPS * lot[3], 1)
        before = film[int(step) % FLAME_STEPS]
        after = film[int(step + 1) % FLAME_STEPS]
        weights = (1 - share) / 255, share / 255
        flame = cv2.addWeighted(before, weights[0], after, weights[1], 0, dtype=cv2.CV_32F)
        if lot[0] >= 0.5:
            flame = flame[:, ::-1]
        how = cv2.INTER_AREA if size < 1 else cv2.INTER_LINEAR
        flame = cv2.resize(flame, (wide, max(2, round(high))), interpolation=how)
        top = round(row - high + FLAME_FOOT * size)
        left = round(column - wide / 2)
        flame = flame[max(0, -top) : max(0, height - top), max(0, -left) : max(0, width - left)]
        top = max(0, top)
        left = max(0, left)
        # The fourth power lets the hottest flame win without an edge between flames.
        flame = flame * flame
        flame *= flame
        total[top : top + len(flame), left : left + flame.shape[1]] += flame
    heat = np.sqrt(np.sqrt(total, out=total), out=total)
    np.minimum(heat, 1, out=heat)

    def bend(name: str) -> np.ndarray:
        noise = scene.noise(name, 26 * unit, scene.coarse_places, speed=0.7, period=0.7)
        return scene.enlarged(LOOK.bend * unit * (noise - 0.5))

    rows = bend("drawn out")
    rows += np.arange(height, dtype=np.float32)[:, None]
    columns = bend("bent")
    columns += np.arange(width, dtype=np.float32)
    heat = cv2.remap(heat, columns, rows, cv2.INTER_LINEAR, borderMode=cv2.BORDER_REPLICATE)
    if not _is_on_people(scene):
        heat *= 1 - scene.layers.of("person", "animal")
    if _burning_vehicle(scene):
        heat *= scene.enlarged(1 - LOOK.vehicle_occlusion * scene.coarse_parts("vehicle"))
    return heat


def _burning_vehicle(scene: Scene) -> bool:
    """Return whether the stage has chosen a vehicle."""
    return not scene.has_region and scene.sites["vehicle"] is not None


def _smoke(scene: Scene, heat: np.ndarray) -> np.ndarray:
    """Return how thick the smoke is that rises from heat and spreads, in [0, 1]. Both fields are coarse."""
    rising = np.zeros_like(heat)
    row = np.zeros((1, heat.shape[1]), np.float32)
    for number in range(len(heat) - 1, -1, -1):
        row = cv2.blur(0.97 * row, (5, 1)) + 0.3 * heat[number]
        rising[number] = row
    cell = (70 * scene.unit, 90 * scene.unit)
    puffs = scene.noise("smoke", cell, scene.coarse_places, speed=0.25, period=2.5)
    plume = 1 - np.exp(-rising)
    billows = smoothstep(plume + puffs - 0.6, 0, 1)
    thickest = LOOK.soot if _burning_vehicle(scene) else LOOK.smoke
    return thickest * scene.amount * np.minimum(4 * plume, 1) * billows


def _sparks(scene: Scene, flames: Flames) -> np.ndarray:
    """Draw glowing bits that rise from the flames, sway and go out: ``[H, W]``."""
    random = flames.random
    age = (scene.moment.time / (0.7 + 0.9 * random) + 7 * random) % 1
    sway = 0.1 * np.sin(9 * age + 50 * random) * age + 0.9 * (random - 0.5) * age
    way = np.stack([-2.2 * (0.4 + random[:, ::-1]) * age**0.8, sway], -1)
    places = (flames.feet[:, None] + way * flames.heights[:, None, None]).reshape(-1, 2)
    light = (0.8 * (1 - age) * scene.amount).ravel()
    sparks = dots(scene.size, places, light, 0.8 * scene.unit)
    sparks += dots(scene.size, places, 0.1 * light, 2.6 * scene.unit)
    return sparks


def _flames(scene: Scene) -> Flames:
    """Choose the flames: in the region if there is one, otherwise where the stage says."""
    if _burning_vehicle(scene):
        flames = _on_vehicle(scene, scene.sites["vehicle"])
    elif _sites(scene):
        flames = _on_ground(scene)
    else:
        flames = _in_region(scene)
    height, width = scene.size
    burning = flames.heights > LOOK.smallest * height
    burning &= np.abs(flames.feet[:, 1] - width / 2) < width / 2 + 0.6 * flames.heights
    return Flames(flames.feet[burning], flames.heights[burning], flames.random[burning])


def _on_ground(scene: Scene) -> Flames:
    """Return the flames of the places that burn."""
    height = scene.size[0]
    fires: list[Flames] = []
    for number, site in enumerate(_sites(scene)):
        count = round(LOOK.flames * max(1, (site.right - site.left) / (1.5 * site.height)))
        random, along = _row_of_flames(scene, f"hearth{number}", count)
        column = (site.left + site.right + (site.right - site.left) * along) / 2
        depth = LOOK.depth * site.height * (random[:, 1] - 0.5) * (1 - along**2)
        feet = height * np.stack([site.row + depth, column], 1)
        heights = height * site.height * (1 - 0.6 * along**2) * (0.45 + 0.55 * random[:, 2])
        fires.append(Flames(feet, heights * _growth(scene, random), random))
    return Flames(
        np.concatenate([fire.feet for fire in fires]),
        np.concatenate([fire.heights for fire in fires]),
        np.concatenate([fire.random for fire in fires]),
    )


def _on_vehicle(scene: Scene, place: tuple[float, float]) -> Flames:
    """Return flames inside the vehicle at a place, and on the ground below it."""
    shares = scene.coarse_parts("vehicle")
    rows, columns = scene.coarse_places
    height = scene.size[0]
    _, labels, boxes, _ = cv2.connectedComponentsWithStats((shares > 0.5).astype(np.uint8))
    if len(boxes) < 2:
        return Flames(np.zeros((0, 2)), np.zeros(0), np.zeros((0, 4)))
    far = np.hypot(rows - place[0] * height, columns - place[1] * height) / height
    near = np.bincount(labels.ravel(), (shares * np.exp(-((3 * far) ** 2))).ravel())
    body = shares * (labels == 1 + int(near[1:].argmax()))
    total = float(body.sum())
    row = float((body * rows).sum()) / total
    column = float((body * columns).sum()) / total
    # A box is as wide as its deviation times the square root of 12.
    high = 1.73 * float(np.sqrt((body * (rows - row) ** 2).sum() / total))
    wide = 1.73 * float(np.sqrt((body * (columns - column) ** 2).sum() / total))
    # Of a row of vehicles, one burns.
    aside = max(0.0, wide - LOOK.vehicle_aspect * high)
    column = min(max(place[1] * height, column - aside), column + aside)
    wide -= aside
    random, along = _row_of_flames(scene, "vehicle", LOOK.flames)
    side = 1 if scene.draws("engine").between(-1, 1) > 0 else -1
    below = np.arange(LOOK.flames) % 3 != 1
    aside = 0.2 * side + np.where(below, 0.8, 0.6) * along
    feet = np.where(below, 0.8 + 0.3 * random[:, 1], 0.5 * random[:, 0])
    heights = np.where(below, 1.4 + 0.6 * side * along, 3.1 - 1.2 * along**2) * (high + 0.15 * wide)
    heights = np.minimum(heights * (0.7 + 0.6 * random[:, 2]), 0.7 * height)
    feet = np.stack([row + high * feet, column + wide * aside], 1)
    return Flames(feet, heights * _growth(scene, random), random)


def _row_of_flames(scene: Scene, name: str, count: int) -> tuple[np.ndarray, np.ndarray]:
    """Return random numbers of flames, ``[N, 4]``, and their places from -1 to 1, evenly spread."""
    random = scene.draws(name).rng.random((count, 4))
    return random, 2 * (np.arange(count) + random[:, 0]) / count - 1


def _growth(scene: Scene, random: np.ndarray) -> np.ndarray:
    """Return the share of their full height that flames have at an amount."""
    lit = smoothstep(scene.amount - 0.5 * random[:, 3] ** 2, 0, 0.25)
    return lit * lerp(0.45, 1, scene.amount)


def _in_region(scene: Scene) -> Flames:
    """Choose the flames in a region, or behind people where no ground is seen.

    Their possible places are a jittered lattice. The best places burn, and so many of them that they cover a share of the region
    that grows with the amount.
    """
    feet, heights, random, worth = _places(scene)
    most = LOOK.region_cover if scene.has_region else LOOK.crowded
    room = float(scene.matte.sum() * lerp(LOOK.cover, most, scene.amount))
    # Find the worth from which places burn. The soft threshold keeps flames from jumping up when another one dies.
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


def _places(scene: Scene) -> tuple[np.ndarray, ...]:
    """Return possible flames, as the fields of :class:`Flames`, and how well it burns there: ``[N]``."""
    height, width = scene.size
    horizon = scene.layers.horizon
    spacing = np.array(LOOK.spacing) * scene.unit
    camera = np.array(scene.moment.camera[::-1])
    people = blur(scene.coarse_parts("person", "animal"), 1) * (not _is_on_people(scene))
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
    share = (matte * scene.coarse_parts("person", "animal")).sum()
    return bool(matte.min() < 0.5 and share > 0.5 * matte.sum())


def _room(scene: Scene) -> np.ndarray:
    """Return how high flames can be at each coarse place without leaving the region, pixels."""
    height = scene.size[0]
    inside = scene.coarse(scene.matte) > 0.5
    if inside.all():
        return np.full(inside.shape, 2 * height, np.float32)
    above = np.cumsum(inside, 0, np.float32)
    room = np.minimum(3 * _distance_to_sides(inside), 10 * distance_inside(inside))
    return np.minimum(room, above) * np.float32(height / len(inside))


def _fuel(scene: Scene) -> tuple[np.ndarray, np.ndarray, bool]:
    """Return a coarse map of how well things burn, the place that its flames move with, and whether people can hide them.

    In a chosen region everything burns, most of all low in it. Elsewhere flames rise behind people and from below the picture.
    """
    matte = scene.coarse(scene.matte)
    if matte.min() < 0.5:
        low = np.cumsum(matte, 0) / np.maximum(matte.sum(0), 1)
        dry = 1 - 0.9 * scene.coarse_parts("sky") - 0.7 * scene.coarse_parts("water")
        dry += 0.6 * scene.coarse_parts("vehicle", "plants")
        return 4 * matte * low**3 * dry, scene.centre, False
    right, down = scene.moment.camera
    behind = cv2.erode(scene.coarse_parts("person", "animal"), np.ones((5, 15)))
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


def _read_coarse(scene: Scene, field: np.ndarray, places: np.ndarray) -> np.ndarray:
    """Read a coarse field at rows and columns of the picture, ``[N, 2]`` -> ``[N]``."""
    at = (places * np.array(field.shape) / scene.size - 0.5).astype(np.float32)
    rows, columns = at.T[:, None]
    return cv2.remap(field, columns, rows, cv2.INTER_LINEAR, borderMode=cv2.BORDER_REPLICATE)[0]


def _followed_vehicle(shot: Shot) -> tuple[float, float] | None:
    """Return the row and column of a large vehicle that most frames show there, or None."""
    always = np.mean([view.parts("vehicle") > SURE for view in shot.views], 0) >= FUEL.followed
    if float(always.mean()) < FUEL.vehicle:
        return None
    rows, columns = np.nonzero(always)
    return (float(rows.mean()) + 0.5) / GRID_ROWS, (float(columns.mean()) + 0.5) / GRID_ROWS


def _choose_sites(shot: Shot, *, afloat: bool = False) -> list[tuple[int, FireSite]]:
    """Choose the places that burn: the best one, and others for the frames in which it is out of sight.

    Each comes with the frame in which it is there.

    Args:
        afloat: whether wood burns that drifts on water. Otherwise fires keep away from it.
    """
    sites = [_Sites.of(view, afloat=afloat) for view in shot.views]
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
        place = np.array(np.unravel_index(int(total.argmax()), total.shape)) + first
        best = max(open_views, key=lambda n: sites[n].worth_at(place + shifts[n]))
        chosen.append((shot.views[best].frame, sites[best].site(place + shifts[best])))
        left_over = [n for n in open_views if sites[n].seen_at(place + shifts[n]) < 0.3]
        open_views = [n for n in left_over if n != best]
    return chosen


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
    def of(cls, view: View, *, afloat: bool) -> _Sites:
        fuel = FUEL.driftwood * view.parts("water") if afloat else _fuel_in(view)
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

    def worth_at(self, place: np.ndarray) -> float:
        return self._read(self.worth, place)

    def seen_at(self, place: np.ndarray) -> float:
        return self._read(self.seen, place)

    def site(self, place: np.ndarray) -> FireSite:
        """Return the fire at a place. It spreads as far as what burns there, the farther the better it burns."""
        row, column = place.tolist()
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
            bare=float(self.plants[row, column]) < FUEL.needs_wood,
        )

    @staticmethod
    def _read(field: np.ndarray, place: np.ndarray) -> float:
        inside = (place >= 0).all() and (place < field.shape).all()
        return float(field[tuple(place)]) if inside else 0.0


def _fuel_in(view: View) -> np.ndarray:
    """Return how well each place burns, in [0, 1]. People, animals, water and the sky do not."""
    red, green, blue = cv2.split(view.colors)
    # Dry grass is rougher than sand.
    light = view.picture[..., 1].astype(np.float32) / (255 if view.picture.dtype == np.uint8 else 1)
    rough = np.sqrt(np.maximum(view.on_grid(light * light) - green * green, 0))
    dry = smoothstep(red - blue, 0.05, 0.2) * smoothstep(rough, *FUEL.rough)
    grass = smoothstep(green - np.maximum(red, blue), 0, 0.05)
    grown = FUEL.grown * np.maximum(dry, grass)
    ground = view.parts("ground")
    near_ground = cv2.blur(ground, (1, 7), anchor=(0, 0))
    fuel = view.parts("plants") * (0.5 + 0.5 * np.clip(2 * near_ground, 0, 1))
    fuel += ground * (FUEL.bare + grown)
    fuel += view.parts("mountain", "other") * (FUEL.wall + grown)
    fuel += view.parts("building") * FUEL.wall * np.clip(2 * near_ground, 0, 1)
    return fuel
