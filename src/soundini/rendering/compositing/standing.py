"""Stand figures on a new ground: how deep they sink into it, their shadows, and their mirror images."""

from collections.abc import Sequence
from dataclasses import dataclass
from functools import reduce
from typing import Self

import cv2
import numpy as np

from soundini.base.pixels import blur, smoothstep
from soundini.base.resize import shrink
from soundini.scene.figures import Figure

_STRIDE, _STEEPEST = 0.13, 0.3
"""How far a farther foot may stand above the nearest in heights of its figure, and the slope of the line between them."""
_SOFT = 0.008
"""Half the width of a waterline, in heights of a figure."""
_CUT = 0.12
"""Width at the frame's bottom, in heights of a figure, from which more than a foot is cut off there."""
_SHADOW_LENGTH, _LEAN = 0.2, 2.2
"""How far a shadow reaches towards the camera in heights of its figure, and how much farther to the right."""
_CAST, _CONTACT = 0.5, 0.55
"""Darkness of that shadow, and of the shade right around a foot."""
_FADING = 0.55
"""Distance in heights of a figure over which its mirror image falls to a third."""


@dataclass(frozen=True, eq=False)
class Stander:
    """One figure, in the pixels of its alpha.

    Args:
        ground: the row on which each column stands, ``[W]``. It lies below a figure that jumps.
        height: without such a jump.
    """

    alpha: np.ndarray
    ground: np.ndarray
    height: float

    @classmethod
    def of(cls, figure: Figure, size: tuple[int, int]) -> Self | None:
        """Return None if nothing of it is solid at that size."""
        alpha = shrink(figure.alpha, (size[1], size[0]))
        solid, (rows, columns) = alpha > 0.5, size
        if not solid.any():
            return None
        ends = np.where(solid.any(0), rows - solid[::-1].argmax(0), 0)
        height = float(ends.max() - solid.any(1).argmax())
        slant = _STEEPEST * np.arange(columns)
        left = np.maximum.accumulate(ends + slant) - slant
        right = np.maximum.accumulate((ends - slant)[::-1])[::-1] + slant
        ground = np.maximum(np.maximum(left, right), ends.max() - _STRIDE * height)
        ground = cv2.blur(ground[None], (round(0.15 * height) | 1, 1))[0]
        lift = max(0.0, figure.foot * rows - ends.max())
        unseen = 4 * max(0.0, solid[-2].sum() - _CUT * height)
        return cls(alpha, (ground + lift + unseen).astype(np.float32), height)

    def below(self, depth: float | np.ndarray = 0) -> np.ndarray:
        """Return each pixel's distance below the waterline, which lies ``depth`` figure heights above the ground."""
        rows = np.arange(len(self.alpha), dtype=np.float32)[:, None]
        return rows - self.ground + np.float32(self.height) * depth

    def thrown(
        self, field: np.ndarray, depth: float, length: float, aside: np.ndarray
    ) -> np.ndarray:
        """Mirror a field at that waterline, shortened to ``length`` and shifted by ``aside``. Above the line it is 0."""
        rows, columns = np.indices(self.alpha.shape, np.float32)
        below = self.below(depth)
        seen = np.where(below > 0, rows - below * (1 + 1 / length), np.float32(-9))
        return cv2.remap(field, columns - aside, seen, cv2.INTER_LINEAR)


def dry_alpha(standers: Sequence[Stander], depth: np.ndarray) -> np.ndarray:
    """Return what shows of figures that have sunk by some share of their height, which may differ from pixel to pixel."""
    dry = (
        each.alpha * smoothstep(each.below(depth) / each.height, _SOFT, -_SOFT) for each in standers
    )
    return reduce(cv2.max, dry, np.zeros_like(depth))


def shade_of(standers: Sequence[Stander], depth: float, size: tuple[int, int]) -> np.ndarray:
    """Return the share of its light that the ground loses."""
    shade = np.zeros(size, np.float32)
    for each in standers:
        below = each.below(depth)
        cast = each.thrown(each.alpha, depth, _SHADOW_LENGTH, _LEAN * below)
        near = each.thrown(each.alpha, depth, 0.08, 0 * below)
        near = cv2.max(near, each.alpha * smoothstep(below, -0.04 * each.height, 0))
        shade = cv2.max(shade, _CAST * blur(cast, 0.012 * each.height))
        shade += (1 - shade) * _CONTACT * np.tanh(1.6 * blur(near, 0.035 * each.height))
    return shade


def mirror_images(
    standers: Sequence[Stander], picture: np.ndarray, depth: float, waves: np.ndarray
) -> tuple[np.ndarray, np.ndarray]:
    """Return the colours and the alpha of the figures' images in water, whose waves from -1 to 1 break them up."""
    image = np.zeros((*picture.shape[:2], 4), np.float32)
    for each in standers:
        away = each.below(depth).clip(0) / each.height
        aside = each.height * waves * (0.012 + 0.07 * away)
        own = each.thrown(
            np.dstack([picture, np.ones_like(waves)]) * each.alpha[..., None], depth, 0.9, aside
        )
        own = blur(own * np.exp(-away / _FADING)[..., None], 0.004 * each.height)
        image += own * (1 - image[..., 3:])
    return image[..., :3] / (image[..., 3:] + 1e-4), image[..., 3]
