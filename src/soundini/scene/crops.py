"""Parse figures again in crops, where the parsers find the heads and legs that they miss in the whole frame.

Sizes are in cells of the parsers' output. A ``front`` is the probability of all figures together, ``[h, w]``.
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
"""Crops of a frame. Neighbouring figures share one."""
SMALLEST = 0.02
"""Fraction of all figures below which one is left to the flow."""
PIXELS = 240 * 240
"""Of a frame's only crop. Several get fewer each."""
MAX_ZOOM = 6
"""Pixels along a cell, at most."""
MAX_LIFT = 4.0
FAINT = 0.65
"""Of the cells whose logits are less than :data:`MAX_LIFT` below 0, a clear figure covers more than this fraction."""
SURE = 0.95
"""Probability from which a carried figure may be lifted. A doubtful one would be lifted from frame to frame, and grow."""
RIDGE = 0.003


class ParsedCrop:
    """What the small parser sees in a box of a picture, whose cells have some shape, at about so many pixels."""

    def __init__(
        self, box: Box, picture: np.ndarray, shape: tuple[int, ...], parser: Parser, pixels: int
    ) -> None:
        self.cells = np.s_[box.y : box.bottom, box.x : box.right]
        self.size, self.area = (box.width, box.height), box.width * box.height
        top, bottom = (round(y * picture.shape[0] / shape[0]) for y in (box.y, box.bottom))
        left, right = (round(x * picture.shape[1] / shape[1]) for x in (box.x, box.right))
        picture = picture[
            max(0, min(top, bottom - 1)) : bottom or 1, max(0, min(left, right - 1)) : right or 1
        ]
        self.picture = shrink(picture, input_size(picture, min(pixels, MAX_ZOOM**2 * self.area)))
        parts, self.features = parser.parse_with_features(self.picture)
        self.front = total_share(parts, *FOREGROUND)
        self.weight = np.outer(
            _feather(box.y, box.bottom, shape[0]), _feather(box.x, box.right, shape[1])
        )


def _feather(start: int, stop: int, side: int) -> np.ndarray:
    """Rise from 0 to 1 within a tenth of a crop from each of its ends that is not the frame's."""
    places = np.arange(start, stop, dtype=np.float32) + 0.5
    inside = np.minimum(places - (start or -side), stop + side * (stop == side) - places)
    return (inside / (0.1 * (stop - start))).clip(0, 1)


def crop_figures(front: np.ndarray, picture: np.ndarray, parser: Parser) -> list[ParsedCrop]:
    """Parse crops around the figures of a picture, the largest crop first."""

    def pad(box: Box) -> Box:
        return roi_box(box, (len(front), front.shape[1]), pad=0.28, min_size=min(24, *front.shape))

    def area(box: Box) -> int:
        return pad(box).width * pad(box).height

    def growth(pair: tuple[Box, Box]) -> float:
        return area(pair[0].union(pair[1])) / sum(map(area, pair))

    found = pieces(front > 0.3, SMALLEST, pixels=12)
    boxes = [box for each in found if front[each].max() > 0.5 and (box := bounds(each))]
    while len(boxes) > 1:
        pair = min(combinations(boxes, 2), key=growth)
        if len(boxes) <= MAX_CROPS and growth(pair) > 1.1:
            break
        boxes = [*(box for box in boxes if box not in pair), pair[0].union(pair[1])]
    boxes.sort(key=area, reverse=True)
    shares = np.sqrt([area(box) for box in boxes])
    return [
        ParsedCrop(pad(box), picture, front.shape, parser, int(pixels))
        for box, pixels in zip(boxes, PIXELS * shares / np.linalg.norm(shares), strict=True)
    ]


class AdaptedParser:
    """The small parser, adapted to the figures of some crops by a logistic regression on its features.

    Args:
        examples: each crop with the front of its frame. They are read when the first crop is parsed.
    """

    def __init__(self, examples: Iterable[tuple[ParsedCrop, np.ndarray]]) -> None:
        self._examples = examples

    def __call__(self, crop: ParsedCrop) -> np.ndarray:
        """Return the logit of the figures in each cell of a crop."""
        slopes, bias = self._fitted
        learned = np.tensordot(slopes, crop.features[: len(slopes)], 1) + bias
        return shrink(logit(crop.front, 0.01), crop.size) * 0.7 + shrink(learned, crop.size)

    @cached_property
    def _fitted(self) -> tuple[np.ndarray, float]:
        columns = []
        for crop, front in self._examples:
            features = crop.features[:, ::2, ::2]
            maps = 0.7 * logit(crop.front, 0.01), front[crop.cells]
            small = [shrink(each, crop.features.shape[:0:-1])[::2, ::2] for each in maps]
            columns.append(np.concatenate([small, features]).reshape(2 + len(features), -1))
        if not columns:
            return np.zeros(0, np.float32), 0.0
        (offset, wanted), x = np.split(np.hstack(columns), [2])
        mean, deviation = x.mean(1), x.std(1) + 1e-3
        x = np.vstack([(x - mean[:, None]) / deviation[:, None], np.ones_like(offset)])
        weights = np.zeros(len(x), np.float32)
        for _ in range(5):  # Newton's method
            p = sigmoid(weights @ x + offset)
            hessian = (x * (p * (1 - p) + 0.01)) @ x.T / len(p) + RIDGE * np.eye(len(x))
            weights -= np.linalg.solve(hessian, x @ (p - wanted) / len(p) + RIDGE * weights)
        slopes = weights[:-1] / deviation
        return slopes, weights[-1] - slopes @ mean


def surround(front: np.ndarray) -> np.ndarray:
    """Grow figures softly, by as much as the flow may misplace a limb."""
    return cv2.blur(cv2.dilate(front, np.ones((9, 9), np.uint8)), (7, 7))


def paste_logits(
    front: np.ndarray,
    crops: Sequence[ParsedCrop],
    logits: Sequence[np.ndarray],
    carried: Sequence[np.ndarray],
) -> np.ndarray:
    """Paste the logits of some crops into a foreground matte.

    Args:
        carried: the fronts that the flow brings from other frames. Near them, a figure that has collapsed is lifted.
    """
    total, weights = np.zeros_like(front), np.zeros_like(front)
    for crop, own in zip(crops, logits, strict=True):
        expected = [each[crop.cells] > SURE for each in carried]
        near = surround(surround(np.any(expected, 0).astype(np.float32))) * crop.weight
        lifts = np.sort(-own[(near > 0.5) & (own > -MAX_LIFT)])
        area = int(min(1.1 * np.sum(expected) / len(expected), FAINT * len(lifts)))
        if (
            np.count_nonzero(lifts < 0) < area / 2
        ):  # lifting a mere haze would make figures of graffiti
            own = own + 1.2 * near * max(0, lifts[area - 1])
        total[crop.cells] += crop.weight * own
        weights[crop.cells] += crop.weight
    return front + weights.clip(0, 1) * (sigmoid(total / (weights + 1e-6)) - front)
