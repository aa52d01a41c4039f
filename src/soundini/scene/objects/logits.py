"""The logits of an object in a frame: their windows, and how the optical flow carries them."""

from dataclasses import dataclass

import cv2
import numpy as np

from soundini.base.boxes import Box, bounds, roi_box
from soundini.base.optical_flow import estimate_flow
from soundini.base.pixels import flow_ends, read
from soundini.base.resize import shrink
from soundini.scene.propagation import Carried

SURE = 8.0
"""Limit of the logits, in both directions."""

SPECK = 0.03
"""Share of a mask below which a separate piece of it is noise."""
AGREED = 0.6
"""Overlap from which two masks are of the same object."""

_MARGIN = 0.3
"""Surroundings of an object in its window, on each side, as a fraction of its size."""
_LEAST_WINDOW = 0.4
"""Least side of a window, as a fraction of the frame's shorter side."""
_FLOW_PIXELS = 160 * 160
"""Size at which the flow of a window is computed."""
_SPREAD = (21, 21)
"""Pixels at that size over which the object's own motion is averaged."""
_MISMATCH = 14.0
"""Difference of colour along the flow, in levels of 255, at which the confidence in it is 1 / e."""
_LEAST_CONFIDENCE = 1e-3
"""Below it, one mismatch is as bad as another, and distance in time decides between two keyframes."""
_UNCHANGED = 0.4
"""Difference of colour below which a pixel has not changed, in standard deviations of its picture."""
_FASTEST = 2.5
"""How far an object is sought that the flow has lost, in multiples of its size."""
_SLIVER = 1.5
"""Largest aspect ratio for template matching. The thin rest of a half-hidden object would match anywhere."""
_CLEARER = 2.5
"""Factor by which it must match better there than where it was."""


@dataclass(frozen=True)
class Sighting:
    """An object in one frame."""

    logits: np.ndarray
    """``float32 [H, W]``."""
    memory: np.ndarray | None = None
    """What the seeker knows it by in other frames. None if it is not seen, or not seen well."""


def nowhere(shape: tuple[int, ...]) -> np.ndarray:
    return np.full(shape[:2], -SURE, np.float32)


def whole(shape: tuple[int, ...]) -> Box:
    return Box(0, 0, shape[1], shape[0])


def window_around(box: Box, shape: tuple[int, ...]) -> Box:
    """Return the part of a frame in which an object is looked at."""
    least = max(1, round(_LEAST_WINDOW * min(shape[:2])))
    return roi_box(box, (shape[0], shape[1]), pad=_MARGIN, min_size=least)


def cut(picture: np.ndarray, window: Box) -> np.ndarray:
    return picture[window.y : window.bottom, window.x : window.right]


def pasted(logits: np.ndarray, window: Box, shape: tuple[int, ...]) -> np.ndarray:
    """Stretch logits of any size over a window of a frame."""
    frame = nowhere(shape)
    stretched = cv2.resize(logits, (window.width, window.height), interpolation=cv2.INTER_CUBIC)
    np.clip(stretched, -SURE, SURE, out=cut(frame, window))
    return frame


def connected(mask: np.ndarray, pixel: Box) -> np.ndarray:
    """Return the connected area of a mask that holds a pixel; empty if the pixel is outside."""
    _, areas = cv2.connectedComponents(mask.astype(np.uint8), connectivity=4)
    return (areas == areas[pixel.y, pixel.x]) & mask


def overlap(one: np.ndarray, other: np.ndarray) -> float:
    """Return the intersection over the union of what is above 0; 1 if both are empty."""
    union = np.count_nonzero((one > 0) | (other > 0))
    return float(np.count_nonzero((one > 0) & (other > 0)) / union) if union else 1.0


def unexplained(before: np.ndarray, after: np.ndarray, here: np.ndarray, there: np.ndarray) -> int:
    """Count the pixels that a mask gains or loses although they keep their colour, which an object that moves would change."""
    changed = (before > 0) != (after > 0)
    difference = np.abs(here[changed].astype(np.int16) - there[changed]).max(-1)
    return int((difference < _UNCHANGED * there[::4, ::4].std()).sum())


def displacement(before: np.ndarray, after: np.ndarray) -> float:
    """Return how far the centre of a mask moves, in units of its size. It is infinite if either is empty."""
    old, new = np.argwhere(before > 0), np.argwhere(after > 0)
    if not len(old) or not len(new):
        return np.inf
    return float(np.linalg.norm(new.mean(0) - old.mean(0)) / max(len(old), len(new)) ** 0.5)


class Step:
    """The optical flow around an object from one frame to its neighbour."""

    def __init__(self, logits: np.ndarray, here: np.ndarray, there: np.ndarray) -> None:
        box = bounds(logits) or whole(logits.shape)
        landed = _landing(logits, box, here, there)
        self._window = window = window_around(box.union(landed or box), logits.shape)
        size = window.width, window.height
        scale = min(1.0, (_FLOW_PIXELS / (window.width * window.height)) ** 0.5)
        small = max(32, round(scale * size[0])), max(32, round(scale * size[1]))
        here, there = shrink(cut(here, window), small), shrink(cut(there, window), small)
        if landed:
            back = np.multiply((box.x - landed.x, box.y - landed.y), small) / size
            flow = np.full((*small[::-1], 2), back, np.float32)
        else:
            flow = _flow(shrink(cut(logits, window), small), here, there)
        self._confidence = cv2.resize(np.exp(-_difference(here, there, flow) / _MISMATCH), size)
        self._from = flow_ends(cv2.resize(flow * np.divide(size, small, dtype=np.float32), size))

    def covers(self, logits: np.ndarray) -> bool:
        return np.count_nonzero(cut(logits, self._window) > 0) == np.count_nonzero(logits > 0)

    def __call__(self, carried: Carried) -> Carried:
        """Move logits, and the confidence in them, which falls where the colours do not match."""
        window = self._window
        before = np.full_like(carried.matte, carried.confidence)
        logits, confidence = nowhere(before.shape), np.ones_like(before)
        cut(logits, window)[:] = read(cut(carried.matte, window), *self._from)
        moved = read(cut(before, window), *self._from) * self._confidence
        cut(confidence, window)[:] = np.maximum(moved, _LEAST_CONFIDENCE)
        return Carried(logits, confidence)


def _flow(logits: np.ndarray, here: np.ndarray, there: np.ndarray) -> np.ndarray:
    flow = estimate_flow(there, here)
    difference = _difference(here, there, flow)
    # What the object uncovers has no true flow, and would take its logits. With the object's own motion it leaves no trail.
    is_inside = read(logits, *flow_ends(flow)) > 0
    weight = is_inside * np.exp(-difference / _MISMATCH) ** 2 + np.float32(1e-6)
    own = cv2.blur(flow * weight[..., None], _SPREAD) / cv2.blur(weight, _SPREAD)[..., None]
    return np.where(
        (is_inside & (_difference(here, there, own) < difference))[..., None], own, flow
    )


def _landing(logits: np.ndarray, box: Box, here: np.ndarray, there: np.ndarray) -> Box | None:
    """Find the next box of an object that moves by over half its size, too far for the flow, by matching it as a template."""
    shorter, longer = sorted((box.width, box.height))
    if shorter < 8 or longer > _SLIVER * shorter:
        return None
    area = roi_box(box, (logits.shape[0], logits.shape[1]), pad=_FASTEST, min_size=1)
    step = max(1, shorter // 12)
    inside, template = (cut(each, box)[::step, ::step] for each in (logits > 0, here))
    if not inside.any():
        return None

    def errors(picture: np.ndarray) -> np.ndarray:
        searched = cut(picture, area)[::step, ::step]
        sums = cv2.matchTemplate(searched, template, cv2.TM_SQDIFF, mask=inside.astype(np.uint8))
        return sums / (3 * inside.sum())

    after = errors(there)
    rows, columns = step * np.indices(after.shape) + np.array([[[area.y]], [[area.x]]])
    way = np.hypot((rows - box.y) / box.height, (columns - box.x) / box.width)
    best = after.argmin()
    if way.flat[best] < 0.5:
        return None
    # A look-alike would have matched around there before.
    around = cv2.erode(errors(here), np.ones((5, 5), np.uint8))
    others = min(around.flat[best], after.flat[way.argmin()])
    if others < _CLEARER * max(after.flat[best], _MISMATCH**2):
        return None
    x, y = int(columns.flat[best]), int(rows.flat[best])
    return Box(x, y, min(box.width, area.right - x), min(box.height, area.bottom - y))


def _difference(here: np.ndarray, there: np.ndarray, flow: np.ndarray) -> np.ndarray:
    """Return how much the colour of each pixel of ``there`` differs from where a flow finds it in ``here``."""
    difference = cv2.absdiff(read(here, *flow_ends(flow)), there)
    return cv2.blur(difference.astype(np.float32) @ np.full(3, 1 / 3, np.float32), (3, 3))
