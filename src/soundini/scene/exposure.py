"""Brighten dim frames and correct their white balance, because the networks were trained on well exposed images.

Images are ``uint8``, and levels run from 0 to 255. The highlights of a channel are its 90th percentile.
"""

import cv2
import numpy as np

from soundini.base.pixels import grey

_DIM_HIGHLIGHTS = (60, 130)
_RAISED_HIGHLIGHTS = (190, 130)
"""Target levels for highlights at the two ``_DIM_HIGHLIGHTS``, interpolated in between. Brighter images are not changed."""
_MAX_GAIN = 10.0
_DARKNESS_GAIN_RAMP = (2.0, 4.0)
"""The darkness rises from 0 to 1 as the gain grows across this range. Dark images are also white-balanced and denoised."""
_MAX_CHANNEL_GAIN_RATIO = 5.0
_BACKDROP_LEVEL = 5
_LAMP_LEVEL = 230

# The light has a colour cast where all three measures are below these ramps.
_CAST_RATIO_RAMP = (0.4, 0.6)
"""Highlights of the weakest channel, relative to those of the strongest."""
_CAST_LUMINANCE_RAMP = (80, 105)
"""Luminance of the highlights. Most sunsets, lawns and seas are brighter."""
_CAST_PEAK_RAMP = (80, 120)
"""Peak of the weakest channel. A figure in white light in front of a coloured wall has a higher peak."""

_DARK_NOISE_LEVELS = 45
_BLOTCH_RADIUS_PIXELS = 5
"""Radius of the chroma noise in dark images. This noise makes DINOv2 miss heads."""
_MAX_COLOUR_BLEED = 0.013
"""Maximum distance that denoising may spread a colour, as a fraction of the image's longer side."""


def brighten(image: np.ndarray) -> np.ndarray:
    """Return a well exposed copy of a dim image, or the image itself if it needs no correction."""
    white, raised, darkness = _measure_light(image)
    if (highlights := float(white.max())) == raised and not darkness:
        return image
    white = np.maximum(white, highlights / _MAX_CHANNEL_GAIN_RATIO)
    balanced = highlights + darkness * (white - highlights)
    knee = min(1.25, 255 / raised)
    curves = [np.interp(range(256), (0, knee * x, 255), (0, knee * raised, 255)) for x in balanced]
    exposed = cv2.LUT(image, np.rint(np.dstack(curves)).astype(np.uint8))
    return _denoise(exposed, darkness) if darkness else exposed


def measure_darkness(image: np.ndarray) -> float:
    """Return the darkness in [0, 1]: how hard dim or coloured light makes it to detect people, even after :func:`brighten`."""
    return _measure_light(image)[2]


def _measure_light(image: np.ndarray) -> tuple[np.ndarray, float, float]:
    """Return the highlights of each channel, the level to raise them to, and the darkness."""
    step = 1 + max(image.shape) // 64
    colours = image[::step, ::step].reshape(-1, 3)
    colours = colours[colours.max(1) > _BACKDROP_LEVEL]
    white = np.sort(colours, 0)[len(colours) * 9 // 10] if len(colours) else np.full(3, 255)
    highlights, cast = float(white.max()), _measure_cast(colours, white)
    without_cast = np.interp(highlights, _DIM_HIGHLIGHTS, _RAISED_HIGHLIGHTS)
    raised = float(np.interp(cast, (0, 1), (without_cast, _RAISED_HIGHLIGHTS[0])))
    raised = min(max(raised, highlights), _MAX_GAIN * highlights)
    dimness = float(np.interp(raised / highlights, _DARKNESS_GAIN_RAMP, (0, 1)))
    return white, raised, max(cast, dimness)


def _measure_cast(colours: np.ndarray, white: np.ndarray) -> float:
    """Return the confidence, in [0, 1], that some pixels are lit by dim, coloured light, given their highlights."""
    if (ratio := white.min() / white.max()) >= _CAST_RATIO_RAMP[1]:
        return 0.0
    peak = np.quantile(colours[colours.min(1) < _LAMP_LEVEL, white.argmin()], 0.995)
    luminance = grey(white[None, None]).item()
    signs = (ratio, _CAST_RATIO_RAMP), (peak, _CAST_PEAK_RAMP), (luminance, _CAST_LUMINANCE_RAMP)
    return min(float(np.interp(value, ramp, (1, 0))) for value, ramp in signs)


def _denoise(image: np.ndarray, amount: float) -> np.ndarray:
    luma, *chroma = cv2.split(cv2.cvtColor(image, cv2.COLOR_RGB2YCrCb))
    luma = cv2.bilateralFilter(luma, 5, amount * _DARK_NOISE_LEVELS, 1.5)
    side = 1 + 2 * round(amount * min(_BLOTCH_RADIUS_PIXELS, _MAX_COLOUR_BLEED * max(image.shape)))
    chroma = [cv2.blur(each, (side, side)) for each in chroma]
    return cv2.cvtColor(cv2.merge([luma, *chroma]), cv2.COLOR_YCrCb2RGB)
