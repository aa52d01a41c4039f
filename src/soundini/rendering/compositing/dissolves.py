"""Dissolve the edits of two shots into each other wherever the footage dissolves from one shot to the next."""

from collections.abc import Iterator, Sequence
from dataclasses import replace

import numpy as np

from soundini.rendering.compositing.stream import Frame, Stream


def through_dissolves(
    stream: Stream, numbers: Sequence[int], dissolved: np.ndarray, is_shown: np.ndarray
) -> Stream:
    """Cross-fade the edits of two shots through each dissolve, with the same weights as the footage.

    Each frame was edited as part of the shot that dominates it. The other shot's edit (edited minus source) is frozen at its
    frame nearest to the middle of the dissolve. So the first half of a dissolve is buffered until the middle arrives.

    Args:
        numbers: the frames' numbers in the video. A preview skips some frames.
        dissolved: the weight of the later shot in each frame of a dissolve, and 0 in all other frames.
        is_shown: whether a sound edits each frame. The other frames get nothing of the other shot's edit.
    """

    def mix(frame: Frame, row: int, other_change: np.ndarray | None) -> Frame:
        share = np.float32(max(dissolved[row], 1 - dissolved[row]))
        edited = frame.seen.picture + share * _change(frame)
        if other_change is not None and is_shown[row]:
            edited += (1 - share) * other_change
        edited = edited.round().clip(0, 255).astype(np.uint8)
        return replace(frame, edited=edited).hiding_less(float(share))

    def release(other_change: np.ndarray | None) -> Iterator[Frame]:
        while waiting:
            yield mix(*waiting.pop(0), other_change)

    waiting: list[tuple[Frame, int]] = []
    outgoing, row = None, 0
    for item in stream:
        if not isinstance(item, Frame):
            yield item
            continue
        if not dissolved[row] or numbers[row] != numbers[row - 1] + 1:
            yield from release(None)
            outgoing = None
        if not dissolved[row]:
            yield item
        elif dissolved[row] < 0.5:
            waiting.append((item, row))
        else:
            if waiting:
                outgoing = _change(waiting[-1][0])
                yield from release(_change(item))
            yield mix(item, row, outgoing)
        row += 1
    yield from release(None)


def _change(frame: Frame) -> np.ndarray:
    return np.subtract(frame.edited, frame.seen.picture, dtype=np.float32)
