"""Carry the outline of the ground from one keyframe to the next, which may be far away.

The flow only chains up where each pixel was in a keyframe. Its logits count there for as long as its colour is the same.
"""

from collections.abc import Iterable, Iterator

import cv2
import numpy as np

from soundini.base.optical_flow import estimate_flow, inverse_flow
from soundini.base.pixels import blur, flow_ends, grey, read, smoothstep
from soundini.base.resize import fit_within, shrink

SIDE = 512
"""Most pixels of the longer side of the logits of the ground."""
LEAPS = (4, 32)
"""Fewest and most frames from one keyframe to the next."""

_FLOW_SIDE = 256
_CHANGED = (10.0, 24.0)
"""Differences of colour, in levels of 255, between which a place comes to show something else than in a keyframe."""
_UNCOVERED, _MOVED = 0.2, 0.004
"""Shares of the frame that have come into view, and of things on the ground that have changed, which need a new keyframe."""
_NEAR = np.ones((9, 9), np.uint8)
_DOUBT, _LIKELY = 0.05, 5.0
"""Weight and logit of taking a place for ground if neither keyframe is like the frame, and they disagree or a figure has moved.

The parser then decides. With a logit of 0, colours would, and cut the lines of a floor out of it."""
_PATCH = 2.5
"""Blur of the trust in a keyframe, in pixels of the flow. The outline would otherwise be ragged where the two disagree."""


class _Source:
    """A keyframe, and where each pixel of another frame was in it."""

    def __init__(self, picture: np.ndarray, logits: np.ndarray) -> None:
        self._picture, self._logits = picture, fit_within(logits, SIDE)
        self._flow = np.zeros((*picture.shape[:2], 2), np.float32)

    def move(self, back: np.ndarray) -> None:
        """Go on to a neighbouring frame, given the flow from there."""
        self._flow = back + read(self._flow, *flow_ends(back))

    def is_in_view(self) -> np.ndarray:
        (rows, columns), (height, width, _) = flow_ends(self._flow), self._picture.shape
        return (rows > -1) & (rows < height) & (columns > -1) & (columns < width)

    def likeness(self, picture: np.ndarray) -> np.ndarray:
        change = cv2.absdiff(read(self._picture, *flow_ends(self._flow)), picture)
        change = cv2.blur(change.max(2).astype(np.float32), (3, 3))
        return smoothstep(change, *_CHANGED[::-1]) * self.is_in_view()

    def carry(self, field: np.ndarray) -> np.ndarray:
        """Move a field of any size from the keyframe to the other frame."""
        size = field.shape[::-1]
        zoom = np.divide(size, self._flow.shape[1::-1], dtype=np.float32)
        return read(field, *flow_ends(cv2.resize(self._flow * zoom, size)))

    def seen_in(self, picture: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
        """Return the logits in the other frame, and how far each can be trusted."""
        return self.carry(self._logits), cv2.resize(
            blur(self.likeness(picture), _PATCH) ** 2, self._logits.shape[::-1]
        )


class Leap:
    """The frames from a keyframe to the first one that needs the network again.

    Args:
        pictures: that keyframe and those that follow it, in either direction of time.
        figures: the parser's share of them in the keyframe. They may move, because each frame has its own matte of them.

    Attributes:
        length: the number of frames after the keyframe.
    """

    def __init__(
        self, pictures: Iterable[np.ndarray], logits: np.ndarray, figures: np.ndarray
    ) -> None:
        small = (fit_within(each, _FLOW_SIDE) for each in pictures)
        self._pictures, self._flows = [next(small)], []
        source = _Source(self._pictures[0], logits)
        things = _find_things(logits, figures, self._pictures[0].shape[1::-1])
        figures, self._earlier = shrink(figures, fit_within(logits, SIDE).shape[::-1]), []
        for picture in small:
            self._flows.append(estimate_flow(grey(picture), grey(self._pictures[-1]), "rough"))
            self._pictures.append(picture)
            source.move(self._flows[-1])
            self._earlier.append((*source.seen_in(picture), source.carry(figures) > 0.3))
            moved = source.carry(things) * (1 - source.likeness(picture)) * source.is_in_view()
            is_new = moved.mean() > _MOVED or 1 - source.is_in_view().mean() > _UNCOVERED
            if len(self._flows) >= LEAPS[not is_new]:
                break
        self.length = len(self._flows)

    def between(self, last: np.ndarray) -> list[np.ndarray]:
        """Return the logits of the frames between the keyframes, given those of the last."""
        return [*self._backwards(last)][::-1]

    def _backwards(self, last: np.ndarray) -> Iterator[np.ndarray]:
        source = _Source(self._pictures[-1], last)
        for n in range(self.length - 1, 0, -1):
            source.move(inverse_flow(self._flows[n]))
            before, early, was_figure = self._earlier[n - 1]
            after, late = source.seen_in(self._pictures[n])
            way = n / self.length
            early, late = (1 - way) * (early + 1e-3), way * (late + 1e-3)
            doubt = _DOUBT * ((before * after < 0) | was_figure)
            yield (
                (early * before + late * after + doubt * _LIKELY) / (early + late + doubt)
            ).astype(np.float32)


def _find_things(logits: np.ndarray, figures: np.ndarray, size: tuple[int, int]) -> np.ndarray:
    """Return what borders on the ground and is no figure."""
    ground = (shrink(logits, size) > 0).astype(np.float32)
    return (cv2.dilate(ground, _NEAR) - ground) * (cv2.dilate(shrink(figures, size), _NEAR) < 0.3)
