"""Start a keyframe from the one before, and decide how much of it to sample again."""

from collections.abc import Sequence

import numpy as np
import torch
from torch import Tensor

from soundini.base.boxes import Box
from soundini.paper.flow.warp import inside, warp
from soundini.paper.geometry import blurred
from soundini.paper.loop.stages import FULL_NOISE
from soundini.sampling.windows.inbetween import bands_of, contrast_of
from soundini.sampling.windows.plan import SHAPE_NOISE, Window
from soundini.soundtrack.dynamics import Dynamics

DETAIL_NOISE = 0.28
LAYOUT_NOISE = 0.72
"""Noise levels at which a keyframe starts: the first resamples only its details, and the second its whole layout."""
UNCOVERED = 0.12
"""Share of a box that may come into view before shapes are resampled."""
LONGEST_CALM = 2.0
"""Seconds after which they are resampled anyway. Fine steps alone slowly break large shapes into small ones."""
LOUDNESS_LEAP = 0.3
GROWN = 2.5
"""Change of the strength, and growth of the region's area, for which the layout is resampled."""
HOLD = 0.5
"""Share by which broad colours return to those of the keyframe that set the layout."""
FEED = 0.35
"""Share by which all of a fire returns to that keyframe."""
_OUTLINE = 0.03
_SEAM = 0.015
"""Deviations of blurs, as fractions of the longer side: of an outline, and where borrowed parts join."""


def choose_noise_levels(
    windows: Sequence[Window],
    dynamics: Dynamics,
    bounds: Sequence[Box | None],
    camera: np.ndarray,
    frame_height: int,
) -> list[float]:
    """Choose the noise level at which the last keyframe of each window starts, by what has changed since the one before.

    Args:
        bounds: of the mask in each frame.
    """
    areas = np.array([box.width * box.height if box else 0 for box in bounds])
    is_shown = (dynamics.level > 0) & (areas > 0)
    levels, times = [], dynamics.times
    laid_out = shaped = 0
    uncovered = 0.0
    for before, window in zip([None, *windows], windows, strict=False):
        first, last = window.start, window.stop - 1
        is_linked = before is not None and before.stop > first and is_shown[first]
        if not is_linked or dynamics.look[first].kind != dynamics.look[last].kind:
            level = FULL_NOISE
        elif (
            dynamics.is_hit[last]
            or abs(dynamics.level[last] - dynamics.level[laid_out]) >= LOUDNESS_LEAP
            or areas[last] >= GROWN * areas[laid_out]
        ):
            level = LAYOUT_NOISE
        else:
            assert before is not None
            shift = frame_height * (camera[last] - camera[first])
            uncovered += _uncovered(before, window, shift)
            is_due = uncovered >= UNCOVERED or times[last] - times[shaped] >= LONGEST_CALM
            level = SHAPE_NOISE if is_due else DETAIL_NOISE
        if level >= SHAPE_NOISE:
            shaped, uncovered = last, 0.0
        if level >= LAYOUT_NOISE:
            laid_out = last
        levels.append(level)
    return levels


def _uncovered(before: Window, window: Window, shift: np.ndarray) -> float:
    """Return about the share of a window's box that the one before did not show, if the scene has shifted by some pixels."""
    old, new = before.box, window.box
    assert old is not None
    assert new is not None
    # A box that follows its subject keeps what it shows.
    moved = np.minimum(abs(shift), abs(shift - (new.x - old.x, new.y - old.y)))
    return float((moved / (new.width, new.height)).sum())


def warp_and_fill(layer: Tensor, flow: Tensor, known: Tensor) -> Tensor:
    """Warp a layer ``[1, C, H, W]``. What it did not show is borrowed from its other side, which a pan takes out of view.

    Args:
        known: where the layer shows what lies there, ``[1, 1, H, W]``.
    """
    arrived = blurred(warp(known, flow) * inside(flow), _SEAM * max(flow.shape[-2:]))
    return torch.lerp(layer.flip(-1), warp(layer, flow, "bicubic"), (2 * arrived - 1).clamp(0, 1))


def match_colours(layer: Tensor, origin: Tensor) -> Tensor:
    """Pull a layer towards the broad colours of an earlier one, and give it that one's contrast. Both drift along a chain."""
    *details, broad = bands_of(torch.cat([layer, origin]))
    contrasts = (contrast_of(band) for band in details)
    gains = ((contrast[1:] / contrast[:1]).clamp(0.5, 2) for contrast in contrasts)
    detail = sum(gain * band[:1] for gain, band in zip(gains, details, strict=True))
    return torch.lerp(broad[:1], broad[1:], HOLD) + detail


def outline(layer: Tensor) -> Tensor:
    """Return how opaque a layer is around each pixel, relative to its densest place, ``[1, 1, H, W]``."""
    opacity = blurred((1 - layer[:, 3:]).clamp(0, 1), _OUTLINE * max(layer.shape[-2:]))
    return opacity / (opacity.max() + 1e-3)


def refill(layer: Tensor, origin: Tensor) -> Tensor:
    """Keep a layer within an earlier one's outline, and refill its gaps from that one, so that a fire does not rise away."""
    own, first = outline(layer), outline(origin)
    share = (own / (first + 1e-3)).clamp(max=1) * (2.5 * first).clamp(max=1)
    return torch.lerp(origin, layer, (1 - FEED) * share.square() * (3 - 2 * share))
