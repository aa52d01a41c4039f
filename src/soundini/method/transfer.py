"""Copy tensors to the sampling device."""

import torch
from torch import Tensor


def send(tensor: Tensor, device: torch.device | str, dtype: torch.dtype | None = None) -> Tensor:
    """Copy a tensor to a device, asynchronously where that is safe.

    MPS may read the source after it is freed (PyTorch issue 139550), and a copy to the CPU could be read before it is complete.
    """
    waits = torch.device(device).type in ("mps", "cpu")
    return tensor.to(device, dtype, non_blocking=not waits)
