"""Whiten water where it meets figures and its banks."""

import cv2
import numpy as np

from soundini.base.pixels import blend, blur, grey, scale, smoothstep

_AROUND = (0.04, 0.012)
"""How far foam spreads from a waterline, sideways and down, in picture heights."""
_COLOUR = np.array([0.9, 0.97, 1], np.float32)
_BANKS = 0.5
"""Amount of foam at a bank. At a figure it is 1."""
_SHADOW = 0.4
"""By how much a figure darkens the water below it."""
_CLEAR = 0.3
"""Share of a leg that shows just below the surface."""


def add_foam(
    water: np.ndarray, alpha: np.ndarray, front: np.ndarray, height: int, rough: float
) -> tuple[np.ndarray, np.ndarray]:
    """Return the colours and the alpha of water with foam. It is keyed from the water's own ripples, so it moves with them.

    Args:
        front: the alpha of the figures, with their parts under water.
        height: of the whole picture.
        rough: from 0 for calm water to 1.
    """
    across, down = (height * each for each in _AROUND)
    dry, sunk = front * (1 - alpha), smoothstep(front, 0.5, 0.9) * alpha
    below = _lowered(dry, down)
    waterline = _spread(sunk * below, across, down)
    amount = np.tanh(5 * np.sqrt(waterline.clip(0)))
    bank = _spread(alpha * _lowered((1 - alpha) * (1 - front), down), down)
    amount = np.maximum(
        amount, _BANKS * np.tanh(4 * bank) * alpha * (1 - np.tanh(6 * _spread(front, down)))
    )
    light = grey(water)
    ripples = blur(light, 0.1 * down) - blur(light, 0.6 * down)
    ripples /= np.sqrt(_spread(ripples**2, 2 * down) + 1e-6)
    foam = smoothstep(amount * (0.7 + 0.3 * rough + 0.33 * ripples), 0.1, 1.45)
    white = min(0.95, 2.2 * float(np.average(light, weights=alpha + 1e-6)))
    water = scale(water, 1 - _SHADOW * _spread(_lowered(front, 2 * down), 2 * down))
    alpha = alpha - _CLEAR * sunk * _spread(below, down)
    return blend(water, white * _COLOUR, 0.9 * foam), alpha + (1 - alpha) * 0.8 * foam * front


def _spread(field: np.ndarray, across: float, down: float | None = None) -> np.ndarray:
    """Blur widely, on a grid that is as coarse as the deviations allow."""
    size, sigmas = np.array(field.shape[::-1]), np.array([across, down or across])
    coarse = np.ceil(size / np.maximum(1, sigmas / 2)).astype(int)
    x, y = (sigmas * coarse / size).tolist()
    small = cv2.resize(field, coarse.tolist(), interpolation=cv2.INTER_AREA)
    # The floor keeps out denormal numbers, which are slow.
    return cv2.resize(cv2.GaussianBlur(small + 1e-12, (0, 0), x, sigmaY=y), size.tolist())


def _lowered(field: np.ndarray, rows: float) -> np.ndarray:
    return np.pad(field, ((max(1, round(rows)), 0), (0, 0)), "edge")[: len(field)]
