"""Make blind pairs of stills by the sound encoders of two releases, and count the votes on them.

    python bench/encoder_pairs.py CASES.csv FOLDER --release new
    PYTHONPATH=OLDER_CLONE/src python bench/encoder_pairs.py CASES.csv FOLDER --release old

CASES.csv has the columns clip, sound, label and region, which is parts of the scene, "box" or "frame". A judge writes "left",
"right" or "tie" for each picture into FOLDER/votes.txt, in their order. The same command then prints who won.
bench/encoder_pairs.csv lists twelve held-out sounds by their repositories.
"""

import csv
from collections import Counter
from pathlib import Path
from typing import Literal

import numpy as np
import tyro
from PIL import Image, ImageOps
from tyro.conf import Positional

from soundini import SoundiniPipeline, masks_of_parts
from soundini_lab.field import RATE, normalised
from soundini_lab.sound_encoder import middle_frame
from soundini_lab.sound_views import loudest, read_waveform

SIZE, BOX = (640, 360), np.s_[:, 80:340, 40:320]


def edit(pipe: SoundiniPipeline, case: dict[str, str]) -> np.ndarray:
    """Edit the middle frame of a clip at full strength, by the loudest seconds of a sound."""
    video = np.stack([ImageOps.fit(Image.fromarray(middle_frame(Path(case["clip"]))), SIZE)])
    masks = np.full(video.shape[:3], case["region"] == "frame", np.float32)
    masks[BOX] = 1
    if case["region"] not in ("box", "frame"):
        masks = np.stack(list(masks_of_parts(case["region"], video, tight=True)))
    pipe.config = pipe.config.replace(follow_loudness=False)
    sound = normalised(loudest(read_waveform(Path(case["sound"])), 5))
    return pipe(video, sound, masks, sample_rate=RATE, fps=1).frames[0]


def main(
    cases: Positional[Path], folder: Positional[Path], release: Literal["new", "old"] = "new"
) -> None:
    rows = list(csv.DictReader(cases.read_text("utf-8").splitlines()))
    rng = np.random.default_rng(0)
    orders = [rng.permutation(["new", "old"]).tolist() for _ in rows]
    if (votes := folder / "votes.txt").is_file():
        sides = zip(orders, votes.read_text().split(), strict=True)
        winners = [
            {"left": left, "right": right, "tie": "tie"}[vote] for (left, right), vote in sides
        ]
        for row, winner in zip(rows, winners, strict=True):
            print(f"{row['label']}: {winner}")
        print(dict(Counter(winners)))
        return
    (folder / release).mkdir(parents=True, exist_ok=True)
    pipe = SoundiniPipeline.from_pretrained("paper-small")
    for number, (row, order) in enumerate(zip(rows, orders, strict=True)):
        name = f"{number:02} {row['label']}.png"
        Image.fromarray(edit(pipe, row)).save(folder / release / name)
        if all((folder / side / name).is_file() for side in order):
            pair = np.hstack([Image.open(folder / side / name) for side in order])
            Image.fromarray(pair).save(folder / name)


if __name__ == "__main__":
    tyro.cli(main)
