"""The effect ``gust``: plants bend in the wind, and leaves and dust fly through the scene.

A leaf is two polygons that are folded along its rib. Points are complex numbers: column + i row. A *unit* is a pixel of a frame
that is 540 pixels high.
"""

from typing import Literal

import numpy as np

from soundini.base.pixels import smoothstep
from soundini.kit import Canvas, Color, Factor, Scene, Settings, effect, recolor
from soundini.kit.amounts import weather_amount
from soundini.kit.fragments import (
    Sheet,
    ambient_light,
    background_defocus,
    fragment_unit,
    wrap_around,
)
from soundini.kit.ground import nearness

LEAF_COLOR = "#d98324"
LEAF_PALETTE = (
    (0.88, 0.66, 0.22),
    (0.82, 0.48, 0.16),
    (0.64, 0.28, 0.13),
    (0.5, 0.34, 0.17),
    (0.66, 0.56, 0.2),
)
DUST_COLOR = (0.86, 0.77, 0.63)
BEND_DISTANCE = 34.0  # units, at the tops of trees
LEAF_LAYERS = ((130, 5.5, 0.5, 1), (36, 15.0, 0.95, 1.5), (3.5, 42.0, 1.9, 7))
"""One tuple per layer, from far to near: leaves in a square frame, half length in units, relative speed, blur in units."""
SHUTTER_SECONDS = 0.007  # exposure time for the leaves' motion blur
SAMPLED_LEAF_SCALE = 0.8  # size factor for leaves that are overlaid on a diffusion edit
SAMPLED_SHUTTER_SECONDS = 0.014
WIND_SPEED = 1.25  # frame heights a second

LEAF_RIB = (-1.35, -0.9, -0.78, -0.45, -0.05, 0.35, 0.7, 1.1, -0.9)
"""The position along the rib of each corner of a half leaf, from stalk to tip and back."""
LEAF_EDGE = (0, 0.04, 0.3, 0.52, 0.55, 0.4, 0.17, 0, -0.03)  # each corner's distance to the rib
LEAF_CURVE = 0.12
LEAF_FOLD = 0.45  # radians by which each half rises from the rib


class GustSettings(Settings):
    leaves: Factor = 1.0
    """Factor on the number of leaves."""
    dust: Factor = 1.0
    """Factor on the dust in the air."""
    color: Color = LEAF_COLOR
    """Colour of the leaves. Pink makes petals."""
    towards: Literal["right", "left"] = "right"
    """Side to which the wind blows."""


@effect(
    "gust",
    labels={"ko": "돌풍"},
    color="#bef264",
    velocity=(WIND_SPEED, 0.0),
    edge="narrow",
    needs={"layout"},
    layer="cover",
    settings=GustSettings,
)
def gust(scene: Scene[GustSettings], canvas: Canvas) -> None:
    """Let the wind bend plants, and drive leaves and dust through the scene."""
    direction = 1 if scene.settings.towards == "right" else -1
    light = ambient_light(scene)
    canvas.amount = weather_amount(scene.amount)
    canvas.bend_plants(direction * BEND_DISTANCE)
    dust = scene.settings.dust * _dust_alpha(scene, direction)
    canvas.paint(np.minimum(dust, 0.8), light * DUST_COLOR, row=0)
    _draw_leaves(canvas, scene, 0, direction)
    canvas.paint(np.minimum(0.3 * dust, 0.5), light * DUST_COLOR)
    for layer in (1, 2):
        _draw_leaves(canvas, scene, layer, direction)


def draw_flying_leaves(scene: Scene[GustSettings], canvas: Canvas) -> None:
    """Draw only small, motion-blurred leaves, as an overlay on a diffusion edit."""
    canvas.amount = scene.amount
    for layer in (0, 1):
        _draw_leaves(canvas, scene, layer, 1, SAMPLED_LEAF_SCALE, SAMPLED_SHUTTER_SECONDS)


def _dust_alpha(scene: Scene, direction: int) -> np.ndarray:
    """Return the opacity of dust that comes in clouds and thin streamers, most of it low over the ground."""
    unit = scene.unit
    rows, columns = grid = scene.grid(4)
    swirl = scene.noise("swirl", (170 * unit, 260 * unit), grid, speed=0.3 * direction, octaves=1)
    at = rows + 70 * unit * swirl, columns
    clouds = scene.noise("clouds", (110 * unit, 330 * unit), at, speed=0.7 * direction, period=1.5)
    wisps = scene.noise("wisps", (13 * unit, 230 * unit), at, speed=1.2 * direction, period=0.7)
    below = nearness(scene)[rows.astype(int)]
    lowness = 0.35 + 0.65 * smoothstep(below + 0.5 * rows / scene.size[0], 0.1, 0.6)
    return lowness * smoothstep(clouds, 0.2, 0.8) * (0.4 + 0.45 * smoothstep(wisps, 0.3, 0.85))


def _draw_leaves(
    canvas: Canvas,
    scene: Scene,
    layer: int,
    direction: int,
    scale: float = 1.0,
    shutter: float = SHUTTER_SECONDS,
) -> None:
    """Draw a layer of leaves that loop and tumble. The farthest fly behind people."""
    number, length, speed, softness = LEAF_LAYERS[layer]
    height, width = scene.size
    unit = fragment_unit(scene)
    count = number * scene.settings.leaves * canvas.amount * max(width / height, 0.8)
    random = scene.draws("leaves", layer).rng.random((int(np.ceil(count)), 8))
    column, row, pace, phase, spin, size, kind, loops = random.T
    right, down = scene.moment.moved
    time = scene.moment.time
    margin = 2.5 * length * unit
    row = 0.62 + 0.2 * np.arctanh(1.96 * row - 0.98)  # most of them fly in one stream
    points = column * (width + 2 * margin) + 1j * row * (height + 2 * margin)
    # Each leaf drifts with the wind, flies in small loops, and follows one large wave.
    points += speed * (0.65 + 0.7 * pace) * complex(direction * right, down)
    loop = np.exp(1j * (direction * (2 + 4 * loops) * time + 40 * phase))
    points += speed * unit * 55 * spin * loop
    along = direction * np.real(wrap_around(scene, points, margin)) / (230 * unit)
    points += 90j * unit * np.sin(along - 1.9 * time + 2 * layer)
    # The last leaves grow from nothing, so that none pops up when the wind rises.
    grown = np.clip((count - np.arange(len(random))) / (0.2 * count + 0.5), 0, 1)
    flip = (5 + 9 * spin) * time + 20 * phase
    turn = direction * (9 * pace - 3) * time + 30 * phase
    halves, lit = _fold_leaves(scale * length * unit * (0.6 + 0.7 * size) * grown, flip, turn)
    palette = recolor(np.array(LEAF_PALETTE), LEAF_COLOR, scene.settings.color, glows=False)
    palette = palette * ambient_light(scene)
    colors = lit[..., None] * palette[(kind * len(palette)).astype(int)]
    outlines = wrap_around(scene, points, margin)[:, None] + halves
    smear = softness * unit * (1 + 1j) + shutter * WIND_SPEED * speed * height
    visible, defocus = (None, 0.0) if layer else (scene.behind(0), background_defocus(scene))
    Sheet(scene, defocus, smear).fill(outlines, colors).lay_over(canvas.picture, visible)


def _fold_leaves(
    sizes: np.ndarray, flip: np.ndarray, turn: np.ndarray
) -> tuple[np.ndarray, np.ndarray]:
    """Return the outlines of both halves of some leaves, ``[2, N, K]``, and the brightness of each half, ``[2, N]``.

    Args:
        flip: the angle of each leaf around its rib.
        turn: its angle in the frame.
    """
    rib = np.array(LEAF_RIB) + 1j * LEAF_CURVE * np.square(LEAF_RIB)
    sides = np.array([[1], [-1]])
    halves = sizes[:, None] * (rib + 1j * sides * LEAF_EDGE)[:, None]
    angles = flip + LEAF_FOLD * sides
    flipped = np.real(halves) + 1j * np.imag(halves) * np.cos(angles)[..., None]
    return flipped * np.exp(1j * turn)[:, None], 0.78 + 0.3 * np.cos(2 * angles + 0.8)
