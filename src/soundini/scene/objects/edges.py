"""Turn the logits of an object into a matte whose edge is as sharp as the frame's.

Near the outline, each pixel is modelled as a mix of the colours just inside and just outside. That estimate is used where the
two colours differ, each is uniform, and their mix explains the pixel. Elsewhere the logits decide. A line such as a dog's lead
has no interior, so its colour is taken from the pixels that differ most from the background.
"""

import cv2
import numpy as np

from soundini.base.boxes import Box, bounds
from soundini.base.pixels import blur, smoothstep
from soundini.base.resize import shrink
from soundini.scene.objects.logits import crop, window_around

_MAX_EDGE_SHIFT = 1 / 110
"""Maximum shift of an edge (``reach``), as a fraction of the side of the crop around the object. This is SAM's resolution."""
_LINE_HALF_WIDTH = 3
"""Parts of an object below this half-width are treated as lines. In units of ``reach``."""
_OPAQUE_LOGIT = 2.0
"""Logit at which the alpha reaches 1 where the colours are inconclusive. At its negative, the alpha reaches 0."""
_NOISE_VARIANCE = 0.04**2
_VARIANCE_WEIGHT = 2.0
"""Weight of the variance of both colours against their squared difference."""
_PURE_TOLERANCE = 0.12
"""A pixel with less than this fraction of the other colour is treated as fully inside or outside."""


def plain_matte(logits: np.ndarray, size: tuple[int, int]) -> np.ndarray:
    """Return the object's alpha at a given height and width, from its logits alone."""
    return smoothstep(shrink(logits, (size[1], size[0])), -_OPAQUE_LOGIT, _OPAQUE_LOGIT)


def fitted_matte(logits: np.ndarray, image: np.ndarray) -> np.ndarray:
    """Return the object's alpha, fitted to the edges of an image, which is ``uint8`` or in [0, 1] and of any size."""
    height, width = image.shape[:2]
    matte = np.zeros((height, width), np.float32)
    logits = shrink(logits, (width, height))
    box = bounds(logits > -_OPAQUE_LOGIT)
    if box is None:
        return matte
    window = window_around(box, image.shape)
    reach = max(1.0, _MAX_EDGE_SHIFT * (window.width * window.height) ** 0.5)
    margin = round(5 * reach)
    left, top = max(0, box.x - margin), max(0, box.y - margin)
    near = Box(left, top, box.right + margin - left, box.bottom + margin - top)
    colours = crop(image, near).astype(np.float32)
    if image.dtype == np.uint8:
        colours /= 255
    alpha = smoothstep(crop(logits, near), -_OPAQUE_LOGIT, _OPAQUE_LOGIT)
    crop(matte, near)[:] = _narrow_lines(_unmix_edge(alpha, colours, reach), colours, reach)
    return matte


def _narrow_lines(alpha: np.ndarray, colours: np.ndarray, reach: float) -> np.ndarray:
    """Remove a uniform background from an object that is mostly lines, which SAM draws a pixel or two too wide."""
    square = np.ones((2 * round(_LINE_HALF_WIDTH * reach) + 1,) * 2, np.uint8)
    body = cv2.dilate(cv2.morphologyEx(alpha, cv2.MORPH_OPEN, square), square)
    if 2 * (alpha * body).sum() >= alpha.sum():  # a pale leg beside a dark spot would be lost
        return alpha
    weights = (1 - cv2.dilate(alpha, np.ones((3, 3)))) ** 4 + np.float32(1e-6)
    total = blur(weights, _LINE_HALF_WIDTH * reach)
    outside = blur(colours * weights[..., None], _LINE_HALF_WIDTH * reach) / total[..., None]
    distance = np.linalg.norm(colours - outside, axis=-1)
    variance = blur(distance**2 * weights, _LINE_HALF_WIDTH * reach) / total
    contrast = cv2.dilate(distance * alpha, square) ** 2 + np.float32(1e-8)
    clarity = contrast / (contrast + _NOISE_VARIANCE + _VARIANCE_WEIGHT * variance)
    trust = smoothstep(clarity, 0.8, 0.95)
    mix = ((distance / np.sqrt(contrast) - _PURE_TOLERANCE) / (1 - _PURE_TOLERANCE)).clip(0, 1)
    return alpha * (1 - trust * (1 - body) * (1 - mix))


def _unmix_edge(alpha: np.ndarray, colours: np.ndarray, reach: float) -> np.ndarray:
    """Correct an alpha in place, within ``reach`` pixels of the outline."""
    height, width = alpha.shape
    size = max(1, round(width / reach)), max(1, round(height / reach))
    coarse = shrink(alpha, size)
    around = blur(coarse, 0.8)
    edge_weight = smoothstep(cv2.resize(around * (1 - around), (width, height)), 0.04, 0.18)
    rows, columns = np.nonzero(edge_weight)
    moments = np.dstack([shrink(colours, size), shrink(colours * colours, size).sum(-1)])

    def local_colours(weights: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
        """Return the weighted local mean and variance of the colours, at the pixels near the outline."""
        weights = weights**4 + np.float32(1e-6)
        total = blur(moments * weights[..., None], 1.5)
        mean = total / blur(weights, 1.5)[..., None]
        mean[..., 3] -= (mean[..., :3] ** 2).sum(-1)
        there = cv2.resize(mean, (width, height))[rows, columns]
        return there[:, :3], there[:, 3]

    inside, inside_variance = local_colours(coarse * around)
    outside, outside_variance = local_colours((1 - coarse) * (1 - around))
    line, pixel = inside - outside, colours[rows, columns] - outside
    contrast = np.einsum("ij,ij->i", line, line) + np.float32(1e-8)
    mix = np.einsum("ij,ij->i", pixel, line) / contrast
    rest = pixel - mix.clip(0, 1)[:, None] * line
    uncertainty = _NOISE_VARIANCE + _VARIANCE_WEIGHT * (inside_variance + outside_variance)
    uncertainty += 4 * np.einsum("ij,ij->i", rest, rest)
    trust = edge_weight[rows, columns] * smoothstep(contrast / (contrast + uncertainty), 0.4, 0.9)
    mix = ((mix - _PURE_TOLERANCE) / (1 - 2 * _PURE_TOLERANCE)).clip(0, 1)
    alpha[rows, columns] += trust * (mix - alpha[rows, columns])
    return alpha
