"""Optical flow with OpenCV's dense inverse search (DIS), which is fast, needs no weights and is not differentiable."""

import math
from functools import partial

import numpy as np
import torch
import torch.nn.functional as F
from torch import Tensor

from soundini.base.optical_flow import estimate_flow
from soundini.base.threads import map_in_threads
from soundini.method.warp import resize_flow

_LUMA = (0.299, 0.587, 0.114)
_MIN_SIDE = 64
"""Minimum shorter side in pixels. In smaller frames, no level of the pyramid fits a patch of 8 pixels."""


class DISFlow:
    """Optical flow with OpenCV's dense inverse search (Kroeger et al., ECCV 2016).

    It works on 8-bit luma on the CPU, and misses motions far beyond a quarter of the frame. The flow has no
    gradient. Results do not depend on the number of threads.
    """

    name = "dis-medium"
    differentiable = False

    @torch.no_grad()
    def __call__(self, frames_a: Tensor, frames_b: Tensor) -> Tensor:
        if frames_a.shape != frames_b.shape:
            raise ValueError(f"frames differ in shape: {frames_a.shape}, {frames_b.shape}")
        batch, _, height, width = frames_a.shape
        if batch == 0:
            return frames_a.new_zeros(0, 2, height, width)
        estimate = partial(estimate_flow, quality="medium")
        flows = map_in_threads(estimate, _to_luma(frames_a), _to_luma(frames_b))
        flow = torch.from_numpy(np.stack(flows)).permute(0, 3, 1, 2).contiguous()
        return resize_flow(flow, (height, width)).to(frames_a)


def _to_luma(frames: Tensor) -> list[np.ndarray]:
    """Convert frames to 8-bit luma with the minimum size for DIS."""
    frames = frames.detach().float()
    height, width = frames.shape[-2:]
    scale = _MIN_SIDE / min(height, width)
    if scale > 1:
        size = (math.ceil(height * scale), math.ceil(width * scale))
        frames = F.interpolate(frames, size=size, mode="bilinear", align_corners=False)
    luma = (frames * frames.new_tensor(_LUMA).view(1, 3, 1, 1)).sum(dim=1)
    levels = ((luma + 1) * 127.5).round().clamp(0, 255).to(torch.uint8)
    return list(levels.cpu().numpy())
