"""Stand figures on the ground of a replaced background: how deep they sink into it, their shadows, and their reflections.

The filmed ground is gone there (see :mod:`.place`), so everything is derived from each figure's matte. Lengths are in figure
heights. The *waterline* is the row at which water, or grass, begins to hide a figure.
"""

from collections.abc import Sequence
from dataclasses import dataclass, replace
from itertools import compress
from typing import Self

import cv2
import numpy as np

from soundini.base.pixels import blur, box_above, scale, smoothstep
from soundini.base.resize import shrink
from soundini.scene.figures import Figure

_MAX_STRIDE = 0.13  # maximum height of the farther foot above the nearer one
_MAX_SLOPE = 0.3  # maximum slope of the ground line between the feet
_MAX_PIECE_SHARE = 0.25  # maximum area of a piece that a figure carries, relative to that figure
_SOFTNESS = 0.008  # half the width of a waterline
_MAX_FOOT_WIDTH = 0.12  # if a figure is wider at the frame's bottom, more than a foot is cut off
_SHADOW_LENGTH = 0.2  # length of a cast shadow towards the camera
_SHADOW_SHEAR = 2.2  # sideways shift of a cast shadow per unit of its length
_CAST_SHADOW_OPACITY = 0.5
_CONTACT_SHADOW_OPACITY = 0.55
_MARGIN = 0.7  # maximum sideways reach of a figure's shadow and reflection
_REFLECTION_FALLOFF = 0.55  # decay length of a reflection's opacity


@dataclass(frozen=True, eq=False)
class StandingFigure:
    """One figure, measured in pixels.

    Args:
        box: the part of the frame that the figure, its shadow and its reflection can reach.
        alpha: the figure's matte within that box.
        ground: the ground's row in the box, per column. It lies below the feet of a figure that jumps.
        height: from the figure's highest row to its lowest.
    """

    box: tuple[slice, slice]
    alpha: np.ndarray
    ground: np.ndarray
    height: float

    @classmethod
    def of(cls, figure: Figure, size: tuple[int, int]) -> Self | None:
        """Measure a figure at the height and width ``size``. Return None if it has no opaque pixel at that size."""
        alpha = shrink(figure.alpha, (size[1], size[0]))
        solid, (rows, columns) = alpha > 0.5, size
        if (tight := box_above(alpha, 0)) is None or not solid.any():
            return None
        ends = np.where(solid.any(0), rows - solid[::-1].argmax(0), 0)
        height = float(ends.max() - solid.any(1).argmax())
        slant = _MAX_SLOPE * np.arange(columns)
        left = np.maximum.accumulate(ends + slant) - slant
        right = np.maximum.accumulate((ends - slant)[::-1])[::-1] + slant
        jump = max(0.0, figure.foot * rows - ends.max())
        stride = max(0.0, _MAX_STRIDE * height - jump)  # the ground below a jump is level
        ground = np.maximum(np.maximum(left, right), ends.max() - stride)
        ground = cv2.blur(ground[None], (round(0.15 * height) | 1, 1))[0]
        cut_off = 4 * max(0.0, solid[-2].sum() - _MAX_FOOT_WIDTH * height)
        margin, top = round(_MARGIN * (height + jump)) + 2, tight[0].start
        box = np.s_[top:, max(0, tight[1].start - margin) : tight[1].stop + margin]
        ground = ground[box[1]] + jump + cut_off - top
        return cls(box, alpha[box], ground.astype(np.float32), height)

    def below(self, depth: float | np.ndarray = 0) -> np.ndarray:
        """Return each pixel's distance below the waterline, which lies ``depth`` figure heights above the ground."""
        rows = np.arange(len(self.alpha), dtype=np.float32)[:, None]
        return rows - self.ground + np.float32(self.height) * depth

    def reflect(
        self, field: np.ndarray, depth: float, length: float, aside: np.ndarray
    ) -> np.ndarray:
        """Mirror a field at the waterline, shortened to ``length`` and shifted by ``aside``. Above the line it is 0."""
        rows, columns = np.indices(self.alpha.shape, np.float32)
        below = self.below(depth)
        source_rows = np.where(below > 0, rows - below * (1 + 1 / length), np.float32(-9))
        return cv2.remap(field, columns - aside, source_rows, cv2.INTER_LINEAR)


def carried(piece: Figure, figures: Sequence[Figure]) -> Figure:
    """Give an untracked piece beside a much larger figure, such as a kept hoof, that figure's ground if it hangs above it."""
    if piece.id:
        return piece
    small, *bodies = (shrink(each.alpha, (64, 64)) for each in (piece, *figures))
    near, least = cv2.dilate(small, np.ones((9, 9))) > 0, small.sum() / _MAX_PIECE_SHARE
    carriers = compress(figures, (x.sum() > least and x[near].any() for x in bodies))
    return replace(piece, foot=max(each.foot for each in (piece, *carriers)))


def dry_alpha(standing: Sequence[StandingFigure], depth: np.ndarray) -> np.ndarray:
    """Return the alpha of figures without their parts below ``depth``, which may differ from pixel to pixel."""
    dry = np.zeros_like(depth)
    for each in standing:
        above = smoothstep(each.below(depth[each.box]) / each.height, _SOFTNESS, -_SOFTNESS)
        dry[each.box] = cv2.max(dry[each.box], each.alpha * above)
    return dry


def shadows_of(
    standing: Sequence[StandingFigure], depth: float, size: tuple[int, int]
) -> np.ndarray:
    """Return the fraction by which the figures' shadows darken the ground, per pixel."""
    shade = np.zeros(size, np.float32)
    for each in standing:
        below = each.below(depth)
        cast = each.reflect(each.alpha, depth, _SHADOW_LENGTH, _SHADOW_SHEAR * below)
        contact = each.reflect(each.alpha, depth, 0.08, 0 * below)
        contact = cv2.max(contact, each.alpha * smoothstep(below, -0.04 * each.height, 0))
        cast = cv2.max(shade[each.box], _CAST_SHADOW_OPACITY * blur(cast, 0.012 * each.height))
        contact = _CONTACT_SHADOW_OPACITY * np.tanh(1.6 * blur(contact, 0.035 * each.height))
        shade[each.box] = cast + (1 - cast) * contact
    return shade


def reflections_of(
    standing: Sequence[StandingFigure], filmed: np.ndarray, depth: float, waves: np.ndarray
) -> tuple[np.ndarray, np.ndarray]:
    """Return the colours and the alpha of the figures' reflections in water. ``waves`` from -1 to 1 break them up."""
    colours, alpha = np.zeros_like(filmed), np.zeros_like(waves)
    for each in standing:
        distance = each.below(depth).clip(0) / each.height
        aside = each.height * waves[each.box] * (0.012 + 0.07 * distance)
        figure = cv2.merge([scale(filmed[each.box], each.alpha), each.alpha])
        fade = cv2.merge([np.exp(-distance / _REFLECTION_FALLOFF)] * 4)
        reflection = blur(each.reflect(figure, depth, 0.9, aside) * fade, 0.004 * each.height)
        free = 1 - alpha[each.box]
        colours[each.box] += scale(cv2.cvtColor(reflection, cv2.COLOR_RGBA2RGB), free)
        alpha[each.box] += reflection[..., 3] * free
    return scale(colours, 1 / (alpha + 1e-4)), alpha
