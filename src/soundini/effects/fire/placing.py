"""Put flames into one frame: on a chosen object, on a vehicle, on the shot's sites on the ground, or in a region.

Each flame has four fixed random numbers, so it keeps its place and shape from frame to frame. The *amount*, from 0 to 1,
follows the sound, and decides how many flames burn and how high. A *coarse* field has an eighth of the frame's size, and a
*unit* is a pixel of a frame that is 540 pixels high.
"""

import cv2
import numpy as np

from soundini.base.pixels import blur, distance_inside, lerp, read, smoothstep
from soundini.effects.fire.fuel import FireSite
from soundini.kit import Scene, Thing
from soundini.kit.flames import Flames
from soundini.kit.scene import LATTICE_NODES, lattice
from soundini.scene.layers import bystanders
from soundini.scene.parts import LIVING

FLAMES_PER_FIRE = 14

SITE_DEPTH = 0.16  # vertical extent of the burning ground, relative to the flames' height
MIN_FLAME_HEIGHT = 0.06  # frame heights
CANDIDATE_SPACING = (20.0, 30.0)  # units between possible flames in a region, down and right
MIN_COVERAGE = 0.02  # fraction of a region that flames cover at a small amount
REGION_COVERAGE = 1.2  # the same at the full amount; flames overlap
CLOSE_UP_COVERAGE = 1.3  # the same where flames rise behind people
MAX_VEHICLE_ASPECT = 2.8  # anything longer is a row of vehicles
THING_MIN_HEIGHT = 0.16  # minimum height of the tallest flame on an object, in frame heights
THING_HEIGHT_GAIN = 0.9  # added height, relative to the object's size
THING_MAX_HEIGHT = 0.55


def place_flames(scene: Scene) -> Flames:
    """Return the flames of this frame that are large enough and in view."""
    if scene.thing:
        return _on_thing(scene, scene.thing)
    if is_on_vehicle(scene):
        flames = _on_vehicle(scene, scene.sites["vehicle"])
    elif ground_sites(scene):
        flames = _on_ground(scene)
    else:
        flames = _in_region(scene)
    height, width = scene.size
    burning = flames.heights > MIN_FLAME_HEIGHT * height
    burning &= np.abs(flames.feet[:, 1] - width / 2) < width / 2 + 0.6 * flames.heights
    heights = scene.settings.size * flames.heights
    burning &= flames.feet[:, 0] < height + 2 * heights  # the camera has driven over the others
    lean = scene.sites.get("lean", 0.0) if is_on_vehicle(scene) else 0.0
    return Flames(flames.feet[burning], heights[burning], flames.random[burning], lean)


def ground_sites(scene: Scene) -> list[FireSite]:
    """Return the sites on the ground. A chosen region has none."""
    return [] if scene.has_region else [FireSite(**site) for site in scene.sites["ground"]]


def is_on_vehicle(scene: Scene) -> bool:
    return not (scene.has_region or scene.thing) and scene.sites["vehicle"] is not None


def is_on_people(scene: Scene) -> bool:
    """Return whether the chosen region is mostly people and animals, so that they burn themselves."""
    return scene.has_region and not bystanders(scene.layers.shares, scene.matte)


def ellipses_at_feet(scene: Scene, flames: Flames, size: tuple[float, float]) -> np.ndarray:
    """Return a coarse field that is 1 in an ellipse at each flame's foot. The half axes are relative to the flame's height."""
    field = np.zeros(scene.coarse_grid[0].shape, np.float32)
    step = scene.size[0] / len(field)
    for (row, column), high in zip(flames.feet.tolist(), flames.heights.tolist(), strict=True):
        # OpenCV takes eighths of a pixel here, so that the ground does not jump while the camera moves.
        centre = round(8 * column / step - 4), round(8 * row / step - 4)
        axes = round(8 * size[1] * high / step), round(8 * size[0] * high / step)
        cv2.ellipse(field, centre, axes, 0, 0, 360, 1, -1, cv2.LINE_8, 3)
    return field


def _on_ground(scene: Scene) -> Flames:
    """Return a row of flames on each site, highest in its middle."""
    height = scene.size[0]
    fires = []
    for number, site in enumerate(ground_sites(scene)):
        count = round(FLAMES_PER_FIRE * max(1, (site.right - site.left) / (1.5 * site.height)))
        random, along = _row_of_flames(scene, f"hearth{number}", count)
        column = (site.left + site.right + (site.right - site.left) * along) / 2
        depth = SITE_DEPTH * site.height * (random[:, 1] - 0.5) * (1 - along**2)
        feet = height * np.stack([site.row + depth, column], 1)
        heights = height * site.height * (1 - 0.6 * along**2) * (0.45 + 0.55 * random[:, 2])
        fires.append((feet, heights * _growth(scene, random), random))
    feet, heights, random = map(np.concatenate, zip(*fires, strict=True))
    return Flames(feet, heights, random)


def _on_vehicle(scene: Scene, point: tuple[float, float]) -> Flames:
    """Return flames inside the vehicle at a point, and on the ground below it."""
    shares = scene.coarse_parts("vehicle")
    rows, columns = scene.coarse_grid
    height = scene.size[0]
    _, labels, boxes, _ = cv2.connectedComponentsWithStats((shares > 0.5).astype(np.uint8))
    if len(boxes) < 2:
        return Flames(np.zeros((0, 2)), np.zeros(0), np.zeros((0, 4)))
    # Take the vehicle that is closest to the point, and measure its body.
    distance = np.hypot(rows - point[0] * height, columns - point[1] * height) / height
    closeness = np.bincount(labels.ravel(), (shares * np.exp(-((3 * distance) ** 2))).ravel())
    body = shares * (labels == 1 + int(closeness[1:].argmax()))
    total = float(body.sum())
    row = float((body * rows).sum()) / total
    column = float((body * columns).sum()) / total
    # Half the side of a box is its standard deviation times the square root of 3.
    half_height = 1.73 * float(np.sqrt((body * (rows - row) ** 2).sum() / total))
    half_width = 1.73 * float(np.sqrt((body * (columns - column) ** 2).sum() / total))
    # In a row of vehicles, only one burns.
    aside = max(0.0, half_width - MAX_VEHICLE_ASPECT * half_height)
    column = min(max(point[1] * height, column - aside), column + aside)
    half_width -= aside
    random, along = _row_of_flames(scene, "vehicle", FLAMES_PER_FIRE)
    side = 1 if scene.draws("engine").between(-1, 1) > 0 else -1
    below = np.arange(FLAMES_PER_FIRE) % 3 != 1
    aside = 0.2 * side + np.where(below, 0.8, 0.6) * along
    feet = np.where(below, 0.8 + 0.3 * random[:, 1], 0.5 * random[:, 0])
    heights = np.where(below, 1.4 + 0.6 * side * along, 3.1 - 1.2 * along**2)
    heights *= half_height + 0.15 * half_width
    heights = np.minimum(heights * (0.7 + 0.6 * random[:, 2]), 0.7 * height)
    feet = np.stack([row + half_height * feet, column + half_width * aside], 1)
    return Flames(feet, heights * _growth(scene, random), random)


def _on_thing(scene: Scene, thing: Thing) -> Flames:
    """Return tall flames along the top of a thing, and lower ones that lick up its body."""
    count = 3 * FLAMES_PER_FIRE // 2
    random, along = _row_of_flames(scene, "thing", count)
    is_low = np.arange(count) % 3 == 1
    near_top = (0.1 + 0.6 * along**4) * (0.4 + random[:, 1])
    down = np.where(is_low, 0.45 + 0.55 * random[:, 1], near_top)
    feet = thing.points(0.5 + 0.5 * np.sin(np.pi / 2 * along), down)
    tallest = THING_MIN_HEIGHT * scene.size[0] + THING_HEIGHT_GAIN * thing.size
    tallest = min(tallest, THING_MAX_HEIGHT * scene.size[0])
    heights = tallest * np.where(is_low, 0.36, 1.05 - 0.4 * along**2) * (0.5 + 0.6 * random[:, 2])
    heights *= scene.settings.size * _growth(scene, random)
    burning = heights > 1
    return Flames(feet[burning], heights[burning], random[burning], thing.lean)


def _row_of_flames(scene: Scene, name: str, count: int) -> tuple[np.ndarray, np.ndarray]:
    """Return the random numbers of ``count`` flames, ``[N, 4]``, and their evenly spread positions from -1 to 1."""
    random = scene.draws(name).rng.random((count, 4))
    return random, 2 * (np.arange(count) + random[:, 0]) / count - 1


def _growth(scene: Scene, random: np.ndarray) -> np.ndarray:
    """Return the fraction of their full height that flames have at the scene's amount."""
    lit = smoothstep(scene.amount - 0.5 * random[:, 3] ** 2, 0, 0.25)
    return lit * lerp(0.45, 1, scene.amount)


def _in_region(scene: Scene) -> Flames:
    """Choose the flames in a region, or behind people where no ground is seen.

    The candidates lie on a jittered lattice. The highest-scoring ones burn, until they cover a target fraction of the region.
    That fraction grows with the amount.
    """
    feet, heights, random, scores = _candidates(scene)
    max_coverage = REGION_COVERAGE if scene.has_region else CLOSE_UP_COVERAGE
    wanted_area = float(scene.matte.sum() * lerp(MIN_COVERAGE, max_coverage, scene.amount))
    # Find the score threshold by bisection. The threshold is soft, which keeps flames from jumping up when another one dies.
    low = 0.25
    high = float(scores.max()) + 0.3
    for _ in range(12):
        middle = (low + high) / 2
        strengths = smoothstep(scores, middle - 0.1, middle + 0.2)
        covered = float((0.18 * heights**2 * strengths).sum())
        if covered > wanted_area:
            low = middle
        else:
            high = middle
    heights = heights * smoothstep(scores, low - 0.1, low + 0.2) ** 0.6 * lerp(0.6, 1, scene.amount)
    return Flames(feet, heights, random)


def _candidates(scene: Scene) -> tuple[np.ndarray, ...]:
    """Return the feet, heights and random numbers of all possible flames in a region, and a score for each."""
    height, width = scene.size
    farthest = scene.sites.get("farthest")
    horizon = scene.horizon if farthest is None else farthest * height + scene.moment.camera[1]
    spacing = np.array(CANDIDATE_SPACING) * scene.unit
    camera = np.array(scene.moment.camera[::-1])
    people = blur(scene.coarse_parts(*LIVING), 1) * (not is_on_people(scene))
    # Flames reach into the frame from beyond its sides.
    first_end = np.array((0, -0.1 * width))
    last_end = np.array((1.15 * height, 1.1 * width))
    fuel, shift, behind_people = _fuel_map(scene)
    first = np.floor((first_end - shift) / spacing)
    last = np.floor((last_end - shift) / spacing)
    nodes = np.mgrid[first[0] : last[0] + 1, first[1] : last[1] + 1].reshape(2, -1).astype(int)
    at = tuple(nodes % LATTICE_NODES)
    number = 2 if behind_people else 0
    random = np.stack([lattice(scene.seed, f"fires{k}", number)[at] for k in range(4)], 1)
    feet = (nodes.T + random[:, :2]) * spacing + shift
    near = np.clip((feet[:, 0] - horizon) / max(height - horizon, 1), 0, 1)
    heights = height * (0.3 + 0.55 * near) * (0.4 + 0.8 * behind_people + random[:, 2] ** 2)
    heights = np.clip(_read_coarse(scene, _headroom(scene), feet), 1, heights)
    # Score each flame: it should be in sight, clear of people, and on fuel.
    in_sight = smoothstep(feet[:, 0] / heights, 0.4, 1.3)
    in_sight *= smoothstep(1.13 - feet[:, 0] / height, 0, 0.13)
    in_sight *= smoothstep(1.2 - np.abs(2 * feet[:, 1] / width - 1), 0, 0.3)
    clear_of_people = 1 - _read_coarse(scene, people, feet - np.outer(0.35 * heights, (1, 0)))
    if not behind_people:
        # Without this, somebody's cap seems to burn.
        clear_of_people *= 1 - (1 - near) * _read_coarse(scene, people, feet)
    on_fuel = tuple((feet - shift + camera).astype(np.float32).T[:, None])
    feature_size = (80 * scene.unit, 150 * scene.unit)
    patches = scene.noise("patches", feature_size, on_fuel, octaves=2)[0]
    flicker = scene.noise("alive", 30 * scene.unit, on_fuel, period=1.5, octaves=1)[0]
    flammability = _read_coarse(scene, fuel, feet) * in_sight * clear_of_people
    return feet, heights, random, flammability * (3 * patches**2 + 0.2 * flicker)


def _headroom(scene: Scene) -> np.ndarray:
    """Return the maximum flame height in pixels that stays inside the region, as a coarse field."""
    height = scene.size[0]
    inside = scene.coarse(scene.matte) > 0.5
    if inside.all():
        return np.full(inside.shape, 2 * height, np.float32)
    above = np.cumsum(inside, 0, np.float32)
    side_limit = np.minimum(3 * _distance_to_sides(inside), 10 * distance_inside(inside))
    return np.minimum(side_limit, above) * np.float32(height / len(inside))


def _fuel_map(scene: Scene) -> tuple[np.ndarray, np.ndarray, bool]:
    """Return a coarse map of flammability, the anchor point that the flames move with, and whether they rise behind people.

    All of a chosen region burns, its lower part most. Without a region, flames rise behind people and from below the frame.
    """
    matte = scene.coarse(scene.matte)
    if matte.min() < 0.5:
        depth = np.cumsum(matte, 0) / np.maximum(matte.sum(0), 1)
        flammability = 1 - 0.9 * scene.coarse_parts("sky") - 0.7 * scene.coarse_parts("water")
        flammability += 0.6 * scene.coarse_parts("vehicle", "plants")
        return 4 * matte * depth**3 * flammability, scene.centre, False
    right, down = scene.moment.camera
    behind = cv2.erode(scene.coarse_parts(*LIVING), np.ones((5, 15)))
    behind[: len(matte) // 2] = 0
    behind[-2:] = 1
    return 2 * behind, np.array((down, right)), True


def _distance_to_sides(inside: np.ndarray) -> np.ndarray:
    """Return each pixel's horizontal distance to the edge of the region. The frame's own sides are ignored."""
    count = inside.shape[1]
    columns = np.arange(count)
    left = np.maximum.accumulate(np.where(inside, -count, columns), 1)
    right = np.minimum.accumulate(np.where(inside, 2 * count, columns)[:, ::-1], 1)[:, ::-1]
    return np.minimum(columns - left, right - columns).astype(np.float32)


def _read_coarse(scene: Scene, field: np.ndarray, points: np.ndarray) -> np.ndarray:
    """Read a coarse field at rows and columns of the frame, ``[N, 2]`` -> ``[N]``."""
    at = (points * np.array(field.shape) / scene.size - 0.5).astype(np.float32)
    rows, columns = at.T[:, None]
    return read(field, rows, columns)[0]
