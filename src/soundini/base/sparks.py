"""Draw the sparks that a fire throws at each crackle. They are thinner than a sampled pixel."""

import cv2
import numpy as np

from soundini.base.pixels import blur, tint

_MOST, _LIFE = 32, 1.1
"""Sparks at the hardest crackle, and the seconds for which the last of them glows."""
_THROW, _DRAG, _LIFT = 2.8, 0.2, 0.3
"""Speed at which they leave in heights of the fire a second, the seconds in which the air slows them, and its updraught."""
_SHUTTER = 0.014
"""Exposure time in seconds, which draws each spark out into a streak."""
_COLOUR = np.array([3.0, 1.15, 0.25], np.float32)
_SUBPIXELS = 4


def draw_sparks(
    size: tuple[int, int], foot: complex, height: float, width: float, onsets: np.ndarray
) -> np.ndarray | None:
    """Return the light of the sparks of one frame, ``[H, W, 3]``, or None if none flies.

    Args:
        foot: column + i row of the middle of the fire's lower edge. This and its sides are in pixels.
        onsets: a row of :attr:`soundini.sound.track.push.Push.onsets`.
    """
    if onsets[0, 0] >= _LIFE:
        return None
    field, unit = np.zeros(size, np.uint8), max(1.0, min(size) / 360)
    for age, force, number in onsets[onsets[:, 0] < _LIFE].tolist():
        rng = np.random.default_rng(int(number))
        aim, pace, lasts, phase, aside, up = rng.random((6, round(_MOST * force), 1))
        # From one point, they would look like a firework.
        origin = 0.5 * (aside - 0.5) * width - 1j * (0.2 + 0.4 * up) * height
        ages = np.maximum(age + _SHUTTER * np.array([0, 1]), 0)
        thrown = _THROW * (0.3 + 0.9 * pace) * np.exp(-1j * np.pi * (0.9 - 0.4 * (aim + aside)))
        way = thrown * _DRAG * -np.expm1(-ages / _DRAG) - 1j * _LIFT * (0.5 + phase) * ages
        way += 0.07 * ages * np.sin(7 * ages + 40 * phase)
        ends = 2**_SUBPIXELS * (foot + origin + height * way)
        lights = (1 - (age / (_LIFE * (0.35 + 0.65 * lasts))) ** 2).clip(0) * (0.55 + 0.45 * pace)
        for (tail, head), light in zip(ends.tolist(), lights.ravel().tolist(), strict=True):
            if light:
                begin, end = ((round(x.real), round(x.imag)) for x in (tail, head))
                cv2.line(field, begin, end, 255 * light, round(unit), cv2.LINE_AA, _SUBPIXELS)
    glow = field.astype(np.float32) / 255
    return tint(0.6 * glow + 0.9 * blur(glow, unit), _COLOUR).clip(0, 1)
