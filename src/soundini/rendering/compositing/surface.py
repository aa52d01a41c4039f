"""Render a tile on a surface of the scene, in perspective and in its light. Ready and sampled textures both come here.

A solid takes the shapes of what it covers. Water hides them, lets figures wade and mirrors them, and a sky darkens the land.
"""

import math
from collections.abc import Callable
from dataclasses import dataclass, replace
from functools import partial

import cv2
import numpy as np

from soundini.base.pixels import (
    add_scaled,
    blend,
    blur,
    decontaminate,
    grey,
    lerp,
    scale,
    smoothstep,
    tint,
)
from soundini.base.resize import shrink
from soundini.kit.mirror import SPACING, mirror_image, seen_in_waves
from soundini.kit.scene import Scene
from soundini.kit.subject import has_subject, light_subject
from soundini.kit.water import Basin, daylight, pour, sunlight
from soundini.rendering.compositing.backdrop import Backdrop
from soundini.rendering.compositing.feet import Feet, Waders
from soundini.rendering.compositing.foam import add_foam
from soundini.rendering.compositing.horizon import above_horizon, through_mist
from soundini.rendering.compositing.stream import Frame
from soundini.rendering.compositing.tiles import Projection, Tile, coarse_grid, lay_tiles, reveal
from soundini.rendering.placement.bands import stand_in_matte
from soundini.rendering.placement.plane import CEILING, FLOOR, UPRIGHT, Facing, region_size
from soundini.rendering.placement.staging import Mode
from soundini.scene.parts import FOREGROUND
from soundini.scene.stock import exposure_of
from soundini.scene.subject import table_alpha
from soundini.sound.hearing.looks import Flowing, is_rain, is_sky, is_water
from soundini.sound.hearing.table import Look
from soundini.sound.track.dynamics import LASTING

SPILL = 0.22
"""Distance over which light spills from a region, as a fraction of the frame's longer side."""
RADIANCE = 0.73
"""How much the light of a solid changes its surroundings, 0 to 1."""
LIGHT_RANGE = (0.4, 1.5)
"""Least and largest factor by which it does."""
CALM = (0.33, 0.88)
"""Levels between which rough water takes the place of calm water."""
WADING = (0.055, 0.075)
"""Depth of calm and of rough water at the lowest row, in picture heights."""
GLOSS = (0.42, 0.2)
"""Strength of the reflections in calm and in rough water."""
GLOOM = (1.6, 0.85)
AMBIENT = 0.7
"""Brightness of a quiet and of a loud sky, and the share of its darkening that the land takes."""
PALE = 0.6
"""Share of their colour that low clouds lose. It would stain a room."""
KEY_LIGHT = np.array([1.02, 1.03, 1.06], np.float32)
FLASH_LIGHT = np.array([1.08, 1.12, 1.22], np.float32)
_SPLASHED = 0.2
"""Share of its light that a wall loses just above water that rises through a room."""
WET = 0.62
GLINT = (0.3, 0.6)
RIPPLE_SIDE = 25
"""Share of its light that wet ground keeps, the contrast of its ripples in soft and in loud rain, and their size in units."""
SUNK, CONTACT = (0.008, 0.07), 0.45
"""How deep the nearest feet stand among flat things and among plants, in picture heights, and how dark their shadow is."""
_THINNING = 0.65
"""Exponent of the share in the cover of things. Most of them have a middling rank, so half the cover shows few."""
_BY_NIGHT = 0.4
"""Exponent of the light that a night has left in that of water. Its exposure alone would leave it turquoise."""
_BOLT = (0.5, 0.8)
"""Brightness from which a pixel of a storm begins to count as lightning, and from which it wholly does."""
CLOSED = 0.8
"""Cover from which a meadow has no bare patch. A single small patch would look like a hole in the matte."""
BLADE = 0.06
"""Length of the blades of grass that hide a foot, in picture heights."""
SATURATION = (0.7, 1.0)
"""Share of their colour that sampled things keep in a grey scene, and in a colourful one."""
HAZE = 0.3
"""Opacity of the air at the far edge of the ground."""
SHADING, CAST = 0.5, 0.8
"""Exponent of the old surface's brightness in that of the new, and the share by which it is larger in a shadow."""
DIMMEST = 0.25
"""Added to the brightness of a scene, so that a surface can be seen at night."""
SKYLIGHT = 0.15
"""Exponent of a soft sky's hue in the light on the land."""
ALIKE, REMAINS = 0.3, 0.03
"""Difference up to which a colour holds some of the old sky's, and how far from its matte, in longer sides of the picture."""


@dataclass(frozen=True)
class Tiling:
    """What a surface shows in one frame.

    Args:
        cover: 0 to 1. A weaker texture covers less of the region, beginning with its bright texels.
        level: the loudness, by which water is rough and a sky dark.
        glow: how far the texture shines by itself, whatever the light of the scene.
        foams: whether water is deep enough to hide feet at any distance, and breaks on what stands in it.
        flash: how far lightning lights a scene without a sky, 0 to 1.
        share: of its things that a still picture keeps, and of its height that rising water keeps.
    """

    tile: Tile | Projection
    look: Look
    flowing: Flowing
    cover: float
    level: float
    glow: float = 0.0
    foams: bool = False
    flash: float = 0.0
    share: float = 1.0

    @property
    def is_lasting(self) -> bool:
        """Whether it is a still or a soft picture of the pipeline."""
        return isinstance(self.tile, Projection) and self.look.treatment in LASTING


def begin_surface(at: Backdrop, tiling: Tiling) -> Callable[[], Frame]:
    """Ask the placement, which reads masks, and return the work that lays tiles on its plane. Any thread can do that."""
    if not (tiling.cover and at.frame.mask.any()):
        return lambda: at.frame
    placement, look = at.placement, tiling.look
    facing, staging = placement.choose_facing(look), placement.staging(look)
    rises = staging.mode == "rising"
    render = partial(_render_solid, facing)
    if staging.mode == "backdrop" or (facing is CEILING and is_sky(look)):
        render = partial(_render_sky, mode=staging.mode)
    elif look.treatment == "still" and tiling.is_lasting:
        render = partial(_render_things, facing, in_front=rises)
    elif facing is FLOOR and is_rain(look):
        render = _render_puddles
    elif facing is FLOOR and is_water(look):
        render = partial(_render_water, in_front=rises)
    plane = placement.find_plane(look, at.number)
    on_table = staging.is_tabletop and facing is FLOOR and not rises
    if staging.mode != "backdrop" and not (staging.part or on_table):
        return partial(render, at, tiling, plane, placement.occluders)

    def render_elsewhere() -> Frame:
        scene, added = at.scene, at.frame.added
        if staging.mode == "backdrop":
            matte = above_horizon(scene)
        elif on_table:
            matte = table_alpha(scene.layers)
        else:
            grown = tiling.cover * (tiling.share if is_water(look) else 1)
            matte = stand_in_matte(staging, scene, grown, swells=is_water(look))
        mask = at.frame.seen.in_frame(matte if added is None else np.maximum(matte, added))
        if not mask.any():
            return at.frame
        moved = replace(at, frame=replace(at.frame, mask=mask))
        return replace(render(moved, tiling, plane, FOREGROUND), mask=at.frame.mask)

    return render_elsewhere


def _render_solid(
    facing: Facing, at: Backdrop, tiling: Tiling, plane: np.ndarray, occluders: tuple[str, ...]
) -> Frame:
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
    hidden = np.zeros_like(mask)
    for box, *texels in lay_tiles(tiling.tile, plane, tiling.flowing, mask):
        colours, order = _blurred(at, *texels) if facing is FLOOR else texels
        alpha = hidden[box] = facing.cover * reveal(order, tiling.cover * mask[box])
        shade = shades.take(_sum_channels(source[box]))
        mixed = blend(painted[box].astype(np.float32), scale(colours, shade), alpha)
        cv2.convertScaleAbs(mixed, painted[box])
    return at.with_opaque(painted, () if placement.is_outlined else occluders, hidden)


def _render_things(
    facing: Facing,
    at: Backdrop,
    tiling: Tiling,
    plane: np.ndarray,
    occluders: tuple[str, ...],
    *,
    in_front: bool,
) -> Frame:
    """Composite things that were sampled in place. They take the scene's light, give it none, and hide the feet among them."""
    scene, lies = at.scene, facing is FLOOR
    front = scene.layers.hiding(0, occluders)
    near = _nearness(plane, at)
    deepest = near * SUNK[tiling.look.motion.is_upright]
    feet = Waders(scene) if in_front else Feet.of(at, deepest * lies)
    things, order = _lay(at, tiling.tile, plane, tiling.flowing, feet.reach)
    # Round tufts would cut holes into a shoe.
    blades = cv2.blur(order, (1, round(BLADE * len(order)) | 1))
    reach = feet.covered(deepest * (0.3 + 0.7 * blades), front)
    # Whole things appear in patches, and make the outline. Half-transparent ones would look like ghosts.
    clumps = scene.enlarged(blur(scene.coarse(order), 2.5)) - 0.5
    rank = (0.15 + 0.35 * near + 0.25 * order + 1.5 * clumps).clip(0.05, 0.95)
    if not (lies and at.placement.is_outlined):
        reach = np.minimum(
            smoothstep(reach + 0.6 * (order - 0.5), 0.3, 0.7), np.maximum(reach, 1 - front)
        )
    alpha = (
        smoothstep(rank + min(tiling.cover / CLOSED, 1) * tiling.share**_THINNING, 0.95, 1.05)
        * reach
    )
    if lies:
        standing = np.maximum(front, 0.5 * (1 - scene.matte))
        things = scale(things, 1 - CONTACT * _contact_shadow(scene, standing))
    if (
        facing is UPRIGHT and tiling.look.parts[0] != "background"
    ):  # windows and branches show through
        light = grey(scene.picture) + 0.06
        things = scale(
            things,
            (light / scene.enlarged(blur(scene.coarse(light), 2))).clip(0, 1.3) ** facing.shading,
        )
    chroma = float(np.quantile(np.ptp(scene.coarse(scene.picture), axis=2), 0.9))
    things = lerp(grey(things)[..., None], things, lerp(*SATURATION, min(3 * chroma, 1)))
    things = _relight(
        scene, things, near, sunlight(daylight(scene)), facing.shading * (not in_front)
    )
    picture = scene.picture.copy()
    decontaminate(picture, front, alpha)
    return at.with_scene(blend(picture, things, alpha), feet.reach, alpha)


def _contact_shadow(scene: Scene, figures: np.ndarray) -> np.ndarray:
    """Return the shade on the ground just below figures, from 0 to 1."""
    coarse = scene.coarse(figures)
    soles = (-np.diff(coarse, axis=0, append=coarse[-1:])).clip(0)
    return scene.enlarged(np.tanh(12 * blur(soles, 0.02 * len(coarse))))


def _render_sky(
    at: Backdrop,
    tiling: Tiling,
    plane: np.ndarray,
    occluders: tuple[str, ...],
    *,
    mode: Mode,
) -> Frame:
    """Composite a sky, or low clouds in a scene without one. If light may spill, all but the subject gets as dark as it."""
    scene, spills = at.scene, at.placement.spills
    is_missing, has_horizon = mode != "surface", mode == "backdrop"
    sky, order = _lay(at, tiling.tile, plane, tiling.flowing, scene.matte)
    exposure = min(DIMMEST + scene.brightness, 1)
    sky = sky * np.float32(exposure * lerp(*GLOOM, tiling.level))
    sky = by_night(sky, at, tiling)
    sky = _paled(sky) if is_missing and not tiling.is_lasting else sky
    picture = scene.picture.copy()
    if spills:
        weights = scene.coarse(scene.matte) + 1e-9
        new, old = (np.average(scene.coarse(x), (0, 1), weights) for x in (sky, picture))
        if is_missing:
            old = exposure
        gain = lerp(1, (new / (old + 0.01)).clip(0.3, 1), AMBIENT * tiling.cover)
        gain = lerp(gain, gain.mean(), PALE)
        if tiling.is_lasting:
            gain = gain * ((new + 0.01) / (new.mean() + 0.01)) ** (SKYLIGHT * tiling.cover)
        gain = lerp(gain, FLASH_LIGHT, tiling.flash * is_missing)
        picture *= gain
        if has_subject(scene):
            light_subject(
                picture, scene, scene.matte, KEY_LIGHT, float(smoothstep(gain.mean(), 0.9, 0.5)), 0
            )
    alpha = tiling.cover * scene.matte
    if not is_missing:
        # A soft sky stays half shown for long, and its bright parts alone would look solarised.
        alpha = alpha if tiling.is_lasting else reveal(order, alpha)
        picture = _with_remains(scene, picture, sky, tiling.cover * spills)
    if has_horizon:
        behind = (1 - scene.coarse_parts(*FOREGROUND)).clip(0, 1) ** 4
        land = _spread(scene.coarse(picture), behind)
        sky, alpha = through_mist(scene, land, sky, alpha)
    alpha *= scene.layers.background if has_horizon else 1 - scene.layers.hiding(0, occluders)
    decontaminate(picture, scene.layers.front if is_missing else 1 - scene.matte, alpha)
    return at.with_scene(blend(picture, sky, alpha), None if spills else scene.matte, alpha)


def by_night(sky: np.ndarray, at: Backdrop, tiling: Tiling) -> np.ndarray:
    """Give the clouds of a storm the darkness that an earlier pass has brought. A bolt stays white, and lights them."""
    if tiling.look.treatment != "thunderstorm" or at.frame.source is at.frame.seen.picture:
        return sky
    lit = np.maximum(smoothstep(grey(sky), *_BOLT), np.float32(0.6 * tiling.flash))
    return blend(sky * at.dimmed, sky, lit)


def _render_puddles(
    at: Backdrop, tiling: Tiling, plane: np.ndarray, occluders: tuple[str, ...]
) -> Frame:
    """Composite a film of water, through which the ground shows. Only the light and shade of its ripples come from the tile."""
    scene = at.scene
    ripples = grey(_lay(at, tiling.tile, plane, tiling.flowing, scene.matte)[0])
    ripples -= cv2.blur(ripples, (round(RIPPLE_SIDE * scene.unit) | 1,) * 2)
    sky, basin = daylight(scene), Basin(0, _nearness(plane, at)[:, 0])
    wet = WET * scene.picture + tint(ripples * np.float32(lerp(*GLINT, tiling.level)), sky)
    alpha = tiling.cover * scene.matte * (1 - scene.layers.hiding(0, occluders))
    wet = _mirror(scene, basin, wet.clip(0, 1), alpha, sky, 0.6)
    return at.with_scene(blend(scene.picture, wet, alpha), scene.matte)


def _render_water(
    at: Backdrop, tiling: Tiling, plane: np.ndarray, occluders: tuple[str, ...], *, in_front: bool
) -> Frame:
    """Composite water on the ground, or in front of the scene. All its fields begin at the first row that it reaches."""
    scene = at.scene
    near, rough = _nearness(plane, at), float(smoothstep(tiling.level, *CALM))
    usual = (near**0.6 if tiling.foams else near) * lerp(*WADING, rough) * (1 + 0.6 * in_front)
    feet = Waders(scene) if in_front else Feet.of(at, 1.25 * usual)
    first = min(int((feet.reach.max(1) > 0).argmax()), max(0, len(near) - 2))
    reach = feet.reach[first:]
    water, order = _lay(at, tiling.tile, plane, tiling.flowing, reach)
    basin = Basin(first, near[first:, 0], in_front=in_front)
    front = scene.layers.hiding(0, occluders)[first:]
    depth = usual[first:] * (0.85 + 0.4 * order)
    if at.placement.is_outlined and not in_front:
        alpha = reveal(order, tiling.cover) * feet.covered(depth, front)
    else:
        alpha = reveal(order, tiling.cover * feet.covered(depth, front))
    sky = daylight(scene)
    water = _mirror(
        scene,
        basin,
        _relight(
            scene, water * at.dimmed**_BY_NIGHT, near, sunlight(sky), SHADING * (not in_front)
        ),
        alpha,
        sky,
        rough,
    )
    if tiling.foams:
        if at.placement.staging(tiling.look).is_tabletop:
            front = cv2.max(front, scene.layers.of("other")[first:] * (1 - scene.matte[first:]))
        water, alpha = add_foam(water, alpha, front, scene.size[0], rough)
    picture = scene.picture[first:].copy()
    if in_front:  # the walls are wet above it
        picture = scale(picture, 1 - _SPLASHED * smoothstep(scene.matte[first:], 0, 0.5))
    pour(scene, picture, water, alpha)
    return at.with_scene(picture, reach, alpha)


def _lay(
    at: Backdrop, tile: Tile | Projection, plane: np.ndarray, flowing: Flowing, reach: np.ndarray
) -> tuple[np.ndarray, np.ndarray]:
    """Return the colour of the tiles and the order in which they appear, in the lowest rows that ``reach`` covers."""
    size, rows = at.frame.mask.shape, np.s_[-len(reach) :]
    mask, order = np.zeros(size, np.float32), np.zeros(size, np.float32)
    colours = np.empty((*size, 3), np.float32)
    at.stage.inside(mask)[rows] = reach
    at.stage.inside(colours)[rows] = np.tile(tile.light, (reach.shape[1], 1))
    for box, *found in lay_tiles(tile, plane, flowing, mask):
        colours[box], order[box] = found
    colours, order = (np.ascontiguousarray(at.stage.inside(x)[rows]) for x in (colours, order))
    return _blurred(at, colours, order)


def _blurred(at: Backdrop, colours: np.ndarray, order: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
    """Give texels the motion blur of the footage."""
    if (kernel := at.motion_blur) is None:
        return colours, order
    return cv2.filter2D(colours, -1, kernel), cv2.filter2D(order, -1, kernel)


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


def _paled(picture: np.ndarray) -> np.ndarray:
    return cv2.transform(picture, (1 - PALE) * np.eye(3) + PALE / 3)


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


def _mirror(
    scene: Scene, basin: Basin, water: np.ndarray, cover: np.ndarray, sky: np.ndarray, rough: float
) -> np.ndarray:
    """Let water mirror the scene, broken up by its own waves. Foam mirrors nothing."""
    size = scene.grid_size(SPACING)
    # Hide the old ground, or the water would mirror it.
    hidden = shrink(np.pad(cover, ((basin.first, 0), (0, 0))), size)
    flooded = replace(scene, picture=blend(scene.shrunk(size), sky, hidden))
    image = mirror_image(flooded, basin, cover, sky**2, 0.2 + 0.5 * rough)
    dry = int((cover.max(1) > 0).argmax())
    light, near = grey(water[dry:]), basin.near[dry:, None]
    waves = np.ascontiguousarray(light[:, :: scene.layers.step])
    waves = near * (waves - cv2.blur(waves, (1, round(20 * scene.unit) | 1)))
    first = (basin.first + dry) / scene.size[0]
    # Rounding takes black below 0, and the foam would spread that NaN to a block.
    mirrored = seen_in_waves(np.sqrt(image.clip(0)), first, 0.5 * waves, 0.25 * waves)
    mean = float(np.average(light[::4, ::4], weights=cover[dry::4, ::4] + 1e-6))
    gloss = lerp(*GLOSS, rough) * (1.25 - 0.5 * near) * smoothstep(light - mean, 0.35, 0.1)
    kept = scale(water[dry:], 1 - gloss, out=water[dry:])
    add_scaled(
        kept, shrink(mirrored, light.shape[::-1]), gloss * (0.5 + 0.5 / (mean + 0.01) * light)
    )
    return water


def _relight(
    scene: Scene, surface: np.ndarray, near: np.ndarray, light: np.ndarray, shading: float
) -> np.ndarray:
    """Give a new surface the light and the shadows of the old one, and haze in the distance."""
    brightness = min(DIMMEST + scene.brightness, 1)
    size = scene.grid_size(SPACING)
    own = shrink(scene.matte * (1 - scene.layers.front), size) ** 8
    # Road markings, joints and grids would show through as lines.
    levels = cv2.morphologyEx(grey(scene.shrunk(size)), cv2.MORPH_OPEN, np.ones((5, 5)))
    levels = np.log(cv2.medianBlur(levels, 3) + 0.06)
    shadows = _spread(levels, own) - np.average(levels, weights=own + 1e-9)
    # The grain and the stains of the old surface are faint. A shadow that the sun casts is deep.
    shadows *= 1 + CAST * smoothstep(shadows, -0.25, -0.6)
    shade = brightness * np.exp(shading * blur(shadows, 0.8)).clip(0.35, 1.1)
    haze = cv2.resize(HAZE * smoothstep(near, 0.8, 0.1) ** 2, shade.shape[::-1])
    kept = tint(shade * (1 - haze), light / (light.max() + 1e-6))
    kept, added = (
        scene.enlarged(x)[-len(surface) :] for x in (kept, tint(haze, 0.8 * brightness * light))
    )
    return cv2.accumulateProduct(surface, kept, added)


def _spread(values: np.ndarray, weight: np.ndarray) -> np.ndarray:
    """Continue a coarse field or picture from where its weight is 1 over the rest."""
    weight = weight if values.ndim == 2 else cv2.merge([weight] * 3)
    sigma = 0.05 * max(weight.shape)
    around = blur(values * (weight + 1e-6), sigma) / blur(weight + 1e-6, sigma)
    return lerp(around, values, weight)


def _with_remains(scene: Scene, picture: np.ndarray, sky: np.ndarray, amount: float) -> np.ndarray:
    """Give the colour of a new sky to what the matte has missed of the old one, such as the gaps between twigs.

    Args:
        picture: the scene in its new light.
    """
    matte = scene.coarse(scene.matte)
    old, lit, new = (
        scene.enlarged(_spread(scene.coarse(x), matte**4)) for x in (scene.picture, picture, sky)
    )
    unlike = np.sqrt(grey(np.square(scene.picture - old)))
    solid = scene.coarse_parts("ground", "water", *FOREGROUND)
    near = smoothstep(blur(matte, REMAINS * max(matte.shape)), 0.03, 0.25) * smoothstep(
        solid, 0.8, 0.4
    )
    share = amount * scene.enlarged(near) * (1 - unlike / ALIKE).clip(0, 1)
    return add_scaled(picture, new - lit, share).clip(0, 1)
