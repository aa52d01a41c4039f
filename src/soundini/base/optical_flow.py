"""Estimate optical flow by OpenCV's dense inverse search (DIS; Kroeger et al., ECCV 2016)."""

from typing import Literal

import cv2
import numpy as np

from soundini.base.pixels import flow_ends, grey, read
from soundini.base.threads import one_thread

Quality = Literal["coarse", "quick", "medium", "rough", "fine"]
_DIS_SETTINGS: dict[Quality, tuple[int, int]] = {
    "coarse": (cv2.DISOPTICAL_FLOW_PRESET_ULTRAFAST, 1),
    "quick": (cv2.DISOPTICAL_FLOW_PRESET_ULTRAFAST, 0),
    "medium": (cv2.DISOPTICAL_FLOW_PRESET_MEDIUM, 1),
    "rough": (cv2.DISOPTICAL_FLOW_PRESET_MEDIUM, 0),
    "fine": (cv2.DISOPTICAL_FLOW_PRESET_MEDIUM, 0),
}
"""For each quality: OpenCV's preset, and the finest level of the image pyramid. Sharp edges need level 0, the full size."""


def estimate_flow(source: np.ndarray, target: np.ndarray, quality: Quality = "fine") -> np.ndarray:
    """Return the displacement of each pixel from ``source`` to ``target``, as ``[H, W, 2]`` pixels to the right and down.

    Args:
        source: ``uint8``, grey or RGB, like ``target``.
        quality: ``Quality`` lists the presets from the fastest to the most accurate. ``rough`` has the full resolution of
            ``fine`` but fewer iterations. It takes half the time, and suits a flow that is blurred afterwards.
    """
    preset, finest_level = _DIS_SETTINGS[quality]
    # An engine has state, and cannot be shared between threads.
    engine = cv2.DISOpticalFlow.create(preset)
    engine.setFinestScale(finest_level)
    if quality == "rough":
        engine.setPatchStride(4)
        engine.setGradientDescentIterations(8)
        engine.setVariationalRefinementIterations(3)
    first, second = (grey(x) if x.ndim == 3 else np.ascontiguousarray(x) for x in (source, target))
    with one_thread():
        return engine.calc(first, second, None)  # pyright: ignore[reportCallIssue, reportArgumentType]


def inverse_flow(flow: np.ndarray) -> np.ndarray:
    """Approximate the backward flow of a forward flow, by one step of fixed-point iteration."""
    return -read(flow, *flow_ends(-flow))
