"""The plane that a material lies on, and how it moves through a shot."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass, replace

import cv2
import numpy as np

from soundini.base.pixels import grey
from soundini.base.resize import shrink, size_within
from soundini.scene.footage import Seen
from soundini.scene.parts import FOREGROUND, PARTS, total_share
from soundini.scene.tracking import dis_flow

TRACKED_SIDE = 320
"""Longer side in pixels at which a surface is followed. The flow is found at half of it."""
LEAST_FLOW_SIDE = 32
"""Pixels of a side below which the flow cannot be found."""
MIN_POINTS = 24
"""Points of a region that are needed to measure its motion. With fewer, the whole frame's is taken."""
POINT_STEP = 4
"""Pixels between two of these points."""
SIZES = (0.15, 0.65)
"""Sizes of a region, in frame heights, between which a material grows with it."""
MAX_SLOPE = 3.0
"""Limit of the change of scale over one frame height, for thin strips of ground."""
FREE_DISTORTION = 0.3
"""Distortion up to which a plane follows its surface exactly, as a fraction of the region's size."""
HIDDEN = 0.85
"""Fraction of its recent area below which a surface is too hidden for its own flow, and moves with the camera."""
FORGETTING = 0.985
"""Factor by which that area shrinks in each frame."""
RELAXATION = 0.1
"""Fraction by which more distortion is undone in each frame. Errors would otherwise add up in a long shot."""


@dataclass(frozen=True)
class Facing:
    """How a surface faces the camera.

    Args:
        far: scale at the far edge of the region, where that at the near edge is 1.
        below: whether the near edge is the lower one.
        tile: side of a tile at the near edge, as a fraction of the region's size (the root of its area).
        grain: factor on the material's finest levels.
        shading: how much of the surface's own light and shadow shows in the material, 0 to 1.
        cover: opacity of the material.
        ambient: fraction of the material's light that reaches the whole scene.
    """

    far: float
    below: bool
    tile: float
    grain: float
    shading: float
    cover: float
    ambient: float


FLOOR = Facing(far=0.28, below=True, tile=1.15, grain=1.0, shading=0.45, cover=1.0, ambient=0.2)
CEILING = Facing(far=0.6, below=False, tile=2.2, grain=0.5, shading=0.2, cover=1.0, ambient=0.9)
UPRIGHT = Facing(far=1.0, below=True, tile=1.6, grain=0.8, shading=0.6, cover=0.92, ambient=0.1)

VEIL = Facing(far=1.0, below=True, tile=1.7, grain=0.7, shading=0.7, cover=0.68, ambient=0.6)
"""For a region that is most of a scene, which has to stay visible."""


def survey(probabilities: np.ndarray, mask: np.ndarray) -> Facing:
    """Tell ground, sky, an object and a whole scene apart by the parts that a mask mostly covers."""
    weights = cv2.resize(mask, probabilities.shape[:0:-1], interpolation=cv2.INTER_AREA)
    inside = (probabilities * weights).sum((1, 2)) / (weights.sum() + 1e-6)
    parts: dict[str, float] = dict(zip(PARTS, inside, strict=True))
    if parts["ground"] + parts["water"] > 0.7 and parts["animal"] + parts["vehicle"] < 0.07:
        return FLOOR
    if parts["sky"] > 0.7:
        return CEILING
    return VEIL if weights.mean() > 0.55 else UPRIGHT


@dataclass(frozen=True)
class TiledPlane:
    """A surface in one frame. Its homography ``[3, 3]`` maps (x, y, 1) in frame heights to tiles."""

    orientation: Facing
    homography: np.ndarray

    @classmethod
    def of(
        cls, mask: np.ndarray, orientation: Facing, sizes: tuple[float, float] = SIZES
    ) -> TiledPlane:
        """Lay a plane through a region, with a perspective that suits its extent.

        Args:
            sizes: the range of the region's size within which the tiles grow with it.
        """
        points = _points(mask)
        top, bottom = np.percentile(points[:, 1], (2, 98))
        near = bottom if orientation.below else top
        slope = min((1 - orientation.far) / max(bottom - top, 1e-3), MAX_SLOPE)
        slope = slope if orientation.below else -slope
        tile = orientation.tile * float(np.clip(region_size(mask), *sizes))
        middle = mask.shape[1] / len(mask) / 2
        rows = (
            (1 / tile, 0, -middle / tile),
            (0, 1 / tile, -near / tile),
            (0, slope, 1 - slope * near),
        )
        return cls(orientation, np.array(rows))

    def followed(self, flow: np.ndarray, light: np.ndarray, mask: np.ndarray) -> TiledPlane:
        """Return the plane in the next frame.

        Args:
            flow: from that frame back to this one in pixels, ``[h, w, 2]``.
            light: brightness of that frame, ``[h, w]``.
            mask: the region in it, ``[h, w]``.
        """
        # The sky has nothing to follow, and moves with the rest of the scene.
        moving = np.ones_like(mask) if self.orientation is CEILING else mask
        motion = _motion(flow, light, moving, perspective=self.orientation is FLOOR)
        moved = replace(self, homography=self.homography @ motion)
        return moved._relaxed(mask) if mask.max() > 0.5 else moved

    def _relaxed(self, mask: np.ndarray) -> TiledPlane:
        """Move a much distorted plane towards a fresh one. The middle of the region stays where it is."""
        points = _points(mask)
        middle = points.mean(0)
        ours, position = _centred(self.homography, middle)
        fresh, _ = _centred(TiledPlane.of(mask, self.orientation).homography, middle)
        wanted = _project(fresh, points)
        apart = np.abs(_project(ours, points) - wanted).mean() / (np.abs(wanted).mean() + 1e-6)
        blend = min(max(RELAXATION * (apart - FREE_DISTORTION), 0), 1)
        return replace(self, homography=_shift(position) @ (ours + blend * (fresh - ours)))


class PlaneFollower:
    """Follows a surface through successive frames.

    Args:
        facing: tells how it faces the camera, by the shares of the parts and the mask where it is first seen.
    """

    def __init__(self, facing: Callable[[np.ndarray, np.ndarray], Facing]) -> None:
        self._facing = facing
        self._before: tuple[TiledPlane, np.ndarray, np.ndarray] | None = None
        self._areas = 0.0, 0.0
        """The area that was visible in the frame before, and the largest of late."""

    def __call__(self, seen: Seen, mask: np.ndarray, camera: np.ndarray) -> TiledPlane | None:
        """Return the surface's plane in the next frame, or None until it has been seen.

        Args:
            camera: the row of :attr:`~soundini.cues.sheet.Cues.camera`.
        """
        height, width = size_within(mask.shape, TRACKED_SIDE)
        mask, picture = (shrink(x, (width, height)) for x in (mask, seen.picture))
        half = max(LEAST_FLOW_SIDE, width // 2), max(LEAST_FLOW_SIDE, height // 2)
        small = shrink(picture, half)
        is_hidden = self._is_hidden(seen, mask)
        if self._before is None:
            if seen.mattes is None or not mask.any():
                return None
            plane = TiledPlane.of(mask, self._facing(seen.mattes.parts, seen.stage.inside(mask)))
        elif is_hidden:
            plane, _, before = self._before
            _, top, _, bottom = seen.stage.edges
            back = _shift((before - camera) * (bottom - top))
            plane = replace(plane, homography=plane.homography @ back)
        else:
            plane, earlier, _ = self._before
            flow = cv2.resize(dis_flow(small, earlier), (width, height))
            plane = plane.followed(flow * (width / half[0], height / half[1]), grey(picture), mask)
        self._before = plane, small, camera
        return plane

    def _is_hidden(self, seen: Seen, mask: np.ndarray) -> bool:
        """Return whether someone passes in front of the surface, who would drag its flow along."""
        inside = seen.stage.inside(mask)
        if seen.mattes is not None:
            figures = total_share(seen.mattes.parts, *FOREGROUND)
            inside = np.minimum(inside, 1 - shrink(figures, inside.shape[::-1]))
        area, (before, largest) = float(inside.mean()), self._areas
        self._areas = area, max(area, FORGETTING * largest)
        return min(area, before) < HIDDEN * largest


def region_size(mask: np.ndarray) -> float:
    """Return the root of a region's area, in frame heights."""
    return float(np.sqrt(mask.sum(dtype=np.float64))) / len(mask)


def _points(mask: np.ndarray) -> np.ndarray:
    """Return (x, y, 1) of a region's pixels in frame heights, ``[N, 3]``. An empty region counts as the whole frame."""
    rows, columns = np.nonzero(mask >= 0.5 * mask.max())
    points = np.stack([columns + 0.5, rows + 0.5, np.full(len(rows), len(mask))], 1) / len(mask)
    return points[:: max(1, len(points) // 500)]


def _project(homography: np.ndarray, points: np.ndarray) -> np.ndarray:
    projected = points @ homography.T
    return projected[..., :2] / np.maximum(projected[..., 2:], 0.05)


def _shift(by: np.ndarray) -> np.ndarray:
    return np.array([(1, 0, by[0]), (0, 1, by[1]), (0, 0, 1)])


def _centred(homography: np.ndarray, point: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
    """Scale and shift a homography so that it maps a point to (0, 0, 1). Also return where the point was."""
    scaled = homography / max(homography[2] @ point, 1e-3)
    position = scaled[:2] @ point
    return _shift(-position) @ scaled, position


def _motion(
    flow: np.ndarray, light: np.ndarray, mask: np.ndarray, *, perspective: bool
) -> np.ndarray:
    """Fit a homography or a similarity to the flow at the more detailed half of a region, in frame heights."""
    grid = np.s_[POINT_STEP::POINT_STEP, POINT_STEP::POINT_STEP]
    inside = cv2.erode(mask, np.ones((7, 7)))[grid] > 0.5
    if inside.sum() < MIN_POINTS:
        inside = np.ones_like(inside)
    if inside.sum() < MIN_POINTS:
        return np.eye(3)
    detail = cv2.cornerMinEigenVal(light, 7)[grid]
    chosen = inside & (detail >= np.median(detail[inside]))
    here = np.moveaxis(np.indices(mask.shape)[::-1], 0, -1)[grid][chosen] + 0.5
    there = here + flow[grid][chosen]
    if perspective:
        fitted, _ = cv2.findHomography(here, there, cv2.LMEDS)
    else:
        fitted, _ = cv2.estimateAffinePartial2D(here, there, method=cv2.LMEDS)
    if fitted is None or not np.isfinite(fitted).all():
        return np.eye(3)
    pixels = np.diag([len(mask), len(mask), 1.0])
    return np.linalg.inv(pixels) @ np.vstack([fitted, (0, 0, 1)])[:3] @ pixels
