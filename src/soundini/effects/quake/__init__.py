"""The effect ``quake``: the camera shakes, the ground or the walls crack, and dust and rubble fall.

:mod:`.cracks` and :mod:`.debris` draw the parts, and this module decides from the shot which of them appear. A *unit* is a
pixel of a frame that is 540 pixels high.
"""

import cv2
import numpy as np

from soundini.base.pixels import blur, smoothstep
from soundini.base.resize import shrink
from soundini.effects.quake.cracks import crack_ground, crack_walls
from soundini.effects.quake.debris import (
    DUST_SPACING,
    FAR_RUBBLE,
    NEAR_RUBBLE,
    drop_rubble,
    dust_cloud,
    dust_streams,
)
from soundini.kit import Canvas, Factor, Particles, Scene, Settings, effect
from soundini.kit.amounts import fast_rising_amount, weather_amount
from soundini.kit.fragments import ambient_light
from soundini.kit.water import MIN_GROUND_COVERAGE

DUST_COLOR = (0.78, 0.72, 0.64)
MAX_DUST_OPACITY = 0.85
DUST_DARKENING = 0.42  # fraction of the light that dust takes from the surroundings
SHAKE_DISTANCE = 13.0  # units
ROLL_DEGREES = 0.9
OVERSCAN = 0.07  # zoom that keeps the border of the shaking image out of sight
OPEN_AIR_RANGE = (0.03, 0.2)
"""Falling debris fades out as the sky's fraction of the frame grows across this range."""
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
    jolts=True,
    edge="narrow",
    needs={"layout"},
    layer="cover",
    settings=QuakeSettings,
)
def quake(scene: Scene[QuakeSettings], canvas: Canvas) -> None:
    """Shake the camera, tear the ground open, and let dust and rubble fall. Where no ground is seen, walls crack."""
    settings = scene.settings
    layout = scene.layout
    indoors = 1 - float(smoothstep(layout.sky, *OPEN_AIR_RANGE))
    on_ground = layout.ground - layout.water > MIN_GROUND_COVERAGE
    opening = fast_rising_amount(scene.amount)
    if settings.cracks and on_ground:
        canvas.picture = crack_ground(canvas.picture, scene, opening, settings.cracks)
    if settings.cracks and (scene.has_region or (indoors > 0.9 and not on_ground)):
        canvas.picture = crack_walls(canvas.picture, scene, opening, settings.cracks)
    if settings.dust:
        horizon = max(scene.horizon / scene.size[0], 0.3)
        _raise_dust(scene, canvas, indoors, horizon if on_ground else None)
    canvas.zoom(OVERSCAN * settings.shake)
    canvas.shake(SHAKE_DISTANCE * settings.shake, roll=ROLL_DEGREES * settings.shake)


def _raise_dust(
    scene: Scene[QuakeSettings], canvas: Canvas, indoors: float, horizon: float | None
) -> None:
    """Draw dust and falling stones, and darken the frame around its subject.

    Args:
        indoors: 1 without sky and 0 in the open air. It scales the debris that falls from above.
        horizon: the row at which the dust starts, in frame heights. Without ground it is None, and dust rises from the bottom.
    """
    dust = scene.settings.dust
    color = ambient_light(scene) * DUST_COLOR
    air = canvas.air(color)
    foot, height = (1.0, 0.5) if horizon is None else (horizon, 0.3)
    alpha, light = dust_cloud(scene, foot, height)
    weights = dust * weather_amount(scene.amount) * _dust_weights(scene)
    air.brighten(1 - DUST_DARKENING * (1 if horizon is None else 0.5) * np.minimum(weights, 1))
    size = scene.grid_size(DUST_SPACING)
    density = cv2.resize(weights, size) * (1 - 0.7 * shrink(scene.layers.front, size))
    air.cover(np.minimum(density * alpha, MAX_DUST_OPACITY), light)
    if indoors > 0.05:
        air.cover(np.minimum(indoors * density * dust_streams(scene), MAX_DUST_OPACITY), 1.0)
        canvas.particles(GRIT, color, density=dust * indoors, sheets=True)
        share = dust * indoors * scene.amount
        drop_rubble(canvas.picture, scene, FAR_RUBBLE, share, foot, scene.behind(0))
        visible = 1 - scene.close_up * scene.subject
        drop_rubble(canvas.picture, scene, NEAR_RUBBLE, share, 1.2, visible)


def _dust_weights(scene: Scene) -> np.ndarray:
    """Return a small field of the dust's density, which is lower over people and in the middle of the frame."""
    figures = blur(scene.coarse(scene.layers.front), 4 * scene.unit)
    rows, columns = (np.hanning(side).astype(np.float32) for side in figures.shape)
    middle = 0 if scene.has_region else np.sqrt(np.outer(rows, columns))
    return (1 - 0.85 * figures) * (1 - 0.8 * middle)
