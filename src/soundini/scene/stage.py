"""Convert between a frame and its *stage*, which is the image that effects draw on.

The stage has no letterbox bars, has square pixels, is level, and is not faded. So no effect has to know about any of these.
"""

from dataclasses import dataclass

import cv2
import numpy as np

from soundini.base.resize import shrink
from soundini.scene.postproduction import WHOLE, Edges, within

MIN_VISIBLE_OPACITY = 0.02
"""Opacity below which a faded frame shows nothing of the scene."""


@dataclass(frozen=True)
class Stage:
    """How one frame is turned into its stage, and back.

    Args:
        edges: left, top, right and bottom of the image between the bars, as fractions of the frame.
        pixel_aspect: width of a pixel divided by its height.
        roll: radians by which the scene is turned clockwise in the frame.
        room: factor by which the image is scaled down, so that all of it fits on the stage once it is level.
        shown: opacity of the scene during a fade.
        veil: grey level that the scene fades to.
    """

    edges: Edges = WHOLE
    pixel_aspect: float = 1.0
    roll: float = 0.0
    room: float = 1.0
    shown: float = 1.0
    veil: float = 0.0

    @classmethod
    def of(cls, row: np.ndarray) -> Stage:
        """Rebuild a stage from the numbers in :attr:`row`."""
        left, top, right, bottom, *others = row.tolist()
        return cls((left, top, right, bottom), *others)

    @property
    def row(self) -> list[float]:
        return [*self.edges, self.pixel_aspect, self.roll, self.room, self.shown, self.veil]

    def inside(self, frame: np.ndarray) -> np.ndarray:
        """Return the view of a frame or a mask between the bars."""
        return frame[within(self.edges, frame.shape)]

    def with_bars(self, image: np.ndarray) -> np.ndarray:
        """Add black bars around an image."""
        if self.edges == WHOLE:
            return image
        left, top, right, bottom = self.edges
        size = round(len(image) / (bottom - top)), round(image.shape[1] / (right - left))
        frame = np.zeros((*size, 3), image.dtype)
        inside = self.inside(frame)
        inside[:] = shrink(image, (inside.shape[1], len(inside)))
        return frame

    def size_of(self, frame_size: tuple[int, int]) -> tuple[float, float]:
        """Return the height and width of the image in square pixels. Neither side is downscaled."""
        rows, columns = within(self.edges, frame_size)
        return self.squared((rows.stop - rows.start, columns.stop - columns.start))

    def squared(self, size: tuple[float, float]) -> tuple[float, float]:
        return size[0] / min(1.0, self.pixel_aspect), size[1] * max(1.0, self.pixel_aspect)

    def fitted(self, frame: np.ndarray, size: tuple[int, int]) -> np.ndarray:
        """Return the image between the bars, resized to a height and width."""
        return shrink(self.inside(frame), (size[1], size[0]))

    def levelled(self, fitted: np.ndarray) -> np.ndarray:
        if self.room == 1:
            return fitted
        return self._warped(fitted, cv2.WARP_INVERSE_MAP)

    def unlevelled(self, field: np.ndarray) -> np.ndarray:
        return field if self.room == 1 else self._warped(field)

    def unfaded(self, image: np.ndarray) -> np.ndarray:
        if not MIN_VISIBLE_OPACITY <= self.shown < 1:
            return image
        lost = self.veil * (1 - self.shown)
        return cv2.addWeighted(image, 1 / self.shown, image, 0, -lost / self.shown)

    def put_back(self, drawn: np.ndarray, staged: np.ndarray, fitted: np.ndarray) -> np.ndarray:
        """Transfer an edit from the stage to the frame: add ``drawn - staged``, with roll and fade, to ``fitted`` (``uint8``)."""
        if self.room == self.shown == 1:
            return drawn
        change = cv2.subtract(drawn, staged, dtype=cv2.CV_16S)
        if self.room > 1:
            change = self._warped(change)
        return cv2.addWeighted(fitted, 1, change, self.shown, 0, dtype=cv2.CV_8U)

    def framed(self, image: np.ndarray, frame: np.ndarray) -> np.ndarray:
        """Put an image between the bars of a frame."""
        if image.shape == frame.shape:
            return image
        frame = frame.copy()
        self.inside(frame)[:] = image
        return frame

    def _warped(self, image: np.ndarray, flags: int = 0) -> np.ndarray:
        """Rotate and scale an image from the stage to the frame."""
        height, width = image.shape[:2]
        middle = (width - 1) / 2, (height - 1) / 2
        matrix = cv2.getRotationMatrix2D(middle, -np.degrees(self.roll), self.room)
        flags |= cv2.INTER_LINEAR
        return cv2.warpAffine(image, matrix, (width, height), None, flags, cv2.BORDER_REPLICATE)


AS_FILMED = Stage()
