"""Scatter pieces of a picture over a plane. They face the camera, so a flower shrinks with distance and is never sheared."""

from collections.abc import Callable
from functools import lru_cache
from itertools import product

import cv2
import numpy as np

from soundini.base.pixels import blur, grey, smoothstep
from soundini.base.seeds import stable_seed

_SPACING, _SIDE = (0.36, 0.25), 0.8
"""Distance between billboards (across, in depth), and their side, in sides of the picture."""
_VARIETY = (0.2, 0.25, 0.16)
"""Largest change of a billboard's size, tilt in radians and brightness. Exact copies would show as a pattern."""
_ROOT = 0.05
"""Distance below its middle from which a billboard bends, in its sides. Nearer ones hide the rest."""
_FARTHEST = 0.15
"""Scale, relative to the nearest, below which only the mean colour is shown."""
_MODULI = 97, 89, 83, 79, 73, 18
"""Ranges of a billboard's random numbers: for its place (across, in depth), size, tilt, brightness and piece."""
_MOST = 40
"""Limit of their rows and columns. A plane that has lost its track can stretch without end."""


class Billboards:
    """The pieces of a square picture, ``[side, side, 3]`` in [0, 1]. Their outlines follow the dark gaps between its things."""

    def __init__(self, picture: np.ndarray) -> None:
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
            self._pieces.append(_halvings(np.dstack([picture[piece], alpha])[:, ::way].copy()))

    def render(self, plane: np.ndarray, size: tuple[int, int]) -> np.ndarray:
        """Draw them from far to near, ``[h, w, 3]``.

        Args:
            plane: the homography from pixels to sides of the picture.
        """
        canvas = np.tile(self._colour, (*size, 1))
        _, numbers, centres, across, gains = self._place(plane, size)
        for number, centre, way, gain in zip(numbers, centres, across, gains.tolist(), strict=True):
            if found := _warp(canvas, self._pieces[number], centre.item(), way.item()):
                below, shown, _ = found
                _lay(below, np.minimum(gain * cv2.cvtColor(shown, cv2.COLOR_RGBA2RGB), 1), shown)
        return canvas

    def bend(
        self, picture: np.ndarray, plane: np.ndarray, lean_at: Callable[[np.ndarray], np.ndarray]
    ) -> np.ndarray:
        """Cut each out of a picture that was made from them, and lay it back leaning from its roots.

        One warp of the whole picture would smear it wherever a plant passes in front of another.

        Args:
            lean_at: gives the shear to the right at places on the plane, ``[2, 1, N]`` -> ``[1, N]``.
        """
        canvas = picture.copy()
        places, numbers, centres, across, _ = self._place(plane, (len(picture), picture.shape[1]))
        leans = lean_at(places[:, None])[0].tolist() if len(numbers) else []
        for number, centre, way, lean in zip(numbers, centres, across, leans, strict=True):
            if found := _warp(canvas, self._pieces[number], centre.item(), way.item(), lean):
                below, shown, shear = found
                size, border = below.shape[1::-1], cv2.BORDER_REFLECT
                _lay(below, cv2.warpAffine(picture, shear, size, borderMode=border), shown)
        return canvas

    def _place(self, plane: np.ndarray, size: tuple[int, int]) -> tuple[np.ndarray, ...]:
        """Return those in view from far to near: their places on the plane, pieces, centres, ways across, and gains."""
        seen = (
            np.array([*product(np.linspace(0, size[1], 9), np.linspace(0, size[0], 33), [1])])
            @ plane.T
        )
        nearest, steps = max(seen[:, 2].max(), 1e-6), np.array(_SPACING)
        cells = seen[:, :2] / np.maximum(seen[:, 2:], _FARTHEST * nearest) / steps
        middle = np.median(cells, 0)
        first, last = (
            np.clip(x, middle - _MOST, middle + _MOST).astype(int)
            for x in (cells.min(0) - 3, cells.max(0) + 3)
        )
        to_pixels = np.linalg.inv(plane)
        # Even rows come first, and only fill gaps. In one order, the rows would cut each other to slivers.
        rows = sorted(range(first[1], last[1]), key=lambda row: row % 2)
        cells = np.array([*product(rows, range(first[0], last[0]))]).reshape(-1, 2)
        draws = np.array([_draws(*cell) for cell in cells.tolist()]).reshape(-1, len(_MODULI))
        row, column = cells.T
        places = np.array([column + draws[:, 0] / 300 + row % 4 / 4, row + draws[:, 1] / 400])
        *pixels, depth = to_pixels @ np.vstack([steps[:, None] * places, np.ones(len(cells))])
        is_seen = (depth * nearest > 0.5) & (depth * nearest < 1 / _FARTHEST)
        depth, draws = depth[is_seen], draws[is_seen]
        centres = (pixels[0] + 1j * pixels[1])[is_seen] / depth
        across = _SIDE * (complex(*to_pixels[:2, 0]) - centres * to_pixels[2, 0]) / depth
        # Nearer ones hide its lower half, so its upper half has to stay on its point.
        centres += 0.3j * across.real
        growth, tilt, gain = (np.array(_VARIETY) * (draws[:, 2:5] / 39 - 1)).T
        across *= 1 + growth + 1j * tilt
        return (steps[:, None] * places)[:, is_seen], draws[:, 5], centres, across, 1 + gain


@lru_cache(4 * _MOST**2)
def _draws(row: int, column: int) -> list[int]:
    draw = stable_seed(row, column)
    return [draw % modulus for modulus in _MODULI]


def _halvings(piece: np.ndarray) -> list[np.ndarray]:
    if len(piece) <= 8:
        return [piece]
    half = cv2.resize(piece, (len(piece) // 2,) * 2, interpolation=cv2.INTER_AREA)
    return [piece, *_halvings(half)]


def _warp(
    canvas: np.ndarray, sizes: list[np.ndarray], centre: complex, across: complex, lean: float = 0.0
) -> tuple[np.ndarray, np.ndarray, np.ndarray] | None:
    """Fit a round piece to a canvas, given it in several sizes, and the way in pixels from its left edge to its right.

    Returns:
        The part of the canvas below it, the piece there, and the shear from the canvas to that part. None if it lies outside.
    """
    reach = abs(across) / 2
    wide = reach * (1 + abs(lean) / 2)
    left, right = (max(0, int(centre.real + x)) for x in (-wide, wide))
    top, bottom = (max(0, int(centre.imag + y)) for y in (-reach, reach))
    if not (below := canvas[top:bottom, left:right]).size:
        return None
    piece = next((each for each in sizes if len(each) <= 4 * reach), sizes[-1])
    axis = across / len(piece)
    corner = centre - axis * (1 + 1j) * (len(piece) - 1) / 2
    affine = (axis.real, -axis.imag, corner.real), (axis.imag, axis.real, corner.imag), (0, 0, 1)
    shear = np.array([(1, -lean, lean * (centre.imag + _ROOT * abs(across)) - left), (0, 1, -top)])
    return below, cv2.warpAffine(piece, shear @ affine, below.shape[1::-1]), shear


def _lay(below: np.ndarray, colours: np.ndarray, piece: np.ndarray) -> None:
    alpha = cv2.extractChannel(piece, 3)
    below[:] = cv2.blendLinear(colours, below, alpha, 1 - alpha)
