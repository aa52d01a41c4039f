"""Name the parts of a scene, which are the classes of the scene parser.

Throughout ``scene/``, ``parts`` or ``shares`` is the probability of each part at each pixel, ``[10, h, w]``, and ``front`` is
the probability of all figures together: people, animals and vehicles.
"""

import cv2
import numpy as np

PARTS = (
    "sky",
    "ground",
    "water",
    "plants",
    "building",
    "mountain",
    "person",
    "animal",
    "vehicle",
    "other",
)
"""Parts of a scene. Ground includes floors and roads, and plants are trees and bushes."""

LIVING = ("person", "animal")

FOREGROUND = (*LIVING, "vehicle")
"""Parts that move by themselves, and stand in front of effects."""

IS_FIGURE = np.isin(PARTS, FOREGROUND)


def total_share(shares: np.ndarray, *names: str) -> np.ndarray:
    """Add up some parts, ``[10, h, w]`` -> ``float32 [h, w]``."""
    total = np.zeros(shares.shape[1:], np.float32)
    for name in names:
        total += shares[PARTS.index(name)]
    return total


def with_front(shares: np.ndarray, front: np.ndarray) -> np.ndarray:
    """Rescale the parts so that the figures add up to ``front``, and the scenery to the rest.

    Within each group, the parts keep the proportions that they have at that pixel or nearby.
    """
    result = np.stack([cv2.scaleAdd(cv2.blur(x, (15, 15)), 0.1, x) + 1e-6 for x in shares])
    for kinds, total in ((IS_FIGURE, front), (~IS_FIGURE, 1 - front)):
        result[kinds] *= total / result[kinds].sum(0)
    return result
