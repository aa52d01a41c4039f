"""Make the README's animation, and its film with sound.

    python bench/front_page.py CLIPS [-o docs/images]

CLIPS is a folder with the clips that are named below; THIRD_PARTY.md says where they come from. Each is edited by a synthetic
sound whose file has a neutral name, with default settings. The last one needs CLIP.
"""

from __future__ import annotations

import argparse
import tempfile
from pathlib import Path

import av
import numpy as np
from PIL import Image, ImageDraw, ImageOps

from soundini import edit_file
from soundini.demo.sounds import RATE, write_wav
from soundini.demo.synthetic import SYNTHETIC
from soundini.media.loudness import peaks
from soundini.media.sound import Sound

SHOTS = (
    ("palmtrees_loop_512.mp4", "thunderstorm", "thunder: drawn", None),
    ("05_default_juggle.mp4", "music", "music: drawn", None),
    ("01_dog.mp4", "sea", "waves: guided diffusion", "paper-cpu"),
)
"""Clip, sound, caption and models."""
SECONDS = 5
FRAME_RATE = 24
SIDE = 512
LANE = 64
"""Height of the waveform below a picture."""
TILE = (288, 324)
"""Size of a shot in the animation, which has every second frame."""


def write_square(source: Path, path: Path) -> None:
    """Write the middle of the first seconds of a clip."""
    with av.open(str(source)) as clip:
        step = float(clip.streams.video[0].average_rate or FRAME_RATE) / FRAME_RATE
        wanted = [round(step * number) for number in range(SECONDS * FRAME_RATE)]
        frames = zip(range(wanted[-1] + 1), clip.decode(video=0), strict=False)
        squares = [ImageOps.fit(frame.to_image(), (SIDE, SIDE)) for _, frame in frames]
    write_film([squares[number % len(squares)] for number in wanted], None, path, crf=12)


def write_film(pictures: list[Image.Image], sound: np.ndarray | None, path: Path, crf: int) -> None:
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


def with_waveform(picture: Image.Image, sound: Sound, caption: str, done: float) -> Image.Image:
    """Put a waveform below a picture, bright as far as it has played."""
    page = Image.new("RGB", (SIDE, SIDE + LANE), "#18181b")
    page.paste(picture)
    pen = ImageDraw.Draw(page)
    middle = SIDE + LANE / 2
    for column, level in enumerate(peaks(sound, SIDE)[1] * LANE / 2):
        colour = "#fb923c" if column <= done * SIDE else "#52525b"
        pen.line([column, middle - level, column, middle + level], colour)
    pen.text((12, 10), caption, "white", font_size=26, stroke_width=2, stroke_fill="black")
    return page


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("clips", type=Path)
    parser.add_argument("-o", "--output", type=Path, default=Path("docs/images"))
    arguments = parser.parse_args()
    shots = []
    sounds = []
    with tempfile.TemporaryDirectory() as name:
        source, take, edited = (Path(name) / file for file in ("in.mp4", "take.wav", "out.mp4"))
        for clip, effect, caption, models in SHOTS:
            sound = SYNTHETIC[effect](SECONDS)
            write_square(arguments.clips / clip, source)
            write_wav(take, sound)
            edit_file(source, take, edited, models=models)
            with av.open(str(edited)) as film:
                frames = [frame.to_image() for frame in film.decode(video=0)]
            count = len(frames)
            shots.append(
                [with_waveform(f, sound, caption, n / count) for n, f in enumerate(frames)]
            )
            sounds.append(sound.samples)
    in_turn = [picture for shot in shots for picture in shot]
    write_film(in_turn, np.concatenate(sounds, 1), arguments.output / "front.mp4", crf=29)
    rows = [
        Image.fromarray(np.hstack([p.resize(TILE, Image.Resampling.LANCZOS) for p in pictures]))
        for pictures in list(zip(*shots, strict=True))[::2]
    ]
    how = {"duration": 2000 // FRAME_RATE, "loop": 0, "quality": 30, "method": 5, "kmax": 1}
    rows[0].save(arguments.output / "front.webp", save_all=True, append_images=rows[1:], **how)


if __name__ == "__main__":
    main()
