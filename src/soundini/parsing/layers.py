"""The parts of a frame, such as sky, ground and people, with edges as sharp as in the picture."""

from dataclasses import dataclass, field
from functools import cached_property

import cv2
import numpy as np

from soundini.parsing.resize import shrink

PARTS = (
    "sky",
    "ground",
    "water",
    "plants",
    "building",
    "mountain",
    "person",
    "animal",
    "vehicle",
    "other",
)
"""Parts of a scene. Ground includes floors and roads, and plants are trees and bushes."""

_CHANNEL_SUM = np.ones((1, 3), np.float32)

HORIZON_SHARE = 0.15
"""Share of a row that must be ground or water, or sky, for the row to count as such."""

DEFAULT_HORIZON = 0.45
"""Horizon of a frame without ground and sky, as a share of its height."""

FIGURE_SHARE = 0.15
"""Share of people, animals and vehicles in a pixel from which it belongs to a figure."""

CONTACT_COLUMNS = 480
"""Approximate number of columns of :attr:`Layers.contact` and :attr:`Layers.figures`."""

FIT_SIDE = 320
"""Longer side of the small picture in which edges are fitted. The sizes below are in its pixels."""

FILTER_SIDE = 9
"""Side of the guided filter's window."""

FLAT_VARIANCE = 1e-3
"""Variance of the luminance below which the guided filter sees no edge."""

SAMPLE_STEP = 3
"""Distance between the pixels whose colours are compared."""

SAMPLE_SIDE = 29
"""Side of the squares in which colours are compared."""

MAX_EDGE_SHIFT = 17
"""Side of the squares within which an edge can move."""

DISTINCT_COLOURS = 3.0
"""Squared distance between the mean colours of two sides, in variances, from which colour alone separates them."""

COLOUR_NOISE = 2e-3
"""Added to the variance of the colours on one side."""


@dataclass(frozen=True)
class Figures:
    """People, animals and vehicles in front of the scene.

    Args:
        labels: number of the figure at each place, or 0 for none.
        top: first row of each figure, in pixels of the picture.
        bottom: last row of each figure.

    Shape:
        ``labels``: ``[H, w]``, with every :attr:`Layers.step`-th column of the picture; ``top`` and ``bottom``: ``[N]``.
    """

    labels: np.ndarray
    top: np.ndarray
    bottom: np.ndarray


@dataclass(frozen=True)
class Layers:
    """The parts of a frame, fitted to the edges of the picture.

    Args:
        shares: share of each of :data:`PARTS` at each pixel, in [0, 1]. The shares of a pixel sum to 1.
        picture: the frame, in [0, 1].

    Shape:
        ``shares``: ``[10, h, w]``, of any size; ``picture``: ``[H, W, 3]``; fields are ``[H, W]``.
    """

    shares: np.ndarray
    picture: np.ndarray
    _fitted: dict[tuple[str, ...], np.ndarray] = field(default_factory=dict, repr=False)

    def of(self, *names: str) -> np.ndarray:
        """Return the total share of some parts at each pixel."""
        if names not in self._fitted:
            coarse = sum((self.shares[PARTS.index(name)] for name in names), np.float32(0))
            self._fitted[names] = self._fit(np.asarray(coarse, np.float32))
        return self._fitted[names]

    @property
    def sky(self) -> np.ndarray:
        """Share of open sky."""
        return self.of("sky")

    @property
    def ground(self) -> np.ndarray:
        """Share of ground and water."""
        return self.of("ground", "water")

    @property
    def front(self) -> np.ndarray:
        """Share of people, animals and vehicles."""
        return self.of("person", "animal", "vehicle")

    @cached_property
    def horizon(self) -> float:
        """Row of the picture where the ground begins, or the sky ends."""
        sky, ground, water = self.shares[:3]
        scale = len(self.picture) / len(sky)
        ground_rows = np.flatnonzero((ground + water > 0.5).mean(1) > HORIZON_SHARE)
        if len(ground_rows):
            return scale * float(ground_rows[0])
        sky_rows = np.flatnonzero((sky > 0.5).mean(1) > HORIZON_SHARE)
        if len(sky_rows):
            return scale * float(sky_rows[-1] + 1)
        return DEFAULT_HORIZON * len(self.picture)

    @cached_property
    def nearness(self) -> np.ndarray:
        """Nearness of the ground, ``[H, 1]``, from 0 at the horizon to 1."""
        height = len(self.picture)
        rows = np.arange(height, dtype=np.float32) - np.float32(self.horizon)
        return np.clip(rows / max(height - self.horizon, 1), 0, 1).astype(np.float32)[:, None]

    @property
    def step(self) -> int:
        """Step between the columns of :attr:`contact` and :attr:`figures`."""
        return max(1, round(max(self.picture.shape[:2]) / CONTACT_COLUMNS))

    @cached_property
    def contact(self) -> np.ndarray:
        """Nearest row at or below each pixel that shows ground.

        It is ``[H, w]``, and the picture's height if there is none. This is where an object at the pixel stands on the ground.
        """
        height = len(self.picture)
        rows = np.arange(height, dtype=np.float32)[:, None]
        # along outlines and between legs, figures cover a share of the pixel, so ground needs half of the rest
        ground = self.ground[:, :: self.step]
        front = self.front[:, :: self.step]
        is_ground = (ground > 0.5 * (1 - front)) & (front < 0.5)
        ground_rows = np.where(is_ground, rows, np.float32(height))
        return np.minimum.accumulate(ground_rows[::-1], 0)[::-1]

    @cached_property
    def figures(self) -> Figures:
        """People, animals and vehicles as separate figures."""
        solid = (self.front[:, :: self.step] > FIGURE_SHARE).astype(np.uint8)
        _, labels, boxes, _ = cv2.connectedComponentsWithStats(solid)
        last_row = len(self.picture) - 1
        # clipped, because OpenCV returns invalid values for the background if figures cover the whole picture
        top = boxes[:, cv2.CC_STAT_TOP].astype(np.int64)
        bottom = top + boxes[:, cv2.CC_STAT_HEIGHT] - 1
        return Figures(labels, top.clip(0, last_row), bottom.clip(0, last_row))

    @cached_property
    def _guide(self) -> "_Guide":
        light = cv2.cvtColor(self.picture, cv2.COLOR_RGB2GRAY)
        height, width = light.shape
        scale = min(1.0, FIT_SIDE / max(height, width))
        size = max(1, round(width * scale)), max(1, round(height * scale))
        colours = shrink(self.picture, size)
        small = cv2.cvtColor(colours, cv2.COLOR_RGB2GRAY)
        mean = _local_mean(small)
        variance = _local_mean(small * small) - mean * mean
        square = cv2.transform(colours * colours, _CHANNEL_SUM)
        return _Guide(light, colours, square, small, mean, variance + np.float32(FLAT_VARIANCE))

    def _fit(self, coarse: np.ndarray) -> np.ndarray:
        """Fit a part to the picture's edges.

        This is done by colour, and then by a guided filter. In the fast guided filter (He and Sun, arXiv 1505.00996), a part is
        locally a linear function of the luminance.
        """
        guide = self._guide
        part = cv2.resize(coarse, guide.small.shape[::-1])
        part = _fit_colours(part, guide)
        average = _local_mean(part)
        slope = (_local_mean(guide.small * part) - guide.mean * average) / guide.variance
        offset = _local_mean(average - slope * guide.mean)
        fitted = cv2.resize(_local_mean(slope), guide.light.shape[::-1])
        fitted *= guide.light
        fitted += cv2.resize(offset, guide.light.shape[::-1])
        return np.clip(fitted, 0, 1, out=fitted)


@dataclass(frozen=True)
class _Guide:
    """The picture to which parts are fitted.

    Args:
        light: luminance of the picture.
        colours: the small picture. All other fields have its size.
        square: sum of the squares of its channels.
        small: its luminance.
        mean: local mean of its luminance.
        variance: local variance of its luminance, plus :data:`FLAT_VARIANCE`.
    """

    light: np.ndarray
    colours: np.ndarray
    square: np.ndarray
    small: np.ndarray
    mean: np.ndarray
    variance: np.ndarray


def _local_mean(values: np.ndarray) -> np.ndarray:
    return cv2.blur(values, (FILTER_SIDE, FILTER_SIDE))


def _each_channel(values: np.ndarray) -> np.ndarray:
    """Repeat a field for three channels. NumPy broadcasts slowly along so short an axis."""
    return cv2.cvtColor(values, cv2.COLOR_GRAY2RGB)


def _fit_colours(part: np.ndarray, guide: _Guide) -> np.ndarray:
    """Move the edges of a part to where the colours change."""
    if part.min() > 0.5 or part.max() < 0.5:
        return part
    grid = slice(None, None, SAMPLE_STEP), slice(None, None, SAMPLE_STEP)
    samples = part[grid]
    colours = np.ascontiguousarray(guide.colours[grid])
    square = guide.square[grid]
    # the first pass corrects the samples from which the second one learns the colours
    odds = _colour_odds(samples, colours, square)
    samples = _weigh(samples, odds, colours, square, MAX_EDGE_SHIFT // SAMPLE_STEP)
    odds = _colour_odds(samples, colours, square)
    odds = [cv2.resize(values, part.shape[::-1]) for values in odds]
    return _weigh(part, odds, guide.colours, guide.square, MAX_EDGE_SHIFT)


def _colour_odds(
    samples: np.ndarray, colours: np.ndarray, square: np.ndarray
) -> tuple[np.ndarray, ...]:
    """Fit the log odds of a part as a function of the colour.

    There is a separate fit around each sample. The model is a normal distribution of the colours on each side of the edge, with
    one variance for all channels. So the log odds are a quadratic function of the colour.

    Returns:
        The quadratic, linear and constant coefficients, and how well colours separate the two sides, in [0, 1].
    """
    mean, variance = _local_colours(samples, colours, square)
    other_mean, other_variance = _local_colours(1 - samples, colours, square)
    precision = 0.5 / variance
    other_precision = 0.5 / other_variance
    linear = 2 * (mean * _each_channel(precision) - other_mean * _each_channel(other_precision))
    offset = cv2.transform(other_mean * other_mean, _CHANNEL_SUM) * other_precision
    offset -= cv2.transform(mean * mean, _CHANNEL_SUM) * precision
    offset += 1.5 * np.log(other_variance / variance)
    distance = cv2.transform(np.square(mean - other_mean), _CHANNEL_SUM) / (
        variance + other_variance
    )
    return other_precision - precision, linear, offset, np.minimum(distance / DISTINCT_COLOURS, 1)


def _weigh(
    part: np.ndarray,
    odds: tuple[np.ndarray, ...] | list[np.ndarray],
    colours: np.ndarray,
    square: np.ndarray,
    reach: int,
) -> np.ndarray:
    """Correct the shares of a part by colour, near its edges.

    Args:
        odds: result of :func:`_colour_odds`.
        reach: side in pixels of the squares within which an edge can move.
    """
    quadratic, linear, offset, separable = odds
    by_colour = quadratic * square
    by_colour += cv2.transform(linear * colours, _CHANNEL_SUM)
    by_colour += offset
    np.clip(by_colour, -6, 2, out=by_colour)
    nearby = cv2.blur(part, (reach, reach))
    by_colour *= np.minimum(6 * nearby * (1 - nearby), 1)
    by_colour *= separable
    likely = np.clip(part, 4e-3, 1 - 4e-3)
    return likely / (likely + (1 - likely) * cv2.exp(-by_colour))


def _local_colours(
    weight: np.ndarray, colours: np.ndarray, square: np.ndarray
) -> tuple[np.ndarray, np.ndarray]:
    """Return the mean and variance of colours around each sample, on one side of the edge."""
    weight = weight * weight
    side = SAMPLE_SIDE // SAMPLE_STEP
    count = cv2.blur(weight, (side, side)) + np.float32(1e-4)
    mean = cv2.blur(colours * _each_channel(weight), (side, side)) / _each_channel(count)
    variance = cv2.blur(square * weight, (side, side)) / count
    variance -= cv2.transform(mean * mean, _CHANNEL_SUM)
    return mean, np.maximum(variance, 0) / 3 + np.float32(COLOUR_NOISE)


def unknown(picture: np.ndarray) -> Layers:
    """Return layers with ``other`` everywhere."""
    shares = np.zeros((len(PARTS), 2, 2), np.float32)
    shares[-1] = 1
    return Layers(shares, picture)
