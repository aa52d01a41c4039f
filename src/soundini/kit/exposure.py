"""How a camera records very bright light, for flames and explosions: tone mapping, bloom, and the light that they throw.

*Linear light* is the square of an image's values here, and 1 is white. A *field* is an array with one value a pixel.
"""

import cv2
import numpy as np
from numpy.typing import ArrayLike

from soundini.base.pixels import blur

HIGHLIGHT_LIMIT = 1.08  # soft upper limit on the brightest channel of a lit surface
BLOOM_HALOS = ((0.6, 0.012), (0.4, 0.05))  # (weight, sigma in frame heights) of each halo


def tone_map(light: np.ndarray) -> np.ndarray:
    """Map linear light of any strength into [0, 1). Each channel saturates by itself, so the hottest colours turn pale."""
    return light / (1 + light)


def add_emission(
    image: np.ndarray, levels: np.ndarray, emitted: np.ndarray, kept: np.ndarray
) -> np.ndarray:
    """Put a glowing gas in front of an image, in linear light.

    Args:
        levels: how strongly the gas glows at each pixel, ``uint8 [H, W]``.
        emitted: the gas's tone-mapped light at each level, ``[256, 3]``.
        kept: the gas's transmittance at each level, ``[256]``.
    """
    passed = kept[:, None] * (1 - emitted)
    channels = []
    # OpenCV looks up one channel at a time twice as fast as three.
    for channel, transmitted, emission in zip(cv2.split(image), passed.T, emitted.T, strict=True):
        transmitted, emission = cv2.LUT(levels, transmitted), cv2.LUT(levels, emission)
        channels.append(cv2.accumulateProduct(channel * channel, transmitted, emission))
    light = cv2.merge(channels)
    return cv2.sqrt(light, light)


def color_ramp(levels: ArrayLike, colors: ArrayLike) -> np.ndarray:
    """Interpolate colours, given at ``levels`` in [0, 1], into a lookup table: ``float32 [256, 3]``."""
    steps, stops = np.linspace(0, 1, 256), np.asarray(levels)
    channels = [np.interp(steps, stops, channel) for channel in np.transpose(colors)]
    return np.stack(channels, -1, dtype=np.float32)


def bloom(light: np.ndarray) -> np.ndarray:
    """Return the lens bloom of a low-resolution field of light that covers the frame."""
    return np.sum([share * blur(light, width * len(light)) for share, width in BLOOM_HALOS], 0)


def relighting_gain(image: np.ndarray, light: np.ndarray) -> np.ndarray:
    """Return the gain per pixel and channel that adds ``light`` to a small image. A light of 1 doubles the illumination.

    Highlights take the colour of the light instead of clipping.
    """
    factors = np.sqrt(1 + light)
    before, brightest = (np.max(cv2.split(each), 0)[..., None] for each in (image, image * factors))
    headroom = HIGHLIGHT_LIMIT - before
    allowed = before + headroom * np.tanh((brightest - before) / headroom)
    return factors * ((allowed + 1e-4) / (brightest + 1e-4))
