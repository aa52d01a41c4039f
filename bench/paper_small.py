"""Measure an edit by paper-small in passes of CLIP, and write the figures to docs/bench.md.

    python bench/paper_small.py [--seconds 2] [--preset fast] [--output docs/bench.md]

It needs CLIP: soundini weights fetch paper-small
"""

from __future__ import annotations

import argparse
import statistics
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import torch
from edit import FRAME_RATE, Case, measure, shot_of
from measuring import machine, write_section

from soundini.paper.packs.loading import load_encoders

BOX = "0.25,0.05,0.55,0.65"
BATCH = 4


def pass_seconds() -> float:
    """Return the processor time of one picture through CLIP, forwards and backwards."""
    joint = load_encoders("paper-small").joint
    times = []
    for _ in range(5):
        pictures = torch.rand(BATCH, 3, joint.image_size, joint.image_size, requires_grad=True)
        began = time.process_time()
        joint.embed_images(pictures).sum().backward()
        times.append((time.process_time() - began) / BATCH)
    return statistics.median(times)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--seconds", type=float, default=2.0)
    parser.add_argument("--preset", default="fast")
    parser.add_argument("--output", type=Path, default=Path("docs/bench.md"))
    options = parser.parse_args()
    one_pass = pass_seconds()
    with tempfile.TemporaryDirectory() as folder, ThreadPoolExecutor(1) as pool:
        rough = Path(folder, "rough.png")
        flags = f"--models paper-small --preset {options.preset} --box {BOX} --preview-file {rough}"
        case = Case("540p", (960, 540), options.seconds, flags, sound="fire")
        running = pool.submit(measure, case, shot_of(None))
        while not (rough.exists() or running.done()):
            time.sleep(0.1)
        shown = time.perf_counter()
        usage = running.result()
        waited = 1 - (time.perf_counter() - shown) / usage.seconds
    passes = usage.cpu_seconds / one_pass
    report = f"""## The paper's method

| seconds of 540p | preset | processor seconds | in passes of CLIP | peak memory, GiB | time until the first preview |
|---:|---|---:|---:|---:|---:|
| {options.seconds:g} | `{options.preset}` | {usage.cpu_seconds:.0f} | {passes:.0f} | {usage.peak_gb:.1f} | {waited:.0%} |

*By `python bench/paper_small.py`, on {machine()}: all of `soundini edit --models paper-small`, a fire
in a box at {FRAME_RATE} frames a second. A pass is one of {BATCH} pictures of 224 pixels, forwards and backwards,
and takes {one_pass:.2f} s.*
"""
    write_section(options.output, report)


if __name__ == "__main__":
    main()
