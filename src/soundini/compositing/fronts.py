"""How much of its place a picture covers. It spreads and recedes behind a ragged front. A cross-fade would show a ghost."""

from dataclasses import replace

import cv2
import numpy as np

from soundini.base.pixels import blur, grey, lerp, smoothstep
from soundini.base.resize import fit_within
from soundini.compositing.layers import CuedFrame
from soundini.compositing.stream import Frame
from soundini.hearing.looks import is_sky, is_water
from soundini.hearing.table import Look
from soundini.scene.parts import total_share
from soundini.soundtrack.dynamics import FULL_FROM

COVERED = 0.7
"""Strength at which a material covers all of a thing."""
_SIDE = 320
"""Longer side in pixels at which a front is found."""
_OPAQUE_CHANGE = (8, 24)
"""Change in grey levels between which a place counts as covered, and not only lit."""
_TONGUES, _RELIEF = 0.035, 0.02
"""How far noise and the bright parts of the picture lead the front, in frame heights."""
_SOFT, _SOFT_SKY = 0.015, 0.12
"""Half the width of the front, in frame heights."""
_OVERLAP = 0.25
"""Share of its place by which a picture lags behind the one that displaces it, so that no bare ground shows between them."""


def behind_front(frame: Frame, spread: float, displaced: float, *, descends: bool) -> Frame:
    """Show only the part of an edit between two fronts, which climb the frame. Each has passed some share of the edit."""
    if spread - displaced >= 1 or frame.edited is frame.source:
        return frame
    source, edited = (fit_within(x, _SIDE) for x in (frame.source, frame.edited))
    change = blur(cv2.absdiff(source, edited).max(2).astype(np.float32), 2)
    covered, order = smoothstep(change, *_OPAQUE_CHANGE), _order(edited, descends=descends)
    if descends and (mattes := frame.seen.mattes):  # a sky only lights the land, however much
        land = frame.seen.in_frame(total_share(mattes.parts, "ground", "water"))
        covered *= 1 - blur(fit_within(land, _SIDE), 4).clip(0, 1)
    ranks = order.argsort(None, "stable")
    passed = np.cumsum((covered * change).flat[ranks] + 1e-6, dtype=float)
    soft = _SOFT_SKY if descends else _SOFT

    def behind(share: float) -> np.ndarray | float:
        front = np.interp(share * passed[-1], passed, order.flat[ranks]) + soft * (2 * share - 1)
        return smoothstep(order, front + soft, front - soft) if 0 < share < 1 else share

    alpha = behind(spread) - behind(max(0, displaced - _OVERLAP * min(1, 2 - 2 * displaced)))
    alpha = lerp(spread - displaced, alpha, covered).clip(0, 1).astype(np.float32)
    alpha = cv2.resize(alpha, frame.mask.shape[::-1])
    edited = cv2.blendLinear(frame.edited, frame.source, alpha, 1 - alpha)
    return replace(frame, edited=edited).hiding_less(alpha)


def faded(frame: Frame, share: float) -> Frame:
    """Show less of an edit that only changes the light, or lies far away."""
    if share >= 1:
        return frame
    edited = cv2.addWeighted(frame.edited, share, frame.source, 1 - share, 0)
    return replace(frame, edited=edited).hiding_less(share)


def risen(frame: Frame, share: float) -> Frame:
    """Show only the lowest part of an edit that lies on the ground."""
    return behind_front(frame, share, 0, descends=False)


def _order(picture: np.ndarray, *, descends: bool) -> np.ndarray:
    """Return how late a front reaches each pixel. Whole flowers and crests come first."""
    light, (height, width) = grey(picture).astype(np.float32), picture.shape[:2]
    relief = blur(light, 0.006 * height) - blur(light, 0.05 * height)
    knots = np.random.default_rng(0).standard_normal((9, 9), np.float32)
    tongues = cv2.resize(knots, (width, height), interpolation=cv2.INTER_CUBIC)
    rows = np.linspace(0, 1 if descends else -1, height, dtype=np.float32)[:, None]
    return rows + _TONGUES * tongues - _RELIEF * relief / (relief.std() + 1e-3)


def cover_of(at: CuedFrame, look: Look) -> float:
    """Return the share of its region that a surface covers. Water and skies cover all of it unless their sound ends."""
    is_fluid = is_water(look) or is_sky(look)
    return min(at.held / FULL_FROM if is_fluid else (0.6 * at.held + 0.4 * at.level) / COVERED, 1)
