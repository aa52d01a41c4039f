"""Make the README's animation, and its film with sound.

    python bench/front_page.py CLIPS [-o docs/images]

CLIPS is a folder with the clips that are named below; THIRD_PARTY.md says where they come from. Each is edited by a synthetic
sound whose file has a neutral name, with default settings. The waves need CLIP.
"""

from __future__ import annotations

import argparse
import tempfile
from pathlib import Path

import av
import numpy as np
from PIL import Image, ImageDraw, ImageOps

from soundini import edit_file
from soundini.media.loudness import peaks
from soundini.media.sound import Sound
from soundini.media.synthetic.sounds import RATE, write_wav
from soundini.media.synthetic.synthetic import SYNTHETIC

SECONDS = 5
FRAME_RATE = 24
WIDTH, HEIGHT = 704, 396
LANE = 52
"""Height of the waveform below a picture."""


def swelling(sound: Sound) -> Sound:
    """Let a sound rise from silence."""
    rise = np.linspace(0, 1.4, sound.samples.shape[1], dtype=np.float32).clip(0, 1) ** 2
    return Sound(sound.samples * rise, sound.sample_rate)


SHOTS = (
    ("05_default_juggle.mp4", SYNTHETIC["music"](SECONDS), "music: drawn", None),
    ("01_dog.mp4", swelling(SYNTHETIC["sea"](SECONDS)), "waves: guided diffusion", "paper-cpu"),
    ("palmtrees_loop_512.mp4", SYNTHETIC["thunderstorm"](SECONDS), "thunder: drawn", None),
)
"""Clip, sound, caption and models."""


def write_excerpt(source: Path, path: Path) -> None:
    """Write the first seconds of a clip. Of a tall one, the top is kept."""
    with av.open(str(source)) as clip:
        step = float(clip.streams.video[0].average_rate or FRAME_RATE) / FRAME_RATE
        wanted = [round(step * number) for number in range(SECONDS * FRAME_RATE)]
        frames = zip(range(wanted[-1] + 1), clip.decode(video=0), strict=False)
        cropped = [
            ImageOps.fit(f.to_image(), (WIDTH, HEIGHT), centering=(0.5, 0)) for _, f in frames
        ]
    write_film([cropped[number % len(cropped)] for number in wanted], None, path, crf=12)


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
    page = Image.new("RGB", (WIDTH, HEIGHT + LANE), "#18181b")
    page.paste(picture)
    pen = ImageDraw.Draw(page)
    middle = HEIGHT + LANE / 2
    for column, level in enumerate(peaks(sound, WIDTH)[1] * LANE / 2):
        colour = "#fb923c" if column <= done * WIDTH else "#52525b"
        pen.line([column, middle - level, column, middle + level], colour)
    pen.text((12, 10), caption, "white", font_size=26, stroke_width=2, stroke_fill="black")
    return page


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("clips", type=Path)
    parser.add_argument("-o", "--output", type=Path, default=Path("docs/images"))
    arguments = parser.parse_args()
    pictures = []
    with tempfile.TemporaryDirectory() as name:
        source, take, edited = (Path(name) / file for file in ("in.mp4", "take.wav", "out.mp4"))
        for clip, sound, caption, models in SHOTS:
            write_excerpt(arguments.clips / clip, source)
            write_wav(take, sound)
            edit_file(source, take, edited, models=models)
            with av.open(str(edited)) as film:
                frames = [frame.to_image() for frame in film.decode(video=0)]
            for number, frame in enumerate(frames):
                pictures.append(with_waveform(frame, sound, caption, number / len(frames)))
    track = np.concatenate([sound.samples for _, sound, _, _ in SHOTS], 1)
    write_film(pictures, track, arguments.output / "front.mp4", crf=27)
    first, *others = pictures[::2]
    how = {"duration": 2000 // FRAME_RATE, "loop": 0, "quality": 30, "method": 5, "kmax": 1}
    first.save(arguments.output / "front.webp", save_all=True, append_images=others, **how)


if __name__ == "__main__":
    main()
