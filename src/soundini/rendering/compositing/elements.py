"""Where the pipeline's flames and explosions stand, and how their pictures are laid there."""

import math
from collections.abc import Mapping
from dataclasses import dataclass, replace
from functools import partial
from typing import Any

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
from soundini.rendering.compositing.sites import (
    char_ground,
    cloud_opacity,
    track_explosions,
    track_fires,
)
from soundini.rendering.compositing.sprites import Sprite, Sprites
from soundini.rendering.placement.sites import Site
from soundini.scene.stock import defocus_of

FILLED = 0.87
"""About the share of its crop's sides that a fire or an explosion fills. A larger one would show the edges."""
_BLAST, _DRIFT = 1.5, 0.08
"""Factor by which an explosion is higher than the fire that it comes from, and the share by which smoke grows in a second."""
_ABOVE = 0.55
"""How far its crop may reach above the frame, in frame heights. The fireball fills only the lower part of the crop."""
_FORESIGHT, _IN_VIEW = 1.5, (0.2, 0.8)
"""Seconds for which an explosion looks ahead along a pan, and the shares of the frame's width between which it stays."""
_LOWER = 0.6
"""Exponent of the amount in the height of a fire or a cloud. The rest of it narrows them."""
_TURBULENCE = 0.05
"""How far noise warps the rim of a cloud, as a share of its height."""
_RESHAPING = 0.35
"""How far noise warps the tips of each copy of a fire, as a share of its height."""
_FLASH, _GLARE = 0.09, np.array([1.3, 1.05, 0.7], np.float32)
"""Seconds in which the flash of a bang falls to a third, and its colour."""


@dataclass
class Flames:
    """Flames that were sampled at their size and with their motion, so the compositor adds neither.

    Args:
        explodes: the share of an explosion in each frame of the current window, by its number.
        is_wall: whether they rise behind the figures, across the whole frame.
    """

    explodes: Mapping[int, float]
    is_wall: bool = False

    def update(self, at: CuedFrame, sprites: Sprites) -> None:
        track_fires(at, sprites, further := _further_fires(at))
        if len(further) > 1:  # the first is laid over the others
            sprites.active.sort(key=lambda each: -each.site.y)

    def extent(self, at: CuedFrame, sprite: Sprite) -> Spot:
        flames, share = self._extent(at, sprite), self._explodes(at)
        if not (share and at.placement.spills):
            return flames
        height = max(flames.height, min(_BLAST * flames.height, flames.row + _ABOVE))
        more, wider = share * (height - flames.height), share * max(0, 1.1 * height - flames.width)
        return Spot(
            flames.row + 0.1 * more, flames.column, flames.height + more, flames.width + wider
        )

    def _explodes(self, at: CuedFrame) -> float:
        """Return the share of an explosion. The last one holds while the next sound fades in."""
        return self.explodes[min(at.number, max(self.explodes))]

    def _extent(self, at: CuedFrame, sprite: Sprite) -> Spot:
        spot = sprite.spot_at(at)
        # The mask would cut a larger fire off.
        if at.placement.is_given and not at.placement.spills:
            return replace(spot, height=1.35 * spot.height, width=1.15 * spot.width)
        if self.is_wall:  # which no head can hide
            aspect = at.scene.size[1] / at.scene.size[0]
            size = flame_size(at)
            return Spot(1 + 0.1 * size, aspect / 2, 1.2 * size, 1.2 * aspect)
        height = 1.45 * spot.height
        foot, effect = spot.row + 0.07 * height, at.placement.recipe.effect
        if not (at.placement.is_given or effect.place):
            # Without ground to stand on, flames come from below the picture.
            lower = at.scene.close_up * max(0, 1 + 0.2 * height - foot)
            foot, height = foot + lower, height + lower
        return Spot(foot, spot.column, height, max(spot.width + 0.2 * height, 0.6 * height))

    def layer(self, at: CuedFrame, sprite: Sprite, picture: np.ndarray) -> np.ndarray:
        layer = np.zeros((*at.scene.size, 4), np.float32)
        layer[..., 3] = char_ground(at.scene, sprite.spot_at(at), sprite.size * at.amount)
        extent = _lessened(self.extent(at, sprite), sprite, at, is_wall=self.is_wall)
        explodes = self._explodes(at)
        picture = picture[:, :: -1 if sprite.number % 2 else 1].copy()
        bend = _turbulence(at, at.age, explodes) if explodes else reshaping(at, sprite.number)
        lay_over(layer, picture, extent, bend)
        if not explodes:
            add_sparks(layer, at, extent, sprite.number)
        add_flash(layer, at, extent, at.age if self.explodes.get(at.number) else math.inf)
        return sprite.opacity * float(lerp(1, cloud_opacity(at), explodes)) * _defocused(layer, at)


class Cloud:
    """An explosion whose growth was sampled, so the compositor does not scale it."""

    def update(self, at: CuedFrame, sprites: Sprites) -> None:
        """Keep a cloud that chooses its own place in view: it bursts ahead of a pan, and its smoke drifts with the camera."""
        count, placement = sprites.count, at.placement
        track_explosions(at, sprites)
        if placement.is_given and sprites.active:
            _burst_in_all_pieces(at, sprites, is_new=sprites.count > count)
        effect = placement.recipe.effect
        is_put = placement.is_given or effect.place or placement.region.added is not None
        if is_put or not placement.spills:
            return
        for cloud in sprites.active:
            x = cloud.site.x - (_pan_ahead(at, cloud.site) / 2 if sprites.count > count else 0)
            cloud.site = replace(cloud.site, x=min(max(x, _IN_VIEW[0]), _IN_VIEW[1]))

    def extent(self, at: CuedFrame, sprite: Sprite) -> Spot:
        spot = sprite.spot_at(at)
        height = min(spot.height, 1.1 * spot.width, spot.row + 0.25) / FILLED
        # Smoke needs room to rise.
        if at.placement.spills:
            height = min(1.4 * max(spot.height, 0.7 * spot.width), spot.row + 0.4)
            height *= 1 + _DRIFT * min(sprite.age, 4)
        return Spot(spot.row + 0.1 * height, spot.column, height, 1.1 * height)

    def layer(self, at: CuedFrame, sprite: Sprite, picture: np.ndarray) -> np.ndarray:
        layer = np.zeros((*at.scene.size, 4), np.float32)
        extent = _lessened(self.extent(at, sprite), sprite, at)
        lay_over(layer, picture, extent, _turbulence(at, sprite.age))
        add_flash(layer, at, extent, sprite.age)
        return sprite.opacity * _defocused(layer, at)


def _lessened(extent: Spot, sprite: Sprite, at: CuedFrame, *, is_wall: bool = False) -> Spot:
    """Shrink the extent of a sprite to the share of its area that the amount leaves. It stays on its foot."""
    lower = at.amount ** (1 if is_wall else _LOWER)
    foot = 1 if is_wall else min(extent.row, sprite.spot_at(at).row)
    row = extent.row - (1 - lower) * (extent.row - foot)
    return Spot(row, extent.column, lower * extent.height, at.amount / lower * extent.width)


def _burst_in_all_pieces(at: CuedFrame, sprites: Sprites, *, is_new: bool) -> None:
    """Give a copy of the cloud to each other piece of the user's region."""
    cloud, *copies = sprites.active
    if is_new:
        for site in (each for each in at.find_sites(explosion) if each != cloud.site):
            sprites.spawn(site, cloud.age, cloud.size)
    elif copies and not at.placement.spills and (sites := at.find_sites(explosion)):
        for each in copies:
            each.site = each.site.approach(min(sites, key=partial(each.distance, at)))


def _pan_ahead(at: CuedFrame, site: Site) -> float:
    """Return how far the camera will carry a site to the right while it burns, as a share of the frame's width."""
    frames = round(_FORESIGHT / max(float(at.cue.durations[0]), 1e-3))
    later = min(at.number + frames, at.placement.frames[-1])
    return at.placement.carry(site, at.number, later).x - site.x


def _turbulence(at: CuedFrame, age: float, amount: float = 1.0) -> Bend:
    """Fray the outline of a cloud with eddies that rise. The billows from which it is sampled are round."""

    def bend(rows: np.ndarray, columns: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
        reach = amount * _TURBULENCE * smoothstep(np.hypot(rows - 0.65, columns - 0.5), 0.05, 0.3)
        down, across = _displacements(at, rows + 0.15 * age, columns, 0.06, octaves=3)
        return rows + reach * down, columns + reach * across

    return bend


def reshaping(at: CuedFrame, number: int) -> Bend | None:
    """Give each further fire an outline of its own. All of them show one picture."""
    if not number:
        return None

    def bend(rows: np.ndarray, columns: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
        down, across = _displacements(at, rows + number, columns, 0.45, octaves=1)
        return rows + _RESHAPING * (1.15 - rows) * down, columns + 0.5 * _RESHAPING * across

    return bend


def _displacements(
    at: CuedFrame, rows: np.ndarray, columns: np.ndarray, cell: float, *, octaves: int
) -> list[np.ndarray]:
    """Read two fields of noise around 0. Unlike the scene's own noise, they do not move with the camera."""
    still = replace(at.scene, moment=Moment())
    return [still.noise(name, cell, (rows, columns), octaves=octaves) - 0.5 for name in "yx"]


def flame_size(at: CuedFrame) -> float:
    """Return the user's factor on the height of flames."""
    return getattr(fire.read_settings(at.placement.recipe.effect.settings), "size", 1.0)


def _own_sites(at: CuedFrame) -> Mapping[str, Any]:
    return at.placement.lay_out([fire])[at.placement.frames.index(at.number)].sites[fire.name]


def _further_fires(at: CuedFrame) -> list[Site]:
    """Return the sites on the ground that are in sight or near it. In a pan, the next fire enters as the last one leaves."""
    if at.placement.is_given:
        return []
    shot, frame = at.placement.shot.level, at.placement.frames.index(at.number)
    sites = (FireSite(**each) for each in _own_sites(at)["ground"])
    spots = (replace(x.spot, height=flame_size(at) * x.height) for x in sites if x.is_near)
    return [
        Site.from_stage(shot, frame, x, x.row) for x in spots if -1 < x.column < shot.aspect + 1
    ]


def add_sparks(layer: np.ndarray, at: CuedFrame, extent: Spot, number: int = 0) -> None:
    """Draw the sparks of a fire into a layer. Each further fire has a number, and throws others."""
    if at.push is None:
        return
    rows, onsets = len(layer), at.push.onsets[0] + (0, 0, number)
    foot, size = rows * complex(extent.column, extent.row), (rows, layer.shape[1])
    light = draw_sparks(size, foot, rows * min(extent.height, 1), rows * extent.width, onsets)
    if light is not None:
        layer += (np.dstack([light, light[..., 0]]) - layer * light[..., :1]) * min(1, 3 * at.held)


def add_flash(layer: np.ndarray, at: CuedFrame, extent: Spot, age: float) -> None:
    """Draw the glare of a bang into a layer. It reaches far beyond the crop that is sampled."""
    if age > 5 * _FLASH:
        return
    rows, columns = (each / at.scene.size[0] for each in at.scene.coarse_grid)
    away = (
        np.hypot(rows - extent.row + 0.22 * extent.height, columns - extent.column) / extent.height
    )
    glare = at.amount * at.peak * math.exp(-age / _FLASH) / (1 + (away / 0.2) ** 2)
    layer[..., :3] += tint(cv2.resize(glare.astype(np.float32), layer.shape[1::-1]), _GLARE)


def _defocused(layer: np.ndarray, at: CuedFrame) -> np.ndarray:
    """Blur a layer like the background, unless the user has put it somewhere else."""
    if at.placement.is_given:
        return layer
    sigma = defocus_of(grey(at.scene.picture), 1 - at.scene.layers.front)
    return blur(layer, sigma) if sigma else layer
