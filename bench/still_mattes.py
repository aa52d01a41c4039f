"""Measure the mattes of photographs against published masks, at the blend.

    python bench/still_mattes.py FOLDER [FOLDER ...] [--models PACK]

NAME.png is the mask of NAME.jpg: 255 on the figure, 0 beside it, and any other value where it is unsure. A photograph without one
shows nobody. "Outline" is the F-measure of the boundary, within 0.4 % of the diagonal.
"""

import argparse
from pathlib import Path

import cv2
import numpy as np

from soundini.kit import Canvas, Scene
from soundini.scene.mattes import Mattes
from soundini.scene.parser import load_parser

TOLERANCE = 0.004
FOUND = 0.005
"""Share of an empty picture from which a false figure counts."""


def blended_alpha(mattes: Mattes, picture: np.ndarray) -> np.ndarray:
    """Return the alpha of the figures as an effect sees it: what stays black when white is painted behind them."""
    layers = mattes.layers(picture)
    canvas = Canvas(Scene(np.zeros_like(picture), layers, np.ones_like(picture[..., 0]), 1.0, 0))
    canvas.paint(1.0, "white", row=0)
    return 1 - canvas.picture[..., 0]


def scores(matte: np.ndarray, mask: np.ndarray) -> tuple[float, float]:
    """Return the intersection over union, and how much of the outline is right. That is NaN for an unsure mask."""
    found, wanted = matte > 0.5, mask == 255
    sure = wanted | (mask == 0)
    overlap = (found & wanted).sum() / ((found | wanted) & sure).sum()
    if not sure.all():
        return overlap, np.nan
    lines = [each > cv2.erode(each.view(np.uint8), np.ones((3, 3))) for each in (found, wanted)]
    reach = TOLERANCE * np.hypot(*mask.shape)
    precision, recall = (
        (cv2.distanceTransform((~other).view(np.uint8), cv2.DIST_L2, 5)[line] <= reach).sum()
        / max(1, line.sum())
        for line, other in (lines, lines[::-1])
    )
    return overlap, 2 * precision * recall / max(precision + recall, 1e-9)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("folders", type=Path, nargs="+")
    parser.add_argument("--models", default="embedded")
    given = parser.parse_args()
    for folder in given.folders:
        figures, empty = [], []
        for path in sorted(folder.glob("*.jpg")):
            picture = cv2.cvtColor(cv2.imread(str(path)), cv2.COLOR_BGR2RGB)
            mattes = Mattes(load_parser(given.models)(picture))
            matte = blended_alpha(mattes, picture.astype(np.float32) / 255)
            if (mask := path.with_suffix(".png")).exists():
                figures.append(scores(matte, cv2.imread(str(mask), cv2.IMREAD_GRAYSCALE)))
            else:
                empty.append(matte.mean())
        if figures:
            overlaps, outlines = np.transpose(figures)
            print(
                f"{folder.name}: IoU {overlaps.mean():.3f}, median {np.median(overlaps):.3f}, outline {outlines.mean():.3f}, "
                f"{(overlaps < 0.95).sum()} of {len(figures)} below 0.95"
            )
        if empty:
            found = sum(share > FOUND for share in empty)
            print(
                f"{folder.name}: a figure in {found} of {len(empty)}, on {np.mean(empty):.2%} of all pixels"
            )


if __name__ == "__main__":
    main()
