"""The parts into which a scene is parsed."""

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


def total_share(shares: np.ndarray, *names: str) -> np.ndarray:
    """Add up some parts, ``[10, h, w]`` -> ``float32 [h, w]``."""
    return shares[[PARTS.index(name) for name in names]].sum(0, np.float32)
