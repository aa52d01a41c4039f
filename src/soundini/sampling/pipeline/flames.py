"""Give a fire or an explosion an outline of its own: start it from a glow in the dark, and key out what burns."""

import math

import numpy as np
import torch
import torch.nn.functional as F
from torch import Tensor

from soundini.method.filters import blurred
from soundini.models.geometry import ramp
from soundini.sampling.pipeline.timeline import Timeline, per_frame

_DARK = (-0.85, -0.9, -0.92)
_GLOW = (0.8, 0.05, -0.7)
_SMOKE = (-0.5, -0.53, -0.56)
_FIREBALL = (0.7, 0, -0.55)
"""Colours in [-1, 1] from which flames and explosions start."""
_COOLING = 1.3
"""Seconds in which an explosion has mostly turned to smoke."""
_OVEREXPOSURE, _YELLOWER = (0.2, 0.12, 0.3), 0.13
"""What the hottest parts gain in red, green and blue, and the green that red flames gain, as they do by day."""
_RELIEF = 0.35
"""Largest share by which shading lightens or darkens a billow."""
_SOOT = 0.9
_LIGHT = (0.6, 0.1, -0.35)
"""Opacity of the soot among flames, and the relative change of red, green and blue in their light."""
_GROWN = (0.15, 0.6)
"""Levels between which a fire gets its soot and its dim flames. Around a small one they would make a dark block."""


def kindle(heat: Tensor, timeline: Timeline) -> Tensor:
    """Return the picture from which a fire is sampled, ``[N, 3, h, w]``. An explosion cools to smoke from its rim inwards."""
    dark, glow, smoke, ball = (
        heat.new_tensor(rgb).view(1, 3, 1, 1) for rgb in (_DARK, _GLOW, _SMOKE, _FIREBALL)
    )
    cooled = per_frame(-np.expm1(-timeline.sound.age / _COOLING), heat)
    cloud = torch.lerp(
        smoke, ball + 0.4 * (1 - cooled) ** 8, ramp(heat - 1.15 * cooled, -0.03, 0.72)
    )
    cloud = (cloud + 1) * shade_billows(heat) - 1
    flames = torch.lerp(dark, glow, ramp(heat, 0.15, 1))
    return torch.lerp(flames, cloud, per_frame(timeline.shares["explosion"], heat))


def shade_billows(heat: Tensor) -> Tensor:
    """Return the factor by which light from above changes a cloud."""
    unit = 0.01 * heat[0].numel() ** 0.5
    return 1 + _RELIEF * (14 * unit * torch.gradient(blurred(heat, 0.6 * unit), dim=2)[0]).tanh()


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
    grown = ramp(per_frame(timeline.levels, heat), *_GROWN).maximum(explodes)
    flame = ramp(flame - 0.9 * ramp(heat, 0.35, 0) ** 2 - 0.25 * (1 - grown), 0.3, 0.85)
    # Soot lies between the flames and below them.
    drop = math.ceil(3 * unit)
    near = blurred(F.pad(flame, (0, 0, drop, -drop)), 4 * unit)
    soot = _SOOT * grown * ramp(near, 0.1, 0.6) * ramp(heat, 0, 0.4)
    billows = ramp(heat + 1.5 * (red - blurred(red, 3 * unit)), 0.03, 0.35) * ramp(heat, 0, 0.15)
    # Guidance leaves specks of other hues, and dim yellow in smoke looks olive.
    green = green.minimum(red.lerp(blue.minimum(red), 0.7 * explodes * (1 - red**2)))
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
