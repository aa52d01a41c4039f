"""Shells of fireworks: stars that fly apart, slow down, sink and burn out."""

from dataclasses import dataclass

import numpy as np

from soundini.base.pixels import smoothstep
from soundini.kit.strokes import draw_lines

SECONDS = 2.6  # after which every shell has burnt out
DRAG = 3.6  # per second
SINKING = 0.24  # radii per second, once the stars have slowed down
SEGMENTS = 6  # of a star's trail
EMBERS = np.array([1.0, 0.55, 0.2])
GOLDEN_ANGLE = np.pi * (3 - np.sqrt(5))
GROUPS = 3  # of stars that burn out one after the other
NEAR_RADIUS = 160  # units; a smaller shell is far away, and shows fewer and fainter stars


@dataclass(frozen=True)
class Starburst:
    """A sphere of stars in a shell.

    Args:
        stars: their number.
        reach: as a fraction of the shell's radius.
        trail: seconds for which the way of a star glows.
        life: seconds until they have burnt out.
    """

    stars: int
    reach: float
    trail: float
    life: float


PEONY = (Starburst(210, 1.0, 0.3, 1.9), Starburst(60, 0.5, 0.2, 1.5))
CHRYSANTHEMUM = (Starburst(180, 1.0, 0.7, 2.1), Starburst(40, 0.35, 0.3, 1.3))
WILLOW = (Starburst(140, 0.95, 1.3, SECONDS),)
KINDS = (PEONY, CHRYSANTHEMUM, PEONY, CHRYSANTHEMUM, WILLOW)


@dataclass(frozen=True)
class Shell:
    """A shell at one moment. Lengths are pixels.

    Args:
        age: seconds since it burst.
        colors: of its outer and its inner stars, ``[2, 3]``.
        seed: chooses its kind and the ways of its stars.
    """

    row: float
    column: float
    radius: float
    age: float
    colors: np.ndarray
    seed: int

    @property
    def light(self) -> float:
        """How brightly it lights the scene, from 1 to 0. It only falls, so that a shell is one flash."""
        return float(np.exp(-self.age / 0.6) * (1 - self.age / SECONDS))

    def draw(self, sheet: np.ndarray, unit: float) -> None:
        """Draw the stars and their trails into ``uint8 [H, W, 3]``."""
        rng = np.random.default_rng(self.seed)
        near = min(1.0, self.radius / unit / NEAR_RADIUS)
        white = 0.35 + 0.65 * np.exp(-self.age / 0.2)
        for burst, color in zip(KINDS[self.seed % len(KINDS)], self.colors, strict=False):
            count = round(burst.stars * (0.2 + 0.8 * near))
            ways = self._ways(burst, count, rng)
            sparkles = np.sin(rng.uniform(20, 45, count) * self.age + rng.random(count))
            for group in range(GROUPS):
                spent = self.age / (burst.life * (1 - 0.15 * group))
                if spent >= 1:
                    continue
                light = near**0.4 * (1 - float(smoothstep(spent, 0.45, 1)))
                stars = ways[group::GROUPS]
                for segment in range(SEGMENTS):
                    fresh = (segment + 1) / SEGMENTS
                    paint = light * fresh**1.3 * (color + (EMBERS - color) * 0.6 * (1 - fresh))
                    draw_lines(sheet, stars[:, segment : segment + 2], paint, max(unit, unit**0.5))
                heads = stars[sparkles[group::GROUPS] > 3 * spent - 2.3, -1]
                paint = light**0.5 * (color + (1 - color) * white)
                draw_lines(
                    sheet, np.stack([heads, heads], 1), paint, max(unit, unit**0.5) * (0.7 + near)
                )

    def _ways(self, burst: Starburst, count: int, rng: np.random.Generator) -> np.ndarray:
        """Return the trails of stars that are spread evenly over a sphere, from tail to head: ``[N, SEGMENTS + 1]``."""
        number = np.arange(count)
        depth = (number + 0.5) / count
        angle = GOLDEN_ANGLE * number + rng.normal(0, 0.09, count)
        speed = np.sqrt(1 - depth**2) * rng.uniform(0.82, 1.06, count)
        age = self.age + 0.04  # so that the frame of the bang shows it
        times = np.linspace(max(0.15 * age, age - burst.trail), age, SEGMENTS + 1)
        flown = 1 - np.exp(-DRAG * times)
        points = burst.reach * (speed * np.exp(1j * angle))[:, None] * (0.85 * flown + 0.12 * times)
        points += 1j * SINKING * (times - flown / DRAG) * (0.5 + 0.35 * times)
        return complex(self.column, self.row) + self.radius * points
