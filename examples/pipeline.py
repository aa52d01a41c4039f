"""Make three short films by the paper's method: a fire that turns into the sea, a fire that swells, and a street under water.

    soundini weights fetch paper-small
    python examples/pipeline.py

The clip is real, and the sounds are synthetic.
"""

import argparse
from fractions import Fraction
from pathlib import Path

import numpy as np
import torch
from PIL import Image, ImageDraw

from soundini import Sound, SoundiniPipeline
from soundini.media.synthetic import demo_clip, sounds
from soundini.media.video import Video
from soundini.media.video_info import FrameFormat
from soundini.media.writer import VideoWriter

FPS, RATE = 8, 44_100
HEIGHT, WIDTH = 272, 480

parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
parser.add_argument("picture", nargs="?", help="where to write the ablation; implies --ablation")
parser.add_argument(
    "--ablation",
    action="store_true",
    help="make a picture that leaves out each loss, instead of the films",
)
options = parser.parse_args()

with Video(demo_clip()) as clip:
    video = np.stack([frame.rgb[:, -WIDTH:] for frame in clip.frames(216, 242)])

# 1 is edited, and 0 stays as it is.
ground, box = np.zeros((2, HEIGHT, WIDTH))
ground[120:] = 1
box[50:, 130:380] = 1
everything = np.ones((HEIGHT, WIDTH))

# The ear needs about a second of each sound, so the sounds go on beyond the films.
time = np.arange(6 * RATE) / RATE
fire, sea, bubbles = (
    make(6.0).samples[0] for make in (sounds.crackle, sounds.surf, sounds.bubbles)
)
fade = np.interp(time, (1.6, 2.4), (0, np.pi / 2))
turning = np.cos(fade) * fire / fire.std() + 0.8 * np.sin(fade) * sea / sea.std()
swell = 10 ** (np.interp(time, (0, 1.25), (-24, 0)) / 20)
films = {
    "fire-to-sea": (video, turning, ground),
    "swelling-fire": (video[:12], swell * fire, box),
    "under-water": (video[:12], swell * bubbles, everything),
}

pipe = SoundiniPipeline.from_pretrained("paper-small")
pipe.to("cuda" if torch.cuda.is_available() else "cpu")


def write_film(path, video, audio, mask):
    sound = Sound(np.float32(0.9 * audio / np.abs(audio).max())[None], RATE)
    frames = pipe(video, sound, mask, fps=FPS).frames
    like = FrameFormat(WIDTH, HEIGHT, Fraction(FPS), Fraction(1, FPS))
    with VideoWriter(path, like, audio="guide", sound=sound.within(0, len(frames) / FPS)) as film:
        for index, frame in enumerate(frames):
            film.write(frame, Fraction(index, FPS))


def write_ablation(path, video, audio, mask):
    few = video[::5]
    rows = {"source": few}
    for name, weights in {
        "all losses": {},
        "without L_SG": {"lambda_sound": 0},
        "without L_DSG": {"lambda_directional": 0},
        "without L_flow": {"lambda_flow": 0},
        "without L_back": {"lambda_background": 0},
    }.items():
        rows[name] = pipe(few, audio, mask, sample_rate=RATE, fps=FPS / 5, **weights).frames
    picture = Image.fromarray(np.vstack([np.hstack(frames) for frames in rows.values()]))
    for row, name in enumerate(rows):
        ImageDraw.Draw(picture).text(
            (8, 8 + row * HEIGHT), name, font_size=20, stroke_width=2, stroke_fill="black"
        )
    picture.save(path)


if options.ablation or options.picture:
    path = Path(options.picture or "ablation.png")
    write_ablation(path, *films["fire-to-sea"])
    print(f"Wrote {path}.")
else:
    for name, inputs in films.items():
        path = Path(f"{name}.mp4")
        write_film(path, *inputs)
        print(f"Wrote {path}.")
