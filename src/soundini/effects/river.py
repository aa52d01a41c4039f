"""The effect ``river``: a river crosses the low ground, wets its banks and breaks over hidden stones.

Its :class:`Course` is a winding line on the ground's plane, and the water gets deeper towards that line. Waves and foam are
tiles that move along it. :mod:`soundini.kit.water` explains the shape ``[r, w]``. A *unit* is a pixel of a frame that is 540
pixels high.
"""

from dataclasses import dataclass, replace

import cv2
import numpy as np

from soundini.base.pixels import grey, lerp, read_lattice, smoothstep
from soundini.base.resize import shrink
from soundini.kit import Canvas, Color, Factor, Scene, Settings, Size, effect, recolor, water
from soundini.kit.ground import FOCAL_LENGTH, Plane, nearness
from soundini.kit.scene import lattice
from soundini.kit.sites import flag_portraits
from soundini.kit.water import Basin
from soundini.kit.water_shading import (
    Daylight,
    Surface,
    darken_wet_ground,
    filmed_water_color,
    find_wet_rows,
    foam_at_figures,
    froth_pattern,
    mix_colors,
    shade_water,
    show_ground,
)
from soundini.kit.waves import foam_texture, project_tile, wave_tile

WATER_COLOR = "#666240"
DEEP_COLOR = (0.16, 0.18, 0.12)  # relative to the daylight, like the next two
BUBBLY_COLOR = (0.36, 0.42, 0.33)
CLOSE_UP_COLOR = (0.2, 0.44, 0.48)  # of deep water that has no sky to reflect
CLEAR_DEPTH = 15.0  # depth in units at which the ground's visibility falls to a third
DAMP_HEIGHT = 34.0  # height of the wet band on the banks, in units
HOLLOW_DEPTH = 60.0  # extra depth of black specks compared with white ground, in units
FAR_BANK_HEIGHT = 22.0  # units, close to the camera
FADE_IN_DEPTH = 70.0  # units of depth over which water fades in if the scene has no ground
LAPPING_HEIGHT = 1.5  # height to which waves run up the banks, in units
FILMED_WATER_DEPTH = 3.0  # depth factor over water in the footage, which has no shallow banks
RISE_PER_DEPTH = 0.1  # how high water climbs objects that stand in it, relative to its depth
ROUGHNESS = 0.35  # strength of waves that are too fine to resolve
FLOW_SPEED = 4.0  # relative to the effect's velocity
MIN_RELATIVE_WIDTH = 0.22  # the river's width at a small amount, relative to its full width
BANK_SLOPE = 0.3
BANK_STEP = 4  # pixels between the points at which the shape of the banks is computed
TURN_TOWARDS_CAMERA = 1.6  # see Course.turn
TURN_ACROSS = 0.1
MAX_TURN = 50.0  # limit on Course.turn, for a river that runs straight ahead

# Lengths in frame heights, as they appear in the frame's lowest row, and the slopes of waves.
HALF_WIDTH = 0.8  # at the full amount
CROSSING_DISTANCES = (0.5, 0.7, 1.0, 1.4)  # candidates for Course.start
WINDING_AMPLITUDE = 0.12
WINDING_LENGTH = 0.45
BANK_WOBBLE = 0.14
BANK_WOBBLE_LENGTH = 0.22
STANDING_WAVE_TILE = 3.6
STANDING_WAVE_SLOPE = 0.08
RIPPLE_TILE = 0.95  # tile size of the ripples that run with the stream
RIPPLE_SLOPE = 0.075
FOAM_TILE = 0.4
WAVE_HEIGHT = 0.012
RAPIDS_SIZE = (0.6, 0.3)  # length and width of a patch of whitewater
STREAK_SIZE = (1.1, 0.04)  # length and width of a streak of foam


class RiverSettings(Settings):
    size: Size = 1.0
    """Factor on the width of the river."""
    color: Color = WATER_COLOR
    """Colour of the water."""
    foam: Factor = 1.0
    """Factor on the foam."""
    stones: bool = True
    """Whether the water breaks over stones in its bed."""


@dataclass(frozen=True)
class Course:
    """The centre line of a river on the ground plane. Lengths are pixels, as they appear in the frame's lowest row.

    Args:
        start: how far away the line crosses the middle of the frame.
        turn: the line's slope: its gain in distance per unit to the right.
        amplitude: how far the line winds to either side.
        bend_length: the length of a bend, divided by 2 pi.
        phase: the phase of the bends.
    """

    start: float
    turn: float
    amplitude: float
    bend_length: float
    phase: float

    def away(self, across: np.ndarray) -> np.ndarray:
        """Return the distance of the centre line at the horizontal positions ``across``."""
        winding = np.sin(across / np.float32(self.bend_length) + np.float32(self.phase))
        winding *= np.float32(self.amplitude)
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
    place=flag_portraits,
    settings=RiverSettings,
)
def river(scene: Scene[RiverSettings], canvas: Canvas) -> None:
    """Let a river run through the scene, from a brook to white water."""
    fade_in = min(1.0, 6 * scene.amount)
    # The banks must not move with the loudness.
    basin = water.find_basin(replace(scene, amount=fade_in), scene.sites > 0.5)
    count = scene.size[0] - basin.first
    if count < 4:
        return
    plane = Plane(scene, basin.near[:count], scene.layers.step)
    course = _choose_course(scene, basin)
    depth = _channel_depth(scene, basin, course, plane) / scene.unit
    if basin.has_water:
        depth *= FILMED_WATER_DEPTH
    lift, wave_height, lace, fields = _waves_and_foam(scene, plane, course, depth)
    rows = np.arange(count, dtype=np.float32)[:, None]
    if not basin.has_water and not basin.in_front:
        lift += RISE_PER_DEPTH * scene.unit * np.maximum(depth, 0)
    lift *= np.clip((count - 1 - rows) / (0.1 * scene.size[0]), 0, 1)  # 0 in the bottom row
    shown_rows = rows + lift * plane.near[:, None]
    (wave_height,) = water.sample_rows(shown_rows, wave_height)
    depth, damp = _roughen_shore(scene, basin, plane, depth, wave_height)
    # Without ground, the water lies in the foreground and has no bank, so its far edge is soft.
    wetness = smoothstep(depth, 0, FADE_IN_DEPTH if basin.in_front else 2.5)
    alpha = water.covered(scene, basin, shown_rows, wetness)
    image, opacity = canvas.picture[basin.first :], fade_in * alpha
    darken_wet_ground(scene, image, damp)
    canvas.hide(opacity)
    if not (wet := find_wet_rows(alpha)):
        return

    down, right, foam, rapids = water.sample_rows(shown_rows[wet], *fields)
    (lace,) = water.sample_rows(shown_rows[wet], lace)
    foam += 0.45 * scene.amount * foam_at_figures(scene, alpha, foam.shape[1])[wet]
    foam *= scene.settings.foam
    light = Daylight.of(scene)
    body = _color_body(scene, basin, wet, down, foam, light)
    murk = (1 - cv2.exp(np.maximum(depth[wet], 0) / -CLEAR_DEPTH)) * (0.8 + 0.18 * scene.amount)
    show_ground(scene, basin.first + wet.start, (down, right), body, murk)
    surface = Surface(wet, down, right, body, foam, lace, rapids, froth_pattern(scene, depth.shape))
    colors = shade_water(scene, basin, surface, alpha, light, ROUGHNESS)
    water.pour(scene, image, colors, opacity, wet)


def _color_body(
    scene: Scene, basin: Basin, rows: slice, slope: np.ndarray, foam: np.ndarray, light: Daylight
) -> np.ndarray:
    """Return the colour of deep water without its reflection, for a slice of rows."""
    is_natural = scene.settings.color == WATER_COLOR
    deep, bubbly = (
        light.white * recolor(each, WATER_COLOR, scene.settings.color, glows=False) ** 2
        for each in (DEEP_COLOR, BUBBLY_COLOR)
    )
    if basin.in_front and is_natural:
        deep = light.white * np.square(CLOSE_UP_COLOR)
    body = mix_colors((1 + 3 * slope, deep), (smoothstep(foam, 0.05, 1.1), bubbly))
    if basin.has_water and is_natural:
        body += 0.4 * filmed_water_color(scene, basin, foam.shape[1])[rows]
    return body


def _roughen_shore(
    scene: Scene, basin: Basin, plane: Plane, depth: np.ndarray, wave_height: np.ndarray
) -> tuple[np.ndarray, np.ndarray]:
    """Roughen the water's edge. Return the new depth and how damp the banks are, both ``[r, w]``."""
    first = basin.first
    stains = scene.noise("stains", (20 * scene.unit, 70 * scene.unit))
    stains = cv2.resize(stains, (depth.shape[1], scene.size[0]))[first:]
    if basin.in_front:
        return depth + DAMP_HEIGHT * (stains - 0.5), np.zeros_like(depth)
    # Water creeps into the dark hollows of the ground first, so that its edge follows the ground's texture.
    luminance = grey(scene.picture[first:])[:, :: scene.layers.step]
    darkness = cv2.blur(luminance, (9, 9)) - luminance
    hollows = HOLLOW_DEPTH / np.sqrt(plane.near[:, None]) * darkness
    depth = depth + (hollows + LAPPING_HEIGHT * wave_height)
    damp = 0.5 * smoothstep(depth + DAMP_HEIGHT * stains, 3, 6) + 0.5 * smoothstep(depth, -10, 4)
    damp += _far_bank_shadow(scene, depth, plane.near) * (0.3 + stains)
    damp = np.minimum(damp, 1.3) * min(1.0, 2 * scene.amount)
    return depth, damp


def _far_bank_shadow(scene: Scene, depth: np.ndarray, near: np.ndarray) -> np.ndarray:
    """Return the shadow of the steep bank that faces the camera: ``[r, w]`` in [0, 1]."""
    wet = smoothstep(depth, 0, 3)
    rows = max(1, round(FAR_BANK_HEIGHT * scene.unit))
    below = cv2.blur(wet, (3, rows), anchor=(1, 0))
    return (1 - wet) * smoothstep(below - np.maximum(0.75 - 1.3 * near[:, None], 0), 0, 0.45)


def _waves_and_foam(
    scene: Scene, plane: Plane, course: Course, depth: np.ndarray
) -> tuple[np.ndarray, np.ndarray, np.ndarray, list[np.ndarray]]:
    """Compute the surface of a river, given its depth in units. All fields are ``[r, w]``.

    Returns:
        How far waves lift the water, in pixels of the lowest row; their height around 0; the pattern of the foam; and a list
        of the slopes down and right, the amount of foam, and the rapids.
    """
    height = scene.size[0]
    right, down = scene.moment.heading or (0.0, 1.0)
    downstream = float(np.copysign(1, right if abs(right) > abs(down) else -course.turn))
    flowed = downstream * FLOW_SPEED * float(np.hypot(*scene.moment.moved))
    stretch = float(np.hypot(1, course.turn))
    moved = flowed / stretch, -course.turn * flowed / stretch
    tile = wave_tile(scene.seed, 0.5 * scene.moment.time)

    def project(tile: np.ndarray, length: float, moved: tuple[float, float]) -> np.ndarray:
        return project_tile(tile, plane, (length * height, length * height), moved)

    rapids, streaks = _rapids_and_streaks(scene, plane, course, flowed)
    inside = smoothstep(depth, 2, 40)
    rapids *= inside
    waves = STANDING_WAVE_SLOPE * project(tile, STANDING_WAVE_TILE, (0.0, 0.0))
    waves += RIPPLE_SLOPE * project(tile, RIPPLE_TILE, moved)
    rough = (0.35 + 0.65 * scene.amount) * (0.35 + 0.5 * inside + 0.5 * streaks + 1.3 * rapids)
    wave_height, down, right = waves * rough.astype(np.float32)
    wave_height /= STANDING_WAVE_SLOPE
    foam = rapids * (0.9 + 0.07 * wave_height) + 0.42 * scene.amount * streaks * inside - 0.05
    lace = project(foam_texture(scene.seed), FOAM_TILE, moved)
    lift = WAVE_HEIGHT * height * inside * wave_height
    return lift, wave_height, lace, [down, right, foam, rapids]


def _rapids_and_streaks(
    scene: Scene, plane: Plane, course: Course, flowed: float
) -> tuple[np.ndarray, np.ndarray]:
    """Return where the water breaks over stones, and the streaks of foam that it carries along: ``[r, w]`` in [0, 1].

    Args:
        flowed: how far the water has flowed to the right along its course, in pixels of the lowest row.
    """
    height = scene.size[0]
    across = plane.across[::2, ::2]
    away = plane.away[::2, None]
    stretch = np.float32(height * np.hypot(1, course.turn))
    along = (across + np.float32(course.turn) * away) / stretch
    aside = (away - course.away(across)) / stretch
    downstream = along - np.float32(flowed / height)

    def noise(
        name: str, at: np.ndarray, aside: np.ndarray, cell: tuple[float, float]
    ) -> np.ndarray:
        return read_lattice(lattice(scene.seed, name, 0), at / cell[0], aside / cell[1]) - 0.5

    eddies = noise("eddies", downstream, aside, (0.2, 0.14))
    aside += 0.05 * eddies
    streaks = noise("streaks", downstream, aside, STREAK_SIZE)
    stones = noise("stones", along, aside, RAPIDS_SIZE) + 0.25 * eddies + 0.3 * streaks
    rapids = scene.settings.stones * smoothstep(stones + 0.72 * scene.amount, 0.52, 1.15)
    streaks = smoothstep(streaks + 0.4 * eddies, -0.1, 0.6)
    # Far away, both are finer than a pixel.
    resolved = smoothstep(plane.near[::2, None], 0.08, 0.25)
    fields = cv2.merge([rapids * resolved, streaks * resolved])
    rapids, streaks = cv2.split(cv2.resize(fields, plane.across.shape[::-1]))
    return rapids, streaks


def _channel_depth(scene: Scene, basin: Basin, course: Course, plane: Plane) -> np.ndarray:
    """Return the water's depth, ``[r, w]``, in pixels at the scale of the lowest row. Below 0, the ground is dry."""
    height = scene.size[0]
    if basin.has_water:
        return 0.1 * BANK_SLOPE * height * water.filmed_water(scene, basin)[: len(plane.away)]
    if basin.in_front:
        return 3 * basin.below_far_edge[: len(plane.away)] + np.zeros_like(plane.across)
    aside = np.abs(plane.away[:, None] - course.away(plane.across))
    aside /= scene.settings.size * HALF_WIDTH * height * float(np.hypot(1, course.turn))
    aside += min(1, 2 * scene.amount) * _bank_wobble(scene, plane)
    # Taper the river away near the horizon, where it would be too narrow to recognise.
    half_width = MIN_RELATIVE_WIDTH + (1 - MIN_RELATIVE_WIDTH) * scene.amount**1.6
    half_width = lerp(-0.4, half_width, smoothstep(plane.near, 0.06, 0.12))
    depth = np.clip(half_width[:, None] - aside, -0.4, 0.35) * (BANK_SLOPE * height)
    depth -= water.rim_height(scene, basin)
    return depth.astype(np.float32)


def _bank_wobble(scene: Scene, plane: Plane) -> np.ndarray:
    """Return how far a river's banks wind in and out at each point, around 0."""
    length = BANK_WOBBLE_LENGTH * scene.size[0]
    size = plane.across.shape[1] // BANK_STEP, len(plane.away) // BANK_STEP
    across = shrink(plane.across, (max(2, size[0]), max(2, size[1]))) / length
    away = cv2.resize(plane.away[:, None], (1, len(across))) / length
    away = np.broadcast_to(away, across.shape)
    banks = lattice(scene.seed, "banks", 0)
    noise = read_lattice(banks, away, across) + 0.5 * read_lattice(banks, 2.7 * away, 2.7 * across)
    return BANK_WOBBLE * (cv2.resize(noise, plane.across.shape[::-1]) - 0.75)


def _choose_course(scene: Scene, basin: Basin) -> Course:
    """Lead the river through the region, along the camera's path, or over the most open ground of the shot."""
    height, width = scene.size
    draws = scene.draws("stream")
    phase = draws.between(0, 2 * np.pi)
    right, down = scene.moment.heading or (0.0, 1.0)
    turn = TURN_ACROSS if abs(right) > abs(down) else TURN_TOWARDS_CAMERA
    winding = WINDING_AMPLITUDE * height, WINDING_LENGTH * height, phase
    if scene.has_region:
        row, column = scene.centre
        near = np.interp(row, np.arange(height), nearness(scene))
        near /= scene.layout.reach
        across = (column - width / 2) / near
        start = FOCAL_LENGTH * height * (scene.layout.zoom / near - 1) - turn * across
        return Course(float(start), turn, *winding)
    if basin.in_front:
        return Course(CROSSING_DISTANCES[0] * height, turn, *winding)
    aside, forwards = scene.layout.travel
    if aside or forwards:  # the river runs along the camera's path, to stay in sight
        turn = forwards / float(np.copysign(max(abs(aside), abs(forwards) / MAX_TURN), aside))
        return Course(CROSSING_DISTANCES[1] * height, turn, *winding)
    courses = [
        Course(start * height, side * turn, *winding)
        for side in ((1, -1) if draws.between(0, 1) < 0.5 else (-1, 1))
        for start in CROSSING_DISTANCES
    ]
    return max(courses, key=lambda course: _fraction_on_ground(scene, course))


def _fraction_on_ground(scene: Scene, course: Course) -> float:
    """Return the fraction of a course that lies on open ground in the shot's first frame."""
    height, width = scene.size
    horizon = min(scene.layout.horizon + scene.layout.rise, 0.6)
    columns = np.linspace(0.05, 0.95, 12) * width / height
    aside = columns - width / height / 2
    near = (FOCAL_LENGTH - course.turn * aside) / (FOCAL_LENGTH + course.start / height)
    rows = horizon + (1 - horizon) * near
    is_in_frame = rows < 1
    return float((scene.layout.low.at(rows.clip(0, 0.99), columns) * is_in_frame).mean())
