"""Draw the eight effects of fire, water and weather into some clips, and count how often SigLIP names them.

    python bench/named_effects.py CLIPS [--sheets FOLDER]

An edit shows the kind whose sentences gain most in likeness from the source to the edit. Settings are the default ones, at a
steady full strength and without a region. The frame that is judged is a third of a second after the start.
"""

from __future__ import annotations

import argparse
from collections import Counter
from pathlib import Path

import numpy as np
import torch
from looks import KINDS, SOUND_SECONDS, STEADY, read_clip, sheet

from soundini import SoundEditor
from soundini.config.presets import override
from soundini.media.synthetic.synthetic import SYNTHETIC
from soundini.request.edit import preset_for
from soundini_lab.judge import Judge

FRAMES = 12
JUDGED_SECOND = 1 / 3
TILE_SIZE = (320, 200)
SHEET_COLUMNS = 5


def likeness(judge: Judge, frame: np.ndarray) -> torch.Tensor:
    """Return the likeness of a frame to each kind."""
    picture = torch.from_numpy(frame).permute(2, 0, 1)[None] / 127.5 - 1
    return judge.likeness(picture)[0, [judge.classes.index(kind) for kind in KINDS]]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("clips", type=Path)
    parser.add_argument("--sheets", type=Path, help="folder for a sheet of each effect")
    arguments = parser.parse_args()
    judge = Judge.from_pretrained()
    editor = SoundEditor.from_pretrained("embedded")
    tiles = {kind: [] for kind in KINDS}
    for path in sorted(arguments.clips.glob("*.mp4")):
        frames, rate = read_clip(path, FRAMES, every=1)
        judged = min(round(JUDGED_SECOND * rate), len(frames) - 1)
        before = likeness(judge, frames[judged])
        for kind in KINDS:
            recipe = override(preset_for("embedded", "fast"), [STEADY, f"sound.heard_as={kind}"])
            sound = SYNTHETIC[kind](SOUND_SECONDS)
            frame = editor(frames, sound, frame_rate=rate, recipe=recipe).frames[judged]
            named = KINDS[int((likeness(judge, frame) - before).argmax())]
            tiles[kind].append((named, frame))
    print("| effect | named | taken for |\n|---|---:|---|")
    for kind, edits in tiles.items():
        counts = Counter(named for named, _ in edits)
        correct = counts.pop(kind, 0)
        mistakes = ", ".join(f"{name} {count}" for name, count in counts.most_common())
        print(f"| {kind} | {correct} of {len(edits)} | {mistakes} |")
        if arguments.sheets:
            arguments.sheets.mkdir(parents=True, exist_ok=True)
            sheet(edits, TILE_SIZE, SHEET_COLUMNS).save(arguments.sheets / f"{kind}.png")
    hits = [named == kind for kind, edits in tiles.items() for named, _ in edits]
    print(f"| all | {sum(hits)} of {len(hits)} ({np.mean(hits):.0%}) | |")


if __name__ == "__main__":
    main()
