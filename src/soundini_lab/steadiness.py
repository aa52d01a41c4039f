"""Measure how much a film moves, and how well its detail lasts. Neither figure means much without the other."""

from collections.abc import Iterable
from itertools import pairwise

import cv2
import numpy as np

from soundini.base.optical_flow import estimate_flow
from soundini.base.pixels import flow_ends, grey, read

_RIM = 9
_DETAIL = 4
"""Pixels of a mask's edge that are left out, and the blur whose remainder counts as detail, both at half the film's size."""


def measure_film(
    frames: np.ndarray, source: np.ndarray, masks: np.ndarray, fps: float
) -> dict[str, float]:
    """Compare neighbouring frames inside their masks.

    Returns:
        ``detail`` and ``warp`` (the error along the source's flow) in grey levels; ``steadiness``, the correlation of the
        detail along the film's own flow; and ``motion``, the distance between both flows in pixels a second.
    """
    solid = [(mask > 0.5).astype(np.float32) for mask in _halved(masks)]
    cores = (cv2.erode(mask, np.ones((_RIM, _RIM)), borderValue=0) for mask in solid)
    films = (pairwise(_halved(map(grey, film))) for film in (frames, source))
    rows = []
    for (first, second), filmed, (core, later) in zip(*films, pairwise(cores), strict=True):
        own, scene = (estimate_flow(a, b, "medium") for a, b in ((first, second), filmed))
        inside = core * read(later, *flow_ends(scene)) > 0.9
        if inside.sum() < _RIM:
            continue
        first, second = first.astype(np.float32), second.astype(np.float32)
        detail, moved = (x - cv2.GaussianBlur(x, (0, 0), _DETAIL) for x in (first, second))
        detail, moved = detail[inside], read(moved, *flow_ends(own))[inside]
        rows.append(
            (
                np.abs(detail).mean(),
                np.abs(first - read(second, *flow_ends(scene)))[inside].mean(),
                detail @ moved / (np.linalg.norm(detail) * np.linalg.norm(moved) + 1e-6),
                2 * fps * np.linalg.norm(own - scene, axis=2)[inside].mean(),
            )
        )
    means = np.mean(rows, 0) if rows else np.zeros(4)
    return dict(zip(("detail", "warp", "steadiness", "motion"), means.tolist(), strict=True))


def _halved(pictures: Iterable[np.ndarray]) -> list[np.ndarray]:
    return [cv2.resize(x, None, fx=0.5, fy=0.5, interpolation=cv2.INTER_AREA) for x in pictures]
