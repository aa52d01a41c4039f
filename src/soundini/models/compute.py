"""Choose the device on which networks run, and find out whether it is fast in bfloat16."""

from functools import cache

import torch

from soundini.errors import ConfigError


def pick_device(name: str = "auto", setting: str = "compute.device") -> torch.device:
    """Return the device of that name; ``auto`` is CUDA if it works, otherwise the CPU."""
    if name == "auto":
        return torch.device("cuda" if torch.cuda.is_available() and not cuda_fault() else "cpu")
    try:
        device = torch.device(name)
        torch.ones(1, device=device)
    except RuntimeError, AssertionError:
        raise ConfigError(
            "there is no device {name!r} here; use {setting}=auto or cpu",
            name=name,
            setting=setting,
        ) from None
    return device


@cache
def cuda_fault() -> str:
    """Return torch's reason why it cannot compute on the GPU, or an empty text if it can.

    Each torch needs a recent enough driver, and lacks kernels for old GPUs. Only a trial shows the latter.
    """
    try:
        torch.ones(1, device="cuda").add(1).item()
    except torch.OutOfMemoryError:  # it works, and is busy
        return ""
    except (RuntimeError, AssertionError) as error:
        return str(error).splitlines()[0].split(". ")[0]
    return ""


@torch.inference_mode(False)
def round_matrices(network: torch.nn.Module) -> None:
    """Store in bfloat16 the weights that autocast would convert at each call.

    The other weights are copied too, so that a mapped file can leave memory.
    """
    for module in network.modules():
        for name, buffer in [*module.named_buffers(recurse=False)]:
            setattr(module, name, buffer.clone())
        is_layer = isinstance(module, torch.nn.Linear | torch.nn.Conv2d)
        for name, weights in module.named_parameters(recurse=False):
            is_matrix = (is_layer and name == "weight") or name == "in_proj_weight"
            weights.data = weights.to(torch.bfloat16 if is_matrix else weights.dtype, copy=True)


def multiplies_bfloat16(device: torch.device) -> bool:
    """Check whether a device has instructions for bfloat16; without them it is far slower than float32.

    GPUs have them from Ampere on (not T4, V100 or RTX 20xx), CPUs with matrix units (AMX) or AVX-512's dot products.
    """
    if device.type == "cuda":
        with torch.cuda.device(device):
            return torch.cuda.is_bf16_supported(including_emulation=False)
    units = ("_is_amx_tile_supported", "_is_avx512_bf16_supported")
    return device.type == "cpu" and any(getattr(torch.cpu, unit, bool)() for unit in units)
