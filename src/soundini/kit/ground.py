"""The ground as a level plane in perspective, on which effects lay waves, cracks and puddles.

The *nearness* of a row is the size of things on the ground there, relative to their size in the frame's lowest row. It falls
linearly to 0 at the vanishing point. Lengths on the plane are measured in pixels of the lowest row.
"""

from copy import copy

import cv2
import numpy as np

from soundini.kit.layout import SceneMap
from soundini.kit.scene import Scene
from soundini.scene.parts import FOREGROUND

FOCAL_LENGTH = 1.5  # frame heights
MAX_VANISHING_SHIFT = 0.3  # maximum offset of the vanishing point from the centre, frame widths
UNSEEN_GROUND = 0.04  # frame heights from the vanishing point down to the first visible ground
MIN_NEARNESS = 0.02  # the nearness at and above the horizon
RESOLVED_NEARNESS = 0.25  # noise on the ground is in true perspective down to this nearness


def nearness(scene: Scene) -> np.ndarray:
    """Return the nearness of each row, ``[H]``."""
    height = scene.size[0]
    if scene.has_layout:
        horizon = scene.layout.horizon + scene.moment.camera[1] / height
    else:
        # Unlike the ground's first row, its area hardly changes between frames.
        horizon = 1 - scene.coverage("ground", "water", *FOREGROUND)
    top = vanishing_row(horizon) * height
    rows = np.arange(height, dtype=np.float32)
    return np.clip((rows - top) / (height - top), MIN_NEARNESS, 1).astype(np.float32)


def crop_to_frame(scene: Scene, scene_map: SceneMap) -> np.ndarray:
    """Crop a map of the whole shot to this frame's view. The result has an eighth of the frame's size."""
    (rows, columns), (right, down) = scene.coarse_grid, scene.moment.camera
    return scene_map.at((rows - down) / scene.size[0], (columns - right) / scene.size[0])


def vanishing_row(horizon: float) -> float:
    """Return the row of the vanishing point for ground that begins at a row, both in frame heights."""
    return min(max(horizon - UNSEEN_GROUND, 0.0), 0.6)


def vanishing_shift(camera: float, width: float) -> float:
    """Return the vanishing point's shift when the scene has shifted right by ``camera``. The point never leaves the frame."""
    return MAX_VANISHING_SHIFT * width * float(np.tanh(camera / (MAX_VANISHING_SHIFT * width)))


class Plane:
    """The ground coordinates of a grid of pixels. They stay attached to the scene when the camera moves.

    Args:
        near: the nearness of each row of the grid.
        step: pixels from one column of the grid to the next.

    Attributes:
        away: the distance of each row beyond the lowest row of the shot's first frame, ``[R]``.
        across: how far to the right each point lies, ``[R, W]``.
        away_offset: what :meth:`displaced` subtracts from ``away`` at each point, ``[R, W]``.
        camera_right: the ground's shift to the right from the camera's travel, without its panning.
        camera_forward: how far the camera has come forwards. ``away`` includes it.
    """

    def __init__(self, scene: Scene, near: np.ndarray, step: float = 1) -> None:
        height, width = scene.size
        camera = scene.moment.camera[0]
        # A camera that turns moves near and far things alike.
        turned = vanishing_shift(camera, width)
        drifts = scene.has_layout and not scene.has_region
        right, forwards = scene.layout.drift if drifts else (0, 0)
        zoom, reach = (scene.layout.zoom, scene.layout.reach) if scene.has_layout else (1, 1)
        self.near = near
        self._reach = np.float32(reach)
        self.step = step
        self.camera_right = camera - turned - right * height
        self.camera_forward = forwards * height
        self.focal_length = np.float32(FOCAL_LENGTH * height * zoom * reach)
        self._camera_away = self.camera_forward - FOCAL_LENGTH * height
        self.away = (self.focal_length / near + self._camera_away).astype(np.float32)
        self.away_offset: np.ndarray | None = None
        columns = np.arange(0, width, step, dtype=np.float32) - np.float32(width / 2 + turned)
        self.across = self._reach * columns / near[:, None].astype(np.float32)
        self.across -= np.float32(self.camera_right)

    def project(self, away: np.ndarray, across: np.ndarray) -> tuple[np.ndarray, ...]:
        """Return the row, the column and the nearness at which points of the plane appear."""
        near = self.focal_length / np.maximum(away - self._camera_away, 1)
        last = self.near[-1]
        rows = len(self.near) - 1 + (near - last) / (last - self.near[-2])
        first_column = (self.across[-1, 0] + self.camera_right) * last
        return rows, ((across + self.camera_right) * near - first_column) / self._reach, near

    def every_second_column(self) -> Plane:
        """Return the plane at half its horizontal resolution. Tiles projected onto it keep their full-resolution mipmap level."""
        half = copy(self)
        half.across = self.across[:, ::2].copy()
        half.away_offset = None if self.away_offset is None else self.away_offset[:, ::2]
        return half

    def displaced(self, part: slice, shown_rows: np.ndarray) -> Plane:
        """Return the rows ``part`` of the plane, displaced by waves: each pixel shows the ground at its row in ``shown_rows``."""
        # Nearness is linear below the horizon.
        last = self.near[-1]
        near = (shown_rows - np.float32(len(self.near) - 1)) * (last - self.near[-2])
        near += last
        near.clip(MIN_NEARNESS, np.inf, out=near)
        flat_near = self.near[part, None]
        plane = copy(self)
        plane.near = self.near[part]
        plane.away = self.away[part]
        plane.across = (self.across[part] + np.float32(self.camera_right)) * (flat_near / near)
        plane.across -= np.float32(self.camera_right)
        plane.away_offset = self.focal_length * (1 / flat_near - 1 / near)
        return plane


def ground_noise(
    scene: Scene, name: str, cell: tuple[float, float], spacing: float
) -> tuple[np.ndarray, np.ndarray]:
    """Return noise that lies on the ground, on ``scene.grid(spacing)``, and the nearness of each row of that grid.

    Args:
        cell: the depth and width of the noise's features, in frame heights at the lowest row.
    """
    height = scene.size[0]
    width, count = scene.grid_size(spacing)
    near = cv2.resize(nearness(scene)[:, None], (1, count))[:, 0]
    # Far away the features stop shrinking, or they would be finer than the grid.
    limited = RESOLVED_NEARNESS**2 / (2 * RESOLVED_NEARNESS - near.clip(0, RESOLVED_NEARNESS))
    near = np.where(near > RESOLVED_NEARNESS, near, limited)
    plane = Plane(scene, near, scene.size[1] / width)
    away, across = np.broadcast_arrays(plane.away[:, None], plane.across[:, :width])
    right, down = scene.moment.camera  # cancels the noise's camera shift; the plane has its own
    noise = scene.noise(name, (cell[0] * height, cell[1] * height), (away + down, across + right))
    return noise, near[:, None]
