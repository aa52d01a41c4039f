"""Compare an edit by the preset pipeline with that of an earlier commit, and on two cores with one.

    python bench/pipeline_speed.py COMMIT CLIP SOUND [other options of soundini edit]

Each run has an empty store. It needs Linux, an idle machine, and: soundini weights fetch recommended
"""

import json
import os
import sys
import tempfile
from pathlib import Path

from measuring import Usage, machine, old_and_new, run_measured, with_empty_store

WARM_UP = ("--end", "1", "--set", "sampling.steps=1")
"""Options of a first run, which compiles the bytecode and reads the weights from disk."""


def edit(words: list[str], side: dict[str, str], cores: int, folder: Path) -> tuple[Usage, float]:
    """Run an edit on some cores. Also return its seconds of sampling, which on one core are processor time."""
    pinned = ",".join(map(str, sorted(os.sched_getaffinity(0))[:cores]))
    output = Path(tempfile.mkdtemp(dir=folder), "out.mp4")
    command = ["taskset", "-c", pinned, sys.executable, "-m", "soundini", "edit", *words]
    threads = dict.fromkeys(("OMP_NUM_THREADS", "OPENCV_FOR_THREADS_NUM"), str(cores))
    usage = run_measured([*command, "-o", str(output)], with_empty_store(folder) | side | threads)
    return usage, json.loads(output.with_suffix(".recipe.json").read_text())["seconds"]["sampling"]


def main(commit: str, clip: str, sound: str, *options: str) -> None:
    words = [clip, "--sound", sound, "--preset", "pipeline"]
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name)
        earlier, today = old_and_new(commit, folder)
        for side in (earlier, today):
            edit([*words, *WARM_UP], side, 2, folder)
        (old, old_sampling), (new, new_sampling), (both, _) = (
            edit([*words, *options], side, cores, folder)
            for side, cores in ((earlier, 1), (today, 1), (today, 2))
        )
    peaks = (each * 2**30 / 1e9 for each in (old.peak_gb, max(new.peak_gb, both.peak_gb)))
    rows = {
        f"processor seconds of sampling: {commit}, and today": (old_sampling, new_sampling),
        "processor seconds of the whole edit": (old.cpu_seconds, new.cpu_seconds),
        "peak memory in GB": tuple(peaks),
        "seconds on the clock today: one core, and two": (new.seconds, both.seconds),
    }
    print(f"On {machine()}:")
    for label, (first, second) in rows.items():
        print(f"| {label} | {first:.3g} | {second:.3g} | {second / first:.3f} |")


if __name__ == "__main__":
    main(*sys.argv[1:])
