"""Let water follow its sound: loud water starts from foam, and a drop makes a ring in a pond."""

import numpy as np
import torch
from torch import Tensor

from soundini.base.pixels import smoothstep
from soundini.method.warp import warp
from soundini.sampling.pipeline.heat import noise_of
from soundini.sampling.pipeline.timeline import TILE, Timeline
from soundini.sound.hearing.looks import only_ripples
from soundini.sound.hearing.table import MOTIONS

_FOAM = (0.72, 0.84, 0.88)
"""Colour of foam, in [-1, 1]. The prior takes a neutral white for sand."""
PERSPECTIVE = 0.6
"""Share by which water is larger and faster at the lower edge of its region than in the middle, and smaller at the upper."""
_NEAR, _FAR = 1 + PERSPECTIVE, 1 - PERSPECTIVE
_FRONTS = 0.31
"""Distance between breaking waves, in sides of the region."""
_RING_SPEED, _RING_WAVE, _RING_LIFE = 0.36, 0.06, 0.8
"""Speed and wavelength of a ring in sides of the region, and the seconds in which it falls to a third."""
_RING_LIGHT, _FLAT = 0.5, 0.36
"""Contrast of a ring, and its height relative to its width."""


def with_foam(
    frames: Tensor, matte: Tensor, timeline: Timeline, seed: int, moved: Tensor
) -> Tensor:
    """Whiten water as far as its sound pushes. Guidance turns that into surf or rapids, as it turns a streak into a bolt.

    Args:
        moved: how far the scene has moved in each frame (right, down), in sides of the crop, ``[N, 2]``.
    """
    if (push := timeline.sound.push) is None:
        return frames
    noise, foam = noise_of(seed), np.zeros(matte.shape, np.float32)
    height, width = matte.shape[2:]
    amounts, flat = push.force.clip(0) ** 0.7 * timeline.shares["water"], (height / width) ** 0.5
    for i in np.flatnonzero(amounts).tolist():
        motion, (right, down) = timeline.sound.look[i].motion, TILE * timeline.sound.travel[i]
        if only_ripples(timeline.sound.look[i]):
            continue
        x, _ = _places((height, width), moved[i])
        # These are the coordinates in which the flow carries the water at an even speed.
        near = np.linspace(_FAR, _NEAR, height)[:, None]
        across = x / flat / near - right
        along = flat * (np.log(near) / (_NEAR - _FAR) - float(moved[i, 1])) - down
        across, along = np.broadcast_arrays(across, along)
        lace = 0.8 * noise(9 * across, 30 * along) + 0.6 * noise(22 * across + 20, 60 * along)
        if motion == MOTIONS["surge"]:
            bends = 0.16 * noise(1.6 * across, 2 * along + 40) + 0.035 * noise(
                8 * across, 6 * along
            )
            behind = -(along / _FRONTS + bends) % 1
            white = smoothstep(behind, 0, 0.07) * 1.15 * np.exp(-behind / 0.36) + 0.08
        else:
            white = 0.3 + 0.25 * noise(3.5 * across + 40, 13 * along)
        # Far foam would be sampled as haze.
        lacking = 0.6 * (1 - amounts[i]) + 0.5 * smoothstep(near, 0.85, _FAR)
        white = smoothstep(white + 0.2 * lace - lacking, 0, 0.85)
        foam[i, 0] = 0.9 * white * min(1, 4 * amounts[i])
    return frames.lerp(
        frames.new_tensor(_FOAM).view(1, 3, 1, 1), torch.from_numpy(foam).to(matte) * matte
    )


def with_rings(frames: Tensor, timeline: Timeline, moved: Tensor) -> Tensor:
    """Draw a ring that spreads from each onset, in water that only ripples. It is too fine and too quick to be sampled."""
    if (push := timeline.sound.push) is None:
        return frames
    ripples = np.array([*map(only_ripples, timeline.sound.look)])
    is_young = push.onsets[:, 0, 0] < 4 * _RING_LIFE
    rows = np.flatnonzero(ripples * is_young * timeline.shares["water"]).tolist()
    frames, (height, width) = frames.clone() if rows else frames, frames.shape[2:]
    side = (height * width) ** 0.5
    for i in rows:
        (x, y), slope = _places((height, width), moved[i]), np.zeros((height, width))
        for age, force, number in push.onsets[i].tolist():
            column, row = np.random.default_rng(int(number)).uniform((-0.22, 0.05), (0.22, 0.3))
            # A ring that leaves the crop in a pan comes back on the other side, so none begins out of sight.
            right, down = (x - column + 0.5) % 1 - 0.5, (y - row + 0.5) % 1 - 0.5
            away = np.hypot(width * right, height * down / _FLAT) / side
            behind = (_RING_SPEED * age + _RING_WAVE - away) / _RING_WAVE
            train = smoothstep(behind, -0.25, 0.25) * np.exp(-behind.clip(0) / 2.2)
            slope += force * np.exp(-age / _RING_LIFE) * train * np.sin(2 * np.pi * behind)
        field = torch.from_numpy(slope).to(frames)[None, None]
        bent = warp(frames[i, None], torch.cat([0 * field, 0.02 * side * field], 1))
        frames[i] = (bent + _RING_LIGHT * (field + 0.5 * field.abs()))[0]
    return frames


def _places(size: tuple[int, int], moved: Tensor) -> tuple[np.ndarray, np.ndarray]:
    """Return x ``[w]`` and y ``[h, 1]`` of a crop, from -0.5 to 0.5, shifted so that they stay with the scene in a pan."""
    right, down = moved.tolist()
    return np.linspace(-0.5, 0.5, size[1]) - right, np.linspace(-0.5, 0.5, size[0])[:, None] - down
