"""Mix the edits of two shots as the footage mixes them: evenly in a dissolve, and on either side of the edge in a wipe."""

from collections.abc import Callable, Sequence
from dataclasses import replace

import cv2
import numpy as np

from soundini.base.optical_flow import estimate_flow
from soundini.base.pixels import flow_ends, read
from soundini.media.layer import layer
from soundini.rendering.compositing.stream import Frame, Stream
from soundini.scene.footage import Footage
from soundini.scene.tracking import shrink_for_flow
from soundini.scene.wipes import Edge

_Lender = Callable[[np.ndarray, np.ndarray], np.ndarray]


def mix_shots(
    stream: Stream, footage: Footage, numbers: Sequence[int], is_edited: np.ndarray
) -> Stream:
    """Give both shots their own edit in each frame of a dissolve or a wipe.

    Each frame was edited as a part of one shot. The other shot gets the edit of its frame nearest to the middle, which shows all
    of it that is needed. So the first half is buffered until the middle arrives.

    Args:
        numbers: the frames' numbers in the video. A preview skips some.
        is_edited: whether a sound edits each frame. If not, the frame does not get the other shot's edit.
    """

    def mix(frame: Frame, edge: Edge, index: int, lend: _Lender | None) -> Frame:
        picture = frame.seen.picture
        own = edge.weights(picture.shape)
        edited = picture + own[..., None] * np.subtract(frame.edited, picture, dtype=np.float32)
        hidden = None if frame.hidden is None else own * frame.hidden
        if lend is not None and is_edited[index]:
            colour, alpha = np.dsplit((1 - own)[..., None] * lend(picture, own < 0.5), [3])
            edited += colour - alpha * picture
            hidden = alpha[..., 0] if hidden is None else hidden + alpha[..., 0]
        return replace(frame, edited=edited.round().clip(0, 255).astype(np.uint8), hidden=hidden)

    def release(lend: _Lender | None) -> list[Frame]:
        return [mix(*waiting.pop(), lend) for _ in range(len(waiting))][::-1]

    waiting: list[tuple[Frame, Edge, int]] = []
    earlier, index = None, 0
    for item in stream:
        if not isinstance(item, Frame):
            yield item
            continue
        number = numbers[index]
        edge = footage.edge_at(number)
        if edge is None or number != numbers[index - 1] + 1:
            yield from release(None)
            earlier = None
        if waiting and number - footage.frames.start in footage.camera.cuts:
            earlier = _lender(waiting[-1][0])
            yield from release(_lender(item))
        if edge is None:
            yield item
        elif earlier:
            yield mix(item, edge, index, earlier)
        else:
            waiting.append((item, edge, index))
        index += 1
    yield from release(None)


def _lender(frame: Frame) -> _Lender:
    """Return a function that carries a frame's edit to the next picture, and then to each further one.

    It also takes where the frame's shot shows in that picture. There, the edit moves with the footage, so that it stays behind
    a walking figure. It returns the edit as a layer of premultiplied colours, with an alpha in [0, 1].
    """
    edit = layer(frame.seen.picture, frame.edited, frame.hidden).astype(np.float32)
    edit[..., 3] /= 255
    edit[..., :3] *= edit[..., 3:]
    last, moved = frame.seen.picture, np.zeros((*edit.shape[:2], 2), np.float32)

    def lend(picture: np.ndarray, shows: np.ndarray) -> np.ndarray:
        nonlocal last, moved
        here, there = (shrink_for_flow(x * shows[..., None]) for x in (picture, last))
        flow = cv2.resize(estimate_flow(here, there, "rough"), picture.shape[1::-1])
        flow *= np.divide(picture.shape, here.shape)[1::-1]
        last, moved = picture, flow + read(moved, *flow_ends(flow))
        rows, columns = flow_ends(moved)
        return cv2.remap(edit, columns, rows, cv2.INTER_LINEAR, borderMode=cv2.BORDER_REFLECT)

    return lend
