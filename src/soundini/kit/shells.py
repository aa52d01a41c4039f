"""Shells of fireworks: stars that fly apart, slow down, sink and burn out."""

from __future__ import annotations

from dataclasses import dataclass

import cv2
import numpy as np

from soundini.kit.pixels import smoothstep
from soundini.kit.sprites import SUBPIXEL_BITS, subpixels

SECONDS = 2.6  # after which every shell has burnt out
DRAG = 3.6  # per second
SINKING = 0.2  # radii per second, once the stars have slowed down
SEGMENTS = 6  # of a star's trail
EMBERS = np.array([1.0, 0.55, 0.2])
GOLDEN_ANGLE = np.pi * (3 - np.sqrt(5))
BRIGHTNESS_STEPS = 3  # groups of stars that burn out one after the other


@dataclass(frozen=True)
class Burst:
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


PEONY = (Burst(150, 1.0, 0.3, 1.9), Burst(60, 0.5, 0.2, 1.5))
CHRYSANTHEMUM = (Burst(130, 1.0, 0.7, 2.1), Burst(40, 0.35, 0.3, 1.3))
WILLOW = (Burst(100, 0.95, 1.3, SECONDS),)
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
        for burst, color in zip(KINDS[self.seed % len(KINDS)], self.colors, strict=False):
            ways = self._ways(burst, rng)
            sparkles = np.sin(rng.uniform(20, 45, burst.stars) * self.age + rng.random(burst.stars))
            for group in range(BRIGHTNESS_STEPS):
                spent = self.age / (burst.life * (1 - 0.15 * group))
                if spent >= 1:
                    continue
                light = 255 * (1 - float(smoothstep(spent, 0.45, 1)))
                stars = ways[group::BRIGHTNESS_STEPS]
                for segment in range(SEGMENTS):
                    fresh = (segment + 1) / SEGMENTS
                    paint = light * fresh**1.3 * (color + (EMBERS - color) * 0.6 * (1 - fresh))
                    _lines(sheet, stars[:, segment : segment + 2], paint, unit)
                lit = sparkles[group::BRIGHTNESS_STEPS] > 3 * spent - 2.3
                white = 0.45 + 0.55 * np.exp(-self.age / 0.25)
                paint = light**0.5 * 255**0.5 * (color + (1 - color) * white)
                _lines(sheet, stars[lit][:, [-1, -1]], paint, unit * (1.4 + self.radius / unit / 300))

    def _ways(self, burst: Burst, rng: np.random.Generator) -> np.ndarray:
        """Return the trails of stars that are spread evenly over a sphere, from tail to head: ``[N, SEGMENTS + 1, 2]``."""
        number = np.arange(burst.stars)
        depth = (number + 0.5) / burst.stars
        angle = GOLDEN_ANGLE * number + rng.normal(0, 0.07, burst.stars)
        speed = np.sqrt(1 - depth**2) * rng.uniform(0.88, 1.04, burst.stars)
        age = self.age + 0.04  # so that the frame of the bang shows it
        times = np.linspace(max(0.15 * age, age - burst.trail), age, SEGMENTS + 1)
        flown = 1 - np.exp(-DRAG * times)
        points = burst.reach * (speed * np.exp(1j * angle))[:, None] * (0.85 * flown + 0.12 * times)
        points += 1j * SINKING * (times - flown / DRAG) * (0.5 + 0.35 * times)
        points = complex(self.column, self.row) + self.radius * points
        return subpixels(np.stack([points.real, points.imag], -1))


def _lines(sheet: np.ndarray, lines: np.ndarray, paint: np.ndarray, width: float) -> None:
    """Draw lines ``[N, 2, 2]``. Those thinner than a pixel are dimmer."""
    color = (paint * min(1.0, width**0.5)).tolist()
    points = list(np.ascontiguousarray(lines))
    cv2.polylines(sheet, points, False, color, max(1, round(width)), cv2.LINE_AA, SUBPIXEL_BITS)
