"""Choose the crops of photographs from which the prior learns, and write them as a data folder.

    python bench/choose_photographs.py DATA OUTPUT

Blank and repeated pictures are dropped. Of each subject that sounds call for, only the crops that CLIP finds most like one of its
phrases are kept. The pictures of all other labels stay whole.
"""

import csv
import sys
from collections.abc import Iterator
from itertools import cycle, islice
from pathlib import Path

import numpy as np
import torch
from PIL import Image

from soundini.models.packs.pack import ModelPack
from soundini.sampling.packs import load_pack
from soundini_lab.data import COLUMNS, Row, group_of, read_manifest

SUBJECTS = {
    "sea": ("sea landscape", "Ocean|Waves, surf", 900),
    "waterfall": ("waterfall landscape", "Stream", 400),
    "storm": ("storm clouds landscape", "Thunderstorm|Thunder", 500),
    "lightning": ("storm", "a bolt of lightning", 60),
    "fire": ("fire", "Fire", 400),
    "explosion": ("explosion fire", "Explosion", 200),
    "underwater": ("underwater", "Gurgling", 200),
    "smoke": ("smoke", "Steam whistle", 100),
    "meadow": ("flowers landscape", "a meadow of wild flowers|cherry blossom|tall grass", 450),
    "leaves": ("forest landscape generic", "green leaves|autumn leaves|ferns and moss", 450),
    "rock": ("landscape generic", "a rock face|pebbles|cracked dry earth|a stone wall", 400),
    "wood": ("forest landscape generic", "wooden planks|tree bark|a stack of logs", 150),
    "ice": ("ice landscape", "blue ice with cracks|frost and icicles", 250),
    "snow": ("ice landscape", "fresh snow|snowy pine trees", 200),
    "sand": ("landscape", "rippled sand|sand dunes", 250),
    "lights": ("landscape generic", "colourful lights at night|glowing lanterns", 150),
}
"""For each label: the labels among which it is sought, its classes of sounds or phrases, and how many crops are kept."""
CANDIDATES = 600
"""Minimum number of crops of a label that are ranked. A larger label has one of each picture."""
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
    for row, picture in islice(cycle(photographs), max(CANDIDATES, len(photographs))):
        side = round(min(picture.size) * rng.uniform(0.65, 0.9))
        x, y = (int(rng.integers(length - side + 1)) for length in picture.size)
        if not is_blank(crop := picture.crop((x, y, x + side, y + side))):
            yield row, crop


@torch.no_grad()
def embed(pack: ModelPack, crops: list[Photograph]) -> torch.Tensor:
    views = np.stack([crop.resize((VIEW, VIEW)) for _, crop in crops])
    batches = (torch.from_numpy(views).movedim(3, 1) / 127.5 - 1).split(128)
    return torch.cat([pack.joint.embed_images(batch) for batch in batches])


def best_crops(pack: ModelPack, embeds: torch.Tensor, subjects: list[str], count: int) -> list[int]:
    """Choose about as many crops for each class or phrase."""
    table, ranks = pack.joint.ear.table, []
    for subject in subjects:
        phrases = table[subject].phrases if subject[0].isupper() else [subject]
        likeness = pack.looks.likeness(embeds, list(phrases)).mean(1)
        ranks.append(likeness.argsort(descending=True).argsort())
    return torch.stack(ranks).amin(0).argsort(stable=True)[:count].tolist()


def main(data: Path, output: Path) -> None:
    rows = read_manifest(data / "images.csv")
    found = {
        label: list(distinct(data, [row for row in rows if row["label"] == label]))
        for label in sorted({row["label"] for row in rows})
    }
    chosen, pack, rng = dict(found), load_pack("paper-small"), np.random.default_rng(0)
    searched = {name for among, _, _ in SUBJECTS.values() for name in among.split()}
    crops = {name: list(random_crops(found[name], rng)) for name in found if name in searched}
    embeds = {name: embed(pack, each) for name, each in crops.items()}
    for label, (among, subjects, count) in SUBJECTS.items():
        if names := [name for name in among.split() if name in found]:
            candidates = [crop for name in names for crop in crops[name]]
            theirs = torch.cat([embeds[name] for name in names])
            best = best_crops(pack, theirs, subjects.split("|"), count)
            chosen[label] = [candidates[index] for index in best]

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
