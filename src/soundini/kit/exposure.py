"""Light as a camera records it. Linear light is the square of a picture's values, and 1 is white."""

from __future__ import annotations

import cv2
import numpy as np

from soundini.kit.pixels import blur

HEADROOM = 1.08  # value that the brightest channel of a lit thing nears, before it is clipped
BLOOM = ((0.6, 0.012), (0.4, 0.05))  # share and width of each halo, picture heights


def expose(picture: np.ndarray, light: np.ndarray) -> np.ndarray:
    """Add linear light of any strength to a picture. Each channel nears white by itself, so that what is hottest turns pale."""
    rest = cv2.multiply(picture, picture)
    np.subtract(1, rest, out=rest)
    cv2.divide(rest, light + 1, rest)
    np.subtract(1, rest, out=rest)
    return cv2.sqrt(np.maximum(rest, 0, out=rest), rest)


def bloom(light: np.ndarray) -> np.ndarray:
    """Spread a small field of light that covers the picture, as a lens does."""
    return np.sum([share * blur(light, width * len(light)) for share, width in BLOOM], 0)


def lit_by(picture: np.ndarray, light: np.ndarray) -> np.ndarray:
    """Return the factors on a small picture when more light falls on it, given in multiples of its own.

    What would burn out takes the light's colour instead.
    """
    factors = np.sqrt(1 + light)
    brightest = (picture * factors).max(-1, keepdims=True)
    before = picture.max(-1, keepdims=True)
    room = HEADROOM - before
    allowed = before + room * np.tanh((brightest - before) / room)
    return factors * ((allowed + 1e-4) / (brightest + 1e-4))
