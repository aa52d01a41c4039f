"""Gaussian noise that depends only on a seed, a frame's number and a *stream*: the index of the draw within a run.

A frame therefore gets the same noise in any window, in any batch, and on any device.
"""

from collections.abc import Sequence

import torch
from torch import Tensor

from soundini.base.seeds import stable_seed
from soundini.method.transfer import send


def gaussian(
    seed: int, stream: int, frame: int, shape: Sequence[int], device: torch.device | str = "cpu"
) -> Tensor:
    generator = torch.Generator().manual_seed(stable_seed(seed, stream, frame))
    return send(torch.randn(*shape, generator=generator), device)


def frame_noise(
    seed: int, stream: int, frames: Sequence[int], like: Tensor, *, shares_start: bool = False
) -> Tensor:
    """Draw noise of the shape and on the device of ``like``, given the number of each frame in the video.

    Args:
        shares_start: whether all frames get the same initial noise (stream 0), as in the authors' code.
    """
    numbers = [0] * len(frames) if shares_start and stream == 0 else frames
    return torch.stack([gaussian(seed, stream, i, like.shape[1:], like.device) for i in numbers])
