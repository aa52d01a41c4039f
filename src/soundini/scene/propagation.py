"""Propagate a matte from keyframes to the frames between them.

Scene parsing, object tracking and mask tracking all use this module, each with its own optical flow. To *carry* a matte is to
warp it along that flow from frame to frame.
"""

from collections.abc import Callable, Iterable, Iterator, Sequence
from itertools import islice, pairwise
from typing import NamedTuple

import numpy as np

from soundini.base.pixels import lerp

_MIN_WEIGHT = 1e-5
"""Added to both confidences, so that distance in time decides where the flow fails from both sides."""


class Carried(NamedTuple):
    """A matte that has been moved along the flow, ``[..., H, W]``, and the confidence in each pixel of it, in [0, 1]."""

    matte: np.ndarray
    confidence: np.ndarray | float = 1.0


Move = Callable[[Carried, int, int], Carried]
"""Moves a matte from one frame to its neighbour, given their numbers."""

Guesses = Sequence[tuple[Carried, Carried]]
"""For each frame between two keyframes, the mattes carried there from the first and from the last keyframe."""

FindKeyframe = Callable[[Sequence[int], Guesses], tuple[int, np.ndarray] | None]
"""Returns the index of a further keyframe among some frames, and its matte; or None if the guesses are good enough."""


def carry(matte: np.ndarray, frames: Sequence[int], move: Move) -> Iterator[Carried]:
    """Carry the matte of the first frame to each of the other frames."""
    carried = Carried(matte)
    for here, there in pairwise(frames):
        carried = move(carried, here, there)
        yield carried


def propagate(
    forwards: Iterable[Carried],
    last: np.ndarray,
    frames: Sequence[int],
    move: Move,
    find_keyframe: FindKeyframe | None = None,
    reverse: Callable[[Iterator[Carried]], Iterable[Carried]] = lambda each: list(each)[::-1],
) -> Iterator[np.ndarray]:
    """Yield the mattes between two keyframes: both are carried to each frame, and mixed by distance and confidence.

    Args:
        forwards: what :func:`carry` yields for the first keyframe. Callers have often computed it already.
        last: the matte of the last keyframe.
        frames: the frame numbers from one keyframe to the other, in either direction of time.
        find_keyframe: may split the frames at a further keyframe.
        reverse: reverses the order of the mattes carried from the last keyframe. The default buffers them all in memory.
    """
    backwards = reverse(carry(last, frames[:0:-1], move))
    guesses = zip(islice(forwards, len(frames) - 2), backwards, strict=True)
    if find_keyframe and len(frames) > 2:
        guesses = list(guesses)
        if found := find_keyframe(frames, guesses):
            index, middle = found
            head, tail = frames[: index + 1], frames[index:]
            yield from propagate((each for each, _ in guesses), middle, head, move, find_keyframe)
            yield middle
            yield from propagate(carry(middle, tail, move), last, tail, move, find_keyframe)
            return
    for index, (earlier, later) in enumerate(guesses, 1):
        yield mix(earlier, later, index / (len(frames) - 1))


def mix(earlier: Carried, later: Carried, progress: float) -> np.ndarray:
    """Blend the two mattes carried to a frame. ``progress`` runs from 0 at the earlier keyframe to 1 at the later."""
    early = (1 - progress) * (earlier.confidence + _MIN_WEIGHT)
    late = progress * (later.confidence + _MIN_WEIGHT)
    return lerp(earlier.matte, later.matte, late / (early + late))
