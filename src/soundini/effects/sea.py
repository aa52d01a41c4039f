"""The sea: waves roll in from the horizon, hide what is behind them, break, and run up a shore.

Its surface has real heights. Fields are computed on a plane first, and then each pixel shows the nearest point of the surface.
As in :mod:`soundini.kit.water`, ``[H, w]`` is a field with every :attr:`soundini.scene.layers.Layers.step`-th column.
"""

from dataclasses import replace
from functools import lru_cache

import cv2
import numpy as np

from soundini.base.resize import shrink
from soundini.kit import (
    Canvas,
    Color,
    Factor,
    Particles,
    Scene,
    Settings,
    Size,
    blend,
    effect,
    lerp,
    recolor,
    smoothstep,
    water,
)
from soundini.kit.ground import FOCAL_LENGTH, Plane
from soundini.kit.particles import falling
from soundini.kit.subject import portrait_sites
from soundini.kit.water import BROAD_STEP, Basin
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

WATER = "#29b0f0"  # its natural colour
DEEP = (0.07, 0.25, 0.29)  # deep water, relative to daylight
CLEAR = (0.2, 0.36, 0.29)  # thin water that light shines through, such as crests
MILKY = (0.3, 0.42, 0.4)  # water that is full of bubbles
TROPICAL = (0.7, 1.3, 1.75)  # factor on these in a portrait, where it has no sky to mirror
COMES_IN = 0.25  # amount from which its horizon no longer moves with the loudness
SHORE = (0.7, 1.7)  # its way from the horizon to the picture's foot, per amount near 0 and at 1
BEACH = 0.25  # slope of the ground
TONGUES = (0.4, 0.4)  # width in picture heights and relative reach of the water's tongues
SLANT = 0.2  # how much nearer a wave is for each step to the right
FACE = 0.26  # fraction of a wave's length that is its face
PERIOD = 3.4  # seconds from one wave to the next

# Lengths are picture heights, as seen at its foot. Pairs are away from the camera and to the right.
FLOOD = 0.13  # the greatest depth
EBB = 0.3  # distance from the foot over which it falls to the ground
WAVELENGTH = 1.45
WAVE_HEIGHT = 0.19
UNEVEN = (22.0, 24.0)  # length of the pattern by which waves differ
DRIFT = 0.25  # of that pattern to the right, in a second
RIPPLES = (0.8, 0.15)  # length and slope of the finest waves
WIND_SEA = (3.0, 0.17)  # and of larger ones
CHOP_HEIGHT = 0.011  # of those
SPRAY = 0.05  # how far white water is thrown up
FOAM = 0.6  # of the pattern of foam
SWELL = (0.4, 0.09)  # length and height of the heaves in the last crest of a portrait
TROUGH = 0.26  # how far that crest sinks in the middle, in the picture's shorter side
MIST = 0.2  # how high its spray rises
DROPS = (Particles("spray", 4, 1.5, 0.55, speed=0.6), Particles("drops", 15, 3, 1.1))


class SeaSettings(Settings):
    size: Size = 1.0
    """Factor on the height of the waves."""
    color: Color = WATER
    """Colour of the water."""
    foam: Factor = 1.0
    """Factor on the foam."""


@effect(
    "sea",
    labels={"ko": "바다"},
    color="#22d3ee",
    velocity=(0.12, 0.0),
    flows_along=True,
    needs={"layout", "water", "ground"},
    edge="none",
    layer="cover",
    place=portrait_sites,
    settings=SeaSettings,
)
def sea(scene: Scene[SeaSettings], canvas: Canvas) -> None:
    """Let the sea come in from the horizon, with breakers, until it covers the ground."""
    coming = replace(scene, amount=min(1.0, scene.amount / COMES_IN))
    basin = water.find_basin(coming, EYE_LEVEL, scene.sites)
    if basin.is_portrait:  # it passes in front of people, so that no fault of their matte shows
        basin = replace(basin, level=0)
    if scene.size[0] - basin.first < 4:
        return
    height = scene.size[0]
    count = height - basin.first
    still = bay(scene, basin, FLOOD, float(lerp(*SHORE, scene.amount**2)), TONGUES[1])
    # Breakers are long, so half of the columns do for them.
    width = len(range(0, scene.size[1], scene.layers.step))
    still = shrink(still, (-(-width // 2), len(still)))
    tile = waves(scene.seed, scene.moment.time)
    fine = Plane(scene, basin.near, scene.layers.step)
    plane = fine.every_second_column()
    depth, fields = _roll(scene, basin, still, plane, tile)
    rows = np.arange(len(depth), dtype=np.float32)[:, None]
    if basin.has_water or basin.in_front:
        lift = depth - still
    else:  # nothing rises from below the picture
        lift = np.maximum(depth, 0) * np.minimum((count - 1 - rows) / (EBB * height), 1)
    lift *= basin.near[:, None]
    if basin.is_portrait:
        lift += _last_crest(scene, basin, fields)
    seen = cv2.resize(water.nearest_points(rows - lift)[:count], (width, count))
    boiling = froth(scene, seen.shape)
    seen = _with_spray(scene, basin, seen, fields[-1], boiling[0])
    thin, down, right, white, tumbling = fields
    depth, white, tumbling = water.as_seen(seen, depth / (FLOOD * height), white, tumbling)
    cover = water.covered(scene, basin, seen, smoothstep(depth, 0, 0.06))

    picture = canvas.picture[basin.first :]
    shown = cover * min(1.0, 2 * scene.amount) if basin.has_water else cover
    if not basin.in_front:
        wet_bank(scene, picture, min(1, 3 * scene.amount) * smoothstep(depth, -0.4, 0))
    if basin.is_portrait:
        _throw_spray(scene, picture, cover)
    if wet := wet_rows(cover):
        light = Daylight.of(scene)
        # Ripples that lay on a wave's face as on the plane would be drawn out.
        seen = seen[wet]
        fields = [
            depth[wet],
            *water.as_seen(seen[:, ::2], thin, down, right),
            white[wet],
            tumbling[wet],
        ]
        fine = fine.seen_at(wet, lerp(rows[wet], seen, 0.35))
        planes = fine.every_second_column(), fine
        surface = _surface(scene, basin, planes, tile, light, fields, boiling, cover, wet)
        water.pour(scene, picture, shaded(scene, basin, surface, cover, light, 1), shown, wet)
    canvas.hide(shown)


def _last_crest(scene: Scene, basin: Basin, fields: list[np.ndarray]) -> np.ndarray:
    """End the water with a breaking crest, which hides the horizon and sinks below a face.

    It is added to the fields of :func:`_roll` in place. Return how far it lifts the water, pixels, ``[R, w]``.
    """
    height, width = scene.size
    thin, down, _, white, tumbling = fields
    across = np.arange(0, width, 2 * scene.layers.step, dtype=np.float32)[None]
    at = np.full_like(across, scene.moment.camera[1]), across
    heave = 2 * scene.noise("swell", SWELL[0] * height, at, period=PERIOD / 2) - 1
    below = basin.below_end / height
    face = smoothstep(below, 0.3, 0)
    thin += 0.8 * face * face
    down *= 1 + 0.6 * face
    # The breakers before it would be one white band with it.
    white *= 0.6
    white += 0.27 * scene.amount
    tumbling *= 0.55 * (1 - face)
    tumbling += scene.amount * smoothstep(below - 0.09 * heave, 0.05, -0.03)
    middle = np.exp(-np.square((across - width / 2) / (0.5 * height)))
    lift = SWELL[1] * height * scene.amount * heave * (1 - 0.6 * middle)
    lift -= TROUGH * min(scene.size) * middle
    return lift * np.clip(1 - below / 0.6, 0, 1)


def _throw_spray(scene: Scene[SeaSettings], picture: np.ndarray, cover: np.ndarray) -> None:
    """Draw mist and drops above the water, in place. ``picture`` and the water's alpha, ``cover``, are a frame's lowest rows."""
    count = len(cover)
    near = cv2.blur(cover, (9, round(MIST * scene.size[0]) + 1), anchor=(4, 0))
    near *= smoothstep(np.arange(count, dtype=np.float32)[:, None], 0, 0.15 * count)
    plumes = scene.noise("plumes", (150 * scene.unit, 60 * scene.unit), period=0.6)
    near *= scene.enlarged(scene.amount * (0.35 + 0.8 * plumes))[-count:]
    drops = falling(scene, DROPS, 1, 0.3, -0.35, sheets=False)[-count:]
    alpha = 0.8 * near**4 + smoothstep(drops + near, 0.95, 1.4) * smoothstep(near, 0, 0.4)
    alpha = np.minimum(scene.settings.foam * alpha, 0.9)
    picture[:] = blend(picture, np.sqrt(Daylight.of(scene).white), alpha)


def bay(scene: Scene, basin: Basin, flood: float, reach: float, tongues: float = 0.0) -> np.ndarray:
    """Return how deep still water is over the ground, pixels of the lowest row, ``[R, w]``. Below 0, the ground is dry.

    See :data:`FLOOD`, :data:`SHORE` and :data:`TONGUES` for the arguments.
    """
    height, width = scene.size
    flood *= height
    if basin.has_water:
        return flood * water.own_water(scene, basin)
    across = np.arange(0, width, 2 * scene.layers.step, dtype=np.float32)[None]
    if basin.in_front:
        depth = np.where(basin.below_end > 0, flood, -3 * flood)
        return np.repeat(depth.astype(np.float32), across.size, 1)
    rows = scene.box[0]
    horizon = scene.layout.horizon * height + scene.moment.camera[1]
    begin = min(max(horizon, 0.4 * height), rows.stop - 0.2 * height)
    line = round(begin + (rows.stop - begin) * reach * scene.amount) - basin.first
    beyond = max(0, line - len(basin.near) + 1) * (basin.near[-1] - basin.near[-2])
    shore = 1 / (basin.near[min(max(0, line), len(basin.near) - 1)] + beyond)
    at = np.full_like(across, scene.moment.camera[1]), across
    wobble = scene.noise("tongues", TONGUES[0] * height, at, period=PERIOD) - 0.5
    shore = shore * (1 + tongues * wobble)
    beach = BEACH * FOCAL_LENGTH * height * (1 / basin.near[: height - basin.first, None] - shore)
    depth = np.clip(beach, -flood, flood)
    depth -= np.atleast_2d(water.rim_height(scene, basin))[:, ::2]
    return water.with_rows_below(depth, basin)


def _roll(
    scene: Scene, basin: Basin, still: np.ndarray, plane: Plane, tile: np.ndarray
) -> tuple[np.ndarray, list[np.ndarray]]:
    """Let waves roll over a plane. They have a steep face towards the camera, and leave foam behind where they break.

    Args:
        still: depth of still water, pixels of the lowest row.

    Returns:
        The depth of the water in pixels of the lowest row, and five more fields ``[R, w]``: how much light shines through
        it, its slopes down and right, the foam that lies on it, and the white water that tumbles down a face.
    """
    amount = scene.amount
    height = scene.size[0]
    flood = FLOOD * height
    near = basin.near[:, None]
    coarse = Plane(scene, basin.near, BROAD_STEP * scene.layers.step)
    deep, wide = UNEVEN
    drift = DRIFT * height * scene.moment.time, 0.0
    broad = project_tile(_sandbanks(scene.seed), coarse, (deep * height, wide * height), drift)
    length = WIND_SEA[0] * height
    chop, down, right = project_tile(tile, plane, (length, length), scene.moment.moved)
    broad = cv2.resize(broad, still.shape[::-1])

    behind = 0.13 * broad + 0.012 * chop
    behind += plane.across * np.float32(SLANT / (WAVELENGTH * height))
    behind += plane.away[:, None] / np.float32(WAVELENGTH * height)
    behind += np.float32(scene.moment.time / PERIOD % 1)
    behind -= np.floor(behind)
    # Far waves are finer than a pixel.
    resolved = smoothstep(near, 0.05, 0.15)
    rising = np.clip((behind - (1 - FACE)) * (1 / FACE), 0, 1)
    face = rising * rising * resolved
    high = 0.25 + 0.75 * smoothstep(broad + 0.25 * chop, -2.0, 2.0)
    deepens = smoothstep(still, -0.1 * flood, 0.7 * flood) * (amount**0.7 * resolved)
    high *= deepens
    size = scene.settings.size * height
    depth = high * (np.maximum(face, smoothstep(behind, 0.6, -0.1)) - 0.2) * (WAVE_HEIGHT * size)
    depth += still + deepens * chop * (CHOP_HEIGHT * size)
    # Waves run up the shore and back.
    depth += 0.08 * amount * flood * (1 + np.sin(2 * np.pi * behind) + 1.5 * broad)

    breaks = smoothstep(broad + 0.3 * chop + near, 0.6 - 2.1 * amount, 2.0 - 2.1 * amount)
    white, tumbling = _white_water(resolved * breaks, behind, rising, chop, amount)
    steep = 0.04 + high * rising * (0.965 - 0.55 * rising)
    down = cv2.scaleAdd(down, WIND_SEA[1], steep)
    return depth, [high * face, down, WIND_SEA[1] * right, white, tumbling]


@lru_cache(maxsize=8)
def _sandbanks(seed: int) -> np.ndarray:
    """Return the tile by which waves differ. If it changed as fast as they do, breakers would pop up and vanish."""
    return waves(seed, 0)[0].T.copy()


def _white_water(
    breaks: np.ndarray, behind: np.ndarray, rising: np.ndarray, chop: np.ndarray, amount: float
) -> tuple[np.ndarray, np.ndarray]:
    """Return the foam that waves leave behind, and what tumbles down their faces: farther, the harder they break.

    Args:
        behind: distance behind a crest, in wavelengths.
        rising: 0 at the foot of a face, and 1 at its crest.
    """
    tumbling = smoothstep(rising + breaks * (0.55 + 0.07 * chop), 0.88, 1.35)
    tumbling += breaks * smoothstep(behind, 0.06, 0)
    white = breaks * smoothstep(behind, 1.1, -0.2) * (0.85 + 0.1 * chop)
    white += 0.3 * amount * np.maximum(chop - 1.3, 0) - 0.12 * (1 - breaks)
    return white, tumbling


def _with_spray(
    scene: Scene, basin: Basin, seen: np.ndarray, tumbling: np.ndarray, boiling: np.ndarray
) -> np.ndarray:
    """Let white water rise raggedly above the crests, and return which row each pixel shows then. Fields are ``[r, w]``."""
    rows = np.arange(len(seen), dtype=np.float32)[:, None]
    thrown = (
        SPRAY * scene.size[0] * scene.settings.size * scene.amount * basin.near[: len(seen), None]
    )
    rows = rows + thrown * cv2.blur(boiling, (3, 3)).clip(0, 1) ** 2
    columns = np.broadcast_to(np.arange(seen.shape[1], dtype=np.float32), seen.shape)
    below = cv2.remap(seen, columns, rows, cv2.INTER_NEAREST, borderMode=cv2.BORDER_REPLICATE)
    return np.where(water.as_seen(below, tumbling)[0] > 0.55, below, seen)


def _surface(
    scene: Scene,
    basin: Basin,
    planes: tuple[Plane, Plane],
    tile: np.ndarray,
    light: Daylight,
    fields: list[np.ndarray],
    boiling: list[np.ndarray],
    cover: np.ndarray,
    rows: slice,
) -> Surface:
    """Add small waves, colours and the pattern of foam to the breakers.

    Args:
        fields: those of :func:`_roll` as each pixel shows them. The depth is relative to that of the flood.
        boiling: see :func:`soundini.kit.water_light.froth`.
        cover: how much of each pixel is water.
    """
    height = scene.size[0]
    settings = scene.settings
    depth, thin, down, right, white, tumbling = fields

    def spread(tile: np.ndarray, length: float, plane: Plane) -> np.ndarray:
        return project_tile(tile, plane, (length * height, length * height), scene.moment.moved)

    def shining(color: tuple[float, float, float]) -> np.ndarray:
        return light.white * recolor(color, WATER, settings.color, glows=False) ** 2

    ripples_down, ripples_right = spread(RIPPLES[1] * tile[1:], RIPPLES[0], planes[0])
    down += ripples_down
    right += ripples_right
    white = np.maximum(white, 1.1 * tumbling) + 0.1 * tumbling
    white += 0.5 * smoothstep(depth, 0.3, 0.03) + 0.6 * wash(scene, cover, boiling[0].shape)[rows]
    white *= settings.foam

    deep, own = np.clip(1.2 - 1.7 * down, 0.25, 2), None
    if basin.has_water:
        own = own_light(scene, basin.first, down.shape[1])[rows]
        white += settings.foam * cv2.resize(
            smoothstep(own[..., 0], 0.25, 0.65), white.shape[::-1]
        )  # its own spray stays white
        share = 0.7 if settings.color == WATER else 0.25
        deep, own = (1 - share) * deep, share * np.minimum(own, 0.3)
    body = mix_colors(
        (deep, shining(DEEP)),
        (thin, shining(CLEAR)),
        (smoothstep(shrink(white, down.shape[::-1]), 0.05, 1.1), shining(MILKY)),
    )
    if own is not None:
        body += own
    murk = 1 - cv2.exp(-6 * np.maximum(shrink(depth, down.shape[::-1]), 0))
    if basin.is_portrait:
        body *= TROPICAL
        murk *= 1 - 0.5 * np.minimum(thin, 1)
    body = through_water(scene, basin.first + rows.start, (down, 0.5 * right), body, murk)
    return Surface(
        rows,
        down,
        right,
        body,
        white,
        spread(foam_texture(scene.seed), FOAM, planes[1]),
        tumbling,
        [each[rows] for each in boiling],
    )
