"""Paint the glow from which a fire or an explosion is sampled, and key the sampled flames out of their dark background.

Both steps follow a field of *heat* from ``heat.py``, which is 1 in the core of a fire and 0 beyond it. Keying gives the
flames the outline that was sampled, instead of that of a mask.
"""

import math

import cv2
import numpy as np
import torch
import torch.nn.functional as F
from torch import Tensor

from soundini.base.sparks import draw_sparks
from soundini.method.filters import blurred
from soundini.models.geometry import ramp
from soundini.sampling.pipeline.timeline import Timeline, per_channel, per_frame

_DARK_RGB = (-0.85, -0.9, -0.92)
_GLOW_RGB = (0.8, 0.05, -0.7)
_SMOKE_RGB = (-0.5, -0.53, -0.56)
_FIREBALL_RGB = (0.7, 0, -0.55)
_COOLING_SECONDS = 1.3
"""Time constant with which an explosion turns to smoke."""
_OVEREXPOSURE_RGB = (0.2, 0.12, 0.3)
"""Colour added to the hottest parts, which a camera that is exposed for the scene would overexpose."""
_DAYLIGHT_GREEN = 0.13
"""Green that red flames gain, because they look yellower by day."""
_MAX_SHADING = 0.35
"""Maximum fraction by which light from above brightens or darkens a billow."""
_SOOT_OPACITY = 0.9
_FIRELIGHT_RGB = (0.6, 0.1, -0.35)
"""Relative change in the scene's colour beside flames."""
_SOOT_LEVELS = (0.15, 0.6)
"""Soot and dim flames fade in across this range of loudness. Around a small fire they would make a dark block."""


def paint_glow(heat: Tensor, timeline: Timeline) -> Tensor:
    """Return the images from which a fire is sampled, ``[N, 3, h, w]``. An explosion cools to smoke from its rim inwards."""
    cooled = per_frame(-np.expm1(-timeline.sound.age / _COOLING_SECONDS), heat)
    fireball = per_channel(_FIREBALL_RGB, heat) + 0.4 * (1 - cooled) ** 8
    cloud = per_channel(_SMOKE_RGB, heat).lerp(fireball, ramp(heat - 1.15 * cooled, -0.03, 0.72))
    cloud = (cloud + 1) * shade_billows(heat) - 1
    flames = per_channel(_DARK_RGB, heat).lerp(per_channel(_GLOW_RGB, heat), ramp(heat, 0.15, 1))
    return torch.lerp(flames, cloud, per_frame(timeline.shares["explosion"], heat))


def shade_billows(heat: Tensor) -> Tensor:
    """Return the factor by which light from above changes the brightness of a cloud."""
    unit = _percent_of_side(heat)
    slope = torch.gradient(blurred(heat, 0.6 * unit), dim=2)[0]
    return 1 + _MAX_SHADING * (14 * unit * slope).tanh()


def key_flames(sampled: Tensor, heat: Tensor, timeline: Timeline) -> tuple[Tensor, Tensor, Tensor]:
    """Return the colours of a fire in [0, 1], its alpha with soot and smoke, and the alpha of its flames alone.

    The further out a flame is, the brighter it must be to survive the key.
    """
    red, green, blue = ((sampled + 1) / 2).split(1, 1)
    unit = _percent_of_side(heat)
    explodes = per_frame(timeline.shares["explosion"], heat)
    is_orange, is_core = ramp(red - blue, 0.1, 0.4), ramp(heat, 0.6, 0.9) * ramp(red, 0.8, 0.95)
    flame = (0.7 * red + 0.6 * green) * is_orange.maximum(is_core)
    is_large = ramp(per_frame(timeline.levels, heat), *_SOOT_LEVELS).maximum(explodes)
    flame = ramp(flame - 0.9 * ramp(heat, 0.35, 0) ** 2 - 0.25 * (1 - is_large), 0.3, 0.85)
    # Soot lies between the flames and below them.
    drop = math.ceil(3 * unit)
    near = blurred(F.pad(flame, (0, 0, drop, -drop)), 4 * unit)
    soot = _SOOT_OPACITY * is_large * ramp(near, 0.1, 0.6) * ramp(heat, 0, 0.4)
    billows = ramp(heat + 1.5 * (red - blurred(red, 3 * unit)), 0.03, 0.35) * ramp(heat, 0, 0.15)
    # Guidance leaves specks of other hues, and dim yellow in smoke looks olive.
    green = green.minimum(red.lerp(blue.minimum(red), 0.7 * explodes * (1 - red**2)))
    colours = torch.cat([red, green, blue.minimum(green)], 1)
    alpha = torch.lerp(flame + (1 - flame) * soot, billows.maximum(flame), explodes)
    colours = colours + ramp(green, 0.3, 1) * flame * per_channel(_OVEREXPOSURE_RGB, heat)
    colours[:, 1:2] += _DAYLIGHT_GREEN * red * (red - green)
    return colours.clamp(max=1), alpha, flame


def composite_fire(
    sampled: Tensor, source: Tensor, heat: Tensor, timeline: Timeline
) -> tuple[Tensor, Tensor]:
    """Lay the keyed flames over the source, and light the source by them. Return the result and the alpha."""
    colours, alpha, flame = key_flames(sampled, heat, timeline)
    glow = blurred(flame, 9 * _percent_of_side(heat)) * ramp(heat, 0, 0.5)
    lit = (source + 1) * (1 + glow * per_channel(_FIRELIGHT_RGB, heat)) - 1
    burning = torch.lerp(lit, 2 * colours - 1, alpha).clamp(-1, 1)
    # An explosion does not shrink as its sound dies away, but thins.
    remaining = per_frame(timeline.levels / timeline.sound.peak.clip(1e-3), heat)
    faded = per_frame(timeline.shares["explosion"], heat) * ramp(remaining, 0.6, 0)
    return torch.lerp(burning, source, faded), alpha * (1 - faded)


def with_sparks(frames: Tensor, heat: Tensor, timeline: Timeline) -> Tensor:
    """Draw the sparks that a fire throws at each onset of its sound. They are too thin to be sampled."""
    if (push := timeline.sound.push) is None:
        return frames
    frames, size = frames.clone(), (frames.shape[2], frames.shape[3])
    for i in np.flatnonzero(timeline.shares["fire"] > 0.5).tolist():
        left, top, width, height = cv2.boundingRect((heat[i, 0] > 0).byte().numpy(force=True))
        foot = complex(left + width / 2, top + height)
        if height and (light := draw_sparks(size, foot, height, width, push.onsets[i])) is not None:
            glow = torch.from_numpy(light).to(frames).movedim(2, 0)
            frames[i] = (frames[i] + 1) * (1 - glow[:1]) + 2 * glow - 1
    return frames


def _percent_of_side(heat: Tensor) -> float:
    return 0.01 * heat[0].numel() ** 0.5
