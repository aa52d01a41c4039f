"""Dissolve the edits of two shots into each other wherever the footage dissolves from one shot to the next."""

from collections.abc import Iterator, Sequence
from dataclasses import replace

import numpy as np

from soundini.rendering.compositing.stream import Frame, Stream


def through_dissolves(
    stream: Stream, numbers: Sequence[int], dissolved: np.ndarray, is_shown: np.ndarray
) -> Stream:
    """Weigh the edit of each frame in a dissolve by the share of its shot, and add the edit of the other shot.

    Each frame was edited as a part of the shot that shows more in it. For the other shot, the change of its frame nearest to
    the middle of the dissolve is held still. So the first half of a dissolve waits until the middle has arrived.

    Args:
        numbers: of the frames in the video. A preview leaves some out.
        dissolved: see :attr:`soundini.scene.shot.ShotFootage.dissolved`.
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
