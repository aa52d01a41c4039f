"""Measure how long commands take to start, and which libraries take the time, and write it to build/bench.md.

    python bench/start_up.py [--output build/bench.md]

Each command runs once before it is measured, so that bytecode and files are cached.
"""

from __future__ import annotations

import argparse
import os
import re
import resource
import subprocess
import sys
import tempfile
import time
from collections import Counter
from collections.abc import Sequence
from pathlib import Path

from measuring import machine, write_clip, write_section

LIBRARIES = 8
"""Libraries that are listed for a command."""
IMPORTED = re.compile(r"import time:\s+(\d+) \|\s+\d+ \|\s+(\S+)")
ENVIRONMENT = os.environ | {"PYTHONDONTWRITEBYTECODE": ""}


def timed(command: Sequence[str]) -> tuple[float, float]:
    """Return the seconds that a command takes on the clock and on the processors."""
    before = _spent()
    began = time.perf_counter()
    subprocess.run(command, capture_output=True, check=True, env=ENVIRONMENT)
    return time.perf_counter() - began, _spent() - before


def by_library(command: Sequence[str]) -> list[tuple[str, float]]:
    """Return the seconds of importing by library, including its own modules."""
    counted = [command[0], "-X", "importtime", *command[1:]]
    done = subprocess.run(counted, capture_output=True, text=True, check=True, env=ENVIRONMENT)
    spent: Counter[str] = Counter()
    for own, name in IMPORTED.findall(done.stderr):
        spent[name.partition(".")[0]] += int(own) / 1e6
    return spent.most_common(LIBRARIES)


def _spent() -> float:
    used = resource.getrusage(resource.RUSAGE_CHILDREN)
    return used.ru_utime + used.ru_stime


def main() -> None:
    """Run each command, and write the section."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--output", type=Path, default=Path("build/bench.md"))
    page = parser.parse_args().output
    rows = []
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name)
        clip = folder / "clip.mp4"
        write_clip(clip, 12, 128, 96)
        options = ["--sound", "self", "--box", "32,16,64,64", "--heard-as", "fire"]
        soundini = [sys.executable, "-m", "soundini"]
        edit = [*soundini, "edit", str(clip), *options, "-o", str(folder / "out.mp4")]
        preview = [*soundini, "preview", str(clip), *options, "-o", str(folder / "strip.png")]
        cases = {
            "`soundini --help`": [*soundini, "--help"],
            "`soundini edit` of 12 small frames": edit,
            "`soundini preview` of one frame": preview,
        }
        for label, command in cases.items():
            timed(command)
            seconds, processor = timed(command)
            spent = ", ".join(f"{library} {s:.2f}" for library, s in by_library(command))
            rows.append(f"| {label} | {seconds:.1f} | {processor:.1f} | {spent} |")
            print(rows[-1], flush=True)
    table = "\n".join(rows)
    text = f"""## Starting

By `python bench/start_up.py`, with bytecode cached and a warm disk. Seconds of importing are those of a library's own modules;
timing slows them down. {machine()}.

| command | seconds | processor seconds | of them importing |
|---|---:|---:|---|
{table}
"""
    write_section(page, text)


if __name__ == "__main__":
    main()
