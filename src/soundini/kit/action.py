"""Where a hit lands in a shot, and how hard. Rows and columns are in frame heights."""

from collections.abc import Sequence

import numpy as np

from soundini.base.pixels import blur, grey
from soundini.kit.layout import GRID_ROWS, Shot, View
from soundini.kit.pointing import pointed
from soundini.kit.scene import Moment, Scene
from soundini.scene.parts import FOREGROUND, LIVING

SPOT = 4.0  # deviation of the place over which movement is summed, cells of the grid
STILL = 0.01  # change of light that counts as noise
AROUND = 2.5  # side of the region of a hit on a thing, relative to its size
SCENERY = 0.15  # weight of movement in what is no figure


def loudest(scene: Scene) -> float:
    """Return the largest amount since the last onset. A knock is over long before what it sets off."""
    if scene.moment.amounts:
        return scene.moment.amounts[0]
    return min(1.0, scene.amount / max(scene.moment.decay, 0.01))


def recent_strikes(scene: Scene, seconds: float) -> list[Moment]:
    """Return the moment as seen from each onset of the last seconds, the oldest first."""
    return [each for each in (*scene.moment.earlier, scene.moment) if each.age < seconds]


def eager(amount: float) -> float:
    """Return an amount that is nearly full from the first moment of a sound, and changes little while it lasts."""
    return amount**0.4 * min(1.0, 8 * amount)


def region_side(scene: Scene) -> float:
    """Return the side of a square as large as the region, pixels. Unlike the region's box, it does not jump."""
    if scene.thing:
        return AROUND * scene.thing.size
    return float(np.sqrt(np.minimum(4 * scene.matte[::4, ::4], 1).mean() * scene.matte.size)) + 1


def origin(scene: Scene, site: Sequence[float]) -> tuple[float, float]:
    """Return row and column of a hit: the user's thing or point, the region's centre, or the figure nearest to a site."""
    if point := scene.thing.centre if scene.thing else pointed(scene):
        return point[0], point[1]
    if scene.has_region:
        row, column = scene.centre.tolist()
        return row, column
    height = scene.size[0]
    row, column = (height * each for each in site)
    rows, columns = scene.coarse_grid
    down, right = rows - row, columns - column
    near = scene.coarse_parts(*FOREGROUND) * np.exp(-(down**2 + right**2) / (0.25 * height) ** 2)
    near /= near.sum() + 0.002 * near.size
    return row + float((near * down).sum()), column + float((near * right).sum())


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
