"""Sort what the user has *kept* in front of an edit into overlays and parts of the scene.

An *overlay*, such as a caption or a logo, lies over the footage: no light falls on it, and no water touches it. A kept figure
stands in the scene, takes the edit's light, and may wade.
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
from soundini.scene.postproduction import OVERLAY
from soundini.scene.shot import ShotFootage

_WORKING_SIDE = 320  # longer side in pixels at which mattes are compared
_STILL_FRAMES = 12
"""For which an overlay stays unchanged before or after a frame; subtitles stay longer."""
_ALPHA_NOISE = 0.25  # difference from which a mask has changed; a video of masks has some noise
_BOX_JITTER = 0.015
"""Frame heights by which the box of a tracked thing wavers although it stands still."""
_MIN_CAMERA_MOVE = 0.05  # frame heights from which all that belongs to the scene must move too
_RECTANGLE_FILL = 0.93  # share of its box from which a wide piece is a caption's band
_MIN_SHARE_ON_FIGURE = 0.7  # of a piece that the parser takes for figures, if the piece is one
_MIN_SHARE_OF_FIGURE = 0.5  # of those figures that the piece then covers


@dataclass(frozen=True)
class Kept:
    """What is kept in one frame.

    Args:
        in_scene: the alpha of all but the overlay.
        may_wade: the part of ``in_scene`` that is a figure, or moves.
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
        """Sort what is kept in a frame of the video, at some height and width."""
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
        overlay = Overlay(overlays)  # the parser takes a caption for a part of whoever touches it
        return Kept(overlay, overlay.fill(in_scene), overlay.fill(may_wade))

    @cached_property
    def _may_be_fixed(self) -> list[bool]:
        """Whether each matte may be fixed in the frame. A matte from a file may, and is compared frame by frame."""
        return [each.way == "file" or self._keeps_its_box(each) for each in self.mattes]

    def _keeps_its_box(self, matte: KeptMatte) -> bool:
        boxes = np.array([astuple(box) for row in self._rows if (box := matte.alpha.bounds[row])])
        if not len(boxes):
            return False
        shifts = np.abs(boxes - np.median(boxes, 0)).max(1)
        return bool(np.quantile(shifts, 0.9) <= _BOX_JITTER * len(matte.alpha[self.shot.first]))

    def _find_fixed(self, matte: KeptMatte, row: int) -> np.ndarray:
        """Mark the pieces that are fixed in the frame and are no figures, and the overlays among them, ``[2, h, w]``."""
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
        may_be_overlay = matte.way != "parts" and alpha.mean() <= OVERLAY
        is_overlay = is_fixed & may_be_overlay & (is_band | (matte.way == "file" or camera_moves))
        return np.array([is_fixed, is_overlay], np.float32)[:, labels.astype(np.intp)]

    @cached_property
    def _figure_sizes(self) -> np.ndarray:
        """The area of the figure that an early frame shows at each pixel, and 0 beside figures."""
        frame = next(iter(self.shot.copies))
        stage = self.shot.stage(frame)
        whole = np.zeros_like(fit_within(self.mattes[0].alpha[self.shot.first], _WORKING_SIDE))
        shares = total_share(self.footage.mattes.parts(self.shot.picture(frame)), *FOREGROUND)
        figures = stage.framed(shrink(shares, stage.inside(whole).shape[::-1]), whole) > 0.5
        _, labels, stats, _ = cv2.connectedComponentsWithStats(figures.view(np.uint8))
        return figures * stats[:, cv2.CC_STAT_AREA][labels.astype(np.intp)]

    @property
    def _rows(self) -> range:
        return range(self.shot.first, self.shot.first + len(self.shot))
