"""Measure the motion of an edited region and the temporal stability of its detail, for the test of the paper's claims.

Neither metric means much without the other: a frozen image is perfectly steady. Both are computed at half resolution.
"""

from collections.abc import Iterable
from itertools import pairwise

import cv2
import numpy as np

from soundini.base.optical_flow import estimate_flow
from soundini.base.pixels import flow_ends, grey, read

_EROSION = 9
"""Side in pixels of the kernel that removes the edge of a mask."""
_DETAIL_SIGMA = 4
"""Sigma in pixels of the Gaussian blur that is subtracted from a frame to leave its detail."""
_MIN_PIXELS = 9


def measure_film(
    frames: np.ndarray, source: np.ndarray, masks: np.ndarray, fps: float
) -> dict[str, float]:
    """Compare neighbouring frames inside their masks.

    Returns:
        ``detail`` and ``warp`` (the error along the source's flow) in grey levels; ``steadiness``, the correlation of the
        detail along the flow of ``frames``; and ``motion``, the distance between both flows in pixels per second.
    """
    solid = [(mask > 0.5).astype(np.float32) for mask in _halved(masks)]
    cores = (cv2.erode(mask, np.ones((_EROSION, _EROSION)), borderValue=0) for mask in solid)
    frame_pairs = (pairwise(_halved(map(grey, video))) for video in (frames, source))
    rows = []
    for pair, source_pair, (core, next_core) in zip(*frame_pairs, pairwise(cores), strict=True):
        flow, source_flow = (estimate_flow(a, b, "medium") for a, b in (pair, source_pair))
        inside = core * read(next_core, *flow_ends(source_flow)) > 0.9
        if inside.sum() < _MIN_PIXELS:
            continue
        first, second = (frame.astype(np.float32) for frame in pair)
        detail, moved = (x - cv2.GaussianBlur(x, (0, 0), _DETAIL_SIGMA) for x in (first, second))
        detail, moved = detail[inside], read(moved, *flow_ends(flow))[inside]
        warp = np.abs(first - read(second, *flow_ends(source_flow)))[inside].mean()
        steadiness = detail @ moved / (np.linalg.norm(detail) * np.linalg.norm(moved) + 1e-6)
        motion = 2 * fps * np.linalg.norm(flow - source_flow, axis=2)[inside].mean()
        rows.append((np.abs(detail).mean(), warp, steadiness, motion))
    means = np.mean(rows, 0) if rows else np.zeros(4)
    return dict(zip(("detail", "warp", "steadiness", "motion"), means.tolist(), strict=True))


def _halved(images: Iterable[np.ndarray]) -> list[np.ndarray]:
    return [cv2.resize(x, None, fx=0.5, fy=0.5, interpolation=cv2.INTER_AREA) for x in images]
