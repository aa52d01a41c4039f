"""Composite a shaded *thing*, such as a person turned to gold, back into its frame.

A material spreads upwards from the thing's foot behind a bright edge, the *front*. It ripples at each onset of the sound, and may
light the scene. The *size* of a thing is the square root of its area; see :mod:`.body`.
"""

import math
from collections.abc import Sequence

import cv2
import numpy as np

from soundini.base.pixels import blur, lerp, strips
from soundini.base.resize import size_within
from soundini.rendering.materials import patterns
from soundini.rendering.materials.body import Body, Pose
from soundini.rendering.materials.shader import Shaded

_FRONT_RAGGEDNESS = 0.06  # deviation of the front from a level line, in heights of the thing
_SEAM_WIDTH = 0.022  # width of the bright line along the front, in heights of the thing
_RIPPLE_SPEED = 3.0  # in sizes of the thing per second
_RIPPLE_WAVELENGTH = 0.2  # in sizes of the thing
_RIPPLE_SECONDS = 0.55
_LIGHT_SIDE = 240  # longer side in pixels at which the light around a thing is computed
_MAX_GROUND_LIGHT = 0.3  # upper limit on the light that a glowing thing casts on the ground
_EXPOSURE_LOSS = 0.5  # fraction by which the scene darkens, as if exposed for a glowing thing


def ripple_slope(body: Body, age: float) -> np.ndarray | None:
    """Return the surface slope of rings that spread from a thing's centre ``age`` seconds after an onset; None once they fade."""
    if not 0 <= age < _RIPPLE_SECONDS:
        return None
    outwards = body.position / body.unit
    radius = np.sqrt((outwards**2).sum(0) + 1e-3)
    phase = (radius - _RIPPLE_SPEED * age) / _RIPPLE_WAVELENGTH
    height = 0.9 * (1 - (age / _RIPPLE_SECONDS) ** 2) * _bell(0.7 * phase**2)
    return height * np.sin(math.tau * phase) / radius * outwards


def lay_materials(
    body: Body, layers: Sequence[tuple[Shaded, float]]
) -> tuple[np.ndarray, np.ndarray | None]:
    """Composite materials onto a thing. Each layer is a shaded material and the fraction of the thing's height that it covers.

    Returns:
        The crop ``body.pose.view``, ``uint8 [h, w, 3]``, and the light emitted at ``body.points``, or None if there is none.
    """
    result = body.colours
    emitted = np.zeros_like(result)
    for shaded, share in layers:
        colours, alpha = shaded.colours, shaded.matte * body.allowed
        light = 0.0 if shaded.emitted is None else shaded.emitted
        if share < 1:
            (noise,) = patterns.read_tiled(patterns.clouds()[:1], 0.5 * body.skin)
            heights = body.form[3] + 2 * _FRONT_RAGGEDNESS * np.tanh(noise / 2)
            front = share + (2 * share - 1) * (2 * _FRONT_RAGGEDNESS + 2 * _SEAM_WIDTH)
            depth = (front - heights) / _SEAM_WIDTH
            alpha = alpha * (3 * depth + 1).clip(0, 1)
            seam = 3 * _bell(depth**2) * ((shaded.hue + 0.15) / 1.15)
            colours = 1 - (1 - colours) * np.exp(-seam)
            light = light + 0.6 * seam
        result = lerp(result, colours, alpha)
        emitted = lerp(emitted, light, alpha)
    levels = np.rint(255 * result).astype(np.uint8)
    return body.to_image(levels, body.source), emitted if emitted.any() else None


def _bell(square: np.ndarray) -> np.ndarray:
    """Return exp(-square), without the denormal numbers of its tail, which are slow."""
    return np.exp(-np.minimum(square, 30))


def add_glow(
    frame: np.ndarray, emitted: np.ndarray, matte: np.ndarray, pose: Pose, glow: float
) -> np.ndarray:
    """Add bloom around a glowing thing, and cast its light on the ground at its foot and on its surroundings.

    Args:
        emitted: the emitted light in the crop ``pose.view``, ``[h, w, 3]``.
        matte: the thing's alpha in that crop, ``[h, w, 1]``.
        glow: how much of the thing is made of a glowing material, 0 to 1.
    """
    height, width = frame.shape[:2]
    view, box = pose.view, pose.box
    small = size_within(frame.shape, _LIGHT_SIDE)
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
    colour /= max(1.0, float(colour.sum()) / _MAX_GROUND_LIGHT)
    near = blur(light, min(0.3 * size, _LIGHT_SIDE / 12))
    darkening = _EXPOSURE_LOSS * glow * min(1.0, 6 * min(box.width, box.height) / height)
    gain = (1 - darkening) + 3 * near + 7 * pool[..., None] * colour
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
