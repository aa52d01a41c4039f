"""Decide what a surface on the ground covers. Masks, materials, drawn effects and sampled pictures all take this alpha.

The parser and SAM give log odds of the ground, which are too coarse for a rail or a lead. Wherever they are in doubt, the
colour of each pixel decides.
"""

import cv2
import numpy as np

from soundini.base.dnn import logit
from soundini.base.pixels import blur, lerp, smoothstep
from soundini.base.resize import shrink
from soundini.scene.parts import total_share

GROUND = ("ground", "water")

CERTAIN = 6.0
"""Limit of the log odds, in both directions."""
EVIDENCE = (-4.0, 2.2)
"""Least and most that a colour adds to them. So it cannot overrule what is certain, such as a line on a road."""
SOFTNESS = 1.2
"""Log odds at which a pixel is wholly ground, or not at all."""
GROUND_SIDE = 960
"""Most pixels of the longer side of the picture in which colours are compared."""

_CELLS = 60
"""Cells along the shorter side of a picture in which the colours around a pixel are measured."""
_NEARBY, _FAR = 1.5, 6.0
"""Deviations in cells of the surroundings that count, and of those that stand in where these have no ground."""
_SURE, _THINGS = (2.0, 4.5), (2.0, -1.5)
"""Log odds between which a place comes to be an example of the ground's colours, and of those of things."""
_NOISE = np.array([0.03, 0.008, 0.008], np.float32) ** 2
"""Variance of the luma and the chroma that means nothing."""
_ANY_COLOUR = 2.2
"""Log density of a colour on a thing that is too thin to have been measured."""
_RIM = 0.02
"""Width of the rim in which the outlines of a figure and of the ground differ, relative to the picture's longer side."""
_OUTLINED = (-6.0, 4.0)
_NAMED, _VETO = 0.22, 5.0
"""Least and most log odds that SAM contributes, the weight of the parser's beside them, and the log odds of its veto."""
_DIPS = 0.6
"""Weight of what a network's logits lose along something thin."""
_THICK = np.ones((9, 9), np.uint8)
"""The parser overrules SAM where it is sure of a whole such square of its cells."""
_SPECK = 3e-4
"""Fraction of the picture below which a piece is a speck."""
_OPENING_KERNEL = np.ones((7, 7), np.uint8)
"""A thing is thin where this does not fit in, in pixels."""
_AGREED = (0.3, 0.5)
"""Overlaps with the parser's ground between which SAM's comes to be trusted."""


def ground_odds(shares: np.ndarray, outline: np.ndarray, logits: np.ndarray | None) -> np.ndarray:
    """Return the log odds of the ground, at twice the size of the parser's shares.

    Args:
        outline: the parser's ground, fitted to the colours of the picture.
        logits: SAM's, if it has followed the ground.
    """
    named = total_share(shares, *GROUND)
    size = 2 * named.shape[1], 2 * len(named)
    coarse, fitted = cv2.resize(_odds(named), size), _odds(shrink(outline, size))
    parsed = (1.5 * coarse + 0.5 * fitted.clip(-2)).clip(-CERTAIN, CERTAIN)
    if logits is None:
        return _with_dips(parsed, coarse)
    is_outlined = shrink(logits, named.shape[::-1]) > 0
    overlap = (is_outlined & (named > 0.5)).sum() / max(1, (is_outlined | (named > 0.5)).sum())
    outlined = shrink(logits, size)
    # Where the parser doubts the ground, SAM alone cannot make it certain.
    support = cv2.resize(smoothstep(cv2.dilate(named, np.ones((3, 3))), 0.4, 0.85), size)
    both = outlined.clip(_OUTLINED[0], lerp(SOFTNESS, _OUTLINED[1], support))
    both += _NAMED * (coarse + fitted)
    both = (both + cv2.resize(_veto(named, is_outlined), size)).clip(-CERTAIN, CERTAIN)
    return _with_dips(lerp(parsed, both, smoothstep(overlap, *_AGREED)), outlined + coarse)


def _veto(named: np.ndarray, is_outlined: np.ndarray) -> np.ndarray:
    """Return the log odds by which the parser overrules SAM, which can miss a whole lawn or spill onto a wall."""
    missed = cv2.morphologyEx(named * ~is_outlined, cv2.MORPH_OPEN, _THICK)
    likely, certain = smoothstep(missed, 0.75, 0.92), smoothstep(missed, 0.95, 1)
    return _VETO * (likely + certain - smoothstep(cv2.dilate(named, _THICK), 0.55, 0.2))


def _with_dips(odds: np.ndarray, logits: np.ndarray) -> np.ndarray:
    """Lower the odds along narrow dips in some logits. A network sees no more than that of a lead or a rail."""
    return odds - _DIPS * cv2.morphologyEx(logits, cv2.MORPH_BLACKHAT, _THICK) * (odds > 0)


def ground_alpha(odds: np.ndarray, picture: np.ndarray, front: np.ndarray) -> np.ndarray:
    """Return the share of each pixel that shows ground, at the size of ``front``, which is the alpha of the figures.

    Args:
        odds: log odds of the ground, of any size.
        picture: in [0, 1], within :data:`GROUND_SIDE`.
    """
    size = picture.shape[1], picture.shape[0]
    figures = shrink(front, odds.shape[::-1])
    behind = cv2.resize(_behind_figures(odds, figures), size)
    evidence = colour_evidence(np.minimum(odds, -_odds(figures)), picture)
    alpha = smoothstep(behind + blur(evidence, 0.6), -SOFTNESS, SOFTNESS)
    return cv2.min(shrink(_without_fringes(_without_specks(alpha)), front.shape[::-1]), 1 - front)


def colour_evidence(odds: np.ndarray, picture: np.ndarray) -> np.ndarray:
    """Return the log odds that each pixel of a picture has the colour of the ground nearby, and not of the things there."""
    height, width = picture.shape[:2]
    zoom = min(1.0, _CELLS / min(height, width))
    size = max(1, round(zoom * width)), max(1, round(zoom * height))
    colours = cv2.cvtColor(picture, cv2.COLOR_RGB2YCrCb)
    moments = [shrink(each, size) for each in (colours, colours * colours)]

    def log_density(examples: np.ndarray) -> np.ndarray:
        weights = cv2.merge([shrink(examples, size) ** 4] * 3)
        total, first, second = (
            blur(each, _NEARBY) + 0.02 * blur(each, _FAR)
            for each in (weights, weights * moments[0], weights * moments[1])
        )
        mean = first / (total + 1e-9)
        variance = (second / (total + 1e-9) - mean * mean).clip(0) + _NOISE
        # Where there is next to nothing to compare with, no colour matches.
        peak = np.log(total[..., 0] / (total[..., 0] + 1e-3) + 1e-9)
        peak -= 0.5 * np.log(2 * np.pi * variance).sum(-1)
        mean, precision, peak = (cv2.resize(x, (width, height)) for x in (mean, 1 / variance, peak))
        error = cv2.subtract(colours, mean, mean)
        return peak - cv2.transform(error * error * precision, np.full((1, 3), 0.5))

    things = cv2.max(log_density(smoothstep(odds, *_THINGS)) - 0.8, _ANY_COLOUR)
    return (log_density(smoothstep(odds, *_SURE)) - things).clip(*EVIDENCE)


def _without_specks(alpha: np.ndarray) -> np.ndarray:
    """Remove specks of ground and specks on it. They would come and go from frame to frame."""
    for value in (0, 1):
        is_other = (np.abs(alpha - value) > 0.1).view(np.uint8)
        _, labels, stats, _ = cv2.connectedComponentsWithStats(is_other)
        is_speck = stats[:, cv2.CC_STAT_AREA] < _SPECK * alpha.size
        if is_speck[1:].any():
            alpha[is_speck.take(labels.astype(np.intp))] = value
    return alpha


def _without_fringes(alpha: np.ndarray) -> np.ndarray:
    """Give the ground the outermost pixel of all but thin things. It has some of the ground's colour, and would outline them."""
    thick = cv2.morphologyEx(1 - alpha, cv2.MORPH_OPEN, _OPENING_KERNEL)
    return cv2.min(alpha + blur(thick - cv2.erode(thick, np.ones((3, 3), np.uint8)), 0.6), 1)


def _behind_figures(odds: np.ndarray, figures: np.ndarray) -> np.ndarray:
    """Continue the ground through the rim around figures. What is no ground beside that rim stays so within it."""
    if figures.max() < 0.5:
        return odds
    side = max(3, round(_RIM * max(odds.shape)) | 1)
    rim = cv2.dilate(smoothstep(figures, 0.3, 0.6), np.ones((side - 2,) * 2, np.uint8))
    free, ground = 1 - rim, smoothstep(odds, -2, 2)
    beside = cv2.blur(ground * free, (side, side)) / (cv2.blur(free, (side, side)) + 1e-3)
    return np.maximum(odds, lerp(odds, _odds(smoothstep(beside, 0.3, 0.9)), rim))


def _odds(share: np.ndarray) -> np.ndarray:
    return (1.3 * logit(share.clip(0, 1), 0.005)).clip(-CERTAIN, CERTAIN)
