"""Impact: a flash, a shock wave and a jolt at every hit."""

from collections.abc import Iterator

import numpy as np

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
    blur,
    effect,
    rgb,
    smoothstep,
)
from soundini.kit.action import busiest, eager, loudest, origin, region_side
from soundini.kit.fragments import ambient
from soundini.kit.strokes import draw_strokes, shine
from soundini.scene.parts import FOREGROUND

FLASH = 0.11  # seconds in which the flash falls to a third
JOLT = 0.13  # the same for the camera
AFTERGLOW = 0.22  # for the rays
WAVE = 0.3  # and for the wave's speed
SETTLES = 0.6  # and for the dust
OVER = 3.0  # seconds after which nothing is left
PUSH = 30.0  # of the picture by the wave, units
DUST = (0.84, 0.79, 0.7)
CORE = 0.48  # width of the flash, relative to the reach of the wave
RAYS = 90
STREAKS = 70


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
    row, column = origin(scene, scene.sites)
    side = CORE * scene.settings.size * region_side(scene) / height
    return Spot(row / height, column / height, side, side)


@effect(
    "impact",
    labels={"ko": "충격"},
    color="#fda4af",
    spreads=True,
    takes_things=True,
    moves_picture=True,
    edge="narrow",
    settings=ImpactSettings,
    place=busiest,
    spot=_spot,
)
def impact(scene: Scene[ImpactSettings], canvas: Canvas) -> Iterator[Layer]:
    """Send out a flash and a shock wave at every hit, from where the picture moves most, and jolt the camera."""
    settings = scene.settings
    age = scene.moment.age
    if age > OVER:
        return
    canvas.amount = eager(loudest(scene))
    row, column = origin(scene, scene.sites)
    size = settings.size * region_side(scene)
    rows, columns = scene.grid(3)
    down, right = (rows - row) / size, (columns - column) / size
    far = np.hypot(down, right) + 1e-4
    flash = settings.flash * float(np.exp(-age / FLASH))
    radius = 1 - float(np.exp(-age / WAVE))
    wave = settings.wave * (1 - radius) ** 0.7

    canvas.paint(0.55 * np.exp(-age / 0.35) * smoothstep(far, 0.1, 0.8), "black")
    _raise_dust(scene, canvas, row, column, size * radius)
    front = (far - 0.95 * radius) / (0.022 + 0.05 * radius)
    crest = np.exp(-np.minimum(front**2, 30))
    push = -2.3 * PUSH * wave * front * crest * smoothstep(far, 0, 0.15) / far
    around = blur(shrink(scene.layers.front, far.shape[::-1]), PUSH / 4)
    push *= 1 - 0.9 * np.minimum(4 * around, 1)  # heads keep their shape
    canvas.refract(push * down, push * right)

    yield "light"
    angle = np.arctan2(down, right)
    levels = scene.draws("rays", scene.moment.strike).rng.random(RAYS)
    rays = np.interp(angle, np.linspace(-np.pi, np.pi, RAYS + 1), [*levels, levels[0]])
    reach = 0.24 + 0.7 * scene.coverage(*FOREGROUND)  # beyond whoever fills the picture
    glow = settings.flash * float(np.exp(-age / AFTERGLOW))
    burst = (0.4 * flash + 2.2 * glow * smoothstep(rays, 0.45, 0.95)) * np.exp(-far / reach)
    ring = 0.75 * wave * (1 - radius) * crest**3 * (0.4 + rays)
    color = rgb(settings.color)
    canvas.light(2.2 * burst + ring, color, row=0)
    if flash > 0.02:
        canvas.light(flash * (0.1 + 0.7 * np.exp(-far / 0.14)), 0.5 + 0.5 * color)
    _throw_streaks(scene, canvas, complex(column, row), size)

    jolt = settings.shake * float(np.exp(-age / JOLT))
    canvas.zoom(0.11 * jolt, (row, column), smear=0.07 * jolt**2 / max(settings.shake, 1))
    canvas.shake(16 * settings.shake, fade=JOLT, roll=1.5 * settings.shake)


def _raise_dust(scene: Scene, canvas: Canvas, row: float, column: float, radius: float) -> None:
    """Let a ring of dust run over the ground, from the place below the hit."""
    height = scene.size[0]
    rows, columns = scene.coarse_grid
    ground = scene.coarse_parts("ground", "water")
    near = np.exp(-((columns - column) ** 2 + (rows - row) ** 2) / (0.15 * height) ** 2)
    near *= 0.01 + scene.coarse(scene.layers.front) ** 2
    foot = float((near * scene.coarse(scene.contact)).sum() / (near.sum() + 1e-9))
    out = np.hypot(columns - column, 3.5 * (rows - foot)) / (radius + 1)
    puffs = scene.noise("dust", (22 * scene.unit, 45 * scene.unit), period=0.8)
    ring = np.exp(-np.minimum(((out + 0.5 * puffs - 1) / 0.22) ** 2, 30)) * (0.3 + puffs) * ground
    left = scene.settings.wave * float(np.exp(-scene.moment.age / SETTLES))
    canvas.paint(np.minimum(left * ring, 0.8), ambient(scene) * DUST, row=0)


def _throw_streaks(scene: Scene, canvas: Canvas, origin: complex, size: float) -> None:
    age = scene.moment.age
    angle, speed, life = scene.draws("streaks", scene.moment.strike).rng.random((3, STREAKS))
    flown = 1 - np.exp(-np.array([0.62 * age, age]) / 0.16)
    ways = size * (0.15 + 0.65 * speed) * np.exp(2j * np.pi * angle)
    light = canvas.amount * scene.settings.flash * (1 - age / (0.12 + 0.3 * life))
    if light.max() <= 0:
        return
    field = np.zeros(scene.size, np.uint8)
    draw_strokes(field, origin + ways[:, None] * flown, 0.8 * light, scene.unit)
    shine(canvas.picture, scene, (field * scene.behind(0)).astype(np.uint8), scene.settings.color)
