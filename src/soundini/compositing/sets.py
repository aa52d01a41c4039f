"""Draw the empty set of a place: its sky, hills and trees. It is only ever seen out of focus."""

from dataclasses import dataclass
from functools import cached_property

import numpy as np

from soundini.base.pixels import blend, lerp, read_lattice, scale, smoothstep, tint
from soundini.hearing.looks import is_rain, is_water
from soundini.hearing.table import MOTIONS, Look

_DAYS = np.array(
    [
        ((0.34, 0.54, 0.8), (0.8, 0.88, 0.95), (1, 1, 1)),
        ((0.42, 0.6, 0.82), (0.95, 0.92, 0.86), (1.03, 1, 0.94)),
        ((0.35, 0.55, 0.78), (0.86, 0.91, 0.93), (0.99, 1, 1)),
        ((0.4, 0.53, 0.74), (1, 0.88, 0.74), (1.06, 0.99, 0.88)),
    ],
    np.float32,
)
"""Colours of the zenith, the haze and the sunlight, of which the seed chooses one row."""
_RAINY = np.array(((0.42, 0.46, 0.52), (0.68, 0.72, 0.75), (0.8, 0.83, 0.87)), np.float32)
_HILLS = np.array((0.33, 0.45, 0.55), np.float32)
_SHADED, _SUNLIT = np.array(((0.07, 0.11, 0.08), (0.43, 0.5, 0.27)), np.float32)
"""Colours of leaves."""
_STONES = np.array((0.56, 0.53, 0.46), np.float32)
_MIRRORED = np.array((0.55, 0.68, 0.45), np.float32)
_BENDS = 2.6
"""Distance between the bends of a river that a pan passes, in frame heights."""


@dataclass(frozen=True, eq=False)
class EmptySet:
    """The places of some pixels in a set, ``[h, w]`` in shorter sides of the frame.

    Args:
        below: distance below the horizon.
        aside: distance to the right of where the camera first looked.
        seconds: for which its clouds have drifted.
    """

    below: np.ndarray
    aside: np.ndarray
    seed: int
    seconds: float

    def around_ground(self, ground: np.ndarray, look: Look) -> tuple[np.ndarray, np.ndarray]:
        """Put a sky above a picture of the ground, and land where they meet. Also return the alpha of all but the sky."""
        zenith, haze, sun = _RAINY if is_rain(look) else _DAYS[self.seed % len(_DAYS)]
        below, is_sea = self.below, is_water(look) and look.motion == MOTIONS["surge"]
        air = lerp(haze, zenith, 0.45 * is_water(look))
        picture = blend(ground * sun, air, 0.4 * np.exp(-below.clip(0) / 0.09))
        land = smoothstep(below, -0.003, 0.003)
        picture = blend(self._sky(zenith, haze, sun), picture, land)
        ridges = (self._noise(1, 1.1, 0) - 0.9 * is_sea + 1.2).clip(0) * (0.045 - 0.02 * is_sea)
        hills = smoothstep(below + ridges * (1 + 0.12 * self._noise(2, 7, 0)), 0, 0.005) * (
            1 - land
        )
        picture = blend(picture, lerp(_HILLS, haze, 0.4) * sun, hills)
        if is_sea:
            return picture, land + hills
        if is_water(look):
            return self._between_banks(picture, haze, sun, land + hills)
        crowns = 0.028 + 0.02 * self._noise(3, 2.2, 0).clip(-1) + 0.007 * self._noise(4, 16, 16)
        trees = smoothstep(below + crowns, 0, 0.006) * smoothstep(below, 0.018, 0.004)
        leaves = lerp(self._leaves(20) * sun, haze, 0.22)
        return blend(picture, leaves, trees), np.maximum(land + hills, trees)

    def below_sky(self, sky: np.ndarray) -> np.ndarray:
        """Put dark land below a picture of the sky. It has the sky's light, so lightning shows on it."""
        below, light = self.below, np.quantile(sky[::4, ::4], 0.6, (0, 1)).astype(np.float32)
        glow = (1.35 * light + 0.1).clip(0, 1)
        picture = blend(sky, glow, 0.7 * np.exp(below.clip(max=0) / 0.13))
        hills = 0.05 + 0.028 * self._noise(1, 1.1, 0) + 0.004 * self._noise(2, 7, 0)
        picture = blend(picture, 0.62 * light, smoothstep(below + hills, 0, 0.006))
        crowns = 0.018 * self._noise(3, 2.2, 0) + 0.009 * self._noise(4, 16, 16)
        land = (0.5 * self._leaves(9) + 0.2) * light
        return blend(picture, land, smoothstep(below + crowns, 0, 0.008))

    def _sky(self, zenith: np.ndarray, haze: np.ndarray, sun: np.ndarray) -> np.ndarray:
        up = (-self.below).clip(0)
        sky = haze + tint(np.tanh(2.6 * up) ** 0.8, zenith - haze)
        # Clouds lie on a ceiling, so they shrink towards the horizon.
        far = 1 / (up + 0.4)
        clouds = self._fractal(5, 1.5 * self.aside * far**0.6 - 0.02 * self.seconds, 2.6 * far)
        cover = 0.8 * smoothstep(clouds, 0.1, 1.5) * smoothstep(up, 0, 0.08)
        white = tint(1 - 0.1 * smoothstep(clouds, 1, 2.4), (0.97 * sun).clip(0, 1))
        return blend(sky, white, cover)

    def _between_banks(
        self, picture: np.ndarray, haze: np.ndarray, sun: np.ndarray, solid: np.ndarray
    ) -> tuple[np.ndarray, np.ndarray]:
        """Add wooded banks that come nearer towards both sides, and darken the water that mirrors them."""
        turn = np.pi * (self.aside - 0.25 * self._lattice[0, 0].clip(-1, 1)) / _BENDS
        near = np.abs(np.sin(turn)) ** 1.3
        above = 0.012 + 0.17 * near + 0.006 * self._noise(3, 9, 0) - self.below
        mirrored = 0.6 * smoothstep(above, -0.04 - 0.25 * near, 0) * (above < 0.004)
        picture = blend(picture, picture * _MIRRORED, mirrored)
        # Three rows of trees, of which the farthest is the tallest and the palest.
        for row, (height, air) in enumerate(((0.8, 0.3), (0.5, 0.12), (0.2, 0.03))):
            outline = self._fractal(20 + row, (6 + 2 * row) * self.aside, 5 * self.below)
            tall = height * (0.1 + near) * (1 + 0.2 * outline)
            leaves = scale(
                self._leaves(11 - row), 0.6 + 0.55 * (above / tall.clip(0.01)).clip(0, 1)
            )
            trees = blend(leaves * sun, haze, air + 0.2 * (1 - near) ** 4)
            alpha = smoothstep(above, -0.004, 0.004) * smoothstep(tall - above, 0, 0.012)
            picture, solid = blend(picture, trees, alpha), np.maximum(solid, alpha)
        stones = smoothstep(np.abs(above - 0.004), 0.008 + 0.03 * near, 0)
        stones *= smoothstep(self._noise(10, 22, 45), -0.6, 0.9)
        return blend(picture, _STONES * sun, stones), solid

    def _leaves(self, fineness: int) -> np.ndarray:
        """Return sunlit and shaded foliage, with glints that a lens turns into discs."""
        lit = self._fractal(fineness, fineness * self.aside, 1.2 * fineness * self.below, 0.85)
        leaves = _SHADED + tint(smoothstep(0.55 * lit, -1.3, 1.6), _SUNLIT - _SHADED)
        return leaves + 0.3 * smoothstep(self._noise(13, 90, 90) + 0.3 * lit, 2.2, 2.8)[..., None]

    def _fractal(self, number: int, x: np.ndarray, y: np.ndarray, gain: float = 0.58) -> np.ndarray:
        return np.sum([gain**n * self._read(number + n, 2**n * x, 2**n * y) for n in range(4)], 0)

    def _noise(self, number: int, across: float, down: float) -> np.ndarray:
        return self._read(number, across * self.aside, down * self.below)

    def _read(self, number: int, x: np.ndarray, y: np.ndarray) -> np.ndarray:
        """Read one of many fields of smooth noise, whose deviation and features are about 1."""
        return read_lattice(self._lattice, y + 7.3 * number, x + 11.7 * number)

    @cached_property
    def _lattice(self) -> np.ndarray:
        return np.random.default_rng(self.seed).standard_normal((97, 97), np.float32)
