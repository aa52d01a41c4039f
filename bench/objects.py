"""Measure how well and how fast objects are followed, against published masks.

    python bench/objects.py DAVIS [CLIP ...] [--prompts box point] [--frames N] [--later] [--without-network] [--memory]

DAVIS has the layout of davischallenge.org: JPEGImages/480p/CLIP and Annotations/480p/CLIP. "Lost" is the share of a mask that
the matte does not cover. "Rim" is the matte's area within 16 pixels around the mask, as a share of the mask's area.

Clips are enlarged to 960 x 540. The box is that of the first mask, and the point is where that mask is thickest. With --later,
the frames begin in the middle of each clip: in its first frames the object is usually whole and apart from others. Processor time
is that of following and of every matte, on one thread and without loading the network.
--memory measures the peak of a process that follows the first clip, played back and forth, for N and for 10 N frames.
"""

import argparse
import multiprocessing
import os
import resource
import tempfile
import time
from pathlib import Path

import cv2
import numpy as np

from soundini.base.boxes import bounds
from soundini.base.files import HOME_VARIABLE
from soundini.base.generators import finish
from soundini.errors import MaskError
from soundini.scene.objects.following import ObjectNetwork, follow, load_network
from soundini.scene.objects.logits import overlap
from soundini.scene.objects.prompts import Prompt
from soundini.scene.parser import load_parser

SIZE = (960, 540)
HELD_OUT = (
    *("bmx-trees", "camel", "car-shadow", "dance-twirl", "drift-chicane"),
    *("goat", "kite-surf", "motocross-jump", "parkour", "soapbox"),
)
"""Every second clip of DAVIS 2016's validation set. Constants are tuned on the others."""
RIM = 16


def errors(matte: np.ndarray, mask: np.ndarray) -> tuple[float, float]:
    """Return what is lost of a figure, and the rim around it."""
    distance = cv2.distanceTransform((~mask).view(np.uint8), cv2.DIST_L2, 3)
    return 1 - matte[mask].mean(), matte[~mask & (distance <= RIM)].sum() / mask.sum()


def frames_of(davis: Path, clip: str) -> list[Path]:
    return sorted((davis / "JPEGImages" / "480p" / clip).glob("*.jpg"))


def picture_at(path: Path) -> np.ndarray:
    large = cv2.resize(cv2.imread(str(path)), SIZE, interpolation=cv2.INTER_CUBIC)
    return cv2.cvtColor(large, cv2.COLOR_BGR2RGB)


def mask_at(path: Path) -> np.ndarray:
    file = path.parents[3] / "Annotations" / "480p" / path.parent.name / f"{path.stem}.png"
    return cv2.resize(np.float32(cv2.imread(str(file), cv2.IMREAD_GRAYSCALE) > 0), SIZE) > 0.5


def prompt_for(kind: str, mask: np.ndarray) -> Prompt:
    width, height = SIZE
    if kind == "box":
        box = bounds(mask)
        return Prompt(0, box.x / width, box.y / height, box.width / width, box.height / height)
    depth = cv2.distanceTransform(np.pad(mask, 1).view(np.uint8), cv2.DIST_L2, 3)[1:-1, 1:-1]
    row, column = divmod(int(depth.argmax()), width)
    return Prompt(0, column / width, row / height)


def measure(paths: list[Path], kind: str, network: ObjectNetwork | None) -> list[float]:
    pictures, masks = list(map(picture_at, paths)), list(map(mask_at, paths))
    begun = time.process_time()
    prompts = [prompt_for(kind, masks[0])]
    followed = finish(follow(lambda: pictures, prompts, load_parser(), network))
    mattes = [followed.matte(frame, picture) for frame, picture in enumerate(pictures)]
    seconds = time.process_time() - begun
    pairs = list(zip(mattes, masks, strict=True))
    return [
        np.mean([overlap(matte > 0.5, mask) for matte, mask in pairs]),
        *np.mean([errors(matte, mask) for matte, mask in pairs if mask.any()], 0),
        seconds / len(paths),
    ]


def peak_gb(paths: list[Path], count: int, network: ObjectNetwork | None) -> float:
    swing = paths + paths[-2:0:-1]
    played = [swing[frame % len(swing)] for frame in range(count)]
    prompts = [prompt_for("box", mask_at(paths[0]))]
    followed = finish(follow(lambda: map(picture_at, played), prompts, load_parser(), network))
    for frame, path in enumerate(played):
        followed.matte(frame, picture_at(path))
    return resource.getrusage(resource.RUSAGE_SELF).ru_maxrss * 1024 / 1e9


def print_table(given: argparse.Namespace, kind: str, network: ObjectNetwork | None) -> None:
    print(f"\n| from a {kind} | IoU | lost | rim | s a frame |")
    print("|---|" + "---:|" * 4)
    rows = []
    for clip in given.clips:
        paths = frames_of(given.davis, clip)
        paths = paths[len(paths) // 2 * given.later :][: given.frames]
        try:
            rows.append(measure(paths, kind, network))
        except MaskError:  # no object was found there
            rows.append([0, 1, np.nan, np.nan])
        print(f"| {clip} |", *(f"{figure:.3f} |" for figure in rows[-1]), flush=True)
    print("| mean |", *(f"{figure:.3f} |" for figure in np.nanmean(rows, 0)))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("davis", type=Path)
    parser.add_argument("clips", nargs="*", default=HELD_OUT)
    parser.add_argument("--prompts", nargs="+", choices=("box", "point"), default=("box", "point"))
    parser.add_argument("--frames", type=int)
    parser.add_argument("--later", action="store_true")
    parser.add_argument("--without-network", action="store_true")
    parser.add_argument("--memory", action="store_true")
    given = parser.parse_args()
    network = None if given.without_network else load_network("cpu")
    if not (network or given.without_network):
        parser.error("run first: soundini weights fetch objects")
    cv2.setNumThreads(1)
    os.environ["OMP_NUM_THREADS"] = "1"
    with tempfile.TemporaryDirectory() as home:
        os.environ[HOME_VARIABLE] = home  # an empty store
        if given.memory:
            paths = frames_of(given.davis, given.clips[0])[: given.frames]
            for count in (len(paths), 10 * len(paths)):
                with multiprocessing.get_context("spawn").Pool(1) as pool:
                    print(f"{count} frames: {pool.apply(peak_gb, (paths, count, network)):.2f} GB")
            return
        if network:
            network.sam.encode(np.zeros((8, 8, 3), np.uint8))
        for kind in given.prompts:
            print_table(given, kind, network)


if __name__ == "__main__":
    main()
