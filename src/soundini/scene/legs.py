"""Find the legs of a figure, which is a person or an animal.

Water may cover legs but not a lowered head (:func:`find_dry_part`). The ground must show between legs (:func:`open_gaps`).
"""

import cv2
import numpy as np

from soundini.base.pixels import blur, box_above, smoothstep
from soundini.base.resize import shrink
from soundini.scene.figures import pieces

_FIGURE_SIZE = 48
"""Figures are scaled so that the square root of their area is this many pixels. The lengths below are at that scale."""
_HEAD_RADIUS = 6.0
"""Radius of a disc that fits into a head, and not into a lower leg."""
_MUZZLE_LENGTH = 7.0
_MAX_STRIDE = 16.0
"""Maximum sideways reach of a leg beyond the trunk. A thin part that reaches farther may be a neck."""
_TRUNK_RADIUS_SHARE = 0.8
"""Radius of the discs that make up the trunk, as a fraction of the largest disc that fits."""

_MIN_FIGURE_AREA = 300
"""Minimum area, in pixels of the parser's output, for a figure to be searched for gaps."""
_DENSITY_SAMPLES = 300
_KERNEL_WIDTH = 0.5
"""Bandwidth of the kernel density estimate of colours, in standard deviations."""
_MIN_DENSITY = 5e-4
_GROUND_ODDS_RAMP = (0.7, 1.4)
"""A pixel becomes ground as the log ratio of its ground density to its figure density grows across this range."""


def find_dry_part(alpha: np.ndarray) -> np.ndarray:
    """Return a mask that is 0 around the lower legs of one figure, and 1 on the rest of the figure.

    A leg is thin, and stands below the trunk. Anything else may be a head, which none of our networks detects.
    """
    dry = np.zeros(alpha.shape, np.float32)
    if (box := box_above(alpha, 0.02, 2)) is None or alpha.max() <= 0.5:
        return dry
    height, width = alpha[box].shape
    zoom = _FIGURE_SIZE / np.sqrt(alpha[box].sum())
    size = max(1, round(zoom * width)), max(1, round(zoom * height))
    solid = shrink(alpha[box], size) > 0.5
    depth = _distance_to(~np.pad(solid, 1))[1:-1, 1:-1]
    radius = _TRUNK_RADIUS_SHARE * depth.max()
    rows, columns = np.ogrid[: size[1], : size[0]]
    overhang = _distance_to(depth >= radius).min(0) - radius
    # This falls gradually, so that no leg pops out of the water.
    tucked = 2 * np.maximum(_MAX_STRIDE - overhang, 0)
    is_thick = _distance_to(depth >= _HEAD_RADIUS) <= _HEAD_RADIUS + _MUZZLE_LENGTH
    lowest = (solid * (rows + 2 - tucked * ~is_thick)).max(0)
    # On both sides of a dry area, the waterline rises by one row per column.
    waterline = (lowest - np.abs(columns - columns.T)).max(1)
    above = cv2.resize((waterline - rows).astype(np.float32), (width, height))
    dry[box] = above.clip(0, 1)
    return dry


def open_gaps(front: np.ndarray, ground: np.ndarray, image: np.ndarray) -> np.ndarray:
    """Remove the ground between legs from ``front``, the probability of figures. The scene parsers fill such gaps.

    A gap has the colour and the grain of the ground nearby, a body above it, a leg on each side, and is open below.
    """
    front = front.copy()
    for piece in pieces(front > 0.5, pixels=_MIN_FIGURE_AREA)[:3]:
        reach = round(0.2 * piece.sum() ** 0.5)
        box = box_above(piece.view(np.uint8), 0, reach)
        assert box is not None
        figure = piece[box]
        rows = np.arange(len(figure))[:, None]
        is_low = rows > np.nonzero(figure)[0].mean()
        depth, away = _distance_to(~figure), _distance_to(figure)
        core = depth > 2
        around = is_low & (away > 1.5) & (away < reach) & (ground[box] > 0.5)
        candidates = is_low & (away < 1.5) & (figure.cumsum(0) > 2 * reach)
        if min(core.sum(), around.sum()) < _DENSITY_SAMPLES / 6:
            continue
        features = _colour_and_grain(image, front.shape[::-1])[box]
        features = features / (features[core | around].std(0) + 0.1)
        odds = np.zeros(figure.shape, np.float32)
        outer, inner = (_density(features[candidates], features[each]) for each in (around, core))
        odds[candidates] = np.log(outer / inner)
        gap = smoothstep(blur(odds, 0.8), *_GROUND_ODDS_RAMP)
        legs = figure & (gap < 0.5)
        gap *= (legs.cumsum(1) > 2) & (legs[:, ::-1].cumsum(1)[:, ::-1] > 2)
        is_open = np.where(depth > reach / 2, gap, np.float32(1))
        for row in range(len(figure) - 2, -1, -1):
            below = cv2.dilate(is_open[row + 1 : row + 2], np.ones((1, 3)))[0]
            np.minimum(is_open[row], below, out=is_open[row])
        front[box] *= 1 - np.minimum(gap, is_open)
    return front


def _colour_and_grain(image: np.ndarray, size: tuple[int, int]) -> np.ndarray:
    doubled = shrink(image, (2 * size[0], 2 * size[1]))
    colours = cv2.cvtColor(doubled, cv2.COLOR_RGB2YCrCb).astype(np.float32)
    light = np.log(colours[..., 0] + 16)
    grain = cv2.medianBlur(shrink(np.abs(light - cv2.blur(light, (3, 3))), size), 5)
    return np.dstack([shrink(colours, size) - 128, np.log(grain + 0.004)])


def _density(points: np.ndarray, samples: np.ndarray) -> np.ndarray:
    samples = samples[:: 1 + len(samples) // _DENSITY_SAMPLES]
    squares = (points**2).sum(1)[:, None] - 2 * points @ samples.T + (samples**2).sum(1)
    return np.exp(-(squares / _KERNEL_WIDTH**2).clip(0, 30)).mean(1) + _MIN_DENSITY


def _distance_to(mask: np.ndarray) -> np.ndarray:
    return cv2.distanceTransform((~mask).view(np.uint8), cv2.DIST_L2, 5)
