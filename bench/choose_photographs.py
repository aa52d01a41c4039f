"""Choose the crops of photographs from which the prior learns, and write them as a data folder.

    python bench/choose_photographs.py DATA OUTPUT

Blank and repeated pictures are dropped. Of the labels that common sounds call for, only the crops that CLIP finds most like the
phrases of the sound's class are kept. The pictures of all other labels stay whole.
"""

import csv
import sys
from collections.abc import Iterator
from itertools import islice
from pathlib import Path

import numpy as np
import torch
from PIL import Image

from soundini.paper.packs.pack import ModelPack
from soundini.sampling.packs import load_pack
from soundini_lab.data import COLUMNS, Row, group_of, read_manifest

SUBJECTS = {
    "sea": (("sea",), ("Ocean", "Waves, surf"), 700),
    "waterfall": (("waterfall",), ("Stream",), 250),
    "storm": (("storm", "clouds"), ("Thunderstorm", "Thunder"), 450),
    "fire": (("fire",), ("Fire",), 350),
    "explosion": (("explosion", "fire"), ("Explosion",), 200),
    "underwater": (("underwater",), ("Gurgling",), 200),
    "smoke": (("smoke",), ("Steam whistle",), 100),
}
"""For each label: the labels among which it is sought, its classes of sounds, and the number of crops that are kept."""
CANDIDATES = 3
"""Crops that are ranked for each one that is kept."""
MIN_CONTRAST = 12
"""Standard deviation, in grey levels, below which a picture is blank."""
MIN_DIFFERENCE = 5
"""Mean difference of two thumbnails, in grey levels, below which they show the same picture."""
VIEW = 64
"""Side in pixels at which CLIP sees a crop, as it does in guidance."""

Photograph = tuple[Row, Image.Image]


def is_blank(picture: Image.Image) -> bool:
    return np.asarray(picture.resize((32, 32))).std((0, 1)).mean() < MIN_CONTRAST


def distinct(folder: Path, rows: list[Row]) -> Iterator[Photograph]:
    seen = np.full((1, 8 * 8), -255, np.int16)
    for row in rows:
        picture = Image.open(folder / row["path"]).convert("RGB")
        thumbnail = np.asarray(picture.convert("L").resize((8, 8)), np.int16).ravel()
        if not is_blank(picture) and np.abs(seen - thumbnail).mean(1).min() >= MIN_DIFFERENCE:
            seen = np.vstack([seen, thumbnail])
            yield row, picture


def random_crops(photographs: list[Photograph], rng: np.random.Generator) -> Iterator[Photograph]:
    for _ in range(CANDIDATES):
        for index in rng.permutation(len(photographs)):
            row, picture = photographs[index]
            side = round(min(picture.size) * rng.uniform(0.65, 0.9))
            x, y = (int(rng.integers(length - side + 1)) for length in picture.size)
            if not is_blank(crop := picture.crop((x, y, x + side, y + side))):
                yield row, crop


@torch.no_grad()
def likeness(pack: ModelPack, crops: list[Photograph], classes: tuple[str, ...]) -> torch.Tensor:
    views = np.stack([crop.resize((VIEW, VIEW)) for _, crop in crops])
    batches = (torch.from_numpy(views).movedim(3, 1) / 127.5 - 1).split(128)
    embeds = torch.cat([pack.joint.embed_images(batch) for batch in batches])
    phrases = [phrase for name in classes for phrase in pack.joint.tagger.table[name].phrases]
    return pack.looks.likeness(embeds, phrases).mean(1)


def main(data: Path, output: Path) -> None:
    rows = read_manifest(data / "images.csv")
    found = {
        label: list(distinct(data, [row for row in rows if row["label"] == label]))
        for label in sorted({row["label"] for row in rows})
    }
    chosen, pack, rng = dict(found), load_pack("paper-small"), np.random.default_rng(0)
    for label, (among, classes, count) in SUBJECTS.items():
        each = CANDIDATES * count // len(among)
        crops = [crop for name in among for crop in islice(random_crops(found[name], rng), each)]
        best = likeness(pack, crops, classes).argsort(descending=True)[:count]
        chosen[label] = [crops[index] for index in best]

    manifest = [COLUMNS]
    for label, photographs in chosen.items():
        (output / "images" / label).mkdir(parents=True)
        for number, (row, picture) in enumerate(photographs):
            path = f"images/{label}/{number:05}.bmp"
            picture.save(output / path)
            manifest.append((path, label, group_of(row), row["source"], row["licence"]))
        print(f"{label}: {len(photographs)}")
    with (output / "images.csv").open("w", encoding="utf-8", newline="") as file:
        csv.writer(file).writerows(manifest)


if __name__ == "__main__":
    main(*map(Path, sys.argv[1:]))
