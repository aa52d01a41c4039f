"""Turn the logits of an object into a matte whose edge is that of the picture.

Near the outline, a pixel is taken for a mix of the colours just inside and just outside. That is trusted as far as the two
differ, each is even, and a mix of them explains the pixel. Elsewhere the logits decide. A line such as a lead has no
inside, so its colour is the one that differs most from the background.
"""

import cv2
import numpy as np

from soundini.base.boxes import Box, bounds
from soundini.base.pixels import blur, smoothstep
from soundini.base.resize import shrink
from soundini.scene.objects.logits import cut, window_around

_REACH = 1 / 110
"""How far an edge may move, as a fraction of the side of the object's window. The network sees no finer."""
_SOFTNESS = 2.0
"""Logits at which a pixel is wholly inside or outside, where colours do not tell."""
_NOISE = 0.04**2
"""Squared difference of colours that means nothing."""
_UNEVEN = 2.0
"""Weight of the variance of both colours against their squared difference."""
_CLEAR = 0.12
"""Share of the other colour that a pixel may have and still be pure."""
_THIN = 3
"""Half the width, in units of the reach, up to which a part of an object is a line."""


def plain_matte(logits: np.ndarray, size: tuple[int, int]) -> np.ndarray:
    """Return the object's share of each pixel at some height and width, by its logits alone."""
    return smoothstep(shrink(logits, (size[1], size[0])), -_SOFTNESS, _SOFTNESS)


def fitted_matte(logits: np.ndarray, picture: np.ndarray) -> np.ndarray:
    """Return the object's share of each pixel of a picture, which is ``uint8`` or in [0, 1] and of any size."""
    height, width = picture.shape[:2]
    matte = np.zeros((height, width), np.float32)
    logits = shrink(logits, (width, height))
    box = bounds(logits > -_SOFTNESS)
    if box is None:
        return matte
    window = window_around(box, picture.shape)
    reach = max(1.0, _REACH * (window.width * window.height) ** 0.5)
    margin = round(5 * reach)
    left, top = max(0, box.x - margin), max(0, box.y - margin)
    near = Box(left, top, box.right + margin - left, box.bottom + margin - top)
    colours = cut(picture, near).astype(np.float32)
    if picture.dtype == np.uint8:
        colours /= 255
    share = smoothstep(cut(logits, near), -_SOFTNESS, _SOFTNESS)
    cut(matte, near)[:] = _narrowed(_unmixed(share, colours, reach), colours, reach)
    return matte


def _narrowed(share: np.ndarray, colours: np.ndarray, reach: float) -> np.ndarray:
    """Take an even background out of an object that is mostly lines, which the network draws a pixel or two too wide."""
    square = np.ones((2 * round(_THIN * reach) + 1,) * 2, np.uint8)
    body = cv2.dilate(cv2.morphologyEx(share, cv2.MORPH_OPEN, square), square)
    if 2 * (share * body).sum() >= share.sum():  # a pale leg beside a dark spot would be lost
        return share
    weights = (1 - cv2.dilate(share, np.ones((3, 3)))) ** 4 + np.float32(1e-6)
    total = blur(weights, _THIN * reach)
    outside = blur(colours * weights[..., None], _THIN * reach) / total[..., None]
    distance = np.linalg.norm(colours - outside, axis=-1)
    variance = blur(distance**2 * weights, _THIN * reach) / total
    contrast = cv2.dilate(distance * share, square) ** 2 + np.float32(1e-8)
    trust = smoothstep(contrast / (contrast + _NOISE + _UNEVEN * variance), 0.8, 0.95)
    mix = ((distance / np.sqrt(contrast) - _CLEAR) / (1 - _CLEAR)).clip(0, 1)
    return share * (1 - trust * (1 - body) * (1 - mix))


def _unmixed(share: np.ndarray, colours: np.ndarray, reach: float) -> np.ndarray:
    """Correct shares within ``reach`` pixels of the outline."""
    height, width = share.shape
    size = max(1, round(width / reach)), max(1, round(height / reach))
    coarse = shrink(share, size)
    around = blur(coarse, 0.8)
    freedom = smoothstep(cv2.resize(around * (1 - around), (width, height)), 0.04, 0.18)
    rows, columns = np.nonzero(freedom)
    seen = np.dstack([shrink(colours, size), shrink(colours * colours, size).sum(-1)])

    def typical(weights: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
        """Return the local mean of the weighted colours at the free pixels, and their variance."""
        weights = weights**4 + np.float32(1e-6)
        total = blur(seen * weights[..., None], 1.5)
        mean = total / blur(weights, 1.5)[..., None]
        mean[..., 3] -= (mean[..., :3] ** 2).sum(-1)
        there = cv2.resize(mean, (width, height))[rows, columns]
        return there[:, :3], there[:, 3]

    inside, inside_variance = typical(coarse * around)
    outside, outside_variance = typical((1 - coarse) * (1 - around))
    line, pixel = inside - outside, colours[rows, columns] - outside
    contrast = np.einsum("ij,ij->i", line, line) + np.float32(1e-8)
    mix = np.einsum("ij,ij->i", pixel, line) / contrast
    rest = pixel - mix.clip(0, 1)[:, None] * line
    doubt = _NOISE + _UNEVEN * (inside_variance + outside_variance)
    doubt += 4 * np.einsum("ij,ij->i", rest, rest)
    trust = freedom[rows, columns] * smoothstep(contrast / (contrast + doubt), 0.4, 0.9)
    mix = ((mix - _CLEAR) / (1 - 2 * _CLEAR)).clip(0, 1)
    share[rows, columns] += trust * (mix - share[rows, columns])
    return share
