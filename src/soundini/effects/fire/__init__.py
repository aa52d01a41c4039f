"""Fire: flames on what burns in the scene, with their light, sparks and smoke."""

from dataclasses import replace
from typing import Any

import cv2
import numpy as np

from soundini.base.pixels import box_above, distance_inside, grey, read, scale, tint
from soundini.effects.fire.fuel import PASSED, FireSite, moved_site, what_burns
from soundini.kit import (
    Canvas,
    Color,
    Factor,
    Scene,
    Settings,
    Shot,
    Size,
    Thing,
    blur,
    effect,
    lerp,
    recolor,
    smoothstep,
)
from soundini.kit.exposure import bloom, lit_by
from soundini.kit.flames import FIRE, Blaze, Flames, blaze_of, draw_flames, sparks_of
from soundini.kit.layout import Spot
from soundini.kit.scene import COARSE_STEP, LATTICE, lattice
from soundini.kit.volumes import rising_smoke
from soundini.scene.layers import bystanders
from soundini.scene.parts import FOREGROUND, LIVING

LIGHT = (1.0, 0.6, 0.2)  # that flames throw
SPARK = (1.0, 0.7, 0.3)
NEAR_GLOW = 0.033  # width of the light close to the flames, picture heights
FAR_GLOW = 0.14
BY_DAY = 0.3  # brightness of a picture from which the light of a fire looks weaker
SHINE = 15.0  # light on what is close to the flames, in multiples of its own
RIM_LIGHT = 0.05  # on the side of people that faces them
BLOOM = 1.15  # brightness of the halo around them
SHEEN = 0.022  # fraction of the light that even black things throw back
SCORCH = 0.55  # fraction of the light that is lost behind the flames
CHAR = (0.085, 0.42)  # height and width of the black ground at a flame's foot, relative to it
POOL = (0.3, 0.8)  # the same for the ground that it lights
CHAR_OPACITY = 0.82
EMBERS = 0.45  # glow of the brightest embers there
MIRRORED = 0.9  # brightness of flames that water mirrors
SMOKE = 0.72  # its opacity
SOOT = 0.9  # the same for a burning vehicle

FLAMES = 14  # of one fire
DEPTH = 0.16  # of the burning ground, relative to the flames' height
SMALLEST = 0.06  # height below which a flame is not drawn, picture heights
SPACING = (20.0, 30.0)  # rows and columns from one possible flame in a region to the next, units
COVER = 0.02  # fraction of a region that flames cover at a small amount
REGION_COVER = 1.2  # the same at 1
CROWDED = 1.3  # the same at 1 where flames rise behind people
VEHICLE_ASPECT = 2.8
THING_FLAMES = (0.16, 0.9, 0.55)  # least height in picture heights, more by its size, and the most
TRAIL = 1.0  # see Flames.lean, of the fastest thing
SPARED = 0.4  # fraction of the glow that is missing in front of it
SINGED = 0.5  # how black it gets
RIM = 0.07  # width of its rim, relative to its size
PLACED = (0.3, 0.65)  # height of a fire that the user puts at the horizon, and at the lowest row
PLACED_WIDTH = 0.7  # relative to that height
BEHIND = 0.8  # height relative to another fire, below which a fire is farther away
NUDGED = (0.1, 0.4)  # distances from its own site between which a moved fire takes that shape


class FireSettings(Settings):
    size: Size = 1.0
    """Factor on the height of the flames."""
    color: Color = FIRE
    """Colour of the flames and their light."""
    smoke: Factor = 1.0
    """Factor on the smoke."""
    sparks: Factor = 1.0
    """Factor on the brightness of the sparks."""


def _place(shot: Shot) -> list[dict[str, Any]]:
    """Let one fire burn where the user points. Without a point, choose what burns, and find the farthest ground."""
    if not shot.pointed:
        far = float(np.median([view.horizon - view.camera[1] for view in shot.views]))
        return [{**sites, "farthest": far} for sites in what_burns(shot)]
    frame = int(np.argmin([abs(scale - 1) for *_, scale in shot.pointed]))  # as it was pointed at
    foot, column, _ = shot.pointed[frame]
    high = float(np.interp(foot, (min(shot.layout.horizon, 0.9), 1), PLACED))
    wide = PLACED_WIDTH * high
    for own in what_burns(shot)[frame]["ground"]:
        if own["height"] < high / 2:  # it is far down the road
            continue
        away = np.hypot(own["row"] - foot, (own["left"] + own["right"]) / 2 - column)
        wide = float(np.interp(away, NUDGED, (own["right"] - own["left"], wide)))
        high = float(np.interp(away, NUDGED, (own["height"], high)))
    sites = moved_site(shot.pointed, FireSite(foot, 0.0, wide, high))
    return [{"vehicle": None, "ground": [vars(site)]} for site in sites]


def _spot(scene: Scene[FireSettings]) -> Spot:
    """Return the foremost fire in the picture, or of several the one nearest to its middle."""
    height, width = scene.size
    middle = width / height / 2
    size = scene.settings.size
    if sites := ground_sites(scene):
        shown = [s for s in sites if s.row < PASSED and 0 < s.left + s.right < 4 * middle]
        sites = [s for s in shown if all(s.height > BEHIND * x.height for x in shown)] or sites
        site = min(sites, key=lambda site: abs(site.spot.column - middle))
        return replace(site.spot, height=size * site.height)
    flames = flames_of(scene, FLAMES)
    if not len(flames.feet):
        return Spot(1.0, middle, size * PLACED[1], PLACED_WIDTH * PLACED[1], is_foot=True)
    row, column = np.average(flames.feet, 0, flames.heights) / height
    high, wide = flames.heights.max() / height, np.ptp(flames.feet[:, 1]) / height
    return Spot(min(float(row), 1.0), float(column), float(high), float(wide), is_foot=True)


@effect(
    "fire",
    labels={"ko": "불"},
    color="#fb923c",
    velocity=(0.0, -0.9),
    spreads=True,
    takes_things=True,
    place=_place,
    spot=_spot,
    edge="narrow",
    layer="light",
    settings=FireSettings,
)
def fire(scene: Scene[FireSettings], canvas: Canvas) -> None:
    """Set fire to what burns best in the scene, from a few low flames to a blaze."""
    settings = scene.settings
    flames = flames_of(scene, FLAMES)
    blaze = blaze_of(scene, flames)
    if blaze is None:
        return
    if scene.thing:
        hidden = np.maximum(1 - scene.at_thing, _spared(scene, scene.thing))
    else:
        others = LIVING if is_on_vehicle(scene) else scene.bystanders
        hidden = scene.layers.hiding(float(flames.feet[:, 0].min()), others)
    _light_scene(scene, canvas, flames, scene.coarse(blaze.glow))
    _char(scene, canvas.picture, flames, blaze)
    draw_flames(canvas.picture, scene, blaze, hidden, settings.color)
    canvas.light(sparks_of(scene, flames), settings.sparks * recolor(SPARK, FIRE, settings.color))


def _spared(scene: Scene, thing: Thing) -> np.ndarray:
    """Return how much thinner flames are in front of a thing, so that it can be recognised. They close around its rim."""
    inside = blur(scene.coarse(thing.matte), RIM * thing.size / COARSE_STEP)
    return SPARED * thing.matte * scene.enlarged(smoothstep(inside, 0.45, 0.95))


def _light_scene(
    scene: Scene[FireSettings], canvas: Canvas, flames: Flames, glow: np.ndarray
) -> None:
    """Draw the light of the fire, its smoke and its halo. The glow is coarse."""
    color = recolor(LIGHT, FIRE, scene.settings.color) ** 1.8
    region = scene.coarse(scene.soft_matte)
    small = scene.coarse(scene.picture)
    mean = float(small.mean())
    living = scene.coarse_parts(*LIVING) * (not is_on_people(scene))
    if scene.thing:
        living = 1 - scene.coarse(scene.at_thing)
    near = blur(glow, NEAR_GLOW * len(glow))
    far = blur(glow, FAR_GLOW * len(glow))
    flicker = 0.85 + 0.3 * scene.noise("flicker", 1e6, period=0.12, octaves=1)
    # By day, a fire lights its surroundings less.
    flicker *= region * min(2.0, BY_DAY / max(mean, 0.01))
    light = SHINE * flicker * _falling_light(scene, flames, near, far) * (1.25 - grey(small))
    scorched = smoothstep(near, 0.05, 0.3) * (1 - scene.coarse_parts("sky", *LIVING))

    kept = scale(lit_by(small, tint(light, color)), 1 - SCORCH * region * scorched)
    # The halo lies over people too, so that the light wraps around them.
    halo = BLOOM * region * bloom(glow * (1 - living)) + MIRRORED * mirrored_heat(
        scene, flames, glow
    )
    halo += SHEEN * np.minimum(light, 4)

    lean = flames.lean + scene.draws("breeze").between(-0.7, 0.7)
    smoke, daylight = rising_smoke(scene, glow, lean)
    thickest = scene.amount * scene.settings.smoke * (SOOT if is_on_vehicle(scene) else SMOKE)
    fields = [thickest * region * (1 - 0.65 * living), flicker * (near + 2 * far), halo]
    thickest, shone, halo = cv2.split(cv2.resize(cv2.merge(fields), smoke.shape[::-1]))
    smoke = np.minimum(thickest * smoke, 1)
    added = tint(smoke * shone, color)
    added += tint(smoke * (0.04 + (0.15 + 0.45 * mean) * daylight), 0.8 + 0.25 * color)
    clear = 1 - tint(np.minimum(halo, 1), color)
    kept = scale(cv2.resize(kept, smoke.shape[::-1]) * clear, 1 - smoke)
    added = scene.enlarged(1 - clear * (1 - np.minimum(added, 1)))
    canvas.picture = cv2.accumulateProduct(scene.picture, scene.enlarged(kept), added)


def _falling_light(scene: Scene, flames: Flames, near: np.ndarray, far: np.ndarray) -> np.ndarray:
    """Return how much of a fire's light falls on each coarse cell, given its glow with a narrow and a wide blur."""
    pool = around_feet(scene, flames, POOL)
    pool = cv2.GaussianBlur(pool, (0, 0), 0.12 * len(pool), sigmaY=0.05 * len(pool))
    # The side of a figure that faces the fire is where its matte grows as the light falls.
    front = scene.coarse_parts(*FOREGROUND)
    grows, brightens = (
        cv2.Sobel(each, cv2.CV_32F, 1, 0) for each in (blur(front, 1), np.sqrt(far))
    )
    light = (0.5 * near + 1.5 * far) * (1 - scene.coarse_parts("sky") - 0.45 * front)
    light += 0.5 * pool * scene.coarse_parts("ground")
    return np.maximum(light, 0) + RIM_LIGHT * len(far) * front * np.maximum(-grows * brightens, 0)


def ground_sites(scene: Scene) -> list[FireSite]:
    """Return the sites on the ground. A chosen region has none."""
    return [] if scene.has_region else [FireSite(**site) for site in scene.sites["ground"]]


def around_feet(scene: Scene, flames: Flames, size: tuple[float, float]) -> np.ndarray:
    """Return a coarse field that is 1 in an ellipse at the foot of each flame. Its half axes are relative to the flame."""
    field = np.zeros(scene.coarse_grid[0].shape, np.float32)
    step = scene.size[0] / len(field)
    for (row, column), high in zip(flames.feet.tolist(), flames.heights.tolist(), strict=True):
        # OpenCV takes eighths of a pixel here, so that the ground does not jump while the camera moves.
        centre = round(8 * column / step - 4), round(8 * row / step - 4)
        axes = round(8 * size[1] * high / step), round(8 * size[0] * high / step)
        cv2.ellipse(field, centre, axes, 0, 0, 360, 1, -1, cv2.LINE_8, 3)
    return field


def _char(scene: Scene, picture: np.ndarray, flames: Flames, blaze: Blaze) -> None:
    """Blacken what burns, and add its embers to the blaze. Both change in place."""
    if scene.thing:
        black = scene.thing.matte * scene.enlarged(
            np.minimum(2 * blur(scene.coarse(blaze.glow), 1.5), SINGED)
        )
    else:
        black = blur(around_feet(scene, flames, CHAR), 1.5) * scene.coarse(scene.soft_matte)
        if is_on_vehicle(scene):
            black *= scene.coarse_parts("vehicle")
        black = scene.enlarged(black * (1 - scene.coarse_parts("sky", *LIVING, "water")))
    if not (box := box_above(black, 0.02)):
        return
    step = max(1.0, 2 * scene.unit)
    at = np.mgrid[box[0].start : box[0].stop : step, box[1].start : box[1].stop : 2 * step]
    rows, columns = at.astype(np.float32)
    cell = 5 * scene.unit, 13 * scene.unit
    black = black[box]
    burnt = cv2.resize(scene.noise("burnt", cell, (rows, columns)), black.shape[::-1])
    picture[box] = scale(picture[box], 1 - CHAR_OPACITY * smoothstep(black * (2 * burnt), 0, 0.9))
    embers = EMBERS * smoothstep(black * (1 - burnt), 0.5, 0.95)
    np.maximum(blaze.glow[box], embers, out=blaze.glow[box])


def mirrored_heat(scene: Scene, flames: Flames, heat: np.ndarray) -> np.ndarray:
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


def is_on_vehicle(scene: Scene) -> bool:
    return not (scene.has_region or scene.thing) and scene.sites["vehicle"] is not None


def flames_of(scene: Scene, count: int) -> Flames:
    """Choose the flames: in the region if there is one, otherwise a number of them at each site of the shot."""
    if scene.thing:
        return _on_thing(scene, scene.thing, 3 * count // 2)
    if is_on_vehicle(scene):
        flames = _on_vehicle(scene, scene.sites["vehicle"], count)
    elif ground_sites(scene):
        flames = _on_ground(scene, count)
    else:
        flames = _in_region(scene)
    height, width = scene.size
    burning = flames.heights > SMALLEST * height
    burning &= np.abs(flames.feet[:, 1] - width / 2) < width / 2 + 0.6 * flames.heights
    heights = scene.settings.size * flames.heights
    burning &= flames.feet[:, 0] < height + 2 * heights  # the camera has driven over the others
    lean = scene.sites.get("lean", 0.0) if is_on_vehicle(scene) else 0.0
    return Flames(flames.feet[burning], heights[burning], flames.random[burning], lean)


def _on_ground(scene: Scene, least: int) -> Flames:
    height = scene.size[0]
    fires = []
    for number, site in enumerate(ground_sites(scene)):
        count = round(least * max(1, (site.right - site.left) / (1.5 * site.height)))
        random, along = _row_of_flames(scene, f"hearth{number}", count)
        column = (site.left + site.right + (site.right - site.left) * along) / 2
        depth = DEPTH * site.height * (random[:, 1] - 0.5) * (1 - along**2)
        feet = height * np.stack([site.row + depth, column], 1)
        heights = height * site.height * (1 - 0.6 * along**2) * (0.45 + 0.55 * random[:, 2])
        fires.append((feet, heights * _growth(scene, random), random))
    feet, heights, random = map(np.concatenate, zip(*fires, strict=True))
    return Flames(feet, heights, random)


def _on_vehicle(scene: Scene, point: tuple[float, float], count: int) -> Flames:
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
    random, along = _row_of_flames(scene, "vehicle", count)
    side = 1 if scene.draws("engine").between(-1, 1) > 0 else -1
    below = np.arange(count) % 3 != 1
    aside = 0.2 * side + np.where(below, 0.8, 0.6) * along
    feet = np.where(below, 0.8 + 0.3 * random[:, 1], 0.5 * random[:, 0])
    heights = np.where(below, 1.4 + 0.6 * side * along, 3.1 - 1.2 * along**2) * (high + 0.15 * wide)
    heights = np.minimum(heights * (0.7 + 0.6 * random[:, 2]), 0.7 * height)
    feet = np.stack([row + high * feet, column + wide * aside], 1)
    return Flames(feet, heights * _growth(scene, random), random)


def _on_thing(scene: Scene, thing: Thing, count: int) -> Flames:
    """Return tall flames along the top of a thing, and lower ones that lick up its body."""
    random, along = _row_of_flames(scene, "thing", count)
    is_low = np.arange(count) % 3 == 1
    down = np.where(
        is_low, 0.45 + 0.55 * random[:, 1], (0.1 + 0.6 * along**4) * (0.4 + random[:, 1])
    )
    feet = thing.points(0.5 + 0.5 * np.sin(np.pi / 2 * along), down)
    least, more, most = THING_FLAMES
    high = min(least * scene.size[0] + more * thing.size, most * scene.size[0])
    heights = high * np.where(is_low, 0.36, 1.05 - 0.4 * along**2) * (0.5 + 0.6 * random[:, 2])
    heights *= scene.settings.size * _growth(scene, random)
    burning = heights > 1
    return Flames(feet[burning], heights[burning], random[burning], TRAIL * thing.lean)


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
    far = scene.sites.get("farthest")
    horizon = scene.horizon if far is None else far * height + scene.moment.camera[1]
    spacing = np.array(SPACING) * scene.unit
    camera = np.array(scene.moment.camera[::-1])
    people = blur(scene.coarse_parts(*LIVING), 1) * (not is_on_people(scene))
    # Flames reach into the picture from beyond its sides.
    first_end = np.array((0, -0.1 * width))
    last_end = np.array((1.15 * height, 1.1 * width))
    fuel, shift, behind_people = _fuel(scene)
    first = np.floor((first_end - shift) / spacing)
    last = np.floor((last_end - shift) / spacing)
    nodes = np.mgrid[first[0] : last[0] + 1, first[1] : last[1] + 1].reshape(2, -1).astype(int)
    at = tuple(nodes % LATTICE)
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


def is_on_people(scene: Scene) -> bool:
    """Return whether the chosen region is mostly people and animals, so that they burn themselves."""
    return scene.has_region and not bystanders(scene.layers.shares, scene.matte)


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
