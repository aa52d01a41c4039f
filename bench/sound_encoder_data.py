"""Make the folder from which `soundini train sound-encoder --recipe sound-head.yaml` learns.

    python bench/sound_encoder_data.py RUN DATA FOLDER

RUN and DATA are the folders of `soundini train ear`. A caption is the name of a class, followed by the words of the file's name.
"""

import csv
import re
from collections import Counter
from pathlib import Path, PurePosixPath

import numpy as np
import tyro
from tyro.conf import Positional

from soundini.media.sound import Sound
from soundini.media.synthetic.sounds import write_wav
from soundini.sound.hearing.said import short_name
from soundini.sound.hearing.table import read_table
from soundini_lab.data import read_manifest
from soundini_lab.ear.copies import labelled
from soundini_lab.ear.corpus import KIND_CLASS
from soundini_lab.field import RATE
from soundini_lab.sound_views import loudest

RECORDINGS, OF_NATURE, PHOTOGRAPHS = 12, 70, 30
"""Most examples of a class, of one of fire, water and weather, and most photographs of an effect."""
PICTURED = {name: name for name in ("fire", "explosion", "sea", "underwater", "rain")}
PICTURED |= {"storm": "thunderstorm", "waterfall": "river"}


def main(run: Positional[Path], data: Positional[Path], folder: Positional[Path]) -> None:
    folder.mkdir(parents=True, exist_ok=True)
    rng, counts = np.random.default_rng(0), Counter[str]()
    recordings = [each for each in labelled(run, data, "train") if each.seconds >= 1]
    sounds, images = [("path", "label", "effect")], [("path", "label")]
    for each in (recordings[n] for n in rng.permutation(len(recordings))):
        counts[name := each.labels[0]] += 1
        if counts[name] <= (OF_NATURE if name in KIND_CLASS.values() else RECORDINGS):
            words = re.findall(
                "[A-Z]?[a-z]{3,}", f"{short_name(name)} {PurePosixPath(each.name).stem}"
            )
            caption = " ".join(dict.fromkeys(map(str.lower, words[:8]))) or name
            sounds.append((path := f"{len(sounds)}.wav", caption, read_table()[name].effect))
            write_wav(folder / path, Sound(loudest(each.waveform(), 6)[None], RATE))
    rows = read_manifest(data / "images.csv")
    for label, effect in PICTURED.items():
        paths = [str((data / row["path"]).absolute()) for row in rows if row["label"] == label]
        images += [(path, effect) for path in rng.permutation(paths)[:PHOTOGRAPHS]]
    for name, table in {"sounds.csv": sounds, "images.csv": images}.items():
        with (folder / name).open("w", encoding="utf-8", newline="") as file:
            csv.writer(file).writerows(table)


if __name__ == "__main__":
    tyro.cli(main, description=__doc__)
