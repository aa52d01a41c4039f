"""Distinguish the legs of a figure from its lowered head, and from the ground between them."""

import cv2
import numpy as np

from soundini.base.pixels import blur, box_above, smoothstep
from soundini.base.resize import shrink
from soundini.scene.figures import pieces

SIZE = 48
"""Root of a figure's area, in pixels, at which it is measured. The lengths below are in these pixels."""
HEAD = 6.0
"""Radius of a disc that fits into a head, and not into a lower leg."""
MUZZLE = 7.0
"""Distance by which a muzzle reaches beyond that disc."""
TRUNK = 0.8
"""Radius of the discs that make up the trunk, as a fraction of the largest that fits."""
STRIDE = 16.0
"""Distance beside the trunk from which something thin may be a neck."""
SLOPE = 1.0
"""Rows by which the waterline rises in each column beside what stays dry."""
LEAST_CELLS = 300
"""Cells of the parser's output from which a figure is large enough to show gaps."""
SAMPLES = 300
BANDWIDTH = 0.5
RARE = 5e-4
"""Cells by which a density of colours is estimated, the width of its kernel in deviations, and its floor."""
LIKE_GROUND = (0.7, 1.4)
"""Log ratios of the ground's density to the figure's, between which a cell comes to look like ground."""


def find_dry_part(alpha: np.ndarray) -> np.ndarray:
    """Return a field of the same size that is 0 around the lower legs of one figure, and 1 on the rest of it.

    A leg is thin, and stands below the trunk. All else may be a head.
    """
    dry = np.zeros(alpha.shape, np.float32)
    if (box := box_above(alpha, 0.02, 2)) is None or alpha.max() <= 0.5:
        return dry
    height, width = alpha[box].shape
    zoom = SIZE / np.sqrt(alpha[box].sum())
    size = max(1, round(zoom * width)), max(1, round(zoom * height))
    solid = shrink(alpha[box], size) > 0.5
    depth = _distance_to(~np.pad(solid, 1))[1:-1, 1:-1]
    radius = TRUNK * depth.max()
    rows, columns = np.ogrid[: size[1], : size[0]]
    overhang = _distance_to(depth >= radius).min(0) - radius
    tucked = 2 * np.maximum(STRIDE - overhang, 0)  # gradually, so that no leg pops out of the water
    is_thick = _distance_to(depth >= HEAD) <= HEAD + MUZZLE
    lowest = (solid * (rows + 2 - tucked * ~is_thick)).max(0)
    waterline = (lowest - SLOPE * np.abs(columns - columns.T)).max(1)
    above = cv2.resize((waterline - rows).astype(np.float32), (width, height))
    dry[box] = above.clip(0, 1)
    return dry


def open_gaps(front: np.ndarray, ground: np.ndarray, picture: np.ndarray) -> np.ndarray:
    """Take the ground between legs out of the probability of figures. Both parsers close such gaps.

    A gap has the colour and the grain of the ground nearby, a body above it, a leg on each side, and is open below.
    """
    front = front.copy()
    for piece in pieces(front > 0.5, pixels=LEAST_CELLS)[:3]:
        reach = round(0.2 * piece.sum() ** 0.5)
        box = box_above(piece.view(np.uint8), 0, reach)
        assert box is not None
        own = piece[box]
        rows = np.arange(len(own))[:, None]
        is_low = rows > np.nonzero(own)[0].mean()
        depth, away = _distance_to(~own), _distance_to(own)
        core = depth > 2
        around = is_low & (away > 1.5) & (away < reach) & (ground[box] > 0.5)
        asked = is_low & (away < 1.5) & (own.cumsum(0) > 2 * reach)
        if min(core.sum(), around.sum()) < SAMPLES / 6:
            continue
        looks = _colour_and_grain(picture, front.shape[::-1])[box]
        looks = looks / (looks[core | around].std(0) + 0.1)
        odds = np.zeros(own.shape, np.float32)
        outer, inner = (_density(looks[asked], looks[each]) for each in (around, core))
        odds[asked] = np.log(outer / inner)
        gap = smoothstep(blur(odds, 0.8), *LIKE_GROUND)
        legs = own & (gap < 0.5)
        gap *= (legs.cumsum(1) > 2) & (legs[:, ::-1].cumsum(1)[:, ::-1] > 2)
        is_open = np.where(depth > reach / 2, gap, np.float32(1))
        for row in range(len(own) - 2, -1, -1):
            below = cv2.dilate(is_open[row + 1 : row + 2], np.ones((1, 3)))[0]
            np.minimum(is_open[row], below, out=is_open[row])
        front[box] *= 1 - np.minimum(gap, is_open)
    return front


def _colour_and_grain(picture: np.ndarray, size: tuple[int, int]) -> np.ndarray:
    doubled = shrink(picture, (2 * size[0], 2 * size[1]))
    colours = cv2.cvtColor(doubled, cv2.COLOR_RGB2YCrCb).astype(np.float32)
    light = np.log(colours[..., 0] + 16)
    grain = cv2.medianBlur(shrink(np.abs(light - cv2.blur(light, (3, 3))), size), 5)
    return np.dstack([shrink(colours, size) - 128, np.log(grain + 0.004)])


def _density(points: np.ndarray, samples: np.ndarray) -> np.ndarray:
    samples = samples[:: 1 + len(samples) // SAMPLES]
    squares = (points**2).sum(1)[:, None] - 2 * points @ samples.T + (samples**2).sum(1)
    return np.exp(-(squares / BANDWIDTH**2).clip(0, 30)).mean(1) + RARE


def _distance_to(mask: np.ndarray) -> np.ndarray:
    return cv2.distanceTransform((~mask).view(np.uint8), cv2.DIST_L2, 5)
