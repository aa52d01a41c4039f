"""Make the README's animation of the quicker ways, and its film with sound.

    python bench/front_page.py MEDIA [--keep FOLDER] [-o docs/images]

MEDIA is a folder with the clips and recordings that are named below; THIRD_PARTY.md says where they come from. Each recording
gets a neutral file name. Two shots have repairs: three points on a shoe, and a kept dog.
It needs: soundini weights fetch paper-small objects
"""

from __future__ import annotations

import argparse
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import NamedTuple

import av
import numpy as np
from PIL import Image, ImageDraw, ImageOps

from soundini.media.loudness import peaks
from soundini.media.sound import Sound, load_sound, resample
from soundini.media.synthetic.sounds import RATE, write_wav

SECONDS = 4
"""Least length of a recording's excerpt, so that it can be recognised."""
FRAME_RATE = 24
EDITED_SIZE = 960, 540
WIDTH, HEIGHT = 640, 360
LANE = 40
"""Height of the waveform below a picture."""
WIPE = 0.4, 1.4
"""Seconds of a shot at which the edit begins to cover the source, and at which it has covered it."""
SWELL = (0, 1.2, 2.0, 2.6, 3.4), (-24, -24, 0, 0, -24)
"""Seconds of a shot, and decibels at each. The sound grows once the wipe has nearly passed."""


class Shot(NamedTuple):
    clip: str
    recording: str
    begin: float
    """Second of the recording."""
    caption: str
    options: str
    start: float = 0
    """Second of the clip."""
    shown: int = 3
    """Seconds of the edit that the film shows."""
    swells: bool = False
    """Whether the recording is given the levels of ``SWELL``."""


SHOTS = (
    Shot(
        "05_default_juggle.mp4",
        "fireplace.ogg",
        0,
        "A fire turns him into lava\n(a material)",
        "--object 0.46,0.04,0.2,0.92;0.6,0.89@33;0.625,0.805@60;0.59,0.905@71 --models materials",
    ),
    Shot(
        "01_dog.mp4",
        "waves.ogg",
        2,
        "Waves swell and die\n(keyframes)",
        "--region ground --keep 0.35,0.52,0.2,0.25 --models paper-small",
        shown=4,
        swells=True,
    ),
    Shot(
        "05_default_juggle.mp4",
        "Kevin_MacLeod_-_Vibe_Ace.ogg",
        14,
        "Flames burn to a song\n(drawn by --effect fire)",
        "--effect fire",
        start=4,
    ),
)


def excerpt_of(shot: Shot, media: Path) -> Sound:
    whole = resample(load_sound(media / shot.recording).mono(), RATE).samples
    samples = whole[:, round(shot.begin * RATE) :][:, : max(SECONDS, shot.shown) * RATE]
    if shot.swells:
        decibels = np.interp(np.arange(samples.shape[1]) / RATE, *SWELL)
        samples = samples * (10 ** (decibels / 20)).astype(np.float32)
    return Sound(0.9 * samples / np.abs(samples).max(), RATE)


def write_excerpt(shot: Shot, media: Path, path: Path) -> None:
    with av.open(str(media / shot.clip)) as clip:
        step = float(clip.streams.video[0].average_rate or FRAME_RATE) / FRAME_RATE
        wanted = {
            round(step * (shot.start * FRAME_RATE + i)) for i in range(shot.shown * FRAME_RATE)
        }
        frames = zip(range(max(wanted) + 1), clip.decode(video=0), strict=False)
        pictures = [ImageOps.fit(f.to_image(), EDITED_SIZE) for i, f in frames if i in wanted]
    write_film(pictures, None, path, crf=12)


def read_film(path: Path) -> list[Image.Image]:
    with av.open(str(path)) as film:
        return [ImageOps.fit(frame.to_image(), (WIDTH, HEIGHT)) for frame in film.decode(video=0)]


def edit(shot: Shot, sound: Sound, media: Path, folder: Path) -> tuple[Path, Path]:
    """Return the shot's source and its edit, which is made unless the folder has it."""
    source, take, edited = (folder / name for name in ("in.mp4", "take.wav", "out.mp4"))
    if not edited.exists():
        folder.mkdir(parents=True, exist_ok=True)
        write_excerpt(shot, media, source)
        write_wav(take, sound)
        command = [sys.executable, "-m", "soundini", "edit", str(source), "--sound", str(take)]
        subprocess.run([*command, *shot.options.split(), "-o", str(edited)], check=True)
    return source, edited


def wiped(before: Image.Image, after: Image.Image, second: float) -> Image.Image:
    """Show the edit left of a line that crosses the picture, and the source right of it."""
    line = round(np.interp(second, WIPE, (0, WIDTH)))
    picture = before.copy()
    picture.paste(after.crop((0, 0, line, HEIGHT)))
    if 0 < line < WIDTH:
        ImageDraw.Draw(picture).line([line, 0, line, HEIGHT], "white", 3)
    return picture


def write_film(
    pictures: list[Image.Image],
    sound: np.ndarray | None,
    path: Path,
    crf: int,
) -> None:
    with av.open(str(path), "w", options={"movflags": "faststart"}) as film:
        video = film.add_stream("libx264", rate=FRAME_RATE, options={"crf": str(crf)})
        video.width, video.height = pictures[0].size
        if sound is not None:
            audio = film.add_stream("aac", rate=RATE, layout="mono")
            samples = av.AudioFrame.from_ndarray(sound, "fltp", "mono")
            samples.sample_rate = RATE
            film.mux([*audio.encode(samples), *audio.encode(None)])
        for picture in pictures:
            film.mux(video.encode(av.VideoFrame.from_image(picture)))
        film.mux(video.encode(None))


def write_animation(pictures: list[Image.Image], path: Path, scale: float, quality: int) -> None:
    first, *others = (ImageOps.scale(picture, scale) for picture in pictures[1::2])
    how = {"duration": 2000 // FRAME_RATE, "loop": 0, "quality": quality, "method": 5, "kmax": 1}
    first.save(path, save_all=True, append_images=others, **how)


def with_waveform(picture: Image.Image, sound: Sound, caption: str, done: float) -> Image.Image:
    """Put a waveform below a picture, bright as far as it has played."""
    page = Image.new("RGB", (WIDTH, HEIGHT + LANE), "#18181b")
    page.paste(picture)
    pen = ImageDraw.Draw(page)
    middle = HEIGHT + LANE / 2
    for column, level in enumerate(peaks(sound, WIDTH)[1] * LANE / 2):
        colour = "#fb923c" if column <= done * WIDTH else "#52525b"
        pen.line([column, middle - level, column, middle + level], colour)
    pen.text((12, HEIGHT - 58), caption, "white", font_size=21, stroke_width=2, stroke_fill="black")
    return page


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("media", type=Path)
    parser.add_argument("-o", "--output", type=Path, default=Path("docs/images"))
    parser.add_argument("--keep", type=Path, help="a folder for the edits; those in it are reused")
    arguments = parser.parse_args()
    pictures = []
    sounds = []
    with tempfile.TemporaryDirectory() as name:
        for place, shot in enumerate(SHOTS, 1):
            folder = (arguments.keep or Path(name)) / f"shot-{place}"
            sound = excerpt_of(shot, arguments.media)
            before, after = map(read_film, edit(shot, sound, arguments.media, folder))
            sounds.append(Sound(sound.samples[:, : shot.shown * RATE], RATE))
            for number in range(shot.shown * FRAME_RATE):
                second = number / FRAME_RATE
                picture = wiped(before[number], after[number], second)
                done = second / shot.shown
                pictures.append(with_waveform(picture, sounds[-1], shot.caption, done))
    track = np.concatenate([sound.samples for sound in sounds], 1)
    write_film(pictures, track, arguments.output / "front.mp4", crf=28)
    write_animation(pictures, arguments.output / "front.webp", scale=0.65, quality=22)


if __name__ == "__main__":
    main()
