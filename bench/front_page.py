"""Make the README's animation, and its film with sound.

    python bench/front_page.py MEDIA [-o docs/images]

MEDIA is a folder with the clips and recordings that are named below; THIRD_PARTY.md says where they come from. Each recording
gets a neutral file name, and each edit has default settings. It needs: soundini weights fetch paper-small objects
"""

from __future__ import annotations

import argparse
import tempfile
from pathlib import Path
from typing import Any, NamedTuple

import av
import numpy as np
from PIL import Image, ImageDraw, ImageOps

from soundini import edit_file
from soundini.media.loudness import peaks
from soundini.media.sound import Sound, load_sound, resample
from soundini.media.synthetic.sounds import RATE, write_wav

SECONDS = 4
FRAME_RATE = 24
WIDTH, HEIGHT = 704, 396
LANE = 52
"""Height of the waveform below a picture."""


class Shot(NamedTuple):
    clip: str
    recording: str
    begin: float
    """Second of the recording."""
    caption: str
    options: dict[str, Any]


SKY = {"region": "sky", "models": "paper-small"}
JUGGLER = {"object": (0.46, 0.04, 0.2, 0.92), "models": "materials"}
SHOTS = (
    Shot("palmtrees_loop_512.mp4", "storm.ogg", 1.5, "thunder: the paper's method", SKY),
    Shot("05_default_juggle.mp4", "fireplace.ogg", 0, "a fire: a material", JUGGLER),
    Shot("01_dog.mp4", "Kevin_MacLeod_-_Vibe_Ace.ogg", 14, "a song: an effect", {}),
)


def excerpt_of(shot: Shot, media: Path) -> Sound:
    """Cut a recording to the shot's length. On an object it swells from silence, so that one sees the material rise."""
    whole = resample(load_sound(media / shot.recording).mono(), RATE).samples
    samples = whole[:, round(shot.begin * RATE) :][:, : SECONDS * RATE]
    samples = 0.9 * samples / np.abs(samples).max()
    if "object" in shot.options:
        samples *= np.linspace(-0.4, 2.2, samples.shape[1], dtype=np.float32).clip(0, 1) ** 2
    return Sound(samples, RATE)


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
    parser.add_argument("media", type=Path)
    parser.add_argument("-o", "--output", type=Path, default=Path("docs/images"))
    arguments = parser.parse_args()
    pictures = []
    sounds = [excerpt_of(shot, arguments.media) for shot in SHOTS]
    with tempfile.TemporaryDirectory() as name:
        source, take, edited = (Path(name) / file for file in ("in.mp4", "take.wav", "out.mp4"))
        for shot, sound in zip(SHOTS, sounds, strict=True):
            write_excerpt(arguments.media / shot.clip, source)
            write_wav(take, sound)
            edit_file(source, take, edited, **shot.options)
            with av.open(str(edited)) as film:
                frames = [frame.to_image() for frame in film.decode(video=0)]
            for number, frame in enumerate(frames):
                pictures.append(with_waveform(frame, sound, shot.caption, number / len(frames)))
    track = np.concatenate([sound.samples for sound in sounds], 1)
    write_film(pictures, track, arguments.output / "front.mp4", crf=27)
    first, *others = pictures[::2]
    how = {"duration": 2000 // FRAME_RATE, "loop": 0, "quality": 30, "method": 5, "kmax": 1}
    first.save(arguments.output / "front.webp", save_all=True, append_images=others, **how)


if __name__ == "__main__":
    main()
