"""Show a soft sky, such as a sunrise, as a *backdrop* that replaces everything behind the figures, down to the floor.

:mod:`.surface` uses this for a shot with too little sky of its own.
"""

import cv2
import numpy as np

from soundini.base.pixels import blend, blur, smoothstep
from soundini.kit.scene import Scene
from soundini.scene.parts import FOREGROUND

_HORIZON_RANGE = (0.3, 0.92)  # rows, in frame heights
_FADE = (0.1, -0.14)  # distances below the horizon over which a backdrop fades in, in frame heights
_MIST_BLUR = 0.035  # in frame heights


def above_horizon(scene: Scene) -> np.ndarray:
    """Return the matte of a backdrop. It fades out where the floor begins, so that figures still stand on something."""
    rows = scene.coarse_grid[0] / scene.size[0]
    floor = scene.coarse_parts("ground", "water")
    # Derive the horizon from the floor's area, which is more stable over time than its edge.
    free = (1 - scene.coarse_parts(*FOREGROUND)).clip(0, 1)
    floor, free = (cv2.GaussianBlur(x, (0, 1), 0.2 * x.shape[1]) for x in (floor, free))
    horizon = 1 - (floor / (free + 0.02)).mean(0)
    shown = smoothstep(rows - horizon.clip(*_HORIZON_RANGE), *_FADE)
    return scene.enlarged(shown.astype(np.float32))


def through_mist(
    scene: Scene, land: np.ndarray, sky: np.ndarray, alpha: np.ndarray
) -> tuple[np.ndarray, np.ndarray]:
    """Return the colours and the alpha of a sky that fades in through a mist.

    A half-transparent sky over a house would look like a double exposure.

    Args:
        land: the frame without its figures, at the scene's coarse size.
    """
    mist = blend(land, scene.coarse(sky), scene.coarse(alpha))
    mist = scene.enlarged(blur(mist, _MIST_BLUR * len(mist)))
    return blend(mist, sky, smoothstep(alpha, 0.45, 1)), smoothstep(alpha, 0, 0.6)
