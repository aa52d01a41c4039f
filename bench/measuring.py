"""Shared parts of the benches: a clip, statistics of a process, and a file of results."""

from __future__ import annotations

import json
import os
import platform
import re
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from fractions import Fraction
from pathlib import Path
from typing import Any

import numpy as np
import torch

from soundini.base.files import HOME_VARIABLE, home_folder
from soundini.media.sound import Sound
from soundini.media.video_info import PictureFormat
from soundini.media.writer import VideoWriter


@dataclass(frozen=True)
class Usage:
    """Statistics of a process: seconds on the clock and on the processors, and peak memory in GiB."""

    seconds: float
    cpu_seconds: float
    peak_gb: float


_LAUNCHER = """
import os, subprocess, sys
_, status, usage = os.wait4(subprocess.Popen(sys.argv[1:], stdout=subprocess.DEVNULL).pid, 0)
print([status, usage.ru_utime + usage.ru_stime, usage.ru_maxrss])
"""
"""Starts a command from a small process, because its peak memory begins at that of its parent."""


def run_measured(command: Sequence[str], environment: dict[str, str] | None = None) -> Usage:
    """Run a command without showing its output. It must succeed."""
    began = time.perf_counter()
    launched = [sys.executable, "-c", _LAUNCHER, *command]
    done = subprocess.run(launched, stdout=subprocess.PIPE, env=environment, check=True)
    seconds = time.perf_counter() - began
    status, processor_seconds, peak = json.loads(done.stdout)
    if status != 0:
        raise SystemExit(f"{' '.join(command)} ended with status {status}")
    units_in_gib = 2**30 if sys.platform == "darwin" else 2**20
    return Usage(seconds, processor_seconds, peak / units_in_gib)


def with_empty_store(folder: Path) -> dict[str, str]:
    """Return the environment of a new home within a folder. It has the fetched models, and knows no clip."""
    home = Path(tempfile.mkdtemp(dir=folder))
    (home / "models").symlink_to(home_folder().absolute() / "models")
    return os.environ | {HOME_VARIABLE: str(home)}


def write_clip(path: Path, frames: int, width: int = 426, height: int = 240) -> None:
    """Write a clip of a texture that drifts by one pixel per frame, with noise as its sound."""
    rng = np.random.default_rng(0)
    blocks = rng.integers(0, 255, (-(-height // 4), width // 4 + 4 + frames // 4, 3), np.uint8)
    wide = np.repeat(np.repeat(blocks, 4, 0), 4, 1)[:height]
    seconds = frames / 24
    sound = Sound(
        rng.normal(0, 0.1, (1, int(44_100 * seconds))).astype(np.float32).clip(-1, 1), 44_100
    )
    rate = Fraction(24)
    tick = Fraction(1, 24)
    like = PictureFormat(width=width, height=height, frame_rate=rate, time_base=tick)
    with VideoWriter(path, like, audio="guide", sound=sound) as out:
        for i in range(frames):
            out.write(np.ascontiguousarray(wide[:, i : i + width]), Fraction(i, 24), tick)


def clock(device: torch.device | str) -> float:
    """Return the seconds that a device has worked, without other processes on the CPU.

    On the CPU this is processor time divided by the threads, elsewhere the time on the clock.
    """
    if torch.device(device).type == "cpu":
        return time.process_time() / torch.get_num_threads()
    return time.perf_counter()


def matmul_rate(device: torch.device, dtype: torch.dtype, side: int = 256) -> float:
    """Measure FLOP per second of a square matrix product, as the best of three."""
    a, b = (torch.randn(side, side, device=device).to(dtype) for _ in range(2))
    spent = []
    for _ in range(3):
        began = clock(device)
        float((a @ b)[0, 0])  # reading a value waits for the device
        spent.append(clock(device) - began)
    if min(spent) < 0.05 and side < 2**13:
        return matmul_rate(device, dtype, 2 * side)
    return 2 * side**3 / min(spent)


class Notes:
    """Results in a file of JSON lines, so that an interrupted bench can resume.

    Args:
        path: the file, which need not exist.
        fresh: ignore its results.
    """

    def __init__(self, path: Path, *, fresh: bool = False) -> None:
        self.path = path
        path.parent.mkdir(parents=True, exist_ok=True)
        if fresh:
            path.unlink(missing_ok=True)
        lines = path.read_text().splitlines() if path.exists() else []
        self.known: dict[str, Any] = dict(json.loads(line) for line in lines)

    def figure(self, key: str, measure: Callable[[], Any]) -> Any:
        """Return the result for a key from the file, or measure and store it. It must be a JSON value."""
        if key not in self.known:
            self.known[key] = measure()
            with self.path.open("a") as file:
                file.write(json.dumps([key, self.known[key]]) + "\n")
            print(key, self.known[key], flush=True)
        return self.known[key]


def write_section(page: Path, text: str) -> None:
    """Replace the section with the same ``## `` title on a page, or append it."""
    title = text.partition("\n")[0]
    parts = re.split(r"^(?=## )", page.read_text() if page.exists() else "", flags=re.MULTILINE)
    titles = [part.partition("\n")[0] for part in parts]
    place = titles.index(title) if title in titles else len(parts)
    parts[place : place + 1] = [text.strip()]
    page.parent.mkdir(parents=True, exist_ok=True)
    page.write_text("\n\n".join(part.strip() for part in parts if part) + "\n")
    print(text)


def device_name(device: torch.device | str) -> str:
    """Return the name of a device."""
    return torch.cuda.get_device_name() if torch.device(device).type == "cuda" else str(device)


def machine() -> str:
    """Name the processor, and say how many threads were used."""
    facts = Path("/proc/cpuinfo")
    named = re.search(r"model name\s*: (.+)", facts.read_text()) if facts.exists() else None
    processor = named[1] if named else platform.processor()
    threads = torch.get_num_threads()
    limited = f", {threads} of them used" if threads != os.cpu_count() else ""
    return f"{os.cpu_count()} cores of {processor}{limited}"
