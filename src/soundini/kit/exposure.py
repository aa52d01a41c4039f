"""Light as a camera records it. Linear light is the square of a picture's values, and 1 is white."""

import cv2
import numpy as np
from numpy.typing import ArrayLike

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
    passed = kept[:, None] * (1 - emitted)
    channels = [  # OpenCV looks up one channel at a time twice as fast
        cv2.accumulateProduct(own * own, cv2.LUT(levels, through), cv2.LUT(levels, shine))
        for own, through, shine in zip(cv2.split(picture), passed.T, emitted.T, strict=True)
    ]
    light = cv2.merge(channels)
    return cv2.sqrt(light, light)


def color_ramp(levels: ArrayLike, colors: ArrayLike, count: int = 256) -> np.ndarray:
    """Interpolate the colours of some levels in [0, 1] evenly, ``float32 [count, 3]``."""
    at, known = np.linspace(0, 1, count), np.asarray(levels)
    return np.stack([np.interp(at, known, c) for c in np.transpose(colors)], -1, dtype=np.float32)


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
