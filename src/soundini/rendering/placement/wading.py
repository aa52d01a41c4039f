"""Let what is kept stand in water as any figure does: with its feet and lower legs, and never with its head."""

import numpy as np

from soundini.base.resize import shrink
from soundini.kit.water import WADE
from soundini.scene.figures import pieces
from soundini.scene.legs import find_dry_part
from soundini.scene.mattes import Mattes
from soundini.scene.parts import total_share

SPECK = 0.02
"""Share of what is kept below which a piece does not wade."""


def find_waders(kept: np.ndarray) -> list[np.ndarray]:
    """Return the alpha of each kept thing that stands in the picture, and so in water that is there."""
    return [kept * x for x in pieces(kept > 0.02, SPECK) if not x[-1].any()]


def bare_feet(kept: np.ndarray, waders: list[np.ndarray], mattes: Mattes) -> np.ndarray:
    """Return what is kept, without the part of each wader that water may cover. The water decides how deep they stand."""
    rows = np.arange(len(kept), dtype=np.float32)[:, None]
    for alpha in waders:
        top, foot = np.flatnonzero(alpha.any(1))[[0, -1]]
        level = foot - WADE * (foot - top)
        wet = alpha * np.clip((rows - level) / 3 + 1, 0, 1, dtype=np.float32)
        if _may_stoop(alpha, mattes):
            wet *= 1 - find_dry_part(alpha)
        kept = (kept - wet).clip(0)
    return kept


def _may_stoop(alpha: np.ndarray, mattes: Mattes) -> bool:
    """Return whether a thing may have a head near the ground: anything but a vehicle, and people who stand."""
    is_upright = alpha.any(1).sum() > alpha.any(0).sum()
    safe = total_share(mattes.parts, *(("vehicle", "person") if is_upright else ("vehicle",)))
    own = shrink(alpha, safe.shape[::-1])
    return bool((safe * own).sum() < 0.7 * own.sum())
