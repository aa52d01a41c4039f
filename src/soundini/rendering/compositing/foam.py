"""Add foam to sampled water where it meets figures and banks."""

import numpy as np

from soundini.base.pixels import blend, blur, grey, scale, smoothstep
from soundini.rendering.compositing.layers import blur_widely

_FOAM_SPREAD = (0.04, 0.012)  # sideways and downward reach from a waterline, in frame heights
_FOAM_COLOUR = np.array([0.9, 0.97, 1], np.float32)
_FOAM_AT_BANKS = 0.5  # amount of foam at a bank, relative to that at a figure
_SHADOW_STRENGTH = 0.4  # fraction by which the water darkens below a figure
_LEG_VISIBILITY = 0.3  # opacity of a leg just below the surface


def add_foam(
    water: np.ndarray, alpha: np.ndarray, front: np.ndarray, height: int, roughness: float
) -> tuple[np.ndarray, np.ndarray]:
    """Return the colours and the alpha of water with foam. The foam is keyed from the ripples, so it moves with them.

    Args:
        front: the alpha of the figures, including their parts under water.
        height: the height of the whole frame in pixels, which sets the size of the foam.
        roughness: from 0 for calm water to 1.
    """
    across, down = (height * each for each in _FOAM_SPREAD)
    dry, sunk = front * (1 - alpha), smoothstep(front, 0.5, 0.9) * alpha
    below_dry = _shifted_down(dry, down)
    waterline = blur_widely(sunk * below_dry, across, down)
    amount = np.tanh(5 * np.sqrt(waterline.clip(0)))
    bank = blur_widely(alpha * _shifted_down((1 - alpha) * (1 - front), down), down)
    far_from_figures = 1 - np.tanh(6 * blur_widely(front, down))
    amount = np.maximum(amount, _FOAM_AT_BANKS * np.tanh(4 * bank) * alpha * far_from_figures)
    light = grey(water)
    ripples = blur(light, 0.1 * down) - blur(light, 0.6 * down)
    ripples /= np.sqrt(blur_widely(ripples**2, 2 * down) + 1e-6)
    foam = smoothstep(amount * (0.7 + 0.3 * roughness + 0.33 * ripples), 0.1, 1.45)
    white = min(0.95, 2.2 * float(np.average(light, weights=alpha + 1e-6)))
    shadow = blur_widely(_shifted_down(front, 2 * down), 2 * down)
    water = scale(water, 1 - _SHADOW_STRENGTH * shadow)
    alpha = alpha - _LEG_VISIBILITY * sunk * blur_widely(below_dry, down)
    return blend(water, white * _FOAM_COLOUR, 0.9 * foam), alpha + (1 - alpha) * 0.8 * foam * front


def _shifted_down(field: np.ndarray, rows: float) -> np.ndarray:
    return np.pad(field, ((max(1, round(rows)), 0), (0, 0)), "edge")[: len(field)]
