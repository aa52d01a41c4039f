"""Match sampled fires and explosions to their sites from frame to frame.

A *site* is where the placement puts a fire in one frame, and a *sprite* is one fire or cloud that lasts through many frames.
:mod:`.elements` calls these functions.
"""

from collections.abc import Sequence
from dataclasses import replace
from functools import partial

import numpy as np

from soundini.base.pixels import smoothstep
from soundini.effects.explosion import explosion
from soundini.effects.fire import fire
from soundini.kit.layout import Spot
from soundini.kit.scene import Scene
from soundini.rendering.compositing.layers import CuedFrame
from soundini.rendering.compositing.sprites import Sprite, Sprites
from soundini.rendering.placement.sites import Site

FALLBACK_SPRITE = Sprite(Site(0.3, 0.9, 0.3, 0.5, 0.9), age=0, size=1)
"""Placeholder for a frame without a site. Such a frame is still sampled, because later frames may have a site."""
_FLAME_HEIGHT_EXPONENT = 0.75  # flames grow with the sound's level to this power
_SAME_FIRE_DISTANCE = 0.3  # maximum jump of a site within one fire's track, in frame heights
_CHARRING = 0.6  # fraction by which the ground darkens below flames


def track_fires(at: CuedFrame, sprites: Sprites, further: Sequence[Site]) -> None:
    """Move each fire to its nearest site. A new fire starts at a site without one, and a fire without a site fades out.

    Args:
        further: further sites on the ground, from the drawn fire effect. ``at.find_sites`` gives only the foremost.
    """
    size = at.level**_FLAME_HEIGHT_EXPONENT
    if sites := at.find_sites(fire):
        # Sampled flames are opaque up to their tips, where drawn ones thin out.
        sprites.headroom = scale = sprites.headroom or at.placement.find_headroom(fire)
        first, *added_by_user = sites
        column = at.spot_of(first).column
        apart = (x for x in further if abs(at.spot_of(x).column - column) > _SAME_FIRE_DISTANCE)
        lowered = [
            replace(x, height=scale * x.height, width=scale**0.5 * x.width) for x in (first, *apart)
        ]
        unmatched, sprites.active = sprites.active, []
        starting_size = 0.0 if unmatched else size
        for site in (*lowered, *added_by_user):
            nearest = min(unmatched, key=lambda each: each.distance(at, site), default=None)
            if nearest and nearest.distance(at, site) <= _SAME_FIRE_DISTANCE:
                unmatched.remove(nearest)
                nearest.site = nearest.site.approach(site)
                sprites.active.append(nearest)
            else:
                sprites.spawn(site, at.age, starting_size)
        sprites.fading += unmatched
    sprites.grow(at, size)


def track_explosions(at: CuedFrame, sprites: Sprites) -> None:
    """Start a new cloud at every onset of the sound, cycling through the sites. Earlier clouds fade out."""
    cloud, size = next(iter(sprites.active), None), at.peak**0.5
    is_onset = cloud is None or at.age < cloud.age - 2 * float(at.cue.durations[0])
    if (is_onset or not at.placement.spills) and (sites := at.find_sites(explosion)):
        if cloud and not is_onset:
            cloud.site = cloud.site.approach(min(sites, key=partial(cloud.distance, at)))
        else:
            sprites.fading, sprites.active = sprites.fading + sprites.active, []
            sprites.spawn(sites[sprites.count % len(sites)], at.age, size)
    sprites.grow(at, size)
    for each in sprites.active:
        each.opacity = cloud_opacity(at)


def cloud_opacity(at: CuedFrame) -> float:
    return float(smoothstep(at.held / max(at.peak, 1e-3), 0, 0.9))


def char_ground(scene: Scene, spot: Spot, size: float) -> np.ndarray:
    """Return the alpha of the burnt ground below flames."""
    grid = scene.grid(3)
    below, aside = grid[0] / scene.size[0] - spot.row, grid[1] / scene.size[0] - spot.column
    away = (below / (0.1 * spot.height) + 0.3) ** 2 + (aside / (0.65 * spot.width + 0.01)) ** 2
    mottled = scene.noise("burnt", (5 * scene.unit, 16 * scene.unit), grid)
    patch = smoothstep(mottled - away / max(size, 0.01), -0.5, 0.7)
    return scene.enlarged(_CHARRING * min(1, 3 * size) * patch)
