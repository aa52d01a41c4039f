"""Measure a short film of the pipeline, and leave out each temporal aid in turn.

    python bench/pipeline_aids.py CLIP SOUND [--region ground] [-o aids.png]

It edits six frames of 640 x 360, at about 12 a second. It needs: soundini weights fetch paper-small
"""

import time
from pathlib import Path
from typing import Annotated

import numpy as np
import tyro
from PIL import Image, ImageOps
from tyro.conf import Positional, arg

from soundini import SoundiniPipeline, masks_of_parts
from soundini.media.video import Video
from soundini_lab.steadiness import measure_film

FRAMES, FPS, SIZE = 6, 12, (640, 360)
CHANGES = {
    "warped_noise": False,
    "share_gradient": False,
    "flow_on_xstart": False,
    "second_stage": False,
    "lambda_flow": 0,
    "lambda_sound": 0,
}


def main(
    clip: Positional[Path],
    sound: Positional[Path],
    region: str = "ground",
    output: Annotated[Path, arg(aliases=("-o",))] = Path("aids.png"),
) -> None:
    """Print a table, and write a strip of frames for each of its rows."""
    with Video(clip) as reader:
        step = max(1, round(reader.info.frame_rate / FPS))
        fps, chosen = reader.info.frame_rate / step, list(reader.frames(0, step * FRAMES))[::step]
        video = np.stack([ImageOps.fit(Image.fromarray(frame.rgb), SIZE) for frame in chosen])
    masks = np.stack(list(masks_of_parts(region, video, tight=True)))
    pipe = SoundiniPipeline.from_pretrained("paper-small")
    pipe.set_progress_bar_config(disable=True)
    pipe(video[:1], sound, masks[:1], fps=fps, num_inference_steps=1)  # fills the caches
    configs = {"the defaults": pipe.config}
    configs |= {f"`{name}={x}`": pipe.config.replace(**{name: x}) for name, x in CHANGES.items()}
    print(
        "| settings | detail | warp error | steadiness | motion | time |\n|---|---:|---:|---:|---:|---:|"
    )
    strips, seconds = [], []
    for name, config in configs.items():
        pipe.config, began = config, time.process_time()
        frames = pipe(video, sound, masks, fps=fps).frames
        seconds.append(time.process_time() - began)
        figures = *measure_film(frames, video, masks, float(fps)).values(), seconds[-1] / seconds[0]
        print(
            "| {} | {:.1f} | {:.1f} | {:.2f} | {:.0f} | {:.2f} |".format(name, *figures), flush=True
        )
        strips.append(np.hstack(frames))
    print(f"With the defaults, a frame took {seconds[0] / len(video):.0f} s of processor time.")
    Image.fromarray(np.vstack(strips)).save(output)


if __name__ == "__main__":
    tyro.cli(main)
