"""Geometric distortions of a frame: camera shake, zoom, refraction, ripples, and plants that bend in the wind.

:class:`~soundini.kit.Canvas` exposes them to effects. A *unit* is a pixel of a frame that is 540 pixels high. Shaking a detailed
frame changes the luminance of large areas, so fast shakes are limited like flashes (WCAG 2.3.1).
"""

from dataclasses import dataclass, field

import cv2
import numpy as np

from soundini.base.pixels import blur, grey, smoothstep
from soundini.kit.scene import Scene

GUST_SPEED = 450.0  # units per second at which gusts cross the frame
MAX_STRETCH = 0.2  # maximum local stretch of the frame by bending; more would smear it
FULL_BEND_HEIGHT = 0.25  # plants at least this tall (frame heights) bend by the full distance
SHAKE_SECONDS = 0.06  # interval between the camera's random positions
ROLL_SECONDS = 0.11  # interval between its random angles
SWAY_SECONDS = 0.22  # replaces both where shaking would flash: under three flashes a second
SAFE_LUMINANCE_SWING = 0.07  # maximum amplitude; a flash needs 0.1 from peak to peak
GRACE_SECONDS = 0.2  # the limit ignores this time after an onset: too short for three flashes
ZOOM_BLUR_PASSES = 3  # each doubles the number of averaged copies
DISPERSION = 0.14  # fraction by which blue is refracted more than green, and green more than red


@dataclass
class CameraMove:
    """The motion of the camera, which is applied after everything else is drawn.

    Args:
        shift: right and down, pixels.
        roll: degrees, around the middle.
        zoom: affine map of the frame, ``[3, 3]``.
    """

    shift: np.ndarray = field(default_factory=lambda: np.zeros(2))
    roll: float = 0.0
    zoom: np.ndarray = field(default_factory=lambda: np.eye(3))

    def shake(
        self, scene: Scene, image: np.ndarray, pixels: float, roll: float, fade: float | None
    ) -> None:
        """Add a shake, split into the largest fast part that does not flash and a slow sway for the rest."""
        decay = np.exp(-GRACE_SECONDS / fade) if fade else 1
        amplitude = decay * (abs(pixels) + np.radians(abs(roll)) * max(scene.size) / 3)
        swing = float(amplitude * _steepest_luminance_slope(image))
        fast_share = SAFE_LUMINANCE_SWING / max(SAFE_LUMINANCE_SWING, swing)
        for share, min_period in ((fast_share, 0), (1 - fast_share, SWAY_SECONDS)):
            jitter = _jitter(scene, "shake", max(SHAKE_SECONDS, min_period), fade)
            self.shift += share * pixels * jitter
            jitter = _jitter(scene, "roll", max(ROLL_SECONDS, min_period), fade)
            self.roll += share * roll * jitter[0]

    def apply(self, image: np.ndarray) -> np.ndarray:
        """Return the image with the camera's motion applied. The border is padded by reflection."""
        height, width = image.shape[:2]
        matrix = cv2.getRotationMatrix2D((width / 2, height / 2), self.roll, 1) @ self.zoom
        matrix[:, 2] += self.shift
        corners = np.array([[0, width, 0, width], [0, 0, height, height], [1, 1, 1, 1]])
        if np.abs(matrix @ corners - corners[:2]).max() < 0.02:
            return image
        return cv2.warpAffine(image, matrix, (width, height), borderMode=cv2.BORDER_REFLECT)


def warp(image: np.ndarray, rows: np.ndarray, columns: np.ndarray) -> np.ndarray:
    """Sample an image at the given rows and columns. The border is padded by reflection."""
    return cv2.remap(image, columns, rows, cv2.INTER_LINEAR, borderMode=cv2.BORDER_REFLECT)


def _steepest_luminance_slope(image: np.ndarray) -> float:
    """Return the maximum change of luminance per pixel of shift, over windows of a sixth of the frame's sides."""
    small = cv2.resize(image, (96, 96)).clip(0, 1)
    areas = cv2.blur(grey(small**2.2), (16, 16))[8:-7:4, 8:-7:4]
    return float(np.hypot(*np.gradient(areas, *np.divide(image.shape[:2], 24))).max())


def _jitter(scene: Scene, name: str, period: float, fade: float | None) -> np.ndarray:
    """Return two numbers in [-1, 1] that glide to new random values in every period, and decay after an onset."""
    decay = 1.0 if fade is None else float(np.exp(-scene.moment.age / fade))
    number, fraction = divmod(scene.moment.time / period, 1)
    before, after = (scene.draws(name, int(number) + k).rng.uniform(-1, 1, 2) for k in (0, 1))
    return decay * (before + fraction * (after - before))


def zoom_matrix(growth: float, row: float, column: float) -> np.ndarray:
    """Return the affine map that enlarges an image by a fraction around a point, ``[3, 3]``."""
    return np.array([[1 + growth, 0, -growth * column], [0, 1 + growth, -growth * row], [0, 0, 1]])


def zoom_blur(image: np.ndarray, growth: float, row: float, column: float) -> np.ndarray:
    """Apply the motion blur of a zoom by the fraction ``growth`` around a point."""
    blurred = cv2.convertScaleAbs(image, alpha=255)
    for halving in range(1, ZOOM_BLUR_PASSES + 1):
        matrix = zoom_matrix(growth / 2**halving, row, column)[:2]
        size = blurred.shape[1::-1]
        larger = cv2.warpAffine(blurred, matrix, size, borderMode=cv2.BORDER_REFLECT)
        blurred = cv2.addWeighted(blurred, 0.5, larger, 0.5, 0)
    return np.divide(blurred, 255, dtype=np.float32)


def refract(scene: Scene, image: np.ndarray, down: np.ndarray, right: np.ndarray) -> np.ndarray:
    """Displace an image by offsets in pixels, with chromatic aberration."""
    offsets = scene.enlarged(cv2.merge([right, down]))
    identity = cv2.merge([*np.indices(scene.size, np.float32)[::-1]])
    channels = []
    for number, channel in enumerate(cv2.split(image)):
        source = cv2.scaleAdd(offsets, DISPERSION * (1 - number) - 1, identity)
        channels.append(warp(channel, *cv2.split(source)[::-1]))
    return cv2.merge(channels)


def ripple_map(scene: Scene, distance: float) -> tuple[np.ndarray, np.ndarray]:
    """Return the source row and column of each pixel for the ripples of water, which displace it by ``distance`` units."""
    unit = scene.unit
    time = scene.moment.time
    rows = np.arange(scene.size[0], dtype=np.float32)[:, None]
    columns = np.arange(scene.size[1], dtype=np.float32)
    amplitude = np.float32(distance * unit) * scene.soft_matte
    down = np.float32(0.7) * np.sin(np.float32(0.9 * time) + columns / np.float32(120 * unit))
    right = np.sin(np.float32(1.3 * time) + rows / np.float32(80 * unit))
    return amplitude * down + rows, amplitude * right + columns


def bending_map(scene: Scene, distance: float) -> tuple[np.ndarray, np.ndarray]:
    """Return the source row and column of each pixel when gusts bend plants by ``distance`` units. Rigid objects stay."""
    plants = scene.coarse_parts("plants")
    flexible = cv2.erode(plants + scene.coarse_parts("sky"), np.ones((3, 3)))
    height_above_root = np.cumsum(plants[::-1], 0)[::-1] / (FULL_BEND_HEIGHT * len(plants))
    rows, columns = scene.coarse_grid
    travelled = np.copysign(GUST_SPEED, distance).item() * scene.unit * scene.moment.time
    moving_grid = (rows, columns - travelled)
    gusts = scene.noise("gusts", 300 * scene.unit, moving_grid, octaves=2)
    twigs = scene.noise("twigs", 30 * scene.unit, period=0.15, octaves=1)
    bend = blur(smoothstep(flexible, 0.5, 0.9), 1) * blur(height_above_root.clip(0, 1), 2) * gusts
    shift = abs(distance) * scene.unit * bend * (0.75 + 0.5 * twigs)
    shift[:, [0, -1]] = 0  # nothing was filmed beyond the border
    # Limit the slope of the shift from both sides.
    slope = MAX_STRETCH * columns
    shift = np.minimum.accumulate(shift - slope, 1) + slope
    shift = np.minimum.accumulate((shift + slope)[:, ::-1], 1)[:, ::-1] - slope
    rows, columns = np.indices(scene.size, np.float32)
    columns -= scene.enlarged(np.copysign(shift, distance).astype(np.float32))
    return rows, columns
