"""The sea: waves roll in from the horizon, hide what is behind them, break, and run up a shore.

Its surface has real heights. Fields are computed on a plane first, and then each pixel shows the nearest point of the surface.
As in :mod:`soundini.kit.water`, ``[H, w]`` is a field with every :attr:`soundini.scene.layers.Layers.step`-th column.
"""

from __future__ import annotations

from dataclasses import replace

import cv2
import numpy as np

from soundini.base.pixels import tint
from soundini.base.resize import shrink
from soundini.config.recipe import DriftConfig
from soundini.kit import (
    Canvas,
    Color,
    Factor,
    Scene,
    Settings,
    Size,
    blur,
    effect,
    lerp,
    recolor,
    smoothstep,
    water,
)
from soundini.kit.ground import FOCAL_LENGTH, Plane
from soundini.kit.layout import Shot
from soundini.kit.light import SMALL_SKY
from soundini.kit.mirror import without_figures
from soundini.kit.subject import portrait_share
from soundini.kit.water import BROAD_STEP, Basin
from soundini.kit.water_light import (
    EYE_LEVEL,
    Daylight,
    Surface,
    froth,
    own_light,
    shaded,
    through_water,
    wash,
    wet_bank,
)
from soundini.kit.waves import foam_texture, project_tile, waves
from soundini.scene.layers import unknown

WATER = "#29b0f0"  # its natural colour
DEEP = (0.07, 0.25, 0.29)  # deep water, relative to daylight
CLEAR = (0.2, 0.36, 0.29)  # thin water that light shines through, such as crests
MILKY = (0.3, 0.42, 0.4)  # water that is full of bubbles
BEHIND = 0.64  # fraction of a portrait that it fills behind people
SKY = ((0.36, 0.56, 0.8), (0.8, 0.88, 0.94))  # behind a portrait: high up, and at the horizon
DEFOCUS = 2.0  # units between the points of that backdrop, which is out of focus
OPENS = (0.02, 0.25)  # amounts between which that backdrop appears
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
RIPPLES = (0.8, 0.15)  # length and slope of the finest waves
WIND_SEA = (3.0, 0.17)  # and of larger ones
CHOP_HEIGHT = 0.011  # of those
SPRAY = 0.05  # how far white water is thrown up
FOAM = 0.6  # of the pattern of foam


class SeaSettings(Settings):
    """Settings of the sea."""

    size: Size = 1.0
    """Factor on the height of the waves."""
    color: Color = WATER
    """Colour of the water."""
    foam: Factor = 1.0
    """Factor on the foam."""


def _place(shot: Shot) -> list[float]:
    return [portrait_share(shot)] * len(shot)


@effect(
    "sea",
    words=("ocean", "wave", "waves", "surf", "beach", "seaside"),
    labels={"ko": "바다"},
    color="#22d3ee",
    velocity=DriftConfig().sea,
    flows_along=True,
    needs={"layout", "water", "ground"},
    edge="none",
    layer="cover",
    place=_place,
    settings=SeaSettings,
)
def sea(scene: Scene[SeaSettings], canvas: Canvas) -> None:
    """Let the sea come in from the horizon, with breakers, until it covers the ground."""
    portrait = 0 if scene.has_region else scene.sites
    front = float(lerp(water.IN_FRONT, BEHIND, portrait))
    # Once it has come in, its horizon does not move with the loudness.
    basin = water.find_basin(
        replace(scene, amount=min(1.0, scene.amount / OPENS[1])), EYE_LEVEL, front
    )
    if basin.in_front and portrait > 0.5:
        _behind_portrait(scene, canvas, front)
    elif scene.size[0] - basin.first >= 4:
        look, cover, depth = _surf(scene, basin)
        if basin.own:
            cover *= min(1.0, 2 * scene.amount)
        picture = canvas.picture[basin.first :]
        if not basin.in_front:
            damp = min(1, 3 * scene.amount) * smoothstep(depth, -0.4, 0)
            wet_bank(picture, damp * scene.ground[basin.first :, :: scene.layers.step])
        water.pour(scene, picture, look, cover)


def _behind_portrait(scene: Scene, canvas: Canvas, fraction: float) -> None:
    """Make the sea a backdrop. Its horizon stays, and no wave comes before people, whose chin may be at the picture's foot."""
    has_sky = scene.layout.sky >= SMALL_SKY
    size = scene.grid_size(DEFOCUS)
    small = (
        without_figures(scene, scene.shrunk(size))
        if has_sky
        else cv2.resize(_open_sky(scene, 1 - fraction), size)
    )
    alpha = np.full(small.shape[:2], not has_sky, np.float32)
    moved, camera = (
        tuple(each * size[1] / scene.size[0] for each in pair)
        for pair in (scene.moment.moved, scene.moment.camera)
    )
    empty = replace(
        scene,
        picture=small,
        layers=unknown(small),
        matte=np.ones_like(alpha),
        shot_layout=scene.layout,
        moment=replace(scene.moment, moved=moved, camera=camera),
    )
    basin = water.find_basin(replace(empty, amount=1), EYE_LEVEL, fraction)
    look, cover, _ = _surf(empty, basin)
    water.pour(empty, small[basin.first :], look, cover)
    alpha[basin.first :] = np.maximum(alpha[basin.first :], cover)
    alpha = scene.enlarged(alpha * smoothstep(scene.amount, *OPENS)) * scene.layers.background
    water.pour(scene, canvas.picture, blur(small, 0.5), alpha)


def _surf(scene: Scene, basin: Basin) -> tuple[np.ndarray, np.ndarray, np.ndarray]:
    """Render the water, and return its colours, its alpha, and its depth as a fraction of :data:`FLOOD`."""
    height = scene.size[0]
    count = height - basin.first
    still = bay(scene, basin, FLOOD, float(lerp(*SHORE, scene.amount**2)), TONGUES[1])
    tile = waves(scene.seed, scene.moment.time)
    plane = Plane(scene, basin.near, scene.layers.step)
    depth, fields = _roll(scene, basin, still, plane, tile)
    rows = np.arange(len(depth), dtype=np.float32)[:, None]
    if basin.own or basin.in_front:
        lift = depth - still
    else:  # nothing rises from below the picture
        lift = np.maximum(depth, 0) * np.minimum((count - 1 - rows) / (EBB * height), 1)
    seen = water.nearest_points(rows - lift * basin.near[:, None])[:count]
    fields = [depth / (FLOOD * height), *fields]
    boiling = froth(scene, seen.shape)
    seen = _with_spray(scene, basin, seen, fields[-1], boiling[..., 0])
    fields = water.all_as_seen(fields, seen)

    depth = fields[0]
    cover = water.covered(scene, basin, seen, smoothstep(depth, 0, 0.06))
    light = Daylight.of(scene)
    # Ripples that lay on a wave's face as on the plane would be drawn out.
    plane = plane.seen_at(lerp(rows[:count], seen, 0.35))
    surface = _surface(scene, basin, plane, tile, light, fields, boiling, cover)
    return shaded(scene, basin, surface, cover, light, roughness=1), cover, depth


def _open_sky(scene: Scene, horizon: float) -> np.ndarray:
    """Return a small sky that ends at a row, in picture heights. A sea that ends at a blurred wall looks pasted on."""
    rows, columns = scene.grid(4)
    above = np.maximum(horizon - rows / scene.size[0], 0)
    at = rows, columns - 6 * scene.unit * scene.moment.time
    clouds = scene.noise("clouds", (45 * scene.unit, 210 * scene.unit), at, period=20)
    pale = lerp(np.exp(-above / 0.18), 1.15, 0.8 * smoothstep(clouds, 0.45, 0.95))
    zenith, haze = np.multiply(SKY, min(1.0, 0.1 + scene.brightness))
    return tint(1 - pale, zenith) + tint(pale, haze)


def bay(scene: Scene, basin: Basin, flood: float, reach: float, tongues: float = 0.0) -> np.ndarray:
    """Return how deep still water is over the ground, pixels of the lowest row, ``[R, w]``. Below 0, the ground is dry.

    See :data:`FLOOD`, :data:`SHORE` and :data:`TONGUES` for the arguments.
    """
    height, width = scene.size
    flood *= height
    if basin.own:
        return flood * water.own_water(scene, basin)
    across = np.arange(0, width, scene.layers.step, dtype=np.float32)[None]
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
    depth -= water.rim_height(scene, basin)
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
    coarse = Plane(scene, basin.near, BROAD_STEP * plane.step)
    deep, wide = UNEVEN
    broad = project_tile(tile[0].T.copy(), coarse, (deep * height, wide * height))
    length = WIND_SEA[0] * height
    chop, down, right = project_tile(tile, plane, (length, length), scene.moment.moved)
    # Breakers are long, so half of the columns do for them.
    halved = -(-still.shape[1] // 2), len(still)
    broad, chop, still, across = (
        shrink(each, halved) for each in (broad, chop, still, plane.across)
    )

    behind = 0.13 * broad + 0.012 * chop
    behind += across * np.float32(SLANT / (WAVELENGTH * height))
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
    depth, thin, steep, white, tumbling = (
        cv2.resize(each, down.shape[::-1]) for each in (depth, high * face, steep, white, tumbling)
    )
    return depth, [thin, WIND_SEA[1] * down + steep, WIND_SEA[1] * right, white, tumbling]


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
    return np.where(water.as_seen(tumbling, below) > 0.55, below, seen)


def _surface(
    scene: Scene,
    basin: Basin,
    plane: Plane,
    tile: np.ndarray,
    light: Daylight,
    fields: list[np.ndarray],
    boiling: np.ndarray,
    cover: np.ndarray,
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

    def spread(tile: np.ndarray, length: float) -> np.ndarray:
        return project_tile(tile, plane, (length * height, length * height), scene.moment.moved)

    def shining(color: tuple[float, float, float]) -> np.ndarray:
        return light.white * recolor(color, WATER, settings.color, glows=False) ** 2

    ripples_down, ripples_right = spread(RIPPLES[1] * tile[1:], RIPPLES[0])
    down += ripples_down
    right += ripples_right
    white = np.maximum(white, 1.1 * tumbling) + 0.1 * tumbling
    white += 0.5 * smoothstep(depth, 0.3, 0.03) + 0.6 * wash(scene, cover, white.shape)
    white *= settings.foam

    body = tint(np.clip(1.2 - 1.7 * down, 0.25, 2), shining(DEEP))
    if basin.own:
        own = own_light(scene, basin.first, white.shape[1])
        white += settings.foam * smoothstep(own[..., 0], 0.25, 0.65)  # its own spray stays white
        body += (0.7 if settings.color == WATER else 0.25) * (np.minimum(own, 0.3) - body)
    body += tint(thin, shining(CLEAR)) + tint(smoothstep(white, 0.05, 1.1), shining(MILKY))
    murk = 1 - cv2.exp(-6 * np.maximum(depth, 0))
    body = through_water(scene, basin.first, (down, right), body, murk)
    return Surface(
        down, right, body, white, spread(foam_texture(scene.seed), FOAM), tumbling, boiling
    )
