"""Segment figures (people, animals, vehicles) again in enlarged crops, to recover heads and legs missed in the whole frame.

A *parser* is a semantic segmentation network. ``front`` is its foreground probability (all figures together), ``[h, w]``.
"""

from collections.abc import Iterable, Sequence
from functools import cached_property
from itertools import combinations

import cv2
import numpy as np

from soundini.base.boxes import Box, bounds, roi_box
from soundini.base.dnn import logit, sigmoid
from soundini.base.resize import shrink
from soundini.scene.figures import pieces
from soundini.scene.parser import Parser, input_size
from soundini.scene.parts import FOREGROUND, total_share

MAX_CROPS = 3
"""Maximum number of crops per frame. Neighbouring figures share a crop."""

_MIN_FIGURE_SHARE = 0.02
"""Minimum fraction of the total foreground area for a figure to get a crop."""
_CROP_PIXELS = 240 * 240
"""Input area in pixels if a frame has a single crop. Several crops get fewer pixels each."""
_MAX_ZOOM = 6  # maximum input pixels per pixel of ``front``, along each axis
_MAX_BOOST = 4.0
"""Maximum offset that is added to the logits of a figure that the parser has nearly lost."""
_MIN_SOLID_SHARE = 0.65
"""A clearly detected figure covers more than this fraction of the pixels whose logits are above ``-_MAX_BOOST``."""
_MIN_BOOSTED_PROBABILITY = 0.95
"""Only figures this certain in other frames are boosted. Otherwise boosts would accumulate, and the figure would grow."""
_RIDGE_PENALTY = 0.003


class ParsedCrop:
    """The small parser's result for one box of an image.

    Args:
        box: the crop, in pixels of ``front``. The attribute ``cells`` holds the same box as slices.
        shape: height and width of ``front`` for the whole image.
        pixels: approximate size at which the crop is parsed.
    """

    def __init__(
        self, box: Box, image: np.ndarray, shape: tuple[int, ...], parser: Parser, pixels: int
    ) -> None:
        self.cells = np.s_[box.y : box.bottom, box.x : box.right]
        self.size, self.area = (box.width, box.height), box.width * box.height
        top, bottom = (round(y * image.shape[0] / shape[0]) for y in (box.y, box.bottom))
        left, right = (round(x * image.shape[1] / shape[1]) for x in (box.x, box.right))
        top, left = max(0, min(top, bottom - 1)), max(0, min(left, right - 1))
        image = image[top : bottom or 1, left : right or 1]
        pixels = min(pixels, _MAX_ZOOM**2 * self.area)
        self.image = shrink(image, input_size(image, pixels))
        parts, self.features = parser.parse_with_features(self.image)
        self.front = total_share(parts, *FOREGROUND)
        self.weight = np.outer(
            _feather(box.y, box.bottom, shape[0]), _feather(box.x, box.right, shape[1])
        )


def _feather(start: int, stop: int, side: int) -> np.ndarray:
    """Return weights that rise from 0 to 1 over a tenth of a crop, at each end that is not the frame's border."""
    places = np.arange(start, stop, dtype=np.float32) + 0.5
    inside = np.minimum(places - (start or -side), stop + side * (stop == side) - places)
    return (inside / (0.1 * (stop - start))).clip(0, 1)


def crop_figures(front: np.ndarray, image: np.ndarray, parser: Parser) -> list[ParsedCrop]:
    """Parse crops around the figures of an image, the largest crop first."""

    def pad(box: Box) -> Box:
        return roi_box(box, (len(front), front.shape[1]), pad=0.28, min_size=min(24, *front.shape))

    def area(box: Box) -> int:
        return pad(box).width * pad(box).height

    def growth(pair: tuple[Box, Box]) -> float:
        return area(pair[0].union(pair[1])) / sum(map(area, pair))

    found = pieces(front > 0.3, _MIN_FIGURE_SHARE, pixels=12)
    boxes = [box for each in found if front[each].max() > 0.5 and (box := bounds(each))]
    while len(boxes) > 1:
        pair = min(combinations(boxes, 2), key=growth)
        if len(boxes) <= MAX_CROPS and growth(pair) > 1.1:
            break
        boxes = [*(box for box in boxes if box not in pair), pair[0].union(pair[1])]
    boxes.sort(key=area, reverse=True)
    shares = np.sqrt([area(box) for box in boxes])
    return [
        ParsedCrop(pad(box), image, front.shape, parser, int(pixels))
        for box, pixels in zip(boxes, _CROP_PIXELS * shares / np.linalg.norm(shares), strict=True)
    ]


class AdaptedParser:
    """The small parser, adapted to the figures of some crops by a logistic regression on its features.

    Args:
        examples: crops of keyframes, each with the final ``front`` of its frame. They are consumed lazily.
    """

    def __init__(self, examples: Iterable[tuple[ParsedCrop, np.ndarray]]) -> None:
        self._examples = examples

    def __call__(self, crop: ParsedCrop) -> np.ndarray:
        """Return the foreground logits of a crop."""
        slopes, bias = self._fitted
        learned = np.tensordot(slopes, crop.features[: len(slopes)], 1) + bias
        return shrink(logit(crop.front, 0.01), crop.size) * 0.7 + shrink(learned, crop.size)

    @cached_property
    def _fitted(self) -> tuple[np.ndarray, float]:
        """The slopes and the bias of the regression."""
        columns = []
        for crop, front in self._examples:
            features = crop.features[:, ::2, ::2]
            maps = 0.7 * logit(crop.front, 0.01), front[crop.cells]
            small = [shrink(each, crop.features.shape[:0:-1])[::2, ::2] for each in maps]
            columns.append(np.concatenate([small, features]).reshape(2 + len(features), -1))
        if not columns:
            return np.zeros(0, np.float32), 0.0
        (offset, targets), x = np.split(np.hstack(columns), [2])
        mean, deviation = x.mean(1), x.std(1) + 1e-3
        x = np.vstack([(x - mean[:, None]) / deviation[:, None], np.ones_like(offset)])
        weights = np.zeros(len(x), np.float32)
        for _ in range(5):  # Newton's method
            p = sigmoid(weights @ x + offset)
            hessian = (x * (p * (1 - p) + 0.01)) @ x.T / len(p) + _RIDGE_PENALTY * np.eye(len(x))
            gradient = x @ (p - targets) / len(p) + _RIDGE_PENALTY * weights
            weights -= np.linalg.solve(hessian, gradient)
        slopes = weights[:-1] / deviation
        return slopes, weights[-1] - slopes @ mean


def surround(front: np.ndarray) -> np.ndarray:
    """Dilate and blur a foreground map, to cover the distance by which the optical flow may misplace a limb."""
    return cv2.blur(cv2.dilate(front, np.ones((9, 9), np.uint8)), (7, 7))


def paste_logits(
    front: np.ndarray,
    crops: Sequence[ParsedCrop],
    logits: Sequence[np.ndarray],
    carried: Sequence[np.ndarray],
) -> np.ndarray:
    """Blend the logits of some crops into the foreground probability of the whole frame.

    Args:
        carried: foreground maps warped here from other frames. A figure is boosted if it has lost half of the area it has there.
    """
    total, weights = np.zeros_like(front), np.zeros_like(front)
    for crop, found in zip(crops, logits, strict=True):
        expected = [each[crop.cells] > _MIN_BOOSTED_PROBABILITY for each in carried]
        near = surround(surround(np.any(expected, 0).astype(np.float32))) * crop.weight
        deficits = np.sort(-found[(near > 0.5) & (found > -_MAX_BOOST)])
        area = int(min(1.1 * np.sum(expected) / len(expected), _MIN_SOLID_SHARE * len(deficits)))
        # Boosting in other cases would turn graffiti into figures.
        if np.count_nonzero(deficits < 0) < area / 2:
            found = found + 1.2 * near * max(0, deficits[area - 1])
        total[crop.cells] += crop.weight * found
        weights[crop.cells] += crop.weight
    return front + weights.clip(0, 1) * (sigmoid(total / (weights + 1e-6)) - front)
