"""Run a list of edits by the preset pipeline, and make the sheets that a judge sees.

    python bench/pipeline_cases.py CASES FOLDER [further options of soundini edit]

Each line of CASES has a name, a clip, and options of soundini edit. Every edit has its own process and an empty store, and
prints its processor time. Finished ones are skipped. For another commit, put its src on PYTHONPATH.
"""

import json
import shlex
import sys
import tempfile
from pathlib import Path

import numpy as np
from measuring import run_measured, with_empty_store
from PIL import Image

from soundini.media.video import Video

COLUMNS, WIDTH = 3, 1800


def write_sheet(film: Path) -> None:
    """Save nine frames from its first to its last, or its only frame."""
    with Video(film) as video:
        frames = [frame.rgb for frame in video.frames()]
    rows = np.linspace(0, len(frames) - 1, COLUMNS**2).round().astype(int).reshape(-1, COLUMNS)
    grid = np.vstack([np.hstack([frames[i] for i in row]) for row in rows])
    sheet = Image.fromarray(grid if len(frames) > 1 else frames[0])
    sheet.thumbnail((WIDTH, WIDTH))
    sheet.save(film.with_suffix(".png"))


def main(cases: str, folder: str, *options: str) -> None:
    Path(folder).mkdir(exist_ok=True)
    for name, *words in map(shlex.split, Path(cases).read_text().splitlines()):
        if (film := Path(folder, f"{name}.mp4")).exists():
            continue
        edit = ["edit", *words, "--preset", "pipeline", "-o", str(film), *options]
        with tempfile.TemporaryDirectory() as home:
            used = run_measured(
                [sys.executable, "-m", "soundini", *edit], with_empty_store(Path(home))
            )
        seconds = json.loads(film.with_suffix(".recipe.json").read_text())["seconds"]
        print(
            f"| {name} | {used.cpu_seconds:.0f} s | {seconds.get('sampling', 0):.0f} s of sampling |",
            flush=True,
        )
        write_sheet(film)


if __name__ == "__main__":
    main(*sys.argv[1:])
