"""The effect ``impact``: at every onset, a flash, a shock wave, a ring of dust and a jolt of the camera.

Each part decays with the *age*, the seconds since the onset. A *unit* is a pixel of a frame that is 540 pixels high, and
*figures* are people, animals and vehicles.
"""

from collections.abc import Iterator

import numpy as np

from soundini.base.pixels import blur, smoothstep
from soundini.base.resize import shrink
from soundini.kit import (
    Canvas,
    Color,
    Factor,
    Layer,
    Scene,
    Settings,
    Size,
    Spot,
    effect,
    pointed,
    rgb,
)
from soundini.kit.amounts import fast_rising_amount, peak_amount
from soundini.kit.fragments import ambient_light
from soundini.kit.region import region_side
from soundini.kit.sites import place_at_motion
from soundini.kit.strokes import add_glowing_lines, draw_strokes
from soundini.scene.parts import FOREGROUND

FLASH_DECAY_SECONDS = 0.11  # time constant of an exponential decay, like the next four
JOLT_DECAY_SECONDS = 0.13
RAY_DECAY_SECONDS = 0.22
WAVE_DECAY_SECONDS = 0.3  # for the shock wave's speed
DUST_DECAY_SECONDS = 0.6
LIFE_SECONDS = 3.0  # age after which nothing is drawn
WAVE_DISPLACEMENT = 30.0  # units
DUST_COLOR = (0.84, 0.79, 0.7)
FLASH_WIDTH = 0.48  # relative to the shock wave's final radius
RAY_COUNT = 90
STREAK_COUNT = 70


class ImpactSettings(Settings):
    size: Size = 1.0
    """Factor on how far the flash and the wave reach."""
    flash: Factor = 1.0
    """Factor on the light of each hit."""
    wave: Factor = 1.0
    """Factor on the shock wave, and on the dust that it raises."""
    shake: Factor = 1.0
    """How hard each hit jolts the camera. Under a mask it does not."""
    color: Color = "#ffc880"
    """Colour of the light."""


def _spot(scene: Scene[ImpactSettings]) -> Spot:
    height = scene.size[0]
    row, column = _find_origin(scene)
    side = FLASH_WIDTH * scene.settings.size * region_side(scene) / height
    return Spot(row / height, column / height, side, side)


@effect(
    "impact",
    labels={"ko": "충격"},
    color="#fda4af",
    spreads=True,
    takes_things=True,
    moves_picture=True,
    jolts=True,
    edge="narrow",
    settings=ImpactSettings,
    place=place_at_motion,
    spot=_spot,
)
def impact(scene: Scene[ImpactSettings], canvas: Canvas) -> Iterator[Layer]:
    """Send out a flash and a shock wave at every hit, from where the picture moves most, and jolt the camera."""
    settings = scene.settings
    age = scene.moment.age
    if age > LIFE_SECONDS:
        return
    canvas.amount = fast_rising_amount(peak_amount(scene))
    row, column = _find_origin(scene)
    size = settings.size * region_side(scene)
    rows, columns = scene.grid(3)
    down, right = (rows - row) / size, (columns - column) / size
    distance = np.hypot(down, right) + 1e-4
    flash = settings.flash * float(np.exp(-age / FLASH_DECAY_SECONDS))
    radius = 1 - float(np.exp(-age / WAVE_DECAY_SECONDS))
    wave = settings.wave * (1 - radius) ** 0.7

    # Darken the surroundings, so that the flash stands out.
    canvas.paint(0.55 * np.exp(-age / 0.35) * smoothstep(distance, 0.1, 0.8), "black")
    _raise_dust(scene, canvas, row, column, size * radius)
    # The shock wave is a ring that refracts the frame like a lens.
    front = (distance - 0.95 * radius) / (0.022 + 0.05 * radius)
    crest = np.exp(-np.minimum(front**2, 30))
    displacement = -2.3 * WAVE_DISPLACEMENT * wave * front * crest
    displacement = displacement * smoothstep(distance, 0, 0.15) / distance
    near_figures = blur(shrink(scene.layers.front, distance.shape[::-1]), WAVE_DISPLACEMENT / 4)
    displacement *= 1 - 0.9 * np.minimum(4 * near_figures, 1)  # heads keep their shape
    canvas.refract(displacement * down, displacement * right)

    yield "light"
    angle = np.arctan2(down, right)
    levels = scene.draws("rays", scene.moment.strike).rng.random(RAY_COUNT)
    rays = np.interp(angle, np.linspace(-np.pi, np.pi, RAY_COUNT + 1), [*levels, levels[0]])
    reach = 0.24 + 0.7 * scene.coverage(*FOREGROUND)  # the rays reach beyond a large figure
    glow = settings.flash * float(np.exp(-age / RAY_DECAY_SECONDS))
    burst = (0.4 * flash + 2.2 * glow * smoothstep(rays, 0.45, 0.95)) * np.exp(-distance / reach)
    ring = 0.75 * wave * (1 - radius) * crest**3 * (0.4 + rays)
    color = rgb(settings.color)
    canvas.light(2.2 * burst + ring, color, row=0)
    if flash > 0.02:
        canvas.light(flash * (0.1 + 0.7 * np.exp(-distance / 0.14)), 0.5 + 0.5 * color)
    _throw_streaks(scene, canvas, complex(column, row), size)

    jolt = settings.shake * float(np.exp(-age / JOLT_DECAY_SECONDS))
    canvas.zoom(0.11 * jolt, (row, column), smear=0.07 * jolt**2 / max(settings.shake, 1))
    canvas.shake(16 * settings.shake, fade=JOLT_DECAY_SECONDS, roll=1.5 * settings.shake)


def _raise_dust(scene: Scene, canvas: Canvas, row: float, column: float, radius: float) -> None:
    """Draw a ring of dust that spreads over the ground from the point below the impact."""
    height = scene.size[0]
    rows, columns = scene.coarse_grid
    ground = scene.coarse_parts("ground", "water")
    weights = np.exp(-((columns - column) ** 2 + (rows - row) ** 2) / (0.15 * height) ** 2)
    weights *= 0.01 + scene.coarse(scene.layers.front) ** 2
    foot = float((weights * scene.coarse(scene.contact)).sum() / (weights.sum() + 1e-9))
    distance = np.hypot(columns - column, 3.5 * (rows - foot)) / (radius + 1)
    puffs = scene.noise("dust", (22 * scene.unit, 45 * scene.unit), period=0.8)
    profile = np.exp(-np.minimum(((distance + 0.5 * puffs - 1) / 0.22) ** 2, 30))
    ring = profile * (0.3 + puffs) * ground
    opacity = scene.settings.wave * float(np.exp(-scene.moment.age / DUST_DECAY_SECONDS))
    canvas.paint(np.minimum(opacity * ring, 0.8), ambient_light(scene) * DUST_COLOR, row=0)


def _throw_streaks(scene: Scene, canvas: Canvas, origin: complex, size: float) -> None:
    """Draw glowing streaks that fly outwards from a point, column + i row."""
    age = scene.moment.age
    angle, speed, life = scene.draws("streaks", scene.moment.strike).rng.random((3, STREAK_COUNT))
    flown = 1 - np.exp(-np.array([0.62 * age, age]) / 0.16)
    directions = size * (0.15 + 0.65 * speed) * np.exp(2j * np.pi * angle)
    light = canvas.amount * scene.settings.flash * (1 - age / (0.12 + 0.3 * life))
    if light.max() <= 0:
        return
    field = np.zeros(scene.size, np.uint8)
    draw_strokes(field, origin + directions[:, None] * flown, 0.8 * light, scene.unit)
    visible = (field * scene.behind(0)).astype(np.uint8)
    add_glowing_lines(canvas.picture, scene, visible, scene.settings.color)


def _find_origin(scene: Scene) -> tuple[float, float]:
    """Return the row and column of the impact: the chosen object, point or region, or else the figure that moves most."""
    if point := scene.thing.centre if scene.thing else pointed(scene):
        return point[0], point[1]
    if scene.has_region:
        row, column = scene.centre.tolist()
        return row, column
    height = scene.size[0]
    row, column = (height * each for each in scene.sites)
    rows, columns = scene.coarse_grid
    down, right = rows - row, columns - column
    weights = scene.coarse_parts(*FOREGROUND) * np.exp(-(down**2 + right**2) / (0.25 * height) ** 2)
    weights /= weights.sum() + 0.002 * weights.size
    return row + float((weights * down).sum()), column + float((weights * right).sum())
