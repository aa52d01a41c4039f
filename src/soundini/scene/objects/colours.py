"""Find objects without SAM, by the scene parser and by colour histograms. This is the fallback if SAM is not installed.

A *figure* is a person, an animal or a vehicle that the parser sees. A *patch* is an area of one colour.
"""

from collections.abc import Sequence

import cv2
import numpy as np

from soundini.base.boxes import Box, bounds, roi_box
from soundini.base.resize import fit_within, shrink
from soundini.scene.figures import pieces
from soundini.scene.layers import Layers
from soundini.scene.objects.logits import (
    MAX_LOGIT,
    SPECK_SHARE,
    Sighting,
    connected,
    crop,
    full_box,
    nowhere,
    paste_window,
    stretch,
    window_around,
)
from soundini.scene.objects.prompts import MAX_OBJECT_AREA, SCENERY, Parse, Prompt, share_of
from soundini.scene.parts import FOREGROUND, PARTS

_WORK_SIDE = 320
"""Longer side in pixels of the image in which an object is searched for."""
_WINDOW_SIDE = 200
"""Longer side in pixels of the search window while an object is tracked."""
_ROUNDS = 3
_BINS = 16
"""Bins of a colour histogram, on each of three axes."""
_RING_WIDTH = 0.6
"""Width of an object's surroundings, as a fraction of its size."""
_MAX_EVIDENCE = 4.0
"""Limit of the log-likelihood ratio of a pixel's colour."""
_MIN_PROBABILITY = 0.02
_EPSILON = 1e-5

_LIGHTNESS_WEIGHT = 0.4
"""Weight of lightness in a difference of colours. Shading changes the lightness within one object."""
_TOLERANCES = 6 * 1.2 ** np.arange(12)
"""Candidate thresholds for growing a patch, as distances in CIELAB from the clicked colour."""
_STEADY_GROWTH = 1.15
"""A patch stands out if it grows by no more than this factor over ``_STEADY_STEPS`` tolerances."""
_STEADY_STEPS = 2
_PATCH_AREA_RANGE = (0.002, 0.12)
"""Minimum and maximum area of a patch, as fractions of the frame."""
_MAX_PATCH_SHARE = 0.6
"""A patch that covers more than this fraction of its object is treated as the object itself."""
_MIN_SOLIDITY = 0.75
"""Minimum fraction of its convex hull that a patch must fill."""

_GUESS_WEIGHT = 0.25
"""Weight of the logits that were warped from an earlier frame along the optical flow."""
_DISTANCE_PENALTY = 0.7
"""Subtracted from a logit for each pixel of distance from the warped mask, so that the mask does not spread to neighbours."""
_MISSED_PROBABILITY = 0.15
"""Probability that a pixel in a box belongs to its figure although the parser does not see it."""
_MIN_LIKENESS = 0.6
"""Minimum Bhattacharyya coefficient for two histograms to belong to the same object."""


class ObjectPicker:
    """Finds objects in one frame, ``uint8 [H, W, 3]``."""

    def __init__(self, frame: np.ndarray, parse: Parse) -> None:
        image = fit_within(frame, _WORK_SIDE)
        layers = Layers(parse(frame), image.astype(np.float32) / 255)
        self._probabilities = {name: layers.of(name) for name in PARTS}
        self._bins = _bins(image)
        smooth = cv2.medianBlur(image, 3).astype(np.float32) / 255
        self._colours = cv2.cvtColor(smooth, cv2.COLOR_RGB2LAB) * (_LIGHTNESS_WEIGHT, 1, 1)

    def smaller_at(self, x: float, y: float) -> np.ndarray:
        """Return the mask of a patch of one colour at a point, such as a cup that a person stands behind.

        The mask is empty unless the patch stands out, and is clearly smaller than the object that :meth:`at` finds.
        """
        pixel = self._pixel(x, y)
        clicked = crop(self._colours, roi_box(pixel, self._bins.shape, pad=1, min_size=1))
        distance = np.linalg.norm(self._colours - np.median(clicked, (0, 1)), axis=-1)
        found = [_fill_holes(connected(_opened(distance < t), pixel)) for t in _TOLERANCES]
        areas = np.array([piece.mean() for piece in found])
        min_area, max_area = _PATCH_AREA_RANGE
        if (parsed := float((self.at(x, y) > 0).mean())) >= min_area:  # a speck is no object
            max_area = min(max_area, _MAX_PATCH_SHARE * parsed)
        for number in range(_STEADY_STEPS, len(found)):
            is_steady = areas[number] <= _STEADY_GROWTH * areas[number - _STEADY_STEPS]
            if is_steady and min_area <= areas[number] <= max_area and _is_solid(found[number]):
                widest = np.searchsorted(areas, _STEADY_GROWTH * areas[number], "right") - 1
                return found[widest].astype(np.uint8) * 255
        return np.zeros(distance.shape, np.uint8)

    def at(self, x: float, y: float) -> np.ndarray:
        """Return the mask of the object at a point, given in fractions of the frame: ``uint8 [h, w]``, 255 inside.

        The parser gives a coarse mask. Its edge is then refined by comparing the colours inside and around it.
        """
        pixel = self._pixel(x, y)
        name = self.part_at(x, y)
        names = FOREGROUND if name in FOREGROUND else (name,)
        probability = np.sum([self._probabilities[part] for part in names], axis=0)
        prior = _logit(probability)
        found = connected(probability >= min(0.5, probability[pixel.y, pixel.x]), pixel)
        for _ in range(_ROUNDS):
            better = connected(_refine_by_colour(self._bins, found, prior) > 0, pixel)
            found = better if better.any() else found
        return found.astype(np.uint8) * 255

    def part_at(self, x: float, y: float) -> str:
        return max(PARTS, key=lambda part: crop(self._probabilities[part], self._pixel(x, y)).max())

    def _pixel(self, x: float, y: float) -> Box:
        return Prompt(0, x, y).box(self._bins.shape)


class ColourSeeker:
    """Finds an object in single frames. A *memory* is one vector: the object's fraction of figure pixels, then its histogram."""

    def __init__(self, parse: Parse) -> None:
        self._parse = parse

    def pick(self, image: np.ndarray, prompts: Sequence[Prompt]) -> Sighting:
        """Find the object that the prompts of one frame select."""
        return self._apply_prompts(image, nowhere(image.shape), prompts)

    def find(
        self,
        image: np.ndarray,
        guess: np.ndarray,
        memories: Sequence[np.ndarray],
        prompts: Sequence[Prompt],
    ) -> Sighting:
        """Fit the logits ``guess`` to the figures and colours nearby. If the guess is empty, search by colour."""
        anchor = memories[0]
        window = window_around(bounds(guess) or full_box(image.shape), image.shape)
        small = fit_within(crop(image, window), _WINDOW_SIDE)
        bins, colours_before = _bins(small), anchor[1:]
        expected = shrink(crop(guess, window), small.shape[1::-1])
        if anchor[0] > 0.5:
            evidence = _logit(share_of(FOREGROUND, self._parse(crop(image, window)), small.shape))
        else:
            evidence = np.zeros_like(expected)
        if (expected > 0).any():
            away = cv2.distanceTransform((expected <= 0).astype(np.uint8), cv2.DIST_L2, 3)
            prior = evidence + _GUESS_WEIGHT * expected.clip(0) - _DISTANCE_PENALTY * away
            logits = _refine_by_colour(bins, expected > 0, prior, colours_before)
            kept = [x for x in pieces(logits > 0, SPECK_SHARE) if (expected[x] > 0).any()]
        else:
            logits = evidence + _colour_logits(bins, colours_before, _histogram(bins, expected < 0))
            kept = pieces(logits > 0, SPECK_SHARE)[:1]
        mask = np.any([np.zeros(logits.shape, bool), *kept], 0)
        if np.sqrt(colours_before * _histogram(bins, mask)).sum() < _MIN_LIKENESS:
            mask[:] = False
        logits = paste_window(_logits_of(mask), window, image.shape)
        if prompts:
            return self._apply_prompts(image, logits, prompts)
        return Sighting(logits, anchor if mask.any() else None)

    def _apply_prompts(
        self, image: np.ndarray, logits: np.ndarray, prompts: Sequence[Prompt]
    ) -> Sighting:
        """Add the areas that prompts select to an object's logits, or subtract them."""
        parsed = ObjectPicker(image, self._parse)
        figures = share_of(FOREGROUND, self._parse(image), image.shape)
        for prompt in sorted(prompts, key=lambda prompt: not prompt.adds):
            if prompt.is_box:
                logits = np.maximum(logits, _in_box(image, figures, prompt))
                continue
            part = parsed.part_at(prompt.x, prompt.y)
            mask = parsed.smaller_at(prompt.x, prompt.y)
            is_whole_figure = part in FOREGROUND and (prompt.adds or not mask.any())
            if is_whole_figure or (part not in SCENERY and not mask.any()):
                mask = np.maximum(mask, parsed.at(prompt.x, prompt.y))
            selected = stretch(_logits_of(mask > 0), image.shape)
            logits = np.maximum(logits, selected) if prompt.adds else np.minimum(logits, -selected)
        inside = logits > 0
        if not 0 < inside.mean() < MAX_OBJECT_AREA:
            return Sighting(nowhere(image.shape))
        colours = _histogram(_bins(image), inside)
        return Sighting(logits, np.append((figures[inside] > 0.5).mean(), colours))


def _in_box(image: np.ndarray, figures: np.ndarray, prompt: Prompt) -> np.ndarray:
    """Return the logits of the figures that fill a box, or else of the colours in it that its surroundings lack."""
    box = prompt.box(image.shape)
    window = window_around(box, image.shape)
    small = fit_within(crop(image, window), _WINDOW_SIDE)
    boxed = np.zeros_like(figures)
    crop(boxed, box)[:] = 1
    spanned = bounds(figures * boxed > 0.5)
    is_figure = spanned and 2 * spanned.width * spanned.height > box.width * box.height
    likely = boxed * (np.maximum(figures, _MISSED_PROBABILITY) if is_figure else 0.55)
    prior = _logit(shrink(crop(likely, window), small.shape[1::-1]))
    prior[shrink(crop(boxed, window), small.shape[1::-1]) < 0.5] = -MAX_LOGIT
    bins, found = _bins(small), prior > 0
    for _ in range(_ROUNDS):
        better = _refine_by_colour(bins, found, prior) > 0
        found = better if better.any() else found
    return paste_window(_logits_of(_fill_holes(found)), window, image.shape)


def _logits_of(mask: np.ndarray) -> np.ndarray:
    return cv2.blur(np.where(mask, np.float32(MAX_LOGIT), np.float32(-MAX_LOGIT)), (3, 3))


def _logit(probability: np.ndarray) -> np.ndarray:
    likely = np.clip(probability, _MIN_PROBABILITY, 1 - _MIN_PROBABILITY)
    return np.log(likely / (1 - likely))


def _bins(image: np.ndarray) -> np.ndarray:
    """Return the histogram bin of each pixel's colour."""
    lab = cv2.cvtColor(image, cv2.COLOR_RGB2LAB).astype(np.intp)
    # most colours are near grey, so the bins of the two colour axes are half as wide
    around_grey = np.clip((lab[..., 1:] - 64) // 8, 0, _BINS - 1)
    return (lab[..., 0] // 16 * _BINS + around_grey[..., 0]) * _BINS + around_grey[..., 1]


def _refine_by_colour(
    bins: np.ndarray, found: np.ndarray, prior: np.ndarray, colours_before: np.ndarray | None = None
) -> np.ndarray:
    """Return logits near a mask: a prior, plus the evidence of the object's colours against those around it.

    Args:
        colours_before: the object's histogram from an earlier frame. By default it is measured in the mask.
    """
    reach = max(3, round(_RING_WIDTH * np.sqrt(found.sum())))
    near = cv2.distanceTransform((~found).astype(np.uint8), cv2.DIST_L2, 5) <= reach
    inside = _histogram(bins, found) if colours_before is None else colours_before
    evidence = prior + _colour_logits(bins, inside, _histogram(bins, near & ~found))
    return np.where(near, cv2.blur(evidence.astype(np.float32), (3, 3)), -MAX_LOGIT)


def _colour_logits(bins: np.ndarray, inside: np.ndarray, outside: np.ndarray) -> np.ndarray:
    ratio = np.log((inside + _EPSILON) / (outside + _EPSILON))
    return np.clip(ratio, -_MAX_EVIDENCE, _MAX_EVIDENCE)[bins]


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


def _fill_holes(mask: np.ndarray) -> np.ndarray:
    outlines, _ = cv2.findContours(mask.view(np.uint8), cv2.RETR_EXTERNAL, cv2.CHAIN_APPROX_SIMPLE)
    return cv2.drawContours(np.zeros(mask.shape, np.uint8), outlines, -1, (1,), cv2.FILLED) > 0


def _is_solid(mask: np.ndarray) -> bool:
    hull = cv2.convexHull(np.argwhere(mask).astype(np.int32))
    return bool(mask.sum() >= _MIN_SOLIDITY * cv2.contourArea(hull))
