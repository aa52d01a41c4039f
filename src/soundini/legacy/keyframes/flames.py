"""Draft and draw sampled flames."""

import math
from dataclasses import replace

import numpy as np

from soundini.base.seeds import Draws
from soundini.compositing.layers import CuedFrame, lay_over
from soundini.compositing.sites import char_ground, track_fires
from soundini.compositing.sprites import Sprite
from soundini.kit.layout import Spot
from soundini.legacy.keyframes.plates import Eddies, blank_draft, key_black, overexpose

TALLEST = 1.6
"""Height of the tallest copy of a plate, in that of its fire. A plate is black above its flames."""
LICKING = 1.7
"""Speed of the eddies in flames, in their heights a second."""


class SampledFlames:
    """The :class:`~soundini.compositing.sprites.Element` of a fire, which grows with the loudness."""

    update = staticmethod(track_fires)

    def extent(self, at: CuedFrame, sprite: Sprite) -> Spot:
        spot = sprite.spot_at(at)
        height = TALLEST * spot.height * sprite.size
        width = 0.78 * spot.width * sprite.size**0.5 + min(0.45 * height, spot.width * sprite.size)
        return Spot(spot.row + 0.15 * height, spot.column, height, max(width, 0.4 * height))

    def draft(self, at: CuedFrame, sprite: Sprite, plate: np.ndarray, rows: int) -> np.ndarray:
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

    def layer(self, at: CuedFrame, sprite: Sprite, picture: np.ndarray) -> np.ndarray:
        layer, extent = np.zeros((*at.scene.size, 4), np.float32), self.extent(at, sprite)
        layer[..., 3] = char_ground(at.scene, sprite.spot_at(at), sprite.size)
        aspect = max(1, float(extent.width / max(extent.height, 1e-3)))
        eddies = Eddies(at.seed + sprite.number, LICKING * at.seconds, 0.17, 1.3 * aspect)
        extent = replace(extent, width=extent.width * (-1) ** sprite.number)
        exposed = np.dstack([overexpose(picture[..., :3], 1.08), picture[..., 3]])
        lay_over(layer, exposed, extent, eddies)
        return sprite.opacity * layer
