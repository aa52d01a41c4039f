"""Track, draft and draw sampled flames."""

import math
from dataclasses import replace

import numpy as np

from soundini.base.pixels import smoothstep
from soundini.base.seeds import Draws
from soundini.effects.fire import fire
from soundini.kit.layout import Spot
from soundini.kit.scene import Scene
from soundini.sampling.canvases.elements import Eddies, PlateFrame, key_black, lay_over, overexpose
from soundini.sampling.canvases.sprites import Sprite, Sprites, blank_draft
from soundini.sampling.sound.dynamics import GROWTH

TALLEST = 1.6
"""Height of the tallest copy of a plate, in that of its fire. A plate is black above its flames."""
LICKING = 1.7
"""Speed of the eddies in flames, in their heights a second."""
ELSEWHERE = 0.3
"""Leap of a fire's place, in frame heights, from which it is another fire."""
CHAR = 0.6
"""Share of its light that the ground loses below flames."""


class SampledFlames:
    """The :class:`~soundini.sampling.canvases.sprites.Element` of a fire, which grows with the loudness."""

    def update(self, at: PlateFrame, sprites: Sprites) -> None:
        """Move each fire to the site that is nearest to it. A site without one kindles, and a fire without one fades."""
        size = at.level**GROWTH
        if sites := at.find_sites(fire):
            # Sampled flames are opaque up to their tips, where drawn ones thin out.
            sprites.headroom = scale = sprites.headroom or at.placement.find_headroom(fire)
            own, *others = sites
            own = replace(own, height=scale * own.height, width=scale**0.5 * own.width)
            unmatched, sprites.active = sprites.active, []
            first_size = 0.0 if unmatched else size
            for site in (own, *others):
                nearest = min(unmatched, key=lambda each: each.distance(at, site), default=None)
                if nearest and nearest.distance(at, site) <= ELSEWHERE:
                    unmatched.remove(nearest)
                    nearest.site = nearest.site.approach(site)
                    sprites.active.append(nearest)
                else:
                    sprites.spawn(site, at.age, first_size)
            sprites.fading += unmatched
        sprites.grow(at, size)

    def extent(self, at: PlateFrame, sprite: Sprite) -> Spot:
        spot = sprite.spot_at(at)
        height = TALLEST * spot.height * sprite.size
        width = 0.78 * spot.width * sprite.size**0.5 + min(0.45 * height, spot.width * sprite.size)
        return Spot(spot.row + 0.15 * height, spot.column, height, max(width, 0.4 * height))

    def draft(self, at: PlateFrame, sprite: Sprite, plate: np.ndarray, rows: int) -> np.ndarray:
        """Draw a row of flames. Eddies rise through them."""
        layer, spot = blank_draft(sprite.spot_at(at), self.extent(at, sprite), rows)
        plate = key_black(overexpose(plate, 1.15))
        count = 3 + 2 * min(round(1.2 * spot.width / spot.height), 6)
        rng = Draws(at.seed, "tongues").rng
        for number, along in enumerate(np.linspace(-1, 1, count + 2)[1:-1].tolist()):
            is_near = (number + count // 2) % 2
            sway = math.sin(2.5 * at.seconds + rng.uniform(0, 7))
            height = TALLEST * spot.height * sprite.size
            row = spot.row + height * (0.02 * is_near + rng.uniform(0.01, 0.04))
            height *= (1 - 0.9 * along**2) * (0.9 - 0.3 * is_near + 0.1 * sway)
            width = min(0.6 * height, 1.2 * spot.width * sprite.size) * rng.choice((-1, 1))
            placed = Spot(
                row, spot.column + 0.5 * along * spot.width * sprite.size**0.5, height, width
            )
            lay_over(
                layer, plate, placed, Eddies(at.seed + number, LICKING * at.seconds, 0.25), 0.6
            )
        return layer

    def layer(self, at: PlateFrame, sprite: Sprite, picture: np.ndarray) -> np.ndarray:
        layer, extent = np.zeros((*at.scene.size, 4), np.float32), self.extent(at, sprite)
        layer[..., 3] = char_ground(at.scene, sprite.spot_at(at), sprite.size)
        aspect = max(1, float(extent.width / max(extent.height, 1e-3)))
        eddies = Eddies(at.seed + sprite.number, LICKING * at.seconds, 0.17, 1.3 * aspect)
        extent = replace(extent, width=extent.width * (-1) ** sprite.number)
        exposed = np.dstack([overexpose(picture[..., :3], 1.08), picture[..., 3]])
        lay_over(layer, exposed, extent, eddies)
        return sprite.opacity * layer


def char_ground(scene: Scene, spot: Spot, size: float) -> np.ndarray:
    """Return the alpha of the burnt ground below flames."""
    grid = scene.grid(3)
    below, aside = grid[0] / scene.size[0] - spot.row, grid[1] / scene.size[0] - spot.column
    away = (below / (0.1 * spot.height) + 0.3) ** 2 + (aside / (0.65 * spot.width + 0.01)) ** 2
    mottled = scene.noise("burnt", (5 * scene.unit, 16 * scene.unit), grid)
    return scene.enlarged(CHAR * smoothstep(mottled - away / max(size, 0.01), -0.5, 0.7))
