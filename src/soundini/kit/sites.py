"""Ready-made ``place`` functions, which look at a whole shot and return one value for each of its frames.

An effect reads its value from ``scene.sites``. Rows and columns are in frame heights. A shot is analysed in a few segmented
frames, its *views*, on a grid of :data:`~soundini.kit.layout.GRID_ROWS` rows.
"""

import numpy as np

from soundini.base.pixels import blur, grey
from soundini.kit.layout import GRID_ROWS, Shot, View
from soundini.scene.parts import FOREGROUND, LIVING

BLUR_CELLS = 4.0  # sigma of the blur that smooths the scores, in cells of the grid
NOISE_LEVEL = 0.01  # noise floor: smaller changes of luminance hardly affect the result
BACKGROUND_WEIGHT = 0.15  # weight of motion outside people, animals and vehicles


def place_at_motion(shot: Shot) -> list[list[float]]:
    """Return the row and column with the most motion in each frame. The camera's own motion is compensated."""
    views = shot.views
    shifts = shot.shifts
    luminances = [grey(view.colors) for view in views]
    spots = []
    for number, view in enumerate(views):
        others = [other for other in (number - 1, number + 1) if 0 <= other < len(views)]
        aligned = [np.roll(luminances[n], shifts[number] - shifts[n], (0, 1)) for n in others]
        changes = [np.abs(luminances[number] - other) for other in aligned]
        # A moving object differs from both neighbours where it is now, and from only one where it was or will be.
        motion = (np.min(changes, 0) if changes else 0) + NOISE_LEVEL
        weight = (BACKGROUND_WEIGHT + view.parts(*FOREGROUND)) * _centre_weights(view)
        spots.append(_locate_maximum(blur(np.asarray(motion * weight, np.float32), BLUR_CELLS)))
    frames = [view.frame for view in views]
    path = [np.interp(np.arange(len(shot)), frames, each) for each in np.transpose(spots)]
    return np.transpose(path).tolist()


def place_beside_people(shot: Shot) -> list[list[float]]:
    """Return one row and column for the whole shot, near the middle, where people and animals appear least."""
    living = np.mean([view.parts(*LIVING) for view in shot.views], 0)
    free = (1.05 - blur(living, BLUR_CELLS)) ** 2 * _centre_weights(shot.views[0])
    return [_locate_maximum(free)] * len(shot)


def _centre_weights(view: View) -> np.ndarray:
    """Return weights on the grid that fall from 1 in the middle to nearly 0 at the border."""
    rows, columns = (np.hanning(side + 2)[1:-1] for side in view.colors.shape[:2])
    return np.sqrt(np.outer(rows, columns))


def _locate_maximum(values: np.ndarray) -> list[float]:
    return [(int(at) + 0.5) / GRID_ROWS for at in np.unravel_index(values.argmax(), values.shape)]


def flag_portraits(shot: Shot) -> list[float]:
    """Return 1 for each frame if the shot is a portrait, and otherwise 0."""
    return [float(shot.framing.is_portrait)] * len(shot)
