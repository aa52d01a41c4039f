"""Make drawn effects look filmed by the same camera: match its black and white levels, sharpness, motion blur and grain.

Levels run from 0 to 255. The *steepness* of edges is their contrast over a short gap of pixels, relative to that over a long gap.
"""

import math
from dataclasses import dataclass
from functools import cache, partial

import cv2
import numpy as np

from soundini.base.pixels import grey, smoothstep
from soundini.base.resize import shrink
from soundini.base.seeds import Draws

_MEASURED_ROW_STEP = 24
_OUTLIER_SHARE = 0.002  # fraction of pixels ignored at each end when measuring black and white
_MAX_BLACK_LEVEL = 16  # a higher minimum only means that the frame contains nothing black
_MIN_WHITE_LEVEL = 240
_KNEE_SLOPE = 0.6  # slope of the tone curve near black and white
_TOLERATED_LEVELS = 5  # a drawing may exceed the black and white levels by this much unnoticed
_SOFTNESS_RAMP = (0.33, 0.27)  # softness goes from 0 to 1 across this range of steepness
_MAX_SOFTENING_PIXELS = 1.0
_DEFOCUS_RAMP = (0.36, 0.15)  # the same for the defocus of the background
_MAX_DEFOCUS_PIXELS = 2.8  # at 480p
_MAX_SHUTTER = 0.8  # maximum exposure time, as a fraction of the frame interval
_MIN_BLUR_PIXELS = 2.0
_BLUR_PER_EDGE_WIDTH = 1.4  # the sharpest edges dominate, and those are static or highlights
_GRAIN_PATCH_PIXELS = 16
_FLAT_PATCH_SHARE = 0.01  # fraction of the patches that is assumed to contain only grain
_MIN_GRAIN_LEVELS = 1.0  # weaker grain is invisible
_MAX_GRAIN_LEVELS = 6.0  # anything stronger is texture
_COVERING_LEVELS = 60  # a drawing that changes a pixel by this much hides the original grain
_TILE_SIDE = 256
_WELL_LIT_LEVEL = 150  # highlight level at which new content gets its full exposure
_MIN_EXPOSURE = 0.12


@dataclass(frozen=True)
class CameraLook:
    """How a camera has rendered a frame.

    Args:
        black: the darkest grey level.
        white: the brightest grey level.
        softness: from 0 for sharp edges to 1.
        grain: standard deviation of the noise, in grey levels.
    """

    black: int
    white: int
    softness: float
    grain: float

    @classmethod
    def of(cls, image: np.ndarray) -> CameraLook:
        """Measure an image, ``uint8 [H, W, 3]``."""
        rows = np.ascontiguousarray(image[::_MEASURED_ROW_STEP])
        share = cv2.calcHist([rows.reshape(len(rows), -1)], [0], None, [256], [0, 256]).cumsum()
        ranks = share[-1] * np.array([_OUTLIER_SHARE, 1 - _OUTLIER_SHARE])
        black, white = np.searchsorted(share, ranks).tolist()
        light = cv2.cvtColor(rows, cv2.COLOR_RGB2GRAY).astype(np.float32)
        return cls(
            black=min(black, _MAX_BLACK_LEVEL),
            white=max(white, _MIN_WHITE_LEVEL),
            softness=float(smoothstep(_steepness(light, 1, 4), *_SOFTNESS_RAMP)),
            grain=_grain(light),
        )

    def filmed(
        self, source: np.ndarray, drawn: np.ndarray, time: float, pan: np.ndarray | None = None
    ) -> np.ndarray:
        """Match the look of ``drawn``, which is ``source`` plus an effect, to the footage. Other pixels are not changed.

        Args:
            source, drawn: ``uint8 [H, W, 3]``.
            pan: the kernel from :func:`motion_blur`, or None if the drawing is already motion-blurred.
        """
        smears = (0, 0) if pan is None else (1 / pan.sum(axis).max() - 1 for axis in (0, 1))
        lengths = [1 + max(_MAX_SOFTENING_PIXELS * self.softness, smear) for smear in smears]
        if max(lengths) > 1.1:
            drawn = _limit_sharpness(source, drawn, lengths)
        # Values near black and white go back towards the source's, but not beyond them.
        if self.black > _TOLERATED_LEVELS:
            toe = cv2.convertScaleAbs(drawn, alpha=_KNEE_SLOPE, beta=self.black)
            drawn = cv2.max(drawn, cv2.min(source, toe, toe), toe)
        if self.white < 255 - _TOLERATED_LEVELS:
            offset = self.white - 255 * _KNEE_SLOPE
            shoulder = cv2.convertScaleAbs(drawn, alpha=_KNEE_SLOPE, beta=offset)
            drawn = cv2.min(drawn, cv2.max(source, shoulder, shoulder), shoulder)
        if self.grain > _MIN_GRAIN_LEVELS:
            change = cv2.cvtColor(cv2.absdiff(source, drawn), cv2.COLOR_RGB2GRAY)
            deviation = np.sqrt(self.grain**2 - _MIN_GRAIN_LEVELS**2)
            shift = Draws(0, "grain", round(1000 * time)).rng.integers(_TILE_SIDE, size=2)
            tile = np.roll(_grain_tile(), shift, (0, 1))
            height, width = change.shape
            noise = cv2.copyMakeBorder(tile, 0, height, 0, width, cv2.BORDER_WRAP)[:height, :width]
            change = change.clip(0, _COVERING_LEVELS)
            noise = cv2.multiply(
                noise, change, scale=deviation / _COVERING_LEVELS, dtype=cv2.CV_16S
            )
            drawn = cv2.add(drawn, cv2.merge([noise] * 3), dtype=cv2.CV_8U)
        return drawn


def exposure_of(image: np.ndarray, mask: np.ndarray) -> float:
    """Return the exposure, up to 1, for new content inside a mask, from the highlights there or in the whole image."""
    light = shrink(image, (32, 32)).max(2)
    weights = shrink(mask, (32, 32))
    highlights = (np.quantile(each, 0.9) for each in (light, light[weights >= weights.max() / 2]))
    return float(np.clip(max(highlights) / _WELL_LIT_LEVEL, _MIN_EXPOSURE, 1))


def defocus_of(light: np.ndarray, background: np.ndarray) -> float:
    """Estimate the defocus of the background of a grey image in [0, 1], as the sigma of a Gaussian in pixels."""
    unit = max(1.0, min(light.shape) / 480)
    size = round(light.shape[1] / unit), round(light.shape[0] / unit)
    light = 255 * shrink(light, size)
    light[cv2.erode(shrink(background, size), np.ones((15, 15))) < 0.9] = np.nan
    defocus = float(smoothstep(_steepness(light[::4], 1, 8), *_DEFOCUS_RAMP))
    return unit * _MAX_DEFOCUS_PIXELS * defocus


def motion_blur(
    image: np.ndarray, front: np.ndarray, motion: tuple[float, float]
) -> np.ndarray | None:
    """Return the kernel of the blur that a ``uint8`` image shows behind its figures, or None if it shows none.

    The shutter time is unknown, so the length is estimated from how much wider edges are along the motion than across it.

    Args:
        front: the alpha of the figures (people, animals and vehicles), of any size.
        motion: the shift of the scene since the previous frame (right, down), in image heights.
    """
    if (longest := _MAX_SHUTTER * len(image) * math.hypot(*motion)) < _MIN_BLUR_PIXELS:
        return None
    light = grey(image).astype(np.float32)
    light[cv2.dilate(cv2.resize(front, light.shape[::-1]), np.ones((9, 9))) > 0.1] = np.nan
    middle = light.shape[1] / 2, len(light) / 2
    turn = cv2.getRotationMatrix2D(middle, math.degrees(math.atan2(motion[1], motion[0])), 1)
    light = cv2.warpAffine(light, turn, light.shape[::-1], borderValue=math.nan)
    gap = max(2, min(len(light), light.shape[1]) // 16)
    # The fourth power of the steepness of an edge falls with the cube of its width.
    along, across = ((gap * _steepness(x[::3], 1, gap) ** 4) ** (-1 / 3) for x in (light, light.T))
    length = min(_BLUR_PER_EDGE_WIDTH * math.sqrt(max(along**2 - across**2, 0)), longest)
    if length < _MIN_BLUR_PIXELS:
        return None
    reach = math.ceil(length / 2)
    y, x = np.mgrid[-reach : reach + 1, -reach : reach + 1]
    right, down = np.divide(motion, math.hypot(*motion))
    kernel = (length / 2 + 0.5 - np.abs(x * right + y * down)).clip(0, 1)
    kernel *= (1 - np.abs(y * right - x * down)).clip(0)
    return (kernel / kernel.sum()).astype(np.float32)


def _steepness(light: np.ndarray, short: int, long: int) -> float:
    """Return the steepness of the strongest edges along some rows, given the two gaps in pixels."""
    near, far = (
        np.nansum(np.square(np.square(light[:, gap:] - light[:, :-gap]))) + 1
        for gap in (short, long)
    )
    return float(near / far) ** 0.25


def _gaussian_like(length: float) -> tuple[int, float]:
    """Return the kernel size and the sigma of a Gaussian that approximates a box filter of a fractional length.

    OpenCV filters bytes with a Gaussian ten times as fast as with any other kernel.
    """
    reach = math.ceil((length - 1) / 2)
    outermost = min(max((length + 1) / 2 - reach, 1e-3), 0.99)
    deviation = math.sqrt(-0.5 / math.log(outermost))
    return 2 * reach + 1, deviation if reach <= 1 else 0.4 * length


def _grain(light: np.ndarray) -> float:
    """Return the standard deviation of the noise in the flattest patches of some rows."""
    second_differences = np.abs(np.diff(light, 2)).ravel()
    if not (count := len(second_differences) // _GRAIN_PATCH_PIXELS):
        return 0.0
    patches = second_differences[: count * _GRAIN_PATCH_PIXELS].reshape(count, -1).mean(1)
    # In the flattest patches of white noise, the second difference is about its standard deviation.
    return min(float(np.sort(patches)[int(_FLAT_PATCH_SHARE * count)]), _MAX_GRAIN_LEVELS)


def _limit_sharpness(source: np.ndarray, drawn: np.ndarray, lengths: list[float]) -> np.ndarray:
    """Blur the drawing by a length per axis, but let each pixel keep as much fine detail as the source has there."""
    (wide, across), (high, down) = map(_gaussian_like, lengths)
    blur = partial(cv2.GaussianBlur, ksize=(wide, high), sigmaX=across, sigmaY=down)
    soft, detail = blur(drawn), cv2.absdiff(source, blur(source))
    return cv2.min(cv2.max(drawn, cv2.subtract(soft, detail)), cv2.add(soft, detail))


@cache
def _grain_tile() -> np.ndarray:
    return np.random.default_rng(0).standard_normal((_TILE_SIDE, _TILE_SIDE), np.float32)
