"""Clean the background around a blurred thing, such as a fast runner, before a material gives the thing a sharp outline."""

import cv2
import numpy as np

from soundini.base.pixels import grey, lerp, smoothstep

_BLURRED_STEEPNESS = (2.6, 1.9)
"""An outline goes from sharp to blurred across this range of its gradient over two pixels, divided by its gradient over ten."""
_MAX_RIM_PIXELS = 10


def remove_rim(image: np.ndarray, outside: np.ndarray, reach: float) -> np.ndarray:
    """Replace the blurred fringe of a thing with the background just beyond it, so that no rim of its old colour remains.

    Args:
        outside: the distance of each pixel from the thing, in pixels.
        reach: the maximum distance from the thing at which a pixel may change.
    """
    reach = min(reach, _MAX_RIM_PIXELS)
    rows, columns = np.divmod(np.flatnonzero((outside > 0) & (outside < reach)), outside.shape[1])
    if not len(rows):
        return image
    distance = outside[rows, columns]
    smooth = cv2.blur(outside, (5, 5))
    normals = np.array([cv2.Sobel(smooth, cv2.CV_32F, *x)[rows, columns] for x in ((1, 0), (0, 1))])
    right, down = normals / (np.hypot(*normals) + 1e-3)

    def index_at(target: float) -> np.ndarray:
        """Return the flat index of the pixel on the same normal at some distance from the outline."""
        y = np.rint(rows + (target - distance) * down).astype(int).clip(0, len(outside) - 1)
        x = np.rint(columns + (target - distance) * right).astype(int).clip(0, outside.shape[1] - 1)
        return y * outside.shape[1] + x

    # Tell a blurred outline from a sharp one by its profile along the normal, averaged over a few pixels.
    light = grey(image)
    profile = np.array([light.take(index_at(target)) for target in range(-4, 7, 2)], np.float32)
    steps = 5 * np.abs(np.diff(profile, axis=0)).max(0), np.abs(profile[-1] - profile[0])
    grid = len(outside) // 4 + 1, outside.shape[1] // 4 + 1
    cells = rows // 4 * grid[1] + columns // 4
    sums = (np.bincount(cells, each, grid[0] * grid[1]).reshape(grid) for each in steps)
    steepest, overall = (cv2.blur(each, (5, 5)).take(cells) for each in sums)
    beyond = index_at(reach)
    is_blurred = smoothstep(steepest / (overall + 1e-3), *_BLURRED_STEEPNESS)
    share = is_blurred * (outside.take(beyond) > distance)
    cleaned = image.copy()
    rim, background = image[rows, columns].astype(np.float32), cleaned.reshape(-1, 3)[beyond]
    cleaned[rows, columns] = np.rint(lerp(rim, background, share[:, None]))
    return cleaned
