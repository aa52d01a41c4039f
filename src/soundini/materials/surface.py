"""Render a tile on a surface of the scene, in perspective and in its light. Ready and sampled textures both come here.

A solid takes the shapes of what it covers. Water hides them, lets figures wade and mirrors them, and a sky darkens the land.
"""

from __future__ import annotations

import math
from dataclasses import dataclass, replace

import cv2
import numpy as np

from soundini.base.pixels import blend, blur, decontaminate, grey, lerp, scale, smoothstep, tint
from soundini.base.resize import shrink
from soundini.drawing.backdrop import Backdrop
from soundini.drawing.stream import Frame
from soundini.hearing.table import Look
from soundini.kit.mirror import mirror_image, seen_in_waves
from soundini.kit.scene import Scene
from soundini.kit.water import Basin, covered, daylight, sunlight
from soundini.materials.canvas import Tile, coarse_grid, lay_tiles, reveal
from soundini.materials.looks import Flowing, is_sky, is_water
from soundini.placement.plane import CEILING, FLOOR, Facing, region_size
from soundini.scene.parts import FOREGROUND
from soundini.scene.stock import exposure_of

SPILL = 0.22
"""Distance over which light spills from a region, as a fraction of the frame's longer side."""
RADIANCE = 0.73
"""How much the light of a solid changes its surroundings, 0 to 1."""
LIGHT_RANGE = (0.4, 1.5)
"""Least and largest factor by which it does."""
SURF = (0.48, 0.7)
RIPPLES = (1.3, 2.4)
"""Tiles of rough and of calm water, across and down, in one of the plane. Waves are wider than high."""
CALM = (0.33, 0.88)
"""Levels between which rough water takes the place of calm water."""
WADING = (0.055, 0.075)
"""Depth of calm and of rough water at the lowest row, in picture heights."""
GLOSS = (0.42, 0.2)
"""Strength of the reflections in calm and in rough water."""
GLOOM = (1.6, 0.85)
AMBIENT = 0.7
"""Brightness of a quiet and of a loud sky, and the share of its darkening that the land takes."""
HAZE = 0.3
"""Opacity of the air at the far edge of the ground."""
SHADING = 0.5
"""Exponent of the old surface's brightness in that of the new."""
DIMMEST = 0.25
"""Added to the brightness of a scene, so that a surface can be seen at night."""
ALIKE = 0.15
FADE = 9.0
"""Difference up to which a colour is taken for the old sky's, and the gain on their share around a pixel."""


@dataclass(frozen=True)
class Tiling:
    """What a surface shows in one frame.

    Args:
        cover: 0 to 1. A weaker texture covers less of the region, beginning with its bright texels.
        level: the loudness, by which water is rough and a sky dark.
        glow: how far the texture shines by itself, whatever the light of the scene.
        calm: the light and shade of quiet water around a middle grey, if there is such a tile.
    """

    tile: Tile
    look: Look
    flowing: Flowing
    cover: float
    level: float
    glow: float = 0.0
    calm: Tile | None = None


def render_surface(at: Backdrop, tiling: Tiling) -> Frame:
    """Return a frame with tiles on the plane of its region."""
    if not (tiling.cover and at.frame.mask.any()):
        return at.frame
    facing = at.placement.choose_facing(tiling.look.parts)
    plane = at.placement.find_plane(facing, at.number)
    if facing is FLOOR and is_water(tiling.look):
        return _render_water(at, tiling, plane)
    if facing is CEILING and is_sky(tiling.look):
        return _render_sky(at, tiling, plane)
    return _render_solid(at, tiling, plane, facing)


def _render_solid(at: Backdrop, tiling: Tiling, plane: np.ndarray, facing: Facing) -> Frame:
    source, mask, placement = at.frame.source, at.frame.mask, at.placement
    exposure = float(lerp(exposure_of(*map(at.stage.inside, (source, mask))), 1, tiling.glow))
    if placement.spills:
        mask = _extend_upwards(mask, tiling.look.motion.rises * facing.far)
    step, grid = coarse_grid(mask)
    brightness = _brightness(source, mask, step)
    levels = np.arange(766, dtype=np.float32) / 765 + 0.06
    shades = 255 * exposure * np.minimum((levels / brightness) ** facing.shading, 1.6)
    if placement.spills:
        light = (exposure * tiling.tile.light / brightness).clip(*LIGHT_RANGE) - 1
        spill = lerp(_spill(shrink(mask, (grid[1], grid[0]))), 1, facing.ambient)
        gain = cv2.resize(1 + tiling.cover * RADIANCE * light * spill[..., None], mask.shape[::-1])
        painted = cv2.multiply(source, gain, dtype=cv2.CV_8U)
    else:
        painted = source.copy()
    for box, colours, order in lay_tiles(tiling.tile, plane, tiling.flowing, mask):
        alpha = facing.cover * reveal(order, tiling.cover * mask[box])
        shade = shades.take(_sum_channels(source[box]))
        mixed = blend(painted[box].astype(np.float32), scale(colours, shade), alpha)
        cv2.convertScaleAbs(mixed, painted[box])
    return at.with_opaque(painted, () if placement.is_outlined else placement.occluders)


def _render_sky(at: Backdrop, tiling: Tiling, plane: np.ndarray) -> Frame:
    """Composite a sky. If light may spill, the land gets as dark as the sky does."""
    scene, spills = at.scene, at.placement.spills
    sky, order = _lay(at, tiling.tile, plane, tiling.flowing, scene.matte)
    sky = sky * np.float32(min(DIMMEST + scene.brightness, 1) * lerp(*GLOOM, tiling.level))
    picture = scene.picture.copy()
    if spills:
        weights = scene.coarse(scene.matte) + 1e-9
        new, old = (np.average(scene.coarse(x), (0, 1), weights) for x in (sky, picture))
        picture *= lerp(1, (new / (old + 0.01)).clip(0.3, 1), AMBIENT * tiling.cover)
    alpha = reveal(order, tiling.cover * scene.matte) * (1 - _remains(scene))
    alpha *= 1 - scene.layers.hiding(0, at.placement.occluders)
    decontaminate(picture, 1 - scene.matte, alpha)
    return at.with_scene(blend(picture, sky, alpha), None if spills else scene.matte)


def _render_water(at: Backdrop, tiling: Tiling, plane: np.ndarray) -> Frame:
    scene = at.scene
    reach = _below_figures(scene) if at.placement.spills else scene.matte
    rough = float(smoothstep(tiling.level, *CALM))
    if tiling.calm is None:
        water, order = _lay(at, tiling.tile, plane, tiling.flowing, reach)
    else:
        water, order = _lay_waves(at, tiling, tiling.calm, plane, reach, rough)
    near = _nearness(plane, at)
    front = scene.layers.hiding(0, at.placement.occluders)
    depth = near * lerp(*WADING, rough) * (0.6 + 0.8 * order)
    alpha = _wade(scene, reveal(order, tiling.cover * reach), front, depth)
    water = _mirror(scene, _light_water(scene, water, near), alpha, near, rough)
    behind = scene.picture.copy()
    decontaminate(behind, front, alpha)
    return at.with_scene(blend(behind, water, alpha), reach)


def _lay_waves(
    at: Backdrop, tiling: Tiling, calm: Tile, plane: np.ndarray, reach: np.ndarray, rough: float
) -> tuple[np.ndarray, np.ndarray]:
    """Mix rough and calm water. Crests come first, and the ripples stay on all of them."""
    flowing = tiling.flowing
    deep = np.quantile(tiling.tile.sharp[::4, ::4, :3], 0.4, (0, 1)).astype(np.float32)
    heaving = replace(flowing, ripple=2 * flowing.ripple)
    surf, order = _lay(at, tiling.tile, np.diag([*SURF, 1]) @ plane, heaving, reach)
    right, down = flowing.travel
    across = Flowing((1.3 * right - 0.5 * down, 0.6 * down), 0.012, flowing.phase)
    ripples, _ = _lay(at, calm, np.diag([*RIPPLES, 1]) @ plane, across, reach)
    crests = reveal(cv2.blur(order, (9, 3)), rough) * np.float32(rough**0.3)
    ripples = scale(ripples - np.float32(0.5), 1 - 0.3 * crests)
    return cv2.add(blend(surf, deep, 1 - crests), ripples), order


def _lay(
    at: Backdrop, tile: Tile, plane: np.ndarray, flowing: Flowing, reach: np.ndarray
) -> tuple[np.ndarray, np.ndarray]:
    """Return the colour of the tiles in each pixel between the bars, and the order in which they appear."""
    mask = np.zeros_like(at.frame.mask)
    at.stage.inside(mask)[:] = reach
    colours, order = tint(np.ones_like(mask), tile.light), np.zeros_like(mask)
    for box, *found in lay_tiles(tile, plane, flowing, mask):
        colours[box], order[box] = found
    return np.ascontiguousarray(at.stage.inside(colours)), at.stage.inside(order)


def _nearness(plane: np.ndarray, at: Backdrop) -> np.ndarray:
    """Return the size of things on a plane at each row of the scene, relative to the nearest, ``[H, 1]``."""
    height, width = at.frame.mask.shape
    across, down, corner = plane[2]
    near = (corner + across / 2 + down * np.linspace(0, 1, height)).astype(np.float32)
    near = (near / max(float(near.max()), 1e-6)).clip(0.02, 1)
    return at.stage.inside(np.broadcast_to(near[:, None], (height, width)))[:, :1]


def _extend_upwards(mask: np.ndarray, share: float) -> np.ndarray:
    """Extend a region by a share of its size, fading as it goes."""
    rows = round(share * min(region_size(mask), 0.5) * len(mask)) if share else 0
    if rows < 2:
        return mask
    above = cv2.blur(
        mask, (1 + rows // 3, rows), anchor=(rows // 6, 0), borderType=cv2.BORDER_CONSTANT
    )
    return np.maximum(mask, above)


def _sum_channels(picture: np.ndarray) -> np.ndarray:
    return cv2.transform(picture.astype(np.uint16), np.ones((1, 3)))


def _brightness(source: np.ndarray, mask: np.ndarray, step: int) -> float:
    """Return the geometric mean of a region's brightness. Its shadows and shapes show through a tile relative to that."""
    few = np.s_[:: 1 + step // 3, :: 1 + step // 3]
    levels = np.log(_sum_channels(source[few]) / np.float32(765) + 0.06)
    return math.exp(np.average(levels, weights=mask[few] + 1e-9))


def _spill(mask: np.ndarray) -> np.ndarray:
    """Spread a small mask smoothly over its surroundings, at most 1."""
    side = 1 + 2 * max(1, round(SPILL * max(mask.shape) / 2))
    for _ in range(3):
        mask = cv2.blur(mask, (side, side), borderType=cv2.BORDER_REPLICATE)
    return 1 - np.exp(-4 * mask)


def _below_figures(scene: Scene) -> np.ndarray:
    """Return the matte, continued over the feet of whoever stands on it, and over the ground between them."""
    side = round(2 * WADING[1] * scene.size[0]) | 1
    near = cv2.dilate(scene.matte, np.ones((side, side), np.uint8))
    solid = cv2.dilate(scene.layers.front, np.ones((5, 5)))  # a doubtful figure would drown
    between = scene.ground * (cv2.dilate(solid, np.ones((side, side), np.uint8)) > 0.5)
    return np.maximum(scene.matte, near * np.maximum(smoothstep(solid, 0.5, 0.9), between))


def _wade(scene: Scene, wet: np.ndarray, front: np.ndarray, depth: np.ndarray) -> np.ndarray:
    """Return the alpha of water in which figures stand, given its depth in picture heights."""
    if not front.any():
        return wet
    columns = np.s_[:, :: scene.layers.step]
    rows = np.arange(len(wet), dtype=np.float32)[:, None]
    seen = rows + len(wet) * cv2.blur(depth, (9, 5))[columns]
    legs = covered(scene, Basin(0, depth[:, 0]), seen, wet[columns])
    return np.minimum(lerp(wet, legs, np.minimum(1.5 * front, 1)), wet)


def _mirror(
    scene: Scene, water: np.ndarray, cover: np.ndarray, near: np.ndarray, rough: float
) -> np.ndarray:
    """Let water mirror the scene, broken up by its own waves. Foam mirrors nothing."""
    sky = daylight(scene)
    # Hide the old ground, or the water would mirror it.
    flooded = replace(scene, picture=blend(scene.picture, sky, cover))
    image = mirror_image(flooded, Basin(0, near[:, 0]), cover, sky**2, 0.2 + 0.5 * rough)
    first = int(cover.any(1).argmax())
    light, near = grey(water[first:]), near[first:]
    waves = near * (light - cv2.blur(light, (1, round(20 * scene.unit) | 1)))
    mirrored = seen_in_waves(np.sqrt(image), first / len(cover), 0.5 * waves, 0.25 * waves)
    mean = float(np.average(light[::4, ::4], weights=cover[first::4, ::4] + 1e-6))
    gloss = lerp(*GLOSS, rough) * (1.25 - 0.5 * near) * smoothstep(light - mean, 0.35, 0.1)
    water[first:] = blend(water[first:], scale(mirrored, 0.5 + 0.5 * light / (mean + 0.01)), gloss)
    return water


def _light_water(scene: Scene, water: np.ndarray, near: np.ndarray) -> np.ndarray:
    """Give water the light and the shadows of the old ground, and haze in the distance."""
    brightness = min(DIMMEST + scene.brightness, 1)
    light = sunlight(daylight(scene))
    own = scene.coarse(scene.matte) ** 4 * (1 - scene.coarse_parts(*FOREGROUND)).clip(0, 1) ** 4
    levels = np.log(grey(scene.coarse(scene.picture)) + 0.06)
    shadows = _spread(levels, own) - np.average(levels, weights=own + 1e-9)
    shade = brightness * np.exp(SHADING * blur(shadows, 0.8)).clip(0, 1.1)
    haze = cv2.resize(HAZE * smoothstep(near, 0.8, 0.1) ** 2, shade.shape[::-1])
    kept = scene.enlarged(tint(shade * (1 - haze), light / (light.max() + 1e-6)))
    return cv2.accumulateProduct(water, kept, scene.enlarged(tint(haze, 0.8 * brightness * light)))


def _spread(values: np.ndarray, weight: np.ndarray) -> np.ndarray:
    """Continue a coarse field or picture from where its weight is 1 over the rest."""
    weight = weight if values.ndim == 2 else cv2.merge([weight] * 3)
    sigma = 0.05 * max(weight.shape)
    around = blur(values * (weight + 1e-6), sigma) / blur(weight + 1e-6, sigma)
    return lerp(around, values, weight)


def _remains(scene: Scene) -> np.ndarray:
    """Return how near each pixel is to remains of the old sky outside the matte, such as those between twigs.

    A new sky fades out towards them like haze. Otherwise they would outline the skyline.
    """
    small, matte = scene.coarse(scene.picture), scene.coarse(scene.matte)
    unlike = np.abs(small - _spread(small, matte**4)).max(2)
    remains = (1 - matte) * (1 - unlike / ALIKE).clip(0, 1)
    return scene.enlarged(1 - np.exp(-FADE * blur(remains, 0.05 * max(matte.shape))))
