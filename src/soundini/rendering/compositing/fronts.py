"""Reveal and remove a sampled effect, such as a sea or a meadow, with a wipe. A cross-fade would look like a ghost image.

The *front* is the ragged edge of that wipe. It moves up the frame for an effect on the ground, and down for a sky.
"""

from dataclasses import replace

import cv2
import numpy as np

from soundini.base.pixels import blur, grey, lerp, smoothstep
from soundini.base.resize import fit_within
from soundini.rendering.compositing.layers import CuedFrame
from soundini.rendering.compositing.stream import Frame
from soundini.scene.parts import total_share
from soundini.sound.hearing.looks import is_sky, is_water
from soundini.sound.hearing.table import Look
from soundini.sound.track.dynamics import FULL_FROM

COVERED = 0.7  # level of the sound at which a material covers an object completely
_WORKING_SIDE = 320  # longer side in pixels at which a front is computed
_OPAQUE_CHANGE = (8, 24)  # change in grey levels, from a merely relit pixel to a covered one
_NOISE_LEAD = 0.035  # how far noise moves the front, in frame heights
_BRIGHTNESS_LEAD = 0.02  # how far bright details appear ahead of it, in frame heights
_HALF_WIDTH = 0.015  # half the width of the front, in frame heights
_HALF_WIDTH_IN_SKY = 0.12
_SURF_WIDTH = 0.02  # width of the foam along a front of water, in frame heights
_OVERLAP = 0.25
"""Lag of a receding edit behind the next one, as a fraction of its area, so that no bare ground shows between them."""


def between_fronts(
    frame: Frame,
    spread: float,
    displaced: float = 0,
    *,
    descends: bool = False,
    foams: bool = False,
) -> Frame:
    """Show only the part of an edit between two fronts: one that reveals it, and one that removes it.

    Args:
        spread: the share of the edit that the first front has revealed.
        displaced: the share that the second front has removed again, to make room for the next effect.
        foams: whether the edit is water, which foams along its front.
    """
    if spread - displaced >= 1 or frame.edited is frame.source:
        return frame
    source, edited = (fit_within(x, _WORKING_SIDE) for x in (frame.source, frame.edited))
    change = blur(cv2.absdiff(source, edited).max(2).astype(np.float32), 2)
    covered = smoothstep(change, *_OPAQUE_CHANGE)
    order = _arrival_order(edited, descends=descends, is_water=foams)
    if descends and (mattes := frame.seen.mattes):  # a sky relights land, but never covers it
        land = frame.seen.in_frame(total_share(mattes.parts, "ground", "water"))
        covered *= 1 - blur(fit_within(land, _WORKING_SIDE), 4).clip(0, 1)
    if frame.hidden is not None:  # foam on a white floor changes little
        covered = np.maximum(covered, fit_within(frame.hidden, _WORKING_SIDE))
    # Position each front so that the area behind it holds its share of the edit's total change.
    ranks = order.argsort(None, "stable")
    cumulative_change = np.cumsum((covered * change).flat[ranks] + 1e-6, dtype=float)
    half_width = _HALF_WIDTH_IN_SKY if descends else _HALF_WIDTH / (1 + 2 * foams)

    def wipe(share: float) -> np.ndarray | float:
        front = np.interp(share * cumulative_change[-1], cumulative_change, order.flat[ranks])
        front += half_width * (2 * share - 1)
        return smoothstep(order, front + half_width, front - half_width) if 0 < share < 1 else share

    alpha = wipe(spread) - wipe(max(0, displaced - _OVERLAP * min(1, 2 - 2 * displaced)))
    alpha = lerp(spread - displaced, alpha, covered).clip(0, 1).astype(np.float32)
    if foams and frame.hidden is not None:
        frame = _with_surf(frame, alpha)
    alpha = cv2.resize(alpha, frame.mask.shape[::-1])
    edited = cv2.blendLinear(frame.edited, frame.source, alpha, 1 - alpha)
    return replace(frame, edited=edited).with_scaled_occlusion(alpha)


def _with_surf(frame: Frame, shown: np.ndarray) -> Frame:
    """Whiten water along its front, mostly on wave crests. ``shown`` is the low-resolution alpha of the revealed water."""
    assert frame.hidden is not None
    light, size = grey(frame.edited).astype(np.float32), frame.mask.shape[::-1]
    shallow = cv2.resize(blur(1 - shown, _SURF_WIDTH * len(shown)), size) * frame.hidden
    crests = (light - blur(light, 0.02 * len(light))) / 40
    foam = 0.9 * smoothstep(2.6 * shallow + np.tanh(crests) * np.sqrt(shallow), 0.25, 1.1)
    white = np.full_like(frame.edited, np.quantile(light[::8, ::8], 0.98))
    return replace(frame, edited=cv2.blendLinear(white, frame.edited, foam, 1 - foam))


def faded(frame: Frame, share: float) -> Frame:
    """Cross-fade an edit that only changes the light, or lies far away."""
    if share >= 1:
        return frame
    edited = cv2.addWeighted(frame.edited, share, frame.source, 1 - share, 0)
    return replace(frame, edited=edited).with_scaled_occlusion(share)


def _arrival_order(image: np.ndarray, *, descends: bool, is_water: bool) -> np.ndarray:
    """Return a map of when the front reaches each pixel. Bright details, such as flowers, come early, but hardly so in water."""
    light, (height, width) = grey(image).astype(np.float32), image.shape[:2]
    relief = blur(light, 0.006 * height) - blur(light, 0.05 * height)
    knots = np.random.default_rng(0).standard_normal((9, 9), np.float32)
    noise = cv2.resize(knots, (width, height), interpolation=cv2.INTER_CUBIC)
    rows = np.linspace(0, 1 if descends else -1, height, dtype=np.float32)[:, None]
    lead = _BRIGHTNESS_LEAD * (0.2 if is_water else 1) / (relief.std() + 1e-3)
    return rows + _NOISE_LEAD * noise - lead * relief


def cover_of(at: CuedFrame, look: Look) -> float:
    """Return the share of its region that a surface covers. Water and skies cover all of it unless their sound ends."""
    is_fluid = is_water(look) or is_sky(look)
    return min(at.held / FULL_FROM if is_fluid else (0.6 * at.held + 0.4 * at.level) / COVERED, 1)
