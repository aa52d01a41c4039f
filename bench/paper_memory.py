"""Count the memory that a window of paper-256 takes in float32, with each setting that saves some.

    python bench/paper_memory.py [--home FOLDER]

It is the count by which an edit chooses its settings, plus the weights. No step is run, and no GPU is needed. Weights are random
unless ``--home`` is a SOUNDINI_HOME with weights.
"""

import argparse
import os
import subprocess
import sys
import tempfile
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path

import torch

from soundini.base.files import HOME_VARIABLE
from soundini.base.memory import FREE_FRACTION
from soundini.config.presets import load_preset, override
from soundini.models.packs.pack import ModelPack
from soundini.models.store import entries
from soundini.sampling.packs import load_pack
from soundini.sampling.pipeline.config import PipelineConfig
from soundini.sampling.pipeline.footprint import Footprint, footprint
from soundini.sampling.pipeline.memory import most_frames

PACK = "paper-256"
FASTEST = ("compute.chunk=0", "compute.checkpoint=false", "compute.offload=false")
WAYS = (
    (),
    ("compute.checkpoint=true",),
    ("compute.chunk=1",),
    ("compute.chunk=1", "compute.checkpoint=true"),
    ("compute.chunk=1", "compute.checkpoint=true", "window.frames=4"),
)


def parts_of(packs: Sequence[str]) -> list[str]:
    """Return the names of the checkpoints that the packs need."""
    return [entry.name for entry in entries() if set(packs) & set(entry.packs)]


@contextmanager
def weights_home(parts: Sequence[str], given: Path | None) -> Iterator[dict[str, str]]:
    """Provide the environment in which ``soundini`` finds the checkpoints.

    Args:
        parts: checkpoints to create at random.
        given: a SOUNDINI_HOME that has them already, or None for a temporary one.
    """
    if given is not None:
        yield os.environ | {HOME_VARIABLE: str(given)}
        return
    with tempfile.TemporaryDirectory(prefix="soundini-random-") as home:
        environment = os.environ | {HOME_VARIABLE: home}
        for part in parts:
            print(f"random weights: {part}", flush=True)
            file = str(Path(home) / f"{part}.safetensors")
            for action in (("make-random", "--layout", part, "-o", file), ("import", file)):
                command = [sys.executable, "-m", "soundini", "weights", *action]
                subprocess.run(command, env=environment, check=True, stdout=subprocess.DEVNULL)
            Path(file).unlink()
        yield environment


def square_footprint(pack: ModelPack) -> Footprint:
    preset = load_preset(PACK)
    side = preset.region.size
    return footprint(pack, PipelineConfig.for_file(preset, pack), (side, side))


def print_pipeline_frames(pack: ModelPack, weights: int) -> None:
    """Print how many square frames the pipeline takes on a card of 8 GiB, of which CUDA itself takes half a GiB."""
    unet = pack.denoiser
    others = weights - sum(p.nbytes for p in unet.parameters())
    for dtype in (torch.float16, torch.float32):
        held = others + sum(p.nbytes for p in unet.to(dtype).parameters())
        taken = square_footprint(pack)
        frames = most_frames(taken, FREE_FRACTION * (7.5 * 2**30 - held))
        print(f"On a card of 8 GiB, the pipeline takes {frames} frames in {dtype}.")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--home", type=Path, help="a SOUNDINI_HOME that holds the weights")
    with weights_home(parts_of([PACK]), parser.parse_args().home) as environment:
        os.environ.update(environment)
        pack = load_pack(PACK)
        preset = load_preset(PACK)
        weights = sum(path.stat().st_size for path in pack.weight_files().values())
        taken = square_footprint(pack)
        print_pipeline_frames(pack, weights)
    print("| settings | frames | GiB |\n|---|---:|---:|")
    for way in WAYS:
        recipe = override(preset, [*FASTEST, *way])
        step = taken.need(recipe.window.frames, recipe.compute)
        named = ", ".join(f"`{setting}`" for setting in way) or "none"
        print(f"| {named} | {recipe.window.frames} | {(weights + step) / 2**30:.0f} |")


if __name__ == "__main__":
    main()
