"""Draw the picture of things that turn into materials, and time each edit.

    python bench/things.py CLIPS [-o docs/images]

CLIPS is a folder with the clips that THIRD_PARTY.md lists. It needs `soundini weights fetch paper-cpu objects`.
"""

from __future__ import annotations

import tempfile
import time
from pathlib import Path
from typing import Annotated

import tyro
from looks import STREET, Looks, Tile
from tyro.conf import Positional, arg

from soundini import edit_file, load_preset
from soundini.media.synthetic.sounds import surf, write_wav
from soundini.media.video import Video

MATERIALS = ("gold", "water", "lava", "moss", "flowers")
WOMAN = "0.16,0.1,0.16,0.69"
FRAMES = (60, 63)
CROP = (0.1, 0.38, 0.04, 0.86)
"""Left, right, top and bottom of what is shown, in fractions of the frame."""


def main(
    clips: Positional[Path], output: Annotated[Path, arg(aliases=("-o",))] = Path("docs/images")
) -> None:
    """Edit a few frames with each material."""
    video = clips / STREET
    tiles = [tile("source", video, FRAMES[0] + 1)]
    with tempfile.TemporaryDirectory() as folder:
        sound = Path(folder, "sound.wav")
        write_wav(sound, surf(4.0))
        for text in MATERIALS:
            recipe = load_preset("paper-cpu").replace(guidance__text=text, sound__envelope="off")
            edited = Path(folder, f"{text}.mp4")
            began = time.process_time()
            start, end = FRAMES
            edit_file(
                video,
                sound,
                edited,
                object=WOMAN,
                start=start,
                end=end,
                models="paper-cpu",
                recipe=recipe,
            )
            print(f"{text}: {time.process_time() - began:.0f} processor seconds", flush=True)
            tiles.append(tile(text, edited, 1))
    Looks(clips, output=output).save("things", tiles, (224, 369), len(tiles))


def tile(caption: str, video: Path, number: int) -> Tile:
    with Video(video) as reader:
        (frame,) = reader.frames(number, number + 1)
    height, width = frame.rgb.shape[:2]
    left, right, top, bottom = CROP
    rows = slice(round(top * height), round(bottom * height))
    return caption, frame.rgb[rows, round(left * width) : round(right * width)]


if __name__ == "__main__":
    tyro.cli(main)
