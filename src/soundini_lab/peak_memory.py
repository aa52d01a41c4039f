"""Measure the peak memory of one job of a benchmark."""

import re
from collections.abc import Callable
from pathlib import Path

import torch

from soundini.base.memory import return_memory

CLEAR_REFS = Path("/proc/self/clear_refs")
STATUS = Path("/proc/self/status")


def watch_memory(device: torch.device) -> Callable[[], dict[str, int | None]]:
    """Start to measure memory.

    Returns a function that returns the peaks in bytes since then. ``memory`` is the peak of the whole process, including Python,
    libraries and models. It is None if the system cannot reset the peak, because the value would include earlier jobs.
    ``device_memory`` is the peak of tensors on CUDA.
    """
    return_memory()
    on_gpu = device.type == "cuda"
    if on_gpu:
        torch.cuda.reset_peak_memory_stats(device)
    try:
        CLEAR_REFS.write_text("5", "utf-8")
        was_reset = True
    except OSError:
        was_reset = False

    def peaks() -> dict[str, int | None]:
        found = re.search(r"VmHWM:\s*(\d+)", STATUS.read_text("utf-8")) if was_reset else None
        return {
            "memory": int(found[1]) * 1024 if found else None,
            "device_memory": torch.cuda.max_memory_allocated(device) if on_gpu else None,
        }

    return peaks
