"""Draw the picture of things that turn into materials, and measure each edit.

    python bench/things.py CLIPS [-o docs/images]

CLIPS is a folder with the clips that THIRD_PARTY.md lists. It needs `soundini weights fetch paper-cpu objects`.
"""

from __future__ import annotations

import time
from pathlib import Path
from typing import Annotated

import numpy as np
import tyro
from looks import STREET, Looks
from tyro.conf import Positional, arg

from soundini import SoundEditor, load_preset
from soundini.media.synthetic.sounds import surf
from soundini.media.video import Video

JUGGLER = "05_default_juggle.mp4"
THINGS = (
    ("gold", JUGGLER, 20, (0.46, 0.04, 0.2, 0.92)),
    ("water", STREET, 0, (0.16, 0.28, 0.2, 0.5)),
    ("lava", STREET, 0, (0.34, 0.5, 0.22, 0.27)),
)
"""Text, clip, first frame, and a box around the thing."""
FRAMES = 3
TILE = 400, 480


def main(
    clips: Positional[Path], output: Annotated[Path, arg(aliases=("-o",))] = Path("docs/images")
) -> None:
    """Edit a few frames with each material."""
    editor = SoundEditor.from_pretrained("paper-cpu")
    tiles = []
    for text, clip, first, box in THINGS:
        with Video(clips / clip) as reader:
            frames = np.stack([frame.rgb for frame in reader.frames(first, first + FRAMES)])
        recipe = load_preset("paper-cpu").replace(guidance__text=text, sound__envelope="off")
        began = time.process_time()
        edited = editor(frames, surf(1.0), object=",".join(map(str, box)), recipe=recipe).frames
        print(f"{text}: {time.process_time() - began:.0f} processor seconds", flush=True)
        tiles.append((text, around(edited[-1], box)))
    Looks(clips, output=output).save("things", tiles, TILE, len(tiles))


def around(frame: np.ndarray, box: tuple[float, ...]) -> np.ndarray:
    """Cut a part in the shape of a tile out of a frame."""
    size = np.array(frame.shape[1::-1])
    corner, sides = np.reshape(box, (2, 2)) * size
    part = np.multiply(TILE, min(1.1 * max(sides / TILE), *(size / TILE)))
    start = np.clip(corner + (sides - part) / 2, 0, size - part)
    (left, top), (right, bottom) = start.astype(int), (start + part).astype(int)
    return frame[top:bottom, left:right]


if __name__ == "__main__":
    tyro.cli(main)
