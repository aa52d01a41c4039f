"""Let figures that the user has *kept* in front of an edit wade in its water, which may cover their feet but not their heads."""

import numpy as np

from soundini.base.resize import shrink
from soundini.kit.water import MAX_WADING_FRACTION
from soundini.scene.figures import pieces
from soundini.scene.legs import find_dry_part
from soundini.scene.mattes import Mattes
from soundini.scene.parts import total_share

_MIN_WADER_SHARE = 0.02  # minimum fraction of the kept area for a component to wade


def find_waders(kept: np.ndarray) -> list[np.ndarray]:
    """Return the alpha of each kept object whose feet are inside the frame, so that it can stand in water."""
    return [kept * x for x in pieces(kept > 0.02, _MIN_WADER_SHARE) if not x[-1].any()]


def without_wading_feet(kept: np.ndarray, waders: list[np.ndarray], mattes: Mattes) -> np.ndarray:
    """Remove from the alpha ``kept`` the part of each wader that water may cover. The water's depth then sets the actual line."""
    rows = np.arange(len(kept), dtype=np.float32)[:, None]
    for alpha in waders:
        top, foot = np.flatnonzero(alpha.any(1))[[0, -1]]
        level = foot - MAX_WADING_FRACTION * (foot - top)
        wet = alpha * np.clip((rows - level) / 3 + 1, 0, 1, dtype=np.float32)
        if _may_stoop(alpha, mattes):
            wet *= 1 - find_dry_part(alpha)
        kept = (kept - wet).clip(0)
    return kept


def _may_stoop(alpha: np.ndarray, mattes: Mattes) -> bool:
    """Return whether an object's head may be near the ground. That is ruled out only for vehicles and standing people."""
    is_upright = alpha.any(1).sum() > alpha.any(0).sum()
    kinds = ("vehicle", "person") if is_upright else ("vehicle",)
    never_stooping = total_share(mattes.parts, *kinds)
    small = shrink(alpha, never_stooping.shape[::-1])
    return bool((never_stooping * small).sum() < 0.7 * small.sum())
