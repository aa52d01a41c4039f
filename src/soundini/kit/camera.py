"""Moving the picture itself: shake, zoom, shock waves, ripples, and plants in the wind."""

from dataclasses import dataclass, field

import cv2
import numpy as np

from soundini.base.pixels import blur, grey, smoothstep
from soundini.kit.scene import Scene

GUST_SPEED = 450.0  # at which gusts cross the picture, units per second
STRETCH = 0.2  # share by which bending may stretch or squeeze a picture; more would smear it
TREE_HEIGHT = 0.25  # from which plants bend fully, picture heights
SHAKE_PERIOD = 0.06  # seconds from one position of a shaking camera to the next
ROLL_PERIOD = 0.11  # the same for its angle
SWAY_PERIOD = 0.22  # the same for both where shaking would flash: under three flashes a second
SAFE_SWING = 0.07  # of the luminance of a large area, to either side; a flash needs 0.1 from one side to the other
FIRST_JOLTS = 0.2  # seconds after a hit that are too few for three flashes
SMEAR_PASSES = 3  # of a zoom blur; each doubles the number of copies
FRINGE = 0.14  # how much further a shock wave bends blue than green, and green than red


@dataclass
class Move:
    """How the camera moves, once all else is drawn.

    Args:
        shift: right and down, pixels.
        roll: degrees, around the middle.
        zoom: affine map of the picture, ``[3, 3]``.
    """

    shift: np.ndarray = field(default_factory=lambda: np.zeros(2))
    roll: float = 0.0
    zoom: np.ndarray = field(default_factory=lambda: np.eye(3))

    def shake(
        self, scene: Scene, picture: np.ndarray, pixels: float, roll: float, fade: float | None
    ) -> None:
        """Add as much of a shake as the picture bears without flashing, and the rest as a slow sway."""
        lasting = np.exp(-FIRST_JOLTS / fade) if fade else 1
        reach = lasting * (abs(pixels) + np.radians(abs(roll)) * max(scene.size) / 3)
        quick = SAFE_SWING / max(SAFE_SWING, float(reach * _steepest(picture)))
        for share, least in ((quick, 0), (1 - quick, SWAY_PERIOD)):
            self.shift += share * pixels * _tremor(scene, "shake", max(SHAKE_PERIOD, least), fade)
            self.roll += share * roll * _tremor(scene, "roll", max(ROLL_PERIOD, least), fade)[0]

    def applied(self, picture: np.ndarray) -> np.ndarray:
        """Return the moved picture, mirrored beyond its border."""
        height, width = picture.shape[:2]
        matrix = cv2.getRotationMatrix2D((width / 2, height / 2), self.roll, 1) @ self.zoom
        matrix[:, 2] += self.shift
        corners = np.array([[0, width, 0, width], [0, 0, height, height], [1, 1, 1, 1]])
        if np.abs(matrix @ corners - corners[:2]).max() < 0.02:
            return picture
        return cv2.warpAffine(picture, matrix, (width, height), borderMode=cv2.BORDER_REFLECT)


def warp(picture: np.ndarray, rows: np.ndarray, columns: np.ndarray) -> np.ndarray:
    """Read a picture at rows and columns, mirrored beyond its border."""
    return cv2.remap(picture, columns, rows, cv2.INTER_LINEAR, borderMode=cv2.BORDER_REFLECT)


def _steepest(picture: np.ndarray) -> float:
    """Return the most by which the luminance of an area of a sixth of each side changes if the picture moves by a pixel."""
    small = cv2.resize(picture, (96, 96)).clip(0, 1)
    areas = cv2.blur(grey(small**2.2), (16, 16))[8:-7:4, 8:-7:4]
    return float(np.hypot(*np.gradient(areas, *np.divide(picture.shape[:2], 24))).max())


def _tremor(scene: Scene, name: str, period: float, fade: float | None) -> np.ndarray:
    """Return two numbers in [-1, 1] that take new values in every period. See :meth:`Canvas.shake` for ``fade``."""
    left = 1.0 if fade is None else float(np.exp(-scene.moment.age / fade))
    number, fraction = divmod(scene.moment.time / period, 1)
    before, after = (scene.draws(name, int(number) + k).rng.uniform(-1, 1, 2) for k in (0, 1))
    return left * (before + fraction * (after - before))


def zoom_matrix(growth: float, row: float, column: float) -> np.ndarray:
    """Return the affine map that enlarges a picture by a fraction around a point, ``[3, 3]``."""
    return np.array([[1 + growth, 0, -growth * column], [0, 1 + growth, -growth * row], [0, 0, 1]])


def smeared(picture: np.ndarray, growth: float, row: float, column: float) -> np.ndarray:
    """Blur a picture as if it grew by a fraction around a point while the shutter is open."""
    levels = cv2.convertScaleAbs(picture, alpha=255)
    for halving in range(1, SMEAR_PASSES + 1):
        matrix = zoom_matrix(growth / 2**halving, row, column)[:2]
        larger = cv2.warpAffine(levels, matrix, levels.shape[1::-1], borderMode=cv2.BORDER_REFLECT)
        levels = cv2.addWeighted(levels, 0.5, larger, 0.5, 0)
    return np.divide(levels, 255, dtype=np.float32)


def refracted(scene: Scene, picture: np.ndarray, down: np.ndarray, right: np.ndarray) -> np.ndarray:
    """Push a picture by two fields of pixels, with the coloured fringes of a lens."""
    push = scene.enlarged(cv2.merge([right, down]))
    places = cv2.merge([*np.indices(scene.size, np.float32)[::-1]])
    channels = []
    for number, channel in enumerate(cv2.split(picture)):
        source = cv2.scaleAdd(push, FRINGE * (1 - number) - 1, places)
        channels.append(warp(channel, *cv2.split(source)[::-1]))
    return cv2.merge(channels)


def ripples(scene: Scene, distance: float) -> tuple[np.ndarray, np.ndarray]:
    """Return the rows and columns that each pixel shows through moving water."""
    unit = scene.unit
    time = scene.moment.time
    rows = np.arange(scene.size[0], dtype=np.float32)[:, None]
    columns = np.arange(scene.size[1], dtype=np.float32)
    reach = np.float32(distance * unit) * scene.soft_matte
    down = np.float32(0.7) * np.sin(np.float32(0.9 * time) + columns / np.float32(120 * unit))
    right = np.sin(np.float32(1.3 * time) + rows / np.float32(80 * unit))
    return reach * down + rows, reach * right + columns


def bent_plants(scene: Scene, distance: float) -> tuple[np.ndarray, np.ndarray]:
    """Return the rows and columns that each pixel shows when gusts bend plants. What is rigid stays."""
    plants = scene.coarse_parts("plants")
    soft = cv2.erode(plants + scene.coarse_parts("sky"), np.ones((3, 3)))
    tall = np.cumsum(plants[::-1], 0)[::-1] / (TREE_HEIGHT * len(plants))
    rows, columns = scene.coarse_grid
    passing = (
        rows,
        columns - np.copysign(GUST_SPEED, distance).item() * scene.unit * scene.moment.time,
    )
    gusts = scene.noise("gusts", 300 * scene.unit, passing, octaves=2)
    twigs = scene.noise("twigs", 30 * scene.unit, period=0.15, octaves=1)
    bend = blur(smoothstep(soft, 0.5, 0.9), 1) * blur(tall.clip(0, 1), 2) * gusts
    shift = abs(distance) * scene.unit * bend * (0.75 + 0.5 * twigs)
    shift[:, [0, -1]] = 0  # nothing was filmed beyond the border
    slope = STRETCH * columns
    shift = np.minimum.accumulate(shift - slope, 1) + slope
    shift = np.minimum.accumulate((shift + slope)[:, ::-1], 1)[:, ::-1] - slope
    rows, columns = np.indices(scene.size, np.float32)
    columns -= scene.enlarged(np.copysign(shift, distance).astype(np.float32))
    return rows, columns
