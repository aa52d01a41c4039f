"""Count the labelled points on things that films keep, and those on the ground beside them that they cover.

    python bench/ground_points.py CLIPS FILMS...

CLIPS holds the clips of ground_clips.csv, each cut to two seconds at 12 frames a second and 640 pixels. FILMS are folders that
pipeline_cases.py wrote. The points of ground_points.csv are model-labelled, and were fixed before any film was made.
"""

import csv
import sys
from collections import defaultdict
from functools import cache
from pathlib import Path

import numpy as np

from soundini.media.video import Video

COVERED = 16
"""Change of a channel from which a pixel counts as covered. Compression changes it less."""


@cache
def frames_of(path: Path) -> list[np.ndarray]:
    with Video(path) as video:
        return [frame.rgb.astype(int) for frame in video.frames()]


def is_covered(clips: Path, films: Path, point: dict[str, str]) -> bool:
    """Judge by the median of nine pixels, since one of them may match its old colour by chance."""
    old, new = (frames_of(x / f"{point['name']}.mp4")[int(point["frame"])] for x in (clips, films))
    row, column = int(float(point["y"]) * len(old)), int(float(point["x"]) * old.shape[1])
    around = np.s_[max(0, row - 1) : row + 2, max(0, column - 1) : column + 2]
    return bool(np.median(np.abs(new[around] - old[around]).max(2)) > COVERED)


def main(clips: str, *folders: str) -> None:
    points = list(
        csv.DictReader(Path(__file__).with_suffix(".csv").read_text("utf-8").splitlines())
    )
    print("| films | clip | things kept | ground covered |")
    for films in folders:
        right: dict[str, dict[str, list[bool]]] = defaultdict(lambda: {"thing": [], "ground": []})
        for point in points:
            is_right = is_covered(Path(clips), Path(films), point) == (point["label"] == "ground")
            for name in (point["name"], "together"):
                right[name][point["label"]].append(is_right)
        for name, own in sorted(right.items()):
            counts = (f"{sum(each)} of {len(each)}" for each in own.values())
            print(f"| {films} | {name} | {' | '.join(counts)} |")


if __name__ == "__main__":
    main(*sys.argv[1:])
