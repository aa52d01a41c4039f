"""Draw the pictures of docs/ that show edits.

    python bench/looks.py CLIPS [--only effects layer ...] [-o docs/images]

CLIPS is a folder with the clips that THIRD_PARTY.md lists. Every effect is named, and follows its synthetic sound.
"""

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from functools import cache, cached_property
from pathlib import Path
from typing import Annotated

import numpy as np
import tyro
from PIL import Image, ImageDraw, ImageOps
from tyro.conf import Positional, arg

import soundini
from soundini import SoundEditor, load_preset
from soundini.base.resize import fit_within
from soundini.config.presets import override
from soundini.media.synthetic.synthetic import SYNTHETIC
from soundini.media.video import Video
from soundini.sound.hearing.listener import NO_EFFECT
from soundini_lab.data import CLASSES

STREET = "01_dog.mp4"
PALMS = "palmtrees_loop_512.mp4"
CUPS = "02_cups.mp4"
JUGGLER = "05_default_juggle.mp4"
KINDS = tuple(name for name in CLASSES if name != NO_EFFECT)
"""The eight effects of fire, water and weather."""
STEADY = "sound.envelope=off"
SOUND_SECONDS = 4.0
SIDE = 480
"""Longer side in pixels at which clips are edited."""
QUALITIES = range(80, 0, -5)
LARGEST = 150_000
"""Bytes of a picture."""
CAPTION = 18
"""Height in pixels of the line of text above a picture."""


Tile = tuple[str, np.ndarray]
"""A caption and a picture."""


@cache
def read_clip(path: Path, count: int, every: int = 2, side: int = SIDE) -> tuple[np.ndarray, float]:
    """Read every Nth frame from the start of a video, shrunk, and return their frame rate too."""
    with Video(path) as reader:
        frames = (frame for frame in reader.frames(0, count * every) if frame.index % every == 0)
        pictures = [fit_within(frame.rgb, side) for frame in frames]
        return np.stack(pictures), float(reader.info.frame_rate) / every


@dataclass(frozen=True)
class Looks:
    """Draw the pictures."""

    clips: Positional[Path]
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
        region: str | None = None,
    ) -> tuple[np.ndarray, np.ndarray]:
        """Return the first frames of a clip, and their edit."""
        frames, rate = read_clip(self.clips / clip, count)
        sound = SYNTHETIC[effect](SOUND_SECONDS)
        recipe = override(load_preset("fast"), [f"effect.name={effect}", *settings])
        result = self.editor(frames, sound, region=region, frame_rate=rate, recipe=recipe)
        return frames, result.frames

    def save(
        self,
        name: str,
        tiles: Sequence[Tile],
        size: tuple[int, int],
        columns: int,
        largest: int = LARGEST,
    ) -> None:
        """Write pictures side by side as WebP, each below its caption, at the best quality that fits."""
        path = self.output / f"{name}.webp"
        drawn = sheet(tiles, size, columns)
        for quality in QUALITIES:
            drawn.save(path, quality=quality, method=6)
            if path.stat().st_size <= largest:
                break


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
    """Edit three clips with eight sounds each."""
    tiles: list[Tile] = []
    for clip in (PALMS, STREET, CUPS):
        for name in KINDS:
            # An explosion begins with a flash, and looks best a third of a second later.
            count = {"explosion": 9, "thunderstorm": 4}.get(name, 1)
            tiles.append((name, looks.edit(clip, name, count, STEADY)[1][-1]))
    looks.save("every_sound", tiles, (270, 166), 4)


def effects(looks: Looks) -> None:
    """Show the effects that are not on the sheet of every sound."""
    names = sorted(SYNTHETIC.keys() - KINDS)
    styles = {"music": ["effect.settings.style=lights"]}
    tiles = [(name, looks.edit(STREET, name, 12, *styles.get(name, ()))[1][-1]) for name in names]
    looks.save("effects", tiles, (320, 180), 3)


def layer(looks: Looks) -> None:
    """Lay the transparent effect over black, white and the source."""
    before, after = looks.edit(STREET, "fire", 9, STEADY, region="plants")
    effect = soundini.layer(before[-1], after[-1])
    alpha = effect[..., 3:].astype(np.float32) / 255
    grounds = {"over black": 0 * before[-1], "over white": 0 * before[-1] + 255}
    tiles = [
        (name, np.rint(alpha * effect[..., :3] + (1 - alpha) * ground).astype(np.uint8))
        for name, ground in {**grounds, "over the source": before[-1]}.items()
    ]
    looks.save("layer", tiles, (360, 202), 3)


PICTURES: dict[str, Callable[[Looks], None]] = {
    draw.__name__: draw for draw in (effects, every_sound, layer)
}


def main() -> None:
    looks = tyro.cli(Looks, description=__doc__)
    for name in looks.only or PICTURES:
        PICTURES[name](looks)
        print(looks.output / f"{name}.webp", flush=True)


if __name__ == "__main__":
    main()
