"""Quake: the camera shakes, dust and rubble fall, and the ground cracks."""

import cv2
import numpy as np

from soundini.base.resize import shrink
from soundini.effects.quake.cracks import crack_ground, crack_walls
from soundini.effects.quake.debris import (
    FAR_RUBBLE,
    NEAR_RUBBLE,
    SPACING,
    billows,
    drop_rubble,
    streams,
)
from soundini.kit import Canvas, Factor, Particles, Scene, Settings, blur, effect, smoothstep
from soundini.kit.action import eager
from soundini.kit.fragments import ambient
from soundini.kit.volumes import steady
from soundini.kit.water import HAS_GROUND

DUST = (0.78, 0.72, 0.64)
THICKEST = 0.85  # its opacity
MURK = 0.42  # fraction of the light that it takes from the surroundings
SHAKE = 13.0  # units
ROLL = 0.9  # degrees
OVERSCAN = 0.07  # zoom that keeps the border of the shaking picture out of sight
OPEN_AIR = (0.03, 0.2)  # fractions of sky between which less and less falls from above
GRIT = (Particles("grit", 17, 2.5, 0.55, speed=0.6, opacity=0.6, hidden=0.6),)


class QuakeSettings(Settings):
    shake: Factor = 1.0
    """How hard the camera shakes. Under a mask it does not."""
    cracks: Factor = 1.0
    """Factor on the width of the cracks."""
    dust: Factor = 1.0
    """Factor on the dust and the rubble."""


@effect(
    "quake",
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
    on_ground = layout.ground - layout.water > HAS_GROUND
    opening = eager(scene.amount)
    if settings.cracks and on_ground:
        canvas.picture = crack_ground(canvas.picture, scene, opening, settings.cracks)
    if settings.cracks and (scene.has_region or (roof > 0.9 and not on_ground)):
        canvas.picture = crack_walls(canvas.picture, scene, opening, settings.cracks)
    if settings.dust:
        horizon = max(scene.horizon / scene.size[0], 0.3)
        _raise_dust(scene, canvas, roof, horizon if on_ground else None)
    canvas.zoom(OVERSCAN * settings.shake)
    canvas.shake(SHAKE * settings.shake, roll=ROLL * settings.shake)


def _raise_dust(
    scene: Scene[QuakeSettings], canvas: Canvas, roof: float, horizon: float | None
) -> None:
    """Draw dust and falling stones, and darken the picture around its subject.

    Args:
        roof: how much falls from above, from 0 to 1.
        horizon: row from which the dust rises, picture heights. None stands for the bottom of a picture without ground.
    """
    dust = scene.settings.dust
    color = ambient(scene) * DUST
    air = canvas.air(color)
    foot, high = (1.0, 0.5) if horizon is None else (horizon, 0.3)
    alpha, light = billows(scene, foot, high)
    around = dust * steady(scene.amount) * _surroundings(scene)
    air.brighten(1 - MURK * (1 if horizon is None else 0.5) * np.minimum(around, 1))
    size = scene.grid_size(SPACING)
    free = cv2.resize(around, size) * (1 - 0.7 * shrink(scene.layers.front, size))
    air.cover(np.minimum(free * alpha, THICKEST), light)
    if roof > 0.05:
        air.cover(np.minimum(roof * free * streams(scene), THICKEST), 1.0)
        canvas.particles(GRIT, color, density=dust * roof, sheets=True)
        share = dust * roof * scene.amount
        drop_rubble(canvas.picture, scene, FAR_RUBBLE, share, foot, scene.behind(0))
        spared = 1 - scene.close_up * scene.subject
        drop_rubble(canvas.picture, scene, NEAR_RUBBLE, share, 1.2, spared)


def _surroundings(scene: Scene) -> np.ndarray:
    """Return a coarse weight for the dust, which spares figures and the middle of the picture."""
    figures = blur(scene.coarse(scene.layers.front), 4 * scene.unit)
    rows, columns = (np.hanning(side).astype(np.float32) for side in figures.shape)
    middle = 0 if scene.has_region else np.sqrt(np.outer(rows, columns))
    return (1 - 0.85 * figures) * (1 - 0.8 * middle)
