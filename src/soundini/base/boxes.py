"""Bounding boxes in pixels, the region of interest around a mask, and the size to which a crop is scaled for a network."""

import math
from dataclasses import dataclass

import cv2
import numpy as np


@dataclass(frozen=True)
class Box:
    """A rectangle of at least one pixel, given by its top left corner. It may extend beyond the frame."""

    x: int
    y: int
    width: int
    height: int

    def __post_init__(self) -> None:
        if self.width < 1 or self.height < 1:
            raise ValueError(f"a box has at least one pixel, not {self.width}x{self.height}")

    @property
    def right(self) -> int:
        """One past the last column."""
        return self.x + self.width

    @property
    def bottom(self) -> int:
        """One past the last row."""
        return self.y + self.height

    def edges_in(self, shape: tuple[int, ...]) -> tuple[float, float, float, float]:
        """Return the left, top, right and bottom edge as fractions of an image's width and height."""
        return self.x / shape[1], self.y / shape[0], self.right / shape[1], self.bottom / shape[0]

    def union(self, other: Box) -> Box:
        """Return the smallest box that contains both."""
        x = min(self.x, other.x)
        y = min(self.y, other.y)
        return Box(x, y, max(self.right, other.right) - x, max(self.bottom, other.bottom) - y)

    def inner_edges(self, frame_size: tuple[int, ...]) -> tuple[int, int, int, int]:
        """Return a flag for the left, right, top and bottom edge: 1 if the edge is strictly inside the frame, otherwise 0."""
        height, width = frame_size
        return int(self.x > 0), int(self.right < width), int(self.y > 0), int(self.bottom < height)

    def within(self, frame_size: tuple[int, ...]) -> tuple[slice, slice] | None:
        """Return the rows and columns of a frame that the box covers, or None if the box lies outside the frame."""
        rows = slice(max(self.y, 0), min(self.bottom, frame_size[0]))
        columns = slice(max(self.x, 0), min(self.right, frame_size[1]))
        if rows.start >= rows.stop or columns.start >= columns.stop:
            return None
        return rows, columns


def roi_box(
    mask_bounds: Box,
    frame_size: tuple[int, int],
    *,
    pad: float = 0.25,
    min_size: int = 64,
    aspect: float = 2.0,
) -> Box:
    """Return the region of interest: a padded box around a mask, which is cropped from the frame and processed.

    Each side has at least ``min_size`` pixels. If the frame has room, the longer side is at most
    ``aspect`` times the shorter one. The box is inside the frame unless ``min_size`` is larger than the frame.

    Args:
        mask_bounds: The bounding box of the mask.
        pad: Margin on each side, as a fraction of the mask's width or height, 0 or more.
    """
    if pad < 0:
        raise ValueError(f"pad must be at least 0, not {pad}")
    rows, columns = frame_size
    width = min(mask_bounds.width + 2 * round(pad * mask_bounds.width), columns)
    height = min(mask_bounds.height + 2 * round(pad * mask_bounds.height), rows)
    width = max(width, min_size)
    height = max(height, min_size)
    if width > aspect * height:
        height = max(height, min(math.ceil(width / aspect), rows))
    elif height > aspect * width:
        width = max(width, min(math.ceil(height / aspect), columns))
    x = _centred_start(mask_bounds.x + mask_bounds.width / 2, width, columns)
    y = _centred_start(mask_bounds.y + mask_bounds.height / 2, height, rows)
    return Box(x, y, width, height)


def _centred_start(centre: float, side: int, frame_side: int) -> int:
    """Return the start coordinate of a box side that is centred on ``centre``, shifted into the frame if it fits."""
    start = round(centre - side / 2)
    if side > frame_side:
        return (frame_side - side) // 2
    return min(max(start, 0), frame_side - side)


def bounds(mask: np.ndarray) -> Box | None:
    """Return the bounding box of the values above 0, or None for an empty mask."""
    x, y, width, height = cv2.boundingRect((mask > 0).view(np.uint8))
    return Box(x, y, width, height) if width else None


def round_side(side: float, stride: int) -> int:
    return stride * max(1, round(side / stride))


def edit_size(box: Box, long_side: int, stride: int) -> tuple[int, int]:
    """Return the height and width of a box that is scaled to ``long_side``, as multiples of a network's stride."""
    scale = long_side / max(box.width, box.height)
    return round_side(box.height * scale, stride), round_side(box.width * scale, stride)


def area_size(box: Box, side: int, stride: int) -> tuple[int, int]:
    """Return the height and width of a box that is scaled to about ``side ** 2`` pixels, as multiples of a network's stride."""
    ratio = max(box.width / box.height, box.height / box.width)
    return edit_size(box, round(side * ratio**0.5), stride)
