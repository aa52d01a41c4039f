"""Let a picture grow out of the one that another sound has left in its place, within one window."""

from __future__ import annotations

from dataclasses import dataclass, replace

import torch
import torch.nn.functional as F
from torch import Tensor

from soundini.paper.flow.pairs import FlowPairs
from soundini.paper.geometry import ramp, resized, soften
from soundini.paper.pipeline.start import Start
from soundini.paper.pipeline.timeline import Timeline

_FRONT = 0.1
"""Share of the window in which one place changes."""
_LEAD = 0.12
"""Share of the window by which a pixel's start changes to the new sound before the front shows it."""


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
        height = relief / (relief.std() + 1e-4) + torch.linspace(0, 6, size[0]).to(last)[:, None]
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
