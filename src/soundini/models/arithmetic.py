"""Choose the floating-point type and the memory layout in which the diffusion model runs on a device."""

import re

import torch
import torch.nn.functional as F

from soundini.errors import ConfigError
from soundini.models.compute import has_native_bfloat16

_WITHOUT_FLOAT16 = re.compile(r"\b(GTX 16\d\d|T\d{3,4}|MX ?[45]50|CMP 30HX)\b")
"""Names of NVIDIA's Turing cards without tensor cores, on which diffusion models give NaN in float16."""


def check_sampling(device: torch.device) -> None:
    """Refuse Apple's GPU if this torch cannot differentiate warping and antialiased resizing on it."""
    if device.type != "mps":
        return
    grid = torch.zeros(1, 2, 2, 2).to(device)
    image = grid.clone().requires_grad_()
    try:
        with torch.enable_grad():
            warped = F.grid_sample(image, grid, padding_mode="border", align_corners=False)
            F.interpolate(warped, (1, 1), mode="bilinear", antialias=True).sum().backward()
    except RuntimeError:
        raise ConfigError(
            "torch {version} cannot sample on mps; install torch 2.14 or newer, or use compute.device=cpu",
            version=torch.__version__,
        ) from None


def pick_dtype(name: str, device: torch.device) -> torch.dtype | None:
    """Return the dtype in which the denoiser computes, or None for float32.

    On GPUs with working float16, ``auto`` is float16, which is fast and eight times more precise than bfloat16. That matters at
    the noisiest steps, where an error in the predicted noise is amplified a hundred times in the clean frame. On CPUs, ``auto``
    is bfloat16 if the hardware supports it.
    """
    if name != "auto":
        return {"float16": torch.float16, "bfloat16": torch.bfloat16}.get(name)
    if device.type == "cuda":
        card = torch.cuda.get_device_name(device) if torch.cuda.is_available() else ""
        return None if _WITHOUT_FLOAT16.search(card) else torch.float16
    return torch.bfloat16 if has_native_bfloat16(device) else None


def pick_memory_format(device: torch.device) -> torch.memory_format:
    """Choose the memory layout that a convolutional network runs fastest with.

    It is channels last, except on CPUs without AVX-512: there oneDNN's float32 convolutions of contiguous tensors take about
    three quarters of the time, forward and backward.
    """
    plain = device.type == "cpu" and torch.backends.cpu.get_cpu_capability() in ("DEFAULT", "AVX2")
    return torch.contiguous_format if plain else torch.channels_last
