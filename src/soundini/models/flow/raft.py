"""Optical flow with torchvision's RAFT, which the paper uses. It is accurate and differentiable, but needs downloaded weights."""

import math
from pathlib import Path
from typing import Any

import torch
import torch.nn.functional as F
from torch import Tensor, nn

from soundini.method.warp import resize_flow
from soundini.models.state_files import load_weights, naming, read_state, without_weights

STRIDE = 8
"""Stride of RAFT's feature maps in pixels. It computes one flow vector per *cell* of this size."""


def refine(
    network: Any, features_a: Tensor, features_b: Tensor, context: Tensor, iterations: int
) -> Tensor:
    """Compute the flow between frames from their features, and the context encoder's output for the first frames.

    This is torchvision's loop, but it upsamples only the last iteration, and avoids copies that block on the GPU.

    Shape:
        ``features_a``, ``features_b``: ``[B, C, h, w]``; returns ``[B, 2, 8 h, 8 w]``.
    """
    from torchvision.models.optical_flow.raft import upsample_flow

    block = network.update_block
    radius = network.corr_block.radius
    pyramid = _correlations(features_a, features_b, network.corr_block.num_levels)
    hidden, inputs = context.tensor_split([block.hidden_state_size], dim=1)
    hidden = torch.tanh(hidden)
    inputs = F.relu(inputs)
    start = _grid(features_a)
    target = start
    for _ in range(iterations):
        target = target.detach()  # as in the paper, the look-up position has no gradient
        correlations = _look_up(pyramid, target, radius)
        hidden, step = block(hidden, inputs, correlations, target - start)
        target = target + step
    mask = None if network.mask_predictor is None else network.mask_predictor(hidden)
    return upsample_flow(target - start, mask)


def _correlations(features_a: Tensor, features_b: Tensor, levels: int) -> list[Tensor]:
    """Correlate all cells of two batches. Level k of the pyramid is ``[B * h * w, 1, h / 2^k, w / 2^k]``."""
    products = (
        features_a.flatten(2).transpose(1, 2)
        @ features_b.flatten(2)
        / math.sqrt(features_a.shape[1])
    )
    pyramid = [products.reshape(-1, 1, *features_a.shape[-2:])]
    while len(pyramid) < levels:
        pyramid.append(F.avg_pool2d(pyramid[-1], 2))
    return pyramid


def _look_up(pyramid: list[Tensor], target: Tensor, radius: int) -> Tensor:
    """Sample the correlations around each cell's estimated target.

    Shape:
        ``target``: ``[B, 2, h, w]``, x and y; returns ``[B, levels * (2 radius + 1)^2, h, w]``.
    """
    count, _, height, width = target.shape
    shifts = torch.arange(-radius, radius + 1, device=target.device, dtype=target.dtype)
    # x varies along the first axis, because RAFT was trained that way
    offsets = torch.stack(torch.meshgrid(shifts, shifts, indexing="ij"), dim=-1)
    centre = target.permute(0, 2, 3, 1).reshape(-1, 1, 1, 2)
    samples = []
    for volume in pyramid:
        x, y = (centre + offsets).unbind(-1)
        sides = (volume.shape[-1], volume.shape[-2])
        unit = [2 * axis / (side - 1) - 1 for axis, side in zip((x, y), sides, strict=True)]
        sampled = F.grid_sample(volume, torch.stack(unit, dim=-1), align_corners=True)
        samples.append(sampled.view(count, height, width, -1))
        centre = centre / 2
    return torch.cat(samples, dim=-1).permute(0, 3, 1, 2).contiguous()


def _grid(like: Tensor) -> Tensor:
    """Return the x and y of each cell, ``[B, 2, h, w]``."""
    count, _, height, width = like.shape
    x, y = (torch.arange(n, device=like.device, dtype=like.dtype) for n in (width, height))
    return torch.stack(torch.meshgrid(x, y, indexing="xy")).expand(count, -1, -1, -1)


_MIN_SIDE = 128
"""Minimum shorter side in pixels. Below it, the last pyramid level is one pixel wide, and torchvision divides by zero."""


class RAFTFlow:
    """Optical flow with torchvision's RAFT (Teed and Deng, ECCV 2020).

    Frames with a side of less than 128 px are enlarged, and sides are padded to multiples of 8 by repeating the border. The flow
    is scaled back to the size of the frames. It is differentiable in both frames, and the weights are frozen. Memory grows with
    the square of the number of pixels: the correlations take 90 MB per pair at 512x512, and 1.4 GB at 1024x1024.

    Args:
        network: torchvision's network, which takes frames in [-1, 1].
        iterations: refinement steps. The paper uses 20.
    """

    differentiable = True

    def __init__(self, network: nn.Module, iterations: int = 20, name: str = "raft-large") -> None:
        self.network: Any = network.eval().requires_grad_(False)
        self.iterations = iterations
        self.name = name

    @classmethod
    def from_file(cls, path: str | Path, variant: str = "large", iterations: int = 20) -> RAFTFlow:
        """Load torchvision's weights, such as ``raft_large_C_T_V2``."""
        network = empty_raft(variant)
        state = read_state(Path(path))
        with naming(Path(path)):
            load_weights(network, state, f"torchvision's raft_{variant}")
        return cls(network, iterations, f"raft-{variant}")

    def to(self, device: torch.device | str) -> RAFTFlow:
        """Move the network to a device. Calls also move it to their frames."""
        self.network.to(device)
        return self

    def __call__(self, frames_a: Tensor, frames_b: Tensor) -> Tensor:
        if frames_a.shape != frames_b.shape:
            raise ValueError(f"frames differ in shape: {frames_a.shape}, {frames_b.shape}")
        if len(frames_a) == 0:
            return frames_a.new_zeros(0, 2, *frames_a.shape[-2:])
        features_a, features_b = self._encode(torch.cat([frames_a, frames_b])).chunk(2)
        return self._refine(features_a, features_b, self._context(frames_a), frames_a)

    def between_neighbours(self, frames: Tensor, batch_size: int) -> tuple[Tensor, Tensor]:
        """Return the forward and backward flow between all consecutive frames, encoding each frame only once."""
        batches = frames.split(batch_size)
        features = torch.cat([self._encode(batch) for batch in batches])
        context = torch.cat([self._context(batch) for batch in batches])
        earlier = slice(None, -1)
        later = slice(1, None)
        flows = []
        for source, target in ((earlier, later), (later, earlier)):
            parts = (features[source], features[target], context[source], frames[source])
            split = zip(*(part.split(batch_size) for part in parts), strict=True)
            flows.append(torch.cat([self._refine(*batch) for batch in split]))
        return flows[0], flows[1]

    def _encode(self, frames: Tensor) -> Tensor:
        """Compute the features that are compared between frames."""
        return self.network.feature_encoder(self._inputs(frames))

    def _context(self, frames: Tensor) -> Tensor:
        return self.network.context_encoder(self._inputs(frames))

    def _inputs(self, frames: Tensor) -> Tensor:
        weight = next(self.network.parameters())
        if weight.device != frames.device:
            self.network.to(frames.device)
        size, (top, bottom), (left, right) = _padded_size(frames)
        large = frames.to(weight.dtype)
        if large.shape[-2:] != size:
            large = F.interpolate(large, size=size, mode="bilinear", align_corners=False)
        return F.pad(large, (left, right, top, bottom), mode="replicate")

    def _refine(
        self, features_a: Tensor, features_b: Tensor, context: Tensor, frames: Tensor
    ) -> Tensor:
        """Compute the flow from features, at the size of ``frames``."""
        flow = refine(self.network, features_a, features_b, context, self.iterations)
        size, (top, _), (left, _) = _padded_size(frames)
        flow = flow[..., top : top + size[0], left : left + size[1]]
        return resize_flow(flow, (frames.shape[-2], frames.shape[-1])).to(frames.dtype)


def empty_raft(variant: str = "large") -> nn.Module:
    """Build torchvision's network without weights, ``large`` or ``small``."""
    from torchvision.models import optical_flow  # slow to import, and only needed here

    with without_weights():
        return getattr(optical_flow, f"raft_{variant}")(weights=None)


def _padded_size(frames: Tensor) -> tuple[tuple[int, int], tuple[int, int], tuple[int, int]]:
    """Return the enlarged size, and the vertical and horizontal padding."""
    height, width = frames.shape[-2:]
    scale = max(1.0, _MIN_SIDE / min(height, width))
    size = (math.ceil(height * scale), math.ceil(width * scale))
    return size, _margins(size[0]), _margins(size[1])


def _margins(side: int) -> tuple[int, int]:
    """Return the padding that makes a side a multiple of 8."""
    extra = -side % STRIDE
    return extra // 2, extra - extra // 2
