"""Gust: plants bend, and leaves and dust fly."""

from typing import Literal

import numpy as np

from soundini.kit import Canvas, Color, Factor, Scene, Settings, effect, recolor, smoothstep
from soundini.kit.fragments import Sheet, ambient, background_defocus, leaves, thing_unit, wrapped
from soundini.kit.ground import nearness
from soundini.kit.volumes import steady

AUTUMN = "#d98324"
PALETTE = (
    (0.88, 0.66, 0.22),
    (0.82, 0.48, 0.16),
    (0.64, 0.28, 0.13),
    (0.5, 0.34, 0.17),
    (0.66, 0.56, 0.2),
)
DUST = (0.86, 0.77, 0.63)
BEND = 34.0  # of tree tops, units
LAYERS = ((130, 5.5, 0.5, 1), (36, 15.0, 0.95, 1.5), (3.5, 42.0, 1.9, 7))
"""Leaves from far to near: their number in a square picture, half their length, their speed, and their blur."""
SHUTTER = 0.007  # seconds of their way over which leaves are blurred
FILMED = (0.8, 0.014)  # their size and that shutter over a sampled picture
SPEED = 1.25  # picture heights a second


class GustSettings(Settings):
    leaves: Factor = 1.0
    """Factor on the number of leaves."""
    dust: Factor = 1.0
    """Factor on the dust in the air."""
    color: Color = AUTUMN
    """Colour of the leaves. Pink makes petals."""
    towards: Literal["right", "left"] = "right"
    """Side to which the wind blows."""


@effect(
    "gust",
    labels={"ko": "돌풍"},
    color="#bef264",
    velocity=(SPEED, 0.0),
    edge="narrow",
    needs={"layout"},
    layer="cover",
    settings=GustSettings,
)
def gust(scene: Scene[GustSettings], canvas: Canvas) -> None:
    """Let the wind bend plants, and drive leaves and dust through the scene."""
    way = 1 if scene.settings.towards == "right" else -1
    light = ambient(scene)
    canvas.amount = steady(scene.amount)
    canvas.bend_plants(way * BEND)
    dust = scene.settings.dust * _dust(scene, way)
    canvas.paint(np.minimum(dust, 0.8), light * DUST, row=0)
    _draw_leaves(canvas, scene, 0, way)
    canvas.paint(np.minimum(0.3 * dust, 0.5), light * DUST)
    for layer in (1, 2):
        _draw_leaves(canvas, scene, layer, way)


def draw_flying_leaves(scene: Scene[GustSettings], canvas: Canvas) -> None:
    """Draw only leaves: small ones, blurred as a camera would film them."""
    canvas.amount = scene.amount
    for layer in (0, 1):
        _draw_leaves(canvas, scene, layer, 1, *FILMED)


def _dust(scene: Scene, way: int) -> np.ndarray:
    """Return the opacity of dust that comes in clouds and thin streamers, most of it low over the ground."""
    unit = scene.unit
    rows, columns = grid = scene.grid(4)
    swirl = scene.noise("swirl", (170 * unit, 260 * unit), grid, speed=0.3 * way, octaves=1)
    at = rows + 70 * unit * swirl, columns
    clouds = scene.noise("clouds", (110 * unit, 330 * unit), at, speed=0.7 * way, period=1.5)
    wisps = scene.noise("wisps", (13 * unit, 230 * unit), at, speed=1.2 * way, period=0.7)
    below = nearness(scene)[rows.astype(int)]
    low = 0.35 + 0.65 * smoothstep(below + 0.5 * rows / scene.size[0], 0.1, 0.6)
    return low * smoothstep(clouds, 0.2, 0.8) * (0.4 + 0.45 * smoothstep(wisps, 0.3, 0.85))


def _draw_leaves(
    canvas: Canvas, scene: Scene, layer: int, way: int, scale: float = 1.0, shutter: float = SHUTTER
) -> None:
    """Draw a layer of leaves that loop and tumble. The farthest fly behind people."""
    number, length, speed, soft = LAYERS[layer]
    height, width = scene.size
    unit = thing_unit(scene)
    wanted = number * scene.settings.leaves * canvas.amount * max(width / height, 0.8)
    random = scene.draws("leaves", layer).rng.random((int(np.ceil(wanted)), 8))
    column, row, pace, phase, spin, size, kind, loops = random.T
    right, down = scene.moment.moved
    time = scene.moment.time
    margin = 2.5 * length * unit
    row = 0.62 + 0.2 * np.arctanh(1.96 * row - 0.98)  # most of them fly in one stream
    points = column * (width + 2 * margin) + 1j * row * (height + 2 * margin)
    points += speed * (0.65 + 0.7 * pace) * complex(way * right, down)
    points += speed * unit * 55 * spin * np.exp(1j * (way * (2 + 4 * loops) * time + 40 * phase))
    along = way * np.real(wrapped(scene, points, margin)) / (230 * unit)
    points += 90j * unit * np.sin(along - 1.9 * time + 2 * layer)
    # The last leaves grow from nothing, so that none pops up when the wind rises.
    grown = np.clip((wanted - np.arange(len(random))) / (0.2 * wanted + 0.5), 0, 1)
    flip = (5 + 9 * spin) * time + 20 * phase
    turn = way * (9 * pace - 3) * time + 30 * phase
    halves, lit = leaves(scale * length * unit * (0.6 + 0.7 * size) * grown, flip, turn)
    palette = recolor(np.array(PALETTE), AUTUMN, scene.settings.color, glows=False) * ambient(scene)
    colors = lit[..., None] * palette[(kind * len(palette)).astype(int)]
    outlines = wrapped(scene, points, margin)[:, None] + halves
    smear = soft * unit * (1 + 1j) + shutter * SPEED * speed * height
    visible, defocus = (None, 0.0) if layer else (scene.behind(0), background_defocus(scene))
    Sheet(scene, defocus, smear).fill(outlines, colors).lay_over(canvas.picture, visible)
