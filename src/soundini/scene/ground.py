"""Compute the alpha of the ground. Masks, materials, drawn effects and sampled surfaces all use this one alpha.

The scene parser and SAM give log odds of the ground, which are too coarse for a rail or a dog's lead. Where they are uncertain,
the colour of each pixel decides. A *thing* is anything that is not ground, and a *figure* is a person, an animal or a vehicle.
"""

import cv2
import numpy as np

from soundini.base.dnn import logit
from soundini.base.pixels import blur, lerp, smoothstep
from soundini.base.resize import shrink
from soundini.scene.parts import total_share

GROUND = ("ground", "water")
GROUND_SIDE = 960
"""Largest side in pixels of the image in which colours are compared."""
MAX_LOG_ODDS = 6.0

_OPAQUE_LOG_ODDS = 1.2
"""Log odds at which the alpha reaches 1. At their negative it reaches 0."""
_MAX_SAM_LOG_ODDS = 4.0
_PARSER_WEIGHT = 0.22
"""Weight of the parser's log odds when they are added to SAM's."""
_VETO_LOG_ODDS = 5.0
_WIDE_KERNEL = np.ones((9, 9), np.uint8)
"""The parser overrules SAM only where it is confident throughout a square of this size."""
_SAM_TRUST_RAMP = (0.3, 0.5)
"""SAM's weight rises from 0 to 1 as its IoU with the parser's ground grows across this range."""
_DIP_WEIGHT = 0.6

_EVIDENCE_LIMITS = (-4.0, 2.2)
"""Minimum and maximum that colour adds to the log odds, so that a road marking cannot overrule the networks."""
_COLOUR_GRID_SIDE = 60
"""Resolution of the local colour statistics, in grid cells along the image's shorter side."""
_NEAR_SIGMA = 1.5
"""Gaussian radius of the neighbourhood for the colour statistics, in grid cells."""
_FAR_SIGMA = 6.0
"""Radius of the fallback neighbourhood, for places without examples nearby."""
_GROUND_EXAMPLE_RAMP = (2.0, 4.5)
"""A pixel's weight as an example of the ground's colours rises from 0 to 1 across this range of log odds."""
_THING_EXAMPLE_RAMP = (2.0, -1.5)
_NOISE_VARIANCE = np.array([0.03, 0.008, 0.008], np.float32) ** 2
"""Variance of the noise in luma and in the two chroma channels."""
_MIN_THING_LOG_DENSITY = 2.2
"""Floor on the colour density of things, since any colour may belong to a thing too thin to have been measured."""

_FIGURE_RIM_WIDTH = 0.02
"""Width of the rim in which the outlines of a figure and of the ground differ, relative to the image's longer side."""
_MAX_SPECK_AREA = 3e-4
"""Maximum area of a speck that is removed, as a fraction of the image."""
_THIN_KERNEL = np.ones((7, 7), np.uint8)
"""A thing is thin where this square of pixels does not fit in."""


def ground_odds(shares: np.ndarray, outline: np.ndarray, logits: np.ndarray | None) -> np.ndarray:
    """Return the log odds of the ground, at twice the resolution of ``shares``, the parser's class probabilities.

    Args:
        outline: the parser's ground, fitted to the colours of the image.
        logits: SAM's logits of the ground, if it was tracked.
    """
    by_parser = total_share(shares, *GROUND)
    size = 2 * by_parser.shape[1], 2 * len(by_parser)
    coarse, fitted = cv2.resize(_odds(by_parser), size), _odds(shrink(outline, size))
    parsed = (1.5 * coarse + 0.5 * fitted.clip(-2)).clip(-MAX_LOG_ODDS, MAX_LOG_ODDS)
    if logits is None:
        return _with_dips(parsed, coarse)
    in_sam = shrink(logits, by_parser.shape[::-1]) > 0
    in_parser = by_parser > 0.5
    overlap = (in_sam & in_parser).sum() / max(1, (in_sam | in_parser).sum())
    by_sam = shrink(logits, size)
    # Where the parser doubts the ground, SAM alone cannot make it certain.
    support = cv2.resize(smoothstep(cv2.dilate(by_parser, np.ones((3, 3))), 0.4, 0.85), size)
    both = by_sam.clip(-MAX_LOG_ODDS, lerp(_OPAQUE_LOG_ODDS, _MAX_SAM_LOG_ODDS, support))
    both += _PARSER_WEIGHT * (coarse + fitted)
    both += cv2.resize(_veto(by_parser, in_sam), size)
    both = both.clip(-MAX_LOG_ODDS, MAX_LOG_ODDS)
    return _with_dips(lerp(parsed, both, smoothstep(overlap, *_SAM_TRUST_RAMP)), by_sam + coarse)


def _veto(by_parser: np.ndarray, in_sam: np.ndarray) -> np.ndarray:
    """Return the log odds by which the parser overrules SAM, which can miss a whole lawn or spill onto a wall."""
    missed = cv2.morphologyEx(by_parser * ~in_sam, cv2.MORPH_OPEN, _WIDE_KERNEL)
    likely, certain = smoothstep(missed, 0.75, 0.92), smoothstep(missed, 0.95, 1)
    spilled = smoothstep(cv2.dilate(by_parser, _WIDE_KERNEL), 0.55, 0.2)
    return _VETO_LOG_ODDS * (likely + certain - spilled)


def _with_dips(odds: np.ndarray, logits: np.ndarray) -> np.ndarray:
    """Lower the odds along narrow dips in some logits. A dog's lead or a rail appears in the logits only as such a dip."""
    dips = cv2.morphologyEx(logits, cv2.MORPH_BLACKHAT, _WIDE_KERNEL)
    return odds - _DIP_WEIGHT * dips * (odds > 0)


def ground_alpha(odds: np.ndarray, image: np.ndarray, front: np.ndarray) -> np.ndarray:
    """Return the alpha of the ground at the size of ``front``, the alpha of the figures.

    Args:
        odds: log odds of the ground, of any size.
        image: in [0, 1], no larger than :data:`GROUND_SIDE`.
    """
    size = image.shape[1], image.shape[0]
    figures = shrink(front, odds.shape[::-1])
    behind = cv2.resize(_behind_figures(odds, figures), size)
    evidence = colour_evidence(np.minimum(odds, -_odds(figures)), image)
    alpha = smoothstep(behind + blur(evidence, 0.6), -_OPAQUE_LOG_ODDS, _OPAQUE_LOG_ODDS)
    return cv2.min(shrink(_without_fringes(_without_specks(alpha)), front.shape[::-1]), 1 - front)


def colour_evidence(odds: np.ndarray, image: np.ndarray) -> np.ndarray:
    """Return the log odds that each pixel of an image has the colour of the ground nearby, and not of the things there."""
    height, width = image.shape[:2]
    zoom = min(1.0, _COLOUR_GRID_SIDE / min(height, width))
    size = max(1, round(zoom * width)), max(1, round(zoom * height))
    colours = cv2.cvtColor(image, cv2.COLOR_RGB2YCrCb)
    moments = [shrink(each, size) for each in (colours, colours * colours)]

    def log_density(examples: np.ndarray) -> np.ndarray:
        weights = cv2.merge([shrink(examples, size) ** 4] * 3)
        total, first, second = (
            blur(each, _NEAR_SIGMA) + 0.02 * blur(each, _FAR_SIGMA)
            for each in (weights, weights * moments[0], weights * moments[1])
        )
        mean = first / (total + 1e-9)
        variance = (second / (total + 1e-9) - mean * mean).clip(0) + _NOISE_VARIANCE
        # Without examples nearby, the density is near 0 for every colour.
        peak = np.log(total[..., 0] / (total[..., 0] + 1e-3) + 1e-9)
        peak -= 0.5 * np.log(2 * np.pi * variance).sum(-1)
        mean, precision, peak = (cv2.resize(x, (width, height)) for x in (mean, 1 / variance, peak))
        error = cv2.subtract(colours, mean, mean)
        return peak - cv2.transform(error * error * precision, np.full((1, 3), 0.5))

    ground = log_density(smoothstep(odds, *_GROUND_EXAMPLE_RAMP))
    things = log_density(smoothstep(odds, *_THING_EXAMPLE_RAMP)) - 0.8
    return (ground - cv2.max(things, _MIN_THING_LOG_DENSITY)).clip(*_EVIDENCE_LIMITS)


def _without_specks(alpha: np.ndarray) -> np.ndarray:
    """Remove specks of ground, and tiny holes in the ground. They would flicker."""
    for value in (0, 1):
        is_other = (np.abs(alpha - value) > 0.1).view(np.uint8)
        _, labels, stats, _ = cv2.connectedComponentsWithStats(is_other)
        is_speck = stats[:, cv2.CC_STAT_AREA] < _MAX_SPECK_AREA * alpha.size
        if is_speck[1:].any():
            alpha[is_speck.take(labels.astype(np.intp))] = value
    return alpha


def _without_fringes(alpha: np.ndarray) -> np.ndarray:
    """Grow the ground by one pixel into all but thin things. Edge pixels contain some ground colour, and would leave a fringe."""
    thick = cv2.morphologyEx(1 - alpha, cv2.MORPH_OPEN, _THIN_KERNEL)
    return cv2.min(alpha + blur(thick - cv2.erode(thick, np.ones((3, 3), np.uint8)), 0.6), 1)


def _behind_figures(odds: np.ndarray, figures: np.ndarray) -> np.ndarray:
    """Continue the ground through the rim around figures, wherever there is ground beside that rim."""
    if figures.max() < 0.5:
        return odds
    side = max(3, round(_FIGURE_RIM_WIDTH * max(odds.shape)) | 1)
    rim = cv2.dilate(smoothstep(figures, 0.3, 0.6), np.ones((side - 2,) * 2, np.uint8))
    free, ground = 1 - rim, smoothstep(odds, -2, 2)
    beside = cv2.blur(ground * free, (side, side)) / (cv2.blur(free, (side, side)) + 1e-3)
    return np.maximum(odds, lerp(odds, _odds(smoothstep(beside, 0.3, 0.9)), rim))


def _odds(share: np.ndarray) -> np.ndarray:
    return (1.3 * logit(share.clip(0, 1), 0.005)).clip(-MAX_LOG_ODDS, MAX_LOG_ODDS)
