"""Shuffle films into sheets without names for a judge, and count the votes on them.

    python bench/blind_sheets.py pairs SHEETS NEW OLD [--passages passages.csv] [--columns 3]
    python bench/blind_sheets.py frames SHEETS FILMS passages.csv
    python bench/blind_sheets.py films SHEETS FILMS passages.csv

NEW, OLD and FILMS are folders that pipeline_cases.py wrote. Each row of passages.csv has the name of a film, the middle of a
passage in seconds, and its sound. The judge writes one word for each sheet into SHEETS/votes.txt, in order. The same command
then prints the result.
"""

import csv
from collections import Counter
from pathlib import Path

import numpy as np
import tyro
from PIL import Image, ImageDraw, ImageOps

from soundini.media.video import Video

_WIDTH, _ROWS, _GAP = 1800, 2, 30
_SOUNDS = [
    "birdsong",
    "crickets",
    "explosion",
    "fire",
    "rain",
    "river",
    "thunder",
    "underwater",
    "waves",
    "wind",
]


def pairs(
    sheets: Path, new: Path, old: Path, /, passages: Path | None = None, columns: int = 6
) -> None:
    """Put strips of two films above each other, under the names of their sounds. A vote is top, bottom or tie."""
    rng, rows = np.random.default_rng(0), _read_rows(passages) if passages else []
    names = rng.permutation(sorted(each.stem for each in new.glob("*.mp4")))
    orders = [(new, old) if flip else (old, new) for flip in rng.permutation(len(names)) % 2]
    if votes := _read_votes(sheets):
        sides = ({"top": top.name, "bottom": bottom.name, "tie": "tie"} for top, bottom in orders)
        winners = [each[vote] for each, vote in zip(sides, votes, strict=True)]
        print(*sorted(zip(names.tolist(), winners, strict=True)), dict(Counter(winners)), sep="\n")
        return
    for number, (name, order) in enumerate(zip(names, orders, strict=True)):
        sheet = Image.fromarray(
            np.vstack([_strip(folder / f"{name}.mp4", columns) for folder in order])
        )
        title = ", then ".join(label for film, _, label in rows if film == name)
        ImageDraw.Draw(sheet).text((4, 2), title, font_size=_GAP - 8)
        sheet.save(sheets / f"{number:02}.png")


def frames(sheets: Path, films: Path, passages: Path, /) -> None:
    """Show the middle frame of each passage. A vote is one of the sounds, which are printed."""
    rows = np.random.default_rng(0).permutation(_read_rows(passages)).tolist()
    if votes := _read_votes(sheets):
        wrong = [(*row, vote) for row, vote in zip(rows, votes, strict=True) if vote != row[2]]
        print(*sorted(wrong), f"{len(rows) - len(wrong)} of {len(rows)} are right", sep="\n")
        return
    for number, (name, second, _) in enumerate(rows):
        with Video(films / f"{name}.mp4") as video:
            middle = next(each for each in video.frames() if each.time >= float(second))
            Image.fromarray(middle.rgb).save(sheets / f"{number:02}.png")
    print(", ".join(sorted({label for *_, label in rows})))


def films(sheets: Path, folder: Path, passages: Path, /) -> None:
    """Show six frames of each film. A vote names the sound and says whether to post it, as in ``fire,barely``."""
    rows = np.random.default_rng(1).permutation(_read_rows(passages)).tolist()
    if votes := [vote.split(",") for vote in _read_votes(sheets)]:
        for (name, _, sound), (heard, posts) in sorted(zip(rows, votes, strict=True)):
            print(name, "right" if heard == sound else heard, posts)
        return
    for number, (name, *_) in enumerate(rows):
        Image.fromarray(_strip(folder / f"{name}.mp4", 3)).save(sheets / f"{number:02}.png")
    print(", ".join(_SOUNDS))


def _strip(film: Path, columns: int) -> np.ndarray:
    side = _WIDTH // columns
    with Video(film) as video:
        small = [ImageOps.contain(Image.fromarray(x.rgb), (side, side)) for x in video.frames()]
    picked = np.linspace(0, len(small) - 1, _ROWS * columns).round().astype(int)
    grid = np.vstack([np.hstack([small[i] for i in row]) for row in picked.reshape(_ROWS, -1)])
    return np.pad(grid, ((_GAP, 0), (0, 0), (0, 0)))


def _read_rows(path: Path) -> list[list[str]]:
    return list(csv.reader(path.read_text("utf-8").splitlines()))


def _read_votes(sheets: Path) -> list[str]:
    sheets.mkdir(exist_ok=True)
    return path.read_text().split() if (path := sheets / "votes.txt").is_file() else []


if __name__ == "__main__":
    tyro.extras.subcommand_cli_from_dict(
        {"pairs": pairs, "frames": frames, "films": films}, description=__doc__
    )
