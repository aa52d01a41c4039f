"""Sparks: showers that bounce off the ground, and electric arcs along outlines."""

from __future__ import annotations

import cv2
import numpy as np

from soundini.kit import Canvas, Color, Factor, Scene, Settings, effect, rgb
from soundini.kit.strokes import draw_arcs, draw_strokes, shine

COUNT = 800  # of sparks in the air
LIFE = 1.5  # seconds after which each is thrown again
GRAVITY = 2.3  # picture heights a second squared
BOUNCE = 0.36  # fraction of its speed that a spark keeps
TRAIL = np.array(
    [0.055, 0.034, 0.016, 0.0]
)  # seconds ago at which it was at the points of its trail
TAPER = (0.2, 0.5, 1.0)  # brightness of its trail between those points
SPURT = 0.45  # seconds from one spurt to the next
ARCS = 7


class SparksSettings(Settings):
    """Settings of sparks."""

    density: Factor = 1.0
    """Factor on the number of sparks."""
    color: Color = "#ff9a38"
    """Colour of the sparks and their light."""
    arcs: Factor = 1.0
    """Factor on the number of electric arcs around people, animals, vehicles or the region."""
    arc_color: Color = "#70b0ff"
    """Colour of the arcs."""


@effect(
    "sparks",
    words=("spark", "welding", "grinding", "grinder", "electric", "electricity", "zap"),
    labels={"ko": "불똥"},
    color="#fcd34d",
    spreads=True,
    edge="none",
    needs={"layout"},
    settings=SparksSettings,
)
def sparks(scene: Scene[SparksSettings], canvas: Canvas) -> None:
    """Shower the scene with sparks that bounce off the ground, and let electric arcs creep along outlines."""
    settings = scene.settings
    height, width = scene.size
    if scene.has_region:
        row, column = scene.centre
        sources = np.array([complex(column, row)] * 2)
    else:
        sources = np.array([0.02j * height, width + 0.02j * height])
    canvas.amount = scene.amount**0.4 * min(1.0, 8 * scene.amount)  # so that the exposure does not flicker with each crackle
    rows, columns = scene.coarse_grid
    far = np.abs((columns + 1j * rows)[..., None] - sources).min(-1) / height
    lit = min(settings.density, 1.0)
    # Sparks are lost in daylight, so the scene is exposed for them.
    dim = 1 - 0.42 * min(scene.brightness, 1.0) * (scene.soft_matte if scene.is_masked else 1.0)
    canvas.paint(
        (1 - dim) * (1 - 0.5 * scene.enlarged(scene.coarse(scene.layers.front))), (0.0, 0.01, 0.04)
    )
    glow = 0.55 * np.exp(-far / 0.14) + 0.1 * scene.coarse_parts("ground") * rows / height
    canvas.light(lit * glow, rgb(settings.color) ** 1.5)

    trails, heat, depth = _fly(scene, sources)
    behind, before = np.zeros((2, height, width), np.uint8)
    for field, chosen, thick in (
        (behind, depth < 0.6, 0.9),
        (before, depth >= 0.6, 1.0),
        (before, depth > 0.96, 2.0),
    ):
        for part, light in enumerate(TAPER):
            lines = trails[chosen, part : part + 2]
            draw_strokes(field, lines, light * heat[chosen], thick * scene.unit)
    before = cv2.multiply(before, 1 - 0.7 * scene.close_up * scene.layers.front, dtype=cv2.CV_8U)
    seen = (behind * scene.behind(0)).astype(np.uint8)
    shine(canvas.picture, scene, np.maximum(seen, before), settings.color)

    shape = scene.matte > 0.6 * scene.matte.max() if scene.has_region else scene.layers.front > 0.5
    field = np.zeros(scene.size, np.uint8)
    draw_arcs(field, scene, shape, ARCS * settings.arcs * scene.amount)
    shine(canvas.picture, scene, field, settings.arc_color)


def _fly(scene: Scene, sources: np.ndarray) -> tuple[np.ndarray, np.ndarray, np.ndarray]:
    """Return the trail of each spark, how hot it is, and how near it lands, the last two in [0, 1]."""
    height, width = scene.size
    wanted = COUNT * scene.settings.density * scene.amount
    count = int(np.ceil(wanted))
    random = scene.draws("sparks").rng.random((count, 6)).T
    throw, age = np.divmod(scene.moment.time + LIFE * random[0], LIFE)
    # Each throw of a spark goes another way.
    aim, pace, depth, lasts, skid = (random[1:] + np.outer(np.sqrt((2, 3, 5, 7, 11)), throw)) % 1
    side = np.arange(count) % 2
    thrown = scene.moment.time - age
    spurt = np.sin(2 * np.pi * thrown / SPURT + 2.2 * side + 2 * np.sin(2.3 * thrown))
    angle = 0.15 + 0.3 * np.sin(1.7 * thrown + 2 * side) + 0.28 * np.arctanh(1.9 * aim - 0.95)
    angle -= 0.9 * scene.has_region
    speed = (
        (0.2 + 0.95 * pace)
        * (1 + 0.25 * spurt)
        * (0.6 if scene.has_region else 0.8 * width / height)
    )
    right, down = speed * np.cos(angle) * (1 - 2 * side), speed * np.sin(angle)
    start = sources[side] / height

    layout = scene.layout
    horizon = min(layout.horizon + scene.moment.camera[1] / height + 0.08, 0.95)
    floor = np.maximum(horizon + (1.02 - horizon) * (0.15 + 0.85 * depth), start.imag + 0.1)
    landing = np.sqrt(down**2 + 2 * GRAVITY * (floor - start.imag))
    lands = (landing - down) / GRAVITY
    camera = complex(*scene.moment.camera) / height
    solid = layout.low.at(floor - camera.imag, start.real + right * lands - camera.real) > 0.4
    times = np.maximum(age[:, None] - TRAIL, 0).T
    after = np.maximum(times - lands, 0) * solid
    before = times - after
    rebound = BOUNCE * landing * (0.4 + 0.8 * lasts)
    hop = after % (2 * rebound / GRAVITY)
    hop = (rebound * hop - 0.5 * GRAVITY * hop**2) * np.where(hop < after, BOUNCE, 1)
    columns = right * before + (0.4 * right + 0.9 * (skid - 0.5)) * after
    trails = start + columns + 1j * (down * before + 0.5 * GRAVITY * before**2 - hop)
    heat = (1 - (age / (LIFE * (0.6 + 0.4 * lasts))) ** 2) * (0.55 + 0.3 * depth + 0.15 * spurt)
    return height * trails.T, heat * np.minimum(wanted - np.arange(count), 1), depth
