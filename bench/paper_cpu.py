"""Measure what paper-cpu costs, in passes of CLIP, and write it into docs/bench.md.

    python bench/paper_cpu.py [--picture CLIP.mp4 WAVES.wav]

With --picture, draw docs/images/sampled.webp from a clip and a recording of waves instead. No result is chosen.
"""

import os
import sys
import tempfile
import time
from itertools import islice
from pathlib import Path

import numpy as np
import torch
from measuring import machine, run_measured, write_section
from PIL import Image

from soundini import SoundEditor, load_preset
from soundini.demo import demo_clip
from soundini.demo.sounds import surf, write_wav
from soundini.media.sound import load_sound
from soundini.media.video import Video
from soundini.media.video_info import PictureFormat
from soundini.media.writer import VideoWriter
from soundini.parsing.resize import shrink

SIZE = (960, 540)
SHOT = (190, 240)
"""Two seconds of the demo's clip without a cut."""
TEXTS = ("", "a meadow full of flowers", "glowing lava", "autumn leaves")


def time_pass(editor: SoundEditor) -> float:
    """Return the processor seconds of one picture through CLIP and back, in a batch of four."""
    spent = []
    for _ in range(3):
        pictures = torch.zeros(4, 3, 224, 224, requires_grad=True)
        began = time.process_time()
        editor.pack.joint.embed_images(pictures).sum().backward()
        spent.append((time.process_time() - began) / len(pictures))
    return float(np.median(spent))


def write_shot(path: Path, times: int) -> None:
    """Write the shot several times, forwards and backwards in turn."""
    with Video(demo_clip()) as reader:
        frames = [shrink(frame.rgb, SIZE) for frame in reader.frames(*SHOT)]
        rate = reader.info.frame_rate
    with VideoWriter(path, PictureFormat(*SIZE, rate, 1 / rate)) as writer:
        played = (frame for turn in range(times) for frame in frames[:: (-1) ** turn])
        for number, frame in enumerate(played):
            writer.write(frame, number / rate, 1 / rate)


def measure(editor: SoundEditor) -> None:
    torch.set_num_threads(1)
    one_pass = time_pass(editor)
    rows = []
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name)
        write_wav(folder / "surf.wav", surf(10.0))
        for times in (1, 4):
            write_shot(folder / f"{times}.mp4", times)
            command = [sys.executable, "-m", "soundini", "edit", str(folder / f"{times}.mp4")]
            command += ["--sound", str(folder / "surf.wav"), "--models", "paper-cpu"]
            command += ["-o", str(folder / f"edit-{times}.mp4")]
            usage = run_measured(command, os.environ | {"OMP_NUM_THREADS": "1"})
            seconds, memory = usage.cpu_seconds, usage.peak_gb
            rows.append(
                f"| {2 * times} | {seconds:.0f} | {seconds / one_pass:.0f} | {memory:.2f} |"
            )
    lines = [
        "## paper-cpu\n",
        "| seconds of one shot, 960x540 | processor seconds | in passes of CLIP | peak memory, GiB |",
        "|---:|---:|---:|---:|",
        *rows,
        f"\nBy `python bench/paper_cpu.py`: `soundini edit` as a whole process. A pass takes {one_pass:.2f} s:"
        f" one picture of 224 pixels, forwards and backwards. {machine()}.",
    ]
    write_section(Path("docs/bench.md"), "\n".join(lines))


def draw(editor: SoundEditor, clip: Path, waves: Path) -> None:
    with Video(clip) as reader:
        frames = np.stack([shrink(frame.rgb, SIZE) for frame in islice(reader.frames(), 7)])
    recipes = (load_preset("paper-cpu").replace(guidance__text=text) for text in TEXTS)
    edits = [editor(frames, load_sound(waves), recipe=recipe).frames[-1] for recipe in recipes]
    sheet = np.vstack([np.hstack(edits[:2]), np.hstack(edits[2:])])
    Image.fromarray(sheet).resize((1280, 720)).save("docs/images/sampled.webp", quality=45)


if __name__ == "__main__":
    light = SoundEditor.from_pretrained("paper-cpu", device="cpu")
    if sys.argv[1:2] == ["--picture"]:
        draw(light, *map(Path, sys.argv[2:]))
    else:
        measure(light)
