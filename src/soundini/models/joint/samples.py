"""Call any sound encoder (a ``JointSpace``) with NumPy arrays, on whichever device its weights are."""

from itertools import chain

import numpy as np
import torch
from torch import Tensor, nn

from soundini.models.joint.protocol import JointSpace, OffloadsTowers


@torch.no_grad()
def embed_samples(
    joint: JointSpace, waveform: np.ndarray, times: np.ndarray, window: float | None
) -> Tensor:
    """Call ``embed_sound`` on the encoder's device, and return ``[T, D]`` on the CPU."""
    samples, seconds = torch.from_numpy(waveform), torch.from_numpy(times)
    if isinstance(joint, nn.Module) and not isinstance(joint, OffloadsTowers):
        device = next(chain(joint.parameters(), joint.buffers()), samples).device
        dtype = seconds.dtype if device.type == "cpu" else samples.dtype
        samples, seconds = samples.to(device), seconds.to(device, dtype)
    return joint.embed_sound(samples, seconds, window).cpu()
