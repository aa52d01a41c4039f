"""Buffer the full-size frames of a window compactly while the window is sampled."""

from collections.abc import Iterator, Sequence
from dataclasses import replace

import cv2
import numpy as np

from soundini.rendering.compositing.stream import Frame


class HeldFrames(Sequence[Frame]):
    """A list of frames that can be freed one by one. It cannot be sliced.

    The masks are kept as bytes, which is as precise as a stored mask. As floats they would be larger than the frames.
    """

    def __init__(self) -> None:
        self._frames: dict[int, Frame] = {}
        self._last_mask: np.ndarray | None = None
        self._levels = np.empty(0, np.uint8)
        self._count = 0

    def append(self, frame: Frame) -> None:
        if frame.mask is not self._last_mask:  # many frames often share one mask
            self._last_mask, self._levels = frame.mask, cv2.convertScaleAbs(frame.mask, alpha=255)
        self._frames[self._count] = replace(frame, mask=self._levels)
        self._count += 1

    def releasing(self, rendered: Iterator[Frame]) -> Iterator[Frame]:
        """Yield the edited frames, and free each original when its edit is yielded."""
        for i, frame in enumerate(rendered):
            del self._frames[i]
            yield frame

    def __len__(self) -> int:
        return self._count

    def __getitem__(self, index: int) -> Frame:  # pyright: ignore[reportIncompatibleMethodOverride]
        frame = self._frames[range(self._count)[index]]
        return replace(frame, mask=np.divide(frame.mask, 255, dtype=np.float32))
