"""Follow the sites of fires and explosions."""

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

FLAME_GROWTH = 0.75
"""Exponent of the level in the height of flames."""
ELSEWHERE = 0.3
"""Leap of a fire's place, in frame heights, from which it is another fire."""
CHAR = 0.6
"""Share of its light that the ground loses below flames."""
STAND_IN = Sprite(Site(0.3, 0.9, 0.3, 0.5, 0.9), age=0, size=1)
"""Is sampled if a frame has no site, because the frames after it may have one."""


def track_fires(at: CuedFrame, sprites: Sprites, further: Sequence[Site] = ()) -> None:
    """Move each fire to the site that is nearest to it. A site without one kindles, and a fire without one fades.

    Args:
        further: more of the effect's own sites than the foremost.
    """
    size = at.level**FLAME_GROWTH
    if sites := at.find_sites(fire):
        # Sampled flames are opaque up to their tips, where drawn ones thin out.
        sprites.headroom = scale = sprites.headroom or at.placement.find_headroom(fire)
        first, *added = sites
        apart = (
            x for x in further if abs(at.spot_of(x).column - at.spot_of(first).column) > ELSEWHERE
        )
        own = [
            replace(x, height=scale * x.height, width=scale**0.5 * x.width) for x in (first, *apart)
        ]
        unmatched, sprites.active = sprites.active, []
        first_size = 0.0 if unmatched else size
        for site in (*own, *added):
            nearest = min(unmatched, key=lambda each: each.distance(at, site), default=None)
            if nearest and nearest.distance(at, site) <= ELSEWHERE:
                unmatched.remove(nearest)
                nearest.site = nearest.site.approach(site)
                sprites.active.append(nearest)
            else:
                sprites.spawn(site, at.age, first_size)
        sprites.fading += unmatched
    sprites.grow(at, size)


def track_explosions(at: CuedFrame, sprites: Sprites) -> None:
    """Burst at every hit, at one site after the other."""
    cloud, size = next(iter(sprites.active), None), at.peak**0.5
    is_hit = cloud is None or at.age < cloud.age - 2 * float(at.cue.durations[0])
    if (is_hit or not at.placement.spills) and (sites := at.find_sites(explosion)):
        if cloud and not is_hit:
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
    return scene.enlarged(
        CHAR * min(1, 3 * size) * smoothstep(mottled - away / max(size, 0.01), -0.5, 0.7)
    )
