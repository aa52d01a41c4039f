"""Fire: flames on what burns in the scene, with their light, sparks and smoke."""

from __future__ import annotations

from dataclasses import dataclass

import cv2
import numpy as np

from soundini.effects.canvas import (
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
from soundini.effects.flames import (
    FLAME_COLUMNS,
    FLAME_FOOT,
    FLAME_ROWS,
    FLAME_STEPS,
    flame_film,
)
from soundini.effects.scene import LATTICE, Scene, lattice
from soundini.effects.wood import draw_wood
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
        black: share of the light that it swallows.
        long: length of a vehicle, relative to its height.
        inside: share of the heat that a burning vehicle hides, because it burns inside.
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
    black: float = 0.8
    long: float = 2.8
    inside: float = 0.12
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

STREAK_STEP = 3.0
"""Units between the places at which streaks are computed."""


@dataclass(frozen=True)
class Flames:
    """The flames of a frame.

    Args:
        feet: row and column of each flame's foot.
        heights: pixels.
        lots: random numbers of each flame, in [0, 1].

    Shape:
        ``feet``: ``[N, 2]``; ``heights``: ``[N]``; ``lots``: ``[N, 4]``.
    """

    feet: np.ndarray
    heights: np.ndarray
    lots: np.ndarray


def fire(scene: Scene) -> np.ndarray:
    """Set the scene on fire: a few low flames at a small amount, a blaze at 1."""
    flames = _flames(scene)
    heat = _heat(scene, flames)
    coarse = scene.coarse(heat)
    lit = _lit(scene, coarse, _charred(scene, flames), _on_water(scene, flames, coarse))
    if not scene.has_region:
        for number, hearth in enumerate(scene.places.hearths):
            if hearth.bare:
                draw_wood(lit, scene, hearth, number)
    _draw_flames(lit, scene, heat)
    lit = screen(lit, tint(_sparks(scene, flames), np.array(LOOK.spark)))
    if float(scene.veil.min()) >= 0.5:
        return lit
    return blend(scene.picture, lit, np.minimum(2 * scene.veil, 1))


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
    veil = scene.coarse(scene.veil)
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
    factor *= 1 - LOOK.black * veil[..., None] * charred[..., None]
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
    for (row, column), high, lot in zip(flames.feet, flames.heights, flames.lots, strict=True):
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
        heat *= scene.enlarged(1 - LOOK.inside * scene.coarse_parts("vehicle"))
    return heat


def _burning_vehicle(scene: Scene) -> bool:
    """Return whether the stage has chosen a vehicle."""
    return not scene.has_region and scene.places.vehicle is not None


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
    lots = flames.lots
    age = (scene.moment.time / (0.7 + 0.9 * lots) + 7 * lots) % 1
    sway = 0.1 * np.sin(9 * age + 50 * lots) * age + 0.9 * (lots - 0.5) * age
    way = np.stack([-2.2 * (0.4 + lots[:, ::-1]) * age**0.8, sway], -1)
    places = (flames.feet[:, None] + way * flames.heights[:, None, None]).reshape(-1, 2)
    light = (0.8 * (1 - age) * scene.amount).ravel()
    sparks = dots(scene.size, places, light, 0.8 * scene.unit)
    sparks += dots(scene.size, places, 0.1 * light, 2.6 * scene.unit)
    return sparks


def _flames(scene: Scene) -> Flames:
    """Choose the flames: in the region if there is one, otherwise where the stage says."""
    if not scene.has_region and not scene.places.behind:
        vehicle = scene.places.vehicle
        flames = _on_ground(scene) if vehicle is None else _on_vehicle(scene, vehicle)
    else:
        flames = _in_region(scene)
    height, width = scene.size
    burning = flames.heights > LOOK.smallest * height
    burning &= np.abs(flames.feet[:, 1] - width / 2) < width / 2 + 0.6 * flames.heights
    return Flames(flames.feet[burning], flames.heights[burning], flames.lots[burning])


def _on_ground(scene: Scene) -> Flames:
    """Return the flames of the places that burn."""
    height = scene.size[0]
    fires: list[Flames] = []
    for number, hearth in enumerate(scene.places.hearths):
        count = round(LOOK.flames * max(1, (hearth.right - hearth.left) / (1.5 * hearth.height)))
        lots, along = _row_of_flames(scene, f"hearth{number}", count)
        column = (hearth.left + hearth.right + (hearth.right - hearth.left) * along) / 2
        depth = LOOK.depth * hearth.height * (lots[:, 1] - 0.5) * (1 - along**2)
        feet = height * np.stack([hearth.row + depth, column], 1)
        heights = height * hearth.height * (1 - 0.6 * along**2) * (0.45 + 0.55 * lots[:, 2])
        fires.append(Flames(feet, heights * _growth(scene, lots), lots))
    return Flames(
        np.concatenate([fire.feet for fire in fires]),
        np.concatenate([fire.heights for fire in fires]),
        np.concatenate([fire.lots for fire in fires]),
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
    aside = max(0.0, wide - LOOK.long * high)
    column = min(max(place[1] * height, column - aside), column + aside)
    wide -= aside
    lots, along = _row_of_flames(scene, "vehicle", LOOK.flames)
    side = 1 if scene.draws("engine").between(-1, 1) > 0 else -1
    below = np.arange(LOOK.flames) % 3 != 1
    aside = 0.2 * side + np.where(below, 0.8, 0.6) * along
    feet = np.where(below, 0.8 + 0.3 * lots[:, 1], 0.5 * lots[:, 0])
    heights = np.where(below, 1.4 + 0.6 * side * along, 3.1 - 1.2 * along**2) * (high + 0.15 * wide)
    heights = np.minimum(heights * (0.7 + 0.6 * lots[:, 2]), 0.7 * height)
    feet = np.stack([row + high * feet, column + wide * aside], 1)
    return Flames(feet, heights * _growth(scene, lots), lots)


def _row_of_flames(scene: Scene, name: str, count: int) -> tuple[np.ndarray, np.ndarray]:
    """Return random numbers of flames, ``[N, 4]``, and their places from -1 to 1, evenly spread."""
    lots = scene.draws(name).rng.random((count, 4))
    return lots, 2 * (np.arange(count) + lots[:, 0]) / count - 1


def _growth(scene: Scene, lots: np.ndarray) -> np.ndarray:
    """Return the share of their full height that flames have at an amount."""
    lit = smoothstep(scene.amount - 0.5 * lots[:, 3] ** 2, 0, 0.25)
    return lit * lerp(0.45, 1, scene.amount)


def _in_region(scene: Scene) -> Flames:
    """Choose the flames in a region, or behind people where no ground is seen.

    Their possible places are a jittered lattice. The best places burn, and so many of them that they cover a share of the region
    that grows with the amount.
    """
    feet, heights, lots, worth = _places(scene)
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
    return Flames(feet, heights, lots)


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
    lots = np.stack([lattice(scene.seed, f"fires{k}", number)[at] for k in range(4)], 1)
    feet = (nodes.T + lots[:, :2]) * spacing + shift
    near = np.clip((feet[:, 0] - horizon) / max(height - horizon, 1), 0, 1)
    heights = height * (0.3 + 0.55 * near) * (0.4 + 0.8 * behind_people + lots[:, 2] ** 2)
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
    return feet, heights, lots, burns * (3 * patches**2 + 0.2 * alive)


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
