"""Clean the scene around a blurred thing before a material gives it a sharp outline."""

import cv2
import numpy as np

from soundini.base.pixels import grey, lerp, smoothstep

BLURRED = (2.6, 1.9)
"""Steepness of an outline over two pixels, relative to that over ten, between which it comes to count as blurred."""
WIDEST_RIM = 10
"""Pixels beyond such an outline that lose the colour of the thing, at most."""


def remove_rim(picture: np.ndarray, outside: np.ndarray, reach: float) -> np.ndarray:
    """Replace the fringe of a blurred object with the background just beyond it, so that no dark rim remains.

    Args:
        outside: distance of each pixel from the thing, and ``reach`` the largest that may change.
    """
    reach = min(reach, WIDEST_RIM)
    rows, columns = np.divmod(np.flatnonzero((outside > 0) & (outside < reach)), outside.shape[1])
    if not len(rows):
        return picture
    distance = outside[rows, columns]
    smooth = cv2.blur(outside, (5, 5))
    way = np.array([cv2.Sobel(smooth, cv2.CV_32F, *x)[rows, columns] for x in ((1, 0), (0, 1))])
    right, down = way / (np.hypot(*way) + 1e-3)

    def at(far: float) -> np.ndarray:
        """Return the number of the pixel on the same normal that is so far from the outline."""
        y = np.rint(rows + (far - distance) * down).astype(int).clip(0, len(outside) - 1)
        x = np.rint(columns + (far - distance) * right).astype(int).clip(0, outside.shape[1] - 1)
        return y * outside.shape[1] + x

    light = grey(picture)
    profile = np.array([light.take(at(far)) for far in range(-4, 7, 2)], np.float32)
    steps = 5 * np.abs(np.diff(profile, axis=0)).max(0), np.abs(profile[-1] - profile[0])
    grid = len(outside) // 4 + 1, outside.shape[1] // 4 + 1
    cells = rows // 4 * grid[1] + columns // 4
    sums = (np.bincount(cells, each, grid[0] * grid[1]).reshape(grid) for each in steps)
    steepest, whole = (cv2.blur(each, (5, 5)).take(cells) for each in sums)
    clear = at(reach)
    share = smoothstep(steepest / (whole + 1e-3), *BLURRED) * (outside.take(clear) > distance)
    cleaned = picture.copy()
    cleaned[rows, columns] = np.rint(
        lerp(
            picture[rows, columns].astype(np.float32), cleaned.reshape(-1, 3)[clear], share[:, None]
        )
    )
    return cleaned
