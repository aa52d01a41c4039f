"""Sharpen the parser's coarse outlines: fit them to the colours of each frame, and then smooth them along the optical flow.

An *outline* is a low-resolution map of the summed probability of some parts (classes) of the scene, such as ground and water.
:class:`soundini.scene.layers.Layers` enlarges it to the frame.
"""

from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from functools import cached_property

import cv2
import numpy as np

from soundini.base.pixels import box_above, flow_ends, grey, read
from soundini.base.resize import fit_within, shrink
from soundini.scene.exposure import brighten
from soundini.scene.figures import Figure
from soundini.scene.parts import FOREGROUND, total_share

FIT_SIDE = 320
"""Longer side of the small image in which outlines are fitted. The lengths below are in its pixels."""
ABSENT_PROBABILITY = 0.01
"""A part that stays below this probability everywhere is not in the frame."""

_ABSENT_FIGURE_PROBABILITY = 0.33
_MIN_FITTED_PROBABILITY = 0.1
_AVERAGING_SIDE = 9
_SAMPLE_STEP = 2
"""Stride of the pixels that enter the colour histograms."""
_MAX_EDGE_SHIFT = 17
_FIT_ROUNDS = 3
_LUMA_BINS = 6
_CHROMA_BINS = 20
_CHROMA_RANGE = 0.4
"""Range around grey that the bins of each chroma channel cover."""
_MIN_FREQUENCY = 3e-4
"""Added to the frequency of every colour, so that rare colours hardly move an edge."""
_SCENERY_EVIDENCE_LIMITS = (-6.0, 2.5)
"""Minimum and maximum that colour adds to a logit. They are asymmetric, so background parts shrink more easily than grow."""
_FIGURE_EVIDENCE_LIMITS = (-3.0, 3.0)
_FIGURE_CONTRAST = 1.3
"""Contrast gain on a figure's probability before fitting, so that a white shirt against a white wall leaves no hole."""
_MAX_LUMINANCE_CHANGE = 0.1
"""Luminance difference along the flow, in [0, 1], at which a neighbouring frame's weight for a pixel reaches 0."""

Outlines = Callable[[tuple[str, ...]], np.ndarray | None]
"""Returns the outline of the named parts, or None if they are absent. The result may be shared, so do not change it."""


def are_figures(names: Sequence[str]) -> bool:
    return set(names) <= set(FOREGROUND)


@dataclass(frozen=True, eq=False)
class FittedOutlines:
    """The :data:`Outlines` of a single frame, without the figures that have exact mattes. Each is fitted lazily.

    Args:
        probabilities: ``[10, h, w]``.
        picture: the frame, of any size, ``uint8`` or in [0, 1].
    """

    probabilities: np.ndarray
    picture: np.ndarray
    figures: Sequence[Figure] = ()
    _cache: dict[tuple[str, ...], np.ndarray | None] = field(default_factory=dict, init=False)

    def __call__(self, names: tuple[str, ...]) -> np.ndarray | None:
        if names not in self._cache:
            self._cache[names] = self._fit(names)
        return self._cache[names]

    @cached_property
    def light(self) -> np.ndarray:
        return grey(self._small)

    @cached_property
    def _small(self) -> np.ndarray:
        small = fit_within(self.picture, FIT_SIDE)
        is_bytes = small.dtype == np.uint8
        return np.multiply(brighten(small), np.float32(1 / 255)) if is_bytes else small

    @cached_property
    def _bins(self) -> np.ndarray:
        return _colour_bins(self._small)

    def _fit(self, names: tuple[str, ...]) -> np.ndarray | None:
        coarse = total_share(self.probabilities, *names)
        for figure in self.figures:
            if figure.exact_part in names:
                coarse = np.maximum(coarse - shrink(figure.alpha, coarse.shape[::-1]), 0)
        threshold = _ABSENT_FIGURE_PROBABILITY if are_figures(names) else ABSENT_PROBABILITY
        if coarse.max() < threshold:
            return None
        part = cv2.resize(np.asarray(coarse, np.float32), self._bins.shape[::-1])
        box = surroundings(part)
        if are_figures(names):
            likely = np.clip(_FIGURE_CONTRAST * (part[box] - 0.5) + 0.5, 0, 1)
            part[box] = _fit_colours(likely, self._bins[box], _FIGURE_EVIDENCE_LIMITS)
        else:
            for _ in range(_FIT_ROUNDS):
                part[box] = _fit_colours(part[box], self._bins[box], _SCENERY_EVIDENCE_LIMITS)
        return part


@dataclass(frozen=True, eq=False)
class SteadyOutlines:
    """The :data:`Outlines` of a frame, averaged with those of the frames on both sides. Fitting by colour flickers.

    A running average over all earlier frames would lag behind the motion, and make a frame depend on more than its neighbours.

    Args:
        neighbours: the outlines of each adjacent frame, with the flow from this frame to it, ``[h, w, 2]`` of any size.
    """

    current: FittedOutlines
    neighbours: Sequence[tuple[FittedOutlines, np.ndarray]]

    def __call__(self, names: tuple[str, ...]) -> np.ndarray | None:
        if (current := self.current(names)) is None or not self.neighbours:
            return current
        steady = current.copy()
        for (other, _), (places, weight) in zip(self.neighbours, self._warps, strict=True):
            if (neighbour := other(names)) is not None:
                cv2.accumulateProduct(read(neighbour, *places) - current, weight, steady)
        return steady

    @cached_property
    def _warps(self) -> list[tuple[tuple[np.ndarray, np.ndarray], np.ndarray]]:
        """For each neighbour, the coordinates at which to sample it, and the weight of each sample."""
        height, width = self.current.light.shape
        warps = []
        for other, flow in self.neighbours:
            flow = cv2.multiply(flow, (width / flow.shape[1], height / len(flow), 0, 0))
            places = flow_ends(cv2.resize(flow, (width, height)))
            difference = cv2.absdiff(read(other.light, *places), self.current.light)
            weight = (2 - cv2.blur(difference, (3, 3)) * (2 / _MAX_LUMINANCE_CHANGE)).clip(0, 1)
            warps.append((places, weight / (1 + len(self.neighbours))))
        return warps


def surroundings(part: np.ndarray) -> tuple[slice, ...]:
    """Return the rows and columns within which the edges of a part can move."""
    corner = (slice(0, _MAX_EDGE_SHIFT),) * 2
    box = box_above(part, _MIN_FITTED_PROBABILITY, _MAX_EDGE_SHIFT) or corner
    # The same pixels are sampled wherever the part is, or its edges would flicker.
    return tuple(slice(each.start // _SAMPLE_STEP * _SAMPLE_STEP, each.stop) for each in box)


def _colour_bins(image: np.ndarray) -> np.ndarray:
    """Return the histogram bin of each pixel of an image in [0, 1]. Bins are coarse, so that each gets enough samples."""
    light, *chroma = cv2.split(cv2.cvtColor(image, cv2.COLOR_RGB2YCrCb))
    bins = np.floor(_LUMA_BINS * light).clip(0, _LUMA_BINS - 1)
    for channel in chroma:
        steps = np.rint(_CHROMA_BINS * ((channel - 0.5) / _CHROMA_RANGE + 0.5))
        bins = _CHROMA_BINS * bins + steps.clip(0, _CHROMA_BINS - 1)
    return bins.astype(np.intp)


def _fit_colours(part: np.ndarray, bins: np.ndarray, evidence: tuple[float, float]) -> np.ndarray:
    """Refine the edges of a part by comparing the colour histograms inside it and around it."""
    if part.min() > 0.5 or part.max() < 0.5:
        return part
    samples = np.s_[::_SAMPLE_STEP, ::_SAMPLE_STEP]
    sampled = bins[samples].ravel()

    def frequencies(weights: np.ndarray) -> np.ndarray:
        counts = np.bincount(sampled, weights.ravel(), _LUMA_BINS * _CHROMA_BINS**2)
        return counts / (counts.sum() + 1) + _MIN_FREQUENCY

    nearby = cv2.blur(part, (_MAX_EDGE_SHIFT, _MAX_EDGE_SHIFT))
    averaged = cv2.blur(part, (_AVERAGING_SIDE, _AVERAGING_SIDE))
    inside = frequencies(np.square(np.square(averaged[samples])))
    around = frequencies(np.square(1 - part[samples]) * np.clip(8 * nearby[samples], 0, 1))
    logits = np.clip(2 * np.log(inside / around), *evidence).astype(np.float32)
    logits = cv2.blur(logits.take(bins), (3, 3))
    logits *= np.clip(6 * nearby * (1 - nearby), 0, 1)
    likely = np.clip(part, 4e-3, 1 - 4e-3)
    return likely / (likely + (1 - likely) * cv2.exp(-logits))
