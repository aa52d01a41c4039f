"""Measure how well the scene parser agrees with label maps for each part, and the time per frame.

    python bench/scene_parser.py DATA [--parser FOLDER] [--beside NAME=FOLDER ...]

DATA is a folder for `soundini train scene-parser`. The figure is the intersection over union of the most likely part, over all
known pixels of all pictures. `--beside` also measures label maps of others, in folders with the same file names as DATA.
"""

from __future__ import annotations

import argparse
import time
from pathlib import Path

import cv2
import numpy as np

from soundini.scene.layers import Layers
from soundini.scene.parser import SceneParser, load_parser
from soundini.scene.parts import PARTS
from soundini_lab.scenes import UNKNOWN


def counts(predicted: np.ndarray, labels: np.ndarray) -> np.ndarray:
    """Count the known pixels of each part (rows) by prediction (columns). The last column is for pixels without a prediction."""
    known = labels != UNKNOWN
    width = len(PARTS) + 1
    pairs = labels[known].astype(int) * width + np.minimum(predicted[known], len(PARTS))
    return np.bincount(pairs, minlength=len(PARTS) * width).reshape(-1, width)


def overlap(table: np.ndarray) -> np.ndarray:
    """Compute the intersection over union of each part; NaN if no picture has it."""
    right = np.diag(table).astype(float)
    union = table.sum(1) + table[:, : len(PARTS)].sum(0) - right
    return np.where(table.sum(1) > 0, right / np.maximum(union, 1), np.nan)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("data", type=Path)
    parser.add_argument("--parser", type=Path)
    parser.add_argument("--beside", nargs="*", default=[], metavar="NAME=FOLDER")
    given = parser.parse_args()
    parse = SceneParser.load(given.parser) if given.parser else load_parser()
    others = {name: Path(folder) for name, folder in (b.split("=", 1) for b in given.beside)}
    tables = {name: np.zeros((len(PARTS), len(PARTS) + 1), int) for name in ("ours", *others)}
    seconds = []
    for path in sorted(given.data.glob("*_labels.png")):
        labels = cv2.imread(str(path), cv2.IMREAD_GRAYSCALE)
        picture = cv2.imread(str(path).replace("_labels.png", ".jpg"))[..., ::-1].copy()
        begun = time.process_time()
        layers = Layers(parse(picture), picture.astype(np.float32) / 255)
        predicted = np.stack([layers.of(part) for part in PARTS]).argmax(0)
        seconds.append(time.process_time() - begun)
        tables["ours"] += counts(predicted, labels)
        for name, folder in others.items():
            tables[name] += counts(
                cv2.imread(str(folder / path.name), cv2.IMREAD_GRAYSCALE), labels
            )
    shown = [part for part, row in zip(PARTS, tables["ours"], strict=True) if row.sum()]
    print("| |", " | ".join((*shown, "mean")), "|")
    print("|---" + "|---:" * (len(shown) + 1) + "|")
    for name, table in tables.items():
        figures = overlap(table)
        figures = figures[~np.isnan(figures)]
        print(f"| {name} |", " | ".join(f"{f:.2f}" for f in (*figures, figures.mean())), "|")
    height, width = labels.shape
    print(f"{np.median(seconds):.3f} s of processor time a frame of {width} x {height}")


if __name__ == "__main__":
    main()
