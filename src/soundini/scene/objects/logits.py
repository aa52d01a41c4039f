"""Handle the logits of a tracked object: crop them to a window, compare them, and carry them along the optical flow.

The logits are ``float32 [H, W]`` at the size of the frame, and above 0 inside the object. A *window* is a box around the object.
A *seeker* finds the object in a single frame, with SAM or by colours.
"""

from dataclasses import dataclass

import cv2
import numpy as np

from soundini.base.boxes import Box, bounds, roi_box
from soundini.base.optical_flow import estimate_flow
from soundini.base.pixels import flow_ends, read
from soundini.base.resize import shrink
from soundini.scene.propagation import Carried

MAX_LOGIT = 8.0
SPECK_SHARE = 0.03
"""A connected component below this fraction of its mask is treated as noise."""
SAME_OBJECT_IOU = 0.6

_WINDOW_MARGIN = 0.3
"""Margin on each side of an object, as a fraction of its size."""
_MIN_WINDOW_SIDE = 0.4
"""Minimum side of a window, as a fraction of the frame's shorter side."""
_FLOW_PIXELS = 160 * 160
"""Maximum area in pixels at which the flow of a window is computed."""
_MOTION_BLUR_SIZE = (21, 21)
"""Size of the box filter that averages the object's flow, in pixels at that resolution."""
_MISMATCH_LEVELS = 14.0
"""Difference of colour along the flow, in levels of 255, at which the confidence in the flow is 1 / e."""
_MIN_CONFIDENCE = 1e-3
"""Below this, all mismatches are equally bad, and distance in time decides between two keyframes."""
_UNCHANGED_DEVIATIONS = 0.4
"""Difference of colour below which a pixel has not changed, in standard deviations of its frame."""
_SEARCH_DISTANCE = 2.5
"""How far a fast object is searched for, in multiples of its size."""
_MAX_TEMPLATE_ASPECT = 1.5
"""Maximum aspect ratio for template matching. The thin visible part of a half-hidden object would match anywhere."""
_MIN_MATCH_RATIO = 2.5
"""Factor by which the template must match better at its new position than at its old one."""


@dataclass(frozen=True)
class Sighting:
    """An object in one frame."""

    logits: np.ndarray
    memory: np.ndarray | None = None
    """The seeker's representation of the object, for recognising it in other frames. None if it is not clearly visible."""


def nowhere(shape: tuple[int, ...]) -> np.ndarray:
    """Return the logits of an object that is not in the frame."""
    return np.full(shape[:2], -MAX_LOGIT, np.float32)


def full_box(shape: tuple[int, ...]) -> Box:
    return Box(0, 0, shape[1], shape[0])


def window_around(box: Box, shape: tuple[int, ...]) -> Box:
    """Return the window in which an object is searched for, given its box."""
    min_side = max(1, round(_MIN_WINDOW_SIDE * min(shape[:2])))
    return roi_box(box, (shape[0], shape[1]), pad=_WINDOW_MARGIN, min_size=min_side)


def crop(image: np.ndarray, window: Box) -> np.ndarray:
    return image[window.y : window.bottom, window.x : window.right]


def paste_window(logits: np.ndarray, window: Box, shape: tuple[int, ...]) -> np.ndarray:
    """Stretch logits of any size over a window of a frame."""
    frame = nowhere(shape)
    stretched = cv2.resize(logits, (window.width, window.height), interpolation=cv2.INTER_CUBIC)
    np.clip(stretched, -MAX_LOGIT, MAX_LOGIT, out=crop(frame, window))
    return frame


def stretch(logits: np.ndarray, shape: tuple[int, ...]) -> np.ndarray:
    """Stretch logits of any size over a whole frame."""
    return paste_window(logits, full_box(shape), shape)


def mask_of(logits: np.ndarray, shape: tuple[int, ...]) -> np.ndarray:
    """Return where the logits of a frame are positive, at another size."""
    return shrink(logits, (shape[1], shape[0])) > 0


def connected(mask: np.ndarray, pixel: Box) -> np.ndarray:
    """Return the connected area of a mask that holds a pixel; empty if the pixel is outside."""
    _, areas = cv2.connectedComponents(mask.astype(np.uint8), connectivity=4)
    return (areas == areas[pixel.y, pixel.x]) & mask


def overlap(first: np.ndarray, second: np.ndarray) -> float:
    """Return the IoU of the positive areas of two logit maps, or 1 if both are empty."""
    union = np.count_nonzero((first > 0) | (second > 0))
    return float(np.count_nonzero((first > 0) & (second > 0)) / union) if union else 1.0


def count_unexplained(
    before: np.ndarray, after: np.ndarray, here: np.ndarray, there: np.ndarray
) -> int:
    """Count the pixels that a mask gains or loses although their colour stays the same. Real motion would change it."""
    changed = (before > 0) != (after > 0)
    difference = np.abs(here[changed].astype(np.int16) - there[changed]).max(-1)
    return int((difference < _UNCHANGED_DEVIATIONS * there[::4, ::4].std()).sum())


def displacement(before: np.ndarray, after: np.ndarray) -> float:
    """Return how far the centre of a mask moves, in units of its size. It is infinite if either is empty."""
    old, new = np.argwhere(before > 0), np.argwhere(after > 0)
    if not len(old) or not len(new):
        return np.inf
    return float(np.linalg.norm(new.mean(0) - old.mean(0)) / max(len(old), len(new)) ** 0.5)


class FlowStep:
    """The optical flow around an object from one frame to its neighbour. Calling it warps logits along that flow."""

    def __init__(self, logits: np.ndarray, here: np.ndarray, there: np.ndarray) -> None:
        box = bounds(logits) or full_box(logits.shape)
        matched = _match_template(logits, box, here, there)
        self._window = window = window_around(box.union(matched or box), logits.shape)
        size = window.width, window.height
        scale = min(1.0, (_FLOW_PIXELS / (window.width * window.height)) ** 0.5)
        small = max(32, round(scale * size[0])), max(32, round(scale * size[1]))
        here, there = shrink(crop(here, window), small), shrink(crop(there, window), small)
        if matched:
            back = np.multiply((box.x - matched.x, box.y - matched.y), small) / size
            flow = np.full((*small[::-1], 2), back, np.float32)
        else:
            flow = _flow(shrink(crop(logits, window), small), here, there)
        error = _difference(here, there, flow)
        self._confidence = cv2.resize(np.exp(-error / _MISMATCH_LEVELS), size)
        self._from = flow_ends(cv2.resize(flow * np.divide(size, small, dtype=np.float32), size))

    def covers(self, logits: np.ndarray) -> bool:
        """Return whether an object lies wholly within the window of this flow."""
        return np.count_nonzero(crop(logits, self._window) > 0) == np.count_nonzero(logits > 0)

    def __call__(self, carried: Carried) -> Carried:
        """Move logits, and the confidence in them, which falls where the colours do not match."""
        window = self._window
        before = np.full_like(carried.matte, carried.confidence)
        logits, confidence = nowhere(before.shape), np.ones_like(before)
        crop(logits, window)[:] = read(crop(carried.matte, window), *self._from)
        moved = read(crop(before, window), *self._from) * self._confidence
        crop(confidence, window)[:] = np.maximum(moved, _MIN_CONFIDENCE)
        return Carried(logits, confidence)


def _flow(logits: np.ndarray, here: np.ndarray, there: np.ndarray) -> np.ndarray:
    flow = estimate_flow(there, here)
    difference = _difference(here, there, flow)
    # Background that the object uncovers has no true flow, and would become a trail. It gets the object's motion instead.
    is_inside = read(logits, *flow_ends(flow)) > 0
    weight = is_inside * np.exp(-difference / _MISMATCH_LEVELS) ** 2 + np.float32(1e-6)
    total = cv2.blur(weight, _MOTION_BLUR_SIZE)[..., None]
    object_flow = cv2.blur(flow * weight[..., None], _MOTION_BLUR_SIZE) / total
    is_better = is_inside & (_difference(here, there, object_flow) < difference)
    return np.where(is_better[..., None], object_flow, flow)


def _match_template(
    logits: np.ndarray, box: Box, here: np.ndarray, there: np.ndarray
) -> Box | None:
    """Find the next box of an object that moves by over half its size, which is too far for the flow."""
    shorter, longer = sorted((box.width, box.height))
    if shorter < 8 or longer > _MAX_TEMPLATE_ASPECT * shorter:
        return None
    area = roi_box(box, (logits.shape[0], logits.shape[1]), pad=_SEARCH_DISTANCE, min_size=1)
    step = max(1, shorter // 12)
    inside, template = (crop(each, box)[::step, ::step] for each in (logits > 0, here))
    if not inside.any():
        return None

    def errors(image: np.ndarray) -> np.ndarray:
        searched = crop(image, area)[::step, ::step]
        sums = cv2.matchTemplate(searched, template, cv2.TM_SQDIFF, mask=inside.astype(np.uint8))
        return sums / (3 * inside.sum())

    after = errors(there)
    rows, columns = step * np.indices(after.shape) + np.array([[[area.y]], [[area.x]]])
    distance = np.hypot((rows - box.y) / box.height, (columns - box.x) / box.width)
    best = after.argmin()
    if distance.flat[best] < 0.5:
        return None
    # Reject a look-alike: it would also have matched near that position in the previous frame.
    around = cv2.erode(errors(here), np.ones((5, 5), np.uint8))
    others = min(around.flat[best], after.flat[distance.argmin()])
    if others < _MIN_MATCH_RATIO * max(after.flat[best], _MISMATCH_LEVELS**2):
        return None
    x, y = int(columns.flat[best]), int(rows.flat[best])
    return Box(x, y, min(box.width, area.right - x), min(box.height, area.bottom - y))


def _difference(here: np.ndarray, there: np.ndarray, flow: np.ndarray) -> np.ndarray:
    """Return how much the colour of each pixel of ``there`` differs from its source in ``here``, by some flow."""
    difference = cv2.absdiff(read(here, *flow_ends(flow)), there)
    return cv2.blur(difference.astype(np.float32) @ np.full(3, 1 / 3, np.float32), (3, 3))
