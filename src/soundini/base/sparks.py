"""Draw the sparks that a fire throws at each crackle of its sound.

Sparks are thinner than a pixel of the diffusion model, so they are drawn over the generated fire. Points in the frame are
complex numbers here: the column is the real part, and the row is the imaginary part.
"""

import cv2
import numpy as np

from soundini.base.pixels import blur, tint

_MAX_SPARKS = 32
"""Number of sparks for an onset of full strength."""
_MAX_LIFE_SECONDS = 1.1
_LAUNCH_SPEED = 2.8
"""This speed and the next are in fire heights per second."""
_UPDRAUGHT_SPEED = 0.3
_DRAG_SECONDS = 0.2
"""Time constant of the air drag: a spark slows to about a third of its speed in this time."""
_SHUTTER_SECONDS = 0.014
"""Exposure time, whose motion blur turns each spark into a streak."""
_COLOUR = np.array([3.0, 1.15, 0.25], np.float32)
_SUBPIXEL_BITS = 4


def draw_sparks(
    size: tuple[int, int], foot: complex, height: float, width: float, onsets: np.ndarray
) -> np.ndarray | None:
    """Return the light of the sparks in one frame, ``[H, W, 3]``, or None if no spark is in the air.

    Args:
        foot: the centre of the fire's lower edge. Like the fire's ``height`` and ``width``, it is in pixels.
        onsets: ``[N, 3]``, the latest first: the age of each onset in seconds, its strength, and its index (the random seed).
    """
    if onsets[0, 0] >= _MAX_LIFE_SECONDS:
        return None
    streaks, thickness = np.zeros(size, np.uint8), max(1.0, min(size) / 360)
    for age, strength, seed in onsets[onsets[:, 0] < _MAX_LIFE_SECONDS].tolist():
        rng = np.random.default_rng(int(seed))
        aim, speed, life, phase, across, up = rng.random((6, round(_MAX_SPARKS * strength), 1))
        # Sparks from one point would look like a firework.
        origin = 0.5 * (across - 0.5) * width - 1j * (0.2 + 0.4 * up) * height
        ages = np.maximum(age + _SHUTTER_SECONDS * np.array([0, 1]), 0)
        direction = np.exp(-1j * np.pi * (0.9 - 0.4 * (aim + across)))
        velocity = _LAUNCH_SPEED * (0.3 + 0.9 * speed) * direction
        travel = velocity * _DRAG_SECONDS * -np.expm1(-ages / _DRAG_SECONDS)
        travel -= 1j * _UPDRAUGHT_SPEED * (0.5 + phase) * ages
        travel += 0.07 * ages * np.sin(7 * ages + 40 * phase)
        ends = 2**_SUBPIXEL_BITS * (foot + origin + height * travel)
        fade = (1 - (age / (_MAX_LIFE_SECONDS * (0.35 + 0.65 * life))) ** 2).clip(0)
        lights = fade * (0.55 + 0.45 * speed)
        for (tail, head), light in zip(ends.tolist(), lights.ravel().tolist(), strict=True):
            if light:
                begin, end = ((round(x.real), round(x.imag)) for x in (tail, head))
                cv2.line(
                    streaks, begin, end, 255 * light, round(thickness), cv2.LINE_AA, _SUBPIXEL_BITS
                )
    glow = streaks.astype(np.float32) / 255
    return tint(0.6 * glow + 0.9 * blur(glow, thickness), _COLOUR).clip(0, 1)
