"""A sea that runs up a strip of beach."""

import cv2
import numpy as np

from soundini.base.pixels import scale, tint
from soundini.effects.sea import WATER, SeaSettings, bay
from soundini.kit import (
    Canvas,
    Scene,
    blend,
    blur,
    lerp,
    recolor,
    smoothstep,
    water,
)
from soundini.kit.ground import Plane
from soundini.kit.water import BROAD_STEP, Basin
from soundini.kit.waves import foam_texture, project_tile, waves
from soundini.legacy.effects.water import reflection, upright_foam, with_foam

DEEP = (0.06, 0.27, 0.37)  # deep water, relative to daylight
CLEAR = (0.3, 0.6, 0.56)  # thin water that light shines through, such as crests
WET = 0.35  # fraction of the light that wet ground absorbs
SHORE = 0.9  # its row at 1, as a fraction of the way from the horizon to the picture's foot
SLANT = 0.25  # how much nearer a wave is for each step to the right
PERIOD = 3.4  # seconds from one wave to the next

# Lengths are picture heights, as seen at its foot.
FLOOD = 0.16  # the greatest depth
WAVELENGTH = 1.5
WAVE_HEIGHT = 0.2
UNEVEN = (16.0, 13.0)  # length of the pattern by which waves differ
CHOP = (2.2, 2.2)  # of the waves between
RIPPLES = 0.55  # of the finest waves
FOAM = 0.6  # of the pattern of foam
TUMBLE = 0.08  # how far the foam of breakers falls in a second


def sea(scene: Scene[SeaSettings], canvas: Canvas) -> None:
    """Let the sea come in from the horizon, with breakers that run up a shore."""
    height, width = scene.size
    basin = water.find_basin(scene)
    first = basin.first
    count = height - first
    if count < 4:
        return
    light = water.daylight(scene)
    color = scene.settings.color
    deep = light * recolor(DEEP, WATER, color, glows=False)
    rest_depth = bay(scene, basin, FLOOD, SHORE)
    if basin.has_water:
        own = blur(scene.coarse(scene.picture), 1)
        deep = cv2.resize(
            lerp(deep, own, 0.75 if color == WATER else 0.25), (rest_depth.shape[1], height)
        )[first:]
    tile = waves(scene.seed, scene.moment.time)
    plane = Plane(scene, basin.near, scene.layers.step)
    depth, *fields = _roll(scene, basin, rest_depth, plane, tile)
    lift = depth - rest_depth if basin.has_water or basin.in_front else np.maximum(depth, 0)
    rows = np.arange(len(lift), dtype=np.float32)[:, None]
    seen = water.nearest_points(rows - lift * basin.near[:, None])[:count]
    fields = water.as_seen(cv2.merge([depth / (FLOOD * height), *fields]), seen)

    size = width, count
    depth = fields[..., 0]
    cover = water.covered(scene, basin, seen, smoothstep(depth, 0, 0.06), wade=0.35)
    look = _shaded(scene, plane.seen_at(seen), tile, light, deep, fields, cover)
    if basin.has_water:
        cover *= min(1.0, 2 * scene.amount)
    filled = canvas.picture
    wet = WET * min(1, 3 * scene.amount) * smoothstep(depth, -0.4, 0)
    ground = scale(filled[first:], 1 - cv2.resize(wet, size) * scene.ground[first:])
    filled[first:] = blend(ground, cv2.resize(look, size), cover)


def _roll(
    scene: Scene, basin: Basin, rest_depth: np.ndarray, plane: Plane, tile: np.ndarray
) -> tuple[np.ndarray, ...]:
    """Let waves roll over a plane. They have a steep face towards the camera, and are flat behind the crest.

    Args:
        rest_depth: depth of still water, pixels of the lowest row.

    Returns:
        the depth of the water, pixels of the lowest row, the height of the wave in picture heights, how steep its face is, and
        how white it is, in [0, 1] or more.

    Shape:
        each is ``[R, w]``.
    """
    amount = scene.amount
    height = scene.size[0]
    flood = FLOOD * height
    near = basin.near[:, None]
    heights = tile[0]
    coarse = Plane(scene, basin.near, BROAD_STEP * plane.step)
    deep, wide = UNEVEN
    broad = project_tile(
        heights.T.copy(), coarse, (deep * height, wide * height), scene.moment.moved
    )
    broad = cv2.resize(broad, plane.across.shape[::-1])
    deep, wide = CHOP
    coarse = Plane(scene, basin.near, 2 * plane.step)
    chop = project_tile(heights, coarse, (deep * height, wide * height), scene.moment.moved)
    chop = cv2.resize(chop, plane.across.shape[::-1])

    behind = 0.2 * broad + 0.02 * chop
    behind += plane.across * np.float32(SLANT / (WAVELENGTH * height))
    behind += plane.away[:, None] / np.float32(WAVELENGTH * height)
    behind += np.float32(scene.moment.time / PERIOD % 1)
    behind -= np.floor(behind)
    # Far waves are finer than a pixel.
    resolved = smoothstep(near, 0.06, 0.15)
    face = smoothstep(behind, 0.74, 1.0) * resolved
    high = smoothstep(broad + 0.2 * chop, -2.5, 2.5)
    high *= 0.9
    high += 0.1
    high *= scene.settings.size * WAVE_HEIGHT * height * amount**0.7 * resolved
    high *= smoothstep(rest_depth, -0.1 * flood, 0.7 * flood)
    raised = high * np.maximum(face, smoothstep(behind, 0.65, 0.0))
    depth = rest_depth + raised
    depth += high * (0.08 * chop - 0.2)
    # Waves run up the shore and back.
    depth += 0.08 * amount * flood * (1 + np.sin(2 * np.pi * behind) + 1.5 * broad)
    crest = np.maximum(smoothstep(behind, 0.86, 0.95), smoothstep(behind, 0.12, 0.0))
    white = resolved * np.maximum(1.25 * crest, 0.7 * smoothstep(behind, 0.8, 0.0))
    white *= smoothstep(broad + 1.4 * near, 0.3 - 1.2 * amount, 1.6 - 1.2 * amount)
    white *= 1 + 0.25 * chop
    return depth, raised / height, face + 0.25 * chop, white


def _shaded(
    scene: Scene,
    plane: Plane,
    tile: np.ndarray,
    light: np.ndarray,
    deep: np.ndarray,
    fields: np.ndarray,
    cover: np.ndarray,
) -> np.ndarray:
    """Return the colour of the surface, ``[r, w, 3]``.

    Args:
        deep: colour of deep water, ``[3]`` or ``[r, w, 3]``.
        fields: those of :func:`_roll` as each pixel shows them, ``[r, w, 4]``. The depth is relative to that of the flood.
        cover: how much of each pixel is water.
    """
    height = scene.size[0]
    depth, raised, face, white = cv2.split(fields)
    near = plane.near[:, None]

    def spread_evenly(tile: np.ndarray, length: float) -> np.ndarray:
        wide = length * height
        return project_tile(tile, plane, (wide, 1.6 * wide), scene.moment.moved)

    ripples = spread_evenly(tile, RIPPLES)
    pattern = spread_evenly(foam_texture(scene.seed), FOAM)
    # A face mirrors little, so that light from inside the wave is seen.
    facing = 0.06 + 0.2 * near + 0.2 * face - 0.16 * ripples[1]
    gloss = 0.03 + 0.8 * np.square(np.square(1 - np.clip(facing, 0, 1)))
    thin = np.clip(raised / 0.14, 0, 1) ** 1.5 * face.clip(0, 1)
    thin += 0.5 * np.exp(-4 * np.maximum(depth, 0))
    if deep.ndim == 1:
        look = tint(1 - thin, deep)
    else:
        look = scale(deep, 1 - thin)
        white = white + smoothstep(deep[..., 0], 0.55, 0.8)
    look += tint(thin, light * recolor(CLEAR, WATER, scene.settings.color, glows=False))
    look = scale(look, (0.9 + 0.08 * np.clip(ripples[0], -2, 2)) * (1 - gloss))
    mirrored = reflection(scene, cover, cv2.merge([*ripples[1:]]), light)
    look += scale(0.5 * mirrored, gloss) + tint(gloss, 0.55 * light)
    # The foam of a breaker stands upright and tumbles down.
    rows, columns = np.indices(depth.shape, np.float32)
    rows -= TUMBLE * height * scene.moment.time + scene.moment.camera[1]
    columns = plane.step * columns - scene.moment.camera[0]
    froth = upright_foam(scene, 1.2 * rows, 0.8 * columns)
    pattern += 0.7 * smoothstep(raised, 0.02, 0.08) * (froth - pattern)
    white = white + 0.35 * smoothstep(depth, 1.1, 0) + 0.5 * smoothstep(depth, 0.25, 0.05)
    return with_foam(look, scene.settings.foam * white, pattern, light)
