"""Propagate SAM's mask of the ground from one keyframe to the next, which may be far away. Their span is a *leap*.

Repeated warping would blur the outline. So the optical flow is chained to find where each pixel was in a keyframe, and the
keyframe's logit is used for that pixel as long as its colour stays the same.
"""

from collections.abc import Iterable

import cv2
import numpy as np

from soundini.base.optical_flow import estimate_flow, inverse_flow
from soundini.base.pixels import blur, flow_ends, grey, read, smoothstep
from soundini.base.resize import fit_within, shrink

GROUND_LOGITS_SIDE = 512
"""Maximum longer side of the ground's logits, in pixels."""
MIN_LEAP_FRAMES = 4
MAX_LEAP_FRAMES = 32

_FLOW_SIDE = 256
_CHANGE_RAMP = (10.0, 24.0)
"""The trust in a keyframe falls from 1 to 0 as the colour difference, in levels of 255, grows across this range."""
_TRUST_BLUR_PIXELS = 2.5
"""Without this blur, the outline would be ragged where two keyframes disagree."""
_MAX_NEW_AREA = 0.2
"""Fraction of the frame that may come into view before a new keyframe is needed."""
_MAX_CHANGED_AREA = 0.004
"""Fraction of the frame in which objects bordering on the ground may change before a new keyframe is needed."""
_NEAR_KERNEL = np.ones((9, 9), np.uint8)
_FALLBACK_LOGIT = 5.0
"""Logit for pixels that match neither keyframe. It lets the parser decide. At 0, colour would, and cut lines out of a floor."""
_FALLBACK_WEIGHT = 0.05


class _Keyframe:
    """A keyframe, with the accumulated flow that maps each pixel of the current frame back into it."""

    def __init__(self, image: np.ndarray, logits: np.ndarray) -> None:
        self._image, self._logits = image, fit_within(logits, GROUND_LOGITS_SIDE)
        self._flow = np.zeros((*image.shape[:2], 2), np.float32)

    def move(self, back: np.ndarray) -> None:
        """Advance the current frame by one, given the flow from the new frame to the previous."""
        self._flow = back + read(self._flow, *flow_ends(back))

    def is_in_view(self) -> np.ndarray:
        (rows, columns), (height, width, _) = flow_ends(self._flow), self._image.shape
        return (rows > -1) & (rows < height) & (columns > -1) & (columns < width)

    def likeness(self, image: np.ndarray) -> np.ndarray:
        change = cv2.absdiff(read(self._image, *flow_ends(self._flow)), image)
        change = cv2.blur(change.max(2).astype(np.float32), (3, 3))
        return smoothstep(change, *_CHANGE_RAMP[::-1]) * self.is_in_view()

    def carry(self, field: np.ndarray) -> np.ndarray:
        """Move a field of any size from the keyframe to the current frame."""
        size = field.shape[::-1]
        zoom = np.divide(size, self._flow.shape[1::-1], dtype=np.float32)
        return read(field, *flow_ends(cv2.resize(self._flow * zoom, size)))

    def warp_to(self, image: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
        """Return the keyframe's logits warped to the current frame, and the trust in each pixel."""
        trust = blur(self.likeness(image), _TRUST_BLUR_PIXELS) ** 2
        return self.carry(self._logits), cv2.resize(trust, self._logits.shape[::-1])


class Leap:
    """The frames from one keyframe up to the next frame in which SAM has to run again.

    Args:
        images: that keyframe and those that follow it, in either direction of time.
        figures: the parser's probability of figures in the keyframe. They may move freely, since they have mattes of their own.

    Attributes:
        length: the number of frames after the keyframe.
    """

    def __init__(
        self, images: Iterable[np.ndarray], logits: np.ndarray, figures: np.ndarray
    ) -> None:
        small = (fit_within(each, _FLOW_SIDE) for each in images)
        self._images, self._flows = [next(small)], []
        keyframe = _Keyframe(self._images[0], logits)
        things = _find_things(logits, figures, self._images[0].shape[1::-1])
        figures = shrink(figures, fit_within(logits, GROUND_LOGITS_SIDE).shape[::-1])
        self._earlier = []
        for image in small:
            self._flows.append(estimate_flow(grey(image), grey(self._images[-1]), "rough"))
            self._images.append(image)
            keyframe.move(self._flows[-1])
            self._earlier.append((*keyframe.warp_to(image), keyframe.carry(figures) > 0.3))
            moved = keyframe.carry(things) * (1 - keyframe.likeness(image)) * keyframe.is_in_view()
            new_area = 1 - keyframe.is_in_view().mean()
            is_new = moved.mean() > _MAX_CHANGED_AREA or new_area > _MAX_NEW_AREA
            if len(self._flows) >= (MIN_LEAP_FRAMES if is_new else MAX_LEAP_FRAMES):
                break
        self.length = len(self._flows)

    def between(self, last: np.ndarray) -> list[np.ndarray]:
        """Return the logits of the frames between the keyframes, given those of the last."""
        keyframe, mixed = _Keyframe(self._images[-1], last), []
        for n in range(self.length - 1, 0, -1):
            keyframe.move(inverse_flow(self._flows[n]))
            before, early, was_figure = self._earlier[n - 1]
            after, late = keyframe.warp_to(self._images[n])
            progress = n / self.length
            early, late = (1 - progress) * (early + 1e-3), progress * (late + 1e-3)
            fallback_weight = _FALLBACK_WEIGHT * ((before * after < 0) | was_figure)
            total = early * before + late * after + fallback_weight * _FALLBACK_LOGIT
            mixed.append((total / (early + late + fallback_weight)).astype(np.float32))
        return mixed[::-1]


def _find_things(logits: np.ndarray, figures: np.ndarray, size: tuple[int, int]) -> np.ndarray:
    """Return a mask of the objects that border on the ground, without people, animals and vehicles."""
    ground = (shrink(logits, size) > 0).astype(np.float32)
    is_free = cv2.dilate(shrink(figures, size), _NEAR_KERNEL) < 0.3
    return (cv2.dilate(ground, _NEAR_KERNEL) - ground) * is_free
