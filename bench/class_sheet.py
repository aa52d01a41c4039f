"""Sample the classes of the table that the pipeline shows as still or soft pictures, and put them on one sheet.

    python bench/class_sheet.py SHEET.png [CLASS ...]

Each is sampled flat, without a scene, and without its last stage. Classes that share a phrase appear once.
"""

import sys
from dataclasses import replace

import numpy as np
from PIL import Image, ImageDraw

from soundini import SoundiniPipeline
from soundini.hearing.said import short_name
from soundini.hearing.table import SoundClass, read_table
from soundini.media.synthetic.sounds import crackle
from soundini.paper.pipeline.memory import BatchedPrior
from soundini.paper.pipeline.pipeline_soundini import denoise
from soundini.paper.pipeline.seam import Seam
from soundini.paper.pipeline.sound import hear_audio, make_timeline
from soundini.paper.pipeline.stages import plan_refinements
from soundini.paper.pipeline.start import Start
from soundini.sampling.compositing.window import to_array
from soundini.soundtrack.hearing import Classes

SIDE, COLUMNS, STEPS = 192, 8, 32


def sample(pipe: SoundiniPipeline, row: SoundClass) -> Image.Image:
    pack, config = pipe.pack, pipe.config.replace(num_inference_steps=STEPS)
    track = hear_audio(pack, config, crackle(1.0), np.array([0.5]))
    shares = np.float32([[name == row.name for name in track.table]])
    track = replace(track, chosen_classes=Classes(tuple(track.table), shares))
    timeline = make_timeline(pack, config, track, None)
    stages = plan_refinements(pack.denoiser, config, (256, 256), timeline.tuning.stages)[:-1]
    start = Start.plain(timeline, stages[-1].size).mottled(0)
    *_, last = denoise(pipe, BatchedPrior(pack.denoiser, 1), stages, start, None, 0, (), Seam())
    picture = Image.fromarray(np.uint8(255 * to_array(last.x))).resize((SIDE, SIDE))
    label = f"{short_name(row.name)}\n{row.phrases[0]}"
    ImageDraw.Draw(picture).text((2, 0), label, stroke_width=2, stroke_fill="black", spacing=-3)
    return picture


def main(output: str, *names: str) -> None:
    table, pipe = read_table(), SoundiniPipeline.from_pretrained()
    asked = (table[name] for name in names or table)
    rows = {row.phrases[0]: row for row in asked if row.treatment in ("still", "soft")}
    sheet = Image.new("RGB", (COLUMNS * SIDE, -(-len(rows) // COLUMNS) * SIDE))
    for i, row in enumerate(rows.values()):
        sheet.paste(sample(pipe, row), (i % COLUMNS * SIDE, i // COLUMNS * SIDE))
        sheet.save(output)


if __name__ == "__main__":
    main(*sys.argv[1:])
