"""Put shaded things into their frames: the front at which a material spreads, ripples, and the light that falls around it."""

import math
from collections.abc import Sequence

import cv2
import numpy as np

from soundini.base.pixels import blur, lerp, strips
from soundini.base.resize import size_within
from soundini.rendering.materials import patterns
from soundini.rendering.materials.body import Body, Pose
from soundini.rendering.materials.shader import Shaded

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


def ripple(body: Body, age: float) -> np.ndarray | None:
    """Return the slope of rings that run outwards from the middle of a thing, some seconds after a hit."""
    if not 0 <= age < RIPPLE_SECONDS:
        return None
    outwards = body.place / body.unit
    radius = np.sqrt((outwards**2).sum(0) + 1e-3)
    phase = (radius - RIPPLE_SPEED * age) / RIPPLE_LENGTH
    height = 0.9 * (1 - (age / RIPPLE_SECONDS) ** 2) * _bell(0.7 * phase**2)
    return height * np.sin(math.tau * phase) / radius * outwards


def coated(
    body: Body, layers: Sequence[tuple[Shaded, float]]
) -> tuple[np.ndarray, np.ndarray | None]:
    """Lay materials on a thing, each up to some fraction of its height.

    Returns:
        The picture of its view, ``uint8 [h, w, 3]``, and the light that the measured pixels give off, if there is any.
    """
    picture = body.colours
    emitted = np.zeros_like(picture)
    for shaded, share in layers:
        colours, alpha = shaded.colours, shaded.matte * body.allowed
        light = 0.0 if shaded.emitted is None else shaded.emitted
        if share < 1:
            (noise,) = patterns.wrapped(patterns.clouds()[:1], 0.5 * body.skin)
            order = body.form[3] + 2 * RAGGED * np.tanh(noise / 2)
            depth = (share + (2 * share - 1) * (2 * RAGGED + 2 * FRONT) - order) / FRONT
            alpha = alpha * (3 * depth + 1).clip(0, 1)
            seam = 3 * _bell(depth**2) * ((shaded.hue + 0.15) / 1.15)
            colours = 1 - (1 - colours) * np.exp(-seam)
            light = light + 0.6 * seam
        picture = lerp(picture, colours, alpha)
        emitted = lerp(emitted, light, alpha)
    levels = np.rint(255 * picture).astype(np.uint8)
    return body.scattered(levels, body.source), emitted if emitted.any() else None


def _bell(square: np.ndarray) -> np.ndarray:
    """Return exp(-square), without the denormal numbers of its tail, which are slow."""
    return np.exp(-np.minimum(square, 30))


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
    small = size_within(frame.shape, LIGHT_SIDE)
    scale = small[0] / height
    size = pose.size * scale
    light = np.zeros((*small, 3), np.float32)
    left, top = int(scale * view.x), int(scale * view.y)
    part = light[top : math.ceil(scale * view.bottom), left : math.ceil(scale * view.right)]
    part[:] = cv2.resize(np.minimum(emitted, 2), part.shape[1::-1], interpolation=cv2.INTER_AREA)
    rows, columns = np.indices(small, np.float32) / scale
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
    shining = np.empty_like(frame)
    for rows in strips(frame):
        linear = cv2.multiply(frame[rows], frame[rows], scale=255.0**-2, dtype=cv2.CV_32F)
        # Bright ground would burn out to white, and show nothing of the light's colour.
        linear *= gain[rows] / (1 + linear * np.maximum(gain[rows] - 1, 0))
        cv2.convertScaleAbs(cv2.sqrt(linear + bloom[rows] * (1 - linear)), shining[rows], 255)
    return shining
