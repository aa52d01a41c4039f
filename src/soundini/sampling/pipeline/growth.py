"""Let a picture grow out of the one that another sound has left in its place, within one window."""

from __future__ import annotations

from dataclasses import dataclass, replace

import torch
import torch.nn.functional as F
from torch import Tensor

from soundini.paper.flow.pairs import FlowPairs
from soundini.paper.flow.warp import inside, resize_flow, warp
from soundini.paper.geometry import ramp, resized, soften
from soundini.paper.pipeline.start import Start
from soundini.paper.pipeline.timeline import Timeline
from soundini.sampling.windows.inbetween import paths

_FRONT = 0.1
"""Share of the window in which one place changes."""
_LEAD = 0.12
"""The same by which a place is sampled anew before it is shown. The front hides what is neither picture."""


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
    def of(cls, last: Tensor, motion: FlowPairs) -> Growth:
        """Carry a picture along with the scene. Its dark gaps and its far side give way first."""
        size = max(last.shape[2:], motion.flow_fwd.shape[2:])
        last = resized(last, size := (size[0], size[1]))
        light = last.mean(1, keepdim=True)
        relief = soften(light, 0.005) - soften(light, 0.08)
        height = relief / (relief.std() + 1e-4) + torch.linspace(0, 6, size[0]).to(last)[:, None]
        order = height.flatten().argsort().argsort().view_as(height) / height.numel()
        first, frames = torch.cat([last, (1 - _FRONT) * order], 1), []
        for row, flow in paths(motion, len(motion), 0).items():
            moved = warp(first, flow := resize_flow(flow, size), "bicubic")
            moved[:, 3:] = row / len(motion) - moved[:, 3:] * inside(flow)
            frames.append(moved)
        return cls(*torch.cat(frames).split(3, 1))

    def start_from(self, start: Start) -> Start:
        old, since = (resized(x, start.size) for x in (self.old, self.since))
        return replace(start, frames=old.lerp(start.frames, ramp(since, -_LEAD, 0)))

    def show(self, pictures: Tensor) -> Tensor:
        """Keep the old picture ahead of the front. Sampling it again would replace each flower by another."""
        pictures = resized(pictures, (self.old.shape[2], self.old.shape[3]))
        return self.old.lerp(pictures, ramp(self.since, 0, _FRONT))
