"""The effect ``sea``: waves roll in from the horizon, hide what is behind them, break, and run up a shore.

The waves have real heights. They are computed on the level ground first, as :class:`Breakers`. Each pixel then shows the nearest
point of that surface, whose row is in ``shown_rows``. :mod:`soundini.kit.water` explains the shapes ``[R, w]`` and ``[r, w]``.
Waves are long, so all but the foam is computed in half of the ``w`` columns.
"""

from dataclasses import dataclass, replace
from functools import lru_cache

import cv2
import numpy as np

from soundini.base.pixels import blend, lerp, smoothstep
from soundini.base.resize import shrink
from soundini.kit import (
    Canvas,
    Color,
    Factor,
    Particles,
    Scene,
    Settings,
    Size,
    effect,
    recolor,
    water,
)
from soundini.kit.ground import FOCAL_LENGTH, Plane
from soundini.kit.particles import falling_alpha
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

WATER_COLOR = "#29b0f0"
DEEP_COLOR = (0.07, 0.25, 0.29)  # relative to the daylight, like the next two
CREST_COLOR = (0.2, 0.36, 0.29)  # colour of thin water that light shines through
BUBBLY_COLOR = (0.3, 0.42, 0.4)
PORTRAIT_GAIN = (0.7, 1.3, 1.75)  # RGB gain in a portrait, which has no sky to reflect
STEADY_HORIZON_AMOUNT = 0.25  # above this amount, the horizon no longer moves with the loudness
SHORE_SPEEDS = (0.7, 1.7)  # the shore's advance per unit of amount, at amounts 0 and 1
BEACH_SLOPE = 0.25
SHORE_WOBBLE = 0.4  # relative to the shore's distance
WAVE_SLANT = 0.2  # how much nearer a wave is per unit to the right
FACE_FRACTION = 0.26  # fraction of a wavelength that is the wave's steep face
WAVE_SECONDS = 3.4  # period of the waves
RIPPLE_SLOPE = 0.15
CHOP_SLOPE = 0.17  # slope of the medium waves, between ripples and breakers in size
SANDBANK_STEP = 8  # columns between the points at which the size of breakers is computed
PORTRAIT_DIP = 0.26  # how far the last crest dips below a person's face, in shorter frame sides
DROPS = (Particles("spray", 4, 1.5, 0.55, speed=0.6), Particles("drops", 15, 3, 1.1))

# Lengths in frame heights, as they appear in the frame's lowest row.
MAX_DEPTH = 0.13
EBB_LENGTH = 0.3  # a flood's height falls to 0 over this distance at the bottom of the frame
SHORE_WOBBLE_WIDTH = 0.4
WAVELENGTH = 1.45
WAVE_HEIGHT = 0.19
SANDBANK_TILE = (22.0, 24.0)  # depth and width of the noise that varies the breakers
SANDBANK_DRIFT = 0.25  # that noise's drift to the right per second
RIPPLE_TILE = 0.8
CHOP_TILE = 3.0
CHOP_HEIGHT = 0.011
FOAM_TILE = 0.6
SPRAY_HEIGHT = 0.05  # maximum height of whitewater above a crest
SWELL_LENGTH = 0.4  # wavelength of the undulation along the last crest of a portrait
SWELL_HEIGHT = 0.09
MIST_HEIGHT = 0.2  # height of the mist above that crest


class SeaSettings(Settings):
    size: Size = 1.0
    """Factor on the height of the waves."""
    color: Color = WATER_COLOR
    """Colour of the water."""
    foam: Factor = 1.0
    """Factor on the foam."""


@dataclass
class Breakers:
    """The large waves. :class:`~soundini.kit.water_shading.Surface` explains the other fields.

    Args:
        depth: of the water, relative to :data:`MAX_DEPTH`. Below 0, the ground is dry.
        translucency: how much light shines through a crest.
    """

    depth: np.ndarray
    translucency: np.ndarray
    slope_down: np.ndarray
    slope_right: np.ndarray
    foam: np.ndarray
    whitewater: np.ndarray


@effect(
    "sea",
    labels={"ko": "바다"},
    color="#22d3ee",
    velocity=(0.12, 0.0),
    flows_along=True,
    needs={"layout", "water", "ground"},
    edge="none",
    layer="cover",
    place=flag_portraits,
    settings=SeaSettings,
)
def sea(scene: Scene[SeaSettings], canvas: Canvas) -> None:
    """Let the sea come in from the horizon, with breakers, until it covers the ground."""
    steady = replace(scene, amount=min(1.0, scene.amount / STEADY_HORIZON_AMOUNT))
    basin = water.find_basin(steady, scene.sites > 0.5)
    if basin.is_portrait:  # draw the sea in front of people, which hides errors of their matte
        basin = replace(basin, waterline=0)
    count = scene.size[0] - basin.first
    if count < 4:
        return
    plane = Plane(scene, basin.near, scene.layers.step)
    width = plane.across.shape[1]
    tile = wave_tile(scene.seed, scene.moment.time)
    waves, lift = _roll_breakers(scene, basin, plane.every_second_column(), tile)
    if basin.is_portrait:
        lift += _add_last_crest(scene, basin, waves)

    rows = np.arange(len(lift), dtype=np.float32)[:, None]
    shown_rows = cv2.resize(water.find_shown_rows(rows - lift)[:count], (width, count))
    froth = froth_pattern(scene, shown_rows.shape)
    shown_rows = _raise_whitewater(scene, basin, shown_rows, waves.whitewater, froth[0])
    depth, foam, whitewater = water.sample_rows(
        shown_rows, waves.depth, waves.foam, waves.whitewater
    )
    alpha = water.covered(scene, basin, shown_rows, smoothstep(depth, 0, 0.06))
    opacity = alpha * min(1.0, 2 * scene.amount) if basin.has_water else alpha
    canvas.hide(opacity)

    image, light = canvas.picture[basin.first :], Daylight.of(scene)
    if basin.is_portrait:
        _draw_mist(scene, image, alpha, light)
    elif not basin.in_front:
        darken_wet_ground(scene, image, min(1, 3 * scene.amount) * smoothstep(depth, -0.4, 0))
    if wet := find_wet_rows(alpha):
        smooth = waves.translucency, waves.slope_down, waves.slope_right
        translucency, down, right = water.sample_rows(shown_rows[wet, ::2], *smooth)
        waves = Breakers(depth[wet], translucency, down, right, foam[wet], whitewater[wet])
        # Ripples follow the waves only in part, or they would be stretched on each steep face.
        plane = plane.displaced(wet, lerp(rows[wet], shown_rows[wet], 0.35))
        _add_ripples_and_foam(scene, waves, plane, tile, foam_at_figures(scene, alpha, width)[wet])
        body = _color_body(scene, basin, wet, waves, light)
        lace = _project(scene, foam_texture(scene.seed), plane, FOAM_TILE)
        slopes = waves.slope_down, waves.slope_right
        surface = Surface(wet, *slopes, body, waves.foam, lace, waves.whitewater, froth)
        water.pour(scene, image, shade_water(scene, basin, surface, alpha, light, 1), opacity, wet)


def _project(scene: Scene, tile: np.ndarray, plane: Plane, length: float) -> np.ndarray:
    """Repeat a tile over the plane, and let it drift with the sea. ``length`` is the tile's side in frame heights."""
    side = length * scene.size[0]
    return project_tile(tile, plane, (side, side), scene.moment.moved)


def _noise_along_width(scene: Scene, name: str, cell: float, period: float) -> np.ndarray:
    """Return one row of noise at the breakers' resolution. ``cell`` is the size of its features in frame heights."""
    columns = np.arange(0, scene.size[1], 2 * scene.layers.step, dtype=np.float32)[None]
    at = np.full_like(columns, scene.moment.camera[1]), columns
    return scene.noise(name, cell * scene.size[0], at, period=period)


def _still_depth(scene: Scene, basin: Basin) -> np.ndarray:
    """Return the depth without waves (negative on dry ground), in pixels at the lowest row's scale: ``R`` rows of any width."""
    height = scene.size[0]
    deepest = MAX_DEPTH * height
    if basin.has_water:
        return deepest * water.filmed_water(scene, basin)
    if basin.in_front:
        return np.where(basin.below_far_edge > 0, deepest, -3 * deepest).astype(np.float32)
    # The shore comes down from the horizon with the amount, and may lie below the frame.
    bottom = scene.box[0].stop
    start = min(max(scene.horizon, 0.4 * height), bottom - 0.2 * height)
    speed = float(lerp(*SHORE_SPEEDS, scene.amount**2))
    row = round(start + (bottom - start) * speed * scene.amount) - basin.first
    beyond = max(0, row - len(basin.near) + 1) * (basin.near[-1] - basin.near[-2])
    shore = 1 / (basin.near[min(max(0, row), len(basin.near) - 1)] + beyond)
    wobble = _noise_along_width(scene, "tongues", SHORE_WOBBLE_WIDTH, WAVE_SECONDS) - 0.5
    offshore = 1 / basin.near[:, None] - shore * (1 + SHORE_WOBBLE * wobble)
    depth = np.clip(BEACH_SLOPE * FOCAL_LENGTH * height * offshore, -deepest, deepest)
    return (depth - water.rim_height(scene, basin)[:, ::2]).astype(np.float32)


def _roll_breakers(
    scene: Scene[SeaSettings], basin: Basin, plane: Plane, tile: np.ndarray
) -> tuple[Breakers, np.ndarray]:
    """Let waves roll over a plane. They have a steep face towards the camera, and leave foam behind where they break.

    Returns:
        The waves, and by how many pixels they lift each point of the surface in the frame.
    """
    amount, height, near = scene.amount, scene.size[0], basin.near[:, None]
    deepest, size = MAX_DEPTH * height, scene.settings.size * height
    still = shrink(_still_depth(scene, basin), plane.across.shape[::-1])
    banks = cv2.resize(_sandbanks(scene, basin), still.shape[::-1])
    chop, slope_down, slope_right = _project(scene, tile, plane, CHOP_TILE)

    # The phase is the distance behind the last crest, in wavelengths.
    phase = 0.13 * banks + 0.012 * chop
    phase += plane.across * np.float32(WAVE_SLANT / (WAVELENGTH * height))
    phase += plane.away[:, None] / np.float32(WAVELENGTH * height)
    phase += np.float32(scene.moment.time / WAVE_SECONDS % 1)
    phase -= np.floor(phase)
    up_face = np.clip((phase - (1 - FACE_FRACTION)) * (1 / FACE_FRACTION), 0, 1)
    # Waves fade out where they are finer than a pixel, and where the water is shallow.
    resolved = smoothstep(near, 0.05, 0.15)
    strength = smoothstep(still, -0.1 * deepest, 0.7 * deepest) * (amount**0.7 * resolved)
    face = up_face * up_face * resolved
    amplitude = (0.25 + 0.75 * smoothstep(banks + 0.25 * chop, -2.0, 2.0)) * strength
    profile = np.maximum(face, smoothstep(phase, 0.6, -0.1)) - 0.2
    depth = amplitude * profile * (WAVE_HEIGHT * size)
    depth += still + strength * chop * (CHOP_HEIGHT * size)
    # Waves run up the shore and back.
    depth += 0.08 * amount * deepest * (1 + np.sin(2 * np.pi * phase) + 1.5 * banks)

    # The harder a wave breaks, the farther whitewater tumbles down its face.
    breaking = smoothstep(banks + 0.3 * chop + near, 0.6 - 2.1 * amount, 2.0 - 2.1 * amount)
    breaking *= resolved
    whitewater = smoothstep(up_face + breaking * (0.55 + 0.07 * chop), 0.88, 1.35)
    whitewater += breaking * smoothstep(phase, 0.06, 0)
    foam = breaking * smoothstep(phase, 1.1, -0.2) * (0.85 + 0.1 * chop)
    foam += 0.3 * amount * np.maximum(chop - 1.3, 0) - 0.12 * (1 - breaking)

    face_slope = 0.04 + amplitude * up_face * (0.965 - 0.55 * up_face)
    slopes = cv2.scaleAdd(slope_down, CHOP_SLOPE, face_slope), CHOP_SLOPE * slope_right
    if basin.has_water or basin.in_front:
        lift = depth - still
    else:  # a flood has no water below the frame that could rise into it
        above_bottom = np.arange(len(depth), dtype=np.float32)[::-1, None]
        lift = np.maximum(depth, 0) * np.minimum(above_bottom / (EBB_LENGTH * height), 1)
    return Breakers(depth / deepest, amplitude * face, *slopes, foam, whitewater), lift * near


def _sandbanks(scene: Scene, basin: Basin) -> np.ndarray:
    """Return low-resolution noise around 0 that varies the breakers' height and how early they break."""
    height = scene.size[0]
    plane = Plane(scene, basin.near, SANDBANK_STEP * scene.layers.step)
    lengths = SANDBANK_TILE[0] * height, SANDBANK_TILE[1] * height
    drift = SANDBANK_DRIFT * height * scene.moment.time, 0.0
    return project_tile(_sandbank_tile(scene.seed), plane, lengths, drift)


@lru_cache(maxsize=8)
def _sandbank_tile(seed: int) -> np.ndarray:
    """Return frozen waves. If this tile changed as fast as waves do, breakers would pop up and vanish."""
    return wave_tile(seed, 0)[0].T.copy()


def _add_last_crest(scene: Scene, basin: Basin, waves: Breakers) -> np.ndarray:
    """Add a farthest, breaking crest to a portrait's waves in place. It hides the horizon and dips below the person's face.

    Returns:
        The additional lift of the surface, in pixels.
    """
    height, width = scene.size
    heave = 2 * _noise_along_width(scene, "swell", SWELL_LENGTH, WAVE_SECONDS / 2) - 1
    below = basin.below_far_edge / height
    wave_face = smoothstep(below, 0.3, 0)
    waves.translucency += 0.8 * wave_face * wave_face
    waves.slope_down *= 1 + 0.6 * wave_face
    # The nearer breakers get less foam, or they would form one white band with the crest.
    waves.foam = 0.6 * waves.foam + 0.27 * scene.amount
    waves.whitewater *= 0.55 * (1 - wave_face)
    waves.whitewater += scene.amount * smoothstep(below - 0.09 * heave, 0.05, -0.03)
    columns = np.arange(0, width, 2 * scene.layers.step, dtype=np.float32)
    middle = np.exp(-np.square((columns - width / 2) / (0.5 * height)))
    lift = SWELL_HEIGHT * height * scene.amount * heave * (1 - 0.6 * middle)
    lift -= PORTRAIT_DIP * min(scene.size) * middle
    return lift * np.clip(1 - below / 0.6, 0, 1)


def _raise_whitewater(
    scene: Scene, basin: Basin, shown_rows: np.ndarray, whitewater: np.ndarray, froth: np.ndarray
) -> np.ndarray:
    """Return new ``shown_rows``, in which whitewater rises raggedly above the crests."""
    rows = np.arange(len(shown_rows), dtype=np.float32)[:, None]
    columns = np.broadcast_to(np.arange(shown_rows.shape[1], dtype=np.float32), shown_rows.shape)
    highest = SPRAY_HEIGHT * scene.size[0] * scene.settings.size * scene.amount
    rows = rows + highest * basin.near[: len(rows), None] * cv2.blur(froth, (3, 3)).clip(0, 1) ** 2
    below = cv2.remap(shown_rows, columns, rows, cv2.INTER_NEAREST, borderMode=cv2.BORDER_REPLICATE)
    return np.where(water.sample_rows(below, whitewater)[0] > 0.55, below, shown_rows)


def _draw_mist(scene: Scene, image: np.ndarray, alpha: np.ndarray, light: Daylight) -> None:
    """Draw mist and drops above the water, in place. The image and the water's alpha hold the lowest rows of the frame."""
    count = len(alpha)
    mist = cv2.blur(alpha, (9, round(MIST_HEIGHT * scene.size[0]) + 1), anchor=(4, 0))
    mist *= smoothstep(np.arange(count, dtype=np.float32)[:, None], 0, 0.15 * count)
    plumes = scene.noise("plumes", (150 * scene.unit, 60 * scene.unit), period=0.6)
    mist *= scene.enlarged(scene.amount * (0.35 + 0.8 * plumes))[-count:]
    drops = falling_alpha(scene, DROPS, 1, wind=0.3, fall=-0.35, sheets=False)[-count:]
    spray = 0.8 * mist**4 + smoothstep(drops + mist, 0.95, 1.4) * smoothstep(mist, 0, 0.4)
    image[:] = blend(image, np.sqrt(light.white), np.minimum(scene.settings.foam * spray, 0.9))


def _add_ripples_and_foam(
    scene: Scene, waves: Breakers, plane: Plane, tile: np.ndarray, at_figures: np.ndarray
) -> None:
    """Add ripples to the visible waves in place, and foam below whitewater, along the shore and around figures."""
    ripples = _project(scene, RIPPLE_SLOPE * tile[1:], plane.every_second_column(), RIPPLE_TILE)
    waves.slope_down += ripples[0]
    waves.slope_right += ripples[1]
    waves.foam = np.maximum(waves.foam, 1.1 * waves.whitewater) + 0.1 * waves.whitewater
    waves.foam += 0.5 * smoothstep(waves.depth, 0.3, 0.03) + 0.6 * at_figures
    waves.foam *= scene.settings.foam


def _color_body(
    scene: Scene[SeaSettings], basin: Basin, rows: slice, waves: Breakers, light: Daylight
) -> np.ndarray:
    """Return the water's colour without its reflection. Water in the footage shows through, and its spray adds to the foam."""
    settings, size = scene.settings, waves.slope_down.shape[::-1]
    deep_color, crest_color, bubbly_color = (
        light.white * recolor(color, WATER_COLOR, settings.color, glows=False) ** 2
        for color in (DEEP_COLOR, CREST_COLOR, BUBBLY_COLOR)
    )
    deep, filmed = np.clip(1.2 - 1.7 * waves.slope_down, 0.25, 2), None
    if basin.has_water:
        filmed = filmed_water_color(scene, basin, size[0])[rows]
        spray = smoothstep(filmed[..., 0], 0.25, 0.65)
        waves.foam += settings.foam * cv2.resize(spray, waves.foam.shape[::-1])
        share = 0.7 if settings.color == WATER_COLOR else 0.25
        deep, filmed = (1 - share) * deep, share * np.minimum(filmed, 0.3)
    bubbles = smoothstep(shrink(waves.foam, size), 0.05, 1.1)
    body = mix_colors(
        (deep, deep_color), (waves.translucency, crest_color), (bubbles, bubbly_color)
    )
    if filmed is not None:
        body += filmed
    murk = 1 - cv2.exp(-6 * np.maximum(shrink(waves.depth, size), 0))
    if basin.is_portrait:
        body *= PORTRAIT_GAIN
        murk *= 1 - 0.5 * np.minimum(waves.translucency, 1)
    slopes = waves.slope_down, 0.5 * waves.slope_right  # in these fields, a column is twice as wide
    show_ground(scene, basin.first + rows.start, slopes, body, murk)
    return body
