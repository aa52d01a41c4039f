"""The two kinds of sampled sprite, flames and the cloud of an explosion: how large each is, and how its layer is made.

Both implement :class:`.sprites.Element`. A sprite's *extent* is its bounding rectangle; the sampler crops the frame to it and
samples the fire there. ``placement.spills`` says whether an edit may extend beyond the user's region.
"""

import math
from collections.abc import Mapping
from dataclasses import dataclass, replace
from functools import partial

import cv2
import numpy as np

from soundini.base.pixels import blur, grey, lerp, smoothstep, tint
from soundini.base.sparks import draw_sparks
from soundini.effects.explosion import explosion
from soundini.effects.fire import fire
from soundini.effects.fire.fuel import FireSite
from soundini.kit.layout import Spot
from soundini.kit.scene import Moment
from soundini.rendering.compositing.layers import Bend, CuedFrame, lay_over
from soundini.rendering.compositing.sprites import Sprite, Sprites
from soundini.rendering.compositing.tracking import (
    char_ground,
    cloud_opacity,
    track_explosions,
    track_fires,
)
from soundini.rendering.placement.sites import Site
from soundini.scene.stock import defocus_of

FILLED = 0.87
"""Approximate fraction of its crop's sides that a fire or an explosion fills. A larger one would reveal the crop's edges."""
_BLAST_GROWTH = 1.5  # height of an explosion relative to the fire that it comes from
_SMOKE_GROWTH = 0.08  # relative growth of smoke per second
_MAX_ABOVE_FRAME = 0.55
"""Maximum overhang of an explosion's crop above the frame, in frame heights. The fireball fills the crop's lower part."""
_PAN_LOOKAHEAD_SECONDS = 1.5
_CLOUD_X_RANGE = (0.2, 0.8)  # shares of the frame's width between which a cloud stays
_HEIGHT_EXPONENT = 0.6  # height scales by ``effect.amount`` to this power, and width by the rest
_CLOUD_WARP = 0.05  # how far noise warps the rim of a cloud, as a share of its height
_FLAME_WARP = 0.35  # the same for the flame tips of every fire but the first
_FLAME_WARP_GRID = (48, 48)  # columns and rows at which that smooth noise is evaluated
_FLASH_SECONDS = 0.09  # time constant of the exponential decay of an explosion's flash
_FLASH_COLOUR = np.array([1.3, 1.05, 0.7], np.float32)


@dataclass
class Flames:
    """Flames that were sampled at their size and with their motion, so the compositor adds neither.

    Args:
        explodes: the blend from fire (0) to explosion (1), by frame number, for the frames that have been prepared.
        is_wall: whether the flames rise behind the figures, across the whole frame.
    """

    draws_in_order = False

    explodes: Mapping[int, float]
    is_wall: bool = False

    def update(self, at: CuedFrame, sprites: Sprites) -> None:
        further = _further_fires(at)
        track_fires(at, sprites, further)
        if len(further) > 1:  # the first sprite is laid over the others, so it must be the nearest
            sprites.active.sort(key=lambda each: -each.site.y)

    def extent(self, at: CuedFrame, sprite: Sprite) -> Spot:
        """Return the extent of the flames, enlarged in proportion to their blend towards an explosion."""
        base, share = self._flame_extent(at, sprite), self._explosion_share(at)
        if not (share and at.placement.spills):
            return base
        blast = max(base.height, min(_BLAST_GROWTH * base.height, base.row + _MAX_ABOVE_FRAME))
        higher, wider = share * (blast - base.height), share * max(0, 1.1 * blast - base.width)
        return Spot(base.row + 0.1 * higher, base.column, base.height + higher, base.width + wider)

    def _explosion_share(self, at: CuedFrame) -> float:
        """Return the blend from fire (0) to explosion (1). The last value is held while the next sound fades in."""
        return self.explodes[min(at.number, max(self.explodes))]

    def _flame_extent(self, at: CuedFrame, sprite: Sprite) -> Spot:
        spot = sprite.spot_at(at)
        # The mask would cut a larger fire off.
        if at.placement.is_given and not at.placement.spills:
            return replace(spot, height=1.35 * spot.height, width=1.15 * spot.width)
        if self.is_wall:  # it spans the frame, so that a head cannot hide it
            aspect = at.scene.size[1] / at.scene.size[0]
            size = flame_size(at)
            return Spot(1 + 0.1 * size, aspect / 2, 1.2 * size, 1.2 * aspect)
        height = 1.45 * spot.height
        foot, effect = spot.row + 0.07 * height, at.placement.recipe.effect
        if not (at.placement.is_given or effect.place):
            # Without ground to stand on, flames come from below the frame.
            lower = at.scene.close_up * max(0, 1 + 0.2 * height - foot)
            foot, height = foot + lower, height + lower
        return Spot(foot, spot.column, height, max(spot.width + 0.2 * height, 0.6 * height))

    def layer(self, at: CuedFrame, sprite: Sprite, picture: np.ndarray) -> np.ndarray:
        layer = np.zeros((*at.scene.size, 4), np.float32)
        layer[..., 3] = char_ground(at.scene, sprite.spot_at(at), sprite.size * at.amount)
        extent = _shrunk_to_amount(self.extent(at, sprite), sprite, at, is_wall=self.is_wall)
        explodes = self._explosion_share(at)
        picture = picture[:, :: -1 if sprite.number % 2 else 1].copy()
        bend = _cloud_warp(at, at.age, explodes) if explodes else flame_warp(at, sprite.number)
        lay_over(layer, picture, extent, bend)
        if not explodes:
            add_sparks(layer, at, extent, sprite.number)
        add_flash(layer, at, extent, at.age if self.explodes.get(at.number) else math.inf)
        return sprite.opacity * float(lerp(1, cloud_opacity(at), explodes)) * _defocused(layer, at)


class Cloud:
    """An explosion whose growth was sampled, so the compositor does not scale it."""

    draws_in_order = False

    def update(self, at: CuedFrame, sprites: Sprites) -> None:
        """Track the clouds. Unless the user placed them, keep them in view, and start new clouds ahead of a camera pan."""
        count, placement = sprites.count, at.placement
        track_explosions(at, sprites)
        is_new = sprites.count > count
        if placement.is_given and sprites.active:
            _burst_in_all_pieces(at, sprites, is_new=is_new)
        effect = placement.recipe.effect
        is_placed_by_user = placement.is_given or effect.place or placement.region.added is not None
        if is_placed_by_user or not placement.spills:
            return
        for cloud in sprites.active:
            x = cloud.site.x - (_pan_ahead(at, cloud.site) / 2 if is_new else 0)
            cloud.site = replace(cloud.site, x=min(max(x, _CLOUD_X_RANGE[0]), _CLOUD_X_RANGE[1]))

    def extent(self, at: CuedFrame, sprite: Sprite) -> Spot:
        spot = sprite.spot_at(at)
        height = min(spot.height, 1.1 * spot.width, spot.row + 0.25) / FILLED
        # Smoke needs room to rise.
        if at.placement.spills:
            height = min(1.4 * max(spot.height, 0.7 * spot.width), spot.row + 0.4)
            height *= 1 + _SMOKE_GROWTH * min(sprite.age, 4)
        return Spot(spot.row + 0.1 * height, spot.column, height, 1.1 * height)

    def layer(self, at: CuedFrame, sprite: Sprite, picture: np.ndarray) -> np.ndarray:
        layer = np.zeros((*at.scene.size, 4), np.float32)
        extent = _shrunk_to_amount(self.extent(at, sprite), sprite, at)
        lay_over(layer, picture, extent, _cloud_warp(at, sprite.age))
        add_flash(layer, at, extent, sprite.age)
        return sprite.opacity * _defocused(layer, at)


def _shrunk_to_amount(
    extent: Spot, sprite: Sprite, at: CuedFrame, *, is_wall: bool = False
) -> Spot:
    """Shrink the area of a sprite's extent by ``effect.amount``. Its foot stays in place."""
    factor = at.amount ** (1 if is_wall else _HEIGHT_EXPONENT)
    foot = 1 if is_wall else min(extent.row, sprite.spot_at(at).row)
    row = extent.row - (1 - factor) * (extent.row - foot)
    return Spot(row, extent.column, factor * extent.height, at.amount / factor * extent.width)


def _burst_in_all_pieces(at: CuedFrame, sprites: Sprites, *, is_new: bool) -> None:
    """Give each further component of the user's region a copy of the cloud."""
    cloud, *copies = sprites.active
    if is_new:
        for site in (each for each in at.find_sites(explosion) if each != cloud.site):
            sprites.spawn(site, cloud.age, cloud.size)
    elif copies and not at.placement.spills and (sites := at.find_sites(explosion)):
        for each in copies:
            each.site = each.site.approach(min(sites, key=partial(each.distance, at)))


def _pan_ahead(at: CuedFrame, site: Site) -> float:
    """Return how far the camera will soon carry a site to the right, as a share of the frame's width."""
    frames = round(_PAN_LOOKAHEAD_SECONDS / max(float(at.cue.durations[0]), 1e-3))
    later = min(at.number + frames, at.placement.frames[-1])
    return at.placement.carry(site, at.number, later).x - site.x


def _cloud_warp(at: CuedFrame, age: float, amount: float = 1.0) -> Bend:
    """Return a warp that frays a cloud's outline with rising eddies, because the sampled cloud starts from round billows."""

    def bend(rows: np.ndarray, columns: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
        from_middle = np.hypot(rows - 0.65, columns - 0.5)
        amplitude = amount * _CLOUD_WARP * smoothstep(from_middle, 0.05, 0.3)
        down, across = _noise_pair(at, rows + 0.15 * age, columns, 0.06, octaves=3)
        return rows + amplitude * down, columns + amplitude * across

    return bend


def flame_warp(at: CuedFrame, number: int) -> Bend | None:
    """Return a warp that gives fire ``number`` its own outline, since all show one image. Fire 0 is not warped."""
    if not number:
        return None

    def bend(rows: np.ndarray, columns: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
        coarse = (cv2.resize(x, _FLAME_WARP_GRID) for x in (rows + number, columns))
        noises = _noise_pair(at, *coarse, cell=0.45, octaves=1)
        down, across = (cv2.resize(noise, rows.shape[::-1]) for noise in noises)
        return rows + _FLAME_WARP * (1.15 - rows) * down, columns + 0.5 * _FLAME_WARP * across

    return bend


def _noise_pair(
    at: CuedFrame, rows: np.ndarray, columns: np.ndarray, cell: float, *, octaves: int
) -> list[np.ndarray]:
    """Return two zero-centred noise fields with feature size ``cell``. Unlike the scene's noise, they ignore camera motion."""
    still = replace(at.scene, moment=Moment())
    return [still.noise(name, cell, (rows, columns), octaves=octaves) - 0.5 for name in "yx"]


def flame_size(at: CuedFrame) -> float:
    """Return the user's factor on the height of flames."""
    return getattr(fire.read_settings(at.placement.recipe.effect.settings), "size", 1.0)


def _further_fires(at: CuedFrame) -> list[Site]:
    """Return the drawn fire effect's ground sites that are in or near the view. In a pan, one enters as another leaves."""
    if at.placement.is_given:
        return []
    shot, frame = at.placement.shot.level, at.number_in_shot
    stored = at.placement.lay_out([fire])[frame].sites[fire.name]["ground"]
    sites = (FireSite(**each) for each in stored)
    spots = (replace(x.spot, height=flame_size(at) * x.height) for x in sites if x.is_near)
    in_view = (spot for spot in spots if -1 < spot.column < shot.aspect + 1)
    return [Site.from_stage(shot, frame, spot, spot.row) for spot in in_view]


def add_sparks(layer: np.ndarray, at: CuedFrame, extent: Spot, number: int = 0) -> None:
    """Draw the sparks of a fire into a layer. The fire's ``number`` seeds them."""
    if at.push is None:
        return
    rows, onsets = len(layer), at.push.onsets[0] + (0, 0, number)
    foot, size = rows * complex(extent.column, extent.row), (rows, layer.shape[1])
    light = draw_sparks(size, foot, rows * min(extent.height, 1), rows * extent.width, onsets)
    if light is not None:
        layer += (np.dstack([light, light[..., 0]]) - layer * light[..., :1]) * min(1, 3 * at.held)


def add_flash(layer: np.ndarray, at: CuedFrame, extent: Spot, age: float) -> None:
    """Draw the glare of an explosion into a layer, ``age`` seconds after its onset. It reaches far beyond the crop."""
    if age > 5 * _FLASH_SECONDS:
        return
    rows, columns = (each / at.scene.size[0] for each in at.scene.coarse_grid)
    distance = np.hypot(rows - extent.row + 0.22 * extent.height, columns - extent.column)
    distance /= extent.height
    glare = at.amount * at.peak * math.exp(-age / _FLASH_SECONDS) / (1 + (distance / 0.2) ** 2)
    layer[..., :3] += tint(cv2.resize(glare.astype(np.float32), layer.shape[1::-1]), _FLASH_COLOUR)


def _defocused(layer: np.ndarray, at: CuedFrame) -> np.ndarray:
    """Blur a layer to match the background's defocus, unless the user has chosen the region."""
    if at.placement.is_given:
        return layer
    sigma = defocus_of(grey(at.scene.picture), 1 - at.scene.layers.front)
    return blur(layer, sigma) if sigma else layer
