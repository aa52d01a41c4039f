"""Draft and draw the cloud of a sampled explosion."""

import math

import numpy as np

from soundini.base.pixels import blend, blur, grey, scale, smoothstep, tint
from soundini.compositing.layers import CuedFrame, lay_over
from soundini.compositing.sites import track_explosions
from soundini.compositing.sprites import Sprite
from soundini.kit.layout import Spot
from soundini.legacy.keyframes.plates import Eddies, blank_draft, overexpose

BURSTING = 0.08
"""Seconds in which an explosion gets two thirds of the way to its first size."""
SWELLING = 0.2
RISING = 0.16
"""How much a cloud grows in its first second, and how far it rises, in its heights."""
PUFFS = ((-0.2, 0.55, -0.8, 0), (0.24, 0.5, 0.7, 0.1), (0, 0.7, -0.6, 0.3), (0, 1, 1.15, 1))
"""Copies of the plate in a cloud: how far aside, height, width, and how fast each rises."""
SMOKE = np.array([0.66, 0.62, 0.58], np.float32)
"""Factor on the grey of a plate. Smoke was sampled light, to be seen against black."""


class SampledCloud:
    """The :class:`~soundini.compositing.sprites.Element` of an explosion, which bursts, swells and thins."""

    update = staticmethod(track_explosions)

    def extent(self, at: CuedFrame, sprite: Sprite) -> Spot:
        spot, size = sprite.spot_at(at), cloud_size(at, sprite)
        height = size * (1 + RISING * sprite.age)
        return Spot(spot.row + 0.2 * size, spot.column, height, 1.2 * size)

    def draft(self, at: CuedFrame, sprite: Sprite, plate: np.ndarray, rows: int) -> np.ndarray:
        extent = self.extent(at, sprite)
        layer, spot = blank_draft(sprite.spot_at(at), extent, rows)
        size = cloud_size(at, sprite) / max(extent.height, 1e-3)
        return draw_cloud(layer, at, sprite, plate, spot, size)

    def layer(self, at: CuedFrame, sprite: Sprite, picture: np.ndarray) -> np.ndarray:
        layer = np.zeros((*at.scene.size, 4), np.float32)
        eddies = Eddies(at.seed, 0.5 * math.sqrt(sprite.age) + 0.1 * sprite.age, 0.05)
        colours = overexpose(picture[..., :3], 1.02 + math.exp(-sprite.age / 0.08))
        lay_over(layer, np.dstack([colours, picture[..., 3]]), self.extent(at, sprite), eddies)
        return sprite.opacity * layer


def cloud_size(at: CuedFrame, sprite: Sprite) -> float:
    """Return the height of an explosion, which bursts and then swells."""
    spot = sprite.spot_at(at)
    age = sprite.age + float(at.cue.durations[0]) / 2
    grown = -math.expm1(-age / BURSTING) * (0.7 + SWELLING * math.sqrt(age))
    return min(spot.height, 1.1 * spot.width, spot.row + 0.25) * sprite.size * grown


def draw_cloud(
    layer: np.ndarray, at: CuedFrame, sprite: Sprite, plate: np.ndarray, spot: Spot, size: float
) -> np.ndarray:
    """Draw an explosion into premultiplied RGBA, and return that. Its head rises from its base."""
    age = sprite.age + float(at.cue.durations[0]) / 2
    plate = _key_billows(plate, sprite.opacity, at.scene.brightness, 1.15 + math.exp(-age / 0.15))
    for number, (aside, high, wide, rises) in enumerate(PUFFS):
        row = spot.row + size * (0.17 * high - rises * RISING * age)
        puff = Spot(row, spot.column + aside * size * (1 + 0.15 * age), high * size, wide * size)
        eddies = Eddies(at.seed + number, 0.5 * math.sqrt(age) + 0.1 * age, 0.05)
        lay_over(layer, plate, puff, eddies)
    return layer


def _key_billows(
    picture: np.ndarray, opacity: float, daylight: float, exposure: float
) -> np.ndarray:
    """Key out the black around a cloud, but not its shadows, and return it as premultiplied RGBA."""
    side = len(picture)
    light = picture.max(2)
    radius = np.hypot(*(np.indices(light.shape, np.float32) / side - 0.5))
    body = (0.45 * light + 0.55 * blur(light, 0.035 * side)) * smoothstep(radius, 0.52, 0.3)
    # Thin smoke goes first.
    alpha = opacity * smoothstep(body, 0.07, 0.42 / max(opacity, 0.05))
    # Its edge takes the colours from within, or the black would outline it.
    weight = light**2 + 1e-4
    within = scale(blur(scale(picture, weight), 0.025 * side), 0.9 / blur(weight, 0.025 * side))
    picture = blend(within, picture, smoothstep(body, 0.1, 0.5))
    chroma = np.ptp(picture, axis=2)
    heat = smoothstep(np.maximum(chroma, 1.5 * light * blur(chroma, 0.025 * side)), 0.1, 0.4)
    colours = blend(
        tint(0.15 + grey(picture), SMOKE * daylight), overexpose(picture, exposure), heat
    )
    return np.dstack([scale(colours, alpha), alpha])
