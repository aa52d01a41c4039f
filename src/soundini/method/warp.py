"""Warp frames along optical flow, resize a flow, and find occlusions."""

import torch
from torch import Tensor

from soundini.method.filters import resized, sampled_at


def warp(x: Tensor, flow: Tensor, mode: str = "bilinear") -> Tensor:
    """Warp ``x`` backwards: ``output(p) = x(p + flow(p))``.

    With ``flow_fwd[i]`` and ``x = frames[i + 1]`` the output is frame i, rebuilt from frame i+1. Sampling takes
    the nearest border pixel outside the frame (see :func:`inside`). The result is differentiable in both arguments. Positions
    are at least float32, because half precision cannot distinguish neighbouring pixels.

    Shape:
        ``x``: ``[B, C, H, W]``; ``flow``: ``[B, 2, H, W]``; returns ``[B, C, H, W]``, in the dtype of ``x``.
    """
    if x.shape[0] != flow.shape[0] or x.shape[-2:] != flow.shape[-2:] or flow.shape[1] != 2:
        raise ValueError(f"x {tuple(x.shape)} and flow {tuple(flow.shape)} do not match")
    if x.shape[0] == 0:
        return x.clone()
    height, width = x.shape[-2:]
    dtype = torch.promote_types(torch.promote_types(x.dtype, flow.dtype), torch.float32)
    xs, ys = _targets(flow.to(dtype))
    # with align_corners=True, the centres of pixels 0 and W-1 are at -1 and 1
    grid = torch.stack(
        (2 * xs / max(width - 1, 1) - 1, 2 * ys / max(height - 1, 1) - 1),
        dim=-1,
    )
    sampled = sampled_at(x.to(dtype), grid, mode, padding_mode="border", align_corners=True)
    return sampled.to(x.dtype)


def inside(flow: Tensor) -> Tensor:
    """Return 1 for pixels with a target inside the frame, otherwise 0.

    The target of p is ``p + flow(p)``. Pixels extend half a pixel around their centre, so the frame spans [-0.5, W - 0.5].
    Without this margin, noise of 0.01 px in the flow would discard whole border rows.

    Shape:
        ``flow``: ``[B, 2, H, W]``; returns ``[B, 1, H, W]``, in the dtype of ``flow``, without gradient.
    """
    height, width = flow.shape[-2:]
    xs, ys = _targets(flow.detach().float())
    is_inside = (xs >= -0.5) & (xs <= width - 0.5) & (ys >= -0.5) & (ys <= height - 0.5)
    return is_inside.unsqueeze(1).to(flow.dtype)


def _targets(flow: Tensor) -> tuple[Tensor, Tensor]:
    """Compute the x and y of every pixel's target, ``[B, H, W]`` each."""
    height, width = flow.shape[-2:]
    columns = torch.arange(width, device=flow.device, dtype=flow.dtype).view(1, 1, width)
    rows = torch.arange(height, device=flow.device, dtype=flow.dtype).view(1, height, 1)
    return columns + flow[:, 0], rows + flow[:, 1]


def resize_flow(flow: Tensor, size: tuple[int, int]) -> Tensor:
    """Resize a flow field, and scale its vectors to the new size.

    The resize is bilinear with antialiasing, like that of frames. A motion of k pixels in a frame of width W is one of
    ``k * W' / W`` pixels at width W'.

    Shape:
        ``flow``: ``[B, 2, H, W]``; returns ``[B, 2, H', W']``.
    """
    height, width = flow.shape[-2:]
    if (height, width) == tuple(size):
        return flow
    # in float32, because half precision rounds vectors of tens of pixels to 1/32 px, and has no CPU kernel
    vectors = resized(flow.float(), size)
    scale = vectors.new_tensor([size[1] / width, size[0] / height]).view(1, 2, 1, 1)
    return (vectors * scale).to(flow.dtype)


@torch.no_grad()
def occlusion(flow: Tensor, flow_back: Tensor) -> Tensor:
    """Find pixels that are not visible in the other frame.

    For visible pixels, the flow and the flow back cancel out (Sundaram, Brox and Keutzer, ECCV 2010):
    ``|f(p) + b(p + f(p))|^2 < 0.01 (|f(p)|^2 + |b(p + f(p))|^2) + 0.5``. Pixels with a non-finite flow count as occluded.

    Shape:
        ``flow``, ``flow_back``: ``[B, 2, H, W]``; returns ``[B, 1, H, W]``, 1 for occluded pixels of the first frame, else 0.
    """
    forward = flow.float()
    back = warp(flow_back.float(), forward)
    gap = (forward + back).square().sum(dim=1, keepdim=True)
    motion = forward.square().sum(dim=1, keepdim=True) + back.square().sum(dim=1, keepdim=True)
    consistent = gap < 0.01 * motion + 0.5
    return 1 - consistent.to(flow.dtype) * inside(flow)
