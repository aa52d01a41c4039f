"""Compare edits by the preset pipeline with those of an earlier commit, and with their repair.

    python bench/pipeline_speed.py COMMIT CASES

CASES is as for pipeline_cases.py. Each first edit has an empty store, and its repair protects a disc. It needs Linux, an idle
machine, and: soundini weights fetch recommended
"""

import shlex
import sys
import tempfile
from pathlib import Path

import cv2
import numpy as np
from measuring import Usage, machine, old_and_new, run_measured, with_empty_store

from soundini.media.video import Video

WARM_UP = ("--end", "1", "--set", "sampling.steps=1")
"""Options of a first run, which compiles the bytecode and reads the weights from disk."""
ONE_THREAD = dict.fromkeys(("OMP_NUM_THREADS", "OPENCV_FOR_THREADS_NUM"), "1")


def edit(words: list[str], environment: dict[str, str], folder: Path) -> Usage:
    output = Path(tempfile.mkdtemp(dir=folder), "out.mp4")
    command = [sys.executable, "-m", "soundini", "edit", *words, "--preset", "pipeline"]
    return run_measured([*command, "-o", str(output)], environment | ONE_THREAD)


def write_disc(clip: str, path: Path) -> str:
    with Video(Path(clip)) as video:
        height, width = video.info.height, video.info.width
    mask = np.zeros((height, width), np.uint8)
    cv2.imwrite(str(path), cv2.circle(mask, (width // 8, height * 7 // 8), height // 12, 255, -1))
    return str(path)


def main(commit: str, cases: str) -> None:
    rows = [*map(shlex.split, Path(cases).read_text().splitlines())]
    with tempfile.TemporaryDirectory() as temporary:
        folder = Path(temporary)
        earlier, today = old_and_new(commit, folder)
        for side in (earlier, today):
            edit([*rows[0][1:], *WARM_UP], with_empty_store(folder) | side, folder)
        print(f"Processor seconds on {machine()}:")
        print(f"| | {commit} | today | ratio | repair | ratio | peak memory, GB |")
        for name, *words in rows:
            old = edit(words, with_empty_store(folder) | earlier, folder).cpu_seconds
            home, disc = with_empty_store(folder) | today, write_disc(words[0], folder / "disc.png")
            first, repair = (edit([*words, *more], home, folder) for more in ([], ["--keep", disc]))
            new, again = first.cpu_seconds, repair.cpu_seconds
            times = f"{old:.0f} | {new:.0f} | {new / old:.2f} | {again:.0f} | {again / new:.2f}"
            print(f"| {name} | {times} | {first.peak_gb * 2**30 / 1e9:.2f} |", flush=True)


if __name__ == "__main__":
    main(*sys.argv[1:])
