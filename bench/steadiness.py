"""Measure how much the figures' matte, and edits at a steady strength, change against the optical flow.

    python bench/steadiness.py CLIP ... [--effects NAME ...] [--materials NAME ...]
        [--seconds 5] [--side 480] [--row 0.6] [-o FOLDER]

Each clip should be one shot. The matte's change is a percentage of its area. That of an edit is in grey levels of what it adds
to the source, blurred so that drops and sparks hardly count. Effects move by themselves, so compare an effect only with itself.
A "pop" is how far a frame's change exceeds the median of its neighbours. An effect that strikes pops at its strikes.
A material, such as marble, goes on the subject.
-o writes one row of pixels against time, which runs downwards. A pop is a horizontal line there.
"""

from __future__ import annotations

import argparse
from collections.abc import Iterable, Iterator, Sequence
from itertools import pairwise
from pathlib import Path

import cv2
import numpy as np
from mattes import blended_alpha
from PIL import Image

from soundini import SoundEditor
from soundini.base.pixels import blur, flow_ends, grey, read
from soundini.base.resize import fit_within
from soundini.effects.registry import builtin_effects
from soundini.media.video import Video
from soundini.request.edit import preset_for
from soundini.scene.footage import seen_along
from soundini.scene.mattes import matte_source

BLUR = 0.01  # of the longer side
NEIGHBOURS = 3  # frames on each side
NAMED = 3  # worst frames

Places = tuple[np.ndarray, np.ndarray]


def sources_of(pictures: Iterable[np.ndarray]) -> Iterator[Places]:
    """Yield the row and column that each pixel had in the frame before."""
    engine = cv2.DISOpticalFlow.create(cv2.DISOPTICAL_FLOW_PRESET_MEDIUM)
    for before, now in pairwise(map(grey, pictures)):
        yield flow_ends(engine.calc(now, before, None))


def changes(fields: Iterable[np.ndarray], flow: Sequence[Places]) -> Iterator[np.ndarray]:
    """Yield how each field but the first differs from the one before, carried along the flow."""
    for (before, now), places in zip(pairwise(fields), flow, strict=True):
        yield np.abs(read(before.astype(np.float32), *places) - now)


def edits(
    frames: np.ndarray, rate: float, effects: Sequence[str], materials: Sequence[str]
) -> Iterator[tuple[str, np.ndarray]]:
    for name in effects:
        yield name, SoundEditor.from_pretrained()(frames, effect=name, frame_rate=rate).frames
    for name in materials:
        recipe = preset_for("materials", "fast").replace(guidance__text=name)
        editor = SoundEditor.from_pretrained("materials")
        yield name, editor(frames, object="subject", frame_rate=rate, recipe=recipe).frames


def films(
    frames: np.ndarray, rate: float, effects: Sequence[str], materials: Sequence[str]
) -> Iterator[tuple[str, np.ndarray, Iterable[np.ndarray]]]:
    """Yield the name, the pictures and the measured fields of the matte and of each edit."""
    found = seen_along(matte_source(), frames)
    alphas = np.stack(
        [blended_alpha(seen.mattes, seen.picture / np.float32(255)) for seen in found]
    )
    yield "matte", (255 * alphas).astype(np.uint8), 100 * alphas / max(alphas.mean(), 1e-3)
    for name, edited in edits(frames, rate, effects, materials):
        added = (grey(a).astype(np.float32) - grey(b) for a, b in zip(edited, frames, strict=True))
        yield name, edited, (blur(each, BLUR * max(each.shape)) for each in added)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("clips", type=Path, nargs="+")
    names = list(builtin_effects())
    parser.add_argument("--effects", nargs="*", default=names, choices=names, metavar="NAME")
    parser.add_argument("--materials", nargs="*", default=[], metavar="NAME")
    parser.add_argument("--seconds", type=float, default=5.0)
    parser.add_argument("--side", type=int, default=480)
    parser.add_argument("--row", type=float, default=0.6)
    parser.add_argument("-o", "--output", type=Path)
    given = parser.parse_args()
    print("| clip | of | change | worst pop | worst frames |\n|---|---|---:|---:|---|")
    for clip in given.clips:
        with Video(clip) as video:
            rate = float(video.info.frame_rate)
            part = video.frames(0, round(given.seconds * rate))
            frames = np.stack([fit_within(frame.rgb, given.side) for frame in part])
        flow = list(sources_of(frames))
        for name, pictures, fields in films(frames, rate, given.effects, given.materials):
            change = np.array([each.mean() for each in changes(fields, flow)])
            padded = np.pad(change, NEIGHBOURS, "edge")
            around = np.lib.stride_tricks.sliding_window_view(padded, 2 * NEIGHBOURS + 1)
            pops = change - np.median(around, 1)
            worst = ", ".join(map(str, 1 + np.argsort(-pops)[:NAMED]))
            print(f"| {clip.stem} | {name} | {change.mean():.2f} | {pops.max():.2f} | {worst} |")
            if given.output:
                given.output.mkdir(parents=True, exist_ok=True)
                rows = pictures[:, round(given.row * (frames.shape[1] - 1))]
                Image.fromarray(rows.repeat(3, 0)).save(given.output / f"{clip.stem}-{name}.png")


if __name__ == "__main__":
    main()
