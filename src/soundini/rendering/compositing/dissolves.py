"""Let the pictures of two shots dissolve into each other as their footage does."""

from collections.abc import Iterator, Sequence
from dataclasses import replace

import numpy as np

from soundini.rendering.compositing.stream import Frame, Stream


def through_dissolves(
    stream: Stream, numbers: Sequence[int], dissolved: np.ndarray, is_shown: np.ndarray
) -> Stream:
    """Weigh what was done to the frames of a dissolve by the share of their shot, and add the other shot's.

    Each frame is edited as a part of the shot that shows more in it. The change that the other shot gets is held from its frame
    beside the middle.

    Args:
        numbers: of the frames in the video. A preview leaves some out.
        dissolved: see :attr:`soundini.scene.shot.ShotFootage.dissolved`.
        is_shown: whether a sound edits each frame. No picture is held into the others.
    """

    def mixed(frame: Frame, row: int, other: np.ndarray | None) -> Frame:
        own = np.float32(max(dissolved[row], 1 - dissolved[row]))
        edited = frame.seen.picture + own * _change(frame)
        if other is not None and is_shown[row]:
            edited += (1 - own) * other
        return replace(frame, edited=edited.round().clip(0, 255).astype(np.uint8)).hiding_less(
            float(own)
        )

    def released(other: np.ndarray | None) -> Iterator[Frame]:
        while held:
            yield mixed(*held.pop(0), other)

    held: list[tuple[Frame, int]] = []
    outgoing, row = None, 0
    for item in stream:
        if not isinstance(item, Frame):
            yield item
            continue
        if not dissolved[row] or numbers[row] != numbers[row - 1] + 1:
            yield from released(None)
            outgoing = None
        if not dissolved[row]:
            yield item
        elif dissolved[row] < 0.5:
            held.append((item, row))
        else:
            if held:
                outgoing = _change(held[-1][0])
                yield from released(_change(item))
            yield mixed(item, row, outgoing)
        row += 1
    yield from released(None)


def _change(frame: Frame) -> np.ndarray:
    return np.subtract(frame.edited, frame.seen.picture, dtype=np.float32)
