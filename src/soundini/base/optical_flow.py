"""Optical flow by OpenCV's dense inverse search (DIS; Kroeger et al., ECCV 2016)."""

from typing import Literal

import cv2
import numpy as np

from soundini.base.pixels import flow_ends, grey, read
from soundini.base.threads import one_thread

Quality = Literal["coarse", "quick", "medium", "rough", "fine"]
_SEARCHES: dict[Quality, tuple[int, int]] = {
    "coarse": (cv2.DISOPTICAL_FLOW_PRESET_ULTRAFAST, 1),
    "quick": (cv2.DISOPTICAL_FLOW_PRESET_ULTRAFAST, 0),
    "medium": (cv2.DISOPTICAL_FLOW_PRESET_MEDIUM, 1),
    "rough": (cv2.DISOPTICAL_FLOW_PRESET_MEDIUM, 0),
    "fine": (cv2.DISOPTICAL_FLOW_PRESET_MEDIUM, 0),
}
"""OpenCV's preset, and the halvings of the size at which the search stops. Edges need the full size."""


def estimate_flow(here: np.ndarray, there: np.ndarray, quality: Quality = "fine") -> np.ndarray:
    """Return how far each pixel of ``here`` has moved in ``there`` (right, down). Both are ``uint8``, grey or RGB.

    Args:
        quality: from the fastest to the best. ``rough`` takes half the time of ``fine``, for a flow that is blurred afterwards.
    """
    preset, halvings = _SEARCHES[quality]
    # An engine has state, and cannot be shared between threads.
    engine = cv2.DISOpticalFlow.create(preset)
    engine.setFinestScale(halvings)
    if quality == "rough":
        engine.setPatchStride(4)
        engine.setGradientDescentIterations(8)
        engine.setVariationalRefinementIterations(3)
    first, second = (grey(x) if x.ndim == 3 else np.ascontiguousarray(x) for x in (here, there))
    with one_thread():
        return engine.calc(first, second, None)  # pyright: ignore[reportCallIssue, reportArgumentType]


def inverse_flow(flow: np.ndarray) -> np.ndarray:
    """Return the way back from where a flow ends, by a step of fixed-point iteration."""
    return -read(flow, *flow_ends(-flow))
