"""Measure the peak of resident memory, on Linux."""

from pathlib import Path

CLEAR_REFS = Path("/proc/self/clear_refs")
STATUS = Path("/proc/self/status")


def reset_high_water() -> bool:
    """Reset the peak of resident memory, or return False."""
    try:
        CLEAR_REFS.write_text("5", "utf-8")
    except OSError:
        return False
    return True


def high_water() -> int | None:
    """Return the peak resident memory in bytes (``VmHWM``), or None."""
    if not STATUS.exists():
        return None
    for line in STATUS.read_text("utf-8").splitlines():
        if line.startswith("VmHWM:"):
            return int(line.split()[1]) * 1024
    return None
