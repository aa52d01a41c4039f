"""Make what is drawn look as if the same camera had filmed it: its black and white, sharpness, motion blur and grain."""

import math
from dataclasses import dataclass
from functools import cache

import cv2
import numpy as np

from soundini.base.pixels import grey, smoothstep
from soundini.base.resize import shrink
from soundini.base.seeds import Draws

ROW_STEP = 24  # between the rows that are measured
EXTREME = 0.002  # fraction of the pixels that are darker than black, or brighter than white
GREYEST_BLACK = 16  # a picture without darker pixels just shows nothing black
DULLEST_WHITE = 240
KNEE = 0.6  # contrast that is left close to black and white
UNSEEN = 5  # grey levels by which they may be passed
SHARP = (0.33, 0.27)  # steepness of edges between which footage counts as soft
SOFTEST = 1.0  # pixels by which the softest footage widens a point
FOCUSED = (0.36, 0.15)  # steepness over a longer gap between which a background goes out of focus
WIDEST_DEFOCUS = 2.8  # pixels at 480p
LONGEST_SHUTTER = 0.8  # fraction of the time from frame to frame
SHORTEST_BLUR = 2.0  # pixels
EDGE_TO_BLUR = 1.4  # the sharpest edges count most, and stand still or are highlights
PATCH = 16  # pixels in which grain is measured
FLATTEST = 0.01  # fraction of the patches that show nothing but grain
GRAIN = (1.0, 6.0)  # deviation below which grain is not seen, and above which it is texture
COVERED = 60  # change in grey levels from which the footage's own grain counts as hidden
GRAIN_TILE = 256
WELL_LIT = (
    150  # grey level of the highlights from which a scene has all the light that a material needs
)
DIMMEST = 0.12  # exposure in the dark


@dataclass(frozen=True)
class Stock:
    """What a camera did to a picture.

    Args:
        black: its darkest grey level.
        white: its brightest.
        softness: from 0 for sharp edges to 1.
        grain: deviation of its noise, grey levels.
    """

    black: int
    white: int
    softness: float
    grain: float

    @classmethod
    def of(cls, picture: np.ndarray) -> Stock:
        """Measure a picture, ``uint8 [H, W, 3]``."""
        rows = np.ascontiguousarray(picture[::ROW_STEP])
        share = cv2.calcHist([rows.reshape(len(rows), -1)], [0], None, [256], [0, 256]).cumsum()
        black, white = np.searchsorted(share, share[-1] * np.array([EXTREME, 1 - EXTREME])).tolist()
        light = cv2.cvtColor(rows, cv2.COLOR_RGB2GRAY).astype(np.float32)
        return cls(
            black=min(black, GREYEST_BLACK),
            white=max(white, DULLEST_WHITE),
            softness=float(smoothstep(_steepness(light, 1, 4), *SHARP)),
            grain=_grain(light),
        )

    def filmed(
        self, source: np.ndarray, drawn: np.ndarray, time: float, pan: np.ndarray | None = None
    ) -> np.ndarray:
        """Match what was drawn into a picture to the footage. Both are ``uint8 [H, W, 3]``, and what was not drawn stays.

        Args:
            pan: the kernel of :func:`motion_blur`, unless the drawing has that already.
        """
        smears = (0, 0) if pan is None else (1 / pan.sum(axis).max() - 1 for axis in (0, 1))
        lengths = [1 + max(SOFTEST * self.softness, smear) for smear in smears]
        if max(lengths) > 1.1:
            drawn = _no_sharper(source, drawn, lengths)
        # Values near black and white go back towards the source's, but not beyond them.
        if self.black > UNSEEN:
            toe = cv2.convertScaleAbs(drawn, alpha=KNEE, beta=self.black)
            drawn = cv2.max(drawn, cv2.min(source, toe, toe), toe)
        if self.white < 255 - UNSEEN:
            shoulder = cv2.convertScaleAbs(drawn, alpha=KNEE, beta=self.white - 255 * KNEE)
            drawn = cv2.min(drawn, cv2.max(source, shoulder, shoulder), shoulder)
        if self.grain > GRAIN[0]:
            change = cv2.cvtColor(cv2.absdiff(source, drawn), cv2.COLOR_RGB2GRAY)
            deviation = np.sqrt(self.grain**2 - GRAIN[0] ** 2)
            shift = Draws(0, "grain", round(1000 * time)).rng.integers(GRAIN_TILE, size=2)
            tile = np.roll(_grain_tile(), shift, (0, 1))
            height, width = change.shape
            noise = cv2.copyMakeBorder(tile, 0, height, 0, width, cv2.BORDER_WRAP)[:height, :width]
            noise = cv2.multiply(
                noise, change.clip(0, COVERED), scale=deviation / COVERED, dtype=cv2.CV_16S
            )
            drawn = cv2.add(drawn, cv2.merge([noise] * 3), dtype=cv2.CV_8U)
        return drawn


def exposure_of(picture: np.ndarray, mask: np.ndarray) -> float:
    """Return how much light there is for something new in a mask, up to 1, by the highlights there or else in the picture."""
    light = shrink(picture, (32, 32)).max(2)
    weights = shrink(mask, (32, 32))
    highlights = (np.quantile(each, 0.9) for each in (light, light[weights >= weights.max() / 2]))
    return float(np.clip(max(highlights) / WELL_LIT, DIMMEST, 1))


def defocus_of(light: np.ndarray, background: np.ndarray) -> float:
    """Return the deviation in pixels by which a picture in [0, 1] is out of focus behind its figures."""
    unit = max(1.0, min(light.shape) / 480)
    size = round(light.shape[1] / unit), round(light.shape[0] / unit)
    light = 255 * shrink(light, size)
    light[cv2.erode(shrink(background, size), np.ones((15, 15))) < 0.9] = np.nan
    return unit * WIDEST_DEFOCUS * float(smoothstep(_steepness(light[::4], 1, 8), *FOCUSED))


def motion_blur(
    picture: np.ndarray, front: np.ndarray, motion: tuple[float, float]
) -> np.ndarray | None:
    """Return the kernel of the blur that a ``uint8`` picture shows behind its figures, or None if it shows none.

    The shutter's time is unknown, so the length is read from how much wider edges are along the motion than across it.

    Args:
        front: the alpha of those figures, of any size.
        motion: of the scene since the frame before (right, down), in picture heights.
    """
    if (longest := LONGEST_SHUTTER * len(picture) * math.hypot(*motion)) < SHORTEST_BLUR:
        return None
    light = grey(picture).astype(np.float32)
    light[cv2.dilate(cv2.resize(front, light.shape[::-1]), np.ones((9, 9))) > 0.1] = np.nan
    middle = light.shape[1] / 2, len(light) / 2
    turn = cv2.getRotationMatrix2D(middle, math.degrees(math.atan2(motion[1], motion[0])), 1)
    light = cv2.warpAffine(light, turn, light.shape[::-1], borderValue=math.nan)
    gap = max(2, min(len(light), light.shape[1]) // 16)
    # The fourth power of the steepness of an edge falls with the cube of its width.
    along, across = ((gap * _steepness(x[::3], 1, gap) ** 4) ** (-1 / 3) for x in (light, light.T))
    if (
        length := min(EDGE_TO_BLUR * math.sqrt(max(along**2 - across**2, 0)), longest)
    ) < SHORTEST_BLUR:
        return None
    reach = math.ceil(length / 2)
    y, x = np.mgrid[-reach : reach + 1, -reach : reach + 1]
    right, down = np.divide(motion, math.hypot(*motion))
    kernel = (length / 2 + 0.5 - np.abs(x * right + y * down)).clip(0, 1)
    kernel *= (1 - np.abs(y * right - x * down)).clip(0)
    return (kernel / kernel.sum()).astype(np.float32)


def _steepness(light: np.ndarray, short: int, long: int) -> float:
    """Return how much of the strongest edges in some rows lies within a short gap of pixels, relative to a long one."""
    near, far = (
        np.nansum(np.square(np.square(light[:, gap:] - light[:, :-gap]))) + 1
        for gap in (short, long)
    )
    return float(near / far) ** 0.25


def _gaussian_like(length: float) -> tuple[int, float]:
    """Return the size and the deviation of a Gaussian that is like the mean over a length, which need not be whole.

    OpenCV filters bytes with a Gaussian ten times as fast as with any other kernel.
    """
    reach = math.ceil((length - 1) / 2)
    outermost = min(max((length + 1) / 2 - reach, 1e-3), 0.99)
    deviation = math.sqrt(-0.5 / math.log(outermost))
    return 2 * reach + 1, deviation if reach <= 1 else 0.4 * length


def _grain(light: np.ndarray) -> float:
    """Return the deviation of the noise in the flattest patches of some rows."""
    bends = np.abs(np.diff(light, 2)).ravel()
    patches = bends[: len(bends) // PATCH * PATCH].reshape(-1, PATCH).mean(1)
    # The flattest patches of white noise bend by about its deviation.
    return (
        min(float(np.sort(patches)[int(FLATTEST * len(patches))]), GRAIN[1])
        if len(patches)
        else 0.0
    )


def _no_sharper(source: np.ndarray, drawn: np.ndarray, lengths: list[float]) -> np.ndarray:
    """Blur what is drawn over a length along both axes, but keep as much fine structure as the source has at each pixel."""
    (wide, across), (high, down) = map(_gaussian_like, lengths)
    own, soft = (
        cv2.GaussianBlur(each, (wide, high), across, sigmaY=down) for each in (source, drawn)
    )
    own = cv2.absdiff(source, own)
    return cv2.min(cv2.max(drawn, cv2.subtract(soft, own)), cv2.add(soft, own))


@cache
def _grain_tile() -> np.ndarray:
    return np.random.default_rng(0).standard_normal((GRAIN_TILE, GRAIN_TILE), np.float32)
