"""Cut the subject of a close-up out of its background, down to its hair.

The compositor does so before it puts a new background behind a portrait, or behind the things on a table. A figure is a
person, an animal or a vehicle that the scene parser has found.

Fur and single hairs keep a hard edge where the old background had their colour.
"""

from functools import reduce

import cv2
import numpy as np

from soundini.base.pixels import blur, lerp, scale, smoothstep
from soundini.base.resize import fit_within, shrink
from soundini.scene.figures import FIGURE_SHARE, Figure, label_areas, lowest_row, pieces
from soundini.scene.layers import Layers
from soundini.scene.parts import FOREGROUND, LIVING, total_share

_WORK_SIDE = 160
"""Longer side in pixels at which the colours around an outline are measured."""
_MAX_HOLE_SIZE = (21, 21)
"""Width and height of the largest hole that is closed, in pixels at that size."""
_EDGE_REACH = 0.018
"""Maximum error of an outline that is corrected, as a fraction of the image's longer side."""
_BYSTANDER_AREA_RAMP = (0.12, 0.25)
"""A figure is dropped below the first area and kept above the second. Both are relative to the largest figure."""
_MIN_FIGURE_SHARE = 0.01
"""Minimum fraction of a matte's area for a connected component to become a figure."""
_MIN_TABLE_SHARE = 0.05
"""Minimum fraction of the table's area for a connected component to be used in locating the far edge."""
_FUSION_BOX_SIDES = (0.07, 0.011)
"""Side of the box filter in each round of blur fusion, as a fraction of the image's longer side."""


def subject_alpha(layers: Layers, kinds: tuple[str, ...] = LIVING) -> np.ndarray:
    """Return the alpha of the figures near the camera. Distant figures would float, so they are replaced with the background."""
    alpha = layers.of(*kinds)
    small = fit_within(alpha, _WORK_SIDE)
    labels = label_areas(small > FIGURE_SHARE)
    areas = np.bincount(labels.ravel(), small.ravel())
    areas = areas / areas[1:].max(initial=1)
    areas[np.unique(labels[-1])] *= 5  # a figure that the frame's bottom cuts is near
    kept = smoothstep(areas, *_BYSTANDER_AREA_RAMP)
    kept[0] = 0
    kept = cv2.dilate(kept[labels], np.ones((5, 5), np.uint8))
    # A hole stays open only where the parser clearly sees one. So a pale shirt closes, and a gap under an arm does not.
    living = shrink(total_share(layers.shares, *LIVING), small.shape[::-1])
    filled = without_holes(small) * smoothstep(living, 0.3, 0.5)
    alpha = cv2.max(alpha, shrink(filled, alpha.shape[::-1]))
    return refine_edge(layers.picture, alpha * shrink(kept, alpha.shape[::-1]))


def parsed_cast(layers: Layers) -> list[Figure]:
    """Return the figures to keep when the whole scene is replaced. This is the fallback for edits without SAM."""
    return as_figures(subject_alpha(layers, FOREGROUND))


def as_figures(alpha: np.ndarray) -> list[Figure]:
    """Make a figure of each connected area of an alpha."""
    mattes = (alpha * piece for piece in pieces(alpha > 0.02, _MIN_FIGURE_SHARE))
    return [Figure(0, matte, lowest_row(matte), exact_part="person") for matte in mattes]


def without_holes(alpha: np.ndarray) -> np.ndarray:
    """Return the interior of an alpha with its holes closed, at a small size. The result stays clear of the outline."""
    disc = cv2.getStructuringElement(cv2.MORPH_ELLIPSE, _MAX_HOLE_SIZE)
    closed = cv2.morphologyEx(fit_within(alpha, _WORK_SIDE), cv2.MORPH_CLOSE, disc)
    return smoothstep(cv2.erode(closed, np.ones((5, 5))), 0.5, 0.9)


def things_alpha(layers: Layers) -> np.ndarray:
    """Return the alpha of the figures in a tabletop shot, and of the things that they hold or that stand on the table."""
    # SAM may have tracked a piece of the wall, so require the parser to detect an object nearby too.
    is_near = cv2.dilate(total_share(layers.shares, "other"), np.ones((5, 5)))
    things = cv2.min(layers.of("other"), shrink(is_near, layers.front.shape[::-1]))
    return refine_edge(layers.picture, smoothstep(layers.front + things, 0.3, 0.7))


def table_alpha(layers: Layers) -> np.ndarray:
    """Return the alpha of the table. The parser outlines cups too widely, and mistakes a wooden wall for the table."""
    alpha = refine_edge(layers.picture, layers.ground)
    if large := pieces(fit_within(alpha, _WORK_SIDE) > 0.5, _MIN_TABLE_SHARE):
        rows = np.any(large, (0, 2))
        alpha[: max(0, rows.argmax() - 2) * len(alpha) // len(rows)] = 0
    return alpha


def refine_edge(image: np.ndarray, alpha: np.ndarray) -> np.ndarray:
    """Estimate an alpha again near its outline, wherever the subject and its background differ enough in colour.

    Each pixel is projected onto the line from the nearby background colour to the nearby foreground colour.
    """
    small, colours = fit_within(alpha, _WORK_SIDE), fit_within(image, _WORK_SIDE)
    reach = max(1, round(_EDGE_REACH * max(small.shape)))
    disc = cv2.getStructuringElement(cv2.MORPH_ELLIPSE, (2 * reach + 1, 2 * reach + 1))
    inside, outside = (cv2.erode(smoothstep(x, 0.5, 0.9), disc) for x in (small, 1 - small))

    def local_colours(weights: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
        """Return the weighted mean and variance of the nearby colours."""
        normaliser = 1 / (blur(weights, reach) + 1e-6)
        moments = colours, colours**2
        mean, squares = (scale(blur(scale(x, weights), reach), normaliser) for x in moments)
        is_unknown = normaliser > 100
        return mean, _sum_channels(squares - mean**2).clip(0) + is_unknown

    (front, front_variance), (back, back_variance) = local_colours(inside), local_colours(outside)
    line = front - back
    spread = 2 * np.sqrt(front_variance + back_variance) + 0.08
    contrast = np.sqrt(_sum_channels(line**2)) / spread
    soft = blur(small, 0.32 * reach)
    trust = smoothstep(contrast, 0.9, 2.0) * smoothstep(soft * (1 - soft), 0.02, 0.12)
    back, line, trust = (shrink(x, alpha.shape[::-1]) for x in (back, line, trust))
    change = image - back
    along = _sum_channels(change * line) / (_sum_channels(line**2) + 1e-4)
    residual = np.sqrt(_sum_channels((change - scale(line, along)) ** 2))
    solved = (1.55 * along - 0.25).clip(0, 1)
    return lerp(alpha, solved, trust * smoothstep(residual, 0.12, 0.04))


def foreground_colours(image: np.ndarray, alpha: np.ndarray) -> np.ndarray:
    """Return the foreground's colours without the old background, by blur fusion (Forte and Pitié, 2021)."""

    def fuse(
        estimates: tuple[np.ndarray, np.ndarray], share: float
    ) -> tuple[np.ndarray, np.ndarray]:
        box = (round(share * max(alpha.shape)) | 1,) * 2
        front, back = (
            scale(cv2.blur(scale(colours, weight), box), 1 / (cv2.blur(weight, box) + 1e-5))
            for colours, weight in zip(estimates, (alpha, 1 - alpha), strict=True)
        )
        error = image - scale(front, alpha) - scale(back, 1 - alpha)
        return (front + scale(error, alpha)).clip(0, 1), back

    return reduce(fuse, _FUSION_BOX_SIDES, (image, image))[0]


def _sum_channels(colours: np.ndarray) -> np.ndarray:
    return cv2.transform(colours, np.ones((1, 3), np.float32))
