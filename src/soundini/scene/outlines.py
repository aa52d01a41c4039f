"""The outlines of the parts of a scene: fitted to the colours of each frame, and then steadied along the flow."""

from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from functools import cached_property

import cv2
import numpy as np

from soundini.base.pixels import box_above, flow_ends, grey, read
from soundini.base.resize import fit_within, shrink
from soundini.scene.figures import Figure
from soundini.scene.parts import FOREGROUND, total_share
from soundini.scene.picture import brighten

FIT_SIDE = 320
"""Longer side of the small picture in which outlines are fitted. The sizes below are in its pixels."""

WINDOW = 9
"""Side of the squares over which a probability is averaged."""

SAMPLE_STEP = 2
"""Distance between the pixels whose colours are compared."""

MAX_EDGE_SHIFT = 17
"""Side of the squares within which an edge can move."""

LIGHT_BINS = 6
CHROMA_BINS = 20
"""Steps of each of the two chroma channels in which colours are counted."""

CHROMA_RANGE = 0.4
"""Range of the chroma around grey that these steps cover."""

RARE_COLOUR = 3e-4
"""Frequency that is added to every colour, so that rare colours hardly move an edge."""

EVIDENCE = (-6.0, 2.5)
FIGURE_EVIDENCE = (-3.0, 3.0)
"""Least and most that a colour adds to a logit. Scenery shrinks more easily than it grows; figures are parsed better."""

FIT_ROUNDS = 3

FIGURE_CONTRAST = 1.3
"""Gain on a figure's probability before colours are compared, so that a white shirt in front of a white wall is no hole."""

ABSENT = 0.01
ABSENT_FIGURE = 0.33
"""Largest probability of a part, and of figures, that the frame does not show at all."""

LEAST_PROBABILITY = 0.1
"""Below it, the edges of a part are not fitted by colour."""

CHANGED = 0.1
"""Difference in luminance along the flow from which a neighbouring frame has no say about a pixel."""

Outlines = Callable[[tuple[str, ...]], np.ndarray | None]
"""Returns the probability of some parts together at :data:`FIT_SIDE`, or None if they are absent. Do not change it."""


def are_figures(names: Sequence[str]) -> bool:
    return set(names) <= set(FOREGROUND)


@dataclass(frozen=True, eq=False)
class FittedOutlines:
    """The :data:`Outlines` of one frame by itself, without its exact figures. Each is fitted when it is first asked for.

    Args:
        probabilities: ``[10, h, w]``.
        picture: of any size, ``uint8`` or in [0, 1].
    """

    probabilities: np.ndarray
    picture: np.ndarray
    figures: Sequence[Figure] = ()
    _known: dict[tuple[str, ...], np.ndarray | None] = field(default_factory=dict, init=False)

    def __call__(self, names: tuple[str, ...]) -> np.ndarray | None:
        if names not in self._known:
            self._known[names] = self._fit(names)
        return self._known[names]

    @cached_property
    def light(self) -> np.ndarray:
        return grey(self._small)

    @cached_property
    def _small(self) -> np.ndarray:
        small = fit_within(self.picture, FIT_SIDE)
        return (
            np.multiply(brighten(small), np.float32(1 / 255)) if small.dtype == np.uint8 else small
        )

    @cached_property
    def _bins(self) -> np.ndarray:
        return _colour_bins(self._small)

    def _fit(self, names: tuple[str, ...]) -> np.ndarray | None:
        coarse = total_share(self.probabilities, *names)
        for figure in self.figures:
            if figure.exact_part in names:
                coarse = np.maximum(coarse - shrink(figure.alpha, coarse.shape[::-1]), 0)
        if coarse.max() < (ABSENT_FIGURE if are_figures(names) else ABSENT):
            return None
        part = cv2.resize(np.asarray(coarse, np.float32), self._bins.shape[::-1])
        box = surroundings(part)
        if are_figures(names):
            likely = np.clip(FIGURE_CONTRAST * (part[box] - 0.5) + 0.5, 0, 1)
            part[box] = _fit_colours(likely, self._bins[box], FIGURE_EVIDENCE)
        else:
            for _ in range(FIT_ROUNDS):
                part[box] = _fit_colours(part[box], self._bins[box], EVIDENCE)
        return part


@dataclass(frozen=True, eq=False)
class SteadyOutlines:
    """The :data:`Outlines` of a frame, averaged with those of the frames on both sides. Fitting by colour flickers.

    Args:
        neighbours: each with the flow from this frame to it, ``[h, w, 2]`` of any size.
    """

    own: FittedOutlines
    neighbours: Sequence[tuple[FittedOutlines, np.ndarray]]

    def __call__(self, names: tuple[str, ...]) -> np.ndarray | None:
        if (own := self.own(names)) is None or not self.neighbours:
            return own
        steady = own.copy()
        for (other, _), (places, weight) in zip(self.neighbours, self._warps, strict=True):
            if (theirs := other(names)) is not None:
                cv2.accumulateProduct(read(theirs, *places) - own, weight, steady)
        return steady

    @cached_property
    def _warps(self) -> list[tuple[tuple[np.ndarray, np.ndarray], np.ndarray]]:
        """Where each pixel is in each neighbour, and the weight of what is there."""
        height, width = self.own.light.shape
        warps = []
        for other, flow in self.neighbours:
            flow = cv2.multiply(flow, (width / flow.shape[1], height / len(flow), 0, 0))
            places = flow_ends(cv2.resize(flow, (width, height)))
            difference = cv2.absdiff(read(other.light, *places), self.own.light)
            weight = (2 - cv2.blur(difference, (3, 3)) * (2 / CHANGED)).clip(0, 1)
            warps.append((places, weight / (1 + len(self.neighbours))))
        return warps


def surroundings(part: np.ndarray) -> tuple[slice, ...]:
    """Return the rows and columns within which the edges of a part can move."""
    box = box_above(part, LEAST_PROBABILITY, MAX_EDGE_SHIFT) or (slice(0, MAX_EDGE_SHIFT),) * 2
    # The same pixels are sampled wherever the part is, or its edges would flicker.
    return tuple(slice(each.start // SAMPLE_STEP * SAMPLE_STEP, each.stop) for each in box)


def _colour_bins(picture: np.ndarray) -> np.ndarray:
    """Return the bin of each colour of a picture in [0, 1]. The bins are coarse enough to be counted."""
    light, *chroma = cv2.split(cv2.cvtColor(picture, cv2.COLOR_RGB2YCrCb))
    bins = np.floor(LIGHT_BINS * light).clip(0, LIGHT_BINS - 1)
    for channel in chroma:
        steps = np.rint(CHROMA_BINS * ((channel - 0.5) / CHROMA_RANGE + 0.5))
        bins = CHROMA_BINS * bins + steps.clip(0, CHROMA_BINS - 1)
    return bins.astype(np.intp)


def _fit_colours(part: np.ndarray, bins: np.ndarray, evidence: tuple[float, float]) -> np.ndarray:
    """Move the edges of a part, by how often each colour is seen inside it and around it."""
    if part.min() > 0.5 or part.max() < 0.5:
        return part
    samples = np.s_[::SAMPLE_STEP, ::SAMPLE_STEP]
    sampled = bins[samples].ravel()

    def frequencies(weights: np.ndarray) -> np.ndarray:
        counts = np.bincount(sampled, weights.ravel(), LIGHT_BINS * CHROMA_BINS**2)
        return counts / (counts.sum() + 1) + RARE_COLOUR

    nearby = cv2.blur(part, (MAX_EDGE_SHIFT, MAX_EDGE_SHIFT))
    inside = frequencies(np.square(np.square(cv2.blur(part, (WINDOW, WINDOW))[samples])))
    around = frequencies(np.square(1 - part[samples]) * np.clip(8 * nearby[samples], 0, 1))
    logits = np.clip(2 * np.log(inside / around), *evidence).astype(np.float32)
    logits = cv2.blur(logits.take(bins), (3, 3))
    logits *= np.clip(6 * nearby * (1 - nearby), 0, 1)
    likely = np.clip(part, 4e-3, 1 - 4e-3)
    return likely / (likely + (1 - likely) * cv2.exp(-logits))
