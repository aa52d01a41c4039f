"""Make a folder on which the small parser can learn from the large one, rooms above all.

    python bench/taught_scenes.py REPOSITORIES PHOTOGRAPHS OUT

The arguments are those of bench/close_scenes.py, with the repositories of bench/train_large_parser.py too. Figures have their
authors' outlines. The large parser labels rooms, and what is around pets.
"""

import argparse
from collections.abc import Callable
from pathlib import Path

import close_scenes
import cv2
import numpy as np
from close_scenes import ANIMAL, FIGURES, HOUSEHOLD, PERSON, Scene, darkened, masked, plain, read
from large_parser_data import labelled, portraits

from soundini.base.resize import shrink
from soundini.models.store import LARGE_PARSER, ready_weights
from soundini.scene.large_network import Backbone, LargeNetwork
from soundini.scene.large_parser import HEAD_FILE
from soundini.scene.parts import PARTS
from soundini_lab.scenes import NO_FIGURE, UNKNOWN

Teacher = Callable[[np.ndarray, int], np.ndarray]
"""Returns the logits of an RGB picture, given a number of patches."""


def in_parts(labels: np.ndarray) -> np.ndarray:
    """Count the head's own classes as ``other``."""
    return np.where(labels < NO_FIGURE, np.minimum(labels, len(PARTS) - 1), labels).astype(np.uint8)


def taught(scene: Scene, teacher: Teacher, patches: int) -> Scene:
    """Name the scenery where the labels only say that there is no figure."""
    picture, labels = scene
    logits = teacher(picture[..., ::-1].copy(), patches)
    logits[FIGURES] = -100
    scenery = np.argmax([cv2.resize(each, labels.shape[::-1]) for each in logits], 0)
    return picture, np.where(labels == NO_FIGURE, in_parts(scenery), labels)


def placed(scene: Scene, room: Scene, rng: np.random.Generator) -> Scene:
    """Put a labelled room behind a scene's figures, with a soft edge."""
    (picture, labels), (behind, named) = scene, room
    wide = round(len(behind) * picture.shape[1] / len(picture))
    left = rng.integers(max(1, behind.shape[1] - wide))
    size = labels.shape[::-1]
    behind = shrink(behind[:, left : left + wide], size)
    named = cv2.resize(named[:, left : left + wide], size, interpolation=cv2.INTER_NEAREST_EXACT)
    inside = np.isin(labels, FIGURES)
    alpha = cv2.GaussianBlur(inside.astype(np.float32), (0, 0), rng.uniform(0.5, 1.2))
    behind = cv2.convertScaleAbs(behind, alpha=rng.uniform(0.5, 1.1))
    return cv2.blendLinear(picture, behind, alpha, 1 - alpha), np.where(inside, labels, named)


def collections(sources: Path, photographs: Path, teacher: Teacher) -> dict[str, list[Scene]]:
    rng = np.random.default_rng(0)
    houses = sorted((sources / "Houses-dataset").rglob("*.jpg"))
    indoors = [path for path in houses if "frontal" not in path.stem][::4]
    duts = sorted((sources / "DUTS-TR/DUTS-TR-Image").glob("*.jpg"))
    indoors += [path for path in duts if path.name.startswith(HOUSEHOLD)][::3]
    rooms = [taught(plain(read(path), NO_FIGURE), teacher, 300) for path in indoors]
    pets = list(close_scenes.pets(sources / "Sample_Pets_dataset"))
    pets[::2] = [taught(scene, teacher, 130) for scene in pets[::2]]
    faces = list(portraits(sources, 1))
    people = [
        masked(path, path.parents[1] / "Ground_Truth" / f"{path.stem}.png", PERSON)
        for path in sorted((sources / "Human-Segmentation-Dataset/Training_Images").glob("*.jpg"))
    ]
    whole = [(picture, in_parts(labels)) for picture, labels in labelled(sources)]
    objects = list(close_scenes.objects(sources / "DUTS-TR"))
    animals = [scene for scene in objects if (scene[1] == ANIMAL).any()]
    kinds = [sorted(folder.glob("*.jpg")) for folder in sorted(photographs.iterdir())]
    return {
        "rooms": 2 * rooms + [darkened(scene, rng) for scene in rooms[::3]],
        "whole": 2 * whole,
        "pets": 2 * pets,
        "animals": animals,
        "portraits": faces,
        "people": people,
        "placed": [
            placed(scene, rooms[rng.integers(len(rooms))], rng)
            for scene in faces[::3] + people[::2] + animals[::4]
        ],
        "duts": [scene for scene in objects if not (scene[1] == ANIMAL).any()][::2],
        "scenery": [plain(read(path), UNKNOWN) for paths in kinds for path in paths[::30]],
    }


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    for name in ("repositories", "photographs", "out"):
        parser.add_argument(name, type=Path)
    given = parser.parse_args()
    network = LargeNetwork(Backbone(ready_weights(LARGE_PARSER)), HEAD_FILE)

    def teacher(picture: np.ndarray, patches: int) -> np.ndarray:
        return network.logits(network.encode(picture, patches), None)

    close_scenes.write(collections(given.repositories, given.photographs, teacher), given.out)


if __name__ == "__main__":
    main()
