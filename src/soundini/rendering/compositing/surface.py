"""Composite a texture onto a surface of the scene, such as its ground or its sky, in perspective and in the scene's light.

The texture is a material's tile, or a sampled image, such as a sea. :func:`begin_surface` chooses among five renderers: a solid
material, small things such as flowers, a sky, puddles, and deep water.

Each texel has an *order* in which it appears as the sound grows, see :func:`.tiles.reveal`. A surface *rises* from the bottom of
a frame that shows too little ground. An edit *spills* if it may reach beyond its region.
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
from soundini.kit.mirror import SPACING, mirror_image, sample_reflection
from soundini.kit.scene import Scene
from soundini.kit.subject import has_subject, light_subject
from soundini.kit.water import Basin, daylight, pour, sunlight
from soundini.rendering.compositing.feet import Feet, Waders
from soundini.rendering.compositing.foam import add_foam
from soundini.rendering.compositing.horizon import above_horizon, through_mist
from soundini.rendering.compositing.placed_frame import PlacedFrame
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

# Solid materials
_SPILL_DISTANCE = 0.22  # reach of a region's light, relative to the frame's longer side
_SPILL_STRENGTH = 0.73  # how much that light changes the surroundings, 0 to 1
_SPILL_GAIN_RANGE = (0.4, 1.5)

# Water
ROUGHENING_LEVELS = (0.33, 0.88)  # levels of the sound between which calm water turns rough
_WATER_DEPTH = (0.055, 0.075)  # depth of calm and rough water at the bottom, in frame heights
_WATER_GLOSS = (0.42, 0.2)  # strength of the reflections, calm and rough
_WET_WALL_DARKENING = 0.2  # darkening just above water that rises through a room
_NIGHT_EXPONENT = 0.4  # exponent on a night effect's dimming of water, or it would stay turquoise
_WET_GROUND_BRIGHTNESS = 0.62
_RIPPLE_CONTRAST = (0.3, 0.6)  # contrast of ripples in puddles, in soft and in loud rain
_RIPPLE_SIZE = 25  # in pixels of a frame that is 540 high

# Skies
SKY_BRIGHTNESS = (1.6, 0.85)  # for a quiet and for a loud sound
_LAND_DARKENING = 0.7  # fraction of a sky's darkening that is also applied to the land
_CLOUD_DESATURATION = 0.6  # desaturation of low clouds, whose colour would tint a room
_SKY_HUE_EXPONENT = 0.15  # the land takes a soft sky's hue to this power
_KEY_LIGHT = np.array([1.02, 1.03, 1.06], np.float32)
_FLASH_LIGHT = np.array([1.08, 1.12, 1.22], np.float32)
_BOLT_BRIGHTNESS = (0.5, 0.8)  # across this range, a storm's pixel goes from cloud to lightning
_OLD_SKY_TOLERANCE = 0.3  # maximum colour distance at which a pixel is treated as partly old sky
_OLD_SKY_DISTANCE = 0.03  # search radius around the sky's matte, in longer frame sides

# Meadows, leaves and other small things
_FOOT_DEPTH = (0.008, 0.07)  # depth of near feet in flat things and in plants, in frame heights
_CONTACT_SHADOW_OPACITY = 0.45
_THINNING_EXPONENT = 0.65  # exponent on ``Tiling.share``; without it, 0.5 would show too few things
_CLOSED_COVER = 0.8
"""Value of ``Tiling.cover`` at which a meadow has no bare patches left. A single patch would look like a hole in the matte."""
_BLADE_LENGTH = 0.06  # length of the grass that hides a foot, in frame heights
_SATURATION = (0.7, 1.0)  # factor on the saturation of things in a grey and in a colourful scene

# The scene's light on a surface
_HAZE_OPACITY = 0.3  # at the far edge of the ground
_SHADING_EXPONENT = 0.5  # water takes the old ground's brightness to this power
_CAST_SHADOW_BOOST = 0.8  # extra contrast of deep shadows, relative to faint stains
_BRIGHTNESS_FLOOR = 0.25  # added to the scene's brightness, so that a surface can be seen at night


@dataclass(frozen=True)
class Tiling:
    """What a surface shows in one frame.

    Args:
        flowing: how far the texture has moved by itself.
        cover: how much of the region is covered, 0 to 1. Bright texels come first.
        level: the loudness, which makes water rougher and a sky darker.
        glow: how self-luminous the texture is, 0 to 1. A glowing texture ignores the scene's light.
        foams: whether water is deep enough to hide feet at any distance, and breaks on what stands in it.
        flash: the strength of a lightning flash in a scene without a sky, 0 to 1.
        share: the fraction of a meadow's flowers, or of rising water's height, that is shown.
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
    def is_still_or_soft(self) -> bool:
        """Whether the texture is a sampled image of small things, such as a meadow, or of a soft sky, such as a sunrise."""
        return isinstance(self.tile, Projection) and self.look.treatment in LASTING


def begin_surface(at: PlacedFrame, tiling: Tiling) -> Callable[[], Frame]:
    """Read the placement now, and return the rest of the compositing as a function that any thread can call."""
    if not (tiling.cover and at.frame.mask.any()):
        return lambda: at.frame
    placement, look = at.placement, tiling.look
    facing, staging = placement.choose_facing(look), placement.staging(look)
    rises = staging.mode == "rising"
    render = partial(_render_solid, facing)
    if staging.mode == "backdrop" or (facing is CEILING and is_sky(look)):
        render = partial(_render_sky, mode=staging.mode)
    elif look.treatment == "still" and tiling.is_still_or_soft:
        render = partial(_render_things, facing, rises=rises)
    elif facing is FLOOR and is_rain(look):
        render = _render_puddles
    elif facing is FLOOR and is_water(look):
        render = partial(_render_water, rises=rises)
    plane = placement.find_plane(look, at.number)
    on_table = staging.is_tabletop and facing is FLOOR and not rises
    if staging.mode != "backdrop" and not (staging.part or on_table):
        return partial(render, at, tiling, plane, placement.occluders)

    def render_on_stand_in() -> Frame:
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
        stand_in = replace(at, frame=replace(at.frame, mask=mask))
        return replace(render(stand_in, tiling, plane, FOREGROUND), mask=at.frame.mask)

    return render_on_stand_in


def _render_solid(
    facing: Facing, at: PlacedFrame, tiling: Tiling, plane: np.ndarray, occluders: tuple[str, ...]
) -> Frame:
    """Composite a solid material. The old surface's light and shapes show through, and its own light falls around it."""
    source, mask, placement = at.frame.source, at.frame.mask, at.placement
    exposure = float(lerp(exposure_of(*map(at.stage.inside, (source, mask))), 1, tiling.glow))
    if placement.spills:
        mask = _extend_upwards(mask, tiling.look.motion.rises * facing.far)
    step, grid = coarse_grid(mask)
    brightness = _mean_brightness(source, mask, step)
    levels = np.arange(766, dtype=np.float32) / 765 + 0.06
    shades = 255 * exposure * np.minimum((levels / brightness) ** facing.shading, 1.6)
    if placement.spills:
        light = (exposure * tiling.tile.light / brightness).clip(*_SPILL_GAIN_RANGE) - 1
        spill = lerp(_spill(shrink(mask, (grid[1], grid[0]))), 1, facing.ambient)
        gain = 1 + tiling.cover * _SPILL_STRENGTH * light * spill[..., None]
        painted = cv2.multiply(source, cv2.resize(gain, mask.shape[::-1]), dtype=cv2.CV_8U)
    else:
        painted = source.copy()
    hidden = np.zeros_like(mask)
    for box, *texels in lay_tiles(tiling.tile, plane, tiling.flowing, mask):
        colours, order = _with_motion_blur(at, *texels) if facing is FLOOR else texels
        alpha = hidden[box] = facing.cover * reveal(order, tiling.cover * mask[box])
        shade = shades.take(_sum_channels(source[box]))
        mixed = blend(painted[box].astype(np.float32), scale(colours, shade), alpha)
        cv2.convertScaleAbs(mixed, painted[box])
    return at.with_opaque_edit(painted, () if placement.is_outlined else occluders, hidden)


def _render_things(
    facing: Facing,
    at: PlacedFrame,
    tiling: Tiling,
    plane: np.ndarray,
    occluders: tuple[str, ...],
    *,
    rises: bool,
) -> Frame:
    """Composite small things that were sampled in place, such as flowers. They take the scene's light, and hide feet."""
    scene, is_on_ground = at.scene, facing is FLOOR
    front = scene.layers.hiding(0, occluders)
    near = _nearness(plane, at)
    deepest = near * _FOOT_DEPTH[tiling.look.motion.is_upright]
    feet = Waders(scene) if rises else Feet.of(at, deepest * is_on_ground)
    things, order = _texels_in_scene(at, tiling, plane, feet.reach)
    # Round tufts would cut holes into a shoe.
    blades = cv2.blur(order, (1, round(_BLADE_LENGTH * len(order)) | 1))
    allowed = feet.covered(deepest * (0.3 + 0.7 * blades), front)
    # Things appear whole and in patches, by their rank. Half-transparent ones would look like ghosts.
    clumps = scene.enlarged(blur(scene.coarse(order), 2.5)) - 0.5
    rank = (0.15 + 0.35 * near + 0.25 * order + 1.5 * clumps).clip(0.05, 0.95)
    if not (is_on_ground and at.placement.is_outlined):
        ragged = smoothstep(allowed + 0.6 * (order - 0.5), 0.3, 0.7)
        allowed = np.minimum(ragged, np.maximum(allowed, 1 - front))
    density = min(tiling.cover / _CLOSED_COVER, 1) * tiling.share**_THINNING_EXPONENT
    alpha = smoothstep(rank + density, 0.95, 1.05) * allowed
    if is_on_ground:
        standing = np.maximum(front, 0.5 * (1 - scene.matte))
        things = scale(things, 1 - _CONTACT_SHADOW_OPACITY * _contact_shadow(scene, standing))
    if facing is UPRIGHT and tiling.look.parts[0] != "background":
        light = grey(scene.picture) + 0.06
        detail = (light / scene.enlarged(blur(scene.coarse(light), 2))).clip(0, 1.3)
        things = scale(things, detail**facing.shading)  # so that windows and branches show through
    chroma = float(np.quantile(np.ptp(scene.coarse(scene.picture), axis=2), 0.9))
    things = lerp(grey(things)[..., None], things, lerp(*_SATURATION, min(3 * chroma, 1)))
    things = _relight(scene, things, near, daylight(scene), facing.shading * (not rises))
    image = scene.picture.copy()
    decontaminate(image, front, alpha)
    return at.with_scene(blend(image, things, alpha), feet.reach, alpha)


def _contact_shadow(scene: Scene, figures: np.ndarray) -> np.ndarray:
    """Return the shade on the ground just below figures, from 0 to 1."""
    coarse = scene.coarse(figures)
    soles = (-np.diff(coarse, axis=0, append=coarse[-1:])).clip(0)
    return scene.enlarged(np.tanh(12 * blur(soles, 0.02 * len(coarse))))


def _render_sky(
    at: PlacedFrame, tiling: Tiling, plane: np.ndarray, occluders: tuple[str, ...], *, mode: Mode
) -> Frame:
    """Composite a sky, or low clouds in a scene without one. If the edit spills, all but the subject darkens with it."""
    scene, spills = at.scene, at.placement.spills
    lacks_sky, is_backdrop = mode != "surface", mode == "backdrop"
    sky, order = _texels_in_scene(at, tiling, plane, scene.matte)
    exposure = min(_BRIGHTNESS_FLOOR + scene.brightness, 1)
    sky = sky * np.float32(exposure * lerp(*SKY_BRIGHTNESS, tiling.level))
    sky = darken_storm(sky, at, tiling)
    if lacks_sky and not tiling.is_still_or_soft:
        sky = cv2.transform(sky, (1 - _CLOUD_DESATURATION) * np.eye(3) + _CLOUD_DESATURATION / 3)
    image = scene.picture.copy()
    if spills:
        weights = scene.coarse(scene.matte) + 1e-9
        new, old = (np.average(scene.coarse(x), (0, 1), weights) for x in (sky, image))
        if lacks_sky:
            old = exposure
        gain = lerp(1, (new / (old + 0.01)).clip(0.3, 1), _LAND_DARKENING * tiling.cover)
        gain = lerp(gain, gain.mean(), _CLOUD_DESATURATION)
        if tiling.is_still_or_soft:
            gain = gain * ((new + 0.01) / (new.mean() + 0.01)) ** (_SKY_HUE_EXPONENT * tiling.cover)
        gain = lerp(gain, _FLASH_LIGHT, tiling.flash * lacks_sky)
        image *= gain
        if has_subject(scene):
            darkness = float(smoothstep(gain.mean(), 0.9, 0.5))
            light_subject(image, scene, scene.matte, _KEY_LIGHT, darkness, 0)
    alpha = tiling.cover * scene.matte
    if not lacks_sky:
        # Cross-fade a soft sky. It stays half revealed for long, and its bright parts alone would look solarised.
        alpha = alpha if tiling.is_still_or_soft else reveal(order, alpha)
        image = _recolour_missed_sky(scene, image, sky, tiling.cover * spills)
    if is_backdrop:
        behind = (1 - scene.coarse_parts(*FOREGROUND)).clip(0, 1) ** 4
        land = _extrapolate(scene.coarse(image), behind)
        sky, alpha = through_mist(scene, land, sky, alpha)
    alpha *= scene.layers.background if is_backdrop else 1 - scene.layers.hiding(0, occluders)
    decontaminate(image, scene.layers.front if lacks_sky else 1 - scene.matte, alpha)
    return at.with_scene(blend(image, sky, alpha), None if spills else scene.matte, alpha)


def darken_storm(sky: np.ndarray, at: PlacedFrame, tiling: Tiling) -> np.ndarray:
    """Darken a storm's clouds as much as earlier sounds have darkened the frame. Lightning stays white, and lights the clouds."""
    if tiling.look.treatment != "thunderstorm" or at.frame.source is at.frame.seen.picture:
        return sky
    lit = np.maximum(smoothstep(grey(sky), *_BOLT_BRIGHTNESS), np.float32(0.6 * tiling.flash))
    return blend(sky * at.remaining_light, sky, lit)


def _render_puddles(
    at: PlacedFrame, tiling: Tiling, plane: np.ndarray, occluders: tuple[str, ...]
) -> Frame:
    """Composite a film of water, through which the ground shows. Only the light and shade of its ripples come from the tile."""
    scene = at.scene
    ripples = grey(_texels_in_scene(at, tiling, plane, scene.matte)[0])
    ripples -= cv2.blur(ripples, (round(_RIPPLE_SIZE * scene.unit) | 1,) * 2)
    sky, basin = daylight(scene), Basin(0, _nearness(plane, at)[:, 0])
    glints = tint(ripples * np.float32(lerp(*_RIPPLE_CONTRAST, tiling.level)), sky)
    wet = _WET_GROUND_BRIGHTNESS * scene.picture + glints
    alpha = tiling.cover * scene.matte * (1 - scene.layers.hiding(0, occluders))
    wet = _add_reflection(scene, basin, wet.clip(0, 1), alpha, sky, 0.6)
    return at.with_scene(blend(scene.picture, wet, alpha), scene.matte)


def _render_water(
    at: PlacedFrame, tiling: Tiling, plane: np.ndarray, occluders: tuple[str, ...], *, rises: bool
) -> Frame:
    """Composite deep water, in which figures wade. All fields here begin at the first row that the water reaches."""
    scene = at.scene
    near, roughness = _nearness(plane, at), float(smoothstep(tiling.level, *ROUGHENING_LEVELS))
    perspective = near**0.6 if tiling.foams else near
    mean_depth = perspective * lerp(*_WATER_DEPTH, roughness) * (1 + 0.6 * rises)
    feet = Waders(scene) if rises else Feet.of(at, 1.25 * mean_depth)
    first = min(int((feet.reach.max(1) > 0).argmax()), max(0, len(near) - 2))
    reach = feet.reach[first:]
    water, order = _texels_in_scene(at, tiling, plane, reach)
    basin = Basin(first, near[first:, 0], in_front=rises)
    front = scene.layers.hiding(0, occluders)[first:]
    depth = mean_depth[first:] * (0.85 + 0.4 * order)
    if at.placement.is_outlined and not rises:
        alpha = reveal(order, tiling.cover) * feet.covered(depth, front)
    else:
        alpha = reveal(order, tiling.cover * feet.covered(depth, front))
    sky = daylight(scene)
    water = cv2.transform(water, np.diag(at.remaining_light**_NIGHT_EXPONENT))
    water = _relight(scene, water, near, sky, _SHADING_EXPONENT * (not rises))
    water = _add_reflection(scene, basin, water, alpha, sky, roughness)
    if tiling.foams:
        if at.placement.staging(tiling.look).is_tabletop:
            front = cv2.max(front, scene.layers.of("other")[first:] * (1 - scene.matte[first:]))
        water, alpha = add_foam(water, alpha, front, scene.size[0], roughness)
    image = scene.picture[first:].copy()
    if rises:  # the walls are wet above the water
        image = scale(image, 1 - _WET_WALL_DARKENING * smoothstep(scene.matte[first:], 0, 0.5))
    pour(scene, image, water, alpha)
    return at.with_scene(image, reach, alpha)


def _texels_in_scene(
    at: PlacedFrame, tiling: Tiling, plane: np.ndarray, reach: np.ndarray
) -> tuple[np.ndarray, np.ndarray]:
    """Return the colours and the order of the texels, in as many of the scene's lowest rows as the matte ``reach`` has."""
    size, rows = at.frame.mask.shape, np.s_[-len(reach) :]
    mask, order = np.zeros(size, np.float32), np.zeros(size, np.float32)
    colours = np.empty((*size, 3), np.float32)
    at.stage.inside(mask)[rows] = reach
    at.stage.inside(colours)[rows] = np.tile(tiling.tile.light, (reach.shape[1], 1))
    for box, *found in lay_tiles(tiling.tile, plane, tiling.flowing, mask):
        colours[box], order[box] = found
    colours, order = (np.ascontiguousarray(at.stage.inside(x)[rows]) for x in (colours, order))
    return _with_motion_blur(at, colours, order)


def _with_motion_blur(
    at: PlacedFrame, colours: np.ndarray, order: np.ndarray
) -> tuple[np.ndarray, np.ndarray]:
    if (kernel := at.motion_blur) is None:
        return colours, order
    return cv2.filter2D(colours, -1, kernel), cv2.filter2D(order, -1, kernel)


def _nearness(plane: np.ndarray, at: PlacedFrame) -> np.ndarray:
    """Return the size of things on a plane at each row of the scene, relative to the nearest, ``[H, 1]``."""
    height, width = at.frame.mask.shape
    across, down, corner = plane[2]
    near = (corner + across / 2 + down * np.linspace(0, 1, height)).astype(np.float32)
    near = (near / max(float(near.max()), 1e-6)).clip(0.02, 1)
    return at.stage.inside(np.broadcast_to(near[:, None], (height, width)))[:, :1]


def _extend_upwards(mask: np.ndarray, share: float) -> np.ndarray:
    """Extend a mask upwards by a share of its size, fading as it goes."""
    rows = round(share * min(region_size(mask), 0.5) * len(mask)) if share else 0
    if rows < 2:
        return mask
    above = cv2.blur(
        mask, (1 + rows // 3, rows), anchor=(rows // 6, 0), borderType=cv2.BORDER_CONSTANT
    )
    return np.maximum(mask, above)


def _sum_channels(image: np.ndarray) -> np.ndarray:
    return cv2.transform(image.astype(np.uint16), np.ones((1, 3)))


def _mean_brightness(source: np.ndarray, mask: np.ndarray, step: int) -> float:
    """Return the geometric mean of a region's brightness. Shadows show through a tile relative to this mean."""
    sparse = np.s_[:: 1 + step // 3, :: 1 + step // 3]
    levels = np.log(_sum_channels(source[sparse]) / np.float32(765) + 0.06)
    return math.exp(np.average(levels, weights=mask[sparse] + 1e-9))


def _spill(mask: np.ndarray) -> np.ndarray:
    """Return the falloff of the light around a low-resolution mask, from 0 to 1."""
    side = 1 + 2 * max(1, round(_SPILL_DISTANCE * max(mask.shape) / 2))
    for _ in range(3):
        mask = cv2.blur(mask, (side, side), borderType=cv2.BORDER_REPLICATE)
    return 1 - np.exp(-4 * mask)


def _add_reflection(
    scene: Scene,
    basin: Basin,
    water: np.ndarray,
    cover: np.ndarray,
    sky: np.ndarray,
    roughness: float,
) -> np.ndarray:
    """Add the scene's reflection to water in place, broken up by the water's own waves. Foam reflects nothing."""
    size = scene.grid_size(SPACING)
    # Hide the old ground, or the water would mirror it.
    hidden = shrink(np.pad(cover, ((basin.first, 0), (0, 0))), size)
    flooded = replace(scene, picture=blend(scene.shrunk(size), sky, hidden))
    image = mirror_image(flooded, basin, cover, sky**2, 0.2 + 0.5 * roughness)
    dry_rows = int((cover.max(1) > 0).argmax())
    light, near = grey(water[dry_rows:]), basin.near[dry_rows:, None]
    waves = np.ascontiguousarray(light[:, :: scene.layers.step])
    waves = near * (waves - cv2.blur(waves, (1, round(20 * scene.unit) | 1)))
    first = (basin.first + dry_rows) / scene.size[0]
    # Rounding can make black negative. Its square root would be NaN, which the foam's blur would spread.
    mirrored = sample_reflection(np.sqrt(image.clip(0)), first, 0.5 * waves, 0.25 * waves)
    mean = float(np.average(light[::4, ::4], weights=cover[dry_rows::4, ::4] + 1e-6))
    without_foam = smoothstep(light - mean, 0.35, 0.1)
    gloss = lerp(*_WATER_GLOSS, roughness) * (1.25 - 0.5 * near) * without_foam
    kept = scale(water[dry_rows:], 1 - gloss, out=water[dry_rows:])
    strength = gloss * (0.5 + 0.5 / (mean + 0.01) * light)
    add_scaled(kept, shrink(mirrored, light.shape[::-1]), strength)
    return water


def _relight(
    scene: Scene, surface: np.ndarray, near: np.ndarray, sky: np.ndarray, shading: float
) -> np.ndarray:
    """Give a new surface the light and the shadows of the old one, and haze in the distance.

    Args:
        sky: the colour of the daylight.
        shading: the exponent with which the old surface's brightness modulates the new surface.
    """
    brightness, light = min(_BRIGHTNESS_FLOOR + scene.brightness, 1), sunlight(sky)
    size = scene.grid_size(SPACING)
    bare_ground = shrink(scene.matte * (1 - scene.layers.front), size) ** 8
    # Road markings, joints and grids would show through as lines.
    levels = cv2.morphologyEx(grey(scene.shrunk(size)), cv2.MORPH_OPEN, np.ones((5, 5)))
    levels = np.log(cv2.medianBlur(levels, 3) + 0.06)
    shadows = _extrapolate(levels, bare_ground) - np.average(levels, weights=bare_ground + 1e-9)
    # The grain and the stains of the old surface are faint. A shadow that the sun casts is deep.
    shadows *= 1 + _CAST_SHADOW_BOOST * smoothstep(shadows, -0.25, -0.6)
    shade = brightness * np.exp(shading * blur(shadows, 0.8)).clip(0.35, 1.1)
    haze = cv2.resize(_HAZE_OPACITY * smoothstep(near, 0.8, 0.1) ** 2, shade.shape[::-1])
    kept = tint(shade * (1 - haze), light / (light.max() + 1e-6))
    kept, added = (
        scene.enlarged(x)[-len(surface) :] for x in (kept, tint(haze, 0.8 * brightness * light))
    )
    return cv2.accumulateProduct(surface, kept, added)


def _extrapolate(values: np.ndarray, weight: np.ndarray) -> np.ndarray:
    """Inpaint a low-resolution field or image smoothly where its weight is below 1."""
    weight = weight if values.ndim == 2 else cv2.merge([weight] * 3)
    sigma = 0.05 * max(weight.shape)
    around = blur(values * (weight + 1e-6), sigma) / blur(weight + 1e-6, sigma)
    return lerp(around, values, weight)


def _recolour_missed_sky(
    scene: Scene, relit: np.ndarray, sky: np.ndarray, amount: float
) -> np.ndarray:
    """Recolour the parts of the old sky that the matte has missed, such as the gaps between twigs, to match the new sky.

    Args:
        relit: the scene in its new light.
    """
    matte = scene.coarse(scene.matte)
    old, lit, new = (
        scene.enlarged(_extrapolate(scene.coarse(x), matte**4)) for x in (scene.picture, relit, sky)
    )
    difference = np.sqrt(grey(np.square(scene.picture - old)))
    solid = scene.coarse_parts("ground", "water", *FOREGROUND)
    near = smoothstep(blur(matte, _OLD_SKY_DISTANCE * max(matte.shape)), 0.03, 0.25)
    near *= smoothstep(solid, 0.8, 0.4)
    share = amount * scene.enlarged(near) * (1 - difference / _OLD_SKY_TOLERANCE).clip(0, 1)
    return add_scaled(relit, new - lit, share).clip(0, 1)
