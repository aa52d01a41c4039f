"""Compare the processor time of the usual jobs with that of an earlier commit, in one run.

    python bench/speed.py COMMIT CLIP PAN SOUND [--only WORD ...]

CLIP and PAN are videos of 480p, the second with a running figure in a pan, and SOUND is a recording of waves. Every job gets an
empty store, and a second run of an edit finds what the first has stored. It needs Linux, and: soundini weights fetch recommended
"""

import argparse
import shutil
import sys
import tempfile
from pathlib import Path

import cv2
import numpy as np
from edit import HALF_HD, Case, shot_of, write_case
from measuring import machine, old_and_new, run_measured, with_empty_store

from soundini.media.video import Video

ONE_THREAD = dict.fromkeys(("OMP_NUM_THREADS", "OPENCV_FOR_THREADS_NUM"), "1")
BATCH_ROWS = 1000


def write_disc(clip: Path, path: Path) -> Path:
    with Video(clip) as video:
        height, width = video.info.height, video.info.width
    mask = np.zeros((height, width), np.uint8)
    cv2.imwrite(str(path), cv2.circle(mask, (width // 8, height * 7 // 8), height // 12, 255, -1))
    return path


def write_batch(clip: Path, sound: Path, path: Path) -> Path:
    """Write a batch whose rows all name the same two files, which are copied into its folder."""
    for file in (clip, sound):
        shutil.copy(file, path.parent)
    rows = (f"{clip.name},{sound.name},fast,{n}.mp4\n" for n in range(BATCH_ROWS))
    path.write_text("video,sound,recipe,output\n" + "".join(rows))
    return path


def jobs(clip: Path, pan: Path, sound: Path, folder: Path) -> list[dict[str, list]]:
    """Return groups of commands by their names. Those of a group run in turn, and share a store."""
    write_case(Case("", HALF_HD, 2), shot_of(clip), large := folder / "540p.mp4")
    common = ["--sound", sound, "--force", "-o", folder / "out.mp4"]
    second = ["edit", clip, *common, "--preset", "pipeline", "--end", "1s"]
    drawn = ["edit", large, *common, "--preset", "fast"]
    batch = write_batch(clip, sound, folder / "rows.csv")
    return [
        {
            "one second, sampled": second,
            "its repair": [*second, "--keep", write_disc(clip, folder / "disc.png")],
        },
        {"a pan of two seconds": ["edit", pan, *common, "--preset", "pipeline", "--end", "2s"]},
        {"a drawn sea, two seconds of 540p": drawn, "the same with stored mattes": drawn},
        {f"a dry run of {BATCH_ROWS:,} rows": ["batch", batch, "--dry-run"]},
    ]


def seconds_of(words: list, environment: dict[str, str]) -> float:
    command = [sys.executable, "-m", "soundini", *map(str, words)]
    return run_measured(command, environment | ONE_THREAD).cpu_seconds


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("commit")
    for name in ("clip", "pan", "sound"):
        parser.add_argument(name, type=lambda text: Path(text).absolute())
    parser.add_argument("--only", nargs="+", default=[""], help="words in the names of jobs")
    options = parser.parse_args()
    with tempfile.TemporaryDirectory() as temporary:
        folder = Path(temporary)
        sides = old_and_new(options.commit, folder)
        groups = jobs(options.clip, options.pan, options.sound, folder)
        warm_up = [*groups[0]["one second, sampled"][:-1], "1", "--set", "sampling.steps=1"]
        for side in sides:  # this compiles the bytecode, and reads the weights from disk
            seconds_of(warm_up, with_empty_store(folder) | side)
        print(f"Processor seconds in one thread, on {machine()}:")
        print(f"| | {options.commit} | today | ratio |")
        for group in (x for x in groups if any(word in " ".join(x) for word in options.only)):
            homes = [with_empty_store(folder) | side for side in sides]
            for name, words in group.items():
                old, new = (seconds_of(words, home) for home in homes)
                print(f"| {name} | {old:.0f} | {new:.0f} | {new / old:.2f} |", flush=True)


if __name__ == "__main__":
    main()
