"""Give a fire or an explosion an outline of its own: start it from a glow in the dark, and key out what burns."""

import math
from collections.abc import Callable
from functools import partial

import cv2
import numpy as np
import torch
import torch.nn.functional as F
from torch import Tensor

from soundini.base.pixels import read_lattice
from soundini.paper.diffusion.noise import gaussian
from soundini.paper.geometry import blurred, ramp
from soundini.paper.pipeline.mattes import close_gaps
from soundini.paper.pipeline.timeline import Timeline, per_frame

Noise = Callable[[np.ndarray, np.ndarray], np.ndarray]
"""Reads smooth noise at x and y. Its deviation and the size of its features are about 1."""

RISE = 1.0
"""Speed of flames, in their heights a second."""
_DARK = (-0.85, -0.9, -0.92)
_GLOW = (0.8, 0.05, -0.7)
_SMOKE = (-0.5, -0.53, -0.56)
_FIREBALL = (0.7, 0, -0.55)
"""Colours in [-1, 1] from which flames and explosions start."""
_BURST = 0.2
"""Seconds in which an explosion gets two thirds of the way to its full size."""
_COOLING = 1.3
"""Seconds in which an explosion has mostly turned to smoke."""
_OVEREXPOSURE, _YELLOWER = (0.2, 0.12, 0.3), 0.13
"""What the hottest parts gain in red, green and blue, and the green that red flames gain, as they do by day."""
_SOOT = 0.9
_LIGHT = (0.6, 0.1, -0.35)
"""Opacity of the soot among flames, and the relative change of red, green and blue in their light."""
_TONGUES = 0.16
_PUFFS = 0.12
"""Deviations of the noise in the outlines of flames and of explosions."""


def heat_of(regions: Tensor, timeline: Timeline, seed: int, *, moves: bool) -> Tensor:
    """Return a field that is 1 in the core of a fire and 0 where no flame reaches, for binary ``[N, 1, h, w]`` on the CPU."""
    heat = np.zeros(regions.shape, np.float32)
    noise = partial(read_lattice, gaussian(seed, 0, 0, (64, 64)).numpy().T)
    grown = 1 - 0.75 * np.exp(-timeline.sound.age / _BURST) * moves
    sizes = grown * timeline.sound.peak**0.5
    for i in np.flatnonzero(timeline.burns * timeline.levels).tolist():
        count, labels = cv2.connectedComponents(close_gaps(regions[i, 0].byte().numpy()))
        explodes = timeline.shares["explosion"][i] / timeline.burns[i]
        for label in range(1, count):
            part = labels == label
            across, up, aspect = _coordinates(part)
            seconds = moves * timeline.sound.times[i]
            flames = _flames(noise, across, up, aspect, timeline.levels[i], seconds)
            cloud = _cloud(noise, across, up, sizes[i], moves * timeline.sound.age[i])
            distance = cv2.distanceTransform(part.view(np.uint8), cv2.DIST_L2, cv2.DIST_MASK_5)
            rim = (distance - 1) / min(0.11 * part.sum() ** 0.5, 0.6 * distance.max())
            heat[i, 0] += np.minimum(flames + explodes * (cloud - flames), rim).clip(0, 1)
    return torch.from_numpy(heat)


def _coordinates(part: np.ndarray) -> tuple[np.ndarray, np.ndarray, float]:
    """Return coordinates from -1 to 1 across a shape and from 0 to 1 up it, and its aspect ratio.

    They come from its moments, which are steadier than its bounds.
    """
    rows, columns = part.nonzero()
    height, width = (12**0.5 * each.std() + 1 for each in (rows, columns))
    y, x = np.indices(part.shape)
    return 2 * (x - columns.mean()) / width, 0.5 + (rows.mean() - y) / height, width / height


def _flames(
    noise: Noise, across: np.ndarray, up: np.ndarray, aspect: float, level: float, seconds: float
) -> np.ndarray:
    across, up = across / level**0.35, up / level**0.65
    tongues = noise(3.5 * aspect * across, 1.6 * (up - RISE * seconds))
    body = (
        1.45
        - 1.2 * up
        - 0.8 * np.abs(across) ** max(2, aspect)
        + _TONGUES * (0.6 + 1.5 * up.clip(0, 1)) * tongues
    )
    foot = 7 * up - 0.7 * across**2 + 0.15 * noise(5 * aspect * across, 0 * up)
    gaps = 1.15 - 0.5 * up + 0.2 * noise(5 * aspect * across + 32, 2.2 * (up - RISE * seconds))
    return np.minimum.reduce([body, foot + 0.3, gaps.clip(0.45)])


def _cloud(noise: Noise, across: np.ndarray, up: np.ndarray, size: float, age: float) -> np.ndarray:
    x, y = across / size, (up - 0.08) / size + 0.08
    risen = y - 0.2 * RISE * age
    puffs = np.abs(noise(3 * x + 4 * risen + 20, 6 * risen - 2 * x)) - 0.7
    dome = 1.6 * (1 - np.hypot(x, (y - 0.35) / 0.62) + _PUFFS * puffs)
    return np.minimum(dome, 7 * y - 0.5 * x**2 + 0.15 * puffs)


def kindle(heat: Tensor, timeline: Timeline) -> Tensor:
    """Return the picture from which a fire is sampled, ``[N, 3, h, w]``. An explosion cools to smoke from its rim inwards."""
    dark, glow, smoke, ball = (
        heat.new_tensor(rgb).view(1, 3, 1, 1) for rgb in (_DARK, _GLOW, _SMOKE, _FIREBALL)
    )
    cooled = per_frame(-np.expm1(-timeline.sound.age / _COOLING), heat)
    cloud = torch.lerp(
        smoke, ball + 0.4 * (1 - cooled) ** 8, ramp(heat - 1.15 * cooled, -0.03, 0.72)
    )
    flames = torch.lerp(dark, glow, ramp(heat, 0.15, 1))
    return torch.lerp(flames, cloud, per_frame(timeline.shares["explosion"], heat))


def key_layer(sampled: Tensor, heat: Tensor, timeline: Timeline) -> tuple[Tensor, Tensor, Tensor]:
    """Return the colours of what burns in [0, 1], its alpha, and the alpha of its flames alone.

    The further out a flame is, the brighter it must be to stay. So the outline is the sampled one, and no mask cuts it off.
    """
    red, green, blue = ((sampled + 1) / 2).split(1, 1)
    unit = 0.01 * heat[0].numel() ** 0.5
    explodes = per_frame(timeline.shares["explosion"], heat)
    flame = (0.7 * red + 0.6 * green) * ramp(red - blue, 0.1, 0.4).maximum(
        ramp(heat, 0.6, 0.9) * ramp(red, 0.8, 0.95)
    )
    flame = ramp(flame - 0.9 * ramp(heat, 0.35, 0) ** 2, 0.3, 0.85)
    # Soot lies between the flames and below them.
    drop = math.ceil(3 * unit)
    near = blurred(F.pad(flame, (0, 0, drop, -drop)), 4 * unit)
    soot = _SOOT * ramp(near, 0.1, 0.6) * ramp(heat, 0, 0.4)
    billows = ramp(heat + 1.5 * (red - blurred(red, 3 * unit)), 0.03, 0.35) * ramp(heat, 0, 0.15)
    # Guidance leaves specks of other hues.
    green = green.minimum(red)
    colours = torch.cat([red, green, blue.minimum(green)], 1)
    alpha = torch.lerp(flame + (1 - flame) * soot, billows.maximum(flame), explodes)
    # A camera that is exposed for the scene overexposes the hottest parts.
    bright = colours + ramp(green, 0.3, 1) * flame * heat.new_tensor(_OVEREXPOSURE).view(1, 3, 1, 1)
    bright[:, 1:2] += _YELLOWER * red * (red - green)
    return bright.clamp(max=1), alpha, flame


def key_fire(
    sampled: Tensor, source: Tensor, heat: Tensor, timeline: Timeline
) -> tuple[Tensor, Tensor]:
    """Composite what burns over the source, and return that with its alpha."""
    colours, alpha, flame = key_layer(sampled, heat, timeline)
    unit = 0.01 * heat[0].numel() ** 0.5
    explodes = per_frame(timeline.shares["explosion"], heat)
    light = blurred(flame, 9 * unit) * ramp(heat, 0, 0.5) * heat.new_tensor(_LIGHT).view(1, 3, 1, 1)
    burning = torch.lerp((source + 1) * (1 + light) - 1, 2 * colours - 1, alpha).clamp(-1, 1)
    # An explosion does not shrink as its sound dies away, but thins.
    faded = explodes * ramp(
        per_frame(timeline.levels / timeline.sound.peak.clip(1e-3), heat), 0.6, 0
    )
    return torch.lerp(burning, source, faded), alpha * (1 - faded)
