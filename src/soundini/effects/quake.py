"""Quake: the camera shakes, dust and rubble fall, and the ground cracks."""

from __future__ import annotations

import numpy as np

from soundini.kit import Canvas, Factor, Particles, Scene, Settings, effect, smoothstep
from soundini.kit.cracks import crack_ground, crack_walls
from soundini.kit.fragments import ambient, draw_fragments, tumbled, wrapped
from soundini.kit.volumes import steady

DUST = (0.72, 0.64, 0.53)
STONE = (0.47, 0.43, 0.39)
SHAKE = 13.0  # units
ROLL = 0.9  # degrees
OVERSCAN = 0.07  # zoom that keeps the border of the shaking picture out of sight
ENOUGH_GROUND = 0.1  # fraction of the picture from which the ground cracks, and not the walls
OPEN_AIR = (0.03, 0.2)  # fractions of sky between which less and less falls from above
GRIT = (Particles("grit", 17, 2.5, 0.55, speed=0.6, opacity=0.6, hidden=0.6),)
RUBBLE = ((26, 3.5, 0.9), (4, 11.0, 1.7))
"""Stones from far to near: their number in a square picture, their radius, and their speed."""
CORNERS = 5


class QuakeSettings(Settings):
    """Settings of an earthquake."""

    shake: Factor = 1.0
    """How hard the camera shakes. Under a mask it does not."""
    cracks: Factor = 1.0
    """Factor on the width of the cracks."""
    dust: Factor = 1.0
    """Factor on the dust and the rubble."""


@effect(
    "quake",
    words=("earthquake", "tremor", "rumble", "rumbling", "collapse", "landslide"),
    labels={"ko": "지진"},
    color="#b08968",
    velocity=(0.0, 1.1),
    moves_picture=True,
    needs={"layout"},
    settings=QuakeSettings,
)
def quake(scene: Scene[QuakeSettings], canvas: Canvas) -> None:
    """Shake the camera, tear the ground open, and let dust and rubble fall. Where no ground is seen, walls crack."""
    settings = scene.settings
    layout = scene.layout
    roof = 1 - float(smoothstep(layout.sky, *OPEN_AIR))
    on_ground = layout.ground - layout.water > ENOUGH_GROUND
    if settings.cracks and (on_ground or roof > 0.9):
        crack = crack_ground if on_ground else crack_walls
        canvas.picture = crack(scene.picture, scene, steady(scene.amount), settings.cracks)
    if settings.dust:
        light = ambient(scene)
        dust = np.minimum(settings.dust * _dust(scene, roof), 0.85)
        canvas.paint(dust * (1 - 0.65 * scene.coarse(scene.layers.front)), light * DUST)
        grit = settings.dust * roof if roof > 0.05 else 0
        canvas.particles(GRIT, light * DUST, density=grit, sheets=True)
        for layer in range(len(RUBBLE)):
            _drop_rubble(canvas.picture, scene, layer, settings.dust * roof, light)
    canvas.zoom(OVERSCAN * settings.shake)
    canvas.shake(SHAKE * settings.shake, roll=ROLL * settings.shake)


def _dust(scene: Scene, roof: float) -> np.ndarray:
    """Return the opacity of dust that pours from above and billows up where the ground ends."""
    unit = scene.unit
    rows = scene.coarse_grid[0] / scene.size[0]
    spouts = scene.noise("spouts", (2000 * unit, 55 * unit), period=2.5, octaves=2)
    pouring = scene.noise("pouring", (110 * unit, 30 * unit), speed=0.5)
    falling = smoothstep(spouts + 0.25 * pouring, 0.68, 1.0) * (0.3 + pouring) * np.exp(-1.6 * rows)
    puffs = scene.noise("puffs", (75 * unit, 110 * unit), speed=-0.06, period=2)
    foot = scene.layout.horizon + scene.moment.camera[1] / scene.size[0]
    foot = foot if scene.layout.ground > ENOUGH_GROUND else 1.0
    rising = smoothstep(puffs, 0.25, 0.85) * np.exp(
        -(((rows - max(foot, 0.3)) / (0.45 - 0.2 * roof)) ** 2)
    )
    return 0.1 + 0.8 * roof * falling + 0.8 * rising


def _drop_rubble(
    picture: np.ndarray, scene: Scene, layer: int, share: float, light: np.ndarray
) -> None:
    number, radius, speed = RUBBLE[layer]
    height, width = scene.size
    wanted = number * share * scene.amount * width / height
    random = scene.draws("rubble", layer).rng.random((int(np.ceil(wanted)), 5 + CORNERS))
    column, row, pace, size, spin = random.T[:5]
    margin = 2 * radius * scene.unit
    span = height + 2 * margin
    fallen = row * span + speed * (0.7 + 0.6 * pace) * scene.moment.moved[1]
    # Each time that a stone comes in again, it does so in another column.
    points = (column + 0.382 * ((fallen + scene.moment.camera[1]) // span)) * width + 1j * fallen
    grown = np.minimum(wanted - np.arange(len(random)), 1)
    radii = (radius * scene.unit * grown * (0.4 + size))[:, None] * (0.4 + 0.9 * random[:, 5:])
    stones = radii * np.exp(2j * np.pi * np.arange(CORNERS) / CORNERS)
    stones = tumbled(stones, 0.9 * spin, 14 * (spin - 0.5) * scene.moment.time)
    places = wrapped(scene, points, margin)[:, None]
    tops = stones * (np.arange(CORNERS) < 3)
    colors = light * STONE * (0.75 + 0.5 * pace[:, None])
    outlines = np.concatenate([places + stones, places + tops])
    smear = scene.unit * speed * (0.5 + 3j)
    visible = None if layer else scene.behind(0)
    draw_fragments(picture, outlines, np.concatenate([0.6 * colors, 1.1 * colors]), smear, visible)
