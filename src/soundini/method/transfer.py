"""Copy tensors to the device that samples."""

import torch
from torch import Tensor


def send(tensor: Tensor, device: torch.device | str, dtype: torch.dtype | None = None) -> Tensor:
    """Copy a tensor to a device, without waiting for it where that is safe.

    MPS reads the tensor later, when it may be freed (PyTorch issue 139550). A copy to the CPU could be read before it arrives.
    """
    waits = torch.device(device).type in ("mps", "cpu")
    return tensor.to(device, dtype, non_blocking=not waits)
