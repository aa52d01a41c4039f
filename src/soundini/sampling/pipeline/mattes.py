"""Shape the matte of an edit within its region, so that a quiet sound edits only the core. ``start.py`` uses this."""

import cv2
import numpy as np
import torch
import torch.nn.functional as F
from torch import Tensor

from soundini.method.noise import gaussian

_BLEED = 0.035
"""Distance by which an edit extends behind neighbouring objects, as a fraction of the crop's side."""
_BOX_FILL = (0.85, 0.95)
"""A region is increasingly treated as a box as it fills this range of its bounding rectangle. An ellipse fills 0.79."""
_LOST_PER_EDGE = 0.08
"""Share of a box that is not edited, per edge that lies inside the frame."""
_FEATHER_AREA = 0.35
"""Share of the edited area over which its matte fades out."""
_MIN_FEATHER_WIDTH = 0.09
"""Minimum width of the feather at the edge of a box, as a fraction of its side."""
_ROUGHNESS = 0.1
"""Relative amplitude of the noise that makes an outline irregular."""


def grow_matte(region: Tensor, level: float, *, round_boxes: bool) -> Tensor:
    """Return a matte that covers the share ``level`` of each connected part of a binary region, from its core outwards.

    A whole frame has no core, so the level is its opacity.

    Args:
        round_boxes: whether a rectangular part gets a soft, irregular outline, even at the full level.

    Shape:
        ``region`` and the result: ``[h, w]``, on the CPU.
    """
    if region.all() or not level:
        return level * region
    matte = torch.zeros_like(region)
    _, labels, boxes, _ = cv2.connectedComponentsWithStats(region.byte().numpy())
    for label, (x, y, width, height, area) in enumerate(boxes[1:].tolist(), 1):
        part = labels == label
        edges = sum((x > 0, y > 0, x + width < part.shape[1], y + height < part.shape[0]))
        # At a coverage above 1, the feather moves out of the region, and the user's own outline shows.
        shape_coverage, box_coverage = 1 / (1 - _FEATHER_AREA), 1 - _LOST_PER_EDGE * edges
        fill = round_boxes * area / (width * height)
        max_coverage = float(np.interp(fill, _BOX_FILL, (shape_coverage, box_coverage)))
        if level >= 1 and max_coverage == shape_coverage:  # the part is fully covered
            matte[part] = 1
            continue
        distance = cv2.distanceTransform(part.view(np.uint8), cv2.DIST_L2, cv2.DIST_MASK_PRECISE)
        rank = _irregular_depth(distance, area)[part].argsort(descending=True).argsort() / area
        coverage = level * min(max_coverage, max_coverage**level)
        opacity = ((1 - rank / coverage) / _FEATHER_AREA).clamp(0, 1)
        if max_coverage < 1:  # no edge of a box may cut the edit off
            inside = torch.from_numpy(distance[part]) / (_MIN_FEATHER_WIDTH * area**0.5)
            opacity = opacity.minimum(inside**2)
        matte[part] = opacity
    return matte


def bleed(mattes: Tensor, regions: Tensor) -> Tensor:
    """Continue mattes a little beyond their binary regions, ``[N, 1, h, w]`` each.

    Otherwise the prior would extend whatever borders on a region into it. Pasting hides the margin again.
    """
    edges = mattes * F.max_pool2d(1 - regions, 3, 1, 1)
    grown = np.stack([cv2.dilate(edge, _disc_for(edge)) for edge in edges[:, 0].numpy()])
    return torch.where(regions > 0, mattes, torch.from_numpy(grown)[:, None])


def close_gaps(region: np.ndarray) -> np.ndarray:
    """Fill the narrow gaps that legs and branches leave in a binary region."""
    disc = _disc_for(region)
    # The margin keeps the region from joining the frame's border.
    padded, inner = np.pad(region, len(disc), "edge"), slice(len(disc), -len(disc))
    return cv2.morphologyEx(padded, cv2.MORPH_CLOSE, disc)[inner, inner]


def _disc_for(image: np.ndarray) -> np.ndarray:
    side = 2 * round(_BLEED * image.size**0.5) + 1
    return cv2.getStructuringElement(cv2.MORPH_ELLIPSE, (side, side))


def _irregular_depth(distance: np.ndarray, area: int) -> Tensor:
    """Turn the distance from a shape's edge into a field that rises to its core with irregular contours."""
    side = area**0.5
    smooth = cv2.GaussianBlur(distance, (0, 0), 0.25 * side, borderType=cv2.BORDER_REPLICATE)
    noise = cv2.GaussianBlur(gaussian(0, 0, 0, distance.shape).numpy(), (0, 0), 0.07 * side)
    return torch.from_numpy(smooth * distance**0.3 * np.exp(_ROUGHNESS * noise / noise.std()))
