"""Draw the pictures of docs/ that show edits.

    python bench/looks.py CLIPS SOUNDS [--only region amount ...] [-o docs/images]

CLIPS is a folder with the clips that are named below, which may all be published. SOUNDS is a folder with ``sounds.csv``. The
sound is always the first recording of its label that is long enough, with its class set (``sound.heard_as``). No result is
chosen.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from functools import cached_property
from pathlib import Path
from typing import Annotated

import numpy as np
import tyro
from contact_sheets import choose_sound, read_clip
from PIL import Image, ImageDraw, ImageOps
from tyro.conf import Positional, arg

import soundini
from soundini import SoundEditor, load_preset
from soundini.config.presets import override
from soundini.demo.synthetic import SYNTHETIC
from soundini.lab.data import SOUND_CLASS

CLIPS = (
    "palmtrees.mp4",
    "cherries.mp4",
    "sam2_gallery_0.mp4",
    "river_rapids.mp4",
    "sam2_gallery_1.mp4",
)
"""Clips of the sheet. Each is edited with every sound, whether they match or not."""
STREET = "sam2_gallery_0.mp4"
"""The clip of all other pictures."""
LABELS = {name: label for label, name in SOUND_CLASS.items() if label not in ("wind", "other")}
STEADY = "sound.envelope=off"
MANY = 20
"""Sheets with this many pictures are compressed more."""
CAPTION = 18
"""Height in pixels of the line of text above a picture."""


Tile = tuple[str, np.ndarray]
"""A caption and a picture."""


@dataclass(frozen=True)
class Looks:
    """Draw the pictures."""

    clips: Positional[Path]
    sounds: Positional[Path]
    only: tuple[str, ...] = ()
    """Names of the pictures to draw. Default: all."""
    output: Annotated[Path, arg(aliases=("-o",))] = Path("docs/images")

    @cached_property
    def editor(self) -> SoundEditor:
        """The embedded models, loaded once."""
        return SoundEditor.from_pretrained("embedded")

    def edit(
        self,
        clip: str,
        effect: str,
        count: int,
        *settings: str,
        preset: str = "fast",
        region: str | None = None,
    ) -> tuple[np.ndarray, np.ndarray]:
        """Return the first frames of a clip, and their edit."""
        frames, rate = read_clip(self.clips / clip, count, 1)
        sound = choose_sound(self.sounds, LABELS[effect], max(count / rate, 2.0))
        recipe = override(load_preset(preset), [f"sound.heard_as={effect}", *settings])
        result = self.editor(frames, sound, region=region, frame_rate=rate, recipe=recipe)
        return frames, result.frames

    def save(self, name: str, tiles: Sequence[Tile], size: tuple[int, int], columns: int) -> None:
        """Write pictures side by side as WebP, each below its caption."""
        quality = 80 if len(tiles) < MANY else 70
        sheet(tiles, size, columns).save(self.output / f"{name}.webp", quality=quality, method=6)


def sheet(tiles: Sequence[Tile], size: tuple[int, int], columns: int) -> Image.Image:
    """Draw pictures of the same size in rows; an empty caption takes no room."""
    width, height = size
    rows = [tiles[start : start + columns] for start in range(0, len(tiles), columns)]
    heads = [CAPTION if any(caption for caption, _ in row) else 0 for row in rows]
    drawn = Image.new("RGB", (columns * width, sum(heads) + len(rows) * height), "white")
    top = 0
    for row, head in zip(rows, heads, strict=True):
        for column, (caption, picture) in enumerate(row):
            if caption:
                place = (column * width + 3, top + 2)
                ImageDraw.Draw(drawn).text(place, caption, fill="black", font_size=12)
            small = ImageOps.fit(Image.fromarray(picture), size, Image.Resampling.LANCZOS)
            drawn.paste(small, (column * width, top + head))
        top += head + height
    return drawn


def every_sound(looks: Looks) -> None:
    """Edit five clips with eight sounds each."""
    tiles: list[Tile] = []
    captions = ["source", *LABELS]
    for clip in CLIPS:
        # An explosion begins with a flash, and looks best a third of a second later.
        counts = {name: 9 if name == "explosion" else 1 for name in LABELS}
        edits = [looks.edit(clip, n, c, STEADY) for n, c in counts.items()]
        pictures = [edits[0][0][0], *(after[-1] for _, after in edits)]
        tiles += zip(captions, pictures, strict=True)
        captions = [""] * len(captions)
    looks.save("every_sound", tiles, (132, 99), len(captions))


def effects(looks: Looks) -> None:
    """Show the effects that have no recordings in the data folder, by their synthetic sounds."""
    tiles: list[Tile] = []
    frames, rate = read_clip(looks.clips / STREET, 12, 1)
    for name in sorted(SYNTHETIC.keys() - LABELS.keys()):
        sound = SYNTHETIC[name](2.0)
        edited = looks.editor(frames, sound, frame_rate=rate, effect=name).frames
        tiles.append((name, edited[-1]))
    looks.save("effects", tiles, (320, 180), 3)


def amount(looks: Looks) -> None:
    """Show less and more of an effect."""
    tiles: list[Tile] = []
    for effect in ("fire", "snow_wind"):
        for level in (0.25, 0.5, 1):
            after = looks.edit(STREET, effect, 9, STEADY, f"effect.amount={level}")
            tiles.append((f"{effect}, --amount {level}", after[1][-1]))
    looks.save("amount", tiles, (360, 202), 3)


def region(looks: Looks) -> None:
    """Show the same sound in several places."""
    tiles: list[Tile] = []
    for name in (None, "plants", "building"):
        after = looks.edit(STREET, "fire", 9, STEADY, region=name)
        tiles.append((f"--region {name}" if name else "no region", after[1][-1]))
    looks.save("region", tiles, (360, 202), 3)


def seed(looks: Looks) -> None:
    """Show the same sound with other seeds."""
    tiles: list[Tile] = []
    for number in range(3):
        after = looks.edit(STREET, "fire", 9, STEADY, f"seed={number}")
        tiles.append((f"--seed {number}", after[1][-1]))
    looks.save("seed", tiles, (360, 202), 3)


def weather(looks: Looks) -> None:
    """Show what fills the whole scene."""
    tiles: list[Tile] = []
    for effect in ("rain", "snow_wind", "underwater"):
        after = looks.edit(STREET, effect, 9, STEADY)
        tiles.append((effect, after[1][-1]))
    looks.save("weather", tiles, (360, 202), 3)


def lightning(looks: Looks) -> None:
    """Show the frames around the loudest moment of a storm."""
    at = 15
    moment = f"sound.loudest_at={at}"
    _, after = looks.edit("palmtrees.mp4", "thunderstorm", 30, moment)
    tiles = [(f"frame {i}", after[i]) for i in (at - 3, at, at + 1, at + 3, at + 9)]
    looks.save("lightning", tiles, (216, 190), len(tiles))


def presets(looks: Looks) -> None:
    """Compare the presets at the size of the video."""
    tiles: list[Tile] = []
    for effect in ("rain", "fire"):
        for preset in ("fast", "quality"):
            after = looks.edit(STREET, effect, 9, STEADY, preset=preset)[1][-1]
            tiles.append((f"{effect}, {preset}", after[:200, :355]))
    looks.save("presets", tiles, (355, 200), 2)


def layer(looks: Looks) -> None:
    """Lay the transparent effect over black, white and the source."""
    before, after = looks.edit(STREET, "fire", 9, STEADY)
    effect = soundini.layer(before[-1], after[-1])
    alpha = effect[..., 3:].astype(np.float32) / 255
    grounds = {"over black": 0 * before[-1], "over white": 0 * before[-1] + 255}
    tiles = [
        (name, np.rint(alpha * effect[..., :3] + (1 - alpha) * ground).astype(np.uint8))
        for name, ground in {**grounds, "over the source": before[-1]}.items()
    ]
    looks.save("layer", tiles, (360, 202), 3)


PICTURES: dict[str, Callable[[Looks], None]] = {
    draw.__name__: draw
    for draw in (
        effects,
        every_sound,
        amount,
        region,
        seed,
        weather,
        lightning,
        presets,
        layer,
    )
}


def main() -> None:
    looks = tyro.cli(Looks, description=__doc__)
    for name in looks.only or PICTURES:
        PICTURES[name](looks)
        print(looks.output / f"{name}.webp", flush=True)


if __name__ == "__main__":
    main()
