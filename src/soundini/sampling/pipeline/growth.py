"""Let a picture grow out of the one that another sound has left in its place, within one window."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace

import cv2
import numpy as np
import torch
import torch.nn.functional as F
from torch import Tensor

from soundini.base.pixels import blur, grey, smoothstep
from soundini.base.resize import shrink
from soundini.drawing.stream import Frame
from soundini.paper.flow.pairs import FlowPairs
from soundini.paper.geometry import ramp, resized, soften
from soundini.paper.pipeline.start import Start
from soundini.paper.pipeline.timeline import Timeline

_FRONT = 0.1
"""Share of the window in which one place changes."""
_LEAD = 0.12
"""Share of the window by which a pixel's start changes to the new sound before the front shows it."""
_SLOPE = 14
"""How much more the order of pixels depends on their row than on the relief of the old picture. With less, it is patchy."""
_LONGEST = 0.7
"""Most seconds in which a front crosses a frame. The old picture would soon be seen to stand still."""
_ROWS, _ABOVE = 135, 0.4
"""Rows of a front in a frame, and how far it reaches above a region, in the height of that."""
_RAGGED, _SOFT = 0.09, 0.2
"""Height of its tongues in that of the region, and the share of the window in which one place changes. A wipe would show."""


def grown_from(target: Tensor, timeline: Timeline) -> Timeline:
    """Let the targets of a window lead from an earlier one to their own."""
    shares = torch.linspace(0, 1, len(timeline.frames)).sqrt().to(target)[:, None]
    return replace(timeline, targets=F.normalize(target.lerp(timeline.targets, shares)))


@dataclass(frozen=True)
class Growth:
    """The old picture in each frame of a window.

    Args:
        since: the share of the window since the front has passed each pixel, which is negative before it does.
    """

    old: Tensor
    since: Tensor

    @classmethod
    def of(cls, last: Tensor, motion: FlowPairs, matte: Tensor) -> Growth:
        """Carry the old sound's last picture through a window, and decide when each pixel is replaced.

        Dark gaps and the far side go first. The picture moves rigidly, because dense flow would tear it in a pan.
        """
        size = max((x.shape[2], x.shape[3]) for x in (last, matte))
        last = resized(last, size)
        light = last.mean(1, keepdim=True)
        relief = soften(light, 0.005) - soften(light, 0.08)
        slope = torch.linspace(0, _SLOPE, size[0]).to(last)[:, None]
        height = relief / (relief.std() + 1e-4) + slope
        shown = (
            height[resized(matte.amax(0, keepdim=True), size) >= 0.5 * matte.mean()].sort().values
        )
        first = torch.cat([last, (1 - _FRONT) * torch.searchsorted(shown, height) / len(shown)], 1)
        steps = motion.flow_bwd.flatten(2).median(2).values / last.new_tensor(matte.shape[:1:-1])
        frames, theta = [], torch.eye(2, 3).to(last)
        for row, step in enumerate([steps[0], *steps]):
            theta[:, 2] += 2 * step
            grid = F.affine_grid(theta[None], [*first.shape], align_corners=False)
            frames.append(F.grid_sample(first, grid, "bilinear", "reflection", align_corners=False))
            frames[-1][:, 3] = row / len(steps) - frames[-1][:, 3]
        return cls(*torch.cat(frames).split(3, 1))

    def start_from(self, start: Start) -> Start:
        old, since = (resized(x, start.size) for x in (self.old, self.since))
        return replace(start, frames=old.lerp(start.frames, ramp(since, -_LEAD, 0)))

    def show(self, pictures: Tensor) -> Tensor:
        """Keep the old picture ahead of the front. Sampling it again would replace each flower by another."""
        pictures = resized(pictures, (self.old.shape[2], self.old.shape[3]))
        return self.old.lerp(pictures, ramp(self.since, 0, _FRONT))


@dataclass(frozen=True)
class SceneGrowth:
    """A growth between pictures that are composited in different ways, and so can only meet in the frame.

    Args:
        old: the frames as the old sound would show them.
        since: as in :class:`Growth`, for a small copy of each.
    """

    old: Sequence[np.ndarray]
    since: Sequence[np.ndarray]

    @classmethod
    def of(cls, old: Sequence[Frame], seconds: float, *, recedes: bool) -> SceneGrowth:
        """Let the new picture climb its region, or follow the old one down if that recedes, in a window of some seconds."""
        span = (1 - _SOFT) * min(1, _LONGEST / seconds)
        orders = [1 - x if recedes else x for x in map(_climb, old)]
        since = [i / (len(old) - 1) - span * order for i, order in enumerate(orders)]
        return cls([frame.edited for frame in old], since)

    def start_from(self, start: Start, crop: Callable[[Sequence[np.ndarray]], Tensor]) -> Start:
        """Start from the old picture ahead of the front, given what cuts the window's crops out of any frames."""
        shares = [self._passed(i, -_LEAD, 0) for i in range(len(self.old))]
        passed = crop([np.dstack([(255 * x).astype(np.uint8)] * 3) for x in shares])
        return replace(start, frames=crop(self.old).lerp(start.frames, (passed + 1) / 2))

    def show(self, i: int, new: Frame) -> Frame:
        share = self._passed(i, 0, _SOFT)
        return replace(new, edited=cv2.blendLinear(new.edited, self.old[i], share, 1 - share))

    def _passed(self, i: int, begin: float, end: float) -> np.ndarray:
        return smoothstep(cv2.resize(self.since[i], self.old[i].shape[1::-1]), begin, end)


def _climb(frame: Frame) -> np.ndarray:
    """Return a small field that rises from 0 at the foot of a frame's region to 1 above it, in tongues and along its relief."""
    height, width = frame.mask.shape
    size = max(1, round(_ROWS * width / height)), _ROWS
    light = grey(shrink(frame.edited, size).astype(np.float32))
    relief = blur(light, 0.01 * _ROWS) - blur(light, 0.08 * _ROWS)
    inside = np.flatnonzero(shrink(frame.mask, size).any(1)).tolist() or [0, _ROWS]
    foot, top = inside[-1], max(0, inside[0] - _ABOVE * (inside[-1] - inside[0]))
    rise = (foot - np.arange(_ROWS, dtype=np.float32)[:, None]) / max(1, foot - top)
    knots = np.random.default_rng(0).standard_normal((5, 2 + size[0] // 11), np.float32)
    tongues = cv2.resize(knots, size, interpolation=cv2.INTER_CUBIC)
    return (rise + _RAGGED * (tongues + 0.7 * relief / (relief.std() + 1e-4))).clip(0, 1)
