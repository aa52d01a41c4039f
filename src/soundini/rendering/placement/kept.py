"""Split the mattes that the user has *kept* in front of an edit into overlays and objects in the scene.

An *overlay*, such as a caption or a logo, lies on top of the footage, and is not affected by the edit's light or water. A kept
figure is part of the scene: the edit lights it, and water may cover its feet.
"""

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
from soundini.scene.postproduction import MAX_OVERLAY_AREA
from soundini.scene.shot import ShotFootage

_WORKING_SIDE = 320  # longer side in pixels at which mattes are compared
_STILL_FRAMES = 12  # minimum time for which an overlay is unchanged; subtitles last longer
_ALPHA_NOISE = 0.25  # minimum alpha difference for a real change; mask videos are noisy
_BOX_JITTER = 0.015  # maximum jitter of a static object's tracked box, in frame heights
_MIN_CAMERA_MOVE = 0.05  # camera motion in frame heights that visibly moves the whole scene
_RECTANGLE_FILL = 0.93  # a wide component that fills this much of its box is a caption bar
_MIN_SHARE_ON_FIGURE = 0.7  # minimum fraction of a kept figure that is parsed as figures
_MIN_SHARE_OF_FIGURE = 0.5  # minimum fraction of those parsed figures that it covers


@dataclass(frozen=True)
class Kept:
    """The kept mattes of one frame.

    Args:
        in_scene: the alpha of everything except the overlay.
        may_wade: the part of ``in_scene`` that may stand in water, because it is a figure or it moves.
    """

    overlay: Overlay | None
    in_scene: np.ndarray
    may_wade: np.ndarray


@dataclass(frozen=True, eq=False)
class KeptInShot:
    """The kept mattes of a shot. Each is classified separately, so that a caption is not merged with a figure that it touches."""

    footage: Footage
    shot: ShotFootage
    mattes: Sequence[KeptMatte]

    def of_frame(self, frame: int, size: tuple[int, int]) -> Kept:
        """Classify the kept mattes of a frame, given by its number in the video. ``size`` is the result's height and width."""
        row, (height, width) = frame - self.footage.frames.start, size
        overlays, in_scene, may_wade = np.zeros((3, *size), np.float32)
        for matte, may_be_fixed in zip(self.mattes, self._may_be_fixed, strict=True):
            alpha, fixed, overlaid = shrink(matte.alpha[row], (width, height)), 0, 0
            if may_be_fixed:
                marks = self._find_fixed(matte, row)
                fixed, overlaid = (alpha * (shrink(x, (width, height)) > 0.5) for x in marks)
            overlays = np.maximum(overlays, overlaid)
            in_scene = np.maximum(in_scene, alpha - overlaid)
            may_wade = np.maximum(may_wade, alpha - fixed)
        if not overlays.any():
            return Kept(None, in_scene, may_wade)
        overlay = Overlay(overlays)  # the parser merges a caption with any figure that touches it
        return Kept(overlay, overlay.fill(in_scene), overlay.fill(may_wade))

    @cached_property
    def _may_be_fixed(self) -> list[bool]:
        """Whether each matte may be static in the frame. Always true for a matte from a file, which is checked per frame."""
        return [each.way == "file" or self._keeps_its_box(each) for each in self.mattes]

    def _keeps_its_box(self, matte: KeptMatte) -> bool:
        boxes = np.array([astuple(box) for row in self._rows if (box := matte.alpha.bounds[row])])
        if not len(boxes):
            return False
        shifts = np.abs(boxes - np.median(boxes, 0)).max(1)
        return bool(np.quantile(shifts, 0.9) <= _BOX_JITTER * len(matte.alpha[self.shot.first]))

    def _find_fixed(self, matte: KeptMatte, row: int) -> np.ndarray:
        """Return two masks, ``[2, h, w]``: the static components that are not figures, and the overlays among them."""
        alpha = fit_within(matte.alpha[row], _WORKING_SIDE)
        grown = cv2.dilate((alpha > 0).view(np.uint8), SQUARE)
        count, labels, stats, _ = cv2.connectedComponentsWithStats(grown)

        def total(field: np.ndarray) -> np.ndarray:
            return np.bincount(labels.ravel(), field.ravel(), count)

        *_, width, height, area = stats.T
        is_band = (width > 2 * height) & (area > _RECTANGLE_FILL * width * height)
        # A caption on a chest lies within a figure too, but that figure is much larger.
        sizes = alpha * self._figure_sizes
        inside = total(alpha * (sizes > 0))
        is_figure = inside > _MIN_SHARE_ON_FIGURE * total(alpha)
        is_figure &= inside**2 > _MIN_SHARE_OF_FIGURE * total(sizes)
        is_fixed = is_band | ~is_figure
        first, last = self._rows[0], self._rows[-1]
        neighbours = {max(row - _STILL_FRAMES, first), min(row + _STILL_FRAMES, last)} - {row}
        if matte.way == "file" and neighbours:
            others = (fit_within(matte.alpha[n], _WORKING_SIDE) for n in neighbours)
            is_fixed &= np.any([total(np.abs(x - alpha) > _ALPHA_NOISE) == 0 for x in others], 0)
        # If the camera stands still, a stone that the user clicked stays in its place just as a logo does.
        camera_moves = np.ptp(self.shot.moved, axis=0).max() > _MIN_CAMERA_MOVE
        may_be_overlay = matte.way != "parts" and alpha.mean() <= MAX_OVERLAY_AREA
        is_overlay = is_fixed & may_be_overlay & (is_band | (matte.way == "file" or camera_moves))
        return np.array([is_fixed, is_overlay], np.float32)[:, labels.astype(np.intp)]

    @cached_property
    def _figure_sizes(self) -> np.ndarray:
        """A map of an early frame that holds, at each pixel of a figure, that figure's area, and 0 elsewhere."""
        frame = next(iter(self.shot.copies))
        stage = self.shot.stage(frame)
        blank = np.zeros_like(fit_within(self.mattes[0].alpha[self.shot.first], _WORKING_SIDE))
        shares = total_share(self.footage.mattes.parts(self.shot.picture(frame)), *FOREGROUND)
        figures = stage.framed(shrink(shares, stage.inside(blank).shape[::-1]), blank) > 0.5
        _, labels, stats, _ = cv2.connectedComponentsWithStats(figures.view(np.uint8))
        return figures * stats[:, cv2.CC_STAT_AREA][labels.astype(np.intp)]

    @property
    def _rows(self) -> range:
        return range(self.shot.first, self.shot.first + len(self.shot))
