"""Choose the device, and the arithmetic on it."""

import re
from functools import cache

import torch
import torch.nn.functional as F

from soundini.errors import ConfigError

_WITHOUT_FLOAT16 = re.compile(r"\b(GTX 16\d\d|T\d{3,4}|MX ?[45]50|CMP 30HX)\b")
"""Names of NVIDIA's Turing cards without tensor cores, on which diffusion models give NaN in float16."""


def pick_device(name: str = "auto") -> torch.device:
    """Return the device of that name; ``auto`` is CUDA if it works, otherwise the CPU."""
    if name == "auto":
        return torch.device("cuda" if torch.cuda.is_available() and not cuda_fault() else "cpu")
    try:
        device = torch.device(name)
        torch.ones(1, device=device)
    except (RuntimeError, AssertionError):
        raise ConfigError(
            "there is no device {name!r} here; use compute.device=auto or cpu", name=name
        ) from None
    return device


@cache
def cuda_fault() -> str:
    """Return in torch's words why it cannot compute on the GPU; empty if it can.

    Each torch needs a recent enough driver, and lacks kernels for old GPUs. Only a trial shows the latter.
    """
    try:
        torch.ones(1, device="cuda").add(1).item()
    except torch.OutOfMemoryError:  # it works, and is busy
        return ""
    except (RuntimeError, AssertionError) as error:
        return str(error).splitlines()[0].split(". ")[0]
    return ""


def check_sampling(device: torch.device) -> None:
    """Refuse Apple's GPU if torch lacks the operation there that guidance warps pictures with."""
    if device.type != "mps":
        return
    grid = torch.zeros(1, 2, 2, 2).to(device)
    picture = grid.clone().requires_grad_()
    try:
        with torch.enable_grad():
            F.grid_sample(
                picture, grid, padding_mode="border", align_corners=False
            ).sum().backward()
    except RuntimeError:
        raise ConfigError(
            "torch {version} cannot sample on mps; install torch 2.13 or newer, or use compute.device=cpu",
            version=torch.__version__,
        ) from None


def pick_dtype(name: str, device: torch.device) -> torch.dtype | None:
    """Return the denoiser's arithmetic; None is float32.

    ``auto`` is float16 on GPUs that compute it rightly: it is fast, and eight times finer than bfloat16. At the noisiest
    steps an error of the predicted noise is a hundred times larger in the clean frame. On CPUs it is bfloat16 where
    :func:`multiplies_bfloat16`.
    """
    if name != "auto":
        return {"float16": torch.float16, "bfloat16": torch.bfloat16}.get(name)
    if device.type == "cuda":
        card = torch.cuda.get_device_name(device) if torch.cuda.is_available() else ""
        return None if _WITHOUT_FLOAT16.search(card) else torch.float16
    return torch.bfloat16 if multiplies_bfloat16(device) else None


def multiplies_bfloat16(device: torch.device) -> bool:
    """Check whether a device has instructions for bfloat16; without them it is far slower than float32.

    GPUs have them from Ampere on (not T4, V100 or RTX 20xx), CPUs with matrix units (AMX) or AVX-512's dot products.
    """
    if device.type == "cuda":
        with torch.cuda.device(device):
            return torch.cuda.is_bf16_supported(including_emulation=False)
    units = ("_is_amx_tile_supported", "_is_avx512_bf16_supported")
    return device.type == "cpu" and any(getattr(torch.cpu, unit, bool)() for unit in units)


def pick_memory_format(device: torch.device) -> torch.memory_format:
    """Choose the memory layout that a convolutional network runs fastest with.

    It is channels last, except on CPUs without AVX-512: there oneDNN's float32 convolutions of plain tensors take about
    three quarters of the time, forward and backward.
    """
    plain = device.type == "cpu" and torch.backends.cpu.get_cpu_capability() in ("DEFAULT", "AVX2")
    return torch.contiguous_format if plain else torch.channels_last
