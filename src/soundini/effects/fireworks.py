"""The effect ``fireworks``: dusk falls, and at each onset a shell bursts behind the skyline.

A *shell* is one or two spheres of *stars*, which fly apart, slow down, sink and burn out. Points are complex numbers: column +
i row. A *unit* is a pixel of a frame that is 540 pixels high.
"""

from collections.abc import Iterator
from dataclasses import dataclass
from typing import Literal

import cv2
import numpy as np

from soundini.base.pixels import LUMA, blur, scale, screen, smoothstep, tint
from soundini.base.resize import shrink
from soundini.kit import (
    Canvas,
    Factor,
    Layer,
    Moment,
    Scene,
    Settings,
    Size,
    Spot,
    effect,
    pointed,
    rgb,
)
from soundini.kit.amounts import darkness_amount, recent_onsets
from soundini.kit.dusk import darken, draw_night_sky
from soundini.kit.lamps import LIGHT_SPACING, figure_matte, halo_around, illuminate
from soundini.kit.open_sky import MIN_SKY_COVERAGE, choose_open_column, distant_matte, sky_height
from soundini.kit.strokes import draw_lines

PALETTES = {
    "mixed": ("#ff3b4e", "#ffc14d", "#45a2ff", "#ff4fd8", "#4dff9a", "#ffd98a", "#a970ff"),
    "gold": ("#ffb83d", "#ffe2a3", "#ff9a2e"),
    "warm": ("#ff3b4e", "#ffc14d", "#ff5fb0"),
    "cold": ("#45a2ff", "#b9f2ff", "#a970ff"),
}
TWILIGHT_GAIN = (0.25, 0.27, 0.42)
ZENITH_COLOR = (0.02, 0.025, 0.09)
HORIZON_COLOR = (0.26, 0.2, 0.38)
SHELL_RADIUS = 0.4  # in an open sky, in frame heights
SKYLESS_ROOM = 0.65  # factor on the space available to shells in a scene without sky
POINTED_SIZE = 0.8  # size factor for a shell at a point that the user chose
DISTANT_SIZE = 0.36  # size factor for a distant shell
DISTANT_GAP_SECONDS = 0.7
DISTANT_STRIDE = 0.618  # horizontal step between distant shells; the golden ratio spreads them
FIGURE_MARGIN = 0.12  # frame heights around people, within which the background stays bright
HALOS = ((0.55, 4), (1.1, 26))  # (brightness, sigma in units) of each halo

SHELL_SECONDS = 2.6  # maximum lifetime of a shell
DRAG = 3.6  # per second
SINKING_SPEED = 0.24  # radii a second, once the stars have slowed down
TRAIL_SEGMENTS = 6
EMBER_COLOR = np.array([1.0, 0.55, 0.2])
GOLDEN_ANGLE = np.pi * (3 - np.sqrt(5))
STAR_GROUPS = 3  # groups of stars that burn out one after the other
NEAR_RADIUS = 160  # units; a smaller shell is far away, and has fewer and fainter stars


@dataclass(frozen=True)
class Starburst:
    """One sphere of stars in a shell.

    Args:
        stars: the number of stars.
        reach: the sphere's radius, as a fraction of the shell's radius.
        trail: the length of each star's glowing trail, in seconds of flight.
        life: the stars' lifetime in seconds.
    """

    stars: int
    reach: float
    trail: float
    life: float


PEONY = (Starburst(210, 1.0, 0.3, 1.9), Starburst(60, 0.5, 0.2, 1.5))
CHRYSANTHEMUM = (Starburst(180, 1.0, 0.7, 2.1), Starburst(40, 0.35, 0.3, 1.3))
WILLOW = (Starburst(140, 0.95, 1.3, SHELL_SECONDS),)
SHELL_KINDS = (PEONY, CHRYSANTHEMUM, PEONY, CHRYSANTHEMUM, WILLOW)


class FireworksSettings(Settings):
    colors: Literal["mixed", "gold", "warm", "cold"] = "mixed"
    """Colours of the shells."""
    size: Size = 1.0
    """Factor on their size."""
    distant: Factor = 1.0
    """Factor on the number of small shells that open between the bangs."""


@dataclass(frozen=True)
class Shell:
    """A shell at one moment. Lengths are pixels.

    Args:
        age: seconds since it burst.
        colors: the colours of its outer and its inner stars, ``[2, 3]``.
        seed: chooses its kind and the paths of its stars.
    """

    row: float
    column: float
    radius: float
    age: float
    colors: np.ndarray
    seed: int

    @property
    def light(self) -> float:
        """How brightly the shell lights the scene, from 1 to 0. The light only decays, so each shell is a single flash."""
        return float(np.exp(-self.age / 0.6) * (1 - self.age / SHELL_SECONDS))

    def draw(self, image: np.ndarray, unit: float) -> None:
        """Draw the stars and their trails into ``uint8 [H, W, 3]``."""
        rng = np.random.default_rng(self.seed)
        closeness = min(1.0, self.radius / unit / NEAR_RADIUS)
        width = max(unit, unit**0.5)
        white = 0.35 + 0.65 * np.exp(-self.age / 0.2)
        for burst, color in zip(
            SHELL_KINDS[self.seed % len(SHELL_KINDS)], self.colors, strict=False
        ):
            count = round(burst.stars * (0.2 + 0.8 * closeness))
            trails = self._trails(burst, count, rng)
            sparkles = np.sin(rng.uniform(20, 45, count) * self.age + rng.random(count))
            for group in range(STAR_GROUPS):
                spent = self.age / (burst.life * (1 - 0.15 * group))
                if spent >= 1:
                    continue
                light = closeness**0.4 * (1 - float(smoothstep(spent, 0.45, 1)))
                stars = trails[group::STAR_GROUPS]
                for segment in range(TRAIL_SEGMENTS):
                    fresh = (segment + 1) / TRAIL_SEGMENTS
                    paint = light * fresh**1.3 * (color + (EMBER_COLOR - color) * 0.6 * (1 - fresh))
                    draw_lines(image, stars[:, segment : segment + 2], paint, width)
                heads = stars[sparkles[group::STAR_GROUPS] > 3 * spent - 2.3, -1]
                paint = light**0.5 * (color + (1 - color) * white)
                draw_lines(image, np.stack([heads, heads], 1), paint, width * (0.7 + closeness))

    def _trails(self, burst: Starburst, count: int, rng: np.random.Generator) -> np.ndarray:
        """Return the trails of stars that are spread evenly over a sphere, from tail to head: ``[N, SEGMENTS + 1]``."""
        number = np.arange(count)
        depth = (number + 0.5) / count
        angle = GOLDEN_ANGLE * number + rng.normal(0, 0.09, count)
        speed = np.sqrt(1 - depth**2) * rng.uniform(0.82, 1.06, count)
        age = self.age + 0.04  # so that the shell is visible in the frame of the bang
        times = np.linspace(max(0.15 * age, age - burst.trail), age, TRAIL_SEGMENTS + 1)
        flown = 1 - np.exp(-DRAG * times)
        points = burst.reach * (speed * np.exp(1j * angle))[:, None] * (0.85 * flown + 0.12 * times)
        points += 1j * SINKING_SPEED * (times - flown / DRAG) * (0.5 + 0.35 * times)
        return complex(self.column, self.row) + self.radius * points


def _spot(scene: Scene[FireworksSettings]) -> Spot:
    shell = _shell_at_onset(scene, scene.moment)
    height = scene.size[0]
    side = 2 * shell.radius / height
    return Spot(shell.row / height, shell.column / height, side, side)


@effect(
    "fireworks",
    labels={"ko": "불꽃놀이"},
    color="#e879f9",
    needs={"layout"},
    lingers=3.0,
    takes_things=True,
    darkens=True,
    settings=FireworksSettings,
    spot=_spot,
)
def fireworks(scene: Scene[FireworksSettings], canvas: Canvas) -> Iterator[Layer]:
    """Let dusk fall, and open a shell behind the skyline at every bang."""
    amount = canvas.amount = darkness_amount(scene.amount)
    darken(scene, canvas, TWILIGHT_GAIN, saturation=0.7)
    draw_night_sky(scene, canvas, ZENITH_COLOR, HORIZON_COLOR)
    shells = [_shell_at_onset(scene, each) for each in recent_onsets(scene, SHELL_SECONDS)]
    lines = np.zeros((*scene.size, 3), np.uint8)
    for shell in [*_distant_shells(scene), *shells]:
        shell.draw(lines, scene.unit)
    backdrop = distant_matte(scene, canvas.sky)
    if scene.layout.sky < MIN_SKY_COVERAGE:
        backdrop = _darken_backdrop(scene, canvas, backdrop)

    yield "light"
    stars = scale(lines.astype(np.float32), backdrop * np.float32(amount / 255))
    halo = halo_around(scene, stars, HALOS)
    figures = figure_matte(scene)
    light = np.zeros((*figures.shape, 3), np.float32)
    rows, columns = scene.grid(LIGHT_SPACING)
    small_backdrop = shrink(backdrop, rows.shape[::-1])
    # People stand between the camera and the shells, and get less light.
    unshaded = 1 - 0.55 * figures
    # Each shell lights the scene, and flashes in the air around it.
    for shell in shells:
        distance = np.hypot(rows - shell.row, columns - shell.column) / shell.radius
        color = 0.08 + 0.92 * shell.colors[0] ** 1.5
        color *= amount * shell.light * min(1.0, 0.4 / float(color @ LUMA))
        light += tint(1.2 * unshaded / (1 + (distance / 2.4) ** 2), color)
        flash = 0.22 * np.exp(-distance) + 1.5 * shell.light**4 * np.exp(-7 * distance)
        halo += tint(small_backdrop * flash, color)
    illuminate(scene, canvas, light)
    screen(canvas.picture, cv2.scaleAdd(stars, 1.25, scene.enlarged(halo)))


def _darken_backdrop(scene: Scene, canvas: Canvas, backdrop: np.ndarray) -> np.ndarray:
    """Darken the upper part of a scene without sky, and return the matte in which shells are visible there."""
    upper = 1 - smoothstep(scene.coarse_grid[0] / scene.size[0], 0.3, 0.8)
    # Leave a margin around figures, or arms that their mattes miss would be darkened too.
    near = blur(1 - scene.coarse(backdrop), FIGURE_MARGIN * len(upper))
    canvas.paint(0.65 * upper * smoothstep(near, 0.35, 0), ZENITH_COLOR, row=0)
    return backdrop * scene.enlarged(upper)


def _distant_shells(scene: Scene[FireworksSettings]) -> list[Shell]:
    """Return small shells that burst at regular intervals, independently of onsets. They do not light the scene."""
    if not scene.settings.distant:
        return []
    gap = DISTANT_GAP_SECONDS / scene.settings.distant
    time = scene.moment.time
    right, down = scene.moment.camera
    span = 1.3 * scene.size[1]
    shells = []
    for number in range(int((time - SHELL_SECONDS) // gap), int(time // gap) + 1):
        rng = scene.draws("distant", number).rng
        age = time - gap * (number + rng.random())
        if 0 <= age < SHELL_SECONDS:
            row = rng.uniform(0.25, 0.7) * sky_height(scene) + down
            across = number * DISTANT_STRIDE + 0.2 * rng.random()
            column = (across * span + right) % span - 0.12 * span
            size = DISTANT_SIZE * min(scene.size)
            shells.append(_make_shell(scene, rng, (row, column), size, age))
    return shells


def _shell_at_onset(scene: Scene[FireworksSettings], onset: Moment) -> Shell:
    """Return the shell of an onset, at the user's point or where the sky was open. It then moves with the scene."""
    rng = scene.draws("bang", onset.strike).rng
    if point := pointed(scene):
        return _make_shell(scene, rng, point[:2], POINTED_SIZE * min(scene.size), onset.age)
    height, width = scene.box_size
    column, openness = choose_open_column(scene, onset, rng)
    room = min(0.95, 0.3 + openness) if scene.layout.sky >= MIN_SKY_COVERAGE else SKYLESS_ROOM
    row = scene.box[0].start + room * rng.uniform(0.2, 0.38) * height + onset.camera_since_onset[1]
    size = room**0.5 * min(scene.size[0], 1.3 * height, 1.3 * width)
    return _make_shell(scene, rng, (row, column), size, onset.age)


def _make_shell(
    scene: Scene[FireworksSettings],
    rng: np.random.Generator,
    place: tuple[float, float],
    size: float,
    age: float,
) -> Shell:
    radius = float(SHELL_RADIUS * size * scene.settings.size * rng.uniform(0.8, 1.15))
    colors = rng.permutation([rgb(color) for color in PALETTES[scene.settings.colors]])
    return Shell(*place, radius, age, colors[:2], int(rng.integers(2**30)))
