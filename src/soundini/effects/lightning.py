"""Lightning: the bolt, the glow around it, and how it lights a scene from one side."""

import cv2
import numpy as np

from soundini.effects.canvas import blur, lerp
from soundini.effects.scene import Scene

STRIKE_PLACES = 9
"""Places along the horizon that a bolt can strike."""

FADES = ((0.6, 0.1), (0.4, 0.5))
"""Shares of a strike's light, and the seconds in which each falls to a third."""

SMALL_SKY = 0.12
"""Share of the picture below which the sky is too small for a bolt."""

BOLT_WIDTH = 2.4
"""Units."""


def brightness(age: float) -> float:
    """Return how bright a strike is, ``age`` seconds after it began.

    It only falls. Strikes come up to three times a second, and more flashes than that can cause seizures.
    """
    return sum(share * float(np.exp(-age / seconds)) for share, seconds in FADES)


def strike(scene: Scene, sky: np.ndarray) -> tuple[np.ndarray, np.ndarray, np.ndarray]:
    """Draw the current strike, from the clouds to the horizon.

    Shape:
        the bolt and the glow around it, in [0, 1], and how far it lights the scene from its side; each ``[H, W]``.
    """
    height, width = scene.size
    layers = scene.layers
    rng = scene.draws("strike", scene.moment.strike).rng
    # It strikes where much sky was in sight at that moment, and stays there in the scene.
    moved = scene.moment.since[0]
    places = (np.arange(STRIKE_PLACES) + rng.uniform(0.2, 0.8, STRIKE_PLACES)) / STRIKE_PLACES
    then = (0.1 + 0.8 * places) * width
    clear = scene.places.open.at(0.0, (then - scene.moment.camera[0] + moved) / height)
    clear = clear * (0.15 + np.sin(np.pi * places))  # at the sides it is soon out of sight
    column = float(then[np.argmax(clear * rng.uniform(0.3, 1, STRIKE_PLACES))] + moved)
    behind = sky * scene.matte
    if scene.places.sky < SMALL_SKY or float(behind[::8, ::8].mean()) < 0.01:
        # Without sky it strikes the scene itself, behind people. In a room it is only seen through what is far.
        far = scene.enlarged(scene.coarse_parts("sky", "plants", "building", "mountain"))
        far *= (1 - layers.front) * (layers.nearness == 0)
        behind = scene.matte * lerp(1 - layers.front, far, scene.closed)
    foot = max(layers.horizon, 0.5 * height)
    if float(behind[::8, ::8].max()) < 0.02:
        column = float(rng.choice([-0.2, 1.2]) * width)
        bolt = np.zeros(scene.size, np.float32)
    else:
        top = complex(column + rng.normal(0, 0.12) * height, -0.05 * height)
        canvas = np.zeros(scene.size, np.uint8)
        _draw_bolt(canvas, top, complex(column, foot), max(1, BOLT_WIDTH * scene.unit), 255, rng)
        bolt = canvas / np.float32(255)
        halo = scene.enlarged(0.9 * blur(scene.coarse(bolt), 0.7))
        bolt *= 1.6
        bolt += halo
        bolt *= behind
    rows, columns = scene.coarse_places
    below = np.clip(rows - foot, 0, None) / (0.45 * height)
    aside = (columns - column) / (0.24 * height)
    glow = np.exp(-(aside**2) / (1 + 2 * below) - below)
    # What faces the bolt is lit, the other side of things is not.
    solid = scene.coarse(layers.front)
    green = scene.coarse(cv2.extractChannel(scene.picture, 1))
    away = np.tanh((column - columns) / (0.25 * width)).astype(np.float32)
    edge = cv2.Sobel(blur(solid, 2), cv2.CV_32F, 1, 0)
    relief = cv2.Sobel(blur(green, 2), cv2.CV_32F, 1, 0)
    turned = 2.4 * cv2.erode(solid, np.ones((3, 3))) * edge + np.clip(relief, -0.3, 0.3)
    lit = 0.4 + 2.4 * np.exp(-np.abs(columns - column) / (0.5 * width))
    lit *= np.clip(1 - 1.4 * away * turned, 0.2, 1.9)
    return bolt, scene.enlarged(glow.astype(np.float32)), scene.enlarged(lit.astype(np.float32))


def _draw_bolt(
    canvas: np.ndarray,
    start: complex,
    end: complex,
    thickness: float,
    light: float,
    rng: np.random.Generator,
    depth: int = 0,
) -> None:
    """Draw a jagged line and its branches, each thinner and dimmer than its parent. Points are column + i row."""
    points = np.array([start, end])
    way = end - start
    for halving in range(6):
        aside = rng.normal(0, 0.075 * 0.52**halving * abs(way), (2, len(points) - 1))
        halves = (points[:-1] + points[1:]) / 2 + aside[0] + 1j * aside[1]
        points = np.insert(points, np.arange(1, len(points)), halves)
    corners = np.round(8 * np.stack([np.real(points), np.imag(points)], 1)).astype(np.int32)
    for part in range(0, len(points) - 1, 8):
        taper = 1 - (0.75 if depth else 0.2) * part / len(points)
        level = light * taper * min(1.0, thickness * taper)
        width = max(1, round(thickness * taper))
        cv2.polylines(canvas, [corners[part : part + 9]], False, level, width, cv2.LINE_AA, 3)
    if depth == 2:
        return
    for _ in range(int(rng.integers(1, 3) if depth else rng.integers(3, 7))):
        fork = complex(points[rng.integers(len(points) // 8, 7 * len(points) // 8)])
        turn = rng.choice([-1, 1]) * rng.uniform(0.3, 0.9)
        tip = fork + way * rng.uniform(0.15, 0.45) * complex(np.exp(1j * turn))
        _draw_bolt(canvas, fork, tip, 0.6 * thickness, 0.85 * light, rng, depth + 1)
