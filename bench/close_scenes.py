"""Make the two folders on which the embedded scene parser learned portraits, pets and empty rooms.

    python bench/close_scenes.py REPOSITORIES PHOTOGRAPHS OUT

REPOSITORIES has clones of DUTS-TR, HumanSegmentation, Human-Segmentation-Dataset, Sample_Pets_dataset and Houses-dataset, see
soundini_lab/recipes/data-sources.csv. PHOTOGRAPHS has a folder for each kind of scenery. Fill OUT/first with CamVid
beforehand, by bench/camvid.py. OUT/second has a part of OUT/first, and more furniture and cloth.

Only figures are labelled. The parser that the training starts from teaches the rest.
"""

import argparse
from collections.abc import Iterator
from pathlib import Path

import cv2
import numpy as np

from soundini.base.resize import fit_within, shrink
from soundini.scene.parser import load_parser
from soundini.scene.parts import FOREGROUND, PARTS
from soundini_lab.scenes import NO_FIGURE, UNKNOWN

Scene = tuple[np.ndarray, np.ndarray]
"""A BGR picture and its labels."""

SIDE = 400
PERSON, ANIMAL, _ = FIGURES = [PARTS.index(part) for part in FOREGROUND]
LIKE_TESTS = {
    43, 52, 60, 101, 130, 144, 150, 155, 227, 345, 347, 391, 401, 422, 450, 454, 470, 496, 515,
    548, 549, 582, 599, 617, 697, 772, 841, 843, 926, 931, 932, 939, 945, 1043, 1052, 1108, 1112,
    1175, 1211, 1221, 1225, 1234, 1237, 1246, 1276, 1314,
}  # fmt: skip
"""Portraits that resemble pictures of EG1800 or AISegment."""
WITH_FIGURES = (
    "ILSVRC", "n028", "n029", "n0312", "n0313", "n0337", "n0351", "n0371", "n0377", "n0379", "n0402", "n0437", "n0450",
)  # fmt: skip
"""How the names in DUTS begin whose photographs often show people or vehicles."""
HOUSEHOLD = ("n0333", "n03761", "n03782", "n04026", "n04070", "n04099", "n04256", "n04330", "n04344", "n04554")  # fmt: skip
"""The same for sofas, cabinets, bags and appliances."""


def read(path: Path) -> np.ndarray:
    return fit_within(cv2.imread(str(path)), SIDE)


def masked(path: Path, mask: Path, part: int) -> Scene:
    picture = read(path)
    inside = shrink(cv2.imread(str(mask), cv2.IMREAD_GRAYSCALE), picture.shape[1::-1]) > 127
    return picture, np.where(inside, np.uint8(part), np.uint8(NO_FIGURE))


def plain(picture: np.ndarray, label: int) -> Scene:
    return picture, np.full(picture.shape[:2], label, np.uint8)


def objects(duts: Path) -> Iterator[Scene]:
    """Name the objects of DUTS by their ImageNet class, or else by the parser."""
    for number, path in enumerate(sorted((duts / "DUTS-TR-Image").glob("*.jpg"))):
        mask = duts / "DUTS-TR-Mask" / f"{path.stem}.png"
        if "n0208" < path.name < "n0214" or "n0232" < path.name < "n026":  # mammals
            yield masked(path, mask, ANIMAL)
        elif path.name.startswith(WITH_FIGURES) and number % 4:
            picture, labels = masked(path, mask, PERSON)
            inside = labels == PERSON
            seen = load_parser().parse_resized(shrink(picture, (128, 128))[..., ::-1])[FIGURES]
            weights = shrink(inside.astype(np.float32), (64, 64))
            means = (seen * weights).sum((1, 2)) / (weights.sum() + 1)
            if means.max() > 0.6:
                votes = cv2.resize(np.dstack(seen) + 0.9 * means, inside.shape[::-1])
                if means.argmax() != FIGURES.index(ANIMAL):  # the masks leave bystanders out
                    labels[cv2.dilate(inside.view(np.uint8), np.ones((41, 41))) == 0] = UNKNOWN
                labels[inside] = np.take(FIGURES, votes[inside].argmax(1))
                yield picture, labels
        elif number % 25 == 0:
            yield plain(read(path), UNKNOWN)


def pets(folder: Path) -> Iterator[Scene]:
    """Yield the pets but the Bengal cats, which are for measuring."""
    for path in sorted((folder / "images").glob("[!B]*.jpg")):
        picture = read(path)
        trimap = cv2.imread(str(folder / "trimaps" / f"{path.stem}.png"), cv2.IMREAD_GRAYSCALE)
        trimap = cv2.resize(trimap, picture.shape[1::-1], interpolation=cv2.INTER_NEAREST_EXACT)
        if (trimap == 1).any():
            yield picture, np.array([UNKNOWN, ANIMAL, NO_FIGURE, UNKNOWN], np.uint8)[trimap]


def moved(scene: Scene, room: np.ndarray, rng: np.random.Generator) -> Scene:
    """Put a room behind a scene's figures, with a soft edge."""
    picture, labels = scene
    inside = np.isin(labels, FIGURES)
    wide = round(len(room) * picture.shape[1] / len(picture))
    room = room[:, rng.integers(max(1, room.shape[1] - wide)) :][:, :wide]
    room = cv2.convertScaleAbs(shrink(room, inside.shape[::-1]), alpha=rng.uniform(0.4, 1.1))
    alpha = cv2.GaussianBlur(inside.astype(np.float32), (0, 0), rng.uniform(0.5, 1.2))
    return cv2.blendLinear(picture, room, alpha, 1 - alpha), np.where(inside, labels, NO_FIGURE)


def darkened(scene: Scene, rng: np.random.Generator) -> Scene:
    """Light a scene unevenly, as lamps do at night."""
    picture, labels = scene
    light = cv2.resize(rng.uniform(0.1, 0.7, (3, 3)), labels.shape[::-1])[..., None]
    return (255 * (picture / 255) ** 1.5 * light * (0.7, 0.9, 1)).astype(np.uint8), labels


def collections(sources: Path, photographs: Path) -> dict[str, list[Scene]]:
    rng = np.random.default_rng(0)
    houses = sorted((sources / "Houses-dataset").rglob("*.jpg"))
    rooms = [
        read(path)
        for path in houses
        if path.stem.endswith(("bedroom", "0_kitchen", "1_kitchen", "2_bathroom"))
    ]
    portraits = [
        masked(path, path.parents[1] / "train_mask" / f"{path.stem}.png", PERSON)
        for path in sorted((sources / "HumanSegmentation/data/train").glob("*.jpg"))
        if int(path.stem) not in LIKE_TESTS
    ]
    people = [
        masked(path, path.parents[1] / "Ground_Truth" / f"{path.stem}.png", PERSON)
        for path in sorted((sources / "Human-Segmentation-Dataset/Training_Images").glob("*.jpg"))
    ]
    duts = list(objects(sources / "DUTS-TR"))
    animals = [scene for scene in duts if (scene[1] == ANIMAL).any()]
    empty = [plain(room, NO_FIGURE) for room in rooms]
    kinds = [sorted(folder.glob("*.jpg")) for folder in sorted(photographs.iterdir())]
    return {
        "portraits": portraits,
        "people": people,
        "duts": duts,
        "pets": list(pets(sources / "Sample_Pets_dataset")),
        "rooms": empty[::3],
        "moved": [
            moved(scene, rooms[rng.integers(len(rooms))], rng)
            for scene in portraits[::2] + people[::2] + animals[::5]
        ],
        "dark": [darkened(scene, rng) for scene in empty[1::4] + portraits[1::8]],
        "scenery": [plain(read(path), UNKNOWN) for paths in kinds for path in paths[::35]],
    }


def furnished(first: Path, sources: Path) -> dict[str, list[Scene]]:
    """Add what still clings to portraits after the first round: beds and furniture from near."""
    rng = np.random.default_rng(1)

    def written(pattern: str, step: int) -> list[Scene]:
        return [
            (cv2.imread(str(path)), cv2.imread(str(first / f"{path.stem}_labels.png"), 0))
            for path in sorted(first.glob(pattern))[::step]
        ]

    beds = []
    for path in sorted((sources / "Houses-dataset").rglob("*bedroom.jpg")):
        room = cv2.imread(str(path))
        height, width = room.shape[:2]
        beds.append(fit_within(room[2 * height // 5 :, width // 5 : -width // 5], SIDE))
    photographs = sorted((sources / "DUTS-TR/DUTS-TR-Image").glob("*.jpg"))
    things = [read(path) for path in photographs if path.name.startswith(HOUSEHOLD)]
    empty = [plain(picture, NO_FIGURE) for picture in beds[::2] + things]
    portraits = written("portraits*.jpg", 2)
    return {
        "first": written("*.jpg", 3),
        "portraits": portraits[::2],
        "moved": [
            moved(each, (beds + things)[rng.integers(len(beds + things))], rng)
            for each in portraits[1::2]
        ],
        "things": empty,
        "dark": [darkened(scene, rng) for scene in empty[::3]],
    }


def write(named: dict[str, list[Scene]], folder: Path) -> None:
    folder.mkdir(parents=True, exist_ok=True)
    for name, scenes in named.items():
        print(name, len(scenes))
        for number, (picture, labels) in enumerate(scenes):
            cv2.imwrite(str(folder / f"{name}{number}.jpg"), picture)
            cv2.imwrite(str(folder / f"{name}{number}_labels.png"), labels)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    for name in ("repositories", "photographs", "out"):
        parser.add_argument(name, type=Path)
    given = parser.parse_args()
    write(collections(given.repositories, given.photographs), given.out / "first")
    write(furnished(given.out / "first", given.repositories), given.out / "second")


if __name__ == "__main__":
    main()
