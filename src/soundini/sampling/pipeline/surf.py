"""Let sampled water follow its sound: loud water starts from painted foam, and a drip draws a ring in a pond.

``start.py`` calls both. ``pan`` says how far the scene has moved in each frame (right, down), in sides of the crop, ``[N, 2]``.
"""

import numpy as np
import torch
from torch import Tensor

from soundini.base.pixels import smoothstep
from soundini.method.warp import warp
from soundini.sampling.pipeline.heat import noise_of
from soundini.sampling.pipeline.timeline import TILE_SIDE, Timeline, per_channel
from soundini.sound.hearing.looks import only_ripples
from soundini.sound.hearing.table import MOTIONS

_FOAM_RGB = (0.72, 0.84, 0.88)
"""In [-1, 1]. The prior takes a neutral white for sand."""
PERSPECTIVE = 0.6
"""Relative change in the scale and speed of water from the middle of its region to the lower (+) and the upper (-) edge."""
_RING_SECONDS = 0.8
"""Time constant of a ring's exponential decay."""
_RING_CONTRAST = 0.5
_RING_HEIGHT_TO_WIDTH = 0.36
# These lengths are fractions of the region's side.
_BREAKER_DISTANCE = 0.31
_RING_WAVELENGTH = 0.06
_RING_GROWTH_PER_SECOND = 0.36


def with_foam(frames: Tensor, matte: Tensor, timeline: Timeline, seed: int, pan: Tensor) -> Tensor:
    """Whiten the start images of water while the sound is louder than usual. Guidance turns that into surf or rapids."""
    if (push := timeline.sound.push) is None:
        return frames
    noise, foam = noise_of(seed), np.zeros(matte.shape, np.float32)
    height, width = matte.shape[2:]
    amounts = push.force.clip(0) ** 0.7 * timeline.shares["water"]
    flatness, far, near = (height / width) ** 0.5, 1 - PERSPECTIVE, 1 + PERSPECTIVE
    scale = np.linspace(far, near, height)[:, None]
    for i in np.flatnonzero(amounts).tolist():
        if only_ripples(look := timeline.sound.look[i]):
            continue
        x, _ = _scene_coordinates((height, width), pan[i])
        # These are the coordinates in which the flow carries the water at an even speed.
        right, down = TILE_SIDE * timeline.sound.travel[i]
        across = x / flatness / scale - right
        along = flatness * (np.log(scale) / (near - far) - float(pan[i, 1])) - down
        across, along = np.broadcast_arrays(across, along)
        lace = 0.8 * noise(9 * across, 30 * along) + 0.6 * noise(22 * across + 20, 60 * along)
        if look.motion == MOTIONS["surge"]:
            bends = 0.16 * noise(1.6 * across, 2 * along + 40)
            bends += 0.035 * noise(8 * across, 6 * along)
            behind_crest = -(along / _BREAKER_DISTANCE + bends) % 1
            white = smoothstep(behind_crest, 0, 0.07) * 1.15 * np.exp(-behind_crest / 0.36) + 0.08
        else:
            white = 0.3 + 0.25 * noise(3.5 * across + 40, 13 * along)
        # Far foam would be sampled as haze.
        threshold = 0.6 * (1 - amounts[i]) + 0.5 * smoothstep(scale, 0.85, far)
        white = smoothstep(white + 0.2 * lace - threshold, 0, 0.85)
        foam[i, 0] = 0.9 * white * min(1, 4 * amounts[i])
    return frames.lerp(per_channel(_FOAM_RGB, frames), torch.from_numpy(foam).to(matte) * matte)


def with_rings(frames: Tensor, timeline: Timeline, pan: Tensor) -> Tensor:
    """Draw a ring that spreads from each onset, in water that only ripples. It is too fine and too quick to be sampled."""
    if (push := timeline.sound.push) is None:
        return frames
    ripples = np.array([*map(only_ripples, timeline.sound.look)])
    is_recent = push.onsets[:, 0, 0] < 4 * _RING_SECONDS
    rows = np.flatnonzero(ripples * is_recent * timeline.shares["water"]).tolist()
    frames, (height, width) = frames.clone() if rows else frames, frames.shape[2:]
    side = (height * width) ** 0.5
    for i in rows:
        (x, y), slope = _scene_coordinates((height, width), pan[i]), np.zeros((height, width))
        for age, force, number in push.onsets[i].tolist():
            column, row = np.random.default_rng(int(number)).uniform((-0.22, 0.05), (0.22, 0.3))
            # A ring that leaves the crop in a pan comes back on the other side, so none begins out of sight.
            right, down = (x - column + 0.5) % 1 - 0.5, (y - row + 0.5) % 1 - 0.5
            radius = np.hypot(width * right, height * down / _RING_HEIGHT_TO_WIDTH) / side
            phase = (_RING_GROWTH_PER_SECOND * age + _RING_WAVELENGTH - radius) / _RING_WAVELENGTH
            envelope = smoothstep(phase, -0.25, 0.25) * np.exp(-phase.clip(0) / 2.2)
            slope += force * np.exp(-age / _RING_SECONDS) * envelope * np.sin(2 * np.pi * phase)
        field = torch.from_numpy(slope).to(frames)[None, None]
        refracted = warp(frames[i, None], torch.cat([0 * field, 0.02 * side * field], 1))
        frames[i] = (refracted + _RING_CONTRAST * (field + 0.5 * field.abs()))[0]
    return frames


def _scene_coordinates(size: tuple[int, int], pan: Tensor) -> tuple[np.ndarray, np.ndarray]:
    """Return x ``[w]`` and y ``[h, 1]`` of a crop, from -0.5 to 0.5, shifted so that they stay with the scene."""
    right, down = pan.tolist()
    return np.linspace(-0.5, 0.5, size[1]) - right, np.linspace(-0.5, 0.5, size[0])[:, None] - down
