"""Enlarge the parts of a frame, such as sky, ground and people, to mattes with edges as sharp as the frame's.

Effects and the compositor ask :class:`Layers` for these mattes, and for what hides what. A figure is a person, an animal or a
vehicle. An *exact* figure has its own matte, from SAM or from the user, which replaces the parser's.
"""

from dataclasses import dataclass, field
from functools import cached_property, partial, reduce

import cv2
import numpy as np

from soundini.base.pixels import blur, grey, smoothstep
from soundini.base.resize import Pyramid, shrink, size_within
from soundini.scene.figures import FIGURE_SHARE, THING, Figure, label_areas
from soundini.scene.ground import GROUND, GROUND_SIDE, ground_alpha, ground_odds
from soundini.scene.outlines import (
    ABSENT_PROBABILITY,
    FIT_SIDE,
    FittedOutlines,
    Outlines,
    are_figures,
    surroundings,
)
from soundini.scene.parts import FOREGROUND, LIVING, PARTS, total_share

IN_FRONT_RAMP = (-25 / 540, -10 / 540)
"""A figure fades in front of a row as its feet's offset below that row grows across this range, in frame heights."""
SQUARE = np.ones((5, 5), np.uint8)

_FOREGROUND_COLUMNS = 480
_SPECK_AREA_RAMP = (0.015, 0.04)
"""A piece of the matte is dropped below the first area and kept above the second. Both are relative to the largest figure."""
_CERTAIN_FIGURE_RAMP = (0.8, 1.0)
"""The ground's alpha falls to 0 as the figure probability grows across this range, regardless of the fitted outlines."""
_FIGURE_ALPHA_RAMP = (0.33, 0.67)
"""A figure's alpha rises from 0 to 1 as its fitted probability grows across this range."""
_FILTER_SIDE = 9
"""Side of the guided filter's window, in the pixels of fitted outlines."""
_FIGURE_FILTER_SIDE = 3
"""The same for figures. A wider window would blur hands and feet."""


@dataclass(frozen=True)
class Foreground:
    """People, animals and vehicles in front of the scene.

    Args:
        labels: number of the figure at each pixel, or 0 for none.
        top: first row of each figure, in pixels of the image.
        bottom: row on which each figure stands. For a figure in mid-jump, this lies below ``last``.
        last: last row of each figure.

    Shape:
        ``labels``: ``[H, w]``, with every :attr:`Layers.step`-th column of the image; the others: ``[N]``.
    """

    labels: np.ndarray
    top: np.ndarray
    bottom: np.ndarray
    last: np.ndarray


@dataclass(frozen=True)
class Layers:
    """The parts of a frame, fitted to the edges of the image.

    Args:
        shares: probability of each of :data:`PARTS` at each pixel. They sum to 1.
        picture: the frame, in [0, 1].
        figures: as tracked through the shot. Without them, each connected piece stands on its own lowest row.
        outlines: as smoothed over neighbouring frames. Without them, they are fitted to this frame only.
        ground_logits: SAM's outline of the ground, of any size, if it was tracked.

    Shape:
        ``shares``: ``[10, h, w]``, of any size; ``picture``: ``[H, W, 3]``; fields are ``[H, W]``.
    """

    shares: np.ndarray
    picture: np.ndarray
    figures: tuple[Figure, ...] | None = None
    outlines: Outlines | None = None
    ground_logits: np.ndarray | None = None
    _fitted: dict[tuple[str, ...], np.ndarray] = field(default_factory=dict, init=False, repr=False)

    def of(self, *names: str) -> np.ndarray:
        """Return the combined matte of the named parts. For figures it is already an alpha, and needs no threshold."""
        exact = (alpha for each, alpha in self._exact if each.exact_part in names)
        return reduce(cv2.max, exact, self._parsed(names))

    @property
    def sky(self) -> np.ndarray:
        """Matte of the open sky."""
        return self.of("sky")

    @cached_property
    def ground(self) -> np.ndarray:
        """Alpha of ground and water, excluding everything that stands on them. The array is shared, so do not modify it."""
        if (outline := self._outlines(GROUND)) is None:
            return np.zeros(self.picture.shape[:2], np.float32)
        odds = ground_odds(self.shares, outline, self.ground_logits)
        height, width = size_within(self.picture.shape, GROUND_SIDE)
        # Colour alone would classify a white dog on concrete as ground.
        parsed = shrink(total_share(self.shares, *FOREGROUND), self.front.shape[::-1])
        front = cv2.max(self.front, smoothstep(parsed, *_CERTAIN_FIGURE_RAMP))
        return ground_alpha(odds, self.pyramid.shrunk((width, height)), front)

    @cached_property
    def front(self) -> np.ndarray:
        """Alpha of people, animals and vehicles."""
        return self.of(*FOREGROUND)

    @cached_property
    def background(self) -> np.ndarray:
        """Alpha of a new background: everything but :attr:`front`. Specks in the parser's matte become background too."""
        small = shrink(self.front, self._small.shape[1::-1])
        labels = label_areas(small > ABSENT_PROBABILITY)
        areas = np.bincount(labels.ravel(), small.ravel())
        kept = smoothstep(areas / areas[1:].max(initial=1), *_SPECK_AREA_RAMP)
        kept = cv2.resize(cv2.dilate(kept.take(labels), SQUARE), self.front.shape[::-1])
        return 1 - reduce(cv2.max, (alpha for _, alpha in self._exact_figures), self.front * kept)

    @cached_property
    def pyramid(self) -> Pyramid:
        """Smaller copies of the image, which all effects of a frame share."""
        return Pyramid(self.picture)

    @cached_property
    def coverage(self) -> np.ndarray:
        """Fraction of the frame that each of :data:`PARTS` covers."""
        return self.shares.mean((1, 2), np.float32)

    @property
    def step(self) -> int:
        """Step between the columns of :attr:`foreground`."""
        return max(1, round(max(self.picture.shape[:2]) / _FOREGROUND_COLUMNS))

    @cached_property
    def foreground(self) -> Foreground:
        """People, animals and vehicles as separate pieces."""
        solid = self.front[:, :: self.step] > FIGURE_SHARE
        exact = [alpha[:, :: self.step] > FIGURE_SHARE for _, alpha in self._exact_figures]
        rest = (solid & ~np.any(exact, 0) if exact else solid).view(np.uint8)
        count, labels = cv2.connectedComponents(rest)
        for label, inside in enumerate(exact, count):
            labels[inside] = label
        count += len(exact)
        # The last pixel of each run marks its label in its row. This is faster than OpenCV's statistics.
        ends = solid.copy()
        ends[:, :-1] &= labels[:, :-1] != labels[:, 1:]
        rows, columns = np.divmod(np.flatnonzero(ends), ends.shape[1])
        present = np.zeros((len(labels), count), bool)
        present[rows, labels[rows, columns].astype(int)] = True
        top = present.argmax(0)
        bottom = last = len(labels) - 1 - present[::-1].argmax(0)
        if self.figures:  # a head that the fitting has split off gets the depth of its body
            small = cv2.resize(labels, self.shares.shape[:0:-1], interpolation=cv2.INTER_NEAREST)
            alphas = (shrink(each.alpha, small.shape[::-1]).ravel() for each in self.figures)
            overlaps = np.array([np.bincount(small.ravel(), alpha, count) for alpha in alphas])
            feet = np.array([round(each.foot * len(labels)) - 1 for each in self.figures])
            bottom = np.where(overlaps.any(0), feet[overlaps.argmax(0)], bottom)
        return Foreground(labels, np.minimum(top, bottom), bottom, last)

    def hiding(self, row: float, parts: tuple[str, ...] = FOREGROUND) -> np.ndarray:
        """Return the occlusion by figures of something that stands on a given row of the ground, ``[H, W]`` in [0, 1].

        A figure is in front if its feet are on that row or nearer. The same holds for a tracked object, such as a tree trunk.
        The result may be shared, so do not modify it.

        Args:
            parts: the kinds of figure that can occlude, see :func:`bystanders`.
        """
        height, width = self.picture.shape[:2]

        def in_front(feet: np.ndarray | float) -> np.ndarray:
            return smoothstep(feet - row, *(height * np.array(IN_FRONT_RAMP)).tolist())

        hidden = self._parsed(parts)
        if row > 0 and ((near := in_front(self.foreground.bottom))[1:] < 1).any():
            near[0] = 0
            around = blur(cv2.dilate(near.take(self.foreground.labels[:: self.step]), SQUARE), 1)
            hidden = hidden * cv2.resize(around, (width, height))
        for each, alpha in self._exact:
            if each.exact_part in parts or (each.exact_part == THING and row > 0 and parts):
                hidden = cv2.max(hidden, alpha * in_front(each.foot * height - 1))
        return hidden

    def _parsed(self, names: tuple[str, ...]) -> np.ndarray:
        """Return the parser's matte of some parts at full size, without the exact figures."""
        if names not in self._fitted:
            others = (1 - alpha for each, alpha in self._exact if each.exact_part not in names)
            self._fitted[names] = reduce(cv2.min, others, self._enlarged(names))
        return self._fitted[names]

    @cached_property
    def _exact(self) -> list[tuple[Figure, np.ndarray]]:
        """Each exact figure with its alpha at the size of the frame, the farthest first."""
        exact = sorted((f for f in self.figures or () if f.exact_part), key=lambda f: f.foot)
        return [(each, shrink(each.alpha, self.picture.shape[1::-1])) for each in exact]

    @property
    def _exact_figures(self) -> list[tuple[Figure, np.ndarray]]:
        return [(each, alpha) for each, alpha in self._exact if each.exact_part != THING]

    @cached_property
    def _small(self) -> np.ndarray:
        height, width = size_within(self.picture.shape, FIT_SIDE)
        return self.pyramid.shrunk((width, height))

    @cached_property
    def _outlines(self) -> Outlines:
        return self.outlines or FittedOutlines(self.shares, self._small, self.figures or ())

    @cached_property
    def _light(self) -> np.ndarray:
        return grey(self.picture)

    def _enlarged(self, names: tuple[str, ...]) -> np.ndarray:
        """Enlarge the outlines of some parts along the edges of the image."""
        if (part := self._outlines(names)) is None:
            return np.zeros(self.picture.shape[:2], np.float32)
        part = shrink(part, self._small.shape[1::-1])
        if not are_figures(names):
            return guided(part, self._small, self._light, _FILTER_SIDE)
        box = surroundings(part)
        low, high = _FIGURE_ALPHA_RAMP
        solid = (part[box] - low) / (high - low)
        matte = np.zeros(self.picture.shape[:2], np.float32)
        large = tuple(
            slice(round(each.start * scale), round(each.stop * scale))
            for each, scale in zip(box, np.divide(matte.shape, part.shape), strict=True)
        )
        matte[large] = guided(solid, self._small[box], self._light[large], _FIGURE_FILTER_SIDE)
        return matte


def guided(
    part: np.ndarray, small: np.ndarray, light: np.ndarray, side: int, flat: float = 1e-3
) -> np.ndarray:
    """Enlarge a part of a small image with the fast guided filter (He and Sun, arXiv 1505.00996).

    The filter makes the part locally a linear function of ``light``, the luminance of the large image.

    Args:
        flat: variance of the luminance below which the filter sees no edge.
    """
    guide, local_mean = grey(small), partial(cv2.blur, ksize=(side, side))
    mean, average = local_mean(guide), local_mean(part)
    variance = local_mean(guide * guide) - mean * mean + np.float32(flat)
    slope = (local_mean(guide * part) - mean * average) / variance
    fitted = cv2.resize(local_mean(average - slope * mean), light.shape[::-1])
    cv2.accumulateProduct(cv2.resize(local_mean(slope), light.shape[::-1]), light, fitted)
    return np.clip(fitted, 0, 1, out=fitted)


def bystanders(shares: np.ndarray, region: np.ndarray | None) -> tuple[str, ...]:
    """Return the kinds of figure that can stand in front of an edit of some region.

    Vehicles in the region are edited with it. So are people and animals, if they make up most of the region.
    """
    if region is None:
        return FOREGROUND
    inside = shrink(region, (shares.shape[2], shares.shape[1]))
    living = (total_share(shares, *LIVING) * inside).sum()
    return () if living > 0.5 * inside.sum() else LIVING


def unknown(image: np.ndarray) -> Layers:
    """Return placeholder layers in which every pixel has the class ``other``."""
    shares = np.zeros((len(PARTS), 2, 2), np.float32)
    shares[-1] = 1
    return Layers(shares, image)
