"""Edit each clip of first_tries.csv once, as a new user would, and count how many of the edits blind judges would post.

    python bench/first_tries.py CLONES SOUNDS FOLDER

CLONES holds the clips' repositories on GitHub as OWNER/NAME, and SOUNDS the recordings that claims/cases.csv lists under sounds/.
Finished edits are kept. FOLDER/sheets gets six frames of each, in random order and without names. Each judge writes one word for
each sheet into FOLDER/votes-JUDGE.txt: yes, barely or no, by its worst frame. The same command then prints the table.
"""

import csv
import io
import shutil
import subprocess
import sys
from pathlib import Path

import av
import numpy as np
import tyro
from PIL import Image
from tyro.conf import Positional

from soundini.base.resize import fit_within
from soundini.media.video import Video
from soundini_lab.clips import write_clip
from soundini_lab.report import markdown_table

FRAME_RATE, SECONDS, SIDE = 12, 2, 640

Case = dict[str, str]


def excerpt(case: Case, clones: Path) -> np.ndarray:
    owner, name, path = case["source"].split("/", 2)
    clip = subprocess.check_output(["git", "-C", clones / owner / name, "show", f"HEAD:{path}"])
    frames = []
    with av.open(io.BytesIO(clip), "r") as container:
        for frame in container.decode(video=0):
            is_due = frame.time >= float(case["start"]) + len(frames) / FRAME_RATE
            if is_due:
                upright = np.rot90(frame.to_ndarray(format="rgb24"), frame.rotation // 90)
                frames.append(fit_within(np.ascontiguousarray(upright), SIDE))
            if len(frames) == SECONDS * FRAME_RATE:
                break
    return np.stack(frames)


def edit(case: Case, clones: Path, sounds: Path, folder: Path) -> Path:
    """Return the file of an edit, which is made unless the folder has it. The recording gets a neutral name."""
    source, take, edited = (folder / name for name in ("in.mp4", "take.wav", "out.mp4"))
    if not edited.exists():
        folder.mkdir(parents=True, exist_ok=True)
        write_clip(source, excerpt(case, clones), FRAME_RATE)
        shutil.copyfile(sounds / case["recording"], take)
        command = [sys.executable, "-m", "soundini", "edit", source, "--sound", take, "-o", edited]
        region = ["--whole-frame"] if case["kind"] == "world" else []
        subprocess.run(
            [*command, "--preset", "pipeline", *region], stdin=subprocess.DEVNULL, check=True
        )
    return edited


def write_sheet(film: Path, path: Path) -> None:
    with Video(film) as video:
        frames = [frame.rgb for frame in video.frames()]
    rows = np.linspace(0, len(frames) - 1, 6).round().astype(int).reshape(2, 3)
    path.parent.mkdir(exist_ok=True)
    Image.fromarray(np.vstack([np.hstack([frames[i] for i in row]) for row in rows])).save(path)


def main(clones: Positional[Path], sounds: Positional[Path], folder: Positional[Path]) -> None:
    cases = list(csv.DictReader(Path(__file__).with_suffix(".csv").read_text("utf-8").splitlines()))
    shuffled = [cases[i] for i in np.random.default_rng(0).permutation(len(cases))]
    for number, case in enumerate(shuffled):
        film = edit(case, clones, sounds, folder / case["name"])
        write_sheet(film, folder / "sheets" / f"{number:02}.png")
    if judges := [path.read_text("utf-8").split() for path in folder.glob("votes-*.txt")]:
        votes = [(case["kind"], {*words}) for case, *words in zip(shuffled, *judges, strict=True)]
        rows = [["shot", "edits", "all would post it", "all would at least barely"]]
        for kind in dict.fromkeys(case["kind"] for case in cases):
            own = [words for of_kind, words in votes if of_kind == kind]
            counts = len(own), own.count({"yes"}), sum("no" not in words for words in own)
            rows.append([kind, *map(str, counts)])
        print(markdown_table(rows))


if __name__ == "__main__":
    tyro.cli(main, description=__doc__)
