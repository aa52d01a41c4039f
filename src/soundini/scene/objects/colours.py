"""Find objects without the network: by the scene parser, and by their colours."""

from collections.abc import Sequence

import cv2
import numpy as np

from soundini.base.boxes import Box, bounds, roi_box
from soundini.base.resize import fit_within, shrink
from soundini.scene.figures import pieces
from soundini.scene.layers import Layers
from soundini.scene.objects.logits import (
    SPECK,
    SURE,
    Sighting,
    connected,
    cut,
    nowhere,
    pasted,
    whole,
    window_around,
)
from soundini.scene.objects.prompts import LARGEST, SCENERY, Parse, Prompt, share_of
from soundini.scene.parts import FOREGROUND, PARTS

_SIDE = 320
"""Pixels of the longer side of the picture in which an object is searched."""
_ROUNDS = 3
_BINS = 16
"""Bins of a colour histogram, on each of three axes."""
_RING_WIDTH = 0.6
"""Width of an object's surroundings, as a fraction of its size."""
_MOST_EVIDENCE = 4.0
"""Limit of the evidence from a pixel's colour, as a log-likelihood ratio."""
_MIN_PROBABILITY = 0.02
"""The parser's probabilities are clipped to this distance from 0 and 1."""
_EPSILON = 1e-5
_LIGHTNESS_WEIGHT = 0.4
"""Weight of lightness in a difference of colours. Shading changes it within one object."""
_TOLERANCES = 6 * 1.2 ** np.arange(12)
"""Differences from the clicked colour, in units of CIELAB, within which a piece is looked for."""
_STEADY_STEPS = 2
_STEADY_GROWTH = 1.15
"""A piece stands out if it grows by no more than this factor over so many tolerances."""
_PIECE_AREA = (0.002, 0.12)
"""Least and most area of a piece, as fractions of the frame."""
_PIECE_SHARE = 0.6
"""Largest share of its object that a piece has. A larger one is the object itself."""
_SOLID = 0.75
"""Least share of its convex hull that a piece fills."""
_WINDOW_SIDE = 200
"""Pixels of the longer side of the window in which an object is found again."""
_GUESS_WEIGHT = 0.25
"""Weight of the logits that the flow has carried."""
_STRAYING = 0.7
"""Logits that each pixel of distance from the carried mask takes away, so that it does not spread to neighbours."""
_MISSED = 0.15
"""Probability that a pixel in a box belongs to its figure although the parser does not see it."""
_LIKENESS = 0.6
"""Bhattacharyya's coefficient of two histograms below which they are not of one object."""


class ParsedPicture:
    """Finds objects in one frame, ``uint8 [H, W, 3]``."""

    def __init__(self, frame: np.ndarray, parse: Parse) -> None:
        picture = fit_within(frame, _SIDE)
        layers = Layers(parse(frame), picture.astype(np.float32) / 255)
        self._probabilities = {name: layers.of(name) for name in PARTS}
        self._bins = _bins(picture)
        smooth = cv2.medianBlur(picture, 3).astype(np.float32) / 255
        self._colours = cv2.cvtColor(smooth, cv2.COLOR_RGB2LAB) * (_LIGHTNESS_WEIGHT, 1, 1)

    def smaller_at(self, x: float, y: float) -> np.ndarray:
        """Return the mask of a piece of one colour at a point, such as a cup that a person stands behind.

        It is empty if there is none that stands out and is clearly smaller than the object that :meth:`at` finds.
        """
        pixel = self._pixel(x, y)
        clicked = cut(self._colours, roi_box(pixel, self._bins.shape, pad=1, min_size=1))
        distance = np.linalg.norm(self._colours - np.median(clicked, (0, 1)), axis=-1)
        found = [_filled(connected(_opened(distance < t), pixel)) for t in _TOLERANCES]
        areas = np.array([piece.mean() for piece in found])
        least, most = _PIECE_AREA
        if (parsed := float((self.at(x, y) > 0).mean())) >= least:  # a speck is no object
            most = min(most, _PIECE_SHARE * parsed)
        for number in range(_STEADY_STEPS, len(found)):
            is_steady = areas[number] <= _STEADY_GROWTH * areas[number - _STEADY_STEPS]
            if is_steady and least <= areas[number] <= most and _is_solid(found[number]):
                widest = np.searchsorted(areas, _STEADY_GROWTH * areas[number], "right") - 1
                return found[widest].astype(np.uint8) * 255
        return np.zeros(distance.shape, np.uint8)

    def at(self, x: float, y: float) -> np.ndarray:
        """Return the mask of the object at a point, ``uint8 [h, w]``, 255 inside.

        The parser says roughly where it is. Its colours, compared with those around it, move the edge to where the picture has
        one.

        Args:
            x: fraction of the frame's width, 0 to 1.
            y: fraction of its height.
        """
        pixel = self._pixel(x, y)
        name = self.part_at(x, y)
        names = FOREGROUND if name in FOREGROUND else (name,)
        probability = np.sum([self._probabilities[part] for part in names], axis=0)
        prior = _logit(probability)
        found = connected(probability >= min(0.5, probability[pixel.y, pixel.x]), pixel)
        for _ in range(_ROUNDS):
            better = connected(_refined(self._bins, found, prior) > 0, pixel)
            found = better if better.any() else found
        return found.astype(np.uint8) * 255

    def part_at(self, x: float, y: float) -> str:
        return max(PARTS, key=lambda part: cut(self._probabilities[part], self._pixel(x, y)).max())

    def _pixel(self, x: float, y: float) -> Box:
        return Prompt(0, x, y).box(self._bins.shape)


class ColourSeeker:
    """Finds an object in single frames. Its memory is the share of figures in the object, and then its colours."""

    def __init__(self, parse: Parse) -> None:
        self._parse = parse

    def pick(self, picture: np.ndarray, prompts: Sequence[Prompt]) -> Sighting:
        """Find the object that the prompts of one frame name."""
        return self._corrected(picture, nowhere(picture.shape), prompts)

    def find(
        self,
        picture: np.ndarray,
        guess: np.ndarray,
        memories: Sequence[np.ndarray],
        prompts: Sequence[Prompt],
    ) -> Sighting:
        """Fit the logits ``guess`` to the figures and the colours around them. If there are none, look for the colours."""
        anchor = memories[0]
        window = window_around(bounds(guess) or whole(picture.shape), picture.shape)
        small = fit_within(cut(picture, window), _WINDOW_SIDE)
        bins, known = _bins(small), anchor[1:]
        expected = shrink(cut(guess, window), small.shape[1::-1])
        if anchor[0] > 0.5:
            evidence = _logit(share_of(FOREGROUND, self._parse(cut(picture, window)), small.shape))
        else:
            evidence = np.zeros_like(expected)
        if (expected > 0).any():
            away = cv2.distanceTransform((expected <= 0).astype(np.uint8), cv2.DIST_L2, 3)
            prior = evidence + _GUESS_WEIGHT * expected.clip(0) - _STRAYING * away
            logits = _refined(bins, expected > 0, prior, known)
            kept = [piece for piece in pieces(logits > 0, SPECK) if (expected[piece] > 0).any()]
        else:
            logits = evidence + _colour_logits(bins, known, _histogram(bins, expected < 0))
            kept = pieces(logits > 0, SPECK)[:1]
        mask = np.any([np.zeros(logits.shape, bool), *kept], 0)
        if np.sqrt(known * _histogram(bins, mask)).sum() < _LIKENESS:
            mask[:] = False
        logits = pasted(_logits_of(mask), window, picture.shape)
        if prompts:
            return self._corrected(picture, logits, prompts)
        return Sighting(logits, anchor if mask.any() else None)

    def _corrected(
        self, picture: np.ndarray, logits: np.ndarray, prompts: Sequence[Prompt]
    ) -> Sighting:
        """Add what prompts name to an object, or take it away."""
        parsed = ParsedPicture(picture, self._parse)
        figures = share_of(FOREGROUND, self._parse(picture), picture.shape)
        for prompt in sorted(prompts, key=lambda prompt: not prompt.adds):
            if prompt.is_box:
                logits = np.maximum(logits, _in_box(picture, figures, prompt))
                continue
            part = parsed.part_at(prompt.x, prompt.y)
            mask = parsed.smaller_at(prompt.x, prompt.y)
            is_whole = part in FOREGROUND and (prompt.adds or not mask.any())
            if is_whole or (part not in SCENERY and not mask.any()):
                mask = np.maximum(mask, parsed.at(prompt.x, prompt.y))
            named = pasted(_logits_of(mask > 0), whole(picture.shape), picture.shape)
            logits = np.maximum(logits, named) if prompt.adds else np.minimum(logits, -named)
        inside = logits > 0
        if not 0 < inside.mean() < LARGEST:
            return Sighting(nowhere(picture.shape))
        colours = _histogram(_bins(picture), inside)
        return Sighting(logits, np.append((figures[inside] > 0.5).mean(), colours))


def _in_box(picture: np.ndarray, figures: np.ndarray, prompt: Prompt) -> np.ndarray:
    """Return the logits of the figures that fill a box, or else of the colours in it that its surroundings lack."""
    box = prompt.box(picture.shape)
    window = window_around(box, picture.shape)
    small = fit_within(cut(picture, window), _WINDOW_SIDE)
    boxed = np.zeros_like(figures)
    cut(boxed, box)[:] = 1
    spanned = bounds(figures * boxed > 0.5)
    is_figure = spanned and 2 * spanned.width * spanned.height > box.width * box.height
    likely = boxed * (np.maximum(figures, _MISSED) if is_figure else 0.55)
    prior = _logit(shrink(cut(likely, window), small.shape[1::-1]))
    prior[shrink(cut(boxed, window), small.shape[1::-1]) < 0.5] = -SURE
    bins, found = _bins(small), prior > 0
    for _ in range(_ROUNDS):
        better = _refined(bins, found, prior) > 0
        found = better if better.any() else found
    return pasted(_logits_of(_filled(found)), window, picture.shape)


def _logits_of(mask: np.ndarray) -> np.ndarray:
    return cv2.blur(np.where(mask, np.float32(SURE), np.float32(-SURE)), (3, 3))


def _logit(probability: np.ndarray) -> np.ndarray:
    likely = np.clip(probability, _MIN_PROBABILITY, 1 - _MIN_PROBABILITY)
    return np.log(likely / (1 - likely))


def _bins(picture: np.ndarray) -> np.ndarray:
    """Return the bin of each pixel's colour."""
    lab = cv2.cvtColor(picture, cv2.COLOR_RGB2LAB).astype(np.intp)
    # most colours are near grey, so the bins of the two colour axes are half as wide
    around_grey = np.clip((lab[..., 1:] - 64) // 8, 0, _BINS - 1)
    return (lab[..., 0] // 16 * _BINS + around_grey[..., 0]) * _BINS + around_grey[..., 1]


def _refined(
    bins: np.ndarray, found: np.ndarray, prior: np.ndarray, known: np.ndarray | None = None
) -> np.ndarray:
    """Return the logits near a mask, from a prior and from its colours, or ``known`` ones, against those around it."""
    reach = max(3, round(_RING_WIDTH * np.sqrt(found.sum())))
    near = cv2.distanceTransform((~found).astype(np.uint8), cv2.DIST_L2, 5) <= reach
    inside = _histogram(bins, found) if known is None else known
    evidence = prior + _colour_logits(bins, inside, _histogram(bins, near & ~found))
    return np.where(near, cv2.blur(evidence.astype(np.float32), (3, 3)), -SURE)


def _colour_logits(bins: np.ndarray, inside: np.ndarray, outside: np.ndarray) -> np.ndarray:
    ratio = np.log((inside + _EPSILON) / (outside + _EPSILON))
    return np.clip(ratio, -_MOST_EVIDENCE, _MOST_EVIDENCE)[bins]


def _histogram(bins: np.ndarray, mask: np.ndarray) -> np.ndarray:
    """Return the fraction of each colour in a mask, smoothed over neighbouring colours."""
    counts = np.bincount(bins[mask], minlength=_BINS**3).reshape((_BINS,) * 3)
    for axis in range(3):
        padded = np.pad(counts, [(int(i == axis),) * 2 for i in range(3)], mode="edge")
        before, here, after = (padded.take(range(start, start + _BINS), axis) for start in range(3))
        counts = (before + 2 * here + after) / 4
    return counts.ravel() / max(1.0, counts.sum())


def _opened(mask: np.ndarray) -> np.ndarray:
    """Remove thin lines, over which an area would leak into its neighbours."""
    return cv2.morphologyEx(mask.astype(np.uint8), cv2.MORPH_OPEN, np.ones((3, 3), np.uint8)) > 0


def _filled(mask: np.ndarray) -> np.ndarray:
    """Fill the holes of an area, such as highlights."""
    outlines, _ = cv2.findContours(
        mask.astype(np.uint8), cv2.RETR_EXTERNAL, cv2.CHAIN_APPROX_SIMPLE
    )
    return cv2.drawContours(np.zeros(mask.shape, np.uint8), outlines, -1, (1,), cv2.FILLED) > 0


def _is_solid(mask: np.ndarray) -> bool:
    hull = cv2.convexHull(np.argwhere(mask).astype(np.int32))
    return bool(mask.sum() >= _SOLID * cv2.contourArea(hull))
