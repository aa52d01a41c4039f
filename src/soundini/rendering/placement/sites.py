"""The *sites* (position and size) of fires, explosions and lightning in a frame, and how to derive them from a user's mask.

A drawn effect chooses a *spot*, measured in heights of the *stage*: the frame without its black bars and its camera roll. A site
is a spot converted to fractions of the whole frame.
"""

from dataclasses import dataclass, replace

import cv2
import numpy as np

from soundini.base.resize import fit_within
from soundini.kit.layout import Spot
from soundini.scene.figures import pieces
from soundini.scene.parts import FOREGROUND
from soundini.scene.postproduction import Edges
from soundini.scene.shot import ShotFootage

MIN_PIECE_SHARE = 0.015  # minimum fraction of a region for a connected component to get a site
_NARROWEST_PART = 0.08  # the same minimum for a part of a component, by width
_WORKING_SIDE = 160  # longer side in pixels at which a region is split into pieces
_MAX_SITES = 8
_SITE_HEIGHT = 0.85  # height of a site relative to its part of the region
_MAX_HIDDEN_SHARE = 0.25  # maximum fraction of people and animals that an opaque effect may hide
_NEGLIGIBLE_AREA = 0.01
"""Figures may always be hidden up to this fraction of the frame, such as distant passers-by."""
_MIN_HEADROOM = 0.4


@dataclass(frozen=True)
class Site:
    """The position and size of an effect, in fractions of the frame's width and height. It may be outside the frame.

    Args:
        depth: a figure whose feet are below this row is in front of the site.
        is_foot: whether (x, y) is the site's bottom centre. Otherwise it is the centre.
        occluders: the kinds of figure that can stand in front of it.
    """

    x: float
    y: float
    width: float
    height: float
    depth: float
    is_foot: bool = True
    occluders: tuple[str, ...] = FOREGROUND

    @classmethod
    def from_stage(cls, shot: ShotFootage, frame: int, spot: Spot, depth: float) -> Site:
        """Convert a spot on the stage of a frame, with its ``depth`` as a row of the stage."""
        x, y = point_in_frame(shot, frame, spot.row, spot.column)
        unit = shot.stage(frame).room * (shot.edges[3] - shot.edges[1])
        width, height = unit * float(spot.width) / shot.frame_aspect, unit * float(spot.height)
        return cls(x, y, width, height, y + unit * float(depth - spot.row), spot.is_foot)

    @property
    def box(self) -> Edges:
        foot = self.y if self.is_foot else self.y + self.height / 2
        return self.x - self.width / 2, foot - self.height, self.x + self.width / 2, foot

    def approach(self, other: Site) -> Site:
        """Smooth the site towards ``other``, its measurement in the next frame. The size adapts slowly, because mattes jitter."""
        shares = {"x": 0.7, "y": 0.7, "depth": 0.7, "width": 0.2, "height": 0.2}
        ours, theirs = vars(self), vars(other)
        return replace(self, **{k: ours[k] + s * (theirs[k] - ours[k]) for k, s in shares.items()})


def point_on_stage(shot: ShotFootage, frame: int, x: float, y: float) -> tuple[float, float]:
    """Convert a point from fractions of the frame to a row and a column of the stage."""
    centred = complex((x - 0.5) * shot.frame_aspect, y - 0.5)
    staged = complex(shot.to_stage(frame, np.array(centred)))
    return staged.imag + 0.5, staged.real + shot.aspect / 2


def point_in_frame(shot: ShotFootage, frame: int, row: float, column: float) -> tuple[float, float]:
    """Invert :func:`point_on_stage`."""
    centred = complex(shot.to_frame(frame, np.array(complex(column - shot.aspect / 2, row - 0.5))))
    return centred.real / shot.frame_aspect + 0.5, centred.imag + 0.5


def find_pieces(mask: np.ndarray, occluders: tuple[str, ...]) -> list[Site]:
    """Return a site for each separate part of a mask, the largest first.

    Two hedges that meet at the top are two parts, so each connected piece is split at the gaps in its lower half.
    """
    small = fit_within(mask, _WORKING_SIDE)
    if not small.any():
        return []
    solid = small > 0.25 * small.max()
    parts = []
    for piece in pieces(solid, MIN_PIECE_SHARE):
        _, top, _, high = cv2.boundingRect(piece.view(np.uint8))
        lower_columns = piece[top + high // 2 :].max(0)[None]
        parts += [piece & columns for columns in pieces(lower_columns, _NARROWEST_PART)]
    sites = []
    for part in sorted(parts, key=np.count_nonzero, reverse=True)[:_MAX_SITES]:
        x, y, wide, high = cv2.boundingRect(part.view(np.uint8))
        top, foot = y / small.shape[0], (y + high) / small.shape[0]
        left, right = x / small.shape[1], (x + wide) / small.shape[1]
        middle, height = (left + right) / 2, _SITE_HEIGHT * (foot - top)
        sites.append(Site(middle, foot, right - left, height, foot, occluders=occluders))
    return sites


def measure_cover(kept: np.ndarray, spot: Spot) -> np.ndarray:
    """Return, for each pixel, the fraction of a spot's core that the matte ``kept`` would hide if the spot stood there."""
    high, wide = (max(1, round(0.6 * side * len(kept))) for side in (spot.height, spot.width))
    anchor = wide // 2, high - 1 if spot.is_foot else high // 2
    return cv2.blur(kept, (wide, high), anchor=anchor, borderType=cv2.BORDER_REPLICATE)


def measure_headroom(figures: np.ndarray, in_front: np.ndarray, spot: Spot) -> float:
    """Return the largest fraction of a spot's height at which it hides little of the figures behind it.

    Args:
        figures: the alpha of all figures on the stage, and ``in_front`` that of the figures in front of the spot.
    """
    rows, columns = ((np.arange(n) + 0.5) / len(figures) for n in figures.shape)
    heights = ((spot.row - rows) / max(spot.height, 1e-3))[::-1]
    behind = (figures - in_front)[::-1, abs(columns - spot.column) < spot.width / 2]
    hidden = np.cumsum(behind.sum(1) * (heights > 0))
    allowed = max(_MAX_HIDDEN_SHARE * figures.sum(), _NEGLIGIBLE_AREA * figures.size)
    return max(_MIN_HEADROOM, float(heights[hidden > allowed].min(initial=1)))
