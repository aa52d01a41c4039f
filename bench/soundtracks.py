"""Cut the clips and mix the soundtracks of eight films with three passages each.

    python bench/soundtracks.py CLONES FOLDER

CLONES holds the repositories that soundtracks.csv names, as OWNER/NAME. None of their recordings taught the ear. FOLDER gets
three lists for pipeline_cases.py: heard.txt, said.txt with the true classes, and single.txt with each passage by itself. It also
gets passages.csv for blind_sheets.py.
"""

import csv
import shlex
from collections import defaultdict
from collections.abc import Iterator
from fractions import Fraction
from itertools import groupby, pairwise
from pathlib import Path

import numpy as np
import tyro
from tyro.conf import Positional

from soundini.base.resize import fit_within
from soundini.media.sound import Sound
from soundini.media.synthetic.sounds import write_wav
from soundini.media.video import Video
from soundini.media.video_info import FrameFormat
from soundini.media.writer import VideoWriter
from soundini_lab.field import RATE, normalised, rms
from soundini_lab.sound_views import loudest, read_waveform

SECONDS, FRAME_RATE, SIDE = 4, 12, 480
Row = dict[str, str]


def write_clip(source: Path, path: Path) -> None:
    """Copy the first seconds of a clip at a small size. A shorter one is slowed down."""
    with Video(source) as video:
        frames = [fit_within(x.rgb, SIDE) for x in video.frames() if x.time < SECONDS]
    height, width = (side // 2 * 2 for side in frames[0].shape[:2])
    duration, count = Fraction(1, FRAME_RATE), SECONDS * FRAME_RATE
    like = FrameFormat(width=width, height=height, frame_rate=1 / duration, time_base=duration)
    with VideoWriter(path, like) as writer:
        for i in range(count):
            writer.write(frames[i * len(frames) // count][:height, :width], i * duration, duration)


def mix(rows: list[Row], clones: Path) -> np.ndarray:
    """Put the loudest part of each recording at its time, with hard cuts."""
    take = np.zeros(SECONDS * RATE, np.float32)
    for row in rows:
        begin, end, decibels = (float(row[name]) for name in ("begin", "end", "decibels"))
        part = loudest(read_waveform(clones / row["sound"]), end - begin)
        take[round(begin * RATE) :][: len(part)] += 10 ** (decibels / 20) * part / rms(part)
    return 0.9 * normalised(take)


def passages(rows: list[Row]) -> Iterator[tuple[float, float, str]]:
    """Yield the seconds and the label of each passage. An event divides its ambience in two."""
    borders = sorted({float(row[name]) for row in rows for name in ("begin", "end")})
    for begin, end in pairwise(borders):
        *_, top = (row for row in rows if float(row["begin"]) <= begin < float(row["end"]))
        yield begin, end, top["label"]


def main(clones: Positional[Path], folder: Positional[Path]) -> None:
    cases = csv.DictReader(Path(__file__).with_suffix(".csv").read_text("utf-8").splitlines())
    lines = defaultdict[str, list[str]](list)
    folder.mkdir(exist_ok=True)

    def edit(name: str, clip: Path, take: np.ndarray, *options: str) -> str:
        write_wav(sound := folder / f"take-{name}.wav", Sound(take[None], RATE))
        return shlex.join([name, str(clip), "--sound", str(sound), *options])

    for number, (source, group) in enumerate(groupby(cases, lambda row: row["clip"]), 1):
        rows, clip = list(group), folder / f"clip-{number}.mp4"
        write_clip(clones / source, clip)
        take = mix(rows, clones)
        said = ",".join(f"{begin}s:{label}" for begin, _, label in passages(rows))
        lines["heard.txt"].append(edit(str(number), clip, take))
        lines["said.txt"].append(edit(str(number), clip, take, "--heard-as", said))
        for letter, (begin, end, label) in zip("abc", passages(rows), strict=True):
            part = take[round(begin * RATE) : round(end * RATE)]
            options = "--start", f"{begin}s", "--end", f"{end}s", "--heard-as", label
            lines["single.txt"].append(edit(f"{number}{letter}", clip, part, *options))
            lines["passages.csv"].append(f"{number},{(begin + end) / 2},{label}")
    for name, each in lines.items():
        (folder / name).write_text("\n".join(each) + "\n")


if __name__ == "__main__":
    tyro.cli(main, description=__doc__)
