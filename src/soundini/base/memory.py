"""Measure free and used memory, on the CPU and on GPUs, and tune how this process allocates it."""

import ctypes
import gc
import sys
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import TYPE_CHECKING

import psutil

if TYPE_CHECKING:
    import torch

FREE_FRACTION = 0.85
"""Fraction of the free memory that an edit may budget for. The rest covers fragmentation and the overhead of libraries."""
# The options of glibc's mallopt, from malloc.h.
_M_TRIM_THRESHOLD = -1
_M_MMAP_THRESHOLD = -3
_M_ARENA_MAX = -8
CGROUPS = Path("/sys/fs/cgroup")
OWN_CGROUPS = Path("/proc/self/cgroup")


def free_bytes(device: torch.device | None = None) -> int:
    """Return the free bytes of a device, within container limits.

    GPU memory that PyTorch has reserved but does not use counts as free.
    """
    if device is not None and device.type == "cuda":
        import torch

        idle = torch.cuda.memory_reserved(device) - torch.cuda.memory_allocated(device)
        return torch.cuda.mem_get_info(device)[0] + idle
    free = min([psutil.virtual_memory().available, *_free_in_cgroups()])
    if device is not None and device.type == "mps":  # MPS may use only part of the unified memory
        import torch

        allowed = torch.mps.recommended_max_memory() - torch.mps.current_allocated_memory()
        return max(0, min(free, allowed))
    return free


def used_bytes(device: torch.device | None = None) -> int:
    """Return this process's memory use in bytes: the allocated tensors on a CUDA device, otherwise the resident set size."""
    if device is not None and device.type == "cuda":
        import torch

        return torch.cuda.memory_allocated(device)
    return psutil.Process().memory_info().rss


def _free_in_cgroups() -> Iterator[int]:
    """Yield the free bytes under each memory limit of this process's cgroups, version 2 or 1. Inactive page cache is free."""
    lines = OWN_CGROUPS.read_text("utf-8").splitlines() if OWN_CGROUPS.exists() else []
    for line in lines:
        number, controllers, path = line.split(":", 2)
        if number == "0":
            mount = CGROUPS
            files = "memory.max", "memory.current"
            cache = "inactive_file"
        elif "memory" in controllers.split(","):
            mount = CGROUPS / "memory"
            files = "memory.limit_in_bytes", "memory.usage_in_bytes"
            cache = "total_inactive_file"
        else:
            continue
        group = mount / path.strip("/")  # inside a container, the host may name it differently
        for folder in (group, *group.parents[: len(group.relative_to(mount).parts)]):
            with suppress(OSError, ValueError):  # without a limit, the file contains "max"
                limit, used = (int((folder / name).read_text("utf-8")) for name in files)
                rows = (folder / "memory.stat").read_text("utf-8").splitlines()
                statistics = dict(map(str.split, rows))
                yield max(0, limit - used + int(statistics.get(cache, 0)))


def return_memory() -> None:
    """Return unused memory from the heap to the system (glibc only).

    Tensors of many sizes fragment the heap, so the memory use of a long job would otherwise keep growing.
    """
    _call_glibc("malloc_trim", 0)


def share_one_heap() -> None:
    """Make all threads share one malloc arena, which keeps freed memory for reuse until :func:`return_memory` (glibc only)."""
    _call_glibc("mallopt", _M_ARENA_MAX, 1)
    _call_glibc("mallopt", _M_MMAP_THRESHOLD, 2**25)
    _call_glibc("mallopt", _M_TRIM_THRESHOLD, 2**28)


def _call_glibc(name: str, *arguments: int) -> None:
    if sys.platform == "linux" and (function := getattr(ctypes.CDLL(None), name, None)):
        function(*arguments)


@contextmanager
def paused_gc() -> Iterator[None]:
    """Pause the garbage collector. During imports it finds nothing to collect, but takes a tenth of their time."""
    was_enabled = gc.isenabled()
    gc.disable()
    try:
        yield
    finally:
        if was_enabled:
            gc.enable()
