"""Draw a procedural landscape from noise: sky, clouds, hills and trees. It is the initial image of a :class:`.scenery.Scenery`.

Lengths are relative to the frame's shorter side, and colours are in [0, 1].
"""

from collections.abc import Iterator
from dataclasses import dataclass
from functools import cached_property
from typing import Literal

import numpy as np

from soundini.base.pixels import blend, lerp, read_lattice, scale, smoothstep, tint
from soundini.sound.hearing.looks import blazes, is_rain, is_water
from soundini.sound.hearing.table import MOTIONS, Look

Land = Literal["sea", "river", "hills", "rain", "skyline", "smoke"]
"""The kinds of landscape. A skyline is only the land, below a sky that is sampled separately."""

_DAYS = np.array(
    [
        ((0.34, 0.54, 0.8), (0.8, 0.88, 0.95), (1, 1, 1)),
        ((0.42, 0.6, 0.82), (0.95, 0.92, 0.86), (1.03, 1, 0.94)),
        ((0.35, 0.55, 0.78), (0.86, 0.91, 0.93), (0.99, 1, 1)),
        ((0.4, 0.53, 0.74), (1, 0.88, 0.74), (1.06, 0.99, 0.88)),
    ],
    np.float32,
)
"""Colours of the zenith, the haze and the sunlight on four days, of which the seed chooses one."""
_RAINY_DAY = np.array(((0.42, 0.46, 0.52), (0.68, 0.72, 0.75), (0.8, 0.83, 0.87)), np.float32)
_HILL_COLOURS = np.array(((0.3, 0.42, 0.55), (0.22, 0.34, 0.3)), np.float32)  # far and near
_SHADED_LEAVES = np.array((0.07, 0.11, 0.08), np.float32)
_SUNLIT_LEAVES = np.array((0.43, 0.5, 0.27), np.float32)
_STONES = np.array((0.56, 0.53, 0.46), np.float32)
_UNLIT_SMOKE = np.array((0.07, 0.04, 0.04), np.float32)
_FIRELIT_SMOKE = np.array((0.9, 0.36, 0.1), np.float32)
_GRASS = (0.36, 0.44, 0.24)
_WATER = (0.3, 0.45, 0.55)
_GROUND_FADE = 0.05  # distance below the horizon over which the scenery gives way to the ground
_BEND_SPACING = 2.6  # distance between the river bends that come into view during a pan


def land_of(look: Look, *, is_sky: bool) -> Land:
    """Choose the landscape for ``look``, the description of a sound's effect. ``is_sky``: whether that effect is the sky."""
    if is_sky:
        return "smoke" if blazes(look) else "skyline"
    if is_rain(look):
        return "rain"
    if is_water(look):
        return "sea" if look.motion == MOTIONS["surge"] else "river"
    return "hills"


@dataclass(frozen=True, eq=False)
class Landscape:
    """Draws a landscape at the coordinates ``below`` and ``aside``, each ``[h, w]``.

    Args:
        below: distance below the horizon.
        aside: distance to the right of where the camera first looked.
    """

    below: np.ndarray
    aside: np.ndarray
    seed: int

    def draw(self, kind: Land, look: Look) -> tuple[np.ndarray, np.ndarray, np.ndarray, np.ndarray]:
        """Return the colours and the three mattes of a :class:`.scenery.Scenery`."""
        zenith, haze, sun = _RAINY_DAY if kind == "rain" else _DAYS[self.seed % len(_DAYS)]
        is_above = smoothstep(self.below, 0.003, -0.003)
        ground = _WATER if is_water(look) else look.colour if kind == "hills" else ()
        sky = self._smoke() if kind == "smoke" else self._sky(zenith, haze, sun)
        image = blend(sky, sun * np.array(ground or _GRASS, np.float32), 1 - is_above)
        land, mirrored = np.zeros_like(is_above), np.zeros_like(is_above)
        for hills, colours in self._hills(kind, haze):
            image = blend(image, colours * sun, hills * is_above)
            land = np.maximum(land, hills * is_above)
        if kind == "river":
            image, land, mirrored = self._with_banks(image, haze, sun, land)
        elif kind != "sea":
            crowns = 0.03 + 0.02 * self._noise(3, 2.2, 0).clip(-1)
            crowns += 0.005 * self._fractal(4, 22 * self.aside, 22 * self.below)
            trees = smoothstep(self.below + crowns, 0, 0.004) * smoothstep(self.below, 0.014, 0.004)
            image = blend(image, lerp(self._leaves(26) * sun, haze, 0.14), trees)
            land = np.maximum(land, trees)
        if kind == "smoke":
            image = blend(image, 0.3 * image * _FIRELIT_SMOKE, np.maximum(land, 1 - is_above))
        if kind in ("hills", "skyline"):  # things on the ground become too small to tell apart
            is_above = smoothstep(self.below, _GROUND_FADE, 0.004)
        return image.clip(0, 1), land, np.maximum(land, is_above), mirrored

    def _hills(self, kind: Land, haze: np.ndarray) -> Iterator[tuple[np.ndarray, np.ndarray]]:
        """Yield the alpha and the colours of a far and a near range of hills. At sea, only an island or a cape shows."""
        tall = (0.075 + 0.02 * float(np.tanh(self._lattice[1, 1]))) * (1 - 0.4 * (kind == "sea"))
        for number, (height, haziness) in enumerate(((tall, 0.42), (0.55 * tall, 0.2))):
            outline = self._fractal(30 + 5 * number, 1.3 * self.aside, 0 * self.aside, 0.45)
            ridge = height * (1.3 + 0.8 * np.tanh(outline) - 1.6 * (kind == "sea")).clip(0, 2.4)
            slanted = 16 * self.aside + 9 * self.below
            folds = self._fractal(40 + number, slanted, 13 * self.below, 0.7)
            colours = scale(_HILL_COLOURS[number] + 0 * folds[..., None], 1 + 0.09 * folds)
            yield smoothstep(self.below + ridge, 0, 0.004), lerp(colours, haze, haziness)

    def _sky(self, zenith: np.ndarray, haze: np.ndarray, sun: np.ndarray) -> np.ndarray:
        up = (-self.below).clip(0)
        sky = haze + tint(np.tanh(3.4 * up) ** 0.8, zenith - haze)
        # Clouds lie on a ceiling, so they shrink towards the horizon.
        far = 1 / (up + 0.4)
        clouds, above = (
            self._fractal(5, 2.4 * self.aside * far**0.6, 3.8 * far - x, 0.66) for x in (0, 0.2)
        )
        cover = 0.8 * smoothstep(clouds, 0.3, 1.7) * smoothstep(up, 0, 0.08)
        white = tint(1 - 0.14 * smoothstep(above - clouds, -0.3, 0.8), (0.95 * sun).clip(0, 1))
        return blend(sky, white, cover)

    def _smoke(self) -> np.ndarray:
        """Return billows that are lit from below."""
        up = (-self.below).clip(0)
        x, y = 3.2 * self.aside - 1.2 * up, 3.2 * self.below
        billows, lower = (np.abs(self._fractal(5, x, y + step, 0.5)) for step in (0, 0.16))
        lit = np.exp(-up / 0.42) * (0.55 + 0.16 * billows + 0.42 * (billows - lower))
        return _UNLIT_SMOKE + tint(lit.clip(0, 1.1), _FIRELIT_SMOKE - _UNLIT_SMOKE)

    def _with_banks(
        self, image: np.ndarray, haze: np.ndarray, sun: np.ndarray, land: np.ndarray
    ) -> tuple[np.ndarray, np.ndarray, np.ndarray]:
        """Add wooded banks that come nearer towards both sides.

        Returns:
            The image, the alpha of all land, and how strongly the water reflects the banks.
        """
        turn = np.pi * (self.aside - 0.25 * self._lattice[0, 0].clip(-1, 1)) / _BEND_SPACING
        near = np.abs(np.sin(turn)) ** 1.3
        above = 0.012 + 0.17 * near + 0.006 * self._noise(3, 9, 0) - self.below
        mirrored = 0.6 * smoothstep(above, -0.04 - 0.25 * near, 0) * (above < 0.004)
        # Three rows of trees, of which the farthest is the tallest and the palest.
        for row, (height, haziness) in enumerate(((0.8, 0.3), (0.5, 0.12), (0.2, 0.03))):
            outline = self._fractal(20 + row, (6 + 2 * row) * self.aside, 5 * self.below)
            tall = height * (0.1 + near) * (1 + 0.2 * outline)
            brightness = 0.6 + 0.55 * (above / tall.clip(0.01)).clip(0, 1)
            leaves = scale(self._leaves(17 - 2 * row), brightness)
            trees = blend(leaves * sun, haze, haziness + 0.2 * (1 - near) ** 4)
            alpha = smoothstep(above, -0.004, 0.004) * smoothstep(tall - above, 0, 0.012)
            image, land = blend(image, trees, alpha), np.maximum(land, alpha)
        stones = smoothstep(np.abs(above - 0.004), 0.008 + 0.03 * near, 0)
        stones *= smoothstep(self._noise(10, 22, 45), -0.6, 0.9)
        return blend(image, _STONES * sun, stones), np.maximum(land, stones), mirrored

    def _leaves(self, fineness: int) -> np.ndarray:
        """Return sunlit and shaded foliage, with glints."""
        lit = self._fractal(fineness, fineness * self.aside, 1.2 * fineness * self.below, 0.85)
        sunlight = smoothstep(0.55 * lit, -1.3, 1.6)
        leaves = _SHADED_LEAVES + tint(sunlight, _SUNLIT_LEAVES - _SHADED_LEAVES)
        return leaves + 0.3 * smoothstep(self._noise(13, 90, 90) + 0.3 * lit, 2.2, 2.8)[..., None]

    def _fractal(self, number: int, x: np.ndarray, y: np.ndarray, gain: float = 0.58) -> np.ndarray:
        """Sum four octaves of noise, each weaker by ``gain``."""
        return np.sum([gain**n * self._read(number + n, 2**n * x, 2**n * y) for n in range(4)], 0)

    def _noise(self, number: int, across: float, down: float) -> np.ndarray:
        return self._read(number, across * self.aside, down * self.below)

    def _read(self, number: int, x: np.ndarray, y: np.ndarray) -> np.ndarray:
        """Sample smooth noise; ``number`` selects the field. Its standard deviation and its feature size are about 1."""
        return read_lattice(self._lattice, y + 7.3 * number, x + 11.7 * number)

    @cached_property
    def _lattice(self) -> np.ndarray:
        return np.random.default_rng(self.seed).standard_normal((97, 97), np.float32)
