"""Make the pictures of the paper's method: the README's film, unselected edits, and edits without each loss.

    python bench/pipeline_film.py MEDIA [--only film unselected losses] [--keep FOLDER] [-o docs/images]

MEDIA is the folder of bench/front_page.py. It needs: soundini weights fetch paper-small recommended
"""

import tempfile
from pathlib import Path
from typing import Annotated

import numpy as np
import tyro
from front_page import (
    FRAME_RATE,
    HEIGHT,
    WIDTH,
    Shot,
    edit,
    excerpt_of,
    read_film,
    with_waveform,
    write_animation,
    write_film,
)
from looks import CHERRIES, CUPS, JUGGLER, PALMS, STREET, Looks, Tile, read_clip
from PIL import Image, ImageOps
from tyro.conf import Positional, arg

from soundini import Sound, SoundiniPipeline
from soundini_lab.claim_edits import WITHOUT

OPTIONS = "--preset pipeline"
FILM = Shot(JUGGLER, "fireplace.ogg", 0, "", OPTIONS, shown=5)
CROSSFADE = 1.9, 2.6
"""Seconds at which the fire begins to fade into the waves, and at which it is gone."""
UNSELECTED = (
    (STREET, "waves", 2),
    (CHERRIES, "fireplace", 0),
    (PALMS, "storm", 2),
    (CUPS, "waves", 2),
    ("04_coffee.mp4", "fireplace", 0),
    (JUGGLER, "rain", 0),
)
"""Clips, recordings, and the seconds at which these begin. They were listed before any edit was made."""


def fire_then_waves(media: Path) -> Sound:
    fire = excerpt_of(FILM, media)
    waves = excerpt_of(FILM._replace(recording="waves.ogg"), media)
    seconds = np.arange(fire.samples.size) / fire.sample_rate
    fade = np.interp(seconds, CROSSFADE, (0, np.pi / 2)).astype(np.float32)
    first, second = (sound.samples / sound.samples.std() for sound in (fire, waves))
    mixed = np.cos(fade) * first + 0.4 * np.sin(fade) * second
    return Sound(0.9 * mixed / np.abs(mixed).max(), fire.sample_rate)


def film(media: Path, folder: Path, output: Path) -> None:
    sound = fire_then_waves(media)
    before, after = map(read_film, edit(FILM, sound, media, folder / "film"))
    for source, frame in zip(before, after, strict=True):
        frame.paste(ImageOps.expand(source.reduce(4), 1, "white"), (8, 8))
    pictures = [with_waveform(frame, sound, "", i / len(after)) for i, frame in enumerate(after)]
    write_film(pictures, sound.samples, output / "pipeline.mp4", crf=27)
    write_animation(pictures, output / "pipeline.webp", scale=1, quality=32)


def unselected(media: Path, folder: Path, output: Path) -> None:
    tiles: list[Tile] = []
    for place, (clip, recording, begin) in enumerate(UNSELECTED, 1):
        shot = Shot(clip, f"{recording}.ogg", begin, "", OPTIONS, shown=1)
        files = edit(shot, excerpt_of(shot, media), media, folder / f"unselected-{place}")
        before, after = map(read_film, files)
        tiles.append((f"the source; sound: {recording}", np.asarray(before[0])))
        tiles += [(f"{i / FRAME_RATE:.1f} s", np.asarray(after[i])) for i in (0, 12, 23)]
    Looks(media, output=output).save("unselected", tiles, (320, 180), 4, largest=260_000)


def losses(media: Path, output: Path) -> None:
    pipe, sound = SoundiniPipeline.from_pretrained("paper-small"), fire_then_waves(media)
    frames, fps = read_clip(media / PALMS, 4, every=30)
    size = WIDTH, HEIGHT
    video = [ImageOps.fit(Image.fromarray(frame), size, centering=(0.5, 0.8)) for frame in frames]
    mask = np.zeros((HEIGHT, WIDTH))
    mask[HEIGHT // 2 :] = 1
    ways = {"all four losses": {}} | {f"without {loss}": off for loss, off in WITHOUT.items()}
    tiles = [("the source; the sound turns from fire to waves", np.hstack(video))]
    for name, off in ways.items():
        tiles.append((name, np.hstack(pipe(video, sound, mask, fps=fps, **off).frames)))
    Looks(media, output=output).save("losses", tiles, (896, 126), 1)


def main(
    media: Positional[Path],
    only: tuple[str, ...] = ("film", "unselected", "losses"),
    keep: Path | None = None,
    output: Annotated[Path, arg(aliases=("-o",))] = Path("docs/images"),
) -> None:
    """Make the pictures. Edits in the folder of ``--keep`` are reused."""
    with tempfile.TemporaryDirectory() as name:
        if "film" in only:
            film(media, keep or Path(name), output)
        if "unselected" in only:
            unselected(media, keep or Path(name), output)
    if "losses" in only:
        losses(media, output)


if __name__ == "__main__":
    tyro.cli(main)
