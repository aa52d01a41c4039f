"""Make the README's film of the published loop, and the picture that leaves out each loss.

    python bench/pipeline_film.py MEDIA [-o docs/images]

MEDIA is the folder of bench/front_page.py. It needs: soundini weights fetch paper-small
"""

from pathlib import Path
from typing import Annotated

import numpy as np
import tyro
from front_page import HEIGHT, WIDTH, with_waveform, write_film
from looks import PALMS, Looks
from PIL import Image, ImageOps
from tyro.conf import Positional, arg

from soundini import Sound, SoundiniPipeline, load_sound
from soundini.media.sound import resample
from soundini.media.synthetic.sounds import RATE
from soundini.media.video import Video
from soundini_lab.claim_edits import WITHOUT

FPS, FRAMES = 8, 28
CROSSFADE = 1.6, 2.6
"""Seconds at which the fire begins to fade into the waves, and at which it is gone."""
MASK = np.zeros((HEIGHT, WIDTH))
MASK[HEIGHT // 2 :] = 1


def read_inputs(media: Path) -> tuple[list[Image.Image], Sound]:
    with Video(media / PALMS) as clip:
        wanted = {round(i * clip.info.frame_rate / FPS) for i in range(FRAMES)}
        frames = [Image.fromarray(frame.rgb) for frame in clip.frames() if frame.index in wanted]
    fire, waves = (
        resample(load_sound(media / name).mono(), RATE).samples[:, : 6 * RATE]
        for name in ("fireplace.ogg", "waves.ogg")
    )
    fade = np.interp(np.arange(fire.size) / RATE, CROSSFADE, (0, np.pi / 2)).astype(np.float32)
    mixed = np.cos(fade) * fire / fire.std() + 0.4 * np.sin(fade) * waves / waves.std()
    video = [ImageOps.fit(frame, (WIDTH, HEIGHT), centering=(0.5, 0.8)) for frame in frames]
    return video, Sound(0.9 * mixed / np.abs(mixed).max(), RATE)


def film(pipe: SoundiniPipeline, media: Path, output: Path) -> None:
    video, sound = read_inputs(media)
    frames = pipe(video, sound, MASK, fps=FPS).frames
    heard = sound.within(0, FRAMES / FPS)
    pictures = [with_waveform(frame, heard, "", i / FRAMES) for i, frame in enumerate(frames)]
    write_film(pictures, heard.samples, output / "pipeline.mp4", crf=28, rate=FPS)
    first, *others = (ImageOps.scale(picture, 0.75) for picture in pictures)
    how = {"duration": 1000 // FPS, "loop": 0, "quality": 45}
    first.save(output / "pipeline.webp", save_all=True, append_images=others, **how)


def losses(pipe: SoundiniPipeline, media: Path, output: Path) -> None:
    video, sound = read_inputs(media)
    video = video[::FPS]
    ways = {"all four losses": {}} | {f"without {loss}": off for loss, off in WITHOUT.items()}
    tiles = [("the source; the sound turns from fire to waves", np.hstack(video))]
    for name, off in ways.items():
        tiles.append((name, np.hstack(pipe(video, sound, MASK, fps=1, **off).frames)))
    Looks(media, output=output).save("losses", tiles, (896, 126), 1)


def main(
    media: Positional[Path], output: Annotated[Path, arg(aliases=("-o",))] = Path("docs/images")
) -> None:
    """Edit the lower half of a clip by a fire that turns into waves."""
    pipe = SoundiniPipeline.from_pretrained("paper-small")
    film(pipe, media, output)
    losses(pipe, media, output)


if __name__ == "__main__":
    tyro.cli(main)
