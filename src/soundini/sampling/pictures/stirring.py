"""Animate a static sampled texture: plants bend in the wind, stones jolt, and highlights pulse at an onset.

This warps each sampled image before it is composited. The table of sounds chooses the motion, and the loudness drives it.
The unit of length is the side of the *swatch*, the flat texture that is tiled over the surface. The *clock* is the animation
time in seconds, which runs faster while the sound is loud.
"""

import math

import cv2
import numpy as np
from torch import Tensor

from soundini.base.pixels import blur, grey, scale, smoothstep
from soundini.rendering.compositing.billboards import Billboards
from soundini.rendering.compositing.tiles import MIN_PLANE_SCALE, ripples_of
from soundini.sampling.pictures.window import to_array, to_tensor
from soundini.sampling.pipeline.heat import noise_of
from soundini.sound.hearing.looks import Flowing
from soundini.sound.hearing.table import MOTIONS
from soundini.sound.track.dynamics import Dynamics

_WIND_STRENGTHS = {MOTIONS["sway"]: (0.24, 0.34), MOTIONS["gale"]: (0.24, 1.0)}
"""Wind strength of each motion, in the softest and in the loudest moments. A meadow must not twitch at each chirp."""
_GUST_LENGTH = 1.4
_FLUTTER_HZ = 1.1
# These four amplitudes apply in the strongest wind.
_PLANT_SHEAR = 0.48
_TIP_SHIFT = 0.008
_FOLIAGE_SHIFT = 0.035
_BENT_BRIGHTENING = 0.14
_PULSE_BRIGHTENING = 0.45
_PULSE_SECONDS = 0.16
"""Time constant of a pulse's exponential decay."""
_GRID_PIXELS = 3
"""Spacing of the coarse grid on which the motion is computed."""
_NOISE = noise_of(0)


def stir(
    frame: Tensor,
    plane: np.ndarray,
    sound: Dynamics,
    speed: float,
    plants: Billboards | None = None,
) -> None:
    """Bend, jolt or ripple the image ``[3, h, w]`` of one frame in place.

    Args:
        plane: the homography from the image's pixels to swatch coordinates.
        sound: the state of the sound in this frame.
        speed: the user's factor on all motion.
        plants: the upright plants from which the image was made, if any.
    """
    motion, push = sound.look[0].motion, sound.push
    if push is None or not (motion.ripple[0] or motion.jolt):
        return
    image = to_array(frame[None])
    height, width = image.shape[:2]
    grid = max(2, height // _GRID_PIXELS), max(2, width // _GRID_PIXELS)
    grid_to_plane = plane @ np.diag([width / grid[1], height / grid[0], 1])
    *points, depth = np.tensordot(grid_to_plane, [*np.indices(grid)[::-1], np.ones(grid)], 1)
    depth = np.maximum(depth, MIN_PLANE_SCALE * np.abs(depth).max())
    # ``side`` is the number of pixels that a side of the swatch covers at each grid point.
    points, side = points / depth, depth / np.hypot(*plane[:2, 0])
    clock, gain = speed * float(push.clock[0]), np.ones(grid)
    if motion in _WIND_STRENGTHS:
        wind = np.interp(push.force[0], (-1, 1), _WIND_STRENGTHS[motion])
        bow, gain = _blow_leaves(points, _contrast(image, grid), wind, clock, bends=not plants)
        right, down = side * bow, 0.25 * side * np.abs(bow)
        if plants:
            image = plants.bend(image, plane, lambda at: wind * _PLANT_SHEAR * _lean(at, clock, 4))
    elif motion.jolt:  # the image shifts rigidly, since stone and wood must not wobble
        right, down = np.multiply.outer(push.jolts[0], np.full(grid, motion.jolt * side.max()))
    elif motion == MOTIONS["pulse"]:
        right = down = np.zeros(grid)
        gain = _pulse(_contrast(image, grid), push.onsets[0])
    else:
        amplitude, frequency = motion.ripple
        right, down = side * ripples_of(points, Flowing(ripple=amplitude, phase=frequency * clock))
    right, down, gain = (
        cv2.resize(np.asarray(x, np.float32), (width, height)) for x in (right, down, gain)
    )
    rows, columns = np.indices((height, width), np.float32)
    moved = cv2.remap(
        image, columns - right, rows - down, cv2.INTER_CUBIC, borderMode=cv2.BORDER_REFLECT
    )
    frame.copy_(to_tensor(scale(moved, gain)))


def _contrast(image: np.ndarray, grid: tuple[int, int]) -> np.ndarray:
    """Return how much brighter each grid point is than its surroundings, from -1 to 1."""
    light = blur(grey(cv2.resize(image, grid[::-1], interpolation=cv2.INTER_AREA)), 1)
    return np.tanh((light - blur(light, 8)) / (light.std() + 1e-3))


def _blow_leaves(
    points: np.ndarray, contrast: np.ndarray, wind: float, clock: float, *, bends: bool
) -> tuple[np.ndarray, np.ndarray]:
    """Return how far the wind moves leaves to the right, in sides of the swatch, and the factor on their brightness.

    Args:
        bends: whether all foliage bends with the gusts. Upright plants are bent one by one instead.
    """
    gusts = _gusts(points, clock)
    right = _TIP_SHIFT * (0.3 + gusts) * (1 + 0.4 * contrast) * _swing(7 * points, clock)
    if bends:
        right += _FOLIAGE_SHIFT * _lean(points, clock, 2) * (1 + 0.15 * contrast)
    return wind * right, 1 + _BENT_BRIGHTENING * wind * (2 * gusts - 1)


def _pulse(contrast: np.ndarray, onsets: np.ndarray) -> np.ndarray:
    """Return the factor by which the recent onsets lighten the highlights."""
    ages, forces, _ = onsets.T
    strength = forces @ np.exp(-ages / _PULSE_SECONDS)
    return 1 + _PULSE_BRIGHTENING * strength * smoothstep(contrast, -0.4, 0.8)


def _gusts(points: np.ndarray, clock: float) -> np.ndarray:
    """Return how hard the wind blows at some points ``[2, ...]``, from 0 to 1. Its gusts run to the right."""
    across, along = points
    # Gusts are waves of constant amplitude. Only the sound makes the wind rise.
    passed = across - clock + 0.7 * along
    return 0.5 + 0.5 * np.sin(math.tau * passed / _GUST_LENGTH + 1.2 * _NOISE(0.6 * passed, along))


def _swing(points: np.ndarray, clock: float) -> np.ndarray:
    """Return oscillations with a standard deviation of about 1. Points that are 1 apart have independent phases."""
    across, along = points
    offset = 2 * _NOISE(0.3 * across + 0.4 * clock, 0.3 * along + 20)
    phase = math.tau * _FLUTTER_HZ * clock + offset
    return _NOISE(across, along) * np.cos(phase) + _NOISE(across + 31, along + 17) * np.sin(phase)


def _lean(points: np.ndarray, clock: float, frequency: float) -> np.ndarray:
    """Return how far plants lean. ``frequency`` is the number of plants in a unit of length that swing independently."""
    gusts = _gusts(points, clock)
    return 0.15 + 0.85 * gusts + 0.17 * (0.4 + gusts) * _swing(frequency * points, clock)
