"""The shots of a video and the camera's movement in each, so that effects stay where they are in the scene."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, field

import cv2
import numpy as np

from soundini.parsing.resize import shrink
from soundini.threads import one_thread

COMPARED_SIZE = (192, 108)
"""Width and height at which frames are compared."""
GRID = (16, 18)
"""Columns and rows of the movements that are kept of each frame."""
MIDDLE = slice(GRID[0] * GRID[1] // 2 - 1, GRID[0] * GRID[1] // 2 + 1)
CONTRAST = 45.0
"""Deviation of the light in compared frames. It is made equal, so that a flash is no cut."""
MAX_DIFFERENCE = 26
"""Difference in light, grey levels, up to which a place is the same as in the frame before, after moving."""
LEAST_LIKENESS = 0.5
"""Share of a frame that is the same as in the frame before. Below it, a new shot begins."""
VIEW_STEP = 8
"""Every so many frames of a shot, a small copy is kept."""
VIEW_SIDE = 480
"""Longer side in pixels of the copies that are kept."""
JPEG_QUALITY = 95

_PLACES = np.stack(np.meshgrid(*map(np.arange, COMPARED_SIZE)), -1).astype(np.float32)


@dataclass
class Footage:
    """What is kept of a shot.

    Args:
        first: number of its first frame.
        aspect: width of a frame divided by its height.
        copies: small copies of every :data:`VIEW_STEP`-th frame, as JPEG.
        flows: movement from each frame to the next (right, down) in frame heights, ``float16 [rows, columns, 2]``.
    """

    first: int
    aspect: float
    copies: list[np.ndarray] = field(default_factory=list)
    flows: list[np.ndarray] = field(default_factory=list)

    def picture(self, number: int) -> np.ndarray:
        """Decode one of the copies."""
        picture = cv2.imdecode(self.copies[number], cv2.IMREAD_COLOR)
        assert picture is not None
        return cv2.cvtColor(picture, cv2.COLOR_BGR2RGB)


class CameraPath:
    """Measures how the scene moves in the picture, frame by frame, and finds the cuts.

    Attributes:
        moved: shift of the scene at each frame since the first one of its shot (right, down), in frame heights.
        shots: what is kept of each shot.
    """

    def __init__(self) -> None:
        self.moved: list[tuple[float, float]] = []
        self.shots: list[Footage] = []
        self._before: np.ndarray | None = None
        self._flow: np.ndarray | None = None

    def add(self, frame: np.ndarray) -> None:
        """Add the next frame, ``uint8 [H, W, 3]``."""
        light = _even_light(frame)
        self._flow = None if self._before is None else _flow(self._before, light, self._flow)
        self._before = light
        if self._flow is None:
            height, width = frame.shape[:2]
            self.shots.append(Footage(len(self.moved), width / height))
            self.moved.append((0.0, 0.0))
        else:
            shot = self.shots[-1]
            moves = shrink(self._flow, GRID) / COMPARED_SIZE * (shot.aspect, 1)
            middle = np.sort(moves.reshape(-1, 2), 0)[MIDDLE]  # much faster than np.median
            right, down = middle.mean(0).tolist()
            shot.flows.append(moves.astype(np.float16))
            self.moved.append((self.moved[-1][0] + right, self.moved[-1][1] + down))
        if len(self.shots[-1].flows) % VIEW_STEP == 0:
            self.shots[-1].copies.append(_small_copy(frame))

    @property
    def cuts(self) -> tuple[int, ...]:
        """The frames at which another shot begins."""
        return tuple(shot.first for shot in self.shots[1:])

    def moved_since(self, frames: Sequence[int]) -> np.ndarray:
        """Return the shift at each frame since an earlier one, or since its shot began if that was later: ``[T, 2]``."""
        begins = [shot.first for shot in self.shots for _ in range(len(shot.flows) + 1)]
        path = np.array(self.moved)
        return path - path[np.maximum(begins, frames)]


def _even_light(frame: np.ndarray) -> np.ndarray:
    """Return the light of a small copy, with the same mean and contrast in every frame."""
    small = shrink(frame, COMPARED_SIZE)
    light = cv2.cvtColor(small, cv2.COLOR_RGB2GRAY).astype(np.float32)
    contrast = CONTRAST / max(float(light.std()), 8)
    return np.clip((light - light.mean()) * contrast + 128, 0, 255).astype(np.uint8)


def _flow(before: np.ndarray, after: np.ndarray, last: np.ndarray | None) -> np.ndarray | None:
    """Return the movement between two frames in pixels, or None if there is a cut between them.

    Args:
        last: the movement before, from which the search begins. A fast camera goes on.
    """
    with one_thread():
        engine = cv2.DISOpticalFlow.create(cv2.DISOPTICAL_FLOW_PRESET_FAST)
        flow = engine.calc(before, after, None if last is None else last.copy())  # pyright: ignore[reportCallIssue, reportArgumentType]
        # What has left the picture is black there, and so differs.
        moved = cv2.remap(after, _PLACES + flow, None, cv2.INTER_LINEAR)  # pyright: ignore[reportCallIssue, reportArgumentType]
        difference = cv2.blur(cv2.absdiff(moved, before), (5, 5))
    alike = np.count_nonzero(difference < MAX_DIFFERENCE) / difference.size
    return flow if alike > LEAST_LIKENESS else None


def _small_copy(frame: np.ndarray) -> np.ndarray:
    height, width = frame.shape[:2]
    scale = min(1.0, VIEW_SIDE / max(height, width))
    size = max(1, round(scale * width)), max(1, round(scale * height))
    small = cv2.cvtColor(shrink(frame, size), cv2.COLOR_RGB2BGR)
    return cv2.imencode(".jpg", small, (cv2.IMWRITE_JPEG_QUALITY, JPEG_QUALITY))[1]
