"""Light as a camera records it. Linear light is the square of a picture's values, and 1 is white."""

from __future__ import annotations

import cv2
import numpy as np

from soundini.base.pixels import blur

HEADROOM = 1.08  # value that the brightest channel of a lit thing nears, before it is clipped
BLOOM = ((0.6, 0.012), (0.4, 0.05))  # share and width of each halo, picture heights


def response(light: np.ndarray) -> np.ndarray:
    """Return what is recorded of linear light of any strength. Each channel nears 1 by itself, so the hottest turns pale."""
    return light / (1 + light)


def expose(
    picture: np.ndarray, levels: np.ndarray, emitted: np.ndarray, kept: np.ndarray
) -> np.ndarray:
    """Put something that shines in front of a picture, in linear light.

    Args:
        levels: how much of it there is, ``uint8 [H, W]``.
        emitted: the :func:`response` to its light at each level, ``[256, 3]``.
        kept: fraction of the light from behind that passes it at each level, ``[256]``.
    """
    levels = cv2.cvtColor(levels, cv2.COLOR_GRAY2RGB)
    light = cv2.LUT(levels, emitted[None])
    passed = cv2.LUT(levels, (kept[:, None] * (1 - emitted))[None])
    cv2.accumulateProduct(picture * picture, passed, light)
    return cv2.sqrt(light, light)


def bloom(light: np.ndarray) -> np.ndarray:
    """Spread a small field of light that covers the picture, as a lens does."""
    return np.sum([share * blur(light, width * len(light)) for share, width in BLOOM], 0)


def lit_by(picture: np.ndarray, light: np.ndarray) -> np.ndarray:
    """Return the factors on a small picture when more light falls on it, given in multiples of its own.

    What would burn out takes the light's colour instead.
    """
    factors = np.sqrt(1 + light)
    before, brightest = (
        np.max(cv2.split(each), 0)[..., None] for each in (picture, picture * factors)
    )
    room = HEADROOM - before
    allowed = before + room * np.tanh((brightest - before) / room)
    return factors * ((allowed + 1e-4) / (brightest + 1e-4))
