"""Count the memory that a window of paper-256 takes in float32, with each setting that saves some.

    python bench/paper_memory.py [--home FOLDER]

It is the count by which an edit chooses its settings, plus the weights. No step is run, and no GPU is needed. Weights are random
unless ``--home`` is a SOUNDINI_HOME with weights.
"""

import argparse
import os
from pathlib import Path

from paper_weights import parts_of, weights_home

from soundini.config.presets import load_preset, override
from soundini.paper.packs.loading import load_pack
from soundini.paper.sampling.footprint import footprint

PACK = "paper-256"
FASTEST = ("compute.chunk=0", "compute.checkpoint=false", "compute.offload=false")
WAYS = (
    (),
    ("compute.checkpoint=true",),
    ("compute.chunk=1",),
    ("compute.chunk=1", "compute.checkpoint=true"),
    ("compute.chunk=1", "compute.checkpoint=true", "window.frames=4"),
)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--home", type=Path, help="a SOUNDINI_HOME that holds the weights")
    with weights_home(parts_of([PACK]), parser.parse_args().home) as environment:
        os.environ.update(environment)
        pack = load_pack(PACK)
        preset = load_preset(PACK)
        weights = sum(path.stat().st_size for path in pack.weight_files().values())
        taken = footprint(pack, preset, (preset.region.size, preset.region.size))
    print("| settings | frames | GiB |\n|---|---:|---:|")
    for way in WAYS:
        recipe = override(preset, [*FASTEST, *way])
        step = taken.need(recipe.window.frames, recipe.compute, exact=True)
        named = ", ".join(f"`{setting}`" for setting in way) or "none"
        print(f"| {named} | {recipe.window.frames} | {(weights + step) / 2**30:.0f} |")


if __name__ == "__main__":
    main()
