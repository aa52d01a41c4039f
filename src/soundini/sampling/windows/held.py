"""Hold the frames of a window while it is sampled."""

from collections.abc import Iterator, Sequence
from dataclasses import replace
from typing import overload

import cv2
import numpy as np

from soundini.rendering.compositing.stream import Frame


class HeldFrames(Sequence[Frame]):
    """Frames that can be let go one by one.

    Their masks wait as bytes, in the levels of a stored mask. As floats they would be larger than the pictures.
    """

    def __init__(self) -> None:
        self._frames: dict[int, Frame] = {}
        self._last_mask: np.ndarray | None = None
        self._levels = np.empty(0, np.uint8)
        self._count = 0

    def append(self, frame: Frame) -> None:
        if frame.mask is not self._last_mask:
            self._last_mask, self._levels = frame.mask, cv2.convertScaleAbs(frame.mask, alpha=255)
        self._frames[self._count] = replace(frame, mask=self._levels)
        self._count += 1

    def releasing(self, rendered: Iterator[Frame]) -> Iterator[Frame]:
        """Pass on the edit of each frame, and let go of the frame."""
        for i, frame in enumerate(rendered):
            del self._frames[i]
            yield frame

    def __len__(self) -> int:
        return self._count

    @overload
    def __getitem__(self, index: int) -> Frame: ...
    @overload
    def __getitem__(self, index: slice) -> list[Frame]: ...
    def __getitem__(self, index: int | slice) -> Frame | list[Frame]:
        if isinstance(index, slice):
            return [self[i] for i in range(self._count)[index]]
        frame = self._frames[range(self._count)[index]]
        return replace(frame, mask=np.divide(frame.mask, 255, dtype=np.float32))
