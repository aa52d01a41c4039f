"""Where something happens in a shot. Rows and columns are in frame heights."""

from __future__ import annotations

import numpy as np

from soundini.kit.layout import GRID_ROWS, Shot, View
from soundini.kit.pixels import blur, grey
from soundini.parsing.layers import FOREGROUND, LIVING

SPOT = 4.0  # deviation of the place over which movement is summed, cells of the grid
STILL = 0.01  # change of light that counts as noise
SCENERY = 0.15  # weight of movement in what is no figure


def busiest(shot: Shot) -> list[list[float]]:
    """Return the row and column where the picture moves most, in each frame. The camera's own movement does not count."""
    views = shot.views
    shifts = shot.shifts
    lights = [grey(view.colors) for view in views]
    spots = []
    for number, view in enumerate(views):
        changes = [
            np.abs(lights[number] - np.roll(lights[other], shifts[number] - shifts[other], (0, 1)))
            for other in (number - 1, number + 1)
            if 0 <= other < len(views)
        ]
        # A thing differs from both neighbours where it is now, and from only one where it was or will be.
        moving = (np.min(changes, 0) if changes else 0) + STILL
        weight = (SCENERY + view.parts(*FOREGROUND)) * _central(view)
        spots.append(_peak(blur(np.asarray(moving * weight, np.float32), SPOT)))
    frames = [view.frame for view in views]
    path = [np.interp(np.arange(len(shot)), frames, each) for each in np.transpose(spots)]
    return np.transpose(path).tolist()


def beside_people(shot: Shot) -> list[list[float]]:
    """Return one row and column for the whole shot, near the middle, where people and animals are seen least."""
    living = np.mean([view.parts(*LIVING) for view in shot.views], 0)
    free = (1.05 - blur(living, SPOT)) ** 2 * _central(shot.views[0])
    return [_peak(free)] * len(shot)


def _central(view: View) -> np.ndarray:
    """Return weights on the grid that fall from 1 in the middle to nearly 0 at the border."""
    rows, columns = (np.hanning(side + 2)[1:-1] for side in view.colors.shape[:2])
    return np.sqrt(np.outer(rows, columns))


def _peak(values: np.ndarray) -> list[float]:
    return [(int(at) + 0.5) / GRID_ROWS for at in np.unravel_index(values.argmax(), values.shape)]
