"""Fit a plane to the region on which a texture is tiled, and track its homography through a shot.

Lengths are in frame heights. The *size* of a region is the square root of its area.

The plane moves with the points that were tracked for the camera's motion. Optical flow that is added up while editing would make
its position depend on the frames that were edited before, so a preview would differ from the final video.
"""

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, replace

import cv2
import numpy as np

from soundini.scene.advance import Advance
from soundini.scene.matching import Match, agreement, median_move
from soundini.scene.parts import PARTS

_REGION_SIZE_RANGE = (0.15, 0.65)  # tiles scale with the region's size within this range
_MAX_SLOPE = 3.0  # maximum change of scale per frame height; matters for thin strips of ground
_FREE_DISTORTION = 0.3  # distortion that is left uncorrected, relative to the region's size
_RELAXATION = 0.1  # fraction of the excess distortion undone per frame, so errors do not add up
_MIN_POINTS = 4  # minimum tracked points in a region, or its plane moves with the background
_OUTLIER_DISTANCE = 0.002  # residual at which a tracked point gets half the weight
_OUTLIER_SHARE = 0.25  # fraction of the plane's mean displacement that is added to that residual
_STIFFNESS = 2e-3  # regularises rotation and stretch where the points do not constrain them
_MAX_PARALLAX = 5.0  # points this many times faster than the background are in front of the plane
_MIN_VISIBLE = 0.85  # minimum fraction of a region's recent area for its plane to be corrected
_AREA_DECAY = 0.985  # decay of that recent area per frame


@dataclass(frozen=True)
class Facing:
    """How a surface faces the camera, and how a material looks on it.

    Args:
        far: the scale at the region's far edge, relative to the near edge.
        below: whether the near edge is the lower one.
        tile: the side of a tile at the near edge, as a share of the region's size.
        grain: the factor on the contrast of the material's finest detail.
        shading: how much of the surface's own light and shadow shows in the material, 0 to 1.
        cover: the opacity of the material.
        ambient: the share of the material's light that reaches the whole scene.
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
"""A half-transparent material, for a region that is most of the scene. The scene has to stay visible."""


def find_facing(probabilities: np.ndarray, mask: np.ndarray) -> Facing:
    """Classify a region as ground, sky, an upright object or a whole scene, from the scene parser's class probabilities."""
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

    facing: Facing
    homography: np.ndarray

    @classmethod
    def fit(cls, mask: np.ndarray, facing: Facing, vanishing: float | None = None) -> TiledPlane:
        """Fit a plane to a region's mask.

        Args:
            vanishing: row of the vanishing point of the ground, if it is known. The region's extent limits the perspective.
        """
        points = _points(mask)
        top, bottom = np.percentile(points[:, 1], (2, 98))
        near = bottom if facing.below else top
        slope = min((1 - facing.far) / max(bottom - top, 1e-3), _MAX_SLOPE)
        if vanishing is not None:
            slope = min(slope, 1 / max(near - vanishing, 1e-3))
        slope = slope if facing.below else -slope
        tile = facing.tile * float(np.clip(region_size(mask), *_REGION_SIZE_RANGE))
        middle = mask.shape[1] / len(mask) / 2
        across, along = (1 / tile, 0, -middle / tile), (0, 1 / tile, -near / tile)
        return cls(facing, np.array([across, along, (0, slope, 1 - slope * near)]))

    def move(self, match: Match, mask: np.ndarray) -> TiledPlane:
        """Return the plane in the next frame, given the points that were tracked into that frame, and the region's mask."""
        centring = _shift(np.array([-mask.shape[1] / len(mask) / 2, -0.5]))
        motion = np.linalg.solve(centring, _fit_motion(match, mask, self.facing) @ centring)
        return replace(self, homography=self.homography @ np.linalg.inv(motion))

    def slide(self, advance: Advance, mask: np.ndarray) -> TiledPlane:
        """Return the plane in the next frame when the camera drives forwards. Tiles shift at the speed of the region's centre.

        The ground's own homography would stretch them without end, because the plane has less perspective than the ground.
        """
        middle = _points(mask).mean(0)
        move, _ = advance.at(complex(middle[0] - mask.shape[1] / len(mask) / 2, middle[1] - 0.5))
        homography = self.homography / max(self.homography[2] @ middle, 1e-3)
        before, after = _project(homography, middle + np.outer((0, 1), (move.real, move.imag, 0)))
        return replace(self, homography=_shift(before - after) @ homography)

    def relax(self, mask: np.ndarray, vanishing: float | None = None) -> TiledPlane:
        """Blend a strongly distorted plane towards a newly fitted one, keeping the region's centre fixed."""
        points = _points(mask)
        middle = points.mean(0)
        current, position = _centred(self.homography, middle)
        fresh, _ = _centred(TiledPlane.fit(mask, self.facing, vanishing).homography, middle)
        wanted = _project(fresh, points)
        error = np.abs(_project(current, points) - wanted).mean()
        distortion = error / (np.abs(wanted).mean() + 1e-6)
        blend = min(max(_RELAXATION * (distortion - _FREE_DISTORTION), 0), 1)
        return replace(self, homography=_shift(position) @ (current + blend * (fresh - current)))


def track_plane(
    masks: Iterable[np.ndarray],
    matches: Sequence[Match],
    facing: Facing,
    vanishing: Sequence[float] | None = None,
    advances: Sequence[Advance | None] = (),
) -> Iterator[TiledPlane]:
    """Yield the plane of a region in each frame of a shot. The plane is fitted where the region is first seen.

    Args:
        vanishing: see :meth:`TiledPlane.fit`, for each frame.
        advances: the camera's forward motion from each frame to the next, if the region is ground.
    """
    plane, recent_area = TiledPlane(facing, np.eye(3)), 0.0
    for frame, mask in enumerate(masks):
        area, row = float(mask.mean()), vanishing[frame] if vanishing else None
        if area and not recent_area:
            plane = TiledPlane.fit(mask, facing, row)
        elif area > _MIN_VISIBLE * recent_area and mask.max() > 0.5:
            plane = plane.relax(mask, row)
        recent_area = max(area, _AREA_DECAY * recent_area)
        yield plane
        if frame < len(advances) and (advance := advances[frame]):
            plane = plane.slide(advance, mask)
        elif frame < len(matches):
            plane = plane.move(matches[frame], mask)


def region_size(mask: np.ndarray) -> float:
    """Return the square root of a region's area, in frame heights."""
    return float(np.sqrt(mask.sum(dtype=np.float64))) / len(mask)


def _points(mask: np.ndarray) -> np.ndarray:
    """Return (x, y, 1) of a region's pixels in frame heights, ``[N, 3]``. An empty mask gives the whole frame."""
    rows, columns = np.nonzero(mask >= 0.5 * mask.max())
    points = np.stack([columns + 0.5, rows + 0.5, np.full(len(rows), len(mask))], 1) / len(mask)
    return points[:: max(1, len(points) // 500)]


def _project(homography: np.ndarray, points: np.ndarray) -> np.ndarray:
    projected = points @ homography.T
    return projected[..., :2] / np.maximum(projected[..., 2:], 0.05)


def _shift(by: np.ndarray) -> np.ndarray:
    return np.array([(1, 0, by[0]), (0, 1, by[1]), (0, 0, 1)])


def _centred(homography: np.ndarray, point: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
    """Scale and shift a homography so that it maps a point to (0, 0, 1). Also return where it mapped the point before."""
    scaled = homography / max(homography[2] @ point, 1e-3)
    position = scaled[:2] @ point
    return _shift(-position) @ scaled, position


def _fit_motion(match: Match, mask: np.ndarray, facing: Facing) -> np.ndarray:
    """Return the homography to the next frame, with the origin at the frame's centre: background motion plus the region's own."""
    tracks = match.tracks.astype(float)
    points, moves = np.ascontiguousarray(tracks[:, :4]).view(complex).T
    rows, columns = (
        (len(mask) * along + size / 2).astype(int).clip(0, size - 1)
        for along, size in zip((np.imag(points), np.real(points)), mask.shape, strict=True)
    )
    weights = tracks[:, 4] * (cv2.erode(mask, np.ones((5, 5)))[rows, columns] > 0.5)
    background = match.motion.at(points)
    if facing is not UPRIGHT:
        fastest = _MAX_PARALLAX * np.abs(background).max(initial=0) + _OUTLIER_DISTANCE
        weights *= agreement(moves - background, fastest)
    terms = np.zeros(8)
    # The sky has nothing to follow, and moves with the rest of the scene.
    if facing is not CEILING and np.count_nonzero(weights > 0.1) >= _MIN_POINTS:
        terms = _fit_terms(points, moves - background, weights, perspective=facing is FLOOR)
    right, down, growth, roll, stretch, shear, yaw, pitch = terms
    shift = match.motion.shift + complex(right, down)
    twist = match.motion.twist + complex(growth, roll)
    return np.array(
        [
            (1 + twist.real, shear - twist.imag, shift.real),
            (twist.imag, 1 + twist.real + stretch, shift.imag),
            (yaw, pitch, 1),
        ]
    )


def _fit_terms(
    points: np.ndarray, moves: np.ndarray, weights: np.ndarray, *, perspective: bool
) -> np.ndarray:
    """Fit the eight terms of a near-identity homography, or the four of a similarity, by iteratively reweighted least squares.

    Points and their displacements (``moves``) are complex numbers x + iy.
    """
    x, y, one = np.real(points), np.imag(points), np.ones(len(points))
    basis = np.stack([one, 1j * one, points, 1j * points, 1j * y, y, -x * points, -y * points], 1)
    basis[:, 4:] *= perspective
    fitted = median_move(moves, weights)
    terms = np.zeros(8)
    for widening in (4, 2, 1, 1):
        usual_move = np.average(np.abs(fitted * one), weights=weights)
        tolerance = widening * (_OUTLIER_DISTANCE + _OUTLIER_SHARE * usual_move)
        inlier_weights = weights * agreement(moves - fitted, float(tolerance))
        weighted = basis.conj().T * inlier_weights / inlier_weights.sum()
        normal = np.real(weighted @ basis) + _STIFFNESS * np.diag([0, 0, 1, 1, 1, 1, 1, 1])
        terms = np.linalg.solve(normal, np.real(weighted @ moves))
        fitted = basis @ terms
    return terms
