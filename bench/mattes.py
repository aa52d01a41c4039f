"""Measure the mattes of people, animals and vehicles against published masks, at the blend: where paint goes behind them.

    python bench/mattes.py DAVIS [--frames 36] [--without CLIP ...] [--followed]

DAVIS has the layout of davischallenge.org: JPEGImages/480p/CLIP and Annotations/480p/CLIP. "Lost" is the share of a mask that
the matte does not cover. "Rim" is the matte's area within 16 pixels around the mask, as a share of the mask's area. It counts
bystanders too, because the masks show only the main figure. --followed measures effect.figures=followed, which
needs: soundini weights fetch objects.
"""

from __future__ import annotations

import argparse
import time
from pathlib import Path

import cv2
import numpy as np

from soundini.editing.arrays import array_clip
from soundini.kit import Canvas, Scene
from soundini.scene.footage import seen_along
from soundini.scene.mattes import Mattes
from soundini.scene.objects.followed import follow_figures

RIM = 16


def errors(matte: np.ndarray, mask: np.ndarray) -> tuple[float, float]:
    """Return what is lost of a figure, and the rim around it."""
    distance = cv2.distanceTransform((~mask).view(np.uint8), cv2.DIST_L2, 3)
    return 1 - matte[mask].mean(), matte[~mask & (distance <= RIM)].sum() / mask.sum()


def blended_alpha(mattes: Mattes, picture: np.ndarray) -> np.ndarray:
    """Paint white behind the figures of a frame, on black, and return how much stays black."""
    layers = mattes.layers(picture)
    canvas = Canvas(Scene(np.zeros_like(picture), layers, np.ones_like(picture[..., 0]), 1.0, 0))
    canvas.paint(1.0, "white", row=0)
    return 1 - canvas.picture[..., 0]


def measure(davis: Path, clip: str, count: int, is_followed: bool) -> tuple[float, float, float]:
    """Return the mean errors on the first frames of a clip, and the processor time of a frame in milliseconds."""
    paths = sorted((davis / "JPEGImages" / "480p" / clip).glob("*.jpg"))[:count]
    frames = [cv2.cvtColor(cv2.imread(str(path)), cv2.COLOR_BGR2RGB) for path in paths]
    pictures = [frame.astype(np.float32) / 255 for frame in frames]
    begun = time.process_time()
    reader = array_clip(np.stack(frames), 24, "embedded").reader
    if is_followed:
        follow_figures(reader, "cpu")
    mattes = [
        blended_alpha(seen.mattes, picture)
        for seen, picture in zip(seen_along(reader.mattes, frames), pictures, strict=True)
    ]
    seconds = time.process_time() - begun
    folder = davis / "Annotations" / "480p" / clip
    masks = [cv2.imread(str(folder / f"{p.stem}.png"), cv2.IMREAD_GRAYSCALE) > 0 for p in paths]
    pairs = zip(mattes, masks, strict=True)
    lost, rim = np.mean([errors(matte, mask) for matte, mask in pairs if mask.any()], 0)
    return lost, rim, 1000 * seconds / len(frames)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("davis", type=Path)
    parser.add_argument("--frames", type=int, default=36)
    parser.add_argument("--without", nargs="*", default=[], metavar="CLIP")
    parser.add_argument("--followed", action="store_true")
    given = parser.parse_args()
    cv2.setNumThreads(1)
    clips = sorted(path.name for path in (given.davis / "JPEGImages" / "480p").iterdir())
    rows = {
        c: measure(given.davis, c, given.frames, given.followed)
        for c in clips
        if c not in given.without
    }
    rows["mean"] = tuple(np.mean(list(rows.values()), 0))
    print("| clip | lost | rim | ms a frame |\n|---|---:|---:|---:|")
    for name, (lost, rim, milliseconds) in rows.items():
        print(f"| {name} | {lost:.3f} | {rim:.3f} | {milliseconds:.1f} |")


if __name__ == "__main__":
    main()
