"""Draw the pictures of docs/ that show edits.

    python bench/looks.py CLIPS [--only region amount ...] [-o docs/images]

CLIPS is a folder with the clips that THIRD_PARTY.md lists. Every effect is named, and follows its synthetic sound; only
`turning` and the sampled pictures leave the choice to hearing. Only `worst` is chosen. `sampled` and `canvases` need
CLIP, and take most of the time.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from functools import cache, cached_property
from pathlib import Path
from typing import Annotated
from unittest.mock import patch

import numpy as np
import tyro
from PIL import Image, ImageDraw, ImageOps
from tyro.conf import Positional, arg

import soundini
from soundini import Sound, SoundEditor, load_preset
from soundini.base.resize import fit_within
from soundini.config.presets import override
from soundini.hearing.listener import NO_EFFECT
from soundini.media.synthetic.sounds import RATE
from soundini.media.synthetic.synthetic import SYNTHETIC
from soundini.media.video import Video
from soundini.sampling.keyframes.canvas_store import StoredCanvas
from soundini_lab.data import CLASSES

STREET = "01_dog.mp4"
PALMS = "palmtrees_loop_512.mp4"
CUPS = "02_cups.mp4"
JUGGLER = "05_default_juggle.mp4"
CHERRIES = "cherries_30_320x180.mp4"
KINDS = tuple(name for name in CLASSES if name != NO_EFFECT)
"""The eight effects of fire, water and weather."""
TEXTS = ("", "a meadow full of flowers", "glowing lava", "autumn leaves")
STEADY = "sound.envelope=off"
ON_THE_PATH = "effect.place=0.68,0.8"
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

    def over_time(self, name: str, halves: tuple[Sound, Sound], *settings: str) -> None:
        """Write six moments of an edit by two sounds, one after the other."""
        loop, rate = read_clip(self.clips / PALMS, 30, every=5)
        frames = loop[np.arange(round(2 * SOUND_SECONDS * rate)) % len(loop)]
        sound = Sound(np.concatenate([half.samples for half in halves], 1), RATE)
        recipe = override(load_preset("fast"), list(settings))
        edited = self.editor(frames, sound, frame_rate=rate, recipe=recipe).frames
        tiles = [(f"{i / rate:.1f} s", edited[i]) for i in range(4, len(edited), 8)]
        self.save(name, tiles, (180, 160), len(tiles))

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


def worst(looks: Looks) -> None:
    """Show three failures below their sources."""
    failures = (("snow_wind", CHERRIES), ("explosion", PALMS), ("river", CUPS))
    edits = {effect: looks.edit(clip, effect, 9, STEADY) for effect, clip in failures}
    tiles = [("source", before[-1]) for before, _ in edits.values()]
    tiles += [(effect, after[-1]) for effect, (_, after) in edits.items()]
    looks.save("worst", tiles, (360, 202), 3)


def amount(looks: Looks) -> None:
    """Show less and more of an effect."""
    tiles: list[Tile] = []
    for effect in ("fire", "snow_wind"):
        for level in (0.25, 0.5, 1):
            after = looks.edit(STREET, effect, 9, STEADY, ON_THE_PATH, f"effect.amount={level}")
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
        after = looks.edit(STREET, "fire", 9, STEADY, ON_THE_PATH, f"seed={number}")
        tiles.append((f"--seed {number}", after[1][-1]))
    looks.save("seed", tiles, (360, 202), 3)


def lightning(looks: Looks) -> None:
    """Show the frames around the loudest moment of a storm."""
    frames, rate = read_clip(looks.clips / PALMS, 30)
    at = 10
    clap = SYNTHETIC["thunderstorm"](1.5)
    settings = ["effect.name=thunderstorm", f"sound.loudest_at={at}"]
    recipe = override(load_preset("fast"), settings)
    after = looks.editor(frames, clap, frame_rate=rate, recipe=recipe).frames
    tiles = [(f"frame {i}", after[i]) for i in (at - 2, at, at + 1, at + 3, at + 14)]
    looks.save("lightning", tiles, (216, 190), len(tiles))


def loudness(looks: Looks) -> None:
    """Show a fire whose sound falls to 0.3 of its level half-way."""
    fire = SYNTHETIC["fire"](SOUND_SECONDS)
    looks.over_time("loudness", (fire, Sound(0.3 * fire.samples, RATE)), "effect.name=fire")


def turning(looks: Looks) -> None:
    """Show a fire whose sound turns into rain."""
    fire, rain = (SYNTHETIC[name](SOUND_SECONDS) for name in ("fire", "rain"))
    looks.over_time("turning", (fire, rain), STEADY)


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


def sampled(looks: Looks) -> None:
    """Show what paper-cpu makes of waves, and of three texts."""
    editor = SoundEditor.from_pretrained("paper-cpu")
    frames, rate = read_clip(looks.clips / STREET, 7, every=1, side=960)
    waves = SYNTHETIC["sea"](SOUND_SECONDS)
    tiles: list[Tile] = []
    for text in TEXTS:
        recipe = override(load_preset("paper-cpu"), [STEADY]).replace(guidance__text=text)
        edited = editor(frames, waves, frame_rate=rate, recipe=recipe).frames
        tiles.append((f'--text "{text}"' if text else "the sound of waves", edited[-1]))
    looks.save("sampled", tiles, (640, 360), 2)


def canvases(looks: Looks) -> None:
    """Show what paper-small samples apart from the video, beside a quiet and a loud frame of the edit."""
    editor = SoundEditor.from_pretrained("paper-small")
    frames, rate = read_clip(looks.clips / STREET, 10, side=640)
    growing = "sound.envelope=0s:0.3,0.2s:0.3,0.4s:1"
    edits = (("tile", "sea", "ground", []), ("plate", "fire", None, [ON_THE_PATH]))
    tiles: list[Tile] = []
    for canvas, effect, region, settings in edits:
        recipe = override(load_preset("paper-small"), [growing, *settings])
        sound = SYNTHETIC[effect](SOUND_SECONDS)
        with (
            patch.object(StoredCanvas, "load_window", return_value=None),
            patch.object(StoredCanvas, "save_window") as save,
        ):
            edited = editor(frames, sound, region=region, frame_rate=rate, recipe=recipe).frames
        picture = (127.5 * (save.call_args_list[0].args[0].result[0] + 1)).astype(np.uint8)
        padded = ImageOps.pad(
            Image.fromarray(picture.transpose(1, 2, 0)), (640, 360), color="white", centering=(0, 0)
        )
        tiles.append((f"the sampled {canvas}", np.asarray(padded)))
        tiles += [("a quiet frame", edited[2]), ("a loud frame", edited[-1])]
    looks.save("canvases", tiles, (384, 216), 3)


PICTURES: dict[str, Callable[[Looks], None]] = {
    draw.__name__: draw
    for draw in (
        effects,
        every_sound,
        worst,
        amount,
        region,
        seed,
        lightning,
        loudness,
        turning,
        layer,
        sampled,
        canvases,
    )
}


def main() -> None:
    looks = tyro.cli(Looks, description=__doc__)
    for name in looks.only or PICTURES:
        PICTURES[name](looks)
        print(looks.output / f"{name}.webp", flush=True)


if __name__ == "__main__":
    main()
