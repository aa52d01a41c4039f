"""Measure what a job costs an edit, in seconds and bytes on disk, and write it to build/bench.md.

    python bench/jobs.py [--frames 24] [--output build/bench.md]

The edit samples: preset `fast` with `method=soundini`, and a region of 128x128 pixels. Every call that touches the disk
is timed in the same process, so the share does not depend on other work on the machine.
"""

from __future__ import annotations

import argparse
import tempfile
import time
from collections import Counter
from pathlib import Path
from typing import Any

from measuring import machine, write_clip, write_section

from soundini.config.presets import load_preset
from soundini.editing.files import prepare_edit
from soundini.jobs.job import SECONDS_BETWEEN_STATES, Job
from soundini.jobs.log import JobLog
from soundini.paper.sampling.window_files import WindowFiles
from soundini.request.edit import EditRequest, MaskRequest

BOX = "149,56,128,128"
"""A region in the middle of the clip."""

CALLS = {
    "begin (hash inputs and weights, first record)": (Job, "create"),
    "finished windows, and states of the running one": (WindowFiles, "save"),
    "cue sheet": (Job, "_with_stored_cues"),
    "log": (JobLog, "report"),
    "losses": (JobLog, "add"),
    "end (last record, delete the windows)": (Job, "drop_work"),
}


def timed(spent: Counter[str]) -> None:
    """Time the job's calls from now on."""
    for name, (owner, method) in CALLS.items():
        inner = getattr(owner, method)

        def call(*arguments: Any, inner: Any = inner, name: str = name, **options: Any) -> Any:
            began = time.perf_counter()
            try:
                return inner(*arguments, **options)
            finally:
                spent[name] += time.perf_counter() - began

        setattr(owner, method, call)


def measure(frames: int) -> str:
    """Run the edit and write the section."""
    spent: Counter[str] = Counter()
    timed(spent)
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name)
        clip = folder / "clip.mp4"
        write_clip(clip, frames)
        request = EditRequest(
            video=clip,
            sound="self",
            output=folder / "out.mp4",
            mask=MaskRequest(box=BOX),
            recipe=load_preset("fast").replace(method="soundini"),
        )
        began = time.perf_counter()
        largest = 0
        edit = prepare_edit(request)
        with Job.create(edit, folder / "job") as job:
            for _ in job.run(edit):
                largest = max(largest, size_of(job.folder))
            left = size_of(job.folder)
        seconds = time.perf_counter() - began
    rows = "\n".join(f"| {name} | {spent[name]:.3f} |" for name in CALLS)
    total = sum(spent.values())
    return f"""## A job

By `python bench/jobs.py`: {frames} sampled frames of 426x240, a region of 128x128 pixels, at most one state every
{SECONDS_BETWEEN_STATES:g} seconds. {machine()}.

| what the job adds to the edit | seconds |
|---|---:|
{rows}
| all of it | {total:.3f} |
| the edit | {seconds:.1f} |

| its folder | |
|---|---:|
| at most | {largest / 2**20:.1f} MiB |
| when all is done | {left / 1024:.0f} KiB |
"""


def size_of(folder: Path) -> int:
    return sum(path.stat().st_size for path in folder.rglob("*") if path.is_file())


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--frames", type=int, default=24)
    parser.add_argument("--output", type=Path, default=Path("build/bench.md"))
    options = parser.parse_args()
    write_section(options.output, measure(options.frames))


if __name__ == "__main__":
    main()
