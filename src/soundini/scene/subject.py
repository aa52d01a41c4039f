"""Cut the subject of a close-up out of its background, down to its hair."""

from functools import reduce

import cv2
import numpy as np

from soundini.base.pixels import blur, lerp, scale, smoothstep
from soundini.base.resize import fit_within, shrink
from soundini.scene.figures import FIGURE_SHARE, Figure, lowest_row, pieces
from soundini.scene.layers import Layers
from soundini.scene.parts import FOREGROUND, LIVING, total_share

_SIDE = 160
"""Longer side in pixels at which the colours around an outline are measured."""
_BAND = 0.018
"""Half the width of the band in which an outline may be wrong, as a share of the picture's longer side."""
_BYSTANDER = (0.12, 0.25)
"""Areas relative to the largest figure between which one that the frame's bottom does not cut comes to be kept."""
_HOLE = (21, 21)
"""Size of the largest hole that is closed, in those pixels."""
_SPECK = 0.01
"""Share of an alpha below which a piece is no figure."""
_ISLAND = 0.05
"""Share of a table below which a piece that lies above all others is none."""
_FUSIONS = (0.07, 0.011)
"""Sides of the two boxes of blur fusion, in longer sides of the picture."""


def subject_alpha(layers: Layers, kinds: tuple[str, ...] = LIVING) -> np.ndarray:
    """Return the alpha of the figures near the camera. Far ones go with the background, or they would float."""
    alpha = layers.of(*kinds)
    small = fit_within(alpha, _SIDE)
    labels = cv2.connectedComponents((small > FIGURE_SHARE).view(np.uint8))[1].astype(np.intp)
    areas = np.bincount(labels.ravel(), small.ravel())
    areas = areas / areas[1:].max(initial=1)
    areas[np.unique(labels[-1])] *= 5
    kept = smoothstep(areas, *_BYSTANDER).astype(np.float32)
    kept[0] = 0
    kept = cv2.dilate(kept[labels], np.ones((5, 5), np.uint8))
    alpha = cv2.max(alpha, shrink(_doubtful_holes(layers, small), alpha.shape[::-1]))
    return refine_edge(layers.picture, alpha * shrink(kept, alpha.shape[::-1]))


def parsed_cast(layers: Layers) -> list[Figure]:
    """Return the subject of a world as the parser sees it, for lack of a network that follows it."""
    return as_figures(subject_alpha(layers, FOREGROUND))


def as_figures(alpha: np.ndarray) -> list[Figure]:
    """Make an exact figure of each piece of an alpha. It stands on its lowest row."""
    each = (alpha * piece for piece in pieces(alpha > 0.02, _SPECK))
    return [Figure(0, own, lowest_row(own), exact_part="person") for own in each]


def _doubtful_holes(layers: Layers, alpha: np.ndarray) -> np.ndarray:
    """Return the holes in a small alpha of which the parser is not sure, such as a pale shirt. Gaps under arms stay open."""
    seen = shrink(total_share(layers.shares, *LIVING), alpha.shape[::-1])
    return without_holes(alpha) * smoothstep(seen, 0.3, 0.5)


def without_holes(alpha: np.ndarray) -> np.ndarray:
    """Return the inside of an alpha with its holes closed, at a small size. It stays clear of the outline."""
    disc = cv2.getStructuringElement(cv2.MORPH_ELLIPSE, _HOLE)
    closed = cv2.morphologyEx(fit_within(alpha, _SIDE), cv2.MORPH_CLOSE, disc)
    return smoothstep(cv2.erode(closed, np.ones((5, 5))), 0.5, 0.9)


def things_alpha(layers: Layers) -> np.ndarray:
    """Return the alpha of the figures of a tabletop, and of the things that they hold or that stand on the table."""
    # A thing that was followed may be a piece of the wall.
    is_near = cv2.dilate(total_share(layers.shares, "other"), np.ones((5, 5)))
    things = cv2.min(layers.of("other"), shrink(is_near, layers.front.shape[::-1]))
    return refine_edge(layers.picture, smoothstep(layers.front + things, 0.3, 0.7))


def table_alpha(layers: Layers) -> np.ndarray:
    """Return the ground of a tabletop. The parser outlines cups too widely, and takes a wooden wall above for more table."""
    alpha = refine_edge(layers.picture, layers.ground)
    if large := pieces(fit_within(alpha, _SIDE) > 0.5, _ISLAND):
        rows = np.any(large, (0, 2))
        alpha[: max(0, rows.argmax() - 2) * len(alpha) // len(rows)] = 0
    return alpha


def refine_edge(picture: np.ndarray, alpha: np.ndarray) -> np.ndarray:
    """Solve an alpha again near its outline, as far as the subject and its background differ in colour there."""
    small, colours = fit_within(alpha, _SIDE), fit_within(picture, _SIDE)
    reach = max(1, round(_BAND * max(small.shape)))
    disc = cv2.getStructuringElement(cv2.MORPH_ELLIPSE, (2 * reach + 1, 2 * reach + 1))
    inside, outside = (cv2.erode(smoothstep(x, 0.5, 0.9), disc) for x in (small, 1 - small))

    def around(known: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
        """Return the mean and the variance of the colours that are known nearby."""
        weight = 1 / (blur(known, reach) + 1e-6)
        mean, squares = (scale(blur(scale(x, known), reach), weight) for x in (colours, colours**2))
        is_unknown = weight > 100
        return mean, _summed(squares - mean**2).clip(0) + is_unknown

    (front, rough), (back, busy) = around(inside), around(outside)
    line = front - back
    contrast = np.sqrt(_summed(line**2)) / (2 * np.sqrt(rough + busy) + 0.08)
    soft = blur(small, 0.32 * reach)
    trust = smoothstep(contrast, 0.9, 2.0) * smoothstep(soft * (1 - soft), 0.02, 0.12)
    back, line, trust = (shrink(x, alpha.shape[::-1]) for x in (back, line, trust))
    change = picture - back
    along = _summed(change * line) / (_summed(line**2) + 1e-4)
    aside = np.sqrt(_summed((change - scale(line, along)) ** 2))
    solved = (1.55 * along - 0.25).clip(0, 1)
    return lerp(alpha, solved, trust * smoothstep(aside, 0.12, 0.04))


def own_colours(picture: np.ndarray, alpha: np.ndarray) -> np.ndarray:
    """Take the old background out of a wide soft edge, by two rounds of blur fusion (Forte and Pitié, 2021)."""

    def fuse(known: tuple[np.ndarray, np.ndarray], share: float) -> tuple[np.ndarray, np.ndarray]:
        box = (round(share * max(alpha.shape)) | 1,) * 2
        front, back = (
            scale(cv2.blur(scale(colours, weight), box), 1 / (cv2.blur(weight, box) + 1e-5))
            for colours, weight in zip(known, (alpha, 1 - alpha), strict=True)
        )
        error = picture - scale(front, alpha) - scale(back, 1 - alpha)
        return (front + scale(error, alpha)).clip(0, 1), back

    return reduce(fuse, _FUSIONS, (picture, picture))[0]


def _summed(colours: np.ndarray) -> np.ndarray:
    return cv2.transform(colours, np.ones((1, 3), np.float32))
