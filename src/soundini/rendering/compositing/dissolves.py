"""Dissolve the edits of two shots into each other wherever the footage dissolves from one shot to the next."""

from collections.abc import Iterator, Sequence
from dataclasses import replace

import numpy as np

from soundini.rendering.compositing.stream import Frame, Stream


def crossfade_edits(
    stream: Stream, numbers: Sequence[int], incoming_weight: np.ndarray, is_edited: np.ndarray
) -> Stream:
    """Cross-fade the edits of two shots through each dissolve, with the same weights as the footage.

    Each frame was edited as part of the shot that dominates it. For the other shot, the residual (edited minus source) of its
    frame nearest to the midpoint is reused. So the first half of a dissolve is buffered until the middle arrives.

    Args:
        numbers: the frames' numbers in the video. A preview skips some frames.
        incoming_weight: the weight of the later shot in each frame of a dissolve, and 0 in all other frames.
        is_edited: whether a sound edits each frame. An unedited frame is not blended with the neighbouring shot's edit.
    """

    def mix(frame: Frame, index: int, other_change: np.ndarray | None) -> Frame:
        share = np.float32(max(incoming_weight[index], 1 - incoming_weight[index]))
        edited = frame.seen.picture + share * _change(frame)
        if other_change is not None and is_edited[index]:
            edited += (1 - share) * other_change
        edited = edited.round().clip(0, 255).astype(np.uint8)
        return replace(frame, edited=edited).with_scaled_occlusion(float(share))

    def release(other_change: np.ndarray | None) -> Iterator[Frame]:
        while waiting:
            yield mix(*waiting.pop(0), other_change)

    waiting: list[tuple[Frame, int]] = []
    outgoing, index = None, 0
    for item in stream:
        if not isinstance(item, Frame):
            yield item
            continue
        if not incoming_weight[index] or numbers[index] != numbers[index - 1] + 1:
            yield from release(None)
            outgoing = None
        if not incoming_weight[index]:
            yield item
        elif incoming_weight[index] < 0.5:
            waiting.append((item, index))
        else:
            if waiting:
                outgoing = _change(waiting[-1][0])
                yield from release(_change(item))
            yield mix(item, index, outgoing)
        index += 1
    yield from release(None)


def _change(frame: Frame) -> np.ndarray:
    return np.subtract(frame.edited, frame.seen.picture, dtype=np.float32)
