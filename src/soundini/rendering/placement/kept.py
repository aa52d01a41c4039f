"""Tell what is kept in a shot apart: what stands in the scene, and what lies over the footage."""

from collections.abc import Sequence
from dataclasses import astuple, dataclass
from functools import cached_property

import cv2
import numpy as np

from soundini.base.resize import fit_within, shrink
from soundini.scene.footage import Footage
from soundini.scene.layers import SQUARE
from soundini.scene.masks.kept import KeptMatte
from soundini.scene.overlay import Overlay
from soundini.scene.parts import FOREGROUND, total_share
from soundini.scene.picture import OVERLAY
from soundini.scene.shot import ShotFootage

_SIDE = 320
"""Longer side in pixels at which mattes are compared."""
_HELD = 12
"""Frames for which a piece of a mask has to stay as it is, before or after a frame. A subtitle stays longer."""
_CHANGE = 0.25
"""Difference of alpha from which a mask has changed. A video of masks has some noise."""
_JITTER = 0.015
"""Frame heights by which the box of a followed thing wavers although the thing stays in its place."""
_TRAVEL = 0.05
"""Frame heights by which the camera moves at least, if all that belongs to the scene has to move."""
_BAND = 0.93
"""Share of its box from which a wide piece is a rectangle, as the band behind a caption is."""
_FIGURE, _WHOLE = 0.7, 0.5
"""Share of a piece that the parser has to take for figures, and share of these that the piece has to cover, to be one."""


@dataclass(frozen=True)
class Kept:
    """What is kept in one frame.

    Args:
        in_scene: the alpha of all but the overlay.
        may_wade: the part of that which is a figure, or moves.
    """

    overlay: Overlay | None
    in_scene: np.ndarray
    may_wade: np.ndarray


@dataclass(frozen=True, eq=False)
class KeptInShot:
    """The kept mattes of a shot. Each is classified by itself, so that a caption does not join a figure that it touches."""

    footage: Footage
    shot: ShotFootage
    mattes: Sequence[KeptMatte]

    def of_frame(self, frame: int, size: tuple[int, int]) -> Kept:
        """Divide what is kept in a frame of the video, at some height and width."""
        row = frame - self.footage.frames.start
        height, width = size
        over, in_scene, may_wade = np.zeros((3, *size), np.float32)
        for each, stays in zip(self.mattes, self._may_stay, strict=True):
            alpha = shrink(each.alpha[row], (width, height))
            found = self._find_fixed(each, row) if stays else np.zeros((2, 1, 1), np.float32)
            fixed, lying = (alpha * (shrink(x, (width, height)) > 0.5) for x in found)
            over, in_scene = np.maximum(over, lying), np.maximum(in_scene, alpha - lying)
            may_wade = np.maximum(may_wade, alpha - fixed)
        if not over.any():
            return Kept(None, in_scene, may_wade)
        overlay = Overlay(over)  # the parser takes a caption for a part of whoever touches it
        return Kept(overlay, overlay.fill(in_scene), overlay.fill(may_wade))

    @cached_property
    def _may_stay(self) -> list[bool]:
        """Whether each matte may stay in its place. A file is compared exactly, frame by frame."""
        return [each.way == "file" or self._keeps_its_box(each) for each in self.mattes]

    def _keeps_its_box(self, matte: KeptMatte) -> bool:
        boxes = np.array([astuple(box) for row in self._rows if (box := matte.alpha.bounds[row])])
        if not len(boxes):
            return False
        shifts = np.abs(boxes - np.median(boxes, 0)).max(1)
        return bool(np.quantile(shifts, 0.9) <= _JITTER * len(matte.alpha[self.shot.first]))

    def _find_fixed(self, matte: KeptMatte, row: int) -> np.ndarray:
        """Mark the pieces that stay in their place and are no figures, and the overlays among them, ``[2, h, w]``."""
        alpha = fit_within(matte.alpha[row], _SIDE)
        grown = cv2.dilate((alpha > 0).view(np.uint8), SQUARE)
        count, labels, stats, _ = cv2.connectedComponentsWithStats(grown)

        def total(field: np.ndarray) -> np.ndarray:
            return np.bincount(labels.ravel(), field.ravel(), count)

        *_, width, height, area = stats.T
        is_band = (width > 2 * height) & (area > _BAND * width * height)
        # A caption on a chest lies within a figure too, but that figure is much larger.
        sizes = alpha * self._figure_sizes
        inside = total(alpha * (sizes > 0))
        is_figure = (inside > _FIGURE * total(alpha)) & (inside**2 > _WHOLE * total(sizes))
        is_fixed = is_band | ~is_figure
        ends = {min(max(row + step, self._rows[0]), self._rows[-1]) for step in (-_HELD, _HELD)}
        if matte.way == "file" and (others := ends - {row}):
            changes = (np.abs(fit_within(matte.alpha[n], _SIDE) - alpha) > _CHANGE for n in others)
            is_fixed &= np.any([total(each) == 0 for each in changes], 0)
        # Before a camera that stands still, a stone that was clicked stays in its place as a logo does.
        is_sure = matte.way == "file" or np.ptp(self.shot.moved, axis=0).max() > _TRAVEL
        may_lie = matte.way != "parts" and alpha.mean() <= OVERLAY
        lies_over = is_fixed & may_lie & (is_band | is_sure)
        return np.array([is_fixed, lies_over], np.float32)[:, labels.astype(np.intp)]

    @cached_property
    def _figure_sizes(self) -> np.ndarray:
        """The area of the figure that an early frame shows at each pixel, and 0 beside figures."""
        frame = next(iter(self.shot.copies))
        stage = self.shot.stage(frame)
        whole = np.zeros_like(fit_within(self.mattes[0].alpha[self.shot.first], _SIDE))
        shares = total_share(self.footage.mattes.parts(self.shot.picture(frame)), *FOREGROUND)
        figures = stage.framed(shrink(shares, stage.inside(whole).shape[::-1]), whole) > 0.5
        _, labels, stats, _ = cv2.connectedComponentsWithStats(figures.view(np.uint8))
        return figures * stats[:, cv2.CC_STAT_AREA][labels.astype(np.intp)]

    @property
    def _rows(self) -> range:
        return range(self.shot.first, self.shot.first + len(self.shot))
