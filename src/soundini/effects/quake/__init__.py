"""Quake: the camera shakes, dust and rubble fall, and the ground cracks."""

from __future__ import annotations

import numpy as np

from soundini.base.resize import shrink
from soundini.effects.quake.cracks import crack_ground, crack_walls
from soundini.kit import Canvas, Factor, Particles, Scene, Settings, effect, lerp, smoothstep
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
FAR_RUBBLE = (26, 3.5, 0.9)  # number of stones in a square picture, their radius, and their speed
NEAR_RUBBLE = (4, 11.0, 1.7)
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
    edge="narrow",
    needs={"layout"},
    layer="cover",
    settings=QuakeSettings,
)
def quake(scene: Scene[QuakeSettings], canvas: Canvas) -> None:
    """Shake the camera, tear the ground open, and let dust and rubble fall. Where no ground is seen, walls crack."""
    settings = scene.settings
    layout = scene.layout
    roof = 1 - float(smoothstep(layout.sky, *OPEN_AIR))
    on_ground = layout.ground - layout.water > ENOUGH_GROUND
    opening = steady(scene.amount)
    if settings.cracks and on_ground:
        canvas.picture = crack_ground(canvas.picture, scene, opening, settings.cracks)
    if settings.cracks and (scene.has_region or (roof > 0.9 and not on_ground)):
        canvas.picture = crack_walls(canvas.picture, scene, opening, settings.cracks)
    if settings.dust:
        color = ambient(scene) * DUST
        foot = (
            max(layout.horizon + scene.moment.camera[1] / scene.size[0], 0.3) if on_ground else 0.9
        )
        canvas.paint(np.minimum(settings.dust * _dust(scene, roof, foot), 0.85), color)
        if roof > 0.05:
            canvas.particles(GRIT, color, density=settings.dust * roof, sheets=True)
            _drop_rubble(canvas, scene, FAR_RUBBLE, settings.dust * roof, foot)
            _drop_rubble(canvas, scene, NEAR_RUBBLE, settings.dust * roof, None)
    canvas.zoom(OVERSCAN * settings.shake)
    canvas.shake(SHAKE * settings.shake, roll=ROLL * settings.shake)


def _dust(scene: Scene, roof: float, foot: float) -> np.ndarray:
    """Return the opacity of dust that pours from above, and billows up around a row in picture heights."""
    unit = scene.unit
    grid = scene.grid(4)
    rows = grid[0] / scene.size[0]
    pouring = scene.noise("pouring", (45 * unit, 11 * unit), grid, speed=0.6)
    spouts = scene.noise("spouts", (2000 * unit, 45 * unit), grid, period=2.5, octaves=1)
    falling = smoothstep(spouts + 0.3 * pouring, 0.75, 1.2) * pouring * np.exp(-2 * rows)
    puffs = scene.noise("puffs", (55 * unit, 80 * unit), grid, speed=-0.07, period=2)
    rising = smoothstep(puffs, 0.2, 0.9) * np.exp(-(((rows - foot) / (0.4 - 0.18 * roof)) ** 2))
    free = 1 - 0.6 * shrink(scene.layers.front, rows.shape[::-1])
    return free * (0.08 + 1.1 * roof * falling + 0.6 * rising)


def _drop_rubble(
    canvas: Canvas, scene: Scene, layer: tuple[int, float, float], share: float, foot: float | None
) -> None:
    """Let stones fall: behind people onto the ground that begins at a row, or past the camera if that is None."""
    number, radius, speed = layer
    height, width = scene.size
    wanted = number * share * scene.amount * width / height
    random = scene.draws("rubble", number).rng.random((int(np.ceil(wanted)), 5 + CORNERS))
    column, row, pace, size, spin = random.T[:5]
    margin = 2 * radius * scene.unit
    span = height + 2 * margin
    fallen = row * span + speed * (0.7 + 0.6 * pace) * scene.moment.moved[1]
    # Each time that a stone comes in again, it does so in another column.
    points = (column + 0.382 * ((fallen + scene.moment.camera[1]) // span)) * width + 1j * fallen
    places = wrapped(scene, points, margin)[:, None]
    grown = np.minimum(wanted - np.arange(len(random)), 1)
    radii = (radius * scene.unit * grown * (0.4 + size))[:, None] * (0.4 + 0.9 * random[:, 5:])
    stones = radii * np.exp(2j * np.pi * np.arange(CORNERS) / CORNERS)
    stones = tumbled(stones, 0.9 * spin, 14 * (spin - 0.5) * scene.moment.time)
    tops = stones * (np.arange(CORNERS) < 3)
    colors = ambient(scene) * STONE * (0.75 + 0.5 * pace[:, None])
    outlines = places + np.stack([stones, tops])
    smear = scene.unit * speed * (0.5 + 3j)
    flying = (foot is None) | (np.imag(places[:, 0]) < height * lerp(foot or 1, 1.1, size))
    visible = 1 - scene.close_up * scene.subject if foot is None else scene.behind(0)
    faces = np.stack([0.6 * colors, 1.1 * colors])
    draw_fragments(canvas.picture, outlines[:, flying], faces[:, flying], smear, visible)
