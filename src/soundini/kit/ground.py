"""The ground as a level plane in perspective."""

from copy import copy

import cv2
import numpy as np

from soundini.base.pixels import blur, lerp
from soundini.base.resize import shrink
from soundini.kit.layout import SceneMap
from soundini.kit.scene import Scene
from soundini.scene.parts import FOREGROUND

FOCAL_LENGTH = 1.5  # picture heights
MAX_TURN = 0.3  # distance that the vanishing point can have from the middle, picture widths
UNSEEN_GROUND = (
    0.04  # from the vanishing point down to where the ground comes into sight, picture heights
)
FARTHEST = 0.02  # nearness at the horizon, and of everything above it
RESOLVED = 0.25  # nearness down to which noise on the ground is in true perspective


def nearness(scene: Scene) -> np.ndarray:
    """Return the size of things on the ground at each row, relative to the lowest row: ``[H]``, nearly 0 from the horizon up.

    The horizon is at the height of the camera, which is above the row where the ground comes into sight.
    """
    height = scene.size[0]
    if scene.has_layout:
        horizon = scene.layout.horizon + scene.moment.camera[1] / height
    else:  # where the ground would begin without gaps; unlike its first row, that hardly changes between frames
        horizon = 1 - scene.coverage("ground", "water", *FOREGROUND)
    top = vanishing_row(horizon) * height
    rows = np.arange(height, dtype=np.float32)
    return np.clip((rows - top) / (height - top), FARTHEST, 1).astype(np.float32)


def in_view(scene: Scene, known: SceneMap) -> np.ndarray:
    """Return what a frame shows of a map of its shot, as a coarse field."""
    (rows, columns), (right, down) = scene.coarse_grid, scene.moment.camera
    return known.at((rows - down) / scene.size[0], (columns - right) / scene.size[0])


def vanishing_row(horizon: float) -> float:
    """Return the row of the vanishing point for ground that begins at a row, both in picture heights."""
    return min(max(horizon - UNSEEN_GROUND, 0.0), 0.6)


def vanishing_shift(camera: float, width: float) -> float:
    """Return how far the vanishing point follows a shift of the scene to the right. It never leaves the picture."""
    return MAX_TURN * width * float(np.tanh(camera / (MAX_TURN * width)))


class Plane:
    """A level surface in perspective, which stays with the scene when the camera moves.

    Args:
        near: :func:`nearness` of each row that is drawn.
        step: pixels from one column that is drawn to the next.

    Attributes:
        away: distance of each row beyond the lowest one, in pixels of the lowest row, like all lengths on the plane: ``[R]``.
        across: how far to the right each point is: ``[R, W]``.
        middle: how far away tiles begin at each point, if not at the lowest row: ``[R, W]``.
        slid: how far the camera has left what was in the middle behind.
        advanced: how far it has come forwards. ``away`` includes it.
    """

    def __init__(self, scene: Scene, near: np.ndarray, step: float = 1) -> None:
        height, width = scene.size
        camera = scene.moment.camera[0]
        # A camera that turns moves near and far things alike.
        turned = vanishing_shift(camera, width)
        right, forwards = (
            scene.layout.drift if scene.has_layout and not scene.has_region else (0, 0)
        )
        zoom, reach = (scene.layout.zoom, scene.layout.reach) if scene.has_layout else (1, 1)
        self.near = near
        self._reach = np.float32(reach)
        self.step = step
        self.slid = camera - turned - right * height
        self.advanced = forwards * height
        self.focal_length = np.float32(FOCAL_LENGTH * height * zoom * reach)
        self._lens = self.advanced - FOCAL_LENGTH * height
        self.away = (self.focal_length / near + self._lens).astype(np.float32)
        self.middle: np.ndarray | None = None
        columns = np.arange(0, width, step, dtype=np.float32) - np.float32(width / 2 + turned)
        self.across = self._reach * columns / near[:, None].astype(np.float32) - np.float32(
            self.slid
        )

    def project(self, away: np.ndarray, across: np.ndarray) -> tuple[np.ndarray, ...]:
        """Return the row of the plane, the column of the picture and the nearness of points on the plane."""
        near = self.focal_length / np.maximum(away - self._lens, 1)
        last = self.near[-1]
        rows = len(self.near) - 1 + (near - last) / (last - self.near[-2])
        first_column = (self.across[-1, 0] + self.slid) * last
        return rows, ((across + self.slid) * near - first_column) / self._reach, near

    def every_second_column(self) -> Plane:
        """Return half of the columns. Tiles keep the sharpness that they have on the whole plane."""
        half = copy(self)
        half.across = self.across[:, ::2].copy()
        half.middle = None if self.middle is None else self.middle[:, ::2]
        return half

    def seen_at(self, part: slice, rows: np.ndarray) -> Plane:
        """Return the points that the pixels of some rows show if each shows another row of the plane: ``[r, w]``."""
        # Nearness is linear below the horizon.
        last = self.near[-1]
        near = (rows - np.float32(len(self.near) - 1)) * (last - self.near[-2])
        near += last
        near.clip(FARTHEST, np.inf, out=near)
        own_near = self.near[part, None]
        seen = copy(self)
        seen.near = self.near[part]
        seen.away = self.away[part]
        seen.across = (self.across[part] + np.float32(self.slid)) * (own_near / near)
        seen.across -= np.float32(self.slid)
        seen.middle = self.focal_length * (1 / own_near - 1 / near)
        return seen


def distance_of(scene: Scene, farthest: float) -> np.ndarray:
    """Return how far away things are, by where they stand on the ground: from 1 at the lowest row to ``farthest``."""
    layers = scene.layers
    height, width = scene.size
    ground = float(scene.coarse_parts("ground", "water").mean())
    hidden = lerp(4.5, 1.8, min(1, 8 * ground))  # the distance of what stands on no ground
    at = 1 / np.maximum(np.append(nearness(scene), 1 / hidden), 1 / farthest).astype(np.float32)
    people = layers.foreground
    # The point of contact is hidden behind and above people. It is taken from next to them.
    own = np.where(people.labels > 0, np.arange(height, dtype=np.float32)[:, None], height)
    visible = np.minimum.accumulate(own[::-1], 0)[::-1] >= scene.contact
    small = (max(1, width // 8), max(1, height // 8))
    soft = 0.004 * height
    known = shrink(visible.astype(np.float32), small)
    behind = shrink(at[scene.contact.astype(np.int32)], small)
    nearby = blur(behind * known, 5 * soft) + 1e-4 * behind
    behind = lerp(nearby / (blur(known, 5 * soft) + 1e-4), behind, known)
    distance = scene.enlarged(blur(behind, soft))
    if len(people.bottom) > 1:
        own_distance = scene.enlarged(at[np.minimum(people.bottom, height - 1)][people.labels])
        distance += (own_distance - distance) * layers.front
    return distance


def ground_noise(
    scene: Scene, name: str, cell: tuple[float, float], spacing: float
) -> tuple[np.ndarray, np.ndarray]:
    """Return noise that lies on the ground, on a :meth:`Scene.grid`, and the nearness of each of its rows.

    Args:
        cell: away from the camera and to the right, in picture heights at the lowest row.
    """
    height = scene.size[0]
    width, count = scene.grid_size(spacing)
    near = cv2.resize(nearness(scene)[:, None], (1, count))[:, 0]
    # Far away the cells stop shrinking, or they would be finer than the grid.
    near = np.where(near > RESOLVED, near, RESOLVED**2 / (2 * RESOLVED - near.clip(0, RESOLVED)))
    plane = Plane(scene, near, scene.size[1] / width)
    away, across = np.broadcast_arrays(plane.away[:, None], plane.across[:, :width])
    right, down = scene.moment.camera  # the noise follows the camera, as the plane does already
    noise = scene.noise(name, (cell[0] * height, cell[1] * height), (away + down, across + right))
    return noise, near[:, None]
