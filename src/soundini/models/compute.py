"""Choose the device on which networks run, and find out whether it is fast in bfloat16."""

from functools import cache

import torch

from soundini.errors import ConfigError


def pick_device(name: str = "auto", setting: str = "compute.device") -> torch.device:
    """Return the named device; ``auto`` is CUDA if it works, otherwise the CPU. ``setting`` is named in the error message.

    This limits the process to those algorithms of cuDNN that give the same result in every run.
    """
    torch.backends.cudnn.deterministic = True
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
    """Return torch's error message if it cannot compute on the GPU, or an empty string if it can.

    The driver may be too old, or torch may lack kernels for an old GPU. Only running an operation detects missing kernels.
    """
    try:
        torch.ones(1, device="cuda").add(1).item()
    except torch.OutOfMemoryError:  # the GPU works, but is full
        return ""
    except (RuntimeError, AssertionError) as error:
        return str(error).splitlines()[0].split(". ")[0]
    return ""


@torch.inference_mode(False)
def cast_matrices_to_bfloat16(network: torch.nn.Module) -> None:
    """Cast the weight matrices to bfloat16 in place, so that autocast does not convert them at each call.

    The other weights are copied too, so that a memory-mapped weight file can be released.
    """
    for module in network.modules():
        for name, buffer in [*module.named_buffers(recurse=False)]:
            setattr(module, name, buffer.clone())
        is_layer = isinstance(module, torch.nn.Linear | torch.nn.Conv2d)
        for name, weights in module.named_parameters(recurse=False):
            is_matrix = (is_layer and name == "weight") or name == "in_proj_weight"
            weights.data = weights.to(torch.bfloat16 if is_matrix else weights.dtype, copy=True)


def has_native_bfloat16(device: torch.device) -> bool:
    """Return whether a device has native bfloat16 instructions. Emulated bfloat16 is far slower than float32.

    GPUs have them since Ampere (not T4, V100 or RTX 20xx). CPUs need AMX or AVX-512 BF16.
    """
    if device.type == "cuda":
        with torch.cuda.device(device):
            return torch.cuda.is_bf16_supported(including_emulation=False)
    units = ("_is_amx_tile_supported", "_is_avx512_bf16_supported")
    return device.type == "cpu" and any(getattr(torch.cpu, unit, bool)() for unit in units)
