"""Scatter pieces of a picture over a plane. They face the camera, so a flower shrinks with distance and is never sheared."""

from itertools import product

import cv2
import numpy as np

from soundini.base.pixels import blur, grey, smoothstep
from soundini.paper.diffusion.noise import stable_seed

_SPACING, _SIDE = (0.36, 0.25), 0.8
"""Distance between billboards (across, in depth), and their side, in sides of the picture."""
_VARIETY = (0.2, 0.25, 0.16)
"""Largest change of a billboard's size, tilt in radians and brightness. Exact copies would show as a pattern."""
_FARTHEST = 0.15
"""Scale, relative to the nearest, below which only the mean colour is shown."""
_MOST = 40
"""Limit of their rows and columns. A plane that has lost its track can stretch without end."""


class Billboards:
    """The pieces of a square picture, ``[side, side, 3]`` in [0, 1]. Their outlines follow the dark gaps between its things.

    Args:
        varies: False in older jobs, whose pieces all have the same size, tilt and brightness.
    """

    def __init__(self, picture: np.ndarray, *, varies: bool = True) -> None:
        self._variety = varies * np.array(_VARIETY)
        side = round(_SIDE * len(picture))
        light = blur(grey(picture), 0.008 * side) - blur(grey(picture), 0.1 * side)
        relief = np.tanh(light / (light.std() + 1e-3))
        radius = np.hypot(*(2 * np.indices((side, side), np.float32) / side - 1))
        self._colour = picture.mean((0, 1))
        self._pieces = []
        for top, left, way in product(
            *[np.linspace(0, len(picture) - side, 3, dtype=int)] * 2, (1, -1)
        ):
            piece = np.s_[top : top + side, left : left + side]
            alpha = smoothstep(radius - 0.1 * relief[piece], 0.89, 0.84)
            self._pieces.append(np.dstack([picture[piece], alpha])[:, ::way].copy())

    def render(self, plane: np.ndarray, size: tuple[int, int]) -> np.ndarray:
        """Draw them from far to near, ``[h, w, 3]``.

        Args:
            plane: the homography from pixels to sides of the picture.
        """
        canvas = np.tile(self._colour, (*size, 1))
        seen = (
            np.array([*product(np.linspace(0, size[1], 9), np.linspace(0, size[0], 33), [1])])
            @ plane.T
        )
        nearest, steps = np.abs(seen[:, 2]).max(), np.array(_SPACING)
        cells = seen[:, :2] / np.maximum(seen[:, 2:], _FARTHEST * nearest) / steps
        middle = np.median(cells, 0)
        first, last = (
            np.clip(x, middle - _MOST, middle + _MOST).astype(int)
            for x in (cells.min(0) - 3, cells.max(0) + 3)
        )
        to_pixels = np.linalg.inv(plane)
        # Even rows come first, and only fill gaps. In one order, the rows would cut each other to slivers.
        rows = sorted(range(first[1], last[1]), key=lambda row: row % 2)
        for row, column in product(rows, range(first[0], last[0])):
            draw = stable_seed(row, column)
            x, y, depth = to_pixels @ (
                *steps * (column + draw % 97 / 300 + row % 4 / 4, row + draw % 89 / 400),
                1,
            )
            if 0.5 < depth * nearest < 1 / _FARTHEST:
                centre = np.array([x, y]) / depth
                across = _SIDE * (to_pixels[:2, 0] - centre * to_pixels[2, 0]) / depth
                # Nearer ones hide its lower half, so its upper half has to stay on its point.
                centre[1] += 0.3 * across[0]
                growth, tilt, gain = self._variety * (draw % np.array([83, 79, 73]) / 39 - 1)
                across = across @ [(1 + growth, tilt), (-tilt, 1 + growth)]
                _paste(canvas, self._pieces[draw % len(self._pieces)], centre, across, 1 + gain)
        return canvas


def _paste(
    canvas: np.ndarray, piece: np.ndarray, centre: np.ndarray, across: np.ndarray, gain: float
) -> None:
    """Lay a round piece over a canvas, given the vector in pixels from its left edge to its right."""
    width = np.hypot(*across)
    corner, end = (
        np.clip(centre + x * width / 2, 0, canvas.shape[1::-1]).astype(int) for x in (-1, 1)
    )
    if not (below := canvas[corner[1] : end[1], corner[0] : end[0]]).size:
        return
    while len(piece) > max(2 * width, 8):
        piece = cv2.resize(piece, (len(piece) // 2,) * 2, interpolation=cv2.INTER_AREA)
    axes = np.array([across, across[::-1] * (-1, 1)]).T / len(piece)
    affine = np.column_stack([axes, centre - corner - axes.sum(1) * (len(piece) - 1) / 2])
    shown = cv2.warpAffine(piece, affine, below.shape[1::-1])
    below += shown[..., 3:] * (np.minimum(float(gain) * shown[..., :3], 1) - below)
