"""Sparks that fly in arcs and bounce off the ground. Points are complex numbers: column + i row."""

import numpy as np

from soundini.kit.scene import Scene

LIFE = 1.5  # seconds after which each is thrown again
GRAVITY = 2.3  # picture heights a second squared
BOUNCE = 0.36  # fraction of its speed that a spark keeps
TRAIL = (0.055, 0.034, 0.016, 0.0)  # seconds ago at which it was at the points of its trail
SPURT = 0.45  # seconds from one spurt to the next


def shower(
    scene: Scene, sources: np.ndarray, wanted: float
) -> tuple[np.ndarray, np.ndarray, np.ndarray]:
    """Throw sparks from two points, to the right and to the left. From one point they are thrown upwards.

    Shape:
        the trail of each, ``[N, 4]``; how hot it is and how near it lands, both ``[N]`` in [0, 1].
    """
    height, width = scene.size
    count = int(np.ceil(wanted))
    random = scene.draws("sparks").rng.random((count, 6)).T
    throw, age = np.divmod(scene.moment.time + LIFE * random[0], LIFE)
    # Each throw of a spark goes another way.
    aim, pace, depth, lasts, skid = (random[1:] + np.outer(np.sqrt((2, 3, 5, 7, 11)), throw)) % 1
    side = np.arange(count) % 2
    thrown = scene.moment.time - age
    spurt = np.sin(2 * np.pi * thrown / SPURT + 2.2 * side + 2 * np.sin(2.3 * thrown))
    angle = 0.15 + 0.3 * np.sin(1.7 * thrown + 2 * side) + 0.28 * np.arctanh(1.9 * aim - 0.95)
    is_fountain = sources[0] == sources[1]
    angle -= 0.9 * is_fountain
    fastest = 0.6 if is_fountain else 0.8 * width / height
    speed = fastest * (0.2 + 0.95 * pace) * (1 + 0.25 * spurt)
    right, down = speed * np.cos(angle) * (1 - 2 * side), speed * np.sin(angle)
    start = sources[side] / height

    horizon = min(scene.horizon / height + 0.08, 0.95)
    floor = np.maximum(horizon + (1.02 - horizon) * (0.15 + 0.85 * depth), start.imag + 0.1)
    landing = np.sqrt(down**2 + 2 * GRAVITY * (floor - start.imag))
    lands = (landing - down) / GRAVITY
    camera = complex(*scene.moment.camera) / height
    solid = scene.layout.low.at(floor - camera.imag, start.real + right * lands - camera.real) > 0.4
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
