"""Move a still picture as its row of the table says. This is drawn after sampling, and before figures are put in front."""

import math

import cv2
import numpy as np
import torch
from torch import Tensor

from soundini.base.pixels import blur, grey, scale, smoothstep
from soundini.rendering.compositing.billboards import Billboards
from soundini.rendering.compositing.tiles import NEAREST_TO_HORIZON, ripples_of
from soundini.sampling.pipeline.heat import noise_of
from soundini.sampling.windows.rendering import to_array
from soundini.sound.hearing.looks import Flowing
from soundini.sound.hearing.table import MOTIONS
from soundini.sound.track.dynamics import Dynamics

_WINDS = {MOTIONS["sway"]: (0.24, 0.34), MOTIONS["gale"]: (0.24, 1.0)}
"""Strength of the wind at the softest and at the hardest push. A meadow must not twitch at each chirp."""
_GUSTS, _GUST_LENGTH, _FLUTTER = 1.0, 1.4, 1.1
"""Speed and length of gusts in sides of the swatch, and the frequency in Hz at which plants swing."""
_LEAN, _NOD, _BOW = 0.48, 0.008, 0.035
"""In the strongest wind: the shear of a plant, and how far its tips and a whole wall of leaves move, in sides of the swatch."""
_SHEEN = 0.14
"""Share by which bent plants are lighter."""
_PULSE, _FADING = 0.45, 0.16
"""Share by which the highlights of what pulses are lighter at a hit, and the seconds in which that falls to a third."""
_STEP = 3
"""Pixels in a cell of the grid on which the motion is computed."""
_NOISE = noise_of(0)


def stir(
    frame: Tensor, plane: np.ndarray, now: Dynamics, speed: float, plants: Billboards | None = None
) -> None:
    """Bend, jolt or ripple the picture ``[3, h, w]`` of one frame in place, as its sound pushes it.

    Args:
        plane: the homography from its pixels to sides of the swatch.
        speed: the user's factor on all motion.
        plants: those of which it was made, if they stand upright.
    """
    motion, push = now.look[0].motion, now.push
    if push is None or not (motion.ripple[0] or motion.jolt):
        return
    picture = to_array(frame[None])
    height, width = picture.shape[:2]
    grid = max(2, height // _STEP), max(2, width // _STEP)
    cells = plane @ np.diag([width / grid[1], height / grid[0], 1])
    *places, depth = np.tensordot(cells, [*np.indices(grid)[::-1], np.ones(grid)], 1)
    depth = np.maximum(depth, NEAREST_TO_HORIZON * np.abs(depth).max())
    places, side = places / depth, depth / np.hypot(*plane[:2, 0])
    clock, gain = speed * float(push.clock[0]), np.ones(grid)
    if motion in _WINDS:
        wind, relief = np.interp(push.force[0], (-1, 1), _WINDS[motion]), _relief(picture, grid)
        bow, gain = _blown(places, relief, wind, clock, bows=not plants)
        right, down = side * bow, 0.25 * side * np.abs(bow)
        if plants:
            picture = plants.bend(
                picture, plane, lambda at: wind * _LEAN * _lean(at, clock, 4 * at)
            )
    elif motion.jolt:  # all of it shifts alike, since stone and wood must not wobble
        right, down = np.multiply.outer(push.jolts[0], np.full(grid, motion.jolt * side.max()))
    elif motion == MOTIONS["pulse"]:
        right = down = np.zeros(grid)
        gain = _pulse(_relief(picture, grid), push.onsets[0])
    else:
        amplitude, frequency = motion.ripple
        right, down = side * ripples_of(places, Flowing(ripple=amplitude, phase=frequency * clock))
    right, down, gain = (
        cv2.resize(np.asarray(x, np.float32), (width, height)) for x in (right, down, gain)
    )
    rows, columns = np.indices((height, width), np.float32)
    moved = cv2.remap(
        picture, columns - right, rows - down, cv2.INTER_CUBIC, borderMode=cv2.BORDER_REFLECT
    )
    frame.copy_(torch.from_numpy(2 * scale(moved, gain) - 1).movedim(2, 0))


def _relief(picture: np.ndarray, grid: tuple[int, int]) -> np.ndarray:
    """Return how far each cell is lighter than its surroundings, from -1 to 1."""
    light = blur(grey(cv2.resize(picture, grid[::-1], interpolation=cv2.INTER_AREA)), 1)
    return np.tanh((light - blur(light, 8)) / (light.std() + 1e-3))


def _blown(
    places: np.ndarray, relief: np.ndarray, wind: float, clock: float, *, bows: bool
) -> tuple[np.ndarray, np.ndarray]:
    """Return how far the wind moves leaves to the right, in sides of the swatch, and the factor on their brightness.

    Args:
        bows: whether all of them bow in the gusts. Upright plants are bent one by one instead.
    """
    gusts = _gusts(places, clock)
    right = _NOD * (0.3 + gusts) * (1 + 0.4 * relief) * _swing(7 * places, clock)
    if bows:
        right += _BOW * _lean(places, clock, 2 * places) * (1 + 0.15 * relief)
    return wind * right, 1 + _SHEEN * wind * (2 * gusts - 1)


def _pulse(relief: np.ndarray, onsets: np.ndarray) -> np.ndarray:
    """Return the factor by which the recent onsets lighten the highlights."""
    ages, forces, _ = onsets.T
    return 1 + _PULSE * (forces @ np.exp(-ages / _FADING)) * smoothstep(relief, -0.4, 0.8)


def _gusts(places: np.ndarray, clock: float) -> np.ndarray:
    """Return how hard the wind blows at some places ``[2, ...]``, from 0 to 1. Its gusts run to the right."""
    across, along = places
    # As waves, they are equally strong all the time. Only the sound makes the wind rise.
    passed = across - _GUSTS * clock + 0.7 * along
    return 0.5 + 0.5 * np.sin(math.tau * passed / _GUST_LENGTH + 1.2 * _NOISE(0.6 * passed, along))


def _swing(places: np.ndarray, clock: float) -> np.ndarray:
    """Return oscillations with a deviation of about 1. Places that are 1 apart have phases of their own."""
    across, along = places
    phase = math.tau * _FLUTTER * clock + 2 * _NOISE(0.3 * across + 0.4 * clock, 0.3 * along + 20)
    return _NOISE(across, along) * np.cos(phase) + _NOISE(across + 31, along + 17) * np.sin(phase)


def _lean(places: np.ndarray, clock: float, own: np.ndarray) -> np.ndarray:
    gusts = _gusts(places, clock)
    return 0.15 + 0.85 * gusts + 0.17 * (0.4 + gusts) * _swing(own, clock)
