"""A river: it crosses the low ground, wets its banks and breaks over hidden stones."""

from dataclasses import dataclass, replace

import cv2
import numpy as np

from soundini.base.pixels import grey, read_lattice
from soundini.base.resize import shrink
from soundini.kit import (
    Canvas,
    Color,
    Factor,
    Scene,
    Settings,
    Size,
    effect,
    lerp,
    recolor,
    smoothstep,
    water,
)
from soundini.kit.ground import FOCAL_LENGTH, Plane, nearness
from soundini.kit.scene import lattice
from soundini.kit.subject import portrait_sites
from soundini.kit.water import Basin
from soundini.kit.water_light import (
    EYE_LEVEL,
    Daylight,
    Surface,
    froth,
    mix_colors,
    own_light,
    shaded,
    through_water,
    wash,
    wet_bank,
    wet_rows,
)
from soundini.kit.waves import foam_texture, project_tile, waves

WATER = "#666240"  # its natural colour
DEEP = (0.16, 0.18, 0.12)  # deep water, relative to daylight
MILKY = (0.36, 0.42, 0.33)  # water that is full of bubbles
GLACIAL = (0.2, 0.44, 0.48)  # deep water in a close-up, where it has no sky to mirror
CLEAR = 15.0  # depth at which a third of the ground's light is left, units
DAMP = 34.0  # how far above the water its banks are wet at most, units
HOLLOWS = 60.0  # depth of black specks in white ground, units
BANK = 22.0  # height of the far bank close to the camera, units
FAR_END = 70.0  # depth up to which water in front fades in, units
LAPPING = 1.5  # how far waves run up the banks, units
OWN_DEPTH = 3.0  # factor on the depth of the scene's own water, which has no shallow banks
WADING = 0.1  # how far it rises on what stands in it, relative to its depth
ROUGHNESS = 0.35  # by waves that are too fine to be seen
SPEED = 4.0  # of the water, relative to the effect's movement
NARROWEST = 0.22  # width at a small amount, relative to that at 1
STEEP = 0.3  # slope of the banks
BANK_STEP = 4  # pixels between the points at which their shape is computed
TURNS = (1.6, 0.1)  # Course.turn of a river that runs towards the camera, and aside
STEEPEST = 50.0  # and of one that runs straight ahead

# Lengths are picture heights, as seen at its foot.
WIDTH = 0.8  # half the width at 1
STARTS = (0.5, 0.7, 1.0, 1.4)  # distances at which it can cross the middle of the picture
WINDING = (0.12, 0.45)  # how far it winds, and the length of a bend
UNEVEN = (0.14, 0.22)  # the same for its banks
STANDING = (3.6, 0.08)  # length and slope of waves that stand in the stream
RUNNING = (0.95, 0.075)  # and of ripples that run with it
FOAM = 0.4  # length of its pattern
WAVE_HEIGHT = 0.012
RAPIDS = (0.6, 0.3)  # length and width of a patch of white water
STREAKS = (1.1, 0.04)  # and of a streak of foam


class RiverSettings(Settings):
    size: Size = 1.0
    """Factor on the width of the river."""
    color: Color = WATER
    """Colour of the water."""
    foam: Factor = 1.0
    """Factor on the foam."""
    stones: bool = True
    """Whether the water breaks over stones in its bed."""


@dataclass(frozen=True)
class Course:
    """The way of a river over the ground's plane.

    Args:
        start: how far away it crosses the middle of the picture, pixels of the lowest row.
        turn: how much farther away it is for each step to the right.
        winds: how far it winds, pixels.
        bend: length of its bends, pixels, divided by 2 pi.
        phase: of its bends.
    """

    start: float
    turn: float
    winds: float
    bend: float
    phase: float

    def away(self, across: np.ndarray) -> np.ndarray:
        """Return how far away the middle of the river is at points to the right."""
        winding = np.sin(across / np.float32(self.bend) + np.float32(self.phase))
        winding *= np.float32(self.winds)
        winding += np.float32(self.turn) * across
        winding += np.float32(self.start)
        return winding


@effect(
    "river",
    labels={"ko": "강"},
    color="#34d399",
    velocity=(0.0, 0.7),
    needs={"layout", "water", "ground"},
    edge="none",
    layer="cover",
    place=portrait_sites,
    settings=RiverSettings,
)
def river(scene: Scene[RiverSettings], canvas: Canvas) -> None:
    """Let a river run through the scene, from a brook to white water."""
    opacity = min(1.0, 6 * scene.amount)
    # Banks must not move with the loudness.
    basin = water.find_basin(replace(scene, amount=opacity), EYE_LEVEL, scene.sites)
    first = basin.first
    count = scene.size[0] - first
    if count < 4:
        return
    plane = Plane(scene, basin.near[:count], scene.layers.step)
    course = course_of(scene, basin)
    depth = channel(scene, basin, course, plane) / scene.unit
    if basin.has_water:
        depth *= OWN_DEPTH
    fields, lift = _surface(scene, plane, course, depth)
    rows = np.arange(count, dtype=np.float32)[:, None]
    if not basin.has_water and not basin.in_front:
        lift += WADING * scene.unit * np.maximum(depth, 0)
    lift *= np.clip((count - 1 - rows) / (0.1 * scene.size[0]), 0, 1)  # nothing rises from below
    seen = rows + lift * plane.near[:, None]
    depth, damp = _shore(scene, basin, plane, depth, *water.as_seen(seen, fields[0]))
    # Water in front has no bank, so its far end is out of focus.
    cover = water.covered(
        scene, basin, seen, smoothstep(depth, 0, FAR_END if basin.in_front else 2.5)
    )
    shown = opacity * cover
    wet_bank(scene, canvas.picture[first:], damp)
    canvas.hide(shown)
    if not (wet := wet_rows(cover)):
        return

    down, right, white, rapids = water.as_seen(seen[wet], *fields[1:4], fields[5])
    (lace,) = water.as_seen(seen[wet], fields[4])
    light = Daylight.of(scene)
    settings = scene.settings
    white += 0.45 * scene.amount * wash(scene, cover, seen.shape)[wet]
    white *= settings.foam
    deep, milky = (
        light.white * recolor(each, WATER, settings.color, glows=False) ** 2
        for each in (DEEP, MILKY)
    )
    if basin.in_front and settings.color == WATER:
        deep = light.white * np.square(GLACIAL)
    bubbles = smoothstep(white, 0.05, 1.1)
    murk = (1 - cv2.exp(np.maximum(depth[wet], 0) / -CLEAR)) * (0.8 + 0.18 * scene.amount)
    body = mix_colors((1 + 3 * down, deep), (bubbles, milky))
    if basin.has_water and settings.color == WATER:
        body += 0.4 * own_light(scene, first, white.shape[1])[wet]
    body = through_water(scene, first + wet.start, (down, right), body, murk)
    boiling = [each[wet] for each in froth(scene, seen.shape)]
    surface = Surface(wet, down, right, body, white, lace, rapids, boiling)
    look = shaded(scene, basin, surface, cover, light, ROUGHNESS)
    water.pour(scene, canvas.picture[first:], look, shown, wet)


def _shore(
    scene: Scene, basin: water.Basin, plane: Plane, depth: np.ndarray, raised: np.ndarray
) -> tuple[np.ndarray, np.ndarray]:
    """Roughen the water's edge. Return the new depth, and how damp the banks are, both ``[r, w]``."""
    first = basin.first
    stains = scene.noise("stains", (20 * scene.unit, 70 * scene.unit))
    stains = cv2.resize(stains, (depth.shape[1], scene.size[0]))[first:]
    if basin.in_front:
        return depth + DAMP * (stains - 0.5), np.zeros_like(depth)
    # Water creeps into the dark hollows of the ground first, so that its edge is as rough as they are.
    bed = grey(scene.picture[first:])[:, :: scene.layers.step]
    hollows = HOLLOWS / np.sqrt(plane.near[:, None]) * (cv2.blur(bed, (9, 9)) - bed)
    depth = depth + (hollows + LAPPING * raised)
    damp = 0.5 * smoothstep(depth + DAMP * stains, 3, 6) + 0.5 * smoothstep(depth, -10, 4)
    damp += _far_bank(scene, depth, plane.near) * (0.3 + stains)
    damp = np.minimum(damp, 1.3) * min(1.0, 2 * scene.amount)
    return depth, damp


def _far_bank(scene: Scene, depth: np.ndarray, near: np.ndarray) -> np.ndarray:
    """Return the shade of the bank that faces the camera, and is higher than it is wide: ``[r, w]`` in [0, 1]."""
    wet = smoothstep(depth, 0, 3)
    rows = max(1, round(BANK * scene.unit))
    below = cv2.blur(wet, (3, rows), anchor=(1, 0))
    return (1 - wet) * smoothstep(below - np.maximum(0.75 - 1.3 * near[:, None], 0), 0, 0.45)


def _surface(
    scene: Scene, plane: Plane, course: Course, depth: np.ndarray
) -> tuple[list[np.ndarray], np.ndarray]:
    """Compute the waves and foam of a river of some depth in units.

    Returns:
        Six fields ``[r, w]``, and how far waves lift it in pixels of the lowest row. The fields are their height
        around 0, their slopes down and right, the amount of foam, its pattern, and where the rapids are.
    """
    height = scene.size[0]
    right, down = scene.moment.heading or (0.0, 1.0)
    downstream = float(np.copysign(1, right if abs(right) > abs(down) else -course.turn))
    run = downstream * SPEED * float(np.hypot(*scene.moment.moved))
    stretch = float(np.hypot(1, course.turn))
    moved = run / stretch, -course.turn * run / stretch
    tile = waves(scene.seed, 0.5 * scene.moment.time)

    def spread(tile: np.ndarray, length: float, moved: tuple[float, float]) -> np.ndarray:
        return project_tile(tile, plane, (length * height, length * height), moved)

    rapids, streaks = _rapids(scene, plane, course, run)
    inside = smoothstep(depth, 2, 40)
    rapids *= inside
    heave = STANDING[1] * spread(tile, STANDING[0], (0.0, 0.0))
    heave += RUNNING[1] * spread(tile, RUNNING[0], moved)
    rough = (0.35 + 0.65 * scene.amount) * (0.35 + 0.5 * inside + 0.5 * streaks + 1.3 * rapids)
    raised, down, right = heave * rough.astype(np.float32)
    raised /= STANDING[1]
    white = rapids * (0.9 + 0.07 * raised) + 0.42 * scene.amount * streaks * inside - 0.05
    lace = spread(foam_texture(scene.seed), FOAM, moved)
    lift = WAVE_HEIGHT * height * inside * raised
    return [raised, down, right, white, lace, rapids], lift


def _rapids(
    scene: Scene, plane: Plane, course: Course, run: float
) -> tuple[np.ndarray, np.ndarray]:
    """Return where the water breaks over stones, and the streaks of foam that it carries along: ``[r, w]`` in [0, 1].

    Args:
        run: how far it has run to the right along its course, pixels of the lowest row.
    """
    height = scene.size[0]
    across = plane.across[::2, ::2]
    away = plane.away[::2, None]
    stretch = np.float32(height * np.hypot(1, course.turn))
    along = (across + np.float32(course.turn) * away) / stretch
    aside = (away - course.away(across)) / stretch
    downstream = along - np.float32(run / height)

    def noise(
        name: str, at: np.ndarray, aside: np.ndarray, cell: tuple[float, float]
    ) -> np.ndarray:
        return read_lattice(lattice(scene.seed, name, 0), at / cell[0], aside / cell[1]) - 0.5

    eddies = noise("eddies", downstream, aside, (0.2, 0.14))
    aside += 0.05 * eddies
    streaks = noise("streaks", downstream, aside, STREAKS)
    stones = noise("stones", along, aside, RAPIDS) + 0.25 * eddies + 0.3 * streaks
    rapids = scene.settings.stones * smoothstep(stones + 0.72 * scene.amount, 0.52, 1.15)
    resolved = smoothstep(
        plane.near[::2, None], 0.08, 0.25
    )  # far away, they are finer than a pixel
    fields = cv2.merge(
        [rapids * resolved, smoothstep(streaks + 0.4 * eddies, -0.1, 0.6) * resolved]
    )
    rapids, streaks = cv2.split(cv2.resize(fields, plane.across.shape[::-1]))
    return rapids, streaks


def channel(scene: Scene, basin: Basin, course: Course, plane: Plane) -> np.ndarray:
    """Return how deep the water is over the ground, pixels of the lowest row, ``[r, w]``. Below 0, the ground is dry."""
    height = scene.size[0]
    if basin.has_water:
        return 0.1 * STEEP * height * water.own_water(scene, basin)[: len(plane.away)]
    if basin.in_front:
        return 3 * basin.below_end[: len(plane.away)] + np.zeros_like(plane.across)
    aside = np.abs(plane.away[:, None] - course.away(plane.across))
    aside /= scene.settings.size * WIDTH * height * float(np.hypot(1, course.turn))
    aside += min(1, 2 * scene.amount) * _uneven(scene, plane)
    # It comes into sight where it is wide enough to look like a river.
    wide = NARROWEST + (1 - NARROWEST) * scene.amount**1.6
    wide = lerp(-0.4, wide, smoothstep(plane.near, 0.06, 0.12))
    depth = np.clip(wide[:, None] - aside, -0.4, 0.35) * (STEEP * height)
    depth -= water.rim_height(scene, basin)
    return depth.astype(np.float32)


def _uneven(scene: Scene, plane: Plane) -> np.ndarray:
    """Return how far a river's banks wind in and out at each point, around 0."""
    far, length = UNEVEN
    size = plane.across.shape[1] // BANK_STEP, len(plane.away) // BANK_STEP
    across = shrink(plane.across, (max(2, size[0]), max(2, size[1]))) / (length * scene.size[0])
    away = cv2.resize(plane.away[:, None], (1, len(across))) / (length * scene.size[0])
    away = np.broadcast_to(away, across.shape)
    banks = lattice(scene.seed, "banks", 0)
    noise = read_lattice(banks, away, across) + 0.5 * read_lattice(banks, 2.7 * away, 2.7 * across)
    return far * (cv2.resize(noise, plane.across.shape[::-1]) - 0.75)


def course_of(scene: Scene, basin: Basin) -> Course:
    """Return the way of a river through the region, or over the lowest ground of the clip."""
    height, width = scene.size
    draws = scene.draws("stream")
    phase = draws.between(0, 2 * np.pi)
    right, down = scene.moment.heading or (0.0, 1.0)
    turn = TURNS[abs(right) > abs(down)]
    winds, bend = WINDING
    if scene.has_region:
        row, column = scene.centre
        near = np.interp(row, np.arange(height), nearness(scene))
        near /= scene.layout.reach
        across = (column - width / 2) / near
        start = FOCAL_LENGTH * height * (scene.layout.zoom / near - 1) - turn * across
        return Course(float(start), turn, winds * height, bend * height, phase)
    if basin.in_front:
        return Course(STARTS[0] * height, turn, winds * height, bend * height, phase)
    aside, forwards = scene.layout.travel
    if aside or forwards:  # it runs along the camera's way, to stay in sight
        turn = forwards / float(np.copysign(max(abs(aside), abs(forwards) / STEEPEST), aside))
        return Course(STARTS[1] * height, turn, winds * height, bend * height, phase)
    courses = [
        Course(start * height, side * turn, winds * height, bend * height, phase)
        for side in ((1, -1) if draws.between(0, 1) < 0.5 else (-1, 1))
        for start in STARTS
    ]
    return max(courses, key=lambda course: _score(scene, course))


def _score(scene: Scene, course: Course) -> float:
    """Score a course by the free ground under it, as it is seen in the first frame."""
    height, width = scene.size
    horizon = min(scene.layout.horizon + scene.layout.rise, 0.6)
    columns = np.linspace(0.05, 0.95, 12) * width / height
    aside = columns - width / height / 2
    near = (FOCAL_LENGTH - course.turn * aside) / (FOCAL_LENGTH + course.start / height)
    rows = horizon + (1 - horizon) * near
    seen = rows < 1
    return float((scene.layout.low.at(rows.clip(0, 0.99), columns) * seen).mean())
