"""Put shaded things into their frames: the front at which a material spreads, ripples, and the light that falls around it."""

from __future__ import annotations

import math
from collections.abc import Sequence

import cv2
import numpy as np
import torch
from torch import Tensor

from soundini.base.pixels import blur
from soundini.base.resize import fit_within
from soundini.paper.surfaces import patterns
from soundini.paper.surfaces.body import Body, Pose
from soundini.paper.surfaces.shader import Shaded

RAGGED = 0.06
"""Deviation of a front from a level line, in heights of the thing."""
FRONT = 0.022
"""Width of its bright seam, in the same unit."""
RIPPLE_SPEED = 3.0
RIPPLE_LENGTH = 0.2
"""Speed and wavelength of the ripple of a hit, in sizes of the thing."""
RIPPLE_SECONDS = 0.55
LIGHT_SIDE = 240
"""Longer side in pixels at which the light around a thing is computed."""
BRIGHTEST = 0.3
"""Limit of the mean light of a thing, as it falls on the ground."""
DUSK = 0.5
"""Fraction of the scene's light that a camera loses when it exposes for a glowing thing."""


def ripple(body: Body, age: float) -> Tensor | None:
    """Return the slope of rings that run outwards from the middle of a thing, some seconds after a hit."""
    if not 0 <= age < RIPPLE_SECONDS:
        return None
    outwards = body.place / body.unit
    radius = (outwards.square().sum(1, keepdim=True) + 1e-3).sqrt()
    phase = (radius - RIPPLE_SPEED * age) / RIPPLE_LENGTH
    height = 0.9 * (1 - (age / RIPPLE_SECONDS) ** 2) * (-0.7 * phase.square()).exp()
    return height * torch.sin(math.tau * phase) * outwards / radius


def coated(body: Body, layers: Sequence[tuple[Shaded, float]]) -> tuple[Tensor, Tensor]:
    """Lay materials on a thing, each up to some fraction of its height. Differentiable.

    Returns:
        The picture in [0, 1], and the light that the measured pixels give off.
    """
    picture = body.gathered(body.source)
    emitted = torch.zeros_like(picture)
    for shaded, share in layers:
        colours, alpha, light = shaded.colours, shaded.matte * body.allowed, shaded.emitted
        if share < 1:
            noise = patterns.wrapped(patterns.clouds(picture.device), 0.5 * body.skin)[:, :1]
            order = body.form[:, 3:] + 2 * RAGGED * torch.tanh(noise / 2)
            depth = (share + (2 * share - 1) * (2 * RAGGED + 2 * FRONT) - order) / FRONT
            alpha = alpha * (3 * depth + 1).clamp(0, 1)
            seam = 3 * (-depth.square()).exp()
            hue = (shaded.hue + 0.15) / 1.15
            colours = 1 - (1 - colours) * (-seam * hue).exp()
            light = light + 0.6 * seam * hue
        picture = torch.lerp(picture, colours, alpha)
        emitted = torch.lerp(emitted, light, alpha)
    return body.scattered(picture, body.source), emitted


def lit(
    frame: np.ndarray, emitted: np.ndarray, matte: np.ndarray, pose: Pose, glow: float
) -> np.ndarray:
    """Let the light of a thing bloom, and fall on the ground at its foot and on what is near it.

    Args:
        emitted: the light in the pose's view, ``[h, w, 3]``.
        matte: the thing in that view, ``[h, w, 1]``.
        glow: how much of the thing is made of a glowing material, 0 to 1.
    """
    height, width = frame.shape[:2]
    view, box = pose.view, pose.box
    small = fit_within(frame, LIGHT_SIDE)
    scale = len(small) / height
    size = pose.size * scale
    light = np.zeros(small.shape, np.float32)
    left, top = int(scale * view.x), int(scale * view.y)
    part = light[top : math.ceil(scale * view.bottom), left : math.ceil(scale * view.right)]
    part[:] = cv2.resize(np.minimum(emitted, 2), part.shape[1::-1], interpolation=cv2.INTER_AREA)
    rows, columns = np.indices(small.shape[:2], np.float32) / scale
    across = (columns - box.x - box.width / 2) / (0.5 * box.width + 0.45 * pose.size)
    along = (rows - box.bottom) / (0.33 * pose.size)
    pool = (1 + across**2 + along**2) ** -2
    colour = light.sum((0, 1)) / size**2
    colour /= max(1.0, float(colour.sum()) / BRIGHTEST)
    near = blur(light, min(0.3 * size, LIGHT_SIDE / 12))
    dusk = DUSK * glow * min(1.0, 6 * min(box.width, box.height) / height)
    gain = (1 - dusk) + 3 * near + 7 * pool[..., None] * colour
    bloom = 0.3 * blur(light, 0.035 * size) + 0.12 * near + 0.1 * pool[..., None] * colour
    gain, bloom = (cv2.resize(x.astype(np.float32), (width, height)) for x in (gain, bloom))
    inside = np.s_[view.y : view.bottom, view.x : view.right]
    gain[inside] += matte * (1 - gain[inside])
    bloom[inside] *= 1 - 0.75 * matte
    linear = cv2.multiply(frame, frame, scale=255.0**-2, dtype=cv2.CV_32F)
    # Bright ground would burn out to white, and show nothing of the light's colour.
    linear *= gain / (1 + linear * np.maximum(gain - 1, 0))
    return cv2.convertScaleAbs(cv2.sqrt(linear + bloom * (1 - linear)), alpha=255)
