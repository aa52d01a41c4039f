"""Show an image of plants on the ground as billboards: round cut-outs that are scattered over a plane and face the camera.

A flower then shrinks with distance and is never sheared, as it would be on a flat tile. Billboards are the initial image
for sampling a meadow, and the pieces that later bend in the wind.
"""

from collections.abc import Callable
from functools import lru_cache
from itertools import product

import cv2
import numpy as np

from soundini.base.pixels import blur, grey, smoothstep
from soundini.base.seeds import stable_seed

_SPACING = (0.36, 0.25)  # distance between billboards across and in depth, in image sides
_SIDE = 0.8  # side of a billboard, in image sides
_MAX_VARIATIONS = (0.2, 0.25, 0.16)
"""Largest random change of a billboard's size, tilt in radians and brightness. Exact copies would show as a pattern."""
_PIVOT_BELOW_MIDDLE = 0.05  # pivot for bending, in billboard sides; the part below is hidden
_MIN_SCALE = 0.15  # minimum scale relative to the nearest; beyond it, the mean colour is shown
_RANDOM_RANGES = 97, 89, 83, 79, 73, 18
"""Ranges of a billboard's random integers: for its position across and in depth, size, tilt, brightness and piece."""
_MAX_ROWS = 40  # also limits columns, because a badly tracked plane can stretch without end


class Billboards:
    """Round pieces of a square image, ``[side, side, 3]`` in [0, 1]. Their outlines follow the dark gaps between plants."""

    def __init__(self, image: np.ndarray) -> None:
        side = round(_SIDE * len(image))
        light = blur(grey(image), 0.008 * side) - blur(grey(image), 0.1 * side)
        relief = np.tanh(light / (light.std() + 1e-3))
        radius = np.hypot(*(2 * np.indices((side, side), np.float32) / side - 1))
        self._colour = image.mean((0, 1))
        self._pieces = []
        for top, left, mirror in product(
            *[np.linspace(0, len(image) - side, 3, dtype=int)] * 2, (1, -1)
        ):
            piece = np.s_[top : top + side, left : left + side]
            alpha = smoothstep(radius - 0.1 * relief[piece], 0.89, 0.84)
            self._pieces.append(_mipmaps(np.dstack([image[piece], alpha])[:, ::mirror].copy()))

    def render(self, plane: np.ndarray, size: tuple[int, int]) -> np.ndarray:
        """Draw the billboards from far to near, ``[h, w, 3]``.

        Args:
            plane: the homography from pixels to sides of the image.
        """
        canvas = np.tile(self._colour, (*size, 1))
        _, piece_ids, centres, axes, gains = self._scatter(plane, size)
        for piece_id, centre, axis, gain in zip(
            piece_ids, centres, axes, gains.tolist(), strict=True
        ):
            if warped := _warp_piece(canvas, self._pieces[piece_id], centre.item(), axis.item()):
                below, piece, _ = warped
                colours = np.minimum(gain * cv2.cvtColor(piece, cv2.COLOR_RGBA2RGB), 1)
                _blend_in(below, colours, piece)
        return canvas

    def bend(
        self, image: np.ndarray, plane: np.ndarray, lean_at: Callable[[np.ndarray], np.ndarray]
    ) -> np.ndarray:
        """Bend the plants of an image that was sampled from these billboards, by shearing each billboard's area around its roots.

        One warp of the whole image would smear it wherever a plant passes in front of another.

        Args:
            lean_at: gives the shear to the right at positions on the plane, ``[2, 1, N]`` -> ``[1, N]``.
        """
        canvas = image.copy()
        places, piece_ids, centres, axes, _ = self._scatter(plane, (len(image), image.shape[1]))
        leans = lean_at(places[:, None])[0].tolist() if len(piece_ids) else []
        for piece_id, centre, axis, lean in zip(piece_ids, centres, axes, leans, strict=True):
            if warped := _warp_piece(
                canvas, self._pieces[piece_id], centre.item(), axis.item(), lean
            ):
                below, piece, shear = warped
                size, border = below.shape[1::-1], cv2.BORDER_REFLECT
                _blend_in(below, cv2.warpAffine(image, shear, size, borderMode=border), piece)
        return canvas

    def _scatter(self, plane: np.ndarray, size: tuple[int, int]) -> tuple[np.ndarray, ...]:
        """Lay out the visible billboards from far to near.

        Returns:
            For each: its position on the plane, the index of its piece, its centre in pixels, the vector from its left edge
                to its right, and its brightness. Centres and vectors are complex numbers x + iy.
        """
        probes = product(np.linspace(0, size[1], 9), np.linspace(0, size[0], 33), [1])
        samples = np.array([*probes]) @ plane.T
        nearest, steps = max(samples[:, 2].max(), 1e-6), np.array(_SPACING)
        cells = samples[:, :2] / np.maximum(samples[:, 2:], _MIN_SCALE * nearest) / steps
        middle = np.median(cells, 0)
        first, last = (
            np.clip(x, middle - _MAX_ROWS, middle + _MAX_ROWS).astype(int)
            for x in (cells.min(0) - 3, cells.max(0) + 3)
        )
        to_pixels = np.linalg.inv(plane)
        # Even rows are drawn first, and only fill gaps. In strict order, each row would leave only a sliver of the one before.
        rows = sorted(range(first[1], last[1]), key=lambda row: row % 2)
        cells = np.array([*product(rows, range(first[0], last[0]))]).reshape(-1, 2)
        randoms = np.array([_random_integers(*cell) for cell in cells.tolist()])
        randoms = randoms.reshape(-1, len(_RANDOM_RANGES))
        row, column = cells.T
        places = np.array([column + randoms[:, 0] / 300 + row % 4 / 4, row + randoms[:, 1] / 400])
        *pixels, depth = to_pixels @ np.vstack([steps[:, None] * places, np.ones(len(cells))])
        is_visible = (depth * nearest > 0.5) & (depth * nearest < 1 / _MIN_SCALE)
        depth, randoms = depth[is_visible], randoms[is_visible]
        centres = (pixels[0] + 1j * pixels[1])[is_visible] / depth
        axes = _SIDE * (complex(*to_pixels[:2, 0]) - centres * to_pixels[2, 0]) / depth
        # Nearer billboards hide the lower half, so anchor each billboard by its upper half.
        centres += 0.3j * axes.real
        growth, tilt, gain = (np.array(_MAX_VARIATIONS) * (randoms[:, 2:5] / 39 - 1)).T
        axes *= 1 + growth + 1j * tilt
        return (steps[:, None] * places)[:, is_visible], randoms[:, 5], centres, axes, 1 + gain


@lru_cache(4 * _MAX_ROWS**2)
def _random_integers(row: int, column: int) -> list[int]:
    draw = stable_seed(row, column)
    return [draw % modulus for modulus in _RANDOM_RANGES]


def _mipmaps(piece: np.ndarray) -> list[np.ndarray]:
    if len(piece) <= 8:
        return [piece]
    half = cv2.resize(piece, (len(piece) // 2,) * 2, interpolation=cv2.INTER_AREA)
    return [piece, *_mipmaps(half)]


def _warp_piece(
    canvas: np.ndarray, mipmaps: list[np.ndarray], centre: complex, axis: complex, lean: float = 0.0
) -> tuple[np.ndarray, np.ndarray, np.ndarray] | None:
    """Warp a round piece onto a canvas, given its centre and the vector from its left edge to its right, in pixels.

    Returns:
        The canvas below the piece, the warped piece, and the shear from the whole canvas to that part. None if the piece lies
            outside the canvas.
    """
    radius = abs(axis) / 2
    half_width = radius * (1 + abs(lean) / 2)
    left, right = (max(0, int(centre.real + x)) for x in (-half_width, half_width))
    top, bottom = (max(0, int(centre.imag + y)) for y in (-radius, radius))
    if not (below := canvas[top:bottom, left:right]).size:
        return None
    piece = next((each for each in mipmaps if len(each) <= 4 * radius), mipmaps[-1])
    step = axis / len(piece)
    corner = centre - step * (1 + 1j) * (len(piece) - 1) / 2
    affine = (step.real, -step.imag, corner.real), (step.imag, step.real, corner.imag), (0, 0, 1)
    pivot = centre.imag + _PIVOT_BELOW_MIDDLE * abs(axis)
    shear = np.array([(1, -lean, lean * pivot - left), (0, 1, -top)])
    return below, cv2.warpAffine(piece, shear @ affine, below.shape[1::-1]), shear


def _blend_in(below: np.ndarray, colours: np.ndarray, piece: np.ndarray) -> None:
    alpha = cv2.extractChannel(piece, 3)
    below[:] = cv2.blendLinear(colours, below, alpha, 1 - alpha)
